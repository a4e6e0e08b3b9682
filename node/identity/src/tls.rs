//! TLS 1.3 client and server connections, with optional client certificates.
//!
//! After a reload, new connections use the new files. Open connections are unaffected unless the peer's certificate is
//! revoked. Session resumption is disabled, because it would skip certificate verification.

use std::collections::BTreeMap;
use std::fmt;
use std::future::{Future, pending};
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use arc_swap::{ArcSwap, ArcSwapOption};
use portcullis_domain::access::{Name, NameKind};
use portcullis_domain::id::NodeId;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, Error, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use webpki::EndEntityCert;

use crate::files::{FileError, Files, Fingerprint, Material, certificates, only_for_its_owner};
use crate::names::{NameRule, Naming, domains_of, name_of};
use crate::revoked::{Revocations, Serial};
use crate::validity::Validity;
use crate::verify::Verifier;
use crate::web_certificate::WebCertificate;

/// Limits for expiry tracking of client certificates: the number of clients, and the retention after expiry.
const CLIENTS_MAX: usize = 10_000;
const CLIENTS_KEPT: Duration = Duration::from_secs(24 * 3600);

/// How long a rejected client has to read the TLS alert.
const PARTING: Duration = Duration::from_millis(500);

/// The client side of a TLS connection.
pub type ClientStream<S> = client::TlsStream<S>;

/// The server identity that a client requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// A specific node, regardless of its address.
    Node(NodeId),
    /// Any node of the cluster.
    AnyNode,
}

/// This process's TLS identity and trusted CAs. Clones share state, including reloads.
#[derive(Clone)]
pub struct Identity(Arc<Inner>);

struct Inner {
    files: Files,
    rules: Vec<NameRule>,
    now: ArcSwap<Current>,
    /// The certificate for browsers, and its file.
    web: ArcSwapOption<(Arc<WebCertificate>, PathBuf)>,
    /// The fingerprint of the files that `state` was loaded from.
    read: Mutex<Fingerprint>,
    /// Publishes revocation updates to open connections.
    revoked: watch::Sender<Arc<Revocations>>,
    /// The latest-expiring certificate that each client has presented.
    clients: Mutex<BTreeMap<Name, (Validity, Option<Serial>)>>,
}

struct Current {
    name: Name,
    naming: Naming,
    validity: Validity,
    /// Whether this process's own chain is revoked. The CRLs are enforced regardless.
    is_revoked: bool,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    material: Material,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({})", self.name())
    }
}

