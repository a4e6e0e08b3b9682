//! Watch lists in a cluster with certificates: imports, hits, dismissals, a failover and a stale list.

use std::time::{SystemTime, UNIX_EPOCH};

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};

use crate::support::{CommandOutput, eventually, healthy_status};
use crate::tls_cluster::{TestSeaport, assert_denied};

/// An officer, analyst, auditor and privacy officer.
const BEN: &str = "person-ben";
/// An officer.
const CLEO: &str = "person-cleo";
const TERMINAL: &str = "system-tos-1";

/// A container of `TRADER` that is released before the list matches the name.
const EARLIER: &str = "MSKU1234565";
/// A container of `TRADER` that arrives after the hit was dismissed.
const RETURNING: &str = "CSQU3054383";
/// A container whose number is on the second version of the list.
const LISTED: &str = "CBHU6192031";
/// A container that is announced without a manifest.
const UNDECLARED: &str = "MSKU0000006";
/// A container of another listed company, announced after the failover.
const LATER: &str = "TEMU3412100";

/// How declarations spell the listed company OOO Zarvenko Shipping.
const TRADER: &str = "Sarwenko Shipping LLC";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn hit_requires_review_and_dismissal_survives_list_updates_new_visits_and_failover() {
    let mut port = selective_port().await;
    assert_fails_with(
        &port.run_as(BEN, &["watchlist", "check", TRADER]).await,
        "has no watch list",
    );
    announce_with_importer(&port, EARLIER, TRADER).await;
    wait_for_stage(&port, EARLIER, "released").await;

    // An import also rescreens containers that were already released.
    let first_list = "Name,Container,Reason\nOOO Zarvenko Shipping,,undervaluation\nBrellik Marine,,\nQuillon Oil,,\n";
    let imported = import(&port, first_list, &["--max-age-days", "2"]).await.ok_json();
    assert_eq!(imported["entries"], 3);
    wait_for_stage(&port, EARLIER, "under_review").await;
    let hit = hits(&port, EARLIER).await.remove(0);
    assert_eq!([&hit["field"], &hit["declared"]], ["importer", TRADER]);
    assert_eq!(hit["listed"]["version"], imported["version"]);
    assert!(hit["listed"]["reason"].to_string().contains("sounds like"), "{hit}");
    let checked = port.run_as(BEN, &["watchlist", "check", TRADER]).await.ok_json();
    assert_eq!(checked["checks"][0]["hits"], json!([hit["listed"]]));
    for args in [&["watchlist", "hits", EARLIER][..], &["watchlist", "ls"]] {
        assert_denied(&port.run_as(TERMINAL, args).await, "NOT_PERMITTED");
    }

    let release = [
        "inspection",
        "adjudicate",
        EARLIER,
        "release",
        "--reason",
        "known trader",
    ];
    assert_fails_with(&port.run_as(BEN, &release).await, "CONTROL_OUTSTANDING");

    damaged_files_do_not_change_the_list(&port, first_list, &imported["version"]).await;
    dismissal_needs_two_officers(&port).await;

    // In the second version of the list, the entry whose hit was dismissed is on a different line.
    let second_list = first_list.replace("Reason\n", &format!("Reason\n,{LISTED},tip-off\nDorvath Metals,,\n"));
    assert_eq!(import(&port, &second_list, &[]).await.ok_json()["previous_entries"], 3);
    announce_with_importer(&port, LISTED, "Honest Cocoa BV").await;
    wait_for_stage(&port, LISTED, "queued").await;
    assert_eq!(hits(&port, LISTED).await[0]["listed"]["exact"], true);

    names_in_goods_and_plans_are_hits(&port).await;
    a_visit_that_ends_before_its_screening_raises_an_alarm(&port).await;

    // The new leader has the lists, the dismissal and the key for random sampling.
    let leader = healthy_status(async || port.run_as(BEN, &["cluster", "status"]).await).await["leader"].as_u64();
    port.nodes[leader.unwrap() as usize - 1].kill().await.unwrap();
    announce_with_importer(&port, RETURNING, TRADER).await;
    announce_with_importer(&port, LATER, "Metals Dorvath Ltd").await;
    wait_for_stage(&port, RETURNING, "released").await;
    wait_for_stage(&port, LATER, "under_review").await;
    for (container, count) in [(EARLIER, 1), (LISTED, 1), (RETURNING, 0), (LATER, 1)] {
        assert_eq!(hits(&port, container).await.len(), count, "{container}");
    }

    port.run_as(TERMINAL, &["announce", "--equipment", UNDECLARED])
        .await
        .ok_json();
    restart_days_later(&mut port, 3).await;
    wait_for_alarm_state(&port, "list:local", true).await;
    assert_eq!(import(&port, &second_list, &[]).await.ok_json()["renewed"], true);
    wait_for_alarm_state(&port, "list:local", false).await;
    an_overdue_manifest_raises_an_alarm_until_it_arrives(&port).await;

    // A released container whose importer was erased cannot be screened against the next list version, so it needs a
    // review.
    let erase = ["privacy", "erase", TRADER, "--force", "--reason", "request"];
    port.run_as(BEN, &erase).await.ok_json();
    import(&port, &format!("{second_list}Tessaly Grain,,\n"), &[])
        .await
        .ok_json();
    wait_for_stage(&port, RETURNING, "under_review").await;
    let listed = port.run_as(BEN, &["watchlist", "hits", RETURNING]).await.ok_json();
    assert_eq!(listed["unscreened"], true, "{listed}");

    let remove = ["watchlist", "remove", "local", "--reason", "ended"];
    assert_denied(&port.run_as(CLEO, &remove).await, "NOT_PERMITTED");
    port.run_as(BEN, &remove).await.ok_json();
    assert_eq!(
        port.run_as(BEN, &["watchlist", "ls"]).await.ok_json()["lists"],
        json!([])
    );
    assert_eq!(hits(&port, LATER).await[0]["listed"]["entry_name"], "Dorvath Metals");
    let access_log = port.access_log(BEN, &[]).await.to_string();
    assert!(
        access_log.contains("watchlist hits") && access_log.contains("watchlist check"),
        "{access_log}"
    );
    assert!(!access_log.contains("Sarwenko"), "{access_log}");
}

