//! `portcullis lane outlook` with port files or changes to try: compares the results side by side.

mod changes;
mod live;
mod page;
mod port_files;
mod table;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_config::PortTime;
use portcullis_domain::id::Timestamp;
use portcullis_planning::outlook::Rehearsal;

use self::changes::Changes;
use super::port_time::PortZone;
use crate::cli::files;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

const HOUR_MS: u64 = 3_600_000;
/// The assumptions that hold for files and for the live port.
const DEFINITIONS: [&str; 2] = [
    "A wait lasts from being ready until the pass starts, also through closed hours. What is left over waits until \
     the end.",
    "A container without a deadline is due at the service standard. A lane's use is a share of its open time.",
];

/// The arguments of `portcullis lane outlook` that concern port files and changes.
#[derive(Debug, Clone, Args)]
pub(super) struct RehearsalArgs {
    /// Port files to play and compare instead of the live port: up to four, or two with a change to try.
    #[arg(value_name = "FILE", conflicts_with = "queue")]
    pub(super) files: Vec<PathBuf>,
    /// Days of a file to play, up to 28.
    #[arg(long, value_name = "COUNT", default_value_t = 7, requires = "files", value_parser = clap::value_parser!(u8).range(1..=28))]
    days: u8,
    /// First day to play, such as We or 2027-03-01; by default the file's.
    #[arg(long, value_name = "DAY", requires = "files")]
    first_day: Option<PortTime>,
    /// Changes to try.
    #[command(flatten)]
    changes: Changes,
    /// Runs of each file, up to 25.
    #[arg(long, value_name = "COUNT", default_value_t = 5, requires = "files", value_parser = clap::value_parser!(u64).range(1..=25))]
    runs: u64,
    /// Seed of the first run.
    #[arg(long, default_value_t = 1, requires = "files")]
    seed: u64,
    /// Save the comparison as a page with charts, such as week.html, or the live port as a file, such as port.toml.
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
}

/// The results of one terminal in one column.
struct Played {
    name: String,
    /// `None` for the live port.
    file: Option<PathBuf>,
    is_changed: bool,
    terminal: String,
    zone: PortZone,
    period: Range<Timestamp>,
    rehearsal: Rehearsal,
}

/// The results of all columns.
struct Comparison {
    /// In the order of the columns.
    played: Vec<Played>,
    /// The length of each step of the queues.
    step_ms: u64,
    runs: u64,
    /// `None` for the live port.
    seed: Option<u64>,
    assumptions: Vec<String>,
    /// The commands that make the tried changes to the live port.
    commands: Vec<String>,
}

impl RehearsalArgs {
    /// Returns whether the live port is to be changed or saved, instead of showing its plain outlook.
    pub(super) fn tries_or_saves(&self) -> bool {
        !self.changes.is_empty() || self.to.is_some()
    }

    pub(super) fn play_files(&self, output: &mut Output, terminal: Option<&str>) -> Result<Exit, Failure> {
        let page = self.page_path()?;
        port_files::compare(self, terminal)?.present(output, page)
    }

    /// An empty `terminal` means all.
    pub(super) async fn run_live(
        &self,
        cluster: &Cluster,
        output: &mut Output,
        terminal: String,
    ) -> Result<Exit, Failure> {
        let port_file = self.to.as_deref().filter(|file| has_extension(file, "toml"));
        if let Some(file) = port_file.filter(|_| self.changes.is_empty()) {
            return live::save(cluster, output, terminal, file).await;
        }
        let page = self.page_path()?;
        let comparison = live::compare(cluster, &self.changes, terminal).await?;
        comparison.present(output, page)
    }

    fn page_path(&self) -> Result<Option<&Path>, Failure> {
        match self.to.as_deref() {
            Some(file) if !has_extension(file, "html") => {
                let message = format!("{} does not end in .html", file.display());
                Err(Failure::usage("--to", message)
                    .with_hint("for the figures alone, use -o json")
                    .with_hint("without files and changes, --to port.toml saves the live port"))
            }
            page => Ok(page),
        }
    }
}

impl Comparison {
    /// Groups the results by terminal.
    fn terminals(&self) -> BTreeMap<&str, Vec<&Played>> {
        let mut terminals: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for played in &self.played {
            terminals.entry(played.terminal.as_str()).or_default().push(played);
        }
        terminals
    }

    fn present(&self, output: &mut Output, page: Option<&Path>) -> Result<Exit, Failure> {
        if let Some(file) = page {
            files::write(file, page::render(self))?;
            print_stderr(format!("saved {}", file.display()));
        }
        output.print_document(|| table::to_json(self), |layout| table::render(self, layout))?;
        Ok(Exit::Ok)
    }
}

fn has_extension(file: &Path, extension: &str) -> bool {
    file.extension().unwrap_or_default().eq_ignore_ascii_case(extension)
}
