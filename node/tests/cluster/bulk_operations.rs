//! Bulk operations: changes to vessel calls, standing permits, withdrawals, and retiring a gateway.

use crate::week::harness::{OFFICER, RELEASED, T1, T2, WAITING, WeekFixture};
use crate::week::messages::{Cargo, Vessel};

const SECOND_OFFICER: &str = "person-cora";
const OPERATOR: &str = "person-otto";
/// `EXAMINED`, `SIBLING` and `MISSING` share a bill of lading.
const EXAMINED: &str = "ORDU000001";
const SIBLING: &str = "ORDU000002";
/// On the manifest, but never discharged ("shortlanded").
const MISSING: &str = "ORDU000003";
/// Discharged, but not on the manifest ("overlanded").
const SURPLUS: &str = "ORDU000004";
/// On the second vessel, whose port call is cancelled.
const ON_CANCELLED_CALL: &str = "ORDU000005";
const SHIPPER: &str = "Nordlicht Handel GmbH";

const FIRST_VESSEL: Vessel = Vessel::new("AMBER PETREL", "ZZA101", "101W");
const SECOND_VESSEL: Vessel = Vessel::new("STORM PETREL", "ZZB202", "555W");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn bulk_operations_each_take_one_command() {
    let fixture = Box::pin(WeekFixture::start()).await;
    for (name, role) in [("cora", "officer"), ("otto", "operator")] {
        fixture
            .port
            .issue_certificate(&fixture.port.path("pki"), "person", name)
            .await;
        fixture.port.grant(&format!("person/{name}"), role, &[]).await;
    }
    Box::pin(vessel_calls_are_moved_and_cancelled(&fixture)).await;
    Box::pin(discharge_flags_shortlanded_and_overlanded_containers(&fixture)).await;
    Box::pin(a_wrong_list_is_withdrawn(&fixture)).await;
    Box::pin(a_wrong_find_is_withdrawn(&fixture)).await;
    Box::pin(a_standing_permit_is_issued_and_cancelled(&fixture)).await;
    assert_denied(&fixture, T1.identity, "edi retire T1").await;
    fixture.run_ok(OPERATOR, "edi retire T1").await;
    fixture.assert_fails(OPERATOR, "edi retire T1", "no gateway").await;
}

async fn assert_denied(fixture: &WeekFixture, user: &str, command: &str) {
    let output = fixture.run(user, command).await;
    assert_eq!(output.code, Some(4), "{user}: {command}: {output:?}");
}

async fn vessel_calls_are_moved_and_cancelled(fixture: &WeekFixture) {
    let all = [EXAMINED, SIBLING, MISSING];
    fixture
        .send(
            &T1,
            &FIRST_VESSEL.manifest("M1", 9, &[Cargo::new("EXL100", &all, "COFFEE").shipped_by(SHIPPER)]),
        )
        .await;
    fixture
        .send(
            &T1,
            &SECOND_VESSEL.manifest("M2", 9, &[Cargo::new("EXL200", &[ON_CANCELLED_CALL], "TEA")]),
        )
        .await;
    fixture
        .wait_for_status(&T1, &[EXAMINED, SIBLING, MISSING, ON_CANCELLED_CALL], RELEASED)
        .await;
    fixture
        .assert_fails(OPERATOR, "vessel cancel PETREL --reason storm", "2 calls match")
        .await;
    let command = "vessel move 101W --to T2 --reason berth";
    assert_denied(fixture, T1.identity, command).await;
    let moved = fixture.run_ok(OPERATOR, command).await;
    assert_eq!([&moved["changed"], &moved["unchanged"]], [3, 0], "{moved}");
    let cancelled = fixture.run_ok(T1.identity, "vessel cancel 555W --reason storm").await;
    assert_eq!(cancelled["changed"], 1, "{cancelled}");
    fixture.wait_for_status(&T2, &all, RELEASED).await;
    fixture
        .wait_for_status(&T1, &[EXAMINED, ON_CANCELLED_CALL], WAITING)
        .await;
}

