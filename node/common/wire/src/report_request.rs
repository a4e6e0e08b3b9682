//! Validates report requests and applies their defaults.

use std::collections::BTreeSet;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_domain::lane::DeviceKind;
use portcullis_proto::v1::{GetReportRequest, ReportKind};
use portcullis_reports::kpi::{self, Comparison};
use portcullis_reports::period::{MAX_TIMESTAMP, Period, format_time};
use portcullis_reports::{agreement, analysts, fairness, forecast, shift, transparency};

use crate::invalid::{self, InvalidField};

/// The maximum number of lanes or sensors in a list.
const VALUES_MAX: usize = 1024;

/// A valid request for a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReportRequest {
    /// The KPI report.
    Kpi(kpi::Request),
    /// The fairness report.
    Fairness(Period),
    /// The transparency report.
    Transparency(Period),
    /// The compliance report.
    Compliance(Period),
    /// A forecast based on the given period of history, for the given number of shifts (0 selects the default).
    Forecast(Period, u32),
    /// The overview of the last seven days.
    Today,
    /// The performance metrics of image analysts.
    Analysts(Period),
    /// The report on agreement with the port's existing process.
    Agreement(Period),
    /// The shift report.
    Shift(shift::Span),
}

/// Validates a request and applies the default period. Periods are clamped to end at `now`.
///
/// # Errors
/// Returns the first field that is invalid or does not apply to the requested report.
pub fn decode_report_request(request: GetReportRequest, now: Timestamp) -> Result<ReportRequest, InvalidField> {
    let kind = request.kind();
    let kpi_only_fields = [
        ("compare_since_ms", request.compare_since_ms.is_some()),
        ("compare_until_ms", request.compare_until_ms.is_some()),
        ("lanes", !request.lanes.is_empty()),
        ("compare_lanes", !request.compare_lanes.is_empty()),
        ("compare_sensors", !request.compare_sensors.is_empty()),
    ];
    if let Some((field, _)) = kpi_only_fields
        .iter()
        .find(|(_, is_set)| *is_set && kind != ReportKind::Kpi)
    {
        return Err(InvalidField::new(*field, "only the kpi report uses it; leave it out"));
    }
    if request.shifts > 0 && kind != ReportKind::Forecast {
        return Err(InvalidField::new(
            "shifts",
            "only the forecast report uses it; leave it out",
        ));
    }
    // The end is exclusive, so add 1 ms to include events at `now`.
    let latest_end = now.plus_millis(1);
    let main_period = |default: &dyn Fn(Timestamp) -> Period| {
        decode_period(
            [("since_ms", request.since_ms), ("until_ms", request.until_ms)],
            latest_end,
            latest_end,
            default,
        )
    };
    let period_or_last_days = |default_days| main_period(&|until| Period::last_days(default_days, until));
    Ok(match kind {
        ReportKind::Unspecified => {
            return Err(InvalidField::new(
                "kind",
                "expected kpi, fairness, transparency, compliance, forecast, today, analysts, agreement or shift",
            ));
        }
        ReportKind::Kpi => {
            let period = period_or_last_days(kpi::DEFAULT_DAYS)?;
            ReportRequest::Kpi(kpi::Request {
                period,
                lanes: decode_lanes("lanes", &request.lanes)?,
                comparison: decode_comparison(&request, period, latest_end)?,
            })
        }
        ReportKind::Today if request.since_ms.or(request.until_ms).is_some() => {
            let field = if request.since_ms.is_some() {
                "since_ms"
            } else {
                "until_ms"
            };
            return Err(InvalidField::new(
                field,
                "this report always covers the last seven days; leave it out",
            ));
        }
        ReportKind::Today => ReportRequest::Today,
        ReportKind::Shift => ReportRequest::Shift(match (request.since_ms, request.until_ms) {
            (None, None) => shift::Span::Latest,
            (None, Some(_)) => shift::Span::Until(period_or_last_days(1)?.until),
            (Some(_), _) => shift::Span::Period(period_or_last_days(1)?),
        }),
        ReportKind::Agreement => ReportRequest::Agreement(period_or_last_days(agreement::DEFAULT_DAYS)?),
        ReportKind::Analysts => ReportRequest::Analysts(period_or_last_days(analysts::DEFAULT_DAYS)?),
        ReportKind::Fairness => ReportRequest::Fairness(period_or_last_days(fairness::DEFAULT_DAYS)?),
        ReportKind::Transparency => ReportRequest::Transparency(main_period(&transparency::default_period)?),
        ReportKind::Compliance => ReportRequest::Compliance(main_period(&|until| Period {
            from: Timestamp::ZERO,
            until,
        })?),
        ReportKind::Forecast => ReportRequest::Forecast(period_or_last_days(forecast::HISTORY_DAYS)?, request.shifts),
    })
}

