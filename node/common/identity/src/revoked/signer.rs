//! Verifies CRL signatures against CA certificates.

use x509_cert::Certificate;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode as _, Encode as _, Tag, Tagged as _};
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage};

use super::fields;
use super::list::Crl;

/// A certificate whose key may have signed a CRL or an intermediate CA's certificate.
#[derive(Debug, Clone)]
pub(super) struct Signer {
    pub(super) der: Vec<u8>,
    /// The DER-encoded subject name.
    pub(super) subject: Vec<u8>,
    /// The encoded `SubjectPublicKeyInfo`.
    pub(super) key: Vec<u8>,
    /// Name and start of validity, for messages.
    pub(super) description: String,
    is_ca: bool,
    pub(super) may_sign_lists: bool,
}

impl Signer {
    pub(super) fn parse(der: &[u8]) -> Option<Self> {
        let certificate = Certificate::from_der(der).ok()?;
        let certificate = certificate.tbs_certificate();
        let constraints = certificate.get_extension::<BasicConstraints>().ok()?;
        let usage = certificate.get_extension::<KeyUsage>().ok()?;
        Some(Self {
            der: der.to_vec(),
            subject: certificate.subject().to_der().ok()?,
            key: certificate.subject_public_key_info().to_der().ok()?,
            description: format!(
                "{:?} (valid from {})",
                certificate.subject().to_string(),
                certificate.validity().not_before
            ),
            is_ca: constraints.is_some_and(|(_, constraints)| constraints.ca),
            may_sign_lists: usage.is_none_or(|(_, usage)| usage.crl_sign()),
        })
    }

    /// Returns `trusted` plus the intermediate CAs in `candidates` that chain up to them.
    pub(super) fn with_intermediates(mut trusted: Vec<Self>, mut candidates: Vec<Self>) -> Vec<Self> {
        candidates.retain(|candidate| candidate.is_ca);
        let mut next = 0;
        while let Some(parent) = trusted.get(next).cloned() {
            trusted.extend(candidates.extract_if(.., |candidate| parent.verify(&candidate.der).is_some()));
            next += 1;
        }
        trusted
    }

    pub(super) fn has_issued(&self, list: &Crl) -> bool {
        self.may_sign_lists && self.subject == list.issuer && self.verify(&list.der).is_some()
    }

    /// Verifies the signature of a certificate or CRL. Both have the same outer structure.
    fn verify(&self, signed: &[u8]) -> Option<()> {
        let [content, algorithm, signature] = fields(AnyRef::from_der(signed).ok()?)?[..] else {
            return None;
        };
        let [key_algorithm, key] = fields(AnyRef::from_der(&self.key).ok()?)?[..] else {
            return None;
        };
        if (algorithm.tag(), signature.tag()) != (Tag::Sequence, Tag::BitString) {
            return None;
        }
        // A bit string begins with the count of its unused bits.
        let ([0, key @ ..], [0, signature @ ..]) = (key.value(), signature.value()) else {
            return None;
        };
        let content = content.to_der().ok()?;
        let supported = rustls::crypto::aws_lc_rs::default_provider()
            .signature_verification_algorithms
            .all;
        let verified = supported.iter().any(|scheme| {
            *scheme.signature_alg_id() == *algorithm.value()
                && *scheme.public_key_alg_id() == *key_algorithm.value()
                && scheme.verify_signature(key, &content, signature).is_ok()
        });
        verified.then_some(())
    }
}
