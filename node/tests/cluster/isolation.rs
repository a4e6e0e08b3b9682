//! Isolation between two terminals in one TLS cluster: every interface exposes only the status of a terminal's own
//! containers.

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::security::{curl, has_program};
use crate::support::{CommandOutput, eventually};
use crate::tls_cluster::{TestSeaport, assert_denied};
use crate::webhooks::scripted::PendingDelivery;

const ADMIN: &str = "person-ana";
const OFFICER: &str = "person-ben";
const T1: &str = "system-tos-1";
const T2: &str = "system-tos-2";
/// At T1: released, and then held by an officer.
const HELD: &str = "MSKU1234565";
/// Released at T1, and then moved to T2.
const MOVED: &str = "CSQU3054383";
/// Released at T2, and departed.
const FOREIGN: &str = "TEMU3412100";
const UNKNOWN: &str = "CBHU6192031";
const REASON: &str = "tip-from-informant";

async fn run_as(port: &TestSeaport, user: &str, command: &str) -> CommandOutput {
    port.run_as(user, &Vec::from_iter(command.split(' '))).await
}

/// Retries a command until its output contains `text`.
async fn wait_for_output(port: &TestSeaport, user: &str, command: &str, text: &str) -> String {
    eventually(text, async || {
        let output = run_as(port, user, command).await;
        match output.stdout.contains(text) {
            true => Ok(output.stdout),
            false => Err(format!("{output:?}")),
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn a_terminal_gets_only_the_status_of_its_own_containers_and_every_revoked_release() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let port = TestSeaport::launch_with_config(&format!("[webhooks]\nallow = [{url:?}]\n")).await;
    port.issue_certificate(&port.path("pki"), "system", "tos-2").await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    port.grant("system/tos-2", "system", &["--terminal", "T2"]).await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ana", "operator", &[]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("policy.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    let activate = ["policy", "activate", &file, "--reason", "test"];
    port.run_as(ADMIN, &activate).await.ok_json();

    for (user, terminal, container) in [(T1, "T1", HELD), (T1, "T1", MOVED), (T2, "T2", FOREIGN)] {
        let announce = format!("announce --equipment {container} --goods tea --terminal {terminal}");
        run_as(&port, user, &announce).await.ok_json();
        wait_for_output(&port, user, "inspection ls --stage released", container).await;
    }
    assert_foreign_container_is_unknown(&port).await;
    for (user, command) in [
        (T2, format!("inspection depart {FOREIGN}")),
        (OFFICER, format!("inspection adjudicate {HELD} hold --reason {REASON}")),
        (ADMIN, format!("inspection amend {MOVED} --terminal T2")),
    ] {
        run_as(&port, user, &command).await.ok_json();
    }
    run_as(&port, T2, &format!("inspection exit {HELD}")).await;
    wait_for_output(&port, T1, "alarm ls", &format!("exit:{HELD}")).await;
    assert_foreign_container_is_unknown(&port).await;

    assert_lists_are_isolated(&port).await;
    assert_log_is_isolated(&port).await;
    if has_program("curl").await {
        assert_http_is_isolated(&port).await;
    }
    for command in [
        "risk ls",
        "policy ls",
        &format!("risk export {} --to {file}", "0".repeat(64)),
    ] {
        assert_denied(&run_as(&port, T1, command).await, "NOT_PERMITTED");
    }

    let add = format!("webhook add tos {url} --from 0 --subscriber system/tos-1 --kind clearance_changed");
    run_as(&port, ADMIN, &add).await.ok_json();
    let mut kinds = Vec::new();
    while kinds.last() != Some(&json!("amended")) {
        let event = PendingDelivery::accept(&listener).await.respond(200).await;
        assert!(event["subject"] == HELD || event["subject"] == MOVED, "{event}");
        assert!(!leaks_officer_details(&event.to_string()), "{event}");
        // From T1's point of view both releases are revoked, although the moved container is still released at T2.
        assert!(
            event["data"]["mayLeave"] == false || event["superseded"] == true,
            "{event}"
        );
        kinds.push(event["data"]["kind"].clone());
    }
    assert!(
        kinds.iter().any(|kind| kind == "ruled" || kind == "adjudicated"),
        "{kinds:?}"
    );
}

fn leaks_officer_details(text: &str) -> bool {
    text.contains(REASON) || text.contains("person/ben")
}

async fn assert_foreign_container_is_unknown(port: &TestSeaport) {
    for command in ["inspection show", "inspection withdraw --reason rolled"] {
        let foreign = run_as(port, T1, &format!("{command} {FOREIGN}")).await;
        let unknown = run_as(port, T1, &format!("{command} {UNKNOWN}")).await;
        assert!(foreign.stderr.contains("UNKNOWN_CONTAINER"), "{foreign:?}");
        assert_eq!(foreign.code, unknown.code);
    }
}

async fn assert_lists_are_isolated(port: &TestSeaport) {
    for (command, at_t1, at_t2) in [
        ("inspection ls", HELD, MOVED),
        ("inspection search --goods tea", HELD, FOREIGN),
    ] {
        let output = wait_for_output(port, T1, command, at_t1).await;
        assert!(
            !output.contains(MOVED) && !output.contains(FOREIGN) && !leaks_officer_details(&output),
            "{output}"
        );
        assert!(!wait_for_output(port, T2, command, at_t2).await.contains(HELD));
    }
    for (command, owner, other, container) in [
        ("inspection queue", T1, T2, HELD),
        ("alarm ls", T1, T2, HELD),
        ("inspection ls --stage departed", T2, T1, FOREIGN),
    ] {
        assert!(!leaks_officer_details(
            &wait_for_output(port, owner, command, container).await
        ));
        let output = run_as(port, other, command).await.ok_json().to_string();
        assert!(!output.contains(container), "{command}: {output}");
    }
    let show = format!("inspection show {HELD}");
    assert!(
        wait_for_output(port, OFFICER, &show, REASON)
            .await
            .contains("person/ben")
    );
    let terminal_view = run_as(port, T1, &show).await.ok_json();
    assert!(!leaks_officer_details(&terminal_view.to_string()), "{terminal_view}");
    let case = &terminal_view["inspection"];
    assert_eq!(
        (&case["stage"], &case["release_gate"][0]["kind"]),
        (&json!("held"), &json!("customs"))
    );
    assert!(
        case["evidence"][0].is_null() && case["manifest"].to_string().contains("tea"),
        "{case}"
    );
    let by_number = run_as(port, T2, &format!("inspection show {}", case["number"])).await;
    assert!(by_number.stderr.contains("UNKNOWN_INSPECTION"), "{by_number:?}");
}

async fn assert_log_is_isolated(port: &TestSeaport) {
    let events = async |user| {
        let printed = wait_for_output(port, user, "events tail --no-follow", "\"amended\"").await;
        Vec::from_iter(printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()))
    };
    let (officer_events, t1_events, t2_events) = (events(OFFICER).await, events(T1).await, events(T2).await);
    for (events, hidden_container, may_leave_after_move) in [(&t1_events, FOREIGN, false), (&t2_events, HELD, true)] {
        assert!((0..).zip(events).all(|(entry, event)| event["entry"] == entry));
        let text = json!(events).to_string();
        assert!(
            !text.contains(hidden_container) && !leaks_officer_details(&text),
            "{text}"
        );
        let moved = events.iter().find(|event| event["kind"] == "amended").unwrap();
        assert_eq!(moved["may_leave"], may_leave_after_move);
    }
    let event_for = |container: &str| {
        officer_events
            .iter()
            .find(|event| event["equipment_id"] == container)
            .unwrap()
    };
    let ruling = officer_events
        .iter()
        .find(|event| event.to_string().contains(REASON))
        .unwrap();
    for command in ["log entry", "log proof"] {
        let read = async |event: &Value| run_as(port, T1, &format!("{command} {}", event["entry"])).await;
        let own = read(event_for(HELD)).await;
        assert_eq!(own.code, Some(0), "{own:?}");
        assert_denied(&read(event_for(FOREIGN)).await, "customs role");
        assert_denied(&read(ruling).await, "customs role");
    }
}

async fn assert_http_is_isolated(port: &TestSeaport) {
    let (identity, base) = (
        port.path(&format!("{T2}.pem")),
        format!("https://{}", port.addresses[0]),
    );
    let post = async |method: &str, body: Value| {
        let address = format!("{base}/portcullis.v1.InspectionService/{method}");
        curl(port, &["--cert", &identity, &address, "--json", &body.to_string()]).await
    };
    let listed = post("ListInspections", json!({ "consistency": "CONSISTENCY_QUORUM" })).await;
    assert!(listed.contains(MOVED) && !listed.contains(HELD), "{listed}");
    let context = json!({ "source": "tos-2", "requestId": "exit-1", "principal": "gate" });
    let exit = post("RecordExit", json!({ "context": context, "equipmentId": HELD })).await;
    assert!(
        exit.contains("\"applied\"") && !exit.contains("\"inspection\""),
        "{exit}"
    );
    let similar = post("ListSimilarCases", json!({ "inspection": "1" })).await;
    assert!(similar.contains("NOT_PERMITTED"), "{similar}");
    let address = format!("{base}/events?fromEntry=0&kinds=clearance_changed");
    eventually("the stream has the moved container", async || {
        let streamed = curl(port, &["--cert", &identity, &address, "--max-time", "2"]).await;
        assert!(!streamed.contains(HELD), "{streamed}");
        streamed.contains(MOVED).then_some(()).ok_or(streamed)
    })
    .await;
}
