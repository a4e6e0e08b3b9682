//! Streams the decision log without gaps, failing over between nodes.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::cluster_client::Nodes;

/// Nodes send a resume token every second, even if there are no events. A stream that is idle for this long fails over
/// to the next node.
const IDLE_TIMEOUT: Duration = Duration::from_millis(2500);
const EVENT_CHANNEL_CAPACITY: usize = 4096;

/// The fields of a decision log event that are needed to track a simulation's progress.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WatchedEvent {
    /// Position in the log.
    pub entry: u64,
    /// Time on the port's clock, in milliseconds.
    pub at_ms: u64,
    /// Name of the event.
    pub kind: String,
    /// The inspections that the event concerns.
    pub inspections: Vec<u64>,
    /// The container number, or empty if the event has none.
    pub equipment: String,
    /// The lane, if the event has one.
    pub lane: Option<u32>,
    /// Whether the lane assigned the container to itself, because it arrived without being called up by the scheduler.
    pub claimed: bool,
    /// The decision (release, review or examine), if the event concludes a scan or decides a container without a scan.
    pub decided: Option<pb::Tier>,
    /// For a selection event, the kinds of reasons for which the container was selected.
    pub grounds: Option<Vec<String>>,
}

/// Returns whether a lane assigned a container to itself. See [`WatchedEvent::claimed`].
pub(super) fn is_claim(event: &pb::Event) -> bool {
    event.kind == "assigned" && event.detail_json.contains("\"claimed\":true")
}

fn decided_tier(details: &Details) -> Option<pb::Tier> {
    match details {
        Details::Concluded(concluded) => concluded.conclusion.as_ref().map(pb::Conclusion::tier),
        Details::Selected(selected) => match selected.stage.as_str() {
            "released" => Some(pb::Tier::Release),
            "under_review" => Some(pb::Tier::Review),
            "held" => Some(pb::Tier::Exam),
            _ => None,
        },
        _ => None,
    }
}

fn grounds(details: &Details) -> Option<Vec<String>> {
    let Details::Selected(selected) = details else {
        return None;
    };
    let grounds = selected.selection.iter().flat_map(|selection| &selection.grounds);
    Some(grounds.map(|ground| ground.kind.clone()).collect())
}

/// Streams all events from `first_entry` onward, in order and exactly once.
pub fn follow_log(nodes: Nodes, first_entry: u64, stop: CancellationToken) -> mpsc::Receiver<WatchedEvent> {
    let (events, receiver) = mpsc::channel(EVENT_CHANNEL_CAPACITY);
    tokio::spawn(async move {
        let mut token = String::new();
        let mut node_index = 0;
        while !stop.is_cancelled() && !events.is_closed() {
            tokio::select! {
                () = stop.cancelled() => return,
                () = watch_node(&nodes, node_index, first_entry, &mut token, &events) => {}
            }
            node_index += 1;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    receiver
}

async fn watch_node(
    nodes: &Nodes,
    node_index: usize,
    first_entry: u64,
    token: &mut String,
    events: &mpsc::Sender<WatchedEvent>,
) {
    let mut client = InspectionServiceClient::new(nodes.nth(node_index));
    let request = if token.is_empty() {
        pb::WatchRequest {
            from_entry: Some(first_entry),
            ..pb::WatchRequest::default()
        }
    } else {
        pb::WatchRequest {
            resume_token: token.clone(),
            ..pb::WatchRequest::default()
        }
    };
    let Ok(Ok(response)) = timeout(IDLE_TIMEOUT, client.watch(request)).await else {
        return;
    };
    let mut stream = response.into_inner();
    while let Ok(Ok(Some(next))) = timeout(IDLE_TIMEOUT, stream.message()).await {
        if let Some(pb::watch_response::Item::Event(event)) = next.item {
            let watched = WatchedEvent {
                claimed: is_claim(&event),
                decided: event.details.as_ref().and_then(decided_tier),
                grounds: event.details.as_ref().and_then(grounds),
                entry: event.entry,
                at_ms: event.at_ms,
                kind: event.kind,
                inspections: event.inspections,
                equipment: event.equipment_id,
                lane: event.lane,
            };
            if events.send(watched).await.is_err() {
                return;
            }
        }
        *token = next.resume_token;
    }
}
