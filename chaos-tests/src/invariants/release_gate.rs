//! Invariant P19: a container is released only if all its release conditions are met. The domain's audit checks this
//! from the leaves. This module also checks that exports wait for their gate-in (their arrival at the terminal's gate),
//! and uses the replayed ledger to find releases that a later command should have revoked.

use std::collections::BTreeSet;

use portcullis_domain::event::Event;
use portcullis_domain::inspection::Stage;
use portcullis_domain::routing::{ArrivalMode, Direction};
use portcullis_domain::selection::Ground;
use portcullis_ledger::audit::AuditInvariant;

use super::{DecodedLog, LogReplay, Violations};

pub(super) fn check(log: &DecodedLog, replayed: &LogReplay) -> Violations {
    let mut violations = Violations::from_audit("P19", log, AuditInvariant::ReleaseGate);
    for (inspection, entry) in &replayed.unrevoked {
        violations.add(format!(
            "{inspection} is still released after entry {entry}, although a release condition is unmet"
        ));
    }
    // The workload has one terminal. Once it has reported a gate-in, later exports must wait for their own gate-in
    // before selection.
    let (mut unchanged_exports, mut awaiting_gate_in, mut has_seen_gate_in) = (BTreeSet::new(), BTreeSet::new(), false);
    for (entry, leaf) in &log.leaves {
        let Some(inspection) = leaf.event.subjects().inspections.first().copied() else {
            continue;
        };
        match &leaf.event {
            Event::Announced { announcement, .. } => {
                let manifest = &announcement.manifest;
                if manifest.routing.direction == Some(Direction::Export) && !manifest.empty {
                    unchanged_exports.insert(inspection);
                    // A gate-in can itself announce a container.
                    awaiting_gate_in
                        .extend((has_seen_gate_in && manifest.routing.arrived.is_none()).then_some(inspection));
                }
            }
            Event::Profiled { .. } | Event::Reported { .. } => {}
            Event::Selected {
                selection, stage, hold, ..
            } => {
                // A hold placed before the announcement causes immediate selection.
                let on_hold = hold.is_some() || *stage == Stage::Held || selection.grounds.contains(&Ground::Hold);
                // A hold carried over from an earlier visit also causes immediate selection. If the controls carried
                // over with it already include a scan, the grounds may contain `Ground::Carried` without
                // `Ground::Hold`.
                let is_carried = |ground: &Ground| matches!(ground, Ground::Carried(_) | Ground::CarriedSuspicion(_));
                let carried = *stage != Stage::Released && selection.grounds.iter().any(is_carried);
                if awaiting_gate_in.remove(&inspection) && selection.draw.is_some() && !on_hold && !carried {
                    let grounds = &selection.grounds;
                    violations.add(format!(
                        "entry {entry} selects the export {inspection} before its gate-in, for {grounds:?}"
                    ));
                }
            }
            Event::Moved { arrived, .. } => {
                has_seen_gate_in |= unchanged_exports.remove(&inspection) && *arrived == Some(ArrivalMode::GateIn);
                awaiting_gate_in.remove(&inspection);
            }
            Event::Amended { .. }
            | Event::AnnouncedAgain { .. }
            | Event::Disputed { .. }
            | Event::MovePermitted { .. } => {
                unchanged_exports.remove(&inspection);
                awaiting_gate_in.remove(&inspection);
            }
            // Any other event may mean that the container was seen in the port or put on hold.
            _ => drop(awaiting_gate_in.remove(&inspection)),
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::InspectionNo;

    use super::super::fixture;
    use super::*;

    #[test]
    fn a_missed_revocation_is_reported() {
        let log = DecodedLog::from_evidence(&fixture::clean_run());
        let mut replayed = LogReplay::from_log(&log);
        assert!(replayed.unrevoked.is_empty());
        replayed.unrevoked.insert(InspectionNo(4), 9);
        assert!(fixture::messages(check(&log, &replayed))[0].contains("still released after entry 9"));
    }
}
