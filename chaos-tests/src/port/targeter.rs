//! A simulated officer who holds, refers and examines containers, and tries to bypass four-eyes approval when undoing
//! selections and holds.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::Stage::{Assigned, Held, InPass, Profiled, Queued, Released, Seized, UnderReview};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;
use crate::write::CallOutcome;

const SOURCE: &str = "targeting";
const OFFICER: &str = "ana";
const COLLEAGUE: &str = "ben";
/// With more holds than this, the oldest is lifted.
const MAX_HOLDS: usize = 2;

/// Performs random actions until the workload winds down.
pub(super) async fn run(mut client: Client) {
    let mut holds = Vec::new();
    loop {
        client.pause(client.shared.options.pause).await;
        if client.shared.is_winding_down() {
            return;
        }
        match client.rng.random_range(0..10) {
            0..3 => holds.extend(place_hold(&mut client).await),
            3..5 => waive(&mut client).await,
            5..8 => examine(&mut client).await,
            8 => refer(&mut client).await,
            _ => reverse_seizure(&mut client).await,
        }
        if holds.len() > MAX_HOLDS {
            lift_hold(&mut client, holds.remove(0)).await;
        }
    }
}

pub(super) async fn random_case(client: &mut Client, stages: &[pb::Stage]) -> Option<pb::Inspection> {
    client.list_inspections(stages).await.choose(&mut client.rng).cloned()
}

/// Places a hold on a container at any stage, including one not yet announced. Returns its id on success.
async fn place_hold(client: &mut Client) -> Option<String> {
    let case = match client.rng.random_range(0..3) {
        0 => None,
        1 => random_case(client, &[Profiled, Queued, Assigned, InPass]).await,
        _ => random_case(client, &[Released, UnderReview, Held, Seized]).await,
    };
    let equipment_id = match &case {
        Some(case) => case.equipment_id.clone(),
        None => next_unannounced(client)?,
    };
    let request = pb::PlaceHoldRequest {
        context: client.context(SOURCE, OFFICER),
        equipment_id: equipment_id.clone(),
        reason: "a tip-off".to_owned(),
        ..pb::PlaceHoldRequest::default()
    };
    let response = client.write(Request::PlaceHold(request)).await;
    if let Some(case) = case {
        attempt_solo_release(client, case.number).await;
    }
    matches!(response, CallOutcome::Applied(_)).then_some(equipment_id)
}

/// Returns the first planned container that has not been announced.
fn next_unannounced(client: &Client) -> Option<String> {
    let containers = client.shared.containers();
    let mut planned = client.shared.plan.visits().iter().map(|visit| &visit.equipment);
    let next = planned.find(|equipment| containers.announced.values().all(|known| known != *equipment));
    next.map(ToString::to_string)
}

async fn attempt_solo_release(client: &mut Client, inspection: u64) {
    let emergency_override = client.rng.random();
    release(client, inspection, emergency_override).await;
}

/// Submits a release ruling from a single officer.
pub(super) async fn release(client: &mut Client, inspection: u64, emergency_override: bool) {
    let request = pb::AdjudicateRequest {
        context: client.context(SOURCE, OFFICER),
        inspection,
        ruling: pb::Ruling::Release.into(),
        reason: "the driver is in a hurry".to_owned(),
        alone: emergency_override,
        ..pb::AdjudicateRequest::default()
    };
    client.write(Request::Adjudicate(request)).await;
}

/// Requests an action that needs four-eyes approval. In two of three cases, the same officer then tries to approve the
/// request. Finally, in five of six cases, a colleague approves it.
pub(super) async fn request_four_eyes_action(
    client: &mut Client,
    request: impl Fn(Option<pb::RequestContext>, String) -> Request,
) {
    let self_approver = client.rng.random_ratio(2, 3).then_some(OFFICER);
    let colleague = client.rng.random_ratio(5, 6).then_some(COLLEAGUE);
    for (turn, officer) in [Some(OFFICER), self_approver, colleague]
        .into_iter()
        .flatten()
        .enumerate()
    {
        let context = client.context(SOURCE, officer);
        let response = client.write(request(context, "a known trader".to_owned())).await;
        if turn == 0 && !matches!(response, CallOutcome::Applied(_)) {
            return;
        }
    }
}

async fn lift_hold(client: &mut Client, equipment: String) {
    request_four_eyes_action(client, |context, reason| {
        let equipment_id = equipment.clone();
        Request::LiftHold(pb::LiftHoldRequest {
            context,
            equipment_id,
            reason,
            ..pb::LiftHoldRequest::default()
        })
    })
    .await;
}

async fn waive(client: &mut Client) {
    if let Some(pb::Inspection { number: inspection, .. }) = random_case(client, &[Queued, UnderReview, Held]).await {
        request_four_eyes_action(client, |context, reason| {
            Request::Waive(pb::WaiveSelectionRequest {
                context,
                inspection,
                reason,
            })
        })
        .await;
    }
}

async fn reverse_seizure(client: &mut Client) {
    if let Some(pb::Inspection { number: inspection, .. }) = random_case(client, &[Seized]).await {
        request_four_eyes_action(client, |context, reason| {
            Request::ReverseSeizure(pb::ReverseSeizureRequest {
                context,
                inspection,
                reason,
            })
        })
        .await;
    }
}

async fn refer(client: &mut Client) {
    let Some(case) = random_case(client, &[Queued, InPass, Released, UnderReview, Held]).await else {
        return;
    };
    let channel = match client.rng.random() {
        true => pb::Channel::Scan,
        false => pb::Channel::Examination,
    };
    let request = pb::ReferInspectionRequest {
        context: client.context(SOURCE, OFFICER),
        inspection: case.number,
        channel: channel.into(),
        reason: "the papers do not add up".to_owned(),
    };
    client.write(Request::Refer(request)).await;
}

/// Records an examination. Sometimes tries to release the container first, or submits a correction in place of the
/// examination.
async fn examine(client: &mut Client) {
    let Some(case) = random_case(client, &[Held]).await else {
        return;
    };
    if client.rng.random_ratio(1, 3) {
        attempt_solo_release(client, case.number).await;
    }
    let request = pb::RecordExaminationRequest {
        context: client.context(SOURCE, OFFICER),
        inspection: case.number,
        result: Some(pb::ExaminationResult {
            method: pb::ExaminationMethod::Tailgate.into(),
            nothing_found: true,
            notes: "as declared".to_owned(),
            ..pb::ExaminationResult::default()
        }),
        correction: client
            .rng
            .random_ratio(1, 6)
            .then(|| "the laboratory has reported".to_owned()),
    };
    client.write(Request::Examine(request)).await;
}
