//! How long, and on how many nodes, raw readings are stored.

use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::EntryNo;
use portcullis_domain::retention::{Fate, Retention, SweepCursors};
use portcullis_domain::transitions::LogPosition;

use crate::ledger::Activation;

/// The settings for raw readings, and the progress of their deletion.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct ReadingStorage {
    pub(super) retention: Option<(Retention, Activation)>,
    pub(super) deletion_cursors: SweepCursors,
    pub(super) replication_factor: Option<u8>,
}

impl ReadingStorage {
    /// Returns the retention rules and who set them, once they are configured.
    pub(in crate::ledger) fn retention(&self) -> Option<&(Retention, Activation)> {
        self.retention.as_ref()
    }

    /// Returns the replication factor, once it is configured.
    pub(in crate::ledger) fn replication_factor(&self) -> Option<u8> {
        self.replication_factor
    }

    pub(in crate::ledger) fn deletion_cursor(&self, fate: Fate) -> EntryNo {
        self.deletion_cursors.get(&fate).copied().unwrap_or(EntryNo(0))
    }

    pub(in crate::ledger) fn has_deleted_readings(&self) -> bool {
        !self.deletion_cursors.is_empty()
    }

    pub(in crate::ledger) fn evolve(&mut self, position: LogPosition, actor: Actor, event: Event) {
        match event {
            Event::RetentionSet { rules, reason } => {
                self.retention = Some((rules, Activation::at(position, actor, reason)));
            }
            Event::CopiesSet { copies, .. } => self.replication_factor = Some(copies),
            // There is one cursor per `fate`, which is a container's final outcome, such as released or seized.
            Event::ReadingsDeleted { fate, until, .. } => {
                self.deletion_cursors.insert(fate, until);
            }
            events_outside!(Retention) => {}
        }
    }

    pub(in crate::ledger) fn forget_retention(&mut self) {
        self.retention = None;
    }
}
