//! A gate client that reports departures, occasionally for a container that is not allowed to leave.

use portcullis_proto::v1 as pb;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;

/// Reports departures until the task is aborted.
pub(super) async fn run(mut client: Client) {
    loop {
        client.pause(client.shared.options.pause).await;
        let may_leave = containers_at_stages(&mut client, &[pb::Stage::Released, pb::Stage::Seized]).await;
        let ignores_stage = client.misbehaves(|rates| rates.wrong_moment);
        let announced = ignores_stage.then(|| {
            let containers = client.shared.containers();
            containers
                .announced
                .values()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        });
        report_random_departure(&mut client, announced.as_ref().unwrap_or(&may_leave)).await;
        // Few containers await an officer at any one time, so the random choice above rarely picks such a container.
        // Target them separately.
        if client.misbehaves(|rates| rates.wrong_moment * 2) {
            let undecided = containers_at_stages(&mut client, &[pb::Stage::UnderReview, pb::Stage::Held]).await;
            report_random_departure(&mut client, &undecided).await;
        }
    }
}

async fn report_random_departure(client: &mut Client, candidates: &[String]) {
    let Some(equipment_id) = candidates.choose(&mut client.rng).cloned() else {
        return;
    };
    let request = Request::ReportDeparture(pb::ReportDepartureRequest {
        context: client.context("gate", "gate-clerk"),
        equipment_id,
    });
    client.write(request).await;
}

/// Queries a random node for the containers at the given stages.
async fn containers_at_stages(client: &mut Client, stages: &[pb::Stage]) -> Vec<String> {
    let cases = client.list_inspections(stages).await;
    cases.into_iter().map(|case| case.equipment_id).collect()
}
