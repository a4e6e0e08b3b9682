//! The files below a directory, by what they contain.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use portcullis_detectors::file_type;

use super::FolderError;
use crate::recorded::Unreadable;

/// The most files of a folder.
pub const FILES_MAX: usize = 500_000;
/// Bytes that tell the type of a file whose extension does not.
const HEAD: u64 = 16 << 10;

/// What a file is used as.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Content {
    Scan,
    Record,
    Declaration,
    Labels,
}

/// The files of a folder that are of use. Hidden ones are left out.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Paths from the folder, sorted.
    files: Vec<(String, Content)>,
    pub(super) unreadable: Vec<Unreadable>,
}

impl Listing {
    pub(super) fn of(root: &Path) -> Result<Self, FolderError> {
        let mut listing = Self::default();
        let (mut waiting, mut visited, mut seen) = (vec![(root.to_owned(), String::new())], BTreeSet::new(), 0);
        while let Some((directory, prefix)) = waiting.pop() {
            // Links may lead back up.
            if !visited.insert(fs::canonicalize(&directory).unwrap_or_else(|_| directory.clone())) {
                continue;
            }
            let entries = fs::read_dir(&directory).and_then(|entries| entries.take(FILES_MAX + 1).collect());
            let entries: Vec<fs::DirEntry> = match entries {
                Ok(entries) => entries,
                Err(why) if prefix.is_empty() => return Err(FolderError::Io { path: directory, why }),
                Err(why) => {
                    listing.refuse(prefix, why.to_string());
                    continue;
                }
            };
            seen += entries.len();
            if seen > FILES_MAX {
                return Err(FolderError::TooMany);
            }
            for entry in entries {
                let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
                match name {
                    name if name.starts_with('.') || name == "__MACOSX" => {}
                    name if path.is_dir() => waiting.push((path, format!("{prefix}{name}/"))),
                    name => listing.add(&path, format!("{prefix}{name}")),
                }
            }
        }
        listing.files.sort();
        listing.unreadable.sort_by(|a, b| a.file.cmp(&b.file));
        Ok(listing)
    }

    pub(super) fn with(&self, wanted: Content) -> impl Iterator<Item = &str> {
        let files = self.files.iter().filter(move |(_, content)| *content == wanted);
        files.map(|(file, _)| file.as_str())
    }

    pub(super) fn labels(&self) -> Result<Option<&str>, FolderError> {
        let mut all = self.with(Content::Labels);
        match (all.next(), all.next()) {
            (Some(one), Some(other)) => Err(FolderError::TwoLabels(one.to_owned(), other.to_owned())),
            (one, _) => Ok(one),
        }
    }

    fn add(&mut self, path: &Path, file: String) {
        match content(path, &file.to_lowercase()) {
            Ok(Some(content)) => self.files.push((file, content)),
            Ok(None) => {}
            Err(error) => self.refuse(file, error.to_string()),
        }
    }

    fn refuse(&mut self, file: String, error: String) {
        self.unreadable.push(Unreadable { file, error });
    }
}

/// None for a file that has nothing to do with screening. `name` is its path from the folder, in lower case.
fn content(path: &Path, name: &str) -> io::Result<Option<Content>> {
    // Opening a pipe would wait for ever.
    if !fs::metadata(path)?.is_file() {
        return Ok(None);
    }
    let extension = name.trim_end_matches(".gz").rsplit_once('.');
    match (name, extension.map(|(_, extension)| extension)) {
        ("labels.csv" | "labels.xlsx", _) => return Ok(Some(Content::Labels)),
        (_, Some("jpg" | "jpeg" | "png" | "pgm" | "tif" | "tiff")) => return Ok(Some(Content::Scan)),
        (_, Some("n42")) => return Ok(Some(Content::Record)),
        _ if name.rsplit('/').next().is_some_and(|name| name.starts_with("labels.")) => {
            let why = "labels are read only from labels.csv or labels.xlsx at the top of the directory";
            return Err(io::Error::other(why));
        }
        _ => {}
    }
    let mut head = Vec::new();
    File::open(path)?.take(HEAD).read_to_end(&mut head)?;
    let is_image = |kind: &str| kind.ends_with(" image") || kind.ends_with(" scan") || kind.starts_with("a DICO");
    match file_type::name_of(&head) {
        Some(file_type::N42_RECORD) => Ok(Some(Content::Record)),
        Some(file_type::WCO_DECLARATION) => Ok(Some(Content::Declaration)),
        Some("a TIFF image" | "a PNG image" | "a JPEG image" | "a PGM image") => Ok(Some(Content::Scan)),
        Some(kind) if is_image(kind) => Err(io::Error::other(format!(
            "the file is {kind}; provide a TIFF, PNG, JPEG or PGM image"
        ))),
        Some(kind) if kind.ends_with(" spectrum") => {
            Err(io::Error::other(format!("the file is {kind}; provide an N42 record")))
        }
        Some(kind) if kind.ends_with(" archive") => Err(io::Error::other(format!("the file is {kind}; unpack it"))),
        _ => Ok(None),
    }
}
