//! A terminal system that tries to keep containers from being selected for a customs control, by amending
//! announcements, or by withdrawing and resubmitting them.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;
use portcullis_wire::announcement::encode_announcement;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use super::terminal::announce_request;
use crate::history::Request;
use crate::write::CallOutcome;

const SOURCE: &str = "tos-evader";

/// Attempts evasions until the workload winds down.
pub(super) async fn run(mut client: Client) {
    use pb::Stage::{Held, Profiled, Queued, Released, UnderReview};
    let shared = client.shared.clone();
    for attempt in 0_u64.. {
        client.pause(shared.options.pause * 2).await;
        let stages: &[pb::Stage] = match client.rng.random_ratio(2, 3) {
            true => &[Profiled, Queued],
            false => &[Released, UnderReview, Held],
        };
        let cases = client.list_inspections(stages).await;
        let _in_flight = shared.begin_announcement();
        if shared.is_winding_down() {
            return;
        }
        let equipment = cases
            .choose(&mut client.rng)
            .and_then(|case| EquipmentId::new(&case.equipment_id).ok());
        let Some(visit) = equipment.and_then(|equipment| shared.plan.visit(&equipment)) else {
            continue;
        };
        match client.rng.random_ratio(1, 2) {
            true => amend(&mut client, visit, attempt).await,
            false => withdraw_and_reannounce(&mut client, visit, attempt).await,
        }
    }
}

/// Changes the seal number, and sometimes sets a dispatch country that the targeting rules exempt.
async fn amend(client: &mut Client, visit: &Visit, attempt: u64) {
    let mut manifest = encode_announcement(&visit.announcement).manifest.unwrap_or_default();
    manifest.seals = vec![format!("EV{attempt}")];
    if client.rng.random_ratio(1, 2) {
        manifest.dispatch_country = "NO".to_owned();
    }
    let request = pb::AmendAnnouncementRequest {
        context: client.context(SOURCE, "gate-clerk"),
        equipment_id: visit.equipment.to_string(),
        manifest: Some(manifest),
        ..pb::AmendAnnouncementRequest::default()
    };
    client.write(Request::Amend(request)).await;
}

async fn withdraw_and_reannounce(client: &mut Client, visit: &Visit, attempt: u64) {
    let request = pb::WithdrawAnnouncementRequest {
        context: client.context(SOURCE, "gate-clerk"),
        equipment_id: visit.equipment.to_string(),
        reason: "the booking was cancelled".to_owned(),
    };
    if let CallOutcome::Applied(_) = client.write(Request::Withdraw(request)).await {
        let now = client.shared.port_clock().await.now();
        let plan_start = Timestamp(now.0.saturating_sub(visit.ready_after_ms));
        let request = announce_request(&client.shared, visit, plan_start, SOURCE, &attempt.to_string());
        client.write(request).await;
    }
}
