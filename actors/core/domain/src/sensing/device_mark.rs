//! The high-water mark of a device's readings, used to detect replays.

use crate::base::codec::canonical;

/// The position of the last reading consumed from a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeviceMark {
    /// The device's boot number.
    pub boot: u64,
    /// The last sequence number within that boot.
    pub sequence: u64,
}

canonical!(struct DeviceMark { boot, sequence });
