//! Certificate chain verification. A node checks its own chain the same way that its peers will.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme};
use tokio::sync::watch;
use webpki::{EndEntityCert, KeyUsage};

use crate::names::{NameRule, name_of};
use crate::register::{Register, Standing};
use crate::revoked::Revocations;

#[derive(thiserror::Error)]
#[error("it is a removed member's, or not in the cluster's list; issue another on a current member")]
struct Unlisted;

/// rustls prints this form.
impl std::fmt::Debug for Unlisted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}

/// The register that a node follows, and the rules that map its peers' certificates to names.
#[derive(Debug, Clone, Default)]
pub(crate) struct Registry {
    pub(crate) register: watch::Sender<Arc<Register>>,
    pub(crate) rules: Vec<NameRule>,
}

impl Registry {
    pub(crate) fn standing(&self, chain: &[CertificateDer<'_>]) -> Standing {
        let name = chain.first().and_then(|leaf| name_of(leaf, &self.rules).ok());
        self.register.borrow().standing(chain, name.as_ref())
    }
}

/// Accepts any chain that leads to a trusted CA, is currently valid and is not revoked. Host names are ignored: the
/// identity in the certificate is checked after the handshake, before any data is sent.
#[derive(Debug)]
pub(crate) struct Verifier {
    roots: RootCertStore,
    subjects: Vec<DistinguishedName>,
    revoked: Arc<Revocations>,
    registry: Registry,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn new(
        authorities: &[CertificateDer<'static>],
        revoked: Arc<Revocations>,
        provider: &CryptoProvider,
    ) -> Result<Self, Error> {
        let mut roots = RootCertStore::empty();
        authorities.iter().try_for_each(|root| roots.add(root.clone()))?;
        Ok(Self {
            subjects: roots.subjects(),
            roots,
            revoked,
            registry: Registry::default(),
            algorithms: provider.signature_verification_algorithms,
        })
    }

    pub(crate) fn with_registry(self, registry: &Registry) -> Self {
        Self {
            registry: registry.clone(),
            ..self
        }
    }

    fn verify_path(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<(), webpki::Error> {
        let end_entity = EndEntityCert::try_from(end_entity)?;
        end_entity
            .verify_for_usage(
                self.algorithms.all,
                &self.roots.roots,
                intermediates,
                now,
                usage,
                None,
                None,
            )
            .map(drop)
    }

    fn verify_peer(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        usage: KeyUsage,
    ) -> Result<(), Error> {
        self.verify_path(end_entity, intermediates, now, usage)
            .map_err(bad_certificate)?;
        let chain = Vec::from_iter([end_entity].into_iter().chain(intermediates).cloned());
        let error = match self.registry.standing(&chain) {
            Standing::Revoked => CertificateError::Revoked,
            _ if self.revoked.revokes_any(&chain) => CertificateError::Revoked,
            Standing::Unlisted => CertificateError::Other(rustls::OtherError(Arc::new(Unlisted))),
            Standing::Accepted | Standing::Stranger => return Ok(()),
        };
        Err(Error::InvalidCertificate(error))
    }

    /// Verifies a node's own chain for both server and client authentication. If a peer would reject the chain, the
    /// error explains how to fix it.
    pub(crate) fn verify_own_chain(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
    ) -> Result<(), String> {
        for (usage, usage_name) in [
            (KeyUsage::server_auth(), "serverAuth"),
            (KeyUsage::client_auth(), "clientAuth"),
        ] {
            self.verify_path(end_entity, intermediates, UnixTime::now(), usage)
                .map_err(|error| match error {
                    webpki::Error::RequiredEkuNotFoundContext(_) => {
                        format!(
                            "its extended key usage lacks {usage_name}; a node needs both serverAuth and clientAuth"
                        )
                    }
                    webpki::Error::CertNotValidYet { .. } => {
                        "it is not valid yet; check this machine's clock".to_owned()
                    }
                    webpki::Error::CertExpired { .. } => "a certificate of its chain has expired; renew it".to_owned(),
                    webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => {
                        "it was not issued by a trusted CA; add the intermediate certificates to this file, or its \
                     CA to tls.authorities"
                            .to_owned()
                    }
                    other => format!("its chain is not valid: {other}"),
                })?;
        }
        Ok(())
    }
}

/// Implements the signature methods shared by rustls's client and server verifier traits.
macro_rules! signature_methods {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, certificate, signature, &self.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signature, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify_peer(end_entity, intermediates, now, KeyUsage::server_auth())
            .map(|()| ServerCertVerified::assertion())
    }

    signature_methods!();
}

impl ClientCertVerifier for Verifier {
    /// A client certificate is optional, because people can log in instead.
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify_peer(end_entity, intermediates, now, KeyUsage::client_auth())
            .map(|()| ClientCertVerified::assertion())
    }

    signature_methods!();
}

fn bad_certificate(error: webpki::Error) -> Error {
    Error::InvalidCertificate(match error {
        webpki::Error::CertExpired { .. } => CertificateError::Expired,
        webpki::Error::CertNotValidYet { .. } => CertificateError::NotValidYet,
        webpki::Error::UnknownIssuer => CertificateError::UnknownIssuer,
        webpki::Error::RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        other => CertificateError::Other(rustls::OtherError(Arc::new(other))),
    })
}
