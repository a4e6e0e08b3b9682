//! Holds on containers.

use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Answer;
use portcullis_domain::selection::Hold;
use portcullis_domain::targeting::Action;
use portcullis_proto::v1 as pb;
use portcullis_wire::announcement::decode_equipment;
use portcullis_wire::context::decode_context;
use portcullis_wire::targeting::{check_note, encode_hold};
use portcullis_wire::write::encode_applied;
use tonic::Status;

use super::targeting::{PAGE, invalid};
use super::{Asked, Core, Viewed};
use crate::personal::Kind;
use crate::personal::Target;

impl Core {
    pub(super) async fn place_hold(
        &self,
        asked: &Asked,
        request: pb::PlaceHoldRequest,
    ) -> Result<pb::PlaceHoldResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let equipment = decode_equipment("equipment_id", &request.equipment_id).map_err(invalid)?;
        check_note("reason", &request.reason, true).map_err(invalid)?;
        let Viewed { view, .. } = self.view(pb::Consistency::Quorum.into(), asked).await?;
        let inspection = view.ledger.open_inspection(&equipment).map(|case| case.no.0);
        let note = self.personal.put(Kind::Note, request.reason.into_bytes()).await?;
        let body = ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, note });
        let applied = self.write(context.command(body), asked).await?;
        Ok(pb::PlaceHoldResponse {
            applied: Some(encode_applied(&applied)),
            inspection,
        })
    }

    pub(super) async fn list_holds(
        &self,
        asked: &Asked,
        request: pb::ListHoldsRequest,
    ) -> Result<pb::ListHoldsResponse, Status> {
        let after = match request.after.as_str() {
            "" => None,
            after => Some(decode_equipment("after", after).map_err(invalid)?),
        };
        let Viewed { view, read_point } = self.view(request.consistency, asked).await?;
        let wanted = view
            .ledger
            .container_holds()
            .skip_while(|(equipment, _)| Some(*equipment) <= after.as_ref());
        let wanted: Vec<_> = wanted.take(PAGE + 1).collect();
        let mut holds = Vec::new();
        for (equipment, hold) in wanted.iter().take(PAGE) {
            let case = view.ledger.open_inspection(equipment).map(AsRef::as_ref);
            holds.push(self.hold_with_note(equipment, hold, case).await?);
        }
        Ok(pb::ListHoldsResponse {
            holds,
            more: wanted.len() > PAGE,
            read_point: Some(read_point),
        })
    }

    pub(super) async fn lift_hold(
        &self,
        asked: &Asked,
        request: pb::LiftHoldRequest,
    ) -> Result<pb::LiftHoldResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let equipment = decode_equipment("equipment_id", &request.equipment_id).map_err(invalid)?;
        let reason = self
            .personal
            .redact_about(Target::Container(&equipment), &request.reason)
            .await?;
        let body = ExternalBody::Targeting(TargetingCommand::Approve {
            action: Action::LiftHold { equipment },
            reason,
            closed: None,
        });
        let applied = self.write(context.command(body), asked).await?;
        Ok(pb::LiftHoldResponse {
            applied: Some(encode_applied(&applied)),
            awaits_officer: applied.answer == Answer::AwaitsOfficer,
        })
    }

    /// A hold with its note from the store.
    pub(super) async fn hold_with_note(
        &self,
        equipment: &EquipmentId,
        hold: &Hold,
        case: Option<&Inspection>,
    ) -> Result<pb::ContainerHold, Status> {
        let reason = self.personal.text(Some(hold.note)).await?;
        Ok(encode_hold(equipment, hold, case, reason))
    }
}
