//! Commands about a disaster recovery.

use crate::base::codec::canonical;
use crate::base::id::TerminalId;
use crate::cluster::recovery::Lost;

/// A command to a restored cluster. All need cluster version 5.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryCommand {
    /// Reports what the former cluster knew. After the confirmation, this also places the holds.
    Report {
        /// The terminal that it is for.
        terminal: Option<TerminalId>,
        /// What may be lost.
        lost: Vec<Lost>,
        /// Nothing more follows for that terminal.
        complete: bool,
    },
    /// Places holds for the open entries with these numbers, or for all if there are none.
    PlaceHolds(Vec<u16>),
    /// One officer confirms that releases may resume.
    Confirm {
        /// What the officer checked.
        reason: String,
        /// The numbers of open entries that need no further action.
        accepted: Vec<u16>,
    },
}

canonical!(enum RecoveryCommand {
    1 => Report { terminal, lost, complete }, 2 => PlaceHolds(entries), 3 => Confirm { reason, accepted }
});
