//! Writes the commissioning output. Files are staged in a temporary directory and then moved, so a policy never appears
//! without its models and report.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use portcullis_config::policy_to_toml;
use portcullis_detectors::LearnedModel;
use portcullis_domain::id::Digest;
use portcullis_domain::model::MODEL_BYTES_MAX;
use portcullis_domain::policy::Policy;
use serde_json::Value;

use crate::cli::files;
use crate::cli::learning::MODELS;
use crate::failure::{Exit, Failure};

pub(super) const POLICY: &str = "policy.toml";
pub(super) const PAGE: &str = "report.html";
pub(super) const REPORT: &str = "report.json";
/// The order in which the outputs are moved into place.
const PARTS: [&str; 4] = [MODELS, PAGE, REPORT, POLICY];
/// Name prefix of the staging directory.
const DRAFT: &str = ".commission-";

/// An output directory that has been checked to be writable.
pub(super) struct Out {
    directory: PathBuf,
    /// `directory` if it exists, otherwise its nearest existing ancestor.
    existing: PathBuf,
    replace: bool,
}

impl Out {
    /// Checks, before training starts, that the result can be written to `directory`. Leaves no files behind.
    pub(super) fn check(directory: &Path, replace: bool) -> Result<Self, Failure> {
        let existing = directory
            .ancestors()
            .find(|above| above.exists())
            .unwrap_or(Path::new("."));
        let out = Self {
            directory: directory.to_owned(),
            existing: existing.to_owned(),
            replace,
        };
        out.scratch()?;
        if directory.exists() {
            let entries = fs::read_dir(directory).map_err(|error| out.unwritable(&error))?;
            let mut names = entries
                .flatten()
                .map(|entry| entry.file_name().to_string_lossy().into_owned());
            let is_result = directory.join(REPORT).is_file() && directory.join(PAGE).is_file();
            match (names.any(|name| !name.starts_with(DRAFT)), is_result) {
                (false, _) => {}
                (true, true) if replace => {}
                (true, true) => {
                    let failure = files::failure(directory, "the directory has an earlier result");
                    return Err(failure.next("choose a new directory, or add --replace"));
                }
                (true, false) => {
                    return Err(
                        files::failure(directory, "the directory has other files").next("choose a new or empty one")
                    );
                }
            }
        }
        Ok(out)
    }

    /// Creates an anonymous temporary file on the same disk. It is deleted when closed, even if the process is killed.
    pub(super) fn scratch(&self) -> Result<File, Failure> {
        tempfile::tempfile_in(&self.existing).map_err(|error| self.unwritable(&error))
    }

    pub(super) fn write(
        &self,
        policy: &Policy,
        find: &dyn Fn(&Digest) -> Option<LearnedModel>,
        report: &Value,
        page: &str,
    ) -> Result<(), Failure> {
        let text = policy_to_toml(policy).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
        let mut contents = vec![
            (PathBuf::from(POLICY), text.into_bytes()),
            (PathBuf::from(REPORT), format!("{report:#}\n").into_bytes()),
            (PathBuf::from(PAGE), page.as_bytes().to_vec()),
        ];
        let of_manifests = policy.manifest_models.iter().map(|one| (one.family.name(), one.model));
        for (name, digest) in of_manifests.chain(policy.image_model.map(|digest| ("images", digest))) {
            let file = Path::new(MODELS).join(format!("{name}.model"));
            let Some(bytes) = find(&digest).map(|model| model.bytes()) else {
                continue;
            };
            if bytes.len() > MODEL_BYTES_MAX {
                let why = format!(
                    "it would have {} bytes, but a cluster accepts at most {MODEL_BYTES_MAX}",
                    bytes.len()
                );
                return Err(files::failure(&self.directory.join(file), why).next("commission with fewer scans"));
            }
            contents.push((file, bytes));
        }
        // Check again, because another run may have written to the directory in the meantime.
        let out = Self::check(&self.directory, self.replace)?;
        out.publish(&contents).map_err(|error| self.unwritable(&error))
    }

    fn publish(&self, contents: &[(PathBuf, Vec<u8>)]) -> io::Result<()> {
        let draft = tempfile::Builder::new().prefix(DRAFT).tempdir_in(&self.existing)?;
        // Use a subdirectory, because the temporary directory itself is readable only by its owner.
        let new = draft.path().join("new");
        fs::create_dir_all(new.join(MODELS))?;
        for (file, bytes) in contents {
            fs::write(new.join(file), bytes)?;
            File::open(new.join(file))?.sync_all()?;
        }
        if !self.directory.exists() {
            self.directory.parent().map(fs::create_dir_all).transpose()?;
            return fs::rename(new, &self.directory);
        }
        let old = PARTS.iter().rev().filter(|part| self.directory.join(part).exists());
        let mut moves = Vec::from_iter(old.map(|part| (self.directory.join(part), draft.path().join(part))));
        moves.extend(PARTS.map(|part| (new.join(part), self.directory.join(part))));
        for (done, (from, to)) in moves.iter().enumerate() {
            if let Err(error) = fs::rename(from, to) {
                let undone = moves[..done]
                    .iter()
                    .rev()
                    .try_for_each(|(from, to)| fs::rename(to, from));
                if undone.is_err() {
                    // The staging directory still holds part of the previous result.
                    _ = draft.keep();
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn unwritable(&self, error: &io::Error) -> Failure {
        files::failure(&self.directory, format!("cannot write the directory: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_replaces_only_an_earlier_one_and_only_when_asked() {
        let above = tempfile::tempdir().unwrap();
        let directory = above.path().join("a/b");
        let write =
            |replace, page| Out::check(&directory, replace)?.write(&Policy::first(), &|_| None, &Value::Null, page);
        write(false, "first").unwrap();
        assert!(write(false, "second").unwrap_err().to_string().contains("--replace"));
        write(true, "third").unwrap();
        assert_eq!(fs::read_to_string(directory.join(PAGE)).unwrap(), "third");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), PARTS.len());
        assert!(
            Out::check(above.path(), true)
                .err()
                .unwrap()
                .what
                .contains("other files")
        );
        assert!(Out::check(&directory.join(PAGE), true).is_err());
    }
}
