//! Proposes the commands of a document in batches, and skips those that an earlier attempt has applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_actors::block_in_place;
use portcullis_consensus::ProposeError;
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{CommandBody, DocumentCommand, ExternalBody, ExternalCommand, StoredDocument};
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, RequestId};
use portcullis_domain::outcome::Outcome;
use portcullis_ledger::Ledger;
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_wire::context::Context;
use portcullis_wire::document::{Submission, encode_document_refusal, mark_declined, record_step_outcome};
use portcullis_wire::status::{self, WriteFailure};
use tokio::time::timeout;
use tonic::Status;

use super::bills::{is_applied_to_bill, report_joins};
use super::omitted::cancel_omitted;
use super::read::{Item, Message};
use super::refusals::{Refusals, repeated_corrections};
use crate::actor_ports::command_without_timestamp;
use crate::services::{Core, RpcContext, write_error_status};

/// Maximum commands in flight per document. Lane commands can commit between batches.
const BATCH_SIZE: usize = 256;

/// One attempt to apply a document.
pub(super) struct ApplyAttempt<'a> {
    pub(super) core: &'a Core,
    pub(super) rpc: &'a RpcContext,
    pub(super) submission: &'a Submission,
    /// The ledger state after the request's first command, whose number is `begin_command`.
    pub(super) ledger: &'a Ledger,
    pub(super) begin_command: CommandNo,
    /// The submitted file.
    pub(super) original: Arc<Record>,
    /// The names that occur in the file, so that an erasure request can find the file.
    pub(super) names: Option<Arc<Record>>,
    /// Whether the document could be parsed. If not, the original is not stored, because an erasure could not find the
    /// names in it.
    pub(super) is_readable: bool,
    /// Whether `original` and `names` have been stored on a quorum.
    pub(super) is_original_stored: bool,
}

/// One container of a document, with the request id that makes its command idempotent.
type Step<'a> = (RequestId, &'a mut Item);

