//! Reading port files, and laying them out over days.

use std::path::Path;

use portcullis_config::{PortFile, SavedPort, TooMuchTraffic};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_ledger::Workload;
use proptest::prelude::*;

const HOUR_MS: u64 = 3_600_000;
const LARGE: &str = include_str!("../../ports/large.toml");
const PORT: &str = r#"time_zone = "Europe/Berlin"
[[terminals]]
name = "T1"
[[lanes]]
id = 1
terminal = "T1"
hours = "08:00-18:00"
closures = [{ from = "Su 17:00", until = "Mo 09:00" }]
[[vessels]]
terminal = "T1"
arrives = "Su 22:00"
containers = 40
per_hour = 10
[[cargo]]
name = "reefer"
deadline_h = 3
priority = 2
"#;

/// Loads `text`, beside a spreadsheet `sheet.csv`.
fn load(text: &str, sheet: &str) -> Result<PortFile, String> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("port.toml"), text).unwrap();
    std::fs::write(folder.path().join("sheet.csv"), sheet).unwrap();
    PortFile::load(&folder.path().join("port.toml")).map_err(|error| error.to_string())
}

/// Draws a terminal's days from evenly spread numbers.
fn draw(port: &PortFile, terminal: usize, days: u8) -> Workload {
    let mut state = 0.0_f64;
    port.timetables(days).unwrap()[terminal].draw(&mut || {
        state = (state + 0.618_033_988_749_895).fract();
        state
    })
}

#[test]
fn weekly_discharges_and_closures_reach_into_the_first_day() {
    let monday = draw(&load(PORT, "").unwrap(), 0, 1);
    let hour = |at_ms: u64| (at_ms - monday.now.0) / HOUR_MS;
    let ready = Vec::from_iter(monday.containers.iter().map(|one| hour(one.waiting.ready_at.0)));
    assert_eq!(ready, [[0; 10], [1; 10]].concat());
    let closures = monday.lanes[0].closures.iter();
    let closures = Vec::from_iter(closures.map(|closure| (hour(closure.from.0), hour(closure.until.0))));
    assert_eq!(closures, [(0, 9), (18, 24)]);
}

#[test]
fn hours_follow_the_clocks_when_they_change() {
    let port = load(&format!("first_day = \"2027-03-28\"\n{PORT}"), "").unwrap();
    let sunday = port.timetables(1).unwrap().remove(0);
    assert_eq!(sunday.period.end.millis_since(sunday.period.start), 23 * HOUR_MS);
    assert_eq!(
        sunday.lanes[0].closures[0].until,
        sunday.period.start.plus_millis(7 * HOUR_MS)
    );
}

#[test]
fn trucks_come_in_their_hours_and_shares_are_kept() {
    let trucks = "percent = 25\n[[trucks]]\nterminal = \"T1\"\nhours = \"Tu 10:00-20:00\"\nper_hour = 400";
    let mut port = load(&format!("{PORT}{trucks}"), "").unwrap();
    (port.vessels, port.terminals[0].scanned_percent) = (Vec::new(), 100.0);
    let week = draw(&port, 0, 7);
    let mut hours = week
        .containers
        .iter()
        .map(|one| one.waiting.ready_at.millis_since(week.now) / HOUR_MS);
    assert!(hours.all(|hour| (34..44).contains(&hour)));
    let reefers = week
        .containers
        .iter()
        .filter(|one| one.waiting.due_at.is_some())
        .count();
    assert!(week.containers.len().abs_diff(4_000) < 100, "{}", week.containers.len());
    assert!(reefers.abs_diff(1_000) < 50, "{reefers}");
    port.terminals[0].scanned_percent = 10.0;
    assert!(draw(&port, 0, 7).containers.len().abs_diff(400) < 20);
}

#[test]
fn spreadsheets_add_vessels_and_single_containers() {
    let vessels = "Sailing list\nName;Terminal;Arrives;Containers;per_hour\nAnna;T1;2027-06-02 06:00;30;60\n\
                   Berta;T1;2027-08-01T06:00:00;500;60\n";
    let port = load(&format!("vessels_file = \"sheet.csv\"\n{PORT}"), vessels).unwrap();
    assert_eq!(port.first_day.to_string(), "2027-06-02");
    assert_eq!(draw(&port, 0, 1).containers.len(), 30);
    assert_eq!(port.timetables(7).unwrap()[0].left_out, 1);

    let arrivals = "terminal,ready,cargo\nT1,2027-06-02 10:00,reefer\nT1,2027-06-02 09:00,\n";
    let day = draw(
        &load(&format!("arrivals_file = \"sheet.csv\"\n{PORT}"), arrivals).unwrap(),
        0,
        1,
    );
    let containers = day
        .containers
        .iter()
        .map(|one| (one.waiting.priority, one.waiting.due_at));
    assert_eq!(
        Vec::from_iter(containers),
        [(0, None), (2, Some(day.now.plus_millis(13 * HOUR_MS)))]
    );
    assert_eq!(day.containers[0].waiting.needs, [Modality::Radiography]);
}

