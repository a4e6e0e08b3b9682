//! Devices at the door: attaching to a lane, checking what they send, and handing it to the lane's actor.
//!
//! Signatures are checked here, on the task of the device's connection, so that a lane with many sensors is not slowed
//! down by cryptography, and a flood of forgeries costs the forger's connection only.

use std::fmt;
use std::sync::Arc;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::lane::DeviceSpec;
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::reading::{SignedReading, Untaken};
use thiserror::Error;
use tokio::sync::{Semaphore, mpsc};

use crate::bounded::BoundedRef;
use crate::lane::{DeviceInput, LaneMessage};
use crate::ports::{BoxFuture, ReadingDecoder};
use crate::shell::Signal;
use crate::source::Authentic;

/// A device that wants to be part of a lane.
#[derive(Debug)]
pub struct Attachment {
    /// Which lane.
    pub lane: LaneId,
    /// Which device.
    pub device: DeviceId,
    /// Grows with each start of the device.
    pub boot: u64,
    /// To the device. A device that does not take its messages is detached; when the lane gives the device up, the
    /// channel is closed.
    pub outgoing: mpsc::Sender<ToDevice>,
}

/// Why a device is not taken.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{reason}: {detail}")]
pub struct AttachRefused {
    /// What the device is told.
    pub reason: DeviceReason,
    /// For a person.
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

/// The lane has given the device up; attach again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the lane has detached the device; attach again")]
pub struct PortClosed;

/// A device's way into its lane. Dropping it detaches the device.
pub struct DevicePort {
    pub(crate) id: u64,
    pub(crate) device: DeviceId,
    /// None if the configured key is no Ed25519 key: nothing verifies then.
    pub(crate) key: Option<VerifyingKey>,
    pub(crate) decoder: Arc<dyn ReadingDecoder>,
    pub(crate) lane: BoundedRef<Signal<LaneMessage>>,
    /// Each device has its own permits, so that none keeps the others from being heard.
    pub(crate) permits: Arc<Semaphore>,
}

impl fmt::Debug for DevicePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DevicePort({} {})", self.device, self.id)
    }
}

impl DevicePort {
    /// Hands over what the device said. Waits while too much of it is unheard, which is how the device is slowed down.
    ///
    /// # Errors
    /// When the lane's actor is gone.
    pub fn deliver(&self, message: FromDevice, traceparent: String) -> BoxFuture<'_, Result<(), PortClosed>> {
        Box::pin(async move {
            let permit = Arc::clone(&self.permits)
                .acquire_owned()
                .await
                .map_err(|_| PortClosed)?;
            let input = match message {
                FromDevice::Reading(signed) => self.check(signed),
                FromDevice::Arrived { equipment } => DeviceInput::Arrived(equipment),
                FromDevice::PassEnded { inspection, pass } => DeviceInput::PassEnded(inspection, pass),
            };
            let message = LaneMessage::Input {
                device: self.device.clone(),
                port: self.id,
                input,
            };
            self.lane
                .tell_with(permit, Signal::Message(message), traceparent)
                .map_err(|_| PortClosed)
        })
    }

    fn check(&self, signed: SignedReading) -> DeviceInput {
        let verified = self
            .key
            .as_ref()
            .zip(Signature::from_slice(&signed.signature).ok())
            .is_some_and(|(key, signature)| key.verify_strict(&signed.digest().0, &signature).is_ok());
        if !portcullis_domain::mutant!(SignaturesUnchecked, true, verified) {
            let detail = format!(
                "the signature of this reading does not match the key of {}",
                self.device
            );
            return DeviceInput::Unfit(Untaken::new(DeviceReason::SignatureInvalid, detail));
        }
        match self.decoder.decode(&signed.body) {
            Ok(reading) => DeviceInput::Reading(Box::new(Authentic { signed, reading })),
            Err(detail) => DeviceInput::Unfit(Untaken::new(DeviceReason::ReadingUnreadable, detail)),
        }
    }
}

impl Drop for DevicePort {
    fn drop(&mut self) {
        let message = LaneMessage::Detach {
            device: self.device.clone(),
            port: self.id,
        };
        // An actor that is gone has no devices.
        let _ = self.lane.tell_bounded_elsewhere(Signal::Message(message));
    }
}

/// The key that a device's readings are checked with.
pub(crate) fn key_of(spec: &DeviceSpec) -> Option<VerifyingKey> {
    VerifyingKey::from_bytes(&spec.public_key).ok()
}
