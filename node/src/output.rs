//! Where data goes: stdout, as text for people or JSON for programs. Everything else goes to stderr.

use std::io::{self, IsTerminal, Write};

use clap::ValueEnum;
use serde_json::Value;
use terminal_size::{Width, terminal_size_of};

use crate::failure::{Exit, Failure};
use crate::layout::Layout;

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Text and tables for people.
    Table,
    /// One JSON document; commands that follow something print one JSON object per line.
    Json,
}

/// Where data goes.
pub(crate) struct Output {
    format: Format,
    to: Box<dyn Write>,
    terminal: bool,
    layout: Layout,
}

impl Output {
    /// Standard output, in the form asked for, else in the one that fits it.
    pub(crate) fn stdout(format: Option<Format>) -> Self {
        let stdout = io::stdout();
        let terminal = stdout.is_terminal();
        let width = terminal.then(|| terminal_size_of(&stdout)).flatten();
        Self {
            format: format.unwrap_or_else(|| usual(terminal)),
            to: Box::new(stdout),
            terminal,
            layout: width.map_or(Layout::unbounded(), |(Width(width), _)| Layout::terminal(width)),
        }
    }

    /// One document: `json` for programs, `text` for people.
    pub(crate) fn document(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        let text = match (self.format, self.terminal) {
            (Format::Table, _) => text(self.layout),
            (Format::Json, true) => format!("{:#}", json()),
            (Format::Json, false) => json().to_string(),
        };
        self.line(&text)
    }

    /// One element of a stream: one JSON object a line for programs, text for people.
    pub(crate) fn element(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        let line = match self.format {
            Format::Table => text(self.layout),
            Format::Json => json().to_string(),
        };
        self.line(&line)
    }

    /// A text that is the same for people and programs, such as a file.
    pub(crate) fn verbatim(&mut self, text: &str) -> Result<(), Failure> {
        self.line(text)
    }

    fn line(&mut self, text: &str) -> Result<(), Failure> {
        writeln!(self.to, "{}", text.trim_end())
            .and_then(|()| self.to.flush())
            .map_err(|error| match error.kind() {
                // Whoever read has seen enough, as `head` does.
                io::ErrorKind::BrokenPipe => Failure::silent(Exit::Ok),
                _ => Failure::new(Exit::Error, format!("cannot write the output: {error}")).field("stdout"),
            })
    }
}

/// The form that fits where the output goes.
pub(crate) fn usual(terminal: bool) -> Format {
    if terminal { Format::Table } else { Format::Json }
}

/// A remark for people, beside the data.
pub(crate) fn remark(text: impl AsRef<str>) {
    // Nobody to tell is no reason to stop.
    let _ = writeln!(io::stderr(), "{}", text.as_ref());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_at_a_terminal_get_tables_and_pipes_get_json() {
        assert_eq!(usual(true), Format::Table);
        assert_eq!(usual(false), Format::Json);
    }
}
