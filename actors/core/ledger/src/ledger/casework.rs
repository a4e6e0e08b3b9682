//! Casework: officers' notes, reassignment, radiation alarms, the safety instruction and the office's name.

use portcullis_domain::access::{Name, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::casework::{ImageMark, NOTE_BYTES_MAX, NOTES_MAX};
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, Principal};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::ruling::MAX_RESERVATION_MS;
use portcullis_domain::transitions::LogPosition;

use super::validation::refuse;
use super::{Decision, Ledger, Scope};

const OFFICER_ROLES: &[Role] = &[Role::Officer, Role::SeniorOfficer];

impl Ledger {
    /// The maximum length of the office's name, in characters.
    pub const OFFICE_NAME_CHARS_MAX: usize = 120;

    /// Returns the office's name. Empty if none is set.
    pub fn office_name(&self) -> &str {
        &self.office_name
    }

    /// Returns whether `name` is one line of text that fits on a slip.
    pub fn is_valid_office_name(name: &str) -> bool {
        (1..=Self::OFFICE_NAME_CHARS_MAX).contains(&name.chars().count()) && !name.contains(char::is_control)
    }

    /// Returns the instruction shown to officers with a radiation alarm. Empty if the port has not set one.
    pub fn safety_instruction(&self) -> &str {
        &self.safety_instruction
    }

