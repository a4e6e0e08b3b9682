//! Simulates a week at a port to test the rules in `docs/reference/visits.md`. Two terminals connect over mTLS, each
//! with its own EDI gateway and webhook.

pub(crate) mod harness;
pub(crate) mod messages;

use serde_json::Value;

use self::harness::{DETAINED, FOOD_SAFETY, OFFICER, POLICE, RELEASED, T1, T2, WAITING, WeekFixture};
use self::messages::{Cargo, Vessel, gate_move, now_ms};
use crate::tls_cluster::assert_denied;

/// `SEIZED`, `TRANSFERRED` and `SIBLING` are on the same bill of lading, `COFFEE_BILL`.
const SEIZED: &str = "WEKU000001";
const TRANSFERRED: &str = "WEKU000002";
const SIBLING: &str = "WEKU000003";
/// A container whose shipper is put on a watch list.
const LISTED: &str = "WEKU000004";
const AMENDED: &str = "WEKU000005";
const EXPLOSIVE: &str = "WEKU000006";
const UNDECLARED: &str = "WEKU000007";
const FISH: &str = "WEKU000008";
const RETURNING: &str = "WEKU000009";
/// A container that is rolled, which means rebooked onto another vessel.
const ROLLED: &str = "WEKU000010";
const FOR_HAMBURG: &str = "WEKU000011";
const EXPORT: &str = "WEKU000012";
const NEXT_EXPORT: &str = "WEKU000013";
/// The containers that the first vessel discharges.
const DISCHARGED: [&str; 9] = [
    SEIZED,
    TRANSFERRED,
    SIBLING,
    LISTED,
    AMENDED,
    EXPLOSIVE,
    UNDECLARED,
    FISH,
    RETURNING,
];

const COFFEE_BILL: &str = "EXL100";
const FISH_BILL: &str = "EXL200";
const ROASTER: &str = "Quillfeather Roasters BV";
const SANCTIONED: &str = "Nordlicht Handel GmbH";
const TIP: &str = "tip-from-informant";

const PETREL: Vessel = Vessel::new("AMBER PETREL", "ZZA101", "101W");
const TERN: Vessel = Vessel::new("CORAL TERN", "ZZB202", "555W");
const FULMAR: Vessel = Vessel::new("SILVER FULMAR", "ZZC303", "77E");
const SKUA: Vessel = Vessel::new("INDIGO SKUA", "ZZD404", "9W");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn terminals_get_correct_clearances_through_a_week_of_port_traffic() {
    let week = Box::pin(WeekFixture::start()).await;
    Box::pin(a_stowage_plan_releases_nothing(&week)).await;
    Box::pin(manifests_release_containers_without_contradictions(&week)).await;
    Box::pin(a_rolled_container_keeps_its_inspection(&week)).await;
    Box::pin(the_discharge_makes_containers_available(&week)).await;
    Box::pin(an_amendment_and_a_hit_revoke_releases(&week)).await;
    Box::pin(an_unreleased_exit_raises_alarms_and_is_closed(&week)).await;
    Box::pin(a_seizure_stops_its_bill_and_outlasts_an_erasure(&week)).await;
    Box::pin(gate_out_at_another_terminal_does_not_prevent_a_hold(&week)).await;
    Box::pin(each_agency_lifts_its_own_hold(&week)).await;
    Box::pin(a_permit_moves_a_container_without_releasing_it(&week)).await;
    Box::pin(loading_ends_a_visit(&week)).await;
    Box::pin(a_later_voyage_inherits_no_release(&week)).await;
    Box::pin(nothing_leaked_to_terminals(&week)).await;
}

async fn a_stowage_plan_releases_nothing(week: &WeekFixture) {
    week.send(&T1, &PETREL.stowage_plan(&DISCHARGED, EXPLOSIVE, FOR_HAMBURG))
        .await;
    for container in DISCHARGED {
        let case = week.wait_until_blocked(container, "manifest").await;
        assert!(
            case["selection"].is_null(),
            "selected before its manifest arrived: {case}"
        );
        let ready_at = case["ready_at_ms"].as_u64().unwrap();
        assert!(
            ready_at > now_ms() + 3_600_000,
            "ready for a lane while still at sea: {case}"
        );
    }
    week.wait_for_status(&T1, &DISCHARGED, WAITING).await;
    let call = vessel_call(week, "101W").await;
    assert_eq!([&call["expected"], &call["without_manifest"]], [9, 9], "{call}");
}

