//! Converts the id and revision that a gateway signs into those that the log stores.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Digest;
use portcullis_domain::scan::placeholder_number;

/// The secret salts of one record's logged id and revision. The signed hashes can cover a plate, so without salts they
/// would confirm a guess at it.
///
/// A node derives the salts from a key, and stores them in the erasable [`SignedRecord`](super::SignedRecord). An
/// auditor can therefore check a record without learning the key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ScanSalts {
    /// `None` if the scan was first logged before cluster version 7.
    pub id: Option<Digest>,
    /// `None` if this revision was first logged before cluster version 7.
    pub revision: Option<Digest>,
}

impl ScanSalts {
    /// Returns the scan's id in the log.
    pub fn logged_id(&self, signed_id: Digest) -> Digest {
        salted(self.id, signed_id)
    }

    /// Returns the record's revision in the log.
    pub fn logged_revision(&self, signed_revision: Digest) -> Digest {
        salted(self.revision, signed_revision)
    }

    /// Returns a record's container numbers in the log. Placeholders change, because they contain part of the id.
    pub fn logged_containers(&self, signed_id: Digest, signed: &[EquipmentId]) -> Vec<EquipmentId> {
        let logged = signed.iter().zip(0..=u8::MAX).map(|(number, position)| {
            if *number == placeholder_number(signed_id, position) {
                placeholder_number(self.logged_id(signed_id), position)
            } else {
                number.clone()
            }
        });
        logged.collect()
    }
}

fn salted(salt: Option<Digest>, hash: Digest) -> Digest {
    salt.map_or(hash, |salt| Digest::of(&[salt.0, hash.0].concat()))
}
