//! The built-in certificate authority, for ports without their own PKI. A single key signs certificates for nodes,
//! devices, systems and people. All state lives in a directory managed by an administrator.

#[doc(hidden)]
pub mod replicas;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use portcullis_domain::access::{Name, NameKind};
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData, RevokedCertParams, SanType,
    SerialNumber,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_cert::der::Decode as _;

use crate::constraints::Constraints;
use crate::files::{FileError, read_certificates};
use crate::names::read_name_and_expiry;
use crate::revoked::CrlFile;

/// Certificates are backdated by this much to tolerate clock skew.
const BACKDATE: Duration = Duration::from_secs(300);
const CA_LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
const CA_CERTIFICATE_FILE: &str = "authority.pem";
const CA_KEY_FILE: &str = "authority.key";
/// File name of the certificate revocation list (CRL) in the CA directory.
pub const CRL_FILE: &str = "revoked.pem";

/// One line per issued certificate: serial number, name, hosts and lifetime in seconds; since 0.3.0, expiry time; since
/// 0.8.0, key and member.
pub const ISSUED_FILE: &str = "issued.tsv";
/// One revoked serial number per line.
const REVOKED_SERIALS_FILE: &str = "revoked.tsv";

/// A certificate authority backed by a directory.
pub struct Authority {
    folder: PathBuf,
    /// The PEM-encoded CA certificate.
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
    domain: String,
    common_name: String,
    fingerprint: String,
    constraints: Option<Constraints>,
    validity: Range<SystemTime>,
}

/// A newly issued certificate and its private key.
#[derive(Debug)]
pub struct IssuedCertificate {
    /// The private key, certificate and CA certificate, concatenated as PEM.
    pub pem: String,
    /// The serial number, in hex.
    pub serial: String,
    /// The expiry time.
    pub ends: SystemTime,
}

/// The CA's record of an issued certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuanceRecord {
    /// The serial number, in hex.
    pub serial: String,
    /// The subject's name, such as `node/3`.
    pub name: String,
    /// The host names and IP addresses in the certificate.
    pub hosts: Vec<String>,
    /// The lifetime requested at issuance.
    pub lifetime: Duration,
    /// The expiry time. `None` for certificates issued before 0.3.0.
    pub ends: Option<SystemTime>,
    /// A digest of the public key. `None` for certificates issued before 0.8.0.
    pub key: Option<String>,
    /// The node id of the full member that holds the certificate for its own node or services.
    pub member: Option<u64>,
    /// Whether the certificate has been revoked.
    pub revoked: bool,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Authority({})", self.folder.display())
    }
}

fn file_error(path: &Path, reason: impl std::fmt::Display) -> FileError {
    FileError {
        path: path.to_owned(),
        why: reason.to_string(),
    }
}

impl Authority {
    /// Returns whether `folder` contains a CA.
    pub fn exists(folder: &Path) -> bool {
        folder.join(CA_KEY_FILE).exists()
    }

    /// Creates a new CA in `folder`. `domain` is the SPIFFE trust domain that identifies the port in all certificates.
    ///
    /// # Errors
    /// Fails if `domain` is invalid, a CA already exists, or the directory cannot be written.
    pub fn init(folder: &Path, domain: &str) -> Result<Self, FileError> {
        Self::create(folder, domain, None)
    }

    /// Like [`Authority::init`], but adds name constraints, so that a browser can trust the CA without letting it
    /// impersonate other websites. The CA is limited to private networks and to `hosts`. A host name includes its
    /// subdomains, and an IP address includes its /24 (IPv4) or /64 (IPv6) network.
    ///
    /// # Errors
    /// See [`Authority::init`].
    pub fn init_constrained(folder: &Path, domain: &str, hosts: &[String]) -> Result<Self, FileError> {
        let mut constraints = Constraints::local();
        hosts.iter().for_each(|host| constraints.add(host));
        Self::create(folder, domain, Some(&constraints))
    }

