//! Applies events about the retention and replication of raw readings.

use crate::ledger::{Activation, Ledger};
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_retention(&mut self, position: LogPosition, actor: Actor, event: Event) {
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
}
