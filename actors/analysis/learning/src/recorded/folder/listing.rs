//! Lists a directory recursively and classifies its files by content.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use portcullis_detectors::file_type;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::scan::FileKind;
use portcullis_domain::text_file;
use portcullis_scans::record::{Mapping, RECORD_BYTES_MAX, Record, RecordError};

use super::FolderError;
use crate::recorded::UnreadableFile;

/// Maximum number of files in a directory tree.
pub const FILES_MAX: usize = 500_000;
/// Optional file in the root directory that describes a custom layout of scanner records. A scanner record is an XML or
/// JSON file that lists the containers and files of one scan.
const MAPPING_FILE_NAME: &str = "mapping.toml";
/// Length of the prefix read to detect a file's type when its extension is not recognised.
const SNIFF_BYTES: u64 = 16 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileRole {
    Scan,
    PortalRecord,
    Declaration,
    Labels,
    /// Any other XML or JSON file.
    PossibleScannerRecord,
}

/// The relevant files in a directory tree, excluding hidden files.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Sorted paths, relative to the root.
    files: Vec<(String, FileRole)>,
    pub(super) unreadable: Vec<UnreadableFile>,
    /// For each image or portal record that a scanner record lists, the key that groups it with the other files of its
    /// container: the container number, or else the scanner record's path.
    pub(super) containers: BTreeMap<String, String>,
}

impl Listing {
    pub(super) fn walk(root: &Path) -> Result<Self, FolderError> {
        let mut listing = Self::default();
        let (mut pending, mut visited, mut entry_count) = (vec![(root.to_owned(), String::new())], BTreeSet::new(), 0);
        while let Some((directory, prefix)) = pending.pop() {
            // Guard against symlink cycles.
            if !visited.insert(fs::canonicalize(&directory).unwrap_or_else(|_| directory.clone())) {
                continue;
            }
            let entries = fs::read_dir(&directory).and_then(|entries| entries.take(FILES_MAX + 1).collect());
            let entries: Vec<fs::DirEntry> = match entries {
                Ok(entries) => entries,
                Err(error) if prefix.is_empty() => {
                    return Err(FolderError::Io {
                        path: directory,
                        why: error,
                    });
                }
                Err(error) => {
                    listing.mark_unreadable(prefix, error.to_string());
                    continue;
                }
            };
            entry_count += entries.len();
            if entry_count > FILES_MAX {
                return Err(FolderError::TooMany);
            }
            for entry in entries {
                let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
                match name {
                    name if name.starts_with('.') || name == "__MACOSX" => {}
                    name if path.is_dir() => pending.push((path, format!("{prefix}{name}/"))),
                    name => listing.add(&path, format!("{prefix}{name}")),
                }
            }
        }
        listing.files.sort();
        listing.resolve_scanner_records(root)?;
        listing.unreadable.sort_by(|a, b| a.file.cmp(&b.file));
        Ok(listing)
    }

