use super::*;
use crate::base::id::{Digest, SampleNo};
use crate::screening::policy::ShareBaseline;
use crate::sensing::evidence::{ReadingRange, Step, Weights};

const NOW: Timestamp = Timestamp(1_767_225_600_000);
const LIMIT: u32 = 14_000_000;

/// Generates approximately normal integers with mean 0 and standard deviation 1,000, by summing twelve uniform samples
/// (Irwin-Hall).
struct TestRng(u64);

impl TestRng {
    fn uniform(&mut self, bound: u64) -> u64 {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = self.0;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (bits ^ (bits >> 31)) % bound
    }

    fn normal(&mut self) -> i32 {
        let sum: u64 = (0..12).map(|_| self.uniform(1_001)).sum();
        i32::try_from(sum).unwrap() - 6_000
    }
}

fn drift_baseline() -> DriftBaseline {
    DriftBaseline {
        shift_permille: 250,
        limit: LIMIT,
        weights: [Modality::Manifest, Modality::Radiation]
            .map(|modality| WeightBaseline {
                modality,
                low: -6_000,
                high: 0,
                mean: -3_000,
                deviation: 1_000,
                // For a normal distribution, the CUSUM allowance (`toll`, subtracted for each container) is half the
                // squared shift.
                rise_toll: 31_250,
                fall_toll: 31_250,
            })
            .to_vec(),
        // Detects a rise of the examination rate from 2 % to 3 %. In micro-nats, an examined container adds `hit` = ln
        // 1.5, and any other container subtracts `toll` = ln (0.98 / 0.97).
        shares: vec![ShareBaseline {
            share: Share::Examined,
            ppm: 20_000,
            hit: 405_465,
            toll: 10_257,
        }],
        device_tier: Tier::Review,
        port_tier: Tier::Review,
    }
}

/// Builds evidence whose weights at sample 1 add up to `total_weight`. `ability` is the measurement quality at sample
/// 9, which comes after the sample that the test verdicts use.
fn evidence(device: Option<&str>, total_weight: i32, ability: DetectionCapability) -> Evidence {
    Evidence {
        modality: match device {
            Some(_) => Modality::Radiation,
            None => Modality::Manifest,
        },
        readings: device.map(|device| ReadingRange {
            device: DeviceId::new(device).unwrap(),
            boot: 1,
            first: 1,
            last: 9,
        }),
        digest: Digest([0; 32]),
        interpreter: "test/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: NOW,
        findings: Vec::new(),
        steps: vec![
            Step {
                sample: SampleNo(1),
                ability: DetectionCapability::Clear,
                weights: Weights([total_weight + 500, 0, 0, 0, 0, -500]),
            },
            Step {
                sample: SampleNo(9),
                ability,
                weights: Weights([60_000; 6]),
            },
        ],
    }
}

fn verdict(tier: Tier) -> Verdict {
    Verdict {
        tier,
        scores: Weights::ZERO,
        at_sample: SampleNo(1),
        gaps: Vec::new(),
        stopped: false,
        reasons: match tier {
            Tier::Exam => vec![Reason::PassesExhausted { passes: 8 }],
            _ => vec![Reason::NothingAgainst],
        },
    }
}

fn observe(charts: &mut Charts, evidence: &[&Evidence], verdict: &Verdict) -> Vec<DriftAlarm> {
    let observed = DriftObservation {
        inspection: InspectionNo(7),
        lane: Some(LaneId(3)),
        at: NOW,
        evidence,
        verdict,
    };
    charts.observe(&drift_baseline(), &observed)
}

/// Returns the first alarm for a device whose mean is offset by `shift` thousandths of a standard deviation.
fn first_alarm(shift: i32, containers: u64, seed: u64) -> Option<DriftAlarm> {
    let mut rng = TestRng(seed);
    let mut charts = Charts::default();
    (0..containers).find_map(|_| {
        let item = evidence(
            Some("portal"),
            -3_000 + shift + rng.normal(),
            DetectionCapability::Clear,
        );
        observe(&mut charts, &[&item], &verdict(Tier::Release)).pop()
    })
}

