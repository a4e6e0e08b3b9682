//! The options that try a change, on a port file or on the live port.

use std::path::Path;

use clap::Args;
use portcullis_config::{PortClosure, PortFile, PortLane};
use portcullis_domain::calendar::WeeklyHours;
use portcullis_domain::id::{InvalidId, LaneId};
use portcullis_ledger::OUTLOOK_MS;
use portcullis_proto::v1;
use portcullis_proto::v1::tried_change::Kind;

use super::HOUR_MS;
use crate::cli::operators::lane::calendar::state_label;
use crate::cli::operators::lane::port_time::PortZone;
use crate::failure::Failure;

/// Changes to try. They apply in the order of the fields, so that later ones can name an added lane.
#[derive(Debug, Clone, Args)]
pub(super) struct Changes {
    /// Try another lane with this one's rate, sensors and hours, and the next free number. Repeatable.
    #[arg(long, value_name = "LANE")]
    add_lane: Vec<LaneId>,
    /// Try other weekly hours, such as "2=Mo-Sa 06:00-22:00". Repeatable.
    #[arg(long, value_name = "LANE=HOURS", value_parser = parse_hours)]
    hours: Vec<(LaneId, WeeklyHours)>,
    /// Try without a lane, such as 2, or with a closure, such as "2=We 09:00..15:00". Repeatable.
    #[arg(long, value_name = "LANE[=FROM..UNTIL]", value_parser = parse_period)]
    close: Vec<TriedPeriod>,
    /// Try opening a lane, throughout or for a period. Repeatable.
    #[arg(long, value_name = "LANE[=FROM..UNTIL]", value_parser = parse_period)]
    open: Vec<TriedPeriod>,
    /// Try scanning this percentage of every terminal's containers.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    scanned: Option<f64>,
}

#[derive(Debug, Clone)]
struct TriedPeriod {
    lane: LaneId,
    /// The start and the end as written, or `None` for the whole time that is played.
    times: Option<(String, String)>,
}

impl Changes {
    pub(super) fn is_empty(&self) -> bool {
        self.describe().is_none()
    }

    /// Changes a port, which was read from `file`.
    pub(super) fn apply(&self, port: &mut PortFile, file: &Path) -> Result<(), Failure> {
        for model in &self.add_lane {
            let highest = port.lanes.last().map_or(0, |lane| lane.id.0);
            let id = highest.checked_add(1).map(LaneId);
            let id = id.ok_or_else(|| Failure::usage("--add-lane", format!("no lane number follows {highest}")))?;
            let (model, closures) = (find_lane(port, *model, "--add-lane", file)?.clone(), Vec::new());
            port.lanes.push(PortLane { id, closures, ..model });
        }
        for (lane, hours) in &self.hours {
            find_lane(port, *lane, "--hours", file)?.hours = hours.clone();
        }
        for (option, open, TriedPeriod { lane, times }) in self.periods() {
            let found = find_lane(port, *lane, option, file)?;
            match times {
                Some((from, until)) => found.closures.push(parse_closure(option, from, until)?.with_open(open)),
                None if open => (found.hours, found.closures) = Default::default(),
                None => port.lanes.retain(|other| other.id != *lane),
            }
        }
        for terminal in &mut port.terminals {
            terminal.scanned_percent = self.scanned.unwrap_or(terminal.scanned_percent);
        }
        Ok(())
    }

    /// Encodes the changes for the live port, whose clock shows `now_ms`.
    pub(super) fn encode(&self, zone: &PortZone, now_ms: u64) -> Result<Vec<v1::TriedChange>, Failure> {
        let mut changes = Vec::from_iter(self.add_lane.iter().map(|lane| (lane.0, Kind::AddLane(true))));
        for (lane, hours) in &self.hours {
            changes.push((lane.0, Kind::Hours(hours.to_string())));
        }
        for (option, open, TriedPeriod { lane, times }) in self.periods() {
            let (from_ms, until_ms) = match times {
                Some((from, until)) => next_period(option, from, until, zone, now_ms)?,
                // The outlook starts a little later than `now_ms`.
                None => (now_ms, (now_ms + OUTLOOK_MS + HOUR_MS).next_multiple_of(HOUR_MS)),
            };
            let period = v1::LanePeriod {
                from_ms,
                until_ms,
                open,
                reason: String::new(),
            };
            changes.push((lane.0, Kind::Period(period)));
        }
        changes.extend(self.scanned.map(|percent| (0, Kind::ScannedPercent(percent))));
        let changes = changes
            .into_iter()
            .map(|(lane, kind)| v1::TriedChange { lane, kind: Some(kind) });
        Ok(changes.collect())
    }

