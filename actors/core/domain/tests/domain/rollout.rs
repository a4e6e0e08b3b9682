//! Observe-only lanes, shadow and canary runs, and checkpoints.
//!
//! An observe-only lane records verdicts without issuing releases. In a shadow run, a candidate policy's verdicts are
//! only compared with those of the active policy. In a canary run, the candidate decides a sample of the containers.
//! Checkpoints are the criteria that a candidate must meet before a canary run or its activation.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, RolloutCommand};
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::{Evidence, Modality, SampleFinding, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{Digest, EntryNo, LaneId, SampleNo};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::outcome::RefusalReason::{self, CheckpointUnmet, InvalidArgument, OwnRuling, StalePlan};
use portcullis_domain::policy::{Policy, SensorKind, Tier};
use portcullis_domain::rollout::{Band, Canary, Comparison, Evaluation, FairnessCheck, Requirements, Side};
use portcullis_domain::search::Disposition;
use portcullis_domain::version::Version;
use portcullis_driver::build;
use portcullis_ledger::audit::Audit;
use portcullis_ledger::{Ending, Ledger, Run, UnmetCriterion};

use crate::golden::assert_strict_decoding;
use crate::selection::port::{CommandResult, PASSIVE_LANE, Port, SCANNING_LANE, policy, refusal_reason};

type EvidenceEdit = dyn Fn(&mut Evidence);

const CONTAINER: &str = "MSKU1234565";
const HOLD_RATE_BAND: Band = Band {
    low_ppm: 200_000,
    high_ppm: 300_000,
};
const EVALUATION: Evaluation = Evaluation {
    report: Digest([0xe0; 32]),
    // The evaluation had 40 compliant containers, of which the policy held 10.
    honest: 40,
    held: 10,
    interval: HOLD_RATE_BAND,
    threats: 20,
    detected: 15,
};

/// Returns the port's policy with its thresholds shifted by `delta` milli-decibans. Examination thresholds are never
/// lowered.
fn shifted_policy(delta: i32) -> Policy {
    let mut policy = policy(None);
    for rule in &mut policy.families {
        rule.review += delta;
        rule.exam += delta.max(0);
    }
    policy
}

fn strict_policy() -> Policy {
    shifted_policy(-50_000)
}

fn lenient_policy() -> Policy {
    Policy {
        findings: Vec::new(),
        required: Vec::new(),
        ..shifted_policy(50_000)
    }
}

fn canary(share_ppm: u32, lanes: &[LaneId]) -> Option<Canary> {
    Some(Canary {
        share_ppm,
        lanes: lanes.to_vec(),
        band: HOLD_RATE_BAND,
    })
}

fn set_weight(modality: Modality, family: ThreatFamily, weight: i32) -> impl Fn(&mut Evidence) {
    move |evidence| {
        if evidence.modality == modality {
            evidence.steps[0].weights = evidence.steps[0].weights.with_weight(family, weight);
        }
    }
}

fn add_portal_finding(code: FindingCode) -> impl Fn(&mut Evidence) {
    move |evidence| {
        let (sample, finding) = (SampleNo(1), Finding::new(code, "", ""));
        evidence
            .findings
            .extend((evidence.modality == Modality::Radiation).then_some(SampleFinding { sample, finding }));
    }
}

fn leave_clean(_: &mut Evidence) {}

fn container(number: usize) -> String {
    format!("TEST{number:07}")
}

impl Port {
    fn send_rollout(&mut self, by: &str, command: RolloutCommand) -> CommandResult {
        self.external(by, ExternalBody::Rollout(command))
    }

    fn propose(&mut self, policy: &Policy, evaluation: Option<Evaluation>) -> CommandResult {
        let policy = policy.clone().into();
        self.send_rollout("ana", RolloutCommand::Propose { policy, evaluation })
    }

    fn start_run(&mut self, policy: &Policy, canary: Option<Canary>) -> CommandResult {
        self.propose(policy, None)?;
        let (policy, reason) = (policy.digest(), String::new());
        self.send_rollout("ana", RolloutCommand::Start { policy, canary, reason })
    }

    fn sign_off(&mut self, by: &str, policy: &Policy) -> CommandResult {
        let (policy, reason) = (policy.digest(), "checked".to_owned());
        self.send_rollout(by, RolloutCommand::Approve { policy, reason })
    }

    fn activate(&mut self, policy: &Policy) -> CommandResult {
        let (policy, reason) = (policy.clone().into(), String::new());
        self.external("ana", ExternalBody::AdoptPolicy { policy, reason })
    }

    fn set_requirements(&mut self, requirements: Requirements) {
        let reason = "rules".to_owned();
        self.send_rollout("ana", RolloutCommand::Require { requirements, reason })
            .unwrap();
    }

    fn record_fairness(&mut self, containers: u64, disparities: u32) -> CommandResult {
        let (policy, check) = (
            strict_policy().digest(),
            FairnessCheck {
                containers,
                disparities,
            },
        );
        self.cluster(ClusterCommand::RecordFairness { policy, check })
    }

    fn set_observe_only(&mut self, observe_only: bool) {
        let command = RolloutCommand::SetLaneMode {
            lane: SCANNING_LANE,
            observe_only,
            reason: "trial".to_owned(),
        };
        self.send_rollout("ana", command).unwrap();
    }

    fn acknowledge(&mut self, by: &str, alarm: &str) -> CommandResult {
        let (alarm, reason) = (alarm.parse().unwrap(), "seen".to_owned());
        self.external(by, ExternalBody::AcknowledgeAlarm { alarm, reason })
    }

    fn current_run(&self) -> &Run {
        self.ledger.rollout().run.as_ref().unwrap()
    }

    fn run_ending(&self) -> Option<Ending> {
        self.current_run().ended.as_ref().map(|(ending, _)| *ending)
    }

    /// Announces a container and completes its pass, without a conclusion.
    fn record_pass(&mut self, container: &str, change: impl Fn(&mut Evidence)) {
        self.announce(container, "DE");
        let inspection = self.case(container).no;
        self.start_pass(inspection, SCANNING_LANE).unwrap();
        let mut evidence = self.sensor_evidence(SCANNING_LANE, build::narcotics_weights(-1000));
        // Put the X-ray evidence first, to match the order in the golden files.
        evidence.sort_by_key(|item| item.modality != Modality::Radiography);
        for item in &mut evidence {
            item.digest = Digest::of(&to_bytes(&self.commands_sent()));
            change(item);
        }
        self.finish_pass(inspection, SCANNING_LANE, evidence).unwrap();
    }

    /// Submits a canary assessment as the leader would. `reinterpret` simulates the candidate's models.
    fn assess(&mut self, container: &str, reinterpret: impl Fn(&mut Evidence)) -> CommandResult {
        let case = self.case(container);
        let changed = case.evidence.iter().filter_map(|recorded| {
            let mut item = Evidence::clone(&recorded.evidence);
            reinterpret(&mut item);
            (item != *recorded.evidence).then_some(item)
        });
        self.cluster(ClusterCommand::AssessCanary {
            run: self.current_run().started.entry,
            inspection: case.no,
            pass: case.passes,
            evidence: changed.collect(),
        })
    }

    fn conclude_with_policy(&mut self, container: &str, digest: Digest) -> Result<Stage, RefusalReason> {
        let inspection = self.case(container).no;
        self.conclude_under(inspection, digest).map_err(refusal_reason)?;
        Ok(self.stage(container))
    }

    /// Concludes as the fusion shard would. Returns the stage and whether the active policy decided.
    fn conclude_as_fusion(&mut self, container: &str) -> (Stage, bool) {
        let (digest, _) = self.ledger.deciding_policy(&self.case(container)).unwrap();
        let stage = self.conclude_with_policy(container, digest).unwrap();
        (stage, digest == self.ledger.policy().unwrap().0)
    }

    /// Scans and concludes a container. Returns its stage, and whether the active policy decided instead of the canary.
    fn screen(&mut self, container: &str, change: impl Fn(&mut Evidence)) -> (Stage, bool) {
        self.record_pass(container, change);
        if self.ledger.awaits_canary_assessment(&self.case(container)) {
            self.assess(container, leave_clean).unwrap();
        }
        self.conclude_as_fusion(container)
    }

    /// Records the shadow policy's verdict on a concluded container.
    fn compare_shadow(&mut self, container: &str) -> CommandResult {
        let case = self.case(container);
        let conclusion = case.conclusion.as_ref().unwrap();
        let candidate = self.ledger.policy_by_digest(&self.current_run().policy).unwrap();
        let verdict = self.ledger.compute_verdict(&case, candidate);
        let comparison = Comparison::from_verdicts(
            &case,
            conclusion.entry,
            conclusion.at,
            self.ledger.policy_by_digest(&conclusion.policy).unwrap(),
            &conclusion.verdict,
            Some(&verdict),
        );
        self.cluster(ClusterCommand::CompareShadow {
            run: self.current_run().started.entry,
            comparisons: vec![comparison],
        })
    }

    /// Runs [`Port::assert_consistent`], then asserts that the log passes the audit and that replaying it rebuilds the rollout
    /// state.
    fn check_rollout(&self) {
        self.assert_consistent();
        let (mut replayed, mut audit) = (Ledger::new(), Audit::default());
        for (entry, leaf) in (0..).zip(&self.leaves) {
            audit.check_entry(entry, leaf);
            replayed.replay(leaf.clone());
        }
        assert_eq!(replayed.rollout(), self.ledger.rollout());
        assert_eq!(replayed.alarms(), self.ledger.alarms());
        assert_eq!(audit.violations(), []);
    }
}

#[test]
fn observed_containers_depart_without_release_or_alarm() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.set_observe_only(true);
    let suspicious = set_weight(Modality::Radiography, ThreatFamily::Narcotics, 60_000);
    assert_eq!(port.screen(CONTAINER, leave_clean).0, Stage::Observed);
    assert_eq!(port.screen(&container(1), suspicious).0, Stage::Held);
    let tiers = [CONTAINER, &container(1)].map(|number| port.case(number).conclusion.as_ref().unwrap().verdict.tier);
    assert_eq!(tiers, [Tier::Release, Tier::Exam]);
    port.check_rollout();
    port.screen(&container(3), leave_clean);
    let observed = container(3);
    let no = port.case(&observed).no;
    port.examine(&observed, false).unwrap();
    port.depart(&observed).unwrap();
    assert_eq!(Disposition::of(&port.rebuild_from_log(no)), Disposition::Observed);
    // No event may clear a container to leave.
    assert!(
        port.leaves
            .iter()
            .all(|leaf| leaf.event.clearance_change() != Some(true))
    );
    assert_eq!(port.ledger.alarms().iter().count(), 0);

    port.adjudicate(CONTAINER, Ruling::Hold).unwrap();
    assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
    port.set_observe_only(false);
    assert_eq!(port.screen(&container(2), leave_clean).0, Stage::Released);
    port.check_rollout();
}

