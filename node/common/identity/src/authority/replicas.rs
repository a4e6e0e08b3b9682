//! Lets several machines hold one CA: merges their lists, and certifies the keys of machines that do not hold it.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use portcullis_domain::access::Name;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_cert::der::Decode as _;
use x509_cert::spki::SubjectPublicKeyInfoOwned;

use super::{
    Authority, CRL_FILE, ISSUED_FILE, IssuanceRecord, IssuedCertificate, REVOKED_SERIALS_FILE, append, crl_number,
    file_error, new_key, write_secret,
};
use crate::files::FileError;

/// The length of an uncompressed P-256 point.
const PUBLIC_KEY_BYTES: usize = 65;
const KEY_DIGEST_BYTES: usize = 16;

/// The contents of a CA's lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lists {
    /// One line for each issued certificate.
    pub issued: BTreeSet<String>,
    /// The revoked serial numbers, in hex.
    pub revoked: BTreeSet<String>,
    /// The signed list of `revoked`, in PEM format.
    pub crl: String,
}

struct RequestedKey(Vec<u8>);

impl PublicKeyData for RequestedKey {
    fn der_bytes(&self) -> &[u8] {
        &self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &PKCS_ECDSA_P256_SHA256
    }
}

impl Authority {
    /// Returns this copy's lists.
    pub fn lists(&self) -> Result<Lists, FileError> {
        let lines = |name| {
            self.read_list(name)
                .map(|text| text.lines().map(str::to_owned).collect())
        };
        Ok(Lists {
            issued: lines(ISSUED_FILE)?,
            revoked: lines(REVOKED_SERIALS_FILE)?,
            crl: self.read_list(CRL_FILE)?,
        })
    }

    /// Adds the entries of another copy of this CA. Nothing is ever removed, so a revocation cannot be undone.
    ///
    /// Afterwards the CRL is the other copy's, or one with a higher number, because nodes reject a lower one.
    pub fn merge(&self, other: &Lists) -> Result<(), FileError> {
        let own = self.lists()?;
        let (own_number, other_number) = (crl_number(&own.crl), crl_number(&other.crl));
        // The CRL comes first, so that an interrupted merge is repeated.
        if other.revoked.is_superset(&own.revoked) && other_number > own_number {
            self.install_crl(&other.crl)?;
        } else if !own.revoked.is_superset(&other.revoked) || (own.crl != other.crl && own_number <= other_number) {
            let serials = Vec::from_iter(own.revoked.union(&other.revoked).map(String::as_str));
            self.write_crl(&serials, other_number)?;
        }
        for (name, known, all) in [
            (ISSUED_FILE, &own.issued, &other.issued),
            (REVOKED_SERIALS_FILE, &own.revoked, &other.revoked),
        ] {
            let missing = String::from_iter(all.difference(known).flat_map(|line| [line.as_str(), "\n"]));
            if !missing.is_empty() {
                append(&self.folder.join(name), &missing)?;
            }
        }
        Ok(())
    }

    /// Returns the record of the certificate in `pem`, unless its key is revoked.
    fn unrevoked_record(&self, pem: &str) -> Result<Option<IssuanceRecord>, FileError> {
        let leaf = CertificateDer::from_pem_slice(pem.as_bytes()).ok();
        let serial = leaf.and_then(|der| Some(serial_of(&x509_cert::Certificate::from_der(&der).ok()?)));
        let records = self.records()?;
        let own = records.iter().find(|record| Some(&record.serial) == serial.as_ref());
        let is_revoked = |own: &IssuanceRecord| {
            own.revoked || (own.key.is_some() && records.iter().any(|other| other.revoked && other.key == own.key))
        };
        Ok(own.filter(|own| !is_revoked(own)).cloned())
    }

    /// Returns whether the certificate in `pem` is recorded as that of the full member with the node id `member`.
    pub fn is_held_by(&self, pem: &str, member: u64) -> Result<bool, FileError> {
        let record = self.unrevoked_record(pem)?;
        Ok(record.is_some_and(|record| record.member == Some(member)))
    }

    /// Issues a certificate for a full member's own node or services. It keeps the key of the `present` one, so that
    /// nodes which were switched off for months accept each other.
    pub fn issue_to_member(
        &self,
        name: &Name,
        hosts: &[String],
        lifetime: Duration,
        member: u64,
        present: &str,
    ) -> Result<IssuedCertificate, FileError> {
        let record = self.unrevoked_record(present)?;
        let record = record.filter(|record| record.name == name.to_string());
        let kept = record.and_then(|_| KeyPair::from_pem(present).ok());
        let key = kept.map_or_else(|| new_key(&self.folder), Ok)?;
        let mut issued = self.certify(name, hosts, lifetime, &key, Some(member))?;
        issued.pem.insert_str(0, &key.serialize_pem());
        Ok(issued)
    }

    /// Revokes what these members hold for their services. Their nodes may still hand over data.
    pub fn revoke_held_by(&self, members: &BTreeSet<u64>) -> Result<(), FileError> {
        let records = self.records()?;
        let is_due = |record: &&IssuanceRecord| {
            let member = record.key.as_ref().and_then(|key| latest_member(&records, key));
            !record.revoked && !is_node(record) && member.is_some_and(|member| members.contains(&member))
        };
        match Vec::from_iter(records.iter().filter(is_due).cloned()).as_slice() {
            [] => Ok(()),
            due => self.revoke_records(due).map(drop),
        }
    }

    /// Revokes the other keys of the name that the certificate in `pem` has.
    pub fn revoke_other_keys(&self, pem: &str) -> Result<(), FileError> {
        let Some(kept) = self.unrevoked_record(pem)? else {
            return Ok(());
        };
        let mut records = self.records()?;
        records.retain(|record| record.name == kept.name && record.key != kept.key && !record.revoked);
        self.revoke_records(&records).map(drop)
    }

