//! Rules, holds, random sampling and four-eyes approval, tested through the CLI as officers and as a terminal system.

use portcullis_config::policy_to_toml;
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{Policy, Requirement, Scope, SelectionPolicy, Tier};
use serde_json::{Value, json};

use crate::support::{CommandOutput, eventually, portcullis};
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport, assert_denied};

/// An officer and auditor of the whole port.
const BEN: &str = "person-ben";
/// An officer of terminal T1, where the containers are.
const CLEO: &str = "person-cleo";
/// An analyst, and an officer of terminal T2.
const DAN: &str = "person-dan";
const TERMINAL: &str = "system-tos-1";

const RULE_TARGET: &str = "MSKU1234565";
const TIP_TARGET: &str = "CSQU3054383";

const RULE: &str = "kestrel";
const EXPRESSION: &str = "goods.exists(g, g.description.contains('steel') || g.description == 'zirconium')";
const RULE_REASON: &str = "alert from Rotterdam";
const INSTRUCTIONS: &str = "measure the floor";
const TIP: &str = "informant Nightjar";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn selection_takes_two_officers_to_undo_and_its_reasons_are_hidden_from_terminals() {
    let port = selective_port().await;
    let first_inspection = announce(&port, RULE_TARGET, "steel").await;
    let first_selection = wait_for_stage(&port, RULE_TARGET, "released").await["selection"].take();
    assert_eq!(
        (&first_selection["channel"], &first_selection["grounds"]),
        (&json!("release"), &json!([]))
    );
    assert_eq!(first_selection["draw"]["verified"], true);

    // "steel" does not say what the goods are. Only customs sees that indicator.
    assert_eq!(first_selection["indicators"][0]["weight_milli_decibans"], 3500);
    let show = ["inspection", "show", RULE_TARGET];
    let shown = table_output(&port, &show).await;
    assert!(shown.contains("ICS2") && shown.contains("assumptions"), "{shown}");
    assert_eq!(port.run_as(TERMINAL, &show).await.ok_json()["indicators"], Value::Null);

    a_new_rule_reselects(&port).await;

    // Announce the container again, with goods that the rule does not match. Its random draw stays the same, and the
    // required scan is carried over from the withdrawn inspection.
    let withdraw = ["inspection", "withdraw", RULE_TARGET, "--reason", "rebooked"];
    port.run_as(TERMINAL, &withdraw).await.ok_json();
    let second_inspection = announce(&port, RULE_TARGET, "flowers").await;
    assert_ne!(first_inspection, second_inspection);
    let second_selection = wait_for_stage(&port, RULE_TARGET, "queued").await["selection"].take();
    assert_eq!(
        (&second_selection["draw"], &second_selection["grounds"][0]["kind"]),
        (&first_selection["draw"], &json!("carried"))
    );
    let closed = port
        .run_as(BEN, &["selection", "show", &first_inspection])
        .await
        .ok_json();
    assert_eq!(closed["selection"]["grounds"][0]["rule"]["definition"]["name"], RULE);

    let waive = ["selection", "waive", RULE_TARGET, "--reason", "diplomatic consignment"];
    assert_needs_two_officers(&port, &waive, RULE_TARGET, "queued").await;
    // After the waiver, the changed goods still require a review.
    assert_eq!(
        wait_for_stage(&port, RULE_TARGET, "under_review").await["selection"]["waived"],
        true
    );
    let release = [
        "inspection",
        "adjudicate",
        RULE_TARGET,
        "release",
        "--reason",
        "rebooked",
    ];
    port.run_as(BEN, &release).await.ok_json();
    wait_for_stage(&port, RULE_TARGET, "released").await;

    let tip_inspection = a_hold_precedes_the_announcement(&port).await;
    let proof = first_selection["draw"]["proof"].as_str().unwrap();
    assert_no_leak_to_terminal(&port, &[&first_inspection, &second_inspection, &tip_inspection], proof).await;
    assert_needs_two_officers(
        &port,
        &["hold", "lift", TIP_TARGET, "--reason", "wrong container"],
        TIP_TARGET,
        "queued",
    )
    .await;
    assert_eq!(port.run_as(BEN, &["hold", "ls"]).await.ok_json()["holds"], json!([]));

    let status = port.run_as(BEN, &["selection", "status"]).await.ok_json();
    assert_eq!(status["public_key"], first_selection["draw"]["public_key"]);
    let total = |count: &str| {
        ["today", "yesterday"]
            .map(|day| status[day][count].as_u64().unwrap())
            .iter()
            .sum::<u64>()
    };
    assert_eq!((total("containers"), total("mandatory")), (2, 2), "{status}");
    assert!(
        table_output(&port, &["selection", "status"])
            .await
            .contains("exceed the scan budget")
    );

    port.run_as(DAN, &["rule", "retire", RULE, "--reason", "no finds"])
        .await
        .ok_json();
    assert_eq!(port.run_as(BEN, &["rule", "ls"]).await.ok_json()["rules"], json!([]));
    assert_eq!(
        port.run_as(BEN, &["rule", "ls", "--all"]).await.ok_json()["rules"][0]["state"],
        "retired"
    );

    port.run_as(BEN, &["log", "entry", "1"]).await.ok_json();
    let access_log = port.access_log(BEN, &[]).await;
    for (field, read) in [
        ("what", "selection"),
        ("detail", "rules"),
        ("detail", "holds"),
        ("what", "log"),
    ] {
        let mut entries = access_log["looks"].as_array().unwrap().iter();
        assert!(
            entries.any(|entry| entry["name"] == "person/ben" && entry[field] == read),
            "{read}: {access_log}"
        );
    }
}