#[test]
fn holds_and_radiation_alarms_apply_on_an_observe_only_lane() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.set_observe_only(true);
    port.hold(CONTAINER).unwrap();
    assert_eq!(port.screen(CONTAINER, leave_clean).0, Stage::Held);
    port.screen(&container(1), add_portal_finding(FindingCode::NeutronAlarm));
    let alarm = AlarmKey::Radiation(container(1).parse().unwrap());
    assert!(port.ledger.alarms().is_raised(&alarm));
    port.hold(&container(1)).unwrap();
    assert_eq!(port.stage(&container(1)), Stage::Held);
    port.check_rollout();
}

#[test]
fn weakening_enforcement_raises_alarm_for_a_second_person() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.screen(CONTAINER, leave_clean);
    port.set_requirements(Requirements {
        second_approver: true,
        ..Requirements::default()
    });
    assert_eq!(port.ledger.alarms().iter().count(), 0);
    port.set_requirements(Requirements::default());
    port.set_observe_only(true);
    port.set_observe_only(false);
    for alarm in ["rollout:checkpoints", "observe:2"] {
        assert_eq!(port.acknowledge("ana", alarm), Err(OwnRuling));
        port.acknowledge("ben", alarm).unwrap();
    }
    assert_eq!(port.ledger.alarms().iter().count(), 0);
}

