//! Document format detection, shared by all intake paths.

use portcullis_documents::container_list::may_be_list;

use crate::layout::Layout;
use crate::read::is_interchange;
use crate::syntax::{is_json, xml_root};

/// A document format, which determines the parser to use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Format {
    /// A UN/EDIFACT interchange.
    Edifact,
    /// A CSV or xlsx list of containers.
    List,
    /// XML or JSON that a [`Layout`] describes, such as the files of the ASYCUDA customs system.
    Structured,
    /// A WCO declaration. Also the fallback for unrecognised input, because the WCO parser's error message names the
    /// actual file type.
    Wco,
}

impl Format {
    /// Detects the format of `content`. `mapping` is the column mapping or layout supplied with the document, or empty.
    pub fn detect(content: &[u8], mapping: &[u8]) -> Self {
        // A mapping that contains `=` is taken to be a TOML layout. It is not validated here, so that the layout parser
        // can report any error.
        let has_layout = |root: String| mapping.contains(&b'=') || Layout::built_in(&root).is_some();
        if is_interchange(content) {
            Self::Edifact
        } else if is_json(content) || xml_root(content).is_some_and(has_layout) {
            Self::Structured
        } else if may_be_list(content) {
            Self::List
        } else {
            Self::Wco
        }
    }

    /// Returns whether this format's parser accepts a column mapping or a layout.
    pub fn accepts_mapping(self) -> bool {
        matches!(self, Self::List | Self::Structured)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_format_from_content_and_layout() {
        for (content, mapping, format) in [
            ("UNB+UNOA:2+A+B+260301:1200+1'", "", Format::Edifact),
            ("Container,Goods\nMSKU1234565,Tea\n", "", Format::List),
            (
                "\u{feff}<?xml version='1.0'?>\n<!-- <a> --><x:AWMDS>",
                "",
                Format::Structured,
            ),
            ("<Declaration/>", "Column,Meaning", Format::Wco),
            ("<Declaration/>", "name = 'own'", Format::Structured),
            ("{\"bills\": []}", "", Format::Structured),
            ("%PDF-1.7\n", "", Format::Wco),
        ] {
            assert_eq!(
                Format::detect(content.as_bytes(), mapping.as_bytes()),
                format,
                "{content}"
            );
        }
    }
}
