//! Renders the commissioning report as a self-contained HTML file without scripts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use portcullis_learning::commission::percent;
use portcullis_learning::commission::report::{
    AlgorithmReport, Curve, DataSummary, DuplicateFile, Example, GoodsMatch, GroupRate, PortalReport, Report,
};
use portcullis_learning::recorded::{Rate, UnreadableFile};

use super::chart::{Chart, Line};
use super::comparison::{self, Row};
use super::text::{self, format_interval};

/// Maximum number of files shown per list. `report.json` lists them all.
const MAX_LISTED_FILES: usize = 500;

pub(super) fn render_html(report: &Report) -> String {
    // `limits` lists the caveats of the results. If no image model was trained, the first caveat gives the reason. Show
    // that one as a warning.
    let (warning, limits) = report
        .limits
        .split_at(usize::from(report.image_model.is_none()).min(report.limits.len()));
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src 'unsafe-inline'";
                title { "Commissioning report: " (report.policy) }
                style { (PreEscaped(include_str!("page.css"))) }
            }
            body { main {
                h1 { "Commissioning report: " (report.policy) }
                p.note { (text::describe_data(&report.data)) "." }
                @for warning in warning { p.warning { (warning) } }
                (headline_tiles(report))
                @for warning in &report.warnings { p.warning { (warning) } }
                p.note {
                    "Held means review or exam. Each scan was judged by a model that had not seen its shipment. Intervals are exact "
                    "(Clopper-Pearson, 95 %), and count shipments rather than scans."
                }
                (before_and_after(report))
                h2 { "Limits" }
                (bullet_list(limits))
                (detection_section(report))
                @if let Some(algorithm) = &report.algorithm { (external_algorithm_section(algorithm, report.hold_rate_requested)) }
                (examples_section(&report.examples))
                @if let Some(goods) = &report.goods_match { (goods_match_section(goods)) }
                @if let Some(portal) = &report.portal { (radiation_section(portal)) }
                (more_data_section(report))
                (policy_section(report))
                (files_section(&report.data))
            } }
        }
    };
    page.into_string()
}

fn headline_tiles(report: &Report) -> Markup {
    let mut tiles = comparison::headline_rows(report);
    let wrong_hs_heading_detection = report.goods_match.as_ref().and_then(|goods| goods.swaps_noticed);
    tiles.extend(wrong_hs_heading_detection.map(|rate| Row::new("swapped HS headings noticed", rate, None)));
    tiles.extend(
        report
            .portal
            .as_ref()
            .map(|portal| Row::new("compliant portal passes held", portal.held, None)),
    );
    html! {
        .tiles {
            @for tile in &tiles {
                div {
                    strong { (percent(tile.rate.share.value)) }
                    "of " (tile.name)
                    (interval_and_count(tile.rate))
                    @if let Some(before) = tile.base_rate { b { "Before: " (percent(before.share.value)) } }
                }
            }
        }
    }
}

fn interval_and_count(
    Rate {
        count,
        of: total,
        share: estimate,
    }: Rate,
) -> Markup {
    html! { small { (format_interval(estimate.low, estimate.high)) "; " (count) " of " (total) } }
}

fn before_and_after(report: &Report) -> Markup {
    let mut rows = comparison::headline_rows(report);
    rows.extend(comparison::hold_rate_breakdown(report));
    html! {
        @if let Some(base) = &report.baseline {
            h2 { "Before and after" }
            p {
                "Training started from the policy " b { (base.policy) } ". Both policies judged the same scans and the same projected "
                "threats. Traffic with more opaque, cut-off or paired scans (two containers on a trailer) is held more often."
            }
            (comparison_table(report, &rows))
        }
    }
}

fn comparison_table(report: &Report, rows: &[Row]) -> Markup {
    let cell = |rate: Option<Rate>| html! { td { @if let Some(rate) = rate { b { (percent(rate.share.value)) } br; (interval_and_count(rate)) } } };
    html! {
        table {
            tr {
                th { "Measure" }
                @if let Some(base) = &report.baseline { th { "Before: " (base.policy) } }
                th { "New: " (report.policy) }
            }
            @for row in rows {
                tr { td { (row.name) } @if report.baseline.is_some() { (cell(row.base_rate)) } (cell(Some(row.rate))) }
            }
        }
    }
}

fn detection_section(report: &Report) -> Markup {
    let by_load = comparison::rows_by_load(report);
    html! {
        @if !by_load.is_empty() {
            h2 { "Laden and empty containers" }
            p { "Objects are easier to find in an empty container. A container that is held only because it could not be seen does not count as found." }
            (comparison_table(report, &by_load))
        }
        @if !report.shapes.is_empty() {
            h2 { "Projected threats" }
            p { "Synthetic objects were multiplied into compliant scans. Training used other shapes than these. These rates include empty containers and holds for no clear view." }
            .beside { (detection_chart(&report.shapes, report.hold_rate_requested)) (curve_rates_table("Shape", &report.shapes)) }
        }
        h2 { "Recorded containers" }
        .beside {
            div {
                h3 { "Why compliant containers are held" }
                @if report.hold_reasons.is_empty() { p { "None was held." } } @else {
                    table {
                        tr { th { "Reason" } th { "Count" } th { "Example" } }
                        @for cause in &report.hold_reasons {
                            tr { td { (cause.reason) } td { (cause.count) } td { (cause.example) } }
                        }
                    }
                }
            }
            div {
                h3 { "Real finds and labelled sources" }
                @if report.real_finds.is_empty() { p { "The data has none." } } @else { (group_rates_table("Class", &report.real_finds)) }
            }
        }
    }
}

