//! Recently ended visits and retracted declarations, against which late documents and finds are checked.

use std::sync::Arc;

use imbl::{OrdMap, Vector};
use portcullis_domain::codec::{
    Canonical, CodecError, Reader, canonical, from_bytes, put_len, put_tagged, take_tagged, to_bytes,
};
use portcullis_domain::comparison::Baseline;
use portcullis_domain::declarations::{
    are_different_consignments, change_of_goods, contradiction, declares_goods, merge_declarations, plan_differences,
};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::id::{Digest, InspectionNo, TerminalId, Timestamp};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::report::RecordedReport;
use portcullis_domain::routing::Routing;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use super::dictionaries::{Dictionaries, Group};
use crate::ledger::Ledger;
use crate::ledger::announcements::document_reference;
use crate::ledger::documents::is_revision_of;

/// How long history records are retained: 30 days.
const RETENTION_MS: u64 = 30 * 24 * 3600 * 1000;
/// The maximum number of records per container. The oldest is evicted first.
const RECORDS_MAX: usize = 64;
/// How long new records share a dictionary, which therefore outlives its first record by at most this time: 3 days.
const DICTIONARY_PERIOD_MS: u64 = 3 * 24 * 3600 * 1000;

/// Why documents are no longer in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ledger) enum EndReason {
    /// The container's departure was reported.
    Left,
    /// The container is presumed to have left, because it arrived again or an officer declared it gone.
    PresumedLeft,
    /// An officer closed the visit. The container may still be in the port.
    Closed,
    /// The documents were cancelled or withdrawn.
    Retracted,
}

canonical!(enum EndReason { 1 => Left, 2 => PresumedLeft, 3 => Closed, 4 => Retracted });

#[derive(Debug, Clone, PartialEq)]
struct Record {
    inspection: InspectionNo,
    at: Timestamp,
    end_reason: EndReason,
    /// Encoded and [packed](Dictionaries::pack) [`Documents`], because few records are ever read.
    documents: Vec<u8>,
}

/// Encoded field by field. The documents are a large part of a snapshot, so they are copied as one block.
impl Canonical for Record {
    fn put(&self, out: &mut Vec<u8>) {
        self.inspection.put(out);
        self.at.put(out);
        self.end_reason.put(out);
        put_len(self.documents.len(), out);
        out.extend_from_slice(&self.documents);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            inspection: Canonical::take(from)?,
            at: Canonical::take(from)?,
            end_reason: Canonical::take(from)?,
            documents: {
                let len = u32::take(from)? as usize;
                from.take(len, "list")?.to_vec()
            },
        })
    }
}

struct Documents {
    routing: Routing,
    declarations: Vec<PackedManifest>,
    /// The visit's terminal and reports. Empty before cluster version 5.
    terminal_and_reports: (Option<TerminalId>, Vec<RecordedReport>),
    /// The cargo data that later documents are compared with. `None` before cluster version 6.
    baseline: Option<Baseline>,
}

const REPORTED_TAG: u8 = 1;
const BASELINE_TAG: u8 = 2;

impl Canonical for Documents {
    fn put(&self, out: &mut Vec<u8>) {
        self.routing.put(out);
        self.declarations.put(out);
        put_tagged(REPORTED_TAG, &self.terminal_and_reports, out);
        put_tagged(BASELINE_TAG, &self.baseline, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            routing: Canonical::take(from)?,
            declarations: Canonical::take(from)?,
            terminal_and_reports: take_tagged(REPORTED_TAG, "reports", from)?,
            baseline: take_tagged(BASELINE_TAG, "baseline", from)?,
        })
    }
}

/// A visit whose container has left.
pub(in crate::ledger) struct EndedVisit {
    pub(in crate::ledger) inspection: InspectionNo,
    pub(in crate::ledger) equipment: EquipmentId,
    /// When the end of the visit was recorded.
    pub(in crate::ledger) at: Timestamp,
    /// Whether the departure was reported rather than presumed.
    pub(in crate::ledger) was_reported: bool,
    pub(in crate::ledger) routing: Routing,
    pub(in crate::ledger) declarations: Vec<PackedManifest>,
    pub(in crate::ledger) reports: Vec<RecordedReport>,
    pub(in crate::ledger) baseline: Option<Baseline>,
    pub(in crate::ledger) terminal: Option<TerminalId>,
}

