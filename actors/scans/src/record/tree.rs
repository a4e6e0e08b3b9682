//! An XML or JSON document, or a row of a table, as one kind of tree.

use portcullis_documents::xml::{Element, Limits, Source};
use portcullis_domain::text_file;
use serde_json::Value;

use super::{RECORD_BYTES_MAX, RecordError, numbers_in};

/// A real record has 9 kB and 250 elements.
pub(super) const LIMITS: Limits = Limits {
    bytes: RECORD_BYTES_MAX,
    depth: 48,
    elements: 50_000,
    ..Limits::DECLARATION
};

/// An element, an attribute (whose name starts with `@`), or a JSON member. Each item of a JSON array has the array's name.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) name: String,
    /// Trimmed.
    pub(super) text: String,
    pub(super) children: Vec<Self>,
}

impl Node {
    pub(super) fn read(bytes: &[u8]) -> Result<Self, RecordError> {
        if bytes.len() > RECORD_BYTES_MAX {
            return Err(RecordError::TooLarge);
        }
        let malformed = |why: &dyn ToString| RecordError::Malformed(why.to_string());
        let text = text_file::decode(bytes).ok();
        if let Some(json) = text.filter(|text| text.trim_start().starts_with('{')) {
            let value = serde_json::from_str(&json).map_err(|error| malformed(&error))?;
            return Self::of_json("", value).pop().ok_or(RecordError::UnknownLayout);
        }
        let source = Source::decode(bytes, &LIMITS).map_err(|error| malformed(&error))?;
        let document = source.parse(&LIMITS).map_err(|error| malformed(&error))?;
        Ok(Self::of_xml(&document.root))
    }

    /// The container numbers in all of its texts.
    pub(super) fn numbers(&self) -> Vec<String> {
        let mut numbers = numbers_in(&self.text);
        numbers.extend(self.children.iter().flat_map(Self::numbers));
        numbers
    }

    pub(super) fn new(name: &str, text: &str, children: Vec<Self>) -> Self {
        Self {
            name: name.to_owned(),
            text: text.trim().to_owned(),
            children,
        }
    }

    pub(super) fn of_row(columns: &[String], cells: &[String]) -> Self {
        let children = columns
            .iter()
            .zip(cells)
            .map(|(name, text)| Self::new(name, text, Vec::new()));
        Self::new("", "", children.collect())
    }

    fn of_xml(element: &Element<'_>) -> Self {
        let attributes = element.attributes.iter();
        let attributes = attributes.map(|(name, value)| Self::new(&format!("@{name}"), value, Vec::new()));
        let children = attributes.chain(element.children.iter().map(Self::of_xml));
        Self::new(element.name, &element.text, children.collect())
    }

    fn of_json(name: &str, value: Value) -> Vec<Self> {
        // Items repeat their array's name, so a long one would multiply the size.
        let name = &name[..name.char_indices().nth(128).map_or(name.len(), |(at, _)| at)];
        match value {
            Value::Null => Vec::new(),
            Value::Array(items) => items.into_iter().flat_map(|item| Self::of_json(name, item)).collect(),
            Value::Object(members) => {
                let children = members
                    .into_iter()
                    .flat_map(|(name, value)| Self::of_json(&name, value));
                vec![Self::new(name, "", children.collect())]
            }
            Value::String(text) => vec![Self::new(name, &text, Vec::new())],
            other => vec![Self::new(name, &other.to_string(), Vec::new())],
        }
    }
}
