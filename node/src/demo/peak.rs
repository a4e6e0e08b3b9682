//! Compares the outlook with the real run: how long each terminal's peak takes to clear.
//!
//! The prediction is the nodes' own outlook, once the first day's containers are announced.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use portcullis_client::call;
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_simulator::PortPlan;
use serde::Serialize;
use tokio::time::Instant;

use super::event_tracker::EventTracker;
use super::timetable::PortTimetable;
use crate::simulated_port::{Nodes, WatchedEvent};

/// A shorter queue comes and goes by chance.
const PEAK_QUEUE_MIN: u64 = 10;
const OUTLOOK_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for the devices to attach, and for the leader to record the time zone.
const SETTLING_TIMEOUT: Duration = Duration::from_secs(15);
/// An outlook that comes later than this after the first container may have missed the peak.
const PREDICTION_DELAY_MAX_MS: u64 = 3_600_000;
const MINUTE_MS: f64 = 60_000.0;

/// Follows the predicted peaks in the decision log.
pub(super) struct PeakWatch {
    timetable: Arc<PortTimetable>,
    peaks: Vec<Peak>,
}

/// A terminal's longest queue.
struct Peak {
    terminal: String,
    /// When each of the terminal's containers is ready, by container number.
    ready_at: BTreeMap<String, Timestamp>,
    begins_at: Timestamp,
    longest_at: Timestamp,
    predicted_end: Option<Timestamp>,
    real_end: Option<Timestamp>,
}

/// A peak in the report. Field names are part of the command's JSON interface.
#[derive(Debug, Serialize)]
pub(super) struct PeakReport {
    terminal: String,
    /// The local time at which the queue forms. The durations count from it.
    from: String,
    /// `None` if the outlook expects the queue to outlast its 24 hours.
    predicted_minutes: Option<f64>,
    real_minutes: Option<f64>,
}

