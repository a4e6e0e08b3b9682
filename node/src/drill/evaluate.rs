//! Evaluates a drill's observations into checks and a verdict.

use std::time::Duration;

use portcullis_config::{DrillFile, FaultAction};
use portcullis_domain::drill::DrillVerdict;
use portcullis_proto::v1;

use super::device_fault::DeviceRecord;
use super::faults::{FaultRecord, describe_action};
use super::log::LogReader;
use super::probe_writes::ProbeResults;
use super::report::{Check, FaultReport, format_seconds};
use super::to_millis;
use crate::personal_data_replication;

/// A drill with fewer acknowledged writes is inconclusive.
const MIN_ACKNOWLEDGED_WRITES: usize = 20;

/// Reports a fault's effect and the cluster's recovery times. `speed` is the speed of the port's clock relative to real
/// time.
pub(super) fn fault_report(record: &FaultRecord, probes: &ProbeResults, logs: &[LogReader], speed: f64) -> FaultReport {
    let injected_ms = to_millis(record.injected_at);
    let since_injection = |time: Duration| to_millis(time).saturating_sub(injected_ms);
    let detections = logs
        .iter()
        .flat_map(|log| &log.detected_failures)
        .filter(|(node, _)| Some(*node) == record.node);
    let detections = detections.map(|(_, port_ms)| (*port_ms as f64 / speed) as u64);
    let fault_window = injected_ms..=record.recovered_at.map_or(u64::MAX, to_millis);
    let device = record.device.as_ref();
    FaultReport {
        node: record.node,
        lane: device.map(|device| device.lane),
        what: device.map_or_else(
            || describe_action(record.kind),
            |device| format!("loses {}", device.name),
        ),
        after_ms: injected_ms,
        noticed_ms: detections
            .filter(|time| fault_window.contains(time))
            .min()
            .map(|time| time - injected_ms)
            .or(device.and_then(|device| device.noticed_after).map(to_millis)),
        new_leader_ms: record.new_leader_at.map(since_injection),
        first_answer_ms: record.node.and(probes.time_to_first_ack(injected_ms)),
        back_ms: record.recovered_at.map(since_injection),
        // Evidence that the fault had an effect, or else the reason why there is none.
        proof: record.observed_effect.clone().ok(),
        why_not: record.observed_effect.clone().err(),
    }
}

/// Checks the longest gap between acknowledged writes against the drill's limit.
pub(super) fn check_availability(drill: &DrillFile, (gap_ms, gap_start_ms): (u64, u64)) -> Check {
    let invariants = &drill.holds;
    let limit = u64::from(invariants.silent_at_most_ms);
    let found = format!(
        "at most {} without a response, starting at {}; the limit is {}",
        format_seconds(gap_ms),
        format_seconds(gap_start_ms),
        format_seconds(limit)
    );
    Check::new("The cluster went on answering", gap_ms <= limit, found)
}

pub(super) fn check_recovery(drill: &DrillFile, recovery: &Result<Duration, String>) -> Check {
    let found = match recovery {
        Ok(time) => format!("{} after the last fault", format_seconds(to_millis(*time))),
        Err(unmet_condition) => format!("{unmet_condition}; the limit is {} s", drill.holds.back_within_s),
    };
    Check::new("Every node is back and has no fault", recovery.is_ok(), found)
}

/// Checks the median write latency during the given phase of the drill.
pub(super) fn check_steady_state(drill: &DrillFile, phase: &str, median_ms: Option<u64>) -> Check {
    let limit = u64::from(drill.steady.answers_within_ms);
    let found = match median_ms {
        Some(median_ms) => format!("the median write took {median_ms} ms; the limit is {limit} ms"),
        None => "no write was acknowledged".to_owned(),
    };
    Check::new(
        format!("The cluster was steady {phase}"),
        median_ms.is_some_and(|median_ms| median_ms <= limit),
        found,
    )
}

/// Checks that no node kept running after a disk failure. Returns `None` if no disk failed.
pub(super) fn check_disk_failures(records: &[FaultRecord]) -> Option<Check> {
    let failed = records
        .iter()
        .filter(|record| record.kind == FaultAction::FailingDisk && record.observed_effect.is_ok())
        .count();
    let kept_running = records.iter().filter(|record| record.ignored_disk_failure).count();
    (failed > 0).then(|| {
        Check::new(
            "No node went on without its disk",
            kept_running == 0,
            format!("{kept_running} of {failed} did"),
        )
    })
}

