//! Applies events about drills.

use crate::cluster::drill::{Approval, Drill};
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_drill(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::DrillBegan {
                name,
                plan,
                ends: expires_at,
                ..
            } => {
                if let Actor::External { principal, .. } = actor {
                    self.drills.begin(Drill {
                        name,
                        plan,
                        by: principal,
                        entry,
                        at,
                        ends: expires_at,
                    });
                }
            }
            Event::DrillEnded { .. } => self.drills.begun = None,
            Event::DrillApproved {
                name,
                plan,
                ends: expires_at,
            } => {
                if let Actor::External { principal: by, .. } = actor {
                    self.drills.approve(
                        Approval {
                            name,
                            plan,
                            by,
                            ends: expires_at,
                        },
                        at,
                    );
                }
            }
            Event::DrillRulesSet { second_person, .. } => self.drills.second_person = second_person,
            // A mark is a probe write that only tests whether the cluster accepts writes.
            Event::DrillMarked { .. } => {}
            events_outside!(Drill) => {}
        }
    }
}
