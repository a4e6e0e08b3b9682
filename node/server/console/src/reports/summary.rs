//! The summary at the top of a report: key figures or sentences, looked up in its tables by id.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use super::cells::value_and_detail;
use super::translate::{localize, notes};
use crate::formatting::format_duration;
use crate::language::{format_number, say};

/// The message id of the compliance report's placeholder for an empty value.
const NOT_RECORDED: &str = "report-value-not-recorded";

/// Renders the summary. A report does not carry its kind, so the kind is inferred from a section id unique to it.
pub(super) fn summary(report: &pb::Report) -> Markup {
    if report.sections.is_empty() {
        return html! { p.verdict-line { (say!("report-no-figures")) } };
    }
    let rendered = report.sections.iter().find_map(|table| match table.id.as_str() {
        "throughput" => Some(kpi(report)),
        "terminals" if find_section(report, "closures").is_some() => Some(shift(table)),
        "disparities" => Some(fairness(report, table)),
        "arrivals" => Some(forecast(report, table)),
        "finds" => Some(transparency(report)),
        "system" => Some(compliance(report)),
        _ => None,
    });
    rendered.unwrap_or_default()
}

fn kpi(report: &pb::Report) -> Markup {
    let figures = [
        (say!("report-containers"), "counts", "containers"),
        (say!("report-held"), "counts", "held"),
        (say!("report-found"), "counts", "found"),
        (say!("report-hit-rate"), "rates", "hit_rate"),
        (say!("report-release-median"), "times", "controlled_release_median"),
    ];
    // If the report compares two periods or two groups of lanes, the first two column titles name these sides.
    let sides = find_section(report, "counts").map(|counts| &counts.columns[..]);
    let sides = sides.and_then(|columns| columns.first().zip(columns.get(1)));
    html! {
        @if let Some((primary, _)) = sides { p.m { (localize(&primary.title, &primary.title_facts)) } }
        dl.key-figures {
            @for (label, table, row) in figures {
                @if let Some(value) = find_cell(report, table, row, "value") {
                    @let other = sides.zip(find_cell(report, table, row, "compared"));
                    (key_figure(&label, Some(table), &html! {
                        (render_cell(value))
                        @if let Some(((_, side), compared)) = other { small { (localize(&side.title, &side.title_facts)) ": " (value_and_detail(compared).0) } }
                        (trend(report, row).unwrap_or_default())
                    }))
                }
            }
        }
    }
}

/// Renders a sparkline with one bar per interval, and the last two values as text.
fn trend(report: &pb::Report, id: &'static str) -> Option<Markup> {
    const HEIGHT: f64 = 24.0;
    const BAR_PITCH: usize = 14;
    let table = find_section(report, "trend")?;
    let start = |index: usize| table.rows.get(index)?.id.parse::<u64>().ok();
    let interval_length = format_duration(start(1)?.checked_sub(start(0)?)?);
    let value = |cell: &pb::ReportCell| match cell.content.as_ref()? {
        Content::Count(count) => Some(*count as f64),
        Content::Measure(measure) => Some(measure.value),
        _ => None,
    };
    let max_value = column_cells(table, id).filter_map(value).reduce(f64::max)?;
    let texts = Vec::from_iter(
        column_cells(table, id).map(|cell| value(cell).map_or_else(|| "–".to_owned(), |_| value_and_detail(cell).0)),
    );
    let [.., before, last] = &texts[..] else { return None };
    Some(html! {
        div.kpi-trend {
            svg width=(texts.len() * BAR_PITCH) height=(HEIGHT) role="img" aria-label=(texts.join("; ")) {
                @for (index, cell) in column_cells(table, id).enumerate() {
                    @if let Some(bar_value) = value(cell) {
                        @let height = (bar_value / max_value * HEIGHT).round().max(1.0);
                        rect class=(if index + 1 == texts.len() { "f3" } else { "f2" }) x=(index * BAR_PITCH)
                            y=(HEIGHT - height) width=(BAR_PITCH - 3) height=(height) {}
                    }
                }
            }
            small { (say!("report-trend", time = interval_length, last = last, before = before)) }
        }
    })
}

