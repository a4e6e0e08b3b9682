//! Applies events about policies, models and remembered columns.

use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::transitions::LogPosition;

use crate::ledger::Ledger;

impl Ledger {
    pub(super) fn evolve_policy(&mut self, position: LogPosition, actor: Actor, event: Event) {
        match event {
            Event::PolicyAdded { policy } => {
                self.policies.add(policy);
            }
            // `store_model` stores the model's bytes, which are in the command but not in the event.
            Event::ModelAdded { .. } => {}
            Event::PolicyActivated { policy } => self.set_active_policy(position, policy, actor, String::new()),
            Event::PolicyAdopted { policy, reason } => {
                let digest = self.policies.add(policy);
                self.set_active_policy(position, digest, actor, reason);
            }
            Event::ColumnsRemembered { choices } => self.evolve_column_choices(choices),
            events_outside!(Policy) => {}
        }
    }
}
