//! Sends a port's traffic to the node: documents, scans and an officer's decisions.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use portcullis_command::client::Cluster;
use portcullis_command::failure::Failure;
use portcullis_command::time;
use portcullis_config::{selective_policy, shipped_models};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::SelectionPolicy;
use portcullis_local::simulated_port::{Nodes, demo_context};
use portcullis_proto::v1 as pb;
use tokio::time::{Instant, sleep};

use super::messages::{self, Message, container};
use super::node::NodeRunner;
use crate::args::VisitsBenchArgs;
use crate::body::IdNamespace;
use crate::catch_up::search;
use crate::document::import_watchlist;
use crate::images::list_images;
use crate::system::node_status;

const WATCH_LIST_ENTRIES: u32 = 2_000;
const TERMINAL: &str = "T1";
const SCANNER: &str = "bench";
/// Timeout for an RPC, and for the node to select the controls for all containers of a batch.
const CALL_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Traffic<'a> {
    node: &'a NodeRunner,
    client: Cluster,
    namespace: IdNamespace,
    /// Empty if no container is scanned.
    images: Vec<PathBuf>,
    scan_percent: u32,
    /// Containers in the port between two batches.
    staying: u32,
    /// Containers that have arrived.
    arrivals: u32,
    /// The node's clock minus real time.
    clock_offset_ms: u64,
}

impl<'a> Traffic<'a> {
    /// Imports a watch list, and activates a policy that releases containers based on their documents alone, without a
    /// scan.
    pub(super) async fn prepare(node: &'a NodeRunner, args: &VisitsBenchArgs) -> anyhow::Result<Self> {
        let images = args.images.as_deref().map(list_images).transpose()?.unwrap_or_default();
        let addresses = [node.address.clone()];
        let nodes = Nodes::new(&addresses);
        for model in shipped_models() {
            nodes.add_model(model).await.context("adding a model")?;
        }
        let policy = Policy {
            manifest_models: selective_policy()?.manifest_models,
            selection: Some(SelectionPolicy::with_budget(0)),
            ..Policy::initial()
        };
        nodes
            .activate(&policy, "benchmark")
            .await
            .context("activating the policy")?;
        let client = Cluster::new(&addresses, CALL_TIMEOUT).map_err(|failure| anyhow!("{failure}"))?;
        import_watchlist(&client, &addresses, WATCH_LIST_ENTRIES).await?;
        if args.per_day.is_some() {
            set_retention(&client, args.keep_days)
                .await
                .map_err(failed("setting the retention"))?;
        }
        if !images.is_empty() {
            let request = pb::DefineScannerRequest {
                context: Some(demo_context("scanner")),
                definition: Some(pb::ScannerDefinition {
                    name: SCANNER.to_owned(),
                    terminal: TERMINAL.to_owned(),
                    ..Default::default()
                }),
            };
            client.call(&request).await.map_err(failed("defining a scanner"))?;
        }
        Ok(Self {
            node,
            client,
            namespace: IdNamespace::random(),
            images,
            scan_percent: args.scan_percent,
            staying: args.per_day.unwrap_or(0) * args.stay_days,
            arrivals: 0,
            clock_offset_ms: 0,
        })
    }

    /// Returns the number of containers that must still arrive before the first one leaves.
    pub(super) fn vacancies(&self) -> u32 {
        self.staying.saturating_sub(self.arrivals)
    }

    /// Returns traffic and clock to the time after `visits` visits, to continue on a copy of the data. The node must be
    /// stopped.
    pub(super) fn rewind(&mut self, visits: u32) -> anyhow::Result<()> {
        self.set_arrivals(visits + self.staying)
    }

    fn set_arrivals(&mut self, arrivals: u32) -> anyhow::Result<()> {
        self.arrivals = arrivals;
        if let Some(calendar) = &self.node.calendar {
            self.clock_offset_ms = calendar.set(arrivals)?;
        }
        Ok(())
    }

    fn now_ms(&self) -> u64 {
        time::now() + self.clock_offset_ms
    }

    /// Lets `count` containers arrive, and those leave whose stay is over. Then advances the clock, and waits until the
    /// batch is indexed for search.
    pub(super) async fn run_batch(&mut self, count: u32) -> anyhow::Result<()> {
        let arriving = self.arrivals..self.arrivals + count;
        let leaving = arriving.start.saturating_sub(self.staying)..arriving.end.saturating_sub(self.staying);
        for message in messages::arrival(self.namespace, arriving.clone()) {
            self.send(&message).await?;
        }
        let scanned = arriving
            .clone()
            .filter(|visit| visit * self.scan_percent % 100 < self.scan_percent);
        for visit in scanned.filter(|_| !self.images.is_empty()) {
            self.scan(visit).await?;
        }
        self.release_stopped().await?;
        if !leaving.is_empty() {
            let counts = self.send(&messages::gate_out(self.namespace, leaving.clone())).await?;
            ensure!(
                counts.departed as usize == leaving.len(),
                "not all of the visits {leaving:?} were released and left: {counts:?}"
            );
        }
        self.set_arrivals(arriving.end)?;
        self.ensure_indexed().await?;
        self.wait_for_clock().await
    }

