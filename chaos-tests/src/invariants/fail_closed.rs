//! Invariant P7: fail closed. A barrier opens only on a committed entry that releases the container, and never while no
//! node has a quorum. Only released or seized containers leave.
//!
//! No container is released if required evidence is missing, inconclusive, stale or not authentic, or if it was
//! measured by a drifting device. Nor is it released after a scan whose readings were all forged, replayed, from
//! another boot or from a skewed clock. The requirements are derived here from the policy and the container's
//! selection, independently of the engine.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{DetectionCapability, Evidence as SensorEvidence};
use portcullis_domain::fusion::{MAX_DEVICE_CLOCK_SKEW_MS, Verdict};
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{Policy, Requirement, Scope, Tier};
use portcullis_ledger::audit::{AuditInvariant, authorizes_release};
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{DecodedLog, Evidence, LogReplay, Violations};
use crate::evidence::decoded_log::ConclusionInputs;
use crate::history::{Request, SensorFault, SensorFaultEvent};
use crate::write::CallOutcome;

pub(super) fn check(evidence: &Evidence, log: &DecodedLog, replayed: &LogReplay) -> Violations {
    let mut violations = Violations::from_audit("P7", log, AuditInvariant::LeavesFree);
    check_barrier_orders(evidence, log, &mut violations);
    check_scan_joins(evidence, log, &mut violations);
    let sensor_faults = &evidence.history.wrongs;
    for conclusion in &replayed.judged {
        let Some(leaf) = log.leaf(conclusion.entry) else {
            continue;
        };
        let Event::Concluded {
            inspection,
            evidence: positions,
            verdict,
            ..
        } = &leaf.event
        else {
            continue;
        };
        if verdict.tier != Tier::Release {
            continue;
        }
        let Some(policy) = &conclusion.policy else {
            violations.add(format!(
                "entry {} releases {inspection} by a policy that the log does not have",
                conclusion.entry
            ));
            continue;
        };
        for fault in invalid_scans(sensor_faults, conclusion) {
            violations.add(format!(
                "entry {} releases {inspection}, though every reading of {} in its pass was a {}",
                conclusion.entry,
                fault.device,
                fault.misdeed.as_str()
            ));
        }
        let pieces = conclusion.case.evidence_at(positions);
        for chart in drifting_charts(policy, conclusion, &pieces, verdict) {
            violations.add(format!(
                "entry {} releases {inspection}, although {chart} is drifting",
                conclusion.entry
            ));
        }
        for reason in unmet_requirements(policy, conclusion, &pieces, verdict, leaf.at) {
            violations.add(format!(
                "entry {} releases {inspection}, although {reason}",
                conclusion.entry
            ));
        }
        for piece in pieces {
            for fault in undetected_tampering(sensor_faults, conclusion, piece) {
                violations.add(format!(
                    "entry {} releases {inspection} by readings of {}, among which number {} was a {} without any finding",
                    conclusion.entry,
                    fault.device,
                    fault.sequence,
                    fault.misdeed.as_str()
                ));
            }
        }
    }
    violations
}

fn check_barrier_orders(evidence: &Evidence, log: &DecodedLog, violations: &mut Violations) {
    let quorum_outages = &evidence.cut_off;
    for order in evidence.history.orders.iter().filter(|order| order.open) {
        let description = format!(
            "{} was ordered at {:?} to open for {} ({}) by entry {}",
            order.device, order.given.at, order.equipment, order.inspection, order.entry
        );
        let cited_leaf = log.leaf(order.entry.0);
        if !cited_leaf.is_some_and(|leaf| authorizes_release(leaf, order.inspection, &order.equipment)) {
            violations.add(format!("{description}, which does not release it"));
        }
        if quorum_outages
            .iter()
            .any(|outage| outage.from <= order.given.at && order.given.at <= outage.until)
        {
            violations.add(format!("{description}, while no node had a quorum"));
        }
    }
}

