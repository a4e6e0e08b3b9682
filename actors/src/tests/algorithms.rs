//! Opaque readings go to an external algorithm, whose result or failure is recorded with the pass.

use std::sync::Arc;

use portcullis_domain::command::ExternalBody;
use portcullis_domain::evidence::{Evidence, Modality, Score, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::message::FromDevice;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::{Algorithm, Coefficient, Policy, Requirement, Scope, ScorePoint, SensorKind, Tier};
use portcullis_domain::reading::ReadingContent;

use super::port::*;
use crate::Reinterpreter;

fn requiring(model: &str) -> Policy {
    let (mut policy, name) = (Policy::first(), "sniffer".parse().unwrap());
    let modality = Modality::Custom(name);
    let point = |score, weight| ScorePoint {
        score: Score(score),
        weight,
    };
    policy.name = model.to_owned();
    policy.sensor_kinds.push(SensorKind {
        name,
        algorithm: Some(Algorithm {
            model: model.to_owned(),
            version: "1".to_owned(),
            input: modality,
        }),
        families: vec![ThreatFamily::Narcotics],
        calibration: vec![point(10_000_000, -5_000), point(20_000_000, 60_000)],
    });
    policy.coefficients.push(Coefficient {
        modality,
        permille: 1000,
    });
    policy.required.push(Requirement {
        modality,
        scope: Scope::Every,
        degraded_is_enough: false,
        otherwise: Tier::Review,
    });
    policy
}

/// One pass in which the sensor sends two readings of so many bytes.
async fn pass(model: &str, bytes: usize) -> (Arc<Port>, Arc<Inspection>) {
    let (port, policy) = (Port::new(), requiring(model));
    let modality = policy.sensor_kinds[0].modality();
    let _node = port.one_node().await;
    port.activate_newest_version();
    let mut lane = full_lane(LANE);
    lane.devices
        .push(device_spec("sniffer-1", DeviceKind::Sensor(modality)));
    // The pass's own deadline is then shorter than the timeout of the algorithm.
    lane.usual_pass_s = 3;
    port.external(ExternalBody::DefineLane(lane));
    port.external(ExternalBody::AdoptPolicy {
        policy: policy.into(),
        reason: String::new(),
    });
    port.until_placed(&ActorKey::Lane(LANE)).await;
    let mut device = TestDevice::attach(&port, LANE, "sniffer-1").await;
    let _orders = equip(&port, LANE).await;
    let no = port.announce(BOX);
    let (inspection, pass) = device.expect_start().await;
    for sample in 1..=2 {
        let content = ReadingContent::Opaque(vec![7; bytes]);
        device.measure(Some(inspection), sample, content).await;
    }
    device.say(FromDevice::PassEnded { inspection, pass }).await;
    port.until_concluded(no).await;
    let case = port.case(no);
    assert_eq!(case.passes.0, 1);
    (port, case)
}

/// The tier of such a pass, and the evidence of that sensor.
async fn scanned(model: &str, bytes: usize) -> (Tier, Vec<Evidence>) {
    let (_, case) = pass(model, bytes).await;
    let modality = requiring(model).sensor_kinds[0].modality();
    let evidence = case.evidence.iter().map(|recorded| Evidence::clone(&recorded.evidence));
    let own = evidence.filter(|one| one.modality == modality).collect();
    (case.conclusion.as_ref().unwrap().verdict.tier, own)
}

#[tokio::test(start_paused = true)]
async fn the_score_of_opaque_readings_is_recorded_once_and_decides() {
    for (bytes, score, tier) in [(2, 4, Tier::Release), (15, 30, Tier::Exam)] {
        let (concluded, evidence) = scanned("length", bytes).await;
        let scores = Vec::from_iter(evidence.iter().map(|one| one.score));
        assert_eq!((concluded, scores), (tier, vec![Some(Score(score * 1_000_000))]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_timeout_holds_the_container_without_aborting_its_pass() {
    let (tier, evidence) = scanned("stalls", 2).await;
    let finding = &evidence[0].findings.last().unwrap().finding;
    assert_eq!(
        (tier, finding.code, &*finding.field),
        (Tier::Review, FindingCode::AlgorithmFailed, "timeout")
    );
}

#[tokio::test(start_paused = true)]
async fn a_candidate_scores_stored_readings_only_with_an_algorithm_that_has_not_seen_them() {
    let (port, case) = pass("stalls", 15).await;
    let candidate = |model| Reinterpreter::new(&port.ledger(), requiring(model).into());
    assert!(candidate("stalls").inputs(&case).is_empty());
    let (candidate, shared) = (candidate("length"), Shared(Arc::clone(&port)));
    let [recorded] = candidate.inputs(&case)[..] else {
        panic!("one sensor")
    };
    let stored = [(recorded, Arc::clone(&port.blobs.lock().unwrap()[&recorded.digest]))];
    let evidence = candidate.evidence(&case, &stored, &shared, &shared).await.unwrap();
    let again = case.with_evidence(&evidence, case.evidence[0].entry, port.now());
    assert_eq!(again.evidence.len(), case.evidence.len());
    assert_eq!(port.ledger().verdict_of(&again, candidate.policy()).tier, Tier::Exam);
}
