//! A simulated officer, who examines held containers and records their ground truth.

use std::sync::Arc;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_proto::v1 as pb;
use portcullis_simulator::GroundTruth;
use portcullis_wire::vocabulary::encode_family;
use tonic::Status;

use super::port::SimulatedPort;

/// Records a full examination, retrying on each node in turn. Ignores containers announced by other clients.
///
/// # Errors
/// Fails if the cluster refuses the record.
pub async fn examine(port: Arc<SimulatedPort>, inspection: u64, equipment: EquipmentId) -> Result<(), Status> {
    let Some(visit) = port.plan.visit(&equipment) else {
        return Ok(());
    };
    let families = visit.truth.families.iter();
    let finds = families.map(|family| examination_find(&visit.truth, *family));
    let request = examination_request(inspection, finds.collect());
    port.write(&request, visit.index as usize).await
}

pub(super) fn examination_request(inspection: u64, finds: Vec<pb::ExaminationFind>) -> pb::RecordExaminationRequest {
    pb::RecordExaminationRequest {
        context: Some(officer_context(&format!("examination-{inspection}"))),
        inspection,
        result: Some(pb::ExaminationResult {
            method: pb::ExaminationMethod::Full.into(),
            nothing_found: finds.is_empty(),
            finds,
            ..pb::ExaminationResult::default()
        }),
        correction: None,
    }
}

pub(super) fn officer_context(request_id: &str) -> pb::RequestContext {
    pb::RequestContext {
        source: "demo".to_owned(),
        request_id: request_id.to_owned(),
        principal: "simulated-officer".to_owned(),
    }
}

fn examination_find(truth: &GroundTruth, family: ThreatFamily) -> pb::ExaminationFind {
    let substituted_goods_code = truth.exchanged_for;
    let concealed = truth.concealed.iter().filter(|item| item.family == family);
    let grams = Some(concealed.map(|item| item.mass_g).sum::<u64>()).filter(|grams| *grams > 0);
    pb::ExaminationFind {
        family: encode_family(family).into(),
        goods: match substituted_goods_code.filter(|_| family == ThreatFamily::Undeclared) {
            Some(code) => format!("goods of HS {code} (simulated)"),
            None => format!("{family} (simulated)"),
        },
        quantity_thousandths: grams,
        unit: grams.map(|_| "kg".to_owned()).unwrap_or_default(),
        ..pb::ExaminationFind::default()
    }
}
