//! A container's waits for a lane, its first call-up and its passes.

use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::scans::RecordedScan;

/// How a container used the lanes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LaneUse {
    /// Whether its selection requires a pass.
    pub selected: bool,
    /// The stated deadline for the end of its pass.
    pub due_at: Option<Timestamp>,
    /// Its waits, oldest first. A missed call-up ends a wait, and the next one starts after the pause.
    pub waits: Vec<Wait>,
    /// The start and end of the first window that was published before its first call-up.
    pub first_window: Option<(Timestamp, Timestamp)>,
    /// When it was first called up or advised to a lane.
    pub called_at: Option<Timestamp>,
    /// The passes that a lane started for it.
    pub live_passes: Vec<Pass>,
    /// The passes that are known only from records, such as the files of installed scanners.
    pub recorded_passes: Vec<Pass>,
    /// The end of the first scan that it had waited for.
    pub served_at: Option<Timestamp>,
}

/// A time in the queue, which ends with a pass or when the container no longer needs one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wait {
    /// The start.
    pub from: Timestamp,
    /// The end, or `None` while the container waits.
    pub until: Option<Timestamp>,
}

/// One drive through a lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pass {
    /// `None` for a scanner that belongs to no lane.
    pub lane: Option<LaneId>,
    /// The start of a live pass, or the capture time of the first record.
    pub at: Timestamp,
    /// When its readings were recorded. `None` for a pass without a reading, which is no scan.
    pub scanned_at: Option<Timestamp>,
}

/// The part of an event that [`LaneUse::advance`] needs once the inspection has consumed the event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LaneStep {
    CallUp,
    Readings,
    Record,
    Other,
}

impl LaneStep {
    pub(super) fn of(event: &Event) -> Self {
        match event {
            Event::Assigned { claimed: false, .. } | Event::LaneAdvised { lane: Some(_), .. } => Self::CallUp,
            Event::EvidenceRecorded { evidence, .. } if !evidence.is_empty() => Self::Readings,
            Event::ScanRecorded { .. } => Self::Record,
            _ => Self::Other,
        }
    }
}

impl LaneUse {
    /// Returns all passes, in no particular order.
    pub(crate) fn passes(&self) -> impl Iterator<Item = &Pass> {
        self.live_passes.iter().chain(&self.recorded_passes)
    }

    /// Returns the start of the wait that `pass` ended, if any.
    pub(crate) fn waiting_since(&self, pass: &Pass) -> Option<Timestamp> {
        let is_ended_by_pass = |wait: &&Wait| wait.from <= pass.at && wait.until.is_none_or(|until| pass.at <= until);
        self.waits.iter().rfind(is_ended_by_pass).map(|wait| wait.from)
    }

    /// Applies an event at `at`, which has changed the stage of `case` from `previous`.
    pub(super) fn advance(&mut self, step: LaneStep, previous: Stage, case: &Inspection, at: Timestamp) {
        if self.called_at.is_none() && self.first_window.is_none() {
            self.first_window = case.call_up_window().map(|window| (window.from, window.until));
        }
        match step {
            LaneStep::CallUp => self.called_at = self.called_at.or(Some(at)),
            LaneStep::Readings => self.record_readings(at),
            LaneStep::Record => self.end_wait_with_record(case, true),
            LaneStep::Other => {}
        }
        if !is_in_queue(previous) && is_in_queue(case.stage) {
            self.waits.push(Wait { from: at, until: None });
        } else if is_in_queue(previous) && !is_in_queue(case.stage) {
            if case.conclusion.is_some() {
                self.end_wait_with_record(case, false);
            }
            self.end_wait(at);
        }
        if let Stage::InPass { lane } = case.stage
            && previous != case.stage
        {
            self.live_passes.push(Pass {
                lane: Some(lane),
                at,
                scanned_at: None,
            });
        }
    }

    /// Returns a copy with the fields that follow from the current state of `case`.
    pub(super) fn completed_from(&self, case: &Inspection) -> Self {
        Self {
            selected: case
                .targeting
                .selection
                .as_ref()
                .is_some_and(|entry| entry.needs_lane()),
            due_at: case.due_at,
            recorded_passes: recorded_passes(case),
            ..self.clone()
        }
    }

    fn record_readings(&mut self, at: Timestamp) {
        let Some(pass) = self.live_passes.last_mut() else {
            return;
        };
        // The sensors of one pass report one after the other.
        if self.served_at.is_none() || self.served_at == pass.scanned_at {
            self.served_at = Some(at);
        }
        pass.scanned_at = Some(at);
    }

    /// Ends the current wait when the latest record was captured. Before the conclusion, only an image shows that the
    /// container has had its turn: other records may come from a portal at the gate.
    fn end_wait_with_record(&mut self, case: &Inspection, needs_image: bool) {
        let has_image = |record: &RecordedScan| {
            let mut modalities = case.scan_evidence(record).into_iter().map(|item| item.modality);
            modalities.any(|modality| matches!(modality, Modality::Radiography | Modality::RadiographyAbove))
        };
        let records = own_records(case).filter(|record| !needs_image || has_image(record));
        let Some(scanned_at) = records.map(captured_at).max() else {
            return;
        };
        self.served_at = self.served_at.or(Some(scanned_at));
        self.end_wait(scanned_at);
    }

    fn end_wait(&mut self, at: Timestamp) {
        if let Some(wait) = self.waits.last_mut() {
            wait.until = wait.until.or(Some(at.max(wait.from)));
        }
    }
}

fn is_in_queue(stage: Stage) -> bool {
    matches!(stage, Stage::Queued | Stage::Assigned { .. })
}

/// A scanner's clock may be ahead of the port's.
fn captured_at(record: &RecordedScan) -> Timestamp {
    record.scan.captured_at.min(record.at)
}

/// Returns the records with readings of this container.
fn own_records(case: &Inspection) -> impl Iterator<Item = &RecordedScan> {
    case.scans.iter().filter(|record| {
        !record.detached
            && record.copy_of.is_none()
            && !record.scan.is_notice()
            && !case.scan_evidence(record).is_empty()
    })
}

/// Groups the records into passes. Each device of a lane makes one record of a pass, so its next one starts another.
fn recorded_passes(case: &Inspection) -> Vec<Pass> {
    let mut records = Vec::from_iter(own_records(case));
    records.sort_by_key(|record| (record.scan.origin.lane(), captured_at(record)));
    let (mut passes, mut origins) = (Vec::<Pass>::new(), Vec::new());
    for record in records {
        let (origin, at) = (&record.scan.origin, captured_at(record));
        let lane = origin.lane();
        if passes.last().is_none_or(|pass| pass.lane != lane) || origins.contains(&origin) {
            origins.clear();
            passes.push(Pass {
                lane,
                at,
                scanned_at: Some(at),
            });
        }
        origins.push(origin);
    }
    passes
}