    /// Links the first image and the portal records of each scanner record to its container. The other referenced files
    /// are photos or backgrounds, and are removed from the listing.
    fn resolve_scanner_records(&mut self, root: &Path) -> Result<(), FolderError> {
        let path = root.join(MAPPING_FILE_NAME);
        let mapping = path.exists().then(|| {
            let text = text_file::decode(&fs::read(&path)?)
                .map_err(io::Error::other)?
                .into_owned();
            Mapping::parse(&text).map_err(io::Error::other)
        });
        let mapping = mapping
            .transpose()
            .map_err(|error| FolderError::Io { path, why: error })?;
        let paths_by_lowercase =
            BTreeMap::from_iter(self.files.iter().map(|(file, _)| (file.to_lowercase(), file.clone())));
        let mut ignored_files = BTreeSet::new();
        for file in Vec::from_iter(self.files_with_role(FileRole::PossibleScannerRecord).map(str::to_owned)) {
            let mut bytes = Vec::new();
            let read = File::open(root.join(&file))
                .and_then(|handle| handle.take(RECORD_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
            let record = match read.map(|_| Record::read(&bytes, mapping.as_ref())) {
                Ok(Ok(record)) => record,
                // The file may be unrelated XML or JSON.
                Ok(Err(RecordError::UnknownLayout | RecordError::TooLarge)) => continue,
                Ok(Err(error)) => {
                    self.mark_unreadable(file, error.to_string());
                    continue;
                }
                Err(error) => {
                    self.mark_unreadable(file, error.to_string());
                    continue;
                }
            };
            // An image of two containers matches no single declaration, so use the record's path as its key.
            let key = match &record.containers[..] {
                [only] => EquipmentId::new(only).map_or_else(|_| file.clone(), |number| number.to_string()),
                _ => file.clone(),
            };
            let (directory, mut has_image) = (&file[..file.rfind('/').map_or(0, |at| at + 1)], false);
            for (name, kind) in &record.files {
                let name = name.replace('\\', "/");
                let find = |name: &str| paths_by_lowercase.get(&format!("{directory}{name}").to_lowercase());
                let is_scan_or_portal_record =
                    *kind == FileKind::Portal || (*kind == FileKind::Image && !std::mem::replace(&mut has_image, true));
                match find(&name).or_else(|| find(name.rsplit('/').next()?)) {
                    Some(found) if is_scan_or_portal_record => drop(self.containers.insert(found.clone(), key.clone())),
                    Some(found) => drop(ignored_files.insert(found)),
                    None if is_scan_or_portal_record => {
                        self.mark_unreadable(file.clone(), format!("it names {name}, which is not in the directory"))
                    }
                    None => {}
                }
            }
        }
        let should_keep = |file: &String| !ignored_files.contains(file) || self.containers.contains_key(file);
        self.files
            .retain(|(file, role)| !matches!(role, FileRole::Scan | FileRole::PortalRecord) || should_keep(file));
        Ok(())
    }

    pub(super) fn files_with_role(&self, wanted: FileRole) -> impl Iterator<Item = &str> {
        let files = self.files.iter().filter(move |(_, role)| *role == wanted);
        files.map(|(file, _)| file.as_str())
    }

    pub(super) fn labels_file(&self) -> Result<Option<&str>, FolderError> {
        let mut all = self.files_with_role(FileRole::Labels);
        match (all.next(), all.next()) {
            (Some(first), Some(second)) => Err(FolderError::TwoLabels(first.to_owned(), second.to_owned())),
            (first, _) => Ok(first),
        }
    }

    fn add(&mut self, path: &Path, file: String) {
        match classify(path, &file.to_lowercase()) {
            Ok(Some(role)) => self.files.push((file, role)),
            Ok(None) => {}
            Err(error) => self.mark_unreadable(file, error.to_string()),
        }
    }

    fn mark_unreadable(&mut self, file: String, error: String) {
        self.unreadable.push(UnreadableFile { file, error });
    }
}

/// Returns the file's role, or `None` if it is unrelated to screening. `name` is its lowercase path relative to the
/// root.
fn classify(path: &Path, name: &str) -> io::Result<Option<FileRole>> {
    // Opening a pipe could block forever.
    if !fs::metadata(path)?.is_file() {
        return Ok(None);
    }
    let extension = name.trim_end_matches(".gz").rsplit_once('.');
    match (name, extension.map(|(_, extension)| extension)) {
        ("labels.csv" | "labels.xlsx", _) => return Ok(Some(FileRole::Labels)),
        (_, Some("jpg" | "jpeg" | "png" | "pgm" | "tif" | "tiff")) => return Ok(Some(FileRole::Scan)),
        (_, Some("n42")) => return Ok(Some(FileRole::PortalRecord)),
        _ if name.rsplit('/').next().is_some_and(|name| name.starts_with("labels.")) => {
            let message = "labels are read only from labels.csv or labels.xlsx at the top of the directory";
            return Err(io::Error::other(message));
        }
        _ => {}
    }
    let mut head = Vec::new();
    File::open(path)?.take(SNIFF_BYTES).read_to_end(&mut head)?;
    let is_image = |kind: &str| kind.ends_with(" image") || kind.ends_with(" scan") || kind.starts_with("a DICO");
    match file_type::detect(&head) {
        Some(file_type::N42_RECORD) => Ok(Some(FileRole::PortalRecord)),
        Some(file_type::WCO_DECLARATION) => Ok(Some(FileRole::Declaration)),
        Some("a TIFF image" | "a PNG image" | "a JPEG image" | "a PGM image") => Ok(Some(FileRole::Scan)),
        Some(kind) if is_image(kind) => Err(io::Error::other(format!(
            "the file is {kind}; provide a TIFF, PNG, JPEG or PGM image"
        ))),
        Some(kind) if kind.ends_with(" spectrum") => {
            Err(io::Error::other(format!("the file is {kind}; provide an N42 record")))
        }
        Some(kind) if kind.ends_with(" archive") => Err(io::Error::other(format!("the file is {kind}; unpack it"))),
        _ => Ok((name.ends_with(".xml") || name.ends_with(".json")).then_some(FileRole::PossibleScannerRecord)),
    }
}
