//! Renders details from a catalogue.
//!
//! Catalogues are a subset of Project Fluent: one `id = text` on each line, with `{ $argument }` and `{"literal"}`
//! placeables. The ledger does not use the Fluent library, because a library update must not change old logs' bytes.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{Detail, Value, boundary_from};

/// A separator is repeated for every item, so a caller must not be able to make it long.
const SEPARATOR_MAX_BYTES: usize = 16;
/// Most sentences fit without a reallocation.
const SENTENCE_CAPACITY_BYTES: usize = 128;

/// Loads the catalogue in a directory of `texts/`.
macro_rules! embedded {

    ($directory:literal: $($file:literal),*) => {
        LazyLock::new(|| Catalogue::new(&[$(include_str!(concat!("../../../texts/", $directory, "/", $file, ".ftl"))),*]))
    };
}

static ENGLISH: LazyLock<Catalogue> = embedded!("en":
    "bills", "checks", "commission", "control", "detectors", "devices", "documents", "goods", "indicators", "lists", "mail", "manifests", "matches",
    "node", "passes", "problems", "releases", "tables", "vehicles", "visits"
);
pub(super) static LEGACY: LazyLock<Catalogue> =
    embedded!("legacy": "control", "detectors", "documents", "matches", "node", "visits");

/// The sentence patterns of one language, by message id.
#[derive(Debug, Clone)]
pub struct Catalogue {
    /// Sorted by the id's length, then by the id, so that a search compares few strings.
    patterns: Vec<(&'static str, Pattern)>,
}

/// A sentence pattern. It is parsed once, because a finding is rendered whenever it is decoded.
#[derive(Debug, Clone)]
struct Pattern {
    source: &'static str,
    parts: Vec<Part>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Literal(&'static str),
    Argument(&'static str),
    /// An argument that occurs earlier in the pattern too.
    RepeatedArgument(&'static str),
}

impl Pattern {
    fn parse(source: &'static str) -> Self {
        let (mut parts, mut rest) = (Vec::new(), source);
        while let Some((before, after)) = rest.split_once('{') {
            let enclosed = |open: &str, close: &str| after.strip_prefix(open)?.split_once(close);
            let (part, remainder) = match enclosed(" $", " }") {
                Some((name, after)) if parts.contains(&Part::Argument(name)) => (Part::RepeatedArgument(name), after),
                Some((name, after)) => (Part::Argument(name), after),
                None => {
                    let (literal, after) = enclosed("\"", "\"}").unwrap_or(("{", after));
                    (Part::Literal(literal), after)
                }
            };
            parts.extend([Part::Literal(before), part]);
            rest = remainder;
        }
        parts.push(Part::Literal(rest));
        Self { source, parts }
    }
}

impl Catalogue {
    /// Parses the contents of catalogue files.
    pub fn new(files: &[&'static str]) -> Self {
        let lines = files.iter().flat_map(|file| file.lines());
        let entries = lines.filter(|line| !line.starts_with('#'));
        let entries = entries.filter_map(|line| line.split_once(" = "));
        let sorted = BTreeMap::from_iter(entries.map(|(id, source)| ((id.len(), id), source)));
        let patterns = sorted.into_iter().map(|((_, id), source)| (id, Pattern::parse(source)));
        Self {
            patterns: patterns.collect(),
        }
    }

    fn pattern(&self, id: &str) -> Option<&Pattern> {
        let found = self
            .patterns
            .binary_search_by(|(other, _)| (other.len(), *other).cmp(&(id.len(), id)));
        found.ok().map(|index| &self.patterns[index].1)
    }

    /// Returns the English catalogue of findings, alarms and refusals.
    pub fn english() -> &'static Self {
        &ENGLISH
    }

    /// Returns whether the catalogue has this message.
    pub fn contains(&self, id: &str) -> bool {
        self.pattern(id).is_some()
    }

    /// Returns the sentence of a message that has no arguments.
    pub(crate) fn fixed_text(&self, detail: &Detail) -> &'static str {
        self.pattern(detail.id()).map_or("", |pattern| pattern.source)
    }

    /// Returns the id of the message that starts with `prefix` and has exactly this text.
    pub(super) fn find_id(&self, prefix: &str, text: &str) -> Option<&'static str> {
        let mut patterns = self.patterns.iter();
        patterns.find_map(|(id, pattern)| (id.starts_with(prefix) && pattern.source == text).then_some(*id))
    }

    /// Renders a detail. An unknown message, such as one from a newer release, is shown as its id and arguments.
    pub fn render(&self, detail: &Detail) -> String {
        let mut text = String::with_capacity(SENTENCE_CAPACITY_BYTES);
        self.write_detail(detail, &mut text);
        text
    }

    fn write_detail(&self, detail: &Detail, out: &mut String) {
        if let Some(text) = detail.as_verbatim() {
            return out.push_str(text);
        }
        let Some(pattern) = self.pattern(detail.id()) else {
            out.push_str(detail.id());
            for (name, value) in detail.arguments() {
                out.extend([" ", name.as_str(), "="]);
                self.write_value(value, out);
            }
            return;
        };
        for part in &pattern.parts {
            let value = match *part {
                Part::Literal(text) => {
                    out.push_str(text);
                    continue;
                }
                Part::Argument(name) => detail.get(name),
                // Only texts and numbers can be repeated. Otherwise nesting would make the sentence grow exponentially.
                Part::RepeatedArgument(name) => detail.get(name).filter(|value| value.depth() == 0),
            };
            if let Some(value) = value {
                self.write_value(value, out);
            }
        }
    }

    pub(super) fn write_value(&self, value: &Value, out: &mut String) {
        match value {
            Value::Text(text) => out.push_str(text),
            Value::Number(number) => out.push_str(number.as_str()),
            Value::Flag(flag) => out.push_str(if *flag { "true" } else { "false" }),
            Value::Detail(detail) => self.write_detail(detail, out),
            Value::List { separator, items } => {
                let separator = &separator[..boundary_from(separator, SEPARATOR_MAX_BYTES)];
                for (index, item) in items.iter().enumerate() {
                    out.push_str(if index > 0 { separator } else { "" });
                    self.write_value(item, out);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::Digest;

    #[test]
    fn the_legacy_wording_is_frozen() {
        let sorted = BTreeMap::from_iter(LEGACY.patterns.iter().map(|(id, pattern)| (*id, pattern.source)));
        let text = String::from_iter(sorted.into_iter().flat_map(|(id, source)| [id, "\n", source, "\n"]));
        assert_eq!(
            Digest::of(text.as_bytes()).to_string(),
            "e38ddc09d6bff45389ff8ec4d55d7d28f2b3a3c3dd2fa4d8bfcb0c78f40c60d7",
            "old logs depend on texts/legacy; reword texts/en instead"
        );
    }
}
