//! Simulated image analysts who review their allocated images, and a senior officer who arbitrates disagreements.

use portcullis_proto::v1 as pb;
use prost::Message as _;
use rand::RngExt as _;

use super::client::Client;
use crate::history::Request;
use crate::write::CallOutcome;

const SOURCE: &str = "reading-room";

/// Reviews images until the workload winds down. Occasionally tries to skip an image, or goes off duty while an image
/// is still allocated.
pub(super) async fn run(mut client: Client) {
    let name = client.name.to_string();
    while !client.shared.is_winding_down() {
        client.pause(client.shared.options.pause).await;
        let request = pb::GetImageWorkRequest {
            principal: name.clone(),
            consistency: pb::Consistency::Local.into(),
        };
        let CallOutcome::Applied(bytes) = client.send(Request::GetImageWork(request)).await else {
            continue;
        };
        let response = pb::GetImageWorkResponse::decode(&*bytes).unwrap_or_default();
        let (work, context) = (response.work.unwrap_or_default(), client.context(SOURCE, &name));
        let skips_first_image = client.misbehaves(|rates| rates.wrong_moment);
        let request = match work.tasks.get(usize::from(skips_first_image)) {
            _ if !work.on_duty => Request::StartDuty(pb::StartDutyRequest { context }),
            Some(task) => Request::ReadImage(pb::SubmitImageVerdictRequest {
                context,
                review: task.review,
                report: Some(random_report(&mut client)),
            }),
            None if work.tasks.is_empty() => continue,
            None => Request::EndDuty(pb::EndDutyRequest {
                context,
                analyst: String::new(),
            }),
        };
        client.write(request).await;
    }
}

/// Arbitrates until the workload winds down.
pub(super) async fn arbitrate(mut client: Client) {
    while !client.shared.is_winding_down() {
        client.pause(client.shared.options.pause * 2).await;
        let CallOutcome::Applied(bytes) = client
            .send(Request::GetReadingRoom(pb::GetReadingRoomRequest::default()))
            .await
        else {
            continue;
        };
        for dispute in pb::GetReadingRoomResponse::decode(&*bytes).unwrap_or_default().disputes {
            let request = pb::ArbitrateImageRequest {
                context: client.context(SOURCE, "senior"),
                review: dispute.review,
                report: Some(random_report(&mut client)),
            };
            client.write(Request::Arbitrate(request)).await;
        }
    }
}

fn random_report(client: &mut Client) -> pb::ImageReport {
    let verdict = match client.rng.random_range(0..10) {
        0..7 => pb::ImageVerdict::Clear,
        7 => pb::ImageVerdict::Unreadable,
        _ => pb::ImageVerdict::Suspicious,
    };
    let mark = pb::ReadingMark {
        mark: Some(pb::ImageMark {
            view: pb::Modality::Radiography.into(),
            left: 100,
            top: 100,
            right: 900,
            bottom: 900,
        }),
        comment: "dense block".to_owned(),
    };
    pb::ImageReport {
        verdict: verdict.into(),
        marks: Vec::from_iter((verdict == pb::ImageVerdict::Suspicious).then_some(mark)),
        ..pb::ImageReport::default()
    }
}
