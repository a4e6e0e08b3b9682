//! TLS client and server connections, with optional client certificates. Outgoing connections use only TLS 1.3. The
//! server also accepts TLS 1.2, which is the newest version of Windows before 11 and Server 2022.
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
use rustls::server::NoServerSessionStorage;
use rustls::time_provider::TimeProvider;
use rustls::{ClientConfig, Error, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use webpki::EndEntityCert;

use crate::files::{FileError, Fingerprint, IdentityFiles, TlsMaterial, check_key_permissions};
use crate::names::{NameMapper, NameRule, domains_of, name_of};
use crate::register::{Register, Standing};
use crate::revoked::{Revocations, Serial};
use crate::validity::Validity;
use crate::verify::{Registry, Verifier};
use crate::web_certificate::WebCertificate;

/// Maximum number of clients whose certificate expiry is tracked.
const MAX_TRACKED_CLIENTS: usize = 10_000;
/// How long a client is still tracked after its certificate has expired.
const EXPIRED_CLIENT_RETENTION: Duration = Duration::from_secs(24 * 3600);

/// How long a rejected client has to read the TLS alert.
const LINGER_TIMEOUT: Duration = Duration::from_millis(500);

/// The client side of a TLS connection.
pub type ClientStream<S> = client::TlsStream<S>;

/// The server identity that a client requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpectedPeer {
    /// A specific node, regardless of its address.
    Node(NodeId),
    /// Any node of the cluster.
    AnyNode,
}

/// This process's TLS identity and trusted CAs. Clones share state, including reloads.
#[derive(Clone)]
pub struct Identity(Arc<Inner>);

struct Inner {
    files: IdentityFiles,
    registry: Registry,
    state: ArcSwap<TlsState>,
    /// The certificate for browsers, and its file.
    web_certificate: ArcSwapOption<(Arc<WebCertificate>, PathBuf)>,
    /// The fingerprint of the files that `state` was loaded from.
    loaded_fingerprint: Mutex<Fingerprint>,
    /// Publishes revocation updates to open connections.
    revoked: watch::Sender<Arc<Revocations>>,
    /// The latest-expiring certificate that each client has presented.
    clients: Mutex<BTreeMap<Name, (Validity, Option<Serial>)>>,
}

struct TlsState {
    name: Name,
    name_mapper: NameMapper,
    validity: Validity,
    /// Whether this process's own chain is revoked. A CRL that revokes this process is still enforced on its peers.
    is_revoked: bool,
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    material: TlsMaterial,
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
    pub fn read(files: IdentityFiles, rules: Vec<NameRule>) -> Result<Self, FileError> {
        Self::read_with_saved_crls(files, rules, None)
    }

    /// Like [`Identity::read`], but the revocation lists written by [`Identity::save_crls`] stay in force until newer
    /// lists replace them.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid.
    pub fn read_with_saved_crls(
        files: IdentityFiles,
        rules: Vec<NameRule>,
        saved_crls: Option<&Path>,
    ) -> Result<Self, FileError> {
        let file_fingerprint = files.fingerprint();
        let registry = Registry {
            rules,
            ..Registry::default()
        };
        let state = TlsState::new(&files, &registry, files.load(saved_crls)?)?;
        Ok(Self(Arc::new(Inner {
            files,
            registry,
            revoked: watch::Sender::new(Arc::clone(&state.material.revoked)),
            state: ArcSwap::from_pointee(state),
            web_certificate: ArcSwapOption::empty(),
            loaded_fingerprint: Mutex::new(file_fingerprint),
            clients: Mutex::default(),
        })))
    }

    /// Reloads the files if they have changed, and returns `true` in that case. New connections use the reloaded files.
    ///
    /// # Errors
    /// Fails if the certificates are unusable. The previous certificates then stay in use, but new revocation lists
    /// still apply. A bad list is reported by [`Identity::crl_problem`] instead.
    pub fn reload(&self) -> Result<bool, FileError> {
        let web_reload_result = self
            .0
            .web_certificate
            .load_full()
            .map_or(Ok(()), |web| self.load_web_certificate(&web.1));
        match self.reload_identity()? {
            true => Ok(true),
            false => web_reload_result.map(|()| false),
        }
    }

