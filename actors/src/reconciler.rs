//! Starts, stops and supervises the local actors so that they match the ledger's placements.
//!
//! Reconciliation is level-triggered: on every placement change, and once a second, the placements for this process are
//! compared with the running actors. A crashed actor restarts only under a new epoch, so that the ledger refuses
//! (*fences*) any commands that it still had in flight under the old epoch.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use portcullis_domain::backoff::Backoff;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::{CommandNo, Epoch};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::Ledger;
use ractor::{Actor, ActorCell, ActorProcessingErr, ActorRef, SpawnErr, SupervisionEvent};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{debug, error, info, warn};

use crate::config::HostConfig;
use crate::directory::{ActorAddress, ActorDirectory, ActorHandle};
use crate::fusion::{FusionActor, FusionArgs};
use crate::lane::{LaneActor, LaneArgs};
use crate::liveness::Liveness;
use crate::mailbox::{BoundedRef, MailboxPermits};
use crate::models::ModelCache;
use crate::placement::PlacementActor;
use crate::router::Router;
use crate::runner::{ActorBehaviour, ActorRunner, MessageRouter, RunnerArgs, Signal};
use crate::scheduler::SchedulerActor;
use crate::services::{HostServices, LedgerView};
use crate::wake_flag::WakeFlag;

const RESTART_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(10));
/// A crash this long after the previous restart resets the backoff.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(60);
/// Delay before retrying a cluster command that was refused or returned no outcome.
const PROPOSAL_RETRY_DELAY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) enum ReconcilerMessage {
    Reconcile,
    /// The Raft term in which this node leads, or `None` if it is not the leader.
    LeadershipChanged(Option<u64>),
    /// The proposal of a new epoch for this crashed actor has finished, successfully or not.
    NewEpochRequestDone(ActorKey),
    /// The `NodeUp` proposal for this process has finished, successfully or not.
    RegistrationDone,
    /// Stops all actors, then signals completion.
    Stop(oneshot::Sender<()>),
}

/// A cloneable handle to the reconciler.
#[derive(Clone)]
pub(crate) struct ReconcilerHandle {
    wake_queued: Arc<AtomicBool>,
    actor: ActorRef<ReconcilerMessage>,
}

impl ReconcilerHandle {
    /// Requests a reconciliation, unless one is already queued.
    pub(crate) fn wake(&self) {
        if !self.wake_queued.swap(true, Ordering::AcqRel) {
            let _ = self.actor.send_message(ReconcilerMessage::Reconcile);
        }
    }

    pub(crate) fn send(&self, message: ReconcilerMessage) {
        // Sending fails only if the reconciler has terminated, which `Host::restart_required` reports.
        let _ = self.actor.send_message(message);
    }

    pub(crate) fn cell(&self) -> ActorCell {
        self.actor.get_cell()
    }
}

pub(crate) struct ReconcilerArgs {
    pub(crate) config: Arc<HostConfig>,
    pub(crate) services: HostServices,
    pub(crate) directory: ActorDirectory,
    pub(crate) liveness: Arc<Mutex<Liveness>>,
    /// Set to `true` once the ledger has declared this process down.
    pub(crate) restart_required: watch::Sender<bool>,
}

/// The restart state of a crashed actor.
struct CrashRecord {
    /// The epoch under which it crashed.
    epoch: Epoch,
    /// The number of consecutive crashes before this one.
    attempts: u32,
    /// The earliest time to request a new epoch.
    retry_at: Instant,
    request_in_flight: bool,
}

pub(crate) struct ReconcilerState {
    args: ReconcilerArgs,
    router: Arc<dyn MessageRouter>,
    handle: ReconcilerHandle,
    /// Shared by all actors on this node.
    models: Arc<ModelCache>,
    /// The Raft term in which this node leads, if it does.
    leader_term: Option<u64>,
    /// The term for which the running placement actor was started.
    placement_term: Option<u64>,
    crashed: BTreeMap<ActorKey, CrashRecord>,
    /// Placements that this replica still shows, but whose actor has stopped because a command was fenced.
    fenced: BTreeMap<ActorKey, Epoch>,
    /// Whether the replica has ever shown this process as up.
    was_up: bool,
    /// Whether a `NodeUp` proposal is in flight.
    registering: bool,
    stopped: bool,
    tasks: JoinSet<()>,
}

/// The supervisor of all local actors. It lives as long as its `Host` and is never restarted.
pub(crate) struct Reconciler;

