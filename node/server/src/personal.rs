//! The replicated, erasable personal data store. Commands and the log hold only cryptographic commitments to its
//! records: hashes, which also serve as record ids.
//!
//! A record is durable on a quorum before a command refers to it. Each node follows the log to link records to
//! inspections and to erase them (`follow`), and fetches missing records (`refill`). `replica_status` reports the
//! missing records per node. `docs/adr/personal-data.md` explains the design.

mod commitments;
mod expiry;
mod fallback;
mod follow;
mod keys;
mod lookups;
mod parties;
mod peers;
mod pieces;
mod purge;
mod reasons;
mod refill;
mod replica;
mod replica_status;
mod rounds;
mod scrub;
mod sealing;
mod serve;
mod spill;
mod withheld;
mod writes;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use portcullis_config::NodeConfig;
use portcullis_consensus::{Connector, Consensus, Disk};
use portcullis_detectors::manifest::VagueGoods;
use portcullis_domain::id::{ClusterId, Digest, ListName};
use portcullis_domain::recovery::{HOLD_NOTE, HOLD_NOTE_TEXT};
use portcullis_ledger::Ledger;
use portcullis_personal::{CONTENT_MAX, Error, Record, Store};
pub(crate) use portcullis_personal::{HitStatus, Kind, Lookup};
use portcullis_wire::{InvalidField, status};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use self::commitments::InFlightParties;
pub(crate) use self::expiry::erasure_batches;
pub(crate) use self::fallback::WITHHELD_PLACEHOLDER;
pub(crate) use self::follow::store_changes_for;
pub(crate) use self::parties::NamedParty;
use self::peers::Peers;
pub(crate) use self::reasons::may_have_sealed_reason;
use self::refill::MissingCounts;
use self::replica::Replica;
use self::rounds::Rounds;
pub(crate) use self::sealing::InspectionRef;
pub(crate) use self::serve::ReplicaService;
pub(crate) use self::withheld::{AlternateCommandForm, examination_texts};
use crate::heartbeat::Heartbeats;
use crate::store_health::StoreHealth;
use crate::tasks::supervise;

/// The reason code for retryable errors.
const UNAVAILABLE: &str = "PERSONAL_DATA_UNAVAILABLE";
/// Shown in place of a note or a reason.
const ERASED_TEXT: &str = "(erased)";
const UNAVAILABLE_TEXT: &str = "(unavailable)";
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// How long a query waits for the replica to catch up with the log.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// A page of records ends early once fetching from peers has taken this long, so that the call does not time out.
const PAGE_FETCH_TIME: Duration = Duration::from_millis(250);

/// Returns the watch lists that match any of the names, and whether any list could not be checked.
type ScreeningFn =
    Box<dyn Fn(&Ledger, Vec<String>) -> BoxFuture<'static, Result<(Vec<ListName>, bool), Status>> + Send + Sync>;

/// This node's handle to the store. Clones share state.
#[derive(Clone)]
pub(crate) struct PersonalData(Arc<Shared>);

struct Shared {
    consensus: Consensus,
    replica: Replica,
    /// `None` on a simulated disk.
    real_data_dir: Option<PathBuf>,
    peers: Peers,
    call_timeout: Duration,
    /// Records that are protected from deletion because a command that refers to them may still be in flight, with each
    /// pin's expiry time.
    pins: Mutex<BTreeMap<Digest, Instant>>,
    /// The parties whose names this node has replaced with commitments, in commands that it has not responded to yet.
    in_flight: Mutex<InFlightParties>,
    /// The number of requests that have parties in `in_flight`.
    requests_with_parties: AtomicUsize,
    /// Checks the names of a container's collectors (the haulier, driver and vehicle that pick it up) against the watch
    /// lists.
    screen_collectors: OnceLock<ScreeningFn>,
    /// Detects goods descriptions that are too vague.
    vague_goods: VagueGoods,
    /// When a query for a trader's history last waited for the replica to catch up.
    history_synced: Mutex<Option<Instant>>,
    /// The number of log entries applied to the replica.
    applied_log_size: watch::Sender<u64>,
    /// The highest value of `applied_log_size` that a query has waited for.
    awaited_log_size: watch::Sender<u64>,
    /// Incremented for each log batch that contains an erasure, and for each scrub that drops damaged records.
    erasure_count: watch::Sender<u64>,
    /// The value of `erasure_count` at the start of the last completed purge of erased data from the files.
    purged_erasure_count: watch::Sender<Option<u64>>,
    /// Signalled when a referenced record is missing locally.
    record_missing: Notify,
    /// Signalled to skip the refill delay, because a caller is waiting for missing records.
    refill_now: Notify,
    missing_counts: Mutex<MissingCounts>,
    writes: Arc<Rounds<Vec<Arc<Record>>>>,
    lease_reads: Arc<Rounds<()>>,
    lookups: Arc<Rounds<Vec<lookups::QueuedLookup>>>,
    health: StoreHealth,
    scrubs: scrub::ScrubState,
    backlog: fallback::Backlog,
}

