//! Clients that watch the event stream, resume it by token after node failures, and record any gaps.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use rand::RngExt as _;
use tokio::time::timeout;
use tonic::Code;

use super::client::Client;
use crate::history::Hole;

/// Nodes send a bookmark every second. After this much silence, the watcher reconnects.
const SILENCE: Duration = Duration::from_millis(2500);

/// A watcher's position in the event stream.
#[derive(Default)]
struct Standing {
    token: String,
    next: u64,
}

/// Watches events until aborted, switching nodes at random intervals.
pub(super) async fn run(mut client: Client) {
    let mut standing = Standing::default();
    loop {
        let stay = Duration::from_millis(client.rng.random_range(1_000..30_000));
        let _ = timeout(stay, one_stream(&mut client, &mut standing)).await;
        client.pause(client.shared.options.pause).await;
    }
}

async fn one_stream(client: &mut Client, standing: &mut Standing) {
    let Some((node, channel)) = client.shared.nodes.any(&mut client.rng) else {
        return;
    };
    let request = pb::WatchRequest {
        resume_token: standing.token.clone(),
        from_entry: standing.token.is_empty().then_some(standing.next),
        ..pb::WatchRequest::default()
    };
    let mut watching = InspectionServiceClient::new(channel);
    let response = match timeout(SILENCE, watching.watch(request)).await {
        Ok(Ok(response)) => response,
        Ok(Err(status)) => {
            client.shared.counts().happened("watch_refused");
            // The node rejected the token, so resume by entry number instead.
            if status.code() == Code::OutOfRange {
                standing.token.clear();
            }
            return;
        }
        Err(_) => return,
    };
    client.shared.counts().happened("watch");
    let mut stream = response.into_inner();
    while let Ok(Ok(Some(next))) = timeout(SILENCE, stream.message()).await {
        match next.item {
            Some(pb::watch_response::Item::Event(event)) => take(client, standing, node, &event),
            Some(pb::watch_response::Item::Bookmark(_)) => client.shared.counts().happened("bookmark"),
            None => {}
        }
        standing.token = next.resume_token;
    }
}

fn take(client: &Client, standing: &mut Standing, node: u64, event: &pb::Event) {
    client.shared.counts().happened("event");
    if matches!(&event.details, Some(Details::ImageReviewSettled(one)) if one.stage == "released") {
        client.shared.counts().happened("release by an analyst");
    }
    if event.entry > standing.next {
        client.shared.recorder.hole(Hole {
            client: client.name.clone(),
            node,
            expected: standing.next,
            came: event.entry,
        });
    }
    standing.next = standing.next.max(event.entry + 1);
    let mut world = client.shared.world();
    if matches!(event.kind.as_str(), "departed" | "visit_closed") {
        world
            .ended
            .entry(event.equipment_id.clone())
            .or_default()
            .extend(&event.inspections);
    }
    let stage = match &event.details {
        Some(Details::Concluded(_) | Details::Withdrawn(_) | Details::VisitClosed(_)) => {
            return world.concluded.extend(&event.inspections);
        }
        Some(Details::Profiled(_)) => "profiled",
        Some(Details::Selected(selected)) => selected.stage.as_str(),
        Some(Details::Approved(approved)) if approved.stage.is_some() => approved.stage(),
        _ => return,
    };
    for inspection in &event.inspections {
        world.staged(*inspection, event.entry, stage);
    }
}
