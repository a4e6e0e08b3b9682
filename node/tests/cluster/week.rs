//! Simulates a week at a port to test the rules in `docs/reference/visits.md`. Two terminals connect over mTLS, each
//! with its own EDI gateway and webhook.

pub(crate) mod harness;
pub(crate) mod messages;

use serde_json::Value;

use self::harness::{DETAINED, FOOD_SAFETY, OFFICER, POLICE, RELEASED, T1, T2, WAITS, Week};
use self::messages::{Cargo, Vessel, gate_move, now_ms};
use crate::certified::refused;

/// These three share `COFFEE_BILL`.
const SEIZED: &str = "WEKU000001";
const TRANSFERRED: &str = "WEKU000002";
const SIBLING: &str = "WEKU000003";
const LISTED: &str = "WEKU000004";
const AMENDED: &str = "WEKU000005";
const EXPLOSIVE: &str = "WEKU000006";
const UNDECLARED: &str = "WEKU000007";
const FISH: &str = "WEKU000008";
const RETURNING: &str = "WEKU000009";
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
async fn each_terminal_is_told_what_may_leave_through_a_week_of_vessels_holds_and_moves() {
    let week = Box::pin(Week::start()).await;
    Box::pin(a_stowage_plan_releases_nothing(&week)).await;
    Box::pin(manifests_release_what_nothing_contradicts(&week)).await;
    Box::pin(a_rolled_container_keeps_its_inspection(&week)).await;
    Box::pin(the_discharge_makes_containers_available(&week)).await;
    Box::pin(an_amendment_and_a_hit_revoke_releases(&week)).await;
    Box::pin(an_unreleased_exit_raises_alarms_and_is_closed(&week)).await;
    Box::pin(a_seizure_stops_its_bill_and_outlasts_an_erasure(&week)).await;
    Box::pin(another_terminals_gate_out_defeats_no_hold(&week)).await;
    Box::pin(each_agency_lifts_its_own_hold(&week)).await;
    Box::pin(a_permit_moves_a_container_without_releasing_it(&week)).await;
    Box::pin(loading_ends_a_visit(&week)).await;
    Box::pin(a_later_voyage_inherits_no_release(&week)).await;
    Box::pin(terminals_learned_nothing_else(&week)).await;
}

async fn a_stowage_plan_releases_nothing(week: &Week) {
    week.send(&T1, &PETREL.stowage_plan(&DISCHARGED, EXPLOSIVE, FOR_HAMBURG))
        .await;
    for container in DISCHARGED {
        let case = week.blocked_by(container, "manifest").await;
        assert!(case["selection"].is_null(), "selected before its manifest arrived: {case}");
        let ready_at = case["ready_at_ms"].as_u64().unwrap();
        assert!(ready_at > now_ms() + 3_600_000, "ready for a lane while still at sea: {case}");
    }
    week.told(&T1, &DISCHARGED, WAITS).await;
    let call = call(week, "101W").await;
    assert_eq!([&call["expected"], &call["without_manifest"]], [9, 9], "{call}");
}

async fn manifests_release_what_nothing_contradicts(week: &Week) {
    let cargo = [
        Cargo::new(COFFEE_BILL, &[SEIZED, TRANSFERRED, SIBLING], "COFFEE").consigned_to(ROASTER),
        Cargo::new(FISH_BILL, &[FISH], "FROZEN FISH"),
        Cargo::new("EXL300", &[LISTED], "TILES").shipped_by(SANCTIONED),
        Cargo::new("EXL400", &[EXPLOSIVE], "COFFEE"),
        Cargo::new("EXL500", &[RETURNING], "TOYS"),
        Cargo::new("EXL600", &[FOR_HAMBURG], "TEA").between("BRSSZ", "DEHAM"),
    ];
    week.send(&T1, &PETREL.manifest("M1", 9, &cargo)).await;
    let coffee = Cargo::new("EXL700", &[AMENDED], "COFFEE");
    week.send(&T1, &PETREL.manifest("M2", 9, &[coffee])).await;
    let released = [SEIZED, TRANSFERRED, SIBLING, FISH, LISTED, RETURNING, AMENDED];
    week.told(&T1, &released, RELEASED).await;
    week.blocked_by(EXPLOSIVE, "contradiction").await;
    week.told(&T1, &[EXPLOSIVE, UNDECLARED], WAITS).await;
    let foreign = week.run(OFFICER, &format!("inspection show {FOR_HAMBURG}")).await;
    assert!(foreign.stderr.contains("UNKNOWN_CONTAINER"), "{foreign:?}");
}