async fn send_edifact(port: &TestSeaport, kind: &str, body: &str) {
    let file = port.path("message.edi");
    let count = body.matches('\'').count() + 2;
    std::fs::write(&file, format!("UNH+1+{kind}:D:95B:UN'{body}UNT+{count}+1'")).unwrap();
    port.run_as(TERMINAL, &["announce", "--declaration", &file])
        .await
        .ok_json();
}

async fn names_in_goods_and_plans_are_hits(port: &TestSeaport) {
    let [named_in_goods, plan_before_manifest, plan_after_manifest, compliant] =
        ["MSKU0000011", "MSKU0000027", "MSKU0000032", "MSKU0000048"];
    let declare = async |id: &str, goods: &str| {
        let body = format!("BGM+85+M{id}+9'EQD+CN+{id}'CNI+1'GID+1'FTX+AAA+++{goods}'SGP+{id}'");
        send_edifact(port, "CUSCAR", &body).await;
    };
    declare(named_in_goods, "Bilge pumps for Brellik Marine in crates").await;
    declare(plan_after_manifest, "Cocoa butter").await;
    declare(compliant, "Cocoa butter").await;
    let stowage_cells = [
        (plan_before_manifest, "Dorvath Metals"),
        (plan_after_manifest, "Dorvath Metals"),
        (compliant, "Example Line"),
    ];
    let stowage_cells =
        stowage_cells.map(|(id, carrier)| format!("LOC+147+1'EQD+CN+{id}+45G1+++5'NAD+CA+++{carrier}'"));
    send_edifact(port, "BAPLIE", &format!("BGM++P1+9'{}", stowage_cells.concat())).await;
    declare(plan_before_manifest, "Cocoa butter").await;
    for (id, field) in [(named_in_goods, "goods"), (plan_before_manifest, "carrier")] {
        wait_for_stage(port, id, "under_review").await;
        assert_eq!(hits(port, id).await[0]["field"], field);
    }
    wait_for_stage(port, plan_after_manifest, "under_review").await;
    wait_for_stage(port, compliant, "released").await;
}