impl EndedVisit {
    /// Whether the visit may have been at `terminal`. The terminal is unknown for visits that ended before cluster
    /// version 5.
    pub(in crate::ledger) fn may_be_at(&self, terminal: &TerminalId) -> bool {
        self.terminal.as_ref().is_none_or(|own| own == terminal)
    }
}

/// Recently ended visits and retracted documents, by container. Empty before cluster version 4. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct History {
    /// Oldest first. Shared, because changing a map that has a clone copies all neighbouring values.
    records: OrdMap<EquipmentId, Arc<[Record]>>,
    expiry_queue: Vector<(Timestamp, EquipmentId)>,
    /// When each terminal last reported the gate-in of an export.
    pub(in crate::ledger) last_export_gate_ins: OrdMap<TerminalId, Timestamp>,
    /// Stored in a separate snapshot section.
    pub(in crate::ledger) dictionaries: Dictionaries,
}

canonical!(struct History { records, expiry_queue, last_export_gate_ins } besides { dictionaries });

impl Record {
    fn documents(&self, dictionaries: &Dictionaries) -> Option<Documents> {
        from_bytes(&dictionaries.unpack(&self.documents)?).ok()
    }
}

impl Documents {
    /// Groups documents by vessel call. Those of empty containers are too short to be a dictionary for the others.
    fn compression_group(&self, now: Timestamp) -> Group {
        let call = self
            .routing
            .call()
            .map(|call| (call.vessel_name.clone(), call.voyage_key()));
        let is_laden = self.declarations.iter().any(|document| !document.is_empty_container());
        let Digest([a, b, c, d, ..]) = Digest::of(&to_bytes(&((call, is_laden), now.0 / DICTIONARY_PERIOD_MS)));
        [a, b, c, d]
    }

    /// Whether `other` belongs to the same visit. Compares vessel calls if possible, and otherwise bills or document
    /// references.
    fn is_same_visit(&self, other: &PackedManifest) -> bool {
        let is_same_call = self.routing.same_call(&other.routing);
        is_same_call
            .unwrap_or_else(|| self.routing.shares_bill(&other.routing) || self.earlier_version_of(other).is_some())
    }

    fn earlier_version_of(&self, other: &PackedManifest) -> Option<&PackedManifest> {
        let wanted = document_reference(other)?;
        let mut known = self.declarations.iter();
        known.find(|declaration| document_reference(declaration) == Some(wanted) || is_revision_of(declaration, other))
    }

    fn conflicts_with(&self, other: &PackedManifest) -> bool {
        let merged = merge_declarations(&self.declarations);
        let difference = match self.earlier_version_of(other) {
            _ if DocumentKind::of(other) == DocumentKind::Plan => plan_differences(other, &merged),
            Some(earlier) if declares_goods(other) => change_of_goods(other, earlier),
            _ => contradiction(other, &merged),
        };
        difference.is_some()
    }
}

impl History {
    pub(in crate::ledger) fn record_count(&self) -> usize {
        self.expiry_queue.len()
    }

    /// Returns, for each record, whether one of its documents declares goods.
    pub(in crate::ledger) fn records_declare_goods(&self) -> impl Iterator<Item = bool> {
        let records = self.records.values().flat_map(|stored| stored.iter());
        let documents = records.filter_map(|record| record.documents(&self.dictionaries));
        documents.map(|stored| stored.declarations.iter().any(|item| declares_goods(item)))
    }

    /// Adds a late report to an ended visit, unless it already has `max_reports`. The decision log has the report
    /// either way.
    pub(in crate::ledger) fn add_report(
        &mut self,
        equipment: &EquipmentId,
        no: InspectionNo,
        report: RecordedReport,
        max_reports: usize,
    ) {
        let mut records = self
            .records
            .get_mut(equipment)
            .into_iter()
            .flat_map(|stored| Arc::make_mut(stored).iter_mut());
        if let Some(record) =
            records.find(|stored| stored.inspection == no && stored.end_reason != EndReason::Retracted)
            && let Some(mut documents) = record
                .documents(&self.dictionaries)
                .filter(|stored| stored.terminal_and_reports.1.len() < max_reports)
        {
            documents.terminal_and_reports.1.push(report);
            self.dictionaries.replace(&mut record.documents, &to_bytes(&documents));
        }
    }

