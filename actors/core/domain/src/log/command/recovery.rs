//! Disaster recovery commands.

use super::table::external_commands;
use crate::base::id::TerminalId;
use crate::cluster::recovery::Lost;

external_commands! {
    /// A command to a restored cluster.
    RecoveryCommand {
        /// Reports changes, such as holds, that the former cluster may have made after the backup was taken. If
        /// officers have already confirmed the recovery, also places the resulting holds.
        1 => Report since V5 via "RecoveryService/ReportStopped" {
            /// The terminal that the report covers.
            terminal: Option<TerminalId>,
            /// The items that may have been lost.
            lost: Vec<Lost>,
            /// Whether this is the terminal's final report.
            complete: bool,
        },
        /// Places holds for reported items that are still unresolved. The list has the items' numbers, and an empty
        /// list means all unresolved items.
        2 => PlaceHolds since V5 via "RecoveryService/PlaceRecoveryHolds" (entries: Vec<u16>),
        /// Records one officer's confirmation that container releases may resume.
        3 => Confirm since V5 via "RecoveryService/ConfirmRecovery" {
            /// A description of the checks that the officer made.
            reason: String,
            /// The numbers of the unresolved recovery items that need no further action.
            accepted: Vec<u16>,
        },
    }
}