async fn manifests_release_containers_without_contradictions(week: &WeekFixture) {
    let cargo = [
        Cargo::new(COFFEE_BILL, &[SEIZED, TRANSFERRED, SIBLING], "COFFEE").consigned_to(ROASTER),
        Cargo::new(FISH_BILL, &[FISH], "FROZEN FISH"),
        Cargo::new("EXL300", &[LISTED], "TILES").shipped_by(SANCTIONED),
        Cargo::new("EXL400", &[EXPLOSIVE], "COFFEE"),
        Cargo::new("EXL500", &[RETURNING], "TOYS"),
        Cargo::new("EXL600", &[FOR_HAMBURG], "TEA").with_ports("BRSSZ", "DEHAM"),
    ];
    // The second argument is the message function: 9 is an original, 5 a replacement and 1 a cancellation.
    week.send(&T1, &PETREL.manifest("M1", 9, &cargo)).await;
    let coffee = Cargo::new("EXL700", &[AMENDED], "COFFEE");
    week.send(&T1, &PETREL.manifest("M2", 9, &[coffee])).await;
    let released = [SEIZED, TRANSFERRED, SIBLING, FISH, LISTED, RETURNING, AMENDED];
    week.wait_for_status(&T1, &released, RELEASED).await;
    week.wait_until_blocked(EXPLOSIVE, "contradiction").await;
    week.wait_for_status(&T1, &[EXPLOSIVE, UNDECLARED], WAITING).await;
    let foreign = week.run(OFFICER, &format!("inspection show {FOR_HAMBURG}")).await;
    assert!(foreign.stderr.contains("UNKNOWN_CONTAINER"), "{foreign:?}");
}

async fn a_rolled_container_keeps_its_inspection(week: &WeekFixture) {
    let cargo = [Cargo::new("EXL800", &[ROLLED], "TEA")];
    week.send(&T1, &PETREL.manifest("M3", 9, &cargo)).await;
    week.wait_for_status(&T1, &[ROLLED], RELEASED).await;
    let number = week.case(ROLLED).await["number"].take();
    week.send(&T2, &TERN.manifest("M4", 9, &cargo)).await;
    // The cancelled manifest no longer has any container, so the acknowledgement may be negative.
    week.deliver(&T1, &PETREL.manifest("M3", 1, &[])).await;
    week.wait_for_status(&T2, &[ROLLED], RELEASED).await;
    week.wait_for_status(&T1, &[ROLLED], WAITING).await;
    let case = week.case(ROLLED).await;
    assert!(case["number"] == number && case["terminal"] == "T2", "{case}");
}

async fn the_discharge_makes_containers_available(week: &WeekFixture) {
    week.send(&T1, &PETREL.discharge_report("D1", &DISCHARGED)).await;
    let case = week.case(UNDECLARED).await;
    assert!(case["ready_at_ms"].as_u64().unwrap() <= now_ms() + 60_000, "{case}");
    let call = vessel_call(week, "101W").await;
    let counts = ["containers", "expected", "without_manifest", "released"].map(|name| &call[name]);
    assert_eq!(counts, [9, 0, 1, 7], "{call}");
    let shown = week.run_ok(OFFICER, "vessel show PETREL").await.to_string();
    assert!(shown.contains(UNDECLARED) && !shown.contains(ROLLED), "{shown}");
}

async fn an_amendment_and_a_hit_revoke_releases(week: &WeekFixture) {
    let rifles = Cargo::new("EXL700", &[AMENDED], "RIFLES");
    week.send(&T1, &PETREL.manifest("M2", 5, &[rifles])).await;
    week.wait_until_blocked(AMENDED, "contradiction").await;

    let list = week.port.path("own.csv");
    std::fs::write(&list, format!("Name\n{SANCTIONED}\n")).unwrap();
    week.port
        .run_as(OFFICER, &["watchlist", "import", "own", &list])
        .await
        .ok_json();
    week.wait_until_blocked(LISTED, "watchlist_hit").await;
    let release = format!("inspection adjudicate {LISTED} release --reason ok");
    week.assert_fails(OFFICER, &release, "CONTROL_OUTSTANDING").await;
    week.wait_for_status(&T1, &[AMENDED, LISTED], WAITING).await;
}

async fn an_unreleased_exit_raises_alarms_and_is_closed(week: &WeekFixture) {
    // Code 36 is a gate-out, and 34 is a gate-in.
    week.deliver(&T1, &gate_move(36, "G1", UNDECLARED)).await;
    week.wait_for_alarm(&format!("exit:{UNDECLARED}")).await;
    let number = week.case(UNDECLARED).await["number"].take();
    let late = Cargo::new("EXL900", &[UNDECLARED], "TILES").shipped_by(SANCTIONED);
    week.send(&T1, &PETREL.manifest("M5", 9, &[late])).await;
    week.wait_for_alarm(&format!("late:{UNDECLARED}")).await;
    week.run_ok(OFFICER, &format!("inspection close {UNDECLARED} --reason gone"))
        .await;
    let case = week.case(UNDECLARED).await;
    assert!(case["number"] == number && case["stage"] == "closed", "{case}");
    week.wait_for_may_leave(&T1, UNDECLARED, false).await;
    week.assert_never_released(&T1, UNDECLARED).await;
}

