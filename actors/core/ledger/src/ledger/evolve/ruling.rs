//! Applies events about officers' rulings.

use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Ruling;
use portcullis_domain::transitions::LogPosition;

use crate::ledger::Ledger;

impl Ledger {
    pub(super) fn evolve_ruling(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::Reserved { inspection, .. }
            | Event::RulingSealed { inspection, .. }
            | Event::RulingsDiffer { inspection, .. } => self.apply_to_inspection(position, inspection, &actor, event),
            Event::Adjudicated {
                inspection,
                ref equipment,
                ..
            } => {
                if let (Some(first), Actor::External { principal, .. }) = (self.agreeing_officer(&event, at), &actor) {
                    self.raise_if_same_person(position, equipment, &first, principal);
                }
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            Event::Ruled {
                inspection,
                ref equipment,
                ruling,
                ref reason,
                ref first,
            } => {
                // `first` is the first of two officers' rulings. It is `None` if one officer decided alone in an
                // emergency.
                match (first, &actor) {
                    (None, Actor::External { principal, .. }) => {
                        let overridden = self.format_overridden_blockers(inspection, ruling);
                        let detail = detail!(
                            "ruling-made-alone",
                            principal,
                            ruling = ruling.as_str(),
                            overridden,
                            reason
                        );
                        self.raise_single_officer_alarm(position, equipment, &[principal], detail);
                    }
                    (Some(first), Actor::External { principal, .. }) => {
                        self.raise_if_same_person(position, equipment, &first.adjudication.by, principal);
                    }
                    _ => {}
                }
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            Event::RemovalAuthorized { inspection, .. } => {
                self.authorized_removals.insert(inspection, entry);
                self.apply_to_inspection(position, inspection, &actor, event);
            }
            events_outside!(Ruling) => {}
        }
    }

    /// Formats the release blockers that an emergency ruling overrides, for the alarm text. Empty if there are none.
    fn format_overridden_blockers(&self, no: InspectionNo, ruling: Ruling) -> Option<Detail> {
        let released = self.cases.get(no).filter(|_| ruling == Ruling::Release);
        let blockers = released.into_iter().flat_map(|case| self.overridable_blockers(case));
        match Vec::from_iter(blockers.map(Blocker::as_str)).as_slice() {
            [] => None,
            names => Some(detail!("ruling-overrides", conditions = Value::list(", ", names))),
        }
    }
}
