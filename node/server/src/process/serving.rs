//! Serves gRPC, HTTP and health checks on the node's single port.

use std::time::Duration;

use anyhow::Context;
use axum::extract::State;
use axum::response::IntoResponse as _;
use axum::routing::get;
use portcullis_actors::block_in_place;
use portcullis_config::NodeConfig;
use portcullis_consensus::Consensus;
use portcullis_domain::readiness::NotReady;
use portcullis_identity::Identity;
use portcullis_proto::internal::v1::heartbeat_service_server::HeartbeatServiceServer;
use portcullis_proto::internal::v1::link_service_server::LinkServiceServer;
use portcullis_proto::internal::v1::membership_service_server::MembershipServiceServer;
use portcullis_proto::internal::v1::personal_records_server::PersonalRecordsServer;
use portcullis_proto::v1::access_service_server::AccessServiceServer;
use portcullis_proto::v1::alarm_service_server::AlarmServiceServer;
use portcullis_proto::v1::audit_service_server::AuditServiceServer;
use portcullis_proto::v1::casework_service_server::CaseworkServiceServer;
use portcullis_proto::v1::cluster_service_server::ClusterServiceServer;
use portcullis_proto::v1::document_service_server::DocumentServiceServer;
use portcullis_proto::v1::drill_service_server::DrillServiceServer;
use portcullis_proto::v1::examination_service_server::ExaminationServiceServer;
use portcullis_proto::v1::inspection_service_server::InspectionServiceServer;
use portcullis_proto::v1::job_service_server::JobServiceServer;
use portcullis_proto::v1::lane_service_server::LaneServiceServer;
use portcullis_proto::v1::log_service_server::LogServiceServer;
use portcullis_proto::v1::login_service_server::LoginServiceServer;
use portcullis_proto::v1::pilot_service_server::PilotServiceServer;
use portcullis_proto::v1::policy_service_server::PolicyServiceServer;
use portcullis_proto::v1::practice_service_server::PracticeServiceServer;
use portcullis_proto::v1::privacy_service_server::PrivacyServiceServer;
use portcullis_proto::v1::reading_room_service_server::ReadingRoomServiceServer;
use portcullis_proto::v1::reading_service_server::ReadingServiceServer;
use portcullis_proto::v1::recovery_service_server::RecoveryServiceServer;
use portcullis_proto::v1::report_service_server::ReportServiceServer;
use portcullis_proto::v1::rollout_service_server::RolloutServiceServer;
use portcullis_proto::v1::scan_service_server::ScanServiceServer;
use portcullis_proto::v1::scanner_gateway_service_server::ScannerGatewayServiceServer;
use portcullis_proto::v1::search_service_server::SearchServiceServer;
use portcullis_proto::v1::sharing_service_server::SharingServiceServer;
use portcullis_proto::v1::targeting_service_server::TargetingServiceServer;
use portcullis_proto::v1::upload_service_server::UploadServiceServer;
use portcullis_proto::v1::user_service_server::UserServiceServer;
use portcullis_proto::v1::visit_service_server::VisitServiceServer;
use portcullis_proto::v1::watchlist_service_server::WatchlistServiceServer;
use portcullis_proto::v1::webhook_service_server::WebhookServiceServer;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::codegen::http::header::CONTENT_TYPE;
use tonic::codegen::http::{HeaderMap, StatusCode};
use tonic::server::NamedService as _;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic_health::ServingStatus;
use tower::Layer as _;
use tower::util::BoxCloneSyncService;

use super::http_api;
use super::request_timeout::TimeoutLayer;
use crate::access::{Connections, Guard, METRICS, Monitor, authenticate_incoming};
use crate::heartbeat::Heartbeats;
use crate::link::LinkServer;
use crate::personal::ReplicaService;
use crate::platform::{Incoming, Pages, Platform};
use crate::services::Gateway;
use crate::telemetry::metric;

pub(super) async fn listen(
    config: &NodeConfig,
    identity: Option<&Identity>,
    monitor: &Monitor,
    platform: &Platform,
) -> anyhow::Result<Incoming> {
    let address = config.node.listen;
    let plain = config.tls.as_ref().is_some_and(|tls| tls.plain_on_loopback);
    let each = Connections::new(config.limits.connections_each).behind(&config.login.trusted_proxies);
    let listening = (platform.listen)(address).await;
    let greeted = |incoming| match identity {
        Some(identity) => authenticate_incoming(incoming, identity.clone(), plain, each.clone(), monitor.clone()),
        None => incoming,
    };
    listening.map(greeted).map_err(|error| match error.kind() {
        std::io::ErrorKind::AddrInUse => anyhow::anyhow!(
            "node.listen: {address} is in use by another process; stop it, or choose another port with \
             --set node.listen=ADDRESS (demo: --port)"
        ),
        _ => anyhow::Error::new(error).context(format!("node.listen: cannot listen on {address}")),
    })
}

