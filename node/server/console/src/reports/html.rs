//! Renders a report as HTML, inside a console page or as a self-contained file without scripts.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use super::cells::value_and_detail;
use super::chart::chart;
use super::summary::summary;
use super::translate::{LocalizedText, localize, notes};
use crate::formatting::zone_name;
use crate::input_format::short_date;
use crate::language::{language, say};

/// A file with more sections than this gets a table of contents.
const TOC_THRESHOLD: usize = 4;

/// The output target. The console collapses sections and omits rows without a result, while a file shows everything.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OutputTarget {
    Console,
    File,
}

/// Renders a report as a self-contained HTML file.
pub fn report_html(report: &pb::Report) -> String {
    let page = html! {
        (DOCTYPE)
        html lang=(language().code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'";
                title { (localize(&report.title, &report.title_facts).plain) }
                style { (PreEscaped(crate::frame::STYLE)) }
            }
            body { main.alone-report { (body(report, OutputTarget::File)) } }
        }
    };
    page.into_string()
}

pub(super) fn body(report: &pb::Report, target: OutputTarget) -> Markup {
    let level: u8 = if target == OutputTarget::File { 1 } else { 2 };
    let period = say!(
        "report-range",
        low = short_date(report.since_ms),
        high = short_date(report.until_ms)
    );
    html! {
        article.analysis {
            (heading(level, &localize(&report.title, &report.title_facts)))
            p.m { (period) " " (zone_name(report.until_ms)) }
            (summary(report))
            @for note in notes(&report.notes, &report.note_facts) { p.m { (note) } }
            @if target == OutputTarget::File && report.sections.len() > TOC_THRESHOLD {
                ul.contents.noprint { @for item in &report.sections { li { a href=(format!("#report-{}", item.id)) { (localize(&item.title, &item.title_facts)) } } } }
            }
            @for (index, item) in report.sections.iter().enumerate() {
                @let id = format!("report-{}", item.id);
                @let title = heading(level + 1, &localize(&item.title, &item.title_facts));
                @if target == OutputTarget::Console && index > 0 && !item.id.starts_with("hours:") {
                    // The id goes on the content. A browser expands a `details` element when a link points inside it,
                    // but not when the link points to the element itself.
                    section.rule.folded { details { summary { (title) } div id=(id) { (content(item, target)) } } }
                } @else {
                    section.rule id=(id) { (title) (content(item, target)) }
                }
            }
        }
    }
}

fn heading(level: u8, text: &LocalizedText) -> Markup {
    html! { @match level { 1 => h1 { (text) }, 2 => h2 { (text) }, _ => h3 { (text) } } }
}

fn content(section: &pb::ReportSection, target: OutputTarget) -> Markup {
    let mut visible = section.clone();
    // A supervisor needs each analyst's counts, however small.
    let show_all_rows = target == OutputTarget::File || section.id.starts_with("analyst_");
    visible.rows.retain(|row| show_all_rows || !is_sparse(row));
    let hidden_row_count = section.rows.len() - visible.rows.len();
    // A time series is drawn from all rows, so that its gaps remain visible.
    let is_time_series = section.chart.as_ref().is_some_and(|spec| spec.time_series);
    let drawing = chart(if is_time_series { section } else { &visible });
    html! {
        @for note in notes(&section.notes, &section.note_facts) { p { (note) } }
        @if let Some(drawing) = drawing { (drawing) }
        @if !visible.rows.is_empty() { (table(&visible, target)) }
        @if hidden_row_count > 0 { p.m { (say!("report-sparse-rows", count = hidden_row_count)) } }
        @if section.rows.is_empty() && section.notes.is_empty() { p.m { (say!("report-nothing")) } }
    }
}

/// Returns whether every measure in a row has too few observations. Plain counts are ignored.
fn is_sparse(row: &pb::ReportRow) -> bool {
    let contents = row.cells.iter().filter_map(|cell| cell.content.as_ref());
    let mut measures = contents
        .filter(|content| !matches!(content, Content::Count(_)))
        .peekable();
    measures.peek().is_some() && measures.all(|content| matches!(content, Content::TooFew(_)))
}