async fn a_rolled_container_keeps_its_inspection(week: &Week) {
    let cargo = [Cargo::new("EXL800", &[ROLLED], "TEA")];
    week.send(&T1, &PETREL.manifest("M3", 9, &cargo)).await;
    week.told(&T1, &[ROLLED], RELEASED).await;
    let number = week.case(ROLLED).await["number"].take();
    week.send(&T2, &TERN.manifest("M4", 9, &cargo)).await;
    // The cancelled manifest no longer has any container, so the acknowledgement may be negative.
    week.deliver(&T1, &PETREL.manifest("M3", 1, &[])).await;
    week.told(&T2, &[ROLLED], RELEASED).await;
    week.told(&T1, &[ROLLED], WAITS).await;
    let case = week.case(ROLLED).await;
    assert!(case["number"] == number && case["terminal"] == "T2", "{case}");
}

async fn the_discharge_makes_containers_available(week: &Week) {
    week.send(&T1, &PETREL.discharge("D1", &DISCHARGED)).await;
    let case = week.case(UNDECLARED).await;
    assert!(case["ready_at_ms"].as_u64().unwrap() <= now_ms() + 60_000, "{case}");
    let call = call(week, "101W").await;
    let counts = ["containers", "expected", "without_manifest", "released"].map(|name| &call[name]);
    assert_eq!(counts, [9, 0, 1, 7], "{call}");
    let shown = week.good(OFFICER, "vessel show PETREL").await.to_string();
    assert!(shown.contains(UNDECLARED) && !shown.contains(ROLLED), "{shown}");
}

async fn an_amendment_and_a_hit_revoke_releases(week: &Week) {
    let rifles = Cargo::new("EXL700", &[AMENDED], "RIFLES");
    week.send(&T1, &PETREL.manifest("M2", 5, &[rifles])).await;
    week.blocked_by(AMENDED, "contradiction").await;

    let list = week.port.path("own.csv");
    std::fs::write(&list, format!("Name\n{SANCTIONED}\n")).unwrap();
    week.port
        .by(OFFICER, &["watchlist", "import", "own", &list])
        .await
        .good();
    week.blocked_by(LISTED, "watchlist_hit").await;
    let release = format!("inspection adjudicate {LISTED} release --reason ok");
    week.fails(OFFICER, &release, "CONTROL_OUTSTANDING").await;
    week.told(&T1, &[AMENDED, LISTED], WAITS).await;
}

async fn an_unreleased_exit_raises_alarms_and_is_closed(week: &Week) {
    week.deliver(&T1, &gate_move(36, "G1", UNDECLARED)).await;
    week.alarm(&format!("exit:{UNDECLARED}")).await;
    let number = week.case(UNDECLARED).await["number"].take();
    let late = Cargo::new("EXL900", &[UNDECLARED], "TILES").shipped_by(SANCTIONED);
    week.send(&T1, &PETREL.manifest("M5", 9, &[late])).await;
    week.alarm(&format!("late:{UNDECLARED}")).await;
    week.good(OFFICER, &format!("inspection close {UNDECLARED} --reason gone"))
        .await;
    let case = week.case(UNDECLARED).await;
    assert!(case["number"] == number && case["stage"] == "closed", "{case}");
    week.webhook_says(&T1, UNDECLARED, false).await;
    week.never_released(&T1, UNDECLARED).await;
}

