//! A gRPC proxy that forwards and records the traffic between the driver and the lane.

use std::convert::Infallible;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{self, Poll};
use std::time::Duration;

use anyhow::Context;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::device_message::Message as FromDevice;
use portcullis_proto::v1::lane_message::Message as FromLane;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_proto::v1::lane_service_server::{LaneService, LaneServiceServer};
use portcullis_server::clock::unix_ms;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::{ReceiverStream, TcpListenerStream};
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::server::NamedService;
use tonic::transport::{Channel, Server};
use tonic::{Request, Response, Status, Streaming};

use super::CONTAINER;

/// If the driver has not reported the container's arrival after this delay, the tap reports it. A sensor's driver need
/// not report arrivals, because on a real lane the controller can do so.
const AUTO_ARRIVAL_DELAY: Duration = Duration::from_secs(3);
/// Number of messages buffered in each direction.
const CHANNEL_CAPACITY: usize = 64;
const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// A reading as received from the driver.
#[derive(Debug, Clone)]
pub(super) struct RecordedReading {
    pub(super) signed: pb::SignedReading,
    /// Time of receipt, in milliseconds since 1970. The test node's port clock runs in real time.
    pub(super) received_at_ms: u64,
}

/// The recorded traffic between the driver and the lane.
#[derive(Debug, Clone, Default)]
pub(super) struct Transcript {
    pub(super) hello: Option<pb::Hello>,
    /// The error message if the node rejected the `Attach` call.
    pub(super) attach_error: Option<String>,
    pub(super) readings: Vec<RecordedReading>,
    pub(super) arrived: bool,
    pub(super) start_pass: Option<pb::StartPass>,
    /// Number of readings received when the last pass ended. They are discarded when the next pass starts.
    pub(super) previous_pass_readings: usize,
    pub(super) pass_ended: bool,
    pub(super) refused: Vec<pb::DeviceRefusal>,
    pub(super) report: Option<pb::PassReport>,
    /// Whether the lane has sent an order to the barrier.
    pub(super) barrier_ordered: bool,
    pub(super) slowest_pong: Duration,
    /// The nonce and send time of a ping that the driver has not answered yet.
    pub(super) pending_ping: Option<(u64, Instant)>,
}

/// The recording proxy.
#[derive(Clone)]
pub(super) struct Tap {
    node: Channel,
    transcript: Arc<watch::Sender<Transcript>>,
}

impl Tap {
    /// Starts listening on `address` and forwarding to `node`.
    pub(super) async fn listen(address: SocketAddr, node: Channel) -> anyhow::Result<Self> {
        let tap = Self {
            node: node.clone(),
            transcript: Arc::new(watch::Sender::new(Transcript::default())),
        };
        let listener = tokio::net::TcpListener::bind(address).await;
        let listener = listener.with_context(|| format!("--port: cannot listen on {address}"))?;
        let server = Server::builder()
            .add_service(LaneServiceServer::new(tap.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES))
            .add_service(Cluster(node.clone()))
            .add_service(Inspections(node.clone()))
            .add_service(Reflection(node.clone()))
            .add_service(ReflectionAlpha(node))
            .serve_with_incoming(TcpListenerStream::new(listener));
        tokio::spawn(server);
        Ok(tap)
    }

    /// Returns a snapshot of the transcript.
    pub(super) fn transcript(&self) -> Transcript {
        self.transcript.borrow().clone()
    }

    /// Waits until the transcript satisfies `predicate`.
    pub(super) async fn wait_until(&self, predicate: impl Fn(&Transcript) -> bool) {
        // This cannot fail, because `self` keeps the sender alive.
        let _ = self.transcript.subscribe().wait_for(predicate).await;
    }

