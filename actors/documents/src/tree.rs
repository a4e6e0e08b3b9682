//! An XML or JSON document, or a row of a table, as one kind of tree.

mod json;
mod path;

use std::cell::Cell;

pub use self::path::{Path, matches};
use crate::xml::{Element, Limits, Source, XmlError};

/// An element, an attribute (whose name starts with `@`), or a JSON member. Each item of a JSON array has the array's name.
#[derive(Debug)]
pub struct Node {
    /// Without a namespace prefix.
    pub name: String,
    /// Trimmed.
    pub text: String,
    /// Attributes first.
    pub children: Vec<Self>,
    /// For readers that account for all of a document.
    pub usage: Cell<Usage>,
}

/// What a reader has made of a node's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Usage {
    /// Nothing.
    Unread,
    /// It was read as a code, so names and references in it still have to be screened.
    Code,
    /// All of it is accounted for.
    Complete,
}

impl Node {
    /// An unread node.
    pub fn new(name: &str, text: &str, children: Vec<Self>) -> Self {
        Self {
            name: name.to_owned(),
            text: text.trim().to_owned(),
            children,
            usage: Cell::new(Usage::Unread),
        }
    }

    /// A nameless root with a child for each cell.
    pub fn of_row(columns: &[String], cells: &[String]) -> Self {
        let children = columns
            .iter()
            .zip(cells)
            .map(|(name, text)| Self::new(name, text, Vec::new()));
        Self::new("", "", children.collect())
    }

    /// The root of an XML document.
    ///
    /// # Errors
    /// If it is malformed or exceeds a limit.
    pub fn of_xml(bytes: &[u8], limits: &Limits) -> Result<Self, XmlError> {
        let source = Source::decode(bytes, limits)?;
        let document = source.parse(limits)?;
        Ok(Self::of_element(document.root))
    }

    fn of_element(element: Element<'_>) -> Self {
        let attributes = element.attributes.iter();
        let attributes = attributes.map(|(name, value)| Self::new(&format!("@{name}"), value, Vec::new()));
        let children = attributes.chain(element.children.into_iter().map(Self::of_element));
        Self::new(element.name, &element.text, children.collect())
    }

    /// Records a use, unless a more complete one is on record.
    pub fn mark(&self, usage: Usage) {
        self.usage.set(self.usage.get().max(usage));
    }
}
