//! Commands about the lanes' calendars and the plan for the queue. They need cluster version 8.

use super::table::{commands, external_commands};
use crate::base::id::{InspectionNo, LaneId, TerminalId};
use crate::screening::schedule::CallUpWindow;
use crate::sensing::calendar::{CalendarChange, UtcOffsets};

external_commands! {
    /// An operator's change to the plan.
    PlanningCommand {
        /// Changes a lane's calendar.
        1 => ChangeCalendar since V8 via "PlanningService/ChangeLaneCalendar" {
            /// The lane.
            lane: LaneId,
            /// The change.
            change: CalendarChange,
        },
        /// Sets the longest wait for a lane that a terminal accepts.
        2 => SetServiceStandard since V8 via "PlanningService/SetServiceStandard" {
            /// The terminal.
            terminal: TerminalId,
            /// The wait, in milliseconds.
            standard_ms: u64,
        },
    }
}

commands! {
    /// A step by which the leader carries out the plan.
    PlanningStep {
        /// Opens or closes a lane, if its calendar says so.
        1 => FollowCalendar since V8 (lane: LaneId),
        /// Replaces the offsets of the port's time zone.
        2 => SetUtcOffsets since V8 (offsets: UtcOffsets),
        /// Publishes, moves or withdraws a call-up window. Has no effect on a container that no longer waits.
        3 => SetCallUpWindow since V8 {
            /// The inspection.
            inspection: InspectionNo,
            /// The window.
            window: Option<CallUpWindow>,
        },
    }
}
