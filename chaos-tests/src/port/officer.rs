//! Simulated officers who rule on cases that are under review or held. They sometimes race a colleague, or rule on a
//! case at the wrong stage.

use std::sync::Arc;

use portcullis_proto::v1 as pb;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::client::Client;
use crate::history::Request;

/// Submits rulings until the task is aborted.
pub(super) async fn run(mut client: Client) {
    let mut colleague = Client::new(&client.shared, format!("{}-colleague", client.name));
    loop {
        client.pause(client.shared.options.pause).await;
        let Some((inspection, stage)) = choose_case(&mut client).await else {
            continue;
        };
        let ruling = random_ruling(&mut client, stage);
        let request = adjudication(&mut client, inspection, ruling);
        if client.misbehaves(|rates| rates.together) {
            // A colleague rules on the same case concurrently, possibly with a different result.
            let colleague_ruling = self::random_ruling(&mut client, stage);
            let colleague_request = adjudication(&mut colleague, inspection, colleague_ruling);
            tokio::join!(
                client.send_with_retries(&request),
                colleague.send_with_retries(&colleague_request)
            );
        } else {
            client.send_with_retries(&request).await;
        }
        if client.misbehaves(|rates| rates.repeat) {
            client.send_shared(&request).await;
        }
    }
}

/// Picks a case to rule on. Sometimes picks one that is not ready yet or is already closed.
async fn choose_case(client: &mut Client) -> Option<(u64, pb::Stage)> {
    if client.misbehaves(|rates| rates.wrong_moment) {
        let announced: Vec<u64> = client.shared.containers().announced.keys().copied().collect();
        return Some((*announced.choose(&mut client.rng)?, pb::Stage::Unspecified));
    }
    let cases = client
        .list_inspections(&[pb::Stage::UnderReview, pb::Stage::Held])
        .await;
    let case = cases.choose(&mut client.rng)?;
    Some((case.number, case.stage()))
}

fn random_ruling(client: &mut Client, stage: pb::Stage) -> pb::Ruling {
    let draw = client.rng.random_range(0..10);
    match (stage, draw) {
        (pb::Stage::UnderReview, 0..7) => pb::Ruling::Release,
        (pb::Stage::UnderReview, _) => pb::Ruling::Hold,
        (pb::Stage::Held, 0..6) => pb::Ruling::Release,
        (pb::Stage::Held, _) => pb::Ruling::Seize,
        (_, 0..4) => pb::Ruling::Release,
        (_, 4..7) => pb::Ruling::Hold,
        _ => pb::Ruling::Seize,
    }
}

fn adjudication(client: &mut Client, inspection: u64, ruling: pb::Ruling) -> Arc<Request> {
    let principal = client.name.to_string();
    Arc::new(Request::Adjudicate(pb::AdjudicateRequest {
        context: client.context("customs", &principal),
        inspection,
        ruling: ruling.into(),
        reason: "looked at the images".to_owned(),
        ..pb::AdjudicateRequest::default()
    }))
}
