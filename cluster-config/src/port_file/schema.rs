//! The keys of a port file.

use crate::macros::table;

pub(super) const VESSEL_CONTAINERS_MAX: u32 = 30_000;
pub(super) const PER_HOUR_MAX: u32 = 10_000;

table! {
    pub(crate) static PORT_TABLE = "",
        "A port file describes a real or imagined port for [rehearsals](../rehearsing.md). No node reads it, and it \
         has no layers. A *time* is local: `\"2027-03-01 06:00\"` once, `\"Mo,We-Fr 06:00\"` weekly or `\"06:00\"` \
         daily. A file has at most 50 terminals, 200 lanes, 50 closures a lane, 2,000 vessels, 200 `[[trucks]]` and \
         20 kinds of cargo. A spreadsheet is CSV or Excel, relative to the file, and has at most 16 MiB and 200,000 \
         rows. The days that are played have at most 1,000,000 containers, of which at most 100,000 are scanned.";

    pub(super) struct PortShape {
        pub(super) time_zone: String {
            Text, Value("\"UTC\""),
            "The zone of all times, such as `Europe/Amsterdam`.",
        }
        pub(super) first_day: Option<String> {
            Text, Absent("the first dated arrival's day, or else a Monday"),
            "The first day to play, such as `\"2027-03-01\"`. The port is empty at its start.",
        }
        pub(super) vessels_file: Option<String> {
            Text, Absent("none"),
            "A spreadsheet of further vessels. Its columns are the keys of `[[vessels]]`.",
        }
        pub(super) arrivals_file: Option<String> {
            Text, Absent("none"),
            "A spreadsheet with one container a row, and the columns `terminal`, `ready` (a time) and optionally \
             `cargo` (a kind's name), `due` (a dated time) and `selected` (`yes` overrides `scanned_percent`).",
        }
        pub(super) terminals: Vec<TerminalShape> {
            Tables(&TERMINALS), Absent("required"),
            "The terminals.",
        }
        pub(super) lanes: Vec<LaneShape> {
            Tables(&LANES), Absent("required"),
            "The lanes, at least one for each terminal.",
        }
        pub(super) vessels: Vec<VesselShape> {
            Tables(&VESSELS), Absent("none"),
            "Containers that come by sea.",
        }
        pub(super) trucks: Vec<TrucksShape> {
            Tables(&TRUCKS), Absent("none"),
            "Containers that come by road.",
        }
        pub(super) cargo: Vec<CargoShape> {
            Tables(&CARGO), Absent("all cargo is alike"),
            "Special kinds of cargo.",
        }
    }
}

table! {
    static TERMINALS = "[[terminals]]", "Each terminal has its own queue and lanes.";

    pub(super) struct TerminalShape {
        pub(super) name: String {
            Text, Required,
            "1 to 64 visible ASCII characters, such as `T1`.",
        }
        pub(super) service_standard_h: f64 {
            PositiveNumber(336.0), Value("36"),
            "The longest acceptable wait in hours, from 0.5. It is the deadline of cargo that has none.",
        }
        pub(super) scanned_percent: f64 {
            PositiveNumber(100.0), Value("100"),
            "The share of its containers that are scanned, picked at random.",
        }
        pub(super) absent_percent: u8 {
            Integer(0, 50), Value("0"),
            "The share of call-ups to which no truck comes. Leave it at 0 if `usual_pass_s` is measured, and so \
             includes them.",
        }
        pub(super) sensors: Vec<String> {
            Texts, Value("[\"radiography\"]"),
            "The sensors that every scan needs.",
        }
    }
}

table! {
    static LANES = "[[lanes]]", "As in a node's configuration, but with sensors in place of devices.";

    pub(super) struct LaneShape {
        pub(super) id: u32 {
            Integer(1, 4_294_967_295), Required,
            "Lane number, unique in the port.",
        }
        pub(super) terminal: String {
            Text, Required,
            "The name of its terminal.",
        }
        pub(super) usual_pass_s: u32 {
            Integer(1, 86_400), Value("120"),
            "Mean seconds from one call-up to the next while it is busy: 3,600 divided by its containers an hour.",
        }
        pub(super) sensors: Vec<String> {
            Texts, Value("[\"radiography\"]"),
            "Its sensors, named like the `kind` of a device.",
        }
        pub(super) hours: String {
            Text, Value("\"24/7\""),
            "[Weekly hours](planning.md#calendar), such as `Mo-Fr 08:00-18:00; Sa 08:00-12:00`.",
        }
        pub(super) closures: Vec<ClosureShape> {
            Tables(&CLOSURES), Absent("none"),
            "Maintenance and breakdowns.",
        }
    }
}

table! {
    static CLOSURES = "[[lanes.closures]]", "The closures of the preceding lane.";

    pub(super) struct ClosureShape {
        pub(super) from: String {
            Text, Required,
            "A time.",
        }
        pub(super) until: String {
            Text, Required,
            "A time. Without a date, it means its first occurrence after `from`.",
        }
        pub(super) reason: Option<String> {
            Text, Absent("none"),
            "The reason.",
        }
        pub(super) open: bool {
            Bool, Value("false"),
            "Makes it an extra opening.",
        }
    }
}

table! {
    static VESSELS = "[[vessels]]", "Each container is ready when it is discharged. A discharge takes at most a week.";

    pub(super) struct VesselShape {
        pub(super) name: Option<String> {
            Text, Absent("none"),
            "The vessel or service.",
        }
        pub(super) terminal: String {
            Text, Required,
            "The name of its terminal.",
        }
        pub(super) arrives: String {
            Text, Required,
            "The time at which the discharge starts.",
        }
        pub(super) containers: u32 {
            Integer(1, VESSEL_CONTAINERS_MAX as i64), Required,
            "The containers discharged at each call, scanned or not.",
        }
        pub(super) per_hour: u32 {
            Integer(1, PER_HOUR_MAX as i64), Required,
            "The containers discharged in an hour.",
        }
    }
}

table! {
    static TRUCKS = "[[trucks]]",
        "Each container is ready when its truck comes, at a random time. Use this also for imports that are scanned \
         when they are collected.";

    pub(super) struct TrucksShape {
        pub(super) terminal: String {
            Text, Required,
            "The name of their terminal.",
        }
        pub(super) hours: String {
            Text, Value("\"24/7\""),
            "The weekly hours in which they come.",
        }
        pub(super) per_hour: f64 {
            PositiveNumber(PER_HOUR_MAX as f64), Required,
            "The mean number of containers in an hour, scanned or not.",
        }
    }
}

table! {
    static CARGO = "[[cargo]]", "A container is of at most one kind. The rest is ordinary cargo.";

    pub(super) struct CargoShape {
        pub(super) name: String {
            Text, Required,
            "A unique name, such as `reefer`.",
        }
        pub(super) percent: Option<f64> {
            PositiveNumber(100.0), Absent("only the rows of `arrivals_file` that name it"),
            "Its share of the containers.",
        }
        pub(super) terminals: Vec<String> {
            Texts, Value("[]"),
            "The terminals that have this share; all if the list is empty.",
        }
        pub(super) deadline_h: Option<f64> {
            PositiveNumber(336.0), Absent("the service standard"),
            "Hours from being ready until the scan must have ended.",
        }
        pub(super) priority: u8 {
            Integer(0, 255), Value("0"),
            "Higher goes first.",
        }
        pub(super) sensors: Vec<String> {
            Texts, Value("[]"),
            "The sensors that it needs besides its terminal's. One of the terminal's lanes must have them all.",
        }
    }
}
