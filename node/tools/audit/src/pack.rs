//! Reads a pack as untrusted input: only regular files under its directory are opened, and sizes are limited.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::OnceLock;

use portcullis_domain::id::Digest;
use portcullis_domain::text_file;

use crate::attachment::{
    Attachment, AttachmentKind, EXTENSIONS, OMITTED_EXTENSION, OmissionReason, SALT_BYTES, SALT_EXTENSION,
    digest_of_file, extension,
};
use crate::layout::{self, FORMAT, FORMAT_WITH_RECORDS, FileError, PackManifest, RECORDS_FILE};
use crate::records::RecordFile;

/// Size limit for a manifest, checkpoint, key chain or proof.
const MAX_TEXT_BYTES: u64 = 1 << 20;
const MAX_ATTACHMENT_BYTES: u64 = 512 << 20;
/// The maximum number of file names to list in one directory.
const MAX_LISTED_FILES: usize = 100_000;

/// An audit pack on disk.
#[derive(Debug)]
pub struct Pack {
    directory: PathBuf,
    manifest: PackManifest,
    /// Damage to the records file fails the verification rather than [`Pack::open`].
    records: Result<Option<RecordFile>, String>,
    /// The digests for which `personal/` has files, or `None` if there are too many to list.
    personal_files: OnceLock<Option<BTreeSet<Digest>>>,
}

/// The result of looking up a file that an entry references.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttachmentContent {
    /// The file is present and matches its digest.
    Present {
        /// The path within the pack.
        name: String,
        /// The file contents.
        bytes: Vec<u8>,
    },
    /// The file is absent, for the reason given by the exporter.
    Omitted(OmissionReason),
}

impl Pack {
    /// Reads the manifest of a pack.
    ///
    /// # Errors
    /// Fails if the directory is not a pack in a known format.
    pub fn open(directory: &Path) -> Result<Self, FileError> {
        let path = directory.join(layout::MANIFEST_FILE);
        if !directory.is_dir() {
            let reason =
                "it is not a directory; name the one that `audit export` wrote, unpacked if it came as an archive";
            return Err(FileError::new(directory, reason));
        }
        let bytes = read(directory, layout::MANIFEST_FILE, MAX_TEXT_BYTES)
            .map_err(|reason| FileError::new(directory, reason))?;
        let bytes =
            bytes.ok_or_else(|| FileError::new(directory, "it has no pack.json, so it is not an audit pack"))?;
        let text = text_file::decode(&bytes).map_err(|error| FileError::new(&path, error))?;
        let json: serde_json::Value = serde_json::from_str(&text).map_err(|error| FileError::new(&path, error))?;
        let records = match json["format"].as_str() {
            Some(FORMAT) => Ok(None),
            Some(FORMAT_WITH_RECORDS) => open_required(directory, RECORDS_FILE)
                .and_then(RecordFile::index)
                .map(Some),
            _ => {
                let reason = "its format is unknown; use the portcullis release that exported it";
                return Err(FileError::new(&path, reason));
            }
        };
        Ok(Self {
            directory: directory.to_owned(),
            manifest: serde_json::from_value(json).map_err(|error| FileError::new(&path, error))?,
            records,
            personal_files: OnceLock::new(),
        })
    }

    /// Returns the manifest.
    pub fn manifest(&self) -> &PackManifest {
        &self.manifest
    }

    /// Reads a file that an entry references.
    ///
    /// # Errors
    /// Fails if the file does not match its digest, or is missing without a stated reason.
    pub fn read_attachment(&self, attachment: Attachment) -> Result<AttachmentContent, String> {
        if !attachment.kind.is_included_in(&self.manifest) {
            return Ok(AttachmentContent::Omitted(OmissionReason::LeftOut));
        }
        let mut found = self.read_record(attachment)?;
        // A file beside a record must not contradict it, because a reader of the pack would take it for evidence.
        let may_have_file = found.is_none() || self.may_have_personal_file(attachment.digest);
        for candidate in EXTENSIONS.into_iter().filter(|_| may_have_file) {
            let name = attachment.path(candidate);
            let Some(bytes) = read(&self.directory, &name, MAX_ATTACHMENT_BYTES)? else {
                continue;
            };
            let digest = match attachment.kind {
                AttachmentKind::Personal => {
                    let salt = self.read_file(&attachment.path(SALT_EXTENSION), SALT_BYTES as u64)?;
                    // Without the length check, a forger could move the end of the salt to the start of the content.
                    (salt.len() == SALT_BYTES).then(|| Digest::of(&[&salt[..], &bytes].concat()))
                }
                _ => Some(Digest::of(&bytes)),
            };
            if digest != Some(attachment.digest) || extension(&bytes) != candidate {
                return Err(format!("{name} is not the file that the entry names"));
            }
            found = Some(AttachmentContent::Present { name, bytes });
        }
        if let Some(found) = found {
            return Ok(found);
        }
        let reason = read(&self.directory, &attachment.path(OMITTED_EXTENSION), MAX_TEXT_BYTES)?;
        let reason = reason.and_then(|text| OmissionReason::parse(&text));
        let missing = || format!("{} is missing, and the pack gives no reason", attachment.path("*"));
        reason.map(AttachmentContent::Omitted).ok_or_else(missing)
    }