#[test]
fn audit_detects_observe_only_conclusion_on_enforcing_lane() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.set_observe_only(true);
    port.screen(CONTAINER, leave_clean);
    let mut audit = Audit::default();
    let is_not_mode_change = |leaf: &&Leaf| !matches!(leaf.event, Event::LaneModeSet { .. });
    for (entry, leaf) in (0..).zip(port.leaves.iter().filter(is_not_mode_change)) {
        audit.check_entry(entry, leaf);
    }
    assert!(audit.violations()[0].what.ends_with("which enforces"));
}

#[test]
fn a_shadow_run_changes_no_inspection_and_counts_each_conclusion_once() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.screen(&container(1), leave_clean);
    port.start_run(&strict_policy(), None).unwrap();
    assert_eq!(port.screen(CONTAINER, leave_clean), (Stage::Released, true));
    let before = port.case(CONTAINER);
    assert_eq!(
        port.compare_shadow(&container(1)),
        Err(StalePlan),
        "from before the run"
    );
    port.compare_shadow(CONTAINER).unwrap();
    assert_eq!(
        port.compare_shadow(CONTAINER),
        Err(StalePlan),
        "duplicate from a former leader"
    );
    assert_eq!(port.case(CONTAINER), before);
    let tally = &port.current_run().tally;
    assert_eq!(
        (tally.containers(), tally.active_held(), tally.candidate_held()),
        (1, 0, 1)
    );
    assert_eq!(tally.disagreements[0].candidate, Some(Tier::Review));
    assert_eq!(
        port.start_run(&lenient_policy(), None),
        Err(RefusalReason::RolloutRunning)
    );
    port.check_rollout();
}

