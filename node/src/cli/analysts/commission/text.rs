//! Formats the commissioning result for the terminal.

use std::path::Path;

use portcullis_domain::detail::Detail;
use portcullis_learning::commission::percent;
use portcullis_learning::commission::report::{DataSummary, Report};
use portcullis_learning::recorded::Rate;

use super::comparison::{self, Row};
use super::output_dir::{HTML_REPORT_FILE, POLICY_FILE};
use crate::layout::{Column, Layout};

/// Maximum number of files shown per list.
const MAX_LISTED_FILES: usize = 20;

pub(super) fn render_summary(report: &Report, output_dir: &Path, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("MEASURE").wrapping(),
        Column::key("RATE").numeric(),
        Column::key("INTERVAL").numeric(),
        Column::key("COUNT").numeric(),
        Column::key("BEFORE").numeric(),
    ];
    let model = report.image_model.as_ref().map_or("not trained".to_owned(), |model| {
        format!(
            "trained on {} compliant scans, {} and {}",
            model.scans,
            pluralize(model.finds, "real find", "real finds"),
            pluralize(model.suspicious, "suspicious scan", "suspicious scans")
        )
    });
    let base = report
        .baseline
        .as_ref()
        .map(|base| format!("{}, on the same scans", base.policy));
    let fields = layout.key_values(&[
        ("data", describe_data(&report.data)),
        ("image model", model),
        ("before", base.unwrap_or_default()),
        ("policy", output_dir.join(POLICY_FILE).display().to_string()),
        ("report", output_dir.join(HTML_REPORT_FILE).display().to_string()),
    ]);
    let comparisons = [
        comparison::headline_rows(report),
        comparison::hold_rate_breakdown(report),
        comparison::rows_by_load(report),
    ];
    let others = other_rates(report)
        .into_iter()
        .map(|(name, rate)| Row::new(Detail::verbatim(name), rate, None));
    let rows = comparisons
        .into_iter()
        .flatten()
        .chain(others)
        .map(|Row { name, rate, base_rate }| {
            let Rate {
                count,
                of: total,
                share: estimate,
            } = rate;
            let count = format!("{count}/{total}");
            vec![
                name.to_string(),
                percent(estimate.value),
                format_interval(estimate.low, estimate.high),
                count,
                base_rate.map(|rate| percent(rate.share.value)).unwrap_or_default(),
            ]
        });
    let unreadable = report
        .data
        .unreadable
        .iter()
        .map(|entry| format!("{}: {}", entry.file, entry.error));
    let copies = report
        .data
        .duplicates
        .iter()
        .map(|entry| format!("{} is a copy of {}", entry.file, entry.of));
    [
        format!("{fields}\n"),
        layout.section("Check before use", |layout| layout.bullets(&report.warnings)),
        layout.section("On held-out shipments, with exact 95 % intervals", |layout| {
            layout.table(&COLUMNS, rows.collect())
        }),
        layout.section("Changes to the base policy", |layout| layout.bullets(&report.changes)),
        layout.section("Limits", |layout| layout.bullets(&report.limits)),
        layout.section("Files that could not be read", |layout| {
            layout.bullets(&truncate_list(unreadable))
        }),
        layout.section("Duplicates, counted once", |layout| {
            layout.bullets(&truncate_list(copies))
        }),
    ]
    .concat()
}

fn truncate_list(lines: impl ExactSizeIterator<Item = String>) -> Vec<String> {
    let omitted = lines.len().checked_sub(MAX_LISTED_FILES).filter(|omitted| *omitted > 0);
    let omitted = omitted.map(|omitted| format!("and {omitted} more, which the report lists"));
    lines.take(MAX_LISTED_FILES).chain(omitted).collect()
}

fn other_rates(report: &Report) -> Vec<(String, Rate)> {
    let mut rates = Vec::from_iter(
        report
            .shapes
            .iter()
            .map(|entry| (format!("projected threats held: {}", entry.name), entry.held)),
    );
    rates.extend(
        report
            .real_finds
            .iter()
            .map(|entry| (format!("labelled containers held: {}", entry.name), entry.held)),
    );
    let curves = report.algorithm.iter().flat_map(|algorithm| &algorithm.curves);
    rates.extend(curves.map(|entry| (format!("projected threats found by {}", entry.name), entry.held)));
    if let Some(goods) = &report.goods_match {
        rates.extend(
            goods
                .swaps_noticed
                .map(|rate| ("swapped HS headings noticed".to_owned(), rate)),
        );
        rates.extend(
            goods
                .false_positives
                .map(|rate| ("true HS headings doubted".to_owned(), rate)),
        );
    }
    if let Some(portal) = &report.portal {
        rates.push(("compliant portal passes held".to_owned(), portal.held));
        let at_background_strength = portal.injected.iter().filter(|entry| entry.strength == 1.0);
        rates.extend(at_background_strength.map(|entry| {
            (
                format!("injected {} held, as strong as the background", entry.nuclide),
                entry.held,
            )
        }));
    }
    rates
}

/// Summarizes the input data on one line.
fn describe_data(data: &DataSummary) -> String {
    let counts = [
        (data.honest_passes, "compliant portal pass", "compliant portal passes"),
        (data.declared, "declaration", "declarations"),
        (
            data.finds,
            "container labelled with a find or source",
            "containers labelled with a find or source",
        ),
        (
            data.read_as_suspicious,
            "scan read as suspicious",
            "scans read as suspicious",
        ),
        (
            data.read_as_unreadable,
            "scan read as unreadable",
            "scans read as unreadable",
        ),
        (data.duplicates.len(), "duplicate", "duplicates"),
        (data.unreadable.len(), "unreadable file", "unreadable files"),
        (data.unused.len(), "unused file", "unused files"),
    ];
    let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
    let scans = format!(
        "{} of {}",
        pluralize(data.honest_scans, "compliant scan", "compliant scans"),
        pluralize(data.shipments, "shipment", "shipments")
    );
    counts.fold(scans, |line, (count, singular, plural)| {
        format!("{line}, {}", pluralize(count, singular, plural))
    })
}

fn pluralize(count: usize, singular: &str, plural: &str) -> String {
    format!("{count} {}", if count == 1 { singular } else { plural })
}

fn format_interval(low: f64, high: f64) -> String {
    format!("{} to {}", percent(low).trim_end_matches(" %"), percent(high))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_of_one_is_singular() {
        let counts = DataSummary {
            honest_scans: 2,
            shipments: 1,
            finds: 1,
            ..DataSummary::default()
        };
        assert_eq!(
            describe_data(&counts),
            "2 compliant scans of 1 shipment, 1 container labelled with a find or source"
        );
    }
}
