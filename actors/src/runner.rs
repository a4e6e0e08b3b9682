//! Runs an [`ActorBehaviour`] as a ractor actor. All four kinds of actors share this runner.
//!
//! A behaviour handles messages, wake-ups and refused commands by calling domain functions and submitting commands. Its
//! handlers are synchronous, so an actor never blocks on a commit. Slow work runs in a task, whose result comes back as
//! a message.

use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::sync::Arc;

use portcullis_domain::command::ActorBody;
use portcullis_domain::id::{DeviceId, Epoch, InspectionNo, LaneId, Timestamp};
use portcullis_domain::message::Message;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::Ledger;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::task::JoinSet;
use tracing::{debug, error, info_span, trace};

use crate::block_in_place::block_in_place;
use crate::command_stream::{CommandStream, Completion, Resolution};
use crate::config::HostConfig;
use crate::mailbox::{BoundedRef, MailboxItem, MailboxPermits};
use crate::services::HostServices;
use crate::wake_flag::WakeFlag;

/// An input to an actor: a runtime notification or a message of its own type `M`.
#[derive(Debug)]
pub(crate) enum Signal<M> {
    /// The ledger changed or a timer ticked.
    Wake,
    /// Some of the actor's commands have an outcome or have failed permanently.
    CommandsCompleted(Vec<Completion>),
    /// A message from another actor, a device or a background task.
    Message(M),
}

/// The reason why an actor terminates itself.
#[derive(Debug)]
pub(crate) enum ExitReason {
    /// The ledger refused a command because the actor's epoch is outdated. The actor stops and is not restarted under
    /// that epoch.
    Fenced,
    /// The actor's state may be inconsistent with the ledger. It fails, and the reconciler restarts it from the ledger.
    Stale(String),
}

/// The logic of one kind of actor, independent of ractor.
///
/// An instance lives for one placement epoch, that is, until the ledger reassigns the actor. Returning an
/// [`ExitReason`] from a handler terminates the actor.
pub(crate) trait ActorBehaviour: Sized + Send + 'static {
    type Message: Send + 'static;
    /// Identifies the purpose of a submitted command while it is pending, and when it is refused.
    type CommandTag: Send + 'static;
    /// Start arguments specific to this kind of actor.
    type Args: Send + 'static;

    /// Builds the initial state from the local replica, which already contains this actor's placement.
    fn start(context: ActorContext<Self>, args: Self::Args) -> Self;
    /// Returns the context that was passed to [`Self::start`].
    fn context(&mut self) -> &mut ActorContext<Self>;
    /// Called when the ledger changed, one of the actor's commands was applied, or a timer ticked. Only fusion shards
    /// and schedulers receive a non-empty `changed`. It lists those of their inspections that were modified since the
    /// last wake-up.
    fn on_wake(&mut self, changed: BTreeSet<InspectionNo>) -> Result<(), ExitReason>;
    fn on_message(&mut self, message: Self::Message) -> Result<(), ExitReason>;
    /// Called when the ledger refused one of the actor's commands. The runner handles fencing and expired sequence
    /// numbers itself.
    fn on_refusal(&mut self, tag: Self::CommandTag, refusal: Refusal) -> Result<(), ExitReason>;
    /// Called on a graceful stop, but not after a crash.
    fn on_stop(&mut self) {}
}

/// Sends an actor's outgoing messages. This is a trait to avoid a dependency cycle: the router depends on the message
/// types of all actors, and the actors depend on this module.
pub(crate) trait MessageRouter: Send + Sync {
    /// Sends a message to the node on which the ledger places `to`. Delivery is at most once.
    fn send(&self, from: &ActorKey, to: &ActorKey, traceparent: &str, message: Message);
    /// Reports to the host which of a lane's devices are not attached.
    fn report_absent_devices(&self, lane: LaneId, devices: Vec<DeviceId>);
}

/// An actor's identity and its access to the ledger, the clock and other actors. Dropping it aborts the actor's
/// background tasks.
pub(crate) struct ActorContext<B: ActorBehaviour> {
    pub(crate) key: ActorKey,
    pub(crate) epoch: Epoch,
    pub(crate) config: Arc<HostConfig>,
    pub(crate) services: HostServices,
    pub(crate) commands: CommandStream<B::CommandTag>,
    /// Trace context of the message being handled.
    traceparent: String,
    router: Arc<dyn MessageRouter>,
    self_ref: BoundedRef<Signal<B::Message>>,
    tasks: JoinSet<()>,
}