fn decode_period(
    [since, until]: [(&str, Option<u64>); 2],
    default_until: Timestamp,
    latest_end: Timestamp,
    default: &dyn Fn(Timestamp) -> Period,
) -> Result<Period, InvalidField> {
    let decode_time = |(field, ms): (&str, Option<u64>)| match ms {
        Some(ms) if ms > MAX_TIMESTAMP.0 => Err(InvalidField::new(
            field,
            "it is after the year 9999; give milliseconds since 1970",
        )),
        ms => ms.map(|ms| invalid::timestamp(field, ms)).transpose(),
    };
    let until = decode_time(until)?.unwrap_or(default_until).min(latest_end);
    match decode_time(since)? {
        None => Ok(default(until)),
        Some(from) if from < until => Ok(Period { from, until }),
        Some(from) => {
            let bound_name = if from >= latest_end {
                "the current port time"
            } else {
                "the end of the period"
            };
            let bound = format_time(if from >= latest_end { latest_end } else { until });
            Err(InvalidField::new(
                since.0,
                format!(
                    "{} is not before {bound_name}, {bound} UTC; give an earlier start",
                    format_time(from)
                ),
            ))
        }
    }
}

fn decode_comparison(
    request: &GetReportRequest,
    main: Period,
    latest_end: Timestamp,
) -> Result<Option<Comparison>, InvalidField> {
    let mut comparisons = Vec::new();
    if request.compare_since_ms.or(request.compare_until_ms).is_some() {
        let fields = [
            ("compare_since_ms", request.compare_since_ms),
            ("compare_until_ms", request.compare_until_ms),
        ];
        // By default, the comparison period is as long as the main period, but stops where the main period begins.
        let since = Timestamp(request.compare_since_ms.unwrap_or(0));
        let limit = if since < main.from { main.from } else { latest_end };
        let same_length = |until: Timestamp| Period {
            from: Timestamp(until.0.saturating_sub(main.millis())),
            until,
        };
        let period = decode_period(
            fields,
            since.plus_millis(main.millis()).min(limit),
            latest_end,
            &same_length,
        )?;
        comparisons.push(("compare_since_ms", Comparison::Period(period)));
    }
    if !request.compare_lanes.is_empty() {
        comparisons.push((
            "compare_lanes",
            Comparison::Lanes(decode_lanes("compare_lanes", &request.compare_lanes)?),
        ));
    }
    if !request.compare_sensors.is_empty() {
        let mut kinds = invalid::bounded_list(
            "compare_sensors",
            request.compare_sensors.clone(),
            VALUES_MAX,
            decode_sensors,
        )?
        .concat();
        kinds.sort_unstable();
        kinds.dedup();
        comparisons.push(("compare_sensors", Comparison::Sensors(kinds)));
    }
    match comparisons.get(1) {
        Some((field, _)) => Err(InvalidField::new(
            *field,
            "a report has one comparison: of periods, of lanes or of sensors; choose one",
        )),
        None => Ok(comparisons.pop().map(|(_, comparison)| comparison)),
    }
}

