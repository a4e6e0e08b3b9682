//! The pilot service: during a pilot, the port's existing inspection process runs alongside this system. This service
//! records the results of that process as a reference, and reports the pilot's progress.

use jiff::tz::TimeZone;
use portcullis_documents::container_list::results;
use portcullis_domain::command::{ExternalBody, RolloutCommand};
use portcullis_domain::id::LaneId;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::rollout::{ReferenceResult, RowProblem};
use portcullis_domain::search::Query;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::pilot_service_server::PilotService;
use portcullis_reports::pilot::{ShipmentCounter, period, progress};
use portcullis_wire::pilot::{decode_results, encode_enforcement, encode_progress, encode_row};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::examinations::{check_officer_terminal, find_inspection};
use super::search::query_error_status;
use super::{GrpcServices, RpcContext};

const QUORUM: i32 = pb::Consistency::Quorum as i32;
/// The maximum number of search results read for one row of an uploaded results file. The search matches substrings, so
/// without this limit a short container number could scan the whole index.
const MAX_MATCHES_PER_ROW: usize = 200;
/// Number of recently concluded cases examined when counting shipments.
const SHIPMENT_CASES_MAX: usize = 1000;

#[portcullis_macros::grpc_service]
impl PilotService for GrpcServices {
    async fn record_reference_results(
        &self,
        request: Request<pb::RecordReferenceResultsRequest>,
    ) -> Result<Response<pb::RecordReferenceResultsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let decoded = decode_results(request.results).map_err(|invalid| status::invalid(&invalid))?;
        let view = self.core.read_ledger(QUORUM, &rpc).await?.view;
        let mut results = Vec::new();
        for (inspection, outcome) in decoded {
            let case = find_inspection(&self.core, &view, inspection.0).await?;
            check_officer_terminal(&view, &rpc, &case)?;
            results.push(ReferenceResult {
                inspection,
                equipment: case.equipment.clone(),
                outcome,
            });
        }
        let command = context.command(ExternalBody::Rollout(RolloutCommand::RecordResults(results)));
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::RecordReferenceResultsResponse { applied }))
    }

    async fn preview_reference_results(
        &self,
        request: Request<pb::PreviewReferenceResultsRequest>,
    ) -> Result<Response<pb::PreviewReferenceResultsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let content = request.into_inner().content;
        let log_size = self.core.read_ledger(QUORUM, &rpc).await?.view.log_size;
        let zone = TimeZone::get(&self.core.config.time_zone).unwrap_or(TimeZone::UTC);
        let caller = self.core.reader(&rpc.caller);
        let locale = self.core.list_locale();
        // Parse the file inside the index read, which limits concurrency and runs off the async threads.
        let previewed = self.queries.index.read(log_size, move |index| {
            let rows = match results::read_with_detail(&content, locale) {
                Ok(rows) => rows,
                Err(detail) => return Ok(Err(detail)),
            };
            let mut matches = Vec::new();
            for row in &rows {
                let (mut visits, mut seen) = (Vec::new(), 0);
                if let Ok(parsed) = &row.parsed
                    && parsed.equipment.as_str().len() >= Query::MIN_CONTAINER_FRAGMENT_LEN
                {
                    let query = Query {
                        container: parsed.equipment.as_str().to_owned(),
                        ..Query::default()
                    };
                    index.search(&query, |case| {
                        let is_real = !case.is_exercise() && case.stage != Stage::Withdrawn;
                        if is_real && case.equipment == parsed.equipment && caller.covers_terminal(&case.terminal) {
                            visits.push((case.no, local_scan_time_ms(&case, &zone)));
                        }
                        seen += 1;
                        seen < MAX_MATCHES_PER_ROW
                    })?;
                }
                matches.push(
                    row.parsed
                        .clone()
                        .and_then(|parsed| parsed.select_visit(&visits).map(|no| (no, parsed.outcome))),
                );
            }
            let encoded = rows.into_iter().zip(&matches).map(|(row, matched)| {
                let conflicts = matched.is_ok_and(|(no, outcome)| {
                    matches
                        .iter()
                        .flatten()
                        .any(|(other_no, other_outcome)| *other_no == no && *other_outcome != outcome)
                });
                encode_row(
                    row.line,
                    row.cells,
                    if conflicts { Err(RowProblem::Conflict) } else { *matched },
                )
            });
            Ok(Ok(Vec::from_iter(encoded)))
        });
        let rows = previewed
            .await
            .map_err(query_error_status)?
            .map_err(|detail| status::invalid_typed("content", &detail))?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "search".to_owned())
            .await?;
        Ok(Response::new(pb::PreviewReferenceResultsResponse { rows }))
    }

    async fn get_pilot_progress(
        &self,
        request: Request<pb::GetPilotProgressRequest>,
    ) -> Result<Response<pb::GetPilotProgressResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let view = self
            .core
            .read_ledger(request.into_inner().consistency, &rpc)
            .await?
            .view;
        let now = self.core.now(&view.ledger);
        let computed = self
            .queries
            .index
            .report(view.log_size, move |source| progress(source, now));
        let computed = computed
            .await
            .map_err(query_error_status)?
            .map_err(|error| status::internal(&error.to_string()))?;
        let shipments = self.queries.index.read(view.log_size, move |index| {
            let mut shipments = ShipmentCounter::default();
            index.last_concluded(SHIPMENT_CASES_MAX, |case| {
                if period(now).contains(case.announced_at) {
                    shipments.add(&case);
                }
            })?;
            Ok(shipments.count)
        });
        let shipments = shipments.await.map_err(query_error_status)?;
        Ok(Response::new(encode_progress(computed, shipments)))
    }

    async fn preview_enforcement(
        &self,
        request: Request<pb::PreviewEnforcementRequest>,
    ) -> Result<Response<pb::PreviewEnforcementResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let lane = LaneId(request.into_inner().lane);
        let view = self.core.read_ledger(QUORUM, &rpc).await?.view;
        if view.ledger.lane(lane).is_none() {
            return Err(status::invalid(&InvalidField::new(
                "lane",
                format!("there is no {lane}; see `lane ls`"),
            )));
        }
        let caller = self.core.reader(&rpc.caller);
        let mut cases = view.ledger.inspections_to_review_if_enforcing(lane);
        cases.retain(|case| caller.covers_terminal(&case.terminal));
        Ok(Response::new(encode_enforcement(&cases)))
    }
}

/// Returns the local wall-clock time of a visit's first scan, falling back to its announcement, in milliseconds
/// since 1970.
fn local_scan_time_ms(case: &Inspection, zone: &TimeZone) -> u64 {
    // A detached scan turned out to show another container.
    let captured = case
        .scans
        .iter()
        .filter(|record| !record.detached)
        .map(|record| record.scan.captured_at);
    let at = captured
        .chain(case.conclusion.iter().map(|record| record.at))
        .min()
        .unwrap_or(case.announced_at);
    let offset_s = jiff::Timestamp::from_millisecond(at.0.cast_signed()).map_or(0, |at| zone.to_offset(at).seconds());
    at.0.saturating_add_signed(i64::from(offset_s) * 1000)
}
