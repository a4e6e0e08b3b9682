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
use portcullis_proto::v1::installation_service_server::InstallationServiceServer;
use portcullis_proto::v1::job_service_server::JobServiceServer;
use portcullis_proto::v1::lane_service_server::LaneServiceServer;
use portcullis_proto::v1::log_service_server::LogServiceServer;
use portcullis_proto::v1::login_service_server::LoginServiceServer;
use portcullis_proto::v1::mail_service_server::MailServiceServer;
use portcullis_proto::v1::pilot_service_server::PilotServiceServer;
use portcullis_proto::v1::planning_service_server::PlanningServiceServer;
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
use portcullis_proto::v1::terminal_service_server::TerminalServiceServer;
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

use super::body_budget::BodyBudget;
use super::http_api;
use super::reasons::reveal_in_responses;
use super::request_timeout::TimeoutLayer;
use crate::access::{ConnectionLimiter, Guard, METRICS_PATH, Monitor, authenticate_incoming};
use crate::heartbeat::Heartbeats;
use crate::link::LinkServer;
use crate::personal::ReplicaService;
use crate::platform::{ConsoleFactory, Incoming, Platform};
use crate::services::GrpcServices;
use crate::telemetry::metric;

pub(super) async fn listen(
    config: &NodeConfig,
    identity: Option<&Identity>,
    monitor: &Monitor,
    platform: &Platform,
) -> anyhow::Result<Incoming> {
    let address = config.node.listen;
    let allow_plaintext = config.tls.as_ref().is_some_and(|tls| tls.plain_on_loopback);
    let connection_limit =
        ConnectionLimiter::new(config.limits.connections_each).with_trusted_proxies(&config.login.trusted_proxies);
    let listening = (platform.listen)(address).await;
    let authenticate = |incoming| match identity {
        Some(identity) => authenticate_incoming(
            incoming,
            identity.clone(),
            allow_plaintext,
            connection_limit.clone(),
            monitor.clone(),
        ),
        None => incoming,
    };
    listening.map(authenticate).map_err(|error| match error.kind() {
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
    console: &ConsoleFactory,
    config: &NodeConfig,
    consensus: &Consensus,
    handlers: GrpcServices,
    guard: Guard,
    heartbeats: Heartbeats,
    link: LinkServer,
    health: tonic_health::pb::health_server::HealthServer<impl tonic_health::pb::health_server::Health>,
    stop: CancellationToken,
) -> anyhow::Result<tokio::task::JoinHandle<Result<(), tonic::transport::Error>>> {
    let max_message_bytes = config.limits.message_bytes;
    macro_rules! public_service {
        ($server:ident) => {
            $server::new(handlers.clone()).max_decoding_message_size(http_api::request_limit(
                $server::<GrpcServices>::NAME,
                max_message_bytes,
            ))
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
        .add_service(public_service!(InspectionServiceServer))
        .add_service(public_service!(LaneServiceServer))
        .add_service(public_service!(LogServiceServer))
        .add_service(public_service!(PolicyServiceServer))
        .add_service(public_service!(RecoveryServiceServer))
        .add_service(public_service!(JobServiceServer))
        .add_service(public_service!(ReportServiceServer))
        .add_service(public_service!(PilotServiceServer))
        .add_service(public_service!(RolloutServiceServer))
        .add_service(public_service!(ScanServiceServer))
        .add_service(public_service!(ScannerGatewayServiceServer))
        .add_service(public_service!(ReadingRoomServiceServer))
        .add_service(public_service!(SearchServiceServer))
        .add_service(public_service!(SharingServiceServer))
        .add_service(public_service!(TargetingServiceServer))
        .add_service(public_service!(TerminalServiceServer))
        .add_service(public_service!(VisitServiceServer))
        .add_service(public_service!(WatchlistServiceServer))
        .add_service(public_service!(ExaminationServiceServer))
        .add_service(public_service!(AuditServiceServer))
        .add_service(public_service!(DocumentServiceServer))
        .add_service(public_service!(UploadServiceServer))
        .add_service(public_service!(CaseworkServiceServer))
        .add_service(public_service!(WebhookServiceServer))
        .add_service(public_service!(InstallationServiceServer))
        .add_service(public_service!(MailServiceServer))
        .add_service(public_service!(PlanningServiceServer))
        .add_service(public_service!(PracticeServiceServer))
        .add_service(public_service!(PrivacyServiceServer))
        .add_service(PersonalRecordsServer::new(ReplicaService(handlers.personal_data())))
        .add_service(public_service!(AccessServiceServer))
        .add_service(public_service!(LoginServiceServer))
        .add_service(public_service!(UserServiceServer))
        .add_service(public_service!(AlarmServiceServer))
        .add_service(public_service!(DrillServiceServer))
        .add_service(public_service!(ReadingServiceServer))
        .add_service(public_service!(ClusterServiceServer))
        .add_service(MembershipServiceServer::new(handlers.clone()).max_decoding_message_size(64 << 10))
        .add_service(LinkServiceServer::new(link).max_decoding_message_size(max_message_bytes))
        .add_service(HeartbeatServiceServer::new(heartbeats.clone()).max_decoding_message_size(64 << 10));
    let services = reveal_in_responses(services, handlers.personal_data()).prepare();
    let backend = BoxCloneSyncService::new(guard.layer(services.clone()));
    let routes = services
        .into_axum_router()
        .fallback(not_found)
        .merge(console(backend))
        .merge(ca_certificate_route(identity))
        .merge(health_routes(handlers));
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
        .layer(BodyBudget::new(max_message_bytes))
        .layer(http_api::layer(config, guard.clone(), heartbeats))
        .layer(guard)
        .add_routes(Routes::from(routes));
    Ok(tokio::spawn(
        router.serve_with_incoming_shutdown(incoming, async move { stop.cancelled().await }),
    ))
}

/// Offers the CA certificate without a login. The content type makes Firefox open its certificate import dialog.
fn ca_certificate_route(identity: Option<Identity>) -> axum::Router {
    let Some(identity) = identity else {
        return axum::Router::new();
    };
    let download = |State(identity): State<Identity>| async move {
        (
            [(CONTENT_TYPE, "application/x-x509-ca-cert")],
            identity.ca_certificate(),
        )
    };
    axum::Router::new()
        .route("/authority.crt", get(download))
        .with_state(identity)
}

/// Returns the liveness, readiness and Prometheus endpoints.
fn health_routes(services: GrpcServices) -> axum::Router {
    let ready = |State(services): State<GrpcServices>| async move {
        match services.is_ready() {
            Ok(()) => (StatusCode::OK, "ready\n".to_owned()),
            Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
        }
    };
    let metrics = |State(services): State<GrpcServices>, headers: HeaderMap| async move {
        let accept = headers.get("accept").and_then(|accept| accept.to_str().ok());
        let format = metric::TextFormat::accepted_by(accept.unwrap_or_default());
        let text = block_in_place(|| metric::render(&services.collect_metrics(), format));
        ([("content-type", format.content_type()), ("vary", "accept")], text)
    };
    axum::Router::new()
        .route("/healthz", get(|| async { "alive\n" }))
        .route("/readyz", get(ready))
        .route(METRICS_PATH, get(metrics))
        .with_state(services)
}

/// Handles unknown paths: `UNIMPLEMENTED` for gRPC, 404 otherwise.
async fn not_found(headers: HeaderMap) -> axum::response::Response {
    let kind = headers.get(CONTENT_TYPE).map_or(&b""[..], |kind| kind.as_bytes());
    match kind.starts_with(b"application/grpc") {
        true => Status::unimplemented("there is no such method").into_http(),
        false => (StatusCode::NOT_FOUND, "There is no such page.\n").into_response(),
    }
}

/// Services that remain available on an isolated node.
const LOCAL_SERVICES: [&str; 7] = [
    ClusterServiceServer::<GrpcServices>::NAME,
    LogServiceServer::<GrpcServices>::NAME,
    ReadingServiceServer::<GrpcServices>::NAME,
    ReportServiceServer::<GrpcServices>::NAME,
    SearchServiceServer::<GrpcServices>::NAME,
    TargetingServiceServer::<GrpcServices>::NAME,
    VisitServiceServer::<GrpcServices>::NAME,
];
/// Services that depend on a quorum. The empty name is the node's overall status.
const QUORUM_SERVICES: [&str; 30] = [
    "",
    AccessServiceServer::<GrpcServices>::NAME,
    AlarmServiceServer::<GrpcServices>::NAME,
    AuditServiceServer::<GrpcServices>::NAME,
    CaseworkServiceServer::<GrpcServices>::NAME,
    DocumentServiceServer::<GrpcServices>::NAME,
    TerminalServiceServer::<GrpcServices>::NAME,
    DrillServiceServer::<GrpcServices>::NAME,
    ExaminationServiceServer::<GrpcServices>::NAME,
    InspectionServiceServer::<GrpcServices>::NAME,
    LaneServiceServer::<GrpcServices>::NAME,
    LoginServiceServer::<GrpcServices>::NAME,
    PolicyServiceServer::<GrpcServices>::NAME,
    PlanningServiceServer::<GrpcServices>::NAME,
    PracticeServiceServer::<GrpcServices>::NAME,
    PrivacyServiceServer::<GrpcServices>::NAME,
    RecoveryServiceServer::<GrpcServices>::NAME,
    JobServiceServer::<GrpcServices>::NAME,
    PilotServiceServer::<GrpcServices>::NAME,
    RolloutServiceServer::<GrpcServices>::NAME,
    ScanServiceServer::<GrpcServices>::NAME,
    ScannerGatewayServiceServer::<GrpcServices>::NAME,
    ReadingRoomServiceServer::<GrpcServices>::NAME,
    SharingServiceServer::<GrpcServices>::NAME,
    UserServiceServer::<GrpcServices>::NAME,
    UploadServiceServer::<GrpcServices>::NAME,
    WatchlistServiceServer::<GrpcServices>::NAME,
    WebhookServiceServer::<GrpcServices>::NAME,
    InstallationServiceServer::<GrpcServices>::NAME,
    MailServiceServer::<GrpcServices>::NAME,
];

const READINESS_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Publishes the node's readiness to the gRPC health service and to `ready`.
pub(super) async fn report_health(
    heartbeats: Heartbeats,
    ready: watch::Sender<Result<(), NotReady>>,
    health: tonic_health::server::HealthReporter,
    stop: CancellationToken,
) {
    let set_status = async |services: &[&str], serving| {
        let status = match serving {
            true => ServingStatus::Serving,
            false => ServingStatus::NotServing,
        };
        for service in services {
            health.set_service_status(*service, status).await;
        }
    };
    set_status(&LOCAL_SERVICES, true).await;
    let mut previous = None;
    loop {
        let current = heartbeats.readiness();
        if previous.replace(current) != Some(current) {
            set_status(&QUORUM_SERVICES, current.is_ok()).await;
            ready.send_modify(|state| *state = current);
        }
        if tokio::time::timeout(READINESS_POLL_INTERVAL, stop.cancelled())
            .await
            .is_ok()
        {
            break;
        }
    }
    set_status(&LOCAL_SERVICES, false).await;
    set_status(&QUORUM_SERVICES, false).await;
}
