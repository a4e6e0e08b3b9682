//! Holds a backup's new personal data in a temporary file until it is uploaded. The node cannot finalize erasures while
//! its personal data store is being read, so reading must not wait for the network.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt as _;

use anyhow::{Context as _, ensure};
use portcullis_domain::id::Digest;

pub(super) struct Spool {
    file: File,
    length: u64,
    /// The SHA-256 of the objects that the backup store already has intact.
    pub(super) uploaded: BTreeSet<String>,
    /// The offset and length of each new object, by SHA-256.
    extents: BTreeMap<String, (u64, usize)>,
    write_error: Option<std::io::Error>,
}

fn context() -> String {
    format!("spooling personal data in {} (TMPDIR)", std::env::temp_dir().display())
}

impl Spool {
    pub(super) fn new() -> anyhow::Result<Self> {
        Ok(Self {
            file: tempfile::tempfile().with_context(context)?,
            length: 0,
            uploaded: BTreeSet::new(),
            extents: BTreeMap::new(),
            write_error: None,
        })
    }

    pub(super) fn contains(&self, sha256: &str) -> bool {
        self.uploaded.contains(sha256) || self.extents.contains_key(sha256)
    }

    /// Adds an object if it is new, and returns its SHA-256. A failure is reported by [`Self::read`].
    pub(super) fn add(&mut self, content: &[u8]) -> String {
        let sha256 = Digest::of(content).to_string();
        if !self.contains(&sha256) && self.write_error.is_none() {
            self.write_error = self.file.write_all_at(content, self.length).err();
            self.extents.insert(sha256.clone(), (self.length, content.len()));
            self.length += content.len() as u64;
        }
        sha256
    }

    /// Returns an object, or `None` if it needs no upload.
    pub(super) fn read(&mut self, sha256: &str) -> anyhow::Result<Option<Vec<u8>>> {
        self.write_error.take().map_or(Ok(()), Err).with_context(context)?;
        let Some(&(offset, length)) = self.extents.get(sha256) else {
            return Ok(None);
        };
        let mut content = vec![0; length];
        self.file.read_exact_at(&mut content, offset).with_context(context)?;
        let intact = Digest::of(&content).to_string() == sha256;
        ensure!(intact, "{}: the data changed; check that disk", context());
        Ok(Some(content))
    }
}
