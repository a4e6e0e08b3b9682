//! The inspection service: announcements and amendments, queries, adjudication and departures.

use std::pin::Pin;
use std::sync::Arc;

use futures::Stream;
use portcullis_actors::block_in_place;
use portcullis_consensus::ReadError;
use portcullis_domain::detail;
use portcullis_domain::id::{InspectionNo, Principal};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_server::InspectionService;
use portcullis_wire::audience::Audience;
use portcullis_wire::inspection::{InspectionView, decode_view};
use portcullis_wire::recovery::mask_frozen_clearance;
use prost::Message;
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};
use crate::access::Caller;
use crate::closed::{self, InspectionEvents, LoadEventsError};

/// Maximum size of the inspections in one response. gRPC clients accept 4 MiB by default.
const PAGE_BYTES: usize = 3 << 20;

#[portcullis_macros::grpc_service]
impl InspectionService for GrpcServices {
    writes! {
        ReserveInspection: portcullis_wire::write::decode_reserve_inspection,
        AuthorizeRemoval: portcullis_wire::access::decode_authorize_removal,
        WithdrawAnnouncement: portcullis_wire::write::decode_withdraw_announcement,
        ReportDeparture: portcullis_wire::write::decode_report_departure,
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<pb::WatchResponse, Status>> + Send>>;
    type SubmitStream = super::submit::ResponseStream;

    async fn announce(&self, request: Request<pb::AnnounceRequest>) -> Result<Response<pb::AnnounceResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let salt: [u8; 16] = rand::random();
        let command = portcullis_wire::write::decode_announce(request.into_inner(), &salt)
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(portcullis_wire::write::encode_announce(&applied)))
    }

    async fn get_inspection(
        &self,
        request: Request<pb::GetInspectionRequest>,
    ) -> Result<Response<pb::GetInspectionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let reader = self.core.reader(&rpc.caller);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let ledger = &view.ledger;
        let found = match request.target {
            Some(pb::get_inspection_request::Target::Inspection(no)) => {
                let no = InspectionNo(no);
                let found = match ledger.inspection(no) {
                    Some(open) => Some(FoundInspection::Open(Arc::clone(open))),
                    None => self
                        .core
                        .closed_inspection(&view, no)
                        .await?
                        .map(FoundInspection::closed),
                };
                let visible = found.filter(|(FoundInspection::Open(case) | FoundInspection::Closed(case, _))| {
                    reader.covers_terminal(&case.terminal)
                });
                visible.ok_or_else(|| unknown_inspection(no))?
            }
            Some(pb::get_inspection_request::Target::EquipmentId(text)) => {
                let equipment = portcullis_wire::announcement::decode_equipment("equipment_id", &text)
                    .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
                let found = match ledger
                    .open_inspection(&equipment)
                    .filter(|case| reader.covers_terminal(&case.terminal))
                {
                    Some(open) => Some(FoundInspection::Open(Arc::clone(open))),
                    None => self
                        .core
                        .last_closed_visit(&view, &equipment, &reader)
                        .await?
                        .map(FoundInspection::closed),
                };
                found.ok_or_else(|| {
                    let detail = detail!("container-not-found", container = equipment);
                    super::refusal_status(RefusalReason::UnknownContainer, "equipment_id", detail)
                })?
            }
            None => {
                return Err(portcullis_wire::status::invalid(
                    &portcullis_wire::InvalidField::missing("inspection"),
                ));
            }
        };
        let detail = decode_view(request.view, InspectionView::Full);
        let (no, container) = match &found {
            FoundInspection::Open(inspection) | FoundInspection::Closed(inspection, _) => {
                (inspection.no.0, &inspection.equipment)
            }
        };
        self.access_log
            .record_access(&rpc.caller, "case", no, container.to_string())
            .await?;
        let (inspection, history) = match (found, detail) {
            (FoundInspection::Open(inspection), InspectionView::Full) => {
                let history = match closed::load_events(&self.core.consensus, inspection.no).await {
                    // Omit only the timeline. The rest of an open inspection comes from the ledger.
                    Err(LoadEventsError::Read(ReadError::IndexBehind { .. })) => InspectionEvents::new(),
                    history => history.map_err(|error| super::closed::history_error_status(&error))?,
                };
                (inspection, history)
            }
            (FoundInspection::Open(inspection), InspectionView::Basic) => (inspection, InspectionEvents::new()),
            (FoundInspection::Closed(inspection, history), InspectionView::Full) => (inspection, history),
            (FoundInspection::Closed(inspection, _), InspectionView::Basic) => (inspection, InspectionEvents::new()),
        };
        let (mut timeline, timeline_truncated) = super::log::timeline(&history, inspection.no, &reader)?;
        timeline
            .iter_mut()
            .for_each(|event| mask_frozen_clearance(ledger, event));
        Ok(Response::new(pb::GetInspectionResponse {
            inspection: Some(reader.encode_inspection(ledger, self.core.now(ledger), &inspection, detail)),
            read_point: Some(read_point),
            timeline,
            timeline_truncated: timeline_truncated || (detail == InspectionView::Full && history.is_empty()),
            trace_id: self.core.trace_id(&inspection),
        }))
    }

    async fn list_inspections(
        &self,
        request: Request<pb::ListInspectionsRequest>,
    ) -> Result<Response<pb::ListInspectionsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let reader = self.core.reader(&rpc.caller);
        let request = request.into_inner();
        let consistency = request.consistency;
        let query = portcullis_wire::watch::decode_list(request, self.core.cluster)
            .map_err(|error| portcullis_wire::status::invalid_query("page_token", &error))?;
        if query.unpassed_checks && reader.audience() != Audience::Customs {
            let reason = "only customs may list containers by their checks; ask an officer, analyst or auditor";
            return Err(portcullis_wire::status::denied(
                tonic::Code::PermissionDenied,
                "NOT_PERMITTED",
                reason,
            ));
        }
        let LedgerRead { view, read_point } = self.core.read_ledger(consistency, &rpc).await?;
        let ledger = &view.ledger;
        let now = self.core.now(ledger);
        let (mut inspections, next_page_after): (Vec<pb::Inspection>, _) = if query.closed {
            let (found, next_page_after) = self.core.closed_page(&view, &query, &reader).await?;
            let found = found
                .iter()
                .map(|inspection| reader.encode_inspection(ledger, now, inspection, query.view));
            (found.collect(), next_page_after)
        } else {
            let first = InspectionNo(query.after.map_or(0, |after| after.0.saturating_add(1)));
            // Fetch one extra item to detect whether there is a next page.
            block_in_place(|| {
                // Fast path for a single container, because the web console polls this query for each case page that is
                // being viewed.
                let (first, scan_limit) = match query
                    .container
                    .as_ref()
                    .map(|equipment| ledger.open_inspection(equipment))
                {
                    Some(open) => (open.map_or(first, |case| case.no.max(first)), 1),
                    None => (first, usize::MAX),
                };
                let mut found: Vec<_> = ledger
                    .inspections_from(first)
                    .take(scan_limit)
                    .filter(|inspection| {
                        query.matches(&ledger.inspection_for_clients(inspection)) && reader.lists(inspection)
                    })
                    .filter(|inspection| {
                        !query.unpassed_checks || !ledger.unpassed_checks_of_release(inspection).is_empty()
                    })
                    .take(query.page_size + 1)
                    .collect();
                let more = found.len() > query.page_size;
                found.truncate(query.page_size);
                let next_page_after = found.last().filter(|_| more).map(|last| last.no);
                let found = found
                    .into_iter()
                    .map(|inspection| reader.encode_inspection(ledger, now, inspection, query.view));
                (found.collect(), next_page_after)
            })
        };
        let next_page_after = truncate_to_fit(&mut inspections).or(next_page_after);
        if query.view == InspectionView::Full {
            self.access_log
                .record_access(&rpc.caller, "list", 0, String::new())
                .await?;
        }
        let next_page_token = next_page_after.map_or_else(String::new, |last| {
            portcullis_wire::token::encode_page_token(self.core.cluster, last, query.filter_hash())
        });
        Ok(Response::new(pb::ListInspectionsResponse {
            inspections,
            next_page_token,
            read_point: Some(read_point),
        }))
    }

    async fn watch(&self, request: Request<pb::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let caller = Caller::from_request(&request);
        let events = self
            .watchers
            .follow_events(request.into_inner(), caller.clone())
            .await?;
        self.access_log
            .record_log_read(&caller, 0, "event stream".to_owned())
            .await?;
        let method = "/portcullis.v1.InspectionService/Watch";
        Ok(Response::new(self.watchers.while_authorized(events, caller, method)))
    }

    async fn submit(
        &self,
        request: Request<tonic::Streaming<pb::SubmitRequest>>,
    ) -> Result<Response<Self::SubmitStream>, Status> {
        Ok(Response::new(self.core.submit_stream(request)))
    }

    async fn adjudicate(
        &self,
        request: Request<pb::AdjudicateRequest>,
    ) -> Result<Response<pb::AdjudicateResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = portcullis_wire::write::decode_adjudicate(request.into_inner(), Some(rand::random()))
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let (applied, warning) = self.core.write_with_warning(command, &rpc).await?;
        Ok(Response::new(pb::AdjudicateResponse {
            applied: Some(portcullis_wire::write::encode_applied_with_warning(&applied, warning)),
            ..portcullis_wire::write::encode_adjudicate(&applied)
        }))
    }

    /// Returns statistics on the calling officer's recent rulings.
    async fn get_own_figures(
        &self,
        request: Request<pb::GetOwnFiguresRequest>,
    ) -> Result<Response<pb::GetOwnFiguresResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let Some(name) = rpc.caller.authenticated_name() else {
            let detail = "only a node with certificates can identify the caller";
            return Err(Status::failed_precondition(detail));
        };
        let officer = Principal::new(name.to_string()).map_err(|error| Status::internal(error.to_string()))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.into_inner().consistency, &rpc).await?;
        let mut statistics = self.queries.officer_statistics(&view, &officer).await?;
        statistics.read_point = Some(read_point);
        Ok(Response::new(statistics))
    }

    async fn list_similar_cases(
        &self,
        request: Request<pb::ListSimilarCasesRequest>,
    ) -> Result<Response<pb::ListSimilarCasesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let mut similar = self
            .queries
            .similar_cases(&view, InspectionNo(request.inspection), request.limit)
            .await?;
        similar.read_point = Some(read_point);
        Ok(Response::new(similar))
    }

    async fn list_cases(
        &self,
        request: Request<pb::ListCasesRequest>,
    ) -> Result<Response<pb::ListCasesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        self.core
            .waiting_cases(&rpc, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn amend_announcement(
        &self,
        request: Request<pb::AmendAnnouncementRequest>,
    ) -> Result<Response<pb::AmendAnnouncementResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let salt: [u8; 16] = rand::random();
        let command = portcullis_wire::write::decode_amend_announcement(request.into_inner(), &salt)
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(portcullis_wire::write::encode_amend_announcement(
            &applied,
        )))
    }

    async fn record_exit(
        &self,
        request: Request<pb::RecordExitRequest>,
    ) -> Result<Response<pb::RecordExitResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let command = portcullis_wire::visit::decode_exit(request.into_inner(), &rand::random())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(portcullis_wire::write::encode_record_exit(&applied)))
    }
}

