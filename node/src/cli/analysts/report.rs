//! `portcullis report`: fetches a report and prints it, or saves it as HTML, CSV or JSON.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use portcullis_client::nodes::TimeoutSplit;
use portcullis_console::{report_cell_text, report_csv, report_html, report_json};
use portcullis_proto::v1;
use portcullis_proto::v1::report_cell::Content;
use serde_json::json;

use crate::cli::common::time_bound::{TimeBound, resolve};
use crate::cli::files;
use crate::cli::officers::search::{Period, check_range};
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

/// Arguments of `portcullis report`.
#[derive(Debug, Clone, Args)]
pub struct ReportArgs {
    /// Report to generate.
    #[arg(value_enum, ignore_case = true)]
    name: Kind,
    #[command(flatten)]
    period: Period,
    /// kpi: compare with a second period that starts on this date.
    #[arg(long, value_name = "DATE", value_parser = TimeBound::parse_start)]
    compare_since: Option<TimeBound>,
    /// kpi: last day of the second period. If only its start or end is given, it is as long as the first period.
    #[arg(long, value_name = "DATE", value_parser = TimeBound::parse_end)]
    compare_until: Option<TimeBound>,
    /// kpi: only these lanes. Repeat or separate with commas.
    #[arg(long, value_name = "LANE", value_delimiter = ',')]
    lanes: Vec<String>,
    /// kpi: compare with these lanes.
    #[arg(long, value_name = "LANE", value_delimiter = ',')]
    compare_lanes: Vec<String>,
    /// kpi: compare the lanes that have any of these sensors with those that have none, such as nqr, or quantum for magnetometer and NQR.
    #[arg(long, value_name = "SENSOR", value_delimiter = ',')]
    compare_sensors: Vec<String>,
    /// forecast: number of shifts to forecast.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    shifts: Option<u32>,
    /// Write the report to a file that ends in .html, .csv or .json. Repeat to save the same data in several formats.
    #[arg(long, value_name = "FILE")]
    to: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Kind {
    /// Throughput, waiting and release times, hit rate, misses, cost and data quality.
    Kpi = v1::ReportKind::Kpi as isize,
    /// The current shift, or the last one for an hour after it ends: queue and scans by hour, missed deadlines, closures and lane rates.
    Shift = v1::ReportKind::Shift as isize,
    /// Selection, false holds and delay by origin, trader size and goods; overrides by officer.
    Fairness = v1::ReportKind::Fairness as isize,
    /// A page for the public, with small groups suppressed.
    Transparency = v1::ReportKind::Transparency as isize,
    /// Policies, models and data governance, for a third-party audit.
    Compliance = v1::ReportKind::Compliance as isize,
    /// Arrivals, the lanes and officers needed, and routes whose find rate is rising.
    Forecast = v1::ReportKind::Forecast as isize,
    /// The last seven days, as on the console's Today page: arrivals, scans, backlog, approvals, finds and release time.
    Today = v1::ReportKind::Today as isize,
    /// Each image analyst's volume, time per image, agreement and outcomes.
    Analysts = v1::ReportKind::Analysts as isize,
    /// How often Portcullis and the port's present process agree, and the containers on which they differ.
    Agreement = v1::ReportKind::Agreement as isize,
}

type Renderer = fn(&v1::Report) -> String;

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, args: ReportArgs) -> Result<Exit, Failure> {
    let renderers: Vec<Renderer> = args.to.iter().map(|file| renderer(file)).collect::<Result<_, _>>()?;
    let (since_ms, until_ms) = args.period.resolve_range(cluster).await?;
    let [compare_since, compare_until] = resolve(cluster, [args.compare_since, args.compare_until]).await?;
    check_range("--compare-since", compare_since, compare_until).map_err(|failure| {
        failure
            .with_field("--compare-until")
            .with_hint("give a later --compare-until")
    })?;
    let request = v1::GetReportRequest {
        kind: args.name as i32,
        since_ms,
        until_ms,
        compare_since_ms: compare_since,
        compare_until_ms: compare_until,
        lanes: args.lanes,
        compare_lanes: args.compare_lanes,
        compare_sensors: args.compare_sensors,
        shifts: args.shifts.unwrap_or(0),
        ..Default::default()
    };
    // A report is slow on every node, so give one node the whole timeout instead of saving time for a failover.
    let response = cluster.call_with_split(&request, TimeoutSplit::Whole).await?;
    let report = response.report.unwrap_or_default();
    for (file, render) in args.to.iter().zip(renderers) {
        files::write(file, render(&report))?;
    }
    let written: Vec<String> = args.to.iter().map(|file| file.display().to_string()).collect();
    match written.is_empty() {
        true if output.is_csv() => output.write(&report_csv(&report))?,
        true => output.print_document(|| report_json(&report), |layout| render_report(&report, layout))?,
        false => output.print_document(
            || json!({ "written": written }),
            |_| format!("Wrote {}.", written.join(", ")),
        )?,
    }
    Ok(Exit::Ok)
}

