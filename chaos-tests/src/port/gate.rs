//! The gate: reports the departure of containers that are free to go, and now and then of one that is not.

use portcullis_proto::v1 as pb;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;

/// Reports departures for ever.
pub(super) async fn run(mut client: Client) {
    loop {
        client.pause(client.shared.options.pause).await;
        let free = leaving(&mut client).await;
        let wrong = client.misbehaves(|share| share.wrong_moment);
        let announced = wrong.then(|| {
            let world = client.shared.world();
            world.announced.values().map(ToString::to_string).collect::<Vec<_>>()
        });
        let from = announced.as_ref().unwrap_or(&free);
        let Some(equipment) = from.choose(&mut client.rng).cloned() else {
            continue;
        };
        let request = Request::ReportDeparture(pb::ReportDepartureRequest {
            context: client.context("gate", "gate-clerk"),
            equipment_id: equipment,
        });
        client.write(request).await;
    }
}

/// Containers that may leave, as some node sees it.
async fn leaving(client: &mut Client) -> Vec<String> {
    let free = client.at_stages(&[pb::Stage::Released, pb::Stage::Seized]).await;
    free.into_iter().map(|one| one.equipment_id).collect()
}
