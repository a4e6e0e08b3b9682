//! The reading room service, through which image analysts go on duty, receive X-ray images and submit verdicts.

pub(super) mod permissions;
mod references;
mod reviewed;

use portcullis_consensus::View;
use portcullis_domain::command::{ExternalBody, ImageReviewCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{Digest, EntryNo, Principal};
use portcullis_domain::image_review::{ImageReport, ImageReview, ImageVerdict, ReviewGround};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_room_service_server::ReadingRoomService;
use portcullis_wire::context::Context;
use portcullis_wire::inspection::encode_image_review;
use portcullis_wire::reading_room::{
    decode_analyst, decode_image_report, encode_analyst_view, encode_analyst_work, encode_reading_room,
    fill_texts_from_note,
};
use portcullis_wire::status;
use portcullis_wire::write::encode_applied;
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};

use super::examinations::find_inspection;
use super::{GrpcServices, LedgerRead, RpcContext};
use crate::access::methods::CUSTOMS_ROLES;
use crate::image_allocator::allocate;
use crate::personal::Kind;

#[portcullis_macros::grpc_service]
impl ReadingRoomService for GrpcServices {
    async fn start_duty(
        &self,
        request: Request<pb::StartDutyRequest>,
    ) -> Result<Response<pb::StartDutyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let terminals = self
            .core
            .consensus
            .with_ledger(|ledger| permissions::analyst_terminals(ledger, &rpc.caller));
        let command = ImageReviewCommand::StartDuty { terminals };
        let (applied, work) = self.write_and_allocate(context, command, &rpc).await?;
        Ok(Response::new(pb::StartDutyResponse {
            applied: Some(applied),
            work,
        }))
    }

    async fn end_duty(&self, request: Request<pb::EndDutyRequest>) -> Result<Response<pb::EndDutyResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let analyst = match request.analyst.as_str() {
            "" => context.principal.clone(),
            name => decode_analyst("analyst", name).map_err(|invalid| status::invalid(&invalid))?,
        };
        if analyst != context.principal {
            permissions::check_supervisor(&self.core, &rpc.caller, &analyst)?;
        }
        let command = context.command(ExternalBody::ImageReview(ImageReviewCommand::EndDuty { analyst }));
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::EndDutyResponse { applied }))
    }

    async fn get_image_work(
        &self,
        request: Request<pb::GetImageWorkRequest>,
    ) -> Result<Response<pb::GetImageWorkResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let name = rpc
            .caller
            .authenticated_name()
            .map_or(request.principal, ToString::to_string);
        let analyst = decode_analyst("principal", &name).map_err(|invalid| status::invalid(&invalid))?;
        let work = self.image_work(&view, &rpc.caller.principal(analyst), &rpc).await?;
        Ok(Response::new(pb::GetImageWorkResponse {
            work: Some(work),
            read_point: Some(read_point),
        }))
    }

    async fn submit_image_verdict(
        &self,
        request: Request<pb::SubmitImageVerdictRequest>,
    ) -> Result<Response<pb::SubmitImageVerdictResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let report = self.prepare_report(request.report).await?;
        Box::pin(self.check_image_exists(EntryNo(request.review), &report, &rpc)).await?;
        let command = ImageReviewCommand::Read {
            review: EntryNo(request.review),
            report,
            // Decides whether the image is sampled for review by a second analyst.
            lot: rand::random(),
        };
        let (applied, work) = self.write_and_allocate(context, command, &rpc).await?;
        Ok(Response::new(pb::SubmitImageVerdictResponse {
            applied: Some(applied),
            work,
        }))
    }

    async fn arbitrate_image(
        &self,
        request: Request<pb::ArbitrateImageRequest>,
    ) -> Result<Response<pb::ArbitrateImageResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let (review, report) = (EntryNo(request.review), self.prepare_report(request.report).await?);
        Box::pin(self.check_image_exists(review, &report, &rpc)).await?;
        // Catch up first: authorizing the caller's terminal requires the review to be in the local ledger.
        self.core.read_ledger(pb::Consistency::Lease.into(), &rpc).await?;
        let command = context.command(ExternalBody::ImageReview(ImageReviewCommand::Arbitrate {
            review,
            report,
        }));
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::ArbitrateImageResponse { applied }))
    }

    async fn get_reading_room(
        &self,
        request: Request<pb::GetReadingRoomRequest>,
    ) -> Result<Response<pb::GetReadingRoomResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let with_disputes = self.core.access.has_role(&rpc.caller, CUSTOMS_ROLES);
        let room = encode_reading_room(&view.ledger, self.core.now(&view.ledger), with_disputes);
        if !room.disputes.is_empty() {
            self.access_log
                .record_routine_access(&rpc.caller, "list", 0, "disputed images".to_owned())
                .await?;
        }
        Ok(Response::new(pb::GetReadingRoomResponse {
            read_point: Some(read_point),
            ..room
        }))
    }

    async fn get_image_reviews(
        &self,
        request: Request<pb::GetImageReviewsRequest>,
    ) -> Result<Response<pb::GetImageReviewsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        if !case.image_reviews.is_empty() {
            self.access_log
                .record_access(&rpc.caller, "notes", case.no.0, case.equipment.to_string())
                .await?;
        }
        let mut reviews = Vec::new();
        for review in &case.image_reviews {
            let mut encoded = encode_image_review(&case, review);
            let notes = self.reading_notes(&view, review).await?;
            for (reading, note) in encoded.readings.iter_mut().zip(notes) {
                fill_texts_from_note(reading, &self.core.personal.note_text(note).await?);
            }
            reviews.push(encoded);
        }
        Ok(Response::new(pb::GetImageReviewsResponse {
            reviews,
            read_point: Some(read_point),
        }))
    }

    async fn list_image_reviews(
        &self,
        request: Request<pb::ListImageReviewsRequest>,
    ) -> Result<Response<pb::ListImageReviewsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let page = reviewed::list(&self.queries, &view, request).await?;
        self.access_log
            .record_access(&rpc.caller, "list", 0, "image reviews".to_owned())
            .await?;
        Ok(Response::new(pb::ListImageReviewsResponse {
            read_point: Some(read_point),
            ..page
        }))
    }

    async fn list_reference_images(
        &self,
        request: Request<pb::ListReferenceImagesRequest>,
    ) -> Result<Response<pb::ListReferenceImagesResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let terminals = permissions::reference_terminals(&self.core, &view.ledger, &rpc.caller, request.inspection)?;
        let case = find_inspection(&self.core, &view, request.inspection).await?;
        let found = references::list(&self.queries, case, terminals).await?;
        self.access_log
            .record_routine_access(&rpc.caller, "list", request.inspection, "reference images".to_owned())
            .await?;
        Ok(Response::new(pb::ListReferenceImagesResponse {
            read_point: Some(read_point),
            ..found
        }))
    }
}

