//! A file of the simulated disk: its visible content, its durable content, and the writes in flight between them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Random;

/// The unit of atomic writes, in bytes.
const SECTOR_BYTES: usize = 512;

/// Undo record: a sector as it was before a sync that is still in progress.
#[derive(Debug)]
struct SectorUndo {
    started_at: Duration,
    completes_at: Duration,
    sector: usize,
    bytes: Vec<u8>,
    file_length: usize,
}

/// A file.
#[derive(Debug, Default)]
pub(super) struct File {
    /// The content that reads return.
    content: Vec<u8>,
    /// The content on disk once the syncs in progress complete.
    durable: Vec<u8>,
    /// Sectors in which `content` and `durable` differ, with their write times.
    dirty: BTreeMap<usize, Duration>,
    /// Sectors that syncs in progress overwrite, oldest first.
    undo: Vec<SectorUndo>,
}

impl File {
    /// A file whose content is already durable.
    pub(super) fn durable(content: Vec<u8>) -> Self {
        Self {
            durable: content.clone(),
            content,
            ..Self::default()
        }
    }

    /// The content that reads return.
    pub(super) fn content(&self) -> &[u8] {
        &self.content
    }

    /// The visible length, in bytes.
    pub(super) fn len(&self) -> usize {
        self.content.len()
    }

    /// Writes without syncing, and extends the file if needed.
    pub(super) fn write_at(&mut self, now: Duration, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        if end > self.content.len() {
            self.content.resize(end, 0);
        }
        self.content[offset..end].copy_from_slice(bytes);
        if !bytes.is_empty() {
            self.dirty
                .extend((offset / SECTOR_BYTES..=(end - 1) / SECTOR_BYTES).map(|sector| (sector, now)));
        }
    }

    fn persist(&mut self, sector: usize) {
        let start = sector * SECTOR_BYTES;
        let end = (start + SECTOR_BYTES).min(self.content.len());
        if self.durable.len() < end {
            self.durable.resize(end, 0);
        }
        self.durable[start..end].copy_from_slice(&self.content[start..end]);
    }

    /// Persists the dirty sectors in a sync that runs from `now` to `completes_at`. A crash before `completes_at` may
    /// undo it. `clock` is the simulation's clock. `now` is ahead of it if earlier disk calls of the same blocking task
    /// have accumulated latency.
    pub(super) fn sync(&mut self, clock: Duration, now: Duration, completes_at: Duration) {
        self.undo.retain(|undo| undo.completes_at > clock);
        for sector in std::mem::take(&mut self.dirty).into_keys() {
            if completes_at > clock {
                let start = (sector * SECTOR_BYTES).min(self.durable.len());
                let end = (start + SECTOR_BYTES).min(self.durable.len());
                self.undo.push(SectorUndo {
                    started_at: now,
                    completes_at,
                    sector,
                    bytes: self.durable[start..end].to_vec(),
                    file_length: self.durable.len(),
                });
            }
            self.persist(sector);
        }
    }

    /// Simulates power loss: some unsynced writes survive, but none from after `now`.
    pub(super) fn crash(&mut self, random: &mut Random, now: Duration) {
        // Undo the newest sync first. If several syncs of a sector are undone, the oldest content is then restored
        // last.
        for undo in std::mem::take(&mut self.undo).into_iter().rev() {
            if undo.completes_at > now && (undo.started_at > now || random.coin_flip()) {
                let start = undo.sector * SECTOR_BYTES;
                let end = (start + SECTOR_BYTES).min(self.durable.len());
                self.durable[start.min(end)..end].fill(0);
                let kept = undo.bytes.len();
                self.durable[start..start + kept].copy_from_slice(&undo.bytes);
                if self.durable.len() <= start + SECTOR_BYTES {
                    self.durable.truncate(undo.file_length.max(start + kept));
                }
            }
        }
        for (sector, written_at) in std::mem::take(&mut self.dirty) {
            if written_at <= now && random.coin_flip() {
                self.persist(sector);
            }
        }
        self.content.clone_from(&self.durable);
    }
}
