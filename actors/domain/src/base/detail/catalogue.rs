//! Renders details from a catalogue.
//!
//! Catalogues are a subset of Project Fluent: one `id = text` on each line, with `{ $argument }` and `{"literal"}`
//! placeables. The ledger does not use the Fluent library, because a library update must not change old logs' bytes.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{Detail, Value, boundary_from};

/// A separator is repeated for every item, so a caller must not be able to make it long.
const SEPARATOR_MAX_BYTES: usize = 16;

/// Loads the catalogue in a directory of `texts/`.
macro_rules! embedded {

    ($directory:literal: $($file:literal),*) => {
        LazyLock::new(|| Catalogue::new(&[$(include_str!(concat!("../../../texts/", $directory, "/", $file, ".ftl"))),*]))
    };
}

static ENGLISH: LazyLock<Catalogue> = embedded!("en":
    "bills", "checks", "control", "detectors", "devices", "documents", "goods", "indicators", "lists", "mail", "manifests", "matches",
    "node", "passes", "releases", "tables", "vehicles", "visits"
);
pub(super) static LEGACY: LazyLock<Catalogue> =
    embedded!("legacy": "control", "detectors", "documents", "matches", "node", "visits");

/// The sentence patterns of one language, by message id.
#[derive(Debug, Clone)]
pub struct Catalogue(BTreeMap<&'static str, &'static str>);

impl Catalogue {
    /// Parses the contents of catalogue files.
    pub fn new(files: &[&'static str]) -> Self {
        let lines = files.iter().flat_map(|file| file.lines());
        let entries = lines.filter(|line| !line.starts_with('#'));
        Self(entries.filter_map(|line| line.split_once(" = ")).collect())
    }

    /// Returns the English catalogue of findings, alarms and refusals.
    pub fn english() -> &'static Self {
        &ENGLISH
    }

    /// Returns whether the catalogue has this message.
    pub fn contains(&self, id: &str) -> bool {
        self.0.contains_key(id)
    }

    /// Returns the sentence of a message that has no arguments.
    pub(crate) fn fixed_text(&self, detail: &Detail) -> &'static str {
        self.0.get(detail.id()).copied().unwrap_or_default()
    }

    /// Renders a detail. An unknown message, such as one from a newer release, is shown as its id and arguments.
    pub fn render(&self, detail: &Detail) -> String {
        let mut text = String::new();
        self.write_detail(detail, &mut text);
        text
    }

    fn write_detail(&self, detail: &Detail, out: &mut String) {
        if let Some(text) = detail.as_verbatim() {
            return out.push_str(text);
        }
        let Some(mut rest) = self.0.get(detail.id()).copied() else {
            out.push_str(detail.id());
            for (name, value) in detail.arguments() {
                out.extend([" ", name.as_str(), "="]);
                self.write_value(value, out);
            }
            return;
        };
        let mut expanded = Vec::new();
        while let Some((before, after)) = rest.split_once('{') {
            out.push_str(before);
            let enclosed = |open: &str, close: &str| after.strip_prefix(open)?.split_once(close);
            rest = if let Some((name, after)) = enclosed(" $", " }") {
                // Only texts and numbers can be repeated. Otherwise nesting would make the sentence grow exponentially.
                if let Some(value) = detail.get(name).filter(|_| !expanded.contains(&name)) {
                    self.write_value(value, out);
                    expanded.extend((value.depth() > 0).then_some(name));
                }
                after
            } else {
                let (literal, after) = enclosed("\"", "\"}").unwrap_or(("{", after));
                out.push_str(literal);
                after
            };
        }
        out.push_str(rest);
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
        let text = String::from_iter(LEGACY.0.iter().flat_map(|(id, pattern)| [*id, "\n", *pattern, "\n"]));
        assert_eq!(
            Digest::of(text.as_bytes()).to_string(),
            "e38ddc09d6bff45389ff8ec4d55d7d28f2b3a3c3dd2fa4d8bfcb0c78f40c60d7",
            "old logs depend on texts/legacy; reword texts/en instead"
        );
    }
}
