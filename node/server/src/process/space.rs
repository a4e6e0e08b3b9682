//! Monitors free space in the data directory and warns before the disk fills up.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_domain::health_alarms::is_disk_nearly_full;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::platform::{DiskSpace, Platform};
use crate::tasks::{Tasks, supervise};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Starts the monitor and returns a channel with the latest measurement.
pub(super) fn watch(folder: PathBuf, platform: &Platform, stop: CancellationToken) -> watch::Receiver<DiskSpace> {
    let measure = Arc::clone(&platform.space);
    let (sender, receiver) = watch::channel(measure(&folder));
    supervise!(
        Tasks::current(),
        "disk-space",
        stop,
        [measure, folder, sender],
        async move {
            let mut warned = false;
            loop {
                let DiskSpace { free, total } = *sender.borrow();
                let is_nearly_full = is_disk_nearly_full(free, total);
                if is_nearly_full && !warned {
                    tracing::warn!(
                        folder = %folder.display(), free_mb = free / 1_000_000,
                        "the disk is almost full, and this node stops when it is full: free space (never by removing \
                         files from the data directory) or enlarge the disk"
                    );
                }
                warned = is_nearly_full;
                if tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_ok() {
                    return;
                }
                sender.send_replace(block_in_place(|| measure(&folder)));
            }
        }
    );
    receiver
}
