//! Tests that an identifier injected at any position of a published sample file reaches screening.

use portcullis_domain::routing::references_in;

use super::published::load_test_file;
use super::unread_content::has_unread;
use super::*;

const FILES: [&str; 16] = [
    "edifact/d00b_iftsta.edi",
    "edifact/d04b_baplie.edi",
    "edifact/d95b_coprar.edi",
    "edifact-more/aperak_rejected.edi",
    "edifact-more/baplie_smdg15.edi",
    "edifact-more/baplie_smdg20.edi",
    "edifact-more/baplie_smdg22.edi",
    "edifact-more/codeco_d95b.edi",
    "edifact-more/coprar_smdg16.edi",
    "edifact-more/cuscar_d95b.edi",
    "edifact-more/cuscar_d99a.edi",
    "edifact-reports/baplie_smdg22_dangerous.edi",
    "edifact-reports/coarri_itg13.edi",
    "edifact-reports/codeco_smdg16.edi",
    "edifact-reports/coparn_smdg20.edi",
    "edifact-reports/vermas_smdg10.edi",
];
const BILL: &str = "EXL2600777";
const IMO: &str = "9000003";

/// A segment's text, the index of its message, and the index of its container entry. A `None` index means that the
/// segment applies to all messages or to all containers.
type ScopedSegment = (String, Option<usize>, Option<usize>);

/// Returns a file's segments, keeping only the first two containers of each message. The published manifests have one
/// container each.
fn shortened_segments(bytes: &[u8]) -> Vec<ScopedSegment> {
    let text = text::normalise(std::str::from_utf8(bytes).unwrap(), &mut Notes::default()).unwrap();
    let listing_start = if text.contains("+BAPLIE:") { "LOC+147" } else { "EQD" };
    let (mut messages, mut listings, mut kept) = (0, 0_usize, Vec::new());
    for segment in text.replace("?:", " ").split_terminator('\'') {
        messages += usize::from(segment.starts_with("UNH"));
        listings = if segment.starts_with("UN") {
            0
        } else {
            listings + usize::from(segment.starts_with(listing_start))
        };
        let message = (!matches!(&segment[..3], "UNB" | "UNZ")).then(|| messages - 1);
        kept.extend((listings <= 2).then(|| (segment.to_owned(), message, listings.checked_sub(1))));
    }
    kept
}

fn is_screened(value: &str, message: &Message, item: &Item) -> bool {
    let (manifest, routing) = (manifest(item), &manifest(item).routing);
    let texts = manifest
        .seals
        .iter()
        .chain(&routing.details.references)
        .chain(&routing.details.vessels);
    let mut keys = texts
        .map(|text| text.as_str())
        .chain(routing.bills.iter().map(|bill| bill.number.as_str()));
    let screening_texts = message
        .asides
        .iter()
        .chain(&item.asides)
        .map(|entry| entry.value.as_str());
    let personal = item
        .action
        .parties()
        .iter()
        .map(parties::identity_text)
        .chain(screening_texts);
    keys.any(|key| key == value)
        || personal.flat_map(references_in).any(|key| key == value)
        || item.equipment.as_str() == value
        || has_unread(&item.findings)
        || has_unread(&message.findings)
}

/// Returns true for the password field, and for positions where the seven-digit `IMO` number is a valid quantity,
/// stowage cell or control reference.
fn is_exempt(value: &str, segment: &str, position: (usize, usize)) -> bool {
    match (&segment[..3], position) {
        ("UNB", (6, 0)) => true,
        ("LOC", (2, 0)) => value == IMO && segment.starts_with("LOC+147"),
        ("UNB", (5, 0))
        | ("UNH", (1, 0))
        | ("UNT" | "UNZ", (1 | 2, 0))
        | ("MEA", (3, 1..=3))
        | ("CNT" | "QTY", (1, 1))
        | ("DIM", (2, 1..=3))
        | ("TMP" | "GID" | "SGP", (2, 0)) => value == IMO,
        _ => false,
    }
}

/// Returns copies of `segment` with `value` injected at each non-exempt component. Also tries an extra component in
/// each element, and an extra element.
fn injected_variants(segment: &str, value: &str) -> Vec<String> {
    let mut elements = Vec::from_iter(segment.split('+').map(|parts| Vec::from_iter(parts.split(':'))));
    elements.push(Vec::new());
    let positions =
        (1..elements.len()).flat_map(|element| (0..=elements[element].len()).map(move |index| (element, index)));
    let inject = |(element, component): (usize, usize)| {
        let mut elements = elements.clone();
        elements[element].push("");
        elements[element][component] = value;
        Vec::from_iter(elements.iter().map(|parts| parts.join(":"))).join("+")
    };
    positions
        .filter(|position| !is_exempt(value, segment, *position))
        .map(inject)
        .collect()
}

