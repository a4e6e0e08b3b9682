//! The service for terminal and gate systems. Its writes use the handlers of the general services.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::stream::BoxStream;
use futures::{TryStreamExt as _, stream};
use portcullis_domain::access::Role;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{EntryNo, TerminalId};
use portcullis_domain::inspection::Inspection;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::container_instruction::{Action, WayOut};
use portcullis_proto::v1::document_service_server::DocumentService;
use portcullis_proto::v1::inspection_service_server::InspectionService;
use portcullis_proto::v1::terminal_service_server::TerminalService;
use portcullis_proto::v1::visit_service_server::VisitService;
use portcullis_wire::announcement::decode_equipment;
use portcullis_wire::audience::Audience;
use portcullis_wire::token::{FilterHash, TokenError, decode_resume_token, encode_resume_token};
use portcullis_wire::{InvalidField, status, terminal};
use tokio::sync::OwnedSemaphorePermit;
use tonic::{Code, Request, Response, Status};

use super::backpressure::with_backpressure;
use super::{Core, GrpcServices, LedgerRead, READ_RETRY_DELAY, RpcContext, read_error_status};
use crate::access::Caller;
use crate::instruction_feed::Subscription;
use crate::selector::recent_lists;

const WATCH_METHOD: &str = "/portcullis.v1.TerminalService/WatchInstructions";
const INSTRUCTIONS_PER_MESSAGE: usize = 1000;
/// Small, because a heartbeat ages in the buffer.
const BUFFERED_MESSAGES: usize = 4;

/// The state of one stream of instructions.
struct InstructionWatcher {
    core: Arc<Core>,
    caller: Caller,
    requested_terminal: Option<TerminalId>,
    terminals: Option<BTreeSet<TerminalId>>,
    filter_hash: FilterHash,
    subscription: Subscription,
    /// The token of the client's last complete copy; empty during a snapshot.
    resume_token: String,
    _permit: OwnedSemaphorePermit,
}

#[portcullis_macros::grpc_service]
impl TerminalService for GrpcServices {
    type WatchInstructionsStream = BoxStream<'static, Result<pb::WatchInstructionsResponse, Status>>;

    async fn announce_container(
        &self,
        request: Request<pb::AnnounceContainerRequest>,
    ) -> Result<Response<pb::AnnounceContainerResponse>, Status> {
        // The service's own size limit is that of documents.
        let limit = self.core.config.limits.message_bytes;
        if prost::Message::encoded_len(request.get_ref()) > limit {
            let reason = format!("the announcement exceeds {limit} bytes; send it as a document");
            return Err(status::invalid(&InvalidField::new("goods", reason)));
        }
        let decode = |request| terminal::decode_announce_container(request, &rand::random());
        let (applied, _) = self.core.write_request(request, decode).await?;
        let announced = portcullis_wire::write::encode_announce(&applied);
        Ok(Response::new(pb::AnnounceContainerResponse {
            inspection: announced.inspection,
            known: announced.known,
            unchanged_fields: announced.unchanged_fields,
        }))
    }

    async fn amend_container(
        &self,
        request: Request<pb::AmendContainerRequest>,
    ) -> Result<Response<pb::AmendContainerResponse>, Status> {
        let response = InspectionService::amend_announcement(self, request.map(terminal::general_amendment)).await?;
        Ok(response.map(|amended| pb::AmendContainerResponse {
            inspection: amended.inspection,
            changed: amended.applied.is_some_and(|applied| applied.entry.is_some()),
        }))
    }

    async fn withdraw_container(
        &self,
        request: Request<pb::WithdrawContainerRequest>,
    ) -> Result<Response<pb::WithdrawContainerResponse>, Status> {
        InspectionService::withdraw_announcement(self, request.map(terminal::general_withdrawal)).await?;
        Ok(Response::new(pb::WithdrawContainerResponse {}))
    }

    async fn send_document(
        &self,
        request: Request<pb::SendDocumentRequest>,
    ) -> Result<Response<pb::SendDocumentResponse>, Status> {
        let response = DocumentService::submit_document(self, request.map(terminal::general_document)).await?;
        Ok(response.map(terminal::summarize_document))
    }

    async fn report_arrival(
        &self,
        request: Request<pb::ReportArrivalRequest>,
    ) -> Result<Response<pb::ReportArrivalResponse>, Status> {
        let response = VisitService::record_arrival(self, request.map(terminal::general_arrival)).await?;
        Ok(response.map(|arrival| pb::ReportArrivalResponse {
            inspection: arrival.inspection,
        }))
    }

