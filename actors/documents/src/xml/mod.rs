//! A hardened, lenient reader of small XML documents.
//!
//! Devices and traders send XML that a strict parser would reject, and some input is malicious. This parser is lenient
//! about form: it accepts undeclared prefixes, a byte-order mark and leading whitespace with a finding, skips
//! processing instructions, and decodes any declared encoding that browsers support.
//!
//! It is strict about resources: size, depth, elements, attributes and text are capped, any DOCTYPE is rejected, and
//! only the five predefined entities are resolved. It does no I/O and never fetches external resources.

mod element;
mod parser;
mod source;

use std::fmt;

use thiserror::Error;

pub use element::{Document, Element};
pub use source::Source;

/// Resource limits for one document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The whole document, in bytes.
    pub bytes: usize,
    /// Nesting depth.
    pub depth: usize,
    /// Total number of elements.
    pub elements: usize,
    /// Attributes of one element.
    pub attributes: usize,
    /// Text of one element, in bytes.
    pub text: usize,
    /// Namespace prefixes in scope at the same time.
    pub prefixes: usize,
}

impl Limits {
    /// Limits for detector files. A radiation portal's record of a 30-second vehicle pass has 3.4 MB and 13,000
    /// elements. The depth allows for devices that nest each record inside the previous one.
    pub const DETECTOR_FILE: Self = Self {
        bytes: 32 << 20,
        depth: 128,
        elements: 250_000,
        attributes: 64,
        text: 4 << 20,
        prefixes: 64,
    };

    /// Limits for declarations. A typical declaration is 20 kB, or about 10 MB with the customs maximum of 999 goods
    /// items.
    pub const DECLARATION: Self = Self {
        bytes: 16 << 20,
        depth: 48,
        elements: 250_000,
        attributes: 64,
        text: 1 << 20,
        prefixes: 64,
    };
}

/// A location in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct XmlLocation {
    /// Local names from the root, joined by `/`; empty before the root.
    pub path: String,
    /// Bytes from the start of the document.
    pub offset: usize,
}

impl fmt::Display for XmlLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            write!(f, "at byte {}, outside any element", self.offset)
        } else {
            write!(f, "at byte {}, in {}", self.offset, self.path)
        }
    }
}

/// An error from decoding or parsing XML.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum XmlError {
    /// The document exceeds the size limit.
    #[error("the document has {size} bytes and the limit is {limit}; send it in parts")]
    TooLarge {
        /// The document size, in bytes.
        size: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// The document contains only whitespace and comments.
    #[error("the document has no root element; it is empty or not XML")]
    NoRoot,
    /// Not text in a supported encoding.
    #[error("the text cannot be decoded at byte {offset}: {detail}; declare its actual encoding, or send it as UTF-8")]
    Encoding {
        /// The byte offset of the error.
        offset: usize,
        /// A description of the problem.
        detail: String,
    },
    /// The document has a DOCTYPE, which could declare entities.
    #[error("a DOCTYPE was found {place}; document types are rejected because they can declare entities: remove it")]
    Doctype {
        /// The location of the DOCTYPE.
        place: XmlLocation,
    },
    /// A reference to an entity that is not predefined, or to a character that XML forbids.
    #[error(
        "the reference &{name}; {place} is not one of &lt; &gt; &amp; &apos; &quot; or a legal character: write the character itself"
    )]
    Entity {
        /// The entity name, truncated.
        name: String,
        /// The location of the reference.
        place: XmlLocation,
    },
    /// A limit other than the document size is exceeded.
    #[error("there are more than {limit} {what} {place}; simplify or split the document")]
    Limit {
        /// The kind of item being counted, such as "elements".
        what: &'static str,
        /// The limit.
        limit: usize,
        /// The location at which the limit was exceeded.
        place: XmlLocation,
    },
    /// The document ends early.
    #[error("the document ends {place}, before that element is closed; it is truncated: send it again in full")]
    Truncated {
        /// The innermost open element, and where the document ends.
        place: XmlLocation,
    },
    /// Any other well-formedness error.
    #[error("not well-formed {place}: {detail}; correct the document")]
    Malformed {
        /// A description of the problem.
        detail: String,
        /// The location of the error.
        place: XmlLocation,
    },
}

// Former names, kept for compatibility with earlier releases.
#[doc(hidden)]
pub use self::XmlLocation as Place;

#[cfg(test)]
mod tests;
