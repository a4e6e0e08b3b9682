//! Bar and line charts as SVG, for reports and the outlook. Positions are percentages, so a chart fills any width and its
//! text keeps its size.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use super::cells::{format_quantity, time_unit, value_and_detail};
use super::translate::localize;
use crate::language::say;

/// Limited by the style sheet, which needs a distinct style for each series.
const MAX_SERIES: usize = 4;
/// A bar chart shows at most this many rows. The rest appear only in the table.
const MAX_BAR_GROUPS: usize = 24;
/// Includes the gap between bars.
const BAR_HEIGHT_PX: usize = 14;
const LINE_CHART_HEIGHT_PX: usize = 180;

/// A value, and the lower and upper bound of its interval if it has one.
pub(crate) type Point = (f64, Option<(f64, f64)>);

struct Series<'a> {
    title: &'a str,
    column: usize,
    points: Vec<Option<Point>>,
}

/// A linear scale that includes zero and ends at round numbers.
pub(crate) struct Axis {
    low: f64,
    high: f64,
    step: f64,
    unit: pb::ReportUnit,
}

/// Curves over a shared horizontal axis, each with a band for its intervals. Positions go from 0 to 100.
pub(crate) struct LineChart<'a> {
    /// The horizontal position of each curve's first point, second point, and so on.
    pub(crate) positions: Vec<f64>,
    /// The labels of the horizontal axis. A narrow screen shows only the first and the last.
    pub(crate) labels: Vec<(f64, String)>,
    pub(crate) curves: Vec<&'a [Option<Point>]>,
    pub(crate) has_dots: bool,
    /// SVG elements behind the grid.
    pub(crate) background: Markup,
}

impl Axis {
    /// Returns `None` if all values are zero or missing.
    pub(crate) fn fit(curves: &[&[Option<Point>]], unit: pb::ReportUnit) -> Option<Self> {
        let points = curves.iter().flat_map(|curve| curve.iter().flatten());
        let values = points.flat_map(|(value, interval)| {
            let (low, high) = interval.unwrap_or((*value, *value));
            [*value, low, high]
        });
        let finite = values.filter(|value| value.is_finite());
        let (low, high) = finite.fold((0.0_f64, 0.0_f64), |(low, high), value| {
            (low.min(value), high.max(value))
        });
        let display_unit_size = match unit {
            pb::ReportUnit::Seconds => time_unit(high.max(-low)).0,
            _ => 1.0,
        };
        let min_step = (high - low) / display_unit_size / 4.0;
        let power_of_ten = 10_f64.powf(min_step.log10().floor());
        let mut steps = [1.0, 2.0, 2.5, 5.0, 10.0]
            .into_iter()
            .map(|factor| factor * power_of_ten);
        let step = steps.find(|step| step.is_normal() && *step >= min_step)? * display_unit_size;
        Some(Self {
            low: (low / step).floor() * step,
            high: (high / step).ceil() * step,
            step,
            unit,
        })
    }

    /// Returns a value's position on the axis, from 0 to 100.
    fn position(&self, value: f64) -> f64 {
        (100.0 * (value - self.low) / (self.high - self.low)).clamp(0.0, 100.0)
    }

    fn ticks(&self) -> Vec<(f64, String)> {
        let count = ((self.high - self.low) / self.step).round() as u32;
        let first = (self.low / self.step).round();
        let values = (0..=count).map(|index| (first + f64::from(index)) * self.step);
        values
            .map(|value| (self.position(value), format_quantity(value, self.unit)))
            .collect()
    }
}

/// Renders the section's chart. Returns `None` if it has no chart or no values.
pub(super) fn chart(section: &pb::ReportSection) -> Option<Markup> {
    let chart = section.chart.as_ref()?;
    let rows = match chart.time_series {
        true => &section.rows[..],
        false => &section.rows[..section.rows.len().min(MAX_BAR_GROUPS)],
    };
    let mut unit = pb::ReportUnit::Unspecified;
    let mut series = Vec::new();
    for id in chart.columns.iter().take(MAX_SERIES) {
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
    let curves = Vec::from_iter(series.iter().map(|dataset| &dataset.points[..]));
    let axis = Axis::fit(&curves, unit)?;
    let drawing = match chart.time_series && rows.len() > 1 {
        true => line_chart(rows, curves).render(&axis),
        false => bar_chart(rows, &series, &axis),
    };
    Some(html! {
        figure.plot {
            figcaption {
                @for (index, dataset) in series.iter().enumerate() {
                    (legend_key(index, &html! { (localize(dataset.title, &section.columns[dataset.column].title_facts)) }))
                }
                @if rows.len() < section.rows.len() { span.m { (say!("report-chart-first-rows", shown = rows.len(), all = section.rows.len())) } }
            }
            div role="img" aria-label=(say!("report-chart", title = localize(&section.title, &section.title_facts).plain)) { (drawing) }
        }
    })
}

pub(crate) fn legend_key(series: usize, title: &Markup) -> Markup {
    html! { span.key { svg width="12" height="10" aria-hidden="true" { rect class=(series_class(series)) width="12" height="10" {} } (title) } }
}

/// Returns the text shown instead of a bar for a non-numeric cell.
fn missing_bar_label(cell: &pb::ReportCell) -> String {
    match &cell.content {
        Some(Content::Text(text)) => localize(text, &cell.text_facts).plain,
        _ => value_and_detail(cell).0,
    }
}

fn series_class(series: usize) -> String {
    format!("series{series}")
}

pub(crate) fn percent(position: f64) -> String {
    format!("{position:.2}%")
}

fn text_anchor(position: f64) -> &'static str {
    match position {
        ..1.0 => "start",
        99.0.. => "end",
        _ => "middle",
    }
}

