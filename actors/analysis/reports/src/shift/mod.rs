//! The shift report: each terminal's queue, scans and deadlines, and each lane's closures, availability and rate.

mod period;
mod rate;
mod sections;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;
use portcullis_domain::detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{TerminalId, Timestamp};
use portcullis_domain::schedule::PlannerConfig;

pub use self::period::Span;
use self::rate::LanePasses;
use self::tally::Tally;
use crate::document::Document;
use crate::facts::Facts;
use crate::kpi::lanes::{self, Lanes};
use crate::period::Period;
use crate::source::{Error, Source};

/// The port's shifts, and the terminals that the reader may see.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The port's time zone.
    pub time_zone: TimeZone,
    /// The length of a shift in hours. Must divide 24.
    pub shift_hours: u32,
    /// The local hour at which one of the shifts starts.
    pub start_hour: u32,
    /// The terminals to report on, or `None` for all.
    pub terminals: Option<BTreeSet<TerminalId>>,
}

/// Everything that the report counts.
struct Shift<'a> {
    settings: &'a Settings,
    period: Period,
    lanes: Lanes,
    standards_ms: BTreeMap<TerminalId, u64>,
    terminals: BTreeMap<TerminalId, Tally>,
    total: Tally,
    passes: LanePasses,
}

/// Computes the report as of `now`.
///
/// # Errors
/// Fails with [`Error::Request`] if the period is longer than 31 days. Also fails if `source` cannot be read.
pub fn report(source: &dyn Source, span: Span, settings: &Settings, now: Timestamp) -> Result<Document, Error> {
    let (mut standards_ms, mut first_entry_at) = (BTreeMap::new(), None);
    source.events(span.end(now), &mut |_, leaf| {
        first_entry_at.get_or_insert(leaf.at);
        if let Event::ServiceStandardSet { terminal, standard_ms } = &leaf.event {
            standards_ms.insert(terminal.clone(), *standard_ms);
        }
    })?;
    let period = span.resolve(settings, first_entry_at.unwrap_or(now), now)?;
    let (mut lanes, _) = lanes::history(source, period, now)?;
    lanes.retain(|_, lane| lane.terminal.as_ref().is_some_and(|terminal| settings.covers(terminal)));
    let terminals = lanes.values().filter_map(|lane| lane.terminal.clone());
    let mut shift = Shift {
        settings,
        period,
        terminals: terminals.map(|terminal| (terminal, Tally::default())).collect(),
        lanes,
        standards_ms,
        total: Tally::default(),
        passes: LanePasses::default(),
    };
    source.active_since(period.from, &mut |row| shift.add(row))?;
    let time_zone = settings.time_zone.iana_name().unwrap_or("UTC");
    Ok(Document::typed(
        detail!("report-shift"),
        period,
        [detail!("report-shift-scope-note", time_zone)],
        sections::all(&shift),
    ))
}

impl Settings {
    fn covers(&self, terminal: &TerminalId) -> bool {
        self.terminals.as_ref().is_none_or(|visible| visible.contains(terminal))
    }
}

impl Shift<'_> {
    fn standard_ms(&self, terminal: &TerminalId) -> u64 {
        let default_ms = PlannerConfig::default().service_standard_ms;
        self.standards_ms.get(terminal).copied().unwrap_or(default_ms)
    }

    fn add(&mut self, row: &Facts) {
        for pass in row.lane_use.passes() {
            self.passes.add(pass, row, self.period);
            // A container may have moved on since, so a scan belongs to its lane's terminal.
            let terminal = match pass.lane {
                Some(lane) => self.lanes.get(&lane).and_then(|lane| lane.terminal.as_ref()),
                None => Some(&row.terminal).filter(|terminal| self.settings.covers(terminal)),
            };
            if let (Some(terminal), Some(at)) = (terminal, pass.scanned_at.filter(|at| self.period.contains(*at))) {
                self.terminals.entry(terminal.clone()).or_default().scans.push(at);
                self.total.scans.push(at);
            }
        }
        if self.settings.covers(&row.terminal) && !row.lane_use.waits.is_empty() {
            let standard_ms = self.standard_ms(&row.terminal);
            let terminal = self.terminals.entry(row.terminal.clone()).or_default();
            terminal.add_waits(row, standard_ms, self.period);
            self.total.add_waits(row, standard_ms, self.period);
        }
    }
}