#[test]
fn a_steady_device_does_not_alarm_in_20_000_containers() {
    for seed in 0..5 {
        assert_eq!(first_alarm(0, 20_000, seed), None);
    }
}

#[test]
fn alarm_reports_direction_and_fires_sooner_for_larger_shifts() {
    // The mean increment is 0.25 x shift - 0.03125 nats and the limit is 14 nats. A shift of one standard deviation
    // therefore alarms after about 14 / 0.21875 = 64 containers.
    for seed in 0..20 {
        for (shift, min_delay, max_delay, trend) in [
            (1_000, 35, 130, Trend::Rises),
            (-1_000, 35, 130, Trend::Falls),
            (500, 80, 400, Trend::Rises),
            (-250, 150, 2_000, Trend::Falls),
        ] {
            let alarm = first_alarm(shift, max_delay, seed).unwrap();
            // `after` is the number of containers observed until the alarm. `run` is the number since the sum was last
            // 0.
            assert!((min_delay..=max_delay).contains(&alarm.after), "{shift}: {alarm:?}");
            assert_eq!(alarm.trend, trend);
            assert!(alarm.run <= alarm.after && alarm.since == NOW);
            assert_eq!(
                (alarm.lane, alarm.modality),
                (Some(LaneId(3)), Some(Modality::Radiation))
            );
        }
    }
}

#[test]
fn run_length_estimates_change_point() {
    let mut rng = TestRng(1);
    let mut charts = Charts::default();
    let mut count = 0;
    let alarm = loop {
        count += 1;
        let shift = if count > 5_000 { -1_500 } else { 0 };
        let item = evidence(
            Some("portal"),
            -3_000 + shift + rng.normal(),
            DetectionCapability::Clear,
        );
        if let Some(alarm) = observe(&mut charts, &[&item], &verdict(Tier::Release)).pop() {
            break alarm;
        }
    };
    let change_point = alarm.after - alarm.run;
    assert!(change_point.abs_diff(5_000) < 60, "{alarm:?}");
}

#[test]
fn outliers_are_clamped() {
    let mut charts = Charts::default();
    let item = evidence(Some("portal"), 70_000, DetectionCapability::Clear);
    observe(&mut charts, &[&item], &verdict(Tier::Release));
    let chart = charts.get(&"device:portal".parse().unwrap()).unwrap();
    // Three standard deviations at 0.25 nats each, minus the allowance.
    assert_eq!(chart.rises.nats, 750_000 - 31_250);
    assert_eq!((chart.falls.nats, chart.falls.run), (0, 0));
}

#[test]
fn late_or_shielded_evidence_has_no_weight() {
    let mut late = evidence(Some("portal"), 0, DetectionCapability::Clear);
    late.steps.remove(0);
    assert_eq!(charted_weight(&late, &verdict(Tier::Release)), None);
    let mut shielded = evidence(Some("portal"), 0, DetectionCapability::Clear);
    shielded.steps[0].ability = DetectionCapability::Shielded;
    assert_eq!(charted_weight(&shielded, &verdict(Tier::Release)), None);
    let item = evidence(Some("portal"), -42, DetectionCapability::Shielded);
    assert_eq!(charted_weight(&item, &verdict(Tier::Release)), Some(-42));
}

