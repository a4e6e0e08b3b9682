//! Formats verification results for the terminal and the HTML summary.

use std::path::Path;

use portcullis_audit::{Problem, Report, SUMMARY_FILE, Tally};

use crate::failure::sanitize_text;
use crate::layout::Layout;
use crate::time;

pub(super) fn describe_problem(problem: &Problem) -> String {
    match problem.entry {
        // The message starts with the kind of event in parentheses. The result is "entry 7 (kind): message".
        Some(entry) if problem.what.starts_with('(') => {
            format!("entry {entry} {}", problem.what.replacen(')', "):", 1))
        }
        Some(entry) => format!("entry {entry}: {}", problem.what),
        None => problem.what.clone(),
    }
}

pub(super) fn headline(report: &Report) -> String {
    match (report.verified, report.trusted, report.first_wrong_entry) {
        (true, true, _) => {
            "Verified: a trusted key signed these entries, and the decisions follow from them.".to_owned()
        }
        (true, false, _) => {
            "Internally consistent. Without a trusted key, this proves nothing about the port's log.".to_owned()
        }
        (false, _, Some(entry)) => format!("FAILED. The first wrong entry is {entry}."),
        (false, _, None) => "FAILED.".to_owned(),
    }
}

pub(super) fn format_period(tally: &Tally) -> String {
    let times = tally.first_at_ms.zip(tally.last_at_ms);
    times.map_or_else(String::new, |(first, last)| {
        format!("{} to {}", time::format_date_time(first), time::format_date_time(last))
    })
}

/// Returns labelled values for the checkpoint and its signers. Values may be empty.
pub(super) fn checkpoint_fields(report: &Report) -> Vec<(&'static str, String)> {
    let sizes: Vec<String> = report.consistent_with.iter().map(u64::to_string).collect();
    let only_if = |condition: bool, text: String| if condition { text } else { String::new() };
    vec![
        ("log", report.origin.clone()),
        (
            "checkpoint",
            only_if(
                !report.root.is_empty(),
                format!("{} entries, root {}", report.size, report.root),
            ),
        ),
        ("signed by", report.signed_by.clone().unwrap_or_default()),
        ("cosigned by", report.cosigned_by.join(", ")),
        (
            "extends",
            only_if(
                !sizes.is_empty(),
                format!("saved checkpoints of {} entries", sizes.join(", ")),
            ),
        ),
    ]
}

pub(super) fn event_counts(tally: &Tally) -> Vec<(&'static str, String)> {
    let counts = [
        ("entries", tally.entries),
        ("inspections", tally.inspections),
        ("containers", tally.containers),
        ("selections", tally.selections),
        ("random draws", tally.draws),
        ("recommendations", tally.conclusions),
        ("rescans", tally.rescans),
        ("decisions", tally.rulings),
        ("four-eyes approvals", tally.four_eyes),
        ("examination records", tally.examinations),
    ];
    counts.map(|(name, count)| (name, count.to_string())).to_vec()
}

/// Returns the number of files of each kind in the pack, and the number of signatures.
pub(super) fn file_counts(report: &Report) -> Vec<(&'static str, String)> {
    let present = report.files.iter().filter(|files| files.omitted.is_none());
    let mut fields: Vec<_> = present
        .map(|files| (files.kind.describe(), files.count.to_string()))
        .collect();
    fields.extend((report.signed_readings > 0).then(|| ("device signatures", report.signed_readings.to_string())));
    fields.extend((report.signed_records > 0).then(|| ("gateway signatures", report.signed_records.to_string())));
    fields
}

fn scope_fields(report: &Report) -> Vec<(&'static str, String)> {
    let case = report.inspection.map(|number| format!("insp-{number}"));
    vec![
        ("case", case.unwrap_or_default()),
        ("period", format_period(&report.in_scope)),
    ]
}

pub(super) fn render_verification(report: &Report, layout: Layout) -> String {
    let problems: Vec<String> = report.problems.iter().map(describe_problem).collect();
    join_sections([
        layout.paragraph(&headline(report)),
        layout.section("Wrong", |layout| layout.bullets(&problems)),
        layout.key_values(&[scope_fields(report), checkpoint_fields(report)].concat()),
        layout.section("Checked", |layout| {
            layout.key_values(&[event_counts(&report.checked), file_counts(report)].concat())
        }),
        layout.section("Worth a look", |layout| layout.bullets(&report.notes)),
        layout.section("Not checked", |layout| layout.bullets(&report.not_checked)),
    ])
}

pub(super) fn render_export(pack_dir: &Path, report: &Report, layout: Layout) -> String {
    let absent = report.files.iter().filter_map(|files| {
        let (count, kind) = (files.count, files.kind.describe());
        Some(format!("{count} of the {kind}: {}.", files.omitted?.describe()))
    });
    let absent: Vec<String> = absent.collect();
    let name = sanitize_text(&pack_dir.display().to_string());
    join_sections([
        layout.key_values(
            &[
                vec![("pack", name.clone())],
                scope_fields(report),
                checkpoint_fields(report),
            ]
            .concat(),
        ),
        layout.section("Contents", |layout| {
            layout.key_values(&[event_counts(&report.checked), file_counts(report)].concat())
        }),
        layout.section("Not included", |layout| layout.bullets(&absent)),
        layout.key_values(&[
            (
                "read",
                sanitize_text(&pack_dir.join(SUMMARY_FILE).display().to_string()),
            ),
            ("verify", format!("portcullis audit verify {name} --key port.vkey")),
        ]),
    ])
}

fn join_sections<const N: usize>(parts: [String; N]) -> String {
    let parts = parts.iter().map(|part| part.trim_matches('\n'));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    parts.join("\n\n")
}
