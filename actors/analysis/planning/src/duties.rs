//! What the leader does about an outlook: the alarms that it raises, and the call-up windows that it publishes.

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::PlanningStep;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::ledger::{CycleBasis, LaneIntake, Ledger, Workload, WorkloadLane};
use portcullis_domain::schedule::CallUpWindow;

use crate::outlook::{Outlook, waits_now};

/// A lane that cannot take work raises its alarm once a container has waited this long.
const TOLERATED_WAIT_MS: u64 = 5 * 60_000;

/// Returns whether [`alarm_causes`] decides about this alarm.
pub fn is_planning_alarm(key: &AlarmKey) -> bool {
    matches!(key, AlarmKey::Outlook(_) | AlarmKey::Unable(_))
}

/// Returns the alarms that a terminal should have.
pub fn alarm_causes(workload: &Workload, outlook: &Outlook) -> BTreeMap<AlarmKey, Detail> {
    let (now, mut causes) = (workload.now, BTreeMap::new());
    if outlook.missed.likely > 0 && !workload.lanes.is_empty() {
        // The cause names no figures, because it stays as it was raised.
        let terminal = &workload.terminal;
        let cause = detail!("outlook-misses-deadlines", terminal);
        causes.insert(AlarmKey::Outlook(terminal.clone()), cause);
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
pub fn window_changes(ledger: &Ledger, workload: &Workload, outlook: &Outlook) -> Vec<PlanningStep> {
    let calls_up = workload.lanes.iter().any(|lane| lane.intake != LaneIntake::Unscheduled);
    let is_measuring = workload.lanes.iter().any(|lane| is_being_measured(lane, workload));
    let changes = outlook.prospects.iter().filter_map(|prospect| {
        let container = &workload.containers[prospect.index];
        let published = ledger.inspection(prospect.inspection)?.call_up_window();
        let expected = prospect.call_up.filter(|_| calls_up && container.is_certain);
        let earliest = container.callable_at.max(workload.now);
        let window = expected.and_then(|(at, _)| CallUpWindow::revise(published, earliest, at));
        let is_premature = is_measuring && published.is_none();
        (window != published && !is_premature).then_some(PlanningStep::SetCallUpWindow {
            inspection: prospect.inspection,
            window,
        })
    });
    changes.collect()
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