#[test]
fn canary_rolls_back_when_hold_rate_is_too_high_or_low() {
    for (candidate, side, first_after_rollback) in
        [(strict_policy(), Side::Above, 8), (lenient_policy(), Side::Below, 35)]
    {
        let mut port = Port::at_version(Version::NEWEST, None);
        port.start_run(&candidate, canary(1_000_000, &[])).unwrap();
        let decided_by_active = |number: &usize| port.screen(&container(*number), leave_clean).1;
        assert_eq!((1..100).find(decided_by_active), Some(first_after_rollback));
        assert_eq!(port.run_ending(), Some(Ending::RolledBack(side)));
        assert!(port.ledger.alarms().is_raised(&"rollout:canary".parse().unwrap()));
        assert_eq!(port.screen(CONTAINER, leave_clean), (Stage::Released, true));
        port.check_rollout();
    }
}

#[test]
fn canary_within_band_runs_until_activated() {
    let (mut port, candidate) = (Port::at_version(Version::NEWEST, None), shifted_policy(1));
    port.start_run(&candidate, canary(1_000_000, &[])).unwrap();
    for number in 0..200 {
        let weight = if number % 4 == 0 { 20_000 } else { 0 };
        let change = set_weight(Modality::Radiography, ThreatFamily::Narcotics, weight);
        assert!(!port.screen(&container(number), change).1);
    }
    // A container assessed before the activation retains the evidence from the canary's models.
    port.record_pass(CONTAINER, leave_clean);
    port.assess(
        CONTAINER,
        set_weight(Modality::Radiography, ThreatFamily::Weapons, 60_000),
    )
    .unwrap();
    port.activate(&candidate).unwrap();
    assert_eq!(
        (port.conclude_as_fusion(CONTAINER), port.run_ending()),
        ((Stage::Held, true), Some(Ending::Activated))
    );
    port.check_rollout();
}

#[test]
fn canary_uses_its_own_models_but_cannot_override_nuclear_holds() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.start_run(&lenient_policy(), canary(1_000_000, &[])).unwrap();
    let detect_nothing = |evidence: &mut Evidence| {
        evidence.steps[0].weights = Default::default();
        evidence.findings.clear();
    };
    let dense = set_weight(Modality::Radiography, ThreatFamily::Nuclear, 20_000);
    let drugs = set_weight(Modality::Radiography, ThreatFamily::Narcotics, 60_000);
    let shielded = |evidence: &mut Evidence| {
        evidence.steps[0].ability = portcullis_domain::evidence::DetectionCapability::Shielded
    };
    let cases: [(&EvidenceEdit, _); 4] = [
        (&dense, (Stage::UnderReview, true)),
        (&add_portal_finding(FindingCode::NeutronAlarm), (Stage::Held, true)),
        (&shielded, (Stage::UnderReview, true)),
        (&drugs, (Stage::Released, false)),
    ];
    for (number, (change, expected)) in cases.into_iter().enumerate() {
        let container = container(number);
        port.record_pass(&container, change);
        port.assess(&container, detect_nothing).unwrap();
        if expected.1 {
            let refused = port.conclude_with_policy(&container, lenient_policy().digest());
            assert_eq!(refused, Err(RefusalReason::PolicyChanged));
        }
        assert_eq!(port.conclude_as_fusion(&container), expected);
    }
    // The candidate also holds this container, but its verdict would omit the dense object.
    port.record_pass(CONTAINER, &dense);
    let harsher = |evidence: &mut Evidence| {
        detect_nothing(evidence);
        set_weight(Modality::Radiography, ThreatFamily::People, 70_000)(evidence);
    };
    port.assess(CONTAINER, harsher).unwrap();
    assert_eq!(port.current_run().tally.candidate_held(), 1);
    // `tally.nuclear` counts the containers whose nuclear hold the candidate would drop or downgrade.
    assert_eq!(
        (port.conclude_as_fusion(CONTAINER), port.current_run().tally.nuclear),
        ((Stage::UnderReview, true), 4)
    );
    port.check_rollout();
}

