//! The running totals of one scope: the period and lanes that make up one column of the KPI report.

use std::collections::BTreeMap;

use portcullis_domain::evidence::{DetectionCapability, Modality};
use portcullis_domain::examination::Subcategory;
use portcullis_domain::id::{InspectionNo, LaneId, SourceId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::Direction;
use portcullis_domain::selection::Channel;

use super::misses::MissEstimator;
use super::scope::Scope;
use crate::document::{Cell, Unit};
use crate::facts::{Facts, MissedCheck};
use crate::period::{DAY_MS, HOUR_MS};
use crate::stats::{Rate, mean_cell, quantile_cell};

#[derive(Debug)]
pub(super) struct Tally {
    pub(super) scope: Scope,
    pub(super) volume: Volume,
    pub(super) counts: Counts,
    pub(super) rulings: u64,
    pub(super) examination_minutes: u64,
    /// Container counts per subcategory of find.
    pub(super) subcategories: BTreeMap<Subcategory, u64>,
    /// Per currency, the sums of `[duty, fines]` in hundredths.
    pub(super) charges: BTreeMap<String, [i128; 2]>,
    /// Share of examinations in the random sample that had a find.
    pub(super) random_hits: Rate,
    /// Among containers released without a find, the share that were reviewed or held other than by random sampling.
    pub(super) false_hold_rate: Rate,
    /// Among decided containers reviewed or held other than by random sampling, the share released without a find.
    pub(super) holds_without_find: Rate,
    /// Among scanned containers released without a find, the share whose evidence called for a review or examination.
    pub(super) false_alarms: Rate,
    pub(super) misses: MissEstimator,
    pub(super) wait_times: Durations,
    pub(super) lane_times: Durations,
    pub(super) hold_times: Durations,
    pub(super) release_times: Durations,
    /// Release times of the containers that were scanned, reviewed or held.
    pub(super) controlled_release_times: Durations,
    /// Volume per day of announcement.
    pub(super) volume_by_day: BTreeMap<u64, Volume>,
    /// For each hour, the number of containers that began their first pass through a lane.
    pub(super) passes_by_hour: BTreeMap<u64, u64>,
    pub(super) lanes: BTreeMap<LaneId, LaneTally>,
    pub(super) directions: BTreeMap<Option<Direction>, Traffic>,
    /// Traffic per vessel call ([`Facts::call`]), with the number of the call's latest inspection.
    pub(super) vessel_calls: BTreeMap<String, (InspectionNo, Traffic)>,
    pub(super) sources: BTreeMap<SourceId, SourceQuality>,
    /// Evidence counts per sensor, as `[clear, degraded, inconclusive]`.
    pub(super) sensors: BTreeMap<Modality, [u64; 3]>,
    /// Container counts per check that was not made, as `[all, released]`.
    pub(super) missed_checks: BTreeMap<MissedCheck, [u64; 2]>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Volume {
    pub(super) containers: u64,
    pub(super) scanned: u64,
    pub(super) examined: u64,
    pub(super) found: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Traffic {
    pub(super) volume: Volume,
    pub(super) held: u64,
    pub(super) released: u64,
}

#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) withdrawn: u64,
    pub(super) concluded: u64,
    /// Containers assessed by an observe-only lane.
    pub(super) observed: u64,
    pub(super) channels: BTreeMap<Channel, u64>,
    pub(super) tiers: BTreeMap<Tier, u64>,
    pub(super) random_sample: u64,
    pub(super) held: u64,
    pub(super) released: u64,
    pub(super) seized: u64,
    pub(super) closed: u64,
    pub(super) open: u64,
}

#[derive(Debug, Default)]
pub(super) struct LaneTally {
    pub(super) volume: Volume,
    pub(super) busy_ms: u64,
    pub(super) false_alarms: Rate,
}

#[derive(Debug, Default)]
pub(super) struct SourceQuality {
    pub(super) containers: u64,
    /// Container counts per defect, as `[any, container number, HS code, origin, mass, contradicted]`.
    pub(super) defects: [u64; 6],
}

/// Durations in seconds, sorted once the tally is finished. Storing every value (four bytes each) makes quantiles
/// exact.
#[derive(Debug, Default)]
pub(super) struct Durations(Vec<f32>);

impl Volume {
    fn add(&mut self, facts: &Facts) {
        self.containers += 1;
        self.scanned += u64::from(facts.is_scanned());
        self.examined += u64::from(facts.examination.is_some());
        self.found += u64::from(facts.examination_had_find() == Some(true));
    }

    pub(super) fn hit_rate(&self) -> Rate {
        Rate {
            events: self.found,
            total: self.examined,
        }
    }
}

impl Traffic {
    pub(super) fn add(&mut self, facts: &Facts) {
        self.volume.add(facts);
        self.held += u64::from(facts.is_held_for_cause());
        self.released += u64::from(facts.timeline.released_at.is_some());
    }
}

impl Durations {
    pub(super) fn sort(&mut self) {
        // Non-negative floats sort in the same order as their bit patterns.
        self.0.sort_unstable_by_key(|seconds| seconds.to_bits());
    }

    pub(super) fn add(&mut self, millis: Option<u64>) {
        self.0.extend(millis.map(|millis| (millis as f64 / 1000.0) as f32));
    }

    pub(super) fn mean(&self) -> Cell {
        let values = self.0.iter().map(|value| f64::from(*value));
        let (sum, squares) = values.fold((0.0, 0.0), |(sum, squares), value| {
            (sum + value, squares + value * value)
        });
        mean_cell(self.0.len() as u64, sum, squares, Unit::Seconds)
    }

    pub(super) fn quantile(&self, share: f64) -> Cell {
        quantile_cell(&self.0, share, Unit::Seconds)
    }
}

impl Tally {
    pub(super) fn new(scope: Scope) -> Self {
        Self {
            scope,
            volume: Volume::default(),
            counts: Counts::default(),
            rulings: 0,
            examination_minutes: 0,
            subcategories: BTreeMap::new(),
            charges: BTreeMap::new(),
            random_hits: Rate::default(),
            false_hold_rate: Rate::default(),
            holds_without_find: Rate::default(),
            false_alarms: Rate::default(),
            misses: MissEstimator::default(),
            wait_times: Durations::default(),
            lane_times: Durations::default(),
            hold_times: Durations::default(),
            release_times: Durations::default(),
            controlled_release_times: Durations::default(),
            volume_by_day: BTreeMap::new(),
            passes_by_hour: BTreeMap::new(),
            lanes: BTreeMap::new(),
            directions: BTreeMap::new(),
            vessel_calls: BTreeMap::new(),
            sources: BTreeMap::new(),
            sensors: BTreeMap::new(),
            missed_checks: BTreeMap::new(),
        }
    }

    pub(super) fn covers(&self, facts: &Facts) -> bool {
        self.scope.whole_port
            || facts
                .timeline
                .lane
                .is_some_and(|lane| self.scope.lanes.contains_key(&lane))
    }

    pub(super) fn add(&mut self, facts: &Facts) {
        if facts.placeholder || !self.covers(facts) {
            return;
        }
        if facts.is_withdrawn() {
            self.counts.withdrawn += 1;
            return;
        }
        self.volume.add(facts);
        self.volume_by_day
            .entry(facts.announced_at.0 / DAY_MS)
            .or_default()
            .add(facts);
        self.directions.entry(facts.direction).or_default().add(facts);
        if !facts.call.is_empty() {
            let call = self.vessel_calls.entry(facts.call.clone());
            let (latest, traffic) = call.or_insert((facts.no, Traffic::default()));
            *latest = facts.no.max(*latest);
            traffic.add(facts);
        }
        self.counts.add(facts);
        self.misses.add(facts, !self.scope.whole_port);
        self.add_outcomes(facts);
        self.add_revenue(facts);
        self.add_times(facts);
        self.add_quality(facts);
    }

    fn add_outcomes(&mut self, facts: &Facts) {
        self.rulings += facts.rulings.len() as u64;
        if let Some(examined) = &facts.examination {
            self.examination_minutes += u64::from(examined.minutes.unwrap_or(0));
            if is_in_random_sample(facts) {
                self.random_hits.add(!examined.families.is_empty());
            }
        }
        let compliant = facts.timeline.released_at.is_some() && facts.examination_had_find() != Some(true);
        if compliant {
            self.false_hold_rate.add(facts.is_held_for_cause());
        }
        if facts.is_decided() && facts.is_held_for_cause() {
            self.holds_without_find.add(compliant);
        }
        if let Some(lane) = facts.timeline.lane {
            let lane_tally = self.lanes.entry(lane).or_default();
            lane_tally.volume.add(facts);
            lane_tally.busy_ms += facts.timeline.lane_ms;
            if compliant && facts.is_scanned() {
                let alarm = facts.tier > Some(Tier::Release);
                lane_tally.false_alarms.add(alarm);
                self.false_alarms.add(alarm);
            }
        }
    }

    fn add_revenue(&mut self, facts: &Facts) {
        let Some(revenue) = &facts.revenue else { return };
        for subcategory in Subcategory::ALL {
            *self.subcategories.entry(subcategory).or_default() +=
                u64::from(revenue.subcategories.contains(&subcategory));
        }
        for (index, amounts) in [&revenue.duty, &revenue.fines].into_iter().enumerate() {
            for amount in amounts {
                self.charges.entry(amount.currency.to_string()).or_default()[index] += i128::from(amount.hundredths);
            }
        }
    }

    fn add_times(&mut self, facts: &Facts) {
        let times = &facts.timeline;
        let between = |from: Option<Timestamp>, to: Option<Timestamp>| Some(to?.millis_since(from?));
        self.wait_times.add(between(times.queued_at, times.pass_at));
        // Installed scanners report when a container passed, but not how long that took.
        self.lane_times
            .add(facts.tier.filter(|_| times.passes > 0).map(|_| times.lane_ms));
        self.hold_times.add(between(times.stopped_at, times.released_at));
        self.release_times.add(facts.time_to_release_ms());
        self.controlled_release_times.add(facts.controlled_time_to_release_ms());
        if let Some(at) = times.pass_at {
            *self.passes_by_hour.entry(at.0 / HOUR_MS).or_default() += 1;
        }
    }

    fn add_quality(&mut self, facts: &Facts) {
        let (flags, quality) = (facts.defects, self.sources.entry(facts.source.clone()).or_default());
        quality.containers += 1;
        let defects = [
            flags.any(),
            flags.number,
            flags.code,
            flags.origin,
            flags.mass,
            flags.contradicted,
        ];
        for (count, defect) in quality.defects.iter_mut().zip(defects) {
            *count += u64::from(defect);
        }
        for check in &facts.missed_checks {
            let [all, released] = self.missed_checks.entry(check.clone()).or_default();
            *all += 1;
            *released += u64::from(facts.timeline.released_at.is_some());
        }
        for (sensor, capability) in &facts.sensors {
            let [clear, degraded, inconclusive] = self.sensors.entry(*sensor).or_default();
            *match capability {
                DetectionCapability::Clear => clear,
                DetectionCapability::Degraded => degraded,
                DetectionCapability::Shielded => inconclusive,
            } += 1;
        }
    }

    pub(super) fn finish(&mut self) {
        let Self {
            wait_times,
            lane_times,
            hold_times,
            release_times,
            controlled_release_times,
            ..
        } = self;
        for times in [
            wait_times,
            lane_times,
            hold_times,
            release_times,
            controlled_release_times,
        ] {
            times.sort();
        }
    }
}

impl Counts {
    fn add(&mut self, facts: &Facts) {
        let times = &facts.timeline;
        if let Some(selection) = &facts.selection {
            *self.channels.entry(selection.channel).or_default() += 1;
        }
        if let Some(tier) = facts.tier {
            self.concluded += 1;
            *self.tiers.entry(tier).or_default() += 1;
        }
        self.observed += u64::from(times.observed);
        self.random_sample += u64::from(is_in_random_sample(facts));
        self.held += u64::from(facts.is_held_for_cause());
        self.released += u64::from(times.released_at.is_some());
        self.seized += u64::from(times.seized);
        self.closed += u64::from(facts.stage == Stage::Closed);
        let finished = matches!(facts.stage, Stage::Departed | Stage::Observed | Stage::Closed);
        self.open += u64::from(!facts.is_decided() && !finished);
    }
}

fn is_in_random_sample(facts: &Facts) -> bool {
    facts
        .selection
        .is_some_and(|selection| selection.drawn == Some(Channel::Examination))
}
