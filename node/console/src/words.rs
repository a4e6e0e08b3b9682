//! Shared formatting for container numbers, times, probabilities and domain terms.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

pub(crate) use crate::language::number;
use crate::language::{Language, language, of_code, say, zone};

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Renders a container number as marked on the container: owner code, serial number and boxed check digit.
pub(crate) fn container(id: &str) -> Markup {
    let painted = id.is_ascii() && id.len() == 11;
    let painted =
        painted && id[..4].bytes().all(|c| c.is_ascii_uppercase()) && id[4..].bytes().all(|c| c.is_ascii_digit());
    html! {
        @if painted {
            span.id { span { (id[..4]) } i { (id[4..10]) } b { (id[10..]) } }
        } @else {
            span.id { (id) }
        }
    }
}

/// Renders the engine's recommendation as a badge.
pub(crate) fn tier(tier: pb::Tier) -> Markup {
    let (class, word) = match tier {
        pb::Tier::Release => ("tier release", say!("tier-release")),
        pb::Tier::Review => ("tier review", say!("tier-review")),
        pb::Tier::Exam => ("tier exam", say!("tier-exam")),
        pb::Tier::Unspecified => ("", say!("tier-none")),
    };
    html! { span class=(class) { (word) } }
}

/// Converts Unix milliseconds to the port's time zone.
fn local(at: u64) -> ZonedDateTime {
    in_zone(at, zone())
}

fn in_zone(at: u64, zone: TimeZone) -> ZonedDateTime {
    let at = i64::try_from(at)
        .ok()
        .and_then(|at| Timestamp::from_millisecond(at).ok());
    ZonedDateTime::new(at.unwrap_or_default(), zone)
}

/// Renders a local time, adding the date if it falls on a different day than `today`.
pub(crate) fn time(at: u64, today: u64) -> Markup {
    let text = match local(at).date() == local(today).date() {
        true => clock(at),
        false => format!("{} {}", day(at), clock(at)),
    };
    moment(at, &text)
}

/// Wraps `text` in a `<time>` element with an ISO timestamp. Adds a UTC tooltip if the port uses another zone.
pub(crate) fn moment(at: u64, text: &str) -> Markup {
    let elsewhere = zone() != TimeZone::UTC;
    html! { time datetime=(iso(at)) title=[elsewhere.then(|| utc(at))] { (text) } }
}

/// Renders the full date, time and zone, for records.
pub(crate) fn dated(at: u64) -> Markup {
    moment(at, &local(at).strftime("%Y-%m-%d %H:%M:%S %Z").to_string())
}

/// Formats the local time as `HH:MM`.
pub(crate) fn clock(at: u64) -> String {
    local(at).strftime("%H:%M").to_string()
}

/// Formats the local time as `HH:MM:SS`.
pub(crate) fn seconds(at: u64) -> String {
    local(at).strftime("%H:%M:%S").to_string()
}

/// Returns the port's time zone abbreviation at the given time, such as `CET`.
pub(crate) fn zone_name(at: u64) -> String {
    local(at).strftime("%Z").to_string()
}

/// Formats the time of day in UTC, for comparison with other systems.
pub(crate) fn utc(at: u64) -> String {
    in_zone(at, TimeZone::UTC).strftime("%H:%M:%S UTC").to_string()
}

