//! Disaster recovery commands.

use crate::base::codec::canonical;
use crate::base::id::TerminalId;
use crate::cluster::recovery::Lost;

/// A command to a restored cluster. All need cluster version 5.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryCommand {
    /// Reports changes, such as holds, that the former cluster may have made after the backup was taken. If officers
    /// have already confirmed the recovery, also places the resulting holds.
    Report {
        /// The terminal that the report covers.
        terminal: Option<TerminalId>,
        /// The items that may have been lost.
        lost: Vec<Lost>,
        /// Whether this is the terminal's final report.
        complete: bool,
    },
    /// Places holds for reported items that are still unresolved. The list has the items' numbers, and an empty list
    /// means all unresolved items.
    PlaceHolds(Vec<u16>),
    /// Records one officer's confirmation that container releases may resume.
    Confirm {
        /// A description of the checks that the officer made.
        reason: String,
        /// The numbers of the unresolved recovery items that need no further action.
        accepted: Vec<u16>,
    },
}

canonical!(enum RecoveryCommand {
    1 => Report { terminal, lost, complete }, 2 => PlaceHolds(entries), 3 => Confirm { reason, accepted }
});
