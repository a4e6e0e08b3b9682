//! The scan service: installed scanners, the intake of their records, and officers' access to them.

mod analysis;
mod full_disk;
mod heartbeats;
mod identify;
mod ids;
mod intake;
mod interpretation;
mod plates;
mod reanalysis;
mod records;
mod repair;
mod stored;
mod upload;

use std::sync::{Arc, Mutex};

use portcullis_actors::ModelCache;
use portcullis_domain::access::Role;
use portcullis_domain::id::{Digest, TerminalId};
use portcullis_ledger::{Ledger, Scope};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scan_service_server::ScanService;
use portcullis_scans::originals::Originals;
use portcullis_wire::device_duty::encode_duty;
use portcullis_wire::scan::{decode_define_scanner, decode_remove_scanner, encode_scanner, encode_scanner_health};
use portcullis_wire::status;
use tokio::sync::Semaphore;
use tonic::{Code, Request, Response, Status};

use super::reading_room::permissions;
use super::readings::Readings;
use super::{Core, GrpcServices, LedgerRead, RpcContext};
use crate::access::missing_role_message;
use crate::inference::Inference;

/// Limit on concurrent decoding and interpretation. Further scans wait, which bounds memory and leaves CPU time for
/// Raft.
const MAX_CONCURRENT_SCANS: usize = 2;

/// Stores submitted records, and interprets stored ones for the actors of this node.
pub(super) struct Scans {
    core: Arc<Core>,
    readings: Arc<Readings>,
    inference: Inference,
    models: ModelCache,
    decode_slots: Semaphore,
    /// A record of a trailer with several containers is interpreted once per container. This caches the record's
    /// revision and decoded files between those calls, so that the files are decoded only once.
    last_trailer: Mutex<Option<(Digest, Originals)>>,
    refused_records: full_disk::RefusedRecords,
}

impl Scans {
    pub(super) fn new(core: Arc<Core>, readings: Arc<Readings>, inference: Inference) -> Self {
        Self {
            core,
            readings,
            inference,
            models: ModelCache::default(),
            decode_slots: Semaphore::new(MAX_CONCURRENT_SCANS),
            last_trailer: Mutex::default(),
            refused_records: full_disk::RefusedRecords::default(),
        }
    }
}

/// Refuses a caller whose roles are limited to other terminals. The per-method check has already verified that the
/// caller has one of `roles`.
fn check_terminal(ledger: &Ledger, rpc: &RpcContext, roles: &[Role], terminal: &TerminalId) -> Result<(), Status> {
    let scope = Scope::Terminal(terminal.clone());
    match rpc.caller.authenticated_name() {
        Some(name)
            if ledger.grant_for(name, roles, None).is_some()
                && ledger.grant_for(name, roles, Some(&scope)).is_none() =>
        {
            Err(status::denied(
                Code::PermissionDenied,
                "NOT_PERMITTED",
                &missing_role_message(ledger, name, roles),
            ))
        }
        _ => Ok(()),
    }
}

#[portcullis_macros::grpc_service]
impl ScanService for GrpcServices {
    writes! {
        DefineScanner: decode_define_scanner,
        RemoveScanner: decode_remove_scanner,
    }

    async fn submit_scan(
        &self,
        request: Request<pb::SubmitScanRequest>,
    ) -> Result<Response<pb::SubmitScanResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        Box::pin(
            self.scans
                .submit(&rpc, request.into_inner(), intake::Submitter::Gateway),
        )
        .await
        .map(Response::new)
    }

    async fn identify_scan(
        &self,
        request: Request<pb::IdentifyScanRequest>,
    ) -> Result<Response<pb::IdentifyScanResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let inspection = Box::pin(self.scans.reassign(&rpc, request.into_inner())).await?.0;
        Ok(Response::new(pb::IdentifyScanResponse { inspection }))
    }

    async fn get_scan_records(
        &self,
        request: Request<pb::GetScanRecordsRequest>,
    ) -> Result<Response<pb::GetScanRecordsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let response = self.scans.get_records(&rpc, request).await?;
        self.access_log
            .record_access(&rpc.caller, "parties", request.inspection, "scan records".to_owned())
            .await?;
        Ok(Response::new(response))
    }

    async fn get_scan_file(
        &self,
        request: Request<pb::GetScanFileRequest>,
    ) -> Result<Response<pb::GetScanFileResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, .. } = self.core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?;
        let is_allocated_image =
            request.decode && permissions::is_allocated(&view.ledger, &rpc.caller, request.inspection);
        permissions::check_scan_file(&self.core, &rpc.caller, is_allocated_image)?;
        let response = self.scans.get_file(&view, request).await?;
        let detail = format!("file {} of the scan with pass {}", request.file, request.pass);
        let (log, caller, no) = (&self.access_log, &rpc.caller, request.inspection);
        match is_allocated_image {
            true => log.record_routine_access(caller, "readings", no, detail).await?,
            false => log.record_access(caller, "readings", no, detail).await?,
        }
        Ok(Response::new(response))
    }

    async fn list_scanners(
        &self,
        request: Request<pb::ListScannersRequest>,
    ) -> Result<Response<pb::ListScannersResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.get_ref().consistency, &rpc).await?;
        let (ledger, reader) = (&view.ledger, self.core.reader(&rpc.caller));
        let is_visible = |terminal: &TerminalId| {
            let scope = Scope::Terminal(terminal.clone());
            let may_submit = |name| ledger.grant_for(name, &[Role::Device], Some(&scope)).is_some();
            reader.covers_terminal(terminal) || rpc.caller.authenticated_name().is_some_and(may_submit)
        };
        let visible = ledger.scanners().filter(|scanner| is_visible(&scanner.spec.terminal));
        let now = self.core.now(ledger);
        let encode = |scanner: &portcullis_ledger::Scanner| pb::list_scanners_response::Scanner {
            state: encode_scanner_health(ledger, scanner, now).into(),
            duty: encode_duty(ledger, &scanner.spec.id, &scanner.sensors(), now, reader.audience()),
            ..encode_scanner(scanner, now)
        };
        Ok(Response::new(pb::ListScannersResponse {
            scanners: visible.map(encode).collect(),
            read_point: Some(read_point),
            cluster_id: self.core.cluster.to_string(),
        }))
    }
}
