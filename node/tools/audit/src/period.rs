//! Verifies the log from entry 0, in one pass with bounded memory.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{Frontier, leaf_hashes};
use portcullis_ledger::audit::Audit;
use portcullis_ledger::{DrawVerifiedLeaf, Replay};

use crate::checker::{EntryChecker, decode_and_verify_leaf, event_label};
use crate::layout::{ENTRIES_FILE, HASHES_FILE};
use crate::pack::Pack;
use crate::report::{Problem, Report};

/// The maximum number of entries in a batch.
const BATCH_ENTRIES: usize = 2048;
/// A batch also ends once its entries reach this total size.
const BATCH_BYTES: usize = 2 << 20;

/// A decoded entry and its hash, or the reason it is invalid.
type DecodeResult = Result<(DrawVerifiedLeaf, Digest), String>;

/// Computes the tree root at each of `sizes` from the pack's leaf hashes. No size may exceed `entry_count`.
pub(crate) fn compute_roots(pack: &Pack, entry_count: u64, sizes: &[u64]) -> Result<BTreeMap<u64, Digest>, String> {
    let file = pack.open_file(HASHES_FILE)?;
    let unreadable = |error| format!("{HASHES_FILE} cannot be read: {error}");
    if Some(file.metadata().map_err(unreadable)?.len()) != entry_count.checked_mul(32) {
        return Err(format!(
            "{HASHES_FILE} does not have the {entry_count} hashes that pack.json states"
        ));
    }
    let mut roots: BTreeMap<u64, Digest> = sizes.iter().map(|size| (*size, Digest([0; 32]))).collect();
    let (mut file, mut tree) = (BufReader::new(file), Frontier::default());
    for (size, root) in &mut roots {
        while tree.size() < *size {
            let mut hashes = vec![
                [0; 32];
                usize::try_from(size - tree.size())
                    .map_or(BATCH_ENTRIES, |left| left.min(BATCH_ENTRIES))
            ];
            file.read_exact(hashes.as_flattened_mut()).map_err(unreadable)?;
            tree.extend(hashes.into_iter().map(Digest));
        }
        *root = tree.root();
    }
    Ok(roots)
}

/// Replays the log and checks that each entry follows from the entries before it. Stops at the first invalid entry.
pub(crate) fn replay(pack: &Pack, first_entry: u64, entries: u64, report: &mut Report) -> Result<(), Problem> {
    let buffered = |name| pack.open_file(name).map(|file| BufReader::with_capacity(1 << 20, file));
    let mut reader = EntryReader {
        entries: buffered(ENTRIES_FILE)?,
        hashes: buffered(HASHES_FILE)?,
        remaining: entries,
    };
    let (mut checker, mut replay) = (EntryChecker::new(pack, Audit::default()), Replay::default());
    let result = thread::scope(|scope| {
        let (sender, batches) = sync_channel(2);
        scope.spawn(move || reader.send_all(&sender));
        for (entry, decoded) in (0..).zip(batches.into_iter().flatten()) {
            let (verified_leaf, hash) = decoded.map_err(|error| Problem::at(entry, error))?;
            let mut kind = None;
            let rederive = |replay: &mut Replay, verified_leaf: DrawVerifiedLeaf| {
                kind = Some(verified_leaf.leaf().event.kind());
                replay.verify_and_apply(verified_leaf, hash)
            };
            checker
                .check_entry(
                    (entry, entry >= first_entry),
                    verified_leaf,
                    &mut replay,
                    Replay::ledger,
                    rederive,
                )
                .map_err(|error| Problem::at(entry, format!("({}) {error}", kind.unwrap_or_default())))?;
        }
        Ok(())
    });
    checker.finish(report);
    result
}

struct EntryReader {
    entries: BufReader<File>,
    hashes: BufReader<File>,
    remaining: u64,
}

impl EntryReader {
    /// Reads the entries, then hashes and decodes them in parallel. Stops early if a read fails or the receiver is
    /// dropped.
    fn send_all(&mut self, sender: &SyncSender<Vec<DecodeResult>>) {
        let threads = thread::available_parallelism().map_or(1, |count| count.get().min(16));
        while self.remaining > 0 {
            let (mut batch, mut bytes, mut read_error) = (Vec::with_capacity(BATCH_ENTRIES), 0, None);
            while self.remaining > 0 && batch.len() < BATCH_ENTRIES && bytes < BATCH_BYTES && read_error.is_none() {
                match self.read_entry() {
                    Ok(entry) => {
                        bytes += entry.0.len();
                        batch.push(entry);
                    }
                    Err(error) => read_error = Some(error),
                }
            }
            let mut decoded = thread::scope(|scope| {
                let parts = batch.chunks(batch.len().div_ceil(threads).max(1));
                let workers: Vec<_> = parts.map(|part| scope.spawn(move || decode(part))).collect();
                let results = workers.into_iter().map(|worker| worker.join());
                results
                    .flat_map(|result| result.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                    .collect::<Vec<_>>()
            });
            let is_last_batch = read_error.is_some();
            decoded.extend(read_error.map(Err));
            if sender.send(decoded).is_err() || is_last_batch {
                return;
            }
        }
        if !self.entries.fill_buf().is_ok_and(<[u8]>::is_empty) {
            let extra = format!("{ENTRIES_FILE} continues after the last entry that the checkpoint proves");
            drop(sender.send(vec![Err(extra)]));
        }
    }

    fn read_entry(&mut self) -> Result<(Vec<u8>, Digest), String> {
        let missing = |error| format!("it is missing or cut off in {ENTRIES_FILE}: {error}");
        let (mut length, mut hash) = ([0; 2], [0; 32]);
        self.entries.read_exact(&mut length).map_err(missing)?;
        let mut leaf = vec![0; usize::from(u16::from_be_bytes(length))];
        self.entries.read_exact(&mut leaf).map_err(missing)?;
        let result = self.hashes.read_exact(&mut hash);
        result.map_err(|error| format!("its hash is missing in {HASHES_FILE}: {error}"))?;
        self.remaining -= 1;
        Ok((leaf, Digest(hash)))
    }
}

fn decode(entries: &[(Vec<u8>, Digest)]) -> Vec<DecodeResult> {
    let leaves: Vec<&[u8]> = entries.iter().map(|(leaf, _)| &leaf[..]).collect();
    let decoded = entries
        .iter()
        .zip(leaf_hashes(&leaves))
        .map(|((leaf, logged_hash), hash)| {
            if hash == *logged_hash {
                return Ok((decode_and_verify_leaf(leaf)?, hash));
            }
            let found = decode_and_verify_leaf(leaf)
                .map_or_else(|_| "unreadable".to_owned(), |found| event_label(&found.leaf().event));
            Err(format!(
                "({found}) it does not match its hash: it was changed, removed or moved"
            ))
        });
    decoded.collect()
}
