//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use portcullis_config::PortClock;
use portcullis_consensus::{Consensus, Disk, HistoryReader};
use portcullis_domain::access::Name;
use portcullis_domain::command::ExternalCommand;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{ClusterId, DeviceId, Digest, EntryNo, InspectionNo, LaneId, NodeId, Timestamp};
use portcullis_domain::message::DeviceReason;
use portcullis_domain::retention::Retention;
use portcullis_wire::heartbeat::Heartbeat;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::access::{Access, CallRateLimiter, Caller, ConnectionLimiter, Guard, Monitor, TooManyConnections};
use crate::backup::store::{BackupRecord, Store, UploadReport};
use crate::backup::{Backup, Promotion, RunningNodes};
use crate::clock::{PortTime, WallClock};
use crate::clock_guard::ClockSample;
use crate::heartbeat::{Heartbeats, ReceivedHeartbeat};
use crate::inference::Inference;
use crate::last_hour::LastHourStats;
use crate::link::RemoteAttachment;
use crate::log_throttle::LogThrottle;
use crate::login::{LoginError, LoginSettings, PendingLogin, Provider};
use crate::neighbours::{Neighbours, PerNeighbour};
use crate::peer::Peer;
use crate::platform::faults::{FaultEffect, Faults};
use crate::platform::{Connection, DiskSpaceFn};
use crate::retention::Sweep;
use crate::services::GrpcServices;
use crate::telemetry::LogFilterHandle;
use crate::telemetry::calls::RpcDurations;
use crate::telemetry::collector::Collector;
use crate::telemetry::line::LogLine;
use crate::telemetry::metric::{HistogramData, MetricFamily};
use crate::telemetry::port::PortMetrics;
use crate::telemetry::trace::{InspectionTracer, NodesByEpoch, Span, SpanId};

#[doc(hidden)]
impl Guard {
    pub fn behind(self, proxies: &[IpAddr]) -> Self {
        self.with_trusted_proxies(proxies)
    }
}

#[doc(hidden)]
impl Caller {
    pub fn of<T>(request: &tonic::Request<T>) -> Self {
        Self::from_request(request)
    }
    pub fn speaks_for(&self, node: NodeId) -> Result<(), Status> {
        self.require_node(node)
    }
    pub fn attaches_as(&self, device: &DeviceId) -> Result<(), Status> {
        self.authorize_device(device)
    }
    pub fn proved(&self) -> Option<&Name> {
        self.authenticated_name()
    }
}

#[doc(hidden)]
impl Access {
    pub fn methods_of(&self, caller: &Caller) -> Vec<String> {
        self.allowed_methods(caller)
    }
    pub async fn ended(self, caller: Caller, path: &'static str) -> Status {
        self.until_unauthorized(caller, path).await
    }
    pub fn attaches_to(&self, caller: &Caller, lane: LaneId) -> Result<(), Status> {
        self.authorize_lane(caller, lane)
    }
    pub fn sign(&self, caller: &Caller, command: &mut ExternalCommand) -> Result<(), Status> {
        self.authorize_command(caller, command)
    }
}

#[doc(hidden)]
impl Monitor {
    pub fn denied(&self, peer: &Peer, detail: &str) {
        self.record_denial(peer, detail)
    }
    pub fn forged(&self, device: &str, reason: &str) {
        self.record_forgery(device, reason)
    }
    pub fn read(&self, name: &str, limit: u32) {
        self.record_read(name, limit)
    }
    pub fn figure(&self) -> MetricFamily {
        self.metric()
    }
}

#[doc(hidden)]
impl CallRateLimiter {
    pub fn take(&self, peer: &Peer) -> Result<(), Duration> {
        self.try_acquire(peer)
    }
    pub fn refused(&self, peer: &Peer) {
        self.penalize(peer)
    }
}

#[doc(hidden)]
impl ConnectionLimiter {
    pub fn behind(self, proxies: &[IpAddr]) -> Self {
        self.with_trusted_proxies(proxies)
    }
    pub fn take(&self, peer: &Peer) -> Result<Option<OwnedSemaphorePermit>, TooManyConnections> {
        self.try_acquire(peer)
    }
}

#[doc(hidden)]
impl Promotion {
    pub fn staged(&self) -> PathBuf {
        self.staging_dir()
    }
}