async fn a_seizure_stops_its_bill_and_outlasts_an_erasure(week: &Week) {
    for ruling in ["hold", "seize"] {
        let adjudicate = format!("inspection adjudicate {SEIZED} {ruling} --reason {TIP}");
        week.good(OFFICER, &adjudicate).await;
    }
    week.blocked_by(SIBLING, "related_find").await;
    week.told(&T1, &[SEIZED, TRANSFERRED, SIBLING], DETAINED).await;
    for command in ["bill show", "inspection search --bill"] {
        let shown = week.shows(OFFICER, &format!("{command} {COFFEE_BILL}"), SIBLING).await;
        assert!(shown.contains(SEIZED) && !shown.contains(FISH), "{command}: {shown}");
    }
    let erase = ["privacy", "erase", ROASTER, "--reason", "request"];
    let erased = week.port.by(OFFICER, &erase).await;
    let parties = week.good(OFFICER, &format!("privacy parties {SEIZED}")).await;
    assert!(parties.to_string().contains(ROASTER), "{parties} after {erased:?}");
}

async fn another_terminals_gate_out_defeats_no_hold(week: &Week) {
    week.deliver(&T2, &gate_move(36, "G2", FISH)).await;
    week.alarm(&format!("exit:{FISH}")).await;
    let hold = format!("hold place {FISH} --agency food-safety --reason {TIP}");
    week.good(FOOD_SAFETY[0], &hold).await;
    week.told(&T1, &[FISH], DETAINED).await;
}

async fn each_agency_lifts_its_own_hold(week: &Week) {
    let police = format!("--bill {FISH_BILL} --agency police --reason {TIP}");
    let food = format!("hold lift {FISH} --agency food-safety --reason {TIP}");
    week.good(POLICE[0], &format!("hold place {police}")).await;
    week.fails(OFFICER, &food, "OTHER_AGENCY").await;
    for person in FOOD_SAFETY {
        week.good(person, &food).await;
    }
    let release = format!("inspection adjudicate {FISH} release --reason ok");
    week.fails(OFFICER, &release, "CONTROL_OUTSTANDING").await;
    week.good(POLICE[0], &format!("hold lift {police}")).await;
    week.told(&T1, &[FISH], DETAINED).await;
    week.good(POLICE[1], &format!("hold lift {police}")).await;
    week.told(&T1, &[FISH], RELEASED).await;
}

async fn a_permit_moves_a_container_without_releasing_it(week: &Week) {
    let permit = format!("inspection permit {TRANSFERRED} --to T2 --within 4h --reason {TIP}");
    week.good(OFFICER, &permit).await;
    week.send(&T1, &gate_move(36, "G3", TRANSFERRED)).await;
    week.send(&T2, &gate_move(34, "G4", TRANSFERRED)).await;
    week.told(&T2, &[TRANSFERRED], DETAINED).await;
    let alarms = week.good(OFFICER, "alarm ls").await.to_string();
    assert!(!alarms.contains(TRANSFERRED), "{alarms}");

    let release = format!("inspection adjudicate {TRANSFERRED} release --reason {TIP}");
    week.good(OFFICER, &release).await;
    week.told(&T2, &[TRANSFERRED], RELEASED).await;
    week.webhook_says(&T1, TRANSFERRED, false).await;
    let collector = "--haulier Tolvane --plate 12-AB-34 --driver Wexcombe --identity-check failed";
    let exit = format!("inspection exit {TRANSFERRED} {collector}");
    let left = week.run(T2.identity, &exit).await;
    assert_eq!(week.case(TRANSFERRED).await["stage"], "departed", "{left:?}");
    week.alarm(&format!("collector:{TRANSFERRED}")).await;
}

