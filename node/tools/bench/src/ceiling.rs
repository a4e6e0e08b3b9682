//! `bench ceiling`: measures this machine's upper limits for plain gRPC between two processes and for synced disk
//! writes.

use std::cell::Cell;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use pb::EchoMessage;
use pb::echo_server::{Echo, EchoServer};
use portcullis_client::loopback::allocate_addresses;
use portcullis_local::process::{Server, stop_all};
use prost::Message;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::Instant;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Server as GrpcServer};
use tonic::{Request, Response, Status, Streaming};

use super::body::PAYLOAD_BYTES;
use super::cpu;
use super::cpu_meter::CpuMeter;
use super::grpc::connect;
use super::harness::Harness;
use super::load::{UnaryLoad, UnaryWorkload};
use super::report::{LoadResult, Report, Round};
use super::stream_load::{StreamLoad, StreamWorkload};
use crate::args::{CeilingArgs, PaceArgs};

#[allow(missing_docs, unreachable_pub, clippy::all, clippy::pedantic)]
mod pb {
    tonic::include_proto!("portcullis.bench.v1");
}

const SERVER_START_TIMEOUT: Duration = Duration::from_secs(10);

struct EchoService;

#[tonic::async_trait]
impl Echo for EchoService {
    async fn unary(&self, request: Request<EchoMessage>) -> Result<Response<EchoMessage>, Status> {
        Ok(Response::new(request.into_inner()))
    }

    type StreamStream = Pin<Box<dyn Stream<Item = Result<EchoMessage, Status>> + Send>>;

    async fn stream(&self, request: Request<Streaming<EchoMessage>>) -> Result<Response<Self::StreamStream>, Status> {
        Ok(Response::new(request.into_inner().boxed()))
    }
}

/// Runs the echo server until standard input closes, which happens when the parent process exits.
pub(super) async fn run_echo_server(listen: SocketAddr) -> anyhow::Result<()> {
    let listener = TcpListener::bind(listen)
        .await
        .with_context(|| format!("listening on {listen}"))?;
    let incoming = TcpListenerStream::new(listener)
        .map(|stream| stream.and_then(|stream| stream.set_nodelay(true).map(|()| stream)));
    let stdin_closed = async {
        let (mut stdin, mut sink) = (tokio::io::stdin(), [0; 64]);
        while stdin.read(&mut sink).await.is_ok_and(|count| count > 0) {}
    };
    let server = GrpcServer::builder()
        .tcp_nodelay(true)
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(32 << 20)
        .add_service(EchoServer::new(EchoService))
        .serve_with_incoming(incoming);
    tokio::select! {
        result = server => Ok(result?),
        () = stdin_closed => Ok(()),
        () = portcullis_client::signal::shutdown_signal() => Ok(()),
    }
}

/// Generates echo requests for unary calls or a stream.
struct EchoWorkload {
    sent: Cell<u64>,
    message: EchoMessage,
}

impl EchoWorkload {
    fn new() -> Self {
        let message = EchoMessage {
            number: 0,
            body: vec![b'e'; PAYLOAD_BYTES].into(),
        };
        Self {
            sent: Cell::new(0),
            message,
        }
    }

    fn encode_request(&self, number: u64) -> Bytes {
        self.sent.set(self.sent.get() + 1);
        let mut message = self.message.clone();
        message.number = number;
        message.encode_to_vec().into()
    }
}

fn decode_response(response: Bytes) -> Result<EchoMessage, String> {
    let response = EchoMessage::decode(response).map_err(|error| error.to_string())?;
    if response.body.len() == PAYLOAD_BYTES {
        Ok(response)
    } else {
        Err("the echo differs from the request".to_owned())
    }
}

impl UnaryWorkload for EchoWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static("/portcullis.bench.v1.Echo/Unary")
    }

    fn next_request(&self) -> Bytes {
        self.encode_request(self.sent.get())
    }

    fn check(&self, response: Bytes) -> Result<(), String> {
        decode_response(response).map(drop)
    }
}

