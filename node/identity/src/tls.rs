//! Both ends of a connection: TLS 1.3, with a certificate on each side that has one.
//!
//! When files change, new connections follow what stands there then. Open ones go on with what they began with, unless the certificate
//! of their other end is revoked. No session is resumed: nobody would look at its certificate again.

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

/// Clients whose certificates are watched for expiry, and for how long after it.
const CLIENTS_MAX: usize = 10_000;
const CLIENTS_KEPT: Duration = Duration::from_secs(24 * 3600);

/// How long whoever is refused has for reading why.
const PARTING: Duration = Duration::from_millis(500);

/// The encrypted side of whoever has connected.
pub type ClientStream<S> = client::TlsStream<S>;

/// Whom a connection is to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// This node, whatever its address.
    Node(NodeId),
    /// Any node of the cluster.
    AnyNode,
}

/// Who this process is, by its certificate, and whom it believes. Clones are the same.
#[derive(Clone)]
pub struct Identity(Arc<Inner>);

struct Inner {
    files: Files,
    rules: Vec<NameRule>,
    now: ArcSwap<Current>,
    /// The certificate for browsers, and its file.
    web: ArcSwapOption<(Arc<WebCertificate>, PathBuf)>,
    /// The bytes that `now` was made of.
    read: Mutex<Fingerprint>,
    /// Certificates that are revoked.
    revoked: watch::Sender<Arc<Revocations>>,
    /// The longest-lasting certificate that each client has shown.
    clients: Mutex<BTreeMap<Name, (Validity, Option<Serial>)>>,
}

struct Current {
    name: Name,
    naming: Naming,
    validity: Validity,
    /// The lists revoke its own chain. They hold nonetheless.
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
    /// Reads the files and validates the chain: its time, and for a node also its CA and key usages.
    ///
    /// # Errors
    /// Which file cannot be used, and why.
    pub fn read(files: Files, rules: Vec<NameRule>) -> Result<Self, FileError> {
        Self::read_with_saved_lists(files, rules, None)
    }

    /// As [`Identity::read`]. The revocation lists that [`Identity::save_lists`] wrote stay in force until newer ones replace them.
    ///
    /// # Errors
    /// Which file cannot be used, and why.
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

    /// Reads the files again if they have changed, and says whether they had. New connections follow what stands there then.
    ///
    /// # Errors
    /// When the certificates cannot be used. The previous ones then stay, and new revocation lists apply nonetheless. A bad list
    /// is reported by [`Identity::list_problem`] instead.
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

    /// Presents the certificate in `file`, which also has its key, to clients that ask for one of its hosts.
    ///
    /// # Errors
    /// When the file cannot be used. The previous certificate then stays.
    pub fn load_web_certificate(&self, file: &Path) -> Result<(), FileError> {
        only_for_its_owner(file)?;
        let certificate = Arc::new(WebCertificate::read(file, file)?);
        self.0.web.store(Some(Arc::new((certificate, file.to_owned()))));
        Ok(())
    }

    /// The validity period of the certificate for browsers, if there is one.
    pub fn web_validity(&self) -> Option<Validity> {
        self.0.web.load_full().map(|web| web.0.validity().clone())
    }

    /// The last of the trusted CA certificates, in DER. That is the root, if they form a chain.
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
    /// When the file cannot be written.
    pub fn save_lists(&self, path: &Path) -> Result<(), FileError> {
        self.0
            .now
            .load()
            .material
            .revoked
            .save(path)
            .map_err(|why| FileError::at(path, why))
    }

    /// What is wrong with the file of revocation lists. The lists that were accepted before stay in force.
    pub fn list_problem(&self) -> Option<FileError> {
        let (files, now) = (&self.0.files, self.0.now.load());
        let revoked = &now.material.revoked;
        files.list_problem(revoked).or_else(|| files.missing_list(revoked))
    }

    /// When the newest accepted revocation list was issued.
    pub fn lists_issued(&self) -> Option<SystemTime> {
        self.0.now.load().material.revoked.issued()
    }

    /// Who this process is.
    pub fn name(&self) -> Name {
        self.0.now.load().name.clone()
    }

    /// When the first certificate of its chain expires.
    pub fn ends(&self) -> SystemTime {
        self.0.now.load().validity.ends
    }