/// Selects the renderer by file extension.
fn renderer(file: &Path) -> Result<Renderer, Failure> {
    let extension = file.extension().unwrap_or_default().to_ascii_lowercase();
    match extension.to_str() {
        Some("html" | "htm") => Ok(report_html),
        Some("csv") => Ok(report_csv),
        Some("json") => Ok(|report| format!("{:#}\n", report_json(report))),
        _ => Err(
            Failure::usage("--to", format!("{} has no supported file extension", file.display()))
                .with_hint("end the file name in .html, .csv or .json"),
        ),
    }
}

/// Renders a report as plain text.
pub(crate) fn render_report(report: &v1::Report, layout: Layout) -> String {
    let (since, until) = (
        time::format_date_time(report.since_ms),
        time::format_date_time(report.until_ms),
    );
    let mut parts = vec![format!("{}\n{since} to {until}", sanitize_text(&report.title))];
    parts.extend(report.notes.iter().map(|note| layout.paragraph(&sanitize_text(note))));
    let sections = report.sections.iter();
    parts.extend(
        sections.map(|item| layout.section(&sanitize_text(&item.title), |layout| render_section(item, layout))),
    );
    let parts: Vec<&str> = parts.iter().map(|part| part.trim_matches('\n')).collect();
    parts.join("\n\n")
}

fn render_section(section: &v1::ReportSection, layout: Layout) -> String {
    let mut parts: Vec<String> = section
        .notes
        .iter()
        .map(|note| layout.paragraph(&sanitize_text(note)))
        .collect();
    if section.rows.is_empty() {
        parts.extend(
            section
                .notes
                .is_empty()
                .then(|| "Nothing to show for this period.".to_owned()),
        );
        return parts.join("\n");
    }
    let headings = section.columns.iter().map(|column| &column.title);
    let titles: Vec<String> = [&section.label]
        .into_iter()
        .chain(headings)
        .map(|title| sanitize_text(title))
        .collect();
    let is_count_column = |index: usize| {
        let mut cells = section
            .rows
            .iter()
            .filter_map(|row| row.cells.get(index)?.content.as_ref());
        cells.all(|content| matches!(content, Content::Count(_) | Content::Suppressed(_)))
    };
    let columns = titles.iter().enumerate().map(|(index, title)| match index {
        0 => Column::key(title).wrapping(),
        _ if is_count_column(index - 1) => Column::main(title).numeric(),
        _ => Column::main(title).wrapping(),
    });
    let row = |row: &v1::ReportRow| -> Vec<String> {
        [row.title.clone()]
            .into_iter()
            .chain(row.cells.iter().map(report_cell_text))
            .collect()
    };
    parts.push(layout.table(&columns.collect::<Vec<_>>(), section.rows.iter().map(row).collect()));
    let column_terms = section.columns.iter().map(|item| (&item.title, &item.definition));
    let terms = column_terms.chain(section.rows.iter().map(|item| (&item.title, &item.definition)));
    let definitions: Vec<String> = terms
        .filter(|(_, definition)| !definition.is_empty())
        .map(|(title, definition)| sanitize_text(&format!("{title}: {definition}")))
        .collect();
    parts.extend((!definitions.is_empty()).then(|| layout.bullets(&definitions)));
    parts.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renderer_ignores_case_and_rejects_unknown_extensions() {
        let render = |name: &str| renderer(Path::new(name)).map(|render| render(&v1::Report::default()));
        assert!(render("week.HTML").unwrap().starts_with("<!DOCTYPE html>"));
        assert!(render("week.csv").unwrap().contains("section,row"));
        let failure = render("week.pdf").unwrap_err();
        assert_eq!((failure.exit, failure.field.as_deref()), (Exit::Usage, Some("--to")));
    }
}