impl GrpcServices {
    /// Refuses the verdict `Clear` if the image is lost. The ledger cannot check this, because it has no access to blob
    /// storage.
    async fn check_image_exists(&self, review: EntryNo, report: &ImageReport, rpc: &RpcContext) -> Result<(), Status> {
        if report.verdict != ImageVerdict::Clear {
            return Ok(());
        }
        let LedgerRead { view, .. } = self.core.read_ledger(pb::Consistency::Lease.into(), rpc).await?;
        // If the review is not open, the ledger either refuses the verdict or returns a retry's cached result.
        let Some(open) = view.ledger.open_review(review) else {
            return Ok(());
        };
        let case = find_inspection(&self.core, &view, open.inspection.0).await?;
        let mut image_digests = Vec::from_iter(
            case.review_evidence(&open.review)
                .iter()
                .map(|record| record.evidence.digest),
        );
        if image_digests.is_empty() {
            image_digests.extend(open.review.task.views.iter().map(|(_, digest)| *digest));
        }
        for digest in image_digests {
            if !self.scans.are_readings_available(digest).await? {
                let detail = detail!("review-image-lost", review);
                return Err(status::refused(&Refusal::typed(
                    RefusalReason::InvalidArgument,
                    "verdict",
                    detail,
                )));
            }
        }
        Ok(())
    }