impl fmt::Debug for PersonalData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PersonalData").finish_non_exhaustive()
    }
}

impl PersonalData {
    /// Starts the store's background tasks, which run until `stop`.
    pub(crate) fn start(
        cluster: ClusterId,
        config: &NodeConfig,
        disk: Arc<dyn Disk>,
        consensus: &Consensus,
        connector: &Connector,
        heartbeats: &Heartbeats,
        stop: &CancellationToken,
    ) -> Self {
        let personal = Self(Arc::new(Shared {
            consensus: consensus.clone(),
            real_data_dir: disk.is_real().then(|| config.node.data_dir.clone()),
            replica: Replica::new(disk, &config.node.data_dir, heartbeats.store_health().clone()),
            peers: Peers::new(cluster, consensus.clone(), Arc::clone(connector), heartbeats.clone()),
            call_timeout: config.limits.call,
            pins: Mutex::default(),
            in_flight: Mutex::default(),
            requests_with_parties: AtomicUsize::new(0),
            screen_collectors: OnceLock::new(),
            vague_goods: VagueGoods::new(&config.goods.vague_terms),
            history_synced: Mutex::default(),
            applied_log_size: watch::Sender::new(0),
            awaited_log_size: watch::Sender::new(0),
            erasure_count: watch::Sender::new(0),
            purged_erasure_count: watch::Sender::new(None),
            record_missing: Notify::new(),
            refill_now: Notify::new(),
            missing_counts: Mutex::default(),
            writes: Arc::default(),
            lease_reads: Arc::default(),
            lookups: Arc::default(),
            health: heartbeats.store_health().clone(),
            scrubs: scrub::ScrubState::default(),
            backlog: fallback::Backlog::default(),
        }));
        let tasks = heartbeats.tasks();
        supervise!(tasks, "personal-data", stop, [personal], personal.follow_log(stop));
        supervise!(
            tasks,
            "personal-data-expiry",
            stop,
            [personal],
            personal.expiry_loop(stop)
        );
        supervise!(tasks, "personal-data-refill", stop, [personal], async move {
            stop.run_until_cancelled(personal.refill_loop()).await;
        });
        supervise!(tasks, "personal-data-purge", stop, [personal], async move {
            stop.run_until_cancelled(personal.purge_loop()).await;
        });
        supervise!(
            tasks,
            "personal-data-alarm",
            stop,
            [personal],
            personal.loss_alarm_loop(stop)
        );
        supervise!(tasks, "personal-data-backlog", stop, [personal], async move {
            stop.run_until_cancelled(personal.retry_deferred_notes()).await;
        });
        if personal.0.replica.is_on_real_disk() {
            supervise!(tasks, "personal-data-scrub", stop, [personal], async move {
                stop.run_until_cancelled(personal.scrub_loop()).await;
            });
            supervise!(tasks, "log-wrapping-key", stop, [personal], async move {
                stop.run_until_cancelled(personal.key_loop()).await;
            });
        }
        personal
    }

    /// Installs watch-list screening. This happens after startup because the lists are loaded from this store. Until
    /// then, collectors count as unscreened.
    pub(crate) fn screen_collectors_with(&self, screen: ScreeningFn) {
        let _ = self.0.screen_collectors.set(screen);
    }

    /// Stores a record on a quorum and returns its commitment. It is deleted unless a log entry refers to it within a minute.
    pub(crate) async fn put(&self, kind: Kind, content: Vec<u8>) -> Result<Digest, Status> {
        self.put_record(Record::new(kind, rand::random(), &content)).await
    }

    /// Like [`Self::put`], for a match between the party or container `name` and the watch-list `entry`. Erasing `name`
    /// also erases the record.
    pub(crate) async fn put_hit(&self, name: &str, entry: &str, content: Vec<u8>) -> Result<Digest, Status> {
        self.put_record(Record::hit(rand::random(), name, entry, &content))
            .await
    }

