//! Drift detection in the ledger: raising alarms, their effect on verdicts, and resetting charts.
//!
//! A chart is a cumulative sum (CUSUM) that tracks how far one device, or the whole port, departs from its baseline.
//! Weights are weights of evidence, not masses.

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{ActorBody, ExternalBody};
use portcullis_domain::drift::{ChartKey, Trend};
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::{Modality, ThreatFamily, Weights};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{InspectionNo, LaneId};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::{DriftBaseline, Policy, Share, ShareBaseline, Tier, WeightBaseline};
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

const LANES: [LaneId; 2] = [LaneId(1), LaneId(2)];
/// A healthy portal's mean nuclear weight, in milli-decibans.
const BASELINE_WEIGHT: i32 = -3_000;

fn chart(lane: LaneId) -> ChartKey {
    ChartKey::Device(build::device_id(lane, DeviceKind::Sensor(Modality::Radiation)))
}

/// Returns a policy that monitors drift. `port_tier` is the minimum tier of a verdict during a port-wide drift alarm.
fn policy(port_tier: Tier) -> Policy {
    let weight = |modality, mean| WeightBaseline {
        modality,
        low: -9_000,
        high: 9_000,
        mean,
        deviation: 1_000,
        // The tolls are CUSUM allowances: amounts that a drift chart subtracts for each container.
        rise_toll: 31_250,
        fall_toll: 31_250,
    };
    Policy {
        name: "watching".to_owned(),
        required: Vec::new(),
        watch: Some(DriftBaseline {
            shift_permille: 250,
            limit: 14_000_000,
            weights: vec![
                weight(Modality::Manifest, 0),
                weight(Modality::Radiation, BASELINE_WEIGHT),
            ],
            // Baseline rates of outcomes. A chart adds `hit` for a container with the outcome, and subtracts `toll` for
            // any other container.
            shares: vec![ShareBaseline {
                share: Share::Held,
                ppm: 100_000,
                hit: 405_465,
                toll: 57_158,
            }],
            device_tier: Tier::Review,
            port_tier,
        }),
        ..Policy::initial()
    }
}

fn lane_spec(id: LaneId) -> LaneSpec {
    build::lane(id, "T1", &[Modality::Radiation])
}

struct Port {
    driver: LedgerDriver,
    /// The narcotics weight given to every manifest.
    manifest_weight: i32,
}

impl Port {
    fn new(version: Version, port_tier: Tier) -> Self {
        let mut driver = LedgerDriver::default();
        driver.bootstrap(build::CLUSTER, policy(port_tier), version).unwrap();
        driver.install_lanes(LANES.map(lane_spec)).unwrap();
        Self {
            driver,
            manifest_weight: 0,
        }
    }

    fn external(&mut self, body: ExternalBody) -> Result<Answer, Refusal> {
        self.driver.send_external("metrology", body)
    }

    /// Takes a new container through a lane whose portal reports this weight, and leaves the conclusion to the caller.
    fn scan(&mut self, lane: LaneId, weight: i32) -> InspectionNo {
        let driver = &mut self.driver;
        let equipment = format!("ABCU{:07}", driver.commands_sent()).parse().unwrap();
        let announcement = build::announcement(equipment, "T1", build::coffee());
        let inspection = driver.announce(announcement).unwrap();
        driver
            .record_manifest_weights(inspection, build::narcotics_weights(self.manifest_weight))
            .unwrap();
        driver.start_pass(inspection, lane).unwrap();
        let evidence = driver.sensor_evidence(lane, Weights::ZERO.with_weight(ThreatFamily::Nuclear, weight));
        driver.finish_pass(inspection, lane, evidence).unwrap();
        inspection
    }

    fn verdict(&self, inspection: InspectionNo) -> Verdict {
        let case = self.driver.ledger.inspection(inspection).unwrap();
        self.driver
            .ledger
            .compute_verdict(case, self.driver.ledger.policy().unwrap().1)
    }

    fn conclude(&mut self, inspection: InspectionNo, verdict: Verdict) -> Result<Answer, Refusal> {
        let body = ActorBody::Conclude {
            inspection,
            policy: self.driver.ledger.policy().unwrap().0,
            evidence: self.driver.ledger.inspection(inspection).unwrap().evidence_set(),
            verdict,
        };
        self.driver.send_as_actor(ActorKey::Fusion(shard_of(inspection)), body)
    }

