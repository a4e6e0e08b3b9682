//! Renders SVG line charts of percentages.

use maud::{Markup, html};

/// The plot area within the image: left, top, width, height.
const PLOT_AREA: (f64, f64, f64, f64) = (52.0, 12.0, 440.0, 270.0);
/// Colour and dash pattern of each line. The colours are from the colour-blind-safe Okabe-Ito palette.
const LINE_STYLES: [(&str, &str); 5] = [
    ("#111", "none"),
    ("#0072b2", "7 3"),
    ("#d55e00", "2 3"),
    ("#009e73", "10 3 2 3"),
    ("#cc79a7", "4 4"),
];

/// A data series. Both coordinates of each point range from 0 to 1.
pub(super) struct Line {
    pub(super) name: Markup,
    pub(super) points: Vec<(f64, f64)>,
}

/// A chart whose vertical axis is the fraction of containers held.
pub(super) struct Chart {
    /// Describes the chart for screen readers.
    pub(super) title: Markup,
    pub(super) x_label: Markup,
    pub(super) y_label: Markup,
    /// Positions on the horizontal axis, with their labels.
    pub(super) ticks: Vec<(f64, Markup)>,
    /// A horizontal position to highlight with a vertical line, and its label.
    pub(super) marker: Option<(f64, Markup)>,
    pub(super) lines: Vec<Line>,
}

impl Chart {
    pub(super) fn svg(&self) -> Markup {
        let (left, top, width, height) = PLOT_AREA;
        let round = |value: f64| (value * 10.0).round() / 10.0;
        let x = |fraction: f64| round(left + fraction * width);
        let y = |fraction: f64| round(top + (1.0 - fraction) * height);
        let path = |line: &Line| {
            String::from_iter(
                line.points
                    .iter()
                    .map(|(point_x, point_y)| format!("{},{} ", x(*point_x), y(*point_y))),
            )
        };
        html! {
            figure.chart {
                svg viewBox="0 0 515 325" role="img" {
                    title { (self.title) }
                    @for percent in [0, 20, 40, 60, 80, 100] {
                        @let level = y(f64::from(percent) / 100.0);
                        line.grid x1=(left) x2=(x(1.0)) y1=(level) y2=(level) {}
                        text x=(left - 6.0) y=(level + 4.0) text-anchor="end" { (percent) " %" }
                    }
                    @for (at, label) in &self.ticks {
                        line.grid x1=(x(*at)) x2=(x(*at)) y1=(top) y2=(y(0.0)) {}
                        text x=(x(*at)) y=(y(0.0) + 16.0) text-anchor="middle" { (label) }
                    }
                    text x=(x(0.5)) y="319" text-anchor="middle" { (self.x_label) }
                    text transform={ "translate(10," (y(0.5)) ") rotate(-90)" } text-anchor="middle" { (self.y_label) }
                    @if let Some((at, label)) = &self.marker {
                        line.marker x1=(x(*at)) x2=(x(*at)) y1=(top) y2=(y(0.0)) {}
                        text x=(x(*at) + 5.0) y=(y(0.0) - 6.0) { (label) }
                    }
                    @for (line, (colour, dashes)) in self.lines.iter().zip(LINE_STYLES).rev() {
                        polyline points=(path(line)) fill="none" stroke=(colour) stroke-dasharray=(dashes) stroke-width="2" {}
                    }
                }
                figcaption {
                    @for (line, (colour, dashes)) in self.lines.iter().zip(LINE_STYLES) {
                        span {
                            svg width="28" height="8" aria-hidden="true" {
                                line x2="28" y1="4" y2="4" stroke=(colour) stroke-dasharray=(dashes) stroke-width="2" {}
                            }
                            " " (line.name)
                        }
                    }
                }
            }
        }
    }
}