fn external_algorithm_section(algorithm: &AlgorithmReport, requested_hold_rate: f64) -> Markup {
    html! {
        h2 { "External algorithm " (algorithm.model) }
        p {
            "Each row has its own threshold for the requested hold rate. The policy uses both: it adds half of the algorithm's "
            "weight, as the sensor kind " code { (algorithm.kind) } ". A low score adds no weight."
        }
        @if algorithm.calibration.iter().all(|(_, weight)| *weight == 0.0) {
            p.warning { "Its score does not rise with projected threats, so it gets no weight." }
        }
        .beside {
            (detection_chart(&algorithm.curves, requested_hold_rate))
            div {
                (curve_rates_table("Detector", &algorithm.curves))
                table {
                    tr { th { "Score" } th { "Weight" } }
                    @for (score, weight) in &algorithm.calibration { tr { td { (score) } td { (format!("{weight:+.1} points")) } } }
                }
            }
        }
    }
}

fn examples_section(examples: &[Example]) -> Markup {
    let rect = |class: &str, [left, top, right, bottom]: [u32; 4]| {
        html! { rect class=(class) x=(left) y=(top) width=(right.saturating_sub(left)) height=(bottom.saturating_sub(top)) {} }
    };
    html! {
        @if !examples.is_empty() {
            h2 { "Examples" }
            p { "The median detection and the median miss of each shape, without scans that are held at any threshold; then recorded scans. Dashed blue: the projected threat. Orange: the model's marks." }
            .scans {
                @for example in examples {
                    figure {
                        .scan {
                            img src={ "data:image/jpeg;base64," (STANDARD.encode(&example.jpeg)) } alt={ "X-ray image of " (example.name) };
                            svg viewBox={ "0 0 " (example.size.0) " " (example.size.1) } preserveAspectRatio="none" aria-hidden="true" {
                                @for mark in &example.marks { (rect("mark", *mark)) }
                                @if let Some(threat) = example.threat { (rect("threat", threat)) }
                            }
                        }
                        figcaption { b { (example.caption) } ". " (example.name) }
                    }
                }
            }
        }
    }
}

fn goods_match_section(goods: &GoodsMatch) -> Markup {
    let rows = [
        ("Compliant scans that could be checked", goods.checked),
        ("Of those, doubted (false positives)", goods.false_positives),
        ("Swapped headings noticed", goods.swaps_noticed),
        ("Swapped headings held by the policy", goods.swaps_held),
    ];
    html! {
        h2 { "Does the image match the declared goods?" }
        .beside {
            p {
                "Compliant scans were judged again with another HS heading declared. The model checks only the headings that it "
                "has seen in several shipments: " (goods.headings.join(", ")) "."
            }
            (rates_table("Measure", rows.iter().filter_map(|(name, rate)| Some((*name, (*rate)?)))))
        }
    }
}

fn radiation_section(portal: &PortalReport) -> Markup {
    let nuclides: Vec<_> = portal.injected.chunk_by(|a, b| a.nuclide == b.nuclide).collect();
    let strengths = nuclides.first().copied().unwrap_or_default();
    let x_position = |index: usize| index as f64 / strengths.len().saturating_sub(1).max(1) as f64;
    let lines = nuclides.iter().map(|series| Line {
        name: series[0].nuclide.clone(),
        points: series
            .iter()
            .enumerate()
            .map(|(index, injection)| (x_position(index), injection.held.share.value))
            .collect(),
    });
    let chart = Chart {
        x_label: "peak count rate of the source, over that of the pass",
        y_label: "passes held",
        ticks: strengths
            .iter()
            .enumerate()
            .map(|(index, injection)| (x_position(index), injection.strength.to_string()))
            .collect(),
        marker: None,
        lines: lines.collect(),
    };
    html! {
        h2 { "Radiation portal" }
        p { "Point sources behind 1 cm of steel were injected into quiet passes. Commissioning measures the portal, and never changes a nuclear threshold." }
        .beside {
            @if !nuclides.is_empty() { (chart.svg()) }
            div {
                table {
                    tr { th { "Strength" } @for series in &nuclides { th { (series[0].nuclide) } } }
                    @for (index, strength) in strengths.iter().enumerate() {
                        tr {
                            td { (strength.strength) }
                            @for Rate { count, of: total, share: estimate }
                                in nuclides.iter().filter_map(|series| Some(series.get(index)?.held)) {
                                td { (count) "/" (total) br; small { (format_interval(estimate.low, estimate.high)) } }
                            }
                        }
                    }
                }
                @if !portal.by_portal.is_empty() { (group_rates_table("Compliant passes held, by portal", &portal.by_portal)) }
            }
        }
    }
}