pub(super) fn unknown_inspection(no: InspectionNo) -> Status {
    super::refusal_status(
        RefusalReason::UnknownInspection,
        "inspection",
        detail!("inspection-not-found", inspection = no),
    )
}

/// The result of an inspection lookup. A closed inspection includes the events that it was rebuilt from.
enum FoundInspection {
    Open(Arc<Inspection>),
    Closed(Arc<Inspection>, InspectionEvents),
}

impl FoundInspection {
    fn closed((inspection, history): (Inspection, InspectionEvents)) -> Self {
        Self::Closed(Arc::new(inspection), history)
    }
}

/// Returns how many leading items of `page` fit into one response.
pub(super) fn count_within_response_limit(page: &[impl Message]) -> usize {
    let mut bytes = 0;
    let within_limit = page.iter().take_while(|item| {
        bytes += item.encoded_len() + 16;
        bytes <= PAGE_BYTES
    });
    // A single item is always below the limit.
    within_limit.count().max(1)
}

/// Truncates `page` to the response size limit. If items were dropped, returns the number of the last remaining
/// inspection.
fn truncate_to_fit(page: &mut Vec<pb::Inspection>) -> Option<InspectionNo> {
    let keep_count = count_within_response_limit(page);
    if keep_count >= page.len() {
        return None;
    }
    page.truncate(keep_count);
    page.last().map(|last| InspectionNo(last.number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_is_truncated_to_the_response_size_limit() {
        let inspection = |number| pb::Inspection {
            number,
            equipment_id: "x".repeat(8 << 10),
            ..pb::Inspection::default()
        };
        let mut page: Vec<_> = (1..=500).map(inspection).collect();
        let last = truncate_to_fit(&mut page).unwrap();
        assert_eq!(last.0, page.len() as u64);
        assert!(page.len() > 300, "{}", page.len());
        assert!(page.iter().map(pb::Inspection::encoded_len).sum::<usize>() < PAGE_BYTES);
        assert_eq!(truncate_to_fit(&mut page), None);
    }
}
