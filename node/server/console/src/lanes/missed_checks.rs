//! The checks that each lane did not make, taken from the KPI report.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;
use portcullis_proto::v1::report_service_client::ReportServiceClient;
use tokio::time::{Instant, timeout};

use crate::api_client::ApiClient;
use crate::checks::check_label;
use crate::formatting::format_number;
use crate::frame::Frame;
use crate::language::say;

/// The report selects containers by the time of their notice, which can precede the scan by days.
const PERIOD_MS: u64 = 7 * 24 * 3_600_000;
/// The board is polled every second, which is too often for a report.
const REFRESH_INTERVAL: Duration = Duration::from_secs(20);
/// The longest that the board waits for a report. A slower report appears with a later poll.
const REPORT_WAIT: Duration = Duration::from_millis(500);

/// Numbers of containers, by lane and name of the check.
type Counts = BTreeMap<u32, BTreeMap<String, u64>>;
/// The time of the latest request and the latest result, by cluster id and user. Users share no results, because the
/// node decides who may read the report.
type Cache = BTreeMap<(String, String), (Instant, MissedChecks)>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MissedChecks {
    /// The user may not read the report.
    Hidden,
    /// The report has failed, or is not ready yet.
    Unknown,
    Counted(Counts),
}

fn cache() -> MutexGuard<'static, Cache> {
    static CACHE: Mutex<Cache> = Mutex::new(BTreeMap::new());
    CACHE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether the caller must request a new report for `key`. Discards results that missed two refreshes.
fn claim_refresh(key: &(String, String)) -> bool {
    let mut cache = cache();
    cache.retain(|_, (requested, _)| requested.elapsed() < 3 * REFRESH_INTERVAL);
    let is_due = cache
        .get(key)
        .is_none_or(|(requested, _)| requested.elapsed() >= REFRESH_INTERVAL);
    if is_due {
        let now = Instant::now();
        cache.entry(key.clone()).or_insert((now, MissedChecks::Unknown)).0 = now;
    }
    is_due
}

impl MissedChecks {
    pub(super) async fn load(api: &ApiClient, frame: &Frame) -> Self {
        if !frame.has_customs_role() || !frame.may_call("ReportService/GetReport") {
            return Self::Hidden;
        }
        let key = (frame.status.cluster_id.clone(), frame.authenticated_name.clone());
        if claim_refresh(&key) {
            let request = pb::GetReportRequest {
                kind: pb::ReportKind::Kpi.into(),
                since_ms: Some(frame.now().saturating_sub(PERIOD_MS)),
                ..Default::default()
            };
            let (mut reports, key) = (ReportServiceClient::new(api.clone()), key.clone());
            let refresh = tokio::spawn(async move {
                let response = reports.get_report(request).await.ok();
                let report = response.and_then(|response| response.into_inner().report);
                let result = Self::from_report(&report.unwrap_or_default());
                cache().entry(key).and_modify(|(_, latest)| *latest = result);
            });
            let _ = timeout(REPORT_WAIT, refresh).await;
        }
        cache().get(&key).map_or(Self::Unknown, |(_, latest)| latest.clone())
    }

    fn from_report(report: &pb::Report) -> Self {
        let Some(section) = report.sections.iter().find(|section| section.id == "checks") else {
            return Self::Unknown;
        };
        let Some(column) = section.columns.iter().position(|column| column.id == "not_made") else {
            return Self::Unknown;
        };
        let mut counts = Counts::new();
        for row in &section.rows {
            // The id is `CHECK/LANE/DEVICE`. Checks of documents have no lane.
            let mut parts = row.id.split('/');
            if let (Some(check), Some(Ok(lane))) = (parts.next(), parts.next().map(str::parse::<u32>))
                && let Some(Content::Count(count)) = row.cells.get(column).and_then(|cell| cell.content.as_ref())
            {
                *counts.entry(lane).or_default().entry(check.to_owned()).or_default() += *count;
            }
        }
        Self::Counted(counts)
    }

    /// Renders the line for one lane.
    pub(super) fn line(&self, lane: u32) -> Markup {
        let describe = |(check, count): (&String, &u64)| {
            let label = match check.as_str() {
                "image_waived" => say!("board-image-waived"),
                check => check_label(check),
            };
            format!("{label} ({})", format_number(*count))
        };
        let (class, checks) = match self {
            Self::Hidden => return html! {},
            Self::Unknown => ("soon", say!("not-known")),
            Self::Counted(counts) => match counts.get(&lane) {
                Some(checks) => ("soon", Vec::from_iter(checks.iter().map(describe)).join(", ")),
                None => ("m", say!("board-no-checks")),
            },
        };
        html! { div class=(class) { (say!("board-checks-not-made", checks = checks)) } }
    }

    /// Renders the note that says what is counted.
    pub(super) fn note(&self) -> Markup {
        html! {
            @if *self != Self::Hidden {
                p.s.m.gap { (say!("board-checks-period")) " " a href="/reports/kpi#report-checks" { (say!("board-checks-by-device")) } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_summed_over_the_devices_of_each_lane() {
        let rows = [
            ("mass/1/scale-a", 2),
            ("mass/1/scale-b", 1),
            ("image/2/x/ray", 4),
            ("goods//", 9),
        ];
        let section = pb::ReportSection {
            id: "checks".to_owned(),
            columns: vec![pb::ReportColumn {
                id: "not_made".to_owned(),
                ..Default::default()
            }],
            rows: Vec::from(rows.map(|(id, count)| pb::ReportRow {
                id: id.to_owned(),
                cells: vec![pb::ReportCell {
                    content: Some(Content::Count(count)),
                    ..Default::default()
                }],
                ..Default::default()
            })),
            ..Default::default()
        };
        let checks = MissedChecks::from_report(&pb::Report {
            sections: vec![section],
            ..Default::default()
        });
        assert_eq!(
            [1, 2, 3].map(|lane| checks.line(lane).into_string()),
            [
                r#"<div class="soon">Checks not made: Mass (3)</div>"#,
                r#"<div class="soon">Checks not made: Image (4)</div>"#,
                r#"<div class="m">Checks not made: none</div>"#,
            ]
        );
    }

    #[test]
    fn a_missing_report_does_not_read_as_none() {
        let line = MissedChecks::from_report(&pb::Report::default()).line(1).into_string();
        assert_eq!(line, r#"<div class="soon">Checks not made: unknown</div>"#);
        assert_eq!(MissedChecks::Hidden.line(1).into_string(), "");
    }

    #[tokio::test(start_paused = true)]
    async fn each_user_requests_one_report_per_interval() {
        let [ana, ben] = ["ana", "ben"].map(|name| ("cluster".to_owned(), name.to_owned()));
        assert_eq!([&ana, &ana, &ben].map(claim_refresh), [true, false, true]);
        tokio::time::advance(REFRESH_INTERVAL).await;
        assert_eq!([&ana, &ana].map(claim_refresh), [true, false]);
    }
}
