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

use crate::support::{Cluster, TestDevice, full_lane};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn unresponsive_device_is_dropped_after_five_seconds_but_idle_device_is_not() {
    let cluster = Cluster::start(1, vec![full_lane()]).await;
    let channel = cluster.nodes[&1].channel.clone();
    let mut idle = TestDevice::attach(&channel, 1, "lane-1-controller", 5).await;

    let (sender, receiver) = mpsc::channel(1);
    let hello = pb::Hello {
        lane: 1,
        device: "lane-1-ocr".to_owned(),
        boot: 5,
        ..pb::Hello::default()
    };
    let message = Some(Message::Hello(hello));
    sender.send(pb::DeviceMessage { message }).await.unwrap();
    let lane = LaneServiceClient::new(channel)
        .attach(ReceiverStream::new(receiver))
        .await;
    let (mut lane, attached_at) = (lane.unwrap().into_inner(), Instant::now());
    let mut pings = 0;
    let disconnected = async {
        loop {
            match lane.message().await {
                Ok(Some(message)) => pings += u32::from(matches!(message.message, Some(LaneMessageKind::Ping(_)))),
                other => return other.map(|_| ()),
            }
        }
    };
    // Wait well under 30 s, so that the general stream timeout cannot be what closes the stream.
    let result = timeout(Duration::from_secs(20), disconnected)
        .await
        .expect("the device is disconnected");
    assert_eq!(result.unwrap_err().code(), Code::DeadlineExceeded);
    assert!(
        attached_at.elapsed() >= Duration::from_secs(5),
        "{:?}",
        attached_at.elapsed()
    );
    assert!(pings >= 4, "only {pings} pings were sent");

    let equipment = EquipmentId::new("TGHU7654322").unwrap();
    idle.send(FromDevice::Arrived { equipment }).await;
    assert_eq!(idle.wait_for_refusal().await.1, "UNKNOWN_CONTAINER");
}
