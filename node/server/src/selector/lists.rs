//! In-memory indexes of the cluster's watch lists. Every node builds them, so that a new leader can screen immediately.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_domain::backoff::Backoff;
use portcullis_domain::id::{Digest, ListName};
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_watchlist::{
    DEFAULT_THRESHOLD, Hit, Index, MAX_NAME_CHARS, Watchlist, memory_to_index, memory_to_read, read_stored_lists,
};
use prost::Message as _;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::memory::{self, InsufficientMemory, LOAD_RESERVE_PERCENT};
use crate::personal::{Lookup, PersonalData};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A list counts as unreadable after this many failed reads, until one succeeds. Slow reads do not count.
const UNREADABLE_AFTER_READS: u64 = 6;
/// How long selection waits for a new index, so that a small list takes effect as soon as it is imported.
pub(super) const INDEX_WAIT: Duration = Duration::from_secs(1);
/// The backoff for retrying a list that does not fit in memory.
const TOO_LARGE_BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(300));
/// The estimated memory for loading an entry with three names.
const BYTES_PER_ENTRY: u64 = 1500;
const MISS_CACHE_CAPACITY: usize = 50_000;

/// The content of a watch-list record: the files as they were uploaded, and the minimum score for a name to match.
#[derive(Clone, prost::Message)]
pub(crate) struct WatchListFiles {
    #[prost(message, repeated, tag = "1")]
    pub(crate) files: Vec<pb::WatchlistFile>,
    /// Records written before release 0.5.0 have 0 here, which selects the default threshold.
    #[prost(uint32, tag = "2")]
    pub(crate) threshold: u32,
}

impl WatchListFiles {
    /// Returns the minimum score for a name to match.
    pub(crate) fn effective_threshold(&self) -> u8 {
        match u8::try_from(self.threshold) {
            Ok(threshold @ 1..=100) => threshold,
            _ => DEFAULT_THRESHOLD,
        }
    }

    /// Returns the digest of the only file, or else the digest of the sorted file digests. File names and order have no
    /// effect.
    pub(crate) fn version(&self) -> Digest {
        let mut digests: Vec<_> = self.files.iter().map(|file| Digest::of(&file.content).0).collect();
        digests.sort_unstable();
        match digests[..] {
            [only] => Digest(only),
            _ => Digest::of(digests.as_flattened()),
        }
    }

    pub(crate) fn names_and_contents(&self) -> Vec<(&str, &[u8])> {
        Vec::from_iter(self.files.iter().map(|file| (file.name.as_str(), &file.content[..])))
    }

    pub(crate) fn memory_to_read(&self) -> u64 {
        self.files.iter().map(|file| memory_to_read(&file.content)).sum()
    }
}

/// The kinds of text that are matched by different rules.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TextKind {
    Party,
    Prose,
    Vessel,
}

/// One version of a list, ready for queries.
pub(crate) struct IndexedList {
    pub(crate) index: Index,
    /// The minimum score for a name to match.
    pub(crate) threshold: u8,
    /// Digests of texts that had no hit. Most containers repeat the parties of earlier containers.
    miss_cache: Mutex<BTreeSet<(TextKind, Digest)>>,
}

impl IndexedList {
    pub(super) fn new(lists: Vec<Watchlist>) -> Self {
        Self {
            index: Index::new(lists),
            threshold: DEFAULT_THRESHOLD,
            miss_cache: Mutex::default(),
        }
    }

    /// Matches a party's name, or a text that contains names. `details` holds the party's address and country. Text
    /// without letters or digits never matches.
    pub(super) fn name_hits(&self, name: &str, details: &[&str]) -> Vec<Hit<'_>> {
        self.hits(name, details, TextKind::Party)
    }

    /// Matches names in free text, such as a goods description.
    pub(super) fn prose_hits(&self, text: &str) -> Vec<Hit<'_>> {
        self.hits(text, &[], TextKind::Prose)
    }

    /// Matches a vessel field against the listed vessels.
    pub(super) fn vessel_hits(&self, text: &str) -> Vec<Hit<'_>> {
        self.hits(text, &[], TextKind::Vessel)
    }

    fn hits(&self, text: &str, details: &[&str], kind: TextKind) -> Vec<Hit<'_>> {
        let key = format!("{} {text}{details:?}", text.len());
        let digest = (kind, Digest::of(key.as_bytes()));
        if self.miss_cache().contains(&digest) {
            return Vec::new();
        }
        let check = |text: String| match kind {
            TextKind::Party => self.index.check_party(&text, details, self.threshold),
            TextKind::Prose => self.index.check_prose(&text, self.threshold),
            TextKind::Vessel => self.index.check_vessel(&text),
        };
        let hits = block_in_place(|| Vec::from_iter(overlapping_chunks(text).into_iter().flat_map(check).flatten()));
        if hits.is_empty() {
            let mut cache = self.miss_cache();
            if cache.len() >= MISS_CACHE_CAPACITY {
                cache.clear();
            }
            cache.insert(digest);
        }
        hits
    }

    fn miss_cache(&self) -> MutexGuard<'_, BTreeSet<(TextKind, Digest)>> {
        self.miss_cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Splits `text` into overlapping chunks that fit the query length limit.
