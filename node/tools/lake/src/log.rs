//! Read access to the decision log. The log is a Merkle tree, so the content of an entry is called a leaf.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use portcullis_domain::codec;
use portcullis_domain::event::Leaf;

use crate::error::{ExportError, LakeError};

/// Requested entries that are at most this far apart are read in one call.
const MAX_COALESCE_GAP: u64 = 256;

/// The decision log of a cluster.
pub trait Log {
    /// The error returned when a read fails.
    type Error;

    /// Returns the cluster ID and the number of entries.
    fn head(&self) -> impl Future<Output = Result<(String, u64), Self::Error>>;

    /// Returns up to `max` consecutive leaves starting at entry `from`, and at least one if that entry exists.
    fn leaves(&self, from: u64, max: u64) -> impl Future<Output = Result<Vec<Bytes>, Self::Error>>;
}

/// Reads a non-empty prefix of the leaves in `from..to`.
pub(crate) async fn read_page<L: Log>(log: &L, from: u64, to: u64) -> Result<Vec<Bytes>, ExportError<L::Error>> {
    let leaves = log.leaves(from, to - from).await.map_err(ExportError::Log)?;
    if leaves.is_empty() {
        let why = "the node does not have it".to_owned();
        return Err(LakeError::Entry { entry: from, why }.into());
    }
    Ok(leaves)
}

/// Reads the given entries, coalescing nearby entries into range reads.
pub(crate) async fn read_entries<L: Log>(
    log: &L,
    mut remaining: BTreeSet<u64>,
) -> Result<BTreeMap<u64, Bytes>, ExportError<L::Error>> {
    let mut found = BTreeMap::new();
    while let Some(&from) = remaining.first() {
        let mut last = from;
        for &next in &remaining {
            if next - last > MAX_COALESCE_GAP {
                break;
            }
            last = next;
        }
        for (entry, leaf) in (from..).zip(read_page(log, from, last + 1).await?) {
            if remaining.remove(&entry) {
                // A slice would keep the whole response in memory.
                found.insert(entry, Bytes::copy_from_slice(&leaf));
            }
        }
    }
    Ok(found)
}

pub(crate) fn decode(entry: u64, bytes: &[u8]) -> Result<Leaf, LakeError> {
    codec::from_bytes(bytes).map_err(|error| LakeError::Entry {
        entry,
        why: format!("{error}; use the cluster's version of portcullis"),
    })
}
