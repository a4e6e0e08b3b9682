//! Commands about the lanes' calendars and the plan for the queue. They need cluster version 8.

use crate::base::codec::canonical;
use crate::base::id::{InspectionNo, LaneId, TerminalId};
use crate::screening::schedule::CallUpWindow;
use crate::sensing::calendar::{CalendarChange, UtcOffsets};

/// An operator's change to the plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlanningCommand {
    /// Changes a lane's calendar.
    ChangeCalendar {
        /// The lane.
        lane: LaneId,
        /// The change.
        change: CalendarChange,
    },
    /// Sets the longest wait for a lane that a terminal accepts.
    SetServiceStandard {
        /// The terminal.
        terminal: TerminalId,
        /// The wait, in milliseconds.
        standard_ms: u64,
    },
}

canonical!(enum PlanningCommand { 1 => ChangeCalendar { lane, change }, 2 => SetServiceStandard { terminal, standard_ms } });

/// A step by which the leader carries out the plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlanningStep {
    /// Opens or closes a lane, if its calendar says so.
    FollowCalendar(LaneId),
    /// Replaces the offsets of the port's time zone.
    SetUtcOffsets(UtcOffsets),
    /// Publishes, moves or withdraws a call-up window. Has no effect on a container that no longer waits.
    SetCallUpWindow {
        /// The inspection.
        inspection: InspectionNo,
        /// The window.
        window: Option<CallUpWindow>,
    },
}

canonical!(enum PlanningStep { 1 => FollowCalendar(lane), 2 => SetUtcOffsets(offsets), 3 => SetCallUpWindow { inspection, window } });
