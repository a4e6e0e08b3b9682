//! Errors from parsing and querying watch lists.

use portcullis_documents::xml::XmlError;
use portcullis_domain::text_file::TextDecodeError;
use thiserror::Error;

/// An error from parsing a watch list file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ListError {
    /// The file has no content, or a header and no rows.
    #[error("the file is empty or has no entries; download or export it again")]
    Empty,
    /// The file ends early.
    #[error("the file is truncated: {0}; download or export it again")]
    Truncated(String),
    /// A size limit is exceeded.
    #[error("the file has more than {limit} {what}; split it into several files")]
    TooLarge {
        /// The unit of the limit.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// The file is not in a supported format.
    #[error(
        "the file is not a supported watch list: {0}; use an OFAC, UN, EU, UK, US Consolidated Screening List or OpenSanctions file, or a CSV or xlsx table with a Name, Vessel, IMO or Container column"
    )]
    Unsupported(String),
    /// The file comes from a known publisher, but is not the one to import.
    #[error("this is {file}; {advice}")]
    OtherFile {
        /// A description of the file.
        file: &'static str,
        /// Advice on which file to import instead.
        advice: &'static str,
    },
    /// The file has names in unrecognised columns, which would not be screened.
    #[error(
        "{0}; give columns of names the header Name or Aliases, and remove the others or give them the header Comment"
    )]
    UnreadNames(String),
    /// A row of a table is invalid.
    #[error("line {line}: {problem}")]
    Row {
        /// The 1-based line or row number.
        line: u64,
        /// The problem and its remedy.
        problem: String,
    },
    /// An entry of the list is invalid.
    #[error("entry {id}: {problem}; correct the file or download it again")]
    Entry {
        /// The entry's reference.
        id: String,
        /// The problem.
        problem: String,
    },
    /// An OFAC alias file was given without the main file that it refers to.
    #[error("this OFAC alias file (alt.csv) needs the sdn.csv of the same date; pass both files, each once")]
    AliasesWithoutList,
    /// The workbook is damaged.
    #[error("the Excel workbook is truncated or damaged: {0}; save it again, or export it as CSV")]
    Workbook(String),
    /// The text encoding is not supported.
    #[error(transparent)]
    Text(#[from] TextDecodeError),
    /// The XML is invalid.
    #[error(transparent)]
    Xml(XmlError),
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
#[error("{file}: {error}")]
pub struct FileError {
    /// The name that the caller gave the file.
    pub file: String,
    /// The cause.
    pub error: ListError,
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
