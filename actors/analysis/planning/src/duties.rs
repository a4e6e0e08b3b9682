//! What the leader does about the outlooks: the alarms that it raises, and the call-up windows that it publishes.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, PlanningStep};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::schedule::CallUpWindow;
use portcullis_ledger::health_alarms::debounced_changes;
use portcullis_ledger::{CycleBasis, LaneIntake, Ledger, Workload, WorkloadLane};

use crate::outlook::{Depth, Outlook, Prospect, has_scheduled_lane, waits_now};

const MINUTE_MS: u64 = 60_000;
/// A lane that cannot take work raises its alarm once a container has waited this long.
const TOLERATED_WAIT_MS: u64 = 5 * MINUTE_MS;
/// A younger fault may be a device that reconnects or starts up, so it changes no alarm and no window.
const LASTING_FAULT_MS: u64 = 2 * MINUTE_MS;
/// The warning about deadlines outlasts its cause by this long, so that one borderline container cannot make it chatter.
const WARNING_HOLD_MS: u64 = 5 * MINUTE_MS;
/// No window is published this far ahead, so none is withdrawn and published again at the edge of the outlook.
const WINDOW_HORIZON_MS: u64 = 20 * 60 * MINUTE_MS;
/// A vessel's windows are spread over several rounds, so that they do not delay the lanes' commands.
const WINDOWS_PER_ROUND_MAX: usize = 1_000;

/// The leader's memory between its rounds.
#[derive(Debug, Default)]
pub struct Reviewer {
    causes: Option<BTreeMap<AlarmKey, Detail>>,
    faulty_since: BTreeMap<LaneId, Timestamp>,
    last_warned_at: BTreeMap<TerminalId, Timestamp>,
}

/// The result of a round.
#[derive(Debug, Default)]
pub struct Review {
    /// The changes to alarms and windows.
    pub commands: Vec<ClusterCommand>,
    /// The number of deadlines that each terminal will miss.
    pub endangered: BTreeMap<TerminalId, u64>,
}

impl Reviewer {
    /// Plays the outlooks of all of the ledger's workloads. An alarm changes once two rounds agree.
    pub fn review(&mut self, ledger: &Ledger, workloads: &[Workload]) -> Review {
        let (mut review, mut causes) = (Review::default(), BTreeMap::new());
        let mut windows = abandoned_windows(ledger, workloads);
        for workload in workloads {
            let outlook = Outlook::play(workload, Depth::Brief);
            review
                .endangered
                .insert(workload.terminal.clone(), outlook.missed.likely);
            if self.has_young_fault(workload) {
                causes.extend(raised_alarms(ledger, workload));
            } else {
                causes.extend(self.held_causes(workload, &outlook));
                windows.extend(window_changes(ledger, workload, &outlook));
            }
        }
        if let Some(previous) = self.causes.replace(causes.clone()) {
            review.commands = debounced_changes(ledger, &previous, &causes, is_planning_alarm);
        }
        let windows = windows.into_iter().take(WINDOWS_PER_ROUND_MAX);
        review.commands.extend(windows.map(ClusterCommand::Planning));
        review
    }

    fn has_young_fault(&mut self, workload: &Workload) -> bool {
        let mut has_young = false;
        for lane in &workload.lanes {
            if lane.obstacle.is_some() || lane.working != lane.repaired {
                let since = self.faulty_since.entry(lane.lane).or_insert(workload.now);
                has_young |= workload.now.millis_since(*since) < LASTING_FAULT_MS;
            } else {
                self.faulty_since.remove(&lane.lane);
            }
        }
        has_young
    }

    fn held_causes(&mut self, workload: &Workload, outlook: &Outlook) -> BTreeMap<AlarmKey, Detail> {
        let (mut causes, (key, cause)) = (alarm_causes(workload, outlook), warning(&workload.terminal));
        let is_recent = |at: &Timestamp| workload.now.millis_since(*at) < WARNING_HOLD_MS;
        let was_confirmed = self.causes.as_ref().is_some_and(|previous| previous.contains_key(&key));
        if !causes.contains_key(&key) {
            let is_held = self.last_warned_at.get(&workload.terminal).is_some_and(is_recent);
            causes.extend(is_held.then_some((key, cause)));
        } else if was_confirmed {
            self.last_warned_at.insert(workload.terminal.clone(), workload.now);
        }
        causes
    }
}

fn is_planning_alarm(key: &AlarmKey) -> bool {
    matches!(key, AlarmKey::Outlook(_) | AlarmKey::Unable(_))
}

/// The cause names no figures, because it stays as it was raised.
fn warning(terminal: &TerminalId) -> (AlarmKey, Detail) {
    let cause = detail!("outlook-misses-deadlines", terminal);
    (AlarmKey::Outlook(terminal.clone()), cause)
}

