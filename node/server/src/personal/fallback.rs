//! Fallback behaviour while the personal data store is unavailable. A write that stops a container from leaving, such
//! as a hold, still takes effect. Its free text is withheld or stored later. Any other write is refused, and an alarm
//! lists the affected open containers. Unless the write reported an exit, that alarm suspends their releases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_consensus::Blocking;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, InspectionNo, TerminalId};
use portcullis_domain::inspection::Inspection;
use portcullis_personal::{Kind, Record};
use portcullis_proto::v1::WriteWarning;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::parties::redact_names;
use super::spill::SpillFile;
use super::{PersonalData, UNAVAILABLE};
use crate::actor_ports::command_without_timestamp;

/// The placeholder logged instead of a text that could not be checked for names.
pub(crate) const WITHHELD_PLACEHOLDER: &str = "[withheld: the personal data store was unavailable]";
/// Deferred notes are held in memory and in the spill file. Notes beyond this limit count as lost records.
const MAX_DEFERRED_NOTES: usize = 1024;
const RETRY_INTERVAL: Duration = Duration::from_secs(3);
const MAX_CONTAINERS_PER_ALARM_ENTRY: usize = 16;
/// For a write that stops a container, each store operation gets the request timeout divided by this.
const STORE_TIMEOUT_DIVISOR: u32 = 4;

/// Writes that were deferred or refused while the store was unavailable.
#[derive(Default)]
pub(super) struct Backlog {
    notes: Mutex<BTreeMap<Digest, Arc<Record>>>,
    /// Opened on first use, and again after a failure to open.
    spill: Mutex<Option<SpillFile>>,
    added: Notify,
    /// Open inspections already listed in an alarm, so that client retries do not raise it again. The flag says
    /// whether the entry suspended the release.
    reported: Mutex<BTreeSet<(InspectionNo, bool)>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Backlog {
    pub(super) fn note(&self, id: Digest) -> Option<Arc<Record>> {
        lock(&self.notes).get(&id).cloned()
    }

    fn add(&self, note: Arc<Record>) {
        let mut notes = lock(&self.notes);
        if notes.len() < MAX_DEFERRED_NOTES {
            notes.insert(note.id(), note);
            self.added.notify_one();
        }
    }

    pub(super) fn has_notes(&self) -> bool {
        !lock(&self.notes).is_empty()
    }
}

impl PersonalData {
    /// Stores the note of a write that stops containers, deferring it on failure. Returns the hash that identifies the
    /// note.
    pub(crate) async fn put_or_defer(
        &self,
        text: Vec<u8>,
        request_timeout: Duration,
    ) -> Result<(Digest, Option<WriteWarning>), Status> {
        self.check_founded().await?;
        let note = Arc::new(Record::new(Kind::Note, rand::random(), &text));
        Ok((note.id(), self.store_or_defer(vec![note], request_timeout).await))
    }

    /// Stores notes on a quorum, or keeps them to store later and returns a warning.
    pub(super) async fn store_or_defer(
        &self,
        notes: Vec<Arc<Record>>,
        request_timeout: Duration,
    ) -> Option<WriteWarning> {
        let time_limit = request_timeout / STORE_TIMEOUT_DIVISOR;
        if let Ok(Ok(())) = timeout(time_limit, self.store(notes.clone())).await {
            return None;
        }
        notes.into_iter().for_each(|note| self.0.backlog.add(note));
        let _ = timeout(time_limit, self.update_spill_file()).await;
        Some(WriteWarning::NoteNotStored)
    }

    /// Brings the spill file up to date with the backlog. The first call also takes over the notes of an earlier run.
    async fn update_spill_file(&self) {
        let Some(data_dir) = self.0.real_data_dir.clone() else {
            return;
        };
        let shared = Arc::clone(&self.0);
        let update = move || {
            let (backlog, mut spill) = (&shared.backlog, lock(&shared.backlog.spill));
            let spill = match &mut *spill {
                Some(spill) => spill,
                closed => {
                    let (opened, notes) = SpillFile::open(&data_dir)?;
                    lock(&backlog.notes).extend(notes.into_iter().map(|note| (note.id(), note)));
                    closed.insert(opened)
                }
            };
            let waiting = Vec::from_iter(lock(&backlog.notes).values().cloned());
            spill.update(&waiting)
        };
        if let Err(error) = Blocking::Threads.run(update).await {
            tracing::warn!(%error, "notes that the store cannot take wait only in memory; check the disk");
        }
    }

    /// Retries deferred notes for as long as the node runs.
    pub(super) async fn retry_deferred_notes(&self) {
        let backlog = &self.0.backlog;
        loop {
            self.update_spill_file().await;
            if !backlog.has_notes() {
                backlog.added.notified().await;
            }
            sleep(RETRY_INTERVAL).await;
            let notes = lock(&backlog.notes).clone();
            if self.store(notes.values().cloned().collect()).await.is_ok() {
                lock(&backlog.notes).retain(|id, _| !notes.contains_key(id));
                self.0.refill_now.notify_one();
            }
        }
    }

