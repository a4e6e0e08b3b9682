//! Finds damaged blobs. Their bytes stay in the pack, because they may be all that is left of a reading.

use std::io;
use std::sync::PoisonError;

use portcullis_domain::id::Digest;

use super::{Blobs, Inner, locked, pack};

impl Blobs {
    /// Returns the numbers of all packs.
    pub(crate) fn pack_numbers(&self) -> Vec<u64> {
        locked(&self.0.packs).iter().map(|pack| pack.number).collect()
    }

    /// Returns the number of damaged blobs detected by reads and scrubs.
    pub(crate) fn damaged_count(&self) -> usize {
        locked(&self.0.damaged).len()
    }

    /// Checks every blob of a pack against its digest. Those that fail count as absent from then on. Blocks.
    pub(crate) fn scrub(&self, number: u64) -> io::Result<()> {
        let inner = &*self.0;
        let path = inner.path(&pack::file_name(number));
        // Expired readings may be deleted during the scrub, and the pack with them. This closure returns a guard that
        // blocks deletion, or `None` if the pack is gone. It is called again for each blob.
        let pin_pack = || {
            let guard = inner.deletion_lock.read().unwrap_or_else(PoisonError::into_inner);
            locked(&inner.packs)
                .iter()
                .any(|pack| pack.number == number)
                .then_some(guard)
        };
        let Some(extents) = pin_pack().map(|_guard| inner.extents(number)) else {
            return Ok(());
        };
        if !inner.disk.exists(&path) {
            locked(&inner.current_pack).take_if(|current| current.number == number);
        }
        for (digest, extent) in extents? {
            let Some(_guard) = pin_pack() else { break };
            let read = inner.disk.read_at(&path, extent.offset.into(), extent.length as usize);
            if !matches!(inner.verify_read(number, extent, digest, read), Ok(Some(_))) {
                locked(&inner.damaged).insert((number, digest));
                inner.remove_extent(number, digest, extent);
            }
        }
        Ok(())
    }
}

impl Inner {
    pub(super) fn is_damaged(&self, pack: u64, digest: Digest) -> bool {
        locked(&self.damaged).contains(&(pack, digest))
    }
}