impl<B: ActorBehaviour> ActorContext<B> {
    /// Returns a snapshot of the local replica.
    pub(crate) fn ledger(&self) -> Arc<Ledger> {
        self.services.ledger.ledger()
    }

    /// Returns the current port time.
    pub(crate) fn now(&self) -> Timestamp {
        self.services.clock.now()
    }

    /// Publishes a lane's unattached devices for `Host::absent_devices`.
    pub(crate) fn report_absent_devices(&self, lane: LaneId, devices: Vec<DeviceId>) {
        self.router.report_absent_devices(lane, devices);
    }

    /// Submits a command, which is proposed when the handler returns. Returns `false`, without submitting, if too many
    /// are in flight.
    pub(crate) fn submit(&mut self, body: ActorBody, tag: B::CommandTag) -> bool {
        self.commands.submit(body, tag)
    }

    fn flush_commands(&mut self) {
        self.commands.flush(&self.traceparent);
    }

    /// Sends a message to a local or remote actor. Delivery is at most once.
    pub(crate) fn send(&self, to: &ActorKey, message: Message) {
        self.router.send(&self.key, to, &self.traceparent, message);
    }

    /// Runs `work` in the background and delivers its result as a message. The task is aborted when the actor stops.
    pub(crate) fn spawn_task(&mut self, work: impl Future<Output = B::Message> + Send + 'static) {
        while self.tasks.try_join_next().is_some() {}
        let self_ref = self.self_ref.clone();
        self.tasks.spawn(async move {
            let message = work.await;
            // Sending fails only if the actor has stopped.
            let _ = self_ref.send_without_permit(Signal::Message(message));
        });
    }
}

/// Start arguments of an [`ActorRunner`].
pub(crate) struct RunnerArgs<B: ActorBehaviour> {
    pub(crate) key: ActorKey,
    pub(crate) epoch: Epoch,
    pub(crate) config: Arc<HostConfig>,
    pub(crate) services: HostServices,
    pub(crate) router: Arc<dyn MessageRouter>,
    pub(crate) wake_flag: Arc<WakeFlag>,
    pub(crate) permits: MailboxPermits,
    pub(crate) behaviour_args: B::Args,
}

/// Adapts the behaviour `B` to ractor's [`Actor`] trait.
pub(crate) struct ActorRunner<B>(PhantomData<fn() -> B>);

impl<B> ActorRunner<B> {
    pub(crate) fn new() -> Self {
        Self(PhantomData)
    }
}

/// The mutable state of an [`ActorRunner`]. Exactly one of `deferred_start` and `behaviour` is set.
pub(crate) struct RunnerState<B: ActorBehaviour> {
    key: ActorKey,
    epoch: Epoch,
    wake_flag: Arc<WakeFlag>,
    /// The behaviour is built on the first message rather than in `pre_start`, which blocks the supervisor. That
    /// message is a wake-up sent after the actor is registered in the directory, so the actor cannot miss a ledger
    /// change.
    deferred_start: Option<(ActorContext<B>, B::Args)>,
    behaviour: Option<B>,
}

impl<B: ActorBehaviour> RunnerState<B> {
    fn handle(&mut self, signal: Signal<B::Message>, traceparent: String) -> Result<(), ExitReason> {
        if let Some((context, behaviour_args)) = self.deferred_start.take() {
            debug!("actor started");
            // Starting may scan all open inspections.
            self.behaviour = Some(block_in_place(|| B::start(context, behaviour_args)));
        }
        let Some(behaviour) = &mut self.behaviour else {
            return Ok(());
        };
        behaviour.context().traceparent = traceparent;
        let result = match signal {
            Signal::Wake => {
                let changed = self.wake_flag.take();
                prune_applied_commands(behaviour);
                behaviour.on_wake(changed)
            }
            Signal::Message(message) => {
                prune_applied_commands(behaviour);
                behaviour.on_message(message)
            }
            Signal::CommandsCompleted(completed) => handle_completions(behaviour, completed),
        };
        behaviour.context().flush_commands();
        result
    }
}

