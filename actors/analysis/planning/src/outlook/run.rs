//! One simulated run of a workload.

use std::ops::Range;

use portcullis_domain::id::Timestamp;
use portcullis_domain::schedule::PlannerConfig;
use portcullis_ledger::{CycleBasis, OUTLOOK_MS, Workload, WorkloadLane};
use portcullis_scans::noise::SeededRng;

use super::{Prospect, has_scheduled_lane};
use crate::arrivals::{Arrival, sample_duration_factor};
use crate::dispatch::DispatchStrategy;
use crate::lanes::{Conditions, LaneModel};
use crate::port::{Simulation, Turn};

/// How fast the lanes work in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// Every cycle takes the lane's mean time.
    Likely,
    /// Cycles vary, around a mean that is shorter by its uncertainty.
    Fast,
    /// Cycles vary, around a mean that is longer by its uncertainty.
    Slow,
}

/// The length of a run, and what is random in it.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunSetup {
    pub(super) pace: Pace,
    pub(super) horizon_ms: u64,
    pub(super) random_cycles: bool,
    /// The share of call-ups to which no truck comes.
    pub(super) absent_share: f64,
    pub(super) seed: u64,
}

/// The result of a run.
pub(super) struct Run<'a> {
    workload: &'a Workload,
    pub(super) pace: Pace,
    end: Timestamp,
    /// For each container of the workload.
    turns: Vec<Turn>,
    /// The queue's length after each change, in order of time.
    lengths: Vec<(Timestamp, u64)>,
}

impl Pace {
    pub(super) const ALL: [Self; 3] = [Self::Likely, Self::Fast, Self::Slow];

    fn cycle_ms(self, lane: &WorkloadLane) -> u64 {
        let uncertainty_percent = match lane.basis {
            CycleBasis::Measured => 10,
            CycleBasis::Configured => 25,
        };
        let percent = match self {
            Self::Likely => 100,
            Self::Fast => 100 - uncertainty_percent,
            Self::Slow => 100 + uncertainty_percent,
        };
        u64::from(lane.cycle_s.max(1)) * 10 * percent
    }
}

impl<'a> Run<'a> {
    /// Plays the workload's next 24 hours on `lanes`, which are its own or a variant of them.
    pub(super) fn play(workload: &'a Workload, lanes: &[WorkloadLane], pace: Pace) -> Self {
        // A measured cycle includes the time lost to absent trucks.
        let setup = RunSetup {
            pace,
            horizon_ms: OUTLOOK_MS,
            random_cycles: pace != Pace::Likely,
            absent_share: 0.0,
            seed: pace as u64,
        };
        Self::play_with(workload, lanes, setup)
    }

    pub(super) fn play_with(workload: &'a Workload, lanes: &[WorkloadLane], setup: RunSetup) -> Self {
        let (now, end) = (workload.now, workload.now.plus_millis(setup.horizon_ms));
        let mut rng = SeededRng::new(setup.seed, 0);
        let arrivals = Vec::from_iter(workload.containers.iter().map(|container| Arrival {
            ready_ms: match container.callable_at > now {
                true => container.callable_at.0,
                false => container.waiting.ready_at.0,
            },
            due_ms: container.waiting.due_at.map(|due_at| due_at.0),
            needs: container.waiting.needs.clone(),
            priority: container.waiting.priority,
            effort: sample_duration_factor(&mut rng),
        }));
        let models = Vec::from_iter(lanes.iter().map(|lane| lane_model(lane, now..end, setup.pace)));
        // A cycle includes the drive.
        let conditions = Conditions {
            drive_ms: 0,
            random_cycles: setup.random_cycles,
            absent_share: setup.absent_share,
            ..Conditions::STEADY
        };
        let config = PlannerConfig {
            service_standard_ms: workload.service_standard_ms,
            ..PlannerConfig::default()
        };
        let mut simulation = Simulation::new(&arrivals, &models, conditions, now.0..end.0, setup.seed);
        (simulation.config, simulation.measures_cycles) = (config, false);
        simulation.play(|simulation| DispatchStrategy::PlannerInBatches.dispatch(simulation));
        let turns = simulation.into_turns();
        let lengths = queue_lengths(workload, &turns);
        Self {
            workload,
            pace: setup.pace,
            end,
            turns,
            lengths,
        }
    }

    pub(super) fn scanned_at(&self, index: usize) -> Option<Timestamp> {
        self.turns[index].scanned_at.map(Timestamp)
    }

    /// Returns the position of the lane that scans a container, and the part of its pass that is within the run.
    pub(super) fn pass(&self, index: usize) -> Option<(usize, Range<Timestamp>)> {
        let turn = &self.turns[index];
        let period = Timestamp(turn.first_pass_at?)..self.scanned_at(index).unwrap_or(self.end);
        Some((turn.call_up?.lane, period))
    }

    pub(super) fn longest_queue(&self, period: Range<Timestamp>) -> u64 {
        let changes = self.lengths.iter().filter(|(at, _)| period.contains(at));
        changes.fold(self.waiting_at(period.start), |longest, (_, length)| {
            longest.max(*length)
        })
    }

