//! Decides which certificate revocation lists (CRLs) are in force.
//!
//! CRLs with the same issuer name, key and scope form a *series*. A CRL is *accepted* if a trusted CA signed it and it
//! is the newest in its series. It stays in force until a newer CRL replaces it or its CA is removed, so installing the
//! wrong file never un-revokes a certificate.

mod list;
mod saved;
mod signer;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_cert::Certificate;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode as _, Encode as _};

use self::list::{Crl, Number};
use self::signer::Signer;

/// Identifies a certificate by issuer name and serial number.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Serial {
    issuer: Vec<u8>,
    number: Number,
}

impl Serial {
    pub(crate) fn from_certificate(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let certificate = certificate.tbs_certificate();
        Some(Self {
            issuer: certificate.issuer().to_der().ok()?,
            number: Number::new(certificate.serial_number().as_bytes()),
        })
    }
}

/// A parsed CRL file, including the certificates of any intermediate CAs that may have signed the CRLs.
#[derive(Default)]
pub(crate) struct CrlFile {
    lists: Vec<Arc<Crl>>,
    intermediates: Vec<Signer>,
}

impl CrlFile {
    /// Parses a single DER CRL, or one or more PEM CRLs.
    pub(crate) fn parse(content: &[u8]) -> Result<Self, String> {
        if let Some(list) = Crl::parse(content) {
            return Ok(Self {
                lists: vec![Arc::new(list)],
                intermediates: Vec::new(),
            });
        }
        let lists =
            CertificateRevocationListDer::pem_slice_iter(content).map(|der| Crl::parse(&der.ok()?).map(Arc::new));
        let lists: Option<Vec<_>> = lists.collect();
        let lists = lists.ok_or("a revocation list in the file is corrupt; get the CA's current list")?;
        if lists.is_empty() {
            return Err("the file contains no PEM or DER revocation list; get the CA's current list".to_owned());
        }
        let certificates = CertificateDer::pem_slice_iter(content).map_while(Result::ok);
        let intermediates = certificates.filter_map(|der| Signer::parse(&der)).collect();
        Ok(Self { lists, intermediates })
    }

    pub(crate) fn highest_number(&self) -> Option<u64> {
        self.lists
            .iter()
            .filter_map(|list| list.number.as_ref()?.to_u64())
            .max()
    }
}

/// A CRL and the CA that signed it.
#[derive(Debug, Clone)]
struct VerifiedCrl {
    signer: Signer,
    list: Arc<Crl>,
}

impl VerifiedCrl {
    fn same_scope(&self, other: &Self) -> bool {
        self.list.issuer == other.list.issuer && self.list.scope == other.list.scope
    }

    /// Returns whether both CRLs have the same issuer name, scope and kind (complete or delta).
    fn same_scope_and_kind(&self, other: &Self) -> bool {
        self.same_scope(other) && self.list.delta_base.is_some() == other.list.delta_base.is_some()
    }

    fn same_series(&self, other: &Self) -> bool {
        self.same_scope_and_kind(other) && self.signer.key == other.signer.key
    }

    /// Returns the number of the accepted complete CRL with the same scope and key as this delta CRL.
    fn complete_crl_number<'a>(&self, accepted: &'a [Self]) -> Option<&'a Number> {
        let mut complete = accepted.iter().filter(|crl| crl.list.delta_base.is_none());
        let complete = complete.find(|crl| crl.same_scope(self) && crl.signer.key == self.signer.key)?;
        complete.list.number.as_ref()
    }
}

/// The CRLs in force.
#[derive(Debug, Default)]
pub(crate) struct Revocations {
    accepted: Vec<VerifiedCrl>,
    /// CRLs from the current file. They are enforced even if not accepted, but only while they remain in the file.
    provisional: Vec<Arc<Crl>>,
    /// The first problem found in the file, with a suggested fix.
    pub(crate) problem: Option<String>,
    /// A warning about trusted CAs without a CRL. Their certificates' revocation status is unknown (RFC 5280, 6.3.3).
    pub(crate) missing_crl_warning: Option<String>,
    /// The earliest `nextUpdate`.
    pub(crate) next_update: Option<SystemTime>,
}

