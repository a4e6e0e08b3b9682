//! Renders a drill report as a self-contained HTML page.

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::report::{FaultReport, Report, Summary};

/// Width of the chart, excluding its labels.
const WIDTH: f64 = 900.0;
/// Height of the chart, excluding its labels.
const HEIGHT: f64 = 100.0;

impl Report {
    pub(super) fn to_html(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width";
                    title { "Drill " (self.drill) ": " (self.verdict) }
                    style { (PreEscaped(include_str!("page.css"))) }
                }
                body {
                    h1 { (self.drill) ": " span class=(self.verdict) { (self.verdict) } }
                    p { (self.about) }
                    table {
                        @for (label, value) in self.overview_rows().iter().skip(1).filter(|row| !row.1.is_empty()) {
                            tr { th scope="row" { (label) } td { (value) } }
                        }
                    }
                    h2 { "Writes acknowledged in each second" }
                    (self.chart())
                    @if !self.faults.is_empty() {
                        h2 { "Injected faults" }
                        (table(
                            ["at", "new leader", "first response", "noticed", "back", "what"],
                            self.faults.iter().map(FaultReport::cells),
                        ))
                    }
                    h2 { "Checks" }
                    table {
                        @for check in &self.checks {
                            tr {
                                td class=(check.status_label().to_lowercase()) { (check.status_label()) }
                                td { (check.what) }
                                td { (check.found) }
                            }
                        }
                    }
                    @if !self.earlier.is_empty() {
                        h2 { "Earlier runs" }
                        (table(
                            ["began (UTC)", "drill", "verdict", "longest silence", "new leader", "why"],
                            self.earlier.iter().map(Summary::cells),
                        ))
                    }
                    p { "To run it again: " code { (self.again) } }
                }
            }
        };
        page.into_string()
    }

    /// Draws a bar chart of acknowledged writes per second, with the fault periods shaded in the background.
    fn chart(&self) -> Markup {
        // Drop the last second, which is incomplete.
        let counts = self
            .writes
            .each_second
            .split_last()
            .map_or(&[][..], |(_, complete_seconds)| complete_seconds);
        let max_count = counts.iter().copied().fold(1, u32::max);
        let bar_spacing = WIDTH / counts.len().max(1) as f64;
        let x = |ms: u64| ms as f64 / 1000.0 * bar_spacing;
        let legend =
            format!("The highest bar is {max_count} writes. Red: from a fault until its node or device recovered.");
        html! {
            svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT + 20.0) } role="img" aria-label=(legend) {
                @for fault in self.faults.iter().filter(|fault| fault.node.is_some() || fault.lane.is_some()) {
                    rect.fault x=(x(fault.after_ms)) width=(fault.back_ms.map_or(WIDTH, x)) height=(HEIGHT) {}
                }
                @for (second, count) in counts.iter().enumerate() {
                    @let left = second as f64 * bar_spacing;
                    @let bar_height = 0.9 * HEIGHT * f64::from(*count) / f64::from(max_count);
                    rect x=(left + 0.15 * bar_spacing) y=(HEIGHT - bar_height)
                        width=(0.7 * bar_spacing) height=(bar_height) {}
                    @if second % (5 * counts.len().div_ceil(50)) == 0 {
                        text x=(left) y=(HEIGHT + 16.0) { (second) " s" }
                    }
                }
            }
            p { (legend) }
        }
    }
}

fn table(headers: [&str; 6], rows: impl Iterator<Item = [String; 6]>) -> Markup {
    html! {
        table {
            tr { @for head in headers { th scope="col" { (head) } } }
            @for row in rows { tr { @for cell in row { td { (cell) } } } }
        }
    }
}
