//! Submits messages to the mail server. Only EHLO, STARTTLS and QUIT are ever sent before its certificate is verified.
//!
//! Causes of failure reach the decision log, so they contain neither an address nor text from the server.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lettre::transport::smtp::Error;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use portcullis_actors::block_in_place;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_proto::v1 as pb;
use tokio::time::{Instant, timeout_at};
use url::{Host, Url};

use super::message::Content;

/// The time limit for opening a session, and for each message.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);
/// The time after which the server's next IP address is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const QUIT_TIMEOUT: Duration = Duration::from_millis(250);

/// Sends each message to the recipient at its position, and returns one result for each.
pub(super) async fn send_all(
    settings: &pb::MailSettings,
    messages: &[(usize, Content)],
    deadline: Option<Instant>,
) -> Vec<Result<(), Detail>> {
    let step_deadline = || deadline.unwrap_or_else(|| Instant::now() + STEP_TIMEOUT);
    let (mut idle, mut results) = (None, Vec::new());
    for (index, content) in messages {
        let opened = match idle.take() {
            Some(connection) => Ok(connection),
            None => within(step_deadline(), Box::pin(connect(settings))).await,
        };
        let mut connection = match opened {
            Ok(connection) => connection,
            Err(cause) => {
                // Repeating a refused login for every recipient could lock the account.
                results.resize(messages.len(), Err(cause));
                break;
            }
        };
        let submit = async {
            let message = content.to_message(settings, *index);
            let message = message.ok_or_else(|| detail!("mail-settings-unreadable"))?;
            let sent = connection.send(message.envelope(), &message.formatted()).await;
            sent.map(drop).map_err(|error| match error.status() {
                Some(code) => detail!("mail-message-refused", number = index + 1, code),
                None => connection_failure(error),
            })
        };
        let result = within(step_deadline(), submit).await;
        idle = result.is_ok().then_some(connection);
        results.push(result);
    }
    if let Some(mut connection) = idle {
        let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.abort()).await;
    }
    results
}

async fn within<T>(deadline: Instant, step: impl Future<Output = Result<T, Detail>>) -> Result<T, Detail> {
    timeout_at(deadline, step).await.map_err(|_| detail!("mail-timeout"))?
}

/// Opens an encrypted session, and logs in if the settings have a user.
async fn connect(settings: &pb::MailSettings) -> Result<AsyncSmtpConnection, Detail> {
    let resolved = tokio::net::lookup_host((settings.host.as_str(), settings.port as u16)).await;
    let mut addresses: Vec<SocketAddr> = resolved.map_err(|_| detail!("mail-host-unknown"))?.collect();
    addresses.retain(|address| is_allowed_address(address.ip()));
    if addresses.is_empty() {
        return Err(detail!("mail-host-forbidden"));
    }
    let tls = block_in_place(|| tls_parameters(settings)).map_err(connection_failure)?;
    let hello = match Url::parse(&settings.console_url).ok().as_ref().and_then(Url::host) {
        Some(Host::Domain(name)) => ClientId::Domain(name.to_owned()),
        Some(Host::Ipv4(address)) => ClientId::Ipv4(address),
        Some(Host::Ipv6(address)) => ClientId::Ipv6(address),
        None => ClientId::default(),
    };
    let implicit = settings.implicit_tls.then(|| tls.clone());
    let connecting = AsyncSmtpConnection::connect_tokio1(&addresses[..], Some(CONNECT_TIMEOUT), &hello, implicit, None);
    let mut connection = connecting.await.map_err(connection_failure)?;
    if !settings.implicit_tls {
        if !connection.can_starttls() {
            return Err(detail!("mail-no-starttls"));
        }
        connection.starttls(tls, &hello).await.map_err(connection_failure)?;
    }
    if !settings.user.is_empty() {
        let credentials = Credentials::new(settings.user.clone(), settings.password.clone());
        let login = connection.auth(DEFAULT_MECHANISMS, &credentials).await;
        login.map_err(|error| match error.status() {
            Some(code) => detail!("mail-login-refused", code),
            None if error.is_client() => detail!("mail-login-unsupported"),
            None => connection_failure(error),
        })?;
    }
    Ok(connection)
}

pub(super) fn tls_parameters(settings: &pb::MailSettings) -> Result<TlsParameters, Error> {
    let mut builder = TlsParameters::builder(settings.host.clone());
    if !settings.authorities.is_empty() {
        let authorities = Certificate::from_pem(settings.authorities.as_bytes())?;
        builder = builder
            .certificate_store(CertificateStore::None)
            .add_root_certificate(authorities);
    }
    builder.build_rustls()
}

/// Private and loopback addresses are allowed, because an office's relay usually has one.
fn is_allowed_address(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(is_link_local || address.is_multicast() || address.is_unspecified())
}

fn connection_failure(error: Error) -> Detail {
    let io_error = std::error::Error::source(&error).and_then(|source| source.downcast_ref::<std::io::Error>());
    let text = error.to_string();
    match error.status() {
        Some(code) => detail!("mail-connection-refused", code),
        None if error.is_timeout() => detail!("mail-timeout"),
        None if text.contains("UnknownIssuer") || text.contains("BadSignature") => {
            detail!("mail-certificate-untrusted")
        }
        None if text.contains("invalid peer certificate") => detail!("mail-certificate-invalid"),
        None if io_error.is_some_and(|error| error.raw_os_error().is_some()) => detail!("mail-unreachable"),
        None => detail!("mail-connection-failed"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_regular_unicast_addresses_are_allowed() {
        let is_allowed = |text: &str| is_allowed_address(text.parse().unwrap());
        assert_eq!(["127.0.0.1", "10.0.0.25", "2001:db8::25"].map(is_allowed), [true; 3]);
        let forbidden = ["169.254.7.7", "::ffff:169.254.7.7", "fe80::7", "0.0.0.0", "233.252.0.1"];
        assert_eq!(forbidden.map(is_allowed), [false; 5]);
    }
}
