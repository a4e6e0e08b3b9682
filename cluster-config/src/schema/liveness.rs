//! `[liveness]`: timeouts of the failure detector.

use std::time::Duration;

use super::raft::RaftShape;
use crate::convert::Millis;
use crate::macros::section;
use crate::table::TIMER_MAX_MS;
use crate::validator::Validator;

section! {
    pub(super) static LIVENESS = "[liveness]",
        "Failure detection. The same on every node. Durations are real time. These timeouts only determine how soon \
         work fails over; fencing by epoch guarantees that a node cannot act on work that it has lost.";

    // The raw form of the table, as serde reads and writes it.
    struct LivenessShape;

    /// Failure detector timeouts, in real time.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct LivenessSection {
        /// Interval between a node's load reports.
        pub beat: Duration as beat_ms in Millis {
            Integer(10, TIMER_MAX_MS), Value("250"),
            "Interval between a node's load reports, in milliseconds.",
        }
        /// Timeout after which an unresponsive node gets no new work.
        pub suspect: Duration as suspect_ms in Millis {
            Integer(20, TIMER_MAX_MS), Value("1000"),
            "Timeout after which a silent node gets no new work, in milliseconds. At least twice `beat_ms`; 1000 is four \
             missed reports.",
        }
        /// Timeout after which an unresponsive node's actors fail over to other nodes.
        pub down: Duration as down_ms in Millis {
            Integer(30, TIMER_MAX_MS), Value("3000"),
            "Timeout after which a silent node's actors fail over to other nodes, in milliseconds. Above `suspect_ms` and \
             `suspend_ms`. An aborted pass must be repeated, so a premature failover is costly: 3000 outlasts an \
             election and a short stall.",
        }
        /// Time without a quorum after which a node suspends its actors.
        pub suspend: Duration as suspend_ms in Millis {
            Integer(30, TIMER_MAX_MS), Value("2000"),
            "Timeout after which a node without a quorum suspends its actors, in milliseconds. Above \
             `raft.election_max_ms`, so that a normal election suspends nothing, and below `down_ms`, so that the old \
             owner has usually stopped before the new one starts.",
        }
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &LivenessShape, raft: &RaftShape) -> LivenessSection {
    const SUSPECT: &str = "liveness.suspect_ms";
    const DOWN: &str = "liveness.down_ms";
    const SUSPEND: &str = "liveness.suspend_ms";
    if shape.suspect_ms < shape.beat_ms.saturating_mul(2) {
        validator.reject(
            SUSPECT,
            format!(
                "must be at least twice {}",
                validator.describe_setting("liveness.beat_ms")
            ),
        );
    }
    validator.require_above(DOWN, shape.down_ms, 1, SUSPECT, shape.suspect_ms);
    validator.require_above(DOWN, shape.down_ms, 1, SUSPEND, shape.suspend_ms);
    validator.require_above(
        SUSPEND,
        shape.suspend_ms,
        1,
        "raft.election_max_ms",
        raft.election_max_ms,
    );
    shape.to_section()
}