    /// Removes the records of a visit whose exit was retracted.
    pub(super) fn remove(&mut self, equipment: &EquipmentId, no: InspectionNo) {
        let stored = self.records.remove(equipment).unwrap_or_default();
        let (removed, kept): (Vec<_>, Vec<_>) = stored.iter().cloned().partition(|record| record.inspection == no);
        for record in removed {
            self.dictionaries.release(&record.documents);
        }
        if !kept.is_empty() {
            self.records.insert(equipment.clone(), kept.into());
        }
    }

    fn add(&mut self, equipment: &EquipmentId, record: Record, now: Timestamp) {
        let mut release = |removed: Record| self.dictionaries.release(&removed.documents);
        let mut records = self
            .records
            .get(equipment)
            .map_or_else(Vec::new, |stored| stored.to_vec());
        if matches!(record.end_reason, EndReason::Left | EndReason::PresumedLeft) {
            records
                .extract_if(.., |stored| stored.end_reason == EndReason::Retracted)
                .for_each(&mut release);
        }
        if records.len() >= RECORDS_MAX {
            release(records.remove(0));
        }
        records.push(record);
        self.records.insert(equipment.clone(), records.into());
        self.expiry_queue.push_back((now, equipment.clone()));
        // A timestamp far in the future came from a wrong clock. It also counts as expired, so that it cannot block the
        // queue.
        let has_expired = |at: Timestamp| at.0.abs_diff(now.0) > RETENTION_MS;
        while self.expiry_queue.front().is_some_and(|(at, _)| has_expired(*at))
            && let Some((_, equipment)) = self.expiry_queue.pop_front()
        {
            let mut records = self
                .records
                .remove(&equipment)
                .map_or_else(Vec::new, |stored| stored.to_vec());
            records
                .extract_if(.., |stored| has_expired(stored.at))
                .for_each(&mut release);
            if !records.is_empty() {
                self.records.insert(equipment, records.into());
            }
        }
    }
}

impl Ledger {
    /// Copies an open inspection's declarations into the history: all of them, or just the one at `only_index`.
    pub(in crate::ledger) fn archive_documents(
        &mut self,
        no: InspectionNo,
        end_reason: EndReason,
        only_index: Option<u32>,
    ) {
        let keeps_history = self.is_rule_active(Rule::VisitsAreTracked);
        let Some(case) = self
            .cases
            .get(no)
            .filter(|case| keeps_history && !case.is_exercise() && !self.is_scan_only_visit(case))
        else {
            return;
        };
        // Archive the first version of a retracted declaration. A document that replaces the declaration is then
        // compared with that version, just as an amendment would be.
        let (declarations, baseline) = match self.declared_load_baseline(no) {
            Some(baseline) if end_reason == EndReason::Retracted => {
                (baseline.originals(case.individual_declarations()), None)
            }
            baseline => (case.individual_declarations(), baseline.cloned()),
        };
        // If the container left before its release, date the record at that exit. Moves after the exit belong to the
        // next visit, however long this visit stayed open.
        let (at, end_reason) = match self.early_exit_at(no) {
            Some(left_at) if end_reason == EndReason::PresumedLeft => (left_at, EndReason::Left),
            _ => (self.now, end_reason),
        };
        let indexed = (0..).zip(declarations);
        let kept = indexed.filter(|(index, _)| only_index.is_none_or(|only_index| only_index == *index));
        let documents = Documents {
            routing: case.routing(),
            declarations: kept.map(|(_, declaration)| declaration.clone()).collect(),
            terminal_and_reports: match self.is_rule_active(Rule::ReportsAreReconciled)
                && end_reason != EndReason::Retracted
            {
                true => (Some(case.terminal.clone()), case.reports.clone()),
                false => Default::default(),
            },
            baseline,
        };
        let group = self
            .is_rule_active(Rule::HistoryIsCompressed)
            .then(|| documents.compression_group(self.now));
        let documents = self.history.dictionaries.pack(group, &to_bytes(&documents));
        let record = Record {
            inspection: no,
            at,
            end_reason,
            documents,
        };
        self.history.add(&case.equipment, record, self.now);
    }

