//! Formats report cells in the user's language and number format.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use crate::language::{language, say};

/// Formats a cell as one line, with its interval and counts: `12.5 % (4.2 to 26.8 %; 5 of 40)`.
pub fn report_cell_text(cell: &pb::ReportCell) -> String {
    match value_and_detail(cell) {
        (main, detail) if detail.is_empty() => main,
        (main, detail) => format!("{main} ({detail})"),
    }
}

/// Formats a cell as its value and a supporting detail, such as the interval and counts.
pub(super) fn value_and_detail(cell: &pb::ReportCell) -> (String, String) {
    match &cell.content {
        None => ("-".to_owned(), String::new()),
        Some(Content::Text(text)) => (text.clone(), String::new()),
        Some(Content::Count(count)) => (localize_number(&count.to_string()), String::new()),
        Some(Content::Suppressed(_)) => (say!("report-suppressed"), String::new()),
        Some(Content::TooFew(too_few)) => (
            say!("report-too-few"),
            say!("report-needed", have = too_few.have, need = too_few.need),
        ),
        Some(Content::Measure(measure)) => (
            format_quantity(measure.value, measure.unit()),
            interval_and_counts(measure),
        ),
    }
}

fn interval_and_counts(measure: &pb::ReportMeasure) -> String {
    let interval = measure.low.zip(measure.high).map(|(low, high)| {
        let (low, high) = (
            format_quantity(low, measure.unit()),
            format_quantity(high, measure.unit()),
        );
        // A unit that both bounds share is written once.
        match (low.split_once(' '), high.split_once(' ')) {
            (Some((low, low_unit)), Some((_, high_unit))) if low_unit == high_unit => {
                say!("report-range", low = low, high = &high)
            }
            _ => say!("report-range", low = &low, high = &high),
        }
    });
    let count = |count: u64| localize_number(&count.to_string());
    let counts = match (measure.events, measure.total) {
        (Some(events), Some(total)) => Some(say!("report-events-of", events = count(events), total = count(total))),
        (Some(events), None) => Some(say!("report-observed", events = count(events))),
        (None, Some(total)) => Some(format!("n = {}", count(total))),
        (None, None) => None,
    };
    interval.into_iter().chain(counts).collect::<Vec<_>>().join("; ")
}

/// Formats a value with its unit.
pub(super) fn format_quantity(value: f64, unit: pb::ReportUnit) -> String {
    match unit {
        pb::ReportUnit::Unspecified => rounded(value, if value.abs() < 10.0 { 2 } else { 1 }),
        pb::ReportUnit::Share => format!("{} %", rounded(100.0 * value, 1)),
        pb::ReportUnit::Money => localize_number(&format!("{value:.2}")),
        pb::ReportUnit::Seconds => {
            let (unit_seconds, name) = time_unit(value);
            format!("{} {name}", rounded(value / unit_seconds, 1))
        }
    }
}

/// Selects the unit for a duration. Returns the unit's length in seconds and its symbol.
pub(super) fn time_unit(seconds: f64) -> (f64, &'static str) {
    match seconds.abs() {
        ..120.0 => (1.0, "s"),
        120.0..7200.0 => (60.0, "min"),
        7200.0..172_800.0 => (3600.0, "h"),
        _ => (86_400.0, "d"),
    }
}

/// Rounds to `places` decimals. A value below 1 gets more decimals if it would otherwise have fewer than two
/// significant digits, so that a small rate is not shown as zero.
fn rounded(value: f64, places: usize) -> String {
    let places = match value.abs() {
        0.0 => return "0".to_owned(),
        1000.0.. => 0,
        magnitude if magnitude < 1.0 => places.max((1.0 - magnitude.log10().floor()).min(8.0) as usize),
        _ => places,
    };
    let text = format!("{value:.places$}");
    match text.contains('.') {
        true => localize_number(text.trim_end_matches('0').trim_end_matches('.')),
        false => localize_number(&text),
    }
}

/// Applies the decimal and thousands separators of the user's language.
fn localize_number(number: &str) -> String {
    let (point, thousands) = (language().decimal_mark(), language().group_separator());
    let start = usize::from(number.starts_with('-'));
    let mut end = number.find('.').unwrap_or(number.len());
    let mut text = number.replace('.', point);
    while end > start + 3 {
        end -= 3;
        text.insert_str(end, thousands);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_every_kind_of_cell() {
        let report = crate::reports::sample_report("A");
        let cells = report.sections[0].rows.iter().flat_map(|row| &row.cells);
        let texts: Vec<_> = cells.map(report_cell_text).collect();
        let expected = [
            "1,240",
            "12.5 % (4.2 to 26.8 %; 5 of 40)",
            "suppressed",
            "too few (3 of 20 needed)",
            "A",
            "-",
        ];
        assert_eq!(texts, expected);
    }

    #[test]
    fn german_cells_have_decimal_commas() {
        let report = crate::reports::sample_report("A");
        let cells = report.sections[0].rows.iter().flat_map(|row| &row.cells);
        let texts: Vec<_> = crate::language::in_german(|| cells.take(4).map(report_cell_text).collect());
        let expected = [
            "1.240",
            "12,5 % (4,2 bis 26,8 %; 5 von 40)",
            "nicht ausgewiesen",
            "zu wenige (3 von 20 nötigen)",
        ];
        assert_eq!(texts, expected);
        assert_eq!(
            crate::language::in_german(|| format_quantity(-1234.5, pb::ReportUnit::Money)),
            "-1.234,50"
        );
    }

    #[test]
    fn keeps_two_significant_digits_and_scales_duration_units() {
        use pb::ReportUnit::{Money, Seconds, Share, Unspecified};
        let cases = [
            (0.000_034, Share, "0.0034 %"),
            (1.0, Share, "100 %"),
            (0.0, Share, "0 %"),
            (-123_456.7, Unspecified, "-123,457"),
            (1.254, Unspecified, "1.25"),
            (1234.5, Money, "1,234.50"),
            (90.0, Seconds, "90 s"),
            (150.0, Seconds, "2.5 min"),
            (-10_800.0, Seconds, "-3 h"),
        ];
        for (value, unit, text) in cases {
            assert_eq!(format_quantity(value, unit), text);
        }
    }
}