/// Passes each refusal to the behaviour, then wakes it once if any command was applied.
fn handle_completions<B: ActorBehaviour>(behaviour: &mut B, completed: Vec<Completion>) -> Result<(), ExitReason> {
    let mut is_any_applied = false;
    for (sequence, outcome) in completed {
        let outcome = outcome.map_err(|failure| {
            error!(%sequence, why = %failure, "command abandoned, restarting the actor");
            ExitReason::Stale(failure.to_string())
        })?;
        match behaviour.context().commands.resolve(sequence, outcome) {
            Resolution::Applied => is_any_applied = true,
            Resolution::Refused(_, refusal) if refusal.reason == RefusalReason::Fenced => {
                return Err(ExitReason::Fenced);
            }
            Resolution::Refused(_, refusal) if refusal.reason == RefusalReason::SequenceTooOld => {
                return Err(ExitReason::Stale(refusal.to_string()));
            }
            Resolution::Refused(tag, refusal) => {
                debug!(%refusal, "command refused");
                prune_applied_commands(behaviour);
                behaviour.on_refusal(tag, refusal)?;
            }
            Resolution::NotPending => {}
        }
    }
    if !is_any_applied {
        return Ok(());
    }
    prune_applied_commands(behaviour);
    behaviour.on_wake(BTreeSet::new())
}

/// Stops tracking the commands that the local replica has applied.
fn prune_applied_commands<B: ActorBehaviour>(behaviour: &mut B) {
    let ActorContext { services, commands, .. } = behaviour.context();
    services
        .ledger
        .peek(&mut |ledger| commands.prune_applied(ledger.last_command_no()));
}

impl<B: ActorBehaviour> Actor for ActorRunner<B> {
    type Msg = MailboxItem<Signal<B::Message>>;
    type State = RunnerState<B>;
    type Arguments = RunnerArgs<B>;

    async fn pre_start(
        &self,
        myself: ActorRef<Self::Msg>,
        args: RunnerArgs<B>,
    ) -> Result<Self::State, ActorProcessingErr> {
        let self_ref = BoundedRef::new(myself, args.permits);
        let outcome_target = self_ref.clone();
        let on_outcome = Arc::new(move |completed| {
            // If the actor has stopped, its successor reads the outcome from the ledger.
            let _ = outcome_target.send_without_permit(Signal::CommandsCompleted(completed));
        });
        let commands = CommandStream::new(
            args.key.clone(),
            args.epoch,
            Arc::clone(&args.services.proposer),
            on_outcome,
        );
        let context = ActorContext {
            key: args.key.clone(),
            epoch: args.epoch,
            config: args.config,
            services: args.services,
            commands,
            traceparent: String::new(),
            router: args.router,
            self_ref,
            tasks: JoinSet::new(),
        };
        Ok(RunnerState {
            key: args.key,
            epoch: args.epoch,
            wake_flag: args.wake_flag,
            deferred_start: Some((context, args.behaviour_args)),
            behaviour: None,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<Self::Msg>,
        item: Self::Msg,
        state: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        let span = info_span!("actor", key = %state.key, epoch = state.epoch.0);
        let result = span.in_scope(|| {
            trace!(waited = ?item.enqueued.elapsed(), traceparent = item.traceparent, "message");
            state.handle(item.message, item.traceparent)
        });
        match result {
            Ok(()) => Ok(()),
            Err(ExitReason::Fenced) => {
                span.in_scope(|| debug!("fenced: the placement has ended"));
                myself.stop(Some("fenced".to_owned()));
                Ok(())
            }
            Err(ExitReason::Stale(reason)) => Err(reason.into()),
        }
    }

    async fn post_stop(&self, _: ActorRef<Self::Msg>, state: &mut Self::State) -> Result<(), ActorProcessingErr> {
        if let Some(behaviour) = &mut state.behaviour {
            behaviour.on_stop();
            behaviour.context().flush_commands();
        }
        debug!(key = %state.key, epoch = state.epoch.0, "actor stopped");
        Ok(())
    }
}
