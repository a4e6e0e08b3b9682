//! Drift detection: checks whether detectors and cargo still match the policy's training data. Needs no ground truth.
//!
//! Each monitored quantity has a CUSUM chart (Page's test). The chart sums the log-likelihood ratios of "shifted"
//! against "as trained", is clamped at 0, and raises an alarm at the policy's limit.
//!
//! Let x be an observation's distance from the mean in standard deviations, and s the shift to detect. The increment is
//! s x - ln E\[e^(s x)\], the log ratio of the exponentially tilted distribution to the training distribution, whatever
//! its shape. For independent containers, the mean run length between false alarms is therefore at least e^limit (Page,
//! Biometrika 41, 1954; Lorden, Annals of Mathematical Statistics 42, 1971), and, to first order, no test with the same
//! false alarm rate detects a shift sooner in the worst case.
//!
//! All values are integers in micro-nats (millionths of a natural-log unit), rounded down, so the sums are
//! deterministic. The ledger stores a running cluster's charts, and offline evaluation uses the same code.
//!
//! A chart monitors either the evidence weights of a source, or a *share*: the fraction of containers with a given
//! outcome, such as being sent to examination.

use std::fmt;

use imbl::OrdMap;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, EntryNo, InspectionNo, LaneId, Timestamp};
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::policy::{DriftBaseline, SensorKind, Share, Tier, WeightBaseline};
use crate::sensing::evidence::{DetectionCapability, Evidence, Modality, ThreatFamily, Weights};

pub use crate::screening::chart_key::ChartKey;

/// The direction of a drift.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Trend {
    /// Containers score as riskier than in training, or the monitored share has grown.
    Rises,
    /// Containers score as less risky than in training.
    Falls,
}

canonical!(enum Trend { 1 => Rises, 2 => Falls });

impl Trend {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Rises => "rises",
            Self::Falls => "falls",
        }
    }
}

impl fmt::Display for Trend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A one-sided CUSUM statistic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cusum {
    /// The accumulated evidence for a shift, in micro-nats. Ranges from 0 to slightly above the limit.
    pub nats: u64,
    /// The number of containers since the sum was last 0, which estimates when the shift began.
    pub run: u64,
    /// The conclusion time of the first container in the run.
    pub since: Timestamp,
}

canonical!(struct Cusum { nats, run, since });

impl Cusum {
    fn add(&mut self, increment: i64, at: Timestamp) {
        if self.run == 0 {
            self.since = at;
        }
        self.nats = self.nats.saturating_add_signed(increment);
        self.run = if self.nats == 0 { 0 } else { self.run + 1 };
    }
}

/// The CUSUM chart of one monitored quantity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chart {
    /// For a device chart, the lane of the last observed container.
    pub lane: Option<LaneId>,
    /// The modality, for a device or algorithm chart.
    pub modality: Option<Modality>,
    /// The number of containers observed since the last reset.
    pub seen: u64,
    /// The statistic for an upward shift.
    pub rises: Cusum,
    /// The statistic for a downward shift. Always 0 for shares.
    pub falls: Cusum,
}

canonical!(struct Chart { lane, modality, seen, rises, falls });

/// A chart reached its limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriftAlarm {
    /// The chart.
    pub chart: ChartKey,
    /// The direction of the drift.
    pub trend: Trend,
    /// For a device chart, the lane of the last observed container.
    pub lane: Option<LaneId>,
    /// The modality, for a device or algorithm chart.
    pub modality: Option<Modality>,
    /// The number of containers that the chart had observed.
    pub after: u64,
    /// The number of containers since the sum was last 0, which estimates when the shift began.
    pub run: u64,
    /// The conclusion time of the first container in the run.
    pub since: Timestamp,
    /// The inspection whose conclusion raised the alarm.
    pub inspection: InspectionNo,
}

canonical!(struct DriftAlarm { chart, trend, lane, modality, after, run, since, inspection });

/// A drift alarm that has not been reset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActiveDriftAlarm {
    /// The alarm.
    pub alarm: DriftAlarm,
    /// Its log entry.
    pub entry: EntryNo,
    /// Log time.
    pub at: Timestamp,
}

canonical!(struct ActiveDriftAlarm { alarm, entry, at });

/// A conclusion, as input to the charts.
#[derive(Debug, Clone, Copy)]
pub struct DriftObservation<'a> {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The lane that scanned the container, if any.
    pub lane: Option<LaneId>,
    /// The conclusion time.
    pub at: Timestamp,
    /// The evidence set.
    pub evidence: &'a [&'a Evidence],
    /// The verdict on that evidence.
    pub verdict: &'a Verdict,
}

