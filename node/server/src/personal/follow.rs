//! Applies the decision log to this node's replica.

use std::time::Duration;

use anyhow::Context as _;
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::manifest::{Manifest, Party, PartyRole, Personal};
use portcullis_domain::recovery::HOLD_NOTE;
use portcullis_domain::sharing::ChangeKind;
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::{Cause, StopKey, StopTarget};
use portcullis_domain::webhook::WebhookChange;
use portcullis_ledger::Ledger;
use portcullis_personal::{Change, Cursor, Store};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::PersonalData;
use crate::projection::{self, Batch, Consumer};
use crate::tasks;

/// The pause between batches, which groups writes. Skipped while a query is waiting.
const BATCH_PAUSE: Duration = Duration::from_millis(50);
/// Replaces `BATCH_PAUSE` after a batch with at least `BUSY_MIN_CHANGES`. Every transaction rewrites the last pages of
/// a dozen tables and indexes, however few rows it adds.
const BUSY_BATCH_PAUSE: Duration = Duration::from_millis(200);
const BUSY_MIN_CHANGES: usize = 128;
/// A replica that is this many entries behind does not pause.
const SKIP_PAUSE_LAG: u64 = 256;
/// The cursor is saved after this many entries even if nothing changed.
const MAX_UNSAVED_ENTRIES: u64 = 50_000;

impl PersonalData {
    pub(super) async fn follow_log(self, stop: CancellationToken) {
        let consensus = self.0.consensus.clone();
        let applier = LogApplier {
            personal: self,
            saved_cursor: Cursor::default(),
            upgrade_tried: false,
        };
        projection::run_consumer(applier, &consensus, 0, &stop).await;
    }
}

struct LogApplier {
    personal: PersonalData,
    saved_cursor: Cursor,
    upgrade_tried: bool,
}

impl LogApplier {
    /// Migrates the store to the newest format once the node serves. If that fails, the store keeps working in its old format.
    async fn upgrade_store(&mut self) {
        let shared = &self.personal.0;
        if self.upgrade_tried || !shared.consensus.with_ledger(Ledger::is_served) {
            return;
        }
        self.upgrade_tried = true;
        match shared.replica.with_store(Store::upgrade_or_schedule).await {
            Ok(true) => {}
            Ok(false) => tracing::warn!(
                "the personal data store will be migrated to format 2 at the next start; restart the nodes one at a time"
            ),
            Err(error) => tracing::warn!(%error, "the personal data store stays in format 1; check its disk"),
        }
    }
}

impl Consumer for LogApplier {
    const BATCH_ENTRIES: usize = 8192;

    async fn resume(&mut self, _: u64) -> anyhow::Result<u64> {
        let shared = &self.personal.0;
        self.saved_cursor = shared.replica.with_store(|store| store.cursor()).await?;
        shared
            .applied_log_size
            .send_modify(|applied| *applied = self.saved_cursor.next.max(*applied));
        Ok(self.saved_cursor.next)
    }

    async fn consume(&mut self, batch: Batch) -> anyhow::Result<()> {
        self.upgrade_store().await;
        let (shared, mut cursor, mut changes) = (&self.personal.0, self.saved_cursor, Vec::new());
        let Some(next) = batch.last().map(|(entry, _)| entry + 1) else {
            return Ok(());
        };
        cursor.next = next;
        for (entry, bytes) in batch {
            // An undecodable entry must not be skipped, because it could be an erasure.
            let leaf = shared.consensus.leaf_cache().decode(entry, &bytes);
            let leaf = leaf.with_context(|| format!("decoding entry {entry}"))?;
            match &leaf.event {
                Event::VersionActivated { version } => {
                    // Records are linked to inspections only from the cluster version that introduced the store.
                    cursor.linking = *version >= Rule::PersonalDataIsErasable.since().number();
                }
                // Only the ledger refers to a first ruling's reason, so the store does not count it as missing.
                Event::RulingSealed { .. } => shared.record_missing.notify_one(),
                event if cursor.linking => {
                    changes.extend(store_changes_for(event).into_iter().map(|change| (leaf.at, change)))
                }
                _ => {}
            }
            tokio::task::coop::consume_budget().await;
        }
        let change_count = changes.len();
        if change_count > 0
            || cursor.linking != self.saved_cursor.linking
            || next > self.saved_cursor.next + MAX_UNSAVED_ENTRIES
        {
            let has_erasure = changes.iter().any(|(_, change)| matches!(change, Change::Erased(_)));
            let apply =
                move |store: &mut Store| store.apply(&changes, cursor).and_then(|()| store.missing_records(0, 1));
            let missing = shared.replica.with_store(apply).await;
            // Count the erasure even on error, because the transaction may have committed.
            if has_erasure {
                shared.erasure_count.send_modify(|count| *count += 1);
            }
            if !missing?.is_empty() {
                shared.record_missing.notify_one();
            }
            self.saved_cursor = cursor;
        }
        shared
            .applied_log_size
            .send_modify(|applied| *applied = next.max(*applied));
        tasks::set_cursor(next);
        let log_size = *shared.consensus.watch_log_size().borrow();
        if log_size < next + SKIP_PAUSE_LAG {
            pause_after_batch(change_count, next, shared.awaited_log_size.subscribe()).await;
        }
        Ok(())
    }
}

