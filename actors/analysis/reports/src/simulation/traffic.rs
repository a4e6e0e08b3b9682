//! Generates a scenario's containers and their outcomes, and builds fact rows from them without running a ledger.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::{InspectionNo, LaneId, Principal, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::{CERTAIN_PPM, Channel};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::{Bias, Scenario};
use crate::facts::{Country, ExaminationSummary, Facts, OfficerRuling, SelectionSummary};
use crate::period::HOUR_MS;
use crate::source::MemorySource;
use crate::stats::Rate;

/// The origin targeted by a [`Bias`]. The codes XA to XZ are not assigned to any country.
pub const BIASED_ORIGIN: &str = "XD";
/// `(origin, share of traffic in percent, risk in milli-decibans)`.
const ORIGINS: [(&str, u32, i32); 12] = [
    ("XA", 30, -500),
    ("XB", 18, -2000),
    ("XC", 12, 1500),
    (BIASED_ORIGIN, 8, 0),
    ("XE", 8, -3000),
    ("XF", 7, 3000),
    ("XG", 6, 1000),
    ("XH", 4, -1000),
    ("XI", 3, 2500),
    ("XJ", 2, 4000),
    ("XL", 1, 0),
    ("XM", 1, -2500),
];
const HEADINGS: [u16; 13] = [
    8471, 8517, 3926, 9403, 7308, 8708, 4011, 6109, 901, 9503, 803, 2208, 2402,
];
pub(super) const LANE_COUNT: u32 = 8;
/// Added to lane numbers in the demo history so that they do not collide with the demo's live lanes.
pub(super) const HISTORY_LANE_OFFSET: u32 = 900;
pub(super) const RANDOM_SCAN_PPM: u32 = 10_000;
pub(super) const RANDOM_EXAMINATION_PPM: u32 = 20_000;
/// About 7 % of containers have a higher risk score.
const SCAN_RISK_THRESHOLD: i32 = 5800;
pub(super) const RISK_LIMIT: i32 = 14_000;
pub(super) const EXAMINATION_MINUTES: u32 = 90;

/// A simulated container. All its random outcomes are drawn up front, whether or not it is later selected.
#[derive(Debug, Clone)]
pub(super) struct Container {
    pub(super) number: u64,
    pub(super) announced_at: Timestamp,
    pub(super) origin: &'static str,
    pub(super) heading: u16,
    pub(super) trader_visits: u32,
    pub(super) risk: i32,
    pub(super) threat: bool,
    /// Whether an officer refers the container for a scan if selection released it without one.
    pub(super) referred: bool,
    pub(super) lane: LaneId,
    pub(super) tier: Tier,
    /// Whether the officer has the container opened, by holding it after a review or leaving a hold in place.
    pub(super) opened: bool,
    pub(super) officer: &'static str,
    pub(super) wait_ms: u64,
    pub(super) pass_ms: u64,
    pub(super) review_ms: u64,
    pub(super) examine_ms: u64,
    /// A uniform random number below one million. [`simulate`] uses it in place of the ledger's random selection.
    draw_ppm: u32,
}

/// The ground truth of a simulation, counted independently of the report code.
#[derive(Debug, Clone, Default)]
pub struct GroundTruth {
    /// The share of containers that were scanned.
    pub scanned: Rate,
    /// The share of examined containers that were threats.
    pub hits: Rate,
    /// The share of released containers that had been stopped because of their evidence.
    pub false_holds: Rate,
    /// The share of threats that were never examined.
    pub missed: Rate,
    /// Like `missed`, but for scanned threats only, as `[lanes with NQR, other lanes]`.
    pub missed_by_scan: [Rate; 2],
    /// The time from first stop to release for each stopped container, in seconds.
    pub holding: Vec<f32>,
}

impl Container {
    /// Returns `(reviewed, examined)`, given whether the container was scanned and whether it was drawn for
    /// examination.
    fn controls(&self, scanned: bool, drawn: bool) -> (bool, bool) {
        let stopped = scanned && self.tier > Tier::Release;
        (
            stopped && !drawn && (self.tier == Tier::Review || !self.opened),
            drawn || (stopped && self.opened),
        )
    }

