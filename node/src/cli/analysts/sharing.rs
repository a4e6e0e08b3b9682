//! `portcullis sharing`: lets other agencies query local watch lists, and checks containers against those agencies'
//! lists. A share is a named grant that lets one agency query one list. A partner is an agency whose share this port
//! queries.

use clap::Subcommand;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::GlobalOptions;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Subcommands of `portcullis sharing`.
#[derive(Debug, Clone, Subcommand)]
pub enum SharingCommand {
    /// Let another agency query the identifiers of a watch list, and print the key for it to pin. Repeat to change the quota.
    #[command(after_help = "\
Example:
  portcullis sharing grant north --list tips --to system/north-port --quota 20000 --reason \"agreement 12\"")]
    Grant {
        /// Name of the share.
        name: String,
        /// The watch list.
        #[arg(long)]
        list: String,
        /// The name in the partner's certificate.
        #[arg(long, value_name = "system/ID")]
        to: String,
        /// Maximum number of identifiers that the partner may query per UTC day.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        quota: u32,
        /// Reason and request options.
        #[command(flatten)]
        why: SharingChangeArgs,
    },
    /// Rotate a share's key, which invalidates earlier responses. The partner updates automatically.
    #[command(after_help = "\
Example:
  portcullis sharing rotate north --reason \"weekly rotation\"")]
    Rotate {
        /// Name of the share.
        name: String,
        /// Reason and request options.
        #[command(flatten)]
        why: SharingChangeArgs,
    },
    /// End a share.
    #[command(after_help = "\
Example:
  portcullis sharing revoke north --reason \"the agreement has ended\"")]
    Revoke {
        /// Name of the share.
        name: String,
        /// Reason and request options.
        #[command(flatten)]
        why: SharingChangeArgs,
    },
    /// Check every container that has not left against another agency's share. Repeat to pin another key.
    #[command(after_help = "\
Example:
  portcullis sharing add-partner customs --share north --reason \"agreement 12\" --key 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29")]
    AddPartner {
        /// Name of the partner's entry under `partners` in the nodes' configuration.
        name: String,
        /// Name of the share at that agency.
        #[arg(long)]
        share: String,
        /// The key that `sharing grant` printed at that agency.
        #[arg(long, value_name = "HEX", value_parser = parse_key)]
        key: [u8; 32],
        /// Reason and request options.
        #[command(flatten)]
        why: SharingChangeArgs,
    },
    /// Stop checking against a partner. Hits are kept.
    #[command(after_help = "\
Example:
  portcullis sharing remove-partner customs --reason \"the agreement has ended\"")]
    RemovePartner {
        /// Name of the partner.
        name: String,
        /// Reason and request options.
        #[command(flatten)]
        why: SharingChangeArgs,
    },
    /// List the shares with their use of the quota, and the partners with their unchecked containers.
    #[command(after_help = "\
Example:
  portcullis sharing ls")]
    Ls,
}

/// Options common to all `sharing` commands that make a change.
#[derive(Debug, Clone, clap::Args)]
pub struct SharingChangeArgs {
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    options: RequestOptions,
}

fn parse_key(text: &str) -> Result<[u8; 32], String> {
    let mut key = [0; 32];
    hex::decode_to_slice(text.trim(), &mut key).map_err(|_| "expected 64 hexadecimal digits")?;
    Ok(key)
}

pub(crate) async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    command: &SharingCommand,
) -> Result<Exit, Failure> {
    use SharingCommand as C;
    let cluster = global.cluster()?;
    let (name, change_args) = match command {
        C::Grant { name, why, .. }
        | C::Rotate { name, why }
        | C::Revoke { name, why }
        | C::AddPartner { name, why, .. }
        | C::RemovePartner { name, why } => (name, why),
        C::Ls => {
            let request = v1::ListSharingRequest {
                consistency: v1::Consistency::Quorum.into(),
            };
            let response = cluster.call(&request).await?;
            output.print_document(
                || to_json("ListSharingResponse", &response),
                |layout| render_shares_and_partners(&response, layout),
            )?;
            return Ok(Exit::Ok);
        }
    };
    let (request_context, mut extra_fields) = (build_context(&change_args.options, None)?, json!({ "name": name }));
    macro_rules! send {
        ($request:ident { $($field:ident: $value:expr),* }) => {{
            let request = v1::$request {
                context: to_proto_context(&request_context),
                name: name.clone(),
                reason: change_args.reason.clone(),
                $($field: $value),*
            };
            cluster.call(&request).await?
        }};
    }
    let (applied, message) = match command {
        C::Grant { list, to, quota, .. } => {
            let response = send!(GrantShareRequest {
                list: list.clone(),
                grantee: to.clone(),
                quota: *quota
            });
            let key = hex::encode(&response.key);
            let message = format!("{to} may query {list} as share {name}; give it the key {key}");
            extra_fields["key"] = key.into();
            (response.applied, message)
        }
        C::Rotate { .. } => (
            send!(RotateShareRequest {}).applied,
            format!("the key of {name} is rotated"),
        ),
        C::Revoke { .. } => (send!(RevokeShareRequest {}).applied, format!("{name} is revoked")),
        C::AddPartner { share, key, .. } => {
            let response = send!(AddPartnerRequest {
                share: share.clone(),
                key: key.to_vec().into()
            });
            let message = format!("{name} is a partner; `sharing ls` shows whether it responds");
            (response.applied, message)
        }
        C::RemovePartner { .. } => (send!(RemovePartnerRequest {}).applied, format!("{name} is removed")),
        C::Ls => unreachable!("handled above"),
    };
    print_receipt(output, applied, &request_context, extra_fields, &message)
}

fn render_shares_and_partners(response: &v1::ListSharingResponse, layout: Layout) -> String {
    const SHARE_COLUMNS: [Column<'_>; 6] = [
        Column::key("SHARE"),
        Column::key("LIST"),
        Column::key("TO"),
        Column::key("TODAY").numeric(),
        Column::key("QUOTA").numeric(),
        Column::main("TOTAL").numeric(),
    ];
    const PARTNER_COLUMNS: [Column<'_>; 4] = [
        Column::key("PARTNER"),
        Column::key("SHARE"),
        Column::key("ALARM"),
        Column::key("NOT CHECKED").numeric(),
    ];
    let mut parts = Vec::new();
    if !response.shares.is_empty() || layout.is_csv() {
        let rows = response.shares.iter().map(|share| {
            let counts = [share.used_today.into(), share.quota.into(), share.used_total];
            let names = [&share.name, &share.list, &share.grantee].map(String::clone);
            names.into_iter().chain(counts.map(|count| count.to_string())).collect()
        });
        parts.push(layout.table(&SHARE_COLUMNS, rows.collect()));
        let keys = response.shares.iter();
        parts.extend(keys.map(|share| format!("Key of {}:\n{}", share.name, hex::encode(&share.key))));
    }
    if !response.partners.is_empty() || layout.is_csv() {
        let rows = response.partners.iter().map(|partner| {
            let alarm = if partner.problem.is_empty() { "none" } else { "RAISED" };
            let (name, share) = (partner.name.clone(), partner.share.clone());
            vec![name, share, alarm.to_owned(), partner.not_checked.to_string()]
        });
        parts.push(layout.table(&PARTNER_COLUMNS, rows.collect()));
        let failing = response.partners.iter().filter(|partner| !partner.problem.is_empty());
        parts.extend(failing.map(|partner| layout.paragraph(&partner.problem)));
    }
    match parts.is_empty() {
        true => "No shares and no partners. See `portcullis sharing --help`.".to_owned(),
        false => parts.join("\n\n"),
    }
}