    fn history_records(&self, equipment: &EquipmentId, end_reasons: &[EndReason]) -> impl Iterator<Item = &Record> {
        let all = self
            .history
            .records
            .get(equipment)
            .into_iter()
            .flat_map(|stored| stored.iter());
        all.filter(move |record| {
            end_reasons.contains(&record.end_reason) && self.now.millis_since(record.at) <= RETENTION_MS
        })
    }

    fn departed_documents(&self, equipment: &EquipmentId) -> impl Iterator<Item = Documents> {
        let records = self.history_records(equipment, &[EndReason::Left, EndReason::PresumedLeft]);
        records.filter_map(|record| record.documents(&self.history.dictionaries))
    }

    /// Returns a container's recent visits that ended in a departure, oldest first.
    pub(in crate::ledger) fn ended_visits(&self, equipment: &EquipmentId) -> impl Iterator<Item = EndedVisit> {
        self.history_records(equipment, &[EndReason::Left, EndReason::PresumedLeft])
            .filter_map(|record| {
                let Documents {
                    routing,
                    declarations,
                    terminal_and_reports: (terminal, reports),
                    baseline,
                } = record.documents(&self.history.dictionaries)?;
                Some(EndedVisit {
                    inspection: record.inspection,
                    equipment: equipment.clone(),
                    at: record.at,
                    was_reported: record.end_reason == EndReason::Left,
                    routing,
                    declarations,
                    reports,
                    baseline,
                    terminal,
                })
            })
    }

    /// Returns a container's recent departures, oldest first, as `(inspection, time, was_reported)`.
    pub(in crate::ledger) fn departures_of(
        &self,
        equipment: &EquipmentId,
    ) -> impl Iterator<Item = (InspectionNo, Timestamp, bool)> {
        let records = self.history_records(equipment, &[EndReason::Left, EndReason::PresumedLeft]);
        records.map(|record| (record.inspection, record.at, record.end_reason == EndReason::Left))
    }

    /// Returns the containers whose visit ended, or whose documents were retracted, at or after `since`, latest first.
    pub(in crate::ledger) fn containers_archived_since(&self, since: Timestamp) -> impl Iterator<Item = &EquipmentId> {
        let latest_first = self.history.expiry_queue.iter().rev();
        latest_first
            .take_while(move |(at, _)| *at >= since)
            .map(|(_, equipment)| equipment)
    }

    /// Returns the container of a recently ended visit.
    pub(in crate::ledger) fn container_of_ended_visit(&self, no: InspectionNo) -> Option<&EquipmentId> {
        let mut latest_first = self.containers_archived_since(Timestamp::ZERO);
        latest_first.find(|equipment| self.departures_of(equipment).any(|(ended, ..)| ended == no))
    }

    /// Returns the routing of a container whose departure was reported within the last day.
    pub(in crate::ledger) fn recent_departure_routing(&self, equipment: &EquipmentId) -> Option<Routing> {
        let no = self.recent_departure(equipment)?;
        let record = self
            .history_records(equipment, &[EndReason::Left])
            .find(|stored| stored.inspection == no)?;
        Some(record.documents(&self.history.dictionaries)?.routing)
    }

    /// Whether one of these documents is about a visit that has ended.
    pub(in crate::ledger) fn refers_to_ended_visit(
        &self,
        equipment: &EquipmentId,
        documents: &[PackedManifest],
    ) -> bool {
        self.departed_documents(equipment)
            .any(|visit| documents.iter().any(|document| visit.is_same_visit(document)))
    }

    /// Returns a finding if `manifest` belongs to an ended visit and declares different goods from those that the
    /// container left with.
    pub(in crate::ledger) fn conflict_with_ended_visit(
        &self,
        equipment: &EquipmentId,
        manifest: &PackedManifest,
    ) -> Option<Finding> {
        let visit = self
            .departed_documents(equipment)
            .filter(|visit| visit.is_same_visit(manifest))
            .last()?;
        // The sender may be another terminal, so the message does not reveal what the earlier documents declared.
        let detail = detail!("goods-contradict-departed");
        let contradicts = visit.conflicts_with(manifest);
        contradicts.then(|| Finding::typed(FindingCode::GoodsLate, "manifest", detail))
    }