/// Lets log entries accumulate for the next batch. Returns early if a query waits for entry `next` or a later one.
async fn pause_after_batch(change_count: usize, next: u64, mut awaited_log_size: watch::Receiver<u64>) {
    let pause = match change_count {
        BUSY_MIN_CHANGES.. => BUSY_BATCH_PAUSE,
        _ => BATCH_PAUSE,
    };
    let _ = timeout(pause, awaited_log_size.wait_for(|awaited| *awaited > next)).await;
}

/// Returns the store changes that an event causes. Applies from cluster version 3.
pub(crate) fn store_changes_for(event: &Event) -> Vec<Change> {
    let visit = |no: &InspectionNo, container: &EquipmentId, exercise| Change::Visit {
        no: *no,
        container: container.to_string(),
        exercise,
    };
    // A `Standing` record belongs to an owner, such as a rule, a hold or a list, instead of an inspection.
    let owned_record = |id, owner, until| Change::Standing { id, owner, until };
    let records = event.personal_records();
    let declaration = match event {
        Event::Announced { announcement, .. } => Some(&announcement.manifest),
        Event::Amended { declaration, .. } => declaration.as_ref(),
        Event::Reported { report, .. } => Some(&report.content),
        _ => None,
    };
    let pairs = declaration.filter(|_| records.len() > 1).map(|item| party_pairs(item));
    let mut changes = match event {
        Event::Announced {
            inspection,
            announcement,
            findings,
        } if !records.is_empty() || is_exercise(findings) => {
            vec![visit(inspection, &announcement.equipment, is_exercise(findings))]
        }
        Event::Amended {
            inspection, equipment, ..
        }
        | Event::Selected {
            inspection, equipment, ..
        }
        | Event::NoteAdded {
            inspection, equipment, ..
        }
        | Event::ImageRead {
            inspection, equipment, ..
        }
        | Event::PhotoAdded {
            inspection, equipment, ..
        }
        | Event::RecordReceived {
            inspection, equipment, ..
        }
        | Event::ScanRecorded {
            inspection, equipment, ..
        } if !records.is_empty() => {
            vec![visit(inspection, equipment, false)]
        }
        Event::ExaminationRecorded {
            inspection,
            equipment,
            examination,
            ..
        } => {
            vec![
                visit(inspection, equipment, false),
                Change::Examined(*inspection, !examination.finds.is_empty()),
            ]
        }
        Event::Adjudicated {
            inspection,
            equipment,
            ruling,
            ..
        }
        | Event::Ruled {
            inspection,
            equipment,
            ruling,
            ..
        } => {
            let seized = *ruling == Ruling::Seize;
            let visit = seized.then(|| visit(inspection, equipment, false));
            visit.into_iter().chain([Change::Seized(*inspection, seized)]).collect()
        }
        Event::DocumentStored(document) => {
            let visits = document
                .inspections
                .iter()
                .map(|(no, container)| visit(no, container, false));
            let unlinked = records.iter().filter(|(no, _)| no.is_none());
            visits
                .chain(unlinked.map(|(_, id)| owned_record(*id, format!("document/{id}"), None)))
                .collect()
        }
        Event::Departed { inspection, .. } | Event::VisitClosed { inspection, .. } => {
            vec![Change::Departed(*inspection)]
        }
        // `Collected` names the haulier, driver and vehicle that picked up the container.
        Event::Collected {
            inspection: Some(no),
            equipment,
            ..
        }
        | Event::Reported {
            inspection: Some(no),
            equipment,
            ..
        } if !records.is_empty() => vec![visit(no, equipment, false)],
        Event::Reported { .. } | Event::BillCargoRecorded { .. } => {
            let unlinked = |(_, id): &(_, Digest)| owned_record(*id, format!("report/{id}"), None);
            records.iter().map(unlinked).collect()
        }
        Event::Collected { .. } => {
            let unlinked = |(_, id): &(_, Digest)| owned_record(*id, format!("collector/{id}"), None);
            records.iter().map(unlinked).collect()
        }
        Event::StopPlaced { key, note } => vec![owned_record(*note, stop_owner_key(key), None)],
        Event::StopLifted { key, .. } => vec![Change::Ended(stop_owner_key(key))],
        Event::StopApplied {
            inspection,
            equipment,
            stop,
        } => {
            vec![
                visit(inspection, equipment, false),
                Change::Linked(*inspection, stop.note),
            ]
        }
        Event::Withdrawn { inspection, .. } => vec![Change::Withdrawn(*inspection)],
        Event::HoldPlaced {
            inspection,
            equipment,
            note,
        } => {
            let visit = inspection.iter().map(|no| visit(no, equipment, false));
            visit
                .chain([owned_record(*note, format!("hold/{equipment}"), None)])
                .collect()
        }
        Event::Approved { action, .. } => match action {
            Action::LiftHold { equipment } => vec![Change::Ended(format!("hold/{equipment}"))],
            Action::ReverseSeizure { inspection } => vec![Change::Seized(*inspection, false)],
            Action::DismissHit { hit, .. } => vec![Change::Dismissed(*hit)],
            Action::Waive { .. } => Vec::new(),
        },
        Event::RuleAdded { rule, spec } => vec![owned_record(spec.note, format!("rule/{}", rule.0), spec.until)],
        Event::JobChanged { change } => Vec::from_iter(
            change
                .result()
                .map(|result| owned_record(result.report, "training".to_owned(), None)),
        ),
        Event::RuleRetired { rule, .. } => vec![Change::Ended(format!("rule/{}", rule.0))],
        Event::ListImported { list } => vec![owned_record(list.record, format!("list/{}", list.name), None)],
        Event::ListRemoved { name, .. }
        | Event::CauseWithdrawn {
            cause: Cause::List(name),
            ..
        } => vec![Change::Ended(format!("list/{name}"))],
        Event::SharingChanged { change } => match &change.kind {
            ChangeKind::Grant(terms) => vec![owned_record(terms.secret, format!("share/{}", change.name), None)],
            ChangeKind::Revoke => vec![Change::Ended(format!("share/{}", change.name))],
            _ => Vec::new(),
        },
        Event::UserChanged { name, change } => Vec::from_iter(
            change
                .new_record()
                .map(|id| owned_record(id, format!("user/{name}"), None)),
        ),
        Event::LogKeySet { secret, .. } => vec![owned_record(*secret, "log-key".to_owned(), None)],
        Event::WebhookChanged { name, change } => match (change, change.secret()) {
            (_, Some(secret)) => vec![owned_record(secret, format!("webhook/{name}"), None)],
            (WebhookChange::Removed, None) => vec![Change::Ended(format!("webhook/{name}"))],
            _ => Vec::new(),
        },
        Event::MailConfigured { settings, .. } => match settings {
            Some(record) => vec![owned_record(*record, "mail".to_owned(), None)],
            None => vec![Change::Ended("mail".to_owned())],
        },
        Event::InstallationStored { record, .. } => vec![owned_record(*record, "installation".to_owned(), None)],
        Event::DrawKeySet { secret, .. } => vec![owned_record(*secret, "draw".to_owned(), None)],
        Event::PersonalDataErased { records, .. } => records.iter().map(|(_, id)| Change::Erased(*id)).collect(),
        _ => Vec::new(),
    };
    changes.extend(records.into_iter().filter_map(|(no, id)| Some(Change::Linked(no?, id))));
    changes.extend(pairs.into_iter().flatten());
    if let Event::RecordReceived { scan, .. } | Event::ScanRecorded { scan, .. } = event
        && let Some(record) = scan.record
    {
        changes.extend(scan.names.iter().map(|name| Change::Paired(record, *name)));
    }
    changes.retain(|item| !matches!(item, Change::Standing { id, .. } | Change::Linked(_, id) if *id == HOLD_NOTE));
    // These come first, because they register the visit.
    changes.splice(..0, event.reason_records().flat_map(|id| reason_changes(event, id)));
    changes
}

