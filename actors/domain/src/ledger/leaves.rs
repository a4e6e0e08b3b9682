//! What one round of commands adds to the decision log.

use super::LogEntry;
use crate::base::codec::Canonical;
use crate::base::id::{Digest, EntryNo};
use crate::base::merkle::leaf_hashes;
use crate::log::event::Leaf;

/// New leaves of the decision log in a row, in one piece of memory: keeping, copying and dropping thousands of small ones costs
/// more than what is in them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaves {
    first: EntryNo,
    bytes: Vec<u8>,
    ends: Vec<usize>,
    hashes: Vec<Digest>,
}

impl Leaves {
    /// None yet; the first will have this number. `room` is a guess at how many there will be.
    pub(super) fn after(first: EntryNo, room: usize) -> Self {
        Self {
            first,
            // What most leaves need.
            bytes: Vec::with_capacity(512 * room),
            ends: Vec::with_capacity(room),
            hashes: Vec::new(),
        }
    }

    /// The number of the next leaf.
    pub(super) fn next(&self) -> EntryNo {
        EntryNo(self.first.0 + self.ends.len() as u64)
    }

    /// Adds a leaf and says how many bytes it has.
    pub(super) fn push(&mut self, leaf: &Leaf) -> usize {
        let start = self.bytes.len();
        leaf.put(&mut self.bytes);
        self.ends.push(self.bytes.len());
        self.bytes.len() - start
    }

    /// Takes the last leaf back.
    pub(super) fn pop(&mut self) {
        self.ends.pop();
        self.bytes.truncate(self.ends.last().copied().unwrap_or(0));
    }

    /// Takes back the leaves from this number on.
    pub(super) fn truncate(&mut self, next: EntryNo) {
        while self.next() > next {
            self.pop();
        }
    }

    /// The canonical bytes of each leaf, in order.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(0).chain(self.ends.iter().copied());
        starts.zip(&self.ends).map(|(start, end)| &self.bytes[start..*end])
    }

    /// Once all are there: the [`leaf_hash`](crate::merkle::leaf_hash) of each, in order.
    pub(super) fn hash(&mut self) -> &[Digest] {
        self.hashes = leaf_hashes(&self.iter().collect::<Vec<_>>());
        &self.hashes
    }

    /// The leaves one by one.
    pub(super) fn entries(&self) -> impl Iterator<Item = LogEntry> {
        (self.first.0..).zip(self.iter()).map(|(no, bytes)| LogEntry {
            no: EntryNo(no),
            bytes: bytes.to_vec(),
        })
    }

    /// The bytes of all leaves, one after the other; and of each, where it ends and its
    /// [`leaf_hash`](crate::merkle::leaf_hash).
    pub fn into_parts(self) -> (Vec<u8>, impl Iterator<Item = (usize, Digest)>) {
        (self.bytes, self.ends.into_iter().zip(self.hashes))
    }
}