    /// Loads a certificate and key from `file`, and presents the certificate to clients that request one of its hosts.
    ///
    /// # Errors
    /// Fails if the file is unusable. The previous certificate then stays in use.
    pub fn load_web_certificate(&self, file: &Path) -> Result<(), FileError> {
        check_key_permissions(file)?;
        let certificate = Arc::new(WebCertificate::read(file, file)?);
        self.0
            .web_certificate
            .store(Some(Arc::new((certificate, file.to_owned()))));
        Ok(())
    }

    /// Returns the validity period of the browser-facing certificate, if any.
    pub fn web_validity(&self) -> Option<Validity> {
        self.0.web_certificate.load_full().map(|web| web.0.validity().clone())
    }

    /// Returns the last trusted CA certificate as DER. If the CAs form a chain, this is the root.
    pub fn ca_certificate(&self) -> Vec<u8> {
        let state = self.0.state.load();
        state
            .material
            .authorities
            .last()
            .map(|der| der.to_vec())
            .unwrap_or_default()
    }

    fn reload_identity(&self) -> Result<bool, FileError> {
        let (files, on_disk) = (&self.0.files, self.0.files.fingerprint());
        let mut loaded = self.0.loaded_fingerprint.lock().unwrap_or_else(PoisonError::into_inner);
        if *loaded == on_disk {
            return Ok(false);
        }
        let to_error = |reason: String| FileError::new(&files.certificate, reason);
        let previous = self.0.state.load_full();
        let reloaded = files.load_with_revocations(&previous.material.revoked);
        let error = match reloaded.and_then(|material| TlsState::new(files, &self.0.registry, material)) {
            Ok(reloaded) if reloaded.name == previous.name => {
                self.switch_to(reloaded);
                *loaded = on_disk;
                return Ok(true);
            }
            Ok(reloaded) => to_error(format!(
                "the certificate belongs to {}, but this is {}",
                reloaded.name, previous.name
            )),
            Err(error) => error,
        };
        if loaded.crl_metadata != on_disk.crl_metadata {
            self.switch_to(
                previous
                    .with_reloaded_crls(files, &self.0.registry)
                    .map_err(|error| to_error(error.to_string()))?,
            );
            loaded.crl_metadata = on_disk.crl_metadata;
        }
        Err(error)
    }

    fn switch_to(&self, state: TlsState) {
        let revoked = Arc::clone(&state.material.revoked);
        self.0.state.store(Arc::new(state));
        self.0.revoked.send_replace(revoked);
    }

    /// Writes the accepted revocation lists for [`Identity::read_with_saved_crls`].
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn save_crls(&self, path: &Path) -> Result<(), FileError> {
        self.0
            .state
            .load()
            .material
            .revoked
            .save(path)
            .map_err(|reason| FileError::new(path, reason))
    }

    /// Returns the problem with the CRL file, if any. Previously accepted CRLs stay in force.
    pub fn crl_problem(&self) -> Option<FileError> {
        let (files, state) = (&self.0.files, self.0.state.load());
        let revoked = &state.material.revoked;
        files
            .crl_problem(revoked)
            .or_else(|| files.missing_crl_warning(revoked))
    }

    /// Returns the issue time of the newest accepted revocation list.
    pub fn crl_issued_at(&self) -> Option<SystemTime> {
        self.0.state.load().material.revoked.issued_at()
    }

    /// Returns the identity in this process's certificate.
    pub fn name(&self) -> Name {
        self.0.state.load().name.clone()
    }

    /// Returns the earliest expiry time in the certificate chain.
    pub fn expires_at(&self) -> SystemTime {
        self.0.state.load().validity.ends
    }