/// Links a sealed reason to its event's inspection, like a note. Any other reason expires by its own age, and that of a
/// legal hold only after the hold. If it concerns a container, it is also protected as long as that visit's records are.
fn reason_changes(event: &Event, id: Digest) -> Vec<Change> {
    let subjects = event.subjects();
    if let (Some(&no), Some(container)) = (subjects.inspections.first(), &subjects.equipment) {
        let (container, exercise) = (container.to_string(), false);
        return vec![
            Change::Visit {
                no,
                container,
                exercise,
            },
            Change::Linked(no, id),
        ];
    }
    let (owner, until) = match event {
        Event::LegalHoldSet { inspection, held, .. } => (
            format!("legal-hold/{}", inspection.0),
            held.then_some(Timestamp(u64::MAX)),
        ),
        _ => (format!("reason/{id}"), None),
    };
    let link = match event {
        Event::LegalHoldSet { inspection, .. } => Some(Change::Linked(*inspection, id)),
        _ => (subjects.equipment).map(|container| Change::LinkedToLatestVisit(container.to_string(), id)),
    };
    Vec::from_iter(std::iter::once(Change::Standing { id, owner, until }).chain(link))
}

/// Returns the owner key for the note of a stop, which is another agency's hold or a hold on a bill of lading. The key
/// is persisted, so its format must not change.
fn stop_owner_key(key: &StopKey) -> String {
    match &key.target {
        StopTarget::Container(equipment) => format!("stop/{}/{equipment}", key.agency),
        StopTarget::Bill(number) => format!("stop/{}/bill/{number}", key.agency),
    }
}

