//! The outlook, the lanes' calendars and the terminals' service standards.

use portcullis_actors::block_in_place;
use portcullis_planning::outlook::Depth;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::planning_service_server::PlanningService;
use portcullis_wire::calendar::{decode_change_lane_calendar, decode_set_service_standard};
use portcullis_wire::invalid::InvalidField;
use portcullis_wire::outlook::encode_outlook;
use portcullis_wire::write::encode_applied;
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};
use crate::planning::AbsentDevices;

const CONTAINERS_MAX: u32 = 10_000;

#[portcullis_macros::grpc_service]
impl PlanningService for GrpcServices {
    async fn get_outlook(
        &self,
        request: Request<pb::GetOutlookRequest>,
    ) -> Result<Response<pb::GetOutlookResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        if request.containers_max > CONTAINERS_MAX {
            let invalid = InvalidField::new("containers_max", format!("must be at most {CONTAINERS_MAX}"));
            return Err(portcullis_wire::status::invalid(&invalid));
        }
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let (ledger, reader) = (&view.ledger, self.core.reader(&rpc.caller));
        let (now, absent) = (
            self.core.now(ledger),
            AbsentDevices::reported(ledger, &self.core.heartbeats),
        );
        let mut workloads = block_in_place(|| absent.workloads(ledger, now));
        workloads.retain(|workload| {
            let is_requested = request.terminal.is_empty() || workload.terminal.as_str() == request.terminal;
            is_requested && reader.covers_terminal(&workload.terminal)
        });
        let depth = if request.brief { Depth::Brief } else { Depth::Full };
        let (mut terminals, listed) = (Vec::new(), request.containers_max as usize);
        for workload in workloads {
            let history = self.outlooks.history(&workload.terminal);
            let played = self.outlooks.play(ledger, workload, depth).await;
            let encode = || encode_outlook(&played.ledger, &played.workload, &played.outlook, &history, listed);
            terminals.push(block_in_place(encode));
        }
        Ok(Response::new(pb::GetOutlookResponse {
            terminals,
            read_point: Some(read_point),
            now_ms: now.0,
        }))
    }

    async fn change_lane_calendar(
        &self,
        request: Request<pb::ChangeLaneCalendarRequest>,
    ) -> Result<Response<pb::ChangeLaneCalendarResponse>, Status> {
        let applied = self.core.write_request(request, decode_change_lane_calendar).await?;
        Ok(Response::new(pb::ChangeLaneCalendarResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn set_service_standard(
        &self,
        request: Request<pb::SetServiceStandardRequest>,
    ) -> Result<Response<pb::SetServiceStandardResponse>, Status> {
        let applied = self.core.write_request(request, decode_set_service_standard).await?;
        Ok(Response::new(pb::SetServiceStandardResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }
}
