//! Applies events about officers' rulings.

use crate::base::id::InspectionNo;
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::Spot;
use crate::screening::gate::Blocker;
use crate::screening::inspection::Ruling;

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
                        let overridden = self.overridden(inspection, ruling);
                        let what = format!(
                            "{principal} decided alone: {}{overridden}, because {reason}",
                            ruling.as_str()
                        );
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

    /// Formats the release blockers that an emergency ruling overrides, for the alarm text. Empty if there are none.
    fn overridden(&self, no: InspectionNo, ruling: Ruling) -> String {
        let released = self.cases.get(no).filter(|_| ruling == Ruling::Release);
        let entries = released.into_iter().flat_map(|case| self.overridable(case));
        match Vec::from_iter(entries.map(Blocker::as_str)).as_slice() {
            [] => String::new(),
            names => format!(", overriding {}", names.join(", ")),
        }
    }
}
