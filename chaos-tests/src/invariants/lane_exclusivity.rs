//! P4: lane exclusivity. A container is on at most one lane. A lane scans at most one container and has at most one
//! more assigned to it.

use portcullis_domain::audit::Promise;

use super::{Record, Violations};

pub(super) fn check(record: &Record) -> Violations {
    Violations::by_audit("P4", record, Promise::OneLane)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::id::{InspectionNo, LaneId};

    use super::super::{Evidence, sample};
    use super::*;

    fn judge(evidence: &Evidence) -> Vec<String> {
        sample::messages(check(&Record::of(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(judge(&sample::run()), [""; 0]);
    }

    #[test]
    fn a_container_on_two_lanes_and_a_lane_with_two_containers_are_found() {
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
        let two_lanes = sample::and_then(vec![assigned(inspection, 1), assigned(inspection, 2)]);
        assert!(judge(&two_lanes)[0].contains("is on"));
        let two_called = sample::and_then(vec![assigned(inspection, 1), assigned(other, 1)]);
        assert!(judge(&two_called)[0].contains("is called up to"));
        let two_in_pass = sample::and_then(vec![
            assigned(inspection, 1),
            started(inspection),
            assigned(other, 1),
            started(other),
        ]);
        assert!(judge(&two_in_pass)[0].contains("is in one"));
        let out_of_nowhere = sample::and_then(vec![started(inspection)]);
        assert!(judge(&out_of_nowhere)[0].contains("to which None is called up"));
    }

    #[test]
    fn a_container_that_is_open_twice_or_leaves_twice_is_found() {
        let mut run = sample::run();
        let announced = usize::try_from(sample::first_announcement()).unwrap();
        for log in run.logs.values_mut() {
            let again = log[announced].clone();
            log.extend([again.clone(), again]);
        }
        assert!(judge(&run).iter().any(|what| what.contains("and is open as")));
        let mut run = sample::run();
        for log in run.logs.values_mut() {
            let again = log.last().cloned().unwrap();
            log.push(again);
        }
        assert!(judge(&run)[0].contains("which was not open"));
    }
}
