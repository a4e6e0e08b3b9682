//! Writes a pack into a temporary directory and renames it once complete.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use portcullis_domain::merkle::leaf_hashes;
use portcullis_tlog::{ConsistencyProof, KeyChain, Receipt, SignedCheckpoint};
use portcullis_wire::photo::photo_format;
use tempfile::TempDir;

use crate::attachment::{Attachment, AttachmentKind, OMITTED_EXTENSION, OmissionReason, SALT_EXTENSION, extension};
use crate::layout::{self, FileError, PackManifest};
use crate::records::{MAX_BODY_BYTES, MAX_RECORDS, Record, write_record};

/// Builds a pack. Dropping the writer deletes the unpublished pack.
#[derive(Debug)]
pub struct Writer {
    directory: TempDir,
    destination: PathBuf,
    /// The entries file and hashes file of a period pack.
    log: Option<[BufWriter<File>; 2]>,
    records: Option<BufWriter<File>>,
    record_count: usize,
    attachments: BTreeSet<Attachment>,
}

#[allow(
    clippy::missing_errors_doc,
    reason = "every method fails if a file cannot be written"
)]
impl Writer {
    /// Starts a pack that only its owner can read. The destination must be absent or an empty directory.
    pub fn create(destination: &Path) -> Result<Self, FileError> {
        let empty = fs::read_dir(destination).is_ok_and(|mut files| files.next().is_none());
        let is_occupied = destination
            .symlink_metadata()
            .is_ok_and(|metadata| !(empty && metadata.is_dir()));
        let (Some(parent), Some(_), false) = (destination.parent(), destination.file_name(), is_occupied) else {
            return Err(FileError::new(destination, "it already exists; name a new directory"));
        };
        let parent = Path::new(".").join(parent);
        fs::create_dir_all(&parent).map_err(FileError::for_path(&parent))?;
        let mut builder = tempfile::Builder::new();
        builder.prefix(".incomplete-pack-");
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        Ok(Self {
            directory: builder.tempdir_in(&parent).map_err(FileError::for_path(&parent))?,
            destination: destination.to_owned(),
            log: None,
            records: None,
            record_count: 0,
            attachments: BTreeSet::new(),
        })
    }

    /// Returns the pack's temporary location, valid until it is [published](Self::publish).
    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Appends entries of a period, from entry 0 on.
    pub fn append(&mut self, leaves: &[&[u8]]) -> Result<(), FileError> {
        let path = self.path().join(layout::ENTRIES_FILE);
        let log = match self.log.take() {
            Some(log) => log,
            None => [
                self.create_file(layout::ENTRIES_FILE)?,
                self.create_file(layout::HASHES_FILE)?,
            ]
            .map(BufWriter::new),
        };
        let [entries, hashes] = self.log.insert(log);
        for (leaf, hash) in leaves.iter().zip(leaf_hashes(leaves)) {
            let length = u16::try_from(leaf.len()).map_err(|_| FileError::new(&path, "an entry is too long"))?;
            entries
                .write_all(&length.to_be_bytes())
                .and_then(|()| entries.write_all(leaf))
                .and_then(|()| hashes.write_all(&hash.0))
                .map_err(FileError::for_path(&path))?;
        }
        Ok(())
    }

    /// Adds an entry of a case.
    pub fn add_case_entry(&self, leaf: &[u8], receipt: &Receipt) -> Result<(), FileError> {
        self.write(&layout::leaf_file(receipt.index), leaf)?;
        self.write(&layout::receipt_file(receipt.index), receipt.to_string().as_bytes())
    }

    /// Adds the proof that the checkpoint extends a smaller log.
    pub fn add_consistency_proof(&self, proof: &ConsistencyProof) -> Result<(), FileError> {
        self.write(&layout::consistency_file(proof.old), proof.to_string().as_bytes())
    }