    /// Returns the validity period of the earliest-expiring certificate in the chain.
    pub fn validity(&self) -> Validity {
        self.0.state.load().validity.clone()
    }

    /// Returns the remaining lifetime if it is short enough to warn about.
    pub fn expires_soon(&self) -> Option<Duration> {
        self.0.state.load().validity.expires_soon()
    }

    /// Returns whether this process's certificate is expired or revoked, in which case peers reject it.
    pub fn is_invalid(&self) -> bool {
        let state = self.0.state.load();
        state.is_revoked || state.validity.is_expired()
    }

    /// Returns the earliest `nextUpdate` of the revocation lists. Overdue lists are still enforced.
    pub fn crl_next_update(&self) -> Option<SystemTime> {
        self.0.state.load().material.revoked.next_update
    }

    /// Returns the name and certificate validity of each client seen. Omits certificates that are revoked or expired
    /// over a day ago.
    pub fn client_validities(&self) -> Vec<(Name, Validity)> {
        let revoked = Arc::clone(&self.0.state.load().material.revoked);
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|_, (validity, serial)| {
            validity.ends + EXPIRED_CLIENT_RETENTION > SystemTime::now()
                && !serial.as_ref().is_some_and(|serial| revoked.contains(serial))
        });
        clients
            .iter()
            .map(|(name, (validity, _))| (name.clone(), validity.clone()))
            .collect()
    }

    fn track_client(&self, name: &Name, leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) {
        let Ok(validity) = Validity::from_chain(leaf, intermediates.iter()) else {
            return;
        };
        let mut clients = self.0.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let should_track = clients
            .get(name)
            .map_or(clients.len() < MAX_TRACKED_CLIENTS, |(known, _)| {
                known.ends < validity.ends
            });
        if should_track {
            clients.insert(name.clone(), (validity, Serial::from_certificate(leaf)));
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
        let mut config = Arc::clone(&self.0.state.load().server);
        if let Some(web) = self.0.web_certificate.load_full() {
            config = Arc::clone(&web.0).extend_config(&config);
        }
        let accepted = TlsAcceptor::from(config).accept(stream).into_fallible().await;
        let stream = match accepted {
            Ok(stream) => stream,
            Err((error, stream)) => {
                linger_close(stream).await;
                return Err(error);
            }
        };
        let Some([leaf, intermediates @ ..]) = stream.get_ref().1.peer_certificates() else {
            return Ok((stream, None));
        };
        let name = self.0.state.load().name_mapper.name_of(leaf);
        match &name {
            Ok(name) if name.kind != NameKind::Node => self.track_client(name, leaf, intermediates),
            Ok(_) => {}
            Err(why) => tracing::warn!(
                why,
                "a client's certificate maps to no name, so the client is anonymous"
            ),
        }
        Ok((stream, name.ok()))
    }

    /// Replaces the register. It applies to new connections, and to open incoming ones.
    #[doc(hidden)]
    pub fn set_register(&self, register: Register) {
        self.0.registry.register.send_replace(Arc::new(register));
    }

    /// Returns whether the peer is a node that the register cannot vouch for, and a future that resolves once the
    /// register judges it differently.
    #[doc(hidden)]
    pub fn watch_standing<S>(&self, stream: &server::TlsStream<S>) -> (bool, Pin<Box<dyn Future<Output = ()> + Send>>) {
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
        let registry = self.0.registry.clone();
        let mut updates = registry.register.subscribe();
        let is_stranger = registry.standing(&chain) == Standing::Stranger;
        let admitted = if is_stranger {
            Standing::Stranger
        } else {
            Standing::Accepted
        };
        let changed = async move {
            // `registry` keeps the channel open.
            while registry.standing(&chain) == admitted && updates.changed().await.is_ok() {}
        };
        (is_stranger, Box::pin(changed))
    }

    /// Returns a future that resolves when the peer's certificate is revoked. It never resolves if the peer has no
    /// certificate.
    pub fn wait_for_revocation<S>(&self, stream: &server::TlsStream<S>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let chain = stream.get_ref().1.peer_certificates();
        let serials: Vec<Serial> = chain
            .unwrap_or_default()
            .iter()
            .filter_map(Serial::from_certificate)
            .collect();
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
    pub async fn dial(&self, host: &str, port: u16, expected: ExpectedPeer) -> io::Result<ClientStream<TcpStream>> {
        let state = self.0.state.load_full();
        dial(Arc::clone(&state.client), &state.name_mapper, host, port, expected).await
    }

    /// Like [`Identity::dial`], but with the clock set so far ahead that every certificate has expired. Used in fault
    /// injection drills.
    ///
    /// # Errors
    /// Always fails, with an expired-certificate error unless another error occurs first.
    pub async fn dial_after_expiry(
        &self,
        host: &str,
        port: u16,
        expected: ExpectedPeer,
    ) -> io::Result<ClientStream<TcpStream>> {
        let state = self.0.state.load_full();
        let mut config = ClientConfig::clone(&state.client);
        config.time_provider = Arc::new(FarFutureClock);
        dial(Arc::new(config), &state.name_mapper, host, port, expected).await
    }

    /// Performs the client handshake on `stream` and verifies that the server is the `expected` node.
    ///
    /// # Errors
    /// Fails if the handshake fails, either side rejects the other's certificate, or the server is not the expected
    /// node.
    pub async fn connect<S>(&self, stream: S, expected: ExpectedPeer) -> io::Result<client::TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let state = self.0.state.load_full();
        connect(Arc::clone(&state.client), &state.name_mapper, stream, None, expected).await
    }
}

