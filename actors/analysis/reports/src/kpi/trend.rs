//! The trend section, which shows the main KPIs for equal sub-periods of the reporting period.

use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;

use super::scope::Scope;
use super::tally::{Durations, Traffic};
use crate::document::{Cell, Column, Row, Section};
use crate::facts::Facts;
use crate::period::{Period, format_time};

const SUB_PERIOD_COUNT: u64 = 5;

pub(super) struct Trend(Vec<(Period, Traffic, Durations)>);

impl Trend {
    /// Splits the scope's period. Excludes the future and time before cluster bootstrap, which would show as a spurious
    /// trend.
    pub(super) fn new(scope: &Scope, now: Timestamp) -> Self {
        let until = scope.period.until.min(now.plus_millis(1));
        let from = Timestamp(until.min(now).0.saturating_sub(scope.elapsed_ms));
        let sub_periods = Period { from, until }
            .split_evenly(SUB_PERIOD_COUNT)
            .filter(|sub_period| sub_period.millis() > 0);
        Self(
            sub_periods
                .map(|sub_period| (sub_period, Traffic::default(), Durations::default()))
                .collect(),
        )
    }

    pub(super) fn add(&mut self, facts: &Facts) {
        let sub_period = self
            .0
            .iter_mut()
            .find(|(sub_period, ..)| sub_period.contains(facts.announced_at));
        if let Some((_, traffic, release_times)) = sub_period.filter(|_| facts.is_container()) {
            traffic.add(facts);
            release_times.add(facts.controlled_time_to_release_ms());
        }
    }

    /// Builds the section. Each row's id is the start time of its sub-period, in milliseconds.
    pub(super) fn section(self) -> Section {
        let rows = self
            .0
            .into_iter()
            .map(|(sub_period, Traffic { volume, held, .. }, mut release_times)| {
                release_times.sort();
                let mut cells = [volume.containers, held, volume.found].map(Cell::Count).to_vec();
                cells.extend([volume.hit_rate().cell(), release_times.quantile(0.5)]);
                Row::new(sub_period.from.0.to_string(), format_time(sub_period.from), cells)
            });
        let columns = vec![
            Column::typed("containers", detail!("report-containers"), None),
            Column::typed("held", detail!("report-held-for-cause"), None),
            Column::typed("found", detail!("report-with-a-find"), None),
            Column::typed(
                "hit_rate",
                detail!("report-hit-rate"),
                detail!("report-hit-rate-definition"),
            ),
            Column::typed(
                "controlled_release_median",
                detail!("report-release-time-if-controlled-median"),
                detail!("report-ready-to-release-definition"),
            ),
        ];
        Section {
            columns,
            rows: rows.collect(),
            ..Section::typed(
                "trend",
                detail!("report-trend"),
                detail!("report-notified-utc"),
                [detail!("report-trend-note")],
            )
        }
    }
}
