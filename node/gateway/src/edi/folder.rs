//! Supports inboxes on shared folders: checks the mount, skips temporary and locked files, and writes text receipts.

use std::fs::{self, File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;

use super::partners::Partner;
use crate::state::{at, create_private, read_if_present, replace};

/// The inbox subdirectory that holds receipts for a partner without an outbox.
const ANSWERS: &str = "answers";
/// A file in the partner's state directory that records the last inbox path and whether it was a mount point.
const KNOWN_INBOX: &str = "inbox.txt";
/// Suffixes of transfers in progress, and of editors' lock and backup files.
const TEMPORARY: [&str; 9] = [
    ".tmp",
    ".temp",
    ".part",
    ".partial",
    ".filepart",
    ".crdownload",
    ".lock",
    ".lck",
    "~",
];

pub(super) fn is_ignored(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.starts_with("~$")
        || matches!(name.as_str(), "thumbs.db" | "desktop.ini")
        || TEMPORARY.iter().any(|ending| name.ends_with(ending))
}

/// Returns whether Excel, LibreOffice or another program has a lock file for the document.
pub(super) fn is_locked(inbox: &Path, name: &str) -> bool {
    let locks = [
        format!("~${name}"),
        format!(".~lock.{name}#"),
        format!("{name}.lock"),
        format!("{name}.lck"),
    ];
    locks.iter().any(|lock| inbox.join(lock).exists())
}

/// Creates the inbox on first use. Later calls fail if the inbox is missing or appears to be an empty mount point.
pub(super) fn prepare(partner: &Partner, inbox: &Path, home: &Path) -> Result<(), Failure> {
    let record = home.join(KNOWN_INBOX);
    let known = read_if_present(&record)?.unwrap_or_default();
    let [plain, mounted] = ["directory", "mount"].map(|kind| format!("{kind} {}", inbox.display()).into_bytes());
    let device = |path: &Path| fs::metadata(path).map(|one| one.dev()).ok();
    let is_mount = device(inbox) != device(&inbox.join(".."));
    if known == plain || known == mounted {
        let mut entries = at(inbox, "list the directory; mount or create it", fs::read_dir(inbox))?;
        if entries.next().is_none() && (partner.text_answers || (known == mounted && !is_mount)) {
            return Err(files::failure(inbox, "the folder seems to be an empty mount point")
                .next("mount it; if it is the right folder, put a document into it"));
        }
    } else {
        at(inbox, "create the directory", fs::create_dir_all(inbox))?;
    }
    let answers = inbox.join(ANSWERS);
    if partner.text_answers && answers_directory(partner).is_none() {
        at(&answers, "create the directory", fs::create_dir(&answers))?;
        // The inbox's permissions control access to the receipts. Ignore errors, since a share may not support modes.
        let _ = fs::set_permissions(&answers, Permissions::from_mode(0o755));
    }
    let current = if is_mount { mounted } else { plain };
    if current != known {
        create_private(home)?;
        replace(&record, &current)?;
    }
    Ok(())
}

/// Returns `None` if the partner has an outbox, or if the directory is missing or a symlink.
pub(super) fn answers_directory(partner: &Partner) -> Option<PathBuf> {
    let directory = partner.inbox.as_ref().filter(|_| partner.text_answers)?.join(ANSWERS);
    fs::symlink_metadata(&directory).ok()?.is_dir().then_some(directory)
}

/// Writes a file to the receipts directory. Does nothing if the partner has an outbox.
pub(super) fn answer(partner: &Partner, name: &str, content: &[u8]) -> Result<(), Failure> {
    let Some(inbox) = partner.inbox.as_ref().filter(|_| partner.text_answers) else {
        return Ok(());
    };
    let directory =
        answers_directory(partner).ok_or_else(|| files::failure(inbox, "the directory for answers is missing"))?;
    let (staged, path) = (directory.join(".next"), directory.join(name));
    // Create a new file and rename it, to avoid following a symlink planted in the shared folder.
    let _ = fs::remove_file(&staged);
    let written = File::create_new(&staged).and_then(|mut file| {
        let _ = file.set_permissions(Permissions::from_mode(0o644));
        file.write_all(content).and_then(|()| file.sync_all())
    });
    at(
        &path,
        "write the answer",
        written.and_then(|()| fs::rename(&staged, &path)),
    )
}

#[cfg(test)]
mod tests {
    use super::super::partners::Settings;
    use super::*;

    #[test]
    fn a_folder_that_vanishes_or_is_replaced_by_an_empty_one_is_reported_until_it_is_used_again() {
        let base = tempfile::tempdir().unwrap();
        let text = "state_dir = 'state'\n[partners.office]\nterminal = 'T1'\ninbox = 'in'";
        let partner = Settings::parse(text, base.path()).unwrap().partners.remove(0);
        let inbox = base.path().join("in");
        let is_usable = || prepare(&partner, &inbox, &base.path().join("state/office")).is_ok();
        assert!(is_usable() && answer(&partner, "a.txt", b"accepted").is_ok());
        assert!(is_usable() && inbox.join("answers/a.txt").exists());
        fs::remove_dir_all(&inbox).unwrap();
        assert!(!is_usable() && !inbox.exists());
        fs::create_dir(&inbox).unwrap();
        assert!(!is_usable());
        fs::write(inbox.join("~$list.xlsx"), "").unwrap();
        assert!(is_usable() && is_locked(&inbox, "list.xlsx"));
        assert!(is_ignored("~$list.xlsx") && !is_ignored("list.xlsx"));
    }
}