    /// The period of that certificate.
    pub fn validity(&self) -> Validity {
        self.0.now.load().validity.clone()
    }

    /// The time that is left, if that is so little that people have to know.
    pub fn ends_soon(&self) -> Option<Duration> {
        self.0.now.load().validity.ends_soon()
    }

    /// Whether peers refuse its certificate by now, because it is expired or revoked.
    pub fn is_invalid(&self) -> bool {
        let now = self.0.now.load();
        now.is_revoked || now.validity.is_expired()
    }

    /// When the CA wanted the revocation lists replaced. Older lists still hold.
    pub fn lists_due(&self) -> Option<SystemTime> {
        self.0.now.load().material.revoked.next_update
    }

    /// The certificates of the clients that have connected, unless they are revoked or expired over a day ago.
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

    /// Takes a connection, and says who is at the other end; `None` without a certificate, or with one that maps to no name. Browsers
    /// offer those, and their users log in.
    ///
    /// # Errors
    /// Why the connection is refused.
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

    /// Resolves when the certificate of the other end of a connection is revoked, and never without one.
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
                // Nobody reads the files any more.
                pending().await
            }
        })
    }

    /// Connects over TCP. `host`: a name or address, an IPv6 one also in brackets.
    ///
    /// # Errors
    /// When nobody listens there, and as for [`Identity::connect`].
    pub async fn dial(&self, host: &str, port: u16, expected: Expected) -> io::Result<ClientStream<TcpStream>> {
        let now = self.0.now.load_full();
        dial(Arc::clone(&now.client), &now.naming, host, port, expected).await
    }

    /// For drills: [`Identity::dial`] by a clock that is past the end of every certificate.
    ///
    /// # Errors
    /// That the certificate of the other end has expired, unless something else is wrong before.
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

    /// Makes a connection encrypted, to whom it is to reach and nobody else.
    ///
    /// # Errors
    /// Why the other end is not believed, or does not believe us.
    pub async fn connect<S>(&self, stream: S, expected: Expected) -> io::Result<client::TlsStream<S>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let now = self.0.now.load_full();
        connect(Arc::clone(&now.client), &now.naming, stream, None, expected).await
    }
}

/// The year 10000, which no certificate can name (RFC 5280, 4.1.2.5).
#[derive(Debug)]
struct TooLate;

impl TimeProvider for TooLate {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(253_402_300_800)))
    }
}

/// Connects over TCP, as [`connect`].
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

/// Makes a connection encrypted, to the node that it is to reach. Where any node will do, so does a certificate that maps to no name
/// and is for the host that was dialled, as on the web.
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
    // The name in the certificate is looked at below, and not that of a host.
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

/// Begins the error for a server whose certificate is valid and is not known to be a node's.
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

/// Lets the other end read why it is refused: what it has sent meanwhile would otherwise reset the connection.
async fn part(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let rest = async {
        stream.shutdown().await?;
        while stream.read(&mut [0; 1024]).await? > 0 {}
        io::Result::Ok(())
    };
    let _ = tokio::time::timeout(PARTING, rest).await;
}

/// Whether [`Identity::accept`] failed because of the client's certificate.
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
        // A client's file need not hold the CA of its own certificate.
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

    /// The same certificates with the lists that their file has now.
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

/// Whom a file with a certificate is about, and when it ends.
///
/// # Errors
/// When there is no certificate in it, or it names nobody.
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

/// The fastest exchange first that also holds against computers of tomorrow; the library would offer a slow one before X25519.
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

/// For connections to nodes, with this certificate or without one.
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

    /// Connects, says a word, and tells whom the server saw; or why it failed on either side.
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

    /// Connects, and gives what the server waits for to close the connection.
    async fn open(client: &Identity, server: &Identity) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let (near, far) = duplex(64 << 10);
        let (connected, accepted) = tokio::join!(client.connect(near, Expected::AnyNode), server.accept(far));
        connected.unwrap();
        Box::pin(server.revocation(&accepted.unwrap().0))
    }

    /// What is there already.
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
        // Who is no node cannot pass for one.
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
        // Times in certificates are whole seconds.
        tokio::time::timeout(Duration::from_secs(30), async {
            while meet(&expired, Expected::AnyNode, &node).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        })
        .await
        .expect("it ends");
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