/// Starts a cluster with a scan budget of 0, so that only rules and holds select containers for a scan.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn scans_are_waived_and_alarms_acknowledged_in_bulk() {
    let port = selective_port().await;
    let run = async |who: &str, line: &str| port.run_as(who, &Vec::from_iter(line.split(' '))).await;
    let waiver = async |who: &str, line: &str| run(who, &format!("selection scan-waiver {line} --reason broken")).await;
    announce(&port, RULE_TARGET, "steel").await;
    wait_for_stage(&port, RULE_TARGET, "released").await;
    let orders = port.path("orders.txt");
    std::fs::write(&orders, format!("{RULE_TARGET}\n{TIP_TARGET}\n")).unwrap();
    port.run_as(BEN, &["selection", "order", &orders]).await.ok_json();
    wait_for_stage(&port, RULE_TARGET, "queued").await;

    let id = waiver(BEN, "propose --terminal T1 --all").await.ok_json()["waiver"].take();
    assert_eq!(run(CLEO, "approvals").await.ok_json()["approvals"][0]["entry"], id);
    let confirm = format!("confirm {id}");
    for (who, code) in [(BEN, 6), (DAN, 4), (TERMINAL, 4)] {
        assert_eq!(waiver(who, &confirm).await.code, Some(code), "{who}");
    }
    waiver(CLEO, &confirm).await.ok_json();
    announce(&port, TIP_TARGET, "steel").await;
    for container in [RULE_TARGET, TIP_TARGET] {
        wait_for_stage(&port, container, "queued").await;
        let arrival = format!("inspection arrive {container} --terminal T1 --discharge");
        run(TERMINAL, &arrival).await.ok_json();
        wait_for_stage(&port, container, "released").await;
    }
    assert_eq!(
        run(BEN, "selection scan-waiver ls").await.ok_json()["waivers"][0]["waived_in_port"],
        2
    );
    let show = format!("inspection show {RULE_TARGET}");
    for (who, learns_of_waiver) in [(BEN, true), (TERMINAL, false)] {
        let shown = run(who, &show).await.ok_json().to_string();
        assert_eq!(shown.contains("waived"), learns_of_waiver, "{shown}");
    }
    let report = crate::reports::report(&port, DAN, "kpi").await.to_string();
    assert!(report.contains("image_waived"), "{report}");
    waiver(BEN, &format!("end {id} --revoke")).await.ok_json();
    wait_for_stage(&port, RULE_TARGET, "queued").await;

    for container in [RULE_TARGET, TIP_TARGET] {
        run(TERMINAL, &format!("inspection exit {container}")).await;
    }
    let listed = run(BEN, "alarm ack-all exit").await.ok_json();
    let seen = listed["alarms"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|alarm| alarm["entry"].as_u64())
        .max()
        .unwrap();
    run(TERMINAL, "inspection exit TCLU7654320").await;
    let result = run(BEN, &format!("alarm ack-all exit --up-to {seen} --reason traced"))
        .await
        .ok_json();
    assert_eq!(
        result["acknowledged"],
        json!([TIP_TARGET, RULE_TARGET].map(|id| format!("exit:{id}")))
    );
    assert_eq!(result["remaining"], 1);

    let pack = port.path("pack");
    port.run_as(BEN, &["audit", "export", "--to", &pack]).await.ok_json();
    crate::tls_cluster::run(&["audit", "verify", &pack]).await.ok_json();
}

