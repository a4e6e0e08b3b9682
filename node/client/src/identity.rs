//! Who this process is to the nodes that it speaks to: by its certificate, or by the session of a person who has logged in.

use std::path::Path;
use std::sync::OnceLock;

use hyper_util::rt::TokioIo;
use portcullis_identity::files::read_secret;
use portcullis_identity::{Expected, FileError, Files, Identity, NameRule, Visitor};
use tokio::net::TcpStream;
use tonic::Request;
use tonic::codegen::http::Uri;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint, Error};

/// Begins the file of a session. Its secret follows, and then the authorities of the nodes.
const SESSION: &str = "portcullis-session ";

/// A process is one speaker: everything in it connects under the same name.
static SPEAKER: OnceLock<Speaker> = OnceLock::new();

/// Who connects.
#[derive(Debug, Clone)]
pub enum Speaker {
    /// Whoever this certificate names.
    Certificate(Identity),
    /// Somebody who has logged in or is about to, or whose certificate only the nodes can map to a name.
    Person {
        /// Knows the nodes; connections are not encrypted without it.
        visitor: Option<Visitor>,
        /// Shown with each call.
        session: Option<Session>,
    },
}

/// The secret of a session.
#[derive(Clone)]
pub struct Session(AsciiMetadataValue);

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Session")
    }
}

impl Speaker {
    /// Reads a certificate, or what `portcullis login` has written.
    ///
    /// # Errors
    /// When the file is neither.
    pub fn read(path: &Path) -> Result<Self, FileError> {
        Self::read_with(path, Vec::new())
    }

    /// The same, with rules that say which certificates of another CA are those of nodes.
    ///
    /// # Errors
    /// As [`Speaker::read`].
    pub fn read_with(path: &Path, rules: Vec<NameRule>) -> Result<Self, FileError> {
        let Some(secret) = read_session(path)? else {
            let files = Files::one(path);
            return match Identity::read(files.clone(), rules.clone()) {
                Ok(identity) => Ok(Self::Certificate(identity)),
                // What its certificate is worth is the nodes' to say.
                Err(_) => Ok(Self::Person {
                    visitor: Some(Visitor::presenting(&files)?.with_rules(rules)),
                    session: None,
                }),
            };
        };
        let session = format!("Bearer {secret}").parse().map_err(|_| FileError {
            path: path.to_owned(),
            why: "the session in this file is corrupt; log in again".to_owned(),
        })?;
        Ok(Self::Person {
            // Without authorities it is one on this machine.
            visitor: Visitor::believing(path).ok().map(|visitor| visitor.with_rules(rules)),
            session: Some(Session(session)),
        })
    }
}

/// The secret in the file of a session; `None` for a file of something else.
///
/// # Errors
/// When others may read it.
pub fn read_session(path: &Path) -> Result<Option<String>, FileError> {
    let begins = std::fs::read(path).is_ok_and(|content| content.starts_with(SESSION.as_bytes()));
    match begins {
        true => read_secret(path).map(|line| line.strip_prefix(SESSION).map(str::to_owned)),
        false => Ok(None),
    }
}

/// The file of a session.
pub fn session_file(secret: &str, authorities: &str) -> String {
    format!("{SESSION}{secret}\n{authorities}")
}

/// Connects under this name from now on. Only the first call counts.
pub fn identify(speaker: Speaker) {
    let _ = SPEAKER.set(speaker);
}

/// Whether connections are encrypted.
pub fn is_encrypted() -> bool {
    match SPEAKER.get() {
        Some(Speaker::Certificate(_)) => true,
        Some(Speaker::Person { visitor, .. }) => visitor.is_some(),
        None => false,
    }
}

/// A request in the name of whoever has logged in.
pub fn request<M>(message: M) -> Request<M> {
    let mut request = Request::new(message);
    if let Some(Speaker::Person {
        session: Some(Session(session)),
        ..
    }) = SPEAKER.get()
    {
        request.metadata_mut().insert("authorization", session.clone());
    }
    request
}

/// Connects now.
///
/// # Errors
/// When nobody listens, or not who is expected.
pub async fn connect(endpoint: &Endpoint) -> Result<Channel, Error> {
    match is_encrypted() {
        false => endpoint.connect().await,
        true => endpoint.connect_with_connector(tower::service_fn(dial)).await,
    }
}

/// Connects now, with another certificate than that of the process.
///
/// # Errors
/// As [`connect`].
pub async fn connect_as(endpoint: &Endpoint, identity: Identity) -> Result<Channel, Error> {
    let dial = move |uri: Uri| {
        let identity = identity.clone();
        async move {
            let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(0));
            identity.dial(host, port, Expected::AnyNode).await.map(TokioIo::new)
        }
    };
    endpoint.connect_with_connector(tower::service_fn(dial)).await
}

/// Connects when it is used.
pub fn connect_lazy(endpoint: &Endpoint) -> Channel {
    match is_encrypted() {
        false => endpoint.connect_lazy(),
        true => endpoint.connect_with_connector_lazy(tower::service_fn(dial)),
    }
}

async fn dial(uri: Uri) -> std::io::Result<TokioIo<portcullis_identity::tls::ClientStream<TcpStream>>> {
    let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(0));
    let stream = match SPEAKER.get() {
        Some(Speaker::Certificate(identity)) => {
            // Gateways and workers run for longer than a certificate lasts.
            if let Err(error) = identity.reread() {
                tracing::debug!(%error, "cannot reload the certificate; using the previous one");
            }
            identity.dial(host, port, Expected::AnyNode).await
        }
        Some(Speaker::Person {
            visitor: Some(visitor), ..
        }) => visitor.dial(host, port).await,
        _ => Err(std::io::ErrorKind::Unsupported.into()),
    };
    stream.map(TokioIo::new)
}

#[cfg(test)]
mod tests {
    use portcullis_identity::authority::{Authority, write_secret};

    use super::*;

    #[test]
    fn a_session_is_told_from_a_certificate_and_is_for_its_owner_alone() {
        use std::os::unix::fs::PermissionsExt as _;
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(&folder.path().join("pki"), "north").unwrap();
        let path = folder.path().join("session");
        write_secret(&path, &session_file("c2VjcmV0", authority.certificate())).unwrap();
        let Speaker::Person { visitor, session } = Speaker::read(&path).unwrap() else {
            panic!("a person")
        };
        assert!(visitor.is_some() && session.unwrap().0 == "Bearer c2VjcmV0");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert!(Speaker::read(&path).is_err());
        let issued = authority.issue(&"person/ana".parse().unwrap(), &[], std::time::Duration::from_secs(60));
        let path = folder.path().join("ana.pem");
        write_secret(&path, &issued.unwrap().pem).unwrap();
        assert!(matches!(Speaker::read(&path), Ok(Speaker::Certificate(_))));
    }
}
