//! Clients that know only `WatchInstructions`, and the checks of their copies against the inspections.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_chaos::invariants::Violation;
use portcullis_consensus::Connector;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::Action;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::control::OPERATOR_HOST;
use crate::machine::elapsed;
use crate::network;
use crate::world::World;

/// The port's terminal, and the scanner site that some containers visit.
const TERMINALS: [&str; 2] = ["T1", "SITE"];
const IDLE_TIMEOUT: Duration = Duration::from_millis(2500);

/// A handle to the watchers.
#[derive(Clone, Default)]
pub(crate) struct InstructionWatchers(Arc<Mutex<Shared>>);

#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) addresses: Vec<String>,
    /// The largest log size on any node, by time.
    pub(crate) committed: BTreeMap<Duration, u64>,
    /// For each terminal: the log size and the number of releases of the last copy that matched the inspections.
    pub(crate) matched: BTreeMap<&'static str, (u64, usize)>,
    pub(crate) counts: BTreeMap<String, u64>,
    pub(crate) violations: Vec<Violation>,
}

struct Watcher {
    shared: InstructionWatchers,
    terminal: &'static str,
    copy: BTreeMap<String, pb::ContainerInstruction>,
    resume_token: String,
}

/// The open inspections of the whole port.
struct Listing {
    /// Taken from the first page and the last.
    first_read: pb::ReadPoint,
    last_read: pb::ReadPoint,
    cases: BTreeMap<u64, pb::Inspection>,
}

impl InstructionWatchers {
    pub(crate) fn start(world: &World, seed: u64) -> Self {
        let shared = Self::default();
        for (terminal, offset) in TERMINALS.into_iter().zip(1..) {
            let watcher = Watcher {
                shared: shared.clone(),
                terminal,
                copy: BTreeMap::new(),
                resume_token: String::new(),
            };
            let rng = ChaCha8Rng::seed_from_u64(seed.wrapping_add(offset));
            world
                .operator
                .spawn(watcher.run(network::connector(OPERATOR_HOST, &world.meters), rng));
        }
        shared
    }

    /// Records the cluster's members and log size.
    pub(crate) fn sample(&self, world: &World) {
        let mut shared = self.lock();
        shared.addresses = Vec::from_iter(world.members().into_iter().map(|id| world.address(id).to_string()));
        shared.committed.insert(world.now(), world.log_size());
    }

