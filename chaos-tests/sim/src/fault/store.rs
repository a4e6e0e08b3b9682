//! Deletes a node's personal data store, then waits, as an operator would, until the node reports it complete again.

use std::time::Duration;

use portcullis_consensus::Disk as _;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;

use super::{Active, may_spoil, serving};
use crate::control::{Asked, DESK};
use crate::network;
use crate::personal_data::{files, stored};
use crate::world::{Claim, World};

const CALL: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(50);

struct StoreLost {
    victim: u64,
    records: usize,
    /// The pending status request. If the store is complete, it yields the log size that the report covers.
    report: Option<Asked<Option<u64>>>,
    complete: bool,
}

pub(super) fn begin(world: &mut World, victim: u64) -> Option<Box<dyn Active>> {
    // Require all nodes to be serving, because a node that is still starting may turn out to be corrupted.
    if !may_spoil(world) || serving(world) != world.members() {
        return None;
    }
    world.kill(victim);
    let machine = &world.slot(victim).machine;
    let records = stored(machine).len();
    for file in files(machine) {
        // Another fault may make the removal fail, which only means that less data is lost.
        let _ = machine.disk.remove(&file);
    }
    world.refilling = true;
    world.start(victim);
    Some(Box::new(StoreLost {
        victim,
        records,
        report: None,
        complete: false,
    }))
}

impl StoreLost {
    fn watch(&mut self, world: &mut World) {
        let victim = self.victim;
        match self.report.as_ref().map(Asked::take) {
            _ if self.complete => {}
            // The node was removed, and removal waits until the other nodes have the data.
            _ if world.slot(victim).gone => (self.complete, world.refilling) = (true, false),
            Some(None) => {}
            Some(Some(Some(log_size))) => {
                let stored = stored(&world.slot(victim).machine);
                world.claims.push(Claim {
                    node: victim,
                    log_size,
                    stored,
                });
                (self.complete, world.refilling) = (true, false);
            }
            None | Some(Some(None)) => {
                let newest = world
                    .statuses()
                    .values()
                    .map(|status| status.log_size)
                    .max()
                    .unwrap_or(u64::MAX);
                let (at, meters) = (world.address(victim).to_string(), world.meters.clone());
                self.report = Some(world.control.ask(async move {
                    tokio::time::sleep(PAUSE).await;
                    let mut client = PrivacyServiceClient::new(network::connector(DESK, &meters)(&at, None));
                    let call = client.get_personal_data_copies(pb::GetPersonalDataCopiesRequest {});
                    let copies = tokio::time::timeout(CALL, call).await.ok()?.ok()?.into_inner();
                    let own = copies.nodes.iter().find(|one| one.node == victim && one.answered)?;
                    let is_complete = own.missing == 0 && own.checked >= copies.log_size && copies.log_size >= newest;
                    is_complete.then_some(copies.log_size)
                }));
            }
        }
    }
}

impl Active for StoreLost {
    fn tick(&mut self, world: &mut World, _: Duration) {
        self.watch(world);
    }

    fn end(&mut self, _: &mut World) {}

    fn over(&mut self, world: &mut World) -> bool {
        self.watch(world);
        self.complete
    }

    fn proof(&mut self, _: &mut World) -> Option<String> {
        (self.complete && self.records > 0)
            .then(|| format!("node {} fetched {} records again", self.victim, self.records))
    }
}
