//! Runs a real Prometheus with the rules and dashboards in `deploy`. Every panel must have data, and injected faults
//! must make alerts fire and resolve.

mod gateways;

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_test_support::Missing;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use crate::support::{Cluster, Demo, announce_request, eventually, free_port, portcullis};

fn deploy_path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(file)
}

/// Sends a plain HTTP GET and returns the status and body.
pub(crate) async fn http_get(address: &str, path: &str) -> Result<(u16, String), String> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        std::io::Result::Ok(response)
    };
    let response = tokio::time::timeout(Duration::from_secs(5), exchange)
        .await
        .map_err(|error| error.to_string())?;
    let response = response.map_err(|error| error.to_string())?;
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    let body = response.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
    status.zip(body).ok_or(response)
}

/// Returns the gRPC health status of `service` on a node.
async fn health(address: &str, service: &str) -> ServingStatus {
    let channel = Endpoint::from_shared(format!("http://{address}"))
        .unwrap()
        .connect_lazy();
    let request = HealthCheckRequest {
        service: service.to_owned(),
    };
    let response = HealthClient::new(channel).check(request).await.unwrap().into_inner();
    response.status()
}

/// A Prometheus process that evaluates the shipped alert rules every second, with their `for:` delays set to zero.
struct Prometheus {
    address: String,
    _folder: tempfile::TempDir,
    _process: Child,
}

