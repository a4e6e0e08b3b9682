//! Reconstructs each lane's open time, availability and sensors from the decision log.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, LaneId, NodeId, Timestamp};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::scan::ScannerSpec;

use crate::document::{Cell, Measure, Unit};
use crate::period::{DAY_MS, Period};
use crate::source::{Error, Source};
use crate::stats::{Rate, TAIL_PROBABILITY, student_upper_quantile};

pub(super) type Lanes = BTreeMap<LaneId, LaneHistory>;

/// A lane's open time and availability during a period.
#[derive(Debug, Clone, Default)]
pub(super) struct LaneHistory {
    /// Open time in milliseconds for each sensor configuration.
    pub(super) open_ms: BTreeMap<Vec<Modality>, u64>,
    /// Per day, the milliseconds that the lane was available, out of the milliseconds that it existed.
    availability_by_day: BTreeMap<u64, Rate>,
    /// Whether a scanner was installed without declaring its sensors. If so, the keys of `open_ms` may be incomplete.
    has_undeclared_sensors: bool,
}

#[derive(Debug, Default)]
struct LaneState {
    /// `None` while the lane is not defined.
    sensors: Option<Vec<Modality>>,
    /// The declared sensors of each installed scanner.
    scanners: BTreeMap<DeviceId, Vec<Modality>>,
    open: bool,
    /// The node that runs the lane. A lane is available while it is open and a node runs it.
    node: Option<NodeId>,
    updated_at: Timestamp,
    history: LaneHistory,
}

impl LaneHistory {
    /// Returns whether the lane had any of `sensors`, or `None` if that is unknown or changed during the period.
    pub(super) fn has_any_sensor(&self, sensors: &[Modality]) -> Option<bool> {
        let mut matches = self
            .open_ms
            .keys()
            .map(|installed| installed.iter().any(|sensor| sensors.contains(sensor)));
        let first = matches.next().filter(|has| *has || !self.has_undeclared_sensors)?;
        matches.all(|has| has == first).then_some(first)
    }
}

impl LaneState {
    /// Adds the time between the last update and `at` to the history.
    fn advance(&mut self, at: Timestamp, period: Period) {
        let (mut from, until) = (self.updated_at.max(period.from).0, at.min(period.until).0);
        self.updated_at = self.updated_at.max(at);
        let Some(sensors) = self.sensors.as_ref().filter(|_| from < until) else {
            return;
        };
        self.history.has_undeclared_sensors |= self.scanners.values().any(Vec::is_empty);
        let sensors = BTreeSet::from_iter(sensors.iter().chain(self.scanners.values().flatten()).copied());
        *self.history.open_ms.entry(Vec::from_iter(sensors)).or_default() += u64::from(self.open) * (until - from);
        while from < until {
            let total = (DAY_MS - from % DAY_MS).min(until - from);
            let events = u64::from(self.open && self.node.is_some()) * total;
            self.history
                .availability_by_day
                .entry(from / DAY_MS)
                .or_default()
                .merge(Rate { events, total });
            from += total;
        }
    }
}

/// Returns the lanes that existed during `period`, and the time of the first log entry.
pub(super) fn history(source: &dyn Source, period: Period, now: Timestamp) -> Result<(Lanes, Timestamp), Error> {
    let (mut lanes, mut first_entry_at) = (BTreeMap::<LaneId, LaneState>::new(), None);
    source.events(period.until, &mut |_, leaf| {
        first_entry_at.get_or_insert(leaf.at);
        if let Event::ScannerInstalled {
            spec: ScannerSpec { id, .. },
            ..
        }
        | Event::ScannerRemoved { scanner: id } = &leaf.event
        {
            for lane in lanes.values_mut().filter(|lane| lane.scanners.contains_key(id)) {
                lane.advance(leaf.at, period);
                lane.scanners.remove(id);
            }
        }
        let mut update_lane = |id: &LaneId, apply: &dyn Fn(&mut LaneState)| {
            let lane = lanes.entry(*id).or_default();
            lane.advance(leaf.at, period);
            apply(lane);
        };
        let lost_node = match &leaf.event {
            Event::LaneDefined { spec } => {
                return update_lane(&spec.id, &|lane| {
                    lane.open |= lane.sensors.replace(spec.modalities()).is_none()
                });
            }
            Event::ScannerInstalled {
                spec, lane, sensors, ..
            } => {
                return update_lane(lane, &|lane| {
                    drop(lane.scanners.insert(spec.id.clone(), sensors.clone()))
                });
            }
            Event::LaneOpened { lane } => return update_lane(lane, &|lane| lane.open = true),
            Event::LaneClosed { lane } => return update_lane(lane, &|lane| lane.open = false),
            Event::LaneSwitched { lane, open, .. } => return update_lane(lane, &|lane| lane.open = *open),
            Event::LaneRemoved { lane } => return update_lane(lane, &|lane| (lane.sensors, lane.node) = (None, None)),
            Event::Placed {
                key: ActorKey::Lane(lane),
                node,
                ..
            } => return update_lane(lane, &|lane| lane.node = Some(*node)),
            // A restarted node loses its actors, so `NodeUp` also clears placements.
            Event::NodeUp { node, .. } | Event::NodeDown { node, .. } => Some(*node),
            // A restore from a backup clears the placements on all nodes.
            Event::Restored { .. } => None,
            _ => return,
        };
        for lane in lanes
            .values_mut()
            .filter(|lane| lost_node.is_none() || lane.node == lost_node)
        {
            lane.advance(leaf.at, period);
            lane.node = None;
        }
    })?;
    let histories = lanes.into_iter().filter_map(|(id, mut lane)| {
        lane.advance(now, period);
        (!lane.history.availability_by_day.is_empty()).then_some((id, lane.history))
    });
    Ok((histories.collect(), first_entry_at.unwrap_or(period.from)))
}

/// Returns the share of time that the lanes were available, with counts in seconds. The confidence interval uses a
/// ratio estimator with one observation per day, so it needs at least two days.
pub(super) fn availability<'a>(lanes: impl IntoIterator<Item = &'a LaneHistory>) -> Cell {
    let (mut days, mut all) = (BTreeMap::<u64, Rate>::new(), Rate::default());
    for (day, time) in lanes.into_iter().flat_map(|lane| &lane.availability_by_day) {
        days.entry(*day).or_default().merge(*time);
        all.merge(*time);
    }
    if all.total == 0 {
        return Cell::Empty;
    }
    let (share, count) = (all.value(), days.len() as f64);
    let squared_residuals: f64 = days
        .values()
        .map(|day| (day.events as f64 - share * day.total as f64).powi(2))
        .sum();
    let interval = (days.len() > 1).then(|| {
        let half_width = student_upper_quantile(count - 1.0, TAIL_PROBABILITY)
            * libm::sqrt(squared_residuals * count / (count - 1.0))
            / all.total as f64;
        ((share - half_width).max(0.0), (share + half_width).min(1.0))
    });
    Cell::Measure(Measure {
        value: share,
        unit: Unit::Share,
        interval,
        events: Some(all.events / 1000),
        total: Some(all.total / 1000),
    })
}
