//! Information that casts doubt on a release, although it is no evidence of the open visit.
//!
//! An exit that another terminal reports, or a message that a faulty store could not take, suspends the release until
//! its alarm is acknowledged. A suspicion that arrives after an exit goes to the container's next visit.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::{Channel, Controls};
use portcullis_domain::visit::Cause;

use crate::ledger::Ledger;

/// A change to an open visit that the current command has yet to log.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::ledger) enum DoubtChange {
    /// The finding's field names the alarm whose acknowledgement ends the doubt, if there is one.
    Raise(Finding),
    /// The alarm of this name was acknowledged.
    End(String),
}

impl Ledger {
    /// Queues the doubts that `event` raises or ends. Must be called before the event is applied.
    pub(in crate::ledger) fn track_doubts(&mut self, event: &Event) {
        match event {
            Event::AlarmRaised {
                alarm,
                facts: Some(facts),
                ..
            } => self.suspend_for_alarm(alarm, facts),
            Event::AlarmAcknowledged {
                alarm: alarm @ (AlarmKey::Exit(_) | AlarmKey::Refused(_)),
                ..
            } => {
                let name = alarm.to_string();
                let suspended = self
                    .cases
                    .iter_from(InspectionNo(0))
                    .filter(|case| has_doubt(case, &name));
                self.reconciliation
                    .doubt_changes
                    .extend(suspended.map(|case| (case.no, DoubtChange::End(name.clone()))));
            }
            // A notice names only a possible container, and could not be withdrawn from another visit.
            Event::ScanRecorded {
                inspection,
                equipment,
                scan,
                result,
                ..
            } if result.stage.is_none() && !scan.is_notice() => {
                let known = self
                    .scans
                    .slots_of(scan.id)
                    .filter(|(_, slot)| slot.inspection == *inspection)
                    .map(|(_, slot)| slot.tier)
                    .max();
                if result.suspicion > known.unwrap_or(Tier::Release) {
                    self.carry_suspicion(*inspection, equipment, result.suspicion);
                }
            }
            Event::ImageReviewSettled {
                inspection,
                equipment,
                outcome: Some(ImageVerdict::Suspicious),
                ..
            } if self.cases.get(*inspection).is_none() => {
                self.carry_suspicion(*inspection, equipment, Tier::Exam);
            }
            _ => {}
        }
    }

    fn suspend_for_alarm(&mut self, alarm: &AlarmKey, facts: &Detail) {
        let (containers, detail) = match alarm {
            _ if self.only_observes(None) => return,
            AlarmKey::Exit(container) if self.legacy_suspends_for_foreign_exit(facts) => {
                (vec![container.clone()], detail!("doubt-exit-elsewhere", alarm))
            }
            AlarmKey::Refused(_) if facts.id() == "personal-store-refused-change" => {
                let numbers = facts.get("containers").into_iter().flat_map(Value::items);
                let containers = numbers.filter_map(|number| EquipmentId::new(number.as_text()?).ok());
                (containers.collect(), detail!("doubt-message-refused", alarm))
            }
            _ => return,
        };
        let finding = Finding::typed(FindingCode::ReleaseInDoubt, alarm.to_string(), detail);
        for container in containers {
            // An observed container has no release that could be resumed.
            let open = self
                .open_inspection(&container)
                .filter(|case| !case.is_exercise() && case.stage != Stage::Observed);
            let change = open.map(|case| (case.no, DoubtChange::Raise(finding.clone())));
            self.reconciliation.doubt_changes.extend(change);
        }
    }

    /// Passes a suspicion about the ended visit `from` to the next one. If that is already past its selection, an
    /// officer decides.
    fn carry_suspicion(&mut self, from: InspectionNo, container: &EquipmentId, suspicion: Tier) {
        if self.only_observes(None) || container.is_placeholder() {
            return;
        }
        let can_inherit = |case: &Inspection| {
            case.targeting.selection.is_none()
                && (case.stage == Stage::Announced || case.is_unannounced() || self.awaits_selection(case))
        };
        match self
            .open_inspection(container)
            .filter(|case| !case.is_exercise() && !can_inherit(case))
        {
            Some(case) => {
                let detail = detail!("doubt-previous-visit", inspection = from);
                let change = (
                    case.no,
                    DoubtChange::Raise(Finding::typed(FindingCode::ReleaseInDoubt, "scan", detail)),
                );
                self.reconciliation.doubt_changes.push_back(change);
            }
            None => {
                let controls = Controls {
                    review: true,
                    examine: suspicion == Tier::Exam,
                    ..Controls::for_channel(Channel::Scan)
                };
                self.carry_over_controls(from, container, &controls);
            }
        }
    }

    pub(in crate::ledger) fn next_doubt_event(&mut self) -> Option<Event> {
        while let Some((no, change)) = self.reconciliation.doubt_changes.pop_front() {
            if let due @ Some(_) = self.cases.get(no).and_then(|case| self.doubt_event(case, change)) {
                return due;
            }
        }
        None
    }

    fn doubt_event(&self, case: &Inspection, change: DoubtChange) -> Option<Event> {
        match change {
            DoubtChange::Raise(finding) => {
                let (inspection, equipment) = (case.no, case.equipment.clone());
                let findings = Vec::from_iter((!has_doubt(case, &finding.field)).then_some(finding));
                match self.is_revocable(case) {
                    true => Some(Event::Disputed {
                        inspection,
                        equipment,
                        findings,
                    }),
                    false => (!findings.is_empty()).then_some(Event::AnnouncedAgain {
                        inspection,
                        equipment,
                        findings,
                    }),
                }
            }
            // Nothing is released during the freeze after a restore, so the doubt is then left to an officer.
            DoubtChange::End(alarm) => (!self.is_frozen()).then(|| self.cause_removed_event(case, Cause::Alarm(alarm))),
        }
    }
}

fn has_doubt(case: &Inspection, field: &str) -> bool {
    case.findings
        .iter()
        .any(|finding| finding.code == FindingCode::ReleaseInDoubt && finding.field == field)
}
