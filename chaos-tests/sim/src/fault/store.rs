//! Deletes a node's personal data store, then waits, as an operator would, until the node reports that it has restored
//! the store from other nodes.

use std::time::Duration;

use portcullis_consensus::Disk as _;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;

use super::{ActiveFault, can_lose_node_data, serving_nodes};
use crate::control::{OPERATOR_HOST, TaskHandle};
use crate::network;
use crate::personal_data::{store_files, stored_records};
use crate::world::{CompletenessClaim, World};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

struct StoreLost {
    victim: u64,
    deleted_records: usize,
    /// The pending status request. If the store is complete, it yields the log size that the report covers.
    status_request: Option<TaskHandle<Option<u64>>>,
    complete: bool,
}

pub(super) fn begin(world: &mut World, victim: u64) -> Option<Box<dyn ActiveFault>> {
    // Require all nodes to be serving, because a node that is still starting may turn out to be corrupted.
    if !can_lose_node_data(world) || serving_nodes(world) != world.members() {
        return None;
    }
    world.kill(victim);
    let machine = &world.slot(victim).machine;
    let deleted_records = stored_records(machine).len();
    for file in store_files(machine) {
        // Another fault may make the removal fail, which only means that less data is lost.
        let _ = machine.disk.remove(&file);
    }
    world.is_repairing_store = true;
    world.start(victim);
    Some(Box::new(StoreLost {
        victim,
        deleted_records,
        status_request: None,
        complete: false,
    }))
}

impl StoreLost {
    fn poll_repair(&mut self, world: &mut World) {
        let victim = self.victim;
        match self.status_request.as_ref().map(TaskHandle::take) {
            _ if self.complete => {}
            // The node was removed, and removal waits until the other nodes have the data.
            _ if world.slot(victim).removed => (self.complete, world.is_repairing_store) = (true, false),
            // The status request is still in flight.
            Some(None) => {}
            Some(Some(Some(log_size))) => {
                let stored = stored_records(&world.slot(victim).machine);
                world.completeness_claims.push(CompletenessClaim {
                    node: victim,
                    log_size,
                    stored,
                });
                (self.complete, world.is_repairing_store) = (true, false);
            }
            // No request has been sent yet, or the last one did not find the store complete.
            None | Some(Some(None)) => {
                let max_log_size = world
                    .statuses()
                    .values()
                    .map(|status| status.log_size)
                    .max()
                    .unwrap_or(u64::MAX);
                let (address, meters) = (world.address(victim).to_string(), world.meters.clone());
                self.status_request = Some(world.operator.spawn(async move {
                    tokio::time::sleep(POLL_INTERVAL).await;
                    let mut client =
                        PrivacyServiceClient::new(network::connector(OPERATOR_HOST, &meters)(&address, None));
                    let call = client.get_personal_data_copies(pb::GetPersonalDataCopiesRequest {});
                    let copies = tokio::time::timeout(RPC_TIMEOUT, call).await.ok()?.ok()?.into_inner();
                    let victim_report = copies
                        .nodes
                        .iter()
                        .find(|report| report.node == victim && report.answered)?;
                    let is_complete = victim_report.missing == 0
                        && victim_report.checked >= copies.log_size
                        && copies.log_size >= max_log_size;
                    is_complete.then_some(copies.log_size)
                }));
            }
        }
    }
}

impl ActiveFault for StoreLost {
    fn tick(&mut self, world: &mut World, _: Duration) {
        self.poll_repair(world);
    }

    fn end(&mut self, _: &mut World) {}

    fn poll_healed(&mut self, world: &mut World) -> bool {
        self.poll_repair(world);
        self.complete
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.complete && self.deleted_records > 0)
            .then(|| format!("node {} fetched {} records again", self.victim, self.deleted_records))
    }
}
