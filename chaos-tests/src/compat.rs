//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::Range;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::MutexGuard;
use std::time::{Duration, Instant};

use portcullis_proto::v1 as pb;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tonic::transport::Channel;

use crate::checker::Checker;
use crate::cluster::{Cluster, NetworkLocation, Node};
use crate::disk::{DiskFault, FaultCounts, FaultyDisk, Image, Ino, Stat};
use crate::evidence::{DecodedLog, Evidence, LogReplay};
use crate::history::{BarrierOrder, EventGap, History, Recorder, Request, SensorFault, SensorFaultEvent};
use crate::load::LoadGenerator;
use crate::nemesis::arena::{FaultInjector, NodeRoles, RevertedFault};
use crate::nemesis::fault::{Fault, FaultTarget};
use crate::nemesis::namespace::Network;
use crate::nemesis::report::{Proof, WriteCounts};
use crate::nemesis::traffic::Traffic;
use crate::oracle::{Oracle, Violation};
use crate::passes::ScanWorkload;
use crate::port::{Counts, Nodes, Port, PortOptions};
use crate::simulation::{FaultKind, Outcome, Simulator, Summary};
use crate::write::CallOutcome;
use crate::write_journal::WriteJournal;

#[doc(hidden)]
impl Checker {
    pub fn size(&self) -> u64 {
        self.log_size()
    }
    pub async fn judge(
        &mut self,
        cluster: &Cluster,
        head: &pb::GetHeadResponse,
        reread: bool,
        rng: &mut ChaCha8Rng,
    ) -> anyhow::Result<Vec<Violation>> {
        self.check_log(cluster, head, reread, rng).await
    }
    pub async fn repeat(&mut self, first_serial: u64, rng: &mut ChaCha8Rng) -> anyhow::Result<Vec<Violation>> {
        self.check_retries(first_serial, rng).await
    }
    pub async fn whole(&mut self, cluster: &mut Cluster) -> anyhow::Result<Vec<Violation>> {
        self.final_check(cluster).await
    }
}

#[doc(hidden)]
impl Cluster {
    pub fn any(&self, rng: &mut impl Rng) -> &Node {
        self.random_node(rng)
    }
    pub async fn agree(&mut self, timeout: Duration) -> anyhow::Result<pb::GetHeadResponse> {
        self.wait_for_convergence(timeout).await
    }
    pub async fn caught_up(&mut self, timeout: Duration) -> anyhow::Result<pb::GetHeadResponse> {
        self.wait_until_caught_up(timeout).await
    }
}

#[doc(hidden)]
impl Node {
    pub fn set_data(&mut self, data: &Path) {
        self.set_data_dir(data)
    }
    pub async fn stop_in_order(&mut self, timeout: Duration) -> anyhow::Result<()> {
        self.stop_gracefully(timeout).await
    }
    pub async fn ends(&mut self, timeout: Duration) -> anyhow::Result<ExitStatus> {
        self.wait_for_exit(timeout).await
    }
    pub fn said(&self) -> String {
        self.stderr()
    }
    pub fn last_words(&self) -> String {
        self.stderr_tail()
    }
}

#[doc(hidden)]
impl Image {
    pub fn lie(&mut self, ignore: bool) {
        self.set_ignore_syncs(ignore)
    }
    pub fn names(&self, dir: Ino) -> rustix::io::Result<Vec<(OsString, Stat)>> {
        self.read_dir(dir)
    }
    pub fn takes_pages(&self, ino: Ino, offset: u64, length: usize) -> rustix::io::Result<bool> {
        self.needs_new_pages(ino, offset, length)
    }
    pub fn sync_folder(&mut self, ino: Ino) -> rustix::io::Result<()> {
        self.sync_dir(ino)
    }
}

#[doc(hidden)]
impl FaultyDisk {
    pub fn lie(&self, ignore: bool) {
        self.set_ignore_syncs(ignore)
    }
    pub fn trouble(&self, trouble: DiskFault) {
        self.set_fault(trouble)
    }
    pub fn met(&self) -> FaultCounts {
        self.fault_counts()
    }
}

#[doc(hidden)]
impl DecodedLog {
    pub fn of(evidence: &Evidence) -> Self {
        Self::from_evidence(evidence)
    }
}

#[doc(hidden)]
impl LogReplay {
    pub fn of(log: &DecodedLog) -> Self {
        Self::from_log(log)
    }
}

#[doc(hidden)]
impl Evidence {
    pub fn count_loads(&mut self, max_devices: u64, max_actors: u64) {
        self.record_load_metrics(max_devices, max_actors)
    }
}

#[doc(hidden)]
impl SensorFault {
    pub fn can_spoil_all(self) -> bool {
        self.can_invalidate_pass()
    }
}

#[doc(hidden)]
impl History {
    pub fn applied_after(&self, moment: Duration) -> Option<Duration> {
        self.first_write_applied_after(moment)
    }
}

#[doc(hidden)]
impl Recorder {
    pub fn answer(&self, index: usize, outcome: CallOutcome) {
        self.complete(index, outcome)
    }
    pub fn order(&self, order: BarrierOrder) {
        self.record_barrier_order(order)
    }
    pub fn wrong(&self, wrong: SensorFaultEvent) {
        self.record_sensor_fault(wrong)
    }
    pub fn hole(&self, hole: EventGap) {
        self.record_gap(hole)
    }
    pub fn look<T>(&self, look: impl FnOnce(&History) -> T) -> T {
        self.with_history(look)
    }
}

#[doc(hidden)]
impl Request {
    pub fn writes(&self) -> bool {
        self.is_write()
    }
    pub fn applied(&self, response: &[u8]) -> Option<pb::Applied> {
        self.decode_applied(response)
    }
}

