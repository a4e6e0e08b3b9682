//! Tests the keep-alive timeout for an attached device that stops responding.

use std::time::{Duration, Instant};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::message::FromDevice;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::device_message::Message;
use portcullis_proto::v1::lane_message::Message as LaneMessageKind;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use crate::support::{Attached, Cluster, full_lane};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_device_that_answers_no_ping_loses_its_place_after_five_seconds_and_one_that_does_keeps_it() {
    let cluster = Cluster::start(1, vec![full_lane()]).await;
    let channel = cluster.nodes[&1].channel.clone();
    let mut idle = Attached::attach(&channel, 1, "lane-1-controller", 5).await;

    let (say, said) = mpsc::channel(1);
    let hello = pb::Hello {
        lane: 1,
        device: "lane-1-ocr".to_owned(),
        boot: 5,
        ..pb::Hello::default()
    };
    let message = Some(Message::Hello(hello));
    say.send(pb::DeviceMessage { message }).await.unwrap();
    let lane = LaneServiceClient::new(channel).attach(ReceiverStream::new(said)).await;
    let (mut lane, attached) = (lane.unwrap().into_inner(), Instant::now());
    let mut pings = 0;
    let given_up = async {
        loop {
            match lane.message().await {
                Ok(Some(message)) => pings += u32::from(matches!(message.message, Some(LaneMessageKind::Ping(_)))),
                other => return other.map(|_| ()),
            }
        }
    };
    // Wait well under 30 s, so that the general stream timeout cannot be what closes the stream.
    let ended = timeout(Duration::from_secs(20), given_up)
        .await
        .expect("the device is disconnected");
    assert_eq!(ended.unwrap_err().code(), Code::DeadlineExceeded);
    assert!(attached.elapsed() >= Duration::from_secs(5), "{:?}", attached.elapsed());
    assert!(pings >= 4, "only {pings} pings were sent");

    let equipment = EquipmentId::new("TGHU7654322").unwrap();
    idle.say(FromDevice::Arrived { equipment }).await;
    assert_eq!(idle.refusal().await.1, "UNKNOWN_CONTAINER");
}
