//! Rules, holds, random sampling and four-eyes approval, tested through the CLI as officers and as a terminal system.

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};

use crate::certified::{Port, RUN, refused};
use crate::support::{Finished, eventually, portcullis};

/// An officer and auditor of the whole port.
const BEN: &str = "person-ben";
/// An officer of terminal T1, where the containers are.
const CLEO: &str = "person-cleo";
/// An analyst, and an officer of terminal T2.
const DAN: &str = "person-dan";
const TERMINAL: &str = "system-tos-1";

const RULED: &str = "MSKU1234565";
const TIPPED: &str = "CSQU3054383";

const RULE: &str = "kestrel";
const EXPRESSION: &str = "goods.exists(g, g.description.contains('steel') || g.description == 'zirconium')";
const RULE_REASON: &str = "alert from Rotterdam";
const INSTRUCTIONS: &str = "measure the floor";
const TIP: &str = "informant Nightjar";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn rules_and_holds_select_two_officers_undo_it_and_the_terminal_never_learns_why() {
    let port = selective_port().await;
    let first = announce(&port, RULED, "steel").await;
    let released = at_stage(&port, RULED, "released").await["selection"].take();
    assert_eq!(
        (&released["channel"], &released["grounds"]),
        (&json!("release"), &json!([]))
    );
    assert_eq!(released["draw"]["verified"], true);

    a_new_rule_reselects(&port).await;

    // Re-announcing with goods that the rule does not match changes neither the random draw nor the required scan.
    let withdraw = ["inspection", "withdraw", RULED, "--reason", "rebooked"];
    port.by(TERMINAL, &withdraw).await.good();
    let second = announce(&port, RULED, "flowers").await;
    assert_ne!(first, second);
    let again = at_stage(&port, RULED, "queued").await["selection"].take();
    assert_eq!(
        (&again["draw"], &again["grounds"][0]["kind"]),
        (&released["draw"], &json!("carried"))
    );
    let closed = port.by(BEN, &["selection", "show", &first]).await.good();
    assert_eq!(closed["selection"]["grounds"][0]["rule"]["definition"]["name"], RULE);

    let waive = ["selection", "waive", RULED, "--reason", "diplomatic consignment"];
    two_officers(&port, &waive, RULED, "queued").await;
    // After the waiver, the changed goods still require a review.
    assert_eq!(
        at_stage(&port, RULED, "under_review").await["selection"]["waived"],
        true
    );
    let release = ["inspection", "adjudicate", RULED, "release", "--reason", "rebooked"];
    port.by(BEN, &release).await.good();
    at_stage(&port, RULED, "released").await;

    let tipped = a_hold_precedes_the_announcement(&port).await;
    let proof = released["draw"]["proof"].as_str().unwrap();
    the_terminal_learns_nothing(&port, &[&first, &second, &tipped], proof).await;
    two_officers(
        &port,
        &["hold", "lift", TIPPED, "--reason", "wrong container"],
        TIPPED,
        "queued",
    )
    .await;
    assert_eq!(port.by(BEN, &["hold", "ls"]).await.good()["holds"], json!([]));

    let status = port.by(BEN, &["selection", "status"]).await.good();
    assert_eq!(status["public_key"], released["draw"]["public_key"]);
    let total = |count: &str| {
        ["today", "yesterday"]
            .map(|day| status[day][count].as_u64().unwrap())
            .iter()
            .sum::<u64>()
    };
    assert_eq!((total("containers"), total("mandatory")), (2, 2), "{status}");
    assert!(
        table(&port, &["selection", "status"])
            .await
            .contains("exceed the scan budget")
    );

    port.by(DAN, &["rule", "retire", RULE, "--reason", "no finds"])
        .await
        .good();
    assert_eq!(port.by(BEN, &["rule", "ls"]).await.good()["rules"], json!([]));
    assert_eq!(
        port.by(BEN, &["rule", "ls", "--all"]).await.good()["rules"][0]["state"],
        "retired"
    );

    let reads = port.by(BEN, &["access", "looks"]).await.good();
    for (field, read) in [("what", "selection"), ("detail", "rules"), ("detail", "holds")] {
        let mut looks = reads["looks"].as_array().unwrap().iter();
        assert!(
            looks.any(|look| look["name"] == "person/ben" && look[field] == read),
            "{read}: {reads}"
        );
    }
}