impl PeakWatch {
    /// Asks for the outlook. The timetable's containers must have been announced, as the visits of `plan`.
    pub(super) async fn predict(nodes: &Nodes, timetable: Arc<PortTimetable>, plan: &PortPlan) -> anyhow::Result<Self> {
        let request = pb::GetOutlookRequest {
            consistency: pb::Consistency::Quorum.into(),
            brief: true,
            ..Default::default()
        };
        let deadline = Instant::now() + SETTLING_TIMEOUT;
        let outlook = loop {
            let outlook = call(&nodes.nth(0), &request, OUTLOOK_TIMEOUT).await;
            if outlook.as_ref().is_ok_and(|outlook| is_settled(outlook, &timetable)) || Instant::now() > deadline {
                break outlook.context("asking for the outlook")?;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        ensure!(
            Timestamp(outlook.now_ms).millis_since(timetable.starts_at) <= PREDICTION_DELAY_MAX_MS,
            "announcing took until {}, which is too late to predict the peak; lower --speed",
            timetable.local_time(Timestamp(outlook.now_ms))
        );
        let peaks = outlook.terminals.iter().filter_map(|terminal| {
            let containers = timetable.arrivals.iter().zip(plan.visits());
            let own = containers.filter(|(arrival, _)| arrival.terminal.as_str() == terminal.terminal);
            let ready_at = own.map(|(arrival, visit)| (visit.equipment.to_string(), arrival.container.ready_at));
            Peak::find(terminal, ready_at.collect())
        });
        Ok(Self {
            peaks: peaks.collect(),
            timetable,
        })
    }

    /// Must be called after `tracker` has applied the event.
    pub(super) fn handle_event(&mut self, event: &WatchedEvent, tracker: &EventTracker) {
        if event.kind == "assigned" {
            for peak in self.peaks.iter_mut().filter(|peak| peak.real_end.is_none()) {
                peak.check_end(Timestamp(event.at_ms), tracker);
            }
        }
    }

    /// Returns whether every peak has cleared. A day without one ends with its last container.
    pub(super) fn is_over(&self, tracker: &EventTracker) -> bool {
        match self.peaks.is_empty() {
            true => tracker.decided_count() >= self.timetable.arrivals.len(),
            false => self.peaks.iter().all(|peak| peak.real_end.is_some()),
        }
    }

    pub(super) fn report(&self) -> Vec<PeakReport> {
        let reports = self.peaks.iter().map(|peak| {
            let minutes = |end: Timestamp| (end.millis_since(peak.begins_at) as f64 / MINUTE_MS).round();
            PeakReport {
                terminal: peak.terminal.clone(),
                from: self.timetable.local_time(peak.begins_at),
                predicted_minutes: peak.predicted_end.map(minutes),
                real_minutes: peak.real_end.map(minutes),
            }
        });
        reports.collect()
    }
}

impl Peak {
    fn find(outlook: &pb::TerminalOutlook, ready_at: BTreeMap<String, Timestamp>) -> Option<Self> {
        let predicted_end = outlook.clears_at_ms.map(|estimate| Timestamp(estimate.likely));
        let waiting = |point: &pb::QueuePoint| point.waiting.map_or(0, |estimate| estimate.likely);
        let is_before_end = |point: &pb::QueuePoint| predicted_end.is_none_or(|end| point.at_ms < end.0);
        let before_end = &outlook.forecast[..outlook.forecast.partition_point(is_before_end)];
        let last_empty = before_end.iter().rposition(|point| waiting(point) == 0);
        let points = before_end[last_empty.unwrap_or(0)..].iter();
        let longest = points.max_by_key(|point| waiting(point))?;
        let empty_at = Timestamp(last_empty.map_or(0, |position| before_end[position].at_ms));
        let begins_at = ready_at.values().copied().filter(|at| *at >= empty_at).min()?;
        (waiting(longest) >= PEAK_QUEUE_MIN).then(|| Self {
            terminal: outlook.terminal.clone(),
            ready_at,
            begins_at,
            longest_at: Timestamp(longest.at_ms),
            predicted_end,
            real_end: None,
        })
    }

    /// As in the outlook, a container waits until its call-up, and again if its truck does not come.
    fn check_end(&mut self, now: Timestamp, tracker: &EventTracker) {
        let next_ready_at = tracker.uncalled().filter_map(|number| self.ready_at.get(number)).min();
        if next_ready_at.is_none_or(|at| *at > now && now >= self.longest_at) {
            self.real_end = Some(now);
        }
    }
}

/// Returns whether every lane can take work, and closes when its file says.
fn is_settled(outlook: &pb::GetOutlookResponse, timetable: &PortTimetable) -> bool {
    let mut lanes = outlook.terminals.iter().flat_map(|terminal| &terminal.lanes);
    lanes.all(|lane| {
        let planned = timetable.lanes.iter().filter(|planned| planned.lane.0 == lane.lane);
        let starts = Vec::from_iter(
            planned
                .flat_map(|planned| &planned.closures)
                .map(|closure| closure.from.0),
        );
        let is_planned =
            |closure: &pb::LanePeriod| closure.from_ms <= outlook.now_ms || starts.contains(&closure.from_ms);
        lane.obstacle.is_empty() && lane.closures.iter().all(is_planned)
    })
}

/// Renders the peaks as lines of the text report.
pub(super) fn render_text(peaks: &[PeakReport]) -> String {
    if peaks.is_empty() {
        return format!("peak         none: the outlook expected no queue of {PEAK_QUEUE_MIN} containers\n");
    }
    let duration = |minutes: Option<f64>| minutes.map_or("over a day".to_owned(), |minutes| format!("{minutes} min"));
    String::from_iter(peaks.iter().map(|peak| {
        let (real, predicted) = (duration(peak.real_minutes), duration(peak.predicted_minutes));
        let (terminal, from) = (&peak.terminal, &peak.from);
        format!("peak         {terminal}, from {from}: cleared in {real}; the outlook predicted {predicted}\n")
    }))
}