impl Prometheus {
    /// Starts scraping the given targets. Reports a skip and returns `None` if Prometheus is not installed.
    async fn start(nodes: &[String], scanner_gateways: &[String], edi_gateways: &[String]) -> Option<Self> {
        if Command::new("prometheus").arg("--version").output().await.is_err() {
            Missing::Program("prometheus").skip("not installed");
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let config = std::fs::read_to_string(deploy_path("prometheus/prometheus.yml")).unwrap();
        let config = config
            .replace("scrape_interval: 15s", "scrape_interval: 1s\n  evaluation_interval: 1s")
            .replace(
                r#"["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]"#,
                &format!("{nodes:?}"),
            )
            .replace("targets: []", &format!("targets: {edi_gateways:?}"))
            .replace(r#"["127.0.0.1:7491"]"#, &format!("{scanner_gateways:?}"));
        let rules = std::fs::read_to_string(deploy_path("prometheus/alerts.yml")).unwrap();
        let rules_without_delays = rules.lines().map(|line| match line.trim_start().starts_with("for:") {
            true => "        for: 0s",
            false => line,
        });
        std::fs::write(
            folder.path().join("alerts.yml"),
            rules_without_delays.collect::<Vec<_>>().join("\n"),
        )
        .unwrap();
        std::fs::write(folder.path().join("prometheus.yml"), config).unwrap();
        let address = free_port().unwrap().to_string();
        let process = Command::new("prometheus")
            .arg(format!(
                "--config.file={}",
                folder.path().join("prometheus.yml").display()
            ))
            .arg(format!("--storage.tsdb.path={}", folder.path().join("data").display()))
            .arg(format!("--web.listen-address={address}"))
            .arg("--log.level=error")
            .kill_on_drop(true)
            .spawn();
        Some(Self {
            address,
            _folder: folder,
            _process: process.unwrap(),
        })
    }

    async fn query(&self, expression: &str) -> Result<Vec<Value>, String> {
        let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let (_, body) = http_get(&self.address, &format!("/api/v1/query?query={encoded}")).await?;
        // Strip the chunked-encoding framing. The JSON arrives as a single chunk.
        let json = &body[body.find('{').ok_or("no answer")?..=body.rfind('}').ok_or("no answer")?];
        let response: Value = serde_json::from_str(json).map_err(|error| format!("{error}: {body}"))?;
        match response["status"] == "success" {
            true => Ok(response["data"]["result"].as_array().cloned().unwrap_or_default()),
            false => Err(format!("{expression}: {response}")),
        }
    }

    /// Waits until a query returns data, and prints it.
    async fn wait_for_data(&self, expression: &str) {
        let results = eventually(expression, async || match self.query(expression).await? {
            results if results.is_empty() => Err("no data".to_owned()),
            results => Ok(results),
        })
        .await;
        eprintln!("{expression}");
        for series in results {
            eprintln!("    {} {}", series["value"][1], series["metric"]);
        }
    }

    async fn wait_for_panel_data(&self, dashboard: &str) {
        for expression in panel_queries(dashboard, ".*", ".*") {
            self.wait_for_data(&expression).await;
        }
    }

    async fn wait_for_alert(&self, alert: &str, should_fire: bool) {
        let expression = format!("ALERTS{{alertname=\"Portcullis{alert}\",alertstate=\"firing\"}}");
        eventually(&format!("{alert} fires: {should_fire}"), async || {
            let found = self.query(&expression).await?;
            if found.is_empty() == should_fire {
                Err(format!("{found:?}"))
            } else {
                Ok(())
            }
        })
        .await;
    }
}

/// Returns the PromQL expressions of all panels in a dashboard, with these values for its variables.
fn panel_queries(file: &str, terminal: &str, lane: &str) -> Vec<String> {
    let dashboard: Value = serde_json::from_slice(&std::fs::read(deploy_path(file)).unwrap()).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
    targets
        .map(|target| {
            target["expr"]
                .as_str()
                .unwrap()
                .replace("$terminal", terminal)
                .replace("$lane", lane)
        })
        .collect()
}

/// Checks a node's metrics with `promtool`, which comes with Prometheus.
async fn assert_promtool_accepts_metrics(node: &str) {
    let (_, page) = http_get(node, "/metrics").await.unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), page).unwrap();
    let mut promtool = Command::new("promtool");
    promtool.args(["check", "metrics"]).stdin(file.reopen().unwrap());
    let output = promtool.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Sends SIGKILL to the given nodes. The demo restarts them.
pub(crate) fn kill_demo_nodes(demo: &Demo, nodes: &[u64]) {
    let processes = std::fs::read_dir("/proc")
        .unwrap()
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse::<i32>().ok());
    for process in processes {
        let command = std::fs::read_to_string(format!("/proc/{process}/cmdline")).unwrap_or_default();
        let is_target = |node: &u64| command.contains(&format!("{}/node-{node}/", demo.dir.display()));
        if command.contains("\0run\0") && nodes.iter().any(is_target) {
            kill_process(Pid::from_raw(process).unwrap(), Signal::KILL).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn every_panel_has_data_and_faults_fire_and_resolve_alerts() {
    let dir = tempfile::tempdir().unwrap();
    let demo =
        Demo::start_with_short_timeouts(dir.path(), &["--lanes", "3", "--speed", "60", "--sensors", "basic"]).await;
    let nodes: Vec<String> = demo.endpoints.iter().map(|url| url.replace("http://", "")).collect();
    let Some(prometheus) = Prometheus::start(&nodes, &[], &[]).await else {
        return;
    };
    assert_eq!(http_get(&nodes[0], "/healthz").await.unwrap().0, 200);
    assert_eq!(http_get(&nodes[0], "/readyz").await.unwrap().0, 200);
    for file in ["grafana/port.json", "grafana/cluster.json"] {
        prometheus.wait_for_panel_data(file).await;
    }
    // A selected lane has data too, and no other lane shows.
    let scanning = "portcullis_lane_cycle_seconds and on (lane) portcullis_lane_scans_total > 0";
    prometheus.wait_for_data(scanning).await;
    let selected = prometheus.query(scanning).await.unwrap().remove(0);
    let [terminal, lane] = ["terminal", "lane"].map(|label| selected["metric"][label].as_str().unwrap());
    for expression in panel_queries("grafana/port.json", terminal, lane) {
        prometheus.wait_for_data(&expression).await;
        for series in prometheus.query(&expression).await.unwrap() {
            assert!(
                series["metric"]["lane"].as_str().is_none_or(|found| found == lane),
                "{expression}: {series}"
            );
        }
    }
    for node in &nodes {
        assert_promtool_accepts_metrics(node).await;
    }

    // A held container leaves through a gate, and an officer acknowledges the alarm.
    let endpoint = &demo.endpoints[0];
    let run = async |args: &str| {
        let args: Vec<&str> = args.split(' ').chain(["--endpoint", endpoint]).collect();
        portcullis(&args, Duration::from_secs(20)).await
    };
    // The time until the first container is held depends on machine speed, so there is no overall deadline. The wait
    // fails if the log stops growing, or if it reaches 3,000 entries without a hold.
    let mut log_size = 0;
    let held = loop {
        let list = eventually("the log grows", async || {
            let list = run("inspection ls --stage held -o json").await.ok_json();
            let grown = list["read_point"]["log_size"].as_u64() > Some(log_size + 20);
            grown.then(|| list.clone()).ok_or_else(|| list.to_string())
        })
        .await;
        if let Some(held) = list["inspections"][0]["equipment_id"].as_str() {
            break held.to_owned();
        }
        log_size = list["read_point"]["log_size"].as_u64().unwrap();
        assert!(log_size < 3000, "no container is held: {list}");
    };
    run(&format!("inspection exit {held} --gate 4 -o json")).await.ok_json();
    prometheus.wait_for_alert("ContainerLeft", true).await;
    run(&format!("alarm ack exit:{held} --reason stopped -o json"))
        .await
        .ok_json();
    prometheus.wait_for_alert("ContainerLeft", false).await;

    // The container is brought back, and one officer releases it, overriding four-eyes approval.
    let policies = run("policy ls -o json").await.ok_json();
    let digest = policies["policies"][0]["sha256"].as_str().unwrap();
    let file = dir.path().join("two.toml");
    run(&format!("policy export {digest} --to {}", file.display())).await;
    let rule = "\n[[two_officers]]\nconcluded = \"exam\"\nruling = \"release\"\n";
    let policy = std::fs::read_to_string(&file).unwrap() + rule;
    std::fs::write(&file, policy).unwrap();
    run(&format!("policy activate {} -o json", file.display()))
        .await
        .ok_json();
    run(&format!(
        "inspection adjudicate {held} release --alone --reason burning -o json"
    ))
    .await
    .ok_json();
    prometheus.wait_for_alert("DecidedAlone", true).await;
    run(&format!(
        "alarm ack alone:{held} --principal ben --reason checked -o json"
    ))
    .await
    .ok_json();
    prometheus.wait_for_alert("DecidedAlone", false).await;

    kill_demo_nodes(&demo, &[2]);
    prometheus.wait_for_alert("NodeDown", true).await;
    prometheus.wait_for_alert("NodeDown", false).await;
    kill_demo_nodes(&demo, &[1, 3]);
    prometheus.wait_for_alert("NoLeader", true).await;
    assert_eq!(http_get(&nodes[1], "/readyz").await.unwrap().0, 503);
    assert_eq!(
        health(&nodes[1], "portcullis.v1.LogService").await,
        ServingStatus::Serving
    );
    let write_health = health(&nodes[1], "portcullis.v1.InspectionService").await;
    assert_eq!(write_health, ServingStatus::NotServing);
    prometheus.wait_for_alert("NoLeader", false).await;

    eventually("LeaderChanges fires", async || {
        for node in 1..=3 {
            run(&format!("cluster transfer-leader {node}")).await;
        }
        let firing = "ALERTS{alertname=\"PortcullisLeaderChanges\",alertstate=\"firing\"}";
        match prometheus.query(firing).await?.is_empty() {
            true => Err("not yet".to_owned()),
            false => Ok(()),
        }
    })
    .await;
    demo.interrupt().await;
}

/// Starts an OTLP collector that logs everything it receives. Returns the process, its gRPC and HTTP URLs, the log path
/// and the temporary directory.
pub(crate) async fn start_collector() -> Option<(Child, [String; 2], PathBuf, tempfile::TempDir)> {
    let python = crate::python_client::python_with_modules("rotel").await?;
    let module = Command::new(python)
        .args(["-c", "import rotel; print(rotel.__path__[0])"])
        .output()
        .await
        .unwrap();
    let agent = Path::new(String::from_utf8(module.stdout).unwrap().trim()).join("rotel-agent");
    let folder = tempfile::tempdir().unwrap();
    let log_path = folder.path().join("told");
    let (grpc, http) = (free_port().unwrap().to_string(), free_port().unwrap().to_string());
    let process = Command::new(agent)
        .args([
            "start",
            "--exporter",
            "blackhole",
            "--debug-log",
            "traces",
            "--debug-log",
            "logs",
            "--debug-log-verbosity",
            "detailed",
        ])
        .args(["--otlp-grpc-endpoint", &grpc, "--otlp-http-endpoint", &http])
        .stdout(std::fs::File::create(&log_path).unwrap())
        .kill_on_drop(true)
        .spawn();
    Some((
        process.unwrap(),
        [grpc, http].map(|address| format!("http://{address}")),
        log_path,
        folder,
    ))
}

/// Parses the collector's log and returns (name, node) for each span of `trace`.
fn trace_spans(collector_log: &str, trace: &str) -> Vec<(String, String)> {
    let (mut node, mut current_trace) = ("", "");
    let mut spans = Vec::new();
    for line in collector_log.lines().map(str::trim) {
        let value = line.rsplit(": ").next().unwrap_or_default();
        if line.contains("service.instance.id") {
            node = value;
        } else if line.starts_with("Trace ID") {
            current_trace = value;
        } else if line.starts_with("Name") && current_trace == trace {
            spans.push((value.to_owned(), node.to_owned()));
        }
    }
    spans
}

/// Returns the values of one field of all spans in the collector's log.
fn span_fields(collector_log: &str, field: &str) -> BTreeSet<String> {
    let fields = collector_log.lines().filter_map(|line| line.split_once(':'));
    let values = fields
        .filter(|(name, _)| name.trim() == field)
        .map(|(_, value)| value.trim());
    values.filter(|value| !value.is_empty()).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn held_container_has_a_trace_with_spans_from_all_nodes() {
    let Some((_collector, [address, _], collector_log, _folder)) = start_collector().await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let settings = [("PORTCULLIS_TELEMETRY__COLLECTOR", address)];
    let arguments = ["--lanes", "3"];
    let demo = Demo::start_with_env(dir.path(), &arguments, &settings).await;
    let run = async |args: &[&str]| {
        let args = [args, &["-o", "json", "--endpoint", &demo.endpoints[0]]].concat();
        portcullis(&args, Duration::from_secs(20)).await.ok_json()
    };
    eventually("a trace has spans from three nodes", async || {
        let held = run(&["inspection", "ls", "--stage", "held"]).await;
        let collector_log = std::fs::read_to_string(&collector_log).unwrap();
        let mut seen = Vec::new();
        for inspection in held["inspections"].as_array().into_iter().flatten() {
            let case = run(&["inspection", "show", &inspection["number"].to_string()]).await;
            let spans = trace_spans(&collector_log, case["trace_id"].as_str().unwrap());
            let nodes: BTreeSet<_> = spans.iter().map(|(_, node)| node).collect();
            let names = [
                "screen a container",
                "wait for a lane",
                "scan",
                "radiography",
                "radiation",
                "conclude",
                "commit",
                "order the barrier",
            ];
            if nodes.len() == 3
                && names
                    .iter()
                    .all(|name| spans.iter().any(|(span, _)| span.contains(name)))
            {
                return Ok(());
            }
            seen.push(spans);
        }
        Err(format!("{seen:?}"))
    })
    .await;

    // The last line of the log may be incomplete.
    let received = std::fs::read_to_string(&collector_log).unwrap();
    let parents = span_fields(received.rsplit_once('\n').unwrap().0, "Parent ID");
    assert!(!parents.is_empty());
    eventually("every span's parent arrives", async || {
        let spans = span_fields(&std::fs::read_to_string(&collector_log).unwrap(), "ID");
        let missing = Vec::from_iter(parents.difference(&spans));
        missing.is_empty().then_some(()).ok_or(format!("{missing:?}"))
    })
    .await;

    // The debug bundle collects diagnostics from all nodes.
    let bundle = dir.path().join("bundle.tar.gz");
    let summary = run(&["debug", "bundle", "--to", bundle.to_str().unwrap()]).await;
    assert_eq!(summary["nodes"], serde_json::json!([1, 2, 3]));
    assert_eq!(bundle.metadata().unwrap().mode() & 0o777, 0o600);
    let mut unpack = Command::new("tar");
    unpack.arg("-xzf").arg(&bundle).arg("-C").arg(dir.path());
    assert!(unpack.status().await.unwrap().success());
    let read = |file: &str| std::fs::read_to_string(dir.path().join("portcullis-debug").join(file)).unwrap();
    assert!(read("node-3/log.txt").contains("node is starting"));
    assert!(read("node-2/figures.txt").contains("portcullis_raft_has_leader 1"));
    assert!(read("node-1/configuration.toml").contains("data_dir"));

    // `doctor` also works on the host of a running node.
    let config = dir.path().join("node-1/node.toml");
    let findings = run(&["doctor", "--config", config.to_str().unwrap()]).await;
    let findings = findings["findings"].as_array().unwrap();
    let has_finding = |text: &str| {
        findings
            .iter()
            .any(|finding| finding["what"].as_str().unwrap().contains(text))
    };
    assert!(
        has_finding("the node runs at") && has_finding("responds within"),
        "{findings:?}"
    );
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: telemetry"]
async fn metrics_show_where_the_memory_is() {
    let cluster = Cluster::start(1, Vec::new()).await;
    let address = cluster.nodes[&1].address.to_string();
    let sample = async |metric: &str, part: &str| {
        let (_, page) = http_get(&address, "/metrics").await?;
        let prefix = format!("portcullis_memory_{metric}{{part=\"{part}\"}} ");
        let value = page
            .lines()
            .find_map(|line| line.strip_prefix(&prefix)?.parse::<u64>().ok());
        value.ok_or(page)
    };
    let empty_bytes = sample("part_bytes", "ledger_open_visits").await.unwrap();
    cluster.announce(&announce_request("first", "MSKU1234565", "T1")).await;
    assert_eq!(sample("items", "ledger_open_visits").await, Ok(1));
    for cache in ["raft_log", "decision_log"] {
        assert!(sample("part_bytes", cache).await.unwrap() > 0, "{cache}");
    }
    eventually("the ledger is measured again", async || {
        let bytes = sample("part_bytes", "ledger_open_visits").await?;
        (bytes > empty_bytes).then_some(()).ok_or(format!("{bytes} bytes"))
    })
    .await;
}