    /// Certifies a P-256 key, given as DER `SubjectPublicKeyInfo`, with the hosts and lifetime of `name`'s latest certificate.
    /// Returns the certificate and the CA's, in PEM format. Fails if that latest certificate is revoked.
    pub fn renew_for_key(&self, name: &Name, public_key: &[u8], min_lifetime: Duration) -> Result<String, FileError> {
        let last = self.last_issued(name)?;
        if last.revoked {
            return Err(file_error(&self.folder, format!("{name} is revoked")));
        }
        let point = SubjectPublicKeyInfoOwned::from_der(public_key).map(|info| info.subject_public_key);
        let key = point.ok().map(|point| RequestedKey(point.raw_bytes().to_vec()));
        let key = key.filter(|key| key.0.len() == PUBLIC_KEY_BYTES && key.subject_public_key_info() == public_key);
        let key = key.ok_or_else(|| file_error(&self.folder, format!("the request of {name} has no P-256 key")))?;
        Ok(self
            .certify(name, &last.hosts, last.lifetime.max(min_lifetime), &key, None)?
            .pem)
    }
}

/// Returns how the CA's list names the key with this DER `SubjectPublicKeyInfo`.
pub(crate) fn key_digest(public_key: &[u8]) -> String {
    hex::encode(&digest(&SHA256, public_key).as_ref()[..KEY_DIGEST_BYTES])
}

/// Returns the member that holds a key. A machine that rejoins keeps its keys under a higher id.
pub(crate) fn latest_member(records: &[IssuanceRecord], key: &str) -> Option<u64> {
    let with_key = records.iter().filter(|record| record.key.as_deref() == Some(key));
    with_key.max_by_key(|record| (record.ends, record.member))?.member
}

pub(crate) fn serial_of(certificate: &x509_cert::Certificate) -> String {
    hex::encode(certificate.tbs_certificate().serial_number().as_bytes())
}

pub(crate) fn is_node(record: &IssuanceRecord) -> bool {
    record.name.starts_with("node/")
}

/// Returns the private key in `file` as PEM, and its DER `SubjectPublicKeyInfo`. Creates the key if it is missing.
pub fn load_or_create_key(file: &Path) -> Result<(String, Vec<u8>), FileError> {
    if !file.exists() {
        write_secret(file, &new_key(file)?.serialize_pem())?;
    }
    let pem = std::fs::read_to_string(file).map_err(|error| file_error(file, error))?;
    let key = KeyPair::from_pem(&pem).map_err(|error| file_error(file, format!("{error}; delete the file")))?;
    Ok((pem, key.subject_public_key_info()))
}

#[cfg(test)]
mod tests {
    use super::super::{CA_CERTIFICATE_FILE, CA_KEY_FILE};
    use super::*;
    use crate::{Identity, IdentityFiles};

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    fn is_accepted(pem: &str, authority: &Authority) -> bool {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("identity.pem");
        write_secret(&file, pem).unwrap();
        let files = IdentityFiles {
            revoked: Some(authority.folder.join(CRL_FILE)),
            ..IdentityFiles::from_bundle(&file)
        };
        Identity::read(files, Vec::new()).is_ok_and(|identity| !identity.is_invalid())
    }

    #[test]
    fn two_copies_keep_both_revocations_and_agree_on_one_crl() {
        let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let first = Authority::init(one.path(), "port").unwrap();
        for file in [CA_CERTIFICATE_FILE, CA_KEY_FILE] {
            std::fs::copy(one.path().join(file), two.path().join(file)).unwrap();
        }
        let second = Authority::open(two.path()).unwrap();
        let stale = first.lists().unwrap();
        second.merge(&stale).unwrap();
        let kept = first.issue(&name("system/kept"), &[], DAY).unwrap().pem;
        let revoked = [(&first, "system/a"), (&second, "system/b")].map(|(authority, holder)| {
            let issued = authority.issue(&name(holder), &[], DAY).unwrap();
            authority.revoke(&name(holder)).unwrap();
            issued.pem
        });
        second.merge(&first.lists().unwrap()).unwrap();
        first.merge(&second.lists().unwrap()).unwrap();
        let agreed = first.lists().unwrap();
        for authority in [&first, &second] {
            authority.merge(&stale).unwrap();
            authority.merge(&agreed).unwrap();
            assert_eq!(authority.lists().unwrap(), agreed);
            assert!(is_accepted(&kept, authority));
            assert!(!revoked.iter().any(|pem| is_accepted(pem, authority)));
        }
        assert_eq!(second.revoke(&name("system/kept")).unwrap().0, 1);
    }

    #[test]
    fn a_key_is_certified_only_for_a_known_name_that_is_not_revoked() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::init(dir.path(), "port").unwrap();
        let (node, file) = (name("node/2"), dir.path().join("next.key"));
        let (private, public) = load_or_create_key(&file).unwrap();
        assert_eq!(load_or_create_key(&file).unwrap().1, public);
        assert!(authority.renew_for_key(&node, &public, DAY).is_err());

        authority.issue(&node, &["10.0.0.2".to_owned()], DAY).unwrap();
        assert!(authority.renew_for_key(&node, &public[1..], DAY).is_err());
        let chain = authority.renew_for_key(&node, &public, DAY).unwrap();
        assert!(is_accepted(&format!("{private}{chain}"), &authority));
        assert_eq!(authority.records().unwrap()[1].hosts, ["10.0.0.2"]);

        authority.revoke(&node).unwrap();
        assert!(authority.renew_for_key(&node, &public, DAY).is_err());
    }
}