impl Identity {
    /// Loads the files and checks the chain's validity period. For a node, also verifies its CA and key usages.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub fn read(files: Files, rules: Vec<NameRule>) -> Result<Self, FileError> {
        Self::read_with_saved_lists(files, rules, None)
    }

    /// Like [`Identity::read`], but the revocation lists written by [`Identity::save_lists`] stay in force until newer
    /// lists replace them.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub fn read_with_saved_lists(files: Files, rules: Vec<NameRule>, saved: Option<&Path>) -> Result<Self, FileError> {
        let read = files.fingerprint();
        let now = Current::of(&files, &rules, files.material(saved)?)?;
        Ok(Self(Arc::new(Inner {
            files,
            rules,
            revoked: watch::Sender::new(Arc::clone(&now.material.revoked)),
            now: ArcSwap::from_pointee(now),
            web: ArcSwapOption::empty(),
            read: Mutex::new(read),
            clients: Mutex::default(),
        })))
    }

    /// Reloads the files if they have changed, and returns whether they had. New connections use the reloaded files.
    ///
    /// # Errors
    /// Fails if the certificates are unusable. The previous certificates then stay in use, but new revocation lists
    /// still apply. A bad list is reported by [`Identity::list_problem`] instead.
    pub fn reread(&self) -> Result<bool, FileError> {
        let web = self
            .0
            .web
            .load_full()
            .map_or(Ok(()), |web| self.load_web_certificate(&web.1));
        match self.reread_own()? {
            true => Ok(true),
            false => web.map(|()| false),
        }
    }

    /// Loads a certificate and key from `file`, and presents the certificate to clients that request one of its hosts.
    ///
    /// # Errors
    /// Fails if the file is unusable. The previous certificate then stays in use.
    pub fn load_web_certificate(&self, file: &Path) -> Result<(), FileError> {
        only_for_its_owner(file)?;
        let certificate = Arc::new(WebCertificate::read(file, file)?);
        self.0.web.store(Some(Arc::new((certificate, file.to_owned()))));
        Ok(())
    }

    /// Returns the validity period of the browser-facing certificate, if any.
    pub fn web_validity(&self) -> Option<Validity> {
        self.0.web.load_full().map(|web| web.0.validity().clone())
    }

    /// Returns the last trusted CA certificate as DER. If the CAs form a chain, this is the root.
    pub fn authority(&self) -> Vec<u8> {
        let now = self.0.now.load();
        now.material
            .authorities
            .last()
            .map(|der| der.to_vec())
            .unwrap_or_default()
    }

    fn reread_own(&self) -> Result<bool, FileError> {
        let (files, read) = (&self.0.files, self.0.files.fingerprint());
        let mut known = self.0.read.lock().unwrap_or_else(PoisonError::into_inner);
        if *known == read {
            return Ok(false);
        }
        let bad = |why: String| FileError::at(&files.certificate, why);
        let before = self.0.now.load_full();
        let now = files.material_after(&before.material.revoked);
        let error = match now.and_then(|material| Current::of(files, &self.0.rules, material)) {
            Ok(now) if now.name == before.name => {
                self.switch_to(now);
                *known = read;
                return Ok(true);
            }
            Ok(now) => bad(format!(
                "the certificate belongs to {}, but this is {}",
                now.name, before.name
            )),
            Err(error) => error,
        };
        if known.lists != read.lists {
            self.switch_to(
                before
                    .with_current_lists(files)
                    .map_err(|error| bad(error.to_string()))?,
            );
            known.lists = read.lists;
        }
        Err(error)
    }

    fn switch_to(&self, now: Current) {
        let revoked = Arc::clone(&now.material.revoked);
        self.0.now.store(Arc::new(now));
        self.0.revoked.send_replace(revoked);
    }

    /// Writes the accepted revocation lists for [`Identity::read_with_saved_lists`].
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn save_lists(&self, path: &Path) -> Result<(), FileError> {
        self.0
            .now
            .load()
            .material
            .revoked
            .save(path)
            .map_err(|why| FileError::at(path, why))
    }

    /// Returns the problem with the CRL file, if any. Previously accepted CRLs stay in force.
    pub fn list_problem(&self) -> Option<FileError> {
        let (files, now) = (&self.0.files, self.0.now.load());
        let revoked = &now.material.revoked;
        files.list_problem(revoked).or_else(|| files.missing_list(revoked))
    }

    /// Returns the issue time of the newest accepted revocation list.
    pub fn lists_issued(&self) -> Option<SystemTime> {
        self.0.now.load().material.revoked.issued()
    }

    /// Returns the identity in this process's certificate.
    pub fn name(&self) -> Name {
        self.0.now.load().name.clone()
    }

    /// Returns the earliest expiry time in the certificate chain.
    pub fn ends(&self) -> SystemTime {
        self.0.now.load().validity.ends
    }

    /// Returns the validity period of the earliest-expiring certificate in the chain.
    pub fn validity(&self) -> Validity {
        self.0.now.load().validity.clone()
    }

    /// Returns the remaining lifetime if it is short enough to warn about.
    pub fn ends_soon(&self) -> Option<Duration> {
        self.0.now.load().validity.ends_soon()
    }

    /// Returns whether this process's certificate is expired or revoked, in which case peers reject it.
    pub fn is_invalid(&self) -> bool {
        let now = self.0.now.load();
        now.is_revoked || now.validity.is_expired()
    }

    /// Returns the earliest `nextUpdate` of the revocation lists. Overdue lists are still enforced.
    pub fn lists_due(&self) -> Option<SystemTime> {
        self.0.now.load().material.revoked.next_update
    }

    /// Returns the name and certificate validity of each client seen. Omits certificates that are revoked or expired
    /// over a day ago.
    pub fn clients(&self) -> Vec<(Name, Validity)> {
        let revoked = Arc::clone(&self.0.now.load().material.revoked);
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|_, (validity, serial)| {
            validity.ends + CLIENTS_KEPT > SystemTime::now()
                && !serial.as_ref().is_some_and(|serial| revoked.contains(serial))
        });
        clients
            .iter()
            .map(|(name, (validity, _))| (name.clone(), validity.clone()))
            .collect()
    }

    fn note_client(&self, name: &Name, first: &CertificateDer<'_>, more: &[CertificateDer<'_>]) {
        let Ok(validity) = Validity::of(first, more.iter()) else {
            return;
        };
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let newer = clients
            .get(name)
            .map_or(clients.len() < CLIENTS_MAX, |(known, _)| known.ends < validity.ends);
        if newer {
            clients.insert(name.clone(), (validity, Serial::of(first)));
        }
    }

    /// Performs the server handshake and returns the stream with the client's identity. The identity is `None` if the
    /// client has no certificate or one that maps to no name. Browsers may offer such certificates; their users log in
    /// instead.
    ///
    /// # Errors
    /// Fails if the handshake fails, for example because the client certificate is rejected.
    pub async fn accept<S>(&self, stream: S) -> io::Result<(server::TlsStream<S>, Option<Name>)>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let mut config = Arc::clone(&self.0.now.load().server);
        if let Some(web) = self.0.web.load_full() {
            config = Arc::clone(&web.0).added_to(&config);
        }
        let accepted = TlsAcceptor::from(config).accept(stream).into_fallible().await;
        let stream = match accepted {
            Ok(stream) => stream,
            Err((error, stream)) => {
                part(stream).await;
                return Err(error);
            }
        };
        let Some([first, more @ ..]) = stream.get_ref().1.peer_certificates() else {
            return Ok((stream, None));
        };
        let name = self.0.now.load().naming.name_of(first);
        match &name {
            Ok(name) if name.kind != NameKind::Node => self.note_client(name, first, more),
            Ok(_) => {}
            Err(why) => tracing::warn!(
                why,
                "a client's certificate maps to no name, so the client is anonymous"
            ),
        }
        Ok((stream, name.ok()))
    }

    /// Returns a future that resolves when the peer's certificate is revoked. It never resolves if the peer has no
    /// certificate.
    pub fn revocation<S>(&self, stream: &server::TlsStream<S>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let chain = stream.get_ref().1.peer_certificates();
        let serials: Vec<Serial> = chain.unwrap_or_default().iter().filter_map(Serial::of).collect();
        if serials.is_empty() {
            return Box::pin(pending());
        }
        let mut revoked = self.0.revoked.subscribe();
        Box::pin(async move {
            let is_revoked = revoked
                .wait_for(|revoked| serials.iter().any(|serial| revoked.contains(serial)))
                .await
                .is_ok();
            if !is_revoked {
                // The `Identity` was dropped, so no further revocations can arrive.
                pending().await
            }
        })
    }

    /// Opens a TLS connection over TCP. `host` is a host name or IP address; IPv6 addresses may be in brackets.
    ///
    /// # Errors
    /// Fails if the TCP connection fails, or for the same reasons as [`Identity::connect`].
    pub async fn dial(&self, host: &str, port: u16, expected: Expected) -> io::Result<ClientStream<TcpStream>> {
        let now = self.0.now.load_full();
        dial(Arc::clone(&now.client), &now.naming, host, port, expected).await
    }

    /// Like [`Identity::dial`], but with a clock at which every certificate has expired. Used in drills.
    ///
    /// # Errors
    /// Always fails, with an expired-certificate error unless another error occurs first.
    pub async fn dial_too_late(
        &self,
        host: &str,
        port: u16,
        expected: Expected,
    ) -> io::Result<ClientStream<TcpStream>> {
        let now = self.0.now.load_full();
        let mut config = ClientConfig::clone(&now.client);
        config.time_provider = Arc::new(TooLate);
        dial(Arc::new(config), &now.naming, host, port, expected).await
    }

    /// Performs the client handshake on `stream` and verifies that the server is the `expected` node.
    ///
    /// # Errors
    /// Fails if the handshake fails, either side rejects the other's certificate, or the server is not the expected
    /// node.
    pub async fn connect<S>(&self, stream: S, expected: Expected) -> io::Result<client::TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let now = self.0.now.load_full();
        connect(Arc::clone(&now.client), &now.naming, stream, None, expected).await
    }
}

