//! Renders the commissioning report as a self-contained HTML file without scripts. The page is in English. Each text
//! also carries its typed form, from which the console translates it for each reader.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_learning::commission::report::{
    AlgorithmReport, Curve, DataSummary, DuplicateFile, Example, GoodsMatch, GroupRate, PortalReport, Report, keyword,
    percent_value,
};
use portcullis_learning::recorded::{Rate, UnreadableFile};
use portcullis_wire::detail::encode_detail;

use super::chart::{Chart, Line};
use super::comparison::{self, Row};

/// Maximum number of files shown per list. `report.json` lists them all.
const MAX_LISTED_FILES: usize = 500;

fn text(detail: Detail) -> Markup {
    match detail.as_verbatim() {
        Some(verbatim) => html! { (verbatim) },
        None => portcullis_console::translatable_text(&detail.to_string(), &encode_detail(&detail)),
    }
}

fn number(value: Value) -> Markup {
    text(detail!("commission-number", value))
}

fn percent(share: f64) -> Detail {
    detail!("commission-percent", value = percent_value(share))
}

fn interval(low: f64, high: f64) -> Detail {
    detail!(
        "commission-interval",
        low = percent_value(low),
        high = percent_value(high)
    )
}

pub(super) fn render_html(report: &Report) -> String {
    // `limits` lists the caveats of the results. If no image model was trained, the first caveat gives the reason. Show
    // that one as a warning.
    let limits = &report.facts.limits;
    let (warning, limits) = limits.split_at(usize::from(report.image_model.is_none()).min(limits.len()));
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src 'unsafe-inline'";
                title { (report.policy) " · Portcullis" }
                style { (PreEscaped(include_str!("page.css"))) }
            }
            body { main {
                h1 { (text(detail!("commission-title", policy = report.policy))) }
                p.note { (text(describe_data(&report.data))) }
                @for warning in warning { p.warning { (text(warning.clone())) } }
                (headline_tiles(report))
                @for warning in &report.facts.warnings { p.warning { (text(warning.clone())) } }
                p.note { (text(detail!("commission-method"))) }
                (before_and_after(report))
                h2 { (text(detail!("commission-limits"))) }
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

fn describe_data(data: &DataSummary) -> Detail {
    let counts = [
        (detail!("commission-data-scans"), data.honest_scans),
        (detail!("commission-data-shipments"), data.shipments),
        (detail!("commission-data-passes"), data.honest_passes),
        (detail!("commission-data-declarations"), data.declared),
        (detail!("commission-data-finds"), data.finds),
        (detail!("commission-data-suspicious"), data.read_as_suspicious),
        (detail!("commission-data-unreadable-scans"), data.read_as_unreadable),
        (detail!("commission-data-duplicates"), data.duplicates.len()),
        (detail!("commission-data-unreadable-files"), data.unreadable.len()),
        (detail!("commission-data-unused"), data.unused.len()),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    let counts = counts.map(|(label, count)| detail!("commission-data-count", label, count));
    detail!("commission-data", counts = Value::list(", ", counts))
}

fn headline_tiles(report: &Report) -> Markup {
    let mut tiles = comparison::headline_rows(report);
    let wrong_hs_heading_detection = report.goods_match.as_ref().and_then(|goods| goods.swaps_noticed);
    tiles.extend(wrong_hs_heading_detection.map(|rate| Row::new(detail!("commission-row-swaps"), rate, None)));
    tiles.extend(
        report
            .portal
            .as_ref()
            .map(|portal| Row::new(detail!("commission-row-passes"), portal.held, None)),
    );
    html! {
        .tiles {
            @for tile in &tiles {
                div {
                    strong { (text(percent(tile.rate.share.value))) }
                    (text(detail!("commission-tile", name = tile.name)))
                    (interval_and_count(tile.rate))
                    @if let Some(before) = tile.base_rate { b { (text(detail!("commission-before", value = percent(before.share.value)))) } }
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
    let interval = interval(estimate.low, estimate.high);
    html! { small { (text(detail!("commission-interval-and-count", interval, count, total))) } }
}

fn before_and_after(report: &Report) -> Markup {
    let mut rows = comparison::headline_rows(report);
    rows.extend(comparison::hold_rate_breakdown(report));
    html! {
        @if let Some(base) = &report.baseline {
            h2 { (text(detail!("commission-comparison"))) }
            p { (text(detail!("commission-comparison-about", policy = base.policy))) }
            (comparison_table(report, &rows))
        }
    }
}

fn comparison_table(report: &Report, rows: &[Row]) -> Markup {
    let cell = |rate: Option<Rate>| html! { td { @if let Some(rate) = rate { b { (text(percent(rate.share.value))) } br; (interval_and_count(rate)) } } };
    html! {
        table {
            tr {
                th { (text(detail!("commission-measure"))) }
                @if let Some(base) = &report.baseline { th { (text(detail!("commission-before", value = base.policy))) } }
                th { (text(detail!("commission-new", policy = report.policy))) }
            }
            @for row in rows {
                tr { td { (text(row.name.clone())) } @if report.baseline.is_some() { (cell(row.base_rate)) } (cell(Some(row.rate))) }
            }
        }
    }
}

fn detection_section(report: &Report) -> Markup {
    let by_load = comparison::rows_by_load(report);
    html! {
        @if !by_load.is_empty() {
            h2 { (text(detail!("commission-loads"))) }
            p { (text(detail!("commission-loads-about"))) }
            (comparison_table(report, &by_load))
        }
        @if !report.shapes.is_empty() {
            h2 { (text(detail!("commission-threats"))) }
            p { (text(detail!("commission-threats-about"))) }
            .beside { (detection_chart(&report.shapes, report.hold_rate_requested)) (curve_rates_table(detail!("commission-shape"), &report.shapes)) }
        }
        h2 { (text(detail!("commission-recorded"))) }
        .beside {
            div {
                h3 { (text(detail!("commission-why-held"))) }
                @if report.hold_reasons.is_empty() { p { (text(detail!("commission-none-held"))) } } @else {
                    table {
                        tr { th { (text(detail!("commission-reason"))) } th { (text(detail!("commission-count"))) } th { (text(detail!("commission-example"))) } }
                        @for cause in &report.hold_reasons {
                            tr { td { (text(cause.facts.clone())) } td { (cause.count) } td { (cause.example) } }
                        }
                    }
                }
            }
            div {
                h3 { (text(detail!("commission-finds"))) }
                @if report.real_finds.is_empty() { p { (text(detail!("commission-no-finds"))) } } @else { (group_rates_table(detail!("commission-class"), &report.real_finds)) }
            }
        }
    }
}

fn external_algorithm_section(algorithm: &AlgorithmReport, requested_hold_rate: f64) -> Markup {
    html! {
        h2 { (text(detail!("commission-algorithm", model = algorithm.model))) }
        p { (text(detail!("commission-algorithm-about", kind = algorithm.kind))) }
        @if algorithm.calibration.iter().all(|(_, weight)| *weight == 0.0) {
            p.warning { (text(detail!("commission-algorithm-useless"))) }
        }
        .beside {
            (detection_chart(&algorithm.curves, requested_hold_rate))
            div {
                (curve_rates_table(detail!("commission-detector"), &algorithm.curves))
                table {
                    tr { th { (text(detail!("commission-score"))) } th { (text(detail!("commission-weight"))) } }
                    @for (score, weight) in &algorithm.calibration { tr { td { (number(Value::number(score))) } td { (text(detail!("commission-points", value = Value::signed(weight, 1)))) } } }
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
            h2 { (text(detail!("commission-examples"))) }
            p { (text(detail!("commission-examples-about"))) }
            .scans {
                @for example in examples {
                    figure {
                        .scan {
                            img src={ "data:image/jpeg;base64," (STANDARD.encode(&example.jpeg)) } alt=(example.name);
                            svg viewBox={ "0 0 " (example.size.0) " " (example.size.1) } preserveAspectRatio="none" aria-hidden="true" {
                                @for mark in &example.marks { (rect("mark", *mark)) }
                                @if let Some(threat) = example.threat { (rect("threat", threat)) }
                            }
                        }
                        figcaption { b { (text(example.facts.clone())) } ". " (example.name) }
                    }
                }
            }
        }
    }
}

fn goods_match_section(goods: &GoodsMatch) -> Markup {
    let rows = [
        (detail!("commission-goods-checked"), goods.checked),
        (detail!("commission-goods-doubted"), goods.false_positives),
        (detail!("commission-goods-noticed"), goods.swaps_noticed),
        (detail!("commission-goods-held"), goods.swaps_held),
    ];
    html! {
        h2 { (text(detail!("commission-goods"))) }
        .beside {
            p { (text(detail!("commission-goods-about", headings = goods.headings.join(", ")))) }
            (rates_table(detail!("commission-measure"), rows.into_iter().filter_map(|(name, rate)| Some((name, rate?)))))
        }
    }
}

fn radiation_section(portal: &PortalReport) -> Markup {
    let nuclides: Vec<_> = portal.injected.chunk_by(|a, b| a.nuclide == b.nuclide).collect();
    let strengths = nuclides.first().copied().unwrap_or_default();
    let x_position = |index: usize| index as f64 / strengths.len().saturating_sub(1).max(1) as f64;
    let lines = nuclides.iter().map(|series| Line {
        name: html! { (series[0].nuclide) },
        points: series
            .iter()
            .enumerate()
            .map(|(index, injection)| (x_position(index), injection.held.share.value))
            .collect(),
    });
    let (x, y) = (detail!("commission-axis-strength"), detail!("commission-axis-passes"));
    let chart = Chart {
        title: text(detail!("commission-chart", x, y)),
        x_label: text(x),
        y_label: text(y),
        ticks: strengths
            .iter()
            .enumerate()
            .map(|(index, injection)| (x_position(index), number(Value::number(injection.strength))))
            .collect(),
        marker: None,
        lines: lines.collect(),
    };
    html! {
        h2 { (text(detail!("commission-portal"))) }
        p { (text(detail!("commission-portal-about"))) }
        .beside {
            @if !nuclides.is_empty() { (chart.svg()) }
            div {
                table {
                    tr { th { (text(detail!("commission-strength"))) } @for series in &nuclides { th { (series[0].nuclide) } } }
                    @for (index, strength) in strengths.iter().enumerate() {
                        tr {
                            td { (number(Value::number(strength.strength))) }
                            @for Rate { count, of: total, share: estimate }
                                in nuclides.iter().filter_map(|series| Some(series.get(index)?.held)) {
                                td { (count) "/" (total) br; small { (text(interval(estimate.low, estimate.high))) } }
                            }
                        }
                    }
                }
                @if !portal.by_portal.is_empty() { (group_rates_table(detail!("commission-by-portal"), &portal.by_portal)) }
            }
        }
    }
}

fn more_data_section(report: &Report) -> Markup {
    let more_data = &report.more_data;
    html! {
        h2 { (text(detail!("commission-more-data"))) }
        (bullet_list(&report.facts.advice))
        .beside {
            @if !more_data.intervals.is_empty() {
                table {
                    tr { th { (text(detail!("commission-shipments"))) } th { (text(detail!("commission-forecast", requested = percent_value(report.hold_rate_requested)))) } }
                    @for row in &more_data.intervals { tr { td { (row.shipments) } td { (text(interval(row.low, row.high))) } } }
                }
            }
            @if !more_data.learning_curve.is_empty() { (group_rates_table(detail!("commission-learning-curve"), &more_data.learning_curve)) }
        }
    }
}

fn policy_section(report: &Report) -> Markup {
    let format_pair =
        |[review, exam]: [f64; 2]| html! { (number(Value::fixed(review, 1))) " / " (number(Value::fixed(exam, 1))) };
    html! {
        h2 { (text(detail!("commission-policy"))) }
        .beside {
            div {
                (bullet_list(&report.facts.changes))
                p.note { (text(detail!("commission-seed", seed = report.seed))) " " code { (report.policy_digest) } }
            }
            table {
                tr { th { (text(detail!("commission-thresholds"))) } th { (text(detail!("commission-base"))) } th { (text(detail!("commission-now"))) } }
                @for threshold in &report.thresholds {
                    tr {
                        td { (text(keyword(&threshold.family))) }
                        td { (format_pair(threshold.before)) }
                        td { (format_pair(threshold.after)) }
                    }
                }
            }
        }
    }
}

fn files_section(data: &DataSummary) -> Markup {
    let describe_errors = |files: &[UnreadableFile]| {
        Vec::from_iter(
            files
                .iter()
                .map(|entry| Detail::verbatim(format!("{}: {}", entry.file, entry.error))),
        )
    };
    let describe_duplicates = |files: &[DuplicateFile]| {
        Vec::from_iter(
            files
                .iter()
                .map(|entry| detail!("commission-files-same", file = entry.file, original = entry.of)),
        )
    };
    let groups = [
        (
            detail!("commission-files-unreadable"),
            describe_errors(&data.unreadable),
        ),
        (
            detail!("commission-files-duplicates"),
            describe_duplicates(&data.duplicates),
        ),
        (detail!("commission-files-alike"), describe_duplicates(&data.look_alike)),
        (detail!("commission-files-untrained"), describe_errors(&data.untrained)),
        (
            detail!("commission-files-unused"),
            Vec::from_iter(data.unused.iter().map(|file| Detail::verbatim(file.as_str()))),
        ),
    ];
    html! {
        h2 { (text(detail!("commission-files"))) }
        @if groups.iter().all(|(_, lines)| lines.is_empty()) { p { (text(detail!("commission-files-used"))) } }
        @for (title, lines) in groups.iter().filter(|(_, lines)| !lines.is_empty()) {
            details open[lines.len() <= 20] {
                summary { (text(title.clone())) " (" (lines.len()) ")" }
                (bullet_list(&lines[..lines.len().min(MAX_LISTED_FILES)]))
                @if lines.len() > MAX_LISTED_FILES { p { (text(detail!("commission-files-more"))) } }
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
            name: text(keyword(&curve.name)),
            points: steps.collect(),
        }
    };
    let ticks =
        [0, 1, 5, 10, 25, 50, 100].map(|percent| ((f64::from(percent) / 100.0).sqrt(), html! { (percent) " %" }));
    let (x, y) = (detail!("commission-axis-held"), detail!("commission-axis-threats"));
    let chart = Chart {
        title: text(detail!("commission-chart", x, y)),
        x_label: text(x),
        y_label: text(y),
        ticks: ticks.to_vec(),
        marker: Some((requested_hold_rate.sqrt(), text(detail!("commission-requested")))),
        lines: curves.iter().map(line).collect(),
    };
    chart.svg()
}

fn curve_rates_table(title: Detail, curves: &[Curve]) -> Markup {
    rates_table(title, curves.iter().map(|curve| (keyword(&curve.name), curve.held)))
}

fn group_rates_table(title: Detail, groups: &[GroupRate]) -> Markup {
    rates_table(title, groups.iter().map(|group| (group.facts.clone(), group.held)))
}

fn rates_table(title: Detail, rows: impl Iterator<Item = (Detail, Rate)>) -> Markup {
    html! {
        table {
            tr { th { (text(title)) } th { (text(detail!("commission-rate"))) } th { (text(detail!("commission-interval-heading"))) } th { (text(detail!("commission-count"))) } }
            @for (name, Rate { count, of: total, share: estimate }) in rows {
                tr {
                    td { (text(name)) }
                    td { (text(percent(estimate.value))) }
                    td { (text(interval(estimate.low, estimate.high))) }
                    td { (count) "/" (total) }
                }
            }
        }
    }
}

fn bullet_list(lines: &[Detail]) -> Markup {
    html! { ul { @for line in lines { li { (text(line.clone())) } } } }
}
