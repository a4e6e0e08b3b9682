//! Compile errors and their positions.

use thiserror::Error;

/// Characters that an excerpt shows on each side of the position.
const CONTEXT: usize = 50;

/// Why a text is not a valid rule.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("line {line}, column {column}: {message}")]
pub struct CompileError {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// What is wrong and, where possible, what to write instead.
    pub message: String,
}

impl CompileError {
    /// An error at a byte offset of the source.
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

    /// Two lines for a terminal: the part of `source` around the error, and a caret under its position.
    pub fn excerpt(&self, source: &str) -> String {
        let line = source.lines().nth(self.line.saturating_sub(1)).unwrap_or_default();
        let before = self.column.saturating_sub(1);
        let indent = before.min(CONTEXT);
        let shown = line.chars().skip(before - indent).take(indent + CONTEXT);
        let shown: String = shown.map(|c| if c.is_control() { ' ' } else { c }).collect();
        format!("{shown}\n{}^", " ".repeat(indent))
    }
}
