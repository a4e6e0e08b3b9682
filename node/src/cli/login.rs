//! `portcullis login` and `logout`: session-based authentication for users without a client certificate.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_client::identity::{Speaker, identify, read_session, session_file};
use portcullis_identity::Visitor;
use portcullis_identity::authority::replace;
use portcullis_proto::v1;
use portcullis_proto::v1::begin_login_request::Way;
use portcullis_proto::v1::finish_login_request::Login;
use portcullis_wire::login::encode_secret;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::GlobalOptions;
use super::files;
use super::request::{RequestOptions, context, encode};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, remark};

const FILE: &str = "portcullis.session";

/// `portcullis login`.
#[derive(Debug, Clone, clap::Args)]
pub struct LoginArgs {
    /// Read a login link from standard input, even if the port has an identity provider.
    #[arg(long)]
    with_link: bool,
    /// CA certificate (PEM) that the nodes' certificates are verified against; by default the one in the --identity
    /// file.
    #[arg(long, visible_alias = "ca", value_name = "FILE")]
    authority: Option<PathBuf>,
    /// Session file to write; by default the --identity file if it holds a session, otherwise ./portcullis.session.
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
}

pub(super) async fn log_in(global: &GlobalOptions, output: &mut Output, args: LoginArgs) -> Result<Exit, Failure> {
    let before = global.identity.as_ref();
    let known = before.filter(|file| file.exists());
    let authority = args.authority.as_ref().or(known);
    let visitor = authority.map(|file| Visitor::believing(file)).transpose()?;
    let visitor = visitor.map(|visitor| visitor.with_rules(global.node_rules()));
    identify(Speaker::Person { visitor, session: None });
    let cluster = &global.cluster()?;

    let about = cluster.ask(&v1::GetLoginRequest {}).await?;
    if about.claimed {
        let what = "this cluster does not authenticate clients, so no login is needed";
        return Err(Failure::new(Exit::Precondition, what));
    }
    let secret = encode_secret(rand::random());
    let finished = match about.provider.is_empty() || args.with_link {
        true => with_link(cluster, &secret).await?,
        false => at_provider(cluster, &secret).await?,
    };
    let is_session = |file: &&PathBuf| read_session(file).is_ok_and(|secret| secret.is_some());
    let to = args
        .to
        .or_else(|| before.filter(is_session).cloned())
        .unwrap_or_else(|| FILE.into());
    let certificates = match authority {
        Some(file) => certificates_in(&files::read_text(file)?),
        None => String::new(),
    };
    replace(&to, &session_file(&secret, &certificates))?;
    output.document(
        || json!({ "name": finished.name, "ends_at_ms": finished.ends_at_ms, "file": to }),
        |layout| {
            let until = layout.time(finished.ends_at_ms);
            let file = to.display();
            format!(
                "You are {} until {until}.\nNext: export PORTCULLIS_IDENTITY={file}",
                finished.name
            )
        },
    )?;
    Ok(Exit::Ok)
}

async fn with_link(cluster: &Cluster, secret: &str) -> Result<v1::FinishLoginResponse, Failure> {
    if io::stdin().is_terminal() {
        remark("Paste the login link from your administrator (`portcullis access link`):");
    }
    let mut typed = String::new();
    let read = io::stdin().read_line(&mut typed);
    read.map_err(|error| Failure::new(Exit::Error, format!("cannot read the link: {error}")).field("stdin"))?;
    let typed = typed.trim();
    let link = typed.split_once("link=").map_or(typed, |(_, secret)| secret);
    if link.is_empty() {
        return Err(Failure::usage("stdin", "no link was given")
            .next("ask an administrator to create one: portcullis access link person/YOU"));
    }
    let request = v1::FinishLoginRequest {
        secret: secret.to_owned(),
        login: Some(Login::Link(link.to_owned())),
    };
    cluster.ask(&request).await
}

async fn at_provider(cluster: &Cluster, secret: &str) -> Result<v1::FinishLoginResponse, Failure> {
    let way = Some(Way::Device(true));
    let begun = cluster.ask(&v1::BeginLoginRequest { way }).await?;
    remark(format!("Open {} in a browser and type {}", begun.url, begun.code));
    let end = Instant::now() + Duration::from_secs(u64::from(begun.expires_s));
    let request = v1::FinishLoginRequest {
        secret: secret.to_owned(),
        login: Some(Login::Provider(v1::ProviderLogin {
            pending: begun.pending,
            ..Default::default()
        })),
    };
    let mut interval = Duration::from_secs(u64::from(begun.interval_s));
    while Instant::now() < end {
        sleep(interval).await;
        let answer = cluster.ask(&request).await?;
        if answer.slow_down {
            // Back off as required by RFC 8628, section 3.5.
            interval += Duration::from_secs(5);
        }
        if !answer.waiting {
            return Ok(answer);
        }
    }
    Err(Failure::new(Exit::Denied, "The login was not completed in time").next("try again: portcullis login"))
}

/// Extracts the certificates from PEM text, dropping any private key.
fn certificates_in(text: &str) -> String {
    const END: &str = "-----END CERTIFICATE-----";
    let certificates = text.split_inclusive(END).filter_map(|part| {
        let begin = part.rfind("-----BEGIN CERTIFICATE-----")?;
        part.ends_with(END).then(|| format!("{}\n", &part[begin..]))
    });
    certificates.collect()
}

pub(super) async fn log_out(
    global: &GlobalOptions,
    output: &mut Output,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let file = global
        .identity
        .as_deref()
        .filter(|file| read_session(file).is_ok_and(|secret| secret.is_some()));
    let Some(file) = file else {
        return Err(Failure::usage(
            "--identity",
            "specify the session file that `portcullis login` wrote",
        ));
    };
    let cluster = &global.cluster()?;
    let listed = cluster.ask(&v1::ListSessionsRequest::default()).await;
    let own = match listed {
        Ok(listed) => listed.sessions.into_iter().find(|session| session.own),
        // The session has already ended.
        Err(failure) if failure.exit == Exit::Denied => None,
        Err(failure) => return Err(failure),
    };
    if let Some(own) = own {
        let request = v1::EndSessionsRequest {
            context: encode(&context(options, None)?),
            name: own.name,
            id: own.id,
            reason: "logged out".to_owned(),
        };
        cluster.ask(&request).await?;
    }
    remove(file)?;
    output.document(|| json!({ "logged_out": true }), |_| "You are logged out.".to_owned())?;
    Ok(Exit::Ok)
}

fn remove(file: &Path) -> Result<(), Failure> {
    std::fs::remove_file(file).map_err(|error| files::failure(file, format!("cannot remove the file: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_takes_certificates_along_and_no_key() {
        let one = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
        let file = format!("-----BEGIN PRIVATE KEY-----\nBBBB\n-----END PRIVATE KEY-----\n{one}\n{one}\n");
        assert_eq!(certificates_in(&file), format!("{one}\n{one}\n"));
        assert_eq!(certificates_in("nothing"), "");
    }
}
