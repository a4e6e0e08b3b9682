//! Handles the labels, names and references that the directories allow in a manifest, such as a freight charge's name.

use std::collections::HashSet;
use std::sync::LazyLock;

use portcullis_documents::unread::Relevance;

use crate::read::notes::Notes;
use crate::read::segment::Segment;
use crate::read::unused;

/// Components up to this length hold only codes.
const CODE_CHARS_MAX: usize = 3;

/// The tag, element and component of each position that has room for words.
static TEXT_POSITIONS: LazyLock<HashSet<(&str, usize, usize)>> = LazyLock::new(|| {
    let lines = include_str!("segments.txt")
        .lines()
        .filter(|line| !line.starts_with('#'));
    let mut positions = HashSet::new();
    for (tag, elements) in lines.filter_map(|line| line.split_once('+')) {
        for (element, lengths) in elements.split('+').enumerate() {
            for (component, length) in lengths.split(':').enumerate() {
                let has_room = length.parse::<usize>().is_ok_and(|length| length > CODE_CHARS_MAX);
                positions.extend(has_room.then_some((tag, element, component)));
            }
        }
    }
    positions
});

/// Passes a segment's unread routine text to the watch lists, so that it does not block the release.
pub(super) fn screen(segment: &Segment<'_>, notes: &mut Notes) {
    let tag = segment.tag();
    for ((element, component), relevance) in unused::components(segment) {
        // Words in place of goods, a container, a date or a measurement are never routine.
        let is_cargo_data = matches!(
            (tag, element, component),
            ("FTX", 3, _)
                | ("GDS", 1, 0 | 3)
                | ("PIA" | "CST", 1.., 0)
                | ("EQD" | "EQA", 1, 0)
                | ("SGP", 0, 0)
                | ("DTM", 0, 1)
                | ("MEA", 2, 1)
        );
        if relevance == Relevance::Text && !is_cargo_data && TEXT_POSITIONS.contains(&(tag, element, component)) {
            notes.add_routine_text(segment.text(element, component, usize::MAX));
            segment.flag_unused();
        }
    }
}
