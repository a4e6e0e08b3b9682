//! Supports inboxes on shared folders: checks the mount, skips temporary and locked files, and writes text receipts.

use std::fs::{self, File, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;

use super::partners::Partner;
use crate::lease::Lease;
use crate::state::{create_private_dir, io_context, read_if_present, replace_file};

/// The inbox subdirectory that holds receipts for a partner without an outbox.
const RECEIPTS_DIR: &str = "answers";
/// A file in the partner's state directory that records the last inbox path and whether it was a mount point.
const LAST_INBOX_FILE: &str = "inbox.txt";
/// An empty file by which other members tell an idle inbox from an empty mount point.
const INBOX_MARKER: &str = ".portcullis-inbox";
/// Suffixes of transfers in progress, and of editors' lock and backup files.
const TEMPORARY_SUFFIXES: [&str; 9] = [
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
        || TEMPORARY_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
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

pub(super) fn has_entries(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some())
}

/// Creates the inbox on first use, unless another member may have used it. Later calls fail if the inbox is missing or
/// appears to be an empty mount point.
pub(super) fn prepare_inbox(partner: &Partner, inbox: &Path, partner_dir: &Path, lease: &Lease) -> Result<(), Failure> {
    let record_path = partner_dir.join(LAST_INBOX_FILE);
    let previous = read_if_present(&record_path)?.unwrap_or_default();
    let [as_directory, as_mount] =
        ["directory", "mount"].map(|kind| format!("{kind} {}", inbox.display()).into_bytes());
    let device = |path: &Path| fs::metadata(path).map(|stat| stat.dev()).ok();
    let is_mount = device(inbox) != device(&inbox.join(".."));
    let is_known = previous == as_directory || previous == as_mount;
    if is_known || lease.has_other_members() {
        let mut entries = io_context(inbox, "list the directory; mount or create it", fs::read_dir(inbox))?;
        if entries.next().is_none() && (!is_known || partner.text_receipts || (previous == as_mount && !is_mount)) {
            return Err(files::failure(inbox, "the folder seems to be an empty mount point")
                .with_hint("mount it; if it is the right folder, put a document into it"));
        }
    } else {
        io_context(inbox, "create the directory", fs::create_dir_all(inbox))?;
    }
    let receipts = inbox.join(RECEIPTS_DIR);
    if partner.text_receipts && receipts_directory(partner).is_none() {
        io_context(&receipts, "create the directory", fs::create_dir(&receipts))?;
        // The inbox's permissions control access to the receipts. Ignore errors, since a share may not support modes.
        let _ = fs::set_permissions(&receipts, Permissions::from_mode(0o755));
    }
    if lease.is_enabled() && !partner.text_receipts && !inbox.join(INBOX_MARKER).exists() {
        // Without the marker, another member merely waits for the next document before it accepts the inbox.
        let _ = File::create_new(inbox.join(INBOX_MARKER));
    }
    let current = if is_mount { as_mount } else { as_directory };
    if current != previous {
        create_private_dir(partner_dir)?;
        replace_file(&record_path, &current)?;
    }
    Ok(())
}

/// Returns the directory for text receipts. Returns `None` if the partner has an outbox instead, or if the directory is
/// missing or a symlink.
pub(super) fn receipts_directory(partner: &Partner) -> Option<PathBuf> {
    let directory = partner
        .inbox
        .as_ref()
        .filter(|_| partner.text_receipts)?
        .join(RECEIPTS_DIR);
    fs::symlink_metadata(&directory).ok()?.is_dir().then_some(directory)
}

/// Writes a file to the receipts directory. Does nothing if the partner has an outbox.
pub(super) fn write_receipt(partner: &Partner, name: &str, content: &[u8]) -> Result<(), Failure> {
    let Some(inbox) = partner.inbox.as_ref().filter(|_| partner.text_receipts) else {
        return Ok(());
    };
    let directory =
        receipts_directory(partner).ok_or_else(|| files::failure(inbox, "the directory for answers is missing"))?;
    let (staged, path) = (directory.join(".next"), directory.join(name));
    // Create a new file and rename it, to avoid following a symlink planted in the shared folder.
    let _ = fs::remove_file(&staged);
    let written = File::create_new(&staged).and_then(|mut file| {
        let _ = file.set_permissions(Permissions::from_mode(0o644));
        file.write_all(content).and_then(|()| file.sync_all())
    });
    io_context(
        &path,
        "write the answer",
        written.and_then(|()| fs::rename(&staged, &path)),
    )
}

#[cfg(test)]
mod tests {
    use portcullis_proto::v1::LeasedService;

    use super::super::partners::{Settings, tests::PARTNERS_TOML};
    use super::*;

    #[test]
    fn a_member_that_takes_over_accepts_only_an_inbox_that_has_been_used() {
        let base = tempfile::tempdir().unwrap();
        let partner = Settings::parse(PARTNERS_TOML, base.path()).unwrap().partners.remove(0);
        let (inbox, lease) = (
            base.path().join("in"),
            Lease::granted(LeasedService::EdiGateway, 60_000),
        );
        let is_usable = |state: &str| prepare_inbox(&partner, &inbox, &base.path().join(state), &lease).is_ok();
        assert!(!is_usable("first") && !inbox.exists());
        fs::create_dir(&inbox).unwrap();
        assert!(!is_usable("first"));
        fs::write(inbox.join("a.edi"), "").unwrap();
        assert!(is_usable("first"));
        fs::remove_file(inbox.join("a.edi")).unwrap();
        assert!(is_usable("second"));
    }

    #[test]
    fn missing_or_emptied_inbox_fails_until_a_file_appears() {
        let base = tempfile::tempdir().unwrap();
        let text = "state_dir = 'state'\n[partners.office]\nterminal = 'T1'\ninbox = 'in'";
        let partner = Settings::parse(text, base.path()).unwrap().partners.remove(0);
        let inbox = base.path().join("in");
        let lease = Lease::new(LeasedService::EdiGateway, None);
        let is_usable = || prepare_inbox(&partner, &inbox, &base.path().join("state/office"), &lease).is_ok();
        assert!(is_usable() && write_receipt(&partner, "a.txt", b"accepted").is_ok());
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