/// A scan without a container number is joined to the container that seems to have been passing its lane. Checks that a
/// wrong join is undone once the right container has been reported. Two trucks may swap equal weighings.
fn check_scan_joins(evidence: &Evidence, log: &DecodedLog, violations: &mut Violations) {
    let (mut unidentified_records, mut identified) = (BTreeMap::new(), BTreeSet::new());
    let mut masses_kg = BTreeMap::new();
    for operation in &evidence.history.operations {
        if let Request::SubmitScan(request) = &*operation.request
            && let Some(submitted) = &request.record
            && let CallOutcome::Applied(response) = &operation.told
        {
            if submitted.containers.is_empty() {
                let response = pb::SubmitScanResponse::decode(&**response).unwrap_or_default();
                unidentified_records.insert(response.scan.to_vec(), &submitted.record_id);
                masses_kg.extend(gross_kg(submitted).map(|kg| (submitted.record_id.as_str(), kg)));
            } else {
                identified.insert(&submitted.record_id);
            }
        }
    }
    let mut joined = BTreeMap::new();
    for (entry, leaf) in &log.leaves {
        match &leaf.event {
            Event::ScanRecorded { equipment, scan, .. } if scan.is_joined() => {
                _ = joined.insert((scan.id, equipment), entry)
            }
            Event::ScanDetached { equipment, scan, .. } => _ = joined.remove(&(*scan, equipment)),
            _ => {}
        }
    }
    for ((id, equipment), entry) in joined {
        if let Some(record_id) = unidentified_records
            .get(&id.0[..])
            .filter(|record_id| identified.contains(*record_id) && !record_id.starts_with(equipment.as_str()))
            && !equals_own_weighing(&masses_kg, record_id, equipment.as_str())
        {
            violations.add(format!("entry {entry} joins the record of {record_id} to {equipment}"));
        }
    }
}

fn gross_kg(record: &pb::ScanRecord) -> Option<u64> {
    let ticket: serde_json::Value = serde_json::from_slice(&record.files.first()?.content).ok()?;
    ticket["gross_kg"].as_u64()
}

/// Returns whether `container` had the record's mass in the same convoy. A record's id is `CONTAINER/CONVOY`.
fn equals_own_weighing(masses_kg: &BTreeMap<&str, u64>, record_id: &str, container: &str) -> bool {
    const EQUAL_WITHIN_KG: u64 = 500;
    let convoy = record_id.rsplit('/').next().unwrap_or_default();
    let own = masses_kg.get(format!("{container}/{convoy}").as_str());
    own.zip(masses_kg.get(record_id))
        .is_some_and(|(own, joined)| own.abs_diff(*joined) <= EQUAL_WITHIN_KG)
}

/// The drift charts in alarm that forbid releasing this container.
fn drifting_charts<'a>(
    policy: &Policy,
    conclusion: &'a ConclusionInputs,
    pieces: &[&SensorEvidence],
    verdict: &Verdict,
) -> Vec<&'a ChartKey> {
    let Some(drift_baseline) = &policy.watch else {
        return Vec::new();
    };
    let is_relevant = |chart: &&ChartKey| match chart {
        ChartKey::Device(device) => pieces.iter().any(|piece| {
            let contributed = piece.steps.iter().any(|step| step.sample <= verdict.at_sample);
            contributed && piece.readings.as_ref().is_some_and(|range| range.device == *device)
        }),
        ChartKey::Algorithm(name) => pieces.iter().any(|piece| piece.modality.custom_name() == Some(*name)),
        // These charts cover the whole port: the weights of declarations, and the fraction of containers per outcome.
        ChartKey::Declarations | ChartKey::Share(_) => drift_baseline.port_tier != Tier::Release,
    };
    conclusion.adrift.iter().filter(is_relevant).collect()
}