async fn loading_ends_a_visit(week: &Week) {
    let machines = Cargo::new("EXL1000", &[EXPORT], "MACHINES").between("NLRTM", "USNYC");
    week.send(&T2, &FULMAR.export_manifest("M6", &[machines])).await;
    week.send(&T2, &gate_move(34, "G5", EXPORT)).await;
    week.told(&T2, &[EXPORT], RELEASED).await;
    // T2 is now known to report gate-ins.
    let pumps = Cargo::new("EXL1001", &[NEXT_EXPORT], "PUMPS").between("NLRTM", "USNYC");
    week.send(&T2, &FULMAR.export_manifest("M9", &[pumps])).await;
    week.blocked_by(NEXT_EXPORT, "arrival").await;
    week.told(&T2, &[NEXT_EXPORT], WAITS).await;
    week.send(&T2, &gate_move(34, "G6", NEXT_EXPORT)).await;
    week.told(&T2, &[NEXT_EXPORT], RELEASED).await;
    week.send(&T2, &FULMAR.loading("L1", &[EXPORT])).await;
    let first = week.case(EXPORT).await;
    assert_eq!(first["stage"], "departed", "{first}");
    assert_eq!(first["visit"]["routing"]["direction"], "export", "{first}");

    let bananas = Cargo::new("EXL1100", &[EXPORT], "BANANAS").shipped_by(SANCTIONED);
    week.send(&T2, &SKUA.manifest("M7", 9, &[bananas])).await;
    let second = week.blocked_by(EXPORT, "watchlist_hit").await;
    assert_ne!(second["number"], first["number"], "{second}");
    week.told(&T2, &[EXPORT], WAITS).await;
}

/// `RETURNING` was discharged and released at T1, which never reported its gate-out.
async fn a_later_voyage_inherits_no_release(week: &Week) {
    let first = week.case(RETURNING).await;
    assert_eq!(first["stage"], "released", "{first}");
    let toys = Cargo::new("EXL1200", &[RETURNING], "TOYS").shipped_by(SANCTIONED);
    week.send(&T2, &SKUA.manifest("M8", 9, &[toys])).await;
    let second = week.blocked_by(RETURNING, "watchlist_hit").await;
    assert_ne!(second["number"], first["number"], "{second}");
    assert!(second.to_string().contains("DEPARTURE_UNREPORTED"), "{second}");
    week.told(&T2, &[RETURNING], WAITS).await;
    week.never_released(&T2, RETURNING).await;
    week.webhook_says(&T1, RETURNING, false).await;
    week.alarm(&format!("exit:{RETURNING}")).await;
}

async fn terminals_learned_nothing_else(week: &Week) {
    for container in [EXPLOSIVE, UNDECLARED] {
        week.never_released(&T1, container).await;
    }
    let at_t1 = [SEIZED, SIBLING, LISTED, AMENDED, EXPLOSIVE, UNDECLARED, FISH];
    for (terminal, foreign) in [(&T1, &[EXPORT][..]), (&T2, &at_t1)] {
        let heard = week.all_told(terminal);
        for secret in [TIP, "person/", FOR_HAMBURG].iter().chain(foreign) {
            assert!(!heard.contains(secret), "{} received {secret}: {heard}", terminal.name);
        }
    }
    let show = format!("inspection show {SEIZED}");
    week.fails(T2.identity, &show, "UNKNOWN_CONTAINER").await;
    let own = week.good(T1.identity, &show).await.to_string();
    assert!(!own.contains(TIP), "{own}");
    refused(&week.run(T2.identity, "risk ls").await, "NOT_PERMITTED");
    let calls = week.good(T2.identity, "vessel ls").await.to_string();
    assert!(calls.contains("555W") && !calls.contains("\"T1\""), "{calls}");
}

/// The row of `vessel ls` for a voyage.
async fn call(week: &Week, voyage: &str) -> Value {
    let listed = week.good(OFFICER, "vessel ls").await;
    let mut calls = listed["calls"].as_array().into_iter().flatten();
    let call = calls.find(|call| call.to_string().contains(voyage));
    call.unwrap_or_else(|| panic!("no call {voyage}: {listed}")).clone()
}
