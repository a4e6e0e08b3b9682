//! Detects a backup destination whose file system is unmounted or hangs.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use portcullis_domain::id::{ClusterId, Digest};

use super::store_url;
use crate::failure::{Exit, Failure};
use crate::output::print_stderr;

/// An operator creates this file to accept a new, empty destination. Unlike a command-line flag, the file also applies
/// to backups run by the systemd timer or the worker. The next backup deletes it.
pub(crate) const NEW_STORE_MARKER: &str = "portcullis-new-store";
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);

/// The directory that receives backups. It is either an incremental backup store (a `file://` URL), or the parent
/// directory of a full backup.
pub(super) struct Mount {
    directory: PathBuf,
    is_store: bool,
}

/// Probes a file system from a background thread. Dropping the watchdog stops the probes.
pub(super) struct Watchdog {
    _stop: mpsc::Sender<()>,
}

impl Watchdog {
    fn start(probe: impl Fn() + Send + 'static, timeout: Duration, on_hang: impl FnOnce() + Send + 'static) -> Self {
        let ((stop, stopped), (heartbeat_tx, heartbeat_rx)) = (mpsc::channel::<()>(), mpsc::channel::<()>());
        std::thread::spawn(move || {
            loop {
                probe();
                if heartbeat_tx.send(()).is_err()
                    || stopped.recv_timeout(PROBE_INTERVAL) != Err(RecvTimeoutError::Timeout)
                {
                    return;
                }
            }
        });
        std::thread::spawn(move || {
            loop {
                match heartbeat_rx.recv_timeout(timeout) {
                    Ok(()) => {}
                    Err(RecvTimeoutError::Timeout) => return on_hang(),
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        });
        Self { _stop: stop }
    }
}

impl Mount {
    /// Returns `None` for an object store. Does not access the file system.
    pub(super) fn for_destination(destination: &Path) -> Option<Self> {
        let url = store_url(destination);
        let directory = match url {
            Some(url) => url::Url::parse(url)
                .ok()
                .filter(|url| url.scheme() == "file")?
                .to_file_path()
                .ok()?,
            None => std::path::absolute(destination).ok()?.parent()?.to_owned(),
        };
        Some(Self {
            directory: directory.components().collect(),
            is_store: url.is_some(),
        })
    }

    /// Starts a watchdog. If the file system hangs, the watchdog calls `on_hang` with the cause and exits the process,
    /// because a blocked system call cannot be cancelled.
    pub(super) fn start_watchdog(&self, on_hang: impl FnOnce(&str) + Send + 'static) -> Watchdog {
        let directory = self.directory.clone();
        let cause = format!(
            "{} has not responded for {} s; check its mount and its file server",
            directory.display(),
            PROBE_TIMEOUT.as_secs()
        );
        let probe = move || {
            // Network file system clients cache directory listings but not the free space, so `statvfs` has to reach
            // the server.
            let _ = rustix::fs::statvfs(directory.as_path());
            let _ = fs::read_dir(&directory).map(|mut entries| entries.next());
        };
        Watchdog::start(probe, PROBE_TIMEOUT, move || {
            on_hang(&cause);
            print_stderr(format!("error: {cause}"));
            std::process::exit(1);
        })
    }

    /// Returns the path of the file that records the mount point of the last backup.
    fn mount_record_path(&self, data_dir: &Path) -> PathBuf {
        let name = Digest::of(self.directory.as_os_str().as_bytes()).to_string();
        let kind = if self.is_store { "store" } else { "parent" };
        data_dir.join(format!("meta/backup-{kind}-{}", &name[..16]))
    }

    /// Returns the directory's highest ancestor on the same device. This path is used to identify the file system. The
    /// device number cannot be used, because it changes with each mount.
    fn mount_point(&self) -> Option<PathBuf> {
        let canonical = self.directory.ancestors().find_map(|path| path.canonicalize().ok())?;
        let device = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
        let own_device = device(&canonical);
        canonical
            .ancestors()
            .take_while(|path| device(path) == own_device)
            .last()
            .map(Path::to_owned)
    }

    pub(super) fn shares_device_with(&self, data_dir: &Path) -> bool {
        let device = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
        device(&self.directory) == device(data_dir)
    }

    /// Fails if the directory previously held a backup but is now empty or unmounted. Earlier releases recorded no
    /// mount point, so the caller passes `was_used` if it knows of a previous backup to this directory.
    pub(super) fn ensure_mounted(&self, data_dir: &Path, was_used: bool) -> Result<(), Failure> {
        let previous_mount = fs::read_to_string(self.mount_record_path(data_dir))
            .ok()
            .map(PathBuf::from);
        let marker = self.directory.join(NEW_STORE_MARKER);
        if (previous_mount.is_none() && !was_used) || marker.exists() {
            return Ok(());
        }
        let is_cluster_dir = |entry: fs::DirEntry| entry.file_name().to_string_lossy().parse::<ClusterId>().is_ok();
        let is_empty =
            self.is_store && fs::read_dir(&self.directory).is_ok_and(|entries| !entries.flatten().any(is_cluster_dir));
        let problem = match previous_mount.zip(self.mount_point()) {
            Some((previous_mount, current_mount))
                if previous_mount != current_mount && previous_mount.starts_with(&current_mount) =>
            {
                format!("{} is no longer mounted", previous_mount.display())
            }
            _ if is_empty => format!("{} had backups and now has none", self.directory.display()),
            _ => return Ok(()),
        };
        Err(
            Failure::new(Exit::Error, format!("{problem}; mount its disk")).with_hint(format!(
                "or, to start a new store there, create the file {}",
                marker.display()
            )),
        )
    }

    /// Returns whether the directory is mounted, and holds backups or is marked as a new store.
    pub(super) fn shows_store(&self, data_dir: &Path) -> bool {
        fs::read_dir(&self.directory).is_ok() && self.ensure_mounted(data_dir, true).is_ok()
    }

    /// Records the current mount point after a backup, and removes the new-store marker.
    pub(super) fn record_backup(&self, data_dir: &Path) -> std::io::Result<()> {
        fs::write(
            self.mount_record_path(data_dir),
            self.mount_point().unwrap_or_default().as_os_str().as_bytes(),
        )?;
        let marker = self.directory.join(NEW_STORE_MARKER);
        if marker.exists() {
            fs::remove_file(marker)
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blocked_probe_is_reported() {
        let ((_unblock, blocked), (report, reported)) = (mpsc::channel::<()>(), mpsc::channel());
        let probe = move || blocked.recv().unwrap_or_default();
        let _watchdog = Watchdog::start(probe, Duration::from_millis(1), move || report.send(()).unwrap());
        assert_eq!(reported.recv_timeout(PROBE_TIMEOUT), Ok(()));
    }

    #[test]
    fn unmounted_destination_is_rejected_until_marked_as_new() {
        let work = tempfile::tempdir().unwrap();
        let root = work.path().canonicalize().unwrap();
        fs::create_dir(root.join("meta")).unwrap();
        let mount = Mount::for_destination(&root.join("monday")).unwrap();
        assert!(mount.ensure_mounted(&root, false).is_ok());
        fs::write(mount.mount_record_path(&root), root.as_os_str().as_bytes()).unwrap();
        assert!(
            mount
                .ensure_mounted(&root, false)
                .unwrap_err()
                .what
                .contains("no longer mounted")
        );
        fs::write(root.join(NEW_STORE_MARKER), "").unwrap();
        assert!(mount.ensure_mounted(&root, false).is_ok());
        mount.record_backup(&root).unwrap();
        assert!(!root.join(NEW_STORE_MARKER).exists() && mount.ensure_mounted(&root, false).is_ok());
    }
}