    /// Returns whether the file has already been added or omitted.
    pub fn has_attachment(&self, attachment: Attachment) -> bool {
        self.attachments.contains(&attachment)
    }

    /// Adds a file, unless the pack has it. The salt is empty except for personal data.
    pub fn attach(&mut self, attachment: Attachment, salt: &[u8], content: &[u8]) -> Result<(), FileError> {
        if !self.attachments.insert(attachment) {
            return Ok(());
        }
        let is_small = salt.len() + content.len() <= MAX_BODY_BYTES;
        if self.takes_record(attachment) && is_small && photo_format(content).is_err() {
            return self.add_record(attachment, &Ok([salt, content].concat()));
        }
        if !salt.is_empty() {
            self.write(&attachment.path(SALT_EXTENSION), salt)?;
        }
        self.write(&attachment.path(extension(content)), content)
    }

    /// Records why a file is omitted, unless the pack has it.
    pub fn omit(&mut self, attachment: Attachment, reason: OmissionReason) -> Result<(), FileError> {
        if !self.attachments.insert(attachment) {
            return Ok(());
        }
        if self.takes_record(attachment) {
            return self.add_record(attachment, &Err(reason));
        }
        self.write(
            &attachment.path(OMITTED_EXTENSION),
            format!("{}\n", reason.describe()).as_bytes(),
        )
    }

    /// Only a period has a records file. A case has few records, and its recipient should be able to open each.
    fn takes_record(&self, attachment: Attachment) -> bool {
        attachment.kind == AttachmentKind::Personal && self.log.is_some() && self.record_count < MAX_RECORDS
    }

    fn add_record(&mut self, attachment: Attachment, record: &Record) -> Result<(), FileError> {
        let file = match self.records.take() {
            Some(file) => file,
            None => BufWriter::new(self.create_file(layout::RECORDS_FILE)?),
        };
        self.record_count += 1;
        let written = write_record(self.records.insert(file), attachment.digest, record);
        written.map_err(|error| FileError::new(&self.path().join(layout::RECORDS_FILE), error))
    }

    /// Completes the pack, so that it can be verified at [`Self::path`].
    pub fn seal(
        &mut self,
        manifest: &PackManifest,
        checkpoint: &SignedCheckpoint,
        keys: &KeyChain,
    ) -> Result<(), FileError> {
        let mut manifest = manifest.clone();
        if self.records.is_some() {
            layout::FORMAT_WITH_RECORDS.clone_into(&mut manifest.format);
        }
        for mut file in self.log.take().into_iter().flatten().chain(self.records.take()) {
            let synced = file.flush().and_then(|()| file.get_ref().sync_all());
            synced.map_err(FileError::for_path(self.path()))?;
        }
        self.write(layout::CHECKPOINT_FILE, checkpoint.to_string().as_bytes())?;
        self.write(layout::KEY_CHAIN_FILE, keys.to_string().as_bytes())?;
        let json = serde_json::to_string_pretty(&manifest).map_err(|error| FileError::new(self.path(), error))?;
        self.write(layout::MANIFEST_FILE, format!("{json}\n").as_bytes())
    }

    /// Adds the summary, and renames the pack to its destination.
    pub fn publish(self, summary: &str) -> Result<(), FileError> {
        self.write(layout::SUMMARY_FILE, summary.as_bytes())?;
        fs::rename(self.path(), &self.destination).map_err(FileError::for_path(&self.destination))?;
        drop(self.directory.keep());
        Ok(())
    }

    fn create_file(&self, name: &str) -> Result<File, FileError> {
        let path = self.path().join(name);
        let created = path.parent().map_or(Ok(()), fs::create_dir_all);
        created
            .and_then(|()| File::create(&path))
            .map_err(FileError::for_path(&path))
    }

    fn write(&self, name: &str, content: &[u8]) -> Result<(), FileError> {
        let written = self.create_file(name)?.write_all(content);
        written.map_err(|error| FileError::new(&self.path().join(name), error))
    }
}
