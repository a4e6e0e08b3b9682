//! Tracks the source of each configuration value.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The source of a key or value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// The built-in default.
    Default,
    /// The configuration file.
    File {
        /// The file path, as given by the caller.
        path: Arc<Path>,
        /// The 1-based line number.
        line: usize,
        /// The 1-based column, in characters.
        column: usize,
    },
    /// The environment variable with this name.
    Environment(Arc<str>),
    /// A command-line override of this key.
    Override(Arc<str>),
}

impl Origin {
    /// Formats `key` in the syntax of this origin's layer, so that users can copy a suggestion verbatim.
    pub(crate) fn format_key(&self, key: &str) -> String {
        match self {
            Self::Environment(_) => env_var_name(key),
            Self::Default | Self::File { .. } | Self::Override(_) => key.to_owned(),
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { path, line, column } => write!(f, "{}:{line}:{column}", path.display()),
            Self::Environment(variable) => write!(f, "environment {variable}"),
            Self::Override(key) => write!(f, "--set {key}"),
        }
    }
}

/// A key of the effective configuration, with its value and origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Setting {
    /// The full key path, such as `lanes[0].devices[1].kind`.
    pub key: String,
    /// The value as TOML.
    pub value: String,
    /// The layer that supplied the effective value.
    pub origin: Origin,
}

/// The prefix of configuration environment variables.
pub(crate) const ENV_PREFIX: &str = "PORTCULLIS_";

/// Returns the name of the environment variable that sets `key`.
pub(crate) fn env_var_name(key: &str) -> String {
    format!("{ENV_PREFIX}{}", key.replace('.', "__").to_ascii_uppercase())
}

/// Maps byte offsets in a file to lines and columns.
pub(crate) struct LineIndex {
    path: Arc<Path>,
    line_starts: Vec<usize>,
    text: Arc<str>,
}

impl LineIndex {
    pub(crate) fn new(path: &Path, text: &str) -> Self {
        let line_starts = std::iter::once(0)
            .chain(text.match_indices('\n').map(|(at, _)| at + 1))
            .collect();
        Self {
            path: PathBuf::from(path).into(),
            line_starts,
            text: text.into(),
        }
    }

    pub(crate) fn origin_at(&self, offset: usize) -> Origin {
        let line = self.line_starts.partition_point(|start| *start <= offset).max(1);
        let start = self.line_starts.get(line - 1).copied().unwrap_or(0);
        // Count characters rather than bytes, as editors do.
        let column = self.text.get(start..offset).map_or(0, |before| before.chars().count()) + 1;
        Origin::File {
            path: Arc::clone(&self.path),
            line,
            column,
        }
    }
}
