//! The named report periods "Today", "This week" and "This month", based on the port's clock and time zone.

use jiff::civil::Date;
use jiff::{Span, Timestamp};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::COMPARISON_FIELDS;
use crate::controls::{FormDraft, FormError, url_with_query};
use crate::language::{port_time_zone, say};

/// Returns false for reports that cannot cover just the current day, week or month: transparency reports need complete
/// past months, and forecasts need weeks of history.
fn supports_named_periods(kind: pb::ReportKind) -> bool {
    !matches!(kind, pb::ReportKind::Transparency | pb::ReportKind::Forecast)
}

/// Returns the first day of the period in the `period` field, or `None` if the field is empty.
pub(super) fn first_day(kind: pb::ReportKind, draft: &FormDraft, now: u64) -> Result<Option<Date>, FormError> {
    let day = draft.parse_optional(
        "period",
        |name| period_start(name, now),
        || say!("report-period-unknown"),
    )?;
    if day.is_some() && !supports_named_periods(kind) {
        return Err(FormError::Input(say!("report-period-not-offered")));
    }
    if day.is_some() && ["since", "until"].iter().any(|field| !draft.get(field).is_empty()) {
        return Err(FormError::Input(say!("report-period-with-dates")));
    }
    Ok(day)
}

fn period_start(name: &str, now: u64) -> Option<Date> {
    let now = Timestamp::from_millisecond(i64::try_from(now).ok()?).ok()?;
    let today = port_time_zone().to_datetime(now).date();
    match name {
        "today" => Some(today),
        "week" => {
            let days = i64::from(today.weekday().to_monday_zero_offset());
            today.checked_sub(Span::new().days(days)).ok()
        }
        "month" => Some(today.first_of_month()),
        _ => None,
    }
}

/// Renders links to the named periods, preserving the lane and comparison filters.
pub(super) fn links(kind: pb::ReportKind, name: &str, draft: &FormDraft) -> Markup {
    let link = |period: &str| {
        let mut query = vec![("period", period)];
        query.extend(COMPARISON_FIELDS.map(|field| (field, draft.get(field))));
        url_with_query(&format!("/reports/{name}"), &query)
    };
    let periods = [
        ("today", say!("report-period-today")),
        ("week", say!("report-period-week")),
        ("month", say!("report-period-month")),
    ];
    html! {
        @if supports_named_periods(kind) {
            nav.report-periods.noprint aria-label=(say!("report-period")) {
                @for (period, label) in periods {
                    a.btn href=(link(period)) aria-current=[(period == draft.get("period")).then_some("true")] { (label) }
                }
            }
        }
    }
}

/// Returns the end of the shift that a link has asked for.
pub(super) fn shift_end_ms(draft: &FormDraft) -> Result<Option<u64>, FormError> {
    draft.parse_optional("before", |text| text.parse().ok(), || say!("report-period-unknown"))
}

/// Renders links to the shift before `report`, and to the latest one.
pub(super) fn shift_links(kind: pb::ReportKind, report: &pb::Report) -> Markup {
    html! {
        @if kind == pb::ReportKind::Shift {
            p.report-periods.noprint {
                a.btn href=(format!("/reports/shift?before={}", report.since_ms)) { (say!("report-previous-shift")) }
                a.btn href="/reports/shift" { (say!("report-latest-shift")) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;
    use crate::controls::draft;
    use crate::language::in_german;

    /// Sunday, 2026-01-11 23:30 UTC, which is Monday in Berlin.
    const NOW: u64 = 1_768_174_200_000;

    #[test]
    fn periods_use_port_time_and_weeks_start_on_monday() {
        let starts = || ["today", "week", "month"].map(|name| period_start(name, NOW).unwrap());
        assert_eq!(starts(), [date(2026, 1, 11), date(2026, 1, 5), date(2026, 1, 1)]);
        assert_eq!(
            in_german(starts),
            [date(2026, 1, 12), date(2026, 1, 12), date(2026, 1, 1)]
        );
    }

    #[test]
    fn rejects_unknown_conflicting_or_unsupported_periods() {
        let refused = |kind, fields: &[(&str, &str)]| first_day(kind, &draft(fields), NOW).is_err();
        assert!(!refused(pb::ReportKind::Kpi, &[("period", "week"), ("since", "")]));
        assert!(refused(pb::ReportKind::Kpi, &[("period", "year")]));
        assert!(refused(
            pb::ReportKind::Kpi,
            &[("period", "week"), ("until", "2026-01-11")]
        ));
        assert!(refused(pb::ReportKind::Transparency, &[("period", "week")]));
    }

    #[test]
    fn links_preserve_lanes_and_skip_unsupported_reports() {
        let form = draft(&[("period", "week"), ("lanes", "1")]);
        let rendered = links(pb::ReportKind::Kpi, "kpi", &form).into_string();
        assert!(
            rendered.contains(r#"?period=week&amp;lanes=1" aria-current="true""#),
            "{rendered}"
        );
        assert_eq!(links(pb::ReportKind::Forecast, "forecast", &form).into_string(), "");
    }
}
