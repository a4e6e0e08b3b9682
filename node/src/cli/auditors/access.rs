//! `portcullis access`: manages roles, identity provider accounts and sessions, and shows the access log.

use std::collections::BTreeSet;

use clap::Subcommand;
use portcullis_domain::access::{Name, Role};
use portcullis_domain::id::{RequestId, TerminalId};
use portcullis_proto::v1;
use portcullis_wire::access::{decode_role, encode_role};
use serde_json::json;

use super::access_log::AccessLogArgs;
use super::sessions::{EndArgs, LinkArgs};
use super::{access_log, sessions};
use crate::cli::common::request::{
    RequestOptions, build_context, log_entry_label, print_receipt, receipt_json, to_proto_context,
};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Access control commands, for clusters that use certificate authentication.
#[derive(Debug, Clone, Subcommand)]
pub enum AccessCommand {
    /// Grant a role to a person or system.
    #[command(after_help = "\
Example:
  portcullis access grant person/ana officer --terminal T2 --reason \"joined the customs office\"")]
    Grant(GrantArgs),
    /// Revoke roles of a person or system. Takes effect immediately on all nodes.
    #[command(after_help = "\
Examples:
  portcullis access revoke person/ana --reason \"has left\"
  portcullis access revoke person/ana officer --terminal T2 --reason \"works at T1 now\"")]
    Revoke(RevokeArgs),
    /// Bind an identity provider account to a person. The subject is shown in the error from their first login attempt.
    #[command(after_help = "\
Example:
  portcullis access bind person/ben --subject 248289761001 --reason \"staff list\"")]
    Bind {
        /// Person, such as person/ben.
        name: Name,
        /// The account's `sub` claim.
        #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
        subject: String,
        /// The account's `iss` claim; by default the nodes' login.issuer.
        #[arg(long, value_name = "URL")]
        issuer: Option<String>,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Unbind a person's account and log the person out. Their roles are kept.
    Unbind {
        /// Person, such as person/ben.
        name: Name,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List role grants.
    Ls {
        /// Only this name, such as person/ana.
        name: Option<Name>,
    },
    /// Create a single-use login link for a person.
    #[command(after_help = "\
Examples:
  portcullis access link person/ana --reason \"first day\"
  portcullis access link person/ana --reason \"provider is down\" --identity node-1.pem  run on a node, for its administrator")]
    Link(LinkArgs),
    /// List active sessions.
    Sessions {
        /// Only this person, such as person/ana.
        name: Option<Name>,
    },
    /// End a person's sessions immediately on all nodes.
    #[command(after_help = "\
Example:
  portcullis access end person/ana --reason \"lost phone\"")]
    #[command(visible_alias = "logout")]
    End(EndArgs),
    /// Show the access log: who viewed which cases and raw readings.
    #[command(after_help = "\
Examples:
  portcullis access looks --inspection 4711
  portcullis access looks --name person/ana --since 2026-12-01")]
    #[command(visible_alias = "log")]
    Looks(AccessLogArgs),
    /// Explain whether a person or system may call an API method.
    #[command(after_help = "\
Example:
  portcullis access explain InspectionService/Announce --name system/tos-1 --terminal T2")]
    Explain {
        /// API method; omit it to show your own identity.
        #[arg(default_value = "")]
        method: String,
        /// Check this person or system instead of yourself.
        #[arg(long)]
        name: Option<Name>,
        /// Only at this terminal.
        #[arg(long)]
        terminal: Option<TerminalId>,
    },
}

/// Arguments of `access grant`.
#[derive(Debug, Clone, clap::Args)]
pub struct GrantArgs {
    /// Name, such as person/ana or system/tos-1.
    name: Name,
    /// Role: viewer, officer, senior-officer, operator, system, device, auditor, analyst, administrator, observer,
    /// monitor, privacy-officer, image-analyst, food-safety, police, clerk, guard or worker.
    role: Role,
    /// Only at this terminal.
    #[arg(long)]
    terminal: Option<TerminalId>,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

/// Arguments of `access revoke`.
#[derive(Debug, Clone, clap::Args)]
pub struct RevokeArgs {
    /// Name, such as person/ana or system/tos-1.
    name: Name,
    /// Role; all of them by default.
    role: Option<Role>,
    /// Only at this terminal.
    #[arg(long, requires = "role")]
    terminal: Option<TerminalId>,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

impl GrantArgs {
    fn grant(&self) -> v1::Grant {
        v1::Grant {
            name: self.name.to_string(),
            role: encode_role(self.role).into(),
            terminal: terminal_or_empty(self.terminal.as_ref()),
        }
    }