/// All drift charts and their active alarms. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Charts {
    charts: OrdMap<ChartKey, Chart>,
    active_alarms: OrdMap<ChartKey, ActiveDriftAlarm>,
}

canonical!(struct Charts { charts, active_alarms });

impl Charts {
    /// Updates the charts with a conclusion and returns the alarms raised, sorted by chart.
    ///
    /// An alarm is returned again for later conclusions until it is passed to [`Self::activate_alarm`]. Charts with an
    /// active alarm are not updated. Share charts ignore conclusions that depend on a drifting device.
    pub fn observe(&mut self, baseline: &DriftBaseline, observation: &DriftObservation<'_>) -> Vec<DriftAlarm> {
        self.observe_with_sensor_kinds(baseline, &[], observation)
    }

    /// Like [`Self::observe`], for a policy with custom sensor kinds. A custom sensor can add the same calibrated
    /// weight to several threat families, but its chart counts that weight only once.
    pub fn observe_with_sensor_kinds(
        &mut self,
        baseline: &DriftBaseline,
        kinds: &[SensorKind],
        observation: &DriftObservation<'_>,
    ) -> Vec<DriftAlarm> {
        let mut alarms = Vec::new();
        for evidence in observation.evidence {
            let kind = kinds.iter().find(|kind| kind.accepts(evidence));
            let weight = charted_weight(evidence, observation.verdict).and_then(|weight| match evidence.modality {
                Modality::Custom(_) => kind.map(|kind| kind.weight_of(evidence)),
                _ => Some(weight),
            });
            let (Some(reference), Some(weight)) = (baseline.weight_baseline(evidence.modality), weight) else {
                continue;
            };
            // An image algorithm gets its own chart, because the device's chart already tracks the imager.
            let image_algorithm = kind.filter(|kind| kind.sensor() != kind.modality());
            let [rise, fall] = increments(baseline, reference, weight);
            let (key, lane, modality) = match (image_algorithm, &evidence.readings) {
                (Some(kind), _) => (ChartKey::Algorithm(kind.name), None, Some(evidence.modality)),
                (None, Some(range)) => (
                    ChartKey::Device(range.device.clone()),
                    observation.lane,
                    Some(evidence.modality),
                ),
                (None, None) => (ChartKey::Declarations, None, None),
            };
            alarms.extend(self.update_chart(baseline, observation, key, (lane, modality), (rise, Some(fall))));
        }
        // A verdict based on a drifting device reflects that device's fault, not the port's traffic.
        let uses_drifting_source = observation.verdict.reasons.iter().any(|reason| {
            let Reason::Drifting { chart, .. } = reason else {
                return false;
            };
            matches!(chart, ChartKey::Device(_) | ChartKey::Algorithm(_))
        });
        for reference in baseline.shares.iter().filter(|_| !uses_drifting_source) {
            // The sum rises by `hit` for a container with the monitored outcome, and falls by `toll` for any other
            // container.
            let increment = match reference.share.includes(observation.evidence, observation.verdict) {
                true => i64::from(reference.hit),
                false => -i64::from(reference.toll),
            };
            let key = ChartKey::Share(reference.share);
            alarms.extend(self.update_chart(baseline, observation, key, (None, None), (increment, None)));
        }
        alarms.sort_by(|a, b| a.chart.cmp(&b.chart));
        alarms
    }

    fn update_chart(
        &mut self,
        baseline: &DriftBaseline,
        observation: &DriftObservation<'_>,
        key: ChartKey,
        (lane, modality): (Option<LaneId>, Option<Modality>),
        (rise, fall): (i64, Option<i64>),
    ) -> Option<DriftAlarm> {
        if self.active_alarms.contains_key(&key) {
            return None;
        }
        let chart = self.charts.entry(key.clone()).or_insert_with(|| Chart {
            lane,
            modality,
            seen: 0,
            rises: Cusum::default(),
            falls: Cusum::default(),
        });
        // A device may have moved to another lane.
        chart.lane = lane;
        chart.seen += 1;
        chart.rises.add(rise, observation.at);
        if let Some(fall) = fall {
            chart.falls.add(fall, observation.at);
        }
        let (trend, cusum) = [(Trend::Rises, chart.rises), (Trend::Falls, chart.falls)]
            .into_iter()
            .find(|(_, cusum)| cusum.nats >= u64::from(baseline.limit))?;
        Some(DriftAlarm {
            chart: key,
            trend,
            lane,
            modality,
            after: chart.seen,
            run: cusum.run,
            since: cusum.since,
            inspection: observation.inspection,
        })
    }

    /// Marks an alarm as active.
    pub fn activate_alarm(&mut self, alarm: DriftAlarm, entry: EntryNo, at: Timestamp) {
        self.active_alarms
            .insert(alarm.chart.clone(), ActiveDriftAlarm { alarm, entry, at });
    }

