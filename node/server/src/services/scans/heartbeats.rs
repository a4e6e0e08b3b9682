//! Receives heartbeats from scanner gateways and replicates those that the ledger needs.

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scanner_gateway_service_server::ScannerGatewayService;
use portcullis_wire::scan::decode_scanner_name;
use portcullis_wire::status;
use tonic::{Request, Response, Status};

use super::check_terminal;
use crate::access::methods::SCAN_SUBMITTERS;
use crate::services::{GrpcServices, LedgerRead, RpcContext};

/// A gateway counts as silent after this long without a replicated heartbeat. Long enough for a failover or a restart of the gateway.
const HEARTBEAT_VALIDITY: Duration = Duration::from_secs(60);

#[portcullis_macros::grpc_service]
impl ScannerGatewayService for GrpcServices {
    async fn send_heartbeat(
        &self,
        request: Request<pb::SendHeartbeatRequest>,
    ) -> Result<Response<pb::SendHeartbeatResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let id = decode_scanner_name("scanner", &request.scanner).map_err(|error| status::invalid(&error))?;
        let LedgerRead { view, .. } = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?;
        let ledger = &view.ledger;
        let scanner = ledger
            .require_scanner(&id)
            .map_err(|refusal| status::refused(&refusal))?;
        check_terminal(ledger, &rpc, SCAN_SUBMITTERS, &scanner.spec.terminal)?;
        if request.unread_files > 0 {
            // File names can contain licence plates, so they are omitted from the log.
            let detail = detail!("scanner-files-unscreened", scanner = id);
            let alarm = AlarmKey::Record(id.clone());
            if ledger.is_new_alarm_cause(&alarm, &detail) {
                let command = ClusterCommand::raise_alarm(alarm, detail);
                self.core.propose(CommandBody::Cluster(command), &rpc).await?;
            }
        }
        if request.waiting {
            return Ok(Response::new(pb::SendHeartbeatResponse {}));
        }
        // A drill only takes the scanner out of the plan. Delaying its records could delay an alarm.
        let folder_readable = !request.folder_unreadable && !self.drills.faults.has_failed(&id);
        let (now, clock) = (self.core.now(ledger), self.core.port_time.rate);
        // After a restore, the gateway must resend the records that the cluster lost. Its reported backlog omits them
        // until it has noticed the restore, so ignore the backlog until then.
        let recovery_awaits_gateway = ledger.awaits_gateway(&id);
        let has_caught_up = recovery_awaits_gateway
            && request.caught_up_cluster_id == ledger.cluster().map(|cluster_id| cluster_id.to_string());
        let backlog = request
            .backlog_ms
            .filter(|_| has_caught_up || !recovery_awaits_gateway)
            .map(Duration::from_millis);
        let delivered_until = backlog.map(|backlog| Timestamp(now.0.saturating_sub(clock.port_ms(backlog))));
        // Whether a record without a container number is still waiting to be matched to a container on this lane.
        let has_pending_join = scanner
            .lane()
            .zip(delivered_until)
            .is_some_and(|(lane, until)| ledger.has_unjoined_record(lane, until));
        if has_caught_up || has_pending_join || scanner.should_replicate_heartbeat(now, folder_readable) {
            let command = ClusterCommand::ScannerHeartbeat {
                scanner: id,
                valid_ms: clock.port_ms(HEARTBEAT_VALIDITY),
                delivered_until,
                folder_readable,
            };
            self.core.propose(CommandBody::Cluster(command), &rpc).await?;
        }
        Ok(Response::new(pb::SendHeartbeatResponse {}))
    }
}
