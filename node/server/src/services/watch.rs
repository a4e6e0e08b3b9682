//! Streams the decision log as events, with resume tokens and periodic bookmarks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::ready;
use futures::stream::BoxStream;
use futures::{FutureExt as _, Stream, StreamExt, stream};
use portcullis_consensus::View;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::recovery::mask_frozen_event;
use portcullis_wire::token::{FilterHash, encode_resume_token};
use portcullis_wire::watch::{WatchFilter, WatchFrom};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_stream::wrappers::IntervalStream;
use tonic::Status;

use super::Core;
use super::backpressure::with_backpressure;
use crate::access::Caller;
use crate::custody::CustodyTracker;

/// A bookmark confirms to the client that it has missed nothing, and carries a fresh resume token.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of events buffered per watcher.
const EVENT_BUFFER_SIZE: usize = 64;
/// Number of a container's visits fetched per index query.
const INDEX_BATCH_SIZE: usize = 500;

/// The event streams that this node serves.
pub(super) struct Watchers {
    pub(super) core: Arc<Core>,
    pub(super) slots: Arc<Semaphore>,
}

impl Watchers {
    /// Reserves one of the node's `limits.watchers` streams.
    pub(super) fn take_slot(&self) -> Result<OwnedSemaphorePermit, Status> {
        self.slots.clone().try_acquire_owned().map_err(|_| {
            let detail = format!("this node serves at most {} watchers", self.core.config.limits.watchers);
            super::at_capacity("TOO_MANY_WATCHERS", &detail)
        })
    }

    /// Ends `items` with an error once the caller may no longer call `method`.
    pub(super) fn while_authorized<T: Send + 'static>(
        &self,
        items: impl Stream<Item = Result<T, Status>> + Send + 'static,
        caller: Caller,
        method: &'static str,
    ) -> BoxStream<'static, Result<T, Status>> {
        let access = self.core.access.clone();
        let unauthorized = access.until_unauthorized(caller, method).boxed().shared();
        let end_status = unauthorized.clone();
        let final_error =
            stream::once(async { end_status.now_or_never() }).filter_map(|end_status| ready(end_status.map(Err)));
        Box::pin(items.take_until(unauthorized).chain(final_error))
    }

    pub(super) async fn follow_events(
        &self,
        request: pb::WatchRequest,
        caller: Caller,
    ) -> Result<impl Stream<Item = Result<pb::WatchResponse, Status>> + Send + use<>, Status> {
        let cluster = self.core.cluster;
        let (filter, from) = portcullis_wire::watch::decode_watch(request, cluster)
            .map_err(|error| portcullis_wire::status::invalid_query("resume_token", &error))?;
        let permit = self.take_slot()?;
        let view = self.core.consensus.view();
        let size = view.log_size;
        let start = match from {
            WatchFrom::Entry(entry) if entry.0 > size => {
                return Err(portcullis_wire::status::beyond_head(entry.0, size));
            }
            // Production uses `entry.0`. Skipping an entry is a deliberate bug for mutation testing.
            WatchFrom::Entry(entry) => portcullis_domain::mutant!(WatchResumesLate, (entry.0 + 1).min(size), entry.0),
            WatchFrom::Time(at) => {
                let first = self.core.consensus.first_entry_since(at).await;
                first.map_err(|error| super::read_error_status(&error))?
            }
            WatchFrom::Now => size,
        };

        let watcher = Watcher {
            core: Arc::clone(&self.core),
            caller,
            filter_hash: filter.filter_hash(),
            visits: self.watched_visits(&view, &filter, from).await?,
            filter,
            custody: CustodyTracker::new(&self.core.consensus),
            next_entry: start,
            _permit: permit,
        };
        let leaves = self.core.consensus.stream_entries(start).map(Item::Leaf);
        let ticks = IntervalStream::new(tokio::time::interval(BOOKMARK_INTERVAL)).map(|_| Item::Tick);
        let stop = self.core.stop.clone();
        let items = stream::select(leaves, ticks).take_until(async move { stop.cancelled().await });
        let events = stream::unfold((items.boxed(), watcher), |(mut items, mut watcher)| async move {
            loop {
                let item = items.next().await?;
                if let Some(response) = watcher.respond(item).await.transpose() {
                    return Some((response, (items, watcher)));
                }
            }
        });
        Ok(with_backpressure(
            events,
            EVENT_BUFFER_SIZE,
            self.core.config.limits.stream_idle,
        ))
    }
}