#[test]
fn a_mistake_is_reported_with_its_line() {
    let second_lane = "[[lanes]]\nid = 1\nterminal = \"T1\"\n[[vessels]]";
    for (right, wrong, line, advice) in [
        ("Europe/Berlin", "Europe/Bremen", 1, "expected a zone"),
        ("time_zone", "timezone", 1, "unknown key; did you mean time_zone?"),
        (
            "time_zone = \"Europe/Berlin\"",
            "first_day = \"Mo\"",
            1,
            "expected a date",
        ),
        (
            "name = \"T1\"",
            "name = \"T1\"\nscanned_percent = 130",
            4,
            "at most 100",
        ),
        (
            "name = \"T1\"",
            "name = \"T1\"\nsensors = [\"nqr\"]",
            3,
            "T1 has no lane with the sensors [nqr]",
        ),
        ("id = 1\n", "", 4, "required in each [[lanes]]"),
        ("id = 1\n", "id = 1\nsensors = [\"xray\"]\n", 6, "\"xray\" is unknown"),
        (
            "terminal = \"T1\"\nhours",
            "terminal = \"T9\"\nhours",
            6,
            "one of the [[terminals]]: T1",
        ),
        ("08:00-18:00", "Mx 08:00-18:00", 7, "is not one of the days"),
        ("Mo 09:00", "2027-03-01 09:00", 8, "give the start one too"),
        ("[[vessels]]", second_lane, 10, "duplicate of lanes[0].id"),
        ("Su 22:00", "Su 25:00", 11, "expected a local time"),
        ("containers = 40", "containers = 4000", 13, "more than a week"),
        (
            "priority = 2",
            "percent = 5\nsensors = [\"nqr\"]",
            18,
            "limit this cargo with `terminals`",
        ),
        (
            "priority = 2",
            "percent = 60\n[[cargo]]\nname = \"b\"\npercent = 50",
            20,
            "exceed 100 percent",
        ),
    ] {
        let error = load(&PORT.replace(right, wrong), "").unwrap_err();
        assert!(
            error.contains(&format!("port.toml:{line}:")) && error.contains(advice),
            "{wrong}: {error}"
        );
    }
    assert!(load("", "").unwrap_err().contains("needs [[terminals]]"));
}

#[test]
fn a_mistake_in_a_spreadsheet_is_reported_with_its_cell() {
    let vessel = |row: &str| format!("terminal;arrives;containers;per_hour\nT1;Mo 06:00;5;5\n{row}\n");
    for (key, sheet, expected) in [
        (
            "vessels_file",
            vessel("T2;Mo 06:00;5;5"),
            "sheet.csv:3:1: terminal = \"T2\"",
        ),
        (
            "vessels_file",
            vessel("T1;01/03/2027 06:00;5;5"),
            "sheet.csv:3:2: arrives",
        ),
        (
            "vessels_file",
            vessel("T1;Mo 06:00;3.000;50"),
            "sheet.csv:3:3: containers",
        ),
        ("vessels_file", vessel("T1;Mo 06:00;5;0"), "sheet.csv:3:4: per_hour"),
        ("arrivals_file", vessel(""), "port.toml:1:17: arrivals_file"),
        (
            "arrivals_file",
            "terminal,ready,cargo\nT1,06:00,fish\n".to_owned(),
            "sheet.csv:2:3: cargo",
        ),
    ] {
        let error = load(&format!("{key} = \"sheet.csv\"\n{PORT}"), &sheet).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let error = load(&format!("vessels_file = \"lost.csv\"\n{PORT}"), "").unwrap_err();
    assert!(error.contains("cannot read"), "{error}");
}

#[test]
fn a_sheet_from_a_french_spreadsheet_gives_the_same_vessels() {
    let vessels = |rows: &str| {
        let sheet = format!("terminal;arrives;containers;per_hour\n{rows}");
        let port = load(&format!("vessels_file = \"sheet.csv\"\n{PORT}"), &sheet).unwrap();
        Vec::from_iter(port.vessels.iter().map(|vessel| (vessel.arrives, vessel.containers)))
    };
    assert_eq!(
        vessels("T1;11/01/2027 08:00;1\u{a0}200;50\nT1;13/01/2027 14h30;700;50\n"),
        vessels("T1;2027-01-11 08:00;1200;50\nT1;2027-01-13 14:30;700;50\n")
    );
}

#[test]
fn too_many_lanes_or_containers_are_refused() {
    let lanes = String::from_iter((2..=201).map(|id| format!("[[lanes]]\nid = {id}\nterminal = \"T1\"\n")));
    let error = load(&format!("{PORT}{lanes}"), "").unwrap_err();
    assert!(error.contains("there are 201, but at most 200"), "{error}");
    let port = load(&format!("{PORT}[[trucks]]\nterminal = \"T1\"\nper_hour = 1000"), "").unwrap();
    assert!(port.timetables(1).is_ok());
    assert_eq!(port.timetables(7).unwrap_err(), TooMuchTraffic);
}

#[test]
fn the_shipped_ports_bring_their_weekly_containers() {
    for (name, weekly_scans) in [("small", &[540][..]), ("large", &[6_000, 4_000])] {
        let port = PortFile::load(&Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("ports/{name}.toml"))).unwrap();
        for (terminal, expected) in weekly_scans.iter().enumerate() {
            let scans = draw(&port, terminal, 7).containers.len();
            assert!(scans.abs_diff(*expected) < expected / 20, "{name}: {scans}");
        }
    }
}