#[test]
#[ignore = "slow: integrations"]
fn identifier_injected_into_published_file_is_screened_or_rejected() {
    let (mut checked, mut missed) = (0, Vec::new());
    for path in FILES {
        let Some(bytes) = load_test_file(path) else { return };
        let segments = shortened_segments(&bytes);
        for (index, (segment, message_index, listing_index)) in segments.iter().enumerate() {
            for (value, injected) in [BILL, IMO].into_iter().flat_map(|value| {
                injected_variants(segment, value)
                    .into_iter()
                    .map(move |candidate| (value, candidate))
            }) {
                let mut texts = Vec::from_iter(segments.iter().map(|(text, ..)| text.as_str()));
                texts[index] = &injected;
                let Ok(read) = try_read(texts.join("'") + "'") else {
                    continue;
                };
                let messages = read
                    .messages
                    .iter()
                    .enumerate()
                    .filter(|(index, _)| message_index.is_none_or(|candidate| candidate == *index));
                for (_, message) in messages {
                    // The injected value was parsed as a different equipment number.
                    if message.skipped.iter().any(|skipped| skipped.written == value) {
                        continue;
                    }
                    // If the qualifier is overwritten, the stowage cell is parsed as a location of the previous
                    // container.
                    let joins_previous_container = segment.starts_with("LOC+147")
                        && !injected.starts_with("LOC+147")
                        && message.message_type == MessageType::Baplie;
                    let affected_listing =
                        listing_index.map(|index| index.saturating_sub(usize::from(joins_previous_container)));
                    let is_affected =
                        |position: usize| affected_listing.is_none() || segments[position - 1].2 == affected_listing;
                    // A container that is listed twice is one item.
                    let is_single_container =
                        message.items.len() + message.skipped.len() == 1 || message.message_type == MessageType::Cuscar;
                    for item in message
                        .items
                        .iter()
                        .filter(|item| is_single_container || is_affected(item.segment))
                    {
                        checked += 1;
                        missed.extend((!is_screened(value, message, item)).then(|| format!("{path}: {injected}")));
                    }
                }
            }
        }
    }
    assert_eq!(missed, [""; 0]);
    assert!(checked > 5_000, "{checked}");
}

#[test]
fn identifier_injected_into_ifcsum_or_iftmcs_is_screened_for_its_group() {
    let (mut checked, mut missed) = (0, Vec::new());
    // For each file, the last digits of its container numbers: first all containers, then those of each consignment
    // (CNI group).
    let files: [(&str, &[&[&str]]); 2] = [
        ("ifcsum", &[&["019", "024", "030"], &["019", "024"], &["030"]]),
        ("iftmcs", &[&["045"]]),
    ];
    for (name, groups) in files {
        let Some(bytes) = load_test_file(&format!("edifact-ifcsum/{name}.edi")) else {
            return;
        };
        let segments = Vec::from_iter(
            std::str::from_utf8(&bytes)
                .unwrap()
                .lines()
                .map(|line| line.trim_end_matches('\'')),
        );
        let mut affected = groups[0].to_vec();
        for (index, segment) in segments.iter().copied().enumerate() {
            match Vec::from_iter(segment.split('+'))[..] {
                ["CNI", number, ..] => affected = groups[number.parse::<usize>().unwrap()].to_vec(),
                ["EQD", _, number, ..] | ["SGP", number, ..] => affected = vec![number],
                ["UNT", ..] => affected = groups[0].to_vec(),
                _ => {}
            }
            for value in [BILL, IMO] {
                for injected in injected_variants(segment, value) {
                    let mut texts = segments.clone();
                    texts[index] = &injected;
                    let Ok(read) = try_read(texts.join("'") + "'") else {
                        continue;
                    };
                    let message = &read.messages[0];
                    // The injected value was parsed as a different equipment number.
                    if message.items.len() + message.skipped.len() > groups[0].len() {
                        continue;
                    }
                    let is_affected =
                        |item: &&Item| affected.iter().any(|suffix| item.equipment.as_str().ends_with(*suffix));
                    for item in message.items.iter().filter(is_affected) {
                        checked += 1;
                        missed.extend((!is_screened(value, message, item)).then(|| format!("{name}: {injected}")));
                    }
                }
            }
        }
    }
    assert_eq!(missed, [""; 0]);
    assert!(checked > 1_000, "{checked}");
}

#[test]
fn published_files_yield_few_references_and_no_blocking_findings() {
    for path in FILES {
        let Some(bytes) = load_test_file(path) else { return };
        let messages = match try_read(bytes) {
            Err(ReadError::Unsupported { .. }) => continue,
            read => read.unwrap().messages,
        };
        for message in messages {
            assert!(message.refusal.is_none() && !has_unread(&message.findings), "{path}");
            for item in &message.items {
                let plan = manifest(item);
                assert!(!has_unread(&item.findings), "{path}: {item:?}");
                assert!(!plan.empty || plan.gross_mass_g.is_none(), "{path}: {item:?}");
                assert!(
                    plan.routing.details.references.len() <= 16 && item.asides.len() <= 2,
                    "{path}: {item:?}"
                );
            }
        }
    }
}
