//! A buffer for the leaves that one batch of commands appends to the decision log. The log is a Merkle tree with one
//! leaf per entry.

use portcullis_domain::codec::Canonical;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo};
use portcullis_domain::merkle::leaf_hashes;

use super::LogEntry;

/// Consecutive new leaves of the decision log. They share one buffer, because the overhead of thousands of small
/// allocations would dominate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaves {
    first: EntryNo,
    bytes: Vec<u8>,
    ends: Vec<usize>,
    hashes: Vec<Digest>,
}

impl Leaves {
    /// Creates an empty buffer whose first leaf will be entry `first`. `capacity` is the expected number of leaves.
    pub(super) fn starting_at(first: EntryNo, capacity: usize) -> Self {
        Self {
            first,
            // Most leaves fit in 512 bytes.
            bytes: Vec::with_capacity(512 * capacity),
            ends: Vec::with_capacity(capacity),
            hashes: Vec::new(),
        }
    }

    /// Returns the entry number of the next leaf.
    pub(super) fn next_entry(&self) -> EntryNo {
        EntryNo(self.first.0 + self.ends.len() as u64)
    }

    /// Appends a leaf and returns its encoded size in bytes.
    pub(super) fn push(&mut self, leaf: &Leaf) -> usize {
        let start = self.bytes.len();
        leaf.put(&mut self.bytes);
        self.ends.push(self.bytes.len());
        self.bytes.len() - start
    }

    /// Removes the last leaf.
    pub(super) fn pop(&mut self) {
        self.ends.pop();
        self.bytes.truncate(self.ends.last().copied().unwrap_or(0));
    }

    /// Removes the leaves numbered `first_removed` or higher.
    pub(super) fn truncate(&mut self, first_removed: EntryNo) {
        while self.next_entry() > first_removed {
            self.pop();
        }
    }

    /// Returns the canonical bytes of each leaf, in order.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(0).chain(self.ends.iter().copied());
        starts.zip(&self.ends).map(|(start, end)| &self.bytes[start..*end])
    }

    /// Computes the [`leaf_hash`](portcullis_domain::merkle::leaf_hash) of each leaf, in order. Call this after the
    /// last push.
    pub(super) fn compute_hashes(&mut self) -> &[Digest] {
        self.hashes = leaf_hashes(&self.iter().collect::<Vec<_>>());
        &self.hashes
    }

    /// Returns each leaf as an owned log entry.
    pub(super) fn entries(&self) -> impl Iterator<Item = LogEntry> {
        (self.first.0..).zip(self.iter()).map(|(no, bytes)| LogEntry {
            no: EntryNo(no),
            bytes: bytes.to_vec(),
        })
    }

    /// Returns the concatenated bytes of all leaves, and each leaf's end offset and
    /// [`leaf_hash`](portcullis_domain::merkle::leaf_hash).
    pub fn into_parts(self) -> (Vec<u8>, impl Iterator<Item = (usize, Digest)>) {
        (self.bytes, self.ends.into_iter().zip(self.hashes))
    }
}
