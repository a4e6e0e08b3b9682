//! P19: a container is released only if its release gate has no open entry. The domain's audit judges this from the leaves, except
//! for the gate-in of exports. The replayed ledger shows a release that a later command should have revoked.

use std::collections::BTreeSet;

use portcullis_domain::audit::Promise;
use portcullis_domain::event::Event;
use portcullis_domain::inspection::Stage;
use portcullis_domain::routing::{ArrivalMode, Direction};
use portcullis_domain::selection::Ground;

use super::{Record, Replayed, Violations};

pub(super) fn check(record: &Record, replayed: &Replayed) -> Violations {
    let mut found = Violations::by_audit("P19", record, Promise::ReleaseGate);
    for (no, entry) in &replayed.unrevoked {
        found.add(format!(
            "{no} is still released after entry {entry}, although its gate has an open entry"
        ));
    }
    // The workload has one terminal. Once it has reported a gate-in, later exports wait for theirs.
    let (mut untouched, mut waiting, mut reports_gate_ins) = (BTreeSet::new(), BTreeSet::new(), false);
    for (entry, leaf) in &record.leaves {
        let Some(no) = leaf.event.subjects().inspections.first().copied() else {
            continue;
        };
        match &leaf.event {
            Event::Announced { announcement, .. } => {
                let manifest = &announcement.manifest;
                if manifest.routing.direction == Some(Direction::Export) && !manifest.empty {
                    untouched.insert(no);
                    // A gate-in can itself announce a container.
                    waiting.extend((reports_gate_ins && manifest.routing.arrived.is_none()).then_some(no));
                }
            }
            Event::Profiled { .. } | Event::Reported { .. } => {}
            Event::Selected {
                selection, stage, hold, ..
            } => {
                // A hold from before the announcement has a container selected at once.
                let on_hold = hold.is_some() || *stage == Stage::Held || selection.grounds.contains(&Ground::Hold);
                // A hold that outlasted an earlier visit adds no ground if the carried controls already have a scan.
                let is_carried = |ground: &Ground| matches!(ground, Ground::Carried(_));
                let carried = *stage != Stage::Released && selection.grounds.iter().any(is_carried);
                if waiting.remove(&no) && selection.draw.is_some() && !on_hold && !carried {
                    let grounds = &selection.grounds;
                    found.add(format!(
                        "entry {entry} selects the export {no} before its gate-in, for {grounds:?}"
                    ));
                }
            }
            Event::Moved { arrived, .. } => {
                reports_gate_ins |= untouched.remove(&no) && *arrived == Some(ArrivalMode::GateIn);
                waiting.remove(&no);
            }
            Event::Amended { .. }
            | Event::AnnouncedAgain { .. }
            | Event::Disputed { .. }
            | Event::MovePermitted { .. } => {
                untouched.remove(&no);
                waiting.remove(&no);
            }
            // It may have been seen in the port, or been put on hold.
            _ => drop(waiting.remove(&no)),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::InspectionNo;

    use super::super::sample;
    use super::*;

    #[test]
    fn a_missed_revocation_is_reported() {
        let record = Record::of(&sample::run());
        let mut replayed = Replayed::of(&record);
        assert!(replayed.unrevoked.is_empty());
        replayed.unrevoked.insert(InspectionNo(4), 9);
        assert!(sample::messages(check(&record, &replayed))[0].contains("still released after entry 9"));
    }
}
