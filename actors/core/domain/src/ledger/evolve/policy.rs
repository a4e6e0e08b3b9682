//! Applies events about policies, models and remembered columns.

use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_policy(&mut self, position: LogPosition, actor: Actor, event: Event) {
        match event {
            Event::PolicyAdded { policy } => {
                self.policies.insert(policy.digest(), policy);
            }
            // `store_model` stores the model's bytes, which are in the command but not in the event.
            Event::ModelAdded { .. } => {}
            Event::PolicyActivated { policy } => self.set_active_policy(position, policy, actor, String::new()),
            Event::PolicyAdopted { policy, reason } => {
                let digest = policy.digest();
                self.policies.insert(digest, policy);
                self.set_active_policy(position, digest, actor, reason);
            }
            Event::ColumnsRemembered { choices } => self.evolve_column_choices(choices),
            events_outside!(Policy) => {}
        }
    }
}