    pub(super) fn add_note(
        &self,
        no: InspectionNo,
        text: Option<Digest>,
        mark: Option<ImageMark>,
    ) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        match mark {
            None if text.is_none() => return refuse(RefusalReason::InvalidArgument, "text", detail!("note-empty")),
            None => {}
            Some(mark) => {
                mark.check()?;
                if !case
                    .evidence
                    .iter()
                    .any(|recorded| recorded.evidence.modality == mark.view)
                {
                    let detail = detail!("note-view-missing", inspection = no, view = mark.view);
                    return refuse(RefusalReason::WrongStage, "mark.view", detail);
                }
            }
        }
        if case.targeting.notes.len() >= NOTES_MAX {
            let detail = detail!("notes-limit", inspection = no, max = NOTES_MAX);
            return refuse(RefusalReason::TooMany, "inspection", detail);
        }
        Decision::event(Event::NoteAdded {
            inspection: no,
            equipment: case.equipment.clone(),
            text,
            mark,
        })
    }

    pub(super) fn retract_note(&self, by: &Principal, no: InspectionNo, note: EntryNo) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        match case.targeting.notes.iter().find(|existing| existing.entry == note) {
            None => {
                let detail = detail!("note-unknown", inspection = no, note = note.0);
                refuse(RefusalReason::InvalidArgument, "note", detail)
            }
            Some(existing) if existing.by != *by => {
                let detail = detail!("note-other-author", author = existing.by);
                refuse(RefusalReason::InvalidArgument, "note", detail)
            }
            Some(existing) if existing.retracted => Decision::no_change(Answer::Done),
            Some(_) => Decision::event(Event::NoteRetracted {
                inspection: no,
                equipment: case.equipment.clone(),
                note,
            }),
        }
    }

    pub(super) fn reassign(
        &self,
        by: &Principal,
        no: InspectionNo,
        to: Option<Principal>,
    ) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        match &to {
            None if case.active_reservation(self.now).is_none() => return Decision::no_change(Answer::Done),
            None => {}
            Some(_) if !matches!(case.stage, Stage::UnderReview | Stage::Held) => {
                let detail = detail!("case-not-assignable", inspection = no, stage = case.stage);
                return refuse(RefusalReason::WrongStage, "inspection", detail);
            }
            Some(to)
                if case
                    .pending_ruling(self.now)
                    .is_some_and(|pending| pending.has_ruling_by(to)) =>
            {
                let detail = detail!("assignee-has-decided", officer = to, inspection = no);
                return refuse(RefusalReason::OwnRuling, "to", detail);
            }
            Some(to) => {
                let terminal = Scope::Terminal(case.terminal.clone());
                let is_officer = |principal: &Principal| {
                    let name = principal.as_str().parse::<Name>();
                    name.is_ok_and(|name| self.grant_for(&name, OFFICER_ROLES, Some(&terminal)).is_some())
                };
                // Without TLS, names are unauthenticated and roles are not required, so the assignee must have an
                // officer role only if the caller has one.
                if is_officer(by) && !is_officer(to) {
                    let detail = detail!("assignee-not-officer", name = to, terminal = case.terminal);
                    return refuse(RefusalReason::InvalidArgument, "to", detail);
                }
            }
        }
        Decision::event(Event::Reassigned {
            inspection: no,
            equipment: case.equipment.clone(),
            to,
            ends: self.now.plus_millis(MAX_RESERVATION_MS),
        })
    }

    pub(super) fn set_safety_instruction(&self, text: String) -> Result<Decision, Refusal> {
        if text.trim().is_empty() || text.len() > NOTE_BYTES_MAX {
            let detail = detail!("safety-instruction-length", max_bytes = NOTE_BYTES_MAX);
            return refuse(RefusalReason::InvalidArgument, "text", detail);
        }
        match text == self.safety_instruction {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::SafetyInstructionSet { text }),
        }
    }

    pub(super) fn set_office_name(&self, name: String) -> Result<Decision, Refusal> {
        if !Self::is_valid_office_name(&name) {
            let detail = detail!("office-name-length", max = Self::OFFICE_NAME_CHARS_MAX);
            return refuse(RefusalReason::InvalidArgument, "name", detail);
        }
        match name == self.office_name {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::OfficeNamed { name }),
        }
    }

    pub(super) fn evolve_casework(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match event {
            Event::NoteAdded { inspection, .. }
            | Event::NoteRetracted { inspection, .. }
            | Event::Reassigned { inspection, .. } => self.apply_to_inspection(position, inspection, actor, event),
            Event::RequestRejected {
                inspection,
                ref request,
                ..
            } => {
                self.drop_request(request);
                if let Some(no) = inspection {
                    self.apply_to_inspection(position, no, actor, event);
                }
            }
            Event::SafetyInstructionSet { text } => self.safety_instruction = text,
            Event::OfficeNamed { name } => self.office_name = name,
            Event::ManifestsSet { received } => self.set_receives_manifests(received),
            events_outside!(Casework) => {}
        }
    }

    /// Raises the radiation alarm for a stopped container, if it has one. Skips exercises (simulated containers), which
    /// must not trigger a real emergency response.
    pub(super) fn raise_radiation_alarm(&mut self, position: LogPosition, no: InspectionNo) {
        let stopped = self.cases.get(no).filter(|case| {
            matches!(case.stage, Stage::UnderReview | Stage::Held | Stage::Observed) || case.suspicion() > Tier::Release
        });
        if let Some(case) = stopped.filter(|case| !case.is_exercise())
            && let Some(alarm) = case.radiation_alarm()
        {
            // A notice links the container to a portal alarm or scan that has no valid container number. A candidate
            // notice was matched by number, and any other notice only by the time of passing.
            let detail = match case
                .scans
                .iter()
                .any(|recorded| recorded.scan.is_notice() && !recorded.scan.is_candidate_notice())
            {
                true => detail!(
                    "radiation-detected-nearby",
                    source = alarm.to_detail(),
                    container = case.equipment
                ),
                false => detail!(
                    "radiation-detected",
                    source = alarm.to_detail(),
                    container = case.equipment
                ),
            };
            let key = AlarmKey::Radiation(case.equipment.clone());
            self.raise_or_renew_alarm(key, position.entry, position.at, detail);
        }
    }

    /// Bars the officer who made an emergency ruling from acknowledging the container's radiation alarm, so that one
    /// person cannot clear that alarm alone.
    pub(super) fn require_radiation_alarm_acknowledgement(&mut self, no: InspectionNo, by: &Actor) {
        if let (Some(case), Actor::External { principal, .. }) = (self.cases.get(no), by) {
            self.bar_from_acknowledging(AlarmKey::Radiation(case.equipment.clone()), &[principal]);
        }
    }

    /// Releasing or seizing the container resolves its alarm.
    pub(super) fn resolve_radiation_alarm(&mut self, no: InspectionNo) {
        if let Some(case) = self
            .cases
            .get(no)
            .filter(|case| matches!(case.stage, Stage::Released | Stage::Seized))
        {
            let key = AlarmKey::Radiation(case.equipment.clone());
            if !self.needs_independent_acknowledgement(&key) {
                self.alarms.remove(&key);
            }
        }
    }
}
