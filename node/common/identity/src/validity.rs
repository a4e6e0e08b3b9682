//! Computes the validity period of a certificate chain.

use std::time::{Duration, SystemTime};

use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

/// Expiry warnings start at most this long before a certificate expires.
const MAX_EXPIRY_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);
const MAX_CHAIN_DEPTH: usize = 8;

/// The validity period of the earliest-expiring certificate in a chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validity {
    /// The certificate's `notBefore` time.
    pub starts: SystemTime,
    /// The certificate's `notAfter` time.
    pub ends: SystemTime,
    /// The subject of the CA certificate that expires first, or `None` if the leaf certificate does.
    pub authority: Option<String>,
}

impl Validity {
    /// Follows the issuers of `leaf` through `others`. If several issuers share a subject, uses the one that expires
    /// last.
    pub(crate) fn from_chain<'a>(
        leaf: &CertificateDer<'_>,
        others: impl Iterator<Item = &'a CertificateDer<'a>>,
    ) -> Result<Self, String> {
        let leaf = Certificate::from_der(leaf).map_err(|error| format!("the certificate cannot be parsed: {error}"))?;
        let others: Vec<Certificate> = others.filter_map(|other| Certificate::from_der(other).ok()).collect();
        let period = |certificate: &Certificate, authority| {
            let validity = certificate.tbs_certificate().validity();
            Self {
                starts: validity.not_before.to_system_time(),
                ends: validity.not_after.to_system_time(),
                authority,
            }
        };
        let (mut earliest, mut current) = (period(&leaf, None), &leaf);
        for _ in 0..MAX_CHAIN_DEPTH {
            let issuers = others
                .iter()
                .filter(|other| other.tbs_certificate().subject() == current.tbs_certificate().issuer());
            let Some(issuer) = issuers.max_by_key(|issuer| period(issuer, None).ends) else {
                break;
            };
            let issuer_validity = period(issuer, Some(issuer.tbs_certificate().subject().to_string()));
            if issuer_validity.ends < earliest.ends {
                earliest = issuer_validity;
            }
            current = issuer;
        }
        Ok(earliest)
    }

    /// Returns whether the certificate has expired.
    pub fn is_expired(&self) -> bool {
        SystemTime::now() > self.ends
    }

    /// Returns the remaining time if it is at most two weeks and also at most a quarter of the validity period. The
    /// second limit avoids warnings for short-lived certificates, which are renewed before their last quarter.
    pub fn expires_soon(&self) -> Option<Duration> {
        let left = self.ends.duration_since(SystemTime::now()).unwrap_or_default();
        let period = self.ends.duration_since(self.starts).unwrap_or_default();
        (left <= MAX_EXPIRY_WARNING.min(period / 4)).then_some(left)
    }

    /// Fails if the certificate has expired.
    pub(crate) fn check_not_expired(&self) -> Result<(), String> {
        let expiry_date = time::OffsetDateTime::from(self.ends).date();
        match &self.authority {
            _ if !self.is_expired() => Ok(()),
            None => Err(format!("the certificate expired on {expiry_date}; renew it")),
            Some(authority) => Err(format!(
                "the certificate of its CA {authority} expired on {expiry_date}; get a current chain"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_lived_certificate_warns_only_in_last_quarter() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let warns = |elapsed, remaining| {
            let now = SystemTime::now();
            Validity {
                starts: now - hours(elapsed),
                ends: now + hours(remaining),
                authority: None,
            }
            .expires_soon()
            .is_some()
        };
        assert!(!warns(12, 12) && warns(20, 4));
        assert!(!warns(75 * 24, 15 * 24) && warns(77 * 24, 13 * 24));
    }
}
