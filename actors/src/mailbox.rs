//! Bounded mailboxes on top of ractor's unbounded ones.
//!
//! The sender acquires a semaphore permit, which travels with the message and is released once the message has been
//! handled.

use std::sync::Arc;
use tokio::time::Instant;

use ractor::ActorRef;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Mailbox slots reserved for [`MessageClass::Control`], in addition to the configured capacity.
const CONTROL_CAPACITY: usize = 16;

/// A queued message and the permit for its mailbox slot.
#[derive(Debug)]
pub(crate) struct MailboxItem<M> {
    pub(crate) message: M,
    /// W3C trace context, empty if none.
    pub(crate) traceparent: String,
    pub(crate) enqueued: Instant,
    _permit: Option<OwnedSemaphorePermit>,
}

/// Selects the pool of permits that a message uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MessageClass {
    Ordinary,
    /// Uses a small reserve, so that device attachment and early-stop requests still reach an overloaded actor.
    Control,
}

/// A message could not be queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SendError {
    /// The mailbox is full.
    Overloaded,
    /// The actor has terminated.
    Stopped,
}

/// The free slots of one actor's mailbox, shared by all of its senders.
#[derive(Debug, Clone)]
pub(crate) struct MailboxPermits {
    ordinary: Arc<Semaphore>,
    control: Arc<Semaphore>,
}

impl MailboxPermits {
    pub(crate) fn new(capacity: usize) -> Self {
        Self {
            ordinary: Arc::new(Semaphore::new(capacity)),
            control: Arc::new(Semaphore::new(CONTROL_CAPACITY)),
        }
    }
}

/// An actor reference that enforces the mailbox capacity.
pub(crate) struct BoundedRef<M> {
    inner: ActorRef<MailboxItem<M>>,
    permits: MailboxPermits,
}

impl<M> Clone for BoundedRef<M> {
    fn clone(&self) -> Self {
        Self {
            inner: self.inner.clone(),
            permits: self.permits.clone(),
        }
    }
}

impl<M: Send + 'static> BoundedRef<M> {
    pub(crate) fn new(inner: ActorRef<MailboxItem<M>>, permits: MailboxPermits) -> Self {
        Self { inner, permits }
    }

    /// Sends a message, or fails immediately if the mailbox is full.
    pub(crate) fn try_send(&self, class: MessageClass, message: M, traceparent: String) -> Result<(), SendError> {
        let pool = match class {
            MessageClass::Ordinary => &self.permits.ordinary,
            MessageClass::Control => &self.permits.control,
        };
        let permit = Arc::clone(pool)
            .try_acquire_owned()
            .map_err(|_| SendError::Overloaded)?;
        self.send(message, traceparent, Some(permit))
    }

    /// Sends a message with a permit from the caller's own semaphore.
    pub(crate) fn send_with_permit(
        &self,
        permit: OwnedSemaphorePermit,
        message: M,
        traceparent: String,
    ) -> Result<(), SendError> {
        self.send(message, traceparent, Some(permit))
    }

    /// Sends a message regardless of capacity. Only for messages that are bounded by construction, such as the single
    /// pending wake-up or one outcome per in-flight command.
    pub(crate) fn send_without_permit(&self, message: M) -> Result<(), SendError> {
        self.send(message, String::new(), None)
    }

    fn send(&self, message: M, traceparent: String, permit: Option<OwnedSemaphorePermit>) -> Result<(), SendError> {
        let item = MailboxItem {
            message,
            traceparent,
            enqueued: Instant::now(),
            _permit: permit,
        };
        self.inner.send_message(item).map_err(|_| SendError::Stopped)
    }
}
