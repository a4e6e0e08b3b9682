//! The document service: applies submitted files and serves their stored originals.

mod apply;
mod asides;
mod foreign;
mod gas_remarks;
mod interchange;
mod list;
mod omitted;
mod preview;
mod read;
mod refusals;
mod structured;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use bytes::Bytes;
use portcullis_actors::block_in_place;
use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::ledger::Ledger;
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::document_service_server::DocumentService;
use portcullis_wire::document::{BYTES_MAX, Submission, add_findings, decode_digest, decode_submission, finish};
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};

use self::apply::Attempt;
use self::refusals::Refusals;
use super::{Asked, Core, Gateway, Viewed};
use crate::personal::{Lookup, not_applied};
use crate::selector::Lists;

/// Maximum size of the chunk of an original returned in one response.
const PAGE_BYTES: usize = 2 << 20;
/// Minimum memory charge per file, which bounds the number of documents in progress.
const WEIGHT_MIN: usize = 64 << 10;

/// Admission control for the documents that this node is processing.
pub(super) struct Intake {
    /// Bounds memory use, with one permit per byte of input.
    budget: Arc<Semaphore>,
    /// One lock per document, so that a retry waits for the previous attempt.
    turns: Mutex<BTreeMap<Digest, Weak<Semaphore>>>,
}

impl Intake {
    pub(super) fn new() -> Self {
        Self {
            budget: Arc::new(Semaphore::new(BYTES_MAX + (BYTES_MAX >> 2))),
            turns: Mutex::default(),
        }
    }

    async fn admit(&self, original: &Record) -> Option<[OwnedSemaphorePermit; 2]> {
        let turn = {
            let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
            turns.retain(|_, turn| turn.strong_count() > 0);
            let turn = turns.get(&original.id()).and_then(Weak::upgrade);
            let turn = turn.unwrap_or_else(|| Arc::new(Semaphore::new(1)));
            turns.insert(original.id(), Arc::downgrade(&turn));
            turn
        };
        let turn = turn.acquire_owned().await.ok()?;
        // A workbook unpacks to many times its size.
        let factor = if original.bytes().starts_with(b"PK") { 1_000 } else { 1 };
        let bytes = original
            .bytes()
            .len()
            .saturating_mul(factor)
            .clamp(WEIGHT_MIN, BYTES_MAX);
        let memory = Arc::clone(&self.budget).acquire_many_owned(u32::try_from(bytes).ok()?);
        Some([turn, memory.await.ok()?])
    }
}

#[tonic::async_trait]
impl DocumentService for Gateway {
    async fn submit_document(
        &self,
        request: Request<pb::SubmitDocumentRequest>,
    ) -> Result<Response<pb::SubmitDocumentResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        submit(
            &self.core,
            &self.documents,
            self.lists.clone(),
            asked,
            request.into_inner(),
        )
        .await
        .map(Response::new)
    }

    async fn get_document(
        &self,
        request: Request<pb::GetDocumentRequest>,
    ) -> Result<Response<pb::GetDocumentResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let request = request.into_inner();
        let id = decode_digest(&request.sha256).map_err(|invalid| status::invalid(&invalid))?;
        // Make sure that this replica has applied every acknowledged erasure.
        let view = core.view(pb::Consistency::Lease.into(), &asked).await?.view;
        core.personal.caught_up(view.log_size).await?;
        let (state, content) = match core.personal.document(id).await? {
            Lookup::Found(content) => (pb::PersonalDataState::Stored, content),
            Lookup::Erased => (pb::PersonalDataState::Erased, Vec::new()),
            Lookup::Missing => (pb::PersonalDataState::Unavailable, Vec::new()),
        };
        let rest = usize::try_from(request.offset)
            .ok()
            .and_then(|offset| content.get(offset..));
        let Some(rest) = rest.or(content.is_empty().then_some(&[])) else {
            let why = format!("the document has {} bytes", content.len());
            return Err(status::invalid(&InvalidField::new("offset", why)));
        };
        if state == pb::PersonalDataState::Stored {
            self.access_log
                .record_look(&asked.caller, "document", 0, id.to_string())
                .await?;
        }
        Ok(Response::new(pb::GetDocumentResponse {
            state: state.into(),
            content: Bytes::copy_from_slice(&rest[..rest.len().min(PAGE_BYTES)]),
            size_bytes: content.len() as u64,
        }))
    }

    async fn list_documents(
        &self,
        request: Request<pb::ListDocumentsRequest>,
    ) -> Result<Response<pb::ListDocumentsResponse>, Status> {
        let (core, asked) = (&self.core, Asked::of(&self.core, &request));
        let request = request.into_inner();
        let Viewed { view, read_point } = core.view(request.consistency, &asked).await?;
        let no = super::privacy::open_or_closed(core, &view, InspectionNo(request.inspection))
            .await?
            .no;
        core.personal.completed(view.log_size).await?;
        let documents = core.personal.read(move |store| store.documents_of(no)).await?;
        let encode = |(id, size): (Digest, u32)| pb::StoredDocument {
            sha256: Bytes::copy_from_slice(&id.0),
            size_bytes: size.into(),
        };
        Ok(Response::new(pb::ListDocumentsResponse {
            documents: documents.into_iter().map(encode).collect(),
            read_point: Some(read_point),
        }))
    }
}