    /// Redacts the texts of a write that stops a container, or withholds them if its parties cannot be read.
    pub(crate) async fn redact_or_withhold(
        &self,
        case: &Inspection,
        mut texts: Vec<&mut String>,
        request_timeout: Duration,
    ) -> Option<WriteWarning> {
        texts.retain(|text| !text.trim().is_empty());
        if texts.is_empty() {
            return None;
        }
        let names = timeout(
            request_timeout / STORE_TIMEOUT_DIVISOR,
            Box::pin(self.names_to_redact(case)),
        )
        .await;
        let names = names.ok().and_then(Result::ok);
        for text in texts {
            *text = names
                .as_ref()
                .map_or_else(|| WITHHELD_PLACEHOLDER.to_owned(), |names| redact_names(names, text));
        }
        names.is_none().then_some(WriteWarning::TextWithheld)
    }

    /// Raises an alarm if a store fault caused a message about `containers` to be refused, because screening the
    /// message might have led to a hold on them. Their releases are suspended until it is acknowledged.
    pub(crate) async fn report_refused_message(&self, containers: &[EquipmentId], refusal: &Status) {
        if self.is_store_fault(refusal) {
            self.report_refusal(containers, true).await;
        }
    }

    /// Whether a live voter, other than this node, has reported enough free disk space for images.
    pub(crate) fn any_voter_accepts_images(&self) -> bool {
        self.0.peers.any_voter_accepts_images()
    }

    /// Like [`Self::report_refused_message`], with a flag for each container whose exit was reported. An exit suspends
    /// nothing, because its retry would then count as an exit without a release.
    pub(crate) async fn report_refused_items(&self, items: &[(EquipmentId, bool)], refusal: &Status) {
        if !self.is_store_fault(refusal) {
            return;
        }
        for suspends in [true, false] {
            let containers = Vec::from_iter(
                items
                    .iter()
                    .filter(|(_, is_exit)| *is_exit != suspends)
                    .map(|(id, _)| id.clone()),
            );
            self.report_refusal(&containers, suspends).await;
        }
    }

    fn is_store_fault(&self, refusal: &Status) -> bool {
        refusal.message().contains(UNAVAILABLE) && self.0.peers.any_store_impaired()
    }

    async fn report_refusal(&self, containers: &[EquipmentId], suspends: bool) {
        let (shared, view) = (&*self.0, self.0.consensus.view());
        let mut terminals: BTreeMap<&TerminalId, BTreeMap<InspectionNo, &str>> = BTreeMap::new();
        {
            let mut reported = lock(&shared.backlog.reported);
            // An acknowledgement removes the finding, and the next refusal must suspend the release again.
            let is_in_doubt = |case: &Inspection| {
                case.findings
                    .iter()
                    .any(|item| item.code == FindingCode::ReleaseInDoubt)
            };
            let is_alarmed = |case: &Inspection| {
                view.ledger
                    .alarms()
                    .is_raised(&AlarmKey::Refused(case.terminal.clone()))
            };
            reported.retain(|(no, suspended)| {
                view.ledger.inspection(*no).is_some_and(|case| {
                    !suspended || is_in_doubt(case) || (is_alarmed(case) && !view.ledger.may_leave(case))
                })
            });
            for case in containers.iter().filter_map(|id| view.ledger.open_inspection(id)) {
                if !reported.contains(&(case.no, suspends)) {
                    terminals
                        .entry(&case.terminal)
                        .or_default()
                        .insert(case.no, case.equipment.as_str());
                }
            }
        }
        for (terminal, cases) in terminals {
            let alarm = AlarmKey::Refused(terminal.clone());
            let mut commands = Vec::new();
            for chunk in Vec::from_iter(&cases).chunks(MAX_CONTAINERS_PER_ALARM_ENTRY) {
                let (containers, total) = (Value::names(chunk.iter().map(|(_, number)| **number)), cases.len());
                // The ledger ignores a cause that the alarm lists, so a container's next visit must give another.
                let inspection = *chunk[chunk.len() - 1].0;
                let detail = match suspends {
                    true => detail!("personal-store-refused-change", containers, total, inspection),
                    false => detail!("personal-store-refused-message", containers, total),
                };
                let alarm = alarm.clone();
                commands.push(command_without_timestamp(
                    CommandBody::Cluster(ClusterCommand::raise_alarm(alarm, detail)),
                    String::new(),
                ));
            }
            if shared.consensus.propose(commands).await.iter().all(Result::is_ok) {
                lock(&shared.backlog.reported).extend(cases.keys().map(|no| (*no, suspends)));
            }
        }
    }
}