impl Watchers {
    /// Maps the existing inspections of the watched containers to their container numbers, which events may omit.
    /// Future inspections are added when they are announced.
    async fn watched_visits(
        &self,
        view: &View,
        filter: &WatchFilter,
        from: WatchFrom,
    ) -> Result<BTreeMap<InspectionNo, EquipmentId>, Status> {
        let mut visits = BTreeMap::new();
        for container in filter.containers() {
            let mut after = 0;
            loop {
                // Closed inspections emit no more events, so a watch that starts now needs only the open inspection.
                let numbers = match from {
                    WatchFrom::Now => {
                        let open = view.ledger.open_inspection(container).map(|open| open.no.0);
                        open.filter(|no| *no >= after).into_iter().collect()
                    }
                    WatchFrom::Entry(_) | WatchFrom::Time(_) => {
                        let visits = self
                            .core
                            .consensus
                            .inspections_of_container(container, after, INDEX_BATCH_SIZE);
                        visits.await.map_err(|error| super::read_error_status(&error))?
                    }
                };
                let Some(last) = numbers.last() else { break };
                after = last + 1;
                visits.extend(numbers.iter().map(|no| (InspectionNo(*no), container.clone())));
            }
        }
        Ok(visits)
    }
}

/// The state of one stream.
struct Watcher {
    core: Arc<Core>,
    caller: Caller,
    filter: WatchFilter,
    filter_hash: FilterHash,
    visits: BTreeMap<InspectionNo, EquipmentId>,
    /// Tracks which terminal has each container, because that determines which events the caller may see.
    custody: CustodyTracker,
    next_entry: u64,
    _permit: OwnedSemaphorePermit,
}

impl Watcher {
    /// Builds the response for a log entry or tick. Returns `None` if the event is filtered out.
    async fn respond(&mut self, item: Item) -> Result<Option<pb::WatchResponse>, Status> {
        let item = match item {
            Item::Leaf(read) => {
                let (entry, bytes) = read.map_err(|error| super::read_error_status(&error))?;
                let leaf = self
                    .core
                    .consensus
                    .leaf_cache()
                    .decode(entry, &bytes)
                    .map_err(|error| portcullis_wire::status::internal(&format!("entry {entry}: {error}")))?;
                let event = self.encode_if_matching(EntryNo(entry), &leaf).await?;
                self.next_entry = entry + 1;
                event.map(pb::watch_response::Item::Event)
            }
            Item::Tick => Some(pb::watch_response::Item::Bookmark(pb::Bookmark {
                // Report how far this stream has read instead of the real log size. The bookmark can only vouch for
                // entries that the stream has processed.
                log_size: self.next_entry,
                port_time_ms: self.core.port_time.now().0,
            })),
        };
        Ok(item.map(|item| pb::WatchResponse {
            resume_token: encode_resume_token(self.core.cluster, EntryNo(self.next_entry), self.filter_hash),
            item: Some(item),
        }))
    }

    async fn encode_if_matching(&mut self, entry: EntryNo, leaf: &Leaf) -> Result<Option<pb::Event>, Status> {
        if let Event::Announced {
            inspection,
            announcement,
            ..
        } = &leaf.event
            && self.filter.containers().any(|wanted| *wanted == announcement.equipment)
        {
            self.visits.insert(*inspection, announcement.equipment.clone());
        }
        self.custody.advance(entry, &leaf.event);
        // Recheck permissions for every event, so that revoking a role takes effect immediately.
        let reader = self.core.reader(&self.caller);
        let visits = &self.visits;
        let container = |no: InspectionNo| visits.get(&no).cloned();
        // A cheap prefilter that avoids encoding most non-matching events.
        let may_match = self.filter.may_match_at_terminal(&leaf.event)
            || self.filter.matches(&leaf.event, reader.audience(), container);
        if !may_match {
            return Ok(None);
        }
        let event = self.custody.encode(&reader, entry, leaf).await;
        let mut event = event.map_err(|error| super::closed::history_error_status(&error))?;
        if self.core.consensus.with_ledger(Ledger::is_frozen) {
            // Releases are frozen after a restore, but the ledger may be behind this entry, and the freeze may have
            // been lifted in between. Wait for the ledger to catch up before masking the event.
            let _ = self
                .core
                .consensus
                .watch_log_size()
                .wait_for(|size| *size > entry.0)
                .await;
        }
        self.core
            .consensus
            .with_ledger(|ledger| mask_frozen_event(ledger, &leaf.event, &mut event));
        Ok(self.filter.matches_encoded(&event, container).then_some(event))
    }
}

enum Item {
    Leaf(Result<(u64, bytes::Bytes), portcullis_consensus::ReadError>),
    Tick,
}
