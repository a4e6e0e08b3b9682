//! Queues and batches spans, log lines and metrics for export, and counts what is dropped.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use portcullis_config::{NodeConfig, TelemetrySection};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::environment::Signal;
use super::exporter::{Export, Exporter};
use super::line::Line;
use super::metric::Figure;
use super::otlp::{Process, Said};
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
    /// None: a setting that cannot be used is logged as a warning.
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
        let Export {
            mut exporters,
            metrics_interval,
            warnings,
        } = Export::new(Some(section.clone()));
        for warning in warnings {
            tracing::warn!("telemetry: {warning}");
        }
        let steps = exporters
            .remove(&Signal::Traces)
            .map(|exporter| shared.export_batches(exporter, process.clone(), Process::spans));
        let lines = exporters
            .remove(&Signal::Logs)
            .map(|exporter| shared.export_batches(exporter, process.clone(), Process::logs));
        if let Some(exporter) = exporters.remove(&Signal::Metrics) {
            shared.export_metrics(exporter, metrics_interval, process, figures, Arc::clone(&wall));
        }
        Ok(Self {
            steps,
            lines,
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

    fn count_dropped(&self, count: u64) {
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

    fn warn(&self, why: &str) {
        if let Some(more) = self.said.now() {
            tracing::warn!(%why, more, "cannot export to the telemetry collector; the node is otherwise unaffected");
        }
    }

    /// Exports a request of `count` items, and returns how many of them are lost.
    async fn export(&self, exporter: &Exporter, request: impl prost::Message + Clone + 'static, count: usize) -> u64 {
        match exporter.export(request).await {
            Ok(partial) if partial.rejected <= 0 => 0,
            Ok(partial) => {
                self.warn(&format!(
                    "it rejected {} items: {:.200}",
                    partial.rejected, partial.error_message
                ));
                partial.rejected.unsigned_abs()
            }
            Err(why) => {
                self.warn(&why);
                count as u64
            }
        }
    }

    fn export_batches<T, R>(
        &self,
        exporter: Exporter,
        process: Process,
        encode: fn(&Process, Vec<T>) -> R,
    ) -> mpsc::Sender<T>
    where
        T: Send + 'static,
        R: prost::Message + Clone + 'static,
    {
        let ((sender, mut waiting), shared) = (mpsc::channel::<T>(QUEUE), self.clone());
        self.spawn(async move {
            while let Some(batch) = shared.next(&mut waiting).await {
                let count = batch.len();
                let lost = shared.export(&exporter, encode(&process, batch), count).await;
                shared.dropped.fetch_add(lost, Ordering::Relaxed);
            }
        });
        sender
    }

    /// Metrics are cumulative, so the next export makes up for one that fails.
    fn export_metrics(
        &self,
        exporter: Exporter,
        every: Duration,
        process: Process,
        figures: impl Fn() -> Vec<Figure> + Send + 'static,
        wall: WallClock,
    ) {
        let shared = self.clone();
        self.spawn(async move {
            let started = wall() * 1_000_000;
            let mut last = false;
            while !last {
                last = timeout(every, shared.flushing.cancelled()).await.is_ok();
                let request = process.metrics(figures(), started, wall() * 1_000_000);
                shared.export(&exporter, request, 0).await;
            }
        });
    }
}
