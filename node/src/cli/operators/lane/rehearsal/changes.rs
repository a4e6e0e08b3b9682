//! The options that try a change to a port file.

use std::path::Path;

use clap::Args;
use portcullis_config::{PortClosure, PortFile, PortLane};
use portcullis_domain::calendar::WeeklyHours;
use portcullis_domain::id::{InvalidId, LaneId};

use crate::failure::Failure;

/// Changes to try. They apply in the order of the fields, so that later ones can name an added lane.
#[derive(Debug, Clone, Args)]
pub(super) struct Changes {
    /// Try another lane like this one, with the next higher number. Repeatable.
    #[arg(long, value_name = "LANE", requires = "files")]
    add_lane: Vec<LaneId>,
    /// Try other weekly hours, such as "2=Mo-Sa 06:00-22:00". Repeatable.
    #[arg(long, value_name = "LANE=HOURS", requires = "files", value_parser = parse_hours)]
    hours: Vec<(LaneId, WeeklyHours)>,
    /// Try without a lane, such as 2, or with a closure, such as "2=We 09:00..15:00". Repeatable.
    #[arg(long, value_name = "LANE[=FROM..UNTIL]", requires = "files", value_parser = parse_closure)]
    close: Vec<TriedClosure>,
    /// Try scanning this percentage of every terminal's containers.
    #[arg(long, value_name = "PERCENT", requires = "files", value_parser = parse_percent)]
    scanned: Option<f64>,
}

#[derive(Debug, Clone)]
struct TriedClosure {
    lane: LaneId,
    /// The closure and its text, or `None` if the lane is closed throughout.
    period: Option<(PortClosure, String)>,
}

impl Changes {
    pub(super) fn is_empty(&self) -> bool {
        self.add_lane.is_empty() && self.hours.is_empty() && self.close.is_empty() && self.scanned.is_none()
    }

    /// Changes a port, which was read from `file`.
    pub(super) fn apply(&self, port: &mut PortFile, file: &Path) -> Result<(), Failure> {
        for model in &self.add_lane {
            let highest = port.lanes.last().map_or(0, |lane| lane.id.0);
            let id = highest.checked_add(1).map(LaneId);
            let id = id.ok_or_else(|| Failure::usage("--add-lane", format!("no lane number follows {highest}")))?;
            let model = find_lane(port, *model, "--add-lane", file)?.clone();
            port.lanes.push(PortLane { id, ..model });
        }
        for (lane, hours) in &self.hours {
            find_lane(port, *lane, "--hours", file)?.hours = hours.clone();
        }
        for TriedClosure { lane, period } in &self.close {
            let found = find_lane(port, *lane, "--close", file)?;
            match period {
                Some((closure, _)) => found.closures.push(closure.clone()),
                None => port.lanes.retain(|other| other.id != *lane),
            }
        }
        for terminal in &mut port.terminals {
            terminal.scanned_percent = self.scanned.unwrap_or(terminal.scanned_percent);
        }
        Ok(())
    }

    pub(super) fn describe(&self) -> String {
        let mut parts = Vec::from_iter(self.add_lane.iter().map(|lane| format!("another lane like {lane}")));
        parts.extend(self.hours.iter().map(|(lane, hours)| format!("{lane} works {hours}")));
        parts.extend(self.close.iter().map(|TriedClosure { lane, period }| match period {
            Some((_, text)) => format!("{lane} is closed {text}"),
            None => format!("without {lane}"),
        }));
        parts.extend(self.scanned.map(|percent| format!("{percent} % scanned")));
        parts.join("; ")
    }
}

fn find_lane<'a>(port: &'a mut PortFile, id: LaneId, option: &str, file: &Path) -> Result<&'a mut PortLane, Failure> {
    let numbers = Vec::from_iter(port.lanes.iter().map(|lane| lane.id.0.to_string())).join(", ");
    port.lanes.iter_mut().find(|lane| lane.id == id).ok_or_else(|| {
        Failure::usage(option, format!("{} has no {id}", file.display())).with_hint(format!("its lanes are {numbers}"))
    })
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

fn parse_closure(text: &str) -> Result<TriedClosure, String> {
    let Some((lane, period)) = text.split_once('=') else {
        return parse_lane(text).map(|lane| TriedClosure { lane, period: None });
    };
    let (from, until) = period
        .split_once("..")
        .ok_or("expected two times, such as \"2=We 09:00..15:00\"")?;
    let closure = PortClosure::new(from.parse()?, until.parse()?, String::new())?;
    Ok(TriedClosure {
        lane: parse_lane(lane)?,
        period: Some((closure, format!("from {} until {}", from.trim(), until.trim()))),
    })
}

fn parse_percent(text: &str) -> Result<f64, &'static str> {
    let percent = text.trim_end_matches(['%', ' ']).parse::<f64>().ok();
    let percent = percent.filter(|percent| *percent > 0.0 && *percent <= 100.0);
    percent.ok_or("expected a percentage above 0 and at most 100")
}