/// A clock fixed at the year 10000, later than any certificate's expiry (RFC 5280, 4.1.2.5).
#[derive(Debug)]
struct FarFutureClock;

impl TimeProvider for FarFutureClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(253_402_300_800)))
    }
}

/// Opens a TCP connection and calls [`connect`].
pub(crate) async fn dial(
    config: Arc<ClientConfig>,
    name_mapper: &NameMapper,
    host: &str,
    port: u16,
    expected: ExpectedPeer,
) -> io::Result<ClientStream<TcpStream>> {
    let host = host.trim_matches(['[', ']']);
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    connect(config, name_mapper, stream, Some(host), expected).await
}

/// Performs the client handshake and checks the server's identity. With `ExpectedPeer::AnyNode`, a certificate that
/// maps to no name is also accepted if it is valid for the dialled host, as in HTTPS.
async fn connect<S>(
    config: Arc<ClientConfig>,
    name_mapper: &NameMapper,
    stream: S,
    dialled_host: Option<&str>,
    expected: ExpectedPeer,
) -> io::Result<client::TlsStream<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    // A placeholder server name. The server's identity is checked below instead.
    let host = ServerName::try_from("node.portcullis").map_err(io::Error::other)?;
    let stream = TlsConnector::from(config).connect(host, stream).await?;
    let chain = stream.get_ref().1.peer_certificates();
    let leaf = chain.and_then(|chain| chain.first());
    let leaf = leaf.ok_or_else(|| permission_denied("the node presented no certificate"))?;
    let name = match name_mapper.name_of(leaf) {
        Ok(name) => name,
        Err(_) if expected == ExpectedPeer::AnyNode && dialled_host.is_some_and(|host| is_for_host(leaf, host)) => {
            return Ok(stream);
        }
        Err(reason) => return Err(permission_denied(&format!("{UNMAPPED_NODE_ERROR_PREFIX}: {reason}"))),
    };
    let is_expected = match expected {
        ExpectedPeer::Node(node) => name.node() == Some(node),
        ExpectedPeer::AnyNode => name.kind == NameKind::Node,
    };
    match is_expected {
        true => Ok(stream),
        false => Err(permission_denied(&format!(
            "the server is {name}, but {expected} was expected"
        ))),
    }
}

