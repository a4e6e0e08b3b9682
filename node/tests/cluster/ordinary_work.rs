//! Bulk operations: changes to vessel calls, standing permits, withdrawals, and retiring a gateway.

use crate::week::harness::{OFFICER, RELEASED, T1, T2, WAITS, Week};
use crate::week::messages::{Cargo, Vessel};

const COLLEAGUE: &str = "person-cora";
const OPERATOR: &str = "person-otto";
/// `EXAMINED`, `SIBLING` and `MISSING` share a bill of lading.
const EXAMINED: &str = "ORDU000001";
const SIBLING: &str = "ORDU000002";
const MISSING: &str = "ORDU000003";
const SURPLUS: &str = "ORDU000004";
const OMITTED: &str = "ORDU000005";
const SHIPPER: &str = "Nordlicht Handel GmbH";

const FIRST: Vessel = Vessel::new("AMBER PETREL", "ZZA101", "101W");
const SECOND: Vessel = Vessel::new("STORM PETREL", "ZZB202", "555W");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn calls_permits_and_mistakes_each_take_one_command() {
    let week = Box::pin(Week::start()).await;
    for (name, role) in [("cora", "officer"), ("otto", "operator")] {
        week.port.issue(&week.port.path("pki"), "person", name).await;
        week.port.grant(&format!("person/{name}"), role, &[]).await;
    }
    Box::pin(calls_are_moved_and_cancelled(&week)).await;
    Box::pin(a_discharge_shows_what_is_short_and_over(&week)).await;
    Box::pin(a_wrong_list_is_withdrawn(&week)).await;
    Box::pin(a_wrong_find_is_withdrawn(&week)).await;
    Box::pin(a_standing_permit_is_issued_and_cancelled(&week)).await;
    denied(&week, T1.identity, "edi retire T1").await;
    week.good(OPERATOR, "edi retire T1").await;
    week.fails(OPERATOR, "edi retire T1", "no gateway").await;
}

async fn denied(week: &Week, who: &str, command: &str) {
    let finished = week.run(who, command).await;
    assert_eq!(finished.code, Some(4), "{who}: {command}: {finished:?}");
}

async fn calls_are_moved_and_cancelled(week: &Week) {
    let all = [EXAMINED, SIBLING, MISSING];
    week.send(
        &T1,
        &FIRST.manifest("M1", 9, &[Cargo::new("EXL100", &all, "COFFEE").shipped_by(SHIPPER)]),
    )
    .await;
    week.send(
        &T1,
        &SECOND.manifest("M2", 9, &[Cargo::new("EXL200", &[OMITTED], "TEA")]),
    )
    .await;
    week.told(&T1, &[EXAMINED, SIBLING, MISSING, OMITTED], RELEASED).await;
    week.fails(OPERATOR, "vessel cancel PETREL --reason storm", "2 calls match")
        .await;
    let command = "vessel move 101W --to T2 --reason berth";
    denied(week, T1.identity, command).await;
    let moved = week.good(OPERATOR, command).await;
    assert_eq!([&moved["changed"], &moved["unchanged"]], [3, 0], "{moved}");
    let cancelled = week.good(T1.identity, "vessel cancel 555W --reason storm").await;
    assert_eq!(cancelled["changed"], 1, "{cancelled}");
    week.told(&T2, &all, RELEASED).await;
    week.told(&T1, &[EXAMINED, OMITTED], WAITS).await;
}

async fn a_discharge_shows_what_is_short_and_over(week: &Week) {
    week.send(&T2, &FIRST.discharge("D1", &[EXAMINED, SIBLING, SURPLUS]))
        .await;
    let shown = week.good(OFFICER, "vessel show 101W").await;
    for (mark, container) in [("shortlanded", MISSING), ("overlanded", SURPLUS)] {
        let marked = shown["containers"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|one| one[mark] == true);
        assert_eq!(
            Vec::from_iter(marked.map(|one| one["inspection"]["equipment_id"].clone())),
            [container],
            "{shown}"
        );
    }
    let case = week.case(SIBLING).await;
    let reports = case["reports"].to_string();
    assert!(
        reports.contains("EXL100") && reports.contains("\"discharge\""),
        "{case}"
    );
}

/// Has two officers withdraw `cause`, asserting that it affects the given number of containers.
async fn withdraw(week: &Week, cause: &str, containers: u32) {
    let command = format!("selection withdraw {cause} --reason mistake");
    let first = week.good(OFFICER, &command).await;
    assert!(
        first["awaits_officer"] == true && first["containers"] == containers,
        "{first}"
    );
    let pending = week.good(COLLEAGUE, "selection approvals").await;
    assert_eq!(pending["withdrawals"][0]["containers"], containers, "{pending}");
    week.fails(OFFICER, &command, "another officer").await;
    assert_eq!(week.case(SIBLING).await["may_leave"], false);
    assert_eq!(week.good(COLLEAGUE, &command).await["awaits_officer"], false);
    week.told(&T2, &[SIBLING], RELEASED).await;
    assert_eq!(week.case(SIBLING).await["may_leave"], true);
}

async fn a_wrong_list_is_withdrawn(week: &Week) {
    let list = week.port.path("wrong.csv");
    std::fs::write(&list, format!("Name\n{SHIPPER}\n")).unwrap();
    week.port
        .by(OFFICER, &["watchlist", "import", "wrong-list", &list])
        .await
        .good();
    for container in [EXAMINED, SIBLING, MISSING] {
        week.blocked_by(container, "watchlist_hit").await;
    }
    withdraw(week, "--list wrong-list", 3).await;
    assert!(!week.all_told(&T2).contains("wrong-list"));
}

async fn a_wrong_find_is_withdrawn(week: &Week) {
    for ruling in ["hold", "seize"] {
        week.good(
            OFFICER,
            &format!("inspection adjudicate {EXAMINED} {ruling} --reason powder"),
        )
        .await;
    }
    week.blocked_by(SIBLING, "related_find").await;
    let cause = format!("--find {EXAMINED}");
    week.fails(
        OFFICER,
        &format!("selection withdraw {cause} --reason early"),
        "WRONG_STAGE",
    )
    .await;
    for officer in [OFFICER, COLLEAGUE] {
        week.good(
            officer,
            &format!("inspection reverse-seizure {EXAMINED} --reason flour"),
        )
        .await;
    }
    withdraw(week, &cause, 2).await;
}

async fn a_standing_permit_is_issued_and_cancelled(week: &Week) {
    let add = "permit add --from T1 --to T2 --within 4h --reason feeder";
    denied(week, OPERATOR, add).await;
    week.good(OFFICER, add).await;
    for (who, reads_reason) in [(OFFICER, true), (T2.identity, false)] {
        let listed = week.good(who, "permit ls").await;
        assert_eq!(listed["permits"][0]["within_ms"], 4 * 3_600_000, "{listed}");
        assert_eq!(listed.to_string().contains("feeder"), reads_reason, "{listed}");
    }
    let cancel = "permit cancel --from T1 --to T2 --reason ended";
    week.good(OFFICER, cancel).await;
    week.fails(OFFICER, cancel, "no standing permit").await;
}
