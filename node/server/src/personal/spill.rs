//! A preallocated file for the notes that the store could not take, so that they survive a restart on a full disk.

#![allow(clippy::disallowed_methods, reason = "a simulated node has no real data directory")]

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;

use portcullis_domain::codec::Reader;
use portcullis_domain::id::Digest;
use portcullis_personal::Record;

use super::replica::{decode_record, encode_record};

/// Outside the store's directory, which operators move away to repair it.
const SPILL_FILE: &str = "meta/waiting-notes";
const PREALLOCATED_BYTES: usize = 256 << 10;

/// Records are appended in place, and followed by zeros.
pub(super) struct SpillFile {
    file: File,
    written: BTreeSet<Digest>,
    used_bytes: usize,
    /// The number of leading bytes that may not be zero. A failed write can leave some after `used_bytes`.
    dirty_bytes: usize,
}

impl SpillFile {
    /// Opens or creates the file, and returns the notes in it.
    pub(super) fn open(data_dir: &Path) -> io::Result<(Self, Vec<Arc<Record>>)> {
        let path = data_dir.join(SPILL_FILE);
        let mut options = File::options();
        let mut file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&path)?;
        let mut content = Vec::new();
        file.read_to_end(&mut content)?;
        if content.len() < PREALLOCATED_BYTES {
            // On a full disk, the part that is allocated still serves.
            let _ = file.write_all_at(&vec![0; PREALLOCATED_BYTES - content.len()], content.len() as u64);
            file.sync_all()?;
            File::open(path.parent().unwrap_or(data_dir))?.sync_all()?;
        }
        let mut reader = Reader::new(&content);
        let notes = Vec::from_iter(std::iter::from_fn(|| decode_record(&mut reader)).map(Arc::new));
        let spill = Self {
            file,
            written: notes.iter().map(|note| note.id()).collect(),
            used_bytes: notes.iter().map(|note| encode_record(note).len()).sum(),
            dirty_bytes: content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1),
        };
        Ok((spill, notes))
    }

    /// Makes `waiting` durable. Earlier notes are overwritten only once none waits, so that a crash tears none.
    pub(super) fn update(&mut self, waiting: &[Arc<Record>]) -> io::Result<()> {
        if waiting.is_empty() {
            return self.clear();
        }
        for note in waiting {
            if !self.written.contains(&note.id()) {
                let bytes = encode_record(note);
                self.dirty_bytes = self.dirty_bytes.max(self.used_bytes + bytes.len());
                self.file.write_all_at(&bytes, self.used_bytes as u64)?;
                self.used_bytes += bytes.len();
                self.written.insert(note.id());
            }
        }
        self.file.sync_data()
    }

    fn clear(&mut self) -> io::Result<()> {
        if self.dirty_bytes > 0 {
            self.written.clear();
            self.used_bytes = 0;
            self.file.write_all_at(&vec![0; self.dirty_bytes], 0)?;
            self.file.sync_data()?;
            self.dirty_bytes = 0;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use portcullis_personal::Kind;

    use super::*;

    #[test]
    fn notes_survive_a_restart_in_the_preallocated_space_and_leave_no_trace() {
        let data_dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(data_dir.path().join("meta")).unwrap();
        let reopen = || SpillFile::open(data_dir.path()).unwrap();
        let notes = [1, 2].map(|salt| Arc::new(Record::new(Kind::Note, [salt; 16], b"informant")));
        reopen().0.update(&notes[..1]).unwrap();
        reopen().0.update(&notes).unwrap();
        let (mut spill, found) = reopen();
        assert_eq!(found, notes);
        spill.update(&[]).unwrap();
        let content = std::fs::read(data_dir.path().join(SPILL_FILE)).unwrap();
        assert!(content == vec![0; PREALLOCATED_BYTES]);
    }
}
