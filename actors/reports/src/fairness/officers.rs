//! Reports how often each officer overrides the system's recommendation.

use std::collections::BTreeMap;

use portcullis_domain::id::Principal;
use portcullis_domain::inspection::Ruling;
use portcullis_domain::policy::Tier;

use crate::document::{Cell, Column, Row, Section};
use crate::facts::{Facts, OfficerRuling};
use crate::stats::Rate;

#[derive(Debug, Default)]
pub(super) struct OfficerStats {
    by_officer: BTreeMap<Principal, RulingCounts>,
    total: RulingCounts,
}

#[derive(Debug, Default)]
struct RulingCounts {
    count: u64,
    overrides: Rate,
    /// Number of releases where the system recommended an examination.
    holds_released: u64,
    /// Share of releases among the rulings where the system recommended a review.
    reviews_released: Rate,
}

impl RulingCounts {
    fn add(&mut self, ruling: &OfficerRuling) {
        let released = ruling.ruling == Ruling::Release;
        self.count += 1;
        let Some(proposed) = ruling.proposed else { return };
        self.overrides
            .add(proposed == if released { Tier::Exam } else { Tier::Release });
        self.holds_released += u64::from(released && proposed == Tier::Exam);
        if proposed == Tier::Review {
            self.reviews_released.add(released);
        }
    }

    fn cells(&self) -> Vec<Cell> {
        vec![
            Cell::Count(self.count),
            self.overrides.cell(),
            Cell::Count(self.holds_released),
            Cell::Count(self.overrides.events - self.holds_released),
            self.reviews_released.cell(),
        ]
    }
}

impl OfficerStats {
    pub(super) fn add(&mut self, facts: &Facts) {
        for ruling in &facts.rulings {
            self.by_officer.entry(ruling.by.clone()).or_default().add(ruling);
            self.total.add(ruling);
        }
    }

    /// Builds the report section. Includes only the total unless `list_officers` is set.
    pub(super) fn section(&self, list_officers: bool) -> Section {
        let officers = self.by_officer.iter().filter(|_| list_officers);
        let rows = officers.map(|(name, rulings)| Row::new(name.as_str(), name.as_str(), rulings.cells()));
        let note = match list_officers {
            true => {
                "An override is not a mistake, and officers see different cases. Read the cases before judging a person."
            }
            false => "Only senior officers and auditors see the figures of each officer.",
        };
        Section {
            id: "officers".to_owned(),
            title: "Overrides by officer".to_owned(),
            notes: vec![note.to_owned()],
            label: "Officer".to_owned(),
            columns: vec![
                Column::new("rulings", "Decisions", ""),
                Column::new(
                    "overrides",
                    "Overrides",
                    "Decisions against the system's recommendation, of all decisions before an examination.",
                ),
                Column::new(
                    "holds_released",
                    "Holds released",
                    "Releases without an examination, where the system proposed one.",
                ),
                Column::new(
                    "releases_held",
                    "Releases held",
                    "Holds and seizures without an examination, where the system proposed a release.",
                ),
                Column::new(
                    "reviews_released",
                    "Reviews released",
                    "Releases, of the decisions where the system asked for a review.",
                ),
            ],
            // Principal names cannot contain spaces, so this row ID cannot collide with an officer's.
            rows: [Row::new("all officers", "All officers", self.total.cells())]
                .into_iter()
                .chain(rows)
                .collect(),
            chart: None,
        }
    }
}
