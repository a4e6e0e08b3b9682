//! Tracks an inspection's stage transition times and lane use, which its final state does not retain.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding;

use super::lane_use::{LaneStep, LaneUse};
use super::{Facts, recommended_tier};

/// The stage transition times of an inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeline {
    /// The best known arrival time: the announced ready time, but no earlier than the announcement.
    pub ready_at: Timestamp,
    /// `(original ready time, time of the last change)`, if `ready_at` was changed by an amendment, a rebooking to
    /// another vessel call or an early arrival.
    pub rescheduled: Option<(Timestamp, Timestamp)>,
    /// When the container was first queued for a lane or claimed by a lane.
    pub queued_at: Option<Timestamp>,
    /// When the container's first pass through a lane started.
    pub pass_at: Option<Timestamp>,
    /// The lane of the latest pass.
    pub lane: Option<LaneId>,
    /// Total lane time of all passes, in milliseconds.
    pub lane_ms: u64,
    /// Number of passes started.
    pub passes: u32,
    /// When the container first came under review or was held. Waiting only for an image analyst does not count.
    pub stopped_at: Option<Timestamp>,
    /// The release time. `None` if the release was revoked or the container left without a release.
    pub released_at: Option<Timestamp>,
    /// Whether the container is seized, or was seized when its visit closed.
    pub seized: bool,
    /// Whether the conclusion came from an observe-only lane.
    pub observed: bool,
    /// When the stage last changed.
    pub changed_at: Timestamp,
}

/// An inspection and its timeline, rebuilt by replaying the decision log.
#[derive(Debug, Clone)]
pub struct TrackedInspection {
    /// The inspection.
    pub case: Inspection,
    /// The inspection's timeline.
    pub timeline: Timeline,
    pub(super) lane_use: LaneUse,
    /// The system's recommendation at the time of each ruling.
    pub(super) recommendations: Vec<Option<Tier>>,
}

impl Timeline {
    /// Creates an empty timeline for a container that is ready at `ready_at`.
    pub fn new(ready_at: Timestamp) -> Self {
        Self {
            ready_at,
            rescheduled: None,
            queued_at: None,
            pass_at: None,
            lane: None,
            lane_ms: 0,
            passes: 0,
            stopped_at: None,
            released_at: None,
            seized: false,
            observed: false,
            changed_at: ready_at,
        }
    }

    /// Sets the lane and pass time from the scans used in the conclusion.
    fn record_scans(&mut self, case: &Inspection) {
        for record in case.contributing_scans() {
            if let Some(lane) = record.scan.origin.lane() {
                let captured_at = record.scan.captured_at.min(record.at);
                self.pass_at = Some(self.pass_at.map_or(captured_at, |first| first.min(captured_at)));
                self.lane = Some(lane);
            }
        }
    }

    fn transition(&mut self, from: Stage, to: Stage, at: Timestamp) {
        if matches!(from, Stage::InPass { .. }) {
            self.lane_ms += at.millis_since(self.changed_at);
        }
        self.changed_at = at;
        if to != Stage::Departed {
            self.released_at = (to == Stage::Released).then_some(at);
            self.seized = to == Stage::Seized || (to == Stage::Closed && self.seized);
        }
        match to {
            Stage::Queued | Stage::Assigned { .. } => self.queued_at = self.queued_at.or(Some(at)),
            Stage::InPass { lane } => {
                (self.pass_at, self.lane) = (self.pass_at.or(Some(at)), Some(lane));
                self.passes += 1;
                // The container may have arrived before its announced ready time.
                self.ready_at = self.ready_at.min(at);
            }
            Stage::Observed => self.observed = true,
            _ => {}
        }
    }
}

impl TrackedInspection {
    /// Starts tracking the inspection opened by `leaf`. Returns `None` unless `leaf` is an announcement.
    pub fn open(entry: EntryNo, leaf: Leaf) -> Option<Self> {
        let case = rebuilding::open_inspection(entry, leaf)?;
        let timeline = Timeline::new(case.ready_at.max(case.announced_at));
        Some(Self {
            case,
            timeline,
            lane_use: LaneUse::default(),
            recommendations: Vec::new(),
        })
    }

    /// Resumes tracking from a stored inspection and its fact row. `facts` is `None` for an exercise.
    pub fn resume(case: Inspection, facts: Option<Facts>) -> Self {
        Self {
            timeline: (facts.as_ref()).map_or(Timeline::new(case.announced_at), |facts| facts.timeline),
            recommendations: (facts.iter().flat_map(|facts| &facts.rulings))
                .map(|ruling| ruling.proposed)
                .collect(),
            lane_use: facts.map(|facts| facts.lane_use).unwrap_or_default(),
            case,
        }
    }

    /// Applies the next log entry that concerns this inspection.
    pub fn advance(&mut self, entry: EntryNo, leaf: Leaf) {
        let (previous_stage, at) = (self.case.stage, leaf.at);
        // Take the ready time from the amendment. The inspection's own `ready_at` is unsuitable, because it also
        // changes when the container fails to show up.
        if let Event::Amended { amendment, .. } | Event::Moved { amendment, .. } = &leaf.event
            && let Some(ready_at) = amendment.ready_at
            && self.timeline.passes == 0
        {
            let original_ready_at = self
                .timeline
                .rescheduled
                .map_or(self.timeline.ready_at, |(original_ready_at, _)| original_ready_at);
            self.timeline.rescheduled = Some((original_ready_at, at));
            self.timeline.ready_at = ready_at.max(self.case.announced_at);
            self.timeline.queued_at = self.timeline.queued_at.filter(|_| ready_at <= at);
        }
        let is_conclusion = matches!(leaf.event, Event::Concluded { .. } | Event::Observed { .. });
        let is_ruling = matches!(leaf.event, Event::Adjudicated { .. } | Event::Ruled { .. });
        let recommended = is_ruling.then(|| recommended_tier(&self.case)).flatten();
        let lane_step = LaneStep::of(&leaf.event);
        rebuilding::apply_entry(&mut self.case, entry, leaf);
        self.lane_use.advance(lane_step, previous_stage, &self.case, at);
        self.recommendations.resize(self.case.adjudications.len(), recommended);
        if is_conclusion {
            self.timeline.record_scans(&self.case);
        }
        if self.case.stage != previous_stage {
            self.timeline.transition(previous_stage, self.case.stage, at);
        }
        if matches!(self.case.stage, Stage::UnderReview | Stage::Held) && !self.case.awaits_routine_steps() {
            self.timeline.stopped_at.get_or_insert(at);
        }
    }

    /// Returns the fact row, or `None` for an exercise.
    pub fn facts(&self) -> Option<Facts> {
        (!self.case.is_exercise()).then(|| Facts::from_tracked(self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn release_time_and_seized_after(stages: &[Stage]) -> (Option<Timestamp>, bool) {
        let mut timeline = Timeline::new(Timestamp(0));
        for (at, pair) in (1..).zip(stages.windows(2)) {
            timeline.transition(pair[0], pair[1], Timestamp(at));
        }
        (timeline.released_at, timeline.seized)
    }

    #[test]
    fn closure_keeps_seizure_and_departure_keeps_release_time() {
        use Stage::{Closed, Departed, Held, Released, Seized};
        assert_eq!(release_time_and_seized_after(&[Held, Seized, Closed]), (None, true));
        assert_eq!(release_time_and_seized_after(&[Held, Released, Closed]), (None, false));
        assert_eq!(
            release_time_and_seized_after(&[Held, Released, Departed]),
            (Some(Timestamp(1)), false)
        );
    }
}
