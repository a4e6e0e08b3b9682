//! `portcullis whoami`: shows the caller's identity, roles and session expiry.

use portcullis_proto::v1;
use portcullis_wire::access::decode_role;

use crate::cli::common::request::default_principal;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Fetches the caller's login. Without TLS, the name is the unauthenticated default principal used for writes.
pub(crate) async fn fetch_login(cluster: &Cluster) -> Result<v1::GetLoginResponse, Failure> {
    let mut login = cluster.call(&v1::GetLoginRequest::default()).await?;
    if login.name.is_empty() {
        let authentication_disabled = login.claimed;
        if !authentication_disabled {
            return Err(Failure::new(Exit::Denied, "you are not logged in")
                .with_hint("use --identity FILE, or: portcullis login"));
        }
        login.name = default_principal()?.to_string();
    }
    Ok(login)
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let login = fetch_login(cluster).await?;
    let describe_grant = |grant: &v1::Grant| {
        let role = decode_role(grant.role())
            .map(|role| role.to_string())
            .unwrap_or_default();
        match grant.terminal.as_str() {
            "" => role,
            terminal => format!("{role} at {terminal}"),
        }
    };
    let roles = match &login.grants[..] {
        _ if login.claimed => "not checked, because this cluster runs without TLS".to_owned(),
        [] => "none granted; see `portcullis access explain --help`".to_owned(),
        grants => Vec::from_iter(grants.iter().map(describe_grant)).join(", "),
    };
    output.print_document(
        || to_json("GetLoginResponse", &login),
        |layout| {
            let expiry = (login.ends_at_ms > 0).then(|| layout.format_time(login.ends_at_ms));
            layout.key_values(&[
                ("name", login.name.clone()),
                ("roles", roles),
                ("session ends", expiry.unwrap_or_default()),
            ])
        },
    )?;
    Ok(Exit::Ok)
}
