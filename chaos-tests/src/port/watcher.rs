//! Clients that watch the event stream, resume it by token after node failures, and record any gaps.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use rand::RngExt as _;
use tokio::time::timeout;
use tonic::Code;

use super::client::Client;
use crate::history::EventGap;

/// Nodes send a bookmark (a resume token without an event) every second. After this much silence, the watcher
/// reconnects.
const IDLE_TIMEOUT: Duration = Duration::from_millis(2500);

/// A watcher's position in the event stream.
#[derive(Default)]
struct Cursor {
    resume_token: String,
    next_entry: u64,
}

/// Watches events until aborted, switching nodes at random intervals.
pub(super) async fn run(mut client: Client) {
    let mut cursor = Cursor::default();
    loop {
        let lifetime = Duration::from_millis(client.rng.random_range(1_000..30_000));
        let _ = timeout(lifetime, watch_random_node(&mut client, &mut cursor)).await;
        client.pause(client.shared.options.pause).await;
    }
}

async fn watch_random_node(client: &mut Client, cursor: &mut Cursor) {
    let Some((node, channel)) = client.shared.nodes.choose_random(&mut client.rng) else {
        return;
    };
    let request = pb::WatchRequest {
        resume_token: cursor.resume_token.clone(),
        from_entry: cursor.resume_token.is_empty().then_some(cursor.next_entry),
        ..pb::WatchRequest::default()
    };
    let mut service = InspectionServiceClient::new(channel);
    let response = match timeout(IDLE_TIMEOUT, service.watch(request)).await {
        Ok(Ok(response)) => response,
        Ok(Err(status)) => {
            client.shared.counts().record_event("watch_refused");
            // The node rejected the token, so resume by entry number instead.
            if status.code() == Code::OutOfRange {
                cursor.resume_token.clear();
            }
            return;
        }
        Err(_) => return,
    };
    client.shared.counts().record_event("watch");
    let mut stream = response.into_inner();
    while let Ok(Ok(Some(next))) = timeout(IDLE_TIMEOUT, stream.message()).await {
        match next.item {
            Some(pb::watch_response::Item::Event(event)) => handle_event(client, cursor, node, &event),
            Some(pb::watch_response::Item::Bookmark(_)) => client.shared.counts().record_event("bookmark"),
            None => {}
        }
        cursor.resume_token = next.resume_token;
    }
}

fn handle_event(client: &Client, cursor: &mut Cursor, node: u64, event: &pb::Event) {
    client.shared.counts().record_event("event");
    if matches!(&event.details, Some(Details::ImageReviewSettled(review)) if review.stage == "released") {
        client.shared.counts().record_event("release by an analyst");
    }
    if event.entry > cursor.next_entry {
        client.shared.recorder.record_gap(EventGap {
            client: client.name.clone(),
            node,
            expected: cursor.next_entry,
            came: event.entry,
        });
    }
    cursor.next_entry = cursor.next_entry.max(event.entry + 1);
    let mut containers = client.shared.containers();
    if matches!(event.kind.as_str(), "departed" | "visit_closed") {
        containers
            .ended_visits
            .entry(event.equipment_id.clone())
            .or_default()
            .extend(&event.inspections);
    }
    let stage = match &event.details {
        Some(Details::Concluded(_) | Details::Withdrawn(_) | Details::VisitClosed(_)) => {
            return containers.concluded.extend(&event.inspections);
        }
        Some(Details::Profiled(_)) => "profiled",
        Some(Details::Selected(selected)) => selected.stage.as_str(),
        Some(Details::Approved(approved)) if approved.stage.is_some() => approved.stage(),
        _ => return,
    };
    for inspection in &event.inspections {
        containers.record_stage(*inspection, event.entry, stage);
    }
}
