//! The high-water mark of a device's readings, by which replayed readings are detected.

use crate::base::codec::canonical;

/// How far the readings of a device have been used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeviceMark {
    /// The device's boot number.
    pub boot: u64,
    /// The last sequence number under it.
    pub sequence: u64,
}

canonical!(struct DeviceMark { boot, sequence });
