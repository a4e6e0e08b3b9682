//! Routes messages to local and remote actors.
//!
//! Delivery is at most once. Anything that must not be lost belongs in the ledger.

use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_domain::message::{Envelope, Message};
use portcullis_domain::placement::ActorKey;
use tracing::debug;

use crate::config::ProcessIdentity;
use crate::directory::ActorDirectory;
use crate::runner::MessageRouter;
use crate::services::HostServices;

/// Looks up the recipient's placement in the local replica, then delivers directly or over the inter-node link.
/// Undeliverable messages are logged and dropped.
pub(crate) struct Router {
    pub(crate) identity: ProcessIdentity,
    pub(crate) directory: ActorDirectory,
    pub(crate) services: HostServices,
}

impl MessageRouter for Router {
    fn send(&self, from: &ActorKey, to: &ActorKey, traceparent: &str, message: Message) {
        let ledger = self.services.ledger.ledger();
        let Some(placement) = ledger.placement(to).filter(|placement| placement.live) else {
            debug!(%to, "message dropped: the actor is not placed on a live node");
            return;
        };
        let envelope = Envelope {
            to: to.clone(),
            to_epoch: placement.epoch,
            from: from.clone(),
            traceparent: traceparent.to_owned(),
            message,
        };
        let owner = ProcessIdentity {
            node: placement.node,
            boot: placement.boot,
        };
        if owner == self.identity {
            if let Err(error) = self.directory.deliver(envelope) {
                debug!(%to, %error, "message dropped");
            }
        } else if let Err(error) = self.services.link.tell(placement.node, envelope) {
            debug!(%to, node = %placement.node, %error, "message dropped");
        }
    }

    fn report_absent_devices(&self, lane: LaneId, devices: Vec<DeviceId>) {
        self.directory.report_absent_devices(lane, devices);
    }
}
