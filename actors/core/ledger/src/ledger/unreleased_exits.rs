//! Exits without a release: their events and alarm causes, and which reports repeat one.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::detail::{Detail, Value, legacy};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::TerminalId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Answer;

use super::exits::DUPLICATE_EXIT_WINDOW_MS;
use super::{Decision, Ledger};
use crate::ledger::alarms::alarm_raised;

/// Returns the exit of a container that came back at `terminal` without having been seen leaving.
pub(super) fn inferred_exit(case: &Inspection, terminal: &TerminalId) -> Event {
    let (gate, facts) = detail!("gate-unreported", terminal).into_fields();
    let (inspection, equipment) = (Some(case.no), case.equipment.clone());
    Event::LeftUnreleased {
        inspection,
        equipment,
        gate,
        facts,
    }
}

/// Returns whether `event` is an exit without a release that a gate has reported.
pub(super) fn is_reported_exit(event: &Event) -> bool {
    match event {
        Event::LeftUnreleased { facts: Some(gate), .. } => gate.id() == "gate-named",
        Event::LeftUnreleased { gate, .. } => !legacy::ledger::is_inferred_gate(gate),
        _ => false,
    }
}

impl Ledger {
    /// Returns the alarm cause for an exit that is being recorded.
    pub(super) fn exit_cause(
        &self,
        case: Option<&Inspection>,
        container: &EquipmentId,
        gate: &str,
        facts: Option<&Detail>,
    ) -> Detail {
        let exit = match case {
            Some(case) => detail!(
                "exit-unreleased",
                container,
                inspection = case.no,
                stage = self.stage_text(case)
            ),
            None => detail!("exit-without-visit", container),
        };
        detail!("exit-reported", exit = at_gate(exit, gate, facts), at_ms = self.now.0)
    }

    /// Returns whether a report only repeats a recorded exit, as a gate's cameras and guards do: it names the same gate
    /// within [`DUPLICATE_EXIT_WINDOW_MS`], and nobody has acknowledged the alarm.
    pub(super) fn is_repeated_exit(&self, case: Option<&Inspection>, equipment: &EquipmentId, gate: &str) -> bool {
        if let Some(is_repeated) = self.legacy_is_repeated_exit(case, equipment) {
            return is_repeated;
        }
        let gate = (!gate.is_empty()).then(|| detail!("gate-named", gate));
        let is_same_gate = |facts: &Detail| facts.find("gate-named").or(facts.find("gate-unreported")) == gate.as_ref();
        let kind = case.map_or("exit-without-visit", |_| "exit-unreleased");
        let is_same_exit =
            |cause: &Detail| self.is_recent_exit(cause) && cause.find(kind).is_some() && is_same_gate(cause);
        let alarm = self.alarms.get(&AlarmKey::Exit(equipment.clone()));
        let is_alarmed =
            alarm.is_some_and(|alarm| alarm.returned_at.is_none() && alarm.causes().iter().any(is_same_exit));
        let Some(case) = case else {
            return is_alarmed;
        };
        // The alarm may concern another visit, and only the inspection's own finding blocks its release.
        let is_recorded = case.findings.iter().any(|finding| {
            finding.code == FindingCode::LeftUnreleased && finding.facts.as_ref().is_some_and(is_same_gate)
        });
        let needs_no_alarm = self.alarms.is_full() || self.is_exit_expected(case) || self.is_ordinary_exit(equipment);
        self.is_duplicate_exit(case.no) && (is_alarmed || (is_recorded && needs_no_alarm))
    }

    /// Returns the alarm for an exit that no inspection records, unless the report repeats a recent one.
    pub(super) fn exit_alarm_event(&self, alarm: AlarmKey, exit: &Detail) -> Option<Event> {
        let causes = self.alarms.get(&alarm).map(Alarm::causes).unwrap_or_default();
        let latest = causes.iter().find(|cause| cause.contains(exit));
        let is_new = self.lacks_cause(&alarm, exit) || latest.is_some_and(|cause| !self.is_recent_exit(cause));
        is_new.then(|| alarm_raised(alarm, detail!("exit-reported", exit, at_ms = self.now.0)))
    }

    fn is_recent_exit(&self, cause: &Detail) -> bool {
        let at_ms = cause.get("at_ms").and_then(Value::as_number);
        at_ms.is_some_and(|at_ms| self.now.0.abs_diff(at_ms) <= DUPLICATE_EXIT_WINDOW_MS)
    }
}

/// Adds the gate to the description of an exit, if it is known.
pub(super) fn at_gate(exit: Detail, gate: &str, facts: Option<&Detail>) -> Detail {
    match gate {
        "" => exit,
        _ => detail!(
            "exit-at-gate",
            exit,
            gate = facts.cloned().unwrap_or_else(|| detail!("gate-named", gate))
        ),
    }
}

pub(super) fn unreleased_exit(
    case: Option<&Inspection>,
    equipment: EquipmentId,
    gate: String,
    is_duplicate: bool,
) -> Decision {
    let (inspection, facts) = (case.map(|case| case.no), Some(detail!("gate-named", gate)));
    Decision {
        event: (!is_duplicate).then_some(Event::LeftUnreleased {
            inspection,
            equipment,
            gate,
            facts,
        }),
        response: Answer::Exit {
            inspection,
            free: false,
        },
    }
}
