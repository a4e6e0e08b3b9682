//! Invariant P4: lane exclusivity. A container is on at most one lane. A lane scans at most one container and has at
//! most one more assigned to it.

use portcullis_ledger::audit::AuditInvariant;

use super::{DecodedLog, Violations};

pub(super) fn check(log: &DecodedLog) -> Violations {
    Violations::from_audit("P4", log, AuditInvariant::OneLane)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::id::{InspectionNo, LaneId};

    use super::super::{Evidence, fixture};
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(&DecodedLog::from_evidence(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_conflicting_lane_assignments() {
        let (inspection, other) = (InspectionNo(900), InspectionNo(901));
        let assigned = |inspection, lane| Event::Assigned {
            inspection,
            lane: LaneId(lane),
            claimed: false,
        };
        let started = |inspection| Event::PassStarted {
            inspection,
            lane: LaneId(1),
            pass: portcullis_domain::id::PassNo(1),
        };
        let two_lanes = fixture::run_with_events(vec![assigned(inspection, 1), assigned(inspection, 2)]);
        assert!(run_check(&two_lanes)[0].contains("is on"));
        let two_assigned_to_one_lane = fixture::run_with_events(vec![assigned(inspection, 1), assigned(other, 1)]);
        assert!(run_check(&two_assigned_to_one_lane)[0].contains("is called up to"));
        let two_scanned_at_once = fixture::run_with_events(vec![
            assigned(inspection, 1),
            started(inspection),
            assigned(other, 1),
            started(other),
        ]);
        assert!(run_check(&two_scanned_at_once)[0].contains("is in one"));
        let unassigned = fixture::run_with_events(vec![started(inspection)]);
        assert!(run_check(&unassigned)[0].contains("to which None is called up"));
    }

    #[test]
    fn detects_duplicate_announcement_or_departure() {
        let mut run = fixture::clean_run();
        let announced = usize::try_from(fixture::first_announcement_entry()).unwrap();
        for log in run.logs.values_mut() {
            let duplicate = log[announced].clone();
            log.extend([duplicate.clone(), duplicate]);
        }
        assert!(run_check(&run).iter().any(|message| message.contains("and is open as")));
        let mut run = fixture::clean_run();
        for log in run.logs.values_mut() {
            let duplicate = log.last().cloned().unwrap();
            log.push(duplicate);
        }
        assert!(run_check(&run)[0].contains("which was not open"));
    }
}
