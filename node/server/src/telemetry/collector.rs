//! Exports spans, log lines and metrics over OTLP/gRPC. The exporters of `opentelemetry-otlp` send and retry; the queues before them
//! are ours, so that what is dropped is counted.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use hyper_util::rt::TokioIo;
use opentelemetry_otlp::{LogExporter, SpanExporter, WithTonicConfig as _};
use opentelemetry_proto::tonic::collector::metrics::v1::metrics_service_client::MetricsServiceClient;
use opentelemetry_sdk::logs::{LogBatch, LogExporter as _};
use opentelemetry_sdk::trace::SpanExporter as _;
use portcullis_config::{NodeConfig, TelemetrySection};
use portcullis_identity::web::Web;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::codec::CompressionEncoding;
use tonic::codegen::http::Uri;
use tonic::transport::{Channel, Endpoint};

use super::environment::{Signal, metrics_interval};
use super::figure::Figure;
use super::line::Line;
use super::otlp::{Process, Said, scope};
use super::trace::Span;
use crate::clock::WallClock;
use crate::log_throttle::LogThrottle;

/// Spans that wait, and as many lines.
const QUEUE: usize = 8192;
/// What is sent at once, and how long the first one waits for others.
const BATCH: usize = 512;
const COLLECT: Duration = Duration::from_secs(1);
/// How long a node that stops waits for the last exports.
const FLUSH_WITHIN: Duration = Duration::from_secs(2);
/// What goes wrong is told this often.
const SAID_EVERY: Duration = Duration::from_secs(600);

/// Where spans and log lines go. Clones are the same.
#[derive(Clone)]
pub struct Collector {
    /// None for a signal that is switched off.
    steps: Option<mpsc::Sender<Span>>,
    lines: Option<mpsc::Sender<Said>>,
    shared: Shared,
    wall: WallClock,
}

/// What the exporting tasks have in common.
#[derive(Clone)]
struct Shared {
    dropped: Arc<AtomicU64>,
    said: LogThrottle,
    tasks: TaskTracker,
    /// Has them send what is left at once, and end.
    flushing: CancellationToken,
    stop: CancellationToken,
}

impl fmt::Debug for Collector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Collector")
    }
}

impl Collector {
    /// Begins to send, until `stop` or [`flush`](Self::flush). `figures`: what they are now.
    ///
    /// # Errors
    /// When the address or an `OTEL_*` variable cannot be used, or nobody vouches for the collector.
    pub fn start(
        section: &TelemetrySection,
        config: &NodeConfig,
        figures: impl Fn() -> Vec<Figure> + Send + 'static,
        wall: WallClock,
        stop: CancellationToken,
    ) -> anyhow::Result<Self> {
        let process = Process::new(&config.cluster.name, config.node.id);
        let shared = Shared {
            dropped: Arc::default(),
            said: LogThrottle::every(SAID_EVERY),
            tasks: TaskTracker::new(),
            flushing: CancellationToken::new(),
            stop: stop.child_token(),
        };
        let channel = |signal: Signal| -> anyhow::Result<Option<Channel>> {
            let Some((address, authorities)) = signal.destination(section)? else {
                return Ok(None);
            };
            connect(&address, authorities, signal.timeout()?)
                .context("telemetry.collector")
                .map(Some)
        };
        let steps = channel(Signal::Traces)?.map(|channel| shared.export_spans(channel, process.clone()));
        let lines = channel(Signal::Logs)?.map(|channel| shared.export_lines(channel, process.clone()));
        if let Some(channel) = channel(Signal::Metrics)? {
            shared.export_metrics(channel, process, figures, Arc::clone(&wall))?;
        }
        Ok(Self {
            steps: steps.transpose()?,
            lines: lines.transpose()?,
            shared,
            wall,
        })
    }

    /// Real time, nanoseconds since 1970.
    pub fn now(&self) -> u64 {
        (self.wall)() * 1_000_000
    }

    /// Sends a step as soon as the collector takes it. Never waits.
    pub fn send(&self, span: Span) {
        let full = self.steps.as_ref().is_some_and(|steps| steps.try_send(span).is_err());
        self.count_dropped(u64::from(full));
    }

    /// The same with a line of the log.
    pub fn tell(&self, line: Line, trace: Option<[u8; 16]>) {
        let full = self
            .lines
            .as_ref()
            .is_some_and(|lines| lines.try_send((line, self.now(), trace)).is_err());
        self.count_dropped(u64::from(full));
    }

    /// Steps and lines that nobody got.
    pub fn dropped(&self) -> u64 {
        self.shared.dropped.load(Ordering::Relaxed)
    }

    pub(super) fn count_dropped(&self, count: u64) {
        self.shared.dropped.fetch_add(count, Ordering::Relaxed);
    }

