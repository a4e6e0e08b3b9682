//! OTLP export, with the endpoint and credentials taken from the standard `OTEL_*` variables.

use std::sync::{Arc, Mutex};

use opentelemetry_proto::tonic::collector::logs::v1::logs_service_server::{LogsService, LogsServiceServer};
use opentelemetry_proto::tonic::collector::logs::v1::{
    ExportLogsPartialSuccess, ExportLogsServiceRequest, ExportLogsServiceResponse,
};
use opentelemetry_proto::tonic::collector::metrics::v1::metrics_service_server::{
    MetricsService, MetricsServiceServer,
};
use opentelemetry_proto::tonic::collector::metrics::v1::{ExportMetricsServiceRequest, ExportMetricsServiceResponse};
use rustix::process::{Pid, Signal, kill_process};
use tonic::{Request, Response, Status};

use crate::monitoring::http_get;
use crate::support::{eventually, free_port, portcullis_process};

/// A mock collector. Fails the first log batch with a non-retryable error, rejects 1,000 records of the second, and
/// accepts the rest.
#[derive(Clone, Default)]
struct Collector {
    log_batches: Arc<Mutex<Vec<String>>>,
    metrics: Arc<Mutex<Vec<ExportMetricsServiceRequest>>>,
}

fn authenticate<T>(request: &Request<T>) -> Result<(), Status> {
    let is_valid = request
        .metadata()
        .get("authorization")
        .is_some_and(|value| value == "Bearer secret");
    is_valid
        .then_some(())
        .ok_or_else(|| Status::unauthenticated("no token"))
}

#[tonic::async_trait]
impl LogsService for Collector {
    async fn export(
        &self,
        request: Request<ExportLogsServiceRequest>,
    ) -> Result<Response<ExportLogsServiceResponse>, Status> {
        authenticate(&request)?;
        let mut batches = self.log_batches.lock().unwrap();
        batches.push(format!("{:?}", request.get_ref()));
        let partial_success = match batches.len() {
            1 => return Err(Status::resource_exhausted("not retryable without RetryInfo")),
            2 => Some(ExportLogsPartialSuccess {
                rejected_log_records: 1_000,
                error_message: "too old".to_owned(),
            }),
            _ => None,
        };
        Ok(Response::new(ExportLogsServiceResponse { partial_success }))
    }
}

#[tonic::async_trait]
impl MetricsService for Collector {
    async fn export(
        &self,
        request: Request<ExportMetricsServiceRequest>,
    ) -> Result<Response<ExportMetricsServiceResponse>, Status> {
        authenticate(&request)?;
        self.metrics.lock().unwrap().push(request.into_inner());
        Ok(Response::new(ExportMetricsServiceResponse::default()))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn exporter_uses_otel_variables_drops_rejected_batches_and_flushes_on_exit() {
    let (collector, collector_address, address) = (
        Collector::default(),
        free_port().unwrap(),
        free_port().unwrap().to_string(),
    );
    let services = tonic::transport::Server::builder().add_service(LogsServiceServer::new(collector.clone()));
    tokio::spawn(
        services
            .add_service(MetricsServiceServer::new(collector.clone()))
            .serve(collector_address),
    );
    let folder = tempfile::tempdir().unwrap();
    let config = format!("[cluster]\nbootstrap = true\n[node]\nid = 1\ndata_dir = \"data\"\nlisten = {address:?}\n");
    std::fs::write(folder.path().join("node.toml"), config).unwrap();
    let command = || {
        let mut command = portcullis_process();
        command
            .args(["node", "run", "--config", "node.toml"])
            .current_dir(folder.path())
            .envs([
                (
                    "OTEL_EXPORTER_OTLP_ENDPOINT",
                    format!("http://{collector_address}").as_str(),
                ),
                ("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20secret"),
                ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
                ("OTEL_SERVICE_NAME", "gatehouse"),
                ("OTEL_RESOURCE_ATTRIBUTES", "deployment.environment.name=trial"),
            ]);
        command
    };
    let mut node = command().stderr(std::process::Stdio::null()).spawn().unwrap();
    eventually("refused and rejected lines are counted", async || {
        let (_, metrics) = http_get(&address, "/metrics").await?;
        let dropped = metrics.lines().find_map(|line| {
            line.strip_prefix("portcullis_telemetry_dropped_total ")?
                .parse::<f64>()
                .ok()
        });
        dropped
            .filter(|dropped| *dropped > 1_000.0)
            .ok_or(format!("{dropped:?}"))
    })
    .await;
    kill_process(
        Pid::from_raw(node.id().unwrap().try_into().unwrap()).unwrap(),
        Signal::TERM,
    )
    .unwrap();
    assert!(node.wait().await.unwrap().success());

    let batches = collector.log_batches.lock().unwrap();
    assert_ne!(batches[0], batches[1], "a refused batch is not sent again");
    let last_batch = batches.last().unwrap();
    assert!(
        ["node has stopped", "gatehouse", "trial"]
            .iter()
            .all(|word| last_batch.contains(word)),
        "{last_batch}"
    );
    let sent = collector.metrics.lock().unwrap();
    let metrics = &sent.last().unwrap().resource_metrics[0].scope_metrics[0].metrics;
    let leader_metric = metrics
        .iter()
        .find(|metric| metric.name == "portcullis_raft_has_leader");
    assert_eq!(
        leader_metric.unwrap().unit,
        "",
        "a collector would append _ratio for the unit 1"
    );
}

#[tokio::test]
#[ignore = "slow: telemetry"]
async fn http_export_works_and_unsupported_variables_only_warn() {
    let Some((_collector, [_, url], collector_log, folder)) = crate::monitoring::start_collector().await else {
        return;
    };
    let address = free_port().unwrap().to_string();
    let config = format!("[cluster]\nbootstrap = true\n[node]\nid = 1\ndata_dir = \"data\"\nlisten = {address:?}\n");
    std::fs::write(folder.path().join("node.toml"), config).unwrap();
    let command = |words: &[&str]| {
        let mut command = portcullis_process();
        command
            .args(words)
            .args(["--config", "node.toml"])
            .current_dir(folder.path())
            .envs([
                ("OTEL_EXPORTER_OTLP_ENDPOINT", url.as_str()),
                ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
                ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip"),
                ("OTEL_EXPORTER_OTLP_TIMEOUT", "0"),
                ("OTEL_METRICS_EXPORTER", "prometheus"),
            ]);
        command
    };
    eventually("doctor warns, and reaches the collector", async || {
        let stdout = String::from_utf8(command(&["doctor"]).output().await.unwrap().stdout).unwrap();
        let expected = ["OTEL_METRICS_EXPORTER", "accepts traces", "accepts logs"];
        expected
            .iter()
            .all(|words| stdout.contains(words))
            .then_some(())
            .ok_or(stdout)
    })
    .await;
    let log = folder.path().join("log");
    let _node = command(&["node", "run"])
        .stderr(std::fs::File::create(&log).unwrap())
        .spawn()
        .unwrap();
    eventually("the collector has the node's log", async || {
        let collector_log = std::fs::read_to_string(&collector_log).unwrap();
        collector_log
            .contains("Body: Str(the cluster has a leader)")
            .then_some(())
            .ok_or(collector_log)
    })
    .await;
    assert!(
        std::fs::read_to_string(log)
            .unwrap()
            .contains("so metrics are not exported")
    );
}
