//! The inspection service: announcements and amendments, queries, adjudication and departures.

use std::pin::Pin;
use std::sync::Arc;

use futures::future::ready;
use futures::{FutureExt as _, Stream, StreamExt as _, stream};
use portcullis_actors::block_in_place;
use portcullis_consensus::ReadError;
use portcullis_domain::id::{InspectionNo, Principal};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_server::InspectionService;
use portcullis_wire::inspection::{InspectionView, decode_view};
use portcullis_wire::recovery::freeze_clearance;
use prost::Message;
use tonic::{Request, Response, Status};

use super::{Asked, Gateway, Viewed};
use crate::access::Caller;
use crate::closed::{self, Course, CourseError};

/// Maximum size of the inspections in one response. gRPC clients accept 4 MiB by default.
const PAGE_BYTES: usize = 3 << 20;

#[tonic::async_trait]
impl InspectionService for Gateway {
    type WatchStream = Pin<Box<dyn Stream<Item = Result<pb::WatchResponse, Status>> + Send>>;
    type SubmitStream = super::submit::ResponseStream;

    async fn announce(&self, request: Request<pb::AnnounceRequest>) -> Result<Response<pb::AnnounceResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let salt: [u8; 16] = rand::random();
        let command = portcullis_wire::write::decode_announce(request.into_inner(), &salt)
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(portcullis_wire::write::encode_announce(&applied)))
    }

    async fn get_inspection(
        &self,
        request: Request<pb::GetInspectionRequest>,
    ) -> Result<Response<pb::GetInspectionResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let reader = self.core.reader(&asked.caller);
        let request = request.into_inner();
        let Viewed { view, read_point } = self.core.view(request.consistency, &asked).await?;
        let ledger = &view.ledger;
        let found = match request.target {
            Some(pb::get_inspection_request::Target::Inspection(no)) => {
                let no = InspectionNo(no);
                let found = match ledger.inspection(no) {
                    Some(open) => Some(Found::Open(Arc::clone(open))),
                    None => self.core.closed(&view, no).await?.map(Found::closed),
                };
                let own = found.filter(|(Found::Open(case) | Found::Closed(case, _))| reader.covers(&case.terminal));
                own.ok_or_else(|| unknown(no))?
            }
            Some(pb::get_inspection_request::Target::EquipmentId(text)) => {
                let equipment = portcullis_wire::announcement::decode_equipment("equipment_id", &text)
                    .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
                let found = match ledger
                    .open_inspection(&equipment)
                    .filter(|case| reader.covers(&case.terminal))
                {
                    Some(open) => Some(Found::Open(Arc::clone(open))),
                    None => self
                        .core
                        .last_visit(&view, &equipment, &reader)
                        .await?
                        .map(Found::closed),
                };
                found.ok_or_else(|| {
                    let detail = format!("no container {equipment} was ever announced");
                    super::absent(RefusalReason::UnknownContainer, "equipment_id", detail)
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
            Found::Open(inspection) | Found::Closed(inspection, _) => (inspection.no.0, &inspection.equipment),
        };
        self.access_log
            .record_look(&asked.caller, "case", no, container.to_string())
            .await?;
        let (inspection, course) = match (found, detail) {
            (Found::Open(inspection), InspectionView::Full) => {
                let course = match closed::course(&self.core.consensus, inspection.no).await {
                    // Omit only the timeline. The rest of an open inspection comes from the ledger.
                    Err(CourseError::Read(ReadError::IndexBehind { .. })) => Course::new(),
                    course => course.map_err(|error| super::closed::unreadable(&error))?,
                };
                (inspection, course)
            }
            (Found::Open(inspection), InspectionView::Basic) => (inspection, Course::new()),
            (Found::Closed(inspection, course), InspectionView::Full) => (inspection, course),
            (Found::Closed(inspection, _), InspectionView::Basic) => (inspection, Course::new()),
        };
        let (mut timeline, timeline_truncated) = super::log::timeline(&course, inspection.no, &reader)?;
        timeline.iter_mut().for_each(|event| freeze_clearance(ledger, event));
        Ok(Response::new(pb::GetInspectionResponse {
            inspection: Some(reader.encode_inspection(ledger, self.core.now(ledger), &inspection, detail)),
            read_point: Some(read_point),
            timeline,
            timeline_truncated: timeline_truncated || (detail == InspectionView::Full && course.is_empty()),
            trace_id: self.core.trace_of(&inspection),
        }))
    }

    async fn list_inspections(
        &self,
        request: Request<pb::ListInspectionsRequest>,
    ) -> Result<Response<pb::ListInspectionsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let reader = self.core.reader(&asked.caller);
        let request = request.into_inner();
        let consistency = request.consistency;
        let query = portcullis_wire::watch::decode_list(request, self.core.cluster)
            .map_err(|unusable| portcullis_wire::status::unusable("page_token", &unusable))?;
        let Viewed { view, read_point } = self.core.view(consistency, &asked).await?;
        let ledger = &view.ledger;
        let now = self.core.now(ledger);
        let (mut inspections, more_after): (Vec<pb::Inspection>, _) = if query.closed {
            let (found, more_after) = self.core.closed_page(&view, &query, &reader).await?;
            let found = found
                .iter()
                .map(|inspection| reader.encode_inspection(ledger, now, inspection, query.view));
            (found.collect(), more_after)
        } else {
            let first = InspectionNo(query.after.map_or(0, |after| after.0.saturating_add(1)));
            // Fetch one extra item to detect whether there is a next page.
            block_in_place(|| {
                // Fast path for a single container, which every open case page in the web console polls.
                let (first, most) = match query.container.as_ref().map(|one| ledger.open_inspection(one)) {
                    Some(open) => (open.map_or(first, |case| case.no.max(first)), 1),
                    None => (first, usize::MAX),
                };
                let mut found: Vec<_> = ledger
                    .inspections_from(first)
                    .take(most)
                    .filter(|inspection| {
                        query.matches(&ledger.shown(inspection)) && reader.covers(&inspection.terminal)
                    })
                    .take(query.page_size + 1)
                    .collect();
                let more = found.len() > query.page_size;
                found.truncate(query.page_size);
                let more_after = found.last().filter(|_| more).map(|last| last.no);
                let found = found
                    .into_iter()
                    .map(|inspection| reader.encode_inspection(ledger, now, inspection, query.view));
                (found.collect(), more_after)
            })
        };
        let more_after = cut_to_fit(&mut inspections).or(more_after);
        if query.view == InspectionView::Full {
            self.access_log
                .record_look(&asked.caller, "list", 0, String::new())
                .await?;
        }
        let next_page_token = more_after.map_or_else(String::new, |last| {
            portcullis_wire::token::encode_page_token(self.core.cluster, last, query.conditions())
        });
        Ok(Response::new(pb::ListInspectionsResponse {
            inspections,
            next_page_token,
            read_point: Some(read_point),
        }))
    }

    async fn watch(&self, request: Request<pb::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let caller = Caller::of(&request);
        let access = self.core.access.clone();
        let events = self
            .watchers
            .follow_events(request.into_inner(), caller.clone())
            .await?;
        let ended = access
            .ended(caller, "/portcullis.v1.InspectionService/Watch")
            .boxed()
            .shared();
        let why = ended.clone();
        let last = stream::once(async { why.now_or_never() }).filter_map(|why| ready(why.map(Err)));
        Ok(Response::new(Box::pin(events.take_until(ended).chain(last))))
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
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::write::decode_adjudicate(request.into_inner(), self.core.ruling_salt())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let (applied, warning) = self.core.write_warned(command, &asked).await?;
        Ok(Response::new(pb::AdjudicateResponse {
            applied: Some(portcullis_wire::write::encode_warned(&applied, warning)),
            ..portcullis_wire::write::encode_adjudicate(&applied)
        }))
    }

    async fn reserve_inspection(
        &self,
        request: Request<pb::ReserveInspectionRequest>,
    ) -> Result<Response<pb::ReserveInspectionResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::write::decode_reserve_inspection(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::ReserveInspectionResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }

    async fn authorize_removal(
        &self,
        request: Request<pb::AuthorizeRemovalRequest>,
    ) -> Result<Response<pb::AuthorizeRemovalResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::access::decode_authorize_removal(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::AuthorizeRemovalResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }

    async fn get_own_figures(
        &self,
        request: Request<pb::GetOwnFiguresRequest>,
    ) -> Result<Response<pb::GetOwnFiguresResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let Some(name) = asked.caller.proved() else {
            let why = "only a node with certificates can identify the caller";
            return Err(Status::failed_precondition(why));
        };
        let officer = Principal::new(name.to_string()).map_err(|error| Status::internal(error.to_string()))?;
        let Viewed { view, read_point } = self.core.view(request.into_inner().consistency, &asked).await?;
        let mut figures = self.queries.officer_statistics(&view, &officer).await?;
        figures.read_point = Some(read_point);
        Ok(Response::new(figures))
    }

    async fn list_similar_cases(
        &self,
        request: Request<pb::ListSimilarCasesRequest>,
    ) -> Result<Response<pb::ListSimilarCasesResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let request = request.into_inner();
        let Viewed { view, read_point } = self.core.view(request.consistency, &asked).await?;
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
        let asked = Asked::of(&self.core, &request);
        self.core
            .waiting_cases(&asked, request.into_inner())
            .await
            .map(Response::new)
    }

    async fn amend_announcement(
        &self,
        request: Request<pb::AmendAnnouncementRequest>,
    ) -> Result<Response<pb::AmendAnnouncementResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let salt: [u8; 16] = rand::random();
        let command = portcullis_wire::write::decode_amend_announcement(request.into_inner(), &salt)
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(portcullis_wire::write::encode_amend_announcement(
            &applied,
        )))
    }

    async fn withdraw_announcement(
        &self,
        request: Request<pb::WithdrawAnnouncementRequest>,
    ) -> Result<Response<pb::WithdrawAnnouncementResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::write::decode_withdraw_announcement(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::WithdrawAnnouncementResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }

    async fn record_exit(
        &self,
        request: Request<pb::RecordExitRequest>,
    ) -> Result<Response<pb::RecordExitResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::visit::decode_exit(request.into_inner(), &rand::random())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(portcullis_wire::write::encode_record_exit(&applied)))
    }

    async fn report_departure(
        &self,
        request: Request<pb::ReportDepartureRequest>,
    ) -> Result<Response<pb::ReportDepartureResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = portcullis_wire::write::decode_report_departure(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::ReportDepartureResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }
}