async fn a_seizure_stops_its_bill_and_outlasts_an_erasure(week: &WeekFixture) {
    for ruling in ["hold", "seize"] {
        let adjudicate = format!("inspection adjudicate {SEIZED} {ruling} --reason {TIP}");
        week.run_ok(OFFICER, &adjudicate).await;
    }
    week.wait_until_blocked(SIBLING, "related_find").await;
    week.wait_for_status(&T1, &[SEIZED, TRANSFERRED, SIBLING], DETAINED)
        .await;
    for command in ["bill show", "inspection search --bill"] {
        let shown = week
            .wait_for_output(OFFICER, &format!("{command} {COFFEE_BILL}"), SIBLING)
            .await;
        assert!(shown.contains(SEIZED) && !shown.contains(FISH), "{command}: {shown}");
    }
    let erase = ["privacy", "erase", ROASTER, "--reason", "request"];
    let erased = week.port.run_as(OFFICER, &erase).await;
    let parties = week.run_ok(OFFICER, &format!("privacy parties {SEIZED}")).await;
    assert!(parties.to_string().contains(ROASTER), "{parties} after {erased:?}");
}

async fn gate_out_at_another_terminal_does_not_prevent_a_hold(week: &WeekFixture) {
    week.deliver(&T2, &gate_move(36, "G2", FISH)).await;
    week.wait_for_alarm(&format!("exit:{FISH}")).await;
    let hold = format!("hold place {FISH} --agency food-safety --reason {TIP}");
    week.run_ok(FOOD_SAFETY[0], &hold).await;
    week.wait_for_may_leave(&T1, FISH, false).await;
    week.run_ok(OFFICER, &format!("alarm ack exit:{FISH} --reason mistyped"))
        .await;
    week.wait_for_status(&T1, &[FISH], DETAINED).await;
}

async fn each_agency_lifts_its_own_hold(week: &WeekFixture) {
    let police_hold_args = format!("--bill {FISH_BILL} --agency police --reason {TIP}");
    let lift_food_safety_hold = format!("hold lift {FISH} --agency food-safety --reason {TIP}");
    week.run_ok(POLICE[0], &format!("hold place {police_hold_args}")).await;
    week.assert_fails(OFFICER, &lift_food_safety_hold, "OTHER_AGENCY").await;
    for person in FOOD_SAFETY {
        week.run_ok(person, &lift_food_safety_hold).await;
    }
    let release = format!("inspection adjudicate {FISH} release --reason ok");
    week.assert_fails(OFFICER, &release, "CONTROL_OUTSTANDING").await;
    week.run_ok(POLICE[0], &format!("hold lift {police_hold_args}")).await;
    week.wait_for_status(&T1, &[FISH], DETAINED).await;
    week.run_ok(POLICE[1], &format!("hold lift {police_hold_args}")).await;
    week.wait_for_status(&T1, &[FISH], RELEASED).await;
}

async fn a_permit_moves_a_container_without_releasing_it(week: &WeekFixture) {
    let permit = format!("inspection permit {TRANSFERRED} --to T2 --within 4h --reason {TIP}");
    week.run_ok(OFFICER, &permit).await;
    week.send(&T1, &gate_move(36, "G3", TRANSFERRED)).await;
    week.send(&T2, &gate_move(34, "G4", TRANSFERRED)).await;
    week.wait_for_status(&T2, &[TRANSFERRED], DETAINED).await;
    let alarms = week.run_ok(OFFICER, "alarm ls").await.to_string();
    assert!(!alarms.contains(TRANSFERRED), "{alarms}");

    let release = format!("inspection adjudicate {TRANSFERRED} release --reason {TIP}");
    week.run_ok(OFFICER, &release).await;
    week.wait_for_status(&T2, &[TRANSFERRED], RELEASED).await;
    week.wait_for_may_leave(&T1, TRANSFERRED, false).await;
    let pickup_args = "--haulier Tolvane --plate 12-AB-34 --driver Wexcombe --identity-check failed";
    let exit = format!("inspection exit {TRANSFERRED} {pickup_args}");
    let output = week.run(T2.identity, &exit).await;
    assert_eq!(week.case(TRANSFERRED).await["stage"], "departed", "{output:?}");
    week.wait_for_alarm(&format!("collector:{TRANSFERRED}")).await;
}