fn table(section: &pb::ReportSection, target: OutputTarget) -> Markup {
    let links_cases = target == OutputTarget::Console && section.id == "disagreements";
    let is_text = |cell: &pb::ReportCell| matches!(cell.content, Some(Content::Text(_)));
    let numeric: Vec<bool> = (0..section.columns.len())
        .map(|index| !section.rows.iter().any(|row| row.cells.get(index).is_some_and(is_text)))
        .collect();
    let columns_with_definition: Vec<_> = section
        .columns
        .iter()
        .filter(|item| !item.definition.is_empty())
        .collect();
    html! {
        div.wide tabindex="0" role="group" aria-label=(localize(&section.title, &section.title_facts).plain) {
            table {
                thead {
                    tr {
                        @if section.label.is_empty() { td {} } @else { th scope="col" { (localize(&section.label, &section.label_facts)) } }
                        @for (column, numeric) in section.columns.iter().zip(&numeric) { th.r[*numeric] scope="col" { (localize(&column.title, &column.title_facts)) } }
                    }
                }
                tbody {
                    @for row in &section.rows {
                        tr {
                            th scope="row" {
                                @if links_cases { a href=(format!("/case/{}", row.id)) { (row.title) } } @else { (localize(&row.title, &row.title_facts)) }
                                @if !row.definition.is_empty() { small { (localize(&row.definition, &row.definition_facts)) } }
                            }
                            @for (cell, numeric) in row.cells.iter().zip(&numeric) {
                                td.r[*numeric].lines[is_text(cell)] { (render_cell(cell)) }
                            }
                        }
                    }
                }
            }
        }
        @if !columns_with_definition.is_empty() {
            dl.definitions { @for column in columns_with_definition { div { dt { (localize(&column.title, &column.title_facts)) } dd { (localize(&column.definition, &column.definition_facts)) } } } }
        }
    }
}

fn render_cell(cell: &pb::ReportCell) -> Markup {
    if let Some(Content::Text(text)) = &cell.content {
        return html! { (localize(text, &cell.text_facts)) };
    }
    let (main, detail) = value_and_detail(cell);
    html! { (main) @if !detail.is_empty() { small { (detail) } } }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;
    use crate::reports::sample_report;

    #[test]
    fn console_collapses_sections_and_hides_sparse_rows() {
        let mut report = sample_report("A");
        report.sections[0].rows[1].cells[0].content = Some(Content::Count(3));
        let mut second = report.sections[0].clone();
        second.id = "second".to_owned();
        report.sections.push(second);
        let page = body(&report, OutputTarget::Console).into_string();
        assert_eq!(page.matches("<details>").count(), 1, "{page}");
        assert!(page.contains(r#"</summary><div id="report-second">"#), "{page}");
        assert!(page.contains("One row has too few") && !page.contains(">B<"), "{page}");
        let file = body(&report, OutputTarget::File).into_string();
        assert!(file.contains(">B<") && !file.contains("<details"), "{file}");
    }

    #[test]
    fn summary_precedes_notes() {
        let mut report = sample_report("A");
        report.sections.clear();
        let page = report_html(&report);
        assert!(page.find("no figures").unwrap() < page.find("Exercises are left out.").unwrap());
    }

    #[test]
    fn file_is_localized() {
        let page = in_german(|| report_html(&sample_report("A")));
        for part in [r#"<html lang="de">"#, "Diagramm: Nach Ursprung.", "12,5 %", "zu wenige"] {
            assert!(page.contains(part), "{part}");
        }
    }

    #[test]
    fn file_shows_definitions_and_intervals_and_escapes_text() {
        let page = report_html(&sample_report("<script>alert(1)</script>"));
        for part in [
            "Finds per examination.",
            "4.2 to 26.8 %; 5 of 40",
            "1970-01-02 00:00 UTC",
            "&lt;script&gt;",
        ] {
            assert!(page.contains(part), "{part}");
        }
        assert!(!page.contains("<script") && !page.contains("<link"));
    }
}
