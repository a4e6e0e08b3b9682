//! Shared formatting for container numbers, times, probabilities and domain terms.

use std::ops::Range;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

pub(crate) use crate::language::format_number;
use crate::language::{format_date, language, port_time_zone, say, translate_code};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// Returns an ISO 6346 size and type code for display, with a bare length in feet.
pub fn size_label(size_type: &str) -> &str {
    match size_type {
        "1" => "10 ft",
        "2" => "20 ft",
        "3" => "30 ft",
        "4" => "40 ft",
        "L" => "45 ft",
        code => code,
    }
}

/// Renders a container number as marked on the container: owner code, serial number and boxed check digit.
pub(crate) fn container_number(id: &str) -> Markup {
    let is_standard = id.is_ascii() && id.len() == 11;
    let is_standard =
        is_standard && id[..4].bytes().all(|c| c.is_ascii_uppercase()) && id[4..].bytes().all(|c| c.is_ascii_digit());
    html! {
        @if is_standard {
            span.id { span { (id[..4]) } i { (id[4..10]) } b { (id[10..]) } }
        } @else {
            span.id title=[placeholder_tag(id).map(|_| id)] { (container_name(id)) }
        }
    }
}

/// Returns a container's number or, for a record without one, says so.
pub(crate) fn container_name(id: &str) -> String {
    placeholder_tag(id).map_or_else(|| id.to_owned(), |tag| say!("container-without-number", tag = tag))
}

/// Returns the last digits of a placeholder such as `NOID3D7BC00466910`, which tell such records apart.
fn placeholder_tag(id: &str) -> Option<&str> {
    let digits = id.strip_prefix("NOID").filter(|digits| digits.len() == 13)?;
    digits.get(9..)
}

/// Renders the engine's recommendation as a badge.
pub(crate) fn tier_badge(tier: pb::Tier) -> Markup {
    let (class, label) = match tier {
        pb::Tier::Release => ("tier release", say!("tier-release")),
        pb::Tier::Review => ("tier review", say!("tier-review")),
        pb::Tier::Exam => ("tier exam", say!("tier-exam")),
        pb::Tier::Unspecified => ("", say!("tier-none")),
    };
    html! { span class=(class) { (label) } }
}

/// Converts Unix milliseconds to the port's time zone.
fn to_port_time(at: u64) -> ZonedDateTime {
    in_zone(at, port_time_zone())
}

fn in_zone(at: u64, zone: TimeZone) -> ZonedDateTime {
    let at = i64::try_from(at)
        .ok()
        .and_then(|at| Timestamp::from_millisecond(at).ok());
    ZonedDateTime::new(at.unwrap_or_default(), zone)
}

/// Renders a local time, adding the date if it falls on a different day than `today`.
pub(crate) fn time(at: u64, today: u64) -> Markup {
    let text = match to_port_time(at).date() == to_port_time(today).date() {
        true => time_of_day(at),
        false => format!("{} {}", day(at), time_of_day(at)),
    };
    time_element(at, &text)
}

/// Wraps `text` in a `<time>` element with an ISO timestamp. Adds a UTC tooltip if the port uses another zone.
pub(crate) fn time_element(at: u64, text: &str) -> Markup {
    let is_non_utc = port_time_zone() != TimeZone::UTC;
    html! { time datetime=(iso(at)) title=[is_non_utc.then(|| utc(at))] { (text) } }
}

/// Renders the full date, time and zone, for records.
pub(crate) fn full_timestamp(at: u64) -> Markup {
    let local = to_port_time(at);
    let text = format!("{} {}", format_date(local.date()), local.strftime("%H:%M:%S %Z"));
    time_element(at, &text)
}

/// Formats the local time as `HH:MM`.
pub(crate) fn time_of_day(at: u64) -> String {
    to_port_time(at).strftime("%H:%M").to_string()
}