/// A clock fixed at the year 10000, later than any certificate's expiry (RFC 5280, 4.1.2.5).
#[derive(Debug)]
struct TooLate;

impl TimeProvider for TooLate {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(253_402_300_800)))
    }
}

/// Opens a TCP connection and calls [`connect`].
pub(crate) async fn dial(
    config: Arc<ClientConfig>,
    naming: &Naming,
    host: &str,
    port: u16,
    expected: Expected,
) -> io::Result<ClientStream<TcpStream>> {
    let host = host.trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    connect(config, naming, stream, Some(host), expected).await
}

/// Performs the client handshake and checks the server's identity. With `Expected::AnyNode`, a certificate that maps to
/// no name is also accepted if it is valid for the dialled host, as in HTTPS.
async fn connect<S>(
    config: Arc<ClientConfig>,
    naming: &Naming,
    stream: S,
    dialled: Option<&str>,
    expected: Expected,
) -> io::Result<client::TlsStream<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    // A placeholder server name. The server's identity is checked below instead.
    let host = ServerName::try_from("node.portcullis").map_err(io::Error::other)?;
    let stream = TlsConnector::from(config).connect(host, stream).await?;
    let chain = stream.get_ref().1.peer_certificates();
    let first = chain.and_then(|chain| chain.first());
    let first = first.ok_or_else(|| refused("the node presented no certificate"))?;
    let name = match naming.name_of(first) {
        Ok(name) => name,
        Err(_) if expected == Expected::AnyNode && dialled.is_some_and(|host| is_for_host(first, host)) => {
            return Ok(stream);
        }
        Err(why) => return Err(refused(&format!("{UNNAMED_NODE}: {why}"))),
    };
    let fits = match expected {
        Expected::Node(node) => name.node() == Some(node),
        Expected::AnyNode => name.kind == NameKind::Node,
    };
    match fits {
        true => Ok(stream),
        false => Err(refused(&format!("the server is {name}, but {expected} was expected"))),
    }
}

