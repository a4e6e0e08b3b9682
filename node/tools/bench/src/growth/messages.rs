//! Generates the EDIFACT messages of visits. Each visit has its own container and bill, and each batch its own vessel
//! call. Traders, hauliers and drivers recur.

use std::ops::Range;

use portcullis_command::time;
use portcullis_domain::id::Digest;

use crate::body::IdNamespace;
use crate::document::{GOODS, company_name};

/// Number of distinct consignees, and also of consignors.
const TRADERS: u32 = 20_000;
const DRIVERS: u32 = 5_000;
const HAULIERS: u32 = 200;
const TARE_KG: u32 = 3_900;
/// The serial numbers of 20 owners.
const CONTAINER_NUMBERS: u64 = 20_000_000;

pub(super) struct Message {
    sender: &'static str,
    pub(super) kind: &'static str,
    /// The document name code, for the BGM segment.
    code: u8,
    body: String,
}

impl Message {
    pub(super) fn to_interchange(&self, id: &str, now_ms: u64) -> String {
        let Self {
            sender,
            kind,
            code,
            body,
        } = self;
        let digits = String::from_iter(time::format_date_time(now_ms).matches(char::is_numeric));
        let (date, time, segments) = (&digits[2..8], &digits[8..12], body.matches('\'').count() + 3);
        format!(
            "UNB+UNOY:3+{sender}+CUSTOMS+{date}:{time}+{id}'UNH+1+{kind}:D:95B:UN'BGM+{code}+{id}+9'{body}UNT+{segments}+1'UNZ+1+{id}'"
        )
    }
}

/// Returns the container number of a visit. Numbers are unique and unordered, like real ones.
pub(super) fn container(namespace: IdNamespace, visit: u32) -> String {
    String::from_utf8_lossy(&namespace.container(u64::from(visit) * 12_360_679 % CONTAINER_NUMBERS)).into_owned()
}

/// Returns a vessel's manifest, with two parties for each bill, and its discharge report.
pub(super) fn arrival(namespace: IdNamespace, visits: Range<u32>) -> [Message; 2] {
    let vessel = format!("TDT+20+V{}+1++EXL:172:20+++9000015:146::EXAMPLE STAR'", visits.start);
    let (mut manifest, mut consignments, mut discharge) = (vessel.clone(), String::new(), vessel);
    for (line, visit) in (1..).zip(visits) {
        let container = container(namespace, visit);
        let equipment = equipment_segment(&container);
        let [consignee, consignor] = [1, 2].map(|role| party(role, pseudo_random(visit, role) % TRADERS));
        let (goods, code) = GOODS[pseudo_random(visit, 1) as usize % GOODS.len()];
        let kg = 9_000 + pseudo_random(visit, 3) % 9_000;
        manifest += &format!("{equipment}SEL+S{visit}+CA'");
        consignments += &format!(
            "CNI+{line}+BL{visit}'RFF+BM:BL{visit}'LOC+9+BRSSZ:139:6'LOC+11+NLRTM:139:6'NAD+CN+++{consignee}'\
             NAD+CZ+++{consignor}'GID+1+20:PX'FTX+AAA+++{goods}'MEA+AAE+G+KGM:{kg}'SGP+{container}+20'CST++{code}'"
        );
        discharge += &format!("{equipment}MEA+AAE+VGM+KGM:{}'SEL+S{visit}+CA'", kg + TARE_KG);
    }
    [
        ("LINE", "CUSCAR", 85, manifest + &consignments),
        ("T1", "COARRI", 98, discharge),
    ]
    .map(|(sender, kind, code, body)| Message {
        sender,
        kind,
        code,
        body,
    })
}

/// Returns a gate-out report, with haulier, driver and plate.
pub(super) fn gate_out(namespace: IdNamespace, visits: Range<u32>) -> Message {
    let moves = visits.map(|visit| {
        let equipment = equipment_segment(&container(namespace, visit));
        let truck = pseudo_random(visit, 0) % DRIVERS;
        let (haulier, driver) = (party(3, truck % HAULIERS), party(4, truck));
        format!("{equipment}TDT+1++3+31+:::{haulier}+++AB-{truck}-CD'NAD+DR+++{driver}'")
    });
    Message {
        sender: "T1",
        kind: "CODECO",
        code: 36,
        body: moves.collect(),
    }
}

fn equipment_segment(container: &str) -> String {
    format!("EQD+CN+{container}+45G1:102:5++3+5'")
}

fn party(role: u32, number: u32) -> String {
    company_name(role * TRADERS + number)
}

/// Returns a deterministic pseudo-random number.
fn pseudo_random(visit: u32, stream: u32) -> u32 {
    let Digest([a, b, c, d, ..]) = Digest::of([visit, stream].map(u32::to_be_bytes).as_flattened());
    u32::from_be_bytes([a, b, c, d])
}