    /// Returns a finding if `new` replaces retracted documents and declares different goods. This is treated like an
    /// amendment.
    pub(in crate::ledger) fn conflict_with_retracted_documents(
        &self,
        equipment: &EquipmentId,
        new: &PackedManifest,
        in_force: &[PackedManifest],
    ) -> Option<Finding> {
        let has_same_goods = |new: &PackedManifest, old: &PackedManifest| {
            self.changed_goods(new, old).is_none() || self.is_harmless_correction(new, old)
        };
        let retracted = self
            .history_records(equipment, &[EndReason::Retracted])
            .filter_map(|record| record.documents(&self.history.dictionaries));
        let retracted = retracted
            .filter(|old| old.routing.same_call(&new.routing) != Some(false) || old.routing.shares_bill(&new.routing));
        let mut unreplaced: Vec<PackedManifest> = Vec::new();
        for Documents { mut declarations, .. } in retracted {
            // If the same goods were declared and cancelled several times, compare `new` only with the first of those
            // declarations.
            let is_successor = |old: &PackedManifest| {
                self.is_rule_active(Rule::ReleasesCoverOneLoad)
                    && unreplaced
                        .iter()
                        .any(|first| has_same_goods(old, first) && !are_different_consignments(old, first))
            };
            declarations.retain(|old| {
                declares_goods(old)
                    && !is_successor(old)
                    && !in_force.iter().any(|current| has_same_goods(current, old))
            });
            unreplaced.extend(declarations);
        }
        let differs = !unreplaced.is_empty()
            && (declares_goods(new) || new.empty)
            && !unreplaced.iter().any(|old| has_same_goods(new, old));
        let detail = detail!("goods-contradict-cancelled");
        differs.then(|| Finding::typed(FindingCode::GoodsDiffer, "manifest", detail))
    }

    /// Returns a finding if the document that opens an inspection contradicts a departed visit or a retracted document.
    pub(in crate::ledger) fn conflict_with_history(&self, announcement: &Announcement) -> Option<Finding> {
        let (equipment, manifest) = (&announcement.equipment, &announcement.manifest);
        self.conflict_with_ended_visit(equipment, manifest)
            .or_else(|| self.conflict_with_retracted_documents(equipment, manifest, &[]))
            .filter(|_| !is_exercise(&announcement.findings))
    }

    /// Handles a find recorded on a closed inspection: blocks the containers on its bills, and raises an alarm.
    pub(in crate::ledger) fn handle_late_find(
        &mut self,
        position: LogPosition,
        no: InspectionNo,
        equipment: &EquipmentId,
    ) {
        let documents = self
            .history_records(
                equipment,
                &[EndReason::Left, EndReason::PresumedLeft, EndReason::Closed],
            )
            .find(|record| record.inspection == no)
            .and_then(|record| record.documents(&self.history.dictionaries));
        let cause = match documents {
            Some(documents) => {
                self.register_find_on_bills(position, no, documents.routing.bills);
                detail!("late-find")
            }
            None => detail!("late-find-bills-unstopped"),
        };
        self.raise_late_alarm(position, no, equipment, cause);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(no: u64) -> Record {
        Record {
            inspection: InspectionNo(no),
            at: Timestamp(9),
            end_reason: EndReason::Left,
            documents: vec![0, 5, 6],
        }
    }

    #[test]
    fn clone_shares_the_records_of_unchanged_containers() {
        let [first, second] = ["A1", "A2"].map(|text| EquipmentId::new(text).unwrap());
        let mut history = History::default();
        history.add(&first, record(1), Timestamp(9));
        let before = history.clone();
        history.add(&second, record(2), Timestamp(9));
        assert!(Arc::ptr_eq(
            before.records.get(&first).unwrap(),
            history.records.get(&first).unwrap()
        ));
        assert!(!before.records.contains_key(&second));
    }

    #[test]
    fn records_keep_their_released_encoding() {
        let records: Arc<[Record]> = Arc::from([record(7)]);
        let bytes = to_bytes(&vec![((7_u64, 9_u64), (1_u8, vec![0_u8, 5, 6]))]);
        assert_eq!(to_bytes(&records), bytes);
        assert_eq!(from_bytes::<Arc<[Record]>>(&bytes).unwrap(), records);
        assert!(from_bytes::<Arc<[Record]>>(&bytes[..bytes.len() - 1]).is_err());
    }
}