/// Prefix of the error returned when a server's certificate is valid but maps to no cluster identity.
pub const UNMAPPED_NODE_ERROR_PREFIX: &str = "the node's certificate";

fn is_for_host(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let parsed = EndEntityCert::try_from(certificate)
        .ok()
        .zip(ServerName::try_from(host).ok());
    parsed.is_some_and(|(certificate, host)| certificate.verify_is_valid_for_subject_name(&host).is_ok())
}

impl fmt::Display for ExpectedPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "node/{}", node.0),
            Self::AnyNode => f.write_str("a node"),
        }
    }
}

/// Shuts down writes and drains the input, so that the peer can read the TLS alert. Closing with unread data would
/// reset the connection.
async fn linger_close(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let drain = async {
        stream.shutdown().await?;
        while stream.read(&mut [0; 1024]).await? > 0 {}
        io::Result::Ok(())
    };
    let _ = tokio::time::timeout(LINGER_TIMEOUT, drain).await;
}

/// Returns whether [`Identity::accept`] failed because of the client's certificate.
pub fn is_refused_certificate(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|cause| cause.downcast_ref()),
        Some(Error::InvalidCertificate(_))
    )
}

fn permission_denied(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

impl TlsState {
    fn new(files: &IdentityFiles, registry: &Registry, material: TlsMaterial) -> Result<Self, FileError> {
        let rules = &registry.rules;
        let to_error = |reason: String| FileError {
            path: files.certificate.clone(),
            why: reason,
        };
        let (leaf, intermediates) = (&material.chain[0], &material.chain[1..]);
        let name = name_of(leaf, rules).map_err(to_error)?;
        let validity = material.validity().map_err(to_error)?;
        validity.check_not_expired().map_err(to_error)?;
        let unusable = |error: Error| to_error(format!("certificate and key cannot be used: {error}"));
        let verifier = Verifier::new(&material.authorities, Arc::clone(&material.revoked), &crypto_provider());
        let verifier = Arc::new(verifier.map_err(unusable)?.with_registry(registry));
        // Verify the chain only for nodes. A client's trusted CAs need not include the CA that issued its own
        // certificate.
        if name.kind == NameKind::Node {
            verifier.verify_own_chain(leaf, intermediates).map_err(to_error)?;
        }
        let mut domains = domains_of(leaf);
        if domains.is_empty() {
            domains = material.authorities.iter().flat_map(domains_of).collect();
        }
        Ok(Self {
            name,
            name_mapper: NameMapper {
                rules: rules.clone(),
                domains: Some(domains),
            },
            validity,
            is_revoked: material.revoked.revokes_any(&material.chain),
            server: Arc::new(server_config(&material, Arc::clone(&verifier)).map_err(unusable)?),
            client: Arc::new(client_config(Some(&material), verifier).map_err(unusable)?),
            material,
        })
    }

    /// Returns a copy with the same certificates and reloaded CRLs.
    fn with_reloaded_crls(&self, files: &IdentityFiles, registry: &Registry) -> Result<Self, Error> {
        let TlsMaterial {
            chain,
            key,
            authorities,
            revoked,
        } = &self.material;
        let material = TlsMaterial {
            chain: chain.clone(),
            key: key.clone_key(),
            authorities: authorities.clone(),
            revoked: files.read_revocations(revoked, authorities, chain),
        };
        let verifier = Verifier::new(authorities, Arc::clone(&material.revoked), &crypto_provider())?;
        let verifier = Arc::new(verifier.with_registry(registry));
        Ok(Self {
            name: self.name.clone(),
            name_mapper: self.name_mapper.clone(),
            validity: self.validity.clone(),
            is_revoked: material.revoked.revokes_any(chain),
            server: Arc::new(server_config(&material, Arc::clone(&verifier))?),
            client: Arc::new(client_config(Some(&material), verifier)?),
            material,
        })
    }
}

/// Returns a crypto provider that prefers the fastest post-quantum key exchange. The library's default would offer a
/// slow group before X25519.
pub(crate) fn crypto_provider() -> Arc<CryptoProvider> {
    use aws_lc_rs::kx_group::{SECP256R1, X25519, X25519MLKEM768};
    Arc::new(CryptoProvider {
        kx_groups: vec![X25519MLKEM768, X25519, SECP256R1],
        ..aws_lc_rs::default_provider()
    })
}

/// With TLS 1.2, rustls has only cipher suites with forward secrecy (ECDHE) and authenticated encryption.
fn server_config(material: &TlsMaterial, verifier: Arc<Verifier>) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(material.chain.clone(), material.key.clone_key())?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(config)
}

