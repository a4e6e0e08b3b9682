//! Device connections: verifies a device's readings and forwards its messages to the lane actor.
//!
//! Signatures are verified on the connection's own task. A lane with many sensors is therefore not slowed down by
//! cryptography, and a flood of forged readings only slows the connection that sends them.

use std::fmt;
use std::sync::Arc;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::lane::DeviceSpec;
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::reading::{ReadingRejection, SignedReading};
use thiserror::Error;
use tokio::sync::{Semaphore, mpsc};

use crate::lane::{DeviceInput, LaneMessage};
use crate::mailbox::BoundedRef;
use crate::runner::Signal;
use crate::sensor_session::VerifiedReading;
use crate::services::{BoxFuture, ReadingDecoder};

/// A device's request to attach to a lane.
#[derive(Debug)]
pub struct AttachRequest {
    /// The lane to attach to.
    pub lane: LaneId,
    /// The device's id in the lane's definition.
    pub device: DeviceId,
    /// The device's boot counter, which increases with each restart.
    pub boot: u64,
    /// The channel for messages to the device. The lane detaches a device whose channel is full, and closes the channel
    /// on detach.
    pub outgoing: mpsc::Sender<ToDevice>,
}

/// A device could not be attached.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{reason}: {detail}")]
pub struct AttachRefused {
    /// The reason code sent to the device.
    pub reason: DeviceReason,
    /// A human-readable explanation.
    pub detail: String,
}

impl AttachRefused {
    pub(crate) fn new(reason: DeviceReason, detail: impl Into<String>) -> Self {
        Self {
            reason,
            detail: detail.into(),
        }
    }
}

/// The lane actor has stopped, so the device must attach again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the lane has detached the device; attach again")]
pub struct ConnectionClosed;

/// An attached device's connection to its lane actor, returned by [`Host::attach`](crate::Host::attach).
///
/// It is valid until the lane actor stops or detaches the device. Dropping it detaches the device.
pub struct DeviceConnection {
    /// Unique per host. Lets the lane ignore messages from a connection that has been replaced.
    pub(crate) id: u64,
    pub(crate) device: DeviceId,
    /// `None` if the configured key is not a valid Ed25519 key, in which case every reading is rejected.
    pub(crate) key: Option<VerifyingKey>,
    pub(crate) decoder: Arc<dyn ReadingDecoder>,
    pub(crate) lane: BoundedRef<Signal<LaneMessage>>,
    /// Each device has its own mailbox permits, so that it cannot starve the others.
    pub(crate) permits: Arc<Semaphore>,
}

impl fmt::Debug for DeviceConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeviceConnection({} {})", self.device, self.id)
    }
}

impl DeviceConnection {
    /// Forwards a message from the device to the lane. Applies backpressure by waiting while too many of the device's
    /// messages are queued.
    ///
    /// # Errors
    /// Fails if the lane actor has stopped.
    pub fn deliver(&self, message: FromDevice, traceparent: String) -> BoxFuture<'_, Result<(), ConnectionClosed>> {
        Box::pin(async move {
            let permit = Arc::clone(&self.permits)
                .acquire_owned()
                .await
                .map_err(|_| ConnectionClosed)?;
            let input = match message {
                FromDevice::Reading(signed) => self.verify_and_decode(signed),
                FromDevice::Arrived { equipment } => DeviceInput::Arrived(equipment),
                FromDevice::PassEnded { inspection, pass } => DeviceInput::PassEnded(inspection, pass),
            };
            let message = LaneMessage::Input {
                device: self.device.clone(),
                connection_id: self.id,
                input,
            };
            self.lane
                .send_with_permit(permit, Signal::Message(message), traceparent)
                .map_err(|_| ConnectionClosed)
        })
    }

    fn verify_and_decode(&self, signed: SignedReading) -> DeviceInput {
        let verified = self
            .key
            .as_ref()
            .zip(Signature::from_slice(&signed.signature).ok())
            .is_some_and(|(key, signature)| key.verify_strict(&signed.digest().0, &signature).is_ok());
        // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
        if !portcullis_domain::mutant!(SignaturesUnchecked, true, verified) {
            let detail = format!(
                "the signature of this reading does not match the key of {}",
                self.device
            );
            return DeviceInput::InvalidReading(ReadingRejection::new(DeviceReason::SignatureInvalid, detail));
        }
        match self.decoder.decode(&signed.body) {
            Ok(reading) => DeviceInput::Reading(Box::new(VerifiedReading { signed, reading })),
            Err(detail) => DeviceInput::InvalidReading(ReadingRejection::new(DeviceReason::ReadingUnreadable, detail)),
        }
    }
}

impl Drop for DeviceConnection {
    fn drop(&mut self) {
        let message = LaneMessage::Detach {
            device: self.device.clone(),
            connection_id: self.id,
        };
        // If the actor has stopped, there is nothing to detach from.
        let _ = self.lane.send_without_permit(Signal::Message(message));
    }
}

/// Returns the key that verifies a device's readings, or `None` if the configured bytes are not a valid key.
pub(crate) fn verifying_key(spec: &DeviceSpec) -> Option<VerifyingKey> {
    VerifyingKey::from_bytes(&spec.public_key).ok()
}