fn bar_chart(rows: &[pb::ReportRow], series: &[Series<'_>], axis: &Axis) -> Markup {
    let (ticks, zero, height) = (axis.ticks(), axis.position(0.0), BAR_HEIGHT_PX * series.len() + 8);
    html! {
        div.bars {
            @for (row_index, row) in rows.iter().enumerate() {
                span { (localize(&row.title, &row.title_facts)) }
                svg width="100%" height=(height) {
                    @for (position, _) in &ticks { line.k0 x1=(percent(*position)) x2=(percent(*position)) y2="100%" {} }
                    @for (number, dataset) in series.iter().enumerate() {
                        @let top = 5 + BAR_HEIGHT_PX * number;
                        @match dataset.points[row_index] {
                            Some((value, interval)) => {
                                @let end = axis.position(value);
                                rect class=(series_class(number)) x=(percent(zero.min(end))) y=(top) width=(percent((end - zero).abs())) height=(BAR_HEIGHT_PX - 2) {}
                                @if let Some((low, high)) = interval {
                                    line.k1 x1=(percent(axis.position(low))) x2=(percent(axis.position(high))) y1=(top + 6) y2=(top + 6) {}
                                }
                            }
                            None => @if let Some(cell) = row.cells.get(dataset.column).filter(|cell| cell.content.is_some()) {
                                text x=(percent(zero)) dx="4" y=(top + 10) { (missing_bar_label(cell)) }
                            },
                        }
                    }
                }
            }
            span {}
            svg width="100%" height="18" {
                @for (position, label) in &ticks { text x=(percent(*position)) y="13" text-anchor=(text_anchor(*position)) { (label) } }
            }
        }
    }
}

/// Spaces two or more rows evenly.
fn line_chart<'a>(rows: &[pb::ReportRow], curves: Vec<&'a [Option<Point>]>) -> LineChart<'a> {
    let last = rows.len() - 1;
    let positions = Vec::from_iter((0..=last).map(|index| 100.0 * index as f64 / last as f64));
    let mut labelled_rows = vec![0, last / 2, last];
    labelled_rows.dedup();
    let labels = labelled_rows.into_iter();
    LineChart {
        labels: Vec::from_iter(labels.map(|index| (positions[index], rows[index].title.clone()))),
        positions,
        curves,
        has_dots: true,
        background: Markup::default(),
    }
}

impl LineChart<'_> {
    pub(crate) fn render(&self, axis: &Axis) -> Markup {
        html! {
            div.curves {
                svg width="100%" height=(LINE_CHART_HEIGHT_PX) {
                    (self.background)
                    @for (position, label) in axis.ticks() {
                        line.k0 x2="100%" y1=(percent(100.0 - position)) y2=(percent(100.0 - position)) {}
                        text x="-6" y=(percent(100.0 - position)) dy="4" text-anchor="end" { (label) }
                    }
                    svg viewBox="0 0 100 100" preserveAspectRatio="none" {
                        @for (number, curve) in self.curves.iter().enumerate() {
                            path class=(format!("band {}", series_class(number))) d=(self.band(curve, axis)) {}
                            path class=(format!("curve {}", series_class(number))) d=(self.line(curve, axis)) vector-effect="non-scaling-stroke" {}
                        }
                    }
                    @for (number, curve) in self.curves.iter().enumerate().filter(|_| self.has_dots) {
                        @for (x, point) in self.positions.iter().zip(*curve) {
                            @if let Some((value, _)) = point { circle class=(series_class(number)) cx=(percent(*x)) cy=(percent(100.0 - axis.position(*value))) r="2" {} }
                        }
                    }
                    @for (index, (x, label)) in self.labels.iter().enumerate() {
                        text.roomy[index != 0 && index + 1 != self.labels.len()] x=(percent(*x)) y="100%" dy="18" text-anchor=(text_anchor(*x)) { (label) }
                    }
                }
            }
        }
    }

    fn coordinates(&self, index: usize, value: f64, axis: &Axis) -> String {
        format!("{:.2},{:.2}", self.positions[index], 100.0 - axis.position(value))
    }

    /// Returns the path of a curve. A gap in the data is a gap in the line.
    fn line(&self, curve: &[Option<Point>], axis: &Axis) -> String {
        let steps = curve.iter().enumerate().filter_map(|(index, point)| {
            let continues_line = index > 0 && curve[index - 1].is_some();
            let command = if continues_line { 'L' } else { 'M' };
            Some(format!("{command}{}", self.coordinates(index, (*point)?.0, axis)))
        });
        steps.collect()
    }

    fn band(&self, curve: &[Option<Point>], axis: &Axis) -> String {
        let pairs = curve.windows(2).enumerate().filter_map(|(index, pair)| {
            let (left, right) = (pair[0]?.1?, pair[1]?.1?);
            let corners = [
                (index, left.0),
                (index, left.1),
                (index + 1, right.1),
                (index + 1, right.0),
            ];
            let corners = corners.map(|(index, value)| self.coordinates(index, value, axis));
            Some(format!("M{}Z", corners.join("L")))
        });
        pairs.collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::reports::sample_report;

    fn axis(values: &[f64], unit: pb::ReportUnit) -> Option<Axis> {
        let points = Vec::from_iter(values.iter().map(|value| Some((*value, None))));
        Axis::fit(&[&points[..]], unit)
    }

    #[test]
    fn ticks_are_round_in_the_displayed_unit() {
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
    fn missing_values_are_not_drawn_as_zero() {
        let mut section = sample_report("A").sections.remove(0);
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
