//! Applies events about drills.

use crate::cluster::drill::{Approval, Drill};
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_drill(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::DrillBegan { name, plan, ends, .. } => {
                if let Actor::External { principal, .. } = actor {
                    self.drills.begin(Drill {
                        name,
                        plan,
                        by: principal,
                        entry,
                        at,
                        ends,
                    });
                }
            }
            Event::DrillEnded { .. } => self.drills.begun = None,
            Event::DrillApproved { name, plan, ends } => {
                if let Actor::External { principal: by, .. } = actor {
                    self.drills.approve(Approval { name, plan, by, ends }, at);
                }
            }
            Event::DrillRulesSet { second_person, .. } => self.drills.second_person = second_person,
            Event::DrillMarked { .. } => {}
            events_outside!(Drill) => {}
        }
    }
}