#[test]
fn canary_cannot_release_without_evidence_required_by_active_policy() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.start_run(&lenient_policy(), canary(1_000_000, &[])).unwrap();
    let opaque = |evidence: &mut Evidence| {
        if evidence.modality == Modality::Radiography {
            evidence.steps[0].ability = portcullis_domain::evidence::DetectionCapability::Shielded;
        }
    };
    assert_eq!(port.screen(CONTAINER, opaque), (Stage::UnderReview, true));
    assert_eq!(
        (
            port.current_run().tally.disagreement_count(),
            port.current_run().tally.nuclear
        ),
        (1, 0)
    );
    port.check_rollout();
}

#[test]
fn canary_hold_for_degraded_portal_does_not_mask_nuclear_detection() {
    let mut port = Port::at_version(Version::NEWEST, None);
    let mut candidate = shifted_policy(50_000);
    candidate.required[0].degraded_is_enough = false;
    port.start_run(&candidate, canary(1_000_000, &[])).unwrap();
    let degraded_with_nuclear_signal = |evidence: &mut Evidence| {
        evidence.steps[0].ability = portcullis_domain::evidence::DetectionCapability::Degraded;
        set_weight(Modality::Radiation, ThreatFamily::Nuclear, 20_000)(evidence);
    };
    assert_eq!(
        port.screen(CONTAINER, degraded_with_nuclear_signal),
        (Stage::UnderReview, true)
    );
    assert_eq!(
        (
            port.current_run().tally.candidate_held(),
            port.current_run().tally.nuclear
        ),
        (1, 1)
    );
}

#[test]
fn dropping_a_custom_sensor_counts_as_nuclear_if_it_feeds_that_family() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.screen(CONTAINER, leave_clean);
    let (case, name) = (port.case(CONTAINER), "muon".parse().unwrap());
    let conclusion = case.conclusion.as_ref().unwrap();
    let (modality, tier) = (Modality::Custom(name), Tier::Review);
    let held = Verdict {
        tier,
        reasons: vec![Reason::Missing { modality, tier }],
        ..conclusion.verdict.clone()
    };
    for family in [ThreatFamily::Nuclear, ThreatFamily::Narcotics] {
        let mut active = policy(None);
        active.sensor_kinds.push(SensorKind {
            name,
            algorithm: None,
            families: vec![family],
            calibration: Vec::new(),
        });
        let released = Some(&conclusion.verdict);
        let comparison = Comparison::from_verdicts(&case, conclusion.entry, conclusion.at, &active, &held, released);
        assert_eq!(comparison.nuclear, family == ThreatFamily::Nuclear);
    }
}

#[test]
fn five_consecutive_skipped_assessments_stop_canary_with_alarm() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.start_run(&shifted_policy(1), canary(1_000_000, &[])).unwrap();
    for number in 1..=10 {
        assert_eq!(port.run_ending(), None);
        port.record_pass(&container(number), leave_clean);
        if number == 5 {
            port.assess(&container(number), leave_clean).unwrap();
        }
        port.conclude_as_fusion(&container(number));
    }
    assert_eq!(port.run_ending(), Some(Ending::Stopped));
    assert!(port.ledger.alarms().is_raised(&"rollout:canary".parse().unwrap()));
    port.check_rollout();
}

