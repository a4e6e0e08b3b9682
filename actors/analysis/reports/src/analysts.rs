//! The supervisor's report on image analysts: volume, time per image, agreement and examination outcomes.

use std::collections::BTreeMap;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::Principal;
use portcullis_domain::image_review::{DutyEnd, ImageVerdict};

use crate::document::{Cell, Column, Document, Row, Section, Unit};
use crate::facts::AnalystReading;
use crate::period::Period;
use crate::source::{Error, Source};
use crate::stats::{Rate, quantile_cell};

/// Length of the default reporting period.
pub const DEFAULT_DAYS: u64 = 30;

#[derive(Debug, Default)]
struct Tally {
    verdicts: BTreeMap<ImageVerdict, u64>,
    viewing_seconds: Vec<f32>,
    timeouts: u64,
    agreement: Rate,
    overturned: u64,
    /// Find rate among examined containers with a suspicious verdict.
    hits: Rate,
    /// Find rate among examined containers with a clear verdict.
    misses: Rate,
}

impl Tally {
    fn add(&mut self, reading: &AnalystReading, had_threat: Option<bool>) {
        *self.verdicts.entry(reading.verdict).or_default() += 1;
        self.viewing_seconds
            .extend(reading.viewing_ms.map(|ms| ms as f32 / 1000.0));
        self.overturned += u64::from(reading.overturned);
        if let Some(agreed) = reading.agreed {
            self.agreement.add(agreed);
        }
        match (reading.verdict, had_threat) {
            (ImageVerdict::Suspicious, Some(had_threat)) => self.hits.add(had_threat),
            (ImageVerdict::Clear, Some(had_threat)) => self.misses.add(had_threat),
            _ => {}
        }
    }

    fn count(&self, verdict: ImageVerdict) -> Cell {
        Cell::Count(self.verdicts.get(&verdict).copied().unwrap_or(0))
    }
}

/// Tallies per analyst. The `None` key holds the total and sorts first.
type Tallies = BTreeMap<Option<Principal>, Tally>;

/// Builds the analyst report for the image readings made in `period`.
///
/// # Errors
/// Fails with [`Error::Source`] if the data cannot be read.
pub fn report(source: &dyn Source, period: Period) -> Result<Document, Error> {
    let mut tallies = Tallies::from([(None, Tally::default())]);
    source.active_since(period.from, &mut |facts| {
        for reading in facts.image_readings.iter().filter(|record| period.contains(record.at)) {
            // An image taken after the examination may no longer show the find.
            let is_after_examination = facts
                .examination
                .as_ref()
                .is_some_and(|record| record.at < reading.opened_at);
            for name in [None, Some(reading.by.clone())] {
                tallies
                    .entry(name)
                    .or_default()
                    .add(reading, facts.had_threat().filter(|_| !is_after_examination));
            }
        }
    })?;
    source.events(period.until, &mut |_, leaf| {
        if let Event::DutyEnded {
            analyst,
            cause: DutyEnd::TimedOut,
            ..
        } = &leaf.event
            && period.contains(leaf.at)
        {
            for name in [None, Some(analyst.clone())] {
                tallies.entry(name).or_default().timeouts += 1;
            }
        }
    })?;
    for tally in tallies.values_mut() {
        tally.viewing_seconds.sort_unstable_by(f32::total_cmp);
    }
    Ok(Document::typed(
        detail!("report-image-analysts"),
        period,
        [detail!("report-analysts-scope-note")],
        vec![
            volume_section(&tallies),
            agreement_section(&tallies),
            outcomes_section(&tallies),
        ],
    ))
}

fn volume_section(tallies: &Tallies) -> Section {
    let columns = vec![
        Column::typed("images", detail!("report-images"), None),
        Column::typed("clear", detail!("report-clear"), None),
        Column::typed("suspicious", detail!("report-suspicious"), None),
        Column::typed("unreadable", detail!("report-unreadable"), None),
        Column::typed(
            "time",
            detail!("report-time-per-image"),
            detail!("report-analysts-time-per-image-definition"),
        ),
        Column::typed(
            "timeouts",
            detail!("report-timeouts"),
            detail!("report-analysts-timeouts-definition"),
        ),
    ];
    section(
        "analyst_volume",
        detail!("report-volume-and-time"),
        columns,
        tallies,
        |tally| {
            vec![
                Cell::Count(tally.verdicts.values().sum()),
                tally.count(ImageVerdict::Clear),
                tally.count(ImageVerdict::Suspicious),
                tally.count(ImageVerdict::Unreadable),
                quantile_cell(&tally.viewing_seconds, 0.5, Unit::Seconds),
                Cell::Count(tally.timeouts),
            ]
        },
    )
}