pub(super) fn unknown(no: InspectionNo) -> Status {
    super::absent(
        RefusalReason::UnknownInspection,
        "inspection",
        format!("there is no {no}"),
    )
}

/// The result of an inspection lookup. A closed inspection includes the events that it was rebuilt from.
enum Found {
    Open(Arc<Inspection>),
    Closed(Arc<Inspection>, Course),
}

impl Found {
    fn closed((inspection, course): (Inspection, Course)) -> Self {
        Self::Closed(Arc::new(inspection), course)
    }
}

/// Returns how many leading items of `page` fit into one response.
pub(super) fn fitting(page: &[impl Message]) -> usize {
    let mut bytes = 0;
    let fit = page.iter().take_while(|item| {
        bytes += item.encoded_len() + 16;
        bytes <= PAGE_BYTES
    });
    // A single item is always below the limit.
    fit.count().max(1)
}

/// Truncates `page` to the response size limit. If items were dropped, returns the number of the last remaining
/// inspection.
fn cut_to_fit(page: &mut Vec<pb::Inspection>) -> Option<InspectionNo> {
    let fit = fitting(page);
    if fit >= page.len() {
        return None;
    }
    page.truncate(fit);
    page.last().map(|last| InspectionNo(last.number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_ends_before_it_is_more_than_clients_take() {
        let inspection = |number| pb::Inspection {
            number,
            equipment_id: "x".repeat(8 << 10),
            ..pb::Inspection::default()
        };
        let mut page: Vec<_> = (1..=500).map(inspection).collect();
        let last = cut_to_fit(&mut page).unwrap();
        assert_eq!(last.0, page.len() as u64);
        assert!(page.len() > 300, "{}", page.len());
        assert!(page.iter().map(pb::Inspection::encoded_len).sum::<usize>() < PAGE_BYTES);
        assert_eq!(cut_to_fit(&mut page), None);
    }
}
