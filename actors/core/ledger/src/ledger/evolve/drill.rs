//! Applies events about drills.

use portcullis_domain::drill::{Approval, Drill, Drills};
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::transitions::LogPosition;

pub(super) fn evolve(drills: &mut Drills, position: LogPosition, actor: Actor, event: Event) {
    let LogPosition { entry, at, .. } = position;
    match event {
        Event::DrillBegan {
            name,
            plan,
            ends: expires_at,
            ..
        } => {
            if let Actor::External { principal, .. } = actor {
                drills.begin(Drill {
                    name,
                    plan,
                    by: principal,
                    entry,
                    at,
                    ends: expires_at,
                });
            }
        }
        Event::DrillEnded { .. } => drills.begun = None,
        Event::DrillApproved {
            name,
            plan,
            ends: expires_at,
        } => {
            if let Actor::External { principal: by, .. } = actor {
                drills.approve(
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
        Event::DrillRulesSet { second_person, .. } => drills.second_person = second_person,
        // A mark is a probe write that only tests whether the cluster accepts writes.
        Event::DrillMarked { .. } => {}
        events_outside!(Drill) => {}
    }
}
