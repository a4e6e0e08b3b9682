//! Monitors free space in the data directory, and keeps the last of it for holds, notes and the console.
//!
//! As the disk fills, the node first warns, then refuses images, and finally gives up its reserve file.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_ledger::health_alarms::is_disk_nearly_full;
use portcullis_wire::status;
use rustix::fs::{FallocateFlags, fallocate};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::platform::{DiskSpace, Platform};
use crate::tasks::{Tasks, supervise};

/// Short, because the reserve must be released before a write fails.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const SIMULATED_POLL_INTERVAL: Duration = Duration::from_secs(10);
const UPLOAD_MIN_FREE_MAX_BYTES: u64 = 2_000_000_000;
/// Enough for a new segment of the Raft log and an office's snapshot.
const RESERVE_MAX_BYTES: u64 = 128 << 20;
/// No shorter than a gateway's timeout, so that it tries each node once instead of repeating a large upload.
const UPLOAD_RETRY_DELAY: Duration = Duration::from_secs(60);

impl DiskSpace {
    /// Returns the free space below which images are refused. It exceeds twice the reserve, so that they cannot use a
    /// released reserve.
    fn upload_min_free_bytes(self) -> u64 {
        (self.total / 20).min(UPLOAD_MIN_FREE_MAX_BYTES)
    }

    fn reserve_bytes(self) -> u64 {
        (self.total / 50).min(RESERVE_MAX_BYTES)
    }

    pub(crate) fn has_room_for_images(self) -> bool {
        self.free >= self.upload_min_free_bytes()
    }

    /// Refuses an upload of images with the error reason `reason` if the disk is almost full.
    pub(crate) fn check_upload(self, reason: &str) -> Result<(), Status> {
        if self.has_room_for_images() {
            return Ok(());
        }
        let detail = format!(
            "the node's disk is almost full, so it accepts no scans or photos; have an operator free at least {} MB \
             or enlarge the disk",
            (self.upload_min_free_bytes() - self.free).div_ceil(1_000_000)
        );
        Err(status::not_applied(reason, &detail, UPLOAD_RETRY_DELAY))
    }
}

/// Disk space that the node holds back in case other programs fill the disk. The file has no name, so it is in no copy
/// of the data directory, and a node that exits leaves the space free for its restart.
#[derive(Default)]
struct Reserve {
    file: Option<File>,
    /// Prevents further attempts on a file system that cannot preallocate.
    has_failed: bool,
}

impl Reserve {
    /// Releases the reserve if the disk is full, and allocates it if that leaves room for images.
    fn update(&mut self, folder: &Path, space: DiskSpace) {
        let bytes = space.reserve_bytes();
        if space.free < bytes {
            self.has_failed = false;
            if self.file.take().is_some() {
                tracing::warn!(
                    folder = %folder.display(), released_mb = bytes / 1_000_000,
                    "the disk is full, so this node released its reserve, and stops when that is used up: free space \
                     now (never by removing files from the data directory)"
                );
            }
        } else if self.file.is_none()
            && !self.has_failed
            && bytes > 0
            && space.free >= space.upload_min_free_bytes() + bytes
        {
            match allocate(folder, bytes) {
                Ok(file) => self.file = Some(file),
                Err(error) => {
                    tracing::info!(%error, folder = %folder.display(), "this node runs without a reserve of disk space");
                    self.has_failed = true;
                }
            }
        }
    }
}

fn allocate(folder: &Path, bytes: u64) -> io::Result<File> {
    let file = tempfile::tempfile_in(folder)?;
    fallocate(&file, FallocateFlags::empty(), 0, bytes)?;
    Ok(file)
}

/// Starts the monitor and returns a channel with the latest measurement.
pub(super) fn watch(folder: PathBuf, platform: &Platform, stop: CancellationToken) -> watch::Receiver<DiskSpace> {
    let measure = Arc::clone(&platform.space);
    let is_real = platform.disk.is_real();
    let interval = if is_real {
        POLL_INTERVAL
    } else {
        SIMULATED_POLL_INTERVAL
    };
    let (sender, receiver) = watch::channel(measure(&folder));
    supervise!(
        Tasks::current(),
        "disk-space",
        stop,
        [measure, folder, sender],
        async move {
            let (mut warned, mut reserve) = (false, Reserve::default());
            loop {
                let DiskSpace { free, total } = *sender.borrow();
                if is_real {
                    block_in_place(|| reserve.update(&folder, DiskSpace { free, total }));
                }
                let is_nearly_full = is_disk_nearly_full(free, total);
                if is_nearly_full && !warned {
                    tracing::warn!(
                        folder = %folder.display(), free_mb = free / 1_000_000,
                        "the disk is almost full, and this node stops when it is full: free space (never by removing \
                         files from the data directory) or enlarge the disk"
                    );
                }
                warned = is_nearly_full;
                if tokio::time::timeout(interval, stop.cancelled()).await.is_ok() {
                    return;
                }
                sender.send_replace(block_in_place(|| measure(&folder)));
            }
        }
    );
    receiver
}

#[cfg(test)]
mod tests {
    use portcullis_wire::status::WriteFailure;

    use super::*;

    const MB: u64 = 1_000_000;

    #[test]
    fn images_are_refused_below_five_percent_and_two_gigabytes() {
        for (total, min_free) in [(1_000 * MB, 50 * MB), (1_000_000 * MB, 2_000 * MB)] {
            let check = |free| DiskSpace { free, total }.check_upload("DISK_FULL");
            assert!(check(min_free).is_ok());
            let refusal = check(min_free - 3 * MB).unwrap_err();
            assert!(refusal.message().contains("free at least 3 MB"), "{refusal}");
            let failure = WriteFailure::from_status(&refusal);
            assert!(matches!(&failure, WriteFailure::Refused { reason, .. } if reason == "DISK_FULL"));
            assert_eq!(failure.retry_delay(), Some(UPLOAD_RETRY_DELAY));
        }
        assert!(DiskSpace::default().check_upload("DISK_FULL").is_ok(), "unknown size");
    }

    #[test]
    fn the_reserve_is_released_on_a_full_disk_and_returns_with_room_for_images() {
        let (folder, mut reserve) = (tempfile::tempdir().unwrap(), Reserve::default());
        for (free_mb, reserved_mb) in [(6, 0), (7, 2), (2, 2), (1, 0), (3, 0), (50, 2)] {
            let (free, total) = (free_mb * MB, 100 * MB);
            reserve.update(folder.path(), DiskSpace { free, total });
            let reserved = reserve.file.as_ref().map_or(0, |file| file.metadata().unwrap().len());
            assert_eq!(reserved, reserved_mb * MB, "{free_mb} MB free");
        }
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
    }
}