async fn discharge_flags_shortlanded_and_overlanded_containers(fixture: &WeekFixture) {
    fixture
        .send(&T2, &FIRST_VESSEL.discharge_report("D1", &[EXAMINED, SIBLING, SURPLUS]))
        .await;
    let shown = fixture.run_ok(OFFICER, "vessel show 101W").await;
    for (flag, container) in [("shortlanded", MISSING), ("overlanded", SURPLUS)] {
        let flagged = shown["containers"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|entry| entry[flag] == true);
        assert_eq!(
            Vec::from_iter(flagged.map(|entry| entry["inspection"]["equipment_id"].clone())),
            [container],
            "{shown}"
        );
    }
    let case = fixture.case(SIBLING).await;
    let reports = case["reports"].to_string();
    assert!(
        reports.contains("EXL100") && reports.contains("\"discharge\""),
        "{case}"
    );
}

/// Has two officers withdraw a reason for stopping containers, and asserts how many containers are affected. `cause` is
/// the CLI option that names the reason: a watch list or a contraband find.
async fn withdraw(fixture: &WeekFixture, cause: &str, containers: u32) {
    let command = format!("selection withdraw {cause} --reason mistake");
    let first = fixture.run_ok(OFFICER, &command).await;
    assert!(
        first["awaits_officer"] == true && first["containers"] == containers,
        "{first}"
    );
    let pending = fixture.run_ok(SECOND_OFFICER, "selection approvals").await;
    assert_eq!(pending["withdrawals"][0]["containers"], containers, "{pending}");
    fixture.assert_fails(OFFICER, &command, "another officer").await;
    assert_eq!(fixture.case(SIBLING).await["may_leave"], false);
    assert_eq!(fixture.run_ok(SECOND_OFFICER, &command).await["awaits_officer"], false);
    fixture.wait_for_status(&T2, &[SIBLING], RELEASED).await;
    assert_eq!(fixture.case(SIBLING).await["may_leave"], true);
}

async fn a_wrong_list_is_withdrawn(fixture: &WeekFixture) {
    let list = fixture.port.path("wrong.csv");
    std::fs::write(&list, format!("Name\n{SHIPPER}\n")).unwrap();
    fixture
        .port
        .run_as(OFFICER, &["watchlist", "import", "wrong-list", &list])
        .await
        .ok_json();
    for container in [EXAMINED, SIBLING, MISSING] {
        fixture.wait_until_blocked(container, "watchlist_hit").await;
    }
    withdraw(fixture, "--list wrong-list", 3).await;
    assert!(!fixture.all_received(&T2).contains("wrong-list"));
}

async fn a_wrong_find_is_withdrawn(fixture: &WeekFixture) {
    for ruling in ["hold", "seize"] {
        fixture
            .run_ok(
                OFFICER,
                &format!("inspection adjudicate {EXAMINED} {ruling} --reason powder"),
            )
            .await;
    }
    fixture.wait_until_blocked(SIBLING, "related_find").await;
    let cause = format!("--find {EXAMINED}");
    fixture
        .assert_fails(
            OFFICER,
            &format!("selection withdraw {cause} --reason early"),
            "WRONG_STAGE",
        )
        .await;
    for officer in [OFFICER, SECOND_OFFICER] {
        fixture
            .run_ok(
                officer,
                &format!("inspection reverse-seizure {EXAMINED} --reason flour"),
            )
            .await;
    }
    withdraw(fixture, &cause, 2).await;
}

async fn a_standing_permit_is_issued_and_cancelled(fixture: &WeekFixture) {
    let add = "permit add --from T1 --to T2 --within 4h --reason feeder";
    assert_denied(fixture, OPERATOR, add).await;
    fixture.run_ok(OFFICER, add).await;
    for (user, can_see_reason) in [(OFFICER, true), (T2.identity, false)] {
        let listed = fixture.run_ok(user, "permit ls").await;
        assert_eq!(listed["permits"][0]["within_ms"], 4 * 3_600_000, "{listed}");
        assert_eq!(listed.to_string().contains("feeder"), can_see_reason, "{listed}");
    }
    let cancel = "permit cancel --from T1 --to T2 --reason ended";
    fixture.run_ok(OFFICER, cancel).await;
    fixture.assert_fails(OFFICER, cancel, "no standing permit").await;
}
