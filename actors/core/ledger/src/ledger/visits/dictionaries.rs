//! Compresses the documents of ended visits.
//!
//! Containers of one vessel call have mostly the same documents. The first value of such a group becomes the dictionary
//! for the others, so that each can still be read, changed and removed on its own.

use std::borrow::Cow;
use std::sync::Arc;

use imbl::OrdMap;
use portcullis_domain::codec::canonical;

use super::compression::{compress, decompress};

/// Starts a compressed value, and is followed by its group. Plain documents start with an option's tag, 0 or 1.
const COMPRESSED_TAG: u8 = 0x80;
const DICTIONARY_BYTES_MAX: usize = 8 << 10;

/// A hash of what similar values have in common. A collision only costs space.
pub(super) type Group = [u8; 4];

/// Empty before cluster version 7. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Dictionaries(OrdMap<Group, Dictionary>);

canonical!(newtype Dictionaries);

#[derive(Debug, Clone, PartialEq)]
struct Dictionary {
    bytes: Arc<Vec<u8>>,
    reference_count: u64,
}

canonical!(struct Dictionary { bytes, reference_count });

/// Returns the group and tokens of a stored value, or `None` if it is not compressed.
fn split(stored: &[u8]) -> Option<(&Group, &[u8])> {
    stored.strip_prefix(&[COMPRESSED_TAG])?.split_first_chunk()
}

impl Dictionaries {
    /// Returns the stored form of a value, which is plain without a group. [Release](Self::release) it when it is
    /// removed.
    pub(super) fn pack(&mut self, group: Option<Group>, value: &[u8]) -> Vec<u8> {
        let Some(group) = group else {
            return value.to_vec();
        };
        let dictionary = self.0.entry(group).or_insert_with(|| Dictionary {
            bytes: Arc::new(value[..value.len().min(DICTIONARY_BYTES_MAX)].to_vec()),
            reference_count: 0,
        });
        dictionary.reference_count += 1;
        let mut tokens = Vec::new();
        compress(&dictionary.bytes, value, &mut tokens);
        [&[COMPRESSED_TAG][..], &group, &tokens].concat()
    }

    pub(super) fn unpack<'a>(&self, stored: &'a [u8]) -> Option<Cow<'a, [u8]>> {
        match split(stored) {
            Some((group, tokens)) => decompress(&self.0.get(group)?.bytes, tokens).map(Cow::Owned),
            None => Some(Cow::Borrowed(stored)),
        }
    }

    /// Replaces a stored value within its group.
    pub(super) fn replace(&mut self, stored: &mut Vec<u8>, value: &[u8]) {
        let new = self.pack(split(stored).map(|(group, _)| *group), value);
        self.release(&std::mem::replace(stored, new));
    }

    /// Removes a value's dictionary if no other value uses it.
    pub(super) fn release(&mut self, stored: &[u8]) {
        let Some((group, _)) = split(stored) else { return };
        match self.0.get_mut(group) {
            Some(dictionary) if dictionary.reference_count > 1 => dictionary.reference_count -= 1,
            _ => drop(self.0.remove(group)),
        }
    }
}
