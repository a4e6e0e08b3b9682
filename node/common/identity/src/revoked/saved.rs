//! Persists the accepted CRLs, so that a restart cannot roll back to an older CRL.
//!
//! The file is a DER sequence in which each CRL is preceded by its signer's certificate.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::Arc;

use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode as _, Encode as _, Tag};

use super::{Crl, Revocations, Signer, VerifiedCrl, fields};

impl Revocations {
    /// Loads the saved CRLs at startup, as the base for [`update`](Self::update). A missing file yields an empty state.
    pub(crate) fn load(path: &Path) -> Result<Self, String> {
        let accepted = match fs::read(path) {
            Ok(content) => decode(&content).ok_or_else(|| {
                "the saved revocation lists are corrupt; install the CA's current list, then delete this file"
                    .to_owned()
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(format!("cannot read the saved revocation lists: {error}")),
        };
        Ok(Self {
            accepted: accepted?,
            ..Self::default()
        })
    }

    /// Replaces the file atomically and durably. Does nothing if no CRL has been accepted.
    pub(crate) fn save(&self, path: &Path) -> Result<(), String> {
        if self.accepted.is_empty() {
            return Ok(());
        }
        self.write(path)
            .map_err(|error| format!("cannot save the revocation lists: {error}; check the disk"))
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        let parts: Vec<&[u8]> = self
            .accepted
            .iter()
            .flat_map(|crl| [&crl.signer.der[..], &crl.list.der[..]])
            .collect();
        let parts = parts.concat();
        let content = AnyRef::new(Tag::Sequence, &parts)
            .and_then(|sequence| sequence.to_der())
            .map_err(io::Error::other)?;
        if fs::read(path).is_ok_and(|saved| saved == content) {
            return Ok(());
        }
        let temp_path = path.with_extension("new");
        let mut file = File::create(&temp_path)?;
        file.write_all(&content)?;
        file.sync_all()?;
        fs::rename(&temp_path, path)?;
        File::open(path.with_file_name("."))?.sync_all()
    }
}

fn decode(content: &[u8]) -> Option<Vec<VerifiedCrl>> {
    let parts = fields(AnyRef::from_der(content).ok()?)?;
    let pairs = parts.chunks(2).map(|pair| {
        let signer = Signer::parse(&pair.first()?.to_der().ok()?)?;
        let list = Arc::new(Crl::parse(&pair.get(1)?.to_der().ok()?)?);
        signer.has_issued(&list).then_some(VerifiedCrl { signer, list })
    });
    pairs.collect()
}
