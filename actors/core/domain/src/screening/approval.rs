//! Keys of pending four-eyes approval requests.

use std::fmt;

use crate::base::codec::canonical;
use crate::screening::targeting::Action;
use crate::screening::visit::{Cause, StopKey};

/// Identifies an approval request by the requested action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestKey {
    /// Waiving a container's checks, lifting a customs hold, reversing a seizure, or dismissing a watch list hit.
    Action(Action),
    /// The lifting of an agency hold or of a hold on a bill of lading.
    LiftStop(StopKey),
    /// The withdrawal of a mistaken find or seizure, or of a faulty watch list.
    Withdrawal(Cause),
    /// Ending the freeze on container releases that follows a restore from a backup.
    Recovery,
}

canonical!(enum RequestKey { 1 => Action(action), 2 => LiftStop(key), 3 => Withdrawal(cause), 4 => Recovery });

impl RequestKey {
    /// Returns the name used in the API and logs.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Action(action) => action.kind(),
            Self::LiftStop(_) => "lift_hold",
            Self::Withdrawal(_) => "withdrawal",
            Self::Recovery => "recovery",
        }
    }
}

impl fmt::Display for RequestKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Action(action) => write!(f, "{action}"),
            Self::LiftStop(key) => write!(f, "lift the {key}"),
            Self::Withdrawal(cause) => write!(f, "withdraw {cause}"),
            Self::Recovery => f.write_str("end the freeze"),
        }
    }
}
