//! Applies events about the announcement and departure of containers.
//!
//! Each `Rule` is a feature gate that a cluster version enables.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::unreleased_exits::is_reported_exit;
use crate::ledger::visits::EndReason;

impl Ledger {
    pub(super) fn evolve_visit(&mut self, log_position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = log_position;
        match event {
            Event::Announced {
                inspection,
                announcement,
                findings,
            } => {
                let Some(source) = actor.into_source_id() else {
                    return;
                };
                if self.is_rule_active(Rule::VisitsAreTracked)
                    && findings.iter().any(|finding| finding.code == FindingCode::GoodsLate)
                {
                    self.raise_late_alarm(
                        log_position,
                        inspection,
                        &announcement.equipment,
                        detail!("late-contradicting-document"),
                    );
                }
                self.record_visit_after_exit(&announcement.equipment, inspection);
                self.cases.open(Inspection::from_announcement(
                    log_position,
                    inspection,
                    source,
                    announcement,
                    findings,
                ));
                self.register_bills(inspection);
                self.match_undeclared_exit(inspection);
                self.recheck_manifest_setting(inspection);
                self.recheck_agency_holds(inspection);
            }
            Event::AnnouncedAgain { inspection, .. }
            | Event::Disputed { inspection, .. }
            | Event::Amended { inspection, .. } => {
                if let Event::Amended {
                    declaration: None,
                    replaces: Some(declaration_index),
                    ..
                } = event
                {
                    self.archive_documents(inspection, EndReason::Retracted, Some(declaration_index));
                }
                self.apply_to_inspection(log_position, inspection, &actor, event);
                self.match_undeclared_exit(inspection);
                self.recheck_manifest_setting(inspection);
                self.recheck_agency_holds(inspection);
            }
            Event::Departed { inspection, equipment } => {
                let is_real_container = self.cases.get(inspection).is_some_and(|case| !case.is_exercise());
                let seizing_officer = self.seizing_officer(inspection);
                let retractable = self
                    .cases
                    .get(inspection)
                    .and_then(|case| self.retractable_exit(case, &actor));
                if let Some(detail) = self
                    .cases
                    .get(inspection)
                    .and_then(|case| self.unacknowledged_refusal(case))
                {
                    self.raise_or_renew_alarm(AlarmKey::Late(equipment.clone()), entry, at, detail);
                }
                if is_real_container {
                    self.end_holds(&equipment);
                    self.end_waiting_order(&equipment);
                    self.raise_frozen_exit_alarm(log_position, &equipment);
                }
                if self.is_rule_active(Rule::ReleasesListChecks)
                    && self.cases.get(inspection).is_some_and(|case| case.conclusion.is_none())
                {
                    self.count_missed_checks(log_position, inspection);
                }
                self.archive_documents(inspection, EndReason::Left, None);
                self.close_inspection(inspection, is_real_container);
                // The ledger stores alarms and recent departures only from cluster version 2.
                if self.is_rule_active(Rule::AlarmsStand) && is_real_container {
                    let key = AlarmKey::Exit(equipment.clone());
                    match seizing_officer {
                        Some(seizing_officer) => {
                            let detail = detail!("exit-of-seized", container = equipment, inspection);
                            self.raise_or_renew_alarm(key.clone(), entry, at, detail);
                            self.bar_from_acknowledging(key, &[&seizing_officer]);
                        }
                        None => {
                            self.alarms.clear(&key, at);
                            self.prune_involved_people(&key);
                        }
                    }
                    self.departures.add(equipment.clone(), inspection, at);
                    self.departures
                        .retractable
                        .extend(retractable.map(|exit| (equipment.clone(), exit)));
                    self.add_departure_check(inspection, &equipment);
                }
            }
            // The container never arrived, so it does not count as a departure.
            Event::Withdrawn { inspection, .. } => {
                self.carry_over_selection(inspection, at);
                self.archive_documents(inspection, EndReason::Retracted, None);
                self.reconciliation.bills.remove_visit(inspection);
                self.close_inspection(inspection, false);
            }
            Event::LeftUnreleased {
                inspection,
                ref equipment,
                ref gate,
                ref facts,
            } => {
                let case = inspection.and_then(|no| self.cases.get(no));
                let detail = self.exit_cause(case.map(AsRef::as_ref), equipment, gate, facts.as_ref());
                let is_expected = self.is_rule_active(Rule::ObservedExitsAreExpected)
                    && case.is_some_and(|case| self.is_exit_expected(case));
                let is_ordinary = self.is_ordinary_exit(equipment);
                if is_ordinary && is_reported_exit(&event) {
                    self.end_waiting_order(equipment);
                    self.track_ordinary_exit(equipment, gate);
                }
                if !is_expected
                    && !is_ordinary
                    && !inspection
                        .is_some_and(|no| is_reported_exit(&event) && self.add_exit_check(log_position, &actor, no))
                {
                    self.raise_or_renew_alarm(AlarmKey::Exit(equipment.clone()), entry, at, detail);
                }
                if let Some(seizing_officer) = inspection.and_then(|no| self.seizing_officer(no)) {
                    self.bar_from_acknowledging(AlarmKey::Exit(equipment.clone()), &[&seizing_officer]);
                }
                if let Some(no) = inspection {
                    self.apply_to_inspection(log_position, no, &actor, event);
                }
            }
            Event::DocumentStored(_) => {}
            Event::BillCargoRecorded { bill, cargo, replaces } => self.evolve_bill_cargo(entry, bill, cargo, replaces),
            events_outside!(Visit) => {}
        }
    }

    /// Removes an inspection from the state, which must not grow with the number of visits. Its history remains in the
    /// decision log.
    pub(in crate::ledger) fn close_inspection(&mut self, no: InspectionNo, count_as_closed: bool) {
        let Some(requests) = self.cases.close(no) else {
            return;
        };
        self.image_reviews.end_visit(no);
        self.legacy_parties.remove(&no);
        self.sealed_rulings.remove(&no);
        self.authorized_removals.remove(&no);
        self.reconciliation.accepted_blockers.remove(&no);
        self.reconciliation.releases.end_visit(no);
        self.reconciliation.bills.end_visit(no, self.now);
        self.reconciliation.shipment_loads.end_visit(no, self.now);
        self.closed_count += u64::from(count_as_closed);
        self.responses.unpin(requests.iter().copied(), self.now);
    }
}
