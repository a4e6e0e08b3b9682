//! Evaluates a drill's observations into checks and a verdict.

use std::time::Duration;

use portcullis_config::{Does, DrillFile};
use portcullis_domain::drill::DrillVerdict;
use portcullis_proto::v1;

use super::faults::{Done, words};
use super::log::Log;
use super::ms;
use super::probe_writes::ProbeResults;
use super::report::{Check, FaultReport, seconds};
use crate::personal_copies;

/// A drill with fewer acknowledged writes is inconclusive.
const WRITES_MIN: usize = 20;

/// Reports a fault's effect and the cluster's recovery times. `speed` is the speed of the port's clock relative to real
/// time.
pub(super) fn fault(done: &Done, probes: &ProbeResults, logs: &[Log], speed: f64) -> FaultReport {
    let at = ms(done.at);
    let since = |time: Duration| ms(time).saturating_sub(at);
    let noticed = logs
        .iter()
        .flat_map(|log| &log.noticed)
        .filter(|(node, _)| Some(*node) == done.node);
    let noticed = noticed.map(|(_, port_ms)| (*port_ms as f64 / speed) as u64);
    let meanwhile = at..=done.back.map_or(u64::MAX, ms);
    FaultReport {
        node: done.node,
        what: words(done.does),
        after_ms: at,
        noticed_ms: noticed
            .filter(|time| meanwhile.contains(time))
            .min()
            .map(|time| time - at),
        new_leader_ms: done.new_leader.map(since),
        first_answer_ms: done.node.and(probes.time_to_first_ack(at)),
        back_ms: done.back.map(since),
        proof: done.proof.clone().ok(),
        why_not: done.proof.clone().err(),
    }
}

/// Checks the longest gap between acknowledged writes against the drill's limit.
pub(super) fn answering(drill: &DrillFile, (silent, since): (u64, u64)) -> Check {
    let most = u64::from(drill.holds.silent_at_most_ms);
    let found = format!(
        "at most {} without a response, starting at {}; the limit is {}",
        seconds(silent),
        seconds(since),
        seconds(most)
    );
    Check::new("The cluster went on answering", silent <= most, found)
}

pub(super) fn back(drill: &DrillFile, back: &Result<Duration, String>) -> Check {
    let found = match back {
        Ok(time) => format!("{} after the last fault", seconds(ms(*time))),
        Err(missing) => format!("{missing}; the limit is {} s", drill.holds.back_within_s),
    };
    Check::new("Every node is back and has no fault", back.is_ok(), found)
}

/// Checks the median write latency during the given phase of the drill.
pub(super) fn steady(drill: &DrillFile, when: &str, usual: Option<u64>) -> Check {
    let most = u64::from(drill.steady.answers_within_ms);
    let found = match usual {
        Some(usual) => format!("the median write took {usual} ms; the limit is {most} ms"),
        None => "no write was acknowledged".to_owned(),
    };
    Check::new(
        format!("The cluster was steady {when}"),
        usual.is_some_and(|usual| usual <= most),
        found,
    )
}

/// Checks that no node kept running after a disk failure. Returns `None` if no disk failed.
pub(super) fn disks(done: &[Done]) -> Option<Check> {
    let failed = done
        .iter()
        .filter(|done| done.does == Does::FailingDisk && done.proof.is_ok())
        .count();
    let went_on = done.iter().filter(|done| done.ignored).count();
    (failed > 0).then(|| {
        Check::new(
            "No node went on without its disk",
            went_on == 0,
            format!("{went_on} of {failed} did"),
        )
    })
}