fn overlapping_chunks(text: &str) -> Vec<String> {
    let (letters, half) = (Vec::from_iter(text.chars()), MAX_NAME_CHARS / 2);
    let starts = (0..letters.len().saturating_sub(half).max(1)).step_by(half);
    Vec::from_iter(starts.map(|start| String::from_iter(letters[start..].iter().take(MAX_NAME_CHARS))))
}

/// Indexes a record. None if it cannot be parsed.
fn build_index(content: Vec<u8>) -> Result<Option<IndexedList>, InsufficientMemory> {
    let Ok(files) = WatchListFiles::decode(bytes::Bytes::from(content)) else {
        return Ok(None);
    };
    memory::check_available(files.memory_to_read(), LOAD_RESERVE_PERCENT)?;
    let Ok(lists) = read_stored_lists(&files.names_and_contents()) else {
        return Ok(None);
    };
    let threshold = files.effective_threshold();
    drop(files);
    let lists = Vec::from_iter(lists.into_iter().map(|(_, list)| list));
    memory::check_available(memory_to_index(&lists), LOAD_RESERVE_PERCENT)?;
    Ok(Some(IndexedList {
        threshold,
        ..IndexedList::new(lists)
    }))
}

/// The load state of a list on this node.
#[derive(Clone)]
pub(crate) enum ListState {
    /// Loading has just started, and selection waits.
    Loading,
    /// Loading has taken longer than [`INDEX_WAIT`], so selection no longer waits.
    Building,
    Ready(Arc<IndexedList>),
    Unreadable,
    TooLarge(InsufficientMemory),
}

/// This node's watch-list indexes. Clones share state.
#[derive(Clone)]
pub(crate) struct WatchListIndexes(Arc<Shared>);

type Versions = BTreeMap<ListName, (ListVersion, Arc<IndexedList>)>;

struct Shared {
    /// Keyed by record id.
    states: watch::Sender<BTreeMap<Digest, ListState>>,
    /// The last ready version of each list, used while a newer one is being built.
    previous: Mutex<Versions>,
    started: Instant,
    load_requested: Notify,
    /// Parsing takes several times the memory of the files, so a node parses one list at a time.
    parsing: Arc<Semaphore>,
}

impl Default for WatchListIndexes {
    fn default() -> Self {
        Self(Arc::new(Shared {
            states: watch::Sender::default(),
            previous: Mutex::default(),
            started: Instant::now(),
            load_requested: Notify::new(),
            parsing: Arc::new(Semaphore::new(1)),
        }))
    }
}

impl WatchListIndexes {
    /// Returns a list's state, and triggers loading if the list is unknown.
    pub(crate) fn state(&self, list: &ListVersion) -> ListState {
        let state = self.0.states.borrow().get(&list.record).cloned();
        state.unwrap_or_else(|| {
            self.0.load_requested.notify_one();
            ListState::Loading
        })
    }

    /// Returns the version to screen with and its state. Falls back to the previous version while `list` is being
    /// built.
    pub(super) fn version_in_use(&self, list: &ListVersion) -> (ListVersion, ListState) {
        match (self.state(list), self.previous().get(&list.name)) {
            (ListState::Building, Some((version, indexed))) => (version.clone(), ListState::Ready(Arc::clone(indexed))),
            (state, _) => (list.clone(), state),
        }
    }

    fn previous(&self) -> MutexGuard<'_, Versions> {
        self.0.previous.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Estimates the memory needed by lists that are still loading.
    pub(crate) fn pending_memory_bytes(&self, ledger: &Ledger) -> u64 {
        let lists = ledger.watch_lists().map(|entry| &entry.list);
        let pending = lists.filter(|list| matches!(self.state(list), ListState::Loading | ListState::Building));
        pending.map(|list| u64::from(list.entries) * BYTES_PER_ENTRY).sum()
    }

    /// Returns the time since this node began to load its lists.
    pub(super) fn uptime(&self) -> Duration {
        self.0.started.elapsed()
    }