async fn loading_ends_a_visit(week: &WeekFixture) {
    let machines = Cargo::new("EXL1000", &[EXPORT], "MACHINES").with_ports("NLRTM", "USNYC");
    week.send(&T2, &FULMAR.export_manifest("M6", &[machines])).await;
    week.send(&T2, &gate_move(34, "G5", EXPORT)).await;
    week.wait_for_status(&T2, &[EXPORT], RELEASED).await;
    // T2 has now reported a gate-in, so its later laden exports are not released until their gate-in is reported.
    let pumps = Cargo::new("EXL1001", &[NEXT_EXPORT], "PUMPS").with_ports("NLRTM", "USNYC");
    week.send(&T2, &FULMAR.export_manifest("M9", &[pumps])).await;
    week.wait_until_blocked(NEXT_EXPORT, "arrival").await;
    week.wait_for_status(&T2, &[NEXT_EXPORT], WAITING).await;
    week.send(&T2, &gate_move(34, "G6", NEXT_EXPORT)).await;
    week.wait_for_status(&T2, &[NEXT_EXPORT], RELEASED).await;
    week.send(&T2, &FULMAR.loading_report("L1", &[EXPORT])).await;
    let first = week.case(EXPORT).await;
    assert_eq!(first["stage"], "departed", "{first}");
    assert_eq!(first["visit"]["routing"]["direction"], "export", "{first}");

    let bananas = Cargo::new("EXL1100", &[EXPORT], "BANANAS").shipped_by(SANCTIONED);
    week.send(&T2, &SKUA.manifest("M7", 9, &[bananas])).await;
    let second = week.wait_until_blocked(EXPORT, "watchlist_hit").await;
    assert_ne!(second["number"], first["number"], "{second}");
    week.wait_for_status(&T2, &[EXPORT], WAITING).await;
}

/// `RETURNING` was discharged and released at T1, which never reported its gate-out.
async fn a_later_voyage_inherits_no_release(week: &WeekFixture) {
    let first = week.case(RETURNING).await;
    assert_eq!(first["stage"], "released", "{first}");
    let toys = Cargo::new("EXL1200", &[RETURNING], "TOYS").shipped_by(SANCTIONED);
    week.send(&T2, &SKUA.manifest("M8", 9, &[toys])).await;
    let second = week.wait_until_blocked(RETURNING, "watchlist_hit").await;
    assert_ne!(second["number"], first["number"], "{second}");
    assert!(second.to_string().contains("DEPARTURE_UNREPORTED"), "{second}");
    week.wait_for_status(&T2, &[RETURNING], WAITING).await;
    week.assert_never_released(&T2, RETURNING).await;
    week.wait_for_may_leave(&T1, RETURNING, false).await;
    week.wait_for_alarm(&format!("exit:{RETURNING}")).await;
}

async fn nothing_leaked_to_terminals(week: &WeekFixture) {
    for container in [EXPLOSIVE, UNDECLARED] {
        week.assert_never_released(&T1, container).await;
    }
    let at_t1 = [SEIZED, SIBLING, LISTED, AMENDED, EXPLOSIVE, UNDECLARED, FISH];
    for (terminal, foreign) in [(&T1, &[EXPORT][..]), (&T2, &at_t1)] {
        let received = week.all_received(terminal);
        for secret in [TIP, "person/", FOR_HAMBURG].iter().chain(foreign) {
            assert!(
                !received.contains(secret),
                "{} received {secret}: {received}",
                terminal.name
            );
        }
    }
    let show = format!("inspection show {SEIZED}");
    week.assert_fails(T2.identity, &show, "UNKNOWN_CONTAINER").await;
    let own_terminal_view = week.run_ok(T1.identity, &show).await.to_string();
    assert!(!own_terminal_view.contains(TIP), "{own_terminal_view}");
    assert_denied(&week.run(T2.identity, "risk ls").await, "NOT_PERMITTED");
    let calls = week.run_ok(T2.identity, "vessel ls").await.to_string();
    assert!(calls.contains("555W") && !calls.contains("\"T1\""), "{calls}");
}

/// The row of `vessel ls` for a voyage.
async fn vessel_call(week: &WeekFixture, voyage: &str) -> Value {
    let listed = week.run_ok(OFFICER, "vessel ls").await;
    let mut calls = listed["calls"].as_array().into_iter().flatten();
    let call = calls.find(|call| call.to_string().contains(voyage));
    call.unwrap_or_else(|| panic!("no call {voyage}: {listed}")).clone()
}