impl ApplyAttempt<'_> {
    /// Applies the messages and fills in each item's result. After an error, any part of the document may have been
    /// applied.
    pub(super) async fn apply(&mut self, messages: &mut [Message]) -> Result<(), Status> {
        let container_filter = self.submission.only.as_ref().map_or("", EquipmentId::as_str);
        let end_marker_id = self.step_request_id(&format!("end {container_filter}"))?;
        let already_completed = self.ledger.document_outcome(&end_marker_id).is_some();
        let listed_counts: Vec<usize> = messages.iter().map(|message| message.items.len()).collect();
        block_in_place(|| cancel_omitted(messages, self.original.id(), self.ledger));
        for (number, (message, listed_count)) in messages.iter_mut().zip(listed_counts).enumerate() {
            // `cancel_omitted` has appended cancellations after the listed items. For a resubmitted document, keep only
            // those that the first submission also attempted. Their refusals are then reported again, but containers
            // announced since then are not cancelled.
            if already_completed {
                for item in message.items.split_off(listed_count) {
                    let id = self.step_request_id(&format!("{number} {} 1", item.result.equipment_id))?;
                    message.items.extend(self.ledger.document_outcome(&id).map(|_| item));
                }
            }
            if listed_count == 0
                && message.supersedes.is_some()
                && message.header.function() == pb::MessageFunction::Cancellation
            {
                self.check_cancellation_matches(number, message).await?;
            }
        }
        let mut steps: Vec<Step<'_>> = Vec::new();
        for (number, message) in messages.iter_mut().enumerate() {
            let mut seen: BTreeMap<String, u32> = BTreeMap::new();
            for item in message.items.iter_mut().filter(|item| item.command.is_some()) {
                let occurrence = seen.entry(item.result.equipment_id.clone()).or_default();
                *occurrence += 1;
                steps.push((
                    self.step_request_id(&format!("{number} {} {occurrence}", item.result.equipment_id))?,
                    item,
                ));
            }
        }
        self.apply_steps(steps, already_completed).await?;
        self.end_waits(messages, already_completed).await?;
        self.report_refusals(Refusals::from_messages(self.submission, messages), already_completed)
            .await?;
        if messages
            .iter()
            .flat_map(|message| &message.items)
            .any(is_applied_to_bill)
        {
            let read = self.core.read_ledger(pb::Consistency::Lease.into(), self.rpc).await;
            let view = read.map_err(|error| status::outcome_unknown(error.message()))?.view;
            block_in_place(|| report_joins(messages, &view.ledger));
        }
        match already_completed {
            true => Ok(()),
            false => self.write(end_marker_id, DocumentCommand::End).await,
        }
    }

    /// Ends the waits that a repeated document would have ended the first time.
    async fn end_waits(&mut self, messages: &[Message], already_completed: bool) -> Result<(), Status> {
        let (mut corrections, mut steps) = (repeated_corrections(self.submission, messages, self.ledger), Vec::new());
        for (number, (wait, item)) in corrections.iter_mut().enumerate() {
            let step = format!("again {wait} {number} {}", item.result.equipment_id);
            steps.push((self.step_request_id(&step)?, item));
        }
        self.apply_steps(steps, already_completed).await
    }

    /// Raises the refused-document alarm and attaches the document's content to the visits that it references.
    pub(super) async fn report_refusals(
        &mut self,
        mut refusals: Refusals,
        already_completed: bool,
    ) -> Result<(), Status> {
        let Some(summary) = refusals.summary().filter(|_| !self.submission.simulated) else {
            return Ok(());
        };
        let id = self.step_request_id(&format!("refused {summary}"))?;
        if self.ledger.document_outcome(&id).is_none() {
            let (terminal, document) = (self.submission.terminal.clone(), self.original.id());
            self.write(
                id,
                DocumentCommand::Refuse {
                    terminal,
                    document,
                    what: summary,
                },
            )
            .await?;
        }
        let mut steps = Vec::new();
        for (number, item) in refusals.items.iter_mut().enumerate() {
            steps.push((
                self.step_request_id(&format!("refused {number} {}", item.result.equipment_id))?,
                item,
            ));
        }
        self.apply_steps(steps, already_completed).await
    }

    async fn apply_steps(&mut self, mut steps: Vec<Step<'_>>, already_completed: bool) -> Result<(), Status> {
        let total = steps.len();
        for (number, batch) in steps.chunks_mut(BATCH_SIZE).enumerate() {
            let batch_timeout = 3 * self.rpc.timeout;
            let applied = timeout(batch_timeout, self.apply_batch(batch, already_completed)).await;
            let detail = match applied {
                Ok(Ok(())) => continue,
                Ok(Err(error)) => error.message().to_owned(),
                Err(_) => "a batch timed out".to_owned(),
            };
            let done = number * BATCH_SIZE;
            return Err(status::outcome_unknown(&format!(
                "{done} of {total} containers are applied so far ({detail})"
            )));
        }
        Ok(())
    }

    /// Refuses a cancellation that matches no container. Otherwise writes a marker to the ledger. A retry finds the
    /// containers already cancelled, and the marker prevents it from being refused.
    async fn check_cancellation_matches(&self, number: usize, message: &mut Message) -> Result<(), Status> {
        let marker = self.step_request_id(&format!("matched {number}"))?;
        if self.ledger.document_outcome(&marker).is_some() {
            return Ok(());
        } else if !message.items.is_empty() {
            return self.write(marker, DocumentCommand::End).await;
        }
        let detail = detail!("document-cancellation-unmatched");
        message.header.refusal = Some(encode_document_refusal("UNKNOWN_CONTAINER", detail));
        Ok(())
    }

    async fn apply_batch(&mut self, batch: &mut [Step<'_>], already_completed: bool) -> Result<(), Status> {
        let (mut commands, mut results, mut authorized_ids) = (Vec::new(), Vec::new(), String::new());
        for (id, item) in batch.iter_mut() {
            let is_declaration = matches!(item.command, Some(DocumentCommand::Declare { .. }));
            item.proposed = true;
            if let Some(DocumentCommand::Declare { announcement, .. }) = &mut item.command {
                if let Some(link) = &mut announcement.manifest.routing.details.link {
                    link.names = self.names.as_ref().map(|names| names.id());
                }
                item.content = Some(announcement.manifest.clone());
            }
            if let Some(outcome) = self.ledger.document_outcome(id) {
                record_step_outcome(&mut item.result, &outcome, self.begin_command, is_declaration);
                self.note_ignored_options(&mut item.result);
            } else if let Some(command) = item.command.take() {
                let mut command = self.command(id.clone(), command);
                if let Err(denied) = self.core.access.authorize_command(&self.rpc.caller, &mut command) {
                    refuse(&mut item.result, &denied);
                    continue;
                }
                commands.push(command);
                results.push((&mut item.result, is_declaration));
            }
            authorized_ids.push_str(id.as_str());
        }
        let has_new_commands = !commands.is_empty();
        if has_new_commands {
            self.store_original().await?;
            for ((result, is_declaration), outcome) in results.into_iter().zip(self.propose(commands).await?) {
                match outcome {
                    Ok(outcome) => record_step_outcome(result, &outcome, self.begin_command, is_declaration),
                    Err(error) if is_permanent(&error) => refuse(result, &write_error_status(&error)),
                    Err(error) => return Err(write_error_status(&error)),
                }
            }
        }
        let id = self.step_request_id(&format!("store {authorized_ids}"))?;
        if self.ledger.document_outcome(&id).is_some() {
            self.is_original_stored = true;
            return Ok(());
        }
        let applied = batch.iter().map(|(_, item)| &item.result);
        let applied: Vec<_> = applied
            .filter(|result| result.applied.is_some() && result.refusal.is_none())
            .collect();
        if applied.is_empty() || !self.is_readable || (already_completed && !has_new_commands) {
            return Ok(());
        }
        let affected_inspection = |result: &pb::ContainerResult| {
            Some((
                InspectionNo(result.inspection?),
                EquipmentId::new(&result.equipment_id).ok()?,
            ))
        };
        let inspections: BTreeMap<_, _> = applied.into_iter().filter_map(affected_inspection).collect();
        let document = StoredDocument {
            digest: self.original.id(),
            names: self.names.as_ref().map(|names| names.id()),
            inspections: inspections.into_iter().collect(),
        };
        self.store_original().await?;
        self.write(id, DocumentCommand::Store(document)).await
    }

    /// Stores the personal names of the whole batch in one round trip, then proposes the batch.
    async fn propose(&self, mut commands: Vec<ExternalCommand>) -> Result<Vec<Result<Outcome, ProposeError>>, Status> {
        let Core {
            consensus, personal, ..
        } = self.core;
        let bytes = commands.iter().map(|command| to_bytes(command).len()).sum();
        let _permit = consensus.reserve_queue(commands.len(), bytes).await;
        let sealed = personal
            .seal(&mut Vec::from_iter(&mut commands), self.rpc.timeout)
            .await;
        (0..commands.len())
            .find_map(|index| sealed.refusal(index))
            .map_or(Ok(()), Err)?;
        let to_proposal =
            |command| command_without_timestamp(CommandBody::External(command), self.rpc.traceparent.clone());
        let (count, commands) = (commands.len(), commands.into_iter().map(to_proposal).collect());
        let outcomes = consensus.propose_within(commands, self.rpc.timeout).await;
        if outcomes.len() < count {
            return Err(status::outcome_unknown("the node is stopping"));
        } else if outcomes.iter().all(Result::is_ok) {
            sealed.unpin();
        }
        Ok(outcomes)
    }

    async fn store_original(&mut self) -> Result<(), Status> {
        if !self.is_original_stored && self.is_readable {
            let records = [Arc::clone(&self.original)].into_iter().chain(self.names.clone());
            self.core.personal.store(records.collect()).await?;
            self.is_original_stored = true;
        }
        Ok(())
    }

    async fn write(&self, id: RequestId, command: DocumentCommand) -> Result<(), Status> {
        let written = self.core.write(self.command(id, command), self.rpc).await;
        written
            .map(drop)
            .map_err(|error| status::outcome_unknown(&format!("the document is partly applied ({})", error.message())))
    }

    /// Lists in `unchanged_fields` the time and priority options that were ignored because the container is a
    /// duplicate.
    fn note_ignored_options(&self, result: &mut pb::ContainerResult) {
        let open = result
            .inspection
            .and_then(|no| self.ledger.inspection(InspectionNo(no)));
        let Some(case) = open.filter(|_| result.duplicate) else {
            return;
        };
        let Submission {
            ready_at,
            due_at,
            priority,
            ..
        } = *self.submission;
        for (field, differs) in [
            ("ready_at_ms", ready_at.is_some_and(|at| at != case.ready_at)),
            ("due_at_ms", due_at.is_some() && due_at != case.stated_due_at()),
            ("priority", priority != 0 && priority != case.priority),
        ] {
            if differs && result.unchanged_fields.iter().all(|known| known != field) {
                result.unchanged_fields.push(field.to_owned());
            }
        }
    }

    /// Derives the request id of a step. The derivation must not change between releases.
    fn step_request_id(&self, step: &str) -> Result<RequestId, Status> {
        let Submission {
            context,
            terminal,
            simulated,
            reapply,
            ..
        } = self.submission;
        let caller = if *reapply {
            format!("{} {}", context.source, context.request)
        } else {
            String::new()
        };
        let (digest, mapping) = (self.original.id(), self.submission.mapping_tag());
        let text = format!("{digest}\n{terminal}\n{simulated}\n{caller}\n{step}{mapping}");
        let id = format!("doc-{:.32}", Digest::of(text.as_bytes()).to_string());
        RequestId::new(id).map_err(|error| status::internal(&error.to_string()))
    }

    fn command(&self, request: RequestId, command: DocumentCommand) -> ExternalCommand {
        let context = Context {
            request,
            ..self.submission.context.clone()
        };
        context.command(ExternalBody::Document(command))
    }
}

/// Returns whether a retry would fail in the same way, for example because the command is too large.
fn is_permanent(error: &ProposeError) -> bool {
    matches!(error, ProposeError::NotApplied { retry_after, .. } if retry_after.is_zero())
}

fn refuse(result: &mut pb::ContainerResult, error: &Status) {
    let reason = match WriteFailure::from_status(error) {
        WriteFailure::Refused { reason, .. } => reason,
        WriteFailure::Unknown { .. } => String::new(),
    };
    let detail = error
        .message()
        .trim_start_matches(reason.as_str())
        .trim_start_matches([':', ' ']);
    mark_declined(result, pb::ContainerOutcome::Refused, &reason, detail.to_owned());
}
