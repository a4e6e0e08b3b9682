//! Lets several machines hold one CA: merges their lists, and certifies the keys of machines that do not hold it.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use portcullis_domain::access::Name;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData, SignatureAlgorithm};
use x509_cert::der::Decode as _;
use x509_cert::spki::SubjectPublicKeyInfoOwned;

use super::{
    Authority, CRL_FILE, ISSUED_FILE, REVOKED_SERIALS_FILE, append, crl_number, file_error, new_key, write_secret,
};
use crate::files::FileError;

/// The length of an uncompressed P-256 point.
const PUBLIC_KEY_BYTES: usize = 65;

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
            .certify(name, &last.hosts, last.lifetime.max(min_lifetime), &key)?
            .pem)
    }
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