/// A cluster whose policy has a budget of 0, so that only rules and holds select.
async fn selective_port() -> Port {
    let port = Port::found().await;
    for person in ["cleo", "dan"] {
        port.issue(&port.path("pki"), "person", person).await;
    }
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ben", "auditor", &[]).await;
    port.grant("person/cleo", "officer", &["--terminal", "T1"]).await;
    port.grant("person/dan", "officer", &["--terminal", "T2"]).await;
    port.grant("person/dan", "analyst", &[]).await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    let policy = Policy {
        name: "selective".to_owned(),
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::first()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.by("person-ana", &["policy", "activate", &file, "--reason", "test"])
        .await
        .good();
    port
}

async fn a_new_rule_reselects(port: &Port) {
    let add = [
        "rule",
        "add",
        RULE,
        EXPRESSION,
        "--action",
        "scan",
        "--reason",
        RULE_REASON,
        "--instructions",
        INSTRUCTIONS,
    ];
    refused(&port.by(CLEO, &add).await, "NOT_PERMITTED");
    failed(
        &port.by(DAN, &[&add[..], &["--until", "2020-01-01"]].concat()).await,
        "--until",
    );
    port.by(DAN, &add).await.good();
    failed(&port.by(DAN, &add).await, "has this name");
    at_stage(port, RULED, "queued").await;
    let shown = table(port, &["selection", "show", RULED]).await;
    for part in [RULE, RULE_REASON, INSTRUCTIONS, "yes, on this machine"] {
        assert!(shown.contains(part), "{shown}");
    }
    let rule = port.by(BEN, &["rule", "ls"]).await.good()["rules"][0].take();
    assert_eq!(
        (&rule["hits"], &rule["definition"]["owner"]),
        (&json!(1), &json!("person/dan"))
    );

    // The deepest rule that is allowed fits on the stack of a node's worker thread.
    let depth = portcullis_rules::BRACKETS_MAX;
    let deep = format!("{}true{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(port.by(DAN, &["rule", "test", &deep]).await.good()["matched"], 1);
}

async fn a_hold_precedes_the_announcement(port: &Port) -> String {
    let place = ["hold", "place", TIPPED, "--reason", TIP, "--request-id", "tip-1"];
    refused(&port.by(CLEO, &place).await, "NOT_PERMITTED");
    let placed = port.by(BEN, &place).await.good();
    assert_eq!(placed["inspection"], Value::Null);
    let listed = table(port, &["hold", "ls"]).await;
    assert!(listed.contains("not announced") && listed.contains(TIP), "{listed}");
    let inspection = announce(port, TIPPED, "flowers").await;
    let shown = at_stage(port, TIPPED, "queued").await;
    assert_eq!(
        (&shown["hold"]["reason"], &shown["selection"]["grounds"][0]["kind"]),
        (&json!(TIP), &json!("hold"))
    );
    assert_eq!(
        port.by(BEN, &place).await.good(),
        placed,
        "a retry gets the first response"
    );
    inspection
}

/// Asserts that `command` needs a second officer. Neither a repeat by the first officer nor an officer of another
/// terminal counts.
async fn two_officers(port: &Port, command: &[&str], container: &str, stage: &str) {
    assert_eq!(port.by(BEN, command).await.good()["awaits_officer"], true);
    failed(&port.by(BEN, command).await, "another officer");
    refused(&port.by(DAN, command).await, "NOT_PERMITTED");
    let unchanged = port.by(BEN, &["selection", "show", container]).await.good();
    assert_eq!(unchanged["stage"], stage);
    let approvals = port.by(CLEO, &["selection", "approvals"]).await.good()["approvals"].take();
    assert_eq!(
        (&approvals[0]["requested_by"], &approvals),
        (&json!("person/ben"), &unchanged["approvals"])
    );
    assert_eq!(port.by(CLEO, command).await.good()["awaits_officer"], false);
}

async fn the_terminal_learns_nothing(port: &Port, inspections: &[&str], proof: &str) {
    for command in [
        &["rule", "ls"][..],
        &["hold", "ls"],
        &["selection", "show", RULED],
        &["selection", "status"],
        &["selection", "approvals"],
    ] {
        refused(&port.by(TERMINAL, command).await, "NOT_PERMITTED");
    }
    let texts = [RULE, "zirconium", RULE_REASON, INSTRUCTIONS, TIP];
    let mut secrets: Vec<_> = texts
        .iter()
        .flat_map(|text| [(*text).to_owned(), hex::encode(text)])
        .collect();
    secrets.push(proof.to_owned());
    let leaked = |seen: &Finished| {
        let found = secrets
            .iter()
            .filter(|secret| seen.stdout.contains(*secret) || seen.stderr.contains(*secret));
        found.cloned().collect::<Vec<_>>()
    };

    let tail = ["events", "tail", "--no-follow"];
    let mut commands = vec![
        tail.to_vec(),
        vec!["inspection", "ls"],
        vec!["inspection", "queue"],
        vec!["alarm", "ls"],
    ];
    commands.extend(
        inspections
            .iter()
            .map(|inspection| vec!["inspection", "show", inspection]),
    );
    for command in commands {
        let seen = port.by(TERMINAL, &command).await;
        assert!(
            seen.code == Some(0) && leaked(&seen).is_empty(),
            "{command:?}: {seen:?}"
        );
    }

    let events = port.by(BEN, &tail).await.stdout;
    let events = events.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let kinds = ["rule_added", "selected", "hold_placed"].map(Value::from);
    let mut audited = Vec::new();
    for event in events.filter(|event| kinds.contains(&event["kind"])) {
        let entry = event["entry"].to_string();
        for command in [["log", "entry", &entry], ["log", "proof", &entry]] {
            let seen = port.by(TERMINAL, &command).await;
            assert!(
                matches!(seen.code, Some(0 | 4)) && leaked(&seen).is_empty(),
                "{command:?}: {seen:?}"
            );
        }
        audited.extend(leaked(&port.by(BEN, &["log", "entry", &entry]).await));
    }
    // An auditor does find the rule and the proof in these entries. Notes are not in the log at all.
    assert!(
        audited.contains(&hex::encode(RULE)) && audited.iter().any(|found| found == proof),
        "{audited:?}"
    );
    assert!(
        !audited.contains(&hex::encode(TIP)) && !audited.contains(&hex::encode(INSTRUCTIONS)),
        "{audited:?}"
    );
}

/// Returns the number of the inspection.
async fn announce(port: &Port, container: &str, goods: &str) -> String {
    let announced = port
        .by(TERMINAL, &["announce", "--equipment", container, "--goods", goods])
        .await;
    announced.good()["announced"][0]["inspection"].to_string()
}

/// Waits until a container is at a stage, and returns `selection show`.
async fn at_stage(port: &Port, container: &str, stage: &str) -> Value {
    eventually(&format!("{container} is {stage}"), async || {
        let shown = port.by(BEN, &["selection", "show", container]).await.good();
        if shown["stage"] == stage {
            Ok(shown)
        } else {
            Err(shown.to_string())
        }
    })
    .await
}

/// Runs a command as an officer and returns its table output.
async fn table(port: &Port, command: &[&str]) -> String {
    let (identity, endpoints) = (port.path(&format!("{BEN}.pem")), port.addresses.join(","));
    let options = ["--identity", &identity, "--endpoint", &endpoints, "-o", "table"];
    let shown = portcullis(&[command, &options].concat(), RUN).await;
    assert_eq!(shown.code, Some(0), "{shown:?}");
    shown.stdout
}

fn failed(finished: &Finished, message: &str) {
    assert!(
        finished.code != Some(0) && finished.stderr.contains(message),
        "{finished:?}"
    );
}