/// Pairs each party's identification number with its name, which a declaration lists as exactly two adjacent entries
/// with the same role. `Notify` and `Other` entries are often different people and are never paired, so that an erasure
/// cannot affect the wrong person.
fn party_pairs(document: &Manifest) -> Vec<Change> {
    let same_role_groups = document.parties.chunk_by(|first, next| first.role == next.role);
    let pair = |group: &[Party]| match group {
        // In a stowage plan or a similar list, the two carriers are distinct: the vessel operator and the container
        // operator.
        [first, _] if first.role == PartyRole::Carrier && DocumentKind::of(document) == DocumentKind::Plan => None,
        [first, second] if !matches!(first.role, PartyRole::Notify | PartyRole::Other) => {
            match (first.identity.sealed(), second.identity.sealed()) {
                (Personal::Sealed(first), Personal::Sealed(second)) => Some(Change::Paired(first, second)),
                _ => None,
            }
        }
        _ => None,
    };
    same_role_groups.filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use portcullis_domain::report::{Report, ReportKind};
    use portcullis_domain::visit::{Agency, Collector};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn busy_replica_pauses_longer_unless_a_query_waits() {
        for (change_count, awaited, expected) in [
            (3, 10, BATCH_PAUSE),
            (BUSY_MIN_CHANGES, 10, BUSY_BATCH_PAUSE),
            (BUSY_MIN_CHANGES, 11, Duration::ZERO),
        ] {
            let (awaited_log_size, started) = (watch::Sender::new(awaited), tokio::time::Instant::now());
            pause_after_batch(change_count, 10, awaited_log_size.subscribe()).await;
            assert_eq!(started.elapsed(), expected);
        }
    }

    #[test]
    fn collector_is_linked_to_its_inspection_or_stored_standalone() {
        let id = Digest([1; 32]);
        let collected = |inspection| {
            let (role, identity) = (PartyRole::Driver, Personal::Sealed(id));
            store_changes_for(&Event::Collected {
                inspection,
                equipment: "MSKU1234565".parse().unwrap(),
                collector: Arc::new(Collector {
                    parties: vec![Party { role, identity }],
                    ..Collector::default()
                }),
            })
        };
        let no = InspectionNo(4);
        assert!(
            matches!(collected(Some(no))[..], [Change::Visit { .. }, Change::Linked(linked, record)] if (linked, record) == (no, id))
        );
        assert!(matches!(collected(None)[..], [Change::Standing { id: record, .. }] if record == id));
    }

    #[test]
    fn stop_note_is_retained_until_the_same_agency_lifts_the_stop() {
        let key = |agency| StopKey {
            target: StopTarget::Bill("B1".parse().unwrap()),
            agency,
        };
        let note = Digest([1; 32]);
        let placed = store_changes_for(&Event::StopPlaced {
            key: key(Agency::Police),
            note,
        });
        let [Change::Standing { owner, .. }] = &placed[..] else {
            panic!("{placed:?}")
        };
        for (agency, ends) in [(Agency::Police, true), (Agency::Customs, false)] {
            let (first, reason) = ("person/ben".parse().unwrap(), String::new());
            let lifted = store_changes_for(&Event::StopLifted {
                key: key(agency),
                first,
                reason,
            });
            assert_eq!(lifted == [Change::Ended(owner.clone())], ends);
        }
    }

    #[test]
    fn report_parties_are_linked_to_their_visit_or_stored_standalone() {
        let (id, no) = (Digest([1; 32]), InspectionNo(4));
        let reported = |inspection| {
            let (role, identity, mut content) = (PartyRole::Consignee, Personal::Sealed(id), Manifest::default());
            content.parties.push(Party { role, identity });
            store_changes_for(&Event::Reported {
                inspection,
                equipment: "MSKU1234565".parse().unwrap(),
                report: Arc::new(Report {
                    kind: ReportKind::GateOut,
                    terminal: "T1".parse().unwrap(),
                    content: content.into(),
                    remark: String::new(),
                }),
                selects_again: false,
            })
        };
        assert!(matches!(&reported(Some(no))[..], [Change::Visit { .. }, link] if *link == Change::Linked(no, id)));
        assert!(matches!(reported(None)[..], [Change::Standing { id: record, .. }] if record == id));
    }

    #[test]
    fn reason_expires_with_its_visit_or_after_its_legal_hold() {
        let (id, inspection) = (Digest([1; 32]), InspectionNo(4));
        let reason = || portcullis_domain::sealed_reason::reference(id);
        let withdrawn = store_changes_for(&Event::Withdrawn {
            inspection,
            equipment: "MSKU1234565".parse().unwrap(),
            reason: reason(),
        });
        assert!(matches!(withdrawn[0], Change::Visit { .. }));
        assert_eq!(
            withdrawn[1..],
            [Change::Linked(inspection, id), Change::Withdrawn(inspection)]
        );
        for (held, until) in [(true, Some(Timestamp(u64::MAX))), (false, None)] {
            let (reason, owner) = (reason(), "legal-hold/4".to_owned());
            let changes = store_changes_for(&Event::LegalHoldSet {
                inspection,
                held,
                reason,
            });
            assert_eq!(
                changes,
                [Change::Standing { id, owner, until }, Change::Linked(inspection, id)]
            );
        }
    }

    #[test]
    fn reason_of_an_alarm_belongs_to_its_containers_visit() {
        let note = portcullis_personal::Record::new(portcullis_personal::Kind::Note, [1; 16], b"Tolvane admitted it");
        let (no, container) = (InspectionNo(4), "MSKU1234565");
        let visit = Change::Visit {
            no,
            container: container.to_owned(),
            exercise: false,
        };
        let acknowledged = store_changes_for(&Event::AlarmAcknowledged {
            alarm: format!("radiation:{container}").parse().unwrap(),
            reason: portcullis_domain::sealed_reason::reference(note.id()),
        });
        let changes = std::iter::once(visit).chain(acknowledged);
        let changes = Vec::from_iter(changes.map(|change| (Timestamp(1_000), change)));
        let mut store = Store::in_memory([0; 32]).unwrap();
        store.put([&note]).unwrap();
        store.apply(&changes, store.cursor().unwrap()).unwrap();
        let found = store.records_about("Tolvane").unwrap();
        assert_eq!(
            Vec::from_iter(found.into_iter().flat_map(|record| record.inspections)),
            [no]
        );
    }

    #[test]
    fn every_version_of_the_installation_has_the_same_owner() {
        for (version, record) in [(1, Digest([1; 32])), (2, Digest([2; 32]))] {
            let changes = store_changes_for(&Event::InstallationStored { version, record });
            let (id, owner, until) = (record, "installation".to_owned(), None);
            assert_eq!(changes, [Change::Standing { id, owner, until }]);
        }
    }

    #[test]
    fn a_withdrawn_list_ends_like_a_removed_one() {
        let withdrawn = Event::CauseWithdrawn {
            cause: Cause::List("local".parse().unwrap()),
            first: "person/ben".parse().unwrap(),
            reason: String::new(),
        };
        assert_eq!(store_changes_for(&withdrawn), [Change::Ended("list/local".to_owned())]);
    }
}
