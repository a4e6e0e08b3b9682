//! Finds a drill by name among the built-in ones, or reads it from a file.

use std::io::Read as _;

use portcullis_config::{DrillFile, SHIPPED_DRILLS, drill_from_toml};
use portcullis_domain::drill::PLAN_MAX;

use crate::failure::{Exit, Failure};

/// `PLAN_MAX` limits a drill's text in UTF-8. The file may use another encoding, with up to four bytes per character.
const MAX_FILE_BYTES: usize = 4 * PLAN_MAX;

/// Returns the built-in drills.
pub(crate) fn built_in() -> impl Iterator<Item = DrillFile> {
    SHIPPED_DRILLS.iter().filter_map(|text| drill_from_toml(text).ok())
}

/// Returns the built-in drill called `name`, or else reads a drill from the file at that path.
pub(crate) fn find(name: &str) -> Result<DrillFile, Failure> {
    let invalid = |error: String| {
        Failure::new(Exit::Usage, format!("Invalid drill file: {error}"))
            .with_field(name)
            .with_hint("see an example: portcullis drill show leader-lost")
    };
    if let Some(drill) = built_in().find(|drill| drill.name == name) {
        return Ok(drill);
    }
    let mut bytes = Vec::new();
    let read = std::fs::File::open(name).and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|error| {
        Failure::new(
            Exit::NotFound,
            format!("No built-in drill has this name, and it cannot be read as a file: {error}"),
        )
        .with_field(name)
        .with_hint("list the built-in drills: portcullis drill ls")
    })?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(invalid(format!("it is longer than the limit of {PLAN_MAX} bytes")));
    }
    drill_from_toml(&bytes).map_err(|error| invalid(error.to_string()))
}
