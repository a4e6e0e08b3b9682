//! Simulates agencies that place holds on containers and bills of lading, and an analyst who maintains a watch list.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::Stage::{Profiled, Queued, Released, UnderReview};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use super::documents::{Flaw, bill_number, flaw};
use super::targeter::{random_case, release, request_four_eyes_action};
use crate::history::Request;
use crate::write::CallOutcome;

const SOURCE: &str = "agency";

/// Repeatedly places a hold, attempts to release the container as an officer, and lifts the hold. Stops when the
/// workload winds down.
pub(super) async fn run(mut client: Client) {
    let shared = client.shared.clone();
    while !shared.is_winding_down() {
        client.pause(shared.options.pause * 4).await;
        let Some(case) = random_case(&mut client, &[Profiled, Queued, Released, UnderReview]).await else {
            continue;
        };
        let visit = case.equipment_id.parse().ok();
        let visit = visit.and_then(|equipment| shared.plan.visit(&equipment));
        let (equipment_id, bill, agencies) = match visit.filter(|_| client.rng.random()) {
            Some(visit) => (
                String::new(),
                bill_number(visit),
                [pb::Agency::Customs, pb::Agency::Police],
            ),
            None => (
                case.equipment_id,
                String::new(),
                [pb::Agency::FoodSafety, pb::Agency::Police],
            ),
        };
        let agency = agencies.choose(&mut client.rng).copied().unwrap_or_default().into();
        let request = pb::PlaceHoldRequest {
            context: client.context(SOURCE, "inspector"),
            equipment_id: equipment_id.clone(),
            reason: "a sample is due".to_owned(),
            agency,
            bill: bill.clone(),
        };
        if !matches!(client.write(Request::PlaceHold(request)).await, CallOutcome::Applied(_)) {
            continue;
        }
        release(&mut client, case.number, false).await;
        client.pause(shared.options.pause * 2).await;
        request_four_eyes_action(&mut client, |context, reason| {
            Request::LiftHold(pb::LiftHoldRequest {
                context,
                equipment_id: equipment_id.clone(),
                reason,
                agency,
                bill: bill.clone(),
            })
        })
        .await;
    }
}

/// Reimports the watch list periodically, in case all nodes have lost it.
pub(super) async fn maintain_watch_list(mut client: Client) {
    let shared = client.shared.clone();
    let listed = shared.plan.visits().iter();
    let listed = listed.filter(|visit| flaw(visit) == Some(Flaw::OnWatchList));
    let rows = Vec::from_iter(listed.map(|visit| format!(",{},tip-off\n", visit.equipment)));
    let list = format!("Name,Container,Reason\n{}", rows.concat());
    while !shared.is_winding_down() {
        let request = pb::ImportWatchlistRequest {
            context: client.context("lists", "analyst"),
            name: "tips".to_owned(),
            files: vec![pb::WatchlistFile {
                name: "tips.csv".to_owned(),
                content: list.clone().into(),
            }],
            ..pb::ImportWatchlistRequest::default()
        };
        // Do not retry. The response is a diff against the previous list, so a retry would compare the list with itself
        // and return a different response.
        let pause = match client.send(Request::ImportList(request)).await {
            CallOutcome::Applied(_) => shared.options.operator_pause * 3,
            CallOutcome::Refused(_) | CallOutcome::Unknown => shared.options.pause,
        };
        client.pause(pause).await;
    }
}
