//! Computes the metrics for the supervisor's dashboard: the last seven days, in 24-hour periods.
//!
//! Unlike the other reports, this report groups events by when they happened, not by when the container was announced.

use portcullis_domain::event::Event;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Stage;

use crate::document::{Cell, Column, Document, Measure, Row, Section, Unit};
use crate::facts::Facts;
use crate::period::{Period, format_time};
use crate::source::{Error, Source};

const DAYS: u64 = 7;

/// `(id, title, definition)` of each column.
const COLUMNS: [(&str, &str, &str); 6] = [
    ("arrivals", "Arrivals", "Containers that became ready."),
    ("scans", "Scans", "Containers whose scan began."),
    (
        "backlog",
        "Backlog",
        "Cases under review or held at the end of the period.",
    ),
    ("approvals", "Approvals", "Requests that a second officer approved."),
    ("finds", "Finds", "Containers whose examination found something."),
    (
        "release_median",
        "Release time if controlled",
        "The median from ready to released, of containers that were scanned, reviewed or held.",
    ),
];

struct Day {
    period: Period,
    arrivals: u64,
    scans: u64,
    backlog: u64,
    approvals: u64,
    finds: u64,
    release_ms: Vec<u64>,
}

/// Computes the report up to and including `now`.
///
/// # Errors
/// Fails if the source cannot be read.
pub fn report(source: &dyn Source, now: Timestamp) -> Result<Document, Error> {
    let week = Period::last_days(DAYS, now.plus_millis(1));
    let mut days = Vec::from_iter(week.split_evenly(DAYS).map(Day::new));
    source.active_since(week.from, &mut |facts| {
        if !facts.is_withdrawn() {
            days.iter_mut().for_each(|day| day.add(facts));
        }
    })?;
    source.events(week.until, &mut |_, leaf| {
        if matches!(leaf.event, Event::Approved { .. }) {
            let day = days.iter_mut().find(|day| day.period.contains(leaf.at));
            day.into_iter().for_each(|day| day.approvals += 1);
        }
    })?;
    let columns = COLUMNS.map(|(id, title, definition)| Column::new(id, title, definition));
    Ok(Document {
        title: "The last seven days".to_owned(),
        from: week.from,
        until: week.until,
        notes: vec!["Exercises and withdrawn announcements are left out.".to_owned()],
        sections: vec![Section {
            id: "days".to_owned(),
            title: "By 24 hours".to_owned(),
            label: "Until (UTC)".to_owned(),
            columns: columns.to_vec(),
            rows: days.into_iter().map(Day::row).collect(),
            ..Section::default()
        }],
        ..Document::default()
    })
}

/// Returns when the case left the officers' backlog, or `None` if it is still waiting.
fn decided_at(facts: &Facts) -> Option<Timestamp> {
    let times = &facts.timeline;
    match facts.stage {
        Stage::UnderReview | Stage::Held => None,
        // The seizure time is no longer available once the container has left, so approximate it.
        Stage::Departed | Stage::Closed if times.seized => Some(
            facts
                .examination
                .as_ref()
                .map_or(times.changed_at, |examination| examination.at),
        ),
        _ => Some(times.released_at.unwrap_or(times.changed_at)),
    }
}

impl Day {
    fn new(period: Period) -> Self {
        Self {
            period,
            arrivals: 0,
            scans: 0,
            backlog: 0,
            approvals: 0,
            finds: 0,
            release_ms: Vec::new(),
        }
    }

    fn add(&mut self, facts: &Facts) {
        let (times, period) = (&facts.timeline, self.period);
        let is_in_period = |at: Option<Timestamp>| at.is_some_and(|at| period.contains(at));
        self.arrivals += u64::from(period.contains(times.ready_at) && !facts.placeholder);
        // Scans by installed scanners have no pass time, so use the time of the result.
        let scanned_at = times.pass_at.or(times.stopped_at).or(times.released_at);
        self.scans += u64::from(period.contains(scanned_at.unwrap_or(times.changed_at)) && facts.is_scanned());
        let find = facts
            .examination
            .as_ref()
            .filter(|examination| !examination.families.is_empty());
        self.finds += u64::from(is_in_period(find.map(|examination| examination.at)));
        let stopped = times.stopped_at.is_some_and(|at| at < period.until);
        self.backlog += u64::from(stopped && decided_at(facts).is_none_or(|at| at >= period.until));
        if is_in_period(times.released_at) {
            self.release_ms.extend(facts.controlled_time_to_release_ms());
        }
    }