fn fairness(report: &pb::Report, disparities: &pb::ReportSection) -> Markup {
    // Each container has exactly one origin, so the sum over all origins is the total number of containers.
    let origins = find_section(report, "origin")
        .into_iter()
        .flat_map(|item| column_cells(item, "containers"));
    let containers: u64 = origins.map(count_or_zero).sum();
    let lasting = column_cells(disparities, "lasting")
        .filter(|item| has_message(item, "report-value-yes"))
        .count();
    html! {
        p.verdict-line {
            // The table is empty both if no disparity was found and if there was too little data to compare. Only its
            // first note says which applies.
            @if let Some(result) = notes(&disparities.notes, &disparities.note_facts).next() { (result) " " }
            @if disparities.rows.is_empty() { (say!("report-fairness-basis", containers = containers)) }
            @else { (say!("report-fairness-lasting", lasting = lasting, containers = containers)) }
        }
    }
}

/// Shows the last row, which is the total or the only terminal.
fn shift(terminals: &pb::ReportSection) -> Markup {
    let figures = [
        ("scans", "lanes"),
        ("longest_queue", "terminals"),
        ("waiting", "terminals"),
        ("missed", "late"),
        ("past_standard", "late"),
        ("in_window", "terminals"),
    ];
    html! {
        dl.key-figures {
            @for (id, table) in figures {
                @let column = terminals.columns.iter().find(|column| column.id == id);
                @if let Some((column, value)) = column.zip(column_cells(terminals, id).last()) {
                    (key_figure(&localize(&column.title, &column.title_facts).plain, Some(table), &render_cell(value)))
                }
            }
        }
    }
}

fn forecast(report: &pb::Report, arrivals: &pb::ReportSection) -> Markup {
    // The first row is the shift in progress.
    let Some(next_shift) = arrivals.rows.get(1) else {
        return Markup::default();
    };
    let figures = [
        (say!("report-announced"), "arrivals", "announced"),
        (say!("report-arrivals"), "arrivals", "arrivals"),
        (say!("report-lanes-needed"), "resources", "lanes"),
        (say!("report-officers-needed"), "resources", "officers"),
    ];
    let rising_count = find_section(report, "rising").map_or(0, |rising_table| rising_table.rows.len());
    let lanes_now = find_section(report, "resources").and_then(|table| column_cells(table, "lanes").next());
    html! {
        @if let Some(lanes) = lanes_now.filter(|cell| cell.content.is_some()) {
            dl.key-figures { (key_figure(&say!("report-lanes-needed-now"), Some("resources"), &render_cell(lanes))) }
        }
        p.m { (say!("report-next-shift", start = &next_shift.title)) }
        dl.key-figures {
            @for (label, table, id) in figures {
                @if let Some(value) = find_cell(report, table, &next_shift.id, id) {
                    (key_figure(&label, Some(table), &render_cell(value)))
                }
            }
            @if rising_count > 0 { (key_figure(&say!("report-rising"), Some("rising"), &render_count(rising_count))) }
        }
    }
}

fn transparency(report: &pb::Report) -> Markup {
    let figures = [
        (say!("report-containers"), "containers"),
        (say!("report-controlled"), "controlled"),
        (say!("report-examined"), "examined"),
        (say!("report-found"), "found"),
        (say!("report-seized"), "seized"),
    ];
    html! {
        dl.key-figures {
            @for (label, id) in figures {
                @if let Some(value) = find_cell(report, "counts", "total", id) { (key_figure(&label, None, &render_cell(value))) }
            }
        }
    }
}

fn compliance(report: &pb::Report) -> Markup {
    let count_sections = |prefix: &str| {
        report
            .sections
            .iter()
            .filter(|item| item.id.starts_with(prefix))
            .count()
    };
    let records = report.sections.iter().flat_map(|item| column_cells(item, "record"));
    let missing = records.filter(|item| has_message(item, NOT_RECORDED)).count();
    let figures = [
        (say!("report-rulings"), "oversight", "rulings_by_officers_in_the_period"),
        (say!("report-open-alarms"), "monitoring", "unacknowledged_alarms"),
    ];
    html! {
        dl.key-figures {
            (key_figure(&say!("report-not-recorded"), None, &render_count(missing)))
            (key_figure(&say!("report-policies"), None, &render_count(count_sections("policy_"))))
            (key_figure(&say!("report-models"), None, &render_count(count_sections("model_"))))
            @for (label, table, row) in figures {
                @if let Some(value) = find_cell(report, table, row, "record") { (key_figure(&label, Some(table), &render_cell(value))) }
            }
        }
    }
}