/// Checks that no personal data was lost (invariant P21). Returns `None` if no node reports a personal data store.
/// `lost_before` is the number of records already lost when the drill started.
pub(super) fn check_personal_data(lost_before: u64, after: &v1::GetPersonalDataCopiesResponse) -> Option<Check> {
    let responding = after.nodes.iter().filter(|node| node.answered);
    // `after.lost` alone may be too low, because a record counts as lost only once a node has asked all its peers for
    // it. So also count the records that even the most complete node is missing.
    let missing_everywhere = responding.map(|node| node.missing + after.lost).min()?;
    let found = match missing_everywhere.saturating_sub(lost_before) {
        0 => personal_data_replication::summary(after),
        newly_lost => format!("no node that responds has {newly_lost} records"),
    };
    Some(Check::new(
        "No personal data is lost",
        missing_everywhere <= lost_before,
        found,
    ))
}

/// Checks that an alarm of `kind` was raised. Except for lane alarms, it must concern a node that the drill targeted.
pub(super) fn check_alarm(kind: &str, alarms: &[String], records: &[FaultRecord]) -> Check {
    let was_targeted = |node: &str| records.iter().any(|record| record.node == node.parse().ok());
    let is_expected =
        |(alarm_kind, subject): (&str, &str)| alarm_kind == kind && (kind == "lane" || was_targeted(subject));
    let raised = alarms
        .iter()
        .find(|alarm| alarm.split_once(':').is_some_and(is_expected));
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
    pub(super) invariants: Vec<Check>,
    /// Checks that must pass if the drill completes.
    pub(super) expectations: Vec<Check>,
    /// The reason, if the drill was aborted.
    pub(super) abort_reason: Option<String>,
    /// The reason, if some checks could not be evaluated.
    pub(super) unverified_reason: Option<String>,
    pub(super) faults: Vec<FaultReport>,
    pub(super) acknowledged_writes: usize,
}

impl Observations {
    pub(super) fn add_device(&mut self, device: DeviceRecord) {
        self.invariants.push(device.releases);
        for expectation in device.expectations {
            match expectation {
                Ok(check) => self.expectations.push(check),
                Err(reason) => self.unverified_reason = self.unverified_reason.take().or(Some(reason)),
            }
        }
    }

    /// Returns the verdict and its reason.
    pub(super) fn verdict(&self) -> (DrillVerdict, String) {
        let first_failure = |checks: &[Check]| checks.iter().find(|check| !check.passed).map(Check::failure_message);
        let ineffective_fault = self
            .faults
            .iter()
            .find_map(|fault| Some(format!("{}: {}", fault.description(), fault.why_not.as_ref()?)));
        let too_few_writes = (self.acknowledged_writes < MIN_ACKNOWLEDGED_WRITES)
            .then(|| format!("only {} writes were acknowledged", self.acknowledged_writes));
        let by_severity = [
            (DrillVerdict::Failed, first_failure(&self.invariants)),
            (DrillVerdict::Aborted, self.abort_reason.clone()),
            (DrillVerdict::Failed, first_failure(&self.expectations)),
            (
                DrillVerdict::Inconclusive,
                self.unverified_reason.clone().or(ineffective_fault).or(too_few_writes),
            ),
        ];
        let found = by_severity
            .into_iter()
            .find_map(|(verdict, reason)| Some((verdict, reason?)));
        found.unwrap_or_else(|| (DrillVerdict::Passed, "every check passed".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_reflects_the_most_severe_observation() {
        let mut observations = Observations {
            acknowledged_writes: 100,
            ..Observations::default()
        };
        assert_eq!(observations.verdict().0, DrillVerdict::Passed);
        let ineffective_fault = FaultReport {
            why_not: Some("it had no effect".to_owned()),
            ..FaultReport::default()
        };
        for inconclusive in [
            Observations::default(),
            Observations {
                faults: vec![ineffective_fault],
                ..observations.clone()
            },
            Observations {
                unverified_reason: Some("unread".to_owned()),
                ..observations.clone()
            },
        ] {
            assert_eq!(inconclusive.verdict().0, DrillVerdict::Inconclusive, "{inconclusive:?}");
        }
        observations
            .expectations
            .push(Check::new("All are back", false, "one is not"));
        assert_eq!(observations.verdict().0, DrillVerdict::Failed);
        observations.abort_reason = Some("stopped".to_owned());
        assert_eq!(observations.verdict().0, DrillVerdict::Aborted);
        observations
            .invariants
            .push(Check::new("None is lost", false, "one is"));
        assert_eq!(
            observations.verdict(),
            (DrillVerdict::Failed, "\"None is lost\" failed: one is".to_owned())
        );
    }
}