    fn held_ms(&self, (reviewed, examined): (bool, bool)) -> u64 {
        u64::from(reviewed) * self.review_ms + u64::from(examined) * self.examine_ms
    }
}

impl GroundTruth {
    pub(super) fn add(&mut self, container: &Container, scanned: bool, drawn: bool) {
        let controls @ (reviewed, examined) = container.controls(scanned, drawn);
        self.scanned.add(scanned);
        if examined {
            self.hits.add(container.threat);
        }
        if container.threat {
            self.missed.add(!examined);
            if scanned {
                self.missed_by_scan[usize::from(!has_nqr(container.lane))].add(!examined);
            }
        }
        if !(examined && container.threat) {
            self.false_holds.add(scanned && container.tier > Tier::Release);
            self.holding
                .extend((reviewed || examined).then(|| container.held_ms(controls) as f32 / 1000.0));
        }
    }
}

pub(super) fn has_nqr(lane: LaneId) -> bool {
    lane.0 % HISTORY_LANE_OFFSET > LANE_COUNT / 2
}

/// Generates the containers in announcement order.
pub(super) fn containers(scenario: Scenario) -> impl Iterator<Item = Container> {
    let mut rng = ChaCha8Rng::seed_from_u64(scenario.seed);
    let interval_ms = scenario.period.millis() / scenario.containers.max(1);
    (0..scenario.containers).map(move |number| {
        let mut percent = rng.random_range(0..100);
        let picked = ORIGINS.into_iter().find(|(_, share, _)| {
            let inside = percent < *share;
            percent = percent.saturating_sub(*share);
            inside
        });
        let (origin, _, origin_risk) = picked.unwrap_or(ORIGINS[0]);
        let has_bias = |bias| origin == BIASED_ORIGIN && scenario.bias == Some(bias);
        let (goods, trader_size) = (rng.random_range(0..13_u8), rng.random_range(0..4_u8));
        // A sum of three uniform variables, with a standard deviation of 3 dB.
        let noise: i32 = (0..3).map(|_| rng.random_range(-3000..=3000)).sum();
        let risk = (origin_risk + 500 * (i32::from(goods) - 6) + 1200 - 800 * i32::from(trader_size) + noise)
            .clamp(-RISK_LIMIT, RISK_LIMIT);
        let odds = scenario.threat_odds * libm::pow(10.0, f64::from(risk) / 10_000.0);
        let threat = rng.random_bool(odds / (1.0 + odds));
        let lane = LaneId(rng.random_range(1..=LANE_COUNT));
        let (exam_probability, review_probability) = match (threat, has_nqr(lane)) {
            (true, true) => (0.7, 0.2),
            (true, false) => (0.45, 0.25),
            (false, nqr) => (
                0.01,
                if nqr { 0.03 } else { 0.07 } * if has_bias(Bias::FalseHolds) { 5.0 } else { 1.0 },
            ),
        };
        let tier = match rng.random::<f64>() {
            chance if chance < exam_probability => Tier::Exam,
            chance if chance < exam_probability + review_probability => Tier::Review,
            _ => Tier::Release,
        };
        let opened = rng.random_bool(match (tier, threat) {
            (Tier::Exam, _) => 0.95,
            (_, true) => 0.6,
            (_, false) => 0.1,
        });
        let mut exponential =
            |mean_ms: f64| 1000 + (-mean_ms * libm::log(1.0 - rng.random::<f64>())).min(4.0 * mean_ms) as u64;
        let (wait_ms, review_ms, examine_ms) = (exponential(1.2e6), exponential(0.9e6), exponential(10.8e6));
        Container {
            number,
            announced_at: scenario.period.from.plus_millis(number * interval_ms),
            origin,
            heading: HEADINGS[usize::from(goods)],
            trader_visits: [0, 4, 40, 400][usize::from(trader_size)],
            risk: (risk + if has_bias(Bias::Score) { 8000 } else { 0 }).min(RISK_LIMIT),
            threat,
            referred: rng.random_bool(0.1) && has_bias(Bias::Selection),
            lane,
            tier,
            opened,
            officer: ["officer-1", "officer-2", "officer-3"][rng.random_range(0..3)],
            wait_ms: wait_ms + if has_bias(Bias::Delay) { 4 * HOUR_MS } else { 0 },
            pass_ms: rng.random_range(40_000..80_000),
            review_ms,
            examine_ms,
            draw_ppm: rng.random_range(0..CERTAIN_PPM),
        }
    })
}