    async fn wait_for_clock(&self) -> anyhow::Result<()> {
        let (now_ms, deadline) = (self.now_ms(), Instant::now() + CALL_TIMEOUT);
        while node_status(&self.node.address)
            .await
            .is_none_or(|status| status.port_time_ms < now_ms)
        {
            ensure!(
                Instant::now() < deadline,
                "the node's clock does not advance: --per-day needs a dynamically linked binary"
            );
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Submits a scan as a gateway would.
    async fn scan(&self, visit: u32) -> anyhow::Result<()> {
        let image = &self.images[(visit * self.scan_percent / 100) as usize % self.images.len()];
        let mut content = std::fs::read(image).with_context(|| format!("reading {}", image.display()))?;
        // The node stores equal files once. Decoders ignore bytes after the image.
        content.extend(visit.to_be_bytes());
        let request = pb::SubmitScanRequest {
            context: Some(demo_context(&format!("scan-{visit}"))),
            record: Some(pb::ScanRecord {
                scanner: SCANNER.to_owned(),
                record_id: visit.to_string(),
                captured_at_ms: self.now_ms(),
                containers: vec![container(self.namespace, visit)],
                files: vec![pb::ScanFile {
                    name: image.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                    kind: pb::scan_file::Kind::Image.into(),
                    content: content.into(),
                    ..Default::default()
                }],
                ..Default::default()
            }),
            ..Default::default()
        };
        self.client.call(&request).await.map_err(failed("submitting a scan"))?;
        Ok(())
    }

    /// Releases, as one or two officers, every container that its documents or its scan have stopped.
    async fn release_stopped(&self) -> anyhow::Result<()> {
        self.wait_until_selected().await?;
        let mut previous = None;
        while let Some(case) = self.first_at(&[pb::Stage::UnderReview, pb::Stage::Held]).await? {
            let mut context = demo_context(&format!("release-{}", rand::random::<u64>()));
            if previous.replace(case.number) == Some(case.number) {
                "second-officer".clone_into(&mut context.principal);
            }
            let request = pb::AdjudicateRequest {
                context: Some(context),
                inspection: case.number,
                ruling: pb::Ruling::Release.into(),
                reason: "benchmark".to_owned(),
                ..Default::default()
            };
            self.client
                .call(&request)
                .await
                .map_err(failed("releasing a container"))?;
        }
        Ok(())
    }

    async fn send(&self, message: &Message) -> anyhow::Result<pb::DocumentCounts> {
        let kind = message.kind;
        let id = format!("{kind}{}", self.arrivals);
        let request = pb::SubmitDocumentRequest {
            context: Some(demo_context(&id)),
            terminal: TERMINAL.to_owned(),
            content: message.to_interchange(&id, self.now_ms()).into(),
            ..Default::default()
        };
        let response = self
            .client
            .call(&request)
            .await
            .map_err(failed(&format!("sending a {kind}")))?;
        let counts = response.counts.unwrap_or_default();
        ensure!(
            counts.refused + counts.skipped == 0,
            "the node did not apply all of a {kind}: {counts:?}"
        );
        self.wait_until_selected().await?;
        Ok(counts)
    }

    /// Returns an inspection at one of `stages`, from a linearizable read.
    async fn first_at(&self, stages: &[pb::Stage]) -> anyhow::Result<Option<pb::Inspection>> {
        let request = pb::ListInspectionsRequest {
            stages: stages.iter().map(|&stage| stage.into()).collect(),
            consistency: pb::Consistency::Lease.into(),
            page_size: 1,
            ..Default::default()
        };
        let mut page = self
            .client
            .call(&request)
            .await
            .map_err(failed("listing inspections"))?;
        Ok(page.inspections.pop())
    }

    /// Waits until a linearizable read finds no container awaiting selection.
    pub(super) async fn wait_until_selected(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + CALL_TIMEOUT;
        while self
            .first_at(&[pb::Stage::Announced, pb::Stage::Profiled])
            .await?
            .is_some()
        {
            ensure!(
                Instant::now() < deadline,
                "containers are not selected after {} s",
                CALL_TIMEOUT.as_secs()
            );
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Waits for the search index to catch up, and checks that it contains the last arrival.
    pub(super) async fn ensure_indexed(&self) -> anyhow::Result<()> {
        let request = pb::SearchInspectionsRequest {
            container: container(self.namespace, self.arrivals - 1),
            ..Default::default()
        };
        let found = search(&self.node.address, &request).await?;
        ensure!(
            !found.is_empty(),
            "the node has lost the visit of {}",
            request.container
        );
        Ok(())
    }
}

/// Sets the retention of raw readings and personal data.
async fn set_retention(client: &Cluster, days: u32) -> Result<(), Failure> {
    let readings = pb::SetRetentionRequest {
        context: Some(demo_context("retention")),
        retention: Some(pb::Retention {
            released_days: Some(days),
            held_days: Some(days),
            ..Default::default()
        }),
        reason: "benchmark".to_owned(),
        replaces: None,
    };
    client.call(&readings).await?;
    let personal = pb::SetPrivacyRetentionRequest {
        context: Some(demo_context("privacy-retention")),
        retention: Some(pb::PrivacyRetention { days, found_days: days }),
        reason: "benchmark".to_owned(),
    };
    client.call(&personal).await.map(drop)
}

fn failed(operation: &str) -> impl FnOnce(Failure) -> anyhow::Error {
    move |failure| anyhow!("{operation}: {}", failure.what)
}