#[doc(hidden)]
impl LoadGenerator {
    pub fn of(clients: usize, nodes: Vec<Channel>, journal: WriteJournal) -> Self {
        Self::with_clients(clients, nodes, journal)
    }
    pub fn account(&self) -> MutexGuard<'_, WriteJournal> {
        self.journal()
    }
    pub fn go(&self) {
        self.resume()
    }
    pub async fn next_send(&self) {
        self.wait_for_next_send().await
    }
    pub async fn applied_after(&self, moment: Instant, timeout: Duration) -> anyhow::Result<()> {
        self.wait_for_write_after(moment, timeout).await
    }
    pub async fn again(&self, serial: u64, timeout: Duration) -> CallOutcome {
        self.retry(serial, timeout).await
    }
}

#[doc(hidden)]
impl FaultInjector {
    pub async fn scene(&self) -> anyhow::Result<NodeRoles> {
        self.roles().await
    }
    pub async fn reverted(&self, ended: &RevertedFault) -> anyhow::Result<String> {
        self.verify_reverted(ended).await
    }
}

#[doc(hidden)]
impl Fault {
    pub fn about(self) -> &'static str {
        self.description()
    }
    pub fn of_name(name: &str) -> Result<Self, String> {
        Self::from_name(name)
    }
    pub fn part(self) -> FaultTarget {
        self.target()
    }
    pub fn no_quorum(self) -> bool {
        self.breaks_quorum()
    }
    pub fn silences(self) -> bool {
        self.blocks_acknowledgements()
    }
    pub fn comes_first(self) -> bool {
        self.must_be_injected_first()
    }
    pub fn goes_with(self, other: Self) -> bool {
        self.is_compatible_with(other)
    }
    pub fn unusable(self) -> Option<String> {
        self.missing_prerequisite()
    }
    pub fn lasts_ms(self) -> Range<u64> {
        self.duration_range_ms()
    }
}

#[doc(hidden)]
impl Network {
    pub async fn make(dir: &Path, nodes: u64) -> anyhow::Result<Self> {
        Self::create(dir, nodes).await
    }
    pub fn seats(&self) -> &BTreeMap<u64, NetworkLocation> {
        self.locations()
    }
}

#[doc(hidden)]
impl WriteCounts {
    pub fn of(journal: &WriteJournal, from: u64) -> Self {
        Self::from_journal(journal, from)
    }
}

#[doc(hidden)]
impl Proof {
    pub fn holds(&self) -> bool {
        self.is_proven()
    }
}

#[doc(hidden)]
impl Traffic {
    pub fn had_no_quorum(&mut self, since: Duration) {
        self.record_quorum_outage(since)
    }
    pub fn healed(&mut self) {
        self.record_healed()
    }
    pub async fn judge(&mut self, cluster: &mut Cluster, timeout: Duration) -> anyhow::Result<Vec<String>> {
        self.finish_and_check(cluster, timeout).await
    }
}

#[doc(hidden)]
impl Oracle {
    pub async fn follow(&mut self, node: &Channel, head: &pb::GetHeadResponse) -> anyhow::Result<()> {
        self.read_up_to(node, head).await
    }
    pub fn repeated(&mut self, serial: u64, original: &CallOutcome, retried: &CallOutcome) {
        self.check_retry(serial, original, retried)
    }
    pub fn met(&self) -> &[Violation] {
        self.violations()
    }
    pub fn judge(&self, journal: &WriteJournal) -> Vec<Violation> {
        self.check(journal)
    }
}

#[doc(hidden)]
impl ScanWorkload {
    pub async fn judge(
        self,
        timeout: Duration,
        dir: &Path,
    ) -> anyhow::Result<(usize, Vec<crate::invariants::Violation>)> {
        self.finish_and_check(timeout, dir).await
    }
}

#[doc(hidden)]
impl Counts {
    pub fn of(&self, kind: &str) -> u64 {
        self.calls_of_kind(kind)
    }
    pub fn answers(&self, kind: &str, outcome: &str) -> u64 {
        self.calls_with_outcome(kind, outcome)
    }
}

#[doc(hidden)]
impl Port {
    pub fn calm(&self) {
        self.wind_down()
    }
    pub fn operators(&self, enabled: bool) {
        self.set_operators_enabled(enabled)
    }
    pub fn open(&self) -> Vec<u64> {
        self.open_inspections()
    }
    pub async fn open_cases(&self) -> Vec<String> {
        self.describe_open_inspections().await
    }
}

#[doc(hidden)]
impl Nodes {
    pub fn any(&self, rng: &mut impl Rng) -> Option<(u64, Channel)> {
        self.choose_random(rng)
    }
}

#[doc(hidden)]
impl PortOptions {
    pub fn drawn(seed: u64) -> Self {
        Self::from_seed(seed)
    }
}

#[doc(hidden)]
impl Outcome {
    pub fn broken(&self) -> Vec<&str> {
        self.violated_invariants()
    }
}

#[doc(hidden)]
impl Simulator {
    pub fn at(program: &Path, timeout: Duration) -> Self {
        Self::from_path(program, timeout)
    }
    pub async fn kinds(&self) -> anyhow::Result<Vec<FaultKind>> {
        self.fault_kinds().await
    }
    pub async fn places(&self) -> anyhow::Result<Vec<String>> {
        self.coverage_points().await
    }
}

#[doc(hidden)]
impl Summary {
    pub fn unproven(&self) -> Vec<&str> {
        self.untested_faults()
    }
    pub fn unreached(&self) -> Vec<&str> {
        self.unreached_points()
    }
}

#[doc(hidden)]
impl WriteJournal {
    pub fn told(&self) -> &BTreeMap<u64, CallOutcome> {
        self.outcomes()
    }
    pub fn end(&self) -> u64 {
        self.next_serial()
    }
}
