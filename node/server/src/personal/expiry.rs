//! Retention: the leader proposes erasing records whose retention period has passed.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::privacy::{ERASE_BATCH_MAX, Record};
use portcullis_ledger::Ledger;
use portcullis_personal::{Cutoffs, LinkedRecord};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::PersonalData;
use crate::actor_ports::command_without_timestamp;
use crate::tasks::{self, while_leader};

/// The time between searches for expired records. A change to the retention periods triggers a search sooner.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A superseded watch list is kept for this many days at most. Lists are large, and may be imported daily.
const LIST_DAYS_MAX: u32 = 7;
const DAY_MS: u64 = 24 * 3600 * 1000;

/// Splits `records` into batches, one per erase command. Each record is listed once per linked inspection, so that the
/// ledger checks every legal hold.
pub(crate) fn erasure_batches(records: &[LinkedRecord]) -> Vec<Vec<Record>> {
    let mut commands: Vec<Vec<Record>> = Vec::new();
    for record in records {
        let mut entries: Vec<Record> = record
            .inspections
            .iter()
            .take(ERASE_BATCH_MAX)
            .map(|no| (Some(*no), record.id))
            .collect();
        if entries.is_empty() {
            entries.push((None, record.id));
        }
        match commands
            .last_mut()
            .filter(|last| last.len() + entries.len() <= ERASE_BATCH_MAX)
        {
            Some(last) => last.extend(entries),
            None => commands.push(entries),
        }
    }
    commands
}

/// Returns the records that must not expire: those of active lists, rules and holds, and the secrets and keys in use.
fn records_in_use(ledger: &Ledger) -> BTreeSet<Digest> {
    let rules = ledger
        .rules()
        .filter(|(_, rule)| !rule.has_ended(ledger.now()))
        .map(|(_, rule)| rule.spec.note);
    let lists = ledger.watch_lists().map(|entry| entry.list.record);
    let holds = ledger.container_holds().map(|(_, hold)| hold.note);
    rules
        .chain(lists)
        .chain(holds)
        .chain(ledger.agency_holds().map(|record| record.stop.note))
        .chain(ledger.webhooks().secrets())
        .chain(ledger.mail_outbox().map(|outbox| outbox.settings))
        .chain(ledger.installation_record())
        .chain(ledger.credential_records())
        .chain(ledger.bill_cargo_records())
        // The secrets of watch lists that are shared with other agencies.
        .chain(ledger.shares().map(|(_, share)| share.terms.secret))
        // The key used to select containers at random.
        .chain(ledger.draw_key().map(|key| key.secret))
        .chain(ledger.log_keys().next_back().map(|key| key.secret))
        .collect()
}

impl PersonalData {
    /// Erases expired records while this node leads, until `stop` is cancelled.
    pub(super) async fn expiry_loop(self, stop: CancellationToken) {
        let (consensus, personal) = (&self.0.consensus, &self);
        let work = |term_stop: CancellationToken| async move {
            let mut last_sweep = None;
            while timeout(POLL_INTERVAL, term_stop.cancelled()).await.is_err() {
                let retention = consensus.with_ledger(|ledger| ledger.privacy_retention());
                let is_up_to_date = |(swept_retention, at): (_, tokio::time::Instant)| {
                    swept_retention == retention && at.elapsed() < SWEEP_INTERVAL
                };
                if last_sweep.is_some_and(is_up_to_date) {
                    continue;
                }
                let Some(has_more) = term_stop.run_until_cancelled(personal.expire_batch()).await else {
                    return;
                };
                tasks::record_attempt(has_more.is_ok());
                last_sweep = matches!(has_more, Ok(false)).then(|| (retention, tokio::time::Instant::now()));
            }
        };
        while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
    }

    /// The records of replaced and removed watch lists.
    pub(crate) async fn superseded_lists(&self, ledger: &Ledger) -> Result<Vec<LinkedRecord>, Status> {
        let (ordinary, found, lists) = (Timestamp::ZERO, Timestamp::ZERO, Timestamp(ledger.now().0 + 1));
        let (cutoffs, in_use) = (Cutoffs { ordinary, found, lists }, records_in_use(ledger));
        self.read(move |store| store.expired(cutoffs, usize::MAX, |record| !in_use.contains(&record.id)))
            .await
    }

    /// Erases one batch of expired records. Returns whether more may remain.
    async fn expire_batch(&self) -> Result<bool, portcullis_personal::Error> {
        let consensus = &self.0.consensus;
        let view = consensus.view();
        self.wait_applied(view.log_size).await;
        let expired = self.0.replica.with_store(move |store| {
            let (ledger, retention) = (&view.ledger, view.ledger.privacy_retention());
            // Add one millisecond, so that a period of 0 days includes the newest entry.
            let cutoff = |days: u32| Timestamp((ledger.now().0 + 1).saturating_sub(u64::from(days) * DAY_MS));
            let cutoffs = Cutoffs {
                ordinary: cutoff(retention.days),
                // For inspections with a find or a seizure.
                found: cutoff(retention.found_days),
                lists: cutoff(retention.days.min(LIST_DAYS_MAX)),
            };
            let in_use = records_in_use(ledger);
            store.expired(cutoffs, 10 * ERASE_BATCH_MAX, |record| {
                let needed = |no: &InspectionNo| {
                    ledger.inspection(*no).is_some()
                        || ledger.is_under_legal_hold(*no)
                        || no.0 > ledger.last_command_no().0
                };
                !in_use.contains(&record.id) && !record.inspections.iter().any(needed)
            })
        });
        let expired = expired.await?;
        for records in erasure_batches(&expired) {
            let command = command_without_timestamp(
                CommandBody::Cluster(ClusterCommand::ExpirePersonalData { records }),
                String::new(),
            );
            // The proposal can fail if a legal hold was just placed or the leader's term has ended.
            if !matches!(
                consensus.propose(vec![command]).await.pop(),
                Some(Ok(Outcome::Applied(_)))
            ) {
                break;
            }
        }
        Ok(!expired.is_empty())
    }
}
