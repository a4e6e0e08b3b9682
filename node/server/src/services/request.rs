//! Request handling shared by all services: caller identity, timeouts, ledger reads and writes, and mapping errors to
//! gRPC statuses.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::TryFutureExt as _;
use portcullis_config::NodeConfig;
use portcullis_consensus::{Connector, Consensus, Consistency, NotAppliedReason, ProposeError, ReadError, View};
use portcullis_documents::table::Locale;
use portcullis_domain::command::{CommandBody, ExternalCommand};
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{ClusterId, EntryNo};
use portcullis_domain::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};
use portcullis_proto::v1 as pb;
use portcullis_wire::context::{Context, decode_context, encode_context};
use portcullis_wire::invalid::InvalidField;
use portcullis_wire::reader::Custody;
use portcullis_wire::write::encode_applied_with_warning;
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataMap;
use tonic::{Request, Status};

use super::documents::gas_remarks::add_gas_hazards_to_commands;
use crate::access::{Access, Caller};
use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;
use crate::custody::whereabouts_before;
use crate::heartbeat::Heartbeats;
use crate::personal::{AlternateCommandForm, PersonalData};
use crate::telemetry::collector::Collector;
use crate::telemetry::trace::InspectionTracer;

/// Retry delay suggested to clients after a failed read.
pub(super) const READ_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Node state shared by all request handlers.
pub(super) struct Core {
    pub(super) cluster: ClusterId,
    pub(super) config: NodeConfig,
    pub(super) consensus: Consensus,
    pub(super) connector: Connector,
    pub(super) heartbeats: Heartbeats,
    pub(super) access: Access,
    pub(super) port_time: PortTime,
    pub(super) personal: PersonalData,
    pub(super) translate: crate::platform::Translator,
    /// The trace sampler and the collector that spans are exported to.
    pub(super) trace_export: OnceLock<(InspectionTracer, Collector)>,
    /// Cancelled on shutdown, which ends every stream.
    pub(super) stop: CancellationToken,
}

impl Core {
    /// Returns the office's code page and date order, which the configuration has validated.
    pub(super) fn list_locale(&self) -> Locale {
        let lists = &self.config.lists;
        Locale::new(lists.code_page.as_deref(), lists.date_order.as_deref()).unwrap_or_default()
    }

    /// Proposes a client's command and waits for its outcome. Party names are removed from the command first.
    pub(super) fn write(
        &self,
        command: ExternalCommand,
        rpc: &RpcContext,
    ) -> impl Future<Output = Result<Applied, Status>> {
        self.write_with_warning(command, rpc).map_ok(|(applied, _)| applied)
    }

    /// Decodes a request into its command and writes it. Returns the outcome, and its encoding with any warning.
    pub(super) async fn write_request<T>(
        &self,
        request: Request<T>,
        decode: impl FnOnce(T) -> Result<ExternalCommand, InvalidField>,
    ) -> Result<(Applied, pb::Applied), Status> {
        let rpc = RpcContext::from_request(self, &request);
        let command = decode(request.into_inner()).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let (applied, warning) = self.write_with_warning(command, &rpc).await?;
        let encoded = encode_applied_with_warning(&applied, warning);
        Ok((applied, encoded))
    }

    /// Like `write`, but also returns a warning if text was withheld from the log. That happens when a command stops a
    /// container and its reason cannot be redacted: the command then takes effect without the reason.
    pub(super) async fn write_with_warning(
        &self,
        mut command: ExternalCommand,
        rpc: &RpcContext,
    ) -> Result<(Applied, Option<pb::WriteWarning>), Status> {
        self.access.authorize_command(&rpc.caller, &mut command)?;
        let start_ms = self.port_time.unix_ms();
        let started = tokio::time::Instant::now();
        add_gas_hazards_to_commands(std::slice::from_mut(&mut command));
        // Sealing moves party names to the personal data store, and leaves their salted hashes in the command.
        let sealed = self.personal.seal(&mut [&mut command], rpc.timeout).await;
        sealed.refusal(0).map_or(Ok(()), Err)?;
        let (mut warning, other_form) = (sealed.warning(0), AlternateCommandForm::for_command(&mut command));
        let remaining = rpc.timeout.saturating_sub(started.elapsed());
        let mut applied = self
            .propose_within(CommandBody::External(command), rpc, remaining)
            .await;
        let id_is_taken = applied
            .as_ref()
            .is_err_and(|status| status.code() == tonic::Code::AlreadyExists);
        match other_form.filter(|_| id_is_taken) {
            // This may be a retry of a command that was logged with its text withheld, so propose that form too. The
            // request id is already used, so this changes nothing and can only fetch the cached response.
            Some(AlternateCommandForm::Withheld(withheld_command)) => {
                let remaining = rpc.timeout.saturating_sub(started.elapsed());
                applied = Box::pin(self.propose_within(CommandBody::External(*withheld_command), rpc, remaining)).await;
                warning = Some(pb::WriteWarning::TextWithheld);
            }
            Some(AlternateCommandForm::Unknown) => {
                applied = Err(portcullis_wire::status::outcome_unknown(
                    "the request id is known, but its text cannot be compared without the personal data store; retry later",
                ));
            }
            None => {}
        }
        if !applied
            .as_ref()
            .is_err_and(|status| status.code() == tonic::Code::Unknown)
        {
            sealed.unpin();
        }
        let mut applied = applied?;
        self.redact_exit_response(&rpc.caller, &mut applied).await;
        self.trace_announcement(&rpc.traceparent, start_ms, &applied);
        Ok((applied, warning))
    }