fn decode_lanes(field: &str, texts: &[String]) -> Result<BTreeSet<LaneId>, InvalidField> {
    let parse_lane = |text: String| invalid::parse("", &text.trim().to_ascii_lowercase());
    Ok(invalid::bounded_list(field, texts.to_vec(), VALUES_MAX, parse_lane)?
        .into_iter()
        .collect())
}

fn decode_sensors(text: String) -> Result<Vec<Modality>, InvalidField> {
    let word = text.trim().to_ascii_lowercase();
    match word.parse() {
        _ if word == "quantum" => Ok(vec![Modality::Magnetometer, Modality::Nqr]),
        Ok(DeviceKind::Sensor(modality)) => Ok(vec![modality]),
        _ => {
            let known = DeviceKind::KEYWORDS[1..].join(", ");
            Err(InvalidField::new(
                "",
                format!("unknown sensor kind; expected quantum, {known} or custom:NAME"),
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_reports::period::DAY_MS;

    use super::*;

    const NOW: u64 = 20_000 * DAY_MS;

    fn decode(kind: ReportKind, change: impl Fn(&mut GetReportRequest)) -> Result<ReportRequest, String> {
        let mut request = GetReportRequest {
            kind: kind.into(),
            ..Default::default()
        };
        change(&mut request);
        decode_report_request(request, Timestamp(NOW - 1)).map_err(|invalid| invalid.field)
    }

    fn kpi(change: impl Fn(&mut GetReportRequest)) -> kpi::Request {
        match decode(ReportKind::Kpi, change) {
            Ok(ReportRequest::Kpi(request)) => request,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn period_is_clamped_to_now_and_comparison_has_equal_length() {
        let week = |request: &mut GetReportRequest| {
            (request.since_ms, request.until_ms) = (Some(NOW - 7 * DAY_MS), Some(NOW + DAY_MS));
            request.compare_since_ms = Some(NOW - 21 * DAY_MS);
        };
        assert_eq!(kpi(week).period, Period::last_days(7, Timestamp(NOW)));
        assert_eq!(
            kpi(week).comparison,
            Some(Comparison::Period(Period::last_days(7, Timestamp(NOW - 14 * DAY_MS))))
        );
        let quantum = kpi(|request| request.compare_sensors = vec![" NQR".into(), "quantum".into()]);
        assert_eq!(
            quantum.comparison,
            Some(Comparison::Sensors(vec![Modality::Magnetometer, Modality::Nqr]))
        );
    }

    #[test]
    fn errors_report_the_invalid_or_unused_field() {
        type Case = (ReportKind, fn(&mut GetReportRequest), &'static str);
        let cases: [Case; 8] = [
            (ReportKind::Unspecified, |_| {}, "kind"),
            (
                ReportKind::Transparency,
                |request| request.lanes = vec!["1".into()],
                "lanes",
            ),
            (ReportKind::Kpi, |request| request.shifts = 3, "shifts"),
            (ReportKind::Kpi, |request| request.since_ms = Some(NOW), "since_ms"),
            (
                ReportKind::Fairness,
                |request| request.until_ms = Some(u64::MAX),
                "until_ms",
            ),
            (
                ReportKind::Kpi,
                |request| request.lanes = vec!["lane-1".into(), "north".into()],
                "lanes[1]",
            ),
            (
                ReportKind::Kpi,
                |request| request.compare_sensors = vec!["controller".into()],
                "compare_sensors[0]",
            ),
            (
                ReportKind::Kpi,
                |request| (request.compare_until_ms, request.compare_lanes) = (Some(DAY_MS), vec!["2".into()]),
                "compare_lanes",
            ),
        ];
        for (kind, change, field) in cases {
            assert_eq!(decode(kind, change), Err(field.to_owned()));
        }
    }
}