    /// Sends what is left, for two seconds at most, and ends the export.
    pub async fn flush(&self) {
        self.shared.flushing.cancel();
        self.shared.tasks.close();
        let _ = timeout(FLUSH_WITHIN, self.shared.tasks.wait()).await;
        self.shared.stop.cancel();
    }
}

impl Shared {
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(task));
    }

    /// The next batch; none once everything is flushed.
    async fn next<T>(&self, waiting: &mut mpsc::Receiver<T>) -> Option<Vec<T>> {
        let mut batch = Vec::new();
        self.flushing
            .run_until_cancelled(waiting.recv_many(&mut batch, BATCH))
            .await;
        if batch.len() < BATCH {
            let _ = timeout(COLLECT, self.flushing.cancelled()).await;
        }
        let room = BATCH - batch.len();
        batch.extend(std::iter::from_fn(|| waiting.try_recv().ok()).take(room));
        (!batch.is_empty()).then_some(batch)
    }

    /// Counts and reports an export of `count` spans or lines that has failed for good.
    fn settle(&self, count: usize, sent: Result<(), impl fmt::Display>) {
        let Err(why) = sent else { return };
        self.dropped.fetch_add(count as u64, Ordering::Relaxed);
        if let Some(more) = self.said.now() {
            tracing::warn!(%why, more, "cannot export to the telemetry collector; the node is otherwise unaffected");
        }
    }

    fn export_spans(&self, channel: Channel, process: Process) -> anyhow::Result<mpsc::Sender<Span>> {
        let mut exporter = SpanExporter::builder()
            .with_tonic()
            .with_channel(channel)
            .build()
            .context("exporting traces")?;
        let ((sender, mut waiting), shared) = (mpsc::channel::<Span>(QUEUE), self.clone());
        self.spawn(async move {
            while let Some(batch) = shared.next(&mut waiting).await {
                // Each span goes under the node that did its step.
                let mut by_node: BTreeMap<_, Vec<_>> = BTreeMap::new();
                for span in batch {
                    by_node.entry(span.node).or_default().push(Process::span(span));
                }
                for (node, spans) in by_node {
                    exporter.set_resource(&process.resource(node));
                    let count = spans.len();
                    shared.settle(count, exporter.export(spans).await);
                }
            }
        });
        Ok(sender)
    }

    fn export_lines(&self, channel: Channel, process: Process) -> anyhow::Result<mpsc::Sender<Said>> {
        let mut exporter = LogExporter::builder()
            .with_tonic()
            .with_channel(channel)
            .build()
            .context("exporting logs")?;
        exporter.set_resource(&process.resource(None));
        let ((sender, mut waiting), shared) = (mpsc::channel::<Said>(QUEUE), self.clone());
        self.spawn(async move {
            let scope = scope();
            while let Some(batch) = shared.next(&mut waiting).await {
                let records: Vec<_> = batch.into_iter().map(|said| process.record(said)).collect();
                let scoped: Vec<_> = records.iter().map(|record| (record, &scope)).collect();
                shared.settle(records.len(), exporter.export(LogBatch::new(&scoped)).await);
            }
        });
        Ok(sender)
    }

    /// Metrics are cumulative, so the next export makes up for one that fails.
    fn export_metrics(
        &self,
        channel: Channel,
        process: Process,
        figures: impl Fn() -> Vec<Figure> + Send + 'static,
        wall: WallClock,
    ) -> anyhow::Result<()> {
        let (headers, every, shared) = (Signal::Metrics.headers()?, metrics_interval()?, self.clone());
        let mut client = MetricsServiceClient::new(channel);
        if Signal::Metrics.is_compressed() {
            client = client.send_compressed(CompressionEncoding::Gzip);
        }
        self.spawn(async move {
            let started = wall() * 1_000_000;
            let mut last = false;
            while !last {
                last = timeout(every, shared.flushing.cancelled()).await.is_ok();
                let mut request = tonic::Request::new(process.metrics(figures(), started, wall() * 1_000_000));
                *request.metadata_mut() = headers.clone();
                shared.settle(0, client.export(request).await.map(drop));
            }
        });
        Ok(())
    }
}

fn connect(address: &str, authorities: Option<PathBuf>, limit: Duration) -> anyhow::Result<Channel> {
    let address = address.trim_end_matches('/');
    let limited = |endpoint: Endpoint| endpoint.timeout(limit).connect_timeout(limit);
    let Some(place) = address.strip_prefix("https://") else {
        return Ok(limited(Endpoint::from_shared(address.to_owned())?).connect_lazy());
    };
    let web = Web::believing(authorities.as_deref())?.speaking_http2();
    // Encryption is ours, and tonic is not told of it.
    let endpoint = limited(Endpoint::from_shared(format!("http://{place}"))?).origin(address.parse()?);
    Ok(endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
        let web = web.clone();
        async move {
            let (host, port) = (uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(443));
            web.dial(host.trim_matches(['[', ']']), port).await.map(TokioIo::new)
        }
    })))
}
