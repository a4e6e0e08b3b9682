//! Container numbers with a known outcome, with which an integrator rehearses each instruction. The nodes know nothing
//! of them: targeting rules select them, and a simulated officer decides their cases through the public API.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use portcullis_domain::id::Digest;
use portcullis_proto::{Call, v1 as pb};

use super::cluster_client::demo_context;
use super::officer::{examination_request, officer_context};
use super::port::SimulatedPort;
use super::watch::{follow_log, is_claim};

/// The container of the README and of the sample files. No rule selects it for a scan, because it could then not be
/// replayed on a lane with fewer sensors.
const EXAMPLE: &str = "CSQU3054383";
/// `docs/integrating.md` lists these.
const NUMBERS: [(&str, TestNumber); 5] = [
    (EXAMPLE, TestNumber::Released),
    ("DEMU0000016", TestNumber::Released),
    ("DEMU0000021", TestNumber::Held),
    ("DEMU0000037", TestNumber::Revoked),
    ("DEMU0000042", TestNumber::Absent),
];
/// Higher than the priority of any simulated cargo, so that an integrator does not wait behind a vessel's peak.
const PRIORITY: u32 = u8::MAX as u32;
/// The real time from a release to its revocation. A client that polls needs it to see both.
const REVOCATION_DELAY: Duration = Duration::from_secs(10);
const REVOCATION_REASON: &str = "The test number's release is revoked for voyage";
/// The release conditions that the scan of an honest load, the draw for a check, or a new voyage can open.
const CHANCE_CONDITIONS: [&str; 9] = [
    "decision",
    "suspicious_scan",
    "radiation",
    "nqr_alarm",
    "opaque_load",
    "image_review",
    "document_check",
    "examination",
    "contradiction",
];

/// The outcome of a test number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TestNumber {
    Released,
    Held,
    /// Released, and then held.
    Revoked,
    /// Its truck misses every call-up.
    Absent,
}

impl TestNumber {
    pub(super) fn parse(equipment: &str) -> Option<Self> {
        let (_, outcome) = NUMBERS.into_iter().find(|(number, _)| *number == equipment)?;
        Some(outcome)
    }
}

/// Adds the test numbers' rules, and starts their officer, who follows the log from `first_entry`.
///
/// # Errors
/// Fails if the cluster refuses a rule.
pub async fn serve_test_numbers(port: Arc<SimulatedPort>, first_entry: u64) -> anyhow::Result<()> {
    let first = pb::RuleDefinition {
        priority: PRIORITY,
        ..rule("first", pb::Channel::Unspecified, |_, _| true)
    };
    let scanned = rule("scanned", pb::Channel::Scan, |number, outcome| {
        number != EXAMPLE && outcome != TestNumber::Held
    });
    let held = rule("held", pb::Channel::Examination, |_, outcome| {
        outcome == TestNumber::Held
    });
    for rule in [first, scanned, held] {
        let request = pb::AddRuleRequest {
            context: Some(demo_context(&rule.name)),
            definition: Some(rule),
        };
        let result = port.nodes.write(&request).await;
        result.context("adding a rule for the test numbers")?;
    }
    let mut events = follow_log(port.nodes.clone(), first_entry, port.stop.clone());
    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            if let Some(outcome @ (TestNumber::Released | TestNumber::Revoked)) = TestNumber::parse(&event.equipment)
                && let Some(&inspection) = event.inspections.last()
            {
                attend(&port, inspection, outcome).await;
            }
        }
    });
    Ok(())
}

fn rule(name: &str, action: pb::Channel, applies_to: fn(&str, TestNumber) -> bool) -> pb::RuleDefinition {
    let numbers = NUMBERS
        .into_iter()
        .filter(|(number, outcome)| applies_to(number, *outcome));
    let numbers = Vec::from_iter(numbers.map(|(number, _)| number));
    pb::RuleDefinition {
        name: format!("test-numbers-{name}"),
        expression: format!("container.number in {numbers:?}"),
        action: action.into(),
        reason: "Integrators rehearse instructions with these numbers.".to_owned(),
        ignore_unknown: true,
        ..pb::RuleDefinition::default()
    }
}

