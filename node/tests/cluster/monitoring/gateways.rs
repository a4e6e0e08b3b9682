//! Metrics, traces and logs of a port whose scans and documents come through the gateways.

use std::fs::{self, File};
use std::path::PathBuf;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::Value;
use tokio::process::Child;

use super::{Prometheus, deploy_path, start_collector, trace_spans};
use crate::support::{Cluster, CommandOutput, Node, eventually, free_port, portcullis_process};
use crate::tls_cluster::run;

const ANNOUNCED: &str = "MSKU1234565";
const UNANNOUNCED: &str = "CBHU6192031";
const CORRECTED: &str = "CSQU3054383";

/// One node with the scanner `north` on lane 3.
struct Site {
    cluster: Cluster,
    dir: tempfile::TempDir,
}

impl Site {
    async fn start() -> Self {
        let site = Self {
            cluster: Cluster::start(1, Vec::new()).await,
            dir: tempfile::tempdir().unwrap(),
        };
        for directory in ["backups", "scans", "north-quay/inbox", "north-quay/outbox"] {
            fs::create_dir_all(site.path(directory)).unwrap();
        }
        site.run("scanner add north --terminal T1 --lane 3").await.ok_json();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn deliver_sample(&self, name: &str, to: &str) {
        fs::copy(sample_path(name), self.path("upload")).unwrap();
        fs::rename(self.path("upload"), self.path(to)).unwrap();
    }

    async fn run(&self, line: &str) -> CommandOutput {
        let line = format!("{line} --endpoint {} --timeout 35s", self.cluster.endpoint(1));
        run(&Vec::from_iter(line.split(' '))).await
    }

    /// Starts a gateway, and returns its process and the address of its metrics endpoint.
    fn start_gateway(&self, kind: &str, config_flag: &str, settings: &str) -> (Child, String) {
        let (address, file) = (free_port().unwrap().to_string(), self.path(&format!("{kind}.toml")));
        // The EDI gateway takes the address from its config file. The scanner gateway takes it from the environment, as
        // it does under systemd.
        let (config_line, env_address) = match kind {
            "edi" => (format!("metrics = {address:?}"), "127.0.0.1:0"),
            _ => (String::new(), address.as_str()),
        };
        fs::write(&file, format!("{config_line}\nsettle_ms = 0\n{settings}")).unwrap();
        let child = portcullis_process()
            .env("DEFAULT_METRICS_ADDRESS", env_address)
            .args([kind, "run", "--endpoint", &self.cluster.endpoint(1), config_flag])
            .arg(file)
            .stdout(std::process::Stdio::null())
            .stderr(File::create(self.path(&format!("{kind}.log"))).unwrap())
            .spawn();
        (child.unwrap(), address)
    }

    fn start_scanner_gateway(&self) -> (Child, String) {
        let settings = "state_dir = 'journal'\nincomplete_timeout_s = 1\n[scanners.north]\nfolder = 'scans'";
        self.start_gateway("scanner", "--config", settings)
    }

    /// Waits until `text` appears in the node's log after byte offset `from`. Returns the log from that offset on.
    async fn wait_for_log(&self, from: usize, text: &str) -> String {
        eventually(text, async || {
            let log = self.cluster.nodes[&1].stderr().split_off(from);
            log.contains(text).then(|| log.clone()).ok_or(log)
        })
        .await
    }

    async fn case(&self, container: &str) -> Result<Value, String> {
        let shown = self.run(&format!("inspection show {container}")).await;
        serde_json::from_str(&shown.stdout).map_err(|_| shown.stderr.clone())
    }
}

fn sample_path(name: &str) -> PathBuf {
    deploy_path("../docs/samples").join(name)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn the_panels_of_gateways_standby_and_backups_have_data() {
    let site = Site::start().await;
    let policy = deploy_path("../cluster-config/policies/x-ray-only.toml");
    site.run(&format!("policy activate {} --reason test", policy.display()))
        .await
        .ok_json();
    let mut config = site.cluster.join_config("standby", 1);
    (config.cluster.standby, config.node.zone) = (true, Some("inland".to_owned()));
    let (node, standby) = (&site.cluster.nodes[&1], Node::spawn(&config));
    site.run("cluster wait --node 2").await.ok_json();
    let (mut scanner, scanner_metrics) = site.start_scanner_gateway();
    let (_edi, edi_metrics) = site.start_gateway(
        "edi",
        "--partners",
        &fs::read_to_string(sample_path("partners.toml")).unwrap(),
    );
    let nodes = [node.address.to_string(), standby.address.to_string()];
    let Some(prometheus) = Prometheus::start(&nodes, &[scanner_metrics], &[edi_metrics]).await else {
        return;
    };
    prometheus.wait_for_data("sum(up) == 4").await;

    site.deliver_sample("manifest.edi", "north-quay/inbox/manifest.edi");
    site.deliver_sample("hidden.png", &format!("scans/{ANNOUNCED}.png"));
    for metric in [
        "edi_accepted_files_total",
        "edi_status_files_total",
        "gateway_submissions_total",
        "image_reviews_open",
    ] {
        prometheus.wait_for_data(&format!("portcullis_{metric} > 0")).await;
    }
    let (config, store) = (node.config.display(), site.path("backups"));
    site.run(&format!(
        "cluster backup --config {config} --to file://{}",
        store.display()
    ))
    .await
    .ok_json();
    prometheus
        .wait_for_data("portcullis_backup_timestamp_seconds > 0")
        .await;
    prometheus.wait_for_panel_data("grafana/operations.json").await;
    for alert in ["GatewayDown", "GatewayFailing", "GatewayStalled"] {
        prometheus.wait_for_alert(alert, false).await;
    }

    fs::rename(site.path("scans"), site.path("unmounted")).unwrap();
    prometheus.wait_for_alert("GatewayFailing", true).await;
    let log = fs::read_to_string(site.path("scanner.log")).unwrap();
    assert!(log.contains("Z  error: "), "no error with a timestamp: {log}");
    scanner.kill().await.unwrap();
    prometheus.wait_for_alert("GatewayDown", true).await;
    site.wait_for_log(0, "backup completed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn gateway_scans_are_traced_and_restart_does_not_log_old_changes() {
    let Some((_collector, [address, _], collector_log, _folder)) = start_collector().await else {
        return;
    };
    let mut site = Site::start().await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    fs::write(site.path("policy.toml"), policy_to_toml(&policy).unwrap()).unwrap();
    site.wait_for_log(0, "caught up with the cluster").await;
    site.run(&format!("policy activate {}", site.path("policy.toml").display()))
        .await
        .ok_json();
    site.wait_for_log(0, "subject=policy").await;

    let node = site.cluster.node(1);
    node.stop().await;
    let restart_offset = node.stderr().len();
    node.append_config(&format!("[telemetry]\ncollector = {address:?}\nreleases_percent = 0"));
    node.start();
    site.wait_for_log(restart_offset, "caught up with the cluster").await;
    let declaration = sample_path("declaration.xml");
    site.run(&format!(
        "announce --declaration {} --terminal T1",
        declaration.display()
    ))
    .await
    .ok_json();
    eventually("the container is released on its documents", async || {
        let case = site.case(ANNOUNCED).await?;
        (case["inspection"]["stage"] == "released")
            .then_some(())
            .ok_or(case.to_string())
    })
    .await;

    let _gateway = site.start_scanner_gateway();
    for (container, record) in [(ANNOUNCED, "caesium.n42"), (UNANNOUNCED, "quiet.n42")] {
        // Remove the start times, so that the gateway uses the file's timestamp instead.
        let record = fs::read_to_string(sample_path(record)).unwrap();
        let lines = Vec::from_iter(record.lines().filter(|line| !line.contains("StartDateTime")));
        fs::write(site.path(&format!("scans/{container}_Brenholm.n42")), lines.join("\n")).unwrap();
        eventually(&format!("{container} has a complete trace"), async || {
            let case = site.case(container).await?;
            let spans = trace_spans(
                &fs::read_to_string(&collector_log).unwrap(),
                case["trace_id"].as_str().ok_or("no trace")?,
            );
            let count = |name: &str| spans.iter().filter(|(span, _)| span.contains(name)).count();
            let is_complete = ["upload", "join", "analyse", "verdict", "instruct"]
                .into_iter()
                .all(|name| count(name) > 0);
            (is_complete && count("screen a container") == 1)
                .then_some(())
                .ok_or(format!("{spans:?}"))
        })
        .await;
    }
    site.run(&format!("scanner identify {UNANNOUNCED} {CORRECTED}"))
        .await
        .ok_json();
    eventually("the reassigned scan's trace includes its first analysis", async || {
        let case = site.case(CORRECTED).await?;
        let spans = trace_spans(
            &fs::read_to_string(&collector_log).unwrap(),
            case["trace_id"].as_str().ok_or("no trace")?,
        );
        let count = |name: &str| spans.iter().filter(|(span, _)| span.contains(name)).count();
        (count("upload") == 1 && count("analyse") > count("verdict") && count("instruct") > 0)
            .then_some(())
            .ok_or(format!("{spans:?}"))
    })
    .await;
    let collector_log = fs::read_to_string(&collector_log).unwrap();
    assert!(
        collector_log
            .lines()
            .any(|line| line.contains("portcullis.revokes") && line.contains("true"))
    );
    assert!(!collector_log.contains("Brenholm"));

    let log = site
        .wait_for_log(restart_offset, &format!("alarm raised alarm=radiation:{ANNOUNCED}"))
        .await;
    assert!(log.contains("the cluster has a leader"), "{log}");
    for noise in ["subject=policy", "subject=lane-3", "placing actor", "actor started"] {
        assert!(!log.contains(noise), "{noise}: {log}");
    }
}
