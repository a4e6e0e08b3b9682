//! Reconstructs each lane's open time, availability, interruptions and sensors from the decision log.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, LaneId, NodeId, Principal, TerminalId, Timestamp};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::scan::ScannerSpec;

use crate::document::{Cell, Measure, Unit};
use crate::period::{DAY_MS, Period};
use crate::source::{Error, Source};
use crate::stats::{Rate, TAIL_PROBABILITY, student_upper_quantile};

pub(crate) type Lanes = BTreeMap<LaneId, LaneHistory>;

/// A lane's open time and availability during a period.
#[derive(Debug, Clone, Default)]
pub(crate) struct LaneHistory {
    /// The lane's latest terminal.
    pub(crate) terminal: Option<TerminalId>,
    /// The interruptions that overlap the period, oldest first.
    pub(crate) interruptions: Vec<Interruption>,
    /// Open time in milliseconds for each sensor configuration.
    pub(super) open_ms: BTreeMap<Vec<Modality>, u64>,
    /// Per day, the milliseconds that the lane was available, out of the milliseconds that it existed.
    availability_by_day: BTreeMap<u64, Rate>,
    /// Whether a scanner was installed without declaring its sensors. If so, the keys of `open_ms` may be incomplete.
    has_undeclared_sensors: bool,
}

/// A time in which a lane took no work.
#[derive(Debug, Clone)]
pub(crate) struct Interruption {
    pub(crate) from: Timestamp,
    /// `None` if it had not ended by the end of the period.
    pub(crate) until: Option<Timestamp>,
    pub(crate) cause: InterruptionCause,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum InterruptionCause {
    /// `by` is `None` if the lane followed its calendar.
    Closed { by: Option<Principal>, reason: String },
    /// The lane was open, but had this alarm.
    Unable(Detail),
}

#[derive(Debug, Default)]
struct LaneState {
    /// `None` while the lane is not defined.
    sensors: Option<Vec<Modality>>,
    /// The declared sensors of each installed scanner.
    scanners: BTreeMap<DeviceId, Vec<Modality>>,
    open: bool,
    /// The cause of the latest closure.
    closure: Option<InterruptionCause>,
    /// The text of the alarm that the lane cannot take work, while it is raised.
    obstacle: Option<Detail>,
    /// The node that runs the lane. A lane is available while it is open, has no obstacle and a node runs it.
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
    fn switch(&mut self, open: bool, actor: &Actor, reason: &str) {
        let by = match actor {
            Actor::External { principal, .. } => Some(principal.clone()),
            _ => None,
        };
        let reason = reason.to_owned();
        (self.open, self.closure) = (open, Some(InterruptionCause::Closed { by, reason }));
    }

    /// Starts or ends an interruption after a change at `at`.
    fn record_interruption(&mut self, at: Timestamp, period: Period) {
        let cause = match self.open {
            _ if self.sensors.is_none() => None,
            true => self.obstacle.clone().map(InterruptionCause::Unable),
            false => self.closure.clone(),
        };
        let interruptions = &mut self.history.interruptions;
        let running = interruptions.last_mut().filter(|last| last.until.is_none());
        if running.as_ref().map(|last| &last.cause) == cause.as_ref() {
            return;
        }
        if let Some(last) = running {
            last.until = Some(at);
            if at <= period.from.max(last.from) {
                interruptions.pop();
            }
        }
        interruptions.extend(cause.map(|cause| Interruption {
            from: at,
            until: None,
            cause,
        }));
    }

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
            let events = u64::from(self.open && self.obstacle.is_none() && self.node.is_some()) * total;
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
pub(crate) fn history(source: &dyn Source, period: Period, now: Timestamp) -> Result<(Lanes, Timestamp), Error> {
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
            lane.record_interruption(leaf.at, period);
        };
        let lost_node = match &leaf.event {
            Event::LaneDefined { spec } => {
                return update_lane(&spec.id, &|lane| {
                    lane.history.terminal = Some(spec.terminal.clone());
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
            Event::LaneClosed { lane } => return update_lane(lane, &|lane| lane.switch(false, &leaf.actor, "")),
            Event::LaneSwitched { lane, open, reason } => {
                return update_lane(lane, &|lane| lane.switch(*open, &leaf.actor, reason));
            }
            Event::AlarmRaised {
                alarm: AlarmKey::Unable(lane),
                detail,
                facts,
            } => {
                return update_lane(lane, &|lane| {
                    lane.obstacle = Some(Detail::from_fields(detail, facts.as_ref()))
                });
            }
            Event::AlarmCleared {
                alarm: AlarmKey::Unable(lane),
            } => return update_lane(lane, &|lane| lane.obstacle = None),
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
pub(crate) fn availability<'a>(lanes: impl IntoIterator<Item = &'a LaneHistory>) -> Cell {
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