    /// Returns the records file, if the pack's format has one.
    pub(crate) fn records(&self) -> Result<Option<&RecordFile>, String> {
        self.records.as_ref().map(Option::as_ref).map_err(String::clone)
    }

    fn read_record(&self, attachment: Attachment) -> Result<Option<AttachmentContent>, String> {
        let Some(records) = self.records()?.filter(|_| attachment.kind == AttachmentKind::Personal) else {
            return Ok(None);
        };
        Ok(records.get(attachment.digest)?.map(|record| match record {
            Ok(mut salted) => AttachmentContent::Present {
                name: RECORDS_FILE.to_owned(),
                bytes: salted.split_off(SALT_BYTES),
            },
            Err(reason) => AttachmentContent::Omitted(reason),
        }))
    }

    fn may_have_personal_file(&self, digest: Digest) -> bool {
        let digests = self.personal_files.get_or_init(|| {
            let files = self.list_files(AttachmentKind::Personal.directory());
            (files.len() < MAX_LISTED_FILES).then(|| files.iter().filter_map(|file| digest_of_file(file)).collect())
        });
        digests.as_ref().is_none_or(|digests| digests.contains(&digest))
    }

    /// Returns up to [`MAX_LISTED_FILES`] file names from a subdirectory of the pack.
    pub(crate) fn list_files(&self, directory: &str) -> Vec<String> {
        let path = self.directory.join(directory);
        let is_directory = path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir());
        let files = is_directory
            .then(|| path.read_dir().ok())
            .flatten()
            .into_iter()
            .flatten();
        let names = files
            .flatten()
            .map(|file| file.file_name().to_string_lossy().into_owned());
        names.take(MAX_LISTED_FILES).collect()
    }

    pub(crate) fn open_file(&self, name: &str) -> Result<File, String> {
        open_required(&self.directory, name)
    }

    pub(crate) fn read_file(&self, name: &str, limit: u64) -> Result<Vec<u8>, String> {
        read(&self.directory, name, limit)?.ok_or_else(|| format!("{name} is missing"))
    }

    pub(crate) fn has_file(&self, name: &str) -> bool {
        !matches!(open(&self.directory, name), Ok(None))
    }

    pub(crate) fn parse_file<T: FromStr<Err = portcullis_tlog::Error>>(&self, name: &str) -> Result<T, String> {
        let bytes = self.read_file(name, MAX_TEXT_BYTES)?;
        let text = text_file::decode(&bytes).map_err(|error| format!("{name}: {error}"))?;
        text.parse().map_err(|error| format!("{name}: {error}"))
    }
}

fn open_required(directory: &Path, name: &str) -> Result<File, String> {
    open(directory, name)?.ok_or_else(|| format!("{name} is missing"))
}

/// Opens a regular file, if it exists. Rejects symbolic links, devices and pipes.
fn open(directory: &Path, name: &str) -> Result<Option<File>, String> {
    let mut path = directory.to_owned();
    let mut parts = name.split('/').peekable();
    while let Some(part) = parts.next() {
        path.push(part);
        match path.symlink_metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(format!("{name} cannot be read: {error}")),
            Ok(metadata) if metadata.is_dir() && parts.peek().is_some() => {}
            Ok(metadata) if metadata.is_file() && parts.peek().is_none() => {}
            Ok(_) => return Err(format!("{name} is not a regular file; a pack has no links or devices")),
        }
    }
    let file = File::open(&path).map_err(|error| format!("{name} cannot be read: {error}"))?;
    Ok(Some(file))
}

fn read(directory: &Path, name: &str, limit: u64) -> Result<Option<Vec<u8>>, String> {
    let Some(file) = open(directory, name)? else {
        return Ok(None);
    };
    let unreadable = |error| format!("{name} cannot be read: {error}");
    if file.metadata().map_err(unreadable)?.len() > limit {
        return Err(format!("{name} is larger than the limit of {limit} bytes"));
    }
    let mut bytes = Vec::new();
    file.take(limit).read_to_end(&mut bytes).map_err(unreadable)?;
    Ok(Some(bytes))
}
