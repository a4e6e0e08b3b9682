//! The registry of actors running on this node.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use portcullis_domain::id::{DeviceId, Epoch, InspectionNo, LaneId};
use portcullis_domain::message::{Envelope, Message};
use portcullis_domain::placement::ActorKey;
use ractor::{ActorCell, ActorId};
use thiserror::Error;

use crate::fusion::FusionMessage;
use crate::lane::LaneMessage;
use crate::mailbox::{BoundedRef, MessageClass, SendError};
use crate::placement::PlacementMessage;
use crate::runner::Signal;
use crate::scheduler::SchedulerMessage;
use crate::wake_flag::WakeFlag;

/// A message could not be delivered to a local actor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum DeliveryError {
    /// The actor runs on this node, but under a different epoch than the message is addressed to.
    #[error("the actor runs on this node under {current}")]
    WrongEpoch {
        /// The epoch of the running actor.
        current: Epoch,
    },
    /// The actor's mailbox is full.
    #[error("the actor's mailbox is full")]
    Overloaded,
    /// The actor does not run on this node, or does not accept this type of message.
    #[error("the actor does not run on this node")]
    NotHere,
}

impl From<SendError> for DeliveryError {
    fn from(error: SendError) -> Self {
        match error {
            SendError::Overloaded => Self::Overloaded,
            SendError::Stopped => Self::NotHere,
        }
    }
}

/// A typed reference to an actor's mailbox.
#[derive(Clone)]
pub(crate) enum ActorAddress {
    Lane(BoundedRef<Signal<LaneMessage>>),
    Fusion(BoundedRef<Signal<FusionMessage>>),
    Scheduler(BoundedRef<Signal<SchedulerMessage>>),
    Placement(BoundedRef<Signal<PlacementMessage>>),
}

/// A handle to a local actor, valid until the ledger reassigns the actor under a new epoch.
#[derive(Clone)]
pub(crate) struct ActorHandle {
    pub(crate) epoch: Epoch,
    pub(crate) cell: ActorCell,
    pub(crate) address: ActorAddress,
    pub(crate) wake_flag: Arc<WakeFlag>,
}

impl ActorHandle {
    /// Wakes the actor, unless a wake-up is already queued.
    pub(crate) fn wake(&self, changed: &[InspectionNo]) {
        if !self.wake_flag.raise(changed) {
            return;
        }
        // Sending fails only if the actor has terminated, which the reconciler handles.
        let _ = match &self.address {
            ActorAddress::Lane(actor) => actor.send_without_permit(Signal::Wake),
            ActorAddress::Fusion(actor) => actor.send_without_permit(Signal::Wake),
            ActorAddress::Scheduler(actor) => actor.send_without_permit(Signal::Wake),
            ActorAddress::Placement(actor) => actor.send_without_permit(Signal::Wake),
        };
    }
}

/// The local actors by key. Clones share the same registry, and only the reconciler adds or removes actors.
#[derive(Clone, Default)]
pub(crate) struct ActorDirectory {
    entries: Arc<RwLock<BTreeMap<ActorKey, ActorHandle>>>,
    /// The unattached devices that each lane actor last reported.
    absent_devices: Arc<Mutex<BTreeMap<LaneId, Vec<DeviceId>>>>,
}

impl ActorDirectory {
    pub(crate) fn report_absent_devices(&self, lane: LaneId, devices: Vec<DeviceId>) {
        let mut absent_devices = self.absent_devices.lock().unwrap_or_else(PoisonError::into_inner);
        absent_devices.insert(lane, devices);
    }

    /// Returns the unattached devices of the lanes that run on this node.
    pub(crate) fn absent_devices(&self) -> Vec<DeviceId> {
        let absent_devices = self.absent_devices.lock().unwrap_or_else(PoisonError::into_inner);
        let entries = self.read();
        let local_lanes = absent_devices
            .iter()
            .filter(|(lane, _)| entries.contains_key(&ActorKey::Lane(**lane)));
        local_lanes.flat_map(|(_, devices)| devices.iter().cloned()).collect()
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<ActorKey, ActorHandle>> {
        self.entries.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, BTreeMap<ActorKey, ActorHandle>> {
        self.entries.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, key: ActorKey, entry: ActorHandle) {
        self.write().insert(key, entry);
    }

    pub(crate) fn remove(&self, key: &ActorKey) -> Option<ActorHandle> {
        self.write().remove(key)
    }

    /// Removes a terminated actor. Returns `None` if it was already removed.
    pub(crate) fn remove_by_id(&self, id: ActorId) -> Option<(ActorKey, ActorHandle)> {
        let mut entries = self.write();
        let key = entries
            .iter()
            .find(|(_, entry)| entry.cell.get_id() == id)
            .map(|(key, _)| key.clone())?;
        let entry = entries.remove(&key)?;
        Some((key, entry))
    }

    pub(crate) fn get(&self, key: &ActorKey) -> Option<ActorHandle> {
        self.read().get(key).cloned()
    }

    /// Returns a snapshot of all local actors, sorted by key.
    pub(crate) fn all(&self) -> Vec<(ActorKey, ActorHandle)> {
        self.read()
            .iter()
            .map(|(key, entry)| (key.clone(), entry.clone()))
            .collect()
    }

    /// Queues a message for its recipient without blocking.
    pub(crate) fn deliver(&self, envelope: Envelope) -> Result<(), DeliveryError> {
        let entry = self.get(&envelope.to).ok_or(DeliveryError::NotHere)?;
        if entry.epoch != envelope.to_epoch {
            return Err(DeliveryError::WrongEpoch { current: entry.epoch });
        }
        let traceparent = envelope.traceparent;
        let result = match (&entry.address, envelope.message) {
            (ActorAddress::Lane(actor), Message::Steer(stop_request)) => actor.try_send(
                MessageClass::Control,
                Signal::Message(LaneMessage::EarlyStop(stop_request)),
                traceparent,
            ),
            (ActorAddress::Fusion(actor), Message::Feature(interim_result)) => actor.try_send(
                MessageClass::Ordinary,
                Signal::Message(FusionMessage::Feature(interim_result)),
                traceparent,
            ),
            (ActorAddress::Scheduler(actor), Message::LaneLoad(load)) => actor.try_send(
                MessageClass::Ordinary,
                Signal::Message(SchedulerMessage::Load(load)),
                traceparent,
            ),
            _ => return Err(DeliveryError::NotHere),
        };
        result.map_err(DeliveryError::from)
    }
}
