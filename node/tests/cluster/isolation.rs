//! Isolation between two terminals in one TLS cluster: every interface exposes only the status of a terminal's own
//! containers.

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::certified::{Port, refused};
use crate::security::{curl, has};
use crate::support::{Finished, eventually};
use crate::webhooks::scripted::Pending;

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

async fn by(port: &Port, who: &str, command: &str) -> Finished {
    port.by(who, &Vec::from_iter(command.split(' '))).await
}

/// Retries a command until its output contains `text`.
async fn shows(port: &Port, who: &str, command: &str, text: &str) -> String {
    eventually(text, async || {
        let seen = by(port, who, command).await;
        match seen.stdout.contains(text) {
            true => Ok(seen.stdout),
            false => Err(format!("{seen:?}")),
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn a_terminal_gets_only_the_status_of_its_own_containers_and_every_revoked_release() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let port = Port::found_with(&format!("[webhooks]\nallow = [{url:?}]\n")).await;
    port.issue(&port.path("pki"), "system", "tos-2").await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    port.grant("system/tos-2", "system", &["--terminal", "T2"]).await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ana", "operator", &[]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::first()
    };
    let file = port.path("policy.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    let activate = ["policy", "activate", &file, "--reason", "test"];
    port.by(ADMIN, &activate).await.good();

    for (who, terminal, container) in [(T1, "T1", HELD), (T1, "T1", MOVED), (T2, "T2", FOREIGN)] {
        let announce = format!("announce --equipment {container} --goods tea --terminal {terminal}");
        by(&port, who, &announce).await.good();
        shows(&port, who, "inspection ls --stage released", container).await;
    }
    foreign_looks_unknown(&port).await;
    for (who, command) in [
        (T2, format!("inspection depart {FOREIGN}")),
        (OFFICER, format!("inspection adjudicate {HELD} hold --reason {REASON}")),
        (ADMIN, format!("inspection amend {MOVED} --terminal T2")),
    ] {
        by(&port, who, &command).await.good();
    }
    by(&port, T2, &format!("inspection exit {HELD}")).await;
    shows(&port, T1, "alarm ls", &format!("exit:{HELD}")).await;
    foreign_looks_unknown(&port).await;

    lists_have_own_containers_only(&port).await;
    the_log_has_own_containers_only(&port).await;
    if has("curl").await {
        http_has_own_containers_only(&port).await;
    }
    for command in [
        "risk ls",
        "policy ls",
        &format!("risk export {} --to {file}", "0".repeat(64)),
    ] {
        refused(&by(&port, T1, command).await, "NOT_PERMITTED");
    }

    let add = format!("webhook add tos {url} --from 0 --subscriber system/tos-1 --kind clearance_changed");
    by(&port, ADMIN, &add).await.good();
    let mut kinds = Vec::new();
    while kinds.last() != Some(&json!("amended")) {
        let event = Pending::accept(&listener).await.answer(200).await;
        assert!(event["subject"] == HELD || event["subject"] == MOVED, "{event}");
        assert!(!tells_of_officer(&event.to_string()), "{event}");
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

fn tells_of_officer(text: &str) -> bool {
    text.contains(REASON) || text.contains("person/ben")
}

async fn foreign_looks_unknown(port: &Port) {
    for command in ["inspection show", "inspection withdraw --reason rolled"] {
        let foreign = by(port, T1, &format!("{command} {FOREIGN}")).await;
        let unknown = by(port, T1, &format!("{command} {UNKNOWN}")).await;
        assert!(foreign.stderr.contains("UNKNOWN_CONTAINER"), "{foreign:?}");
        assert_eq!(foreign.code, unknown.code);
    }
}

async fn lists_have_own_containers_only(port: &Port) {
    for (command, own, at_t2) in [
        ("inspection ls", HELD, MOVED),
        ("inspection search --goods tea", HELD, FOREIGN),
    ] {
        let seen = shows(port, T1, command, own).await;
        assert!(
            !seen.contains(MOVED) && !seen.contains(FOREIGN) && !tells_of_officer(&seen),
            "{seen}"
        );
        assert!(!shows(port, T2, command, at_t2).await.contains(HELD));
    }
    for (command, owner, other, container) in [
        ("inspection queue", T1, T2, HELD),
        ("alarm ls", T1, T2, HELD),
        ("inspection ls --stage departed", T2, T1, FOREIGN),
    ] {
        assert!(!tells_of_officer(&shows(port, owner, command, container).await));
        let seen = by(port, other, command).await.good().to_string();
        assert!(!seen.contains(container), "{command}: {seen}");
    }
    let show = format!("inspection show {HELD}");
    assert!(shows(port, OFFICER, &show, REASON).await.contains("person/ben"));
    let public = by(port, T1, &show).await.good();
    assert!(!tells_of_officer(&public.to_string()), "{public}");
    let case = &public["inspection"];
    assert_eq!(
        (&case["stage"], &case["release_gate"][0]["kind"]),
        (&json!("held"), &json!("customs"))
    );
    assert!(
        case["evidence"][0].is_null() && case["manifest"].to_string().contains("tea"),
        "{case}"
    );
    let by_number = by(port, T2, &format!("inspection show {}", case["number"])).await;
    assert!(by_number.stderr.contains("UNKNOWN_INSPECTION"), "{by_number:?}");
}

async fn the_log_has_own_containers_only(port: &Port) {
    let events = async |who| {
        let printed = shows(port, who, "events tail --no-follow", "\"amended\"").await;
        Vec::from_iter(printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()))
    };
    let (all, first, second) = (events(OFFICER).await, events(T1).await, events(T2).await);
    for (events, hidden, after_move) in [(&first, FOREIGN, false), (&second, HELD, true)] {
        assert!((0..).zip(events).all(|(entry, event)| event["entry"] == entry));
        let text = json!(events).to_string();
        assert!(!text.contains(hidden) && !tells_of_officer(&text), "{text}");
        let moved = events.iter().find(|event| event["kind"] == "amended").unwrap();
        assert_eq!(moved["may_leave"], after_move);
    }
    let about = |container: &str| all.iter().find(|event| event["equipment_id"] == container).unwrap();
    let ruling = all.iter().find(|event| event.to_string().contains(REASON)).unwrap();
    for command in ["log entry", "log proof"] {
        let read = async |event: &Value| by(port, T1, &format!("{command} {}", event["entry"])).await;
        let own = read(about(HELD)).await;
        assert_eq!(own.code, Some(0), "{own:?}");
        refused(&read(about(FOREIGN)).await, "customs role");
        refused(&read(ruling).await, "customs role");
    }
}

async fn http_has_own_containers_only(port: &Port) {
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
