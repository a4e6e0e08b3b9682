//! Caches the newest decision log entries (leaves) in decoded form. Several tasks on a node follow the log, and would
//! otherwise each decode every entry.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::codec::{self, CodecError};
use portcullis_domain::event::Leaf;

/// The limit for all leaves, each counted as its encoding and its struct. Enough for a vessel's 10,000 containers.
const MAX_BYTES: usize = 32 << 20;
/// Larger leaves are rare, and are not cached, because they could grow much more than others when decoded.
const LEAF_BYTES_MAX: usize = 4096;
/// This many leaves stay after they were taken: enough for a reader that lags a tenth of a second at full load.
const MIN_LEAVES: usize = 1024;

/// A cache of the leaves of one log, by entry number. Clones share it.
///
/// It holds a leaf until the slowest follower of the log has [taken](Self::take) it, or newer leaves need the room.
#[derive(Debug, Clone, Default)]
pub struct LeafCache(Arc<Mutex<Leaves>>);

#[derive(Debug, Default)]
struct Leaves {
    /// Each leaf with its share of `bytes`.
    by_entry: BTreeMap<u64, (Arc<Leaf>, usize)>,
    bytes: usize,
    /// The entry after the one that was taken last.
    next_to_take: u64,
}

impl Leaves {
    /// Drops the oldest leaves first, so that reading old entries does not displace new ones.
    fn evict(&mut self) {
        while let Some((&oldest, _)) = self.by_entry.first_key_value()
            && (self.bytes > MAX_BYTES || (oldest < self.next_to_take && self.by_entry.len() > MIN_LEAVES))
            && let Some((_, (_, bytes))) = self.by_entry.pop_first()
        {
            self.bytes -= bytes;
        }
    }
}

impl LeafCache {
    /// Decodes `bytes`, the canonical bytes of `entry`, or returns the cached leaf.
    ///
    /// # Errors
    /// Fails if this binary cannot decode the bytes as a leaf.
    pub fn decode(&self, entry: u64, bytes: &[u8]) -> Result<Arc<Leaf>, CodecError> {
        if let Some((leaf, _)) = self.leaves().by_entry.get(&entry) {
            return Ok(Arc::clone(leaf));
        }
        let leaf = Arc::new(codec::from_bytes::<Leaf>(bytes)?);
        if bytes.len() <= LEAF_BYTES_MAX {
            let (mut leaves, size) = (self.leaves(), bytes.len() + size_of::<Leaf>());
            // Another task may have decoded the same entry meanwhile.
            if leaves.by_entry.insert(entry, (Arc::clone(&leaf), size)).is_none() {
                leaves.bytes += size;
                leaves.evict();
            }
        }
        Ok(leaf)
    }

    /// Like [`Self::decode`], for the slowest follower of the log. Releases the leaves up to `entry`, so that the leaf
    /// is usually moved instead of copied.
    ///
    /// # Errors
    /// Fails if this binary cannot decode the bytes as a leaf.
    pub fn take(&self, entry: u64, bytes: &[u8]) -> Result<Leaf, CodecError> {
        let cached = {
            let mut leaves = self.leaves();
            let cached = leaves.by_entry.get(&entry).map(|(leaf, _)| Arc::clone(leaf));
            leaves.next_to_take = entry + 1;
            leaves.evict();
            cached
        };
        cached.map_or_else(|| codec::from_bytes(bytes), |leaf| Ok(Arc::unwrap_or_clone(leaf)))
    }

    fn leaves(&self) -> MutexGuard<'_, Leaves> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};

    use super::*;

    /// Only a cached leaf can be read with these bytes.
    const NO_LEAF: &[u8] = b"no leaf";

    fn filled_cache(entries: u64) -> LeafCache {
        let cache = LeafCache::default();
        for entry in 0..entries {
            cache.decode(entry, &leaf_bytes(entry)).unwrap();
        }
        cache
    }

    fn leaf_bytes(entry: u64) -> Vec<u8> {
        codec::to_bytes(&Leaf {
            number: CommandNo(entry),
            at: Timestamp(1),
            actor: Actor::Cluster,
            event: Event::Enqueued {
                inspection: InspectionNo(1),
            },
            salt: None,
        })
    }

    #[test]
    fn the_leaves_of_a_vessel_are_decoded_once_and_released_by_the_last_follower() {
        let cache = filled_cache(30_000);
        for entry in 0..30_000 {
            assert_eq!(cache.decode(entry, NO_LEAF).unwrap().number, CommandNo(entry));
            assert_eq!(cache.take(entry, NO_LEAF).unwrap().number, CommandNo(entry));
        }
        assert_eq!(cache.leaves().by_entry.len(), MIN_LEAVES);
        assert!(cache.decode(29_999, NO_LEAF).is_ok() && cache.decode(0, NO_LEAF).is_err());
        assert_eq!(cache.take(0, &leaf_bytes(0)).unwrap().number, CommandNo(0));
    }

    #[test]
    fn memory_is_bounded_and_old_entries_do_not_displace_new_ones() {
        let entries = (MAX_BYTES / size_of::<Leaf>()) as u64;
        let cache = filled_cache(entries);
        let count = cache.leaves().by_entry.len();
        assert!(cache.leaves().bytes <= MAX_BYTES && (count as u64) < entries);
        assert_eq!(cache.decode(0, &leaf_bytes(0)).unwrap().number, CommandNo(0));
        assert!(cache.decode(0, NO_LEAF).is_err());
        assert!(cache.decode(entries - count as u64, NO_LEAF).is_ok());
    }
}