    fn record_device_message(&self, message: &mut pb::DeviceMessage) {
        self.transcript.send_modify(|transcript| match &mut message.message {
            Some(FromDevice::Hello(hello)) => {
                // A restarted driver resends everything, so reset the transcript.
                *transcript = Transcript {
                    hello: Some(hello.clone()),
                    arrived: transcript.arrived,
                    slowest_pong: transcript.slowest_pong,
                    ..Transcript::default()
                };
                hello.pass_reports = true;
            }
            Some(FromDevice::Reading(reading)) => transcript.readings.push(RecordedReading {
                signed: reading.clone(),
                received_at_ms: unix_ms(),
            }),
            Some(FromDevice::Arrived(_)) => transcript.arrived = true,
            Some(FromDevice::PassEnded(_)) => {
                transcript.pass_ended = true;
                transcript.previous_pass_readings = transcript.readings.len();
            }
            Some(FromDevice::Pong(pong)) => {
                if let Some((_, since)) = transcript.pending_ping.take_if(|(nonce, _)| *nonce == pong.nonce) {
                    transcript.slowest_pong = transcript.slowest_pong.max(since.elapsed());
                }
            }
            None => {}
        });
    }

    /// Records a message from the lane and returns whether to forward it. Pass reports are forwarded only if the driver
    /// requested them.
    fn record_lane_message(&self, message: &pb::LaneMessage) -> bool {
        let mut should_forward = true;
        self.transcript.send_modify(|transcript| match &message.message {
            Some(FromLane::StartPass(start)) => {
                transcript.start_pass = Some(start.clone());
                let stale_count = std::mem::take(&mut transcript.previous_pass_readings);
                transcript.readings.drain(..stale_count);
                transcript.pass_ended = false;
            }
            Some(FromLane::Refused(refused)) => transcript.refused.push(refused.clone()),
            Some(FromLane::PassReport(report)) => {
                transcript.report = Some(report.clone());
                should_forward = transcript.hello.as_ref().is_some_and(|hello| hello.pass_reports);
            }
            Some(FromLane::Barrier(_)) => transcript.barrier_ordered = true,
            Some(FromLane::Ping(ping)) => {
                transcript.pending_ping.get_or_insert((ping.nonce, Instant::now()));
            }
            _ => {}
        });
        should_forward
    }

    /// Forwards the lane's messages to the driver until either side disconnects.
    async fn forward_to_driver(
        self,
        mut from_node: Streaming<pb::LaneMessage>,
        to_node: mpsc::Sender<pb::DeviceMessage>,
        to_driver: mpsc::Sender<Result<pb::LaneMessage, Status>>,
    ) {
        loop {
            let message = match from_node.message().await {
                Ok(Some(message)) => message,
                Ok(None) => return,
                Err(status) => {
                    let _ = to_driver.send(Err(status)).await;
                    return;
                }
            };
            if matches!(message.message, Some(FromLane::Welcome(_))) {
                tokio::spawn(self.clone().report_arrival_if_missing(to_node.clone()));
            }
            if self.record_lane_message(&message) && to_driver.send(Ok(message)).await.is_err() {
                return;
            }
        }
    }

    /// Reports the container's arrival if the driver does not do so in time.
    async fn report_arrival_if_missing(self, to_node: mpsc::Sender<pb::DeviceMessage>) {
        sleep(AUTO_ARRIVAL_DELAY).await;
        if !self.transcript.borrow().arrived {
            let arrived = pb::Arrived {
                equipment_id: CONTAINER.to_owned(),
            };
            let message = Some(FromDevice::Arrived(arrived));
            let _ = to_node.send(pb::DeviceMessage { message }).await;
        }
    }
}

#[tonic::async_trait]
impl LaneService for Tap {
    type AttachStream = BoxStream<'static, Result<pb::LaneMessage, Status>>;

