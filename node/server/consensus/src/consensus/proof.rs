//! Inclusion proofs of the decision log, and the subtree roots that consistency proofs consist of (RFC 6962).
//!
//! Each log entry is a leaf of the Merkle tree. A bundle is a subtree of `BUNDLE_LEAVES` consecutive leaves.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use portcullis_domain::id::Digest;
use portcullis_domain::merkle::leaf_hash;

use crate::consensus::Consensus;
use crate::decision_log::bundle::BUNDLE_LEAVES;
use crate::decision_log::merkle::{inclusion_path, root};
use crate::errors::ReadError;

/// A Merkle inclusion proof for one decision log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    /// The entry's canonical bytes.
    pub leaf: Bytes,
    /// Sibling hashes from leaf to root. The flag is `true` for a left sibling.
    pub path: Vec<(bool, Digest)>,
    /// The log size that the proof refers to, in entries.
    pub size: u64,
    /// The Merkle root at that size.
    pub root: Digest,
}

impl Consensus {
    /// Returns an inclusion proof at the current log size, or `None` if the entry does not exist yet.
    ///
    /// # Errors
    /// As for [`Consensus::entries`].
    pub fn proof(&self, entry: u64) -> BoxFuture<'_, Result<Option<Proof>, ReadError>> {
        self.proof_at(entry, self.replica().decision_log.size())
    }

    /// Returns an inclusion proof at log size `size`, or `None` if `entry >= size`.
    ///
    /// # Errors
    /// As for [`Consensus::entries`]. Also fails if the log has fewer than `size` entries.
    pub fn proof_at(&self, entry: u64, size: u64) -> BoxFuture<'_, Result<Option<Proof>, ReadError>> {
        Box::pin(async move {
            if entry >= size {
                return Ok(None);
            }
            let bundle_roots = self.bundle_roots(size).await?;
            let number = entry / BUNDLE_LEAVES;
            let leaves = self.bundle_leaves(number, size).await?;
            let position = (entry % BUNDLE_LEAVES) as usize;
            let mut steps = inclusion_path(&hashes(&leaves), position);
            steps.extend(inclusion_path(&bundle_roots, number as usize));
            Ok(leaves.get(position).map(|leaf| Proof {
                leaf: leaf.clone(),
                path: steps,
                size,
                root: root(&bundle_roots),
            }))
        })
    }

    /// Returns the Merkle root of each range of entries. The tree is that of the log up to the highest `end` in
    /// `ranges`. Each range must hold exactly the leaves of one of its subtrees.
    ///
    /// # Errors
    /// As for [`Consensus::proof_at`].
    pub fn subtree_roots(&self, ranges: Vec<Range<u64>>) -> BoxFuture<'_, Result<Vec<Digest>, ReadError>> {
        Box::pin(async move {
            let size = ranges.iter().map(|range| range.end).max().unwrap_or(0);
            let bundle_roots = self.bundle_roots(size).await?;
            let (mut hashes_by_bundle, mut roots) = (BTreeMap::new(), Vec::new());
            for Range { start, end } in ranges {
                let number = start / BUNDLE_LEAVES;
                if end - start >= BUNDLE_LEAVES {
                    roots.push(root(
                        &bundle_roots[number as usize..end.div_ceil(BUNDLE_LEAVES) as usize],
                    ));
                    continue;
                }
                let leaves = match hashes_by_bundle.entry(number) {
                    Entry::Occupied(cached) => cached.into_mut(),
                    Entry::Vacant(slot) => slot.insert(hashes(&self.bundle_leaves(number, size).await?)),
                };
                let first = (start % BUNDLE_LEAVES) as usize;
                roots.push(root(&leaves[first..first + (end - start) as usize]));
            }
            Ok(roots)
        })
    }

    /// Returns the root of each bundle at log size `size`. The last bundle may be partial.
    async fn bundle_roots(&self, size: u64) -> Result<Vec<Digest>, ReadError> {
        // Use the stored roots of written bundles, and hash the remaining leaves from memory.
        let bundle_store = &self.replica().decision_log.bundles;
        let mut bundle_roots = bundle_store.roots(bundle_store.count().min(size / BUNDLE_LEAVES));
        for number in bundle_roots.len() as u64..size.div_ceil(BUNDLE_LEAVES) {
            bundle_roots.push(root(&hashes(&self.bundle_leaves(number, size).await?)));
        }
        Ok(bundle_roots)
    }

    /// Returns the leaves of a bundle, truncated at log size `size`.
    async fn bundle_leaves(&self, number: u64, size: u64) -> Result<Vec<Bytes>, ReadError> {
        let (first, end) = (number * BUNDLE_LEAVES, ((number + 1) * BUNDLE_LEAVES).min(size));
        let mut leaves = Vec::with_capacity((end - first) as usize);
        while first + (leaves.len() as u64) < end {
            let from = first + leaves.len() as u64;
            let read = self.entries(from, (end - from) as usize).await?;
            if read.is_empty() {
                return Err(ReadError::Storage(format!("entry {from} is missing")));
            }
            leaves.extend(read.into_iter().map(|(_, leaf)| leaf));
        }
        Ok(leaves)
    }
}

fn hashes(leaves: &[Bytes]) -> Vec<Digest> {
    leaves.iter().map(|leaf| leaf_hash(leaf)).collect()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::merkle::root_from_proof;

    use super::*;

    #[test]
    fn inclusion_path_verifies_only_its_own_leaf() {
        let leaves: Vec<Bytes> = (0..21_u64)
            .map(|number| Bytes::from(number.to_be_bytes().to_vec()))
            .collect();
        for size in 1..leaves.len() {
            let hashes = hashes(&leaves[..size]);
            for (number, leaf) in leaves[..size].iter().enumerate() {
                let path = inclusion_path(&hashes, number);
                assert_eq!(root_from_proof(leaf, &path), root(&hashes), "{number} of {size}");
                assert_ne!(root_from_proof(b"another", &path), root(&hashes));
            }
        }
    }
}
