//! Reports how often each officer overrides the system's recommendation.

use std::collections::BTreeMap;

use portcullis_domain::detail;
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
                detail!("report-overrides-note")
            }
            false => detail!("report-overrides-restricted-note"),
        };
        Section {
            columns: vec![
                Column::typed("rulings", detail!("report-decisions"), None),
                Column::typed(
                    "overrides",
                    detail!("report-overrides"),
                    detail!("report-fairness-overrides-definition"),
                ),
                Column::typed(
                    "holds_released",
                    detail!("report-holds-released"),
                    detail!("report-fairness-holds-released-definition"),
                ),
                Column::typed(
                    "releases_held",
                    detail!("report-releases-held"),
                    detail!("report-fairness-releases-held-definition"),
                ),
                Column::typed(
                    "reviews_released",
                    detail!("report-reviews-released"),
                    detail!("report-fairness-reviews-released-definition"),
                ),
            ],
            // Principal names cannot contain spaces, so this row ID cannot collide with an officer's.
            rows: [Row::typed(
                "all officers",
                detail!("report-all-officers"),
                self.total.cells(),
            )]
            .into_iter()
            .chain(rows)
            .collect(),
            ..Section::typed(
                "officers",
                detail!("report-overrides-by-officer"),
                detail!("report-officer"),
                [note],
            )
        }
    }
}