/// Uses a container without a manifest, which is guaranteed to be still unscreened, regardless of timing.
async fn a_visit_that_ends_before_its_screening_raises_an_alarm(port: &TestSeaport) {
    let id = "MSKU0000053";
    send_edifact(
        port,
        "COPRAR",
        &format!("BGM+43+O1+9'EQD+CN+{id}+45G1+++5'NAD+CN+++Dorvath Metals'"),
    )
    .await;
    port.run_as(TERMINAL, &["inspection", "exit", id]).await;
    port.run_as(BEN, &["inspection", "close", id, "--reason", "it has left"])
        .await
        .ok_json();
    wait_for_alarm_state(port, &format!("late:{id}"), true).await;
}

async fn an_overdue_manifest_raises_an_alarm_until_it_arrives(port: &TestSeaport) {
    let alarm = format!("manifest:{UNDECLARED}");
    wait_for_alarm_state(port, &alarm, true).await;
    wait_for_stage(port, UNDECLARED, "profiled").await;
    for (reader, entry) in [(CLEO, "manifest"), (TERMINAL, "customs")] {
        let shown = port.run_as(reader, &["inspection", "show", UNDECLARED]).await.ok_json();
        assert_eq!(shown["inspection"]["release_gate"][0]["kind"], entry, "{shown}");
    }
    announce_with_importer(port, UNDECLARED, "Honest Cocoa BV").await;
    wait_for_stage(port, UNDECLARED, "released").await;
    wait_for_alarm_state(port, &alarm, false).await;
}

async fn damaged_files_do_not_change_the_list(port: &TestSeaport, complete_csv: &str, version: &Value) {
    assert_fails_with(&import(port, "", &["--allow-shrink"]).await, "is empty");
    let cut_mid_row = &complete_csv[..complete_csv.find("Marine").unwrap()];
    assert_fails_with(&import(port, cut_mid_row, &["--allow-shrink"]).await, "local.csv");
    let cut_between_rows = &complete_csv[..complete_csv.find("Quillon").unwrap()];
    assert_fails_with(
        &import(port, cut_between_rows, &[]).await,
        "2 entries and the old one has 3",
    );
    let listed = port.run_as(BEN, &["watchlist", "ls"]).await.ok_json();
    assert_eq!(&listed["lists"][0]["version"], version);
    assert_eq!(
        import(port, cut_between_rows, &["--allow-shrink"]).await.ok_json()["entries"],
        2
    );
    import(port, complete_csv, &[]).await.ok_json();
}

async fn dismissal_needs_two_officers(port: &TestSeaport) {
    let reason = format!("{TRADER} is not OOO Zarvenko Shipping");
    let dismiss = ["watchlist", "dismiss", EARLIER, "1", "--reason", &reason];
    assert_eq!(port.run_as(BEN, &dismiss).await.ok_json()["awaits_officer"], true);
    assert_fails_with(&port.run_as(BEN, &dismiss).await, "another officer");
    assert_eq!(hits(port, EARLIER).await[0]["dismissal_requested_by"], "person/ben");
    let entry = port.run_as(CLEO, &dismiss).await.ok_json()["entry"].to_string();
    assert_eq!(hits(port, EARLIER).await[0]["dismissed"], true);
    let logged = eventually("the node has the entry", async || {
        let logged = port.run_as(BEN, &["log", "entry", &entry]).await;
        (logged.code == Some(0)).then_some(logged.stdout).ok_or(logged.stderr)
    })
    .await;
    assert!(logged.contains("[importer] is not [listed entry]"), "{logged}");
}

