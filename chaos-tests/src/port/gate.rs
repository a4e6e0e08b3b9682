//! The gate: reports the departure of containers that are free to go, and now and then of one that is not.

use portcullis_proto::v1 as pb;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;

/// Reports departures for ever.
pub(super) async fn run(mut client: Client) {
    loop {
        client.pause(client.shared.options.pause).await;
        let free = containers_at(&mut client, &[pb::Stage::Released, pb::Stage::Seized]).await;
        let wrong = client.misbehaves(|share| share.wrong_moment);
        let announced = wrong.then(|| {
            let world = client.shared.world();
            world.announced.values().map(ToString::to_string).collect::<Vec<_>>()
        });
        report_one(&mut client, announced.as_ref().unwrap_or(&free)).await;
        // Few of all announced containers wait for an officer at any moment, so the draw above rarely meets one.
        if client.misbehaves(|share| share.wrong_moment * 2) {
            let undecided = containers_at(&mut client, &[pb::Stage::UnderReview, pb::Stage::Held]).await;
            report_one(&mut client, &undecided).await;
        }
    }
}

async fn report_one(client: &mut Client, from: &[String]) {
    let Some(equipment_id) = from.choose(&mut client.rng).cloned() else {
        return;
    };
    let request = Request::ReportDeparture(pb::ReportDepartureRequest {
        context: client.context("gate", "gate-clerk"),
        equipment_id,
    });
    client.write(request).await;
}

/// The containers at these stages, as some node sees it.
async fn containers_at(client: &mut Client, stages: &[pb::Stage]) -> Vec<String> {
    let cases = client.at_stages(stages).await;
    cases.into_iter().map(|one| one.equipment_id).collect()
}