    /// Runs a full visit, from announcement to departure, and returns the verdict.
    fn visit(&mut self, lane: LaneId, weight: i32) -> Verdict {
        let inspection = self.scan(lane, weight);
        let verdict = self.verdict(inspection);
        self.conclude(inspection, verdict.clone()).unwrap();
        if verdict.tier != Tier::Release {
            let reason = "looked at".to_owned();
            let ruling = Ruling::Release;
            self.external(ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason,
            })
            .unwrap();
        }
        let equipment = self.driver.ledger.inspection(inspection).unwrap().equipment.clone();
        self.external(ExternalBody::ReportDeparture { equipment }).unwrap();
        verdict
    }

    /// Runs visits with weights that vary around `mean` until a chart alarms, and returns the number of visits.
    fn visits_until_alarm(&mut self, lane: LaneId, mean: i32, max_visits: u64) -> Option<u64> {
        let before = self.driver.ledger.drift_charts().drifting().len();
        (1..=max_visits).find(|number| {
            let jitter = [-1_000, 0, 1_000][(*number % 3) as usize];
            self.visit(lane, mean + jitter);
            self.driver.ledger.drift_charts().drifting().len() > before
        })
    }

    fn reset(&mut self, chart: ChartKey, reason: &str) -> Result<Answer, Refusal> {
        let reason = reason.to_owned();
        self.external(ExternalBody::ResetChart { chart, reason })
    }
}

fn has_drift_reason(verdict: &Verdict) -> bool {
    verdict
        .reasons
        .iter()
        .any(|reason| matches!(reason, Reason::Drifting { .. }))
}

#[test]
fn only_a_drifting_device_alarms_and_triggers_reviews() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    assert_eq!(port.visits_until_alarm(LANES[0], BASELINE_WEIGHT, 2_000), None);
    assert_eq!(port.visit(LANES[0], BASELINE_WEIGHT).tier, Tier::Release);

    // After a shift of two standard deviations, each container adds 0.25 x 2 - 0.03125 nats to the chart:
    // `shift_permille` times the shift, minus `fall_toll`. The chart therefore reaches its limit of 14 nats after 30
    // containers.
    let visits = port.visits_until_alarm(LANES[0], BASELINE_WEIGHT - 2_000, 60).unwrap();
    assert!((25..40).contains(&visits), "{visits}");
    let drift = port
        .driver
        .ledger
        .drift_charts()
        .active_alarm(&chart(LANES[0]))
        .unwrap()
        .clone();
    assert_eq!((drift.alarm.trend, drift.alarm.lane), (Trend::Falls, Some(LANES[0])));
    // `after` is the number of containers that the chart had observed when it raised the alarm.
    assert_eq!(
        (drift.alarm.after, drift.alarm.modality),
        (2_001 + visits, Some(Modality::Radiation))
    );

    // The alarm is logged directly after the conclusion that raised it, with the same command number.
    let index = port
        .driver
        .leaves
        .iter()
        .position(|leaf| leaf.event.kind() == "drift_alarmed")
        .unwrap();
    let (before, alarm) = (&port.driver.leaves[index - 1], &port.driver.leaves[index]);
    assert_eq!((index as u64, before.number), (drift.entry.0, alarm.number));
    assert_eq!(alarm.actor, Actor::Cluster);
    assert_eq!(alarm.event.subjects().lane, Some(LANES[0]));
    match (&before.event, &alarm.event) {
        (
            Event::Concluded {
                inspection, verdict, ..
            },
            Event::DriftAlarmed { alarm },
        ) => {
            assert_eq!((alarm, *inspection), (&drift.alarm, drift.alarm.inspection));
            assert!(!has_drift_reason(verdict));
        }
        other => panic!("{other:?}"),
    }

    // Only containers measured by the drifting device are reviewed.
    let reviewed = port.visit(LANES[0], BASELINE_WEIGHT);
    let expected = Reason::Drifting {
        chart: chart(LANES[0]),
        tier: Tier::Review,
    };
    assert_eq!((reviewed.tier, reviewed.reasons), (Tier::Review, vec![expected]));
    assert_eq!(port.visit(LANES[1], BASELINE_WEIGHT).tier, Tier::Release);
    // Reviews caused by drift must not trigger the hold-rate alarm.
    assert_eq!(port.visits_until_alarm(LANES[0], BASELINE_WEIGHT, 500), None);
}

#[test]
fn chart_reset_requires_reason_and_logs_principal() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    let refused = port.reset(chart(LANES[0]), "checked").unwrap_err();
    assert_eq!(
        (refused.reason, refused.field.as_str()),
        (RefusalReason::UnknownChart, "chart")
    );
    port.visit(LANES[0], BASELINE_WEIGHT);
    let before = port.driver.ledger.log().size();
    assert_eq!(port.reset(chart(LANES[0]), "checked"), Ok(Answer::Done));
    assert_eq!(
        port.driver.ledger.log().size(),
        before,
        "resetting a chart without an alarm is a no-op"
    );

    port.visits_until_alarm(LANES[0], BASELINE_WEIGHT + 2_000, 60).unwrap();
    let refused = port.reset(chart(LANES[0]), " ").unwrap_err();
    assert_eq!(
        (refused.reason, refused.field.as_str()),
        (RefusalReason::InvalidArgument, "reason")
    );
    assert!(has_drift_reason(&port.visit(LANES[0], BASELINE_WEIGHT)));
    port.reset(chart(LANES[0]), "new crystal, checked with Cs-137").unwrap();
    let leaf = port.driver.leaves.last().unwrap();
    assert_eq!(leaf.event.kind(), "chart_reset");
    assert!(leaf.actor.to_string().starts_with("metrology"));
    assert_eq!(port.visit(LANES[0], BASELINE_WEIGHT).tier, Tier::Release);
    assert_eq!(port.driver.ledger.drift_charts().get(&chart(LANES[0])).unwrap().seen, 1);
}

