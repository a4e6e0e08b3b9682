//! Applies events about the announcement and departure of containers.

use crate::base::finding::FindingCode;
use crate::base::id::InspectionNo;
use crate::base::version::Rule;
use crate::cluster::alarm::AlarmKey;
use crate::ledger::Ledger;
use crate::ledger::visits::End;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::Spot;
use crate::screening::inspection::Inspection;

impl Ledger {
    pub(super) fn evolve_visit(&mut self, spot: Spot, actor: Actor, event: Event) {
        let Spot { entry, at, .. } = spot;
        match event {
            Event::Announced {
                inspection,
                announcement,
                findings,
            } => {
                let Some(source) = actor.into_announcer() else {
                    return;
                };
                if self.holds(Rule::VisitsAreTracked) && findings.iter().any(|one| one.code == FindingCode::GoodsLate) {
                    self.raise_late(spot, inspection, &announcement.equipment, "a contradicting document");
                }
                self.cases
                    .open(Inspection::opened(spot, inspection, source, announcement, findings));
                self.recheck_agency_holds(inspection);
            }
            Event::AnnouncedAgain { inspection, .. }
            | Event::Disputed { inspection, .. }
            | Event::Amended { inspection, .. } => {
                if let Event::Amended {
                    declaration: None,
                    replaces: Some(position),
                    ..
                } = event
                {
                    self.keep_documents(inspection, End::Retracted, Some(position));
                }
                self.follow(spot, inspection, &actor, event);
                self.recheck_agency_holds(inspection);
            }
            Event::Departed { inspection, equipment } => {
                let counts = self.cases.get(inspection).is_some_and(|case| !case.is_simulated());
                let seizer = self.seizer_of(inspection);
                if let Some(detail) = self.cases.get(inspection).and_then(|case| self.unnoticed_refusal(case)) {
                    self.raise(AlarmKey::Late(equipment.clone()), entry, at, detail);
                }
                if counts {
                    self.end_holds(&equipment);
                    self.note_frozen_exit(spot, &equipment);
                }
                self.keep_documents(inspection, End::Left, None);
                self.close(inspection, counts);
                if self.holds(Rule::AlarmsStand) && counts {
                    let key = AlarmKey::Exit(equipment.clone());
                    match seizer {
                        Some(seizer) => {
                            let detail =
                                format!("{equipment} ({inspection}) was seized and left without an authorized removal");
                            self.raise(key.clone(), entry, at, detail);
                            self.involve(key, &[&seizer]);
                        }
                        None => {
                            self.alarms.clear(&key, at);
                            self.forget_involved(&key);
                        }
                    }
                    self.departures.add(equipment.clone(), inspection, at);
                    self.list_departure(inspection, &equipment);
                }
            }
            // The container never arrived, so it does not count as a departure.
            Event::Withdrawn { inspection, .. } => {
                self.carry_selection(inspection, at);
                self.keep_documents(inspection, End::Retracted, None);
                self.close(inspection, false);
            }
            Event::LeftUnreleased {
                inspection,
                ref equipment,
                ref gate,
            } => {
                let case = inspection.and_then(|no| self.cases.get(no));
                let what = match case {
                    Some(case) => format!("{equipment} ({}) left and is {}", case.no, self.stage_text(case)),
                    None => format!("{equipment} left and was never announced"),
                };
                let detail = match gate.as_str() {
                    "" => what,
                    gate => format!("{what}; gate {gate}"),
                };
                if !case.is_some_and(|case| self.is_exit_expected(case))
                    && !inspection.is_some_and(|no| self.list_exit(spot, &actor, no, gate))
                {
                    self.raise(AlarmKey::Exit(equipment.clone()), entry, at, detail);
                }
                if let Some(seizer) = inspection.and_then(|no| self.seizer_of(no)) {
                    self.involve(AlarmKey::Exit(equipment.clone()), &[&seizer]);
                }
                if let Some(no) = inspection {
                    self.follow(spot, no, &actor, event);
                }
            }
            Event::DocumentStored(_) => {}
            events_outside!(Visit) => {}
        }
    }

    /// Removes an inspection from the state, which must not grow with the number of visits. Its history remains in the
    /// decision log.
    pub(in crate::ledger) fn close(&mut self, no: InspectionNo, counts: bool) {
        let Some(requests) = self.cases.close(no) else {
            return;
        };
        self.room.end_visit(no);
        self.personal.remove(&no);
        self.sealed.remove(&no);
        self.removals.remove(&no);
        self.reconciliation.accepted.remove(&no);
        self.reconciliation.releases.end_visit(no);
        self.closed += u64::from(counts);
        self.expiring.extend(requests.iter().map(|key| (self.now, *key)));
    }
}
