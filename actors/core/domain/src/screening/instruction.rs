//! The single instruction that a terminal has to follow for a container.
//! `Ledger::instruction` derives it from the release gate.

use crate::base::id::LaneId;

/// The next step for a container. Contains no reason, so it is safe to share with terminals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Instruction {
    /// Bring the container to the given lane or, with `None`, to any lane with the required sensors.
    GoToLane(Option<LaneId>),
    /// Leave the container where it is.
    Wait,
    /// Rescan the container on the given lane or, with `None`, on any lane with the required sensors.
    ScanAgain(Option<LaneId>),
    /// Bring the container to the examination site.
    GoToExamination,
    /// Customs has released the container.
    Leave,
}

/// An exit is by road if the name of its gate starts with this.
pub const ROAD_GATE: &str = "road";

/// How a released container may leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WayOut {
    /// By land or by sea.
    Any,
    /// Only on a vessel.
    Sea,
}
