//! The key that identifies a drift chart in verdicts, alarms and commands.
//!
//! A drift chart is a statistical control chart that detects when a quantity departs from its distribution in the
//! policy's training data.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, InvalidId};
use crate::screening::policy::Share;
use crate::sensing::evidence::CustomName;

/// The quantity that a drift chart monitors.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChartKey {
    /// The evidence weights of one device.
    Device(DeviceId),
    /// The evidence weights of declarations, port-wide.
    Declarations,
    /// The fraction of containers with a given outcome, port-wide.
    Share(Share),
    /// The evidence weights of an external X-ray image algorithm, port-wide. Identified by its sensor kind.
    Algorithm(CustomName),
}

canonical!(enum ChartKey { 1 => Device(device), 2 => Declarations, 3 => Share(share), 4 => Algorithm(name) });

const DEVICE_PREFIX: &str = "device:";
const DECLARATIONS: &str = "declarations";
const SHARE_PREFIX: &str = "share:";
const ALGORITHM_PREFIX: &str = "algorithm:";

impl fmt::Display for ChartKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Device(device) => write!(f, "{DEVICE_PREFIX}{device}"),
            Self::Declarations => f.write_str(DECLARATIONS),
            Self::Share(share) => write!(f, "{SHARE_PREFIX}{share}"),
            Self::Algorithm(name) => write!(f, "{ALGORITHM_PREFIX}{name}"),
        }
    }
}

impl FromStr for ChartKey {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        if text == DECLARATIONS {
            return Ok(Self::Declarations);
        }
        if let Some(device) = text.strip_prefix(DEVICE_PREFIX) {
            return DeviceId::new(device).map(Self::Device);
        }
        if let Some(name) = text.strip_prefix(ALGORITHM_PREFIX) {
            return name.parse().map(Self::Algorithm);
        }
        match text.strip_prefix(SHARE_PREFIX) {
            Some(share) => share.parse().map(Self::Share),
            None => Err(InvalidId::new(
                "chart",
                text,
                "expected device:<id>, algorithm:<kind>, declarations, share:held, share:examined, share:unseen or share:hiding",
            )),
        }
    }
}