/// Returns a terminal's planning alarms that are raised now.
fn raised_alarms(ledger: &Ledger, workload: &Workload) -> BTreeMap<AlarmKey, Detail> {
    let of_lanes = workload.lanes.iter().map(|lane| AlarmKey::Unable(lane.lane));
    let keys = of_lanes.chain([AlarmKey::Outlook(workload.terminal.clone())]);
    let raised = keys.filter_map(|key| {
        let alarm = ledger.alarms().get(&key).filter(|alarm| alarm.returned_at.is_none())?;
        Some((key, Detail::from_fields(&alarm.detail, alarm.facts.as_ref())))
    });
    raised.collect()
}

/// Returns the alarms that a terminal should have.
pub(crate) fn alarm_causes(workload: &Workload, outlook: &Outlook) -> BTreeMap<AlarmKey, Detail> {
    let (now, mut causes) = (workload.now, BTreeMap::new());
    let cycles_s = workload.lanes.iter().map(|lane| u64::from(lane.cycle_s));
    let could_be_saved = |miss: &&Prospect| {
        let earliest = workload.containers[miss.index].callable_at.max(now);
        cycles_s
            .clone()
            .any(|cycle_s| earliest.plus_millis(cycle_s * 1_000) <= miss.deadline)
    };
    if outlook.coming_misses(now).iter().any(could_be_saved) {
        causes.extend([warning(&workload.terminal)]);
    }
    let mut waits_ms = workload
        .containers
        .iter()
        .map(|one| now.millis_since(one.waiting.ready_at));
    if waits_ms.any(|wait_ms| wait_ms >= TOLERATED_WAIT_MS) {
        let obstacles = workload
            .lanes
            .iter()
            .filter_map(|lane| Some((lane.lane, lane.obstacle.clone()?)));
        // A lane that no node runs has an alarm of its own.
        let unreported = obstacles.filter(|(lane, obstacle)| *obstacle != detail!("lane-not-running", lane));
        causes.extend(unreported.map(|(lane, obstacle)| (AlarmKey::Unable(lane), obstacle)));
    }
    causes
}

/// Returns the steps that publish, move and withdraw a terminal's call-up windows, the earliest call-up first.
fn window_changes(ledger: &Ledger, workload: &Workload, outlook: &Outlook) -> Vec<PlanningStep> {
    let calls_up = has_scheduled_lane(workload);
    let is_measuring = workload.lanes.iter().any(|lane| is_being_measured(lane, workload));
    let changes = outlook.prospects.iter().filter_map(|prospect| {
        let container = &workload.containers[prospect.index];
        let published = ledger.inspection(prospect.inspection)?.call_up_window();
        let expected = prospect.call_up.map(|(at, _)| at);
        let expected = expected.filter(|_| calls_up && container.is_certain && !container.is_advised);
        let earliest = container.callable_at.max(workload.now);
        let window = expected.and_then(|at| CallUpWindow::revise(published, earliest, at));
        let is_distant = expected.is_some_and(|at| at.millis_since(workload.now) > WINDOW_HORIZON_MS);
        let is_premature = published.is_none() && (is_measuring || is_distant);
        (window != published && !is_premature).then_some(PlanningStep::SetCallUpWindow {
            inspection: prospect.inspection,
            window,
        })
    });
    changes.collect()
}

/// Withdraws the windows of containers that have left the workloads, such as those of a postponed vessel.
fn abandoned_windows(ledger: &Ledger, workloads: &[Workload]) -> Vec<PlanningStep> {
    let containers = workloads.iter().flat_map(|workload| &workload.containers);
    let planned = BTreeSet::from_iter(containers.map(|one| one.waiting.inspection));
    let cases = ledger.inspections_from(InspectionNo(0));
    let abandoned = cases.filter(|case| case.call_up_window().is_some() && !planned.contains(&case.no));
    let withdrawals = abandoned.map(|case| PlanningStep::SetCallUpWindow {
        inspection: case.no,
        window: None,
    });
    withdrawals.collect()
}

/// Returns whether the lane's rate will be known after a few more call-ups, which is worth waiting for.
fn is_being_measured(lane: &WorkloadLane, workload: &Workload) -> bool {
    let is_open = lane.closures.first().is_none_or(|closure| closure.from > workload.now);
    let mut waiting = workload.containers.iter().filter(|one| waits_now(one, workload.now));
    lane.intake == LaneIntake::CallUps
        && lane.basis != CycleBasis::Measured
        && lane.obstacle.is_none()
        && is_open
        && waiting.any(|one| one.waiting.needs.iter().all(|need| lane.working.contains(need)))
}

#[cfg(test)]
mod tests;