async fn selective_port() -> TestSeaport {
    let port = TestSeaport::launch().await;
    for person in ["cleo", "dan"] {
        port.issue_certificate(&port.path("pki"), "person", person).await;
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
        required: vec![Requirement {
            modality: Modality::Radiography,
            scope: Scope::Every,
            degraded_is_enough: true,
            otherwise: Tier::Review,
        }],
        ..Policy::initial()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.run_as("person-ana", &["policy", "activate", &file, "--reason", "test"])
        .await
        .ok_json();
    port
}

async fn a_new_rule_reselects(port: &TestSeaport) {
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
    assert_denied(&port.run_as(CLEO, &add).await, "NOT_PERMITTED");
    assert_fails_with(
        &port.run_as(DAN, &[&add[..], &["--until", "2020-01-01"]].concat()).await,
        "--until",
    );
    port.run_as(DAN, &add).await.ok_json();
    assert_fails_with(&port.run_as(DAN, &add).await, "has this name");
    wait_for_stage(port, RULE_TARGET, "queued").await;
    let shown = table_output(port, &["selection", "show", RULE_TARGET]).await;
    for part in [RULE, RULE_REASON, INSTRUCTIONS, "yes, on this machine"] {
        assert!(shown.contains(part), "{shown}");
    }
    let rule = port.run_as(BEN, &["rule", "ls"]).await.ok_json()["rules"][0].take();
    assert_eq!(
        (&rule["hits"], &rule["definition"]["owner"]),
        (&json!(1), &json!("person/dan"))
    );

    // A rule with the maximum nesting depth must not overflow the stack of a node's worker thread.
    let depth = portcullis_rules::BRACKETS_MAX;
    let deep = format!("{}true{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(port.run_as(DAN, &["rule", "test", &deep]).await.ok_json()["matched"], 1);
}

async fn a_hold_precedes_the_announcement(port: &TestSeaport) -> String {
    let place = ["hold", "place", TIP_TARGET, "--reason", TIP, "--request-id", "tip-1"];
    assert_denied(&port.run_as(CLEO, &place).await, "NOT_PERMITTED");
    let placed = port.run_as(BEN, &place).await.ok_json();
    assert_eq!(placed["inspection"], Value::Null);
    let listed = table_output(port, &["hold", "ls"]).await;
    assert!(listed.contains("not announced") && listed.contains(TIP), "{listed}");
    let inspection = announce(port, TIP_TARGET, "flowers").await;
    let shown = wait_for_stage(port, TIP_TARGET, "queued").await;
    assert_eq!(
        (&shown["hold"]["reason"], &shown["selection"]["grounds"][0]["kind"]),
        (&json!(TIP), &json!("hold"))
    );
    assert_eq!(
        port.run_as(BEN, &place).await.ok_json(),
        placed,
        "a retry gets the first response"
    );
    inspection
}

/// Asserts that `command` takes effect only after a second officer repeats it. The first officer cannot act as the
/// second, nor can an officer of another terminal.
async fn assert_needs_two_officers(port: &TestSeaport, command: &[&str], container: &str, stage: &str) {
    assert_eq!(port.run_as(BEN, command).await.ok_json()["awaits_officer"], true);
    assert_fails_with(&port.run_as(BEN, command).await, "another officer");
    assert_denied(&port.run_as(DAN, command).await, "NOT_PERMITTED");
    let unchanged = port.run_as(BEN, &["selection", "show", container]).await.ok_json();
    assert_eq!(unchanged["stage"], stage);
    let approvals = port.run_as(CLEO, &["selection", "approvals"]).await.ok_json()["approvals"].take();
    assert_eq!(
        (&approvals[0]["requested_by"], &approvals),
        (&json!("person/ben"), &unchanged["approvals"])
    );
    assert_eq!(port.run_as(CLEO, command).await.ok_json()["awaits_officer"], false);
}

async fn assert_no_leak_to_terminal(port: &TestSeaport, inspections: &[&str], proof: &str) {
    for command in [
        &["rule", "ls"][..],
        &["hold", "ls"],
        &["selection", "show", RULE_TARGET],
        &["selection", "status"],
        &["selection", "approvals"],
    ] {
        assert_denied(&port.run_as(TERMINAL, command).await, "NOT_PERMITTED");
    }
    let texts = [RULE, "zirconium", RULE_REASON, INSTRUCTIONS, TIP];
    let mut secrets: Vec<_> = texts
        .iter()
        .flat_map(|text| [(*text).to_owned(), hex::encode(text)])
        .collect();
    secrets.push(proof.to_owned());
    let secrets_in = |output: &CommandOutput| {
        let found = secrets
            .iter()
            .filter(|secret| output.stdout.contains(*secret) || output.stderr.contains(*secret));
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
        let output = port.run_as(TERMINAL, &command).await;
        assert!(
            output.code == Some(0) && secrets_in(&output).is_empty(),
            "{command:?}: {output:?}"
        );
    }

    let events = port.run_as(BEN, &tail).await.stdout;
    let events = events.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let kinds = ["rule_added", "selected", "hold_placed"].map(Value::from);
    let mut seen_by_auditor = Vec::new();
    for event in events.filter(|event| kinds.contains(&event["kind"])) {
        let entry = event["entry"].to_string();
        for command in [["log", "entry", &entry], ["log", "proof", &entry]] {
            let output = port.run_as(TERMINAL, &command).await;
            assert!(
                matches!(output.code, Some(0 | 4)) && secrets_in(&output).is_empty(),
                "{command:?}: {output:?}"
            );
        }
        seen_by_auditor.extend(secrets_in(&port.run_as(BEN, &["log", "entry", &entry]).await));
    }
    // An auditor does find the rule and the proof in these entries. Notes are not in the log at all.
    assert!(
        seen_by_auditor.contains(&hex::encode(RULE)) && seen_by_auditor.iter().any(|found| found == proof),
        "{seen_by_auditor:?}"
    );
    assert!(
        !seen_by_auditor.contains(&hex::encode(TIP)) && !seen_by_auditor.contains(&hex::encode(INSTRUCTIONS)),
        "{seen_by_auditor:?}"
    );
}

/// Returns the number of the inspection.
async fn announce(port: &TestSeaport, container: &str, goods: &str) -> String {
    let announced = port
        .run_as(TERMINAL, &["announce", "--equipment", container, "--goods", goods])
        .await;
    announced.ok_json()["announced"][0]["inspection"].to_string()
}

/// Waits until a container is at a stage, and returns `selection show`.
async fn wait_for_stage(port: &TestSeaport, container: &str, stage: &str) -> Value {
    eventually(&format!("{container} is {stage}"), async || {
        let shown = port.run_as(BEN, &["selection", "show", container]).await.ok_json();
        if shown["stage"] == stage {
            Ok(shown)
        } else {
            Err(shown.to_string())
        }
    })
    .await
}

/// Runs a command as an officer and returns its table output.
async fn table_output(port: &TestSeaport, command: &[&str]) -> String {
    let (identity, endpoints) = (port.path(&format!("{BEN}.pem")), port.addresses.join(","));
    let options = ["--identity", &identity, "--endpoint", &endpoints, "-o", "table"];
    let shown = portcullis(&[command, &options].concat(), COMMAND_TIMEOUT).await;
    assert_eq!(shown.code, Some(0), "{shown:?}");
    shown.stdout
}

fn assert_fails_with(output: &CommandOutput, message: &str) {
    assert!(output.code != Some(0) && output.stderr.contains(message), "{output:?}");
}
