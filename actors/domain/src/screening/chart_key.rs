//! The key of a drift chart. Verdicts, alarms and commands name a chart by it.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, InvalidId};
use crate::screening::policy::Share;
use crate::sensing::evidence::CustomName;

/// What a chart watches.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChartKey {
    /// What the evidence of one device weighs.
    Device(DeviceId),
    /// What the declarations weigh, in the whole port.
    Declarations,
    /// How many containers go one way, in the whole port.
    Share(Share),
    /// The weights of an external algorithm that reads X-ray images, in the whole port. Named by its sensor kind.
    Algorithm(CustomName),
}

canonical!(enum ChartKey { 1 => Device(device), 2 => Declarations, 3 => Share(share), 4 => Algorithm(name) });

const DEVICE: &str = "device:";
const DECLARATIONS: &str = "declarations";
const SHARE: &str = "share:";
const ALGORITHM: &str = "algorithm:";

impl fmt::Display for ChartKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Device(device) => write!(f, "{DEVICE}{device}"),
            Self::Declarations => f.write_str(DECLARATIONS),
            Self::Share(share) => write!(f, "{SHARE}{share}"),
            Self::Algorithm(name) => write!(f, "{ALGORITHM}{name}"),
        }
    }
}

impl FromStr for ChartKey {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        if text == DECLARATIONS {
            return Ok(Self::Declarations);
        }
        if let Some(device) = text.strip_prefix(DEVICE) {
            return DeviceId::new(device).map(Self::Device);
        }
        if let Some(name) = text.strip_prefix(ALGORITHM) {
            return name.parse().map(Self::Algorithm);
        }
        match text.strip_prefix(SHARE) {
            Some(share) => share.parse().map(Self::Share),
            None => Err(InvalidId::new(
                "chart",
                text,
                "expected device:<id>, algorithm:<kind>, declarations, share:held, share:examined, share:unseen or share:hiding",
            )),
        }
    }
}
