//! Handles CSV files that keep growing after they were submitted.
//!
//! CSV has no end marker, so a stalled transfer looks complete. A consumed file is therefore not deleted, but renamed
//! to a hidden name that records its length. If the transfer resumes, the file is moved back into the inbox.

use std::fs;
use std::path::Path;
use std::time::Duration;

use portcullis_command::failure::Failure;

use super::inbox::age;
use crate::state::io_context;

const PREFIX: &str = ".taken-";
/// How long hidden files are retained. Much longer than a stalled connection can last.
pub(super) const RETENTION: Duration = Duration::from_secs(86_400);

/// Hides a file of which `length` bytes have been read. If the file grows, it reappears in the inbox as `name`, which
/// must be unique.
pub(super) fn hide(path: &Path, length: u64, name: &str) -> Result<(), Failure> {
    let hidden = path.with_file_name(format!("{PREFIX}{length}-{name}"));
    io_context(path, "rename the file", fs::rename(path, hidden))
}

/// Restores hidden files that have grown, and deletes those that have not changed for `retention`.
pub(super) fn sweep(inbox: &Path, retention: Duration) -> Result<(), Failure> {
    for entry in io_context(inbox, "list the directory", fs::read_dir(inbox))?.flatten() {
        let (path, hidden) = (entry.path(), entry.file_name());
        let Some((length, name)) = hidden.to_str().and_then(parse_hidden_name) else {
            continue;
        };
        let Some(metadata) = entry.metadata().ok().filter(fs::Metadata::is_file) else {
            continue;
        };
        if metadata.len() != length {
            io_context(&path, "rename the file", fs::rename(&path, inbox.join(name)))?;
        } else if age(&metadata) >= retention {
            io_context(&path, "remove the file", fs::remove_file(&path))?;
        }
    }
    Ok(())
}

fn parse_hidden_name(hidden: &str) -> Option<(u64, &str)> {
    let (length, name) = hidden.strip_prefix(PREFIX)?.split_once('-')?;
    (!name.is_empty() && !name.starts_with('.')).then_some((length.parse().ok()?, name))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn restores_grown_file_and_deletes_expired_file() {
        let inbox = tempfile::tempdir().unwrap();
        let [first, second] = ["a.csv", "1-a.csv"].map(|name| inbox.path().join(name));
        let mut transfer = fs::File::create(&first).unwrap();
        transfer.write_all(b"one\n").unwrap();
        assert!(hide(&first, 4, "1-a.csv").is_ok() && sweep(inbox.path(), RETENTION).is_ok());
        assert!(!first.exists() && !second.exists());

        transfer.write_all(b"two\n").unwrap();
        assert!(sweep(inbox.path(), Duration::ZERO).is_ok());
        assert_eq!(fs::read_to_string(&second).unwrap(), "one\ntwo\n");

        assert!(hide(&second, 8, "2-a.csv").is_ok() && sweep(inbox.path(), Duration::ZERO).is_ok());
        assert!(fs::read_dir(inbox.path()).unwrap().next().is_none());
    }
}