    /// Removes the inspection number from the response to an exit report, unless the inspection is known to be at one
    /// of the caller's terminals.
    pub(super) async fn redact_exit_response(&self, caller: &Caller, applied: &mut Applied) {
        let recorded = applied.entry.is_some();
        let Answer::Exit {
            inspection,
            free: was_cleared,
        } = &mut applied.answer
        else {
            return;
        };
        // If this report closed the inspection, there is nothing to hide: only the inspection's own terminal can close
        // it.
        let Some(no) = inspection.filter(|_| !(*was_cleared && recorded)) else {
            return;
        };
        let (reader, end) = (self.access.read_permissions(caller), EntryNo(u64::MAX));
        if reader.terminals().is_some() {
            let whereabouts = Box::pin(whereabouts_before(&self.consensus, no, end)).await;
            let is_visible = whereabouts.is_ok_and(|whereabouts| whereabouts.custody(&reader, end) == Custody::Own);
            *inspection = is_visible.then_some(no);
        }
    }

    /// Proposes a command as is, without authorizing the caller or setting the principal, and waits for its outcome.
    pub(super) async fn propose(&self, command: CommandBody, rpc: &RpcContext) -> Result<Applied, Status> {
        self.propose_within(command, rpc, rpc.timeout).await
    }

    async fn propose_within(
        &self,
        command: CommandBody,
        rpc: &RpcContext,
        timeout: Duration,
    ) -> Result<Applied, Status> {
        let command = command_without_timestamp(command, rpc.traceparent.clone());
        let outcomes = self.consensus.propose_within(vec![command], timeout).await;
        match outcomes.into_iter().next() {
            Some(Ok(Outcome::Applied(applied))) => Ok(applied),
            Some(Ok(Outcome::Refused(refusal))) => Err(portcullis_wire::status::refused(&refusal)),
            Some(Err(error)) => Err(match (&error, self.quorum_loss_message()) {
                (
                    ProposeError::NotApplied {
                        reason, retry_after, ..
                    },
                    Some(detail),
                ) if matches!(reason, NotAppliedReason::NoLeader | NotAppliedReason::NoQuorum) => {
                    portcullis_wire::status::not_applied(reason.as_str(), &detail, *retry_after)
                }
                _ => write_error_status(&error),
            }),
            None => Err(portcullis_wire::status::outcome_unknown("the node is stopping")),
        }
    }

    /// Returns a view of the ledger at the requested consistency level.
    pub(super) async fn read_ledger(&self, consistency: i32, rpc: &RpcContext) -> Result<LedgerRead, Status> {
        let consistency = decode_consistency(consistency)?;
        let read = self.consensus.read_within(consistency, rpc.timeout).await;
        let view = read.map_err(|error| match (&error, self.quorum_loss_message()) {
            (ReadError::NoQuorum { .. }, Some(detail)) => {
                portcullis_wire::status::unavailable("NO_QUORUM", &detail, READ_RETRY_DELAY)
            }
            _ => read_error_status(&error),
        })?;
        let read_point = self.read_point(&view, consistency);
        Ok(LedgerRead { view, read_point })
    }

    /// Returns an error message if too few voters respond to form a quorum.
    pub(super) fn quorum_loss_message(&self) -> Option<String> {
        let (responding, voters) = self.heartbeats.responding_voters();
        (2 * responding <= voters).then(|| portcullis_wire::cluster::no_quorum_message(responding, voters))
    }

    pub(super) fn read_point(&self, view: &View, consistency: Consistency) -> pb::ReadPoint {
        pb::ReadPoint {
            node: self.config.node.id.0,
            command_number: view.ledger.last_command_no().0,
            log_size: view.log_size,
            linearizable: consistency != Consistency::Local,
        }
    }
}

/// A ledger view and the log position at which it was read.
pub(super) struct LedgerRead {
    pub(super) view: Arc<View>,
    pub(super) read_point: pb::ReadPoint,
}