    /// Returns a sentence, or `None` if there are no changes.
    pub(super) fn describe(&self) -> Option<String> {
        let mut parts = Vec::from_iter(self.add_lane.iter().map(|lane| format!("another lane like {lane}")));
        parts.extend(self.hours.iter().map(|(lane, hours)| format!("{lane} works {hours}")));
        parts.extend(
            self.periods()
                .map(|(_, open, TriedPeriod { lane, times })| match times {
                    Some((from, until)) => format!("{lane} is {} from {from} until {until}", state_label(open)),
                    None => format!("{lane} is {} throughout", state_label(open)),
                }),
        );
        parts.extend(self.scanned.map(|percent| format!("{percent} % scanned")));
        (!parts.is_empty()).then(|| format!("Changed: {}.", parts.join("; ")))
    }

    /// Returns each closure and opening with its option, and whether it opens the lane.
    fn periods(&self) -> impl Iterator<Item = (&'static str, bool, &TriedPeriod)> {
        let closures = self.close.iter().map(|period| ("--close", false, period));
        closures.chain(self.open.iter().map(|period| ("--open", true, period)))
    }
}

fn find_lane<'a>(port: &'a mut PortFile, id: LaneId, option: &str, file: &Path) -> Result<&'a mut PortLane, Failure> {
    let numbers = Vec::from_iter(port.lanes.iter().map(|lane| lane.id.0.to_string())).join(", ");
    port.lanes.iter_mut().find(|lane| lane.id == id).ok_or_else(|| {
        Failure::usage(option, format!("{} has no {id}", file.display())).with_hint(format!("its lanes are {numbers}"))
    })
}

/// Reads the times of `lane close`, or else those of a port file, which may have weekdays.
fn next_period(option: &str, from: &str, until: &str, zone: &PortZone, now_ms: u64) -> Result<(u64, u64), Failure> {
    zone.period(Some(from), until, now_ms).or_else(|mut failure| {
        let closure = parse_closure(option, from, until).ok();
        let next = closure.and_then(|closure| zone.next_closure(&closure, now_ms));
        failure.what = failure.what.replace("--from", "the start");
        failure.next.retain(|hint| !hint.contains("--until"));
        next.ok_or(failure.with_field(option))
    })
}

fn parse_closure(option: &str, from: &str, until: &str) -> Result<PortClosure, Failure> {
    let closure = from
        .parse()
        .and_then(|from| PortClosure::new(from, until.parse()?, String::new()));
    closure.map_err(|why| Failure::usage(option, format!("{from}..{until}: {why}")))
}

fn parse_lane(text: &str) -> Result<LaneId, String> {
    text.trim().parse::<LaneId>().map_err(|error| error.to_string())
}

fn parse_hours(text: &str) -> Result<(LaneId, WeeklyHours), String> {
    let (lane, hours) = text
        .split_once('=')
        .ok_or("expected a lane and its hours, such as \"2=06:00-22:00\"")?;
    Ok((parse_lane(lane)?, hours.parse().map_err(|error: InvalidId| error.why)?))
}

fn parse_period(text: &str) -> Result<TriedPeriod, String> {
    let Some((lane, period)) = text.split_once('=') else {
        return parse_lane(text).map(|lane| TriedPeriod { lane, times: None });
    };
    let (from, until) = period
        .split_once("..")
        .ok_or("expected two times, such as \"2=We 09:00..15:00\"")?;
    Ok(TriedPeriod {
        lane: parse_lane(lane)?,
        times: Some((from.trim().to_owned(), until.trim().to_owned())),
    })
}

fn parse_percent(text: &str) -> Result<f64, &'static str> {
    let percent = text.trim_end_matches(['%', ' ']).parse::<f64>().ok();
    let percent = percent.filter(|percent| *percent > 0.0 && *percent <= 100.0);
    percent.ok_or("expected a percentage above 0 and at most 100")
}