    fn row(mut self) -> Row {
        self.release_ms.sort_unstable();
        let median = self.release_ms.get(self.release_ms.len().saturating_sub(1) / 2);
        let median = median.map_or(Cell::Empty, |ms| {
            Cell::Measure(Measure {
                total: Some(self.release_ms.len() as u64),
                ..Measure::new(*ms as f64 / 1000.0, Unit::Seconds)
            })
        });
        let counts = [self.arrivals, self.scans, self.backlog, self.approvals, self.finds];
        let until = format_time(self.period.until);
        Row::new(
            &until,
            &until,
            counts.map(Cell::Count).into_iter().chain([median]).collect(),
        )
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::id::InspectionNo;

    use super::*;
    use crate::facts::ExaminationSummary;
    use crate::period::{DAY_MS, HOUR_MS};
    use crate::source::MemorySource;

    const NOW: u64 = 100 * DAY_MS;

    /// Returns a case that was announced a month ago and stopped `hours` hours ago.
    fn stopped(no: u64, hours: u64, stage: Stage) -> Facts {
        let (terminal, source) = ("T1".parse().unwrap(), "tos".parse().unwrap());
        let mut facts = Facts::new(InspectionNo(no), Timestamp(NOW - 30 * DAY_MS), terminal, source);
        let at = Timestamp(NOW - hours * HOUR_MS);
        (facts.stage, facts.timeline.ready_at) = (stage, at);
        (facts.timeline.stopped_at, facts.timeline.changed_at) = (Some(at), at);
        facts
    }

    #[test]
    fn scans_and_release_time_match_kpi_report() {
        let mut source = MemorySource::default();
        // An installed scanner scans a third of the containers. The rest are released immediately, without a scan.
        source.extend((1..=180).map(|no| {
            let (mut facts, scanned) = (stopped(no, 5, Stage::Released), no <= 60);
            (facts.announced_at, facts.timeline.stopped_at) = (facts.timeline.ready_at, None);
            facts.tier = scanned.then_some(portcullis_domain::policy::Tier::Release);
            facts.timeline.released_at = Some(facts.announced_at.plus_millis(u64::from(scanned) * no * 60_000));
            facts
        }));
        let request = crate::kpi::Request {
            period: Period::last_days(1, Timestamp(NOW)),
            lanes: Default::default(),
            comparison: None,
        };
        let kpi = crate::kpi::report(&source, &request, None, Timestamp(NOW)).unwrap();
        let (week, day) = (
            report(&source, Timestamp(NOW)).unwrap(),
            format_time(Timestamp(NOW + 1)),
        );
        for scans in [week.cell("days", &day, "scans"), kpi.cell("counts", "scanned", "value")] {
            assert_eq!(scans, Some(&Cell::Count(60)));
        }
        for median in [
            week.cell("days", &day, "release_median"),
            kpi.cell("times", "controlled_release_median", "value"),
        ] {
            assert!(
                matches!(median, Some(Cell::Measure(measure)) if measure.value.round() as u64 == 1800),
                "{median:?}"
            );
        }
    }

    #[test]
    fn groups_by_event_time_and_keeps_old_open_cases_in_backlog() {
        let mut released = stopped(2, 50, Stage::Released);
        released.timeline.changed_at = Timestamp(NOW - 2 * HOUR_MS);
        released.timeline.released_at = Some(released.timeline.changed_at);
        let mut found = stopped(3, 30, Stage::Held);
        found.examination = Some(ExaminationSummary {
            at: Timestamp(NOW),
            minutes: None,
            families: vec![ThreatFamily::Narcotics],
        });
        let mut source = MemorySource::default();
        source.extend([
            stopped(1, 500, Stage::Held),
            released,
            found,
            stopped(4, 1, Stage::Withdrawn),
        ]);
        let week = report(&source, Timestamp(NOW)).unwrap().sections.remove(0);
        let column = |id: &str| {
            let index = week.columns.iter().position(|item| item.id == id).unwrap();
            Vec::from_iter(week.rows.iter().map(|row| row.cells[index].clone()))
        };
        assert_eq!(column("backlog"), [1, 1, 1, 1, 2, 3, 2].map(Cell::Count));
        assert_eq!(column("arrivals"), [0, 0, 0, 0, 1, 1, 0].map(Cell::Count));
        assert_eq!(column("finds"), [0, 0, 0, 0, 0, 0, 1].map(Cell::Count));
        let times = column("release_median");
        assert!(matches!(times[5..], [Cell::Empty, Cell::Measure(item)] if item.value.round() as u64 == 48 * 3600));
    }
}
