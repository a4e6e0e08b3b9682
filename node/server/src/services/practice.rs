//! Practice exercises for image analysts. This service proposes no commands and stores no images.

use std::collections::BTreeSet;

use futures::stream;
use portcullis_consensus::Blocking;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, InspectionNo, TerminalId};
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::Tier;
use portcullis_domain::reading::{ImageStrip, ReadingContent};
use portcullis_domain::retention::Fate;
use portcullis_domain::search::{Disposition, Query};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::practice_service_server::PracticeService;
use portcullis_scans::practice::Exercise;
use portcullis_wire::case_list::goods_summary;
use portcullis_wire::practice::{
    decode_exercise_id, decode_submitted_marks, encode_exercise_id, encode_feedback, encode_image,
};
use portcullis_wire::reading::decode_reading;
use portcullis_wire::reading_blob::readings_from_blob;
use portcullis_wire::status;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status};

use super::GrpcServices;
use super::backpressure::with_backpressure;
use super::search::query_error_status;
use crate::access::Caller;
use crate::access::methods::TRAINEES;

/// Number of recently released containers that exercises are drawn from.
const MAX_CANDIDATES: usize = 1_000;
/// Maximum number of scans tried when generating one exercise.
const MAX_ATTEMPTS: usize = 24;

#[portcullis_macros::grpc_service]
impl PracticeService for GrpcServices {
    type GetPracticeImageStream = ReceiverStream<Result<pb::GetPracticeImageResponse, Status>>;

    async fn draw_practice(
        &self,
        request: Request<pb::DrawPracticeRequest>,
    ) -> Result<Response<pb::DrawPracticeResponse>, Status> {
        let (_permit, caller) = (self.readings.acquire_permit()?, Caller::from_request(&request));
        let mut pool = self.cleared_inspections(&caller).await?;
        for _ in 0..MAX_ATTEMPTS {
            if pool.is_empty() {
                break;
            }
            let index = rand::random_range(0..pool.len());
            let (no, seed) = (pool.remove(index), rand::random());
            match self.cleared_scan(&caller, no).await {
                Ok(scan) => {
                    if scan.into_exercise(seed).await?.is_some() {
                        let exercise = encode_exercise_id(no, seed);
                        return Ok(Response::new(pb::DrawPracticeResponse { exercise }));
                    }
                }
                // The image has probably expired, and so have older ones. The pool is sorted newest first, so drop the
                // candidates after this one, but at most half of the pool.
                Err(status) if status.code() == Code::NotFound => pool.truncate(index.max(pool.len() / 2)),
                Err(status) => return Err(status),
            }
        }
        let detail = "no cleared scan is available for practice; try again when scanned containers have been released";
        Err(status::reading_missing("", detail))
    }

    async fn get_practice_image(
        &self,
        request: Request<pb::GetPracticeImageRequest>,
    ) -> Result<Response<Self::GetPracticeImageStream>, Status> {
        let (permit, caller, request) = (
            self.readings.acquire_permit()?,
            Caller::from_request(&request),
            request.into_inner(),
        );
        let (no, seed) = decode_exercise_id(&request.exercise).map_err(|invalid| status::invalid(&invalid))?;
        let scan = self.cleared_scan(&caller, no).await?;
        let goods = scan.goods.clone();
        let strips = match request.original {
            true => scan.strips,
            false => scan.into_exercise(seed).await?.ok_or_else(scan_unavailable)?.strips,
        };
        let detail = "practice".to_owned();
        self.access_log.record_access(&caller, "readings", no.0, detail).await?;
        let messages = encode_image(strips, goods).map(move |message| {
            let _held = &permit;
            Ok(message)
        });
        let idle_timeout = self.core.config.limits.stream_idle;
        Ok(Response::new(with_backpressure(
            stream::iter(messages),
            1,
            idle_timeout,
        )))
    }

    async fn judge_practice(
        &self,
        request: Request<pb::JudgePracticeRequest>,
    ) -> Result<Response<pb::JudgePracticeResponse>, Status> {
        let (_permit, caller, request) = (
            self.readings.acquire_permit()?,
            Caller::from_request(&request),
            request.into_inner(),
        );
        let (no, seed) = decode_exercise_id(&request.exercise).map_err(|invalid| status::invalid(&invalid))?;
        let marks = decode_submitted_marks(&request.marks).map_err(|invalid| status::invalid(&invalid))?;
        let scan = self.cleared_scan(&caller, no).await?;
        let exercise = scan.into_exercise(seed).await?.ok_or_else(scan_unavailable)?;
        let marks_on_object = marks.iter().map(|mark| exercise.is_hit_by(mark)).collect();
        let object = exercise.object.map(|(shape, location)| (shape.name(), location));
        Ok(Response::new(encode_feedback(object, marks_on_object)))
    }
}