/// Formats an ISO 8601 timestamp in UTC.
pub(crate) fn iso(at: u64) -> String {
    in_zone(at, TimeZone::UTC).strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Formats the local weekday and date, such as `Mon 5 Jan`.
pub(crate) fn day(at: u64) -> String {
    let at = local(at);
    let (week, year) = (say!("days-of-the-week"), say!("months-of-the-year"));
    let weekday = week.split(' ').nth(at.weekday().to_monday_zero_offset() as usize);
    let month = year.split(' ').nth(at.month() as usize - 1);
    say!(
        "day",
        weekday = weekday.unwrap_or_default(),
        day = at.day().to_string(),
        month = month.unwrap_or_default()
    )
}

/// Formats a duration, such as `45 s`, `33 min` or `28 h`.
pub(crate) fn span(ms: u64) -> String {
    match ms {
        0..120_000 => format!("{} s", ms / 1000),
        120_000..7_200_000 => format!("{} min", ms / MINUTE),
        7_200_000..172_800_000 => format!("{} h", ms / HOUR),
        _ => say!("span-days", count = ms / DAY),
    }
}

/// Formats a probability given in parts per million as a percentage.
pub(crate) fn chance(ppm: u32) -> String {
    match ppm {
        990_001.. => say!("chance-over-99"),
        10_000.. => say!("chance-percent", percent = ((ppm + 5_000) / 10_000).to_string()),
        1_000.. => say!("chance-percent", percent = tenths(f64::from(ppm) / 10_000.0)),
        _ => say!("chance-tiny"),
    }
}

/// Formats a number with one decimal place.
pub(crate) fn tenths(value: f64) -> String {
    decimal(&format!("{value:.1}"))
}

/// Localises the decimal separator in `text`.
pub(crate) fn decimal(text: &str) -> String {
    match language() {
        Language::English => text.to_owned(),
        Language::German => text.replace('.', ","),
    }
}

/// Formats milli-decibans as decibans, using the Unicode minus sign.
pub(crate) fn decibels(milli: i32, signed: bool) -> String {
    let sign = match milli {
        ..0 => "−",
        _ if signed => "+",
        _ => "",
    };
    format!("{sign}{}", tenths((f64::from(milli) / 1000.0).abs()))
}

/// Returns the display name of an evidence source.
pub(crate) fn source(modality: pb::Modality) -> String {
    match modality {
        pb::Modality::Manifest => say!("source-manifest"),
        pb::Modality::Radiography => say!("source-radiography"),
        pb::Modality::RadiographyAbove => say!("source-radiography-above"),
        pb::Modality::Radiation => say!("source-radiation"),
        pb::Modality::Magnetometer => say!("source-magnetometer"),
        pb::Modality::Nqr => say!("source-nqr"),
        pb::Modality::Trace => say!("source-trace"),
        pb::Modality::Weighbridge => say!("source-weighbridge"),
        pb::Modality::Ocr => say!("source-ocr"),
        pb::Modality::Custom => say!("source-custom"),
        pb::Modality::Unspecified => say!("something-else"),
    }
}

/// Returns the custom `sensor_kind` if set, otherwise the modality's display name.
pub(crate) fn source_named(modality: pb::Modality, sensor_kind: &str) -> String {
    match sensor_kind {
        "" => source(modality),
        name => name.to_owned(),
    }
}

/// Returns the `custom` threat family name if set, otherwise the built-in family's display name.
pub(crate) fn family_named(built_in: pb::ThreatFamily, custom: &str) -> String {
    match custom {
        "" => family(built_in),
        name => name.to_owned(),
    }
}

/// Adapts a heading for use mid-sentence. English lowercases the first letter, except in "X-ray" and "NQR"; German is
/// unchanged.
pub(crate) fn in_sentence(name: &str) -> String {
    match name.as_bytes() {
        [b'A'..=b'Z', b'a'..=b'z', ..] if language() == Language::English => name[..1].to_lowercase() + &name[1..],
        _ => name.to_owned(),
    }
}

/// Returns the abbreviated name of an evidence source.
pub(crate) fn short_source(modality: pb::Modality) -> String {
    match modality {
        pb::Modality::Radiography => say!("short-radiography"),
        pb::Modality::RadiographyAbove => say!("short-radiography-above"),
        pb::Modality::Radiation => say!("short-radiation"),
        pb::Modality::Magnetometer => say!("short-magnetometer"),
        pb::Modality::Nqr => say!("short-nqr"),
        pb::Modality::Trace => say!("short-trace"),
        pb::Modality::Weighbridge => say!("short-weighbridge"),
        pb::Modality::Ocr => say!("short-ocr"),
        pb::Modality::Custom => say!("short-custom"),
        pb::Modality::Manifest | pb::Modality::Unspecified => String::new(),
    }
}

/// The built-in threat families and their keywords.
pub(crate) const FAMILIES: [(&str, pb::ThreatFamily); 6] = [
    ("nuclear", pb::ThreatFamily::Nuclear),
    ("explosives", pb::ThreatFamily::Explosives),
    ("narcotics", pb::ThreatFamily::Narcotics),
    ("weapons", pb::ThreatFamily::Weapons),
    ("people", pb::ThreatFamily::People),
    ("undeclared", pb::ThreatFamily::Undeclared),
];

/// Returns the display name of a threat family.
pub(crate) fn family(family: pb::ThreatFamily) -> String {
    match family {
        pb::ThreatFamily::Nuclear => say!("family-nuclear"),
        pb::ThreatFamily::Explosives => say!("family-explosives"),
        pb::ThreatFamily::Narcotics => say!("family-narcotics"),
        pb::ThreatFamily::Weapons => say!("family-weapons"),
        pb::ThreatFamily::People => say!("family-people"),
        pb::ThreatFamily::Undeclared => say!("family-undeclared"),
        pb::ThreatFamily::Custom | pb::ThreatFamily::Unspecified => say!("something-else"),
    }
}

/// Describes a container's stage, as in "is awaiting a scan".
pub(crate) fn stage(stage: pb::Stage) -> String {
    match stage {
        pb::Stage::Announced => say!("stage-announced"),
        pb::Stage::Profiled => say!("stage-profiled"),
        pb::Stage::Queued => say!("stage-queued"),
        pb::Stage::Assigned => say!("stage-assigned"),
        pb::Stage::InPass => say!("stage-in-pass"),
        pb::Stage::Released => say!("stage-released"),
        pb::Stage::UnderReview => say!("stage-under-review"),
        pb::Stage::Held => say!("stage-held"),
        pb::Stage::Seized => say!("stage-seized"),
        pb::Stage::Departed => say!("stage-departed"),
        pb::Stage::Withdrawn => say!("stage-withdrawn"),
        pb::Stage::Closed => say!("stage-closed"),
        pb::Stage::Observed => say!("stage-observed"),
        pb::Stage::Unspecified => String::new(),
    }
}

/// Returns the vessel's name (or its ID if unnamed), followed by the voyage.
pub(crate) fn call_name(call: &pb::VesselCall) -> String {
    let vessel = if call.vessel_name.is_empty() {
        &call.vessel_id
    } else {
        &call.vessel_name
    };
    format!("{vessel} {}", call.voyage).trim().to_owned()
}

pub(crate) fn direction(direction: pb::Direction) -> String {
    match direction {
        pb::Direction::Import => say!("direction-import"),
        pb::Direction::Export => say!("direction-export"),
        pb::Direction::Transhipment => say!("direction-transhipment"),
        pb::Direction::RemainingOnBoard => say!("direction-on-board"),
        pb::Direction::Unspecified => String::new(),
    }
}

/// Returns the display name of an agency. An unspecified agency means customs.
pub(crate) fn agency(agency: pb::Agency) -> String {
    match agency {
        pb::Agency::Customs | pb::Agency::Unspecified => say!("agency-customs"),
        pb::Agency::FoodSafety => say!("agency-food-safety"),
        pb::Agency::Police => say!("agency-police"),
    }
}

/// Returns the label of an officer's ruling, such as "hold for examination".
pub(crate) fn ruling(ruling: pb::Ruling) -> String {
    match ruling {
        pb::Ruling::Release => say!("ruling-release"),
        pb::Ruling::Hold => say!("ruling-hold"),
        pb::Ruling::Seize => say!("ruling-seize"),
        pb::Ruling::Unspecified => String::new(),
    }
}

/// Returns the display name of a drift chart: the device name for a device chart, otherwise a translated label.
pub(crate) fn chart_name(name: &str) -> String {
    match name.split_once(':') {
        Some(("device", device)) => device.to_owned(),
        Some((_, share)) => of_code("chart", share, "").unwrap_or_else(|| share.to_owned()),
        None => of_code("chart", name, "").unwrap_or_else(|| name.to_owned()),
    }
}

/// Returns a short description of a decision log event.
pub(crate) fn event(event: &pb::Event) -> String {
    let lane = event.lane.map(|lane| lane.to_string()).unwrap_or_default();
    let kind = match &event.details {
        Some(Details::Ruled(ruled)) if ruled.first.is_none() => "ruled_alone",
        _ => event.kind.as_str(),
    };
    of_code("event", kind, &lane).unwrap_or_else(|| capital(&event.kind.replace('_', " ")))
}

/// Capitalises the first letter.
pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|first| first.to_uppercase().collect::<String>());
    format!("{}{}", first.unwrap_or_default(), letters.as_str())
}

