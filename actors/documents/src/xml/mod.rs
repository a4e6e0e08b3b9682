//! A hardened, lenient reader of small XML documents.
//!
//! Devices and traders write XML that a strict parser stops at, and some of it is hostile. So this reader is lenient in
//! form (a prefix that was never declared, a byte-order mark, white space or processing instructions before the root are
//! noted and read; any encoding that a document declares and browsers know is decoded) and strict in cost: size, depth,
//! elements, attributes and text are capped, a DOCTYPE is refused whole, and no entity but the five of XML itself exists. It
//! does no I/O, and nothing external is ever fetched.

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
    /// Namespace prefixes in scope at one place.
    pub prefixes: usize,
}

impl Limits {
    /// For detector files: one portal pass of half a minute is 3.4 MB and 13,000 elements. A device that puts each record into
    /// the one before gets deep.
    pub const READING: Self = Self {
        bytes: 32 << 20,
        depth: 128,
        elements: 250_000,
        attributes: 64,
        text: 4 << 20,
        prefixes: 64,
    };

    /// For declarations: a real one is 20 kB; one of 999 goods items, the most that customs takes, is about 10 MB.
    pub const DECLARATION: Self = Self {
        bytes: 16 << 20,
        depth: 48,
        elements: 250_000,
        attributes: 64,
        text: 1 << 20,
        prefixes: 64,
    };
}

/// Where something is in a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// Local names from the root, joined by `/`; empty before the root.
    pub path: String,
    /// Bytes from the start of the document.
    pub offset: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            write!(f, "at byte {}, outside any element", self.offset)
        } else {
            write!(f, "at byte {}, in {}", self.offset, self.path)
        }
    }
}

/// Why a document cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum XmlError {
    /// Larger than the limit.
    #[error("the document has {size} bytes and the limit is {limit}; send it in parts")]
    TooLarge {
        /// Its size in bytes.
        size: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// Nothing but white space and comments.
    #[error("the document has no root element; it is empty or not XML")]
    NoRoot,
    /// Not text in a supported encoding.
    #[error("the text cannot be decoded at byte {offset}: {detail}; declare its actual encoding, or send it as UTF-8")]
    Encoding {
        /// Bytes from the start.
        offset: usize,
        /// What is wrong.
        detail: String,
    },
    /// A document type, which could declare entities.
    #[error("a DOCTYPE was found {place}; document types are rejected because they can declare entities: remove it")]
    Doctype {
        /// Where.
        place: Place,
    },
    /// An entity other than the five of XML, or a character that XML forbids.
    #[error(
        "the reference &{name}; {place} is not one of &lt; &gt; &amp; &apos; &quot; or a legal character: write the character itself"
    )]
    Entity {
        /// Its name, shortened.
        name: String,
        /// Where.
        place: Place,
    },
    /// One of the other limits.
    #[error("there are more than {limit} {what} {place}; simplify or split the document")]
    Limit {
        /// What there are too many of.
        what: &'static str,
        /// The limit.
        limit: usize,
        /// Where.
        place: Place,
    },
    /// The document ends early.
    #[error("the document ends {place}, before that element is closed; it is truncated: send it again in full")]
    Truncated {
        /// The innermost open element, and where the document ends.
        place: Place,
    },
    /// Anything else that is not XML.
    #[error("not well-formed {place}: {detail}; correct the document")]
    Malformed {
        /// What is wrong.
        detail: String,
        /// Where.
        place: Place,
    },
}

#[cfg(test)]
mod tests;
