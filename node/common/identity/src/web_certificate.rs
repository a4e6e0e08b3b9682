//! A node's second server certificate, from a CA that browsers already trust. It does not authenticate a cluster
//! identity.

use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use webpki::EndEntityCert;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use crate::files::{FileError, read, read_certificates};
use crate::validity::Validity;

/// A server's certificate chain and its matching key.
pub struct WebCertificate {
    certified: Arc<CertifiedKey>,
    key: PrivateKeyDer<'static>,
    validity: Validity,
    has_ip_address: bool,
}

impl std::fmt::Debug for WebCertificate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("WebCertificate")
    }
}

impl WebCertificate {
    /// Reads the chain and the key, which may be in one file. An expired certificate is accepted, because its expiry
    /// must not prevent the node from starting.
    ///
    /// # Errors
    /// Fails if the certificate or the key is missing, or if they do not match.
    pub fn read(certificate: &Path, key_file: &Path) -> Result<Self, FileError> {
        let invalid = |reason: String| FileError::new(certificate, reason);
        let chain = read_certificates(certificate)?;
        let Some(leaf) = chain.first() else {
            let reason = "the file contains no PEM or DER certificate; convert PKCS#12 with `openssl pkcs12 -nodes`";
            return Err(invalid(reason.to_owned()));
        };
        let validity = Validity::from_chain(leaf, std::iter::empty()).map_err(invalid)?;
        let parsed = x509_cert::Certificate::from_der(leaf).map_err(|error| invalid(error.to_string()))?;
        let names = parsed
            .tbs_certificate()
            .get_extension::<SubjectAltName>()
            .ok()
            .flatten();
        let has_ip_address =
            names.is_some_and(|(_, names)| names.0.iter().any(|name| matches!(name, GeneralName::IpAddress(_))));
        let key = PrivateKeyDer::from_pem_slice(&read(key_file)?)
            .map_err(|_| FileError::new(key_file, "the file contains no unencrypted PEM private key".to_owned()))?;
        let certified = CertifiedKey::from_der(chain, key.clone_key(), &default_provider()).map_err(|error| {
            invalid(format!(
                "its first certificate cannot be used with the key in {}: {error}",
                key_file.display()
            ))
        })?;
        Ok(Self {
            certified: Arc::new(certified),
            key,
            validity,
            has_ip_address,
        })
    }

    /// Returns whether the certificate is valid for a host name or IP address.
    pub fn covers(&self, host: &str) -> bool {
        let leaf = EndEntityCert::try_from(&self.certified.cert[0]).ok();
        leaf.zip(ServerName::try_from(host).ok())
            .is_some_and(|(leaf, host)| leaf.verify_is_valid_for_subject_name(&host).is_ok())
    }

    /// The validity period of the server's certificate.
    pub fn validity(&self) -> &Validity {
        &self.validity
    }

    /// Encodes the key and the chain as one PEM file.
    pub fn to_pem(&self) -> String {
        let label = match self.key {
            PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
            PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
            _ => "PRIVATE KEY",
        };
        let mut pem = pem_block(label, self.key.secret_der());
        pem.extend(self.certified.cert.iter().map(|der| pem_block("CERTIFICATE", der)));
        pem
    }

    /// Returns a copy of `config` that presents this certificate to clients that request one of its hosts.
    pub(crate) fn extend_config(self: Arc<Self>, config: &ServerConfig) -> Arc<ServerConfig> {
        let node = Arc::clone(&config.cert_resolver);
        let mut config = config.clone();
        config.cert_resolver = Arc::new(Resolver { web: self, node });
        Arc::new(config)
    }
}

fn pem_block(label: &str, der: &[u8]) -> String {
    let lines = Vec::from_iter(der.chunks(48).map(|line| STANDARD.encode(line))).join("\n");
    format!("-----BEGIN {label}-----\n{lines}\n-----END {label}-----\n")
}

#[derive(Debug)]
struct Resolver {
    web: Arc<WebCertificate>,
    node: Arc<dyn ResolvesServerCert>,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // Browsers send no server name (SNI) when they connect by IP address. Our own clients always send
        // `node.portcullis`.
        let use_web_certificate = hello
            .server_name()
            .map_or(self.web.has_ip_address, |host| self.web.covers(host));
        match use_web_certificate {
            true => Some(Arc::clone(&self.web.certified)),
            false => self.node.resolve(hello),
        }
    }
}