#[test]
fn assessment_cannot_drop_delivery_findings_or_change_readings() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.start_run(&shifted_policy(1), canary(1_000_000, &[])).unwrap();
    port.record_pass(CONTAINER, add_portal_finding(FindingCode::ReadingRefused));
    assert_eq!(
        port.assess(CONTAINER, |evidence| evidence.findings.clear()),
        Err(InvalidArgument)
    );
    assert_eq!(
        port.assess(CONTAINER, |evidence| evidence.captured_at.0 += 1),
        Err(InvalidArgument)
    );
    let change_boot = |evidence: &mut Evidence| evidence.readings.iter_mut().for_each(|range| range.boot += 1);
    assert_eq!(port.assess(CONTAINER, change_boot), Err(InvalidArgument));
    assert_eq!(
        port.conclude_as_fusion(CONTAINER),
        (Stage::UnderReview, true),
        "without an assessment"
    );
    assert_eq!(
        (port.current_run().tally.skipped, port.current_run().tally.containers()),
        (1, 0)
    );
}

#[test]
fn canary_samples_by_reading_digest_on_its_lanes_only() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.record_pass(CONTAINER, leave_clean);
    let mut case = portcullis_domain::inspection::Inspection::clone(&port.case(CONTAINER));
    let mut count_sampled = |canary: Option<Canary>| {
        let canary = canary.unwrap();
        let is_sampled = |reading: &u32| {
            let evidence = std::sync::Arc::make_mut(&mut case.evidence[1].evidence);
            evidence.digest = Digest::of(&to_bytes(reading));
            canary.selects(EntryNo(7), &case)
        };
        (0..2_000).filter(is_sampled).count()
    };
    assert!((160..240).contains(&count_sampled(canary(100_000, &[]))));
    assert_eq!(count_sampled(canary(1_000_000, &[SCANNING_LANE])), 2_000);
    assert_eq!(count_sampled(canary(1_000_000, &[PASSIVE_LANE])), 0);
    assert_eq!(port.start_run(&strict_policy(), canary(0, &[])), Err(InvalidArgument));
    let unknown = port.start_run(&strict_policy(), canary(1, &[LaneId(9)]));
    assert_eq!(unknown, Err(RefusalReason::UnknownLane));
}

#[test]
fn checkpoints_gate_canary_and_activation_but_not_a_rollback() {
    let (mut port, candidate) = (Port::at_version(Version::NEWEST, None), strict_policy());
    port.adopt(shifted_policy(1));
    port.adopt(policy(None));
    port.set_requirements(Requirements {
        evaluation: true,
        shadow_ms: 3,
        shadow_containers: 1,
        second_approver: true,
        fairness_containers: 0,
    });
    let unmet = |port: &Port| {
        let (by, now) = ("ana".parse().unwrap(), port.ledger.now());
        port.ledger
            .unmet_promotion_criteria(&strict_policy().digest(), Some(&by), now)
    };
    assert_eq!(port.activate(&candidate), Err(CheckpointUnmet));
    port.start_run(&candidate, None).unwrap();
    assert_eq!(unmet(&port).len(), 4);
    port.screen(CONTAINER, leave_clean);
    port.compare_shadow(CONTAINER).unwrap();
    port.sign_off("ben", &candidate).unwrap();
    assert_eq!(unmet(&port), [UnmetCriterion::Evaluation]);
    port.propose(&candidate, Some(EVALUATION)).unwrap();
    port.sign_off("ana", &candidate).unwrap();
    assert_eq!(
        unmet(&port),
        [UnmetCriterion::SecondApprover],
        "ben approved before the evaluation"
    );
    assert_eq!(port.start_run(&candidate, canary(1, &[])), Err(CheckpointUnmet));
    port.sign_off("ben", &candidate).unwrap();
    port.start_run(&candidate, canary(1_000_000, &[])).unwrap();
    (1..100)
        .find(|number| port.screen(&container(*number), leave_clean).1)
        .unwrap();
    assert_eq!(unmet(&port), [UnmetCriterion::SecondApprover], "after the rollback");
    port.sign_off("ben", &candidate).unwrap();
    port.activate(&candidate).unwrap();
    assert_eq!(
        port.activate(&shifted_policy(1)),
        Err(CheckpointUnmet),
        "not the previous policy"
    );
    port.activate(&policy(None)).unwrap();
    port.check_rollout();
}

