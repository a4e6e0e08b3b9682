//! Charts of a report's tables, as SVG. Positions are percentages, so a chart fills any width and its text keeps its size.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use super::cells::{parts, quantity, time_unit};
use super::translate::{fixed, row_title};
use crate::language::say;

/// Each series needs its own style.
const SERIES_MAX: usize = 4;
/// Further rows appear only in the table.
const BARS_MAX: usize = 24;
/// Includes the gap between bars.
const BAR: usize = 14;
const PLOT: usize = 180;

/// A value, and its interval if it has one.
type Point = (f64, Option<(f64, f64)>);

struct Series<'a> {
    title: &'a str,
    column: usize,
    points: Vec<Option<Point>>,
}

/// A linear scale that includes zero and ends at round numbers.
struct Axis {
    low: f64,
    high: f64,
    step: f64,
    unit: pb::ReportUnit,
}

impl Axis {
    fn of(series: &[Series<'_>], unit: pb::ReportUnit) -> Option<Self> {
        let points = series.iter().flat_map(|one| one.points.iter().flatten());
        let values = points.flat_map(|(value, interval)| {
            let (low, high) = interval.unwrap_or((*value, *value));
            [*value, low, high]
        });
        let finite = values.filter(|value| value.is_finite());
        let (low, high) = finite.fold((0.0_f64, 0.0_f64), |(low, high), value| {
            (low.min(value), high.max(value))
        });
        let base = match unit {
            pb::ReportUnit::Seconds => time_unit(high.max(-low)).0,
            _ => 1.0,
        };
        let least = (high - low) / base / 4.0;
        let decade = 10_f64.powf(least.log10().floor());
        let mut steps = [1.0, 2.0, 2.5, 5.0, 10.0].into_iter().map(|factor| factor * decade);
        let step = steps.find(|step| step.is_normal() && *step >= least)? * base;
        Some(Self {
            low: (low / step).floor() * step,
            high: (high / step).ceil() * step,
            step,
            unit,
        })
    }

    /// Returns a value's position on the axis, from 0 to 100.
    fn place(&self, value: f64) -> f64 {
        (100.0 * (value - self.low) / (self.high - self.low)).clamp(0.0, 100.0)
    }

    fn ticks(&self) -> Vec<(f64, String)> {
        let count = ((self.high - self.low) / self.step).round() as u32;
        let first = (self.low / self.step).round();
        let values = (0..=count).map(|at| (first + f64::from(at)) * self.step);
        values
            .map(|value| (self.place(value), quantity(value, self.unit)))
            .collect()
    }
}

/// Renders the section's chart. Returns `None` if it has no chart or no values.
pub(super) fn chart(section: &pb::ReportSection) -> Option<Markup> {
    let chart = section.chart.as_ref()?;
    let rows = match chart.time_series {
        true => &section.rows[..],
        false => &section.rows[..section.rows.len().min(BARS_MAX)],
    };
    let mut unit = pb::ReportUnit::Unspecified;
    let mut series = Vec::new();
    for id in chart.columns.iter().take(SERIES_MAX) {
        let column = section.columns.iter().position(|column| column.id == *id)?;
        let point = |row: &pb::ReportRow| match row.cells.get(column)?.content.as_ref()? {
            Content::Count(count) => Some((*count as f64, None)),
            Content::Measure(measure) => {
                unit = measure.unit();
                Some((measure.value, measure.low.zip(measure.high)))
            }
            _ => None,
        };
        series.push(Series {
            title: &section.columns[column].title,
            column,
            points: rows.iter().map(point).collect(),
        });
    }
    let axis = Axis::of(&series, unit)?;
    let drawing = match chart.time_series && rows.len() > 1 {
        true => lines(rows, &series, &axis),
        false => bars(section, rows, &series, &axis),
    };
    Some(html! {
        figure.plot {
            figcaption {
                @for (at, one) in series.iter().enumerate() {
                    span.key { svg width="12" height="10" aria-hidden="true" { rect class=(style(at)) width="12" height="10" {} } (fixed(one.title)) }
                }
                @if rows.len() < section.rows.len() { span.m { (say!("report-chart-first-rows", shown = rows.len(), all = section.rows.len())) } }
            }
            div role="img" aria-label=(say!("report-chart", title = fixed(&section.title).plain)) { (drawing) }
        }
    })
}

/// Returns the text shown instead of a bar for a non-numeric cell.
fn missing_bar(cell: &pb::ReportCell) -> String {
    match &cell.content {
        Some(Content::Text(text)) => fixed(text).plain,
        _ => parts(cell).0,
    }
}

fn style(series: usize) -> String {
    format!("series{series}")
}

fn percent(place: f64) -> String {
    format!("{place:.2}%")
}

fn anchor(place: f64) -> &'static str {
    match place {
        ..1.0 => "start",
        99.0.. => "end",
        _ => "middle",
    }
}

