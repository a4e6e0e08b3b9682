//! Plays port files without a cluster.

use std::path::PathBuf;

use portcullis_config::{PortFile, Timetable};
use portcullis_planning::outlook::{Rehearsal, RehearsalPlan};

use super::{Comparison, DEFINITIONS, HOUR_MS, Played, RehearsalArgs};
use crate::cli::files;
use crate::cli::operators::config::to_failure;
use crate::cli::operators::lane::port_time::{PortZone, format_minutes};
use crate::failure::Failure;

/// A chart has styles for this many curves.
const SCENARIOS_MAX: usize = 4;

/// A port file, as written or with the changes to try.
struct Scenario {
    name: String,
    file: PathBuf,
    is_changed: bool,
    port: PortFile,
    zone: PortZone,
}

pub(super) fn compare(args: &RehearsalArgs, terminal: Option<&str>) -> Result<Comparison, Failure> {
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
    let (mut played, mut assumptions) = (Vec::new(), Vec::new());
    for (scenario, timetable) in &timetables {
        played.push(play(scenario, timetable, args));
        assumptions.extend((!scenario.is_changed).then(|| describe(scenario, timetable)));
    }
    let (runs, seed) = (args.runs, args.seed);
    assumptions.extend(args.changes.describe());
    assumptions.extend([
        format!("Runs: {runs}, from seed {seed}. A figure is their median, with the lowest and highest in brackets."),
        "Runs differ in the containers that are selected, the trucks, and each pass's length, by about 25 %.".into(),
        "The port starts empty. Vessels are punctual, no lane breaks down, and nothing is scanned twice.".into(),
    ]);
    assumptions.extend(DEFINITIONS.map(str::to_owned));
    Ok(Comparison {
        played,
        step_ms: step_ms(args.days),
        runs,
        seed: Some(seed),
        assumptions,
        commands: Vec::new(),
    })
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

fn play(scenario: &Scenario, timetable: &Timetable<'_>, args: &RehearsalArgs) -> Played {
    let plan = RehearsalPlan {
        horizon_ms: timetable.period.end.millis_since(timetable.period.start),
        step_ms: step_ms(args.days),
        absent_share: f64::from(timetable.terminal.absent_percent) / 100.0,
        runs: args.runs,
        seed: args.seed,
    };
    Played {
        name: scenario.name.clone(),
        file: Some(scenario.file.clone()),
        is_changed: scenario.is_changed,
        terminal: timetable.terminal.id.to_string(),
        zone: scenario.zone.clone(),
        period: timetable.period.clone(),
        rehearsal: Rehearsal::play(&plan, |random| timetable.draw(random)),
    }
}

/// Returns the step of the queue's curve, which gives it about 50 points.
fn step_ms(days: u8) -> u64 {
    match days {
        ..=2 => HOUR_MS,
        3..=7 => 3 * HOUR_MS,
        _ => 12 * HOUR_MS,
    }
}

fn describe(scenario: &Scenario, timetable: &Timetable<'_>) -> String {
    let (terminal, zone) = (timetable.terminal, &scenario.zone);
    let mut text = format!(
        "{}, {}: {} to {}, with {} % scanned, {} % of call-ups missed, and a service standard of {}.",
        scenario.name,
        terminal.id,
        zone.long(timetable.period.start.0),
        zone.long(timetable.period.end.0),
        terminal.scanned_percent,
        terminal.absent_percent,
        format_minutes(terminal.service_standard_ms),
    );
    let rates = timetable
        .lanes
        .iter()
        .map(|lane| (3_600 / lane.cycle_s.max(1)).to_string());
    text += &format!(" Its lanes scan {} an hour.", Vec::from_iter(rates).join(", "));
    let vessels = scenario
        .port
        .vessels
        .iter()
        .filter(|vessel| vessel.terminal == terminal.id);
    if let Some(date) = vessels.filter_map(|vessel| vessel.arrives.date()).max() {
        text += &format!(" Its dated vessels end on {date}.");
    }
    if timetable.left_out > 0 {
        text += &format!(
            " Vessels and listed containers outside these days: {}.",
            timetable.left_out
        );
    }
    text
}