#[doc(hidden)]
impl Store {
    pub async fn reading(
        &self,
        backup: &BackupRecord,
        inspection: InspectionNo,
        digest: Digest,
    ) -> anyhow::Result<Option<Bytes>> {
        self.download_reading(backup, inspection, digest).await
    }
    pub async fn fetch(&self, backup: &BackupRecord, to: &Path) -> anyhow::Result<()> {
        self.download_strict(backup, to).await
    }
    pub async fn log_after(
        &self,
        cluster: ClusterId,
        restored: &HistoryReader,
        work: &Path,
    ) -> anyhow::Result<Option<(String, HistoryReader)>> {
        self.download_log_after(cluster, restored, work).await
    }

    pub async fn personal_sources(&self) -> anyhow::Result<Vec<BackupRecord>> {
        self.personal_record_sources().await
    }
    pub async fn complete(
        &self,
        restored: &mut Backup,
        data_dir: &Path,
        scratch: &Path,
    ) -> anyhow::Result<Vec<String>> {
        self.fill_missing_records(restored, data_dir, scratch).await
    }

    pub async fn newest_of(&self, data_dir: &Path) -> anyhow::Result<BackupRecord> {
        self.newest_backup_of(data_dir).await
    }
    pub fn suspect(&self, data_dir: &Path, readings: &[Digest]) -> anyhow::Result<()> {
        self.mark_for_reverification(data_dir, readings)
    }

    pub async fn make(
        &self,
        data_dir: &Path,
        with_readings: bool,
        keep_days: u32,
        now_ms: u64,
        nodes: &dyn RunningNodes,
    ) -> anyhow::Result<UploadReport> {
        self.create_backup(data_dir, with_readings, keep_days, now_ms, nodes)
            .await
    }
}

#[doc(hidden)]
impl PortTime {
    pub fn by(rate: PortClock, wall: WallClock) -> Self {
        Self::with_wall_clock(rate, wall)
    }
}

#[doc(hidden)]
impl ClockSample {
    pub fn ahead_of(&self, unix_ms: u64) -> i64 {
        self.millis_ahead_of(unix_ms)
    }
}

#[doc(hidden)]
impl Heartbeats {
    pub fn in_touch(&self) -> watch::Receiver<bool> {
        self.watch_connected()
    }
    pub fn heard(&self, node: NodeId) -> Option<ReceivedHeartbeat> {
        self.last_received(node)
    }
    pub fn freshest(&self) -> Option<NodeId> {
        self.best_successor()
    }
    pub fn is_deaf(&self, node: NodeId) -> bool {
        self.is_send_only(node)
    }
    pub fn answers(&self, node: NodeId) -> bool {
        self.is_responding(node)
    }
    pub fn own(&self) -> Heartbeat {
        self.local_heartbeat()
    }
    pub fn voters_that_answer(&self) -> (usize, usize) {
        self.responding_voters()
    }
}

#[doc(hidden)]
impl Inference {
    pub fn figures(&self) -> [MetricFamily; 3] {
        self.metrics()
    }
}

#[doc(hidden)]
impl LastHourStats {
    pub async fn follow(self, consensus: Consensus, now: Timestamp, stop: CancellationToken) {
        self.follow_log(consensus, now, stop).await
    }
    pub fn scanned(&self, lane: LaneId, now: Timestamp) -> u32 {
        self.scanned_count(lane, now)
    }
    pub fn usual_wait(&self, lanes: &[LaneId], now: Timestamp) -> Option<u64> {
        self.median_wait_ms(lanes, now)
    }
}

#[doc(hidden)]
impl RemoteAttachment {
    pub async fn gone(&self) -> DeviceReason {
        self.wait_detached().await
    }
}

#[doc(hidden)]
impl LogThrottle {
    pub fn now(&self) -> Option<u64> {
        self.try_acquire()
    }
}

#[doc(hidden)]
impl LoginSettings {
    pub fn lasts(&self) -> (u64, u64) {
        self.session_limits_ms()
    }
    pub fn port_ms(&self, real: Duration) -> u64 {
        self.to_port_time_ms(real)
    }
}

#[doc(hidden)]
impl Provider {
    pub async fn begin_elsewhere(&self) -> Result<PendingLogin, LoginError> {
        self.begin_device_flow().await
    }
}

#[doc(hidden)]
impl Neighbours {
    pub fn told(me: NodeId, members: impl IntoIterator<Item = (NodeId, String)>, voters: Vec<NodeId>) -> Self {
        Self::from_members(me, members, voters)
    }
}

#[doc(hidden)]
impl<T> PerNeighbour<T> {
    pub fn follow(
        &mut self,
        others: &BTreeMap<NodeId, String>,
        start: impl FnMut(NodeId, &str, CancellationToken) -> T,
    ) {
        self.reconcile(others, start)
    }
}

#[doc(hidden)]
impl Peer {
    pub fn is_private(&self) -> bool {
        self.is_secure()
    }
}

