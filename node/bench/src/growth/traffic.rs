//! Generates complete visits as EDIFACT messages: a manifest with two parties, the discharge, and a gate-out with
//! haulier, driver and plate.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use portcullis_client::channel;
use portcullis_command::client::Cluster;
use portcullis_config::{selective_policy, shipped_models};
use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::SelectionPolicy;
use portcullis_local::simulated_port::{Nodes, demo_context};
use portcullis_proto::v1 as pb;
use tokio::time::{Instant, sleep};

use super::node::STEP_TIMEOUT;
use crate::body::IdNamespace;
use crate::document::{company_name, import_watchlist};
use crate::search::search;

const WATCH_LIST_ENTRIES: u32 = 2_000;
/// Number of distinct consignees, and also of consignors.
const TRADERS: u32 = 20_000;
const DRIVERS: u32 = 5_000;
const HAULIERS: u32 = 200;
/// Timeout for an RPC, and for the node to select the controls for all containers of a batch.
const CALL_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Traffic {
    address: String,
    client: Cluster,
    namespace: IdNamespace,
    visits: u32,
}

impl Traffic {
    /// Imports a watch list, and activates a policy that releases containers based on their documents alone, without a
    /// scan.
    pub(super) async fn prepare(address: &str) -> anyhow::Result<Self> {
        let addresses = [address.to_owned()];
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
        Ok(Self {
            address: address.to_owned(),
            client,
            namespace: IdNamespace::random(),
            visits: 0,
        })
    }

    /// Returns the number of completed visits.
    pub(super) fn visits(&self) -> u32 {
        self.visits
    }

    /// Runs `count` complete visits and waits until they are indexed for search.
    pub(super) async fn run_visits(&mut self, count: u32) -> anyhow::Result<()> {
        let vessel = format!("TDT+20+V{}+1++EXL:172:20+++9000015:146::EXAMPLE STAR'", self.visits);
        let (mut manifest, mut consignments, mut discharge, mut gate_out) =
            (vessel.clone(), String::new(), vessel, String::new());
        for visit in self.visits..self.visits + count {
            let container = self.container(visit);
            let equipment = format!("EQD+CN+{container}+45G1:102:5++3+5'");
            let truck = pseudo_random(visit, 0) % DRIVERS;
            let [consignee, consignor, haulier, driver] = [
                (1, pseudo_random(visit, 1) % TRADERS),
                (2, pseudo_random(visit, 2) % TRADERS),
                (3, truck % HAULIERS),
                (4, truck),
            ]
            .map(|(role, number)| company_name(role * TRADERS + number));
            manifest += &format!("{equipment}SEL+S{visit}+CA'");
            consignments += &format!(
                "CNI+{}+BL{visit}'RFF+BM:BL{visit}'LOC+9+BRSSZ:139:6'LOC+11+NLRTM:139:6'NAD+CN+++{consignee}'\
                 NAD+CZ+++{consignor}'GID+1+20:PX'FTX+AAA+++Ceramic tiles'MEA+AAE+G+KGM:12000'SGP+{container}+20'CST++690721'",
                visit - self.visits + 1
            );
            discharge += &format!("{equipment}MEA+AAE+VGM+KGM:15900'SEL+S{visit}+CA'");
            gate_out += &format!("{equipment}TDT+1++3+31+:::{haulier}+++AB-{truck}-CD'NAD+DR+++{driver}'");
        }
        self.send("LINE", "CUSCAR", 85, &(manifest + &consignments)).await?;
        self.send("T1", "COARRI", 98, &discharge).await?;
        let counts = self.send("T1", "CODECO", 36, &gate_out).await?;
        ensure!(
            counts.departed == count,
            "only {} of {count} containers were released and left, after {} visits",
            counts.departed,
            self.visits
        );
        self.visits += count;
        self.ensure_indexed(self.visits - 1).await
    }

    /// Returns the container number of a visit. Numbers are unique for a million visits and unordered, like real ones.
    fn container(&self, visit: u32) -> String {
        String::from_utf8_lossy(&self.namespace.container(u64::from(visit) * 618_041 % 1_000_000)).into_owned()
    }

    async fn send(&self, sender: &str, kind: &str, code: u8, body: &str) -> anyhow::Result<pb::DocumentCounts> {
        let (id, segments) = (format!("{kind}{}", self.visits), body.matches('\'').count() + 3);
        let content = format!(
            "UNB+UNOY:3+{sender}+CUSTOMS+260301:1200+{id}'UNH+1+{kind}:D:95B:UN'BGM+{code}+{id}+9'{body}UNT+{segments}+1'UNZ+1+{id}'"
        );
        let request = pb::SubmitDocumentRequest {
            context: Some(demo_context(&id)),
            terminal: "T1".to_owned(),
            content: content.into(),
            ..Default::default()
        };
        let response = self
            .client
            .call(&request)
            .await
            .map_err(|failure| anyhow!("sending a {kind}: {}", failure.what))?;
        let counts = response.counts.unwrap_or_default();
        ensure!(
            counts.refused + counts.skipped == 0,
            "the node did not apply all of a {kind}: {counts:?}"
        );
        self.wait_until_selected().await?;
        Ok(counts)
    }

    /// Waits until a linearizable read finds no container awaiting selection.
    pub(super) async fn wait_until_selected(&self) -> anyhow::Result<()> {
        let request = pb::ListInspectionsRequest {
            stages: vec![pb::Stage::Announced.into(), pb::Stage::Profiled.into()],
            consistency: pb::Consistency::Lease.into(),
            page_size: 1,
            ..Default::default()
        };
        let deadline = Instant::now() + CALL_TIMEOUT;
        loop {
            let page = self
                .client
                .call(&request)
                .await
                .map_err(|failure| anyhow!("listing inspections: {}", failure.what))?;
            if page.inspections.is_empty() {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "containers are not selected after {} s",
                CALL_TIMEOUT.as_secs()
            );
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for the search index to catch up, and checks that it contains the visit.
    pub(super) async fn ensure_indexed(&self, visit: u32) -> anyhow::Result<()> {
        let request = pb::SearchInspectionsRequest {
            container: self.container(visit),
            ..Default::default()
        };
        let found = search(&channel(&self.address), &request, STEP_TIMEOUT).await?;
        ensure!(
            !found.is_empty(),
            "the node has lost the visit of {}",
            request.container
        );
        Ok(())
    }
}

/// Returns a deterministic pseudo-random number.
fn pseudo_random(visit: u32, stream: u32) -> u32 {
    let Digest([a, b, c, d, ..]) = Digest::of([visit, stream].map(u32::to_be_bytes).as_flattened());
    u32::from_be_bytes([a, b, c, d])
}
