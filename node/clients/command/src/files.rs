//! File I/O helpers whose errors include the path.

use std::path::Path;

use portcullis_domain::text_file;

use crate::failure::{Exit, Failure};

/// Reads a whole file.
pub fn read(file: &Path) -> Result<Vec<u8>, Failure> {
    std::fs::read(file).map_err(|error| failure(file, format!("cannot read the file: {error}")))
}

/// Reads a text file, detecting its Unicode encoding.
pub fn read_text(file: &Path) -> Result<String, Failure> {
    let bytes = read(file)?;
    let text = text_file::decode(&bytes).map_err(|error| failure(file, error.to_string()))?;
    Ok(text.into_owned())
}

/// Writes a whole file.
pub fn write(file: &Path, content: impl AsRef<[u8]>) -> Result<(), Failure> {
    std::fs::write(file, content).map_err(|error| failure(file, format!("cannot write the file: {error}")))
}

/// Creates a failure that refers to `file`.
pub fn failure(file: &Path, message: impl Into<String>) -> Failure {
    Failure::new(Exit::Error, message).with_field(file.display().to_string())
}