/// Returns the times in `period` at which the port's clocks show a whole hour that is a multiple of `step`.
pub(crate) fn whole_hours(period: Range<u64>, step: i8) -> Vec<u64> {
    // Every zone's offset is a multiple of a quarter of an hour.
    const QUARTER_MS: u64 = 15 * MINUTE_MS;
    let quarters = (period.start.next_multiple_of(QUARTER_MS)..period.end).step_by(QUARTER_MS as usize);
    Vec::from_iter(quarters.filter(|at| {
        let local = to_port_time(*at);
        local.minute() == 0 && local.hour() % step == 0
    }))
}

/// Formats the local time as `HH:MM:SS`.
pub(crate) fn time_of_day_with_seconds(at: u64) -> String {
    to_port_time(at).strftime("%H:%M:%S").to_string()
}

/// Returns the port's time zone abbreviation at the given time, such as `CET`.
pub(crate) fn zone_name(at: u64) -> String {
    to_port_time(at).strftime("%Z").to_string()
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
    let at = to_port_time(at);
    let (weekday_names, month_names) = (say!("days-of-the-week"), say!("months-of-the-year"));
    let weekday = weekday_names
        .split(' ')
        .nth(at.weekday().to_monday_zero_offset() as usize);
    let month = month_names.split(' ').nth(at.month() as usize - 1);
    say!(
        "day",
        weekday = weekday.unwrap_or_default(),
        day = at.day().to_string(),
        month = month.unwrap_or_default()
    )
}

/// Formats a duration, such as `45 s`, `33 min` or `28 h`.
pub(crate) fn format_duration(ms: u64) -> String {
    match ms {
        0..120_000 => format!("{} s", ms / 1000),
        120_000..7_200_000 => format!("{} min", ms / MINUTE_MS),
        7_200_000..172_800_000 => format!("{} h", ms / HOUR_MS),
        _ => say!("span-days", count = ms / DAY_MS),
    }
}

/// Formats a probability given in parts per million as a percentage.
pub(crate) fn format_probability(ppm: u32) -> String {
    match ppm {
        990_001.. => say!("chance-over-99"),
        10_000.. => say!("chance-percent", percent = ((ppm + 5_000) / 10_000).to_string()),
        1_000.. => say!(
            "chance-percent",
            percent = format_one_decimal(f64::from(ppm) / 10_000.0)
        ),
        _ => say!("chance-tiny"),
    }
}

/// Formats a number with one decimal place.
pub(crate) fn format_one_decimal(value: f64) -> String {
    localize_decimal_point(&format!("{value:.1}"))
}

/// Localises the decimal separator in `text`.
pub(crate) fn localize_decimal_point(text: &str) -> String {
    text.replace('.', language().decimal_mark())
}

/// Formats a score given in milli-decibans as decibans (10 × log10 of an odds ratio), using the Unicode minus sign.
pub(crate) fn format_decibans(milli_decibans: i32, show_plus_sign: bool) -> String {
    let sign = match milli_decibans {
        ..0 => "−",
        _ if show_plus_sign => "+",
        _ => "",
    };
    format!(
        "{sign}{}",
        format_one_decimal((f64::from(milli_decibans) / 1000.0).abs())
    )
}