#[test]
fn doubled_exam_rate_alarms_but_exams_caused_by_drift_are_ignored() {
    let key = ChartKey::Share(Share::Examined);
    let mut charts = Charts::default();
    let alarm = (0..5_000_u64).find_map(|number| {
        let tier = if number % 25 == 0 { Tier::Exam } else { Tier::Release };
        observe(&mut charts, &[], &verdict(tier)).pop()
    });
    let alarm = alarm.unwrap();
    assert_eq!((&alarm.chart, alarm.trend), (&key, Trend::Rises));
    // The mean increment is 0.04 x 0.405 - 0.96 x 0.0103 = 0.0064 nats, so the alarm takes about 2,190 containers.
    assert!((1_500..3_000).contains(&alarm.after), "{alarm:?}");

    let mut caused_by_drift = verdict(Tier::Exam);
    caused_by_drift.reasons = vec![Reason::Drifting {
        chart: key,
        tier: Tier::Exam,
    }];
    assert!(Share::ALL.iter().all(|share| !share.includes(&[], &caused_by_drift)));

    // Verdicts based on a drifting device are ignored too.
    let mut charts = Charts::default();
    let mut from_drifting_device = verdict(Tier::Exam);
    from_drifting_device.reasons.push(Reason::Drifting {
        chart: "device:portal".parse().unwrap(),
        tier: Tier::Review,
    });
    observe(&mut charts, &[], &from_drifting_device);
    assert_eq!(charts.iter().count(), 0);
    observe(&mut charts, &[], &verdict(Tier::Exam));
    assert_eq!(charts.iter().count(), 1);
}

#[test]
fn hiding_share_counts_inconclusive_scans_with_other_suspicious_evidence() {
    let mut inconclusive = verdict(Tier::Review);
    inconclusive.reasons = vec![Reason::NotSeen {
        modality: Modality::Radiography,
        ability: DetectionCapability::Shielded,
        tier: Tier::Review,
    }];
    let with_weights = |first: i32, second: i32| {
        let mut item = evidence(None, 0, DetectionCapability::Clear);
        item.steps[0].weights = Weights([first, second, -9_000, -9_000, -9_000, -9_000]);
        item
    };
    let is_counted = |evidence: &[&Evidence], verdict: &Verdict| Share::Hiding.includes(evidence, verdict);
    let (manifest, device) = (
        with_weights(4_000, -6_000),
        evidence(Some("portal"), -3_000, DetectionCapability::Clear),
    );
    // 4,000 - 3,000 + 500 for the first family.
    assert!(is_counted(&[&manifest, &device], &inconclusive));
    assert!(
        !is_counted(&[&with_weights(2_500, 0), &device], &inconclusive),
        "2,500 - 2,500 is not positive"
    );
    assert!(
        !is_counted(&[&manifest, &device], &verdict(Tier::Exam)),
        "no evidence is inconclusive"
    );
    assert!(!is_counted(&[], &inconclusive));
    let mut shielded = with_weights(4_000, 4_000);
    shielded.steps[0].ability = DetectionCapability::Shielded;
    assert!(
        !is_counted(&[&shielded], &inconclusive),
        "shielded evidence has no weight"
    );
    inconclusive.stopped = true;
    assert!(
        !is_counted(&[&manifest, &device], &inconclusive),
        "the pass was stopped early"
    );
}

#[test]
fn active_alarm_pauses_chart_until_reset() {
    let mut charts = Charts::default();
    let manifest = evidence(None, 0, DetectionCapability::Clear);
    let alarm = loop {
        if let Some(alarm) = observe(&mut charts, &[&manifest], &verdict(Tier::Release)).pop() {
            break alarm;
        }
    };
    assert_eq!(alarm.chart, ChartKey::Declarations);
    charts.activate_alarm(alarm.clone(), EntryNo(9), NOW);
    assert_eq!(charts.drifting(), [ChartKey::Declarations]);
    let seen = charts.get(&ChartKey::Declarations).unwrap().seen;
    assert_eq!(observe(&mut charts, &[&manifest], &verdict(Tier::Release)), []);
    assert_eq!(charts.get(&ChartKey::Declarations).unwrap().seen, seen);
    charts.reset(&ChartKey::Declarations);
    assert_eq!((charts.drifting(), charts.get(&ChartKey::Declarations)), (vec![], None));
}

#[test]
fn chart_key_round_trips_through_string() {
    for key in [
        ChartKey::Device(DeviceId::new("l1:radiation").unwrap()),
        ChartKey::Declarations,
        ChartKey::Share(Share::Unseen),
    ] {
        assert_eq!(key.to_string().parse(), Ok(key));
    }
    for bad in ["", "portal", "device:", "share:none", "device:a b"] {
        assert!(bad.parse::<ChartKey>().is_err(), "{bad:?}");
    }
}