fn agreement_section(tallies: &Tallies) -> Section {
    let columns = vec![
        Column::typed(
            "paired",
            detail!("report-double-readings"),
            detail!("report-analysts-double-readings-definition"),
        ),
        Column::typed("agreed", detail!("report-same-verdict"), None),
        Column::typed("agreement", detail!("report-analyst-agreement"), None),
        Column::typed(
            "overturned",
            detail!("report-overturned"),
            detail!("report-analysts-overturned-definition"),
        ),
    ];
    section(
        "analyst_agreement",
        detail!("report-blind-double-reading"),
        columns,
        tallies,
        |tally| {
            vec![
                Cell::Count(tally.agreement.total),
                Cell::Count(tally.agreement.events),
                tally.agreement.cell(),
                Cell::Count(tally.overturned),
            ]
        },
    )
}

fn outcomes_section(tallies: &Tallies) -> Section {
    let columns = vec![
        Column::typed("suspicious_examined", detail!("report-suspicious-and-examined"), None),
        Column::typed("hits", detail!("report-confirmed-by-a-find"), None),
        Column::typed("hit_rate", detail!("report-hit-rate"), None),
        Column::typed("clear_examined", detail!("report-clear-and-examined"), None),
        Column::typed("misses", detail!("report-missed-finds"), None),
    ];
    let cells = |tally: &Tally| {
        vec![
            Cell::Count(tally.hits.total),
            Cell::Count(tally.hits.events),
            tally.hits.cell(),
            Cell::Count(tally.misses.total),
            Cell::Count(tally.misses.events),
        ]
    };
    section(
        "analyst_outcomes",
        detail!("report-verdicts-and-examinations"),
        columns,
        tallies,
        cells,
    )
    .with_notes([detail!("report-analysts-misses-note")])
}

fn section(
    id: &str,
    title: Detail,
    columns: Vec<Column>,
    tallies: &Tallies,
    cells: fn(&Tally) -> Vec<Cell>,
) -> Section {
    let rows = tallies.iter().map(|(name, tally)| match name {
        // Principal names cannot contain spaces, so this row ID cannot collide with an analyst's.
        None => Row::typed("all analysts", detail!("report-all-analysts"), cells(tally)),
        Some(name) => Row::new(name.as_str(), name.as_str(), cells(tally)),
    });
    Section {
        columns,
        rows: rows.collect(),
        ..Section::typed(id, title, detail!("report-analyst"), [])
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::id::{InspectionNo, Timestamp};

    use super::*;
    use crate::facts::{ExaminationSummary, Facts};
    use crate::source::MemorySource;

    /// Builds a case announced at time 0, which the analyst `ida` cleared after viewing it for `number` seconds.
    fn cleared_case(number: u64, at: u64, found_at: Option<u64>) -> Facts {
        Facts {
            image_readings: vec![AnalystReading {
                by: "ida".parse().unwrap(),
                opened_at: Timestamp(at),
                at: Timestamp(at),
                verdict: ImageVerdict::Clear,
                viewing_ms: Some(number * 1000),
                agreed: None,
                overturned: false,
            }],
            examination: found_at.map(|at| ExaminationSummary {
                at: Timestamp(at),
                minutes: None,
                families: vec![ThreatFamily::Narcotics],
            }),
            ..Facts::new(
                InspectionNo(number),
                Timestamp(0),
                "T1".parse().unwrap(),
                "tos".parse().unwrap(),
            )
        }
    }

    #[test]
    fn filters_by_reading_time_and_counts_only_later_finds_as_misses() {
        let mut source = MemorySource::default();
        source.extend((1..=19).map(|no| cleared_case(no, 150, None)));
        source.extend([
            cleared_case(20, 150, Some(300)),
            cleared_case(21, 150, Some(120)),
            cleared_case(22, 99, Some(150)),
            cleared_case(23, 200, None),
        ]);
        let (from, until) = (Timestamp(100), Timestamp(200));
        let document = report(&source, Period { from, until }).unwrap();
        for row in ["ida", "all analysts"] {
            assert_eq!(document.cell("analyst_volume", row, "images"), Some(&Cell::Count(21)));
            assert_eq!(document.cell("analyst_outcomes", row, "misses"), Some(&Cell::Count(1)));
            let time = document.cell("analyst_volume", row, "time");
            assert!(
                matches!(time, Some(Cell::Measure(median)) if median.value == 11.0),
                "{time:?}"
            );
        }
    }
}