/// Encodes bytes as lowercase hex.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Strips the `person/` prefix, so `person/ana` becomes `ana`.
pub(crate) fn person(name: &str) -> &str {
    name.strip_prefix("person/").unwrap_or(name)
}

/// Summarises the first few finds on one line. Each find is a tuple of goods, quantity in thousandths, and unit.
pub(crate) fn first_finds<'a>(finds: impl ExactSizeIterator<Item = (&'a str, Option<u64>, &'a str)>) -> String {
    const SHOWN: usize = 3;
    let more = finds.len().saturating_sub(SHOWN);
    let named = finds.take(SHOWN).map(|(goods, quantity, unit)| match quantity {
        Some(quantity) => format!("{goods}, {} {unit}", crate::typed::decimal_text(quantity, 3)),
        None => goods.to_owned(),
    });
    let more = (more > 0).then(|| say!("release-gate-more-finds", count = more));
    Vec::from_iter(named.chain(more)).join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn containers_are_written_as_on_the_box_and_others_as_they_are() {
        let painted = container("WQHU5425441").into_string();
        assert_eq!(
            painted,
            "<span class=\"id\"><span>WQHU</span><i>542544</i><b>1</b></span>"
        );
        assert!(container("<b>").into_string().contains("&lt;b&gt;"));
        assert!(container("Ü1234567890").into_string().contains("Ü1234567890"));
    }

    #[test]
    fn times_are_those_of_the_port_and_machines_get_utc() {
        const MORNING: u64 = 1_767_597_258_400;
        assert_eq!(iso(MORNING), "2026-01-05T07:14:18Z");
        assert_eq!(
            (day(MORNING), seconds(MORNING)),
            ("Mon 5 Jan".to_owned(), "07:14:18".to_owned())
        );
        let there = in_german(|| (day(MORNING), seconds(MORNING), zone_name(MORNING), iso(MORNING)));
        let expected = ["Mo 5. Jan", "08:14:18", "CET", "2026-01-05T07:14:18Z"].map(str::to_owned);
        assert_eq!([there.0, there.1, there.2, there.3], expected);
        // 23:00 UTC is already the next day in the port's time zone.
        let (late, next) = (MORNING - MORNING % DAY + 23 * HOUR, MORNING + DAY);
        assert!(in_german(|| time(late, next)).into_string().contains(">00:00<"));
        assert_eq!(iso(u64::MAX), "1970-01-01T00:00:00Z");
        assert_eq!(
            [30_000, 33 * MINUTE, 28 * HOUR, 3 * DAY].map(span),
            ["30 s", "33 min", "28 h", "3 days"]
        );
    }

    #[test]
    fn chances_are_said_in_round_figures() {
        let said = [627_340, 160_000, 4_900, 17, 0, 999_999].map(chance);
        assert_eq!(said, ["63%", "16%", "0.5%", "<0.1%", "<0.1%", ">99%"]);
        assert_eq!(in_german(|| chance(4_900)), "0,5 %");
        assert_eq!(
            (decibels(-20_756, true), decibels(8_800, true)),
            ("−20.8".to_owned(), "+8.8".to_owned())
        );
        assert_eq!(in_german(|| decibels(-20_756, true)), "−20,8");
    }
}