/// Returns the display name of an evidence source.
pub(crate) fn modality_label(modality: pb::Modality) -> String {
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
pub(crate) fn source_display_name(modality: pb::Modality, sensor_kind: &str) -> String {
    match sensor_kind {
        "" => modality_label(modality),
        name => name.to_owned(),
    }
}

/// Returns the `custom` threat family name if set, otherwise the built-in family's display name.
pub(crate) fn family_display_name(built_in: pb::ThreatFamily, custom: &str) -> String {
    match custom {
        "" => threat_family_label(built_in),
        name => name.to_owned(),
    }
}

/// Adapts a heading for use mid-sentence. Lowercases the first letter, except in words such as "X-ray" and "NQR", and in
/// languages that capitalise nouns.
pub(crate) fn lowercase_mid_sentence(name: &str) -> String {
    let mut letters = name.chars();
    match (letters.next(), letters.next()) {
        (Some(first), Some(second)) if second.is_lowercase() && say!("language-capitalises-nouns") != "yes" => {
            format!("{}{}", first.to_lowercase(), &name[first.len_utf8()..])
        }
        _ => name.to_owned(),
    }
}

/// Returns the abbreviated name of an evidence source.
pub(crate) fn short_modality_label(modality: pb::Modality) -> String {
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
pub(crate) fn threat_family_label(family: pb::ThreatFamily) -> String {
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
pub(crate) fn stage_description(stage: pb::Stage) -> String {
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
pub(crate) fn vessel_call_name(call: &pb::VesselCall) -> String {
    let vessel = if call.vessel_name.is_empty() {
        &call.vessel_id
    } else {
        &call.vessel_name
    };
    format!("{vessel} {}", call.voyage).trim().to_owned()
}

pub(crate) fn direction_label(direction: pb::Direction) -> String {
    match direction {
        pb::Direction::Import => say!("direction-import"),
        pb::Direction::Export => say!("direction-export"),
        pb::Direction::Transhipment => say!("direction-transhipment"),
        pb::Direction::RemainingOnBoard => say!("direction-on-board"),
        pb::Direction::Unspecified => String::new(),
    }
}

/// Returns the display name of an agency. An unspecified agency means customs.
pub(crate) fn agency_label(agency: pb::Agency) -> String {
    match agency {
        pb::Agency::Customs | pb::Agency::Unspecified => say!("agency-customs"),
        pb::Agency::FoodSafety => say!("agency-food-safety"),
        pb::Agency::Police => say!("agency-police"),
    }
}

/// Returns the label of an officer's ruling, such as "hold for examination".
pub(crate) fn ruling_label(ruling: pb::Ruling) -> String {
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
        Some((_, subject)) => translate_code("chart", subject, "").unwrap_or_else(|| subject.to_owned()),
        None => translate_code("chart", name, "").unwrap_or_else(|| name.to_owned()),
    }
}

/// Returns a short description of a decision log event.
pub(crate) fn event_label(event: &pb::Event) -> String {
    let lane = event.lane.map(|lane| lane.to_string()).unwrap_or_default();
    let kind = match &event.details {
        // Without a first officer, one officer made the ruling alone.
        Some(Details::Ruled(ruled)) if ruled.first.is_none() => "ruled_alone",
        _ => event.kind.as_str(),
    };
    translate_code("event", kind, &lane).unwrap_or_else(|| capitalize(&event.kind.replace('_', " ")))
}

/// Capitalises the first letter.
pub(crate) fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|first| first.to_uppercase().collect::<String>());
    format!("{}{}", first.unwrap_or_default(), letters.as_str())
}

/// Encodes bytes as lowercase hex.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Strips the `person/` prefix, so `person/ana` becomes `ana`.
pub(crate) fn person_name(name: &str) -> &str {
    name.strip_prefix("person/").unwrap_or(name)
}

/// Returns who caused an event, such as "person/ana via console".
pub(crate) fn actor_text(event: &pb::Event) -> String {
    let Some(actor) = &event.actor else {
        return String::new();
    };
    match &actor.actor {
        Some(pb::actor::Actor::External(caller)) => say!("actor-via", who = &caller.principal, source = &caller.source),
        _ => actor.text.clone(),
    }
}

/// Summarises the first few finds on one line. Each find is a tuple of goods, quantity in thousandths, and unit.
pub(crate) fn summarize_finds<'a>(finds: impl ExactSizeIterator<Item = (&'a str, Option<u64>, &'a str)>) -> String {
    const MAX_SHOWN: usize = 3;
    let more = finds.len().saturating_sub(MAX_SHOWN);
    let descriptions = finds.take(MAX_SHOWN).map(|(goods, quantity, unit)| match quantity {
        Some(quantity) => format!("{goods}, {} {unit}", crate::input_format::localize_decimal(quantity, 3)),
        None => goods.to_owned(),
    });
    let more = (more > 0).then(|| say!("release-gate-more-finds", count = more));
    Vec::from_iter(descriptions.chain(more)).join("; ")
}