/// Generates a scenario's fact rows directly, which is a thousand times faster than running the ledger. A fixed
/// threshold replaces the scan budget, and lanes have no queues or events.
pub fn simulate(scenario: Scenario) -> (MemorySource, GroundTruth) {
    let (mut source, mut truth) = (MemorySource::default(), GroundTruth::default());
    source.extend(containers(scenario).filter_map(|container| {
        let selection = select(&container);
        truth.add(
            &container,
            selection.scan,
            selection.drawn == Some(Channel::Examination),
        );
        fact_row(&container, selection)
    }));
    (source, truth)
}

fn select(container: &Container) -> SelectionSummary {
    let random_ppm = RANDOM_EXAMINATION_PPM + RANDOM_SCAN_PPM;
    let drawn = match container.draw_ppm {
        ..RANDOM_EXAMINATION_PPM => Some(Channel::Examination),
        draw => (draw < random_ppm).then_some(Channel::Scan),
    };
    let risky = container.risk >= SCAN_RISK_THRESHOLD;
    let targeted = drawn.is_none() && (risky || container.referred);
    let scan_ppm = if risky || targeted { CERTAIN_PPM } else { random_ppm };
    let held = container.tier == Tier::Exam;
    SelectionSummary {
        channel: drawn.unwrap_or(if targeted { Channel::Scan } else { Channel::Release }),
        scan: targeted || drawn.is_some(),
        drawn,
        targeted,
        stop_required: false,
        risk: Some(container.risk),
        visits: container.trader_visits,
        scan_ppm,
        examine_ppm: RANDOM_EXAMINATION_PPM,
        outcome_ppm: if held { scan_ppm } else { RANDOM_EXAMINATION_PPM },
        policy: 0,
    }
}

fn fact_row(container: &Container, selection: SelectionSummary) -> Option<Facts> {
    let at = container.announced_at;
    let mut facts = Facts::new(
        InspectionNo(container.number),
        at,
        "T1".parse().ok()?,
        "terminal".parse().ok()?,
    );
    (facts.origin, facts.heading) = (Country::new(container.origin), Some(container.heading));
    (facts.stage, facts.selection) = (Stage::Departed, Some(selection));
    facts.selected_by_risk = selection.targeted && container.risk >= SCAN_RISK_THRESHOLD;
    let times = &mut facts.timeline;
    times.released_at = Some(at);
    if !selection.scan {
        return Some(facts);
    }
    let controls @ (reviewed, examined) = container.controls(true, selection.drawn == Some(Channel::Examination));
    let concluded_at = at.plus_millis(container.wait_ms + container.pass_ms);
    let decided_at = concluded_at.plus_millis(container.held_ms(controls));
    (times.queued_at, times.pass_at) = (Some(at), Some(at.plus_millis(container.wait_ms)));
    (times.lane, times.lane_ms, times.passes) = (Some(container.lane), container.pass_ms, 1);
    times.stopped_at = (reviewed || examined).then_some(concluded_at);
    times.seized = examined && container.threat;
    times.released_at = (!times.seized).then_some(decided_at);
    facts.tier = Some(container.tier);
    facts.examination = examined.then(|| ExaminationSummary {
        at: decided_at,
        minutes: Some(EXAMINATION_MINUTES),
        families: Vec::from_iter(container.threat.then_some(ThreatFamily::Narcotics)),
    });
    let by: Principal = container.officer.parse().ok()?;
    let review_ruling = reviewed.then_some((
        if examined { Ruling::Hold } else { Ruling::Release },
        Some(container.tier),
    ));
    let examination_ruling = examined.then_some((
        if container.threat {
            Ruling::Seize
        } else {
            Ruling::Release
        },
        None,
    ));
    let rulings = review_ruling.into_iter().chain(examination_ruling);
    facts.rulings = rulings
        .map(|(ruling, proposed)| OfficerRuling {
            by: by.clone(),
            ruling,
            proposed,
        })
        .collect();
    Some(facts)
}