/// Prefix of the error returned when a server's certificate is valid but maps to no cluster identity.
pub const UNNAMED_NODE: &str = "the node's certificate";

fn is_for_host(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let both = EndEntityCert::try_from(certificate)
        .ok()
        .zip(ServerName::try_from(host).ok());
    both.is_some_and(|(certificate, host)| certificate.verify_is_valid_for_subject_name(&host).is_ok())
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "node/{}", node.0),
            Self::AnyNode => f.write_str("a node"),
        }
    }
}

/// Shuts down writes and drains the input, so that the peer can read the TLS alert. Closing with unread data would
/// reset the connection.
async fn part(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let rest = async {
        stream.shutdown().await?;
        while stream.read(&mut [0; 1024]).await? > 0 {}
        io::Result::Ok(())
    };
    let _ = tokio::time::timeout(PARTING, rest).await;
}

/// Returns whether [`Identity::accept`] failed because of the client's certificate.
pub fn is_refused_certificate(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|cause| cause.downcast_ref()),
        Some(Error::InvalidCertificate(_))
    )
}

fn refused(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, why)
}

impl Current {
    fn of(files: &Files, rules: &[NameRule], material: Material) -> Result<Self, FileError> {
        let bad = |why: String| FileError {
            path: files.certificate.clone(),
            why,
        };
        let (first, more) = (&material.chain[0], &material.chain[1..]);
        let name = name_of(first, rules).map_err(bad)?;
        let validity = material.validity().map_err(bad)?;
        validity.check().map_err(bad)?;
        let unusable = |error: Error| bad(format!("certificate and key cannot be used: {error}"));
        let verifier = Verifier::new(&material.authorities, Arc::clone(&material.revoked), &provider());
        let verifier = Arc::new(verifier.map_err(unusable)?);
        // Verify the chain only for nodes. A client's files need not include its own issuing CA.
        if name.kind == NameKind::Node {
            verifier.own(first, more).map_err(bad)?;
        }
        let mut domains = domains_of(first);
        if domains.is_empty() {
            domains = material.authorities.iter().flat_map(domains_of).collect();
        }
        Ok(Self {
            name,
            naming: Naming {
                rules: rules.to_vec(),
                domains: Some(domains),
            },
            validity,
            is_revoked: material.revoked.any(&material.chain),
            server: Arc::new(server_config(&material, Arc::clone(&verifier)).map_err(unusable)?),
            client: Arc::new(client_config(Some(&material), verifier).map_err(unusable)?),
            material,
        })
    }

    /// Returns a copy with the same certificates and reloaded CRLs.
    fn with_current_lists(&self, files: &Files) -> Result<Self, Error> {
        let Material {
            chain,
            key,
            authorities,
            revoked,
        } = &self.material;
        let material = Material {
            chain: chain.clone(),
            key: key.clone_key(),
            authorities: authorities.clone(),
            revoked: files.revocations(revoked, authorities, chain),
        };
        let verifier = Arc::new(Verifier::new(authorities, Arc::clone(&material.revoked), &provider())?);
        Ok(Self {
            name: self.name.clone(),
            naming: self.naming.clone(),
            validity: self.validity.clone(),
            is_revoked: material.revoked.any(chain),
            server: Arc::new(server_config(&material, Arc::clone(&verifier))?),
            client: Arc::new(client_config(Some(&material), verifier)?),
            material,
        })
    }
}