pub(super) fn decode_consistency(value: i32) -> Result<Consistency, Status> {
    match pb::Consistency::try_from(value) {
        Ok(pb::Consistency::Unspecified | pb::Consistency::Local) => Ok(Consistency::Local),
        Ok(pb::Consistency::Lease) => Ok(Consistency::Lease),
        Ok(pb::Consistency::Quorum) => Ok(Consistency::Quorum),
        Err(_) => Err(portcullis_wire::status::invalid(&portcullis_wire::InvalidField::new(
            "consistency",
            format!("{value} is invalid; expected 1 (local), 2 (lease) or 3 (quorum)"),
        ))),
    }
}

/// Per-call metadata: the caller, trace context and timeout.
#[derive(Clone)]
pub(super) struct RpcContext {
    pub(super) caller: Caller,
    pub(super) traceparent: String,
    pub(super) timeout: Duration,
}

impl RpcContext {
    /// Extracts the caller, trace context and timeout. The configured call limit is both the default and the maximum
    /// timeout.
    pub(super) fn from_request<T>(core: &Core, request: &Request<T>) -> Self {
        Self::from_metadata(core, Caller::from_request(request), request.metadata())
    }

    /// Not generic, so that it is compiled once instead of once for each gRPC method.
    fn from_metadata(core: &Core, caller: Caller, metadata: &MetadataMap) -> Self {
        let max_timeout = core.config.limits.call;
        let requested = metadata
            .get("grpc-timeout")
            .or_else(|| metadata.get(portcullis_transfer::RESPONSE_TIMEOUT_HEADER))
            .and_then(|value| parse_grpc_timeout(value.to_str().ok()?));
        let traceparent = metadata
            .get("traceparent")
            .and_then(|value| value.to_str().ok())
            .filter(|value| value.len() <= 64)
            .unwrap_or_default()
            .to_owned();
        // Time out slightly before the client does, so that it still receives a response, even if that is "outcome
        // unknown".
        let timeout = requested
            .map_or(max_timeout, |requested| requested.min(max_timeout))
            .mul_f64(0.9);
        Self {
            caller,
            traceparent,
            timeout,
        }
    }

    /// Decodes a write's request context and sets the principal that will be logged. Also updates `encoded` in place,
    /// because the request may be forwarded to another node.
    pub(super) fn resolve_context(&self, encoded: &mut Option<pb::RequestContext>) -> Result<Context, Status> {
        let context = decode_context(encoded.take()).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let principal = self.caller.principal(context.principal.clone());
        let context = Context { principal, ..context };
        *encoded = Some(encode_context(&context));
        Ok(context)
    }
}

/// Parses the `grpc-timeout` header: up to eight digits and a unit.
fn parse_grpc_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

pub(super) fn write_error_status(error: &ProposeError) -> Status {
    match error {
        ProposeError::NotApplied {
            reason,
            detail,
            retry_after,
        } => portcullis_wire::status::not_applied(reason.as_str(), detail, *retry_after),
        ProposeError::Stopped { detail } => {
            portcullis_wire::status::not_applied("NODE_STOPPED", detail, Duration::from_millis(200))
        }
        ProposeError::Unknown { detail } => portcullis_wire::status::outcome_unknown(detail),
    }
}

/// Converts a consensus read error to a gRPC status.
pub(super) fn read_error_status(error: &ReadError) -> Status {
    let reason = match error {
        ReadError::NoQuorum { .. } => "NO_QUORUM",
        ReadError::NotHere { .. } => "ENTRY_NOT_HERE",
        ReadError::IndexBehind { .. } => "INDEX_NOT_READY",
        ReadError::ReadingAway { .. } => "READING_AWAY",
        ReadError::Stopped => "NODE_STOPPED",
        ReadError::Storage(_) => return portcullis_wire::status::internal(&error.to_string()),
    };
    portcullis_wire::status::unavailable(reason, &error.to_string(), READ_RETRY_DELAY)
}

/// Builds the refusal for a request that references something that does not exist.
pub(super) fn refusal_status(reason: RefusalReason, field: &str, detail: Detail) -> Status {
    portcullis_wire::status::refused(&Refusal::typed(reason, field, detail))
}

/// Builds a retryable error for a capacity limit of this node.
pub(super) fn at_capacity(reason: &str, detail: &str) -> Status {
    portcullis_wire::status::unavailable(reason, detail, Duration::from_secs(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_grpc_timeout_and_rejects_malformed_values() {
        assert_eq!(parse_grpc_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(parse_grpc_timeout("2S"), Some(Duration::from_secs(2)));
        for malformed in ["", "S", "123456789S", "5x", "-1S", "5é"] {
            assert_eq!(parse_grpc_timeout(malformed), None, "{malformed}");
        }
    }
}
