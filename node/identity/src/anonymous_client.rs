//! TLS clients without a name of their own: people who log in, and holders of a certificate that only nodes can map to a name.

use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use tokio::net::TcpStream;

use crate::files::{FileError, Files, Material, certificates};
use crate::names::{NameRule, Naming, domains_of};
use crate::tls::{ClientStream, Expected, client_config, dial, provider};
use crate::verify::Verifier;

/// A TLS client that connects to nodes. Clones share the configuration.
#[derive(Clone)]
pub struct Visitor {
    config: Arc<ClientConfig>,
    naming: Naming,
}

impl std::fmt::Debug for Visitor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Visitor")
    }
}

impl Visitor {
    /// Presents no client certificate, and trusts nodes of the CAs in this file. Files from `portcullis pki issue` work too.
    ///
    /// # Errors
    /// When the file contains no certificate.
    pub fn believing(authorities: &Path) -> Result<Self, FileError> {
        let found = certificates(authorities)?;
        let client = match found.is_empty() {
            true => Err("the file contains no PEM or DER certificate".to_owned()),
            false => Self::new(&found, None),
        };
        client.map_err(|why| FileError {
            path: authorities.to_owned(),
            why,
        })
    }

    /// Presents the client certificate in these files (mTLS), whatever name it has.
    ///
    /// # Errors
    /// When the files cannot be used, or the certificate has expired.
    pub fn presenting(files: &Files) -> Result<Self, FileError> {
        Self::presenting_with_saved_lists(files, None)
    }

    /// As [`Visitor::presenting`], and keeps the accepted revocation lists in `saved`.
    ///
    /// # Errors
    /// Also when a revocation list is older than the saved one.
    pub fn presenting_with_saved_lists(files: &Files, saved: Option<&Path>) -> Result<Self, FileError> {
        let material = files.material(saved)?;
        if let Some(problem) = files.list_problem(&material.revoked) {
            return Err(problem);
        }
        if let Some(path) = saved {
            material.revoked.save(path).map_err(|why| FileError::at(path, why))?;
        }
        let valid = material.validity().and_then(|validity| validity.check());
        let client = valid.and_then(|()| Self::new(&material.authorities, Some(&material)));
        client.map_err(|why| FileError {
            path: files.certificate.clone(),
            why,
        })
    }

    fn new(authorities: &[CertificateDer<'static>], own: Option<&Material>) -> Result<Self, String> {
        let revoked = own.map(|own| Arc::clone(&own.revoked)).unwrap_or_default();
        let config = Verifier::new(authorities, revoked, &provider())
            .and_then(|verifier| client_config(own, Arc::new(verifier)));
        let domains: Vec<String> = authorities.iter().flat_map(domains_of).collect();
        Ok(Self {
            config: Arc::new(config.map_err(|error| error.to_string())?),
            // If no CA names its trust domain, the domain is not checked.
            naming: Naming {
                rules: Vec::new(),
                domains: Some(domains).filter(|domains| !domains.is_empty()),
            },
        })
    }

    /// Also accepts certificates that these rules map to a node.
    #[must_use]
    pub fn with_rules(mut self, rules: Vec<NameRule>) -> Self {
        self.naming.rules = rules;
        self
    }

    /// Connects over TCP. `host`: a name or address, an IPv6 one also in brackets.
    ///
    /// # Errors
    /// When the connection fails, or the peer is not a trusted node.
    pub async fn dial(&self, host: &str, port: u16) -> std::io::Result<ClientStream<TcpStream>> {
        dial(Arc::clone(&self.config), &self.naming, host, port, Expected::AnyNode).await
    }
}
