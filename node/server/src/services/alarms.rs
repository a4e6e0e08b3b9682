//! The alarm service: lists, acknowledges and shelves alarms.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::command::ExternalBody;
use portcullis_domain::detail;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::alarm_service_server::AlarmService;
use portcullis_wire::alarm::{decode_acknowledge_alarm, decode_shelve_alarm, encode_alarm};
use portcullis_wire::audience::WITHHELD;
use portcullis_wire::reader::{Reader, container_of};
use portcullis_wire::write::encode_applied;
use tonic::{Code, Request, Response, Status};

use super::{Core, GrpcServices, LedgerRead, RpcContext};

impl Core {
    /// Returns whether the caller described by `reader` may see an alarm. An alarm about a container is visible only if
    /// the container was at one of the reader's terminals when the alarm was raised.
    async fn is_alarm_visible(&self, reader: &Reader, key: &AlarmKey, alarm: &Alarm) -> Result<bool, Status> {
        // Build a stand-in event for the alarm, so that the visibility rules for log events can be reused.
        let event = Event::AlarmCleared { alarm: key.clone() };
        if reader.terminals().is_none() || container_of(&event).is_none() {
            return Ok(true);
        }
        let Some(raised) = self.read_leaf(alarm.entry.0).await? else {
            return Ok(false);
        };
        let shown = self
            .encode_event_for(reader, alarm.entry.0, &Leaf { event, ..raised })
            .await?;
        Ok(shown.kind != WITHHELD)
    }
}

#[portcullis_macros::grpc_service]
impl AlarmService for GrpcServices {
    writes! {
        ShelveAlarm: decode_shelve_alarm,
    }

    async fn list_alarms(
        &self,
        request: Request<pb::ListAlarmsRequest>,
    ) -> Result<Response<pb::ListAlarmsResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, &rpc).await?;
        let (reader, now) = (self.core.reader(&rpc.caller), view.ledger.now());
        let is_requested = |(_, alarm): &(&AlarmKey, &Alarm)| request.with_shelved || !alarm.is_shelved(now);
        let requested = Vec::from_iter(view.ledger.alarms().iter().filter(is_requested));
        let mut alarms = Vec::new();
        for (key, alarm) in requested {
            if self.core.is_alarm_visible(&reader, key, alarm).await? {
                alarms.extend(reader.redact_alarm(key, encode_alarm(key, alarm, now, reader.audience())));
            }
        }
        Ok(Response::new(pb::ListAlarmsResponse {
            alarms,
            read_point: Some(read_point),
        }))
    }

    async fn acknowledge_alarm(
        &self,
        request: Request<pb::AcknowledgeAlarmRequest>,
    ) -> Result<Response<pb::AcknowledgeAlarmResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let seen_entry = request.get_ref().seen_entry;
        let mut command = decode_acknowledge_alarm(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        if let (Some(seen), ExternalBody::AcknowledgeAlarm { alarm, .. }) = (seen_entry, &command.body) {
            let current = self
                .core
                .consensus
                .with_ledger(|ledger| Some(ledger.alarms().get(alarm)?.entry.0));
            if current > Some(seen) {
                let refusal = Refusal::typed(RefusalReason::WrongStage, "seen_entry", detail!("alarm-renewed", alarm));
                return Err(portcullis_wire::status::refused(&refusal));
            }
        }
        if let Some(node_principal) = rpc.caller.node_principal("root") {
            let needs_uninvolved_person = match &command.body {
                ExternalBody::AcknowledgeAlarm { alarm, .. } => self
                    .core
                    .consensus
                    .with_ledger(|ledger| ledger.needs_independent_acknowledgement(alarm)),
                _ => false,
            };
            if !needs_uninvolved_person {
                let detail = "a node certificate acknowledges only alarms that need an uninvolved person";
                return Err(portcullis_wire::status::denied(
                    Code::PermissionDenied,
                    "NOT_PERMITTED",
                    detail,
                ));
            }
            command.principal = node_principal;
        }
        let applied = self.core.write(command, &rpc).await?;
        Ok(Response::new(pb::AcknowledgeAlarmResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }
}