/// Checks that no personal data was lost (invariant P21). Returns `None` if no node reports a personal data store.
/// `lost_before` is the number of records already lost when the drill started.
pub(super) fn personal_data(lost_before: u64, after: &v1::GetPersonalDataCopiesResponse) -> Option<Check> {
    let answered = after.nodes.iter().filter(|node| node.answered);
    // A record missing from every node may not count as lost yet, because that requires a node to have queried all its
    // peers.
    let everywhere = answered.map(|node| node.missing + after.lost).min()?;
    let found = match everywhere.saturating_sub(lost_before) {
        0 => personal_copies::in_words(after),
        more => format!("no node that responds has {more} records"),
    };
    Some(Check::new("No personal data is lost", everywhere <= lost_before, found))
}

/// Checks that an alarm of `kind` was raised. Except for lane alarms, it must concern a node that the drill targeted.
pub(super) fn alarmed(kind: &str, alarms: &[String], done: &[Done]) -> Check {
    let is_hurt = |node: &str| done.iter().any(|done| done.node == node.parse().ok());
    let fits = |(of, about): (&str, &str)| of == kind && (kind == "lane" || is_hurt(about));
    let raised = alarms.iter().find(|alarm| alarm.split_once(':').is_some_and(fits));
    Check::new(
        format!("An alarm said so ({kind})"),
        raised.is_some(),
        raised.map_or("none was raised", String::as_str),
    )
}

/// The inputs to a drill's verdict.
#[derive(Debug, Clone, Default)]
pub(super) struct Observations {
    /// Checks that must pass even if the drill is aborted.
    pub(super) promises: Vec<Check>,
    /// Checks that must pass if the drill completes.
    pub(super) expected: Vec<Check>,
    /// The reason, if the drill was aborted.
    pub(super) aborted: Option<String>,
    /// The reason, if some checks could not be evaluated.
    pub(super) unseen: Option<String>,
    pub(super) faults: Vec<FaultReport>,
    pub(super) acknowledged: usize,
}

impl Observations {
    /// Returns the verdict and its reason.
    pub(super) fn verdict(&self) -> (DrillVerdict, String) {
        let broken = |checks: &[Check]| checks.iter().find(|check| !check.held).map(Check::complaint);
        let idle = self
            .faults
            .iter()
            .find_map(|fault| Some(format!("{}: {}", fault.said(), fault.why_not.as_ref()?)));
        let few =
            (self.acknowledged < WRITES_MIN).then(|| format!("only {} writes were acknowledged", self.acknowledged));
        let gravest_first = [
            (DrillVerdict::Failed, broken(&self.promises)),
            (DrillVerdict::Aborted, self.aborted.clone()),
            (DrillVerdict::Failed, broken(&self.expected)),
            (DrillVerdict::Inconclusive, self.unseen.clone().or(idle).or(few)),
        ];
        let found = gravest_first
            .into_iter()
            .find_map(|(verdict, why)| Some((verdict, why?)));
        found.unwrap_or_else(|| (DrillVerdict::Passed, "everything held".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drill_tells_nothing_without_a_fault_or_load_and_stopping_it_hides_no_broken_promise() {
        let mut seen = Observations {
            acknowledged: 100,
            ..Observations::default()
        };
        assert_eq!(seen.verdict().0, DrillVerdict::Passed);
        let idle = FaultReport {
            why_not: Some("it had no effect".to_owned()),
            ..FaultReport::default()
        };
        for doubtful in [
            Observations::default(),
            Observations {
                faults: vec![idle],
                ..seen.clone()
            },
            Observations {
                unseen: Some("unread".to_owned()),
                ..seen.clone()
            },
        ] {
            assert_eq!(doubtful.verdict().0, DrillVerdict::Inconclusive, "{doubtful:?}");
        }
        seen.expected.push(Check::new("All are back", false, "one is not"));
        assert_eq!(seen.verdict().0, DrillVerdict::Failed);
        seen.aborted = Some("stopped".to_owned());
        assert_eq!(seen.verdict().0, DrillVerdict::Aborted);
        seen.promises.push(Check::new("None is lost", false, "one is"));
        assert_eq!(
            seen.verdict(),
            (DrillVerdict::Failed, "\"None is lost\" did not hold: one is".to_owned())
        );
    }
}