    async fn report_exit(
        &self,
        request: Request<pb::ReportExitRequest>,
    ) -> Result<Response<pb::ReportExitResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let equipment = decode_equipment("equipment_id", &request.get_ref().equipment_id)
            .map_err(|invalid| status::invalid(&invalid))?;
        let exit = InspectionService::record_exit(self, request.map(terminal::general_exit))
            .await?
            .into_inner();
        // The exit is committed, so a failed read must not fail the call.
        let observe_only = !exit.was_free
            && (self.core.read_ledger(pb::Consistency::Lease.into(), &rpc).await)
                .is_ok_and(|read| only_observes_exit(&self.core, &rpc.caller, &read.view.ledger, &equipment));
        Ok(Response::new(pb::ReportExitResponse {
            was_free: exit.was_free,
            moving: exit.moving,
            repeated: exit.applied.is_some_and(|applied| applied.entry.is_none()),
            observe_only,
        }))
    }

    async fn get_instruction(
        &self,
        request: Request<pb::GetInstructionRequest>,
    ) -> Result<Response<pb::GetInstructionResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let equipment = decode_equipment("equipment_id", &request.into_inner().equipment_id)
            .map_err(|invalid| status::invalid(&invalid))?;
        let reader = self.core.reader(&rpc.caller);
        let find = |ledger: &Ledger| {
            let open = ledger.open_inspection(&equipment);
            open.filter(|case| reader.covers_terminal(&case.terminal)).cloned()
        };
        let LedgerRead { mut view, .. } = self.core.read_ledger(pb::Consistency::Lease.into(), &rpc).await?;
        let (new_lists, mut may_be_listed) = (recent_lists(&view.ledger), false);
        if let Some(case) = find(&view.ledger).filter(|case| !new_lists.is_empty() && view.ledger.may_leave(case)) {
            drop(view);
            may_be_listed = Box::pin(
                self.watch_lists
                    .may_have_new_hit(&self.core.personal, &new_lists, &case),
            )
            .await;
            // The selector may have logged a hit in the meantime, which then no longer counts as new.
            view = self.core.read_ledger(pb::Consistency::Lease.into(), &rpc).await?.view;
        }
        let (ledger, open) = (&view.ledger, find(&view.ledger));
        let mut instruction = match &open {
            Some(case) => terminal::encode_container_instruction(ledger, case, self.core.now(ledger))
                .unwrap_or_else(|| terminal::encode_absent_container(&equipment, None)),
            None => {
                let last = self.core.last_closed_visit(&view, &equipment, &reader).await?;
                let ended = last.and_then(|(case, _)| terminal::concerns_terminals(&case).then_some(case.no));
                terminal::encode_absent_container(&equipment, ended)
            }
        };
        let log_size = view.log_size;
        let observe_only =
            only_observes_exit(&self.core, &rpc.caller, ledger, &equipment) && !ledger.has_just_left(&equipment);
        let shares_truck =
            |case: &Arc<Inspection>| ledger.shares_truck_with_stopped_container(case, self.core.now(ledger));
        let truck_must_wait = open.as_ref().is_some_and(shares_truck);
        drop(view);
        if may_be_listed && instruction.action() == Action::Leave {
            instruction.set_action(Action::Wait);
            instruction.set_way_out(WayOut::Unspecified);
        }
        if instruction.inspection != 0 {
            // A guard looks up every truck, which must not raise the alarm for bulk reads.
            self.access_log
                .record_routine_access(&rpc.caller, "case", instruction.inspection, equipment.to_string())
                .await?;
        }
        Ok(Response::new(pb::GetInstructionResponse {
            instruction: Some(instruction),
            observe_only,
            log_size,
            truck_must_wait,
        }))
    }

    async fn watch_instructions(
        &self,
        request: Request<pb::WatchInstructionsRequest>,
    ) -> Result<Response<Self::WatchInstructionsStream>, Status> {
        let caller = Caller::from_request(&request);
        let watcher = InstructionWatcher::start(self, caller.clone(), request.into_inner()).await?;
        let updates = stream::try_unfold(watcher, |mut watcher| async move {
            let messages = watcher.next_messages().await?;
            Ok::<_, Status>(Some((stream::iter(messages), watcher)))
        });
        let messages = with_backpressure(
            updates.try_flatten(),
            BUFFERED_MESSAGES,
            self.core.config.limits.stream_idle,
        );
        Ok(Response::new(self.watchers.while_authorized(
            messages,
            caller,
            WATCH_METHOD,
        )))
    }
}

