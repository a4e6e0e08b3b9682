//! `[raft]`: Raft timeouts and snapshots.

use std::time::Duration;

use crate::convert::Millis;
use crate::macros::section;
use crate::validator::Validator;

section! {
    pub(super) static RAFT = "[raft]",
        "Raft consensus. The same on every node. Durations are real time, regardless of the speed of the port's clock.";

    // The raw form of the table, as serde reads and writes it.
    struct RaftShape;

    /// Raft timeouts (in real time) and snapshot frequency.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct RaftSection {
        /// The leader's heartbeat interval.
        pub heartbeat: Duration as heartbeat_ms in Millis {
            Integer(10, 10_000), Value("30"),
            "The leader's heartbeat interval in milliseconds. 30 suits dedicated machines on one local network; use 100 \
             on machines shared with other workloads.",
        }
        /// Minimum election timeout.
        pub election_min: Duration as election_min_ms in Millis {
            Integer(20, 60_000), Value("100"),
            "Minimum election timeout in milliseconds, counted from the expiry of an unresponsive leader's lease. More \
             than twice `heartbeat_ms`, so that one lost heartbeat does not trigger an election. Use 400 on shared \
             machines.",
        }
        /// Maximum election timeout, and the duration of the leader lease.
        pub election_max: Duration as election_max_ms in Millis {
            Integer(20, 60_000), Value("150"),
            "Maximum election timeout in milliseconds; each node picks a random value in the range. Also the leader \
             lease: no new leader is elected for this long after the last heartbeat. Above `election_min_ms`. A wider \
             range makes split votes rarer, and shorter timeouts speed up failover: about 0.3 s with 100 and 150, \
             about 1.1 s with 400 and 600 (shared machines).",
        }
        /// Log entries between snapshots.
        pub snapshot_every: u64 {
            Integer(10, 100_000_000), Value("10000"),
            "Log entries between snapshots, which is roughly what a node replays after a restart. Under load a \
             snapshot is deferred until a lull, and one above 4 MiB until there is an entry for each 4 KiB of it, for up \
             to ten times as many Raft entries. The busiest port writes 10,000 in 15 minutes.",
        }
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &RaftShape) -> RaftSection {
    const ELECTION_MIN_KEY: &str = "raft.election_min_ms";
    validator.require_above(
        ELECTION_MIN_KEY,
        shape.election_min_ms,
        2,
        "raft.heartbeat_ms",
        shape.heartbeat_ms,
    );
    validator.require_above(
        "raft.election_max_ms",
        shape.election_max_ms,
        1,
        ELECTION_MIN_KEY,
        shape.election_min_ms,
    );
    shape.to_section()
}
