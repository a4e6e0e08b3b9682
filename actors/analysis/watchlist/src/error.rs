//! Errors from parsing and querying watch lists.

use portcullis_documents::xml::XmlError;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::text_file::TextDecodeError;
use thiserror::Error;

/// An error from parsing a watch list file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.detail())]
pub enum ListError {
    /// The file has no content, or a header and no rows.
    Empty,
    /// The file ends early.
    Truncated(String),
    /// A size limit is exceeded.
    TooLarge {
        /// The unit of the limit.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// The file is not in a supported format.
    Unsupported(String),
    /// The file comes from a known publisher, but is not the one to import.
    OtherFile {
        /// A description of the file.
        file: &'static str,
        /// Advice on which file to import instead.
        advice: &'static str,
    },
    /// The file has names in unrecognised columns, which would not be screened.
    UnreadNames(String),
    /// A row of a table is invalid.
    Row {
        /// The 1-based line or row number.
        line: u64,
        /// The problem and its remedy.
        problem: String,
    },
    /// An entry of the list is invalid.
    Entry {
        /// The entry's reference.
        id: String,
        /// The problem.
        problem: String,
    },
    /// An OFAC alias file was given without the main file that it refers to.
    AliasesWithoutList,
    /// The workbook is damaged.
    Workbook(String),
    /// The text encoding is not supported.
    #[error(transparent)]
    Text(#[from] TextDecodeError),
    /// The XML is invalid.
    #[error(transparent)]
    Xml(XmlError),
}

impl ListError {
    /// Returns the message in translatable form.
    pub fn detail(&self) -> Detail {
        match self {
            Self::Empty => detail!("watch-file-empty"),
            Self::Truncated(quote) => detail!("watch-file-truncated", quote),
            Self::TooLarge { what, limit } => detail!("watch-file-limit", limit, what = Detail::from_phrase(what)),
            Self::Unsupported(cause) => detail!("watch-file-unsupported", cause = Detail::from_phrase(cause)),
            Self::OtherFile { file, advice } => detail!(
                "watch-file-other",
                file = Detail::from_phrase(file),
                advice = Detail::from_phrase(advice)
            ),
            Self::UnreadNames(quote) => detail!("watch-file-unread-names", quote),
            Self::Row { line, problem } => detail!("watch-file-row", line, quote = problem),
            Self::Entry { id, problem } => detail!("watch-file-entry", id, quote = problem),
            Self::AliasesWithoutList => detail!("watch-file-aliases-alone"),
            Self::Workbook(quote) => detail!("watch-file-workbook-damaged", quote),
            Self::Text(error) => error.detail(),
            Self::Xml(error) => error.detail(),
        }
    }
}

impl From<XmlError> for ListError {
    fn from(error: XmlError) -> Self {
        match error {
            XmlError::Truncated { place } => Self::Truncated(format!("it ends {place}")),
            other => Self::Xml(other),
        }
    }
}

/// A [`ListError`] with the name of its file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.detail())]
pub struct FileError {
    /// The name that the caller gave the file.
    pub file: String,
    /// The cause.
    pub error: ListError,
}

impl FileError {
    /// Returns the message in translatable form.
    pub fn detail(&self) -> Detail {
        detail!("watch-file-error", file = self.file, cause = self.error.detail())
    }
}

/// An invalid name or identifier query. An invalid query is never reported as "no hits".
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum QueryError {
    /// Nothing is left after normalisation.
    #[error("the query has no letters or digits; enter a name or an identifier")]
    Empty,
    /// The query exceeds [`MAX_NAME_CHARS`](crate::MAX_NAME_CHARS).
    #[error(
        "the query is longer than {} characters; enter one name or identifier, without the address",
        crate::MAX_NAME_CHARS
    )]
    TooLong,
}