    fn create(folder: &Path, domain: &str, constraints: Option<&Constraints>) -> Result<Self, FileError> {
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
        if domain.is_empty() || domain.len() > 64 || !domain.chars().all(is_allowed) {
            return Err(file_error(
                folder,
                format!("{domain:?} is not a valid trust domain: expected a-z, 0-9, - and ."),
            ));
        }
        let (certificate_file, key_file) = (folder.join(CA_CERTIFICATE_FILE), folder.join(CA_KEY_FILE));
        if certificate_file.exists() || key_file.exists() {
            return Err(file_error(
                folder,
                "a CA already exists; use it, or choose another directory",
            ));
        }
        std::fs::create_dir_all(folder).map_err(|error| file_error(folder, error))?;
        // The random suffix distinguishes CAs of the same domain.
        let common_name = format!("Portcullis {domain} {:08x}", rand::random::<u32>());
        let params = authority_params(folder, &common_name, domain, constraints)?;
        let key = new_key(folder)?;
        let certificate = params.self_signed(&key).map_err(|error| file_error(folder, error))?;
        write_secret(&key_file, &key.serialize_pem())?;
        std::fs::write(&certificate_file, certificate.pem()).map_err(|error| file_error(&certificate_file, error))?;
        let authority = Self::open(folder)?;
        // Write an empty CRL, so that nodes can be configured with it from the start.
        authority.write_crl(&[], 0)?;
        Ok(authority)
    }