impl Reconciler {
    pub(crate) async fn start(args: ReconcilerArgs) -> Result<ReconcilerHandle, SpawnErr> {
        let wake_queued = Arc::new(AtomicBool::new(false));
        let (actor, _) = Actor::spawn(None, Self, (args, Arc::clone(&wake_queued))).await?;
        Ok(ReconcilerHandle { wake_queued, actor })
    }
}

impl Actor for Reconciler {
    type Msg = ReconcilerMessage;
    type State = ReconcilerState;
    type Arguments = (ReconcilerArgs, Arc<AtomicBool>);

    async fn pre_start(
        &self,
        myself: ActorRef<Self::Msg>,
        (args, wake_queued): Self::Arguments,
    ) -> Result<ReconcilerState, ActorProcessingErr> {
        let router = Router {
            identity: args.config.identity,
            directory: args.directory.clone(),
            services: args.services.clone(),
        };
        Ok(ReconcilerState {
            args,
            router: Arc::new(router),
            handle: ReconcilerHandle {
                wake_queued,
                actor: myself,
            },
            models: Arc::default(),
            leader_term: None,
            placement_term: None,
            crashed: BTreeMap::new(),
            fenced: BTreeMap::new(),
            was_up: false,
            registering: false,
            stopped: false,
            tasks: JoinSet::new(),
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<Self::Msg>,
        message: ReconcilerMessage,
        state: &mut ReconcilerState,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            ReconcilerMessage::Reconcile => state.handle.wake_queued.store(false, Ordering::Release),
            ReconcilerMessage::LeadershipChanged(term) => state.leader_term = term,
            ReconcilerMessage::NewEpochRequestDone(key) => {
                if let Some(crashed) = state.crashed.get_mut(&key) {
                    crashed.request_in_flight = false;
                    crashed.retry_at = Instant::now() + RESTART_BACKOFF.delay(crashed.attempts);
                }
            }
            ReconcilerMessage::RegistrationDone => state.registering = false,
            ReconcilerMessage::Stop(done) => {
                state.stopped = true;
                state.stop_all().await;
                let _ = done.send(());
                return Ok(());
            }
        }
        if !state.stopped {
            state.reconcile(&myself).await;
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        _: ActorRef<Self::Msg>,
        event: SupervisionEvent,
        state: &mut ReconcilerState,
    ) -> Result<(), ActorProcessingErr> {
        match event {
            SupervisionEvent::ActorFailed(cell, error) => {
                if let Some((key, entry)) = state.args.directory.remove_by_id(cell.get_id()) {
                    error!(%key, epoch = entry.epoch.0, %error, "actor crashed");
                    state.record_crash(key, entry.epoch);
                }
            }
            SupervisionEvent::ActorTerminated(cell, _, reason) => {
                // Actors stopped by the reconciler are already out of the directory, so this one stopped itself.
                if let Some((key, entry)) = state.args.directory.remove_by_id(cell.get_id()) {
                    debug!(%key, epoch = entry.epoch.0, ?reason, "actor exited on its own");
                    state.fenced.insert(key, entry.epoch);
                    state.handle.wake();
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl ReconcilerState {
    async fn reconcile(&mut self, myself: &ActorRef<ReconcilerMessage>) {
        while self.tasks.try_join_next().is_some() {}
        let ledger = self.args.services.ledger.ledger();
        self.register_process(&ledger);
        let identity = self.args.config.identity;
        let desired: BTreeMap<ActorKey, Epoch> = ledger
            .placements()
            .filter(|(_, placement)| {
                placement.live && (placement.node, placement.boot) == (identity.node, identity.boot)
            })
            .map(|(key, placement)| (key.clone(), placement.epoch))
            .collect();
        self.fenced.retain(|key, epoch| desired.get(key) == Some(epoch));
        for (key, entry) in self.args.directory.all() {
            if key != ActorKey::Placement && desired.get(&key) != Some(&entry.epoch) {
                debug!(%key, epoch = entry.epoch.0, "the placement has moved, stopping the actor");
                self.args.directory.remove(&key);
                entry.cell.stop(Some("moved".to_owned()));
            }
        }
        let supervisor = myself.get_cell();
        for (key, epoch) in &desired {
            let crashed_in_this_epoch = self.crashed.get(key).is_some_and(|crashed| crashed.epoch == *epoch);
            let fenced = self.fenced.get(key) == Some(epoch);
            if !crashed_in_this_epoch && !fenced && self.args.directory.get(key).is_none() {
                self.start(key, *epoch, &supervisor).await;
            }
        }
        self.request_new_epochs(&desired);
        self.reconcile_placement_actor(&supervisor).await;
    }

    /// Proposes `NodeUp` until the ledger shows this process as up, and signals `restart_required` once the ledger has
    /// declared it down or replaced it.
    fn register_process(&mut self, ledger: &Ledger) {
        if ledger.cluster().is_none() || *self.args.restart_required.borrow() {
            return;
        }
        let identity = self.args.config.identity;
        let record = ledger.node(identity.node);
        let declared_down = match record {
            Some(record) if record.boot == identity.boot => {
                self.was_up |= record.up;
                !record.up
            }
            _ => self.was_up,
        };
        if declared_down {
            warn!(
                node = %identity.node,
                boot = %identity.boot,
                "this process was declared down; it needs a new boot id"
            );
            self.args.restart_required.send_replace(true);
            return;
        }
        if self.was_up || self.registering {
            return;
        }
        self.registering = true;
        let command = ClusterCommand::NodeUp {
            node: identity.node,
            boot: identity.boot,
            expect: record.map(|record| record.boot),
            capacity: self.args.config.capacity,
            version: self.args.config.version,
        };
        self.propose(command, ReconcilerMessage::RegistrationDone);
    }

    /// Proposes `command` in the background. Sends `on_done` once the local replica has applied it, or after a delay if
    /// it failed.
    fn propose(&mut self, command: ClusterCommand, on_done: ReconcilerMessage) {
        let proposer = Arc::clone(&self.args.services.proposer);
        let ledger = Arc::clone(&self.args.services.ledger);
        let handle = self.handle.clone();
        self.tasks.spawn(async move {
            match proposer.propose(CommandBody::Cluster(command), String::new()).await {
                // Without this wait, a lagging replica would repeat the proposal until it caught up.
                Ok(Outcome::Applied(applied)) => wait_until_applied(&*ledger, applied.number).await,
                Ok(Outcome::Refused(refusal)) => {
                    debug!(%refusal, "cluster command refused");
                    tokio::time::sleep(PROPOSAL_RETRY_DELAY).await;
                }
                Err(error) => {
                    debug!(%error, "cluster command has no outcome");
                    // `mutant!` marks a deliberate bug that runs only in mutation tests.
                    portcullis_domain::mutant!(GivesUpForGood, return);
                    tokio::time::sleep(PROPOSAL_RETRY_DELAY).await;
                }
            }
            handle.send(on_done);
        });
    }

    fn record_crash(&mut self, key: ActorKey, epoch: Epoch) {
        let now = Instant::now();
        if key == ActorKey::Placement {
            // The placement actor needs no epoch, because all its commands are compare-and-set. The next reconciliation
            // restarts it.
            self.placement_term = None;
            self.wake_after(RESTART_BACKOFF.initial());
            return;
        }
        let attempts = match self.crashed.get(&key) {
            Some(previous) if now.saturating_duration_since(previous.retry_at) < BACKOFF_RESET_AFTER => {
                previous.attempts.saturating_add(1)
            }
            _ => 0,
        };
        let backoff = RESTART_BACKOFF.delay(attempts);
        self.crashed.insert(
            key,
            CrashRecord {
                epoch,
                attempts,
                retry_at: now + backoff,
                request_in_flight: false,
            },
        );
        self.wake_after(backoff);
    }

    fn wake_after(&mut self, delay: Duration) {
        let handle = self.handle.clone();
        self.tasks.spawn(async move {
            tokio::time::sleep(delay).await;
            handle.wake();
        });
    }

    /// Requests a new epoch for each crashed actor that is still placed here and whose backoff has elapsed.
    fn request_new_epochs(&mut self, desired: &BTreeMap<ActorKey, Epoch>) {
        let now = Instant::now();
        let identity = self.args.config.identity;
        let mut requests = Vec::new();
        for (key, crashed) in &mut self.crashed {
            if desired.get(key) == Some(&crashed.epoch) && !crashed.request_in_flight && now >= crashed.retry_at {
                crashed.request_in_flight = true;
                requests.push((key.clone(), crashed.epoch));
            }
        }
        for (key, expected_epoch) in requests {
            info!(%key, expect = expected_epoch.0, "requesting a new epoch after a crash");
            let command = ClusterCommand::Place {
                key: key.clone(),
                expect: expected_epoch,
                node: identity.node,
                boot: identity.boot,
            };
            self.propose(command, ReconcilerMessage::NewEpochRequestDone(key));
        }
        // Keep crash records for a while after the restart, so that another crash backs off longer.
        self.crashed.retain(|key, crashed| {
            desired.get(key) == Some(&crashed.epoch)
                || now.saturating_duration_since(crashed.retry_at) < BACKOFF_RESET_AFTER
        });
    }

    /// Runs the placement actor while this node leads, with a fresh instance for each term.
    async fn reconcile_placement_actor(&mut self, supervisor: &ActorCell) {
        let restart_required = *self.args.restart_required.borrow();
        let desired = self.leader_term.filter(|_| !restart_required);
        if self.placement_term == desired {
            return;
        }
        if let Some(entry) = self.args.directory.remove(&ActorKey::Placement) {
            entry.cell.stop(Some("no longer the leader of that term".to_owned()));
        }
        self.placement_term = desired;
        if let Some(term) = desired {
            debug!(term, "this node is the leader, starting the placement actor");
            self.start(&ActorKey::Placement, Epoch::NONE, supervisor).await;
        }
    }

    async fn start(&mut self, key: &ActorKey, epoch: Epoch, supervisor: &ActorCell) {
        let started = match key {
            ActorKey::Lane(id) => {
                let models = Arc::clone(&self.models);
                self.spawn::<LaneActor>(
                    key,
                    epoch,
                    LaneArgs { lane: *id, models },
                    supervisor,
                    ActorAddress::Lane,
                )
                .await
            }
            ActorKey::Fusion(shard) => {
                let models = Arc::clone(&self.models);
                let args = FusionArgs { shard: *shard, models };
                self.spawn::<FusionActor>(key, epoch, args, supervisor, ActorAddress::Fusion)
                    .await
            }
            ActorKey::Scheduler(terminal) => {
                self.spawn::<SchedulerActor>(key, epoch, terminal.clone(), supervisor, ActorAddress::Scheduler)
                    .await
            }
            ActorKey::Placement => {
                let liveness = Arc::clone(&self.args.liveness);
                self.spawn::<PlacementActor>(key, epoch, liveness, supervisor, ActorAddress::Placement)
                    .await
            }
        };
        match started {
            Ok(entry) => {
                self.args.directory.insert(key.clone(), entry.clone());
                // The actor is notified of changes from now on, and this wake-up makes it start from a ledger that
                // contains all earlier changes.
                entry.wake(&[]);
            }
            Err(error) => {
                error!(%key, epoch = epoch.0, %error, "actor did not start");
                self.record_crash(key.clone(), epoch);
            }
        }
    }

    async fn spawn<B: ActorBehaviour>(
        &self,
        key: &ActorKey,
        epoch: Epoch,
        behaviour_args: B::Args,
        supervisor: &ActorCell,
        address: fn(BoundedRef<Signal<B::Message>>) -> ActorAddress,
    ) -> Result<ActorHandle, SpawnErr> {
        let wake_flag = Arc::new(WakeFlag::default());
        let permits = MailboxPermits::new(self.args.config.mailbox);
        let runner_args = RunnerArgs::<B> {
            key: key.clone(),
            epoch,
            config: Arc::clone(&self.args.config),
            services: self.args.services.clone(),
            router: Arc::clone(&self.router),
            wake_flag: Arc::clone(&wake_flag),
            permits: permits.clone(),
            behaviour_args,
        };
        let (actor, _) = Actor::spawn_linked(None, ActorRunner::<B>::new(), runner_args, supervisor.clone()).await?;
        let cell = actor.get_cell();
        Ok(ActorHandle {
            epoch,
            cell,
            address: address(BoundedRef::new(actor, permits)),
            wake_flag,
        })
    }

    /// Stops all actors. Actors that produce work stop before the actors that consume it.
    async fn stop_all(&mut self) {
        let order = |key: &ActorKey| match key {
            ActorKey::Placement => 0,
            ActorKey::Scheduler(_) => 1,
            ActorKey::Lane(_) => 2,
            ActorKey::Fusion(_) => 3,
        };
        let mut all = self.args.directory.all();
        all.sort_by_key(|(key, _)| order(key));
        for (key, entry) in all {
            self.args.directory.remove(&key);
            let timeout = Some(self.args.config.stop_within);
            if entry
                .cell
                .stop_and_wait(Some("node shutdown".to_owned()), timeout)
                .await
                .is_err()
            {
                // The actor is stuck or has already stopped.
                entry.cell.kill();
            }
        }
        self.tasks.shutdown().await;
    }
}

/// Waits until the local replica has applied command `number`, or has shut down.
async fn wait_until_applied(ledger: &dyn LedgerView, number: CommandNo) {
    let mut changes = ledger.changes();
    while ledger.ledger().last_command_no() < number {
        if changes.changed().await.is_err() {
            return;
        }
    }
}
