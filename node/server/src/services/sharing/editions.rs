//! An in-memory cache of editions. An edition is a version of a watch list as partner agencies receive it: a signed set
//! of tags, one per identifier, computed with an oblivious pseudorandom function (OPRF). Every node computes identical
//! bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use portcullis_actors::block_in_place;
use portcullis_domain::id::ListName;
use portcullis_domain::targeting::ListVersion;
use portcullis_sharing::{EditionKey, Error, IDENTIFIERS_MAX};
use portcullis_watchlist::IdentifierKind;
use portcullis_wire::{InvalidField, status};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::selector::{ListState, WatchListIndexes};
use crate::services::READ_RETRY_DELAY;

/// Number of identifiers processed between cancellation points.
const CHUNK_SIZE: usize = 1024;

/// Resolves to the tags and signature, or `None` if the computation failed.
type Computation = Shared<BoxFuture<'static, Option<(Bytes, Bytes)>>>;
/// Maps each share (one partner's access to one list) to its OPRF public key and edition.
type EditionsByShare = BTreeMap<ListName, ([u8; 32], Computation)>;

/// The latest edition of each share. Clones use the same cache.
#[derive(Clone)]
pub(in crate::services) struct EditionCache {
    latest: Arc<Mutex<EditionsByShare>>,
    /// A node computes one edition at a time.
    computing: Arc<Semaphore>,
}

impl Default for EditionCache {
    fn default() -> Self {
        Self {
            latest: Arc::default(),
            computing: Arc::new(Semaphore::new(1)),
        }
    }
}

impl EditionCache {
    /// Returns the edition's tags and signature. Waits up to half of `max_wait` for the list to load, and as long again
    /// for the computation. A computation that times out continues in the background for the next call.
    pub(super) async fn get_or_compute(
        &self,
        lists: &WatchListIndexes,
        share: ListName,
        list: ListVersion,
        key: EditionKey,
        max_wait: Duration,
    ) -> Result<(Bytes, Bytes), Status> {
        let public_key = key.public_key();
        let cached = self
            .latest()
            .get(&share)
            .filter(|(cached, _)| *cached == public_key)
            .cloned();
        let computation = match cached {
            Some((_, computation)) => computation,
            None => {
                let identifiers = shareable_identifiers(lists, &list, max_wait / 2).await?;
                let task = tokio::spawn(compute(key, identifiers, Arc::clone(&self.computing)));
                let computation = AbortOnDropHandle::new(task).map(|done| done.ok().flatten());
                let computation = computation.boxed().shared();
                self.latest().insert(share, (public_key, computation.clone()));
                computation
            }
        };
        let done = timeout(max_wait / 2, computation).await.map_err(|_| not_ready())?;
        done.ok_or_else(|| status::internal("the edition could not be computed"))
    }

    pub(super) fn retain(&self, keep: impl Fn(&ListName) -> bool) {
        self.latest().retain(|share, _| keep(share));
    }

    fn latest(&self) -> MutexGuard<'_, EditionsByShare> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the list's distinct shareable identifiers, which exclude passport numbers.
pub(super) async fn shareable_identifiers(
    lists: &WatchListIndexes,
    list: &ListVersion,
    max_wait: Duration,
) -> Result<Vec<String>, Status> {
    let ListState::Ready(indexed) = lists.wait_loaded(list, max_wait).await else {
        return Err(not_ready());
    };
    let distinct: BTreeSet<&String> = block_in_place(|| {
        let entries = indexed.index.lists().iter().flat_map(|file| &file.entries);
        let all = entries.flat_map(|entry| &entry.identifiers);
        let shared = all.filter(|identifier| identifier.kind != IdentifierKind::Passport);
        shared.map(|identifier| &identifier.value).collect()
    });
    let detail = match distinct.len() {
        0 => "it has no identifiers, and names cannot be shared; add a Container or EORI column".to_owned(),
        1..=IDENTIFIERS_MAX => return Ok(distinct.into_iter().cloned().collect()),
        _ => format!("{}; split it", Error::ListSize),
    };
    Err(status::invalid(&InvalidField::new("list", detail)))
}

async fn compute(key: EditionKey, identifiers: Vec<String>, computing: Arc<Semaphore>) -> Option<(Bytes, Bytes)> {
    let _permit = computing.acquire().await.ok()?;
    let mut tags = Vec::with_capacity(identifiers.len());
    for chunk in identifiers.chunks(CHUNK_SIZE) {
        // An identifier that is too long for the OPRF cannot be queried either.
        block_in_place(|| {
            tags.extend(
                chunk
                    .iter()
                    .filter_map(|identifier| key.tag(identifier.as_bytes()).ok()),
            )
        });
        tokio::task::yield_now().await;
    }
    let edition = block_in_place(|| key.publish(tags)).ok()?;
    Some((edition.tags.into(), edition.signature.to_vec().into()))
}

fn not_ready() -> Status {
    status::unavailable("INDEX_NOT_READY", "the list is being prepared; retry", READ_RETRY_DELAY)
}
