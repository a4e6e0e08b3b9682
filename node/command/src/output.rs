//! Where data goes: stdout, as text for people or JSON for programs. Everything else goes to stderr.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::ValueEnum;
use serde_json::Value;
use terminal_size::{Width, terminal_size_of};

use crate::csv::{self, Escape};
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::time;

static REMARKS_HAVE_TIMESTAMPS: AtomicBool = AtomicBool::new(false);

/// Output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Text and tables for people.
    Table,
    /// One JSON document; commands that follow something print one JSON object per line.
    Json,
    /// Comma-separated values, for listings and reports.
    Csv,
}

/// How to print what is usually saved as a file, such as a checkpoint or TOML.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FileFormat {
    /// The file; on a terminal, a table if the command has one.
    #[default]
    Auto,
    /// The file.
    Verbatim,
    /// One JSON document.
    Json,
}

/// Where data goes.
pub struct Output {
    format: Format,
    file_format: FileFormat,
    to: Box<dyn Write>,
    terminal: bool,
    layout: Layout,
    /// Set if this is a listing in CSV.
    csv: Option<Escape>,
}

impl Output {
    /// Standard output, in the form asked for, else in the one that fits it.
    pub fn stdout(format: Option<Format>) -> Self {
        let stdout = io::stdout();
        let terminal = stdout.is_terminal();
        let width = terminal.then(|| terminal_size_of(&stdout)).flatten();
        Self {
            format: format.unwrap_or_else(|| usual(terminal)),
            file_format: FileFormat::Auto,
            to: Box::new(stdout),
            terminal,
            csv: None,
            layout: width.map_or(Layout::unbounded(), |(Width(width), _)| Layout::terminal(width)),
        }
    }

    /// Sets how files are printed.
    pub fn with_file_format(mut self, file_format: FileFormat) -> Self {
        self.file_format = file_format;
        self
    }

    /// Says that the command is a listing, which can print CSV. Other commands print text instead.
    pub fn allow_csv(&mut self, escape: Escape) {
        self.csv = (self.format == Format::Csv).then_some(escape);
    }

    /// Whether it prints JSON.
    pub fn is_json(&self) -> bool {
        self.format == Format::Json
    }

    /// Whether it prints CSV.
    pub fn is_csv(&self) -> bool {
        self.csv.is_some()
    }

    /// One document: `json` for programs, `text` for people.
    pub fn document(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        if let Some(escape) = self.csv {
            let (csv, notes) = csv::collect(escape, || text(Layout::csv()));
            notes.lines().filter(|line| !line.trim().is_empty()).for_each(remark);
            return self.write(&csv);
        }
        let text = match (self.format, self.terminal) {
            (Format::Table | Format::Csv, _) => text(self.layout),
            (Format::Json, true) => format!("{:#}", json()),
            (Format::Json, false) => json().to_string(),
        };
        self.line(&text)
    }

    /// One element of a stream: one JSON object a line for programs, text for people.
    pub fn element(
        &mut self,
        json: impl FnOnce() -> Value,
        text: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        let line = match self.format {
            Format::Table | Format::Csv => text(self.layout),
            Format::Json => json().to_string(),
        };
        self.line(&line)
    }

    /// A file's `text`, or `json` if the command line asks for that.
    pub fn file(&mut self, json: impl FnOnce() -> Value, text: &str) -> Result<(), Failure> {
        self.file_or_table(json, text, |_| text.to_owned())
    }

    /// The same, with a `table` for a terminal.
    pub fn file_or_table(
        &mut self,
        json: impl FnOnce() -> Value,
        text: &str,
        table: impl FnOnce(Layout) -> String,
    ) -> Result<(), Failure> {
        let text = match (self.file_format, self.terminal) {
            (FileFormat::Json, true) => format!("{:#}", json()),
            (FileFormat::Json, false) => json().to_string(),
            (FileFormat::Auto, true) => table(self.layout),
            (FileFormat::Auto, false) | (FileFormat::Verbatim, _) => text.to_owned(),
        };
        self.line(&text)
    }

    /// A text that is the same for people and programs, such as a file.
    pub fn verbatim(&mut self, text: &str) -> Result<(), Failure> {
        self.line(text)
    }

    fn line(&mut self, text: &str) -> Result<(), Failure> {
        self.write(&format!("{}\n", text.trim_end()))
    }

    /// Exactly this text, with its own line ends.
    pub fn write(&mut self, text: &str) -> Result<(), Failure> {
        self.to
            .write_all(text.as_bytes())
            .and_then(|()| self.to.flush())
            .map_err(|error| match error.kind() {
                // Whoever read has seen enough, as `head` does.
                io::ErrorKind::BrokenPipe => Failure::silent(Exit::Ok),
                _ => Failure::new(Exit::Error, format!("cannot write the output: {error}")).field("stdout"),
            })
    }
}

/// The form that fits where the output goes.
pub fn usual(terminal: bool) -> Format {
    if terminal { Format::Table } else { Format::Json }
}

/// Starts every further remark and error of this process with the time. For services, whose standard error is a log.
pub fn timestamp_remarks() {
    REMARKS_HAVE_TIMESTAMPS.store(true, Ordering::Relaxed);
}

/// A remark for people, beside the data.
pub fn remark(text: impl AsRef<str>) {
    let prefix = match REMARKS_HAVE_TIMESTAMPS.load(Ordering::Relaxed) {
        true => time::with_day(time::now()) + "  ",
        false => String::new(),
    };
    // Nobody to tell is no reason to stop.
    let _ = writeln!(io::stderr(), "{prefix}{}", text.as_ref());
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