#[test]
fn fairness_checkpoint_uses_latest_check_with_enough_containers() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.set_requirements(Requirements {
        fairness_containers: 2,
        ..Requirements::default()
    });
    port.start_run(&strict_policy(), None).unwrap();
    let unmet = |port: &Port| {
        port.ledger
            .unmet_promotion_criteria(&strict_policy().digest(), None, port.ledger.now())
    };
    let shadow_and_list_due_checks = |port: &mut Port, number| {
        port.screen(&container(number), leave_clean);
        port.compare_shadow(&container(number)).unwrap();
        Vec::from_iter(port.ledger.due_fairness_checks().map(|(_, containers)| containers))
    };
    assert!(shadow_and_list_due_checks(&mut port, 1).is_empty());
    port.record_fairness(1, 0).unwrap();
    assert_eq!(unmet(&port), [UnmetCriterion::FairnessCheck(2)]);
    assert!(port.record_fairness(2, 0).is_err(), "exceeds the shadow count");
    assert_eq!(shadow_and_list_due_checks(&mut port, 2), [2]);
    port.record_fairness(2, 1).unwrap();
    assert_eq!(port.ledger.due_fairness_checks().count(), 0);
    port.record_fairness(1, 0).unwrap();
    port.propose(&strict_policy(), Some(EVALUATION)).unwrap();
    assert_eq!(unmet(&port), [UnmetCriterion::Disparities(1)]);
    assert_eq!(port.activate(&strict_policy()), Err(CheckpointUnmet));
    assert_eq!(shadow_and_list_due_checks(&mut port, 3), [3]);
    port.record_fairness(3, 0).unwrap();
    port.activate(&strict_policy()).unwrap();
    port.check_rollout();
}

#[test]
fn rollout_commands_and_events_need_v3_and_match_golden_files() {
    for version in [Version::V3, Version::NEWEST] {
        let mut port = Port::at_version(version, None);
        let (first_command, first_leaf) = (port.commands.len(), port.leaves.len());
        port.set_requirements(Requirements {
            evaluation: true,
            ..Requirements::default()
        });
        port.set_observe_only(true);
        port.propose(&strict_policy(), Some(EVALUATION)).unwrap();
        port.start_run(&strict_policy(), None).unwrap();
        port.screen(CONTAINER, leave_clean);
        port.compare_shadow(CONTAINER).unwrap();
        port.record_fairness(1, 0).unwrap();
        port.sign_off("ben", &strict_policy()).unwrap();
        let reason = "enough".to_owned();
        port.send_rollout("ana", RolloutCommand::Stop { reason }).unwrap();
        port.start_run(&strict_policy(), canary(1_000_000, &[SCANNING_LANE]))
            .unwrap();
        (1..100)
            .find(|number| port.screen(&container(*number), leave_clean).1)
            .unwrap();

        let mut commands: Vec<(String, Command)> = Vec::new();
        for command in &port.commands[first_command..] {
            let name = match &command.body {
                CommandBody::External(inner) if matches!(inner.body, ExternalBody::Rollout(_)) => {
                    format!("rollout-{}", to_bytes(&inner.body)[1])
                }
                CommandBody::Cluster(inner) => format!("cluster-{}", to_bytes(inner)[0]),
                _ => continue,
            };
            assert_eq!(command.body.required_version(), Version::V3);
            if commands.iter().all(|(known, _)| *known != name) {
                assert_strict_decoding::<Command>(&name, &to_bytes(command));
                commands.push((name, command.clone()));
            }
        }
        let last_leaf_with_tag = |tag: u8| {
            let mut leaves = port.leaves[first_leaf..].iter().rev();
            let leaf = leaves.find(|leaf| to_bytes(&leaf.event)[0] == tag).unwrap();
            assert_strict_decoding::<Leaf>(leaf.event.kind(), &leaf.bytes());
            (leaf.event.kind().to_owned(), leaf.clone())
        };
        assert_eq!(commands.len(), 9);
        port.compare_golden(Version::V3, "rollout-commands.hex", &commands);
        port.compare_golden(
            Version::V3,
            "rollout-leaves.hex",
            &Vec::from_iter((94..=103).chain([138]).map(last_leaf_with_tag)),
        );
    }
}