    /// Opens the CA in `folder`.
    ///
    /// # Errors
    /// Fails if the CA files are missing or corrupt.
    pub fn open(folder: &Path) -> Result<Self, FileError> {
        let (certificate_file, key_file) = (folder.join(CA_CERTIFICATE_FILE), folder.join(CA_KEY_FILE));
        let read = |path: &Path| {
            let bytes = std::fs::read(path)
                .map_err(|error| file_error(path, format!("{error}; create a CA with `portcullis pki init`")))?;
            let text = portcullis_domain::text_file::decode(&bytes).map(String::from);
            text.map_err(|error| file_error(path, error))
        };
        let certificate = read(&certificate_file)?;
        let key = KeyPair::from_pem(&read(&key_file)?).map_err(|error| file_error(&key_file, error))?;
        let der = CertificateDer::from_pem_slice(certificate.as_bytes())
            .map_err(|error| file_error(&certificate_file, format!("{error:?}")))?;
        let parsed = webpki::EndEntityCert::try_from(&der).map_err(|error| file_error(&certificate_file, error))?;
        let domain = parsed.valid_uri_names().find_map(|uri| uri.strip_prefix("spiffe://"));
        let domain = domain
            .ok_or_else(|| {
                file_error(
                    &certificate_file,
                    "the CA certificate has no trust domain (spiffe:// URI)",
                )
            })?
            .to_owned();
        let x509 = x509_cert::Certificate::from_der(&der).map_err(|error| file_error(&certificate_file, error))?;
        let constraints = Constraints::from_certificate(&x509);
        let hash = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, &der);
        let subject = x509.tbs_certificate().subject().to_string();
        let common_name = subject.trim_start_matches("CN=").to_owned();
        let validity = x509.tbs_certificate().validity();
        // Issued certificates identify their issuer by this common name and by the CA key.
        let issuer = Issuer::new(base_ca_params(&common_name), key);
        Ok(Self {
            folder: folder.to_owned(),
            certificate,
            issuer,
            domain,
            common_name,
            fingerprint: Vec::from_iter(hash.as_ref().iter().map(|byte| format!("{byte:02X}"))).join(":"),
            constraints,
            validity: validity.not_before.to_system_time()..validity.not_after.to_system_time(),
        })
    }

    /// Returns the SHA-256 fingerprint of the CA certificate, in the format that browsers show.
    pub fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Returns whether the CA's name constraints allow a host name or IP address.
    pub fn permits(&self, host: &str) -> bool {
        self.constraints
            .as_ref()
            .is_none_or(|constraints| constraints.permits(host))
    }

    /// Reissues the CA certificate so that it also permits `hosts`. Issued certificates stay valid, but a peer accepts
    /// the added hosts only once it has the new CA certificate.
    ///
    /// # Errors
    /// Fails if the certificate cannot be written.
    pub fn permit_hosts(&self, hosts: &[String]) -> Result<Self, FileError> {
        if let Some(mut constraints) = self.constraints.clone() {
            hosts.iter().for_each(|host| constraints.add(host));
            let path = self.folder.join(CA_CERTIFICATE_FILE);
            let params = authority_params(&self.folder, &self.common_name, &self.domain, Some(&constraints))?;
            let certificate = params
                .self_signed(self.issuer.key())
                .map_err(|error| file_error(&path, error))?;
            replace_secret(&path, &certificate.pem())?;
        }
        Self::open(&self.folder)
    }

    /// Returns the PEM-encoded CA certificate.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// Returns the contents of the PEM file that is handed to the holder of `issued`.
    ///
    /// BoringSSL, which gRPC uses in Python, C++ and Ruby, rejects name constraints on IP addresses. Systems and devices
    /// therefore get a CA certificate with the same key and subject, but without constraints. No browser may trust it.
    ///
    /// # Errors
    /// Fails if that certificate cannot be signed.
    pub fn pem_for_holder(&self, name: &Name, issued: &IssuedCertificate) -> Result<String, FileError> {
        if self.constraints.is_none() || !matches!(name.kind, NameKind::System | NameKind::Device) {
            return Ok(issued.pem.clone());
        }
        let mut params = authority_params(&self.folder, &self.common_name, &self.domain, self.constraints.as_ref())?;
        params.name_constraints = None;
        (params.not_before, params.not_after) = (self.validity.start.into(), self.validity.end.into());
        let unconstrained = params.self_signed(self.issuer.key());
        let unconstrained = unconstrained.map_err(|error| file_error(&self.folder, error))?;
        Ok(issued.pem.replace(&self.certificate, &unconstrained.pem()))
    }

    /// Issues a certificate for `name`. `hosts` lists a node's host names and IP addresses, for clients that verify
    /// them.
    ///
    /// # Errors
    /// Fails if a host is invalid or excluded by the name constraints, or if the issuance cannot be recorded.
    pub fn issue(&self, name: &Name, hosts: &[String], lifetime: Duration) -> Result<IssuedCertificate, FileError> {
        let key = new_key(&self.folder)?;
        let mut issued = self.certify(name, hosts, lifetime, &key, None)?;
        issued.pem.insert_str(0, &key.serialize_pem());
        Ok(issued)
    }

    /// Signs and records a certificate for `key`. The result's `pem` has no private key.
    fn certify(
        &self,
        name: &Name,
        hosts: &[String],
        lifetime: Duration,
        key: &impl PublicKeyData,
        member: Option<u64>,
    ) -> Result<IssuedCertificate, FileError> {
        let to_error = |error: &dyn std::fmt::Display| file_error(&self.folder, error);
        // A SPIFFE ID is ASCII, and must not be percent-encoded.
        if name.has_accents() {
            let reason = format!(
                "a certificate cannot carry the accents of {name}; invite this person, or give them a login link"
            );
            return Err(to_error(&reason));
        }
        let mut params = CertificateParams::default();
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name.to_string());
        let uri = format!("spiffe://{}/{name}", self.domain);
        params
            .subject_alt_names
            .push(SanType::URI(ia5_string(&uri, &self.folder)?));
        for host in hosts {
            if !is_host(host) {
                let reason = format!("{host:?} is not an IP address or host name; omit http:// and the port");
                return Err(to_error(&reason));
            }
            if !self.permits(host) {
                let reason =
                    format!("this CA's name constraints exclude {host}; add it with `portcullis setup --allow {host}`");
                return Err(to_error(&reason));
            }
            params.subject_alt_names.push(match host.parse::<IpAddr>() {
                Ok(address) => SanType::IpAddress(address),
                Err(_) => SanType::DnsName(ia5_string(host, &self.folder)?),
            });
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if name.kind == NameKind::Node {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.use_authority_key_identifier_extension = true;
        let expires_at = set_validity(&mut params, lifetime);
        let serial = random_serial();
        params.serial_number = Some(SerialNumber::from_slice(&serial));
        let certificate = params.signed_by(key, &self.issuer).map_err(|error| to_error(&error))?;
        let serial = hex::encode(serial);
        // Record the certificate before returning it, because an unrecorded certificate cannot be revoked.
        let (hosts, seconds) = (hosts.join(","), lifetime.as_secs());
        let expires_at_s = expires_at
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs();
        let key = replicas::key_digest(&key.subject_public_key_info());
        let member = member.map_or_else(|| "-".to_owned(), |member| member.to_string());
        append(
            &self.folder.join(ISSUED_FILE),
            &format!("{serial}\t{name}\t{hosts}\t{seconds}\t{expires_at_s}\t{key}\t{member}\n"),
        )?;
        Ok(IssuedCertificate {
            pem: [certificate.pem(), self.certificate.clone()].concat(),
            serial,
            ends: expires_at,
        })
    }

    /// Issues a new certificate for `name`, with the hosts and lifetime of its latest certificate.
    ///
    /// # Errors
    /// Fails if no certificate was issued to `name`.
    pub fn renew(&self, name: &Name) -> Result<IssuedCertificate, FileError> {
        let last = self.last_issued(name)?;
        self.issue(name, &last.hosts, last.lifetime)
    }

    /// Renews the certificate in `file` with the same hosts. Keeps its lifetime unless `lifetime` is given.
    ///
    /// # Errors
    /// Fails if this CA has never issued a certificate for that name.
    pub fn renew_file(&self, file: &Path, lifetime: Option<Duration>) -> Result<(Name, IssuedCertificate), FileError> {
        let (name, _) = read_name_and_expiry(file)?;
        let serial = read_certificates(file)?.first().and_then(|first| {
            let certificate = x509_cert::Certificate::from_der(first).ok()?;
            Some(certificate.tbs_certificate().serial_number().as_bytes().to_vec())
        });
        let matching = self
            .records_for(&name)?
            .into_iter()
            .find(|record| Some(decode_hex(&record.serial)) == serial);
        let record = matching.map_or_else(|| self.last_issued(&name), Ok)?;
        let issued = self.issue(&name, &record.hosts, lifetime.unwrap_or(record.lifetime))?;
        Ok((name, issued))
    }

    fn last_issued(&self, name: &Name) -> Result<IssuanceRecord, FileError> {
        let not_issued = || {
            file_error(
                &self.folder,
                format!("no certificate was issued to {name}; use `portcullis pki issue`"),
            )
        };
        self.records_for(name)?.pop().ok_or_else(not_issued)
    }

    /// Revokes all certificates issued to `name` and rewrites the CRL. Returns the number of those certificates and the
    /// CRL's path.
    ///
    /// # Errors
    /// Fails if no certificate was issued to `name`, or the CRL cannot be written.
    pub fn revoke(&self, name: &Name) -> Result<(usize, PathBuf), FileError> {
        let issued = self.records_for(name)?;
        if issued.is_empty() {
            return Err(file_error(&self.folder, format!("no certificate was issued to {name}")));
        }
        Ok((issued.len(), self.revoke_records(&issued)?))
    }

    fn revoke_records(&self, records: &[IssuanceRecord]) -> Result<PathBuf, FileError> {
        let serials_path = self.folder.join(REVOKED_SERIALS_FILE);
        for IssuanceRecord { serial, .. } in records {
            append(&serials_path, &format!("{serial}\n"))?;
        }
        let text = std::fs::read_to_string(&serials_path).map_err(|error| file_error(&serials_path, error))?;
        let mut serials: Vec<&str> = text.lines().collect();
        serials.sort_unstable();
        serials.dedup();
        self.write_crl(&serials, 0)
    }

    fn records_for(&self, name: &Name) -> Result<Vec<IssuanceRecord>, FileError> {
        let (mut records, name) = (self.records()?, name.to_string());
        records.retain(|record| record.name == name);
        Ok(records)
    }

    /// Returns the records of all issued certificates, oldest first.
    ///
    /// # Errors
    /// Fails if the record files cannot be read.
    pub fn records(&self) -> Result<Vec<IssuanceRecord>, FileError> {
        let revoked = self
            .read_list(REVOKED_SERIALS_FILE)?
            .lines()
            .map(str::to_owned)
            .collect();
        Ok(parse_records(self.read_list(ISSUED_FILE)?.lines(), &revoked))
    }

    fn read_list(&self, name: &str) -> Result<String, FileError> {
        match std::fs::read_to_string(self.folder.join(name)) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
            text => text.map_err(|error| file_error(&self.folder.join(name), error)),
        }
    }

    /// Writes a CRL that revokes the given hex serial numbers. Its number exceeds `superseded` and that of this CA's CRL.
    fn write_crl(&self, serials: &[&str], superseded: u64) -> Result<PathBuf, FileError> {
        let now = SystemTime::now();
        // Nodes reject a lower CRL number, so it must increase even if the clock was set back.
        let previous_number = crl_number(&self.read_list(CRL_FILE).unwrap_or_default()).max(superseded);
        let seconds = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        let list = CertificateRevocationListParams {
            this_update: now.into(),
            next_update: (now + CA_LIFETIME).into(),
            crl_number: SerialNumber::from(seconds.max(previous_number.saturating_add(1))),
            issuing_distribution_point: None,
            revoked_certs: serials
                .iter()
                .map(|serial| RevokedCertParams {
                    serial_number: SerialNumber::from_slice(&decode_hex(serial)),
                    revocation_time: now.into(),
                    reason_code: None,
                    invalidity_date: None,
                })
                .collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.issuer).and_then(|list| list.pem());
        self.install_crl(&list.map_err(|error| file_error(&self.folder.join(CRL_FILE), error))?)
    }

    fn install_crl(&self, pem: &str) -> Result<PathBuf, FileError> {
        let path = self.folder.join(CRL_FILE);
        replace_secret(&path, pem)?;
        // The CRL is public, and a node running as another user must be able to read a copy of it.
        let made_readable = std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o644));
        made_readable.map_err(|error| file_error(&path, error))?;
        Ok(path)
    }
}