    fn terminal_suffix(&self) -> String {
        self.terminal
            .as_ref()
            .map(|terminal| format!(" at {terminal}"))
            .unwrap_or_default()
    }
}

fn terminal_or_empty(terminal: Option<&TerminalId>) -> String {
    terminal.map(ToString::to_string).unwrap_or_default()
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: AccessCommand) -> Result<Exit, Failure> {
    match command {
        AccessCommand::Grant(args) => {
            let context = build_context(&args.options, None)?;
            let request = v1::GrantRoleRequest {
                context: to_proto_context(&context),
                grant: Some(args.grant()),
                reason: args.reason.clone(),
            };
            let applied = cluster.call(&request).await?.applied;
            if args.role == Role::System {
                cluster.warn_if_observe_only().await;
            }
            let summary = format!("{} is {}{}", args.name, args.role, args.terminal_suffix());
            print_receipt(
                output,
                applied,
                &context,
                json!({ "grant": to_json("Grant", &args.grant()) }),
                &summary,
            )
        }
        AccessCommand::Revoke(args) => revoke(cluster, output, &args).await,
        AccessCommand::Bind {
            name,
            subject,
            issuer,
            reason,
            options,
        } => sessions::set_account_binding(cluster, output, &name, Some((subject, issuer)), reason, &options).await,
        AccessCommand::Unbind { name, reason, options } => {
            sessions::set_account_binding(cluster, output, &name, None, reason, &options).await
        }
        AccessCommand::Ls { name } => {
            let name = name.map(|name| name.to_string()).unwrap_or_default();
            let grants = cluster.call(&v1::ListGrantsRequest { name }).await?;
            output.print_document(
                || to_json("ListGrantsResponse", &grants),
                |layout| {
                    let names: Vec<&str> = grants.accounts.iter().map(|bound| bound.name.as_str()).collect();
                    match names.is_empty() {
                        true => format_grants(&grants.grants, layout),
                        false => {
                            let accounts = layout.section("With an account at the identity provider", |layout| {
                                layout.paragraph(&names.join(", "))
                            });
                            format!("{}\n{accounts}", format_grants(&grants.grants, layout))
                        }
                    }
                },
            )?;
            Ok(Exit::Ok)
        }
        AccessCommand::Link(args) => sessions::create_login_link(cluster, output, &args).await,
        AccessCommand::Sessions { name } => sessions::list(cluster, output, name.as_ref()).await,
        AccessCommand::End(args) => sessions::end(cluster, output, &args).await,
        AccessCommand::Looks(args) => access_log::list(cluster, output, &args).await,
        AccessCommand::Explain {
            method,
            name,
            terminal: terminal_id,
        } => {
            let request = v1::ExplainAccessRequest {
                name: name.map(|name| name.to_string()).unwrap_or_default(),
                method,
                terminal: terminal_or_empty(terminal_id.as_ref()),
            };
            let explanation = cluster.call(&request).await?;
            let verdict = if explanation.allowed { "yes" } else { "no" };
            output.print_document(
                || to_json("ExplainAccessResponse", &explanation),
                |layout| layout.paragraph(&format!("{verdict}: {}", explanation.reason)),
            )?;
            Ok(if explanation.allowed { Exit::Ok } else { Exit::Denied })
        }
    }
}

async fn revoke(cluster: &Cluster, output: &mut Output, args: &RevokeArgs) -> Result<Exit, Failure> {
    let name = args.name.to_string();
    let roles = match args.role {
        Some(role) => BTreeSet::from([role]),
        None => {
            let grants = cluster
                .call(&v1::ListGrantsRequest { name: name.clone() })
                .await?
                .grants;
            let roles = grants.iter().filter_map(|record| record.grant.as_ref());
            roles.filter_map(|grant| decode_role(grant.role())).collect()
        }
    };
    if roles.is_empty() {
        return Err(Failure::new(Exit::NotFound, format!("{name} has no role"))
            .with_hint("list role grants: portcullis access ls"));
    }
    let mut revoked = Vec::new();
    for role in roles {
        let mut context = build_context(&args.options, None)?;
        if args.role.is_none() && args.options.request_id.is_some() {
            // Each role is revoked in a separate request, which needs its own id.
            let id = RequestId::new(format!("{}-{role}", context.request));
            context.request = id.map_err(|error| Failure::usage("--request-id", error.to_string()))?;
        }
        let grant = v1::Grant {
            name: name.clone(),
            role: encode_role(role).into(),
            terminal: terminal_or_empty(args.terminal.as_ref()),
        };
        let request = v1::RevokeRoleRequest {
            context: to_proto_context(&context),
            grant: Some(grant.clone()),
            reason: args.reason.clone(),
        };
        let applied = cluster.call(&request).await?.applied;
        let mut result_json = receipt_json(applied, &context);
        result_json["grant"] = to_json("Grant", &grant);
        let terminal_suffix = args.terminal.as_ref().map(|terminal| format!(" at {terminal}"));
        let terminal_suffix = terminal_suffix.unwrap_or_default();
        revoked.push((
            result_json,
            format!(
                "{name} is no longer {role}{terminal_suffix} ({})",
                log_entry_label(applied)
            ),
        ));
    }
    let (result_json, lines): (Vec<_>, Vec<_>) = revoked.into_iter().unzip();
    output.print_document(|| json!({ "revoked": result_json }), |_| lines.join("\n"))?;
    Ok(Exit::Ok)
}

fn format_grants(grants: &[v1::GrantRecord], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("NAME"),
        Column::main("ROLE"),
        Column::main("TERMINAL"),
        Column::extra("SINCE"),
        Column::extra("REASON"),
    ];
    if grants.is_empty() && !layout.is_csv() {
        return "No roles are granted.".to_owned();
    }
    let rows = grants.iter().map(|record| {
        let grant = record.grant.clone().unwrap_or_default();
        let role = decode_role(grant.role())
            .map(|role| role.to_string())
            .unwrap_or_default();
        let scope = if grant.terminal.is_empty() {
            "all".to_owned()
        } else {
            grant.terminal
        };
        vec![
            grant.name,
            role,
            scope,
            layout.format_time(record.granted_at_ms),
            record.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_are_listed_with_their_terminal() {
        let record = |terminal: &str| v1::GrantRecord {
            grant: Some(v1::Grant {
                name: "person/ana".to_owned(),
                role: v1::Role::SeniorOfficer.into(),
                terminal: terminal.to_owned(),
            }),
            reason: "works here".to_owned(),
            ..v1::GrantRecord::default()
        };
        let table = format_grants(&[record(""), record("T2")], Layout::unbounded());
        assert!(table.contains("senior-officer  all") && table.contains("T2"), "{table}");
        assert_eq!(format_grants(&[], Layout::unbounded()), "No roles are granted.");
    }
}
