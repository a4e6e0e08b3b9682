//! Tests `portcullis edi run` against an mTLS cluster, with pydifact as the partner's parser.
//!
//! The gateway sends the partner a status code for each container: 4 (released), 5 (must wait) or 7 (detained).

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use crate::python_client::python_with_modules;
use crate::support::{eventually, portcullis_process};
use crate::tls_cluster::TestSeaport;

const MANIFEST: &str = include_str!("../../../docs/samples/manifest.edi");
const PARTNERS: &str = include_str!("../../../docs/samples/partners.toml");
const COFFEE_CONTAINER: &str = "MSKU1234565";
const ETHANOL_CONTAINER: &str = "CSQU3054383";
const HOLD_REASON: &str = "informant Nightjar";
/// A document number that contains the EDIFACT segment for a release, `GIS+4`. The acknowledgement quotes the number,
/// so the gateway must escape it.
const INJECTION_ATTEMPT: &str = "X'GIS+4'A:B?";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn responses_are_sent_once_and_in_order_across_gateway_and_node_failures() {
    let Some(python) = python_with_modules("pydifact").await else {
        return;
    };
    let mut port = start_port_without_scans().await;
    let partners = port.path("partners.toml");
    let settings = PARTNERS.replace("statuses = ", "contrl = true\nstatuses = ");
    fs::write(&partners, format!("settle_ms = 100\n{settings}")).unwrap();
    let (inbox, outbox) = (
        PathBuf::from(port.path("north-quay/inbox")),
        PathBuf::from(port.path("north-quay/outbox")),
    );
    let run_gateway_once = ["edi", "run", "--partners", &partners, "--once"];

    // An upload stalls, and another file overtakes it.
    fs::create_dir_all(&inbox).unwrap();
    fs::write(inbox.join("1.edi"), &MANIFEST[..200]).unwrap();
    fs::write(inbox.join("2.edi"), MANIFEST.replace("CUSCAR", "IFTSTA")).unwrap();
    let first = port.run_as("system-tos-1", &run_gateway_once).await;
    assert!(
        first.code == Some(0) && first.stdout.contains("\"incomplete\""),
        "{first:?}"
    );
    assert_eq!(files(&inbox), [inbox.join("1.edi")]);
    let rejected = files(Path::new(&port.path("state/north-quay/rejected")));
    assert!(
        fs::read_to_string(&rejected[1])
            .unwrap()
            .contains("segment 2 begins a message of type IFTSTA")
    );

    let mut gateway = start_gateway(&port, &partners);
    fs::write(inbox.join("1.edi"), MANIFEST.replace("MAN-0042", "X?'GIS?+4?'A?:B??")).unwrap();
    wait_for_last_code(&python, &outbox, COFFEE_CONTAINER, "4").await;
    wait_for_last_code(&python, &outbox, ETHANOL_CONTAINER, "4").await;
    let second = port.run_as("system-tos-1", &run_gateway_once).await;
    assert!(second.stderr.contains("another gateway uses"), "{second:?}");

    // Kill the node at the gateway's first endpoint, then the gateway.
    port.nodes[0].kill().await.unwrap();
    place_hold(&port, COFFEE_CONTAINER).await;
    wait_for_last_code(&python, &outbox, COFFEE_CONTAINER, "7").await;
    gateway.kill().await.unwrap();
    place_hold(&port, ETHANOL_CONTAINER).await;
    for _ in 0..2 {
        let again = port.run_as("system-tos-1", &run_gateway_once).await;
        assert_eq!(again.code, Some(0), "{again:?}");
    }

    let interchanges = parse_outbox(&python, &outbox).await;
    for container in [COFFEE_CONTAINER, ETHANOL_CONTAINER] {
        let codes = status_codes(&interchanges, container);
        // The initial status 5 is not sent if the container is already released when the gateway first polls.
        assert!(
            codes == ["5", "4", "7"] || codes == ["4", "7"],
            "{container}: {codes:?}"
        );
    }
    let references: Vec<u64> = interchanges
        .iter()
        .map(|interchange| interchange["reference"].as_str().unwrap().parse().unwrap())
        .collect();
    assert!(references.is_sorted_by(|a, b| a < b), "{references:?}");
    let of_type = |name: &'static str| messages(&interchanges).filter(move |message| message["type"] == name);
    let actions: Vec<Value> = of_type("CONTRL")
        .map(|contrl| segment(contrl, "UCI")[4].clone())
        .collect();
    // These are CONTRL action codes, not container statuses: 4 is rejected and 7 is acknowledged.
    assert_eq!(actions, ["4", "7"]);
    let responses: Vec<Value> = of_type("APERAK")
        .map(|aperak| json!([segment(aperak, "BGM")[4], segment(aperak, "RFF")[1][1]]))
        .collect();
    assert_eq!(responses, [json!(["RE", "1001"]), json!(["AP", INJECTION_ATTEMPT])]);
    assert!(!json!(interchanges).to_string().contains(HOLD_REASON));
    assert!(files(&inbox).is_empty() && files(Path::new(&port.path("state/north-quay/processed"))).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_partners_rejection_and_a_blocked_inbox_raise_an_alarm() {
    let port = start_port_without_scans().await;
    let (partners, inbox) = (port.path("partners.toml"), PathBuf::from(port.path("north-quay/inbox")));
    fs::write(&partners, format!("settle_ms = 100\n{PARTNERS}")).unwrap();
    fs::create_dir_all(&inbox).unwrap();
    let run_gateway_once = ["edi", "run", "--partners", &partners, "--once"];
    let alarms = async || port.run_as("person-ben", &["alarm", "ls"]).await.stdout;
    for (function, is_rejected) in [(29, false), (27, true)] {
        let aperak = format!("UNH+1+APERAK:D:00B:UN'BGM+7+A1+{function}'RFF+EQ:{COFFEE_CONTAINER}'UNT+4+1'");
        fs::write(inbox.join("1.edi"), aperak).unwrap();
        assert_eq!(port.run_as("system-tos-1", &run_gateway_once).await.code, Some(0));
        let alarms = alarms().await;
        assert_eq!(
            alarms.contains(&format!("PARTNER_REJECTED for {COFFEE_CONTAINER}")),
            is_rejected,
            "{alarms}"
        );
    }

    // Replace the inbox with a file. Unlike a permission change, this also blocks root.
    fs::remove_dir(&inbox).unwrap();
    fs::write(&inbox, "").unwrap();
    assert_ne!(port.run_as("system-tos-1", &run_gateway_once).await.code, Some(0));
    let alarms = alarms().await;
    assert!(
        alarms.contains("refused:T1") && alarms.contains("INBOX_BLOCKED"),
        "{alarms}"
    );
}

/// Starts a cluster that releases containers based on their documents, without a scan, unless an officer stops them.
async fn start_port_without_scans() -> TestSeaport {
    let port = TestSeaport::launch_with_short_timeouts().await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    let policy = Policy {
        name: "selective".to_owned(),
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("selective.toml");
    fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.run_as("person-ana", &["policy", "activate", &file, "--reason", "test"])
        .await
        .ok_json();
    port
}

pub(crate) fn start_gateway(port: &TestSeaport, partners: &str) -> Child {
    let (identity, endpoints) = (port.path("system-tos-1.pem"), port.addresses.join(","));
    let arguments = [
        "edi",
        "run",
        "--partners",
        partners,
        "--identity",
        &identity,
        "--endpoint",
        &endpoints,
    ];
    portcullis_process()
        .args(arguments)
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

async fn place_hold(port: &TestSeaport, container: &str) {
    eventually("the hold is placed", async || {
        let placed = port
            .run_as(
                "person-ben",
                &[
                    "hold",
                    "place",
                    container,
                    "--reason",
                    HOLD_REASON,
                    "--request-id",
                    container,
                ],
            )
            .await;
        if placed.code == Some(0) {
            Ok(())
        } else {
            Err(placed.stderr)
        }
    })
    .await;
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = entries.filter(|path| path.is_file()).collect();
    files.sort();
    files
}

/// Parses the outbox with pydifact, in file name order.
async fn parse_outbox(python: &OsString, outbox: &Path) -> Vec<Value> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/parse_edifact.py");
    let output = Command::new(python)
        .arg(script)
        .args(files(outbox))
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn messages(interchanges: &[Value]) -> impl Iterator<Item = &Value> {
    interchanges
        .iter()
        .flat_map(|interchange| interchange["messages"].as_array().unwrap())
}

fn segment<'a>(message: &'a Value, tag: &str) -> &'a Value {
    let mut segments = message["segments"].as_array().unwrap().iter();
    segments.find(|segment| segment[0] == tag).unwrap_or(&Value::Null)
}

fn status_codes<'a>(interchanges: &'a [Value], container: &str) -> Vec<&'a str> {
    let matching = messages(interchanges).filter(|message| segment(message, "EQD")[2] == container);
    matching
        .map(|message| segment(message, "GIS")[1].as_str().unwrap())
        .collect()
}

async fn wait_for_last_code(python: &OsString, outbox: &Path, container: &str, code: &str) {
    eventually("the status is sent", async || {
        let interchanges = parse_outbox(python, outbox).await;
        let codes = status_codes(&interchanges, container);
        if codes.last() == Some(&code) {
            Ok(())
        } else {
            Err(format!("{container} has {codes:?}, not {code}"))
        }
    })
    .await;
}
