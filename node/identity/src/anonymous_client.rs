//! Clients that need no name of their own: people who log in, and holders of a certificate that only the nodes can map to a name.

use std::path::Path;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use tokio::net::TcpStream;

use crate::files::{FileError, Files, Material, certificates};
use crate::names::{NameRule, Naming, domains_of};
use crate::tls::{ClientStream, Expected, client_config, dial, provider};
use crate::verify::Verifier;

/// Connects to nodes. Clones are the same.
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
    /// Shows no certificate, and trusts nodes of the CAs in this file. Files of `portcullis pki issue` have it, too.
    ///
    /// # Errors
    /// When there is no certificate in it.
    pub fn believing(authorities: &Path) -> Result<Self, FileError> {
        let found = certificates(authorities)?;
        let visitor = match found.is_empty() {
            true => Err("the file contains no PEM or DER certificate".to_owned()),
            false => Self::new(&found, None),
        };
        visitor.map_err(|why| FileError {
            path: authorities.to_owned(),
            why,
        })
    }

    /// Shows the certificate of these files, whatever it names.
    ///
    /// # Errors
    /// When they cannot be used, or the certificate has expired.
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
        let visitor = valid.and_then(|()| Self::new(&material.authorities, Some(&material)));
        visitor.map_err(|why| FileError {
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
            // Without a CA that names its trust domain, there is none to compare with.
            naming: Naming {
                rules: Vec::new(),
                domains: Some(domains).filter(|domains| !domains.is_empty()),
            },
        })
    }

    /// Also takes certificates that these rules map to a node.
    #[must_use]
    pub fn with_rules(mut self, rules: Vec<NameRule>) -> Self {
        self.naming.rules = rules;
        self
    }

    /// Connects over TCP. `host`: a name or address, an IPv6 one also in brackets.
    ///
    /// # Errors
    /// When nobody listens there, or it is no node that is believed.
    pub async fn dial(&self, host: &str, port: u16) -> std::io::Result<ClientStream<TcpStream>> {
        dial(Arc::clone(&self.config), &self.naming, host, port, Expected::AnyNode).await
    }
}