#[doc(hidden)]
impl Connection {
    pub fn until(self, abort: BoxFuture<'static, ()>) -> Self {
        self.abort_on(abort)
    }
    pub fn in_place(self, permit: Option<OwnedSemaphorePermit>) -> Self {
        self.with_permit(permit)
    }
}

#[doc(hidden)]
impl Faults {
    pub fn disk(&self, disk: Arc<dyn Disk>) -> Arc<dyn Disk> {
        self.wrap_disk(disk)
    }

    pub fn set(&self, number: u64, drill: EntryNo, effect: FaultEffect, duration: Duration) -> Option<u64> {
        self.inject_or_renew(number, drill, effect, duration)
    }
    pub fn stop(&self, drill: Option<EntryNo>) -> u32 {
        self.stop_drill(drill)
    }
    pub fn end(&self, except: Option<EntryNo>) -> u32 {
        self.end_all_except(except)
    }
    pub fn any(&self) -> bool {
        self.any_active()
    }
    pub fn wall(&self, clock: WallClock) -> WallClock {
        self.wrap_clock(clock)
    }
    pub fn space(&self, real_space: DiskSpaceFn) -> DiskSpaceFn {
        self.wrap_disk_space(real_space)
    }
}

#[doc(hidden)]
impl Sweep {
    pub async fn by_age(&mut self) -> Option<Retention> {
        self.expire_by_age().await
    }
}

#[doc(hidden)]
impl GrpcServices {
    pub fn send_traces(&self, traces: InspectionTracer, collector: Collector) {
        self.export_traces_to(traces, collector)
    }
    pub fn figures(&self) -> Vec<MetricFamily> {
        self.collect_metrics()
    }
}

#[doc(hidden)]
impl RpcDurations {
    pub fn figure(&self) -> MetricFamily {
        self.metric()
    }
}

#[doc(hidden)]
impl Collector {
    pub fn now(&self) -> u64 {
        self.now_ns()
    }
    pub fn send(&self, span: Span) {
        self.send_span(span)
    }
    pub fn tell(&self, line: LogLine, trace: Option<[u8; 16]>) {
        self.send_log(line, trace)
    }
}

#[doc(hidden)]
impl LogFilterHandle {
    pub fn choose(&self, filter: &str) -> anyhow::Result<()> {
        self.set_filter(filter)
    }
}

#[doc(hidden)]
impl HistogramData {
    pub fn over(bounds: &'static [f64]) -> Self {
        Self::with_bounds(bounds)
    }
}

#[doc(hidden)]
impl MetricFamily {
    pub fn in_unit(self, unit: &'static str) -> Self {
        self.with_unit(unit)
    }
    pub fn is(self, value: u64) -> Self {
        self.with_value(value)
    }
    pub fn at(self, labels: Vec<(&'static str, String)>, value: f64) -> Self {
        self.with_point(labels, value)
    }
    pub fn with(self, points: impl IntoIterator<Item = (Vec<(&'static str, String)>, f64)>) -> Self {
        self.with_points(points)
    }
    pub fn spread(self, labels: Vec<(&'static str, String)>, spread: HistogramData) -> Self {
        self.with_histogram(labels, spread)
    }
}

#[doc(hidden)]
impl PortMetrics {
    pub fn figures(&self) -> Vec<MetricFamily> {
        self.metrics()
    }
}

#[doc(hidden)]
impl InspectionTracer {
    pub fn root(&self, no: InspectionNo) -> SpanId {
        self.root_span_id(no)
    }
    pub fn id(&self, no: InspectionNo) -> String {
        self.trace_id_hex(no)
    }
    pub fn keeps(&self, no: InspectionNo, released: bool) -> bool {
        self.is_sampled(no, released)
    }
    pub fn nanos(&self, at: Timestamp) -> u64 {
        self.to_unix_nanos(at)
    }
    pub fn step(&self, no: InspectionNo, name: &'static str, entry: EntryNo) -> Span {
        self.child_span(no, name, entry)
    }
    pub fn screening(&self, no: InspectionNo, entries: &[(EntryNo, Leaf)], nodes: &NodesByEpoch) -> Vec<Span> {
        self.screening_spans(no, entries, nodes)
    }
    pub fn commit(&self, no: InspectionNo, entry: EntryNo, at: Timestamp, node: NodeId, received_ns: u64) -> Span {
        self.commit_span(no, entry, at, node, received_ns)
    }
    pub fn later(&self, no: InspectionNo, entry: EntryNo, leaf: &Leaf) -> Option<Span> {
        self.follow_up_span(no, entry, leaf)
    }
}
