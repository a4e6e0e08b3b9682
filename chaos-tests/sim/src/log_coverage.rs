//! Measures which code paths a run reached by counting the nodes' log messages.
//!
//! Nodes already log at the interesting points, so no extra instrumentation is needed. A sweep of many seeds must
//! trigger every message in [`REQUIRED_MESSAGES`], or its faults were ineffective. A message in [`FORBIDDEN_MESSAGES`] indicates a bug.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// Messages that at least one seed must trigger.
pub(crate) const REQUIRED_MESSAGES: &[&str] = &[
    "a node was granted its id",
    "a snapshot is damaged and is set aside; the node starts from the one before it and the Raft log",
    "aborting the pass",
    "cut off writes of the Raft log that a crash left unfinished",
    "device detached",
    "evidence is sufficient, stopping",
    "fenced: the placement has ended",
    "giving up the call-up",
    "leadership goes to a node whose clock is right and whose certificate is valid",
    "leadership is handed over on request",
    "node is unresponsive, declaring it down",
    "the Raft log has failed",
    "the cluster declared this process down while it was away; starting again",
    "the members of the cluster were changed",
];

/// Messages that no run may trigger.
pub(crate) const FORBIDDEN_MESSAGES: &[&str] = &[
    "a node sent a bundle that is not in the log",
    "actor crashed",
    "tasks of consensus did not stop in time",
    "the decision logs of two nodes differ",
];

/// A tracing layer that counts log messages. Clones share the counts.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogCoverage(Arc<Mutex<BTreeMap<String, u64>>>);

impl LogCoverage {
    /// Selects the nodes' log events. Spans are excluded because tracking them is slow.
    pub(crate) fn should_count(metadata: &Metadata<'_>) -> bool {
        let target = metadata.target();
        let from_node = target.starts_with("portcullis") && !target.starts_with("portcullis_sim");
        // Actors log their placement and each container's steps at debug level.
        let level = if target.starts_with("portcullis_actors") {
            Level::DEBUG
        } else {
            Level::INFO
        };
        metadata.is_event() && *metadata.level() <= level && from_node
    }

    /// Returns how often each message has been logged.
    pub(crate) fn message_counts(&self) -> BTreeMap<String, u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<S: Subscriber> Layer<S> for LogCoverage {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut message = MessageVisitor(String::new());
        event.record(&mut message);
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match counts.get_mut(&message.0) {
            Some(count) => *count += 1,
            None => drop(counts.insert(message.0, 1)),
        }
    }
}

struct MessageVisitor(String);

impl Visit for MessageVisitor {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "message" {
            self.0 = format!("{value:?}");
        }
    }
}
