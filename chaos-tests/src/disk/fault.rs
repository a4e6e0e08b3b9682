//! Disk faults other than power loss: no space, failing syncs and slow syncs.

use std::time::Duration;

use rustix::io::{Errno, Result};

/// A fault injected into a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DiskFault {
    /// The disk is healthy.
    #[default]
    None,
    /// Allocating a page or creating a directory entry fails with ENOSPC. This includes the first write to a
    /// preallocated page, as on a file system that does not really reserve preallocated space.
    Full,
    /// Every sync fails with EIO and makes nothing durable.
    SyncFails,
    /// Every sync is delayed by this duration.
    SyncSlow(Duration),
}

/// Counts of the operations affected by faults since the disk was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FaultCounts {
    /// Writes and creations that failed with ENOSPC.
    pub no_room: u64,
    /// Syncs that failed.
    pub failed_syncs: u64,
    /// Syncs that were delayed.
    pub slow_syncs: u64,
}

#[derive(Debug, Default)]
pub(super) struct FaultState {
    pub(super) active: DiskFault,
    pub(super) counts: FaultCounts,
}

impl FaultState {
    /// Fails with ENOSPC if the disk is full.
    pub(super) fn before_allocation(&mut self) -> Result<()> {
        if self.active == DiskFault::Full {
            self.counts.no_room += 1;
            return Err(Errno::NOSPC);
        }
        Ok(())
    }

    /// Returns the delay to add to a sync, or EIO if syncs are failing.
    pub(super) fn before_sync(&mut self) -> Result<Duration> {
        match self.active {
            DiskFault::SyncFails => {
                self.counts.failed_syncs += 1;
                Err(Errno::IO)
            }
            DiskFault::SyncSlow(delay) => {
                self.counts.slow_syncs += 1;
                Ok(delay)
            }
            DiskFault::None | DiskFault::Full => Ok(Duration::ZERO),
        }
    }
}
