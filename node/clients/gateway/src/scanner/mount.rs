//! Detects when a folder's network share is unmounted, which would otherwise look like an ordinary readable directory.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use serde::{Deserialize, Serialize};

use super::skipped::is_skipped;
use crate::state::{io_context, read_if_present, replace_file};

/// A folder's mount state. Device numbers are omitted, because they change with each mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct MountState {
    /// The folder path as configured.
    folder: String,
    mount_point: String,
    /// The readable shares that are mounted inside the folder.
    inner_mounts: Vec<PathBuf>,
    inode: u64,
    has_files: bool,
}

impl MountState {
    fn inspect(folder: &Path, ignore: &[String], has_files: bool) -> io::Result<Self> {
        let (canonical, metadata) = (folder.canonicalize()?, folder.metadata()?);
        let on_device = canonical
            .ancestors()
            .take_while(|path| path.metadata().is_ok_and(|ancestor| ancestor.dev() == metadata.dev()));
        let table = fs::read("/proc/self/mounts").unwrap_or_default();
        let mut inner_mounts = mounts_inside(&String::from_utf8_lossy(&table), &canonical, ignore);
        inner_mounts.retain(|point| fs::read_dir(point).is_ok());
        Ok(Self {
            inner_mounts,
            folder: folder.display().to_string(),
            mount_point: on_device.last().unwrap_or(&canonical).display().to_string(),
            inode: metadata.ino(),
            has_files,
        })
    }

    /// Describes any sign of an unmount since `before`. A folder that was merely emptied keeps its inode and is not a
    /// fault.
    fn fault_since(&self, before: &Self) -> Option<String> {
        if self.mount_point != before.mount_point && Path::new(&before.mount_point).starts_with(&self.mount_point) {
            return Some(format!("{} is no longer mounted", before.mount_point));
        }
        if let Some(point) = before
            .inner_mounts
            .iter()
            .find(|point| !self.inner_mounts.contains(point))
        {
            return Some(format!("{} is no longer mounted", point.display()));
        }
        (before.has_files && !self.has_files && self.inode != before.inode)
            .then(|| "all its files have vanished".to_owned())
    }
}

/// Parses the mount points from a table in fstab(5) format.
fn parse_table(table: &str) -> impl Iterator<Item = PathBuf> {
    let rows = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    rows.filter_map(|row| Some(PathBuf::from(row.split_whitespace().nth(1)?.replace("\\040", " "))))
}

/// Returns the mount points under `folder`, excluding skipped names such as snapshots that are mounted on demand.
fn mounts_inside(table: &str, folder: &Path, ignore: &[String]) -> Vec<PathBuf> {
    let is_listed = |path: &Path| path.iter().all(|name| !is_skipped(&name.to_string_lossy(), ignore));
    parse_table(table)
        .filter(|point| point.as_path() != folder && point.strip_prefix(folder).is_ok_and(is_listed))
        .collect()
}

/// Returns the mount points at or above `folder`, excluding `/`.
fn mount_points(table: &str, folder: &Path) -> Vec<PathBuf> {
    parse_table(table)
        .filter(|point| point.parent().is_some() && folder.starts_with(point))
        .collect()
}

fn missing_mount(folder: &Path) -> Option<PathBuf> {
    let canonical = folder.canonicalize().ok()?;
    let read = |table: &str| Some(mount_points(&fs::read_to_string(table).ok()?, &canonical));
    let mounted = read("/proc/self/mounts")?;
    read("/etc/fstab")?.into_iter().find(|point| !mounted.contains(point))
}

/// Fails if the folder appears to have been unmounted since `state_file` was written. Otherwise updates that file.
///
/// `had_files` says whether the folder is known to have contained files. It is used only if there is no stored state,
/// because earlier releases did not write `state_file`.
pub(super) fn check(
    folder: &Path,
    ignore: &[String],
    state_file: &Path,
    has_files: bool,
    had_files: bool,
) -> Result<(), Failure> {
    let current = io_context(
        folder,
        "examine the directory",
        MountState::inspect(folder, ignore, has_files),
    )?;
    let stored = read_if_present(state_file)?.and_then(|bytes| serde_json::from_slice::<MountState>(&bytes).ok());
    match stored.filter(|before| before.folder == current.folder) {
        Some(before) if before == current => return Ok(()),
        Some(before) => {
            if let Some(reason) = current.fault_since(&before) {
                let hint = format!(
                    "mount the share; if the folder was replaced on purpose, delete {}",
                    state_file.display()
                );
                return Err(files::failure(folder, reason).with_hint(hint));
            }
        }
        None if has_files => {}
        None => {
            if let Some(point) = missing_mount(folder) {
                let reason = format!("{} is not mounted", point.display());
                return Err(files::failure(folder, reason).with_hint("mount it, or remove it from /etc/fstab"));
            }
            if had_files && Path::new(&current.mount_point) != folder {
                return Err(files::failure(folder, "all its files have vanished").with_hint(
                    "mount the share; if the folder was emptied on purpose, create a file README.md in it",
                ));
            }
        }
    }
    let bytes = serde_json::to_vec(&current).map_err(io::Error::other);
    replace_file(state_file, &io_context(state_file, "write the file", bytes)?)
}

/// Checks that the folder responds. Includes `statvfs`, which reaches the server even if the directory is cached.
pub(super) fn probe(folder: &Path) -> io::Result<()> {
    // Ignore the result: not every file system supports the call, and only its duration matters.
    let _ = rustix::fs::statvfs(folder);
    fs::read_dir(folder)?.next().transpose().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_unmount_with_or_without_files() {
        let mounted_at = |mount_point: &str, has_files| MountState {
            folder: "/srv/scans".to_owned(),
            mount_point: mount_point.to_owned(),
            inner_mounts: Vec::new(),
            inode: 2,
            has_files,
        };
        for has_files in [false, true] {
            let (local, share) = (mounted_at("/", has_files), mounted_at("/srv/scans", has_files));
            assert_eq!(local.fault_since(&share).unwrap(), "/srv/scans is no longer mounted");
            assert_eq!(share.fault_since(&local), None);
        }
    }

    #[test]
    fn detects_nested_unmount_but_ignores_snapshots() {
        let with_mounts = |table: &str| MountState {
            folder: "/scans".to_owned(),
            mount_point: "/".to_owned(),
            inner_mounts: mounts_inside(table, Path::new("/scans"), &[]),
            inode: 2,
            has_files: true,
        };
        let before = with_mounts("a /scans/north nfs\nb /scans/north/.zfs/1 nfs\nc /other nfs");
        assert_eq!(with_mounts("a /scans/north nfs").fault_since(&before), None);
        assert_eq!(
            with_mounts("").fault_since(&before).unwrap(),
            "/scans/north is no longer mounted"
        );
    }

    #[test]
    fn only_the_mounts_above_a_folder_are_required() {
        let table = "/dev/a / ext4\n#/dev/b /srv ext4\n//nas/x /srv/x\\040ray cifs\n//nas/y /srv/x cifs\n";
        assert_eq!(
            mount_points(table, Path::new("/srv/x ray/north")),
            [PathBuf::from("/srv/x ray")]
        );
    }
}