/// The requirements of the policy and the selection that this container does not meet.
fn unmet_requirements(
    policy: &Policy,
    conclusion: &ConclusionInputs,
    pieces: &[&SensorEvidence],
    verdict: &Verdict,
    now: Timestamp,
) -> Vec<String> {
    let manifest = &conclusion.case.manifest;
    let applies = |requirement: &&Requirement| match &requirement.scope {
        Scope::Every => true,
        Scope::Laden => !manifest.empty,
        Scope::Commodity(prefix) => manifest
            .goods
            .iter()
            .any(|item| item.commodity_code.starts_with(prefix)),
    };
    let is_conclusive = |requirement: &Requirement, piece: &SensorEvidence| {
        let step = piece.steps.iter().rfind(|step| step.sample <= verdict.at_sample);
        step.is_some_and(|step| match step.ability {
            DetectionCapability::Clear => true,
            DetectionCapability::Degraded => requirement.degraded_is_enough,
            // The sensor could not observe the load.
            DetectionCapability::Shielded => false,
        })
    };
    let is_fresh = |requirement: &Requirement, piece: &SensorEvidence| {
        let limit = policy
            .maximum_ages
            .iter()
            .find(|limit| limit.modality == requirement.modality);
        let age_ms = now.0.saturating_sub(piece.captured_at.0);
        let ahead_ms = piece.captured_at.0.saturating_sub(now.0);
        limit.is_none_or(|limit| age_ms / 1000 <= u64::from(limit.seconds) && ahead_ms <= MAX_DEVICE_CLOCK_SKEW_MS)
    };
    let selection = conclusion.case.targeting.selection.as_deref();
    let needs_scan = selection.is_none_or(|selection| selection.controls.scan);
    let required_by_policy = policy.required.iter().filter(applies).filter(|_| needs_scan).cloned();
    let required_by_selection = selection
        .iter()
        .flat_map(|selection| selection.controls.sensors.iter().chain(&selection.passive));
    let required_by_selection = required_by_selection.map(|&modality| {
        let mut policy_requirements = policy.required.iter().filter(|required| required.modality == modality);
        Requirement {
            modality,
            scope: Scope::Every,
            degraded_is_enough: policy_requirements
                .next()
                .is_none_or(|required| required.degraded_is_enough),
            otherwise: Tier::Review,
        }
    });
    let mut reasons = Vec::new();
    for requirement in &required_by_policy.chain(required_by_selection).collect::<Vec<_>>() {
        let mut candidates = pieces.iter().filter(|piece| piece.modality == requirement.modality);
        if !candidates.clone().any(|piece| is_conclusive(requirement, piece)) {
            reasons.push(format!("required {} is missing or inconclusive", requirement.modality));
        } else if !candidates.any(|piece| is_conclusive(requirement, piece) && is_fresh(requirement, piece)) {
            reasons.push(format!(
                "required {} is too old, or of no known age",
                requirement.modality
            ));
        }
    }
    for rule in policy.findings.iter().filter(|rule| rule.tier != Tier::Release) {
        let findings = pieces.iter().flat_map(|piece| &piece.findings);
        let mut before_verdict = findings.filter(|recorded| recorded.sample <= verdict.at_sample);
        if before_verdict.any(|recorded| recorded.finding.code == rule.code) {
            reasons.push(format!("{} forbids a release", rule.code));
        }
    }
    reasons
}

/// Returns the faults that invalidated all of a sensor's readings in the concluded pass, whether or not the policy
/// requires the sensor.
fn invalid_scans<'a>(
    faults: &'a [SensorFaultEvent],
    conclusion: &ConclusionInputs,
) -> impl Iterator<Item = &'a SensorFaultEvent> {
    let pass = (conclusion.case.no, conclusion.case.passes);
    faults
        .iter()
        .filter(move |fault| fault.all && (fault.inspection, fault.pass) == pass)
}

