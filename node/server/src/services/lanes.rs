//! Defining, removing, opening, closing and listing lanes; devices attach through [`super::attach`].

use std::collections::BTreeMap;
use std::pin::Pin;

use futures::Stream;
use portcullis_actors::block_in_place;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{InspectionNo, LaneId, TerminalId};
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::Workload;
use portcullis_planning::outlook::waits_now;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::lane_service_server::LaneService;
use portcullis_wire::detail::encode_detail;
use portcullis_wire::device_duty::{decode_change_device_duty, encode_lane_duties};
use tonic::{Request, Response, Status, Streaming};

use super::{GrpcServices, LedgerRead, RpcContext};
use crate::access::Caller;
use crate::access::methods::DEVICE_DUTY_READERS;
use crate::planning::AbsentDevices;

#[portcullis_macros::grpc_service]
impl LaneService for GrpcServices {
    writes! {
        DefineLane: portcullis_wire::write::decode_define_lane,
        RemoveLane: portcullis_wire::write::decode_remove_lane,
        OpenLane: portcullis_wire::write::decode_open_lane,
        CloseLane: portcullis_wire::write::decode_close_lane,
        ChangeDeviceDuty: decode_change_device_duty,
    }

    type AttachStream = Pin<Box<dyn Stream<Item = Result<pb::LaneMessage, Status>> + Send>>;

    async fn attach(
        &self,
        request: Request<Streaming<pb::DeviceMessage>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let caller = Caller::from_request(&request);
        let stream = self.devices.attach_device(&caller, request.into_inner()).await?;
        Ok(Response::new(Box::pin(stream)))
    }

    async fn list_lanes(
        &self,
        request: Request<pb::ListLanesRequest>,
    ) -> Result<Response<pb::ListLanesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let ledger = &view.ledger;
        let now = self.core.now(ledger);
        let reader = self.core.reader(&rpc.caller);
        let sees_duties = self.core.access.has_role(&rpc.caller, DEVICE_DUTY_READERS);
        let includes_terminal = |terminal: &TerminalId| {
            reader.covers_terminal(terminal) && (request.terminal.is_empty() || terminal.as_str() == request.terminal)
        };
        let is_visible = |no: &u64| {
            let case = ledger.inspection(InspectionNo(*no));
            case.is_none_or(|case| reader.covers_terminal(&case.terminal))
        };
        let absent = AbsentDevices::reported(ledger, &self.core.heartbeats);
        let workloads = block_in_place(|| absent.workloads(ledger, now));
        let waiting = BTreeMap::from_iter(
            workloads
                .iter()
                .map(|workload| (&workload.terminal, waits_ms(workload))),
        );
        let mut lanes: Vec<_> = ledger
            .lanes()
            .filter(|(_, lane)| includes_terminal(&lane.spec.terminal))
            .map(|(id, lane)| {
                let queued = waiting.get(&lane.spec.terminal).map_or(0, |waits| waits.len() as u32);
                let placement = ledger.placement(&ActorKey::Lane(id));
                let mut encoded = portcullis_wire::lane::encode_lane(lane, placement, queued, ledger.drift_charts());
                encoded.next_inspection = encoded.next_inspection.filter(is_visible);
                encoded.current_inspection = encoded.current_inspection.filter(is_visible);
                encoded.scanned = self.lane_stats.scanned_count(id, now);
                encoded.observe_only = ledger.is_observe_only(id);
                encoded.scanners = portcullis_wire::scan::encode_lane_scanners(ledger, id, now);
                if sees_duties {
                    encoded.duties = encode_lane_duties(ledger, id, now, reader.audience());
                }
                encoded
            })
            .collect();
        let mut obstacles =
            block_in_place(|| ledger.lane_obstacles(now, &|lane, device| absent.contains(lane, device)));
        for lane in &mut lanes {
            let number = lane.definition.as_ref().map_or(0, |definition| definition.lane);
            let id = LaneId(number);
            lane.absent = absent.of_lane(id).map(ToString::to_string).collect();
            lane.calendar = portcullis_wire::calendar::encode_calendar(ledger, id, now);
            lane.cycle_s = ledger.lane_cycle_s(id);
            if let Some(obstacle) = obstacles.remove(&id) {
                (lane.obstacle, lane.obstacle_facts) = (obstacle.to_string(), Some(encode_detail(&obstacle)));
            }
            if let Some(last_change) = self.core.read_leaf(lane.entry).await? {
                lane.changed_at_ms = last_change.at.0;
            }
            // The log entry that last opened or closed the lane has the reason and its author.
            let Some(switch_entry) = ledger.lane_switch_entry(id) else {
                continue;
            };
            let Some(leaf) = self.core.read_leaf(switch_entry.0).await? else {
                continue;
            };
            if let Event::LaneSwitched { reason, .. } = leaf.event {
                lane.reason = reason;
            }
            if let Actor::External { principal, .. } = leaf.actor {
                lane.reason_by = principal.to_string();
            }
        }
        let included = waiting.iter().filter(|(terminal, _)| includes_terminal(terminal));
        let longest_wait_ms = included.flat_map(|(_, waits)| waits).copied().max().unwrap_or(0);
        let definitions: Vec<_> = lanes.iter().filter_map(|lane| lane.definition.as_ref()).collect();
        let lane_ids: Vec<_> = definitions.iter().map(|definition| LaneId(definition.lane)).collect();
        Ok(Response::new(pb::ListLanesResponse {
            lanes,
            read_point: Some(read_point),
            longest_wait_ms,
            usual_wait_ms: self.lane_stats.median_wait_ms(&lane_ids, now),
        }))
    }
}

/// Returns how long each container in a terminal's queue has waited. It is the queue that the outlook starts from.
fn waits_ms(workload: &Workload) -> Vec<u64> {
    let queue = workload.containers.iter().filter(|one| waits_now(one, workload.now));
    Vec::from_iter(queue.map(|one| workload.now.millis_since(one.waiting.ready_at)))
}
