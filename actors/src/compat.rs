//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::sync::Arc;

use portcullis_detectors::LearnedModels;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{BootId, Epoch, NodeId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::placement::ActorKey;
use tokio::time::Instant;

use crate::{AlgorithmClient, Host, Liveness, ModelCache, ReadingDecoder, Reinterpreter};

#[doc(hidden)]
pub use crate::{
    AlgorithmClient as Algorithms, AttachRequest as Attachment, HostServices as Ports, ModelCache as Models,
    NodeLink as Link, ReadingStore as Blobs, config::ProcessIdentity as Identity,
    device::ConnectionClosed as PortClosed, device::DeviceConnection as DevicePort,
    directory::DeliveryError as Refused, run_external_algorithms as evaluate,
};

#[doc(hidden)]
impl Host {
    pub fn node_seen(&self, node: NodeId, boot: BootId) {
        self.record_heartbeat(node, boot)
    }
    pub fn boot_lost(&self) -> impl Future<Output = ()> + Send + 'static {
        self.restart_required()
    }
    pub fn running(&self) -> Vec<(ActorKey, Epoch)> {
        self.running_actors()
    }
}

#[doc(hidden)]
impl ModelCache {
    pub fn of(&self, ledger: &Ledger) -> Arc<LearnedModels> {
        self.for_active_policy(ledger)
    }
}

#[doc(hidden)]
impl Reinterpreter {
    pub fn inputs<'a>(&self, case: &'a Inspection) -> Vec<&'a Evidence> {
        self.required_inputs(case)
    }
    pub async fn evidence(
        &self,
        case: &Inspection,
        stored: &[(&Evidence, impl AsRef<[u8]>)],
        decoder: &dyn ReadingDecoder,
        algorithms: &dyn AlgorithmClient,
    ) -> Result<Vec<Evidence>, String> {
        self.changed_evidence(case, stored, decoder, algorithms).await
    }
}

#[doc(hidden)]
impl Liveness {
    pub fn heard(&mut self, node: NodeId, boot: BootId, now: Instant) {
        self.record_heartbeat(node, boot, now);
    }

    pub fn listen_from(&mut self, now: Instant) {
        self.reset_timeouts(now);
    }

    pub fn look(&mut self, now: Instant, up: impl Iterator<Item = (NodeId, BootId)>) {
        self.tick(now, up);
    }
}