/// Lists indexes with their progress, such as "search and reports 40 %".
pub(crate) fn index_progress(indexes: &[pb::IndexProgress]) -> String {
    let describe = |progress: &pb::IndexProgress| {
        let percent = progress.indexed.saturating_mul(100) / progress.log_size.max(1);
        say!("index-progress", index = &progress.index, percent = percent)
    };
    Vec::from_iter(indexes.iter().map(describe)).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn a_bare_length_is_shown_in_feet() {
        assert_eq!(["2", "L", "22G1", ""].map(size_label), ["20 ft", "45 ft", "22G1", ""]);
    }

    #[test]
    fn headings_lose_their_capital_unless_the_language_capitalises_nouns() {
        let lowered = ["Weapons", "Élément", "X-ray", "NQR", ""].map(lowercase_mid_sentence);
        assert_eq!(lowered, ["weapons", "élément", "X-ray", "NQR", ""]);
        assert_eq!(in_german(|| lowercase_mid_sentence("Waffen")), "Waffen");
    }

    #[test]
    fn formats_only_standard_container_numbers() {
        let html = container_number("WQHU5425441").into_string();
        assert_eq!(html, "<span class=\"id\"><span>WQHU</span><i>542544</i><b>1</b></span>");
        assert!(container_number("<b>").into_string().contains("&lt;b&gt;"));
        assert!(container_number("Ü1234567890").into_string().contains("Ü1234567890"));
    }

    #[test]
    fn display_times_are_local_and_iso_times_are_utc() {
        const MORNING: u64 = 1_767_597_258_400;
        assert_eq!(iso(MORNING), "2026-01-05T07:14:18Z");
        assert_eq!(
            (day(MORNING), time_of_day_with_seconds(MORNING)),
            ("Mon 5 Jan".to_owned(), "07:14:18".to_owned())
        );
        let german = in_german(|| {
            (
                day(MORNING),
                time_of_day_with_seconds(MORNING),
                zone_name(MORNING),
                iso(MORNING),
            )
        });
        let expected = ["Mo 5. Jan", "08:14:18", "CET", "2026-01-05T07:14:18Z"].map(str::to_owned);
        assert_eq!([german.0, german.1, german.2, german.3], expected);
        assert!(
            full_timestamp(MORNING)
                .into_string()
                .contains(">2026-01-05 07:14:18 UTC<")
        );
        let german = in_german(|| full_timestamp(MORNING)).into_string();
        assert!(german.contains(">05.01.2026 08:14:18 CET<"), "{german}");
        // 23:00 UTC is already the next day in the port's time zone.
        let (late, next) = (MORNING - MORNING % DAY_MS + 23 * HOUR_MS, MORNING + DAY_MS);
        assert!(in_german(|| time(late, next)).into_string().contains(">00:00<"));
        assert_eq!(iso(u64::MAX), "1970-01-01T00:00:00Z");
        assert_eq!(
            [30_000, 33 * MINUTE_MS, 28 * HOUR_MS, 3 * DAY_MS].map(format_duration),
            ["30 s", "33 min", "28 h", "3 days"]
        );
    }

    #[test]
    fn rounds_probabilities_and_scores() {
        let formatted = [627_340, 160_000, 4_900, 17, 0, 999_999].map(format_probability);
        assert_eq!(formatted, ["63%", "16%", "0.5%", "<0.1%", "<0.1%", ">99%"]);
        assert_eq!(in_german(|| format_probability(4_900)), "0,5 %");
        assert_eq!(
            (format_decibans(-20_756, true), format_decibans(8_800, true)),
            ("−20.8".to_owned(), "+8.8".to_owned())
        );
        assert_eq!(in_german(|| format_decibans(-20_756, true)), "−20,8");
    }

    #[test]
    fn a_record_without_a_container_number_says_so() {
        assert_eq!(container_name("NOID3D7BC00466910"), "No number (6910)");
        assert_eq!(container_name("NOID1234565"), "NOID1234565");
    }
}