/// Renders a key figure. Its label links to the source section.
fn key_figure(label: &str, table: Option<&str>, value: &Markup) -> Markup {
    html! {
        div {
            dt { @if let Some(id) = table { a href=(format!("#report-{id}")) { (label) } } @else { (label) } }
            dd { (value) }
        }
    }
}

fn render_cell(cell: &pb::ReportCell) -> Markup {
    let (main, detail) = value_and_detail(cell);
    html! { b { (main) } @if !detail.is_empty() { small { (detail) } } }
}

fn render_count(count: usize) -> Markup {
    html! { b { (format_number(count as u64)) } }
}

fn find_section<'a>(report: &'a pb::Report, id: &str) -> Option<&'a pb::ReportSection> {
    report.sections.iter().find(|section| section.id == id)
}

fn find_cell<'a>(report: &'a pb::Report, table: &str, row: &str, column: &str) -> Option<&'a pb::ReportCell> {
    let table = find_section(report, table)?;
    let index = table.columns.iter().position(|item| item.id == column)?;
    table.rows.iter().find(|item| item.id == row)?.cells.get(index)
}

fn column_cells<'a>(table: &'a pb::ReportSection, id: &'static str) -> impl Iterator<Item = &'a pb::ReportCell> {
    let index = table.columns.iter().position(|column| column.id == id);
    table.rows.iter().filter_map(move |row| row.cells.get(index?))
}

fn count_or_zero(cell: &pb::ReportCell) -> u64 {
    match cell.content {
        Some(Content::Count(count)) => count,
        _ => 0,
    }
}

fn has_message(cell: &pb::ReportCell, id: &str) -> bool {
    cell.text_facts.as_ref().is_some_and(|facts| facts.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Renders the summary of a report made of single-column tables, each given as (section id, column id, row ids).
    fn summary_of(tables: &[(&str, &str, &[&str])], content: &Content) -> String {
        let row = |id: &&str| pb::ReportRow {
            id: (*id).to_owned(),
            title: (*id).to_owned(),
            cells: vec![pb::ReportCell {
                content: Some(content.clone()),
                text_facts: match content {
                    Content::Text(id) => crate::reports::sample_facts(id),
                    _ => None,
                },
            }],
            ..Default::default()
        };
        let sections = tables.iter().map(|&(id, column, rows)| pb::ReportSection {
            id: id.to_owned(),
            columns: vec![pb::ReportColumn {
                id: column.to_owned(),
                ..Default::default()
            }],
            rows: rows.iter().map(row).collect(),
            ..Default::default()
        });
        let report = pb::Report {
            sections: sections.collect(),
            ..Default::default()
        };
        summary(&report).into_string()
    }

    #[test]
    fn summarizes_each_report_kind() {
        let large_count = Content::Count(1200);
        let text = summary_of(
            &[("throughput", "value", &[]), ("counts", "value", &["held"])],
            &large_count,
        );
        assert!(text.contains("Held for cause</a></dt><dd><b>1,200</b>"), "{text}");
        let text = summary_of(
            &[("disparities", "", &[]), ("origin", "containers", &["CN", "US"])],
            &large_count,
        );
        assert!(text.contains("2,400 containers"), "{text}");
        let text = summary_of(&[("arrivals", "arrivals", &["06:00", "14:00"])], &large_count);
        assert!(text.contains("from 14:00 UTC") && text.contains("1,200"), "{text}");
        let text = summary_of(&[("counts", "seized", &["total"]), ("finds", "", &[])], &large_count);
        assert!(text.contains("Seized</dt><dd><b>1,200</b>"), "{text}");
        let text = summary_of(
            &[("system", "record", &["a", "b"])],
            &Content::Text(NOT_RECORDED.to_owned()),
        );
        assert!(text.contains("Items not recorded</dt><dd><b>2</b>"), "{text}");
        assert!(summary_of(&[], &large_count).contains("no figures"));
    }

    #[test]
    fn key_figure_shows_trend() {
        let text = summary_of(
            &[
                ("throughput", "value", &[]),
                ("counts", "value", &["held"]),
                ("trend", "held", &["0", "518400000"]),
            ],
            &Content::Count(7),
        );
        assert!(
            text.contains("Last 6 days: 7. Before: 7") && text.matches("<rect").count() == 2,
            "{text}"
        );
    }
}