fn more_data_section(report: &Report) -> Markup {
    let more_data = &report.more_data;
    html! {
        h2 { "What more data would bring" }
        (bullet_list(&more_data.advice))
        .beside {
            @if !more_data.intervals.is_empty() {
                table {
                    tr { th { "Compliant shipments" } th { "Interval of a " (percent(report.hold_rate_requested)) " hold rate" } }
                    @for row in &more_data.intervals { tr { td { (row.shipments) } td { (format_interval(row.low, row.high)) } } }
                }
            }
            @if !more_data.learning_curve.is_empty() { (group_rates_table("Threats held, if trained on", &more_data.learning_curve)) }
        }
    }
}

fn policy_section(report: &Report) -> Markup {
    let format_pair = |[review, exam]: [f64; 2]| format!("{review:.1} / {exam:.1}");
    html! {
        h2 { "The policy" }
        .beside {
            div {
                (bullet_list(&report.changes))
                p.note { "Seed " (report.seed) ". Digest " code { (report.policy_digest) } }
            }
            table {
                tr { th { "Review / exam, points above the prior" } th { "Base" } th { "Now" } }
                @for threshold in &report.thresholds {
                    tr {
                        td { (threshold.family) }
                        td { (format_pair(threshold.before)) }
                        td { (format_pair(threshold.after)) }
                    }
                }
            }
        }
    }
}

fn files_section(data: &DataSummary) -> Markup {
    let describe_errors =
        |files: &[UnreadableFile]| Vec::from_iter(files.iter().map(|entry| format!("{}: {}", entry.file, entry.error)));
    let describe_duplicates = |files: &[DuplicateFile]| {
        Vec::from_iter(
            files
                .iter()
                .map(|entry| format!("{}: the same as {}", entry.file, entry.of)),
        )
    };
    let groups = [
        ("Unreadable, excluded from all rates", describe_errors(&data.unreadable)),
        ("Duplicates, counted once", describe_duplicates(&data.duplicates)),
        (
            "Near-duplicates, counted as one shipment",
            describe_duplicates(&data.look_alike),
        ),
        (
            "Evaluated, but unsuitable for training",
            describe_errors(&data.untrained),
        ),
        (
            "Unused: not in the labels, or a declaration or background without a matching reading",
            data.unused.clone(),
        ),
    ];
    html! {
        h2 { "Files" }
        @if groups.iter().all(|(_, lines)| lines.is_empty()) { p { "All were read and used." } }
        @for (title, lines) in groups.iter().filter(|(_, lines)| !lines.is_empty()) {
            details open[lines.len() <= 20] {
                summary { (title) " (" (lines.len()) ")" }
                (bullet_list(&lines[..lines.len().min(MAX_LISTED_FILES)]))
                @if lines.len() > MAX_LISTED_FILES { p { "report.json lists all of them." } }
            }
        }
    }
}

/// Plots detection against the hold rate. The horizontal axis has a square-root scale, which spreads out low rates.
fn detection_chart(curves: &[Curve], requested_hold_rate: f64) -> Markup {
    let line = |curve: &Curve| {
        // Draw steps: detection is constant until the threshold passes the next compliant container's score.
        let steps = curve
            .points
            .windows(2)
            .flat_map(|pair| [pair[0].hold_rate, pair[1].hold_rate].map(|rate| (rate.sqrt(), pair[0].detection)));
        Line {
            name: curve.name.clone(),
            points: steps.collect(),
        }
    };
    let ticks = [0, 1, 5, 10, 25, 50, 100].map(|percent| ((f64::from(percent) / 100.0).sqrt(), format!("{percent} %")));
    let chart = Chart {
        x_label: "compliant containers held",
        y_label: "projected threats held",
        ticks: ticks.to_vec(),
        marker: Some((requested_hold_rate.sqrt(), "requested")),
        lines: curves.iter().map(line).collect(),
    };
    chart.svg()
}

fn curve_rates_table(title: &str, curves: &[Curve]) -> Markup {
    rates_table(title, curves.iter().map(|curve| (curve.name.as_str(), curve.held)))
}

fn group_rates_table(title: &str, groups: &[GroupRate]) -> Markup {
    rates_table(title, groups.iter().map(|group| (group.name.as_str(), group.held)))
}

fn rates_table<'a>(title: &str, rows: impl Iterator<Item = (&'a str, Rate)>) -> Markup {
    html! {
        table {
            tr { th { (title) } th { "Rate" } th { "Interval" } th { "Count" } }
            @for (name, Rate { count, of: total, share: estimate }) in rows {
                tr {
                    td { (name) }
                    td { (percent(estimate.value)) }
                    td { (format_interval(estimate.low, estimate.high)) }
                    td { (count) "/" (total) }
                }
            }
        }
    }
}

fn bullet_list(lines: &[String]) -> Markup {
    html! { ul { @for line in lines { li { (line) } } } }
}
