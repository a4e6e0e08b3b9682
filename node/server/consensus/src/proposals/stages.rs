//! The leader's commit latency by stage, accumulated since the node started.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The accumulated latency of one stage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StageTime {
    /// Number of samples.
    pub count: u64,
    /// Sum of all samples.
    pub total: Duration,
}

/// The stages of a commit, in order. Together they make up the server-side latency, which excludes the network between
/// client and node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CommitStages {
    /// From submission until the command's batch is dequeued. Sampled per command.
    pub queue: StageTime,
    /// From dequeuing until the entry is durable on a quorum and starts to be applied. This and the later stages are
    /// sampled per Raft entry.
    pub agree: StageTime,
    /// Applying the entry and publishing the new state to readers.
    pub apply: StageTime,
    /// From publishing the state until the callers are woken.
    pub answer: StageTime,
}

#[derive(Debug, Default)]
pub(crate) struct Meter {
    count: AtomicU64,
    nanos: AtomicU64,
}

impl Meter {
    pub(crate) fn add(&self, elapsed: Duration) {
        let nanos = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        self.count.fetch_add(1, Ordering::Relaxed);
        self.nanos.fetch_add(nanos, Ordering::Relaxed);
    }

    fn read(&self) -> StageTime {
        StageTime {
            count: self.count.load(Ordering::Relaxed),
            total: Duration::from_nanos(self.nanos.load(Ordering::Relaxed)),
        }
    }
}

/// The meters behind [`CommitStages`].
#[derive(Debug, Default)]
pub(crate) struct Meters {
    pub(crate) queue: Meter,
    pub(crate) replicate: Meter,
    pub(crate) apply: Meter,
    pub(crate) respond: Meter,
}

impl Meters {
    pub(crate) fn read(&self) -> CommitStages {
        CommitStages {
            queue: self.queue.read(),
            agree: self.replicate.read(),
            apply: self.apply.read(),
            answer: self.respond.read(),
        }
    }
}