    /// Like [`Self::put`], for a prebuilt record.
    pub(crate) async fn put_record(&self, record: Record) -> Result<Digest, Status> {
        if record.bytes().len() > CONTENT_MAX + portcullis_personal::SALT_BYTES {
            let reason = format!("exceeds {} MiB", CONTENT_MAX >> 20);
            return Err(status::invalid(&InvalidField::new("content", reason)));
        }
        self.check_founded().await?;
        let id = record.id();
        self.store(vec![Arc::new(record)]).await.map(|()| id)
    }

    /// Returns a record's content, fetching it from a peer if necessary. `Missing` means that no member has it.
    pub(crate) async fn get(&self, id: Digest) -> Result<Lookup, Status> {
        Ok(self.get_record(id).await?.map(Record::into_content))
    }

    /// Like `get`, but returns the whole record, including its salt and kind.
    pub(crate) async fn get_record(&self, id: Digest) -> Result<Lookup<Record>, Status> {
        let (mut found, all_responded) = self.get_records(vec![id]).await?;
        match found.pop().unwrap_or(Lookup::Missing) {
            Lookup::Missing if !all_responded => Err(unavailable(
                // The id of the draw's key is the seed of the log's salts, so no message may name it.
                "the record is on no node that responds; start the nodes that are down, and retry",
            )),
            found => Ok(found),
        }
    }

    /// Like [`Self::get_record`], for the first of `ids`: at least one, and more only within `max_bytes` and
    /// [`PAGE_FETCH_TIME`].
    pub(crate) async fn get_record_page(
        &self,
        ids: Vec<Digest>,
        max_bytes: usize,
    ) -> Result<Vec<Lookup<Record>>, Status> {
        let wanted = ids.clone();
        let local = self.look_up(move |store| read_page(store, &wanted, max_bytes)).await;
        // If the replica fails, `get_record` asks the peers, and reports the failure if they lack the record.
        let mut local = local.unwrap_or_default().into_iter();
        let (mut page, mut bytes, deadline) = (Vec::new(), 0, Instant::now() + PAGE_FETCH_TIME);
        for id in ids {
            let record = match local.next() {
                Some(record @ (Lookup::Found(_) | Lookup::Erased)) => record,
                _ if !page.is_empty() && Instant::now() >= deadline => break,
                _ => self.get_record(id).await?,
            };
            bytes += size_of_record(&record);
            if !page.is_empty() && bytes > max_bytes {
                break;
            }
            page.push(record);
        }
        Ok(page)
    }

    /// Returns an original document by digest. Other kinds of record, such as keys, are reported as `Missing`.
    pub(crate) async fn get_document(&self, id: Digest) -> Result<Lookup, Status> {
        let (mut found, all_responded) = self.get_records(vec![id]).await?;
        match found.pop() {
            Some(Lookup::Found(record)) if record.kind() == Kind::Document => Ok(Lookup::Found(record.into_content())),
            Some(Lookup::Erased) => Ok(Lookup::Erased),
            Some(Lookup::Missing) if !all_responded => Err(unavailable(format!(
                "document {id} is on no node that responds; start the nodes that are down, and retry"
            ))),
            _ => Ok(Lookup::Missing),
        }
    }

    /// Returns a note's text for display, or a placeholder if it is erased or unavailable.
    pub(crate) async fn note_text(&self, id: Option<Digest>) -> Result<String, Status> {
        let Some(id) = id else { return Ok(String::new()) };
        if id == HOLD_NOTE {
            return Ok(HOLD_NOTE_TEXT.to_owned());
        }
        let text = |note: &Record| String::from_utf8_lossy(note.content()).into_owned();
        Ok(
            match self.get_records(vec![id]).await.map(|(mut found, _)| found.pop()) {
                Ok(Some(Lookup::Found(note))) => text(&note),
                Ok(Some(Lookup::Erased)) => ERASED_TEXT.to_owned(),
                Err(status) if self.fault().is_none() => return Err(status),
                // Officers must still see their holds while the store is faulty.
                _ => self
                    .0
                    .backlog
                    .note(id)
                    .map_or_else(|| UNAVAILABLE_TEXT.to_owned(), |note| text(&note)),
            },
        )
    }