/// Builds the configuration for connecting to nodes, with an optional client certificate.
pub(crate) fn client_config(material: Option<&TlsMaterial>, verifier: Arc<Verifier>) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier);
    let mut config = match material {
        Some(material) => builder.with_client_auth_cert(material.chain.clone(), material.key.clone_key())?,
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
    use crate::authority::{Authority, replace_secret};

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn issue_identity(authority: &Authority, name: &str, folder: &Path, lifetime: Duration) -> Identity {
        let path = folder.join(name.replace('/', "-"));
        let issued = authority.issue(&name.parse().unwrap(), &[], lifetime).unwrap();
        replace_secret(&path, &issued.pem).unwrap();
        Identity::read(IdentityFiles::from_bundle(path), Vec::new()).unwrap()
    }

    /// Connects and echoes a message. Returns the client identity seen by the server, or either side's error.
    async fn round_trip(client: &Identity, expected: ExpectedPeer, server: &Identity) -> Result<Option<Name>, String> {
        let (client_io, server_io) = duplex(64 << 10);
        let server = server.clone();
        let serving = tokio::spawn(async move {
            let (mut stream, name) = server.accept(server_io).await.map_err(|error| error.to_string())?;
            let mut message = [0; 4];
            stream
                .read_exact(&mut message)
                .await
                .map_err(|error| error.to_string())?;
            stream.write_all(&message).await.map_err(|error| error.to_string())?;
            Ok::<_, String>(name)
        });
        let client_result = async {
            let mut stream = client.connect(client_io, expected).await?;
            stream.write_all(b"word").await?;
            stream.read_exact(&mut [0; 4]).await
        };
        let client_result = client_result.await.map_err(|error| error.to_string());
        let server_result = serving.await.unwrap();
        client_result.and(server_result)
    }

    /// Connects and returns the server's future that resolves when the client is revoked.
    async fn watch_revocation(client: &Identity, server: &Identity) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (client_io, server_io) = duplex(64 << 10);
        let (connected, accepted) = tokio::join!(
            client.connect(client_io, ExpectedPeer::AnyNode),
            server.accept(server_io)
        );
        connected.unwrap();
        Box::pin(server.wait_for_revocation(&accepted.unwrap().0))
    }

    /// Returns the future's output if it is ready.
    async fn poll_once<T>(future: &mut (impl Future<Output = T> + Unpin)) -> Option<T> {
        poll_fn(|cx| match Pin::new(&mut *future).poll(cx) {
            Poll::Ready(value) => Poll::Ready(Some(value)),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    #[tokio::test]
    async fn authenticates_both_peers_and_rejects_wrong_node() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::init(&folder.path().join("pki"), "north").unwrap();
        let (node_1, node_2) = ("node/1", "node/2");
        let node = |name| issue_identity(&authority, name, folder.path(), DAY);
        let (node_1, node_2, tos) = (node(node_1), node(node_2), node("system/tos-1"));
        let expect_node_2 = ExpectedPeer::Node(NodeId(2));
        assert_eq!(
            round_trip(&node_1, expect_node_2, &node_2).await,
            Ok(Some(node_1.name()))
        );
        assert_eq!(
            round_trip(&tos, ExpectedPeer::AnyNode, &node_2).await,
            Ok(Some(tos.name()))
        );
        let error = round_trip(&node_2, expect_node_2, &node_1).await.unwrap_err();
        assert!(
            error.contains("the server is node/1, but node/2 was expected"),
            "{error}"
        );
        // A client certificate cannot impersonate a node.
        assert!(round_trip(&node_1, ExpectedPeer::AnyNode, &tos).await.is_err());
    }

    #[tokio::test]
    async fn rejects_untrusted_newly_expired_and_newly_revoked_certificates() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::init(&folder.path().join("pki"), "north").unwrap();
        let other_ca = Authority::init(&folder.path().join("other"), "north").unwrap();
        let node = issue_identity(&authority, "node/1", folder.path(), DAY);
        let foreign = issue_identity(&other_ca, "system/tos-1", folder.path(), DAY);
        assert!(round_trip(&foreign, ExpectedPeer::AnyNode, &node).await.is_err());
        let expired = issue_identity(&authority, "system/old", folder.path(), Duration::from_secs(2));
        // Poll until expiry, since certificate times have one-second resolution.
        tokio::time::timeout(Duration::from_secs(30), async {
            while round_trip(&expired, ExpectedPeer::AnyNode, &node).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        })
        .await
        .expect("the certificate should expire");
        assert!(expired.is_invalid());
        let reloaded = Identity::read(IdentityFiles::from_bundle(folder.path().join("system-old")), Vec::new());
        assert!(reloaded.unwrap_err().why.contains("expired"));

        let tos = authority.issue(&"system/tos-2".parse().unwrap(), &[], DAY).unwrap();
        let path = folder.path().join("tos-2");
        replace_secret(&path, &tos.pem).unwrap();
        let client = Identity::read(IdentityFiles::from_bundle(&path), Vec::new()).unwrap();
        let other = issue_identity(&authority, "system/tos-3", folder.path(), DAY);
        let files = IdentityFiles {
            revoked: Some(folder.path().join("pki/revoked.pem")),
            ..IdentityFiles::from_bundle(folder.path().join("node-1"))
        };
        let node = Identity::read(files, Vec::new()).unwrap();
        for _ in 0..2 {
            assert!(round_trip(&client, ExpectedPeer::AnyNode, &node).await.is_ok());
        }
        let (mut client_revoked, mut other_revoked) = (
            watch_revocation(&client, &node).await,
            watch_revocation(&other, &node).await,
        );
        assert!(poll_once(&mut client_revoked).await.is_none());
        assert_eq!(authority.revoke(&client.name()).unwrap().0, 1);
        assert_eq!(node.reload(), Ok(true));
        client_revoked.await;
        assert!(poll_once(&mut other_revoked).await.is_none());
        assert!(round_trip(&client, ExpectedPeer::AnyNode, &node).await.is_err());
        assert_eq!(node.reload(), Ok(false));
        let watched: Vec<Name> = node.client_validities().into_iter().map(|(name, _)| name).collect();
        assert_eq!(watched, [other.name()]);
    }

    #[tokio::test]
    async fn a_tls_1_2_client_is_authenticated_and_cannot_resume_after_its_revocation() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::init(&folder.path().join("pki"), "north").unwrap();
        let [_, tos] = ["node/1", "system/tos-1"].map(|name| issue_identity(&authority, name, folder.path(), DAY));
        let files = IdentityFiles {
            revoked: Some(folder.path().join("pki/revoked.pem")),
            ..IdentityFiles::from_bundle(folder.path().join("node-1"))
        };
        let node = Identity::read(files, Vec::new()).unwrap();
        let state = tos.0.state.load_full();
        let verifier = Verifier::new(&state.material.authorities, Arc::default(), &crypto_provider());
        let config = ClientConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(&[&rustls::version::TLS12])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier.unwrap()))
            .with_client_auth_cert(state.material.chain.clone(), state.material.key.clone_key());
        let config = Arc::new(config.unwrap());
        let accept = async || {
            let (client_io, server_io) = duplex(64 << 10);
            let connecting = connect(
                config.clone(),
                &state.name_mapper,
                client_io,
                None,
                ExpectedPeer::AnyNode,
            );
            tokio::join!(connecting, node.accept(server_io)).1
        };
        for _ in 0..2 {
            let (stream, name) = accept().await.unwrap();
            assert_eq!(name, Some(tos.name()));
            assert_eq!(stream.get_ref().1.handshake_kind(), Some(rustls::HandshakeKind::Full));
        }
        authority.revoke(&tos.name()).unwrap();
        node.reload().unwrap();
        assert!(is_refused_certificate(&accept().await.unwrap_err()));
    }

    #[tokio::test]
    async fn a_node_does_not_connect_to_a_peer_with_tls_1_2() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::init(&folder.path().join("pki"), "north").unwrap();
        let [node, peer] = ["node/1", "node/2"].map(|name| issue_identity(&authority, name, folder.path(), DAY));
        let state = peer.0.state.load_full();
        let config = ServerConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(&[&rustls::version::TLS12])
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(state.material.chain.clone(), state.material.key.clone_key());
        let (client_io, server_io) = duplex(64 << 10);
        let accepting = TlsAcceptor::from(Arc::new(config.unwrap())).accept(server_io);
        let (connected, _) = tokio::join!(node.connect(client_io, ExpectedPeer::AnyNode), accepting);
        assert!(connected.unwrap_err().to_string().contains("ProtocolVersion"));
    }

    #[tokio::test]
    async fn ca_rotation_works_while_both_cas_are_trusted() {
        let folder = tempfile::tempdir().unwrap();
        let old = Authority::init(&folder.path().join("old"), "north").unwrap();
        let new = Authority::init(&folder.path().join("new"), "north").unwrap();
        let both = folder.path().join("both.pem");
        std::fs::write(&both, [old.certificate(), new.certificate()].concat()).unwrap();
        let member = |authority: &Authority, name: &str| {
            issue_identity(authority, name, folder.path(), DAY);
            let files = IdentityFiles {
                authorities: Some(both.clone()),
                ..IdentityFiles::from_bundle(folder.path().join(name.replace('/', "-")))
            };
            Identity::read(files, Vec::new()).unwrap()
        };
        let (node_1, node_2) = (member(&old, "node/1"), member(&new, "node/2"));
        assert!(
            round_trip(&node_1, ExpectedPeer::Node(NodeId(2)), &node_2)
                .await
                .is_ok()
        );
        assert!(
            round_trip(&node_2, ExpectedPeer::Node(NodeId(1)), &node_1)
                .await
                .is_ok()
        );
    }

    #[test]
    fn failed_reload_reports_file_and_keeps_identity() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::init(&folder.path().join("pki"), "north").unwrap();
        assert!(Authority::init(&folder.path().join("pki"), "north").is_err());
        let node = issue_identity(&authority, "node/1", folder.path(), DAY);
        let path = folder.path().join("node-1");
        let valid_pem = std::fs::read_to_string(&path).unwrap();
        for (content, expected) in [
            ("", "no PEM or DER certificate"),
            (authority.certificate(), "no unencrypted PEM private key"),
            (&valid_pem[..valid_pem.len() - 40], "corrupt"),
        ] {
            std::fs::write(&path, content).unwrap();
            let error = node.reload().unwrap_err();
            assert!(error.path == path && error.why.contains(expected), "{error}");
            assert_eq!(node.name().to_string(), "node/1");
        }
        let other_ca = Authority::init(&folder.path().join("other"), "north").unwrap();
        let foreign = other_ca.issue(&node.name(), &[], DAY).unwrap().pem;
        std::fs::write(&path, foreign.replace(other_ca.certificate(), authority.certificate())).unwrap();
        assert!(node.reload().unwrap_err().why.contains("not issued by a trusted CA"));
    }
}
