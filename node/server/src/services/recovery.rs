//! The disaster recovery service: reports possible data loss after a restore and manages the freeze that keeps all
//! containers in the port until two officers confirm the recovery.

use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::recovery_service_server::RecoveryService;
use portcullis_wire::recovery::{decode_confirm, decode_place_holds, decode_report_stopped, encode_recovery};
use portcullis_wire::status;
use portcullis_wire::write::encode_applied;
use tonic::{Request, Response, Status};

use super::targeting::invalid;
use super::{GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext};

#[portcullis_macros::grpc_service]
impl RecoveryService for GrpcServices {
    writes! {
        // Records which containers the cluster had stopped before it was restored.
        ReportStopped: decode_report_stopped,
        PlaceRecoveryHolds: decode_place_holds,
    }

    async fn get_recovery(
        &self,
        request: Request<pb::GetRecoveryRequest>,
    ) -> Result<Response<pb::GetRecoveryResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        // The list of predecessor clusters is incomplete until bootstrap has finished.
        let cluster = view.ledger.cluster().ok_or_else(|| {
            status::unavailable(
                RefusalReason::NotFounded.as_str(),
                "the cluster is still starting",
                READ_RETRY_DELAY,
            )
        })?;
        let audience = self.core.reader(&rpc.caller).audience();
        Ok(Response::new(pb::GetRecoveryResponse {
            read_point: Some(read_point),
            ..encode_recovery(cluster, &view.ledger, audience, request.with_entries)
        }))
    }

    async fn confirm_recovery(
        &self,
        request: Request<pb::ConfirmRecoveryRequest>,
    ) -> Result<Response<pb::ConfirmRecoveryResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = decode_confirm(request.into_inner()).map_err(invalid)?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::ConfirmRecoveryResponse {
            applied: Some(encode_applied(&applied)),
            frozen: applied.answer == Answer::AwaitsOfficer,
        }))
    }
}