    async fn attach(
        &self,
        request: Request<Streaming<pb::DeviceMessage>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let mut from_driver = request.into_inner();
        let (to_node, messages) = mpsc::channel(CHANNEL_CAPACITY);
        let (tap, forward) = (self.clone(), to_node.clone());
        let inbound_task = tokio::spawn(async move {
            while let Ok(Some(mut message)) = from_driver.message().await {
                tap.record_device_message(&mut message);
                if forward.send(message).await.is_err() {
                    return;
                }
            }
        });
        let mut lane = LaneServiceClient::new(self.node.clone()).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let from_node = lane.attach(ReceiverStream::new(messages)).await.inspect_err(|status| {
            inbound_task.abort();
            let reason = status.message().to_owned();
            self.transcript
                .send_modify(|transcript| transcript.attach_error = Some(reason));
        })?;
        let (to_driver, responses) = mpsc::channel(CHANNEL_CAPACITY);
        let outbound = self
            .clone()
            .forward_to_driver(from_node.into_inner(), to_node, to_driver);
        tokio::spawn(async move {
            outbound.await;
            // Close the other direction too, so that the remaining peer sees its stream end.
            inbound_task.abort();
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(responses))))
    }

    async fn define_lane(
        &self,
        request: Request<pb::DefineLaneRequest>,
    ) -> Result<Response<pb::DefineLaneResponse>, Status> {
        LaneServiceClient::new(self.node.clone()).define_lane(request).await
    }

    async fn remove_lane(
        &self,
        request: Request<pb::RemoveLaneRequest>,
    ) -> Result<Response<pb::RemoveLaneResponse>, Status> {
        LaneServiceClient::new(self.node.clone()).remove_lane(request).await
    }

    async fn open_lane(&self, request: Request<pb::OpenLaneRequest>) -> Result<Response<pb::OpenLaneResponse>, Status> {
        LaneServiceClient::new(self.node.clone()).open_lane(request).await
    }

    async fn close_lane(
        &self,
        request: Request<pb::CloseLaneRequest>,
    ) -> Result<Response<pb::CloseLaneResponse>, Status> {
        LaneServiceClient::new(self.node.clone()).close_lane(request).await
    }

    async fn change_device_duty(
        &self,
        request: Request<pb::ChangeDeviceDutyRequest>,
    ) -> Result<Response<pb::ChangeDeviceDutyResponse>, Status> {
        LaneServiceClient::new(self.node.clone())
            .change_device_duty(request)
            .await
    }

    async fn list_lanes(
        &self,
        request: Request<pb::ListLanesRequest>,
    ) -> Result<Response<pb::ListLanesResponse>, Status> {
        LaneServiceClient::new(self.node.clone()).list_lanes(request).await
    }
}

macro_rules! forwarded_services {
    ($($name:ident $service:literal)*) => {$(
        /// A service that is forwarded to the node without recording.
        #[derive(Clone)]
        struct $name(Channel);

        impl NamedService for $name {
            const NAME: &'static str = $service;
        }

        impl Service<http::Request<Body>> for $name {
            type Response = http::Response<Body>;
            type Error = Infallible;
            type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

            fn poll_ready(&mut self, _: &mut task::Context<'_>) -> Poll<Result<(), Infallible>> {
                Poll::Ready(Ok(()))
            }

            fn call(&mut self, request: http::Request<Body>) -> Self::Future {
                let node = self.0.clone();
                Box::pin(async move { Ok(forward_request(node, request).await) })
            }
        }
    )*};
}

forwarded_services! {
    Cluster "portcullis.v1.ClusterService"
    Inspections "portcullis.v1.InspectionService"
    Reflection "grpc.reflection.v1.ServerReflection"
    ReflectionAlpha "grpc.reflection.v1alpha.ServerReflection"
}

async fn forward_request(mut node: Channel, request: http::Request<Body>) -> http::Response<Body> {
    let response = async {
        poll_fn(|context| node.poll_ready(context)).await?;
        node.call(request).await
    };
    let response: Result<_, tonic::transport::Error> = response.await;
    response.unwrap_or_else(|error| Status::unavailable(error.to_string()).into_http())
}
