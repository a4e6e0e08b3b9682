//! Decides how relevant to screening the parts of a segment are that the message reader did not use. All unread content
//! is reported as a finding, unless a rule in this module exempts it.

use portcullis_documents::unread::{Relevance, is_phrase, is_prose, words};

use super::fields::is_code_word;
use super::segment::{ComponentUsage, Segment};

/// Segments with locations, telephone numbers and section separators.
const IRRELEVANT_TAGS: [&str; 3] = ["LOC", "COM", "UNS"];
/// Segments whose unread codes, references and numbers do not affect screening. Unread prose in these segments is still
/// reported.
const ADMINISTRATIVE_TAGS: [&str; 33] = [
    "BGM", "CNI", "CNT", "COD", "CPI", "CTA", "CUX", "DAM", "DGS", "DIM", "DOC", "DTM", "EQA", "EQD", "EQN", "FTX",
    "GDS", "GEI", "GID", "GIS", "HAN", "NAD", "PAC", "PCI", "QTY", "RFF", "RNG", "SEL", "SGP", "TDT", "TMD", "TMP",
    "TSR",
];

/// Returns the highest relevance of any unread content in the segment.
pub(super) fn relevance(segment: &Segment<'_>) -> Relevance {
    let mut highest = if segment.is_flagged_unused() {
        Relevance::Value
    } else {
        Relevance::Irrelevant
    };
    for (_, relevance) in components(segment) {
        match relevance {
            Relevance::Text => return Relevance::Text,
            Relevance::Value => highest = Relevance::Value,
            Relevance::Irrelevant => {}
        }
    }
    highest
}

/// Yields the position and relevance of each component that was not copied into the result.
pub(super) fn components(segment: &Segment<'_>) -> impl Iterator<Item = ((usize, usize), Relevance)> {
    let tag = segment.tag();
    let unread = segment
        .components()
        .filter(move |(.., usage)| *usage != ComponentUsage::Text && !IRRELEVANT_TAGS.contains(&tag));
    unread.map(move |(element, component, text, usage)| {
        let position = (element, component);
        match component_relevance(tag, position, text, usage) {
            Relevance::Text if tag != "DGS" && is_code_word(segment, position, text) => {
                (position, Relevance::Irrelevant)
            }
            relevance => (position, relevance),
        }
    })
}

fn component_relevance(tag: &str, position: (usize, usize), text: &str, usage: ComponentUsage) -> Relevance {
    let relevance_if = |relevant: bool, relevance| if relevant { relevance } else { Relevance::Irrelevant };
    match (tag, position) {
        // A UN number in a position where the message reader does not expect one.
        ("DGS", (2, 0)) if usage == ComponentUsage::Unread => Relevance::Text,
        // Vessel and vehicle identifiers are collected separately, for every transport stage.
        ("TDT", (7, 0..=4)) => Relevance::Irrelevant,
        // Labels of documents, packages, equipment types, modes of transport, sealing parties, handling and damage.
        ("BGM" | "HAN", (0, _))
        | ("GID", (1..=5, _))
        | ("EQD" | "PAC", (2, _))
        | ("TDT", (2 | 3, _))
        | ("SEL" | "MEA", (1, _))
        | ("DAM" | "COD", _) => relevance_if(is_phrase(text), Relevance::Value),
        // Identifiers, which may look like a word.
        ("RFF", (0, 1..=4)) | ("BGM" | "CNI" | "DOC" | "EQA" | "NAD" | "CTA" | "TDT", (1, 0)) | ("TDT", (4 | 5, 0)) => {
            relevance_if(is_phrase(text), Relevance::Text)
        }
        // Only a phrase in place of a date is reported here. A single word is collected separately for screening.
        ("DTM", _) => relevance_if(is_phrase(text), Relevance::Text),
        ("FTX", (3, _)) => relevance_if(words(text).next().is_some(), Relevance::Text),
        _ if is_prose(text) => Relevance::Text,
        _ if usage == ComponentUsage::Code || ADMINISTRATIVE_TAGS.contains(&tag) => Relevance::Irrelevant,
        ("MEA", (2, 1)) | ("MOA", (0, 1)) => Relevance::Value,
        // Short values in these segments are qualifiers, code lists or agency codes.
        ("MEA" | "MOA" | "CST" | "PIA", _) => relevance_if(text.len() > 3, Relevance::Value),
        _ => Relevance::Value,
    }
}