/// Applies a document. Once admitted, it is processed to completion even if the caller stops waiting.
async fn submit(
    core: &Arc<Core>,
    intake: &Intake,
    lists: Lists,
    asked: Asked,
    request: pb::SubmitDocumentRequest,
) -> Result<pb::SubmitDocumentResponse, Status> {
    let deadline = Instant::now() + asked.within;
    let submission = decode_submission(request).map_err(|invalid| status::invalid(&invalid))?;
    let original = Arc::new(block_in_place(|| Record::document(submission.content.to_vec())));
    let begin = ExternalBody::Document(submission.begin(original.id()));
    let begin = submission.context.clone().command(begin);
    // Authorize the caller before the expensive parsing.
    core.access.sign(&asked.caller, &mut begin.clone())?;
    let Ok(Some(permits)) = timeout_at(deadline, intake.admit(&original)).await else {
        return Err(status::unknown(
            "this node is still applying an earlier copy of the document, or other documents",
        ));
    };
    let (core, within) = (Arc::clone(core), core.config.limits.call);
    let work = tokio::spawn(async move {
        let (_permits, asked) = (permits, Asked { within, ..asked });
        let work = Box::pin(read_and_apply(&core, &lists, &asked, &submission, original, begin));
        core.stop.run_until_cancelled(work).await
    });
    match timeout_at(deadline, work).await {
        Ok(Ok(Some(result))) => result,
        Ok(_) => Err(status::unknown("the node stopped working on the document")),
        Err(_) => Err(status::unknown("the document is still being applied")),
    }
}

fn port_of(core: &Core) -> read::Port<'_> {
    read::Port {
        locodes: &core.config.cluster.locodes,
        now: core.port_time.now(),
        time_zone: jiff::tz::TimeZone::get(&core.config.time_zone).unwrap_or(jiff::tz::TimeZone::UTC),
        cluster_version: core.consensus.peek(Ledger::version),
    }
}

async fn read_and_apply(
    core: &Core,
    lists: &Lists,
    asked: &Asked,
    submission: &Submission,
    original: Arc<Record>,
    begin: ExternalCommand,
) -> Result<pb::SubmitDocumentResponse, Status> {
    let document = block_in_place(|| read::read(submission, &port_of(core)));
    let mut document = match document {
        Ok(document) => document,
        Err(invalid) => {
            // An invalid option is a caller error unrelated to the containers, so report only unreadable content.
            if invalid.field == "content" {
                Box::pin(report_unreadable(core, asked, submission, original)).await?;
            }
            return Err(status::invalid(&invalid));
        }
    };
    block_in_place(|| core.keep_gas_remarks_of_document(&mut document));
    Box::pin(asides::screen(core, lists, &mut document)).await?;
    let names = block_in_place(|| Record::document_names(&original, document.names.iter().map(String::as_str)));
    let begun = core.write(begin, asked).await?;
    let viewed = core.view(pb::Consistency::Lease.into(), asked).await;
    let view = viewed.map_err(not_applied)?.view;
    let mut attempt = Attempt {
        core,
        asked,
        submission,
        ledger: &view.ledger,
        begun: begun.number,
        original: Arc::clone(&original),
        names: names.map(Arc::new),
        is_readable: true,
        stored: false,
    };
    if let Err(status) = attempt.apply(&mut document.messages).await {
        let items = document.messages.iter().flat_map(|message| &message.items);
        let open = items.filter(|item| item.result.applied.is_none());
        let containers = Vec::from_iter(open.filter_map(|item| item.result.equipment_id.parse().ok()));
        Box::pin(core.personal.report_refused(&containers, &status)).await;
        return Err(status);
    }
    foreign::conceal(core, asked, &mut document.messages).await?;
    let messages = document.messages.into_iter().map(|message| pb::DocumentMessage {
        containers: message.items.into_iter().map(|item| item.result).collect(),
        ..message.header
    });
    let mut response = pb::SubmitDocumentResponse {
        applied: Some(encode_applied(&begun)),
        sha256: Bytes::copy_from_slice(&original.id().0),
        format: document.format.into(),
        messages: messages.collect(),
        ..pb::SubmitDocumentResponse::default()
    };
    add_findings(&mut response.findings, &document.findings);
    finish(&mut response);
    Ok(response)
}

async fn report_unreadable(
    core: &Core,
    asked: &Asked,
    submission: &Submission,
    original: Arc<Record>,
) -> Result<(), Status> {
    let refusals = block_in_place(|| Refusals::of_unreadable(submission));
    if refusals.summary().is_none() {
        return Ok(());
    }
    let viewed = core.view(pb::Consistency::Lease.into(), asked).await;
    let view = viewed.map_err(not_applied)?.view;
    let mut attempt = Attempt {
        core,
        asked,
        submission,
        ledger: &view.ledger,
        begun: view.ledger.number(),
        original,
        names: None,
        is_readable: false,
        stored: false,
    };
    attempt.report_refusals(refusals, false).await
}