proptest! {
    #[test]
    fn a_damaged_port_file_never_panics(at in 0..LARGE.len(), removed in 0..8_usize, inserted in "[ -~\n]{0,4}") {
        let text = format!("{}{inserted}{}", &LARGE[..at], &LARGE[(at + removed).min(LARGE.len())..]);
        match load(&text, "") {
            Ok(port) => prop_assert!(port.timetables(1).is_ok_and(|terminals| !terminals.is_empty())),
            Err(error) => prop_assert!(error.contains("port.toml:"), "{error}"),
        }
    }
}

/// Saves a terminal without further announced cargo, and loads it again.
fn save_and_load(live: &Workload, port: &PortFile) -> PortFile {
    let saved = SavedPort::new(&[(live, &[])], &port.time_zone, "sheet.csv").unwrap();
    load(&saved.toml, &saved.csv).unwrap_or_else(|error| panic!("{error}\n{}", saved.toml))
}

#[test]
fn a_saved_port_has_the_same_lanes_and_cargo() {
    let port = load(LARGE, "").unwrap();
    let live = draw(&port, 0, 1);
    let again = draw(&save_and_load(&live, &port), 0, 1);
    assert_eq!(again.lanes, live.lanes);
    assert!(live.containers.iter().any(|one| one.waiting.priority > 0));
    assert_eq!(again, live);
}

#[test]
fn a_saved_queue_keeps_its_deadlines_and_a_saved_lane_its_plans() {
    let text = PORT.replace(
        "\"Mo 09:00\" }",
        "\"Mo 09:00\" }, { from = \"Mo 20:00\", until = \"22:00\", open = true }",
    );
    let port = load(&text, "").unwrap();
    let mut live = draw(&port, 0, 1);
    let midnight = live.now;
    (live.now, live.service_standard_ms) = (midnight.plus_millis(3 * HOUR_MS), 4 * HOUR_MS);
    live.terminal = "T\"1,;".parse().unwrap();
    let mut saved = save_and_load(&live, &port);
    saved.terminals[0].scanned_percent = 0.01;
    let again = draw(&saved, 0, 1);
    assert_eq!(again.containers.len(), 20);
    for (before, after) in live.containers.iter().zip(&again.containers) {
        let due_at = Some(before.waiting.ready_at.plus_millis(4 * HOUR_MS));
        assert_eq!((after.waiting.ready_at, after.waiting.due_at), (live.now, due_at));
    }
    let hour = |at: Timestamp| at.millis_since(midnight) / HOUR_MS;
    let closures = again.lanes[0].closures.iter();
    let closures = Vec::from_iter(closures.map(|closure| (hour(closure.from), hour(closure.until))));
    assert_eq!(closures, [(0, 9), (18, 20), (22, 24)]);

    live.containers.clear();
    assert!(draw(&save_and_load(&live, &port), 0, 7).containers.is_empty());
}