/// Takes the next step towards the outcome. Each step logs an event, which leads to the next.
async fn attend(port: &Arc<SimulatedPort>, inspection: u64, outcome: TestNumber) {
    let Some(response) = port.read_inspection(inspection, pb::InspectionView::Full).await else {
        return;
    };
    let Some(case) = &response.inspection else { return };
    let revocation = format!("{REVOCATION_REASON} {:?}.", voyage(case));
    if case.may_leave() && outcome == TestNumber::Revoked {
        // Later events repeat this request, which has no effect until the voyage changes.
        let request_id = format!(
            "revocation-{inspection}-{:.16}",
            Digest::of(revocation.as_bytes()).to_string()
        );
        let (port, request) = (
            Arc::clone(port),
            ruling(&request_id, inspection, pb::Ruling::Hold, revocation),
        );
        tokio::spawn(async move {
            tokio::time::sleep(REVOCATION_DELAY).await;
            send(&port, &request).await;
        });
    } else if is_stopped_by_chance(case, &revocation) && !has_users_readings(case, &response.timeline) {
        if case.release_gate.iter().any(|open| open.kind == "examination") {
            return send(port, &examination_request(inspection, Vec::new())).await;
        }
        let request_id = format!("release-{inspection}-{}", case.version);
        let reason = "The test number holds only what is declared.".to_owned();
        let request = pb::AdjudicateRequest {
            facts: case.facts,
            // With TLS the demo is one person, and no image analyst.
            alone: true,
            ..ruling(&request_id, inspection, pb::Ruling::Release, reason)
        };
        send(port, &request).await;
    }
}

fn voyage(case: &pb::Inspection) -> &str {
    let routing = case.visit.as_ref().and_then(|visit| visit.routing.as_ref());
    let call = routing.and_then(|routing| routing.inbound.as_ref().or(routing.outbound.as_ref()));
    call.map_or("", |call| &call.voyage)
}

/// Returns whether only chance, or the revocation for an earlier voyage, stops the container. A user's ruling, hold or
/// watch list stands.
fn is_stopped_by_chance(case: &pb::Inspection, revocation: &str) -> bool {
    let is_outdated = |last: &pb::Adjudication| last.reason.starts_with(REVOCATION_REASON) && last.reason != revocation;
    // A lane's reading can be inconclusive, whereas an installed scanner's missing record is only late.
    let is_chance =
        |kind: &str| CHANCE_CONDITIONS.contains(&kind) || (kind == "missing_evidence" && case.scans.is_empty());
    matches!(case.stage(), pb::Stage::UnderReview | pb::Stage::Held)
        && case.adjudications.last().is_none_or(is_outdated)
        && case.release_gate.iter().all(|open| is_chance(&open.kind))
}

/// Returns whether the container was scanned without being sent to that lane, as it is with a user's own files.
fn has_users_readings(case: &pb::Inspection, timeline: &[pb::Event]) -> bool {
    let is_advised = |lane| (timeline.iter()).any(|event| event.kind == "lane_advised" && event.lane == Some(lane));
    timeline.iter().any(is_claim)
        || (case.scans.iter()).any(|scan| !scan.scanner_lane.or(scan.lane).is_some_and(is_advised))
}

fn ruling(request_id: &str, inspection: u64, ruling: pb::Ruling, reason: String) -> pb::AdjudicateRequest {
    pb::AdjudicateRequest {
        context: Some(officer_context(request_id)),
        inspection,
        ruling: ruling.into(),
        reason,
        ..pb::AdjudicateRequest::default()
    }
}

/// A refusal is no fault: the user may have changed the case, or reported its exit.
async fn send<R: Call>(port: &SimulatedPort, request: &R) {
    if let Err(status) = port.write(request, 0).await {
        tracing::debug!(%status, "the simulated officer's command was refused");
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::equipment::EquipmentId;

    use super::*;

    #[test]
    fn every_test_number_is_valid_and_documented() {
        for (number, _) in NUMBERS {
            assert_eq!(EquipmentId::new(number).unwrap().findings(), [], "{number}");
            assert!(include_str!("../../../../../docs/integrating.md").contains(number));
        }
    }

    #[test]
    fn the_officer_overrules_chance_and_an_earlier_voyage_but_no_user() {
        let revocation = |voyage: &str| format!("{REVOCATION_REASON} {voyage}");
        let is_overruled = |condition: &str, reason: Option<String>| {
            let case = pb::Inspection {
                stage: pb::Stage::Held.into(),
                release_gate: vec![pb::GateEntry {
                    kind: condition.to_owned(),
                    ..pb::GateEntry::default()
                }],
                adjudications: Vec::from_iter(reason.map(|reason| pb::Adjudication {
                    reason,
                    ..pb::Adjudication::default()
                })),
                ..pb::Inspection::default()
            };
            is_stopped_by_chance(&case, &revocation("2"))
        };
        assert!(is_overruled("image_review", None) && is_overruled("missing_evidence", None));
        assert!(is_overruled("decision", Some(revocation("1"))));
        assert!(!is_overruled("decision", Some(revocation("2"))));
        assert!(!is_overruled("decision", Some("a tip-off".to_owned())));
        assert!(!is_overruled("watchlist_hit", None));
    }
}