/// Parses lines of [`ISSUED_FILE`], and returns their records, oldest first.
pub(crate) fn parse_records<'a>(
    lines: impl Iterator<Item = &'a str>,
    revoked: &BTreeSet<String>,
) -> Vec<IssuanceRecord> {
    let mut records = Vec::from_iter(lines.filter_map(|line| parse_record(line, revoked)));
    // Entries that were merged from another copy of the CA can be older than the lines before them.
    records.sort_by_key(|record| record.ends.and_then(|ends| ends.checked_sub(record.lifetime)));
    records
}

fn parse_record(line: &str, revoked: &BTreeSet<String>) -> Option<IssuanceRecord> {
    let mut fields = line.split('\t');
    let serial = fields.next()?;
    let seconds = |text: &str| text.parse().ok().map(Duration::from_secs);
    Some(IssuanceRecord {
        serial: serial.to_owned(),
        name: fields.next()?.to_owned(),
        hosts: fields
            .next()?
            .split(',')
            .filter(|host| !host.is_empty())
            .map(str::to_owned)
            .collect(),
        lifetime: seconds(fields.next()?)?,
        ends: fields
            .next()
            .and_then(seconds)
            .and_then(|since| SystemTime::UNIX_EPOCH.checked_add(since)),
        key: fields.next().map(str::to_owned),
        member: fields.next().and_then(|member| member.parse().ok()),
        revoked: revoked.contains(serial),
    })
}