    /// Decodes a report, and puts its texts into the personal data store.
    async fn prepare_report(&self, report: Option<pb::ImageReport>) -> Result<ImageReport, Status> {
        let (mut report, note) = decode_image_report(report).map_err(|invalid| status::invalid(&invalid))?;
        if let Some(note) = note {
            report.note = Some(self.core.personal.put(Kind::Note, note.into()).await?);
        }
        Ok(report)
    }

    /// Commits an analyst's command, then allocates and returns the analyst's images if time permits. Errors after the
    /// commit are ignored, so that the caller still sees the success.
    async fn write_and_allocate(
        &self,
        context: Context,
        command: ImageReviewCommand,
        rpc: &RpcContext,
    ) -> Result<(pb::Applied, Option<pb::ImageWork>), Status> {
        let (core, analyst, deadline) = (&self.core, context.principal.clone(), Instant::now() + rpc.timeout);
        let applied = core
            .write(context.command(ExternalBody::ImageReview(command)), rpc)
            .await?;
        let work = async {
            // A follower may not have applied the writes yet.
            core.read_ledger(pb::Consistency::Lease.into(), rpc).await?;
            allocate(&core.consensus, &core.port_time).await;
            let LedgerRead { view, .. } = core.read_ledger(pb::Consistency::Lease.into(), rpc).await?;
            self.image_work(&view, &analyst, rpc).await
        };
        let work = timeout_at(deadline, Box::pin(work)).await.ok().and_then(Result::ok);
        Ok((encode_applied(&applied), work))
    }

    /// Returns the note of each reading, which here means one analyst's verdict on the image. If a scan was reassigned
    /// or shows several containers, a review can inherit readings from another inspection. Their notes stay with that
    /// inspection.
    async fn reading_notes(&self, view: &View, review: &ImageReview) -> Result<Vec<Option<Digest>>, Status> {
        let mut readings = Vec::from_iter(review.all_readings().cloned());
        let mut current = review.clone();
        while let (ReviewGround::Reassigned(no) | ReviewGround::Shared(no), Some(first)) =
            (current.task.ground, current.task.inherited.first())
        {
            let case = find_inspection(&self.core, view, no.0).await?;
            let mut earlier = case.image_reviews.iter().filter(|candidate| candidate.id < current.id);
            let Some(origin) = earlier.rfind(|candidate| {
                candidate
                    .all_readings()
                    .any(|reading| reading.at == first.at && reading.by == first.by)
            }) else {
                break;
            };
            for reading in &mut readings {
                let original = origin
                    .readings
                    .iter()
                    .find(|candidate| candidate.at == reading.at && candidate.by == reading.by);
                reading.report.note = reading
                    .report
                    .note
                    .or(original.and_then(|candidate| candidate.report.note));
            }
            current = origin.clone();
        }
        Ok(readings.iter().map(|reading| reading.report.note).collect())
    }

    async fn image_work(&self, view: &View, analyst: &Principal, rpc: &RpcContext) -> Result<pb::ImageWork, Status> {
        let (ledger, mut tasks) = (&view.ledger, Vec::new());
        for open in permissions::allocated_reviews(ledger, analyst) {
            let case = find_inspection(&self.core, view, open.inspection.0).await?;
            self.access_log
                .record_routine_access(&rpc.caller, "case", case.no.0, case.equipment.to_string())
                .await?;
            tasks.push(pb::ImageTask {
                review: open.review.id.0,
                inspection: Some(encode_analyst_view(&case, &case.review_evidence(&open.review))),
            });
        }
        Ok(encode_analyst_work(ledger, self.core.now(ledger), analyst, tasks))
    }
}
