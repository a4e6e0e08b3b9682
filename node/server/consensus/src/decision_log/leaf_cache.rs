//! Caches the newest decision log entries (leaves) in decoded form. Several tasks on a node follow the log, and would
//! otherwise each decode every entry.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::codec::{self, CodecError};
use portcullis_domain::event::Leaf;

/// Enough for a reader that lags a tenth of a second behind the log at full load.
const SLOTS: usize = 1024;
/// Larger leaves are rare, and are not cached: that bounds the memory.
const LEAF_BYTES_MAX: usize = 2048;

type Slots = Vec<Option<(u64, Arc<Leaf>)>>;

/// A direct-mapped cache of the leaves of one log, by entry number. Clones share it.
#[derive(Debug, Clone)]
pub struct LeafCache(Arc<Mutex<Slots>>);

impl Default for LeafCache {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(vec![None; SLOTS])))
    }
}

impl LeafCache {
    /// Decodes `bytes`, the canonical bytes of `entry`, or returns the cached leaf.
    ///
    /// # Errors
    /// Fails if this binary cannot decode the bytes as a leaf.
    pub fn decode(&self, entry: u64, bytes: &[u8]) -> Result<Arc<Leaf>, CodecError> {
        let slot = (entry % SLOTS as u64) as usize;
        if let Some((cached_entry, leaf)) = &self.slots()[slot]
            && *cached_entry == entry
        {
            return Ok(Arc::clone(leaf));
        }
        let leaf = Arc::new(codec::from_bytes::<Leaf>(bytes)?);
        if bytes.len() <= LEAF_BYTES_MAX {
            self.slots()[slot] = Some((entry, Arc::clone(&leaf)));
        }
        Ok(leaf)
    }

    fn slots(&self) -> MutexGuard<'_, Slots> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};

    use super::*;

    #[test]
    fn caches_leaves_and_handles_slot_collisions() {
        let cache = LeafCache::default();
        let decode = |entry: u64| {
            let leaf = Leaf {
                number: CommandNo(entry),
                at: Timestamp(1),
                actor: Actor::Cluster,
                event: Event::Enqueued {
                    inspection: InspectionNo(1),
                },
                salt: None,
            };
            cache.decode(entry, &leaf.bytes()).unwrap()
        };
        assert!(Arc::ptr_eq(&decode(7), &decode(7)));
        for entry in [7 + SLOTS as u64, 7] {
            assert_eq!(decode(entry).number, CommandNo(entry));
        }
        assert!(cache.decode(8, b"no leaf").is_err());
    }
}