/// Returns the number of a CRL, or 0 if it has none.
fn crl_number(pem: &str) -> u64 {
    let list = CrlFile::parse(pem.as_bytes()).ok();
    list.and_then(|list| list.highest_number()).unwrap_or(0)
}

/// Returns a random positive serial number without a leading zero byte.
fn random_serial() -> [u8; 16] {
    let mut serial: [u8; 16] = rand::random();
    serial[0] = serial[0] & 0x7f | 0x40;
    serial
}

fn authority_params(
    folder: &Path,
    common_name: &str,
    domain: &str,
    constraints: Option<&Constraints>,
) -> Result<CertificateParams, FileError> {
    let mut params = base_ca_params(common_name);
    params.subject_alt_names = vec![SanType::URI(ia5_string(&format!("spiffe://{domain}"), folder)?)];
    // Use a random serial. The default is derived from the key, so a reissued CA certificate would repeat it, and
    // Firefox rejects two certificates with the same issuer and serial.
    params.serial_number = Some(SerialNumber::from_slice(&random_serial()));
    set_validity(&mut params, CA_LIFETIME);
    if let Some(constraints) = constraints {
        params.name_constraints = Some(constraints.extension());
        // Excludes code signing and email protection, which the name constraints do not cover.
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    }
    Ok(params)
}