    /// Waits up to `time_limit` for a list to load, and returns its state.
    pub(crate) async fn wait_loaded(&self, list: &ListVersion, time_limit: Duration) -> ListState {
        let mut changes = self.changes();
        let wait = async {
            while matches!(self.state(list), ListState::Loading | ListState::Building)
                && changes.changed().await.is_ok()
            {}
        };
        let _ = timeout(time_limit, wait).await;
        self.state(list)
    }

    pub(super) fn changes(&self) -> watch::Receiver<BTreeMap<Digest, ListState>> {
        self.0.states.subscribe()
    }

    /// Makes the selector recheck every open inspection.
    pub(super) fn request_recheck(&self) {
        self.0.states.send_modify(|_| {});
    }

    /// Runs blocking parse work, one job at a time, without stalling other tasks. Returns `None` if `work` panics.
    pub(crate) async fn parse<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let permit = Arc::clone(&self.0.parsing).acquire_owned().await;
        let task = tokio::spawn(async move {
            let _permit = permit;
            block_in_place(work)
        });
        task.await.ok()
    }

    /// Loads the list versions that are in the ledger, and drops all others.
    pub(super) async fn follow(&self, consensus: &Consensus, personal: &PersonalData) {
        let (mut loads, mut loading) = (FuturesUnordered::new(), BTreeSet::new());
        // A restart of this task cancels its loads, so discard all states except `Ready`.
        let states = &self.0.states;
        states.send_modify(|states| states.retain(|_, state| matches!(state, ListState::Ready(_))));
        loop {
            let lists: Vec<ListVersion> =
                consensus.with_ledger(|ledger| ledger.watch_lists().map(|entry| entry.list.clone()).collect());
            self.update_previous(&lists);
            let records = Vec::from_iter(lists.iter().map(|list| list.record));
            states.send_if_modified(|states| {
                states.retain(|record, _| records.contains(record));
                for record in records {
                    let state = states.entry(record).or_insert(ListState::Loading);
                    if matches!(state, ListState::Loading) && loading.insert(record) {
                        loads.push(self.load(record, personal));
                    }
                }
                // No notification is needed, because a list without a state already reads as `Loading`.
                false
            });
            tokio::select! {
                biased;
                Some(record) = loads.next() => {
                    loading.remove(&record);
                }
                () = self.0.load_requested.notified() => {}
                () = sleep(POLL_INTERVAL) => {}
            }
        }
    }

    /// Records ready versions as fallbacks, and frees fallbacks that are no longer needed.
    fn update_previous(&self, lists: &[ListVersion]) {
        let fallbacks = lists.iter().filter_map(|list| {
            let state = self.0.states.borrow().get(&list.record).cloned();
            let version = match state {
                Some(ListState::Ready(indexed)) => (list.clone(), indexed),
                Some(ListState::Unreadable | ListState::TooLarge(_)) => return None,
                Some(ListState::Loading | ListState::Building) | None => self.previous().get(&list.name)?.clone(),
            };
            Some((list.name.clone(), version))
        });
        let fallbacks = fallbacks.collect();
        // Freeing a large index takes a while, so it is done outside the lock.
        let replaced = std::mem::replace(&mut *self.previous(), fallbacks);
        drop(replaced);
    }

    async fn load(&self, record: Digest, personal: &PersonalData) -> Digest {
        let mut work = pin!(self.fetch_and_index(record, personal));
        if timeout(INDEX_WAIT, &mut work).await.is_err() {
            if matches!(self.0.states.borrow().get(&record), Some(ListState::Loading)) {
                self.set_state(record, ListState::Building);
            }
            work.await;
        }
        record
    }

    async fn fetch_and_index(&self, record: Digest, personal: &PersonalData) {
        let mut content = self.fetch(record, personal).await;
        let mut backoff = TOO_LARGE_BACKOFF;
        while let Some(bytes) = content {
            let Some(shortage) = self.index(record, bytes).await else {
                break;
            };
            tracing::error!(%record, %shortage, "a watch list is not indexed; remove a list, or raise the memory limit");
            self.set_state(record, ListState::TooLarge(shortage));
            // The previous version is freed during this delay, which may make enough room.
            sleep(backoff.next_delay()).await;
            content = self.fetch(record, personal).await;
        }
    }

    /// Indexes a record and updates its state. If memory is insufficient, returns the shortage instead.
    async fn index(&self, record: Digest, content: Vec<u8>) -> Option<InsufficientMemory> {
        match self.parse(move || build_index(content)).await {
            Some(Ok(Some(indexed))) => self.set_state(record, ListState::Ready(Arc::new(indexed))),
            Some(Err(shortage)) => return Some(shortage),
            Some(Ok(None)) | None => {
                tracing::error!(%record, "this release cannot parse a stored watch list; import it again");
                self.set_state(record, ListState::Unreadable);
            }
        }
        None
    }

    /// Retries until the record is read. Returns `None` if its list is replaced first.
    async fn fetch(&self, record: Digest, personal: &PersonalData) -> Option<Vec<u8>> {
        let mut failures = 0;
        while self.0.states.borrow().contains_key(&record) {
            if let Ok(Lookup::Found(content)) = personal.get(record).await {
                return Some(content);
            }
            failures += 1;
            if failures == UNREADABLE_AFTER_READS {
                tracing::warn!(%record, "a watch list is not available on any node that responds; retrying");
                self.set_state(record, ListState::Unreadable);
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    }

    fn set_state(&self, record: Digest, state: ListState) {
        self.0.states.send_modify(|states| {
            states.entry(record).and_modify(|known| *known = state);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl WatchListIndexes {
        pub(in crate::selector) fn insert_state(&self, list: &ListVersion, state: ListState) {
            self.0
                .states
                .send_modify(|states| drop(states.insert(list.record, state)));
        }
    }

    fn version(contents: &[&'static str]) -> Digest {
        let files = contents
            .iter()
            .zip(1..)
            .map(|(content, number): (_, u8)| pb::WatchlistFile {
                name: format!("{number}.csv"),
                content: content.as_bytes().into(),
            });
        WatchListFiles {
            files: files.collect(),
            threshold: 0,
        }
        .version()
    }

    fn list(content: &str) -> ListVersion {
        let digest = Digest::of(content.as_bytes());
        ListVersion {
            name: "local".parse().unwrap(),
            version: digest,
            record: digest,
            entries: 1,
            max_age_days: 30,
        }
    }

    #[test]
    fn previous_version_is_used_only_while_the_next_is_building() {
        let (lists, old, new) = (WatchListIndexes::default(), list("old"), list("new"));
        let set_state = |list: &ListVersion, state| {
            lists.0.states.send_replace([(list.record, state)].into());
            lists.update_previous(std::slice::from_ref(list));
            lists.version_in_use(list)
        };
        let ready = || ListState::Ready(Arc::new(IndexedList::new(Vec::new())));
        assert!(matches!(set_state(&old, ListState::Building), (_, ListState::Building)));
        set_state(&old, ready());
        assert!(matches!(set_state(&new, ListState::Loading), (_, ListState::Loading)));
        assert!(matches!(set_state(&new, ListState::Building), (used, ListState::Ready(_)) if used == old));
        assert!(matches!(
            set_state(&new, ListState::Unreadable),
            (_, ListState::Unreadable)
        ));
        assert!(lists.previous().is_empty());
        assert!(matches!(set_state(&new, ready()), (used, ListState::Ready(_)) if used == new));
        lists.update_previous(&[]);
        assert!(lists.previous().is_empty());
    }

    #[test]
    fn a_text_longer_than_a_query_is_screened_whole() {
        let list = IndexedList::new(vec![
            portcullis_watchlist::read_list(b"Name\nZarvenko Shipping LLC\n").unwrap(),
        ]);
        for words_before in [0, 198, 400] {
            let text = format!(
                "{}Zarvenko Shipping LLC{}",
                "pump ".repeat(words_before),
                " pump".repeat(400 - words_before)
            );
            assert!(!list.name_hits(&text, &[]).is_empty(), "{words_before}");
        }
    }

    #[test]
    fn stored_threshold_is_used_and_legacy_records_get_the_default() {
        // Protobuf omits zero values, so a record with threshold 0 is identical to a record from an earlier release.
        for (threshold, used, hits) in [(0, DEFAULT_THRESHOLD, 1), (99, 99, 0)] {
            let files = vec![pb::WatchlistFile {
                name: "local.csv".to_owned(),
                content: "Name\nZarvenko Shipping\n".into(),
            }];
            let list = build_index(WatchListFiles { files, threshold }.encode_to_vec())
                .ok()
                .flatten()
                .unwrap();
            assert_eq!(
                (list.threshold, list.name_hits("Sarwenko Shipping", &[]).len()),
                (used, hits)
            );
        }
    }

    #[test]
    fn a_version_depends_on_the_contents_and_not_on_their_names_or_order() {
        assert_eq!(version(&["a"]), Digest::of(b"a"));
        assert_eq!(version(&["a", "b"]), version(&["b", "a"]));
        assert_ne!(version(&["a", "b"]), version(&["ab"]));
    }
}
