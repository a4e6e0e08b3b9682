//! Alarms: what is abnormal and wants somebody's answer.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::alarm_service_server::AlarmService;
use portcullis_wire::alarm::{decode_acknowledge_alarm, decode_shelve_alarm, encode_alarms};
use portcullis_wire::write::encode_applied;
use tonic::{Request, Response, Status};

use super::{Asked, Gateway, Viewed};

#[tonic::async_trait]
impl AlarmService for Gateway {
    async fn list_alarms(
        &self,
        request: Request<pb::ListAlarmsRequest>,
    ) -> Result<Response<pb::ListAlarmsResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let request = request.into_inner();
        let Viewed { view, read_point } = self.core.view(request.consistency, &asked).await?;
        Ok(Response::new(pb::ListAlarmsResponse {
            alarms: encode_alarms(&view.ledger, request.with_shelved, self.core.audience(&asked.caller)),
            read_point: Some(read_point),
        }))
    }

    async fn acknowledge_alarm(
        &self,
        request: Request<pb::AcknowledgeAlarmRequest>,
    ) -> Result<Response<pb::AcknowledgeAlarmResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = decode_acknowledge_alarm(request.into_inner())
            .map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::AcknowledgeAlarmResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn shelve_alarm(
        &self,
        request: Request<pb::ShelveAlarmRequest>,
    ) -> Result<Response<pb::ShelveAlarmResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command =
            decode_shelve_alarm(request.into_inner()).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let applied = self.core.write(command, &asked).await?;
        Ok(Response::new(pb::ShelveAlarmResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }
}