impl Revocations {
    /// Returns the new state after a read of the CRL file, which may have failed. `chain` may supply intermediate CAs.
    pub(crate) fn update(
        &self,
        file: Result<CrlFile, String>,
        authorities: &[CertificateDer<'_>],
        chain: &[CertificateDer<'_>],
    ) -> Self {
        let problem = file.as_ref().err().cloned();
        let CrlFile {
            mut lists,
            mut intermediates,
        } = file.unwrap_or_default();
        intermediates.extend(chain.iter().filter_map(|der| Signer::parse(der)));
        intermediates.extend(self.accepted.iter().map(|crl| crl.signer.clone()));
        let signers = Signer::with_intermediates(
            authorities.iter().filter_map(|der| Signer::parse(der)).collect(),
            intermediates,
        );
        let mut next = Self {
            accepted: self.accepted.clone(),
            problem,
            ..Self::default()
        };
        next.accepted
            .retain(|crl| signers.iter().any(|signer| signer.key == crl.signer.key));

        // Process complete CRLs first, because a delta CRL is accepted only after the CRL that it extends.
        lists.sort_by_key(|list| list.delta_base.is_some());
        let candidates: Vec<_> = lists
            .into_iter()
            .filter_map(|list| next.verify(list, &signers))
            .collect();
        for crl in &candidates {
            next.accept(crl);
        }
        // Drop delta CRLs that are covered by a complete CRL with the same or a higher number.
        let accepted = next.accepted.clone();
        next.accepted.retain(|crl| {
            crl.list.delta_base.is_none() || crl.complete_crl_number(&accepted) < crl.list.number.as_ref()
        });
        next.compare_with_file(&candidates);
        next.missing_crl_warning = next.describe_missing_crls(&signers);
        next
    }

    /// Describes the trusted CAs that have no CRL. Matches by key, because a CA and its successor may share a name.
    fn describe_missing_crls(&self, signers: &[Signer]) -> Option<String> {
        let has_list = |signer: &Signer| self.accepted.iter().any(|crl| crl.signer.key == signer.key);
        let without_crl = signers
            .iter()
            .filter(|signer| signer.may_sign_lists && !has_list(signer));
        let names: BTreeSet<&str> = without_crl.map(|signer| signer.description.as_str()).collect();
        (!names.is_empty()).then(|| {
            format!(
                "there is no list of the trusted CA {}, so its revoked certificates are accepted; add its list, or stop trusting it",
                Vec::from_iter(names).join(" nor of ")
            )
        })
    }

    fn record_problem(&mut self, list: &Crl, message: &str) {
        self.problem
            .get_or_insert_with(|| format!("{} {message}", list.describe()));
    }

    fn verify(&mut self, list: Arc<Crl>, signers: &[Signer]) -> Option<VerifiedCrl> {
        let message = match signers.iter().find(|signer| signer.has_issued(&list)) {
            Some(signer) if !list.is_unsupported => {
                return Some(VerifiedCrl {
                    signer: signer.clone(),
                    list,
                });
            }
            Some(_) => "is indirect or has an unknown critical extension; get a plain list from the CA",
            None if signers.iter().any(|signer| signer.subject == list.issuer) => {
                // Ignore the entries, since a forged CRL could otherwise lock everyone out.
                let message =
                    "has no valid signature of a trusted key with the usage cRLSign; get the CA's current list";
                self.record_problem(&list, message);
                return None;
            }
            // Enforce the CRL provisionally: it may come from an intermediate CA whose certificate we see only in the
            // chains that clients present.
            None => {
                "is not from a trusted CA; get your CA's list, or append the intermediate CA's certificate to the file"
            }
        };
        self.record_problem(&list, message);
        self.provisional.push(list);
        None
    }

    fn accept(&mut self, candidate: &VerifiedCrl) {
        let list = &candidate.list;
        if list.delta_base.is_some()
            && (list.number.is_none() || candidate.complete_crl_number(&self.accepted) < list.delta_base.as_ref())
        {
            self.record_problem(list, "lacks the complete list that it extends; put both into the file");
        } else {
            match self.accepted.iter().position(|crl| crl.same_series(candidate)) {
                Some(index) if list.supersedes(&self.accepted[index].list) => self.accepted[index] = candidate.clone(),
                Some(_) => {}
                None => self.accepted.push(candidate.clone()),
            }
        }
        // Enforce older CRLs provisionally too, because a CA restored from a backup reuses CRL numbers for new
        // revocations.
        self.provisional.push(Arc::clone(list));
    }

    /// Reports accepted CRLs that are no longer in the file, and computes `next_update`.
    fn compare_with_file(&mut self, in_file: &[VerifiedCrl]) {
        for current in self.accepted.clone() {
            let list = &current.list;
            if !in_file.iter().any(|crl| Arc::ptr_eq(&crl.list, list)) {
                let message = if in_file.iter().any(|crl| crl.same_series(&current)) {
                    "stays in force, because the file has an older one; get the CA's current list"
                } else if in_file
                    .iter()
                    .any(|crl| crl.same_scope_and_kind(&current) && crl.list.this_update >= list.this_update)
                {
                    // The CA has rotated its key, so this CRL will not be updated again.
                    continue;
                } else {
                    "stays in force, but is missing from the file; add the CA's current list"
                };
                self.record_problem(list, message);
            }
            self.next_update = self.next_update.into_iter().chain(list.next_update).min();
        }
    }

    /// Returns the issue time of the newest accepted CRL, if any.
    pub(crate) fn issued_at(&self) -> Option<SystemTime> {
        self.accepted.iter().map(|crl| crl.list.this_update).max()
    }

    fn lists(&self) -> impl Iterator<Item = &Arc<Crl>> {
        self.accepted.iter().map(|crl| &crl.list).chain(&self.provisional)
    }

    /// Returns whether any CRL revokes `serial`. Issuers are matched by name, so CRLs signed with a CA's old and new
    /// keys both apply.
    pub(crate) fn contains(&self, serial: &Serial) -> bool {
        self.lists()
            .any(|list| list.issuer == serial.issuer && list.serials.contains(&serial.number))
    }

    /// Returns whether any certificate in `chain` is revoked.
    pub(crate) fn revokes_any<'a>(&self, chain: impl IntoIterator<Item = &'a CertificateDer<'a>>) -> bool {
        self.lists().any(|list| !list.serials.is_empty())
            && chain
                .into_iter()
                .filter_map(Serial::from_certificate)
                .any(|serial| self.contains(&serial))
    }
}

/// Splits a DER sequence into its elements.
fn fields(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}