fn bars(section: &pb::ReportSection, rows: &[pb::ReportRow], series: &[Series<'_>], axis: &Axis) -> Markup {
    let (ticks, zero, height) = (axis.ticks(), axis.place(0.0), BAR * series.len() + 8);
    html! {
        div.bars {
            @for (at, row) in rows.iter().enumerate() {
                span { (row_title(section, row)) }
                svg width="100%" height=(height) {
                    @for (place, _) in &ticks { line.k0 x1=(percent(*place)) x2=(percent(*place)) y2="100%" {} }
                    @for (number, one) in series.iter().enumerate() {
                        @let top = 5 + BAR * number;
                        @match one.points[at] {
                            Some((value, interval)) => {
                                @let end = axis.place(value);
                                rect class=(style(number)) x=(percent(zero.min(end))) y=(top) width=(percent((end - zero).abs())) height=(BAR - 2) {}
                                @if let Some((low, high)) = interval {
                                    line.k1 x1=(percent(axis.place(low))) x2=(percent(axis.place(high))) y1=(top + 6) y2=(top + 6) {}
                                }
                            }
                            None => @if let Some(cell) = row.cells.get(one.column).filter(|cell| cell.content.is_some()) {
                                text x=(percent(zero)) dx="4" y=(top + 10) { (missing_bar(cell)) }
                            },
                        }
                    }
                }
            }
            span {}
            svg width="100%" height="18" {
                @for (place, label) in &ticks { text x=(percent(*place)) y="13" text-anchor=(anchor(*place)) { (label) } }
            }
        }
    }
}

fn lines(rows: &[pb::ReportRow], series: &[Series<'_>], axis: &Axis) -> Markup {
    let last = rows.len() - 1;
    let x = |at: usize| 100.0 * at as f64 / last as f64;
    let y = |value: f64| 100.0 - axis.place(value);
    let xy = |at: usize, value: f64| format!("{:.2},{:.2}", x(at), y(value));
    // A gap in the data is a gap in the line.
    let line = |one: &Series<'_>| {
        let steps = one.points.iter().enumerate().filter_map(|(at, point)| {
            let joined = at > 0 && one.points[at - 1].is_some();
            Some(format!("{}{}", if joined { 'L' } else { 'M' }, xy(at, (*point)?.0)))
        });
        steps.collect::<String>()
    };
    let band = |one: &Series<'_>| {
        let pairs = one.points.windows(2).enumerate().filter_map(|(at, pair)| {
            let (left, right) = (pair[0]?.1?, pair[1]?.1?);
            let corners = [xy(at, left.0), xy(at, left.1), xy(at + 1, right.1), xy(at + 1, right.0)];
            Some(format!("M{}Z", corners.join("L")))
        });
        pairs.collect::<String>()
    };
    let mut labelled = vec![0, last / 2, last];
    labelled.dedup();
    html! {
        div.curves {
            svg width="100%" height=(PLOT) {
                @for (place, label) in axis.ticks() {
                    line.k0 x2="100%" y1=(percent(100.0 - place)) y2=(percent(100.0 - place)) {}
                    text x="-6" y=(percent(100.0 - place)) dy="4" text-anchor="end" { (label) }
                }
                svg viewBox="0 0 100 100" preserveAspectRatio="none" {
                    @for (number, one) in series.iter().enumerate() {
                        path class=(format!("band {}", style(number))) d=(band(one)) {}
                        path class=(format!("curve {}", style(number))) d=(line(one)) vector-effect="non-scaling-stroke" {}
                    }
                }
                @for (number, one) in series.iter().enumerate() {
                    @for (at, point) in one.points.iter().enumerate() {
                        @if let Some((value, _)) = point { circle class=(style(number)) cx=(percent(x(at))) cy=(percent(y(*value))) r="2" {} }
                    }
                }
                @for at in labelled {
                    text.roomy[at != 0 && at != last] x=(percent(x(at))) y="100%" dy="18" text-anchor=(anchor(x(at))) { (rows[at].title) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::reports::sample;

    fn axis(values: &[f64], unit: pb::ReportUnit) -> Option<Axis> {
        let series = Series {
            title: "",
            column: 0,
            points: values.iter().map(|value| Some((*value, None))).collect(),
        };
        Axis::of(&[series], unit)
    }

    #[test]
    fn ticks_are_round_in_the_unit_that_they_show() {
        let labels = |values: &[f64], unit| -> Vec<String> {
            let ticks = axis(values, unit).unwrap().ticks();
            ticks.into_iter().map(|(_, label)| label).collect()
        };
        assert_eq!(labels(&[0.268], pb::ReportUnit::Share), ["0 %", "10 %", "20 %", "30 %"]);
        assert_eq!(
            labels(&[1700.0], pb::ReportUnit::Seconds),
            ["0 s", "10 min", "20 min", "30 min"]
        );
        assert!(axis(&[0.0], pb::ReportUnit::Share).is_none());
    }

    #[test]
    fn a_missing_value_is_named_or_left_as_a_gap_and_never_drawn_as_zero() {
        let mut section = sample("A").sections.remove(0);
        let bars = chart(&section).unwrap().into_string();
        // The legend and one bar.
        assert_eq!(bars.matches("<rect").count(), 2, "{bars}");
        assert!(bars.contains(">too few</text>"), "{bars}");
        section.rows[2] = section.rows[0].clone();
        section.chart.as_mut().unwrap().time_series = true;
        let lines = chart(&section).unwrap().into_string();
        assert!(lines.contains(r#"d="M0.00,58.33M100.00,58.33""#), "{lines}");
    }

    proptest! {
        #[test]
        fn an_axis_covers_its_values_with_few_ticks(values in prop::collection::vec(-1e9..1e9_f64, 1..8)) {
            let axis = axis(&values, pb::ReportUnit::Seconds).unwrap();
            prop_assert!(values.iter().all(|value| (axis.low..=axis.high).contains(value)));
            prop_assert!((2..=7).contains(&axis.ticks().len()));
        }
    }
}
