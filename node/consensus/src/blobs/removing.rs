//! Blob deletion. Packs are append-only, so the surviving blobs are copied to the current pack and the old file is
//! removed.

use std::collections::HashSet;
use std::io;
use std::sync::PoisonError;

use bytes::Bytes;
use portcullis_domain::id::Digest;

use super::pack::Extents;
use super::{Inner, locked, pack, table};

impl Inner {
    /// Deletes blobs and returns how many were present.
    ///
    /// Surviving blobs are durable in another pack before their old pack is removed, so an interrupted call loses
    /// nothing and can be retried. A pack without survivors is removed without any writes, so that a full disk can be
    /// freed. An error in one pack does not stop the others from being processed.
    pub(super) fn remove(&self, gone: &HashSet<Digest>) -> io::Result<u64> {
        let numbers: Vec<u64> = locked(&self.packs).iter().map(|pack| pack.number).collect();
        let (mut removed, mut failure) = (0, None);
        for number in numbers {
            match self.remove_from(number, gone) {
                Ok(count) => removed += count,
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if removed > 0 {
            let synced = self.disk.sync_dir(&self.folder);
            synced.map_err(|error| Self::failed("sync", &self.folder, &error))?;
        }
        failure.map_or(Ok(removed), Err)
    }

    /// Deletes blobs from one pack. The write lock is taken per pack, to limit how long new writes wait.
    fn remove_from(&self, number: u64, gone: &HashSet<Digest>) -> io::Result<u64> {
        let goes = |digest: &Digest| gone.contains(digest);
        if !self.extents(number)?.keys().any(goes) {
            return Ok(0);
        }
        let mut writing = locked(&self.writing);
        if writing.as_ref().is_some_and(|current| current.number == number) {
            *writing = None;
        }
        // Read the index again: the pack may have grown before the lock was taken.
        let extents = self.extents(number)?;
        let going = extents.keys().filter(|digest| goes(digest)).count() as u64;
        let path = self.path(&pack::file_name(number));
        let mut staying: Vec<(Digest, Bytes)> = Vec::new();
        for (digest, extent) in extents.into_iter().filter(|(digest, _)| !goes(digest)) {
            let read = self.disk.read_at(&path, extent.offset.into(), extent.length as usize);
            // Damaged blobs already count as absent, so they are dropped.
            staying.extend(
                self.whole(number, extent, digest, read)?
                    .map(|content| (digest, content)),
            );
        }
        if !staying.is_empty() {
            // Clear the flag, or `write_to` would skip the survivors as duplicates.
            let mut packs = locked(&self.packs);
            let this = packs.iter_mut().find(|pack| pack.number == number);
            if let Some(contents) = this.and_then(|pack| pack.contents.as_mut()) {
                contents.own = false;
            }
            drop(packs);
            let current = self.current(&mut writing)?;
            let moved = self.write_to(current, staying.into_iter());
            *writing = Some(moved.inspect_err(|_| self.give_up_empty())?);
        }
        let _nobody_reads = self.removing.write().unwrap_or_else(PoisonError::into_inner);
        let removed = self.disk.remove(&path);
        removed.map_err(|error| Self::failed("remove", &path, &error))?;
        locked(&self.packs).retain(|pack| pack.number != number);
        // Best effort: an orphaned table is ignored.
        let _ = self.disk.remove(&self.path(&table::file_name(number)));
        Ok(going)
    }

    /// Returns the locations of all blobs in a pack.
    pub(super) fn extents(&self, number: u64) -> io::Result<Extents> {
        let packs = locked(&self.packs);
        let known = packs.iter().find(|pack| pack.number == number);
        if let Some(contents) = known.and_then(|pack| pack.contents.as_ref()) {
            return Ok(contents.extents.clone());
        }
        drop(packs);
        let table = self.path(&table::file_name(number));
        match table::extents(&*self.disk, &table, number) {
            Ok(extents) => Ok(extents),
            Err(_) => Ok(self.scan(number)?.extents),
        }
    }
}