/// Starts a cluster with a scan budget of 0, so that only watch lists select containers for a scan.
async fn selective_port() -> TestSeaport {
    let port = TestSeaport::launch_with_short_timeouts().await;
    port.issue_certificate(&port.path("pki"), "person", "cleo").await;
    for role in ["officer", "analyst", "auditor", "privacy-officer"] {
        port.grant("person/ben", role, &[]).await;
    }
    port.grant("person/cleo", "officer", &[]).await;
    port.grant("system/tos-1", "system", &[]).await;
    let policy = Policy {
        name: "selective".to_owned(),
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    let activate = ["policy", "activate", &file, "--reason", "test"];
    port.run_as("person-ana", &activate).await.ok_json();
    port
}

async fn restart_days_later(port: &mut TestSeaport, days: u64) {
    for node in &mut port.nodes {
        // Ignore errors: one node has already been killed.
        let _ = node.kill().await;
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    port.extra_config = format!(
        "[clock]\nepoch_ms = {now}\norigin_ms = {}\n",
        now + days * 24 * 3600 * 1000
    );
    port.start(true);
}

async fn wait_for_alarm_state(port: &TestSeaport, name: &str, expect_active: bool) {
    eventually(&format!("the alarm {name} changes"), async || {
        let listed = port.run_as("person-ana", &["alarm", "ls"]).await;
        let alarms = serde_json::from_str::<Value>(&listed.stdout).map_err(|_| listed.stderr)?;
        let mut entries = alarms["alarms"].as_array().unwrap().iter();
        // `returned_at_ms` is the time at which the cause of the alarm cleared.
        let is_active = entries.any(|alarm| alarm["name"] == name && alarm["returned_at_ms"].is_null());
        (is_active == expect_active).then_some(()).ok_or(listed.stdout)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn threshold_persists_across_imports_and_lowering_it_rescreens() {
    let port = selective_port().await;
    let (first, second) = ("Name\nBrellik Marine\n", "Name\nOOO Zarvenko Shipping\n");
    import(&port, first, &["--threshold", "99"]).await.ok_json();
    assert_eq!(import(&port, second, &[]).await.ok_json()["threshold"], 99);
    let checked = port.run_as(BEN, &["watchlist", "check", TRADER]).await.ok_json();
    assert_eq!(checked["lists"][0]["threshold"], 99);
    assert_eq!(checked["checks"][0]["hits"], json!([]));
    announce_with_importer(&port, EARLIER, TRADER).await;
    wait_for_stage(&port, EARLIER, "released").await;
    import(&port, second, &["--threshold", "70"]).await.ok_json();
    wait_for_stage(&port, EARLIER, "under_review").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn only_a_listed_collector_raises_an_alarm_right_after_a_restart() {
    let mut port = selective_port().await;
    let others = String::from_iter((0..20_000).map(|number| format!("Brellik Marine {number}\n")));
    import(&port, &format!("Name\nDorvath Haulage\n{others}"), &[])
        .await
        .ok_json();
    let exits = [(EARLIER, "Honest Trucks"), (LATER, "Dorvath Haulage")];
    for (container, _) in exits {
        announce_with_importer(&port, container, "Honest Cocoa BV").await;
        wait_for_stage(&port, container, "released").await;
    }
    restart_days_later(&mut port, 0).await;
    for (container, haulier) in exits {
        eventually("the exit is recorded", async || {
            let exit = port
                .run_as(TERMINAL, &["inspection", "exit", container, "--haulier", haulier])
                .await;
            (exit.code == Some(0)).then_some(()).ok_or(exit.stderr)
        })
        .await;
    }
    wait_for_alarm_state(&port, &format!("collector:{LATER}"), true).await;
    let alarms = port.run_as(BEN, &["alarm", "ls"]).await.stdout;
    assert!(
        alarms.contains("matches a watch list") && !alarms.contains(EARLIER),
        "{alarms}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_screened_container_raises_an_alarm_only_if_its_exit_report_has_a_listed_seal() {
    let port = selective_port().await;
    import(&port, "Name,Seal\nDorvath Metals,\n,TIP777001\n", &[])
        .await
        .ok_json();
    for container in [EARLIER, LATER] {
        announce_with_importer(&port, container, "Honest Cocoa BV").await;
        wait_for_stage(&port, container, "released").await;
    }
    port.run_as(TERMINAL, &["inspection", "exit", EARLIER]).await.ok_json();
    let gate_out = format!("BGM+36+G1+9'EQD+CN+{LATER}+45G1++3+5'SEL+TIP777001'");
    send_edifact(&port, "CODECO", &gate_out).await;
    wait_for_stage(&port, LATER, "departed").await;
    wait_for_alarm_state(&port, &format!("late:{LATER}"), true).await;
    let alarms = port.run_as(BEN, &["alarm", "ls"]).await.stdout;
    assert!(
        alarms.contains("before its hit") && !alarms.contains(EARLIER),
        "{alarms}"
    );
}

async fn import(port: &TestSeaport, csv: &str, options: &[&str]) -> CommandOutput {
    let file = port.path("local.csv");
    std::fs::write(&file, csv).unwrap();
    port.run_as(BEN, &[&["watchlist", "import", "local", &file], options].concat())
        .await
}

pub(crate) async fn announce_with_importer(port: &TestSeaport, container: &str, importer: &str) {
    let declaration = format!(
        "<?xml version='1.0'?><MetaData xmlns='urn:wco:datamodel:WCO:DocumentMetaData-DMS:2'>\
         <WCODataModelVersionCode>3.6</WCODataModelVersionCode><WCOTypeName>DEC</WCOTypeName><Declaration>\
         <FunctionCode>9</FunctionCode><FunctionalReferenceID>L-{container}</FunctionalReferenceID><TypeCode>IMA</TypeCode>\
         <GoodsShipment><Consignment><ContainerCode>1</ContainerCode>\
         <TransportEquipment><ID>{container}</ID></TransportEquipment></Consignment>\
         <GovernmentAgencyGoodsItem><SequenceNumeric>1</SequenceNumeric><Commodity><Description>Cocoa</Description>\
         <Classification><ID>18040000</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>\
         <GoodsMeasure><GrossMassMeasure unitCode='KGM'>15000</GrossMassMeasure></GoodsMeasure></Commodity>\
         </GovernmentAgencyGoodsItem><Importer><Name>{importer}</Name></Importer></GoodsShipment></Declaration></MetaData>"
    );
    let file = port.path("declaration.xml");
    std::fs::write(&file, declaration).unwrap();
    port.run_as(TERMINAL, &["announce", "--declaration", &file])
        .await
        .ok_json();
}

async fn wait_for_stage(port: &TestSeaport, container: &str, stage: &str) {
    eventually(&format!("{container} is {stage}"), async || {
        let shown = port.run_as(CLEO, &["inspection", "show", container]).await;
        let json = serde_json::from_str::<Value>(&shown.stdout).map_err(|_| shown.stderr)?;
        (json["inspection"]["stage"] == stage).then_some(()).ok_or(shown.stdout)
    })
    .await;
}

async fn hits(port: &TestSeaport, container: &str) -> Vec<Value> {
    let listed = port.run_as(CLEO, &["watchlist", "hits", container]).await.ok_json();
    assert_eq!(listed["unscreened"], false, "{listed}");
    listed["hits"].as_array().unwrap().clone()
}

fn assert_fails_with(output: &CommandOutput, message: &str) {
    assert!(output.code != Some(0) && output.stderr.contains(message), "{output:?}");
}
