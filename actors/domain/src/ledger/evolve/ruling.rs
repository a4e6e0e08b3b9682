//! Applies events about officers' rulings.

use crate::ledger::Ledger;
use crate::log::course::Spot;
use crate::log::event::{Actor, Event, events_outside};

impl Ledger {
    pub(super) fn evolve_ruling(&mut self, spot: Spot, actor: Actor, event: Event) {
        let Spot { entry, at, .. } = spot;
        match event {
            Event::Reserved { inspection, .. }
            | Event::RulingSealed { inspection, .. }
            | Event::RulingsDiffer { inspection, .. } => self.follow(spot, inspection, &actor, event),
            Event::Adjudicated {
                inspection,
                ref equipment,
                ..
            } => {
                if let (Some(first), Actor::External { principal, .. }) = (self.first_of_pair(&event, at), &actor) {
                    self.check_pair(spot, equipment, &first, principal);
                }
                self.follow(spot, inspection, &actor, event);
            }
            Event::Ruled {
                inspection,
                ref equipment,
                ruling,
                ref reason,
                ref first,
            } => {
                match (first, &actor) {
                    (None, Actor::External { principal, .. }) => {
                        let what = format!("{principal} decided alone: {}, because {reason}", ruling.as_str());
                        self.raise_alone(spot, equipment, &[principal], what);
                    }
                    (Some(first), Actor::External { principal, .. }) => {
                        self.check_pair(spot, equipment, &first.adjudication.by, principal);
                    }
                    _ => {}
                }
                self.follow(spot, inspection, &actor, event);
            }
            Event::RemovalAuthorized { inspection, .. } => {
                self.removals.insert(inspection, entry);
                self.follow(spot, inspection, &actor, event);
            }
            events_outside!(Ruling) => {}
        }
    }
}