impl StreamWorkload for EchoWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static("/portcullis.bench.v1.Echo/Stream")
    }

    fn request(&self, number: u64) -> Bytes {
        self.encode_request(number)
    }

    fn batch_size(&self) -> u64 {
        1
    }

    fn parse_response(&self, response: Bytes) -> Result<(u64, Option<(u64, String)>), String> {
        decode_response(response).map(|response| (response.number, None))
    }
}

/// Runs `bench ceiling`.
pub(super) async fn run(harness: &mut Harness, args: &CeilingArgs) -> anyhow::Result<Report> {
    harness.start_progress(2 * args.clients.len() as u64);
    let mut report = Report::new(harness.machine.clone());
    report
        .rows
        .extend_load_rows(measure_rows(harness, &args.clients, args.connections, &args.pace).await?);
    Ok(report)
}

/// Measures two rows per client count: unary calls, and a single stream with that many messages in flight.
///
/// # Errors
/// Fails if the echo server does not start.
pub(super) async fn measure_rows(
    harness: &Harness,
    clients: &[u32],
    connections: u32,
    pace: &PaceArgs,
) -> anyhow::Result<Vec<LoadResult>> {
    let address = allocate_addresses(1, 0)?[&1].to_string();
    let arguments = ["bench", "echo-server", "--listen", &address].map(Into::into).into();
    let program = std::env::current_exe().context("locating the portcullis binary")?;
    let mut server = Server::new(1, address, harness.dir().join("echo.txt"), program, arguments);
    server.start()?;
    let rows = measure_server(harness, &server, clients, connections, pace).await;
    stop_all(std::iter::once(&mut server)).await;
    rows
}

async fn measure_server(
    harness: &Harness,
    server: &Server,
    clients: &[u32],
    connections: u32,
    pace: &PaceArgs,
) -> anyhow::Result<Vec<LoadResult>> {
    let deadline = Instant::now() + SERVER_START_TIMEOUT;
    while tokio::net::TcpStream::connect(&server.address).await.is_err() {
        if Instant::now() > deadline {
            bail!("the echo server did not start; see {}", server.log.display());
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let mut rows = Vec::new();
    for clients in clients {
        for mode in ["echo unary", "echo stream"] {
            harness.set_message(&format!("{mode} with {clients} clients"));
            let mut rounds = Vec::new();
            for _ in 0..pace.rounds {
                rounds.push(run_round(server, mode, *clients, connections, pace).await?);
            }
            rows.push(LoadResult::from_rounds("echo", mode, *clients, 1, &rounds));
            harness.advance_progress();
        }
    }
    Ok(rows)
}

async fn run_round(
    server: &Server,
    mode: &str,
    clients: u32,
    connections: u32,
    pace: &PaceArgs,
) -> anyhow::Result<Round> {
    let duration = Duration::from_secs_f64(pace.seconds / f64::from(pace.rounds));
    let warm_up = pace.warm_up;
    let server_cpu = || server.pid().and_then(cpu::process_time);
    let echo = Rc::new(EchoWorkload::new());
    let meter = CpuMeter::start(server_cpu());
    let tally = if mode == "echo unary" {
        let connections: Vec<Channel> = (0..connections.min(clients))
            .map(|_| connect(&server.address))
            .collect::<anyhow::Result<_>>()?;
        let load = UnaryLoad {
            connections: &connections,
            clients,
            warm_up,
            duration,
            rate: None,
        };
        load.run(echo.clone()).await?
    } else {
        let stream_load = StreamLoad {
            connections: &[connect(&server.address)?],
            window: clients,
            warm_up,
            duration,
        };
        stream_load.run(echo.clone()).await?
    };
    Ok(meter.finish(tally, echo.sent.get(), server_cpu()))
}
