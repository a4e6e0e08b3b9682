//! Errors from loading a configuration.

use std::fmt;
use std::path::PathBuf;

use thiserror::Error;

use crate::origin::Origin;

/// A failure to load the configuration.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The file could not be read.
    #[error("cannot read the configuration file {}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: std::io::Error,
    },
    /// The configuration is invalid. Contains at least one problem.
    #[error("{}", listed(.0))]
    Invalid(Vec<Problem>),
}

impl ConfigError {
    /// Returns all validation problems. The slice is empty if the file could not be read.
    pub fn problems(&self) -> &[Problem] {
        match self {
            Self::Read { .. } => &[],
            Self::Invalid(problems) => problems,
        }
    }
}

/// A single validation problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The source of the key or value, or `None` if it is missing.
    pub origin: Option<Origin>,
    /// The full key path. Empty for a TOML syntax error.
    pub key: String,
    /// The value, shortened; `None` for an unknown or missing key.
    pub value: Option<String>,
    /// A description of the problem, the expected value and how to fix it.
    pub what: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(origin) = &self.origin {
            write!(f, "{origin}: ")?;
        }
        if !self.key.is_empty() {
            write!(f, "{}", self.key)?;
            if let Some(value) = &self.value {
                write!(f, " = {value}")?;
            }
            f.write_str(": ")?;
        }
        f.write_str(&self.what)
    }
}

/// Formats a single problem on its own, or several as a list under a heading.
fn listed(problems: &[Problem]) -> String {
    match problems {
        [only] => only.to_string(),
        many => many.iter().fold(
            format!("the configuration has {} problems", many.len()),
            |text, problem| format!("{text}\n  {problem}"),
        ),
    }
}