fn is_host(host: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    let last_label = host.rsplit('.').next().unwrap_or_default();
    let is_name = host.chars().all(is_allowed) && last_label.contains(|c: char| c.is_ascii_alphabetic());
    host.parse::<IpAddr>().is_ok() || is_name
}

/// Returns the CA certificate's subject, basic constraints and key usages.
fn base_ca_params(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn set_validity(params: &mut CertificateParams, lifetime: Duration) -> SystemTime {
    let now = SystemTime::now();
    params.not_before = (now - BACKDATE).into();
    params.not_after = (now + lifetime).into();
    now + lifetime
}

fn ia5_string(text: &str, folder: &Path) -> Result<Ia5String, FileError> {
    text.try_into()
        .map_err(|_| file_error(folder, format!("{text:?} is not allowed in a certificate")))
}

/// Generates an ECDSA P-256 key. The library's default makes every handshake several times slower.
fn new_key(folder: &Path) -> Result<KeyPair, FileError> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(|error| file_error(folder, error))
}

fn decode_hex(hex: &str) -> Vec<u8> {
    let pairs = (0..hex.len() / 2).map(|index| u8::from_str_radix(&hex[index * 2..index * 2 + 2], 16));
    pairs.map_while(Result::ok).collect()
}

fn append(path: &Path, line: &str) -> Result<(), FileError> {
    use std::io::Write as _;
    let file = std::fs::OpenOptions::new().create(true).append(true).open(path);
    let written = file.and_then(|mut file| file.write_all(line.as_bytes()).and_then(|()| file.sync_all()));
    written.map_err(|error| file_error(path, error))
}

/// Atomically replaces `path` with a file that only its owner can read. Concurrent readers see either the old or the
/// new content.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn replace_secret(path: &Path, content: &str) -> Result<(), FileError> {
    let mut temp_path = path.as_os_str().to_owned();
    temp_path.push(".new");
    let temp_path = PathBuf::from(temp_path);
    let _ = std::fs::remove_file(&temp_path);
    write_secret(&temp_path, content)?;
    std::fs::rename(&temp_path, path).map_err(|error| file_error(path, error))
}

/// Creates a file that only its owner can read.
///
/// # Errors
/// Fails if the file already exists or cannot be written.
pub fn write_secret(path: &Path, content: &str) -> Result<(), FileError> {
    write_secret_bytes(path, content.as_bytes())
}

/// Like [`write_secret`], for binary content.
///
/// # Errors
/// See [`write_secret`].
pub fn write_secret_bytes(path: &Path, content: &[u8]) -> Result<(), FileError> {
    use std::io::Write as _;
    use std::os::unix::fs::OpenOptionsExt as _;
    let file = std::fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    let written = file.and_then(|mut file| file.write_all(content).and_then(|()| file.sync_all()));
    written.map_err(|error| file_error(path, error))
}