    pub(super) fn waiting_at(&self, at: Timestamp) -> u64 {
        let changes = self.lengths.partition_point(|(changed_at, _)| *changed_at <= at);
        self.lengths[..changes].last().map_or(0, |(_, length)| *length)
    }

    /// Returns when a container first has to wait.
    pub(super) fn first_wait(&self) -> Option<Timestamp> {
        self.lengths.iter().find(|(_, length)| *length > 0).map(|(at, _)| *at)
    }

    /// Returns when the queue is first empty after its greatest length, if there is a queue and it clears.
    pub(super) fn clears_at(&self) -> Option<Timestamp> {
        self.end_of_peak().filter(|at| *at < self.end())
    }

    /// Like [`Self::clears_at`], but a queue that does not clear ends with the run.
    pub(super) fn end_of_peak(&self) -> Option<Timestamp> {
        let longest = self.lengths.iter().map(|(_, length)| *length).max();
        let longest = longest.filter(|length| *length > 0)?;
        let mut from_peak = self.lengths.iter().skip_while(|(_, length)| *length < longest);
        Some(
            from_peak
                .find(|(_, length)| *length == 0)
                .map_or(self.end(), |(at, _)| *at),
        )
    }

    /// Returns the deadlines that are still ahead and will be missed.
    pub(super) fn coming_misses(&self) -> impl Iterator<Item = Timestamp> {
        let late = (0..self.turns.len()).filter(|index| self.is_late(*index));
        late.map(|index| self.deadline(index))
            .filter(|deadline| *deadline > self.workload.now)
    }

    /// Returns the containers in calling order, with those that are not called last.
    pub(super) fn prospects(&self) -> Vec<Prospect> {
        let mut order = Vec::from_iter(0..self.turns.len());
        order.sort_by_key(|index| {
            let ready_at = self.workload.containers[*index].waiting.ready_at;
            (
                self.turns[*index].call_up.map_or(u64::MAX, |call_up| call_up.number),
                ready_at,
            )
        });
        let prospect = |index: usize| Prospect {
            index,
            inspection: self.workload.containers[index].waiting.inspection,
            call_up: (self.turns[index].call_up)
                .map(|call_up| (Timestamp(call_up.at), self.workload.lanes[call_up.lane].lane)),
            deadline: self.deadline(index),
            is_late: self.is_late(index),
        };
        order.into_iter().map(prospect).collect()
    }

    pub(super) fn end(&self) -> Timestamp {
        self.end
    }

    /// The service standard applies only to a container that waits for the scheduler. Others wait for their trucks.
    fn deadline(&self, index: usize) -> Timestamp {
        let container = &self.workload.containers[index];
        let standard = container
            .waiting
            .ready_at
            .plus_millis(self.workload.service_standard_ms);
        let standard = (has_scheduled_lane(self.workload) && !container.is_advised).then_some(standard);
        match (container.waiting.due_at, standard) {
            (Some(due_at), Some(standard)) if standard > self.workload.now => due_at.min(standard),
            (due_at, standard) => due_at.or(standard).unwrap_or(Timestamp(u64::MAX)),
        }
    }

    fn is_late(&self, index: usize) -> bool {
        let deadline = self.deadline(index);
        deadline <= self.end() && self.scanned_at(index).is_none_or(|at| at > deadline)
    }
}

/// A lane with an obstacle is closed throughout, and a busy one until it is free.
fn lane_model(lane: &WorkloadLane, period: Range<Timestamp>, pace: Pace) -> LaneModel {
    let available_at = match lane.obstacle {
        Some(_) => period.end,
        None => lane.free_at,
    };
    let closures = lane.closures.iter().map(|closure| closure.from.0..closure.until.0);
    // What is closed at the end of the outlook must not seem to open then.
    let prolong = |closure: Range<u64>| match closure.end >= period.end.0 {
        true => closure.start..period.end.0 + OUTLOOK_MS,
        false => closure,
    };
    LaneModel {
        can: lane.working.clone(),
        pass_ms: pace.cycle_ms(lane),
        closures_ms: std::iter::once(period.start.0..available_at.0)
            .chain(closures)
            .map(prolong)
            .collect(),
    }
}

fn queue_lengths(workload: &Workload, turns: &[Turn]) -> Vec<(Timestamp, u64)> {
    let joins = workload
        .containers
        .iter()
        .map(|one| (one.waiting.ready_at.max(workload.now), 1));
    let leaves = turns.iter().filter_map(|turn| Some((Timestamp(turn.call_up?.at), -1)));
    let mut changes: Vec<(Timestamp, i64)> = joins.chain(leaves).collect();
    changes.sort_unstable();
    let mut length = 0_u64;
    let lengths = changes.chunk_by(|a, b| a.0 == b.0).map(|simultaneous| {
        length = length.saturating_add_signed(simultaneous.iter().map(|(_, change)| change).sum());
        (simultaneous[0].0, length)
    });
    lengths.collect()
}
