//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use futures::future::BoxFuture;
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::replica_placement::{Layout, ReadingEvent};
use tokio::sync::watch;

use crate::simulated_storage::{DiskCall, Latency, SimulatedDisk};
use crate::{
    Blocking, ChangeError, Consensus, HistoryError, HistoryReader, HistoryWriter, LogCoverage, LogLoad, Member,
    QueuePermit, ReadError, ReadingReplicationStatus, ReferencedReadings, Settings,
};

#[doc(hidden)]
pub use crate::{
    LogCoverage as Holding, MAX_BLOB_BYTES as BLOB_BYTES, MAX_MESSAGE_BYTES as MESSAGE_BYTES,
    NotAppliedReason as Reason, QueuePermit as Room, ReadingReplicationStatus as Copies,
    ReferencedReadings as NamedReadings, RootComparison as Agreement, StoreOpener as OpenStore,
    data_folder_owner as owner_of, tuned_endpoint as tuned,
};

#[doc(hidden)]
impl Consensus {
    pub fn follow(&self, from: u64) -> impl Stream<Item = Result<(u64, Bytes), ReadError>> + Send + use<> {
        self.stream_entries(from)
    }

    pub fn holding(&self) -> LogCoverage {
        self.log_coverage()
    }
    pub async fn log_survives_with(&self, voters: &BTreeSet<u64>, max_wait: Duration) -> Result<(), String> {
        self.check_log_coverage(voters, max_wait).await
    }
    pub fn holding_of(&self, node: u64, max_wait: Duration) -> BoxFuture<'_, Result<LogCoverage, String>> {
        self.log_coverage_of(node, max_wait)
    }

    pub fn address_now(&self, node: u64, registered: String) -> String {
        self.resolve_address(node, registered)
    }
    pub fn found_at(&self, node: u64, registered: String, address: String) {
        self.override_address(node, registered, address)
    }
    pub fn found(&self) -> watch::Receiver<BTreeMap<u64, (String, String)>> {
        self.address_overrides()
    }
    pub fn introduce(&self, node: u64, member: Member, max_wait: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        self.add_learner_no_wait(node, member, max_wait)
    }
    pub fn expel(&self, node: u64, max_wait: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        self.remove_learner(node, max_wait)
    }
    pub fn readdress(&self, node: u64, member: Member, max_wait: Duration) -> BoxFuture<'_, Result<(), ChangeError>> {
        self.set_member_address(node, member, max_wait)
    }

    pub fn room(&self, commands: usize, bytes: usize) -> BoxFuture<'_, QueuePermit> {
        self.reserve_queue(commands, bytes)
    }
    pub fn room_now(&self, commands: usize, bytes: usize) -> Option<QueuePermit> {
        self.try_reserve_queue(commands, bytes)
    }
    pub fn peek<T>(&self, read: impl FnOnce(&Ledger) -> T) -> T {
        self.with_ledger(read)
    }
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.watch_log_size()
    }
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.watch_applied()
    }
    pub fn leads(&self) -> bool {
        self.is_leader()
    }
    pub fn snapshot(&self) -> BoxFuture<'_, Result<(), ChangeError>> {
        self.take_snapshot()
    }
    pub fn fatal(&self) -> impl Future<Output = String> + Send + use<> {
        self.wait_for_fatal_error()
    }
    pub fn stop_for(&self, reason: impl Into<String>) {
        self.report_fatal_error(reason)
    }

    pub fn keep_readings(
        &self,
        inspection: InspectionNo,
        readings: Vec<(Digest, Bytes)>,
    ) -> BoxFuture<'_, Result<(), ReadError>> {
        self.store_readings(inspection, readings)
    }
    pub fn reading_here(&self, digest: Digest) -> BoxFuture<'_, Result<Option<Bytes>, ReadError>> {
        self.local_reading(digest)
    }
    pub fn keepers(&self) -> Vec<NodeId> {
        self.reading_replicas()
    }
    pub fn layout(&self) -> Layout {
        self.replica_layout()
    }
    pub fn copies(&self) -> ReadingReplicationStatus {
        self.reading_replication_status()
    }
    pub fn copies_of(
        &self,
        node: NodeId,
        max_wait: Duration,
    ) -> BoxFuture<'_, Result<Option<ReadingReplicationStatus>, String>> {
        self.reading_replication_status_of(node, max_wait)
    }
    pub fn readings_moved_from(
        &self,
        leaving: NodeId,
        entries: u64,
        max_wait: Duration,
    ) -> BoxFuture<'_, Result<(), String>> {
        self.check_readings_moved_from(leaving, entries, max_wait)
    }

    pub fn damaged_readings(&self) -> usize {
        self.damaged_reading_count()
    }
}

#[doc(hidden)]
impl LogCoverage {
    pub fn is_whole(&self) -> bool {
        self.is_complete()
    }
}

#[doc(hidden)]
impl LogLoad {
    pub fn busy(&mut self, size: u64) -> bool {
        self.check_busy(size)
    }
}

#[doc(hidden)]
impl HistoryWriter {
    pub fn continuing(settings: &Settings, reader: &HistoryReader) -> Result<Self, HistoryError> {
        Self::continue_from(settings, reader)
    }
}

#[doc(hidden)]
impl HistoryReader {
    pub fn is_of_newest_snapshot(&self) -> bool {
        self.uses_newest_snapshot()
    }
    pub fn bundles(&self) -> u64 {
        self.bundle_count()
    }
    pub fn verified_bundle(&self, number: u64) -> Result<String, HistoryError> {
        self.verified_bundle_path(number)
    }
    pub fn mentions_in(&self, entries: Range<u64>) -> impl Iterator<Item = Result<ReadingEvent, HistoryError>> + '_ {
        self.reading_refs_in(entries)
    }
    pub fn readings(&self) -> Result<ReferencedReadings, HistoryError> {
        self.referenced_readings()
    }
}

#[doc(hidden)]
impl SimulatedDisk {
    pub fn process(&self) -> Self {
        self.process_handle()
    }
    pub fn slow(&self, latency: Latency, clock: fn() -> Duration, seed: u64) {
        self.enable_latency(latency, clock, seed)
    }
    pub fn kill(&self) {
        self.kill_process()
    }
    pub fn limit(&self, capacity: Option<u64>) {
        self.set_capacity(capacity)
    }
    pub fn failed(&self) -> u64 {
        self.failure_count()
    }
    pub fn calls(&self, call: DiskCall) -> u64 {
        self.call_count(call)
    }
    pub fn used(&self) -> u64 {
        self.used_bytes()
    }
}

#[doc(hidden)]
impl Blocking {
    pub fn took(time: Duration) {
        Self::add_latency(time)
    }
}