    /// Resets a chart and clears its alarm.
    pub fn reset(&mut self, key: &ChartKey) {
        self.charts.remove(key);
        self.active_alarms.remove(key);
    }

    /// Resets all charts and clears all alarms.
    pub fn reset_all(&mut self) {
        *self = Self::default();
    }

    /// Removes the charts of devices for which `keep` returns false.
    pub fn retain_devices(&mut self, mut keep: impl FnMut(&DeviceId) -> bool) {
        let removed: Vec<ChartKey> = self
            .charts
            .keys()
            .filter(|key| matches!(key, ChartKey::Device(device) if !keep(device)))
            .cloned()
            .collect();
        for key in removed {
            self.reset(&key);
        }
    }

    /// Returns the sorted keys of all charts with an active alarm.
    pub fn drifting(&self) -> Vec<ChartKey> {
        self.active_alarms.keys().cloned().collect()
    }

    /// Returns a chart's active alarm, if any.
    pub fn active_alarm(&self, key: &ChartKey) -> Option<&ActiveDriftAlarm> {
        self.active_alarms.get(key)
    }

    /// Returns a chart, or `None` if it has no observations since the last reset.
    pub fn get(&self, key: &ChartKey) -> Option<&Chart> {
        self.charts.get(key)
    }

    /// Iterates over all charts that have observations, in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&ChartKey, &Chart)> {
        self.charts.iter()
    }
}

impl DriftBaseline {
    /// Returns the minimum tier for conclusions affected by this chart's alarm.
    pub fn min_tier_for(&self, chart: &ChartKey) -> Tier {
        match chart {
            ChartKey::Device(_) | ChartKey::Algorithm(_) => self.device_tier,
            ChartKey::Declarations | ChartKey::Share(_) => self.port_tier,
        }
    }
}

impl Share {
    /// Returns whether a container with this evidence and verdict counts towards the share. Reasons added by drift
    /// alarms are ignored, so that one alarm cannot trigger another.
    pub fn includes(self, evidence: &[&Evidence], verdict: &Verdict) -> bool {
        let tier = verdict
            .reasons
            .iter()
            .filter(|reason| !matches!(reason, Reason::Drifting { .. }))
            .map(Reason::tier)
            .max()
            .unwrap_or(Tier::Release);
        match self {
            Self::Held => tier != Tier::Release && !verdict.lacks_required_evidence(),
            Self::Examined => tier == Tier::Exam,
            Self::Unseen => verdict.lacks_required_evidence(),
            Self::Hiding => verdict.lacks_required_evidence() && suggests_threat(evidence, verdict),
        }
    }
}

/// Returns whether the usable evidence at the verdict's sample has a positive total weight for any family.
fn suggests_threat(evidence: &[&Evidence], verdict: &Verdict) -> bool {
    ThreatFamily::ALL.into_iter().any(|family| {
        let usable = evidence.iter().filter_map(|evidence| usable_weights(evidence, verdict));
        usable.map(|weights| i64::from(weights.for_family(family))).sum::<i64>() > 0
    })
}

/// Returns the value charted for `evidence`, in milli-decibans: its weights at the verdict's sample, summed over all
/// families. Returns `None` if the source had not reported by then or was shielded (its measurement was inconclusive).
/// A separate share chart tracks those cases.
pub fn charted_weight(evidence: &Evidence, verdict: &Verdict) -> Option<i32> {
    let weights = usable_weights(evidence, verdict)?;
    Some(weights.0.iter().fold(0_i32, |sum, weight| sum.saturating_add(*weight)))
}

/// Returns the weights at the verdict's sample, or `None` if the source had not reported by then or was shielded.
fn usable_weights(evidence: &Evidence, verdict: &Verdict) -> Option<Weights> {
    let step = evidence.step_at(verdict.at_sample)?;
    (step.ability != DetectionCapability::Shielded).then_some(step.weights)
}

/// Returns one container's increments to the upward and downward sums, in micro-nats. `rise_toll` and `fall_toll` are
/// the CUSUM allowances: the term ln E\[e^(s x)\] for each direction.
fn increments(baseline: &DriftBaseline, reference: &WeightBaseline, weight: i32) -> [i64; 2] {
    let clamped = i64::from(weight.clamp(reference.low, reference.high));
    let scaled_offset = (clamped - i64::from(reference.mean)) * i64::from(baseline.shift_permille) * 1000;
    let deviation = i64::from(reference.deviation.max(1));
    [
        scaled_offset.div_euclid(deviation) - i64::from(reference.rise_toll),
        (-scaled_offset).div_euclid(deviation) - i64::from(reference.fall_toll),
    ]
}

#[cfg(test)]
mod tests;
