//! Certificate revocation lists (RFC 5280, 5), of versions 1 and 2.
//!
//! A certificate is revoked if any list has its issuer's name and its serial number. So lists of a CA's old and new key add up.
//! Their signatures are not checked: the file is trusted like that of the CAs beside it, and a forged entry can only refuse.

use std::collections::HashSet;
use std::time::SystemTime;

use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_cert::Certificate;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode as _, Encode as _, Tag, Tagged as _};
use x509_cert::time::Time;

/// One certificate of one CA.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Serial {
    authority: Vec<u8>,
    number: Vec<u8>,
}

impl Serial {
    fn new(authority: Vec<u8>, number: &[u8]) -> Self {
        let number = number.iter().copied().skip_while(|byte| *byte == 0).collect();
        Self { authority, number }
    }

    /// That of a certificate.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::from_der(certificate).ok()?;
        let certificate = certificate.tbs_certificate();
        Some(Self::new(
            certificate.issuer().to_der().ok()?,
            certificate.serial_number().as_bytes(),
        ))
    }
}

/// What some lists say together.
#[derive(Debug, Default)]
pub(crate) struct Revocations {
    serials: HashSet<Serial>,
    /// The earliest `nextUpdate`.
    pub(crate) next_update: Option<SystemTime>,
}

impl Revocations {
    /// Reads the lists; none if one is not a CRL.
    pub(crate) fn read(lists: &[CertificateRevocationListDer<'_>]) -> Option<Self> {
        let mut all = Self::default();
        lists.iter().try_for_each(|list| all.add(list))?;
        Some(all)
    }

    fn add(&mut self, list: &[u8]) -> Option<()> {
        let signed = *fields(AnyRef::from_der(list).ok()?)?.first()?;
        let signed = fields(signed)?;
        // A list of version 1 has no version field. The signature algorithm comes before the issuer.
        let mut rest = signed
            .into_iter()
            .skip_while(|field| field.tag() == Tag::Integer)
            .skip(1)
            .peekable();
        let issuer = rest.next()?.to_der().ok()?;
        let time = |field: AnyRef<'_>| Some(Time::from_der(&field.to_der().ok()?).ok()?.to_system_time());
        time(rest.next()?)?;
        if let Some(next_update) = rest.peek().copied().and_then(time) {
            rest.next();
            self.next_update = Some(self.next_update.map_or(next_update, |known| known.min(next_update)));
        }
        if let Some(entries) = rest.next().filter(|field| field.tag() == Tag::Sequence) {
            for entry in fields(entries)? {
                self.serials
                    .insert(Serial::new(issuer.clone(), fields(entry)?.first()?.value()));
            }
        }
        Some(())
    }

    pub(crate) fn contains(&self, serial: &Serial) -> bool {
        self.serials.contains(serial)
    }

    /// Whether any certificate of a chain is revoked.
    pub(crate) fn any<'a>(&self, chain: impl IntoIterator<Item = &'a CertificateDer<'a>>) -> bool {
        !self.serials.is_empty()
            && chain
                .into_iter()
                .filter_map(Serial::of)
                .any(|serial| self.contains(&serial))
    }
}

fn fields(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};
    use rustls::pki_types::pem::PemObject as _;

    use super::*;
    use crate::authority::Authority;

    #[test]
    fn a_damaged_list_is_refused_or_read_and_never_panics() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::found(folder.path(), "north").unwrap();
        let name = "person/ana".parse().unwrap();
        let issued = authority.issue(&name, &[], std::time::Duration::from_secs(60)).unwrap();
        let certificate = CertificateDer::from_pem_slice(issued.pem.as_bytes()).unwrap();
        let list = CertificateRevocationListDer::from_pem_file(authority.revoke(&name).unwrap().1).unwrap();
        assert!(
            Revocations::read(std::slice::from_ref(&list))
                .unwrap()
                .any([&certificate])
        );
        assert!(
            Revocations::read(&[certificate.to_vec().into()]).is_none(),
            "a certificate is no list"
        );
        let mut random = rand::rngs::StdRng::seed_from_u64(5);
        for _ in 0..20_000 {
            let mut damaged = list.to_vec();
            for _ in 0..random.random_range(1..4) {
                damaged[random.random_range(0..list.len())] = random.random();
            }
            Revocations::read(&[damaged.into()]);
        }
        assert!((0..list.len()).all(|cut| Revocations::read(&[list[..cut].into()]).is_none()));
    }
}