struct ClearedScan {
    strips: Vec<ImageStrip>,
    manifest: Manifest,
    goods: String,
}

impl ClearedScan {
    async fn into_exercise(self, seed: u64) -> Result<Option<Exercise>, Status> {
        let task = Blocking::Threads.run(move || Ok(Exercise::new(self.strips, &self.manifest, seed)));
        task.await
            .map_err(|error| status::internal(&format!("projecting an object: {error}")))
    }
}

impl GrpcServices {
    /// Returns the terminals whose scans the caller may practise on. `None` means all terminals.
    fn practice_terminals(&self, caller: &Caller) -> Option<BTreeSet<TerminalId>> {
        let name = caller.authenticated_name()?;
        self.core.consensus.with_ledger(|ledger| {
            let grants = ledger.grants().map(|(grant, _)| grant);
            let caller_grants = grants.filter(|grant| grant.name == *name && TRAINEES.contains(&grant.role));
            caller_grants.map(|grant| grant.terminal.clone()).collect()
        })
    }

    /// Returns the cleared inspections that the caller may practise on, newest first.
    async fn cleared_inspections(&self, caller: &Caller) -> Result<Vec<InspectionNo>, Status> {
        let (terminals, size) = (self.practice_terminals(caller), self.core.consensus.view().log_size);
        let found = self.queries.index.read(size, move |reader| {
            let query = Query {
                tiers: vec![Tier::Release, Tier::Review],
                dispositions: vec![Disposition::Released],
                ..Query::default()
            };
            let (mut cleared, mut seen) = (Vec::new(), 0);
            let collect_cleared = |case: Inspection| {
                cleared.extend(cleared_image(&case).map(|_| case.no));
                seen += 1;
                seen < MAX_CANDIDATES
            };
            match &terminals {
                Some(terminals) => reader.search_at_terminals(terminals, &query, collect_cleared)?,
                None => reader.search(&query, collect_cleared)?,
            };
            Ok(cleared)
        });
        found.await.map_err(query_error_status)
    }

    /// Loads a cleared scan. Rechecks eligibility, because the inspection number comes from the caller and a release
    /// can be revoked.
    async fn cleared_scan(&self, caller: &Caller, no: InspectionNo) -> Result<ClearedScan, Status> {
        let (view, terminals) = (self.core.consensus.view(), self.practice_terminals(caller));
        let describe = |case: &Inspection| {
            let covered = terminals
                .as_ref()
                .is_none_or(|allowed| allowed.contains(&case.terminal));
            let digest = cleared_image(case).filter(|_| covered)?;
            Some((digest, Manifest::clone(&case.manifest), goods_summary(case)))
        };
        let found = match view.ledger.inspection(no) {
            Some(open) => describe(open),
            None => self
                .core
                .closed_inspection(&view, no)
                .await?
                .and_then(|(closed, _)| describe(&closed)),
        };
        let (digest, manifest, goods) = found.ok_or_else(scan_unavailable)?;
        let blob = self.readings.load_blob(digest).await?.ok_or_else(scan_unavailable)?;
        let blob = self.reading_expander().expand(blob).await?;
        let damaged = || status::internal(&format!("readings {digest} cannot be decoded"));
        let mut strips = Vec::new();
        for signed in readings_from_blob(&blob).map_err(|_| damaged())? {
            if let ReadingContent::ImageStrip(strip) = decode_reading(&signed.body).map_err(|_| damaged())?.content {
                strips.push(strip);
            }
        }
        Ok(ClearedScan {
            strips,
            manifest,
            goods,
        })
    }
}

/// Returns the digest of the latest side-view X-ray image if the container was released, was never held, and every
/// image review was clear.
fn cleared_image(case: &Inspection) -> Option<Digest> {
    let cleared = matches!(case.stage, Stage::Released | Stage::Departed)
        && Disposition::of(case) == Disposition::Released
        && !case.is_exercise()
        && Fate::of(case) == Fate::Released
        && case.image_reviews.iter().all(|item| item.outcome == Some(ImageVerdict::Clear))
        // A scan of several containers, or one that was reassigned, may show a container that has not been cleared.
        && case.scans.iter().all(|item| item.scan.containers <= 1 && !item.detached);
    let mut evidence = case.evidence.iter().rev().map(|recorded| &recorded.evidence);
    let image = evidence.find(|item| item.modality == Modality::Radiography && item.readings.is_some())?;
    cleared.then_some(image.digest)
}

/// Returns the same error for every cause, so that it reveals nothing about a case.
fn scan_unavailable() -> Status {
    status::reading_missing(
        "exercise",
        "the scan of this exercise is not available; draw another one",
    )
}