/// Always false for terminal systems, which could otherwise probe for holds on unannounced containers.
fn only_observes_exit(core: &Core, caller: &Caller, ledger: &Ledger, equipment: &EquipmentId) -> bool {
    let reader = core.reader(caller);
    let is_guard = caller
        .authenticated_name()
        .is_some_and(|name| ledger.grant_for(name, &[Role::Guard], None).is_some());
    (is_guard || reader.audience() == Audience::Customs)
        && ledger
            .open_inspection(equipment)
            .is_none_or(|case| reader.covers_terminal(&case.terminal))
        && ledger.only_observes_exit(equipment)
}

impl InstructionWatcher {
    async fn start(
        services: &GrpcServices,
        caller: Caller,
        request: pb::WatchInstructionsRequest,
    ) -> Result<Self, Status> {
        let core = Arc::clone(&services.watchers.core);
        let requested_terminal = (!request.terminal.is_empty())
            .then(|| request.terminal.parse::<TerminalId>())
            .transpose()
            .map_err(|error| status::invalid(&InvalidField::new("terminal", error.to_string())))?;
        let terminals = watched_terminals(&core, &caller, requested_terminal.as_ref())?;
        let names = terminals.iter().flatten().map(ToString::to_string).collect();
        let filter_hash = FilterHash::of(&[vec![WATCH_METHOD.to_owned()], names]);
        let since = match decode_resume_token(&request.resume_token, core.cluster, filter_hash) {
            Err(error @ (TokenError::Malformed | TokenError::OtherCall)) if !request.resume_token.is_empty() => {
                return Err(status::invalid_token("resume_token", error));
            }
            position => position.ok().map(|entry| entry.0),
        };
        let permit = services.watchers.take_slot()?;
        let subscription = services.instructions.subscribe(terminals.clone(), since).await;
        Ok(Self {
            core,
            caller,
            requested_terminal,
            terminals,
            filter_hash,
            subscription: subscription.map_err(|error| read_error_status(&error))?,
            resume_token: request.resume_token,
            _permit: permit,
        })
    }

    /// Waits for an update and splits it into messages. Only the last one advances the token.
    async fn next_messages(&mut self) -> Result<Vec<Result<pb::WatchInstructionsResponse, Status>>, Status> {
        let update = self
            .subscription
            .next()
            .await
            .map_err(|error| read_error_status(&error))?;
        if watched_terminals(&self.core, &self.caller, self.requested_terminal.as_ref())? != self.terminals {
            let detail = "the caller's terminals have changed; watch again";
            return Err(status::unavailable("TERMINALS_CHANGED", detail, READ_RETRY_DELAY));
        }
        if update.reset {
            self.resume_token.clear();
        }
        let count = update.instructions.len().div_ceil(INSTRUCTIONS_PER_MESSAGE).max(1);
        let mut instructions = update.instructions.into_iter();
        let messages = (1..=count).map(|number| {
            let complete = number == count;
            if complete {
                self.resume_token = encode_resume_token(self.core.cluster, EntryNo(update.log_size), self.filter_hash);
            }
            Ok(pb::WatchInstructionsResponse {
                reset: update.reset && number == 1,
                instructions: instructions.by_ref().take(INSTRUCTIONS_PER_MESSAGE).collect(),
                resume_token: self.resume_token.clone(),
                complete,
                log_size: if complete { update.log_size } else { 0 },
                // A heartbeat behind a long transfer could be stale when it arrives.
                heartbeat_at_ms: update.heartbeat_at_ms.filter(|_| count == 1),
            })
        });
        Ok(messages.collect())
    }
}

/// Returns the terminals of a watch, or `None` for the whole port.
fn watched_terminals(
    core: &Core,
    caller: &Caller,
    requested: Option<&TerminalId>,
) -> Result<Option<BTreeSet<TerminalId>>, Status> {
    let reader = core.reader(caller);
    let missing = match requested {
        Some(terminal) if reader.covers_terminal(terminal) => return Ok(Some([terminal.clone()].into())),
        Some(terminal) => format!("terminal {terminal}"),
        None if reader.terminals().is_some_and(BTreeSet::is_empty) => "any terminal".to_owned(),
        None => return Ok(reader.terminals().cloned()),
    };
    let detail = format!("the caller has no role at {missing}; ask an administrator to grant one");
    Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail))
}