/// Returns the injected forgeries and sequence gaps in the readings from which `piece` was computed. Returns none if
/// `piece` has a finding, because the tampering then counts as detected.
fn undetected_tampering<'a>(
    faults: &'a [SensorFaultEvent],
    conclusion: &ConclusionInputs,
    piece: &SensorEvidence,
) -> impl Iterator<Item = &'a SensorFaultEvent> {
    let range = piece.readings.clone().filter(|_| piece.findings.is_empty());
    let pass = (conclusion.case.no, conclusion.case.passes);
    faults.iter().filter(move |fault| {
        matches!(fault.misdeed, SensorFault::Forge | SensorFault::Gap)
            && (fault.inspection, fault.pass) == pass
            && range.as_ref().is_some_and(|range| {
                range.device == fault.device
                    && range.boot == fault.boot
                    && (range.first..=range.last).contains(&fault.sequence)
            })
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use portcullis_domain::evidence::Modality;
    use portcullis_domain::finding::FindingCode;

    use super::super::{QuorumOutage, fixture};
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        let log = DecodedLog::from_evidence(evidence);
        fixture::messages(check(evidence, &log, &LogReplay::from_log(&log)))
    }

    #[test]
    fn only_an_equal_weighing_of_the_same_convoy_may_be_swapped() {
        let masses_kg = BTreeMap::from([("A/4", 36_464), ("B/4", 36_506), ("C/4", 36_965), ("D/5", 36_464)]);
        let swappable = ["B", "C", "D", "E"].map(|container| equals_own_weighing(&masses_kg, "A/4", container));
        assert_eq!(swappable, [true, false, false, false]);
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_open_order_without_a_release() {
        let mut run = fixture::clean_run();
        run.history.orders[0].entry.0 = 4000;
        assert!(run_check(&run)[0].contains("which does not release it"));
        let mut run = fixture::clean_run();
        let shut = run.history.orders.iter_mut().find(|order| !order.open).unwrap();
        shut.open = true;
        assert!(run_check(&run)[0].contains("which does not release it"));
    }

    #[test]
    fn detects_departure_before_release() {
        let mut run = fixture::clean_run();
        let conclusion = fixture::first_conclusion_entry();
        for log in run.logs.values_mut() {
            log.remove(conclusion);
        }
        let violations = run_check(&run);
        assert!(
            violations.iter().any(|message| message.contains("not free to go")),
            "{violations:?}"
        );
    }

    #[test]
    fn detects_open_order_without_a_quorum() {
        let mut run = fixture::clean_run();
        run.cut_off = vec![QuorumOutage {
            from: Duration::ZERO,
            until: Duration::from_secs(1000),
        }];
        assert!(run_check(&run)[0].contains("while no node had a quorum"));
    }

    #[test]
    fn detects_release_on_missing_shielded_stale_or_rejected_evidence() {
        let without_ocr =
            fixture::run_with_edited_evidence(|pieces| pieces.retain(|piece| piece.modality != Modality::Ocr));
        assert!(
            run_check(&without_ocr)[0].contains("required ocr is missing"),
            "{:?}",
            run_check(&without_ocr)
        );
        let shielded = fixture::run_with_edited_evidence(|pieces| {
            for step in &mut pieces[0].steps {
                step.ability = DetectionCapability::Shielded;
            }
        });
        assert!(run_check(&shielded)[0].contains("inconclusive"));
        let old = fixture::run_with_edited_evidence(|pieces| pieces[0].captured_at = Timestamp(1));
        assert!(run_check(&old)[0].contains("is too old"));
        let ahead =
            fixture::run_with_edited_evidence(|pieces| pieces[0].captured_at.0 += 10 * MAX_DEVICE_CLOCK_SKEW_MS);
        assert!(run_check(&ahead)[0].contains("of no known age"));
        let refused = fixture::run_with_edited_evidence(|pieces| {
            pieces[0].findings = vec![fixture::finding(FindingCode::ReadingRefused)]
        });
        assert!(run_check(&refused)[0].contains("READING_REFUSED forbids a release"));
    }

    #[test]
    fn detects_forged_reading_without_a_finding() {
        let mut run = fixture::clean_run();
        let mut fault = fixture::sensor_fault(&run, SensorFault::Forge);
        run.history.wrongs.push(fault.clone());
        assert!(run_check(&run)[0].contains("was a forge without any finding"));
        fault.sequence += 1000;
        run.history.wrongs = vec![fault];
        assert_eq!(run_check(&run), [""; 0], "the forged reading was not used");
    }

    #[test]
    fn detects_release_after_an_invalid_scan_by_any_sensor() {
        let mut run = fixture::clean_run();
        let mut fault = fixture::sensor_fault(&run, SensorFault::WrongClock);
        fault.device = "lane-1-trace".parse().unwrap();
        fault.all = true;
        run.history.wrongs = vec![fault.clone()];
        assert!(run_check(&run)[0].contains("every reading of lane-1-trace in its pass was a wrong_clock"));
        fault.pass.0 += 1;
        run.history.wrongs = vec![fault];
        assert_eq!(run_check(&run), [""; 0], "the fault was in a different pass");
    }
}