#[expect(clippy::too_many_arguments, reason = "the one place where everything is mounted")]
pub(super) fn serve(
    incoming: Incoming,
    identity: Option<Identity>,
    pages: &Pages,
    config: &NodeConfig,
    consensus: &Consensus,
    gateway: Gateway,
    guard: Guard,
    heartbeats: Heartbeats,
    link: LinkServer,
    health: tonic_health::pb::health_server::HealthServer<impl tonic_health::pb::health_server::Health>,
    stop: CancellationToken,
) -> anyhow::Result<tokio::task::JoinHandle<Result<(), tonic::transport::Error>>> {
    let limit = config.limits.message_bytes;
    macro_rules! public {
        ($server:ident) => {
            $server::new(gateway.clone())
                .max_decoding_message_size(http_api::request_limit($server::<Gateway>::NAME, limit))
        };
    }
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(portcullis_proto::FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let services = consensus
        .routes()
        .add_service(health)
        .add_service(reflection().build_v1().context("reflection v1")?)
        .add_service(reflection().build_v1alpha().context("reflection v1alpha")?)
        .add_service(public!(InspectionServiceServer))
        .add_service(public!(LaneServiceServer))
        .add_service(public!(LogServiceServer))
        .add_service(public!(PolicyServiceServer))
        .add_service(public!(RecoveryServiceServer))
        .add_service(public!(JobServiceServer))
        .add_service(public!(ReportServiceServer))
        .add_service(public!(PilotServiceServer))
        .add_service(public!(RolloutServiceServer))
        .add_service(public!(ScanServiceServer))
        .add_service(public!(ScannerGatewayServiceServer))
        .add_service(public!(ReadingRoomServiceServer))
        .add_service(public!(SearchServiceServer))
        .add_service(public!(SharingServiceServer))
        .add_service(public!(TargetingServiceServer))
        .add_service(public!(VisitServiceServer))
        .add_service(public!(WatchlistServiceServer))
        .add_service(public!(ExaminationServiceServer))
        .add_service(public!(AuditServiceServer))
        .add_service(public!(DocumentServiceServer))
        .add_service(public!(UploadServiceServer))
        .add_service(public!(CaseworkServiceServer))
        .add_service(public!(WebhookServiceServer))
        .add_service(public!(PracticeServiceServer))
        .add_service(public!(PrivacyServiceServer))
        .add_service(PersonalRecordsServer::new(ReplicaService(gateway.personal())))
        .add_service(public!(AccessServiceServer))
        .add_service(public!(LoginServiceServer))
        .add_service(public!(UserServiceServer))
        .add_service(public!(AlarmServiceServer))
        .add_service(public!(DrillServiceServer))
        .add_service(public!(ReadingServiceServer))
        .add_service(public!(ClusterServiceServer))
        .add_service(MembershipServiceServer::new(gateway.clone()).max_decoding_message_size(64 << 10))
        .add_service(LinkServiceServer::new(link).max_decoding_message_size(limit))
        .add_service(HeartbeatServiceServer::new(heartbeats.clone()).max_decoding_message_size(64 << 10))
        .prepare();
    let backend = BoxCloneSyncService::new(guard.layer(services.clone()));
    let routes = services
        .into_axum_router()
        .fallback(nothing)
        .merge(pages(backend))
        .merge(authority_download(identity))
        .merge(health_pages(gateway));
    let router = Server::builder()
        .accept_http1(true)
        .max_concurrent_streams(Some(1024))
        .http2_max_pending_accept_reset_streams(Some(64))
        .http2_keepalive_interval(Some(Duration::from_secs(2)))
        // Long, because a ping can queue behind a download. Failover, devices and node links have their own shorter
        // timeouts.
        .http2_keepalive_timeout(Some(Duration::from_secs(30)))
        .initial_stream_window_size(Some(8 << 20))
        .initial_connection_window_size(Some(32 << 20))
        .layer(TimeoutLayer(config.limits.call))
        .layer(http_api::layer(config, guard.clone(), heartbeats))
        .layer(guard)
        .add_routes(Routes::from(routes));
    Ok(tokio::spawn(
        router.serve_with_incoming_shutdown(incoming, async move { stop.cancelled().await }),
    ))
}

/// Offers the CA certificate without a login. Its media type opens Firefox's import dialog.
fn authority_download(identity: Option<Identity>) -> axum::Router {
    let Some(identity) = identity else {
        return axum::Router::new();
    };
    let download = |State(identity): State<Identity>| async move {
        ([(CONTENT_TYPE, "application/x-x509-ca-cert")], identity.authority())
    };
    axum::Router::new()
        .route("/authority.crt", get(download))
        .with_state(identity)
}

/// Returns the liveness, readiness and Prometheus endpoints.
fn health_pages(gateway: Gateway) -> axum::Router {
    let ready = |State(gateway): State<Gateway>| async move {
        match gateway.is_ready() {
            Ok(()) => (StatusCode::OK, "ready\n".to_owned()),
            Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
        }
    };
    let metrics = |State(gateway): State<Gateway>| async move {
        let text = block_in_place(|| metric::text(&gateway.figures()));
        ([(CONTENT_TYPE, metric::CONTENT_TYPE)], text)
    };
    axum::Router::new()
        .route("/healthz", get(|| async { "alive\n" }))
        .route("/readyz", get(ready))
        .route(METRICS, get(metrics))
        .with_state(gateway)
}

/// Handles unknown paths: `UNIMPLEMENTED` for gRPC, 404 otherwise.
async fn nothing(headers: HeaderMap) -> axum::response::Response {
    let kind = headers.get(CONTENT_TYPE).map_or(&b""[..], |kind| kind.as_bytes());
    match kind.starts_with(b"application/grpc") {
        true => Status::unimplemented("there is no such method").into_http(),
        false => (StatusCode::NOT_FOUND, "There is no such page.\n").into_response(),
    }
}

/// Services that remain available on an isolated node.
const ALONE: [&str; 7] = [
    ClusterServiceServer::<Gateway>::NAME,
    LogServiceServer::<Gateway>::NAME,
    ReadingServiceServer::<Gateway>::NAME,
    ReportServiceServer::<Gateway>::NAME,
    SearchServiceServer::<Gateway>::NAME,
    TargetingServiceServer::<Gateway>::NAME,
    VisitServiceServer::<Gateway>::NAME,
];
/// Services that depend on a quorum. The empty name is the node's overall status.
const TOGETHER: [&str; 26] = [
    "",
    AccessServiceServer::<Gateway>::NAME,
    AlarmServiceServer::<Gateway>::NAME,
    AuditServiceServer::<Gateway>::NAME,
    CaseworkServiceServer::<Gateway>::NAME,
    DocumentServiceServer::<Gateway>::NAME,
    DrillServiceServer::<Gateway>::NAME,
    ExaminationServiceServer::<Gateway>::NAME,
    InspectionServiceServer::<Gateway>::NAME,
    LaneServiceServer::<Gateway>::NAME,
    LoginServiceServer::<Gateway>::NAME,
    PolicyServiceServer::<Gateway>::NAME,
    PracticeServiceServer::<Gateway>::NAME,
    PrivacyServiceServer::<Gateway>::NAME,
    RecoveryServiceServer::<Gateway>::NAME,
    JobServiceServer::<Gateway>::NAME,
    PilotServiceServer::<Gateway>::NAME,
    RolloutServiceServer::<Gateway>::NAME,
    ScanServiceServer::<Gateway>::NAME,
    ScannerGatewayServiceServer::<Gateway>::NAME,
    ReadingRoomServiceServer::<Gateway>::NAME,
    SharingServiceServer::<Gateway>::NAME,
    UserServiceServer::<Gateway>::NAME,
    UploadServiceServer::<Gateway>::NAME,
    WatchlistServiceServer::<Gateway>::NAME,
    WebhookServiceServer::<Gateway>::NAME,
];

const READY_EVERY: Duration = Duration::from_millis(100);

/// Publishes the node's readiness to the gRPC health service and to `ready`.
pub(super) async fn report_health(
    heartbeats: Heartbeats,
    ready: watch::Sender<Result<(), NotReady>>,
    health: tonic_health::server::HealthReporter,
    stop: CancellationToken,
) {
    let say = async |services: &[&str], well| {
        let status = match well {
            true => ServingStatus::Serving,
            false => ServingStatus::NotServing,
        };
        for service in services {
            health.set_service_status(*service, status).await;
        }
    };
    say(&ALONE, true).await;
    let mut said = None;
    loop {
        let now = heartbeats.readiness();
        if said.replace(now) != Some(now) {
            say(&TOGETHER, now.is_ok()).await;
            ready.send_modify(|known| *known = now);
        }
        if tokio::time::timeout(READY_EVERY, stop.cancelled()).await.is_ok() {
            break;
        }
    }
    say(&ALONE, false).await;
    say(&TOGETHER, false).await;
}
