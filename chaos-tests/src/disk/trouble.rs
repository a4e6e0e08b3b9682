//! Disk faults other than power loss: no space, failing syncs and slow syncs.

use std::time::Duration;

use rustix::io::{Errno, Result};

/// A fault injected into a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Trouble {
    /// The disk is healthy.
    #[default]
    None,
    /// Allocating a page or creating a directory entry fails with ENOSPC, as on a file system that overcommits
    /// preallocated space.
    Full,
    /// Every sync fails with EIO and makes nothing durable.
    SyncFails,
    /// Every sync is delayed by this duration.
    SyncSlow(Duration),
}

/// Counts of the operations affected by faults since the disk was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Met {
    /// Writes and creations that failed with ENOSPC.
    pub no_room: u64,
    /// Syncs that failed.
    pub failed_syncs: u64,
    /// Syncs that were delayed.
    pub slow_syncs: u64,
}

#[derive(Debug, Default)]
pub(super) struct Troubles {
    pub(super) now: Trouble,
    pub(super) met: Met,
}

impl Troubles {
    /// Fails with ENOSPC if the disk is full.
    pub(super) fn takes_room(&mut self) -> Result<()> {
        if self.now == Trouble::Full {
            self.met.no_room += 1;
            return Err(Errno::NOSPC);
        }
        Ok(())
    }

    /// Returns the delay to add to a sync, or EIO if syncs are failing.
    pub(super) fn syncs(&mut self) -> Result<Duration> {
        match self.now {
            Trouble::SyncFails => {
                self.met.failed_syncs += 1;
                Err(Errno::IO)
            }
            Trouble::SyncSlow(by) => {
                self.met.slow_syncs += 1;
                Ok(by)
            }
            Trouble::None | Trouble::Full => Ok(Duration::ZERO),
        }
    }
}
