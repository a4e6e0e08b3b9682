//! P19: a container is released only if all its release conditions are met. The domain's audit checks this from the
//! leaves. This module also checks that exports wait for their gate-in, and uses the replayed ledger to find releases
//! that a later command should have revoked.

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
            "{no} is still released after entry {entry}, although a release condition is unmet"
        ));
    }
    // The workload has one terminal. Once it has reported a gate-in, later exports must wait for their own gate-in
    // before selection.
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
                // A hold placed before the announcement causes immediate selection.
                let on_hold = hold.is_some() || *stage == Stage::Held || selection.grounds.contains(&Ground::Hold);
                // A hold carried over from an earlier visit does not add `Ground::Hold` if the carried controls already
                // include a scan.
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
            // Any other event may mean that the container was seen in the port or put on hold.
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
