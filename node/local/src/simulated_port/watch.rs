//! Following the decision log of a demo through whichever node answers, without gaps.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::cluster_client::Nodes;

/// A node sends a bookmark every second; one that is silent for longer is not asked any more.
const SILENCE: Duration = Duration::from_millis(2500);
/// Events that may wait to be taken in.
const WAITING: usize = 4096;

/// One event of the decision log, as far as the course needs it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Happened {
    /// Position in the log.
    pub entry: u64,
    /// Port time, milliseconds.
    pub at_ms: u64,
    /// Name of the event.
    pub kind: String,
    /// Inspections it is about.
    pub inspections: Vec<u64>,
    /// The container, where the event names it.
    pub equipment: String,
    /// The lane, where the event names it.
    pub lane: Option<u32>,
    /// The lane took the container because it stood before it.
    pub claimed: bool,
    /// The tier of a conclusion, or of a selection that needs no lane.
    pub decided: Option<pb::Tier>,
    /// The kinds of a selection's grounds.
    pub grounds: Option<Vec<String>>,
}

fn decided(details: &Details) -> Option<pb::Tier> {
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

/// All events from this entry of the log on, in order, each once.
pub fn follow(nodes: Nodes, first_entry: u64, stop: CancellationToken) -> mpsc::Receiver<Happened> {
    let (events, received) = mpsc::channel(WAITING);
    tokio::spawn(async move {
        let mut token = String::new();
        let mut turn = 0;
        while !stop.is_cancelled() && !events.is_closed() {
            tokio::select! {
                () = stop.cancelled() => return,
                () = one_stream(&nodes, turn, first_entry, &mut token, &events) => {}
            }
            turn += 1;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    received
}

async fn one_stream(nodes: &Nodes, turn: usize, first_entry: u64, token: &mut String, events: &mpsc::Sender<Happened>) {
    let mut client = InspectionServiceClient::new(nodes.nth(turn));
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
    let Ok(Ok(response)) = timeout(SILENCE, client.watch(request)).await else {
        return;
    };
    let mut stream = response.into_inner();
    while let Ok(Ok(Some(next))) = timeout(SILENCE, stream.message()).await {
        if let Some(pb::watch_response::Item::Event(event)) = next.item {
            let claimed = event.kind == "assigned" && event.detail_json.contains("\"claimed\":true");
            let happened = Happened {
                claimed,
                decided: event.details.as_ref().and_then(decided),
                grounds: event.details.as_ref().and_then(grounds),
                entry: event.entry,
                at_ms: event.at_ms,
                kind: event.kind,
                inspections: event.inspections,
                equipment: event.equipment_id,
                lane: event.lane,
            };
            if events.send(happened).await.is_err() {
                return;
            }
        }
        *token = next.resume_token;
    }
}