    /// Returns the number of released containers, once every copy has matched the inspections at `log_size` or later.
    pub(crate) fn caught_up(&self, log_size: u64) -> Result<usize, String> {
        let shared = self.lock();
        let releases = TERMINALS.iter().map(|terminal| match shared.matched.get(terminal) {
            Some((size, releases)) if *size >= log_size => Ok(*releases),
            last => Err(format!(
                "the copy of {terminal} last matched at {last:?}, before log size {log_size}"
            )),
        });
        releases.sum()
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Shared> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Watcher {
    async fn run(mut self, connect: Connector, mut rng: ChaCha8Rng) {
        loop {
            sleep(Duration::from_millis(rng.random_range(20..1_500))).await;
            let address = self.shared.lock().addresses.choose(&mut rng).cloned();
            if let Some(address) = address {
                let lifetime = Duration::from_millis(rng.random_range(500..8_000));
                let _ = timeout(lifetime, self.watch(connect(&address, None))).await;
            }
        }
    }

    /// Follows one stream until it fails.
    async fn watch(&mut self, channel: Channel) -> Option<()> {
        let request = pb::WatchInstructionsRequest {
            terminal: self.terminal.to_owned(),
            resume_token: self.resume_token.clone(),
        };
        let (mut client, requested_at) = (TerminalServiceClient::new(channel.clone()), elapsed());
        let mut stream = timeout(IDLE_TIMEOUT, client.watch_instructions(request))
            .await
            .ok()?
            .ok()?
            .into_inner();
        self.count("instruction watch");
        let (mut heartbeats, mut earlier, mut suspected) = (0_u64, None::<Listing>, Vec::new());
        loop {
            let message = timeout(IDLE_TIMEOUT, stream.message()).await.ok()?.ok()??;
            self.apply(&message);
            if message.heartbeat_at_ms.is_none() {
                continue;
            }
            // After the second heartbeat, each is confirmed at least a second after the one before.
            heartbeats += 1;
            self.check_freshness(
                message.log_size,
                requested_at + Duration::from_secs(heartbeats.saturating_sub(2)),
            );
            let later = timeout(IDLE_TIMEOUT, list_open(channel.clone())).await.ok()??;
            if let Some(earlier) = earlier.filter(|earlier| earlier.last_read.log_size <= message.log_size) {
                let differences = self.differences(&earlier, &later);
                // A lane can change and change back between two listings, so only a lasting difference counts.
                if let Some(lasting) = differences.iter().find(|difference| suspected.contains(*difference)) {
                    self.report(lasting);
                } else if differences.is_empty() {
                    let releases = self
                        .copy
                        .values()
                        .filter(|entry| entry.action() == Action::Leave)
                        .count();
                    self.shared
                        .lock()
                        .matched
                        .insert(self.terminal, (earlier.first_read.log_size, releases));
                    self.count("instruction copy matched");
                }
                suspected = differences;
            }
            earlier = Some(later);
        }
    }

    fn apply(&mut self, message: &pb::WatchInstructionsResponse) {
        if message.reset {
            self.copy.clear();
            self.count("instruction snapshot");
        }
        for entry in &message.instructions {
            self.count(&format!("instruction {:?}", entry.action()));
            if matches!(entry.action(), Action::UnknownContainer | Action::VisitEnded) {
                self.copy.remove(&entry.equipment_id);
            } else if entry.terminal == self.terminal {
                self.copy.insert(entry.equipment_id.clone(), entry.clone());
            } else {
                self.report(&format!("received another terminal's {entry:?}"));
            }
        }
        self.resume_token.clone_from(&message.resume_token);
    }

    fn check_freshness(&self, log_size: u64, confirmed_after: Duration) {
        let committed = self
            .shared
            .lock()
            .committed
            .range(..confirmed_after)
            .next_back()
            .map_or(0, |(_, size)| *size);
        if log_size < committed {
            self.report(&format!(
                "received a heartbeat at log size {log_size}, after {committed} entries were committed"
            ));
        }
    }

    /// Compares the copy with the inspections that are the same in a listing before it and one after it.
    fn differences(&self, earlier: &Listing, later: &Listing) -> Vec<String> {
        let mut differences = Vec::new();
        for (no, case) in &earlier.cases {
            let is_unchanged =
                |next: &pb::Inspection| (next.version, next.instruction) == (case.version, case.instruction);
            let copied = self
                .copy
                .get(&case.equipment_id)
                .map(|entry| (entry.inspection, entry.action, entry.lane));
            let expected = match case.instruction {
                _ if case.terminal != self.terminal || case.equipment_id.starts_with("NOID") => None,
                Some(instruction) => Some((*no, instruction.action, instruction.lane)),
                None => (case.stage() == pb::Stage::Observed).then_some((*no, Action::OwnProcedure as i32, None)),
            };
            if later.cases.get(no).is_some_and(is_unchanged) && copied != expected {
                differences.push(format!(
                    "has {copied:?} for {}, instead of {expected:?}",
                    case.equipment_id
                ));
            }
        }
        for entry in self.copy.values() {
            if entry.inspection <= earlier.first_read.command_number && !earlier.cases.contains_key(&entry.inspection) {
                differences.push(format!("still has the ended visit {entry:?}"));
            }
        }
        differences
    }

    fn count(&self, event: &str) {
        *self.shared.lock().counts.entry(event.to_owned()).or_default() += 1;
    }

    fn report(&self, problem: &str) {
        let what = format!("the instruction watcher of {} {problem}", self.terminal);
        self.shared.lock().violations.push(Violation { promise: "P6", what });
    }
}

/// Lists the inspections as `GetInspection` encodes them.
async fn list_open(channel: Channel) -> Option<Listing> {
    let mut client = InspectionServiceClient::new(channel);
    let (mut cases, mut first_read, mut page_token) = (BTreeMap::new(), None, String::new());
    loop {
        let request = pb::ListInspectionsRequest {
            page_size: 500,
            page_token,
            view: pb::InspectionView::Basic.into(),
            ..Default::default()
        };
        let page = client.list_inspections(request).await.ok()?.into_inner();
        cases.extend(page.inspections.into_iter().map(|case| (case.number, case)));
        (first_read, page_token) = (first_read.or(page.read_point), page.next_page_token);
        if page_token.is_empty() {
            return Some(Listing {
                first_read: first_read?,
                last_read: page.read_point?,
                cases,
            });
        }
    }
}
