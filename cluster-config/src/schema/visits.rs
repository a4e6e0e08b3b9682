//! `[visits]`: when a container's visit is overdue.

use portcullis_ledger::overdue::Deadlines;

use crate::macros::table;

const HOUR_MS: u64 = 3_600_000;

table! {
    pub(super) static VISITS = "[visits]",
        "Deadlines of a container's visit. The leader raises the alarms, so this should be the same on every node.";

    /// The deadlines of a visit.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct VisitsSection {
        /// Hours from the time at which a container is ready for screening until its manifest is overdue.
        pub manifest_hours: u32 {
            Integer(0, 2_160), Value("24"),
            "A container that still waits for its manifest this many hours after its ready time raises the alarm `manifest:CONTAINER`. \
             One that waits for house bills goes to an officer.",
        }
        /// Days from a container's announcement until it is overdue.
        pub storage_days: u32 {
            Integer(1, 3_650), Value("90"),
            "A container that has not left this many days after its announcement raises the alarm `storage:CONTAINER`.",
        }
    }
}

impl VisitsSection {
    /// Returns the deadlines in milliseconds.
    pub fn deadlines(self) -> Deadlines {
        Deadlines {
            manifest_ms: u64::from(self.manifest_hours) * HOUR_MS,
            storage_ms: u64::from(self.storage_days) * 24 * HOUR_MS,
        }
    }
}
