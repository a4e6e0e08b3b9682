//! Compile errors and their positions.

use thiserror::Error;

/// The number of characters that an excerpt shows on each side of the error.
const CONTEXT_CHARS: usize = 50;

/// An error in the source text of a rule.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("line {line}, column {column}: {message}")]
pub struct CompileError {
    /// The 1-based line number.
    pub line: usize,
    /// The 1-based column, in characters.
    pub column: usize,
    /// Describes the problem and, where possible, suggests a fix.
    pub message: String,
}

impl CompileError {
    /// Creates an error at a byte offset in `source`.
    pub(crate) fn at(source: &str, offset: usize, message: impl Into<String>) -> Self {
        let (mut line, mut column) = (1, 1);
        for (_, c) in source.char_indices().take_while(|(at, _)| *at < offset) {
            (line, column) = if c == '\n' { (line + 1, 1) } else { (line, column + 1) };
        }
        Self {
            line,
            column,
            message: message.into(),
        }
    }

    /// Formats two lines for terminal output: the text of `source` around the error, and a caret under the error
    /// position.
    pub fn excerpt(&self, source: &str) -> String {
        let line = source.lines().nth(self.line.saturating_sub(1)).unwrap_or_default();
        let chars_before_error = self.column.saturating_sub(1);
        let indent = chars_before_error.min(CONTEXT_CHARS);
        let shown = line
            .chars()
            .skip(chars_before_error - indent)
            .take(indent + CONTEXT_CHARS);
        let shown: String = shown.map(|c| if c.is_control() { ' ' } else { c }).collect();
        format!("{shown}\n{}^", " ".repeat(indent))
    }
}
