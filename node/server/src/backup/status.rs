//! The results of backups and test restores, kept in the data directory for the node's metrics and alarms.
//! Times are milliseconds since 1970.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::Context as _;
use portcullis_consensus::{Disk, StdDisk};

const LAST_SUCCESS_FILE: &str = "meta/backup";
const LAST_OFF_SITE_FILE: &str = "meta/backup-off-site";
const LAST_ON_DATA_DEVICE_FILE: &str = "meta/backup-on-data-device";
const LAST_ON_OTHER_DEVICE_FILE: &str = "meta/backup-on-other-device";
/// How long a backup on another device makes up for those beside the data. A daily one may be late.
const OTHER_DEVICE_TTL_MS: u64 = 30 * 3_600_000;
const TEST_PASSED_FILE: &str = "meta/restore-test";
/// Contains 1 if the latest test restore failed.
const TEST_FAILED_FILE: &str = "meta/restore-test-failed";
/// Contains the cause if the latest backup failed, and is otherwise absent. `portcullis-backup-failed.service` also
/// writes this file.
pub(super) const FAILURE_FILE: &str = "meta/backup-failure";
/// Contains the cause if the object store that received the latest backup may still hold erased data, and is otherwise
/// absent.
pub(super) const ERASURE_BLOCKED_FILE: &str = "meta/backup-erasure-blocked";
/// Exists once the node has written a backup to a store, even an incomplete one.
pub(super) const STORED_FILE: &str = "meta/backup-stored";

fn write(path: &Path, value: impl std::fmt::Display) -> anyhow::Result<()> {
    let written = StdDisk.publish(path, format!("{value}\n").as_bytes());
    // The node must be able to read the file even if root ran the backup.
    let written = written.and_then(|()| std::fs::set_permissions(path, Permissions::from_mode(0o644)));
    written.with_context(|| format!("writing {}", path.display()))
}

fn read(disk: &dyn Disk, path: &Path) -> Option<u64> {
    std::str::from_utf8(&disk.read(path).ok()?).ok()?.trim().parse().ok()
}

/// Records a successful backup.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_success(data_dir: &Path, at_ms: u64) -> anyhow::Result<()> {
    write(&data_dir.join(LAST_SUCCESS_FILE), at_ms)
}

/// Records that a backup was written to a store.
pub(super) fn note_stored(data_dir: &Path, at_ms: u64) -> anyhow::Result<()> {
    write(&data_dir.join(STORED_FILE), at_ms)
}

/// Records that a successful backup went to another site.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_off_site(data_dir: &Path, at_ms: u64) -> anyhow::Result<()> {
    write(&data_dir.join(LAST_OFF_SITE_FILE), at_ms)
}

/// Records whether a successful backup went to the device of the data directory.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_device(data_dir: &Path, at_ms: u64, is_on_data_device: bool) -> anyhow::Result<()> {
    match is_on_data_device {
        true => write(&data_dir.join(LAST_ON_DATA_DEVICE_FILE), at_ms),
        false => write(&data_dir.join(LAST_ON_OTHER_DEVICE_FILE), at_ms),
    }
}

/// Returns whether the loss of the data directory's device would take all recent backups with it.
pub(super) fn is_only_on_data_device(disk: &dyn Disk, data_dir: &Path) -> bool {
    let elsewhere_ms = read(disk, &data_dir.join(LAST_ON_OTHER_DEVICE_FILE));
    read(disk, &data_dir.join(LAST_ON_DATA_DEVICE_FILE))
        .is_some_and(|beside_ms| elsewhere_ms.is_none_or(|at_ms| beside_ms.saturating_sub(at_ms) > OTHER_DEVICE_TTL_MS))
}

fn write_or_remove(path: &Path, text: Option<&str>) -> anyhow::Result<()> {
    match text {
        Some(text) => write(path, text),
        None if path.exists() => StdDisk
            .remove(path)
            .with_context(|| format!("deleting {}", path.display())),
        None => Ok(()),
    }
}

/// Records why a backup failed, or clears the record if `cause` is `None`. The node raises or clears its alarm
/// accordingly.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_failure(data_dir: &Path, cause: Option<&str>) -> anyhow::Result<()> {
    write_or_remove(&data_dir.join(FAILURE_FILE), cause)
}

/// Records why a backup store may retain erased data, or clears the record if `cause` is `None`. The node raises or
/// clears its alarm accordingly.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_erasure_blocked(data_dir: &Path, cause: Option<&str>) -> anyhow::Result<()> {
    write_or_remove(&data_dir.join(ERASURE_BLOCKED_FILE), cause)
}

/// Records the result of a test restore.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn note_restore_test(data_dir: &Path, at_ms: u64, passed: bool) -> anyhow::Result<()> {
    if passed {
        write(&data_dir.join(TEST_PASSED_FILE), at_ms)?;
    }
    write(&data_dir.join(TEST_FAILED_FILE), u64::from(!passed))
}

/// The time of the last successful backup.
pub fn last_success_ms(disk: &dyn Disk, data_dir: &Path) -> Option<u64> {
    read(disk, &data_dir.join(LAST_SUCCESS_FILE))
}

/// The time of the last successful backup to another site.
pub fn last_off_site_ms(disk: &dyn Disk, data_dir: &Path) -> Option<u64> {
    read(disk, &data_dir.join(LAST_OFF_SITE_FILE))
}

/// The time of the last test restore that passed.
pub(crate) fn last_restore_test_ms(disk: &dyn Disk, data_dir: &Path) -> Option<u64> {
    read(disk, &data_dir.join(TEST_PASSED_FILE))
}

pub(crate) fn restore_test_failed(disk: &dyn Disk, data_dir: &Path) -> bool {
    read(disk, &data_dir.join(TEST_FAILED_FILE)) == Some(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_on_another_device_makes_up_for_a_day_of_backups_beside_the_data() {
        let data_dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(data_dir.path().join("meta")).unwrap();
        assert!(!is_only_on_data_device(&StdDisk, data_dir.path()));
        for (hour, is_beside, is_at_risk) in [(1, true, true), (2, false, false), (26, true, false), (33, true, true)] {
            note_device(data_dir.path(), hour * 3_600_000, is_beside).unwrap();
            assert_eq!(
                is_only_on_data_device(&StdDisk, data_dir.path()),
                is_at_risk,
                "hour {hour}"
            );
        }
    }
}
