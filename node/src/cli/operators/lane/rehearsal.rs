//! `portcullis lane outlook FILE...`: plays port files without a cluster, and compares them.

mod changes;
mod page;
mod table;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_config::{PortFile, PortTerminal, PortTime, Timetable};
use portcullis_domain::id::{TerminalId, Timestamp};
use portcullis_planning::outlook::{Rehearsal, RehearsalPlan};

use self::changes::Changes;
use super::port_time::{PortZone, format_minutes};
use crate::cli::files;
use crate::cli::operators::config::to_failure;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

const HOUR_MS: u64 = 3_600_000;
/// A chart has styles for this many curves.
const SCENARIOS_MAX: usize = 4;

/// The arguments of `portcullis lane outlook` that concern port files.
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
    /// Also save the comparison as a page with charts, such as week.html.
    #[arg(long, value_name = "FILE", requires = "files")]
    to: Option<PathBuf>,
}

/// A port file, as written or with the changes to try.
struct Scenario {
    name: String,
    file: PathBuf,
    is_changed: bool,
    port: PortFile,
    zone: PortZone,
}

/// The results of one terminal in one scenario.
struct Played<'a> {
    scenario: &'a Scenario,
    terminal: &'a PortTerminal,
    period: Range<Timestamp>,
    /// The number of vessels and listed containers that bring nothing in the period.
    left_out: usize,
    rehearsal: Rehearsal,
}

/// The results of all scenarios.
struct Comparison<'a> {
    args: &'a RehearsalArgs,
    /// Not empty, and in the order of the scenarios.
    played: Vec<Played<'a>>,
}

pub(super) fn run(output: &mut Output, args: &RehearsalArgs, terminal: Option<&str>) -> Result<Exit, Failure> {
    if let Some(file) = args.to.as_deref().filter(|file| !is_html(file)) {
        let message = format!("{} does not end in .html", file.display());
        return Err(Failure::usage("--to", message).with_hint("for the figures alone, use -o json"));
    }
    let scenarios = load_scenarios(args)?;
    let mut timetables = Vec::new();
    for scenario in &scenarios {
        let all = scenario
            .port
            .timetables(args.days)
            .map_err(|error| files::failure(&scenario.file, error.to_string()).with_hint("play fewer --days"))?;
        timetables.extend(all.into_iter().map(|timetable| (scenario, timetable)));
    }
    if let Some(name) = terminal {
        timetables.retain(|(_, timetable)| timetable.terminal.id.as_str() == name);
        if timetables.is_empty() {
            return Err(Failure::usage("--terminal", format!("no file has a terminal {name:?}")));
        }
    }
    let played = Vec::from_iter(
        timetables
            .iter()
            .map(|(scenario, timetable)| play(scenario, timetable, args)),
    );
    let comparison = Comparison { args, played };
    if let Some(file) = &args.to {
        files::write(file, page::render(&comparison))?;
        print_stderr(format!("saved {}", file.display()));
    }
    output.print_document(
        || table::to_json(&comparison),
        |layout| table::render(&comparison, layout),
    )?;
    Ok(Exit::Ok)
}

fn is_html(file: &Path) -> bool {
    file.extension().unwrap_or_default().eq_ignore_ascii_case("html")
}

fn load_scenarios(args: &RehearsalArgs) -> Result<Vec<Scenario>, Failure> {
    let variants: &[bool] = if args.changes.is_empty() {
        &[false]
    } else {
        &[false, true]
    };
    if args.files.len() * variants.len() > SCENARIOS_MAX {
        let message = "too many files: give up to four, or two with a change to try";
        return Err(Failure::usage("FILE", message));
    }
    let mut scenarios = Vec::new();
    for file in &args.files {
        let mut port = PortFile::load(file).map_err(|error| to_failure(&error, file))?;
        port.first_day = args
            .first_day
            .map_or(port.first_day, |day| day.day_from(port.first_day));
        let namesakes = args.files.iter().filter(|other| other.file_stem() == file.file_stem());
        let name = match namesakes.count() {
            1 => file.file_stem().unwrap_or_default().to_string_lossy(),
            _ => file.to_string_lossy(),
        };
        for &is_changed in variants {
            if is_changed {
                args.changes.apply(&mut port, file)?;
            }
            scenarios.push(Scenario {
                name: format!("{name}{}", if is_changed { ", changed" } else { "" }),
                file: file.clone(),
                is_changed,
                zone: PortZone::named(port.time_zone.iana_name().unwrap_or_default())?,
                port: port.clone(),
            });
        }
    }
    Ok(scenarios)
}

fn play<'a>(scenario: &'a Scenario, timetable: &Timetable<'a>, args: &RehearsalArgs) -> Played<'a> {
    let plan = RehearsalPlan {
        horizon_ms: timetable.period.end.millis_since(timetable.period.start),
        step_ms: args.step_ms(),
        absent_share: f64::from(timetable.terminal.absent_percent) / 100.0,
        runs: args.runs,
        seed: args.seed,
    };
    Played {
        scenario,
        terminal: timetable.terminal,
        period: timetable.period.clone(),
        left_out: timetable.left_out,
        rehearsal: Rehearsal::play(&plan, |random| timetable.draw(random)),
    }
}

impl RehearsalArgs {
    /// Returns the step of the queue's curve, which gives it about 50 points.
    fn step_ms(&self) -> u64 {
        match self.days {
            ..=2 => HOUR_MS,
            3..=7 => 3 * HOUR_MS,
            _ => 12 * HOUR_MS,
        }
    }
}

impl Comparison<'_> {
    /// Groups the results by terminal.
    fn terminals(&self) -> BTreeMap<&TerminalId, Vec<&Played<'_>>> {
        let mut terminals: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for played in &self.played {
            terminals.entry(&played.terminal.id).or_default().push(played);
        }
        terminals
    }

    fn assumptions(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for played in self.played.iter().filter(|played| !played.scenario.is_changed) {
            lines.push(played.assumptions());
        }
        if !self.args.changes.is_empty() {
            lines.push(format!("Changed: {}.", self.args.changes.describe()));
        }
        let (runs, seed) = (self.args.runs, self.args.seed);
        lines.extend([
            format!(
                "Runs: {runs}, from seed {seed}. A figure is their median, with the lowest and highest in brackets."
            ),
            "Runs differ in the containers that are selected, the trucks, and each pass's length, by about 25 %."
                .into(),
            "The port starts empty. Vessels are punctual, no lane breaks down, and nothing is scanned twice.".into(),
            "A wait lasts from being ready until the pass starts, also through closed hours. What is left over waits \
             until the end."
                .into(),
            "A container without a deadline is due at the service standard. A lane's use is a share of its open time."
                .into(),
        ]);
        lines
    }
}

impl Played<'_> {
    fn assumptions(&self) -> String {
        let (terminal, zone) = (self.terminal, &self.scenario.zone);
        let mut text = format!(
            "{}, {}: {} to {}, with {} % scanned, {} % of call-ups missed, and a service standard of {}.",
            self.scenario.name,
            terminal.id,
            zone.long(self.period.start.0),
            zone.long(self.period.end.0),
            terminal.scanned_percent,
            terminal.absent_percent,
            format_minutes(terminal.service_standard_ms),
        );
        if self.left_out > 0 {
            text += &format!(" Vessels and listed containers outside these days: {}.", self.left_out);
        }
        text
    }
}
