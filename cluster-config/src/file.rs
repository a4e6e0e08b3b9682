//! Reads and parses the configuration file, recording the source position of every key and value.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use portcullis_domain::text_file;
use toml::de::DeTable;

use crate::error::{ConfigError, Problem};
use crate::origin::LineIndex;
use crate::tree::{Fields, annotate_table};

/// Prevents memory exhaustion if the path points to the wrong file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads and parses a file.
pub(crate) fn read(path: &Path) -> Result<Fields, ConfigError> {
    let read_error = |source| ConfigError::Read {
        path: path.to_owned(),
        source,
    };
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(read_error)?;
    if u64::try_from(bytes.len()).is_ok_and(|length| length > FILE_BYTES_MAX) {
        return Err(read_error(io::Error::new(
            io::ErrorKind::InvalidData,
            "the file exceeds the limit of 1 MiB: check that it is a configuration file",
        )));
    }
    let text =
        text_file::decode(&bytes).map_err(|error| read_error(io::Error::new(io::ErrorKind::InvalidData, error)))?;
    parse(path, &text)
}

/// Parses the text of a file; `path` is only for messages.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Fields, ConfigError> {
    let line_index = LineIndex::new(path, text);
    match DeTable::parse(text) {
        Ok(table) => Ok(annotate_table(table.get_ref(), &|span| {
            line_index.origin_at(span.start)
        })),
        Err(error) => Err(ConfigError::Invalid(vec![Problem {
            origin: Some(line_index.origin_at(error.span().map_or(0, |span| span.start))),
            key: String::new(),
            value: None,
            what: format!("not valid TOML: {}", error.message().trim()),
        }])),
    }
}