    /// Returns one result per id, and whether every queried peer responded.
    async fn get_records(&self, ids: Vec<Digest>) -> Result<(Vec<Lookup<Record>>, bool), Status> {
        if ids.is_empty() {
            return Ok((Vec::new(), true));
        }
        let wanted = ids.clone();
        let read_local = move |store: &mut Store| wanted.into_iter().map(|id| Ok((id, store.get(id)?))).collect();
        let (mut found, failure): (Vec<(Digest, Lookup<Record>)>, _) = match self.look_up(read_local).await {
            Ok(found) => (found, None),
            Err(error) => (ids.into_iter().map(|id| (id, Lookup::Missing)).collect(), Some(error)),
        };
        let missing = found.iter().filter(|(_, record)| *record == Lookup::Missing);
        let missing: Vec<Digest> = missing.map(|(id, _)| *id).collect();
        let mut all_responded = true;
        if !missing.is_empty() {
            self.0.record_missing.notify_one();
            let fetched;
            (fetched, all_responded) = Box::pin(self.0.peers.fetch(&missing, usize::MAX)).await;
            for (id, record) in &mut found {
                if let Some(fetched) = fetched.get(id) {
                    *record = fetched.clone();
                }
            }
        }
        if let Some(error) = failure.filter(|_| found.iter().any(|(_, record)| *record == Lookup::Missing)) {
            return Err(error);
        }
        Ok((found.into_iter().map(|(_, record)| record).collect(), all_responded))
    }

    /// Runs a query on the local replica without waiting for it to catch up.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut Store) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Status> {
        self.0.replica.with_store(query).await.map_err(unavailable)
    }

    /// Waits briefly until the replica has applied `log_size` entries.
    pub(crate) async fn wait_caught_up(&self, log_size: u64) -> Result<(), Status> {
        timeout(CATCH_UP_TIMEOUT, self.wait_applied(log_size)).await.map_err(|_| {
            let applied = *self.0.applied_log_size.borrow();
            if let Some(fault) = self.fault() { return unavailable(fault); }
            unavailable(format!(
                "the personal data store of this node is catching up with the decision log ({applied} of {log_size} entries); \
                 retry, or use another node"
            ))
        })
    }

    /// Like [`Self::wait_caught_up`], but also fetches missing records. Returns the number that are still missing.
    pub(crate) async fn catch_up_and_refill(&self, log_size: u64) -> Result<u64, Status> {
        self.wait_caught_up(log_size).await?;
        let refilled = timeout(2 * CATCH_UP_TIMEOUT, Box::pin(self.refill())).await;
        let reason = "this node is still fetching personal data from the others; retry, or use another node";
        let refill_result = refilled.map_err(|_| unavailable(reason))?.map_err(unavailable)?;
        Ok(refill_result.missing)
    }

    async fn wait_applied(&self, log_size: u64) {
        if *self.0.applied_log_size.borrow() < log_size {
            self.0
                .awaited_log_size
                .send_modify(|awaited| *awaited = log_size.max(*awaited));
            let _ = self
                .0
                .applied_log_size
                .subscribe()
                .wait_for(|applied| *applied >= log_size)
                .await;
        }
    }
}

/// Reads records until their total size exceeds `max_bytes`.
fn read_page(store: &mut Store, ids: &[Digest], max_bytes: usize) -> Result<Vec<Lookup<Record>>, Error> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    for id in ids {
        let record = store.get(*id)?;
        bytes += size_of_record(&record);
        page.push(record);
        if bytes > max_bytes {
            break;
        }
    }
    Ok(page)
}

fn size_of_record(record: &Lookup<Record>) -> usize {
    match record {
        Lookup::Found(record) => record.bytes().len(),
        Lookup::Erased | Lookup::Missing => 0,
    }
}

/// Returns the status for a failed read.
fn unavailable(reason: impl fmt::Display) -> Status {
    status::unavailable(UNAVAILABLE, &reason.to_string(), RETRY_AFTER)
}

/// Returns the status for a write that failed before its command was proposed.
fn not_stored(reason: impl fmt::Display) -> Status {
    status::not_applied(UNAVAILABLE, &reason.to_string(), RETRY_AFTER)
}

fn no_quorum(reason: &str) -> Status {
    status::not_applied("NO_QUORUM", reason, RETRY_AFTER)
}

/// Converts a read error into the status for a write that failed before its command was proposed.
pub(crate) fn read_error_to_write_error(read_error: Status) -> Status {
    not_stored(
        read_error
            .message()
            .trim_start_matches(UNAVAILABLE)
            .trim_start_matches([':', ' ']),
    )
}