/// Returns the identity and expiry time of the certificate in a file.
///
/// # Errors
/// Fails if the file contains no certificate, or the certificate maps to no name.
pub fn describe(path: &Path) -> Result<(Name, SystemTime), FileError> {
    let bad = |why: String| FileError {
        path: path.to_owned(),
        why,
    };
    let chain = certificates(path)?;
    let (first, more) = chain
        .split_first()
        .ok_or_else(|| bad("the file contains no PEM or DER certificate".to_owned()))?;
    let name = name_of(first, &[]).map_err(bad)?;
    Ok((name, Validity::of(first, more.iter()).map_err(bad)?.ends))
}

/// Returns a crypto provider that prefers the fastest post-quantum key exchange. The library's default would offer a
/// slow group before X25519.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    use aws_lc_rs::kx_group::{SECP256R1, X25519, X25519MLKEM768};
    Arc::new(CryptoProvider {
        kx_groups: vec![X25519MLKEM768, X25519, SECP256R1],
        ..aws_lc_rs::default_provider()
    })
}

fn server_config(material: &Material, verifier: Arc<Verifier>) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(material.chain.clone(), material.key.clone_key())?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Builds the configuration for connecting to nodes, with an optional client certificate.
pub(crate) fn client_config(own: Option<&Material>, verifier: Arc<Verifier>) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut config = match own {
        Some(own) => builder.with_client_auth_cert(own.chain.clone(), own.key.clone_key())?,
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::task::Poll;

    use tokio::io::duplex;

    use super::*;
    use crate::authority::{Authority, replace};

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn issued(authority: &Authority, name: &str, folder: &Path, lives: Duration) -> Identity {
        let path = folder.join(name.replace('/', "-"));
        let issued = authority.issue(&name.parse().unwrap(), &[], lives).unwrap();
        replace(&path, &issued.pem).unwrap();
        Identity::read(Files::one(path), Vec::new()).unwrap()
    }

    /// Connects and echoes a message. Returns the client identity seen by the server, or either side's error.
    async fn meet(client: &Identity, expected: Expected, server: &Identity) -> Result<Option<Name>, String> {
        let (near, far) = duplex(64 << 10);
        let server = server.clone();
        let serving = tokio::spawn(async move {
            let (mut stream, name) = server.accept(far).await.map_err(|error| error.to_string())?;
            let mut word = [0; 4];
            stream.read_exact(&mut word).await.map_err(|error| error.to_string())?;
            stream.write_all(&word).await.map_err(|error| error.to_string())?;
            Ok::<_, String>(name)
        });
        let said = async {
            let mut stream = client.connect(near, expected).await?;
            stream.write_all(b"word").await?;
            stream.read_exact(&mut [0; 4]).await
        };
        let said = said.await.map_err(|error| error.to_string());
        let seen = serving.await.unwrap();
        said.and(seen)
    }

    /// Connects and returns the server's future that resolves when the client is revoked.
    async fn open(client: &Identity, server: &Identity) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (near, far) = duplex(64 << 10);
        let (connected, accepted) = tokio::join!(client.connect(near, Expected::AnyNode), server.accept(far));
        connected.unwrap();
        Box::pin(server.revocation(&accepted.unwrap().0))
    }

    /// Returns the future's output if it is ready.
    async fn at_once<T>(future: &mut (impl Future<Output = T> + Unpin)) -> Option<T> {
        poll_fn(|cx| match Pin::new(&mut *future).poll(cx) {
            Poll::Ready(value) => Poll::Ready(Some(value)),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    #[tokio::test]
    async fn each_side_knows_who_the_other_one_is_and_a_wrong_node_is_left_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(&folder.path().join("pki"), "north").unwrap();
        let (one, two) = ("node/1", "node/2");
        let node = |name| issued(&authority, name, folder.path(), DAY);
        let (one, two, tos) = (node(one), node(two), node("system/tos-1"));
        let second = Expected::Node(NodeId(2));
        assert_eq!(meet(&one, second, &two).await, Ok(Some(one.name())));
        assert_eq!(meet(&tos, Expected::AnyNode, &two).await, Ok(Some(tos.name())));
        let wrong = meet(&two, second, &one).await.unwrap_err();
        assert!(
            wrong.contains("the server is node/1, but node/2 was expected"),
            "{wrong}"
        );
        // A client certificate cannot impersonate a node.
        assert!(meet(&one, Expected::AnyNode, &tos).await.is_err());
    }

    #[tokio::test]
    async fn foreign_expired_and_revoked_certificates_are_refused_also_if_they_were_good_before() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(&folder.path().join("pki"), "north").unwrap();
        let stranger = Authority::found(&folder.path().join("other"), "north").unwrap();
        let node = issued(&authority, "node/1", folder.path(), DAY);
        let foreign = issued(&stranger, "system/tos-1", folder.path(), DAY);
        assert!(meet(&foreign, Expected::AnyNode, &node).await.is_err());
        let expired = issued(&authority, "system/old", folder.path(), Duration::from_secs(2));
        // Poll until expiry, since certificate times have one-second resolution.
        tokio::time::timeout(Duration::from_secs(30), async {
            while meet(&expired, Expected::AnyNode, &node).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        })
        .await
        .expect("the certificate should expire");
        assert!(expired.is_invalid());
        let again = Identity::read(Files::one(folder.path().join("system-old")), Vec::new());
        assert!(again.unwrap_err().why.contains("expired"));

        let tos = authority.issue(&"system/tos-2".parse().unwrap(), &[], DAY).unwrap();
        let path = folder.path().join("tos-2");
        replace(&path, &tos.pem).unwrap();
        let client = Identity::read(Files::one(&path), Vec::new()).unwrap();
        let other = issued(&authority, "system/tos-3", folder.path(), DAY);
        let files = Files {
            revoked: Some(folder.path().join("pki/revoked.pem")),
            ..Files::one(folder.path().join("node-1"))
        };
        let node = Identity::read(files, Vec::new()).unwrap();
        for _ in 0..2 {
            assert!(meet(&client, Expected::AnyNode, &node).await.is_ok());
        }
        let (mut open, mut also_open) = (open(&client, &node).await, open(&other, &node).await);
        assert!(at_once(&mut open).await.is_none());
        assert_eq!(authority.revoke(&client.name()).unwrap().0, 1);
        assert_eq!(node.reread(), Ok(true));
        open.await;
        assert!(at_once(&mut also_open).await.is_none());
        assert!(meet(&client, Expected::AnyNode, &node).await.is_err());
        assert_eq!(node.reread(), Ok(false));
        let watched: Vec<Name> = node.clients().into_iter().map(|(name, _)| name).collect();
        assert_eq!(watched, [other.name()]);
    }

    #[tokio::test]
    async fn an_authority_is_exchanged_by_believing_both_for_a_while() {
        let folder = tempfile::tempdir().unwrap();
        let old = Authority::found(&folder.path().join("old"), "north").unwrap();
        let new = Authority::found(&folder.path().join("new"), "north").unwrap();
        let both = folder.path().join("both.pem");
        std::fs::write(&both, [old.certificate(), new.certificate()].concat()).unwrap();
        let member = |authority: &Authority, name: &str| {
            issued(authority, name, folder.path(), DAY);
            let files = Files {
                authorities: Some(both.clone()),
                ..Files::one(folder.path().join(name.replace('/', "-")))
            };
            Identity::read(files, Vec::new()).unwrap()
        };
        let (one, two) = (member(&old, "node/1"), member(&new, "node/2"));
        assert!(meet(&one, Expected::Node(NodeId(2)), &two).await.is_ok());
        assert!(meet(&two, Expected::Node(NodeId(1)), &one).await.is_ok());
    }

    #[test]
    fn files_that_cannot_be_used_are_named_and_change_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(&folder.path().join("pki"), "north").unwrap();
        assert!(Authority::found(&folder.path().join("pki"), "north").is_err());
        let node = issued(&authority, "node/1", folder.path(), DAY);
        let path = folder.path().join("node-1");
        let whole = std::fs::read_to_string(&path).unwrap();
        for (odd, what) in [
            ("", "no PEM or DER certificate"),
            (authority.certificate(), "no unencrypted PEM private key"),
            (&whole[..whole.len() - 40], "corrupt"),
        ] {
            std::fs::write(&path, odd).unwrap();
            let why = node.reread().unwrap_err();
            assert!(why.path == path && why.why.contains(what), "{why}");
            assert_eq!(node.name().to_string(), "node/1");
        }
        let stranger = Authority::found(&folder.path().join("other"), "north").unwrap();
        let foreign = stranger.issue(&node.name(), &[], DAY).unwrap().pem;
        std::fs::write(&path, foreign.replace(stranger.certificate(), authority.certificate())).unwrap();
        assert!(node.reread().unwrap_err().why.contains("not issued by a trusted CA"));
    }
}
