//! A simulated officer, who examines held containers and records their ground truth.

use std::sync::Arc;
use std::time::Duration;

use portcullis_client::call;
use portcullis_client::nodes::write_retry_delay;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_proto::v1 as pb;
use portcullis_simulator::GroundTruth;
use portcullis_wire::vocabulary::encode_family;
use tonic::Status;

use super::cluster_client::CALL_TIMEOUT;
use super::device::SimulatedPort;

/// Records a full examination, retrying on each node in turn. Ignores containers announced by other clients.
///
/// # Errors
/// Fails if the cluster refuses the record.
pub async fn examine(port: Arc<SimulatedPort>, inspection: u64, equipment: EquipmentId) -> Result<(), Status> {
    let Some(visit) = port.plan.visit(&equipment) else {
        return Ok(());
    };
    let truth = &visit.truth;
    let request = pb::RecordExaminationRequest {
        context: Some(pb::RequestContext {
            source: "demo".to_owned(),
            request_id: format!("examination-{inspection}"),
            principal: "simulated-officer".to_owned(),
        }),
        inspection,
        result: Some(pb::ExaminationResult {
            method: pb::ExaminationMethod::Full.into(),
            finds: truth
                .families
                .iter()
                .map(|family| examination_find(truth, *family))
                .collect(),
            nothing_found: truth.is_compliant(),
            ..pb::ExaminationResult::default()
        }),
        correction: None,
    };
    let mut node_index = visit.index as usize;
    while !port.stop.is_cancelled() {
        let Err(status) = call(&port.nodes.nth(node_index), &request, CALL_TIMEOUT).await else {
            break;
        };
        let retry_delay = write_retry_delay(&status).ok_or(status)?;
        node_index += 1;
        tokio::time::sleep(retry_delay.max(Duration::from_millis(50))).await;
    }
    Ok(())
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