#[test]
fn a_new_policy_resets_every_chart() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    port.visits_until_alarm(LANES[0], BASELINE_WEIGHT - 2_000, 60).unwrap();
    let policy = Policy {
        name: "learned again".to_owned(),
        ..policy(Tier::Review)
    };
    let adopt = ExternalBody::AdoptPolicy {
        policy: policy.into(),
        reason: "recalibrated".to_owned(),
    };
    port.external(adopt).unwrap();
    assert_eq!(port.driver.ledger.drift_charts().iter().count(), 0);
    assert_eq!(port.visit(LANES[0], BASELINE_WEIGHT).tier, Tier::Release);
}

#[test]
fn verdict_is_refused_if_drift_state_has_changed() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    let waiting = port.scan(LANES[0], BASELINE_WEIGHT);
    let verdict = port.verdict(waiting);
    assert_eq!(verdict.tier, Tier::Release);
    // Meanwhile, traffic on the other lane triggers a port-wide alarm.
    port.manifest_weight = 2_000;
    port.visits_until_alarm(LANES[1], BASELINE_WEIGHT, 60).unwrap();
    assert_eq!(port.driver.ledger.drift_charts().drifting(), [ChartKey::Declarations]);
    let refused = port.conclude(waiting, verdict).unwrap_err();
    assert_eq!(refused.reason, RefusalReason::DriftChanged);
    let verdict = port.verdict(waiting);
    assert_eq!(verdict.tier, Tier::Review);
    // Clearing the alarm also invalidates a pending verdict.
    port.reset(ChartKey::Declarations, "a new trade lane").unwrap();
    let refused = port.conclude(waiting, verdict).unwrap_err();
    assert_eq!(refused.reason, RefusalReason::DriftChanged);
    assert!(port.conclude(waiting, port.verdict(waiting)).is_ok());
}

#[test]
fn policy_can_allow_releases_during_port_wide_drift() {
    let mut port = Port::new(Version::NEWEST, Tier::Release);
    port.manifest_weight = 2_000;
    port.visits_until_alarm(LANES[0], BASELINE_WEIGHT, 60).unwrap();
    assert_eq!(port.driver.ledger.drift_charts().drifting(), [ChartKey::Declarations]);
    assert_eq!(port.visit(LANES[0], BASELINE_WEIGHT).reasons, [Reason::NothingAgainst]);
}

#[test]
fn replicas_snapshots_and_auditors_have_the_same_charts() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    port.visits_until_alarm(LANES[0], BASELINE_WEIGHT - 2_000, 60).unwrap();
    for _ in 0..5 {
        port.visit(LANES[1], BASELINE_WEIGHT + 500);
    }
    let charts = port.driver.ledger.drift_charts().clone();
    assert_eq!((charts.iter().count(), charts.drifting().len()), (4, 1));
    let bytes = to_bytes(&port.driver.ledger);
    let mut restored: Ledger = from_bytes(&bytes).unwrap();
    assert_eq!(restored, port.driver.ledger);
    let mut auditor = Ledger::new();
    let mut expected_alarms = Vec::new();
    for leaf in port.driver.leaves.clone() {
        match &leaf.event {
            Event::DriftAlarmed { alarm } => {
                assert_eq!(
                    expected_alarms.remove(0),
                    *alarm,
                    "replay must predict each logged alarm"
                )
            }
            _ => assert_eq!(expected_alarms, [], "every predicted alarm must be logged"),
        }
        expected_alarms.extend(auditor.replay(leaf));
    }
    assert_eq!(
        (auditor.drift_charts(), auditor.log()),
        (&charts, port.driver.ledger.log())
    );
    // The restored ledger continues to detect drift.
    std::mem::swap(&mut restored, &mut port.driver.ledger);
    port.visits_until_alarm(LANES[1], BASELINE_WEIGHT + 2_000, 60).unwrap();
    assert_eq!(port.driver.ledger.drift_charts().drifting().len(), 2);
}

#[test]
fn removing_a_device_drops_its_chart() {
    let mut port = Port::new(Version::NEWEST, Tier::Review);
    port.visits_until_alarm(LANES[0], BASELINE_WEIGHT - 2_000, 60).unwrap();
    let mut replaced = lane_spec(LANES[0]);
    replaced.devices[0].id = "new-portal".parse().unwrap();
    port.external(ExternalBody::DefineLane(replaced)).unwrap();
    assert_eq!(port.driver.ledger.drift_charts().get(&chart(LANES[0])), None);
    assert_eq!(port.driver.ledger.drift_charts().drifting(), []);
}
