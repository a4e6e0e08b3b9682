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

use crate::cli::analysts::learning::MODELS_DIR;
use crate::cli::files;
use crate::failure::{Exit, Failure};

pub(super) const POLICY_FILE: &str = "policy.toml";
pub(super) const HTML_REPORT_FILE: &str = "report.html";
pub(super) const JSON_REPORT_FILE: &str = "report.json";
/// The order in which the outputs are moved into place.
const PUBLISH_ORDER: [&str; 4] = [MODELS_DIR, HTML_REPORT_FILE, JSON_REPORT_FILE, POLICY_FILE];
/// Name prefix of the staging directory.
const STAGING_PREFIX: &str = ".commission-";

/// An output directory that has been checked to be writable.
pub(super) struct OutputDir {
    directory: PathBuf,
    /// `directory` if it exists, otherwise its nearest existing ancestor.
    existing_ancestor: PathBuf,
    replace: bool,
}

impl OutputDir {
    /// Checks, before training starts, that the result can be written to `directory`. Leaves no files behind.
    pub(super) fn new_checked(directory: &Path, replace: bool) -> Result<Self, Failure> {
        let existing = directory
            .ancestors()
            .find(|ancestor| ancestor.exists())
            .unwrap_or(Path::new("."));
        let output_dir = Self {
            directory: directory.to_owned(),
            existing_ancestor: existing.to_owned(),
            replace,
        };
        output_dir.scratch_file()?;
        if directory.exists() {
            let entries = fs::read_dir(directory).map_err(|error| output_dir.write_failure(&error))?;
            let mut names = entries
                .flatten()
                .map(|entry| entry.file_name().to_string_lossy().into_owned());
            let has_previous_result =
                directory.join(JSON_REPORT_FILE).is_file() && directory.join(HTML_REPORT_FILE).is_file();
            match (names.any(|name| !name.starts_with(STAGING_PREFIX)), has_previous_result) {
                (false, _) => {}
                (true, true) if replace => {}
                (true, true) => {
                    let failure = files::failure(directory, "the directory has an earlier result");
                    return Err(failure.with_hint("choose a new directory, or add --replace"));
                }
                (true, false) => {
                    return Err(files::failure(directory, "the directory has other files")
                        .with_hint("choose a new or empty one"));
                }
            }
        }
        Ok(output_dir)
    }

    /// Creates an anonymous temporary file on the same disk. It is deleted when closed, even if the process is killed.
    pub(super) fn scratch_file(&self) -> Result<File, Failure> {
        tempfile::tempfile_in(&self.existing_ancestor).map_err(|error| self.write_failure(&error))
    }

    pub(super) fn write(
        &self,
        policy: &Policy,
        find_model: &dyn Fn(&Digest) -> Option<LearnedModel>,
        report: &Value,
        page: &str,
    ) -> Result<(), Failure> {
        let text = policy_to_toml(policy).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
        let mut contents = vec![
            (PathBuf::from(POLICY_FILE), text.into_bytes()),
            (PathBuf::from(JSON_REPORT_FILE), format!("{report:#}\n").into_bytes()),
            (PathBuf::from(HTML_REPORT_FILE), page.as_bytes().to_vec()),
        ];
        let manifest_models = policy
            .manifest_models
            .iter()
            .map(|entry| (entry.family.name(), entry.model));
        for (name, digest) in manifest_models.chain(policy.image_model.map(|digest| ("images", digest))) {
            let file = Path::new(MODELS_DIR).join(format!("{name}.model"));
            let Some(bytes) = find_model(&digest).map(|model| model.bytes()) else {
                continue;
            };
            if bytes.len() > MODEL_BYTES_MAX {
                let reason = format!(
                    "it would have {} bytes, but a cluster accepts at most {MODEL_BYTES_MAX}",
                    bytes.len()
                );
                return Err(files::failure(&self.directory.join(file), reason).with_hint("commission with fewer scans"));
            }
            contents.push((file, bytes));
        }
        // Check again, because another run may have written to the directory in the meantime.
        let output_dir = Self::new_checked(&self.directory, self.replace)?;
        output_dir
            .publish(&contents)
            .map_err(|error| self.write_failure(&error))
    }

    fn publish(&self, contents: &[(PathBuf, Vec<u8>)]) -> io::Result<()> {
        let staging = tempfile::Builder::new()
            .prefix(STAGING_PREFIX)
            .tempdir_in(&self.existing_ancestor)?;
        // Use a subdirectory, because the temporary directory itself is readable only by its owner.
        let staged_dir = staging.path().join("new");
        fs::create_dir_all(staged_dir.join(MODELS_DIR))?;
        for (file, bytes) in contents {
            fs::write(staged_dir.join(file), bytes)?;
            File::open(staged_dir.join(file))?.sync_all()?;
        }
        if !self.directory.exists() {
            self.directory.parent().map(fs::create_dir_all).transpose()?;
            return fs::rename(staged_dir, &self.directory);
        }
        let previous_outputs = PUBLISH_ORDER
            .iter()
            .rev()
            .filter(|part| self.directory.join(part).exists());
        let mut renames =
            Vec::from_iter(previous_outputs.map(|part| (self.directory.join(part), staging.path().join(part))));
        renames.extend(PUBLISH_ORDER.map(|part| (staged_dir.join(part), self.directory.join(part))));
        for (completed_count, (from, to)) in renames.iter().enumerate() {
            if let Err(error) = fs::rename(from, to) {
                let rollback = renames[..completed_count]
                    .iter()
                    .rev()
                    .try_for_each(|(from, to)| fs::rename(to, from));
                if rollback.is_err() {
                    // The staging directory still holds part of the previous result.
                    _ = staging.keep();
                }
                return Err(error);
            }
        }
        Ok(())
    }

    fn write_failure(&self, error: &io::Error) -> Failure {
        files::failure(&self.directory, format!("cannot write the directory: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overwrites_only_a_previous_result_and_only_with_replace() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("a/b");
        let write = |replace, page| {
            OutputDir::new_checked(&directory, replace)?.write(&Policy::initial(), &|_| None, &Value::Null, page)
        };
        write(false, "first").unwrap();
        assert!(write(false, "second").unwrap_err().to_string().contains("--replace"));
        write(true, "third").unwrap();
        assert_eq!(fs::read_to_string(directory.join(HTML_REPORT_FILE)).unwrap(), "third");
        assert_eq!(fs::read_dir(&directory).unwrap().count(), PUBLISH_ORDER.len());
        assert!(
            OutputDir::new_checked(parent.path(), true)
                .err()
                .unwrap()
                .what
                .contains("other files")
        );
        assert!(OutputDir::new_checked(&directory.join(HTML_REPORT_FILE), true).is_err());
    }
}
