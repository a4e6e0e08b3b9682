//! `portcullis access link`, `sessions` and `end`: manages login links, sessions and identity provider accounts.

use portcullis_client::identity::is_encrypted;
use portcullis_domain::access::Name;
use portcullis_proto::v1;
use portcullis_wire::login::encode_secret;
use serde_json::json;

use crate::cli::common::request::{
    RequestOptions, build_context, log_entry_label, print_receipt, receipt_json, to_proto_context,
};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Arguments of `portcullis access link`.
#[derive(Debug, Clone, clap::Args)]
pub struct LinkArgs {
    /// Person, such as person/ana.
    name: Name,
    /// Minutes until the link expires.
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u32).range(1..=10_080))]
    minutes: u32,
    /// Public URL of the web console if it differs from the endpoint, such as https://customs.port.example.
    #[arg(long, value_name = "URL", value_parser = parse_base_url)]
    base_url: Option<String>,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

/// Arguments of `portcullis access end`.
#[derive(Debug, Clone, clap::Args)]
pub struct EndArgs {
    /// Person, such as person/ana.
    name: Name,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

pub(crate) async fn create_login_link(
    cluster: &Cluster,
    output: &mut Output,
    args: &LinkArgs,
) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let secret = encode_secret(rand::random());
    let request = v1::CreateLoginLinkRequest {
        context: to_proto_context(&context),
        name: args.name.to_string(),
        minutes: args.minutes,
        reason: args.reason.clone(),
        secret: secret.clone(),
    };
    let response = cluster.call(&request).await?;
    let link = match &args.base_url {
        Some(base) => format!("{base}/login?link={secret}"),
        None => login_url(&cluster.first_address(), &secret),
    };
    if args.base_url.is_none() && link.starts_with("https:") {
        crate::output::print_stderr(
            "The browser must trust the port's CA: import its authority.pem as a certificate authority.",
        );
    }
    output.print_document(
        || {
            let mut json = receipt_json(response.applied, &context);
            json["name"] = json!(args.name.to_string());
            json["link"] = json!(link);
            json["ends_at_ms"] = json!(response.ends_at_ms);
            json
        },
        |layout| {
            let until = layout.format_time(response.ends_at_ms);
            format!(
                "{link}\nlogs {} in once, until {until} ({})",
                args.name,
                log_entry_label(response.applied)
            )
        },
    )?;
    Ok(Exit::Ok)
}

pub(crate) fn parse_base_url(url: &str) -> Result<String, &'static str> {
    match url.starts_with("https://") || url.starts_with("http://") {
        true => Ok(url.trim_end_matches('/').to_owned()),
        false => Err("expected https://HOST or https://HOST:PORT"),
    }
}

/// Binds an identity provider account, given as `(subject, issuer)`, to a person. If `account` is `None`, removes the
/// person's binding.
pub(crate) async fn set_account_binding(
    cluster: &Cluster,
    output: &mut Output,
    name: &Name,
    account: Option<(String, Option<String>)>,
    reason: String,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let bound = account.is_some();
    let (subject, issuer) = account.unwrap_or_default();
    let request = v1::BindAccountRequest {
        context: to_proto_context(&context),
        name: name.to_string(),
        subject,
        issuer: issuer.unwrap_or_default(),
        reason,
    };
    let applied = cluster.call(&request).await?.applied;
    let message = if bound {
        format!("This account logs in as {name}")
    } else {
        format!("No account logs in as {name}")
    };
    print_receipt(
        output,
        applied,
        &context,
        json!({ "name": name.to_string(), "bound": bound }),
        &message,
    )
}

/// Returns the URL of a login link on the given node.
pub(crate) fn login_url(node: &str, secret: &str) -> String {
    format!("{}/login?link={secret}", console_url(node))
}

/// Returns the base URL of a node's web console.
pub(crate) fn console_url(node: &str) -> String {
    let node = node.trim_end_matches('/');
    let host_port = node.split_once("://").map_or(node, |(_, host_port)| host_port);
    let scheme = if is_encrypted() { "https" } else { "http" };
    format!("{scheme}://{host_port}")
}

pub(crate) async fn list(cluster: &Cluster, output: &mut Output, name: Option<&Name>) -> Result<Exit, Failure> {
    let name = name.map(ToString::to_string).unwrap_or_default();
    let response = cluster.call(&v1::ListSessionsRequest { name }).await?;
    output.print_document(
        || to_json("ListSessionsResponse", &response),
        |layout| render_sessions(&response.sessions, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_sessions(sessions: &[v1::SessionRecord], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("NAME"),
        Column::main("SINCE"),
        Column::main("USED"),
        Column::main("ENDS"),
    ];
    if sessions.is_empty() && !layout.is_csv() {
        return "No active sessions.".to_owned();
    }
    let rows = sessions.iter().map(|session| {
        let own = if session.own { " (this one)" } else { "" };
        vec![
            format!("{}{own}", session.name),
            layout.format_time(session.began_at_ms),
            layout.format_time(session.used_at_ms),
            layout.format_time(session.ends_at_ms),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

pub(crate) async fn end(cluster: &Cluster, output: &mut Output, args: &EndArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let request = v1::EndSessionsRequest {
        context: to_proto_context(&context),
        name: args.name.to_string(),
        id: Vec::new().into(),
        reason: args.reason.clone(),
    };
    let applied = cluster.call(&request).await?.applied;
    let name = args.name.to_string();
    print_receipt(
        output,
        applied,
        &context,
        json!({ "name": name }),
        &format!("{name} is logged out"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_url_points_to_the_given_node() {
        for node in ["http://127.0.0.1:7401/", "127.0.0.1:7401", "https://127.0.0.1:7401"] {
            assert_eq!(login_url(node, "abc"), "http://127.0.0.1:7401/login?link=abc");
        }
    }
}
