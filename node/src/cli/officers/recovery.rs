//! `portcullis recovery`: reviews possible losses after a restore, reinstates holds and ends the release freeze.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use portcullis_command::files;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::recovery::MAX_CONTAINERS_PER_REPORT;
use portcullis_ledger::Ledger;
use portcullis_proto::v1;
use portcullis_proto::v1::recovery_entry::{Check, Kind, State};
use serde_json::json;

use crate::cli::common::request::{
    RequestOptions, build_context, print_receipt, print_receipt_with_details, to_proto_context,
};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};
use crate::time::format_date_time;

/// Subcommands of `portcullis recovery`.
#[derive(Debug, Clone, Subcommand)]
pub enum RecoveryCommand {
    /// Show whether releases are frozen, and list what the restore may have lost.
    #[command(after_help = "\
Example:
  portcullis recovery show")]
    Show,
    /// Report containers that the former cluster had stopped. If the freeze has ended, they go on hold immediately.
    #[command(after_help = "\
Examples:
  portcullis recovery report MSKU1234565 CSQU3054383
  portcullis recovery report --terminal T1 --file stopped.txt")]
    Report {
        /// Container numbers; at most 1,000, including those in --file.
        #[arg(value_name = "CONTAINER", required_unless_present_any = ["file", "terminal"])]
        containers: Vec<EquipmentId>,
        /// Text file with one container number on each line.
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// Treat this as the terminal's complete list, and stop waiting for its gateway's report.
        #[arg(long, value_name = "TERMINAL")]
        terminal: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Put the listed containers and bills on hold again, including those that are not announced yet.
    #[command(after_help = "\
Examples:
  portcullis recovery hold
  portcullis recovery hold 2,5-9")]
    Hold {
        /// Entry numbers from `recovery show`; by default all reported stops, except containers that only await an
        /// analyst.
        #[arg(value_name = "ENTRIES", value_delimiter = ',', value_parser = parse_entry_range)]
        entries: Vec<RangeInclusive<u16>>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Confirm that releases may resume. The second officer's confirmation ends the freeze.
    #[command(after_help = "\
Example:
  portcullis recovery confirm --accept 1,4-6 --reason \"compared with the customs system\"")]
    Confirm {
        /// The checks that you made, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Open entries from `recovery show` that need no further action. Each officer must list all of them.
        #[arg(long, value_name = "ENTRIES", value_delimiter = ',', value_parser = parse_entry_range)]
        accept: Vec<RangeInclusive<u16>>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: RecoveryCommand) -> Result<Exit, Failure> {
    match command {
        RecoveryCommand::Show => {
            let state = fetch_state(cluster).await?;
            output.print_document(
                || to_json("GetRecoveryResponse", &state),
                |layout| render_state(&state, layout),
            )?;
            Ok(Exit::Ok)
        }
        RecoveryCommand::Report {
            containers,
            file,
            terminal,
            options,
        } => {
            let (context, containers) = (
                build_context(&options, None)?,
                collect_stopped_containers(containers, file.as_deref())?,
            );
            let count = containers.len();
            let request = v1::ReportStoppedRequest {
                context: to_proto_context(&context),
                terminal: terminal.unwrap_or_default(),
                containers,
                ..Default::default()
            };
            let applied = cluster.call(&request).await?.applied;
            let message = format!("Containers reported: {count}; see `portcullis recovery show`");
            print_receipt(output, applied, &context, json!({ "containers": count }), &message)
        }
        RecoveryCommand::Hold { entries, options } => {
            let context = build_context(&options, None)?;
            let request = v1::PlaceRecoveryHoldsRequest {
                context: to_proto_context(&context),
                entries: expand_ranges(entries),
            };
            let applied = cluster.call(&request).await?.applied;
            // The write has been applied, so a failure of this read is not an error.
            let state = fetch_state(cluster).await.ok();
            let extra_fields = json!({ "open_entries": state.as_ref().map(|state| state.open_entries) });
            print_receipt_with_details(
                output,
                applied,
                &context,
                extra_fields,
                "The holds are in force",
                |layout| state.map(|state| render_state(&state, layout)).unwrap_or_default(),
            )
        }
        RecoveryCommand::Confirm {
            reason,
            accept,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::ConfirmRecoveryRequest {
                context: to_proto_context(&context),
                reason,
                accepted: expand_ranges(accept),
            };
            let confirmed = cluster
                .call(&request)
                .await
                .map_err(|failure| match failure.field.as_deref() {
                    Some("accepted") => failure.with_field("--accept"),
                    _ => failure,
                })?;
            let message = match confirmed.frozen {
                true => "Confirmed. Releases stay frozen until a second officer confirms, within 8 hours",
                false => "Confirmed by two officers. Releases and webhooks have resumed",
            };
            print_receipt(
                output,
                confirmed.applied,
                &context,
                json!({ "frozen": confirmed.frozen }),
                message,
            )
        }
    }
}

async fn fetch_state(cluster: &Cluster) -> Result<v1::GetRecoveryResponse, Failure> {
    cluster
        .call(&v1::GetRecoveryRequest {
            consistency: v1::Consistency::Quorum.into(),
            with_entries: true,
        })
        .await
}

fn collect_stopped_containers(
    mut containers: Vec<EquipmentId>,
    file: Option<&Path>,
) -> Result<Vec<v1::StoppedContainer>, Failure> {
    if let Some(file) = file {
        for (number, line) in (1..)
            .zip(files::read_text(file)?.lines().map(str::trim))
            .filter(|(_, line)| !line.is_empty())
        {
            let invalid_line = |error| {
                files::failure(file, format!("line {number}: {error}"))
                    .with_hint("nothing was reported; write one container number on each line")
            };
            containers.push(EquipmentId::new(line).map_err(invalid_line)?);
        }
    }
    if containers.len() > MAX_CONTAINERS_PER_REPORT {
        let message = format!(
            "a report has at most {MAX_CONTAINERS_PER_REPORT} containers, and this has {}",
            containers.len()
        );
        return Err(Failure::new(Exit::Usage, message).with_hint("nothing was reported; split the list"));
    }
    // An ID has findings if it is not a valid container, swap body or semi-trailer number.
    for invalid_id in containers.iter().filter(|id| !id.findings().is_empty()) {
        print_stderr(format!(
            "{invalid_id} is not a valid container number; check it for a typing error."
        ));
    }
    Ok(Vec::from_iter(containers.iter().map(|id| v1::StoppedContainer {
        equipment_id: id.to_string(),
        review_only: false,
    })))
}

fn parse_entry_range(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse::<u16>(), last.trim().parse::<u16>()) {
        (Ok(first @ 1..), Ok(last)) if first <= last => Ok(first..=last),
        _ => Err("expected entry numbers of `recovery show`, such as 1,4-6".to_owned()),
    }
}

fn expand_ranges(ranges: Vec<RangeInclusive<u16>>) -> Vec<u32> {
    Vec::from_iter(BTreeSet::from_iter(ranges.into_iter().flatten().map(u32::from)))
}

fn render_state(state: &v1::GetRecoveryResponse, layout: Layout) -> String {
    if state.former_cluster_ids.is_empty() && state.restored_until_ms == 0 {
        return "This cluster was never restored. Releases are not frozen.".to_owned();
    }
    let releases = if state.frozen {
        "FROZEN until two officers confirm"
    } else {
        "not frozen"
    };
    let mut facts = vec![("releases", releases.to_owned())];
    if let Some(former_cluster) = state.former_cluster_ids.last() {
        let restored_at = format_date_time(state.restored_at_ms);
        facts.push(("restored", format!("{restored_at} from cluster {former_cluster}")));
    }
    facts.extend((state.restored_until_ms > 0).then(|| {
        (
            "lost",
            format!("changes after {}", format_date_time(state.restored_until_ms)),
        )
    }));
    if state.redacted {
        facts.push(("entries", "withheld: reading them needs a customs role".to_owned()));
        return layout.key_values(&facts);
    }
    let reporters = if state.reporters.is_empty() {
        "nobody".to_owned()
    } else {
        state.reporters.join(", ")
    };
    facts.push(("reports from", reporters));
    facts.push((
        "entries",
        format!("{} open of {}", state.open_entries, state.entries.len()),
    ));
    for confirmation in &state.confirmations {
        facts.push((
            "confirmed",
            format!(
                "{} by {}: {}",
                format_date_time(confirmation.at_ms),
                confirmation.by,
                sanitize_text(&confirmation.reason)
            ),
        ));
    }
    let mut parts = vec![layout.key_values(&facts)];
    parts.extend((!state.entries.is_empty()).then(|| render_entries(&state.entries, layout)));
    parts.extend(
        state
            .frozen
            .then(|| layout.section("Next", |layout| layout.bullets(&next_steps(state)))),
    );
    parts.join("\n")
}

fn render_entries(entries: &[v1::RecoveryEntry], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("ENTRY"),
        Column::key("STATE"),
        Column::key("ABOUT"),
        Column::main("NOW"),
        Column::extra("SOURCE"),
        Column::key("WHAT").wrapping(),
    ];
    let rows = entries.iter().map(|entry| {
        let state = match entry.state() {
            State::Open | State::Unspecified => "open",
            State::Resolved => "resolved",
            State::Accepted => "accepted",
        };
        let current_stage = (entry.kind() == Kind::Container).then_some(if entry.stage.is_empty() {
            "unknown"
        } else {
            &entry.stage
        });
        vec![
            entry.number.to_string(),
            state.to_owned(),
            or_dash((!entry.subject.is_empty()).then_some(&entry.subject)),
            or_dash(current_stage),
            entry.source.clone(),
            sanitize_text(&entry.detail),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Formats the numbers of the open entries whose detected issue is `check`. The result uses ranges, in the syntax of
/// `--accept`, such as `2,4-6`.
fn format_open_entries(state: &v1::GetRecoveryResponse, check: Check) -> String {
    let open = state
        .entries
        .iter()
        .filter(|entry| entry.check() == check && entry.state() == State::Open);
    let numbers = Vec::from_iter(open.map(|entry| entry.number));
    let ranges = numbers.chunk_by(|entry, next| entry + 1 == *next).map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        single => single.iter().map(u32::to_string).collect(),
    });
    Vec::from_iter(ranges).join(",")
}

/// Returns the operator's next steps for scanners and image verdicts after a restore or promotion.
pub(crate) fn scan_recovery_steps(restored: &Ledger) -> Vec<String> {
    let scanners = Vec::from_iter(restored.scanners().map(|scanner| scanner.spec.id.to_string())).join(", ");
    let has_analysts = restored
        .policy()
        .is_some_and(|(_, policy)| policy.image_review.is_some());
    let mut steps = Vec::new();
    if !scanners.is_empty() {
        steps.push(format!(
            "Start the gateways of the scanners {scanners}. The freeze waits until they have resubmitted the lost scans."
        ));
    }
    if has_analysts {
        steps.push(
            "Analysts' later verdicts are lost. `portcullis recovery show` lists the containers concerned, and clearing \
             their images takes two readers."
                .to_owned(),
        );
    }
    if !steps.is_empty() {
        steps.push(
            "Resend the lost gate-outs before officers confirm. Afterwards, each can raise its own alarm.".to_owned(),
        );
    }
    steps
}

fn next_steps(state: &v1::GetRecoveryResponse) -> Vec<String> {
    let has_open_entry = |kind| {
        state
            .entries
            .iter()
            .any(|entry| entry.kind() == kind && entry.check() == Check::Unspecified && entry.state() == State::Open)
    };
    let [scanners, verdicts, exits] =
        [Check::Scanner, Check::Verdict, Check::Exit].map(|check| format_open_entries(state, check));
    let await_scanners = format!(
        "First wait for the scanners' gateways to catch up (entries {scanners}). For a scanner without a gateway, or with one \
         of 0.5.0, check that its scans are back, and accept its entry."
    );
    let check_verdicts = format!(
        "Verdicts may be lost (entries {verdicts}). Ask the analysts and officers, hold the containers that they had stopped \
         with `portcullis recovery hold ENTRIES`, and accept the others."
    );
    let settle_exits = format!(
        "Settle the containers that left after the backup: confirm with --accept {exits}. Hold any that should not have left."
    );
    let steps = [
        (!scanners.is_empty(), await_scanners.as_str()),
        (
            has_open_entry(Kind::Gateway),
            "Point EDI gateways at this cluster. Ask other terminals for their lists: `portcullis recovery report --terminal`.",
        ),
        (
            true,
            "Add the stopped containers that customs and other agencies know of: `portcullis recovery report`.",
        ),
        (
            has_open_entry(Kind::Container) || has_open_entry(Kind::Bill),
            "Place the holds again: `portcullis recovery hold`.",
        ),
        (!verdicts.is_empty(), check_verdicts.as_str()),
        (!exits.is_empty(), settle_exits.as_str()),
        (
            has_open_entry(Kind::Change),
            "Repeat the other changes, and name their entries with --accept when you confirm.",
        ),
        (
            true,
            "Two officers confirm: `portcullis recovery confirm --reason REASON`, with --accept for the entries that stay open.",
        ),
    ];
    steps
        .into_iter()
        .filter(|(applies, _)| *applies)
        .map(|(_, step)| step.to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_steps_list_exits_as_ranges_without_a_hold_step() {
        let exit = |number| v1::RecoveryEntry {
            number,
            kind: Kind::Container.into(),
            check: Check::Exit.into(),
            state: State::Open.into(),
            ..Default::default()
        };
        let state = v1::GetRecoveryResponse {
            entries: [2, 4, 5, 6].map(exit).to_vec(),
            ..Default::default()
        };
        let steps = next_steps(&state).concat();
        assert!(
            steps.contains("--accept 2,4-6.") && !steps.contains("Place the holds"),
            "{steps}"
        );
    }

    #[test]
    fn parsed_entry_ranges_are_never_empty() {
        assert_eq!(
            expand_ranges(
                ["4-6", "1", "5"]
                    .map(|input| parse_entry_range(input).unwrap())
                    .to_vec()
            ),
            [1, 4, 5, 6]
        );
        // No input may parse to an empty range, because an empty list of entries would select all entries. Try every
        // string of four of these parts.
        let parts = ["", "0", "1", "9", "-", " ", "65535", "é"];
        for combination in 0..parts.len().pow(4) {
            let text: String = (0..4)
                .map(|place| parts[combination / parts.len().pow(place) % parts.len()])
                .collect();
            assert!(
                parse_entry_range(&text)
                    .ok()
                    .is_none_or(|parsed| !parsed.is_empty() && *parsed.start() > 0),
                "{text}"
            );
        }
    }

    #[test]
    fn invalid_line_rejects_the_whole_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "msku 123456-5\r\n\r\n").unwrap();
        assert_eq!(
            collect_stopped_containers(Vec::new(), Some(file.path())).unwrap()[0].equipment_id,
            "MSKU1234565"
        );
        std::fs::write(&file, "MSKU1234565\nCSQU3054383;held\n").unwrap();
        assert!(
            collect_stopped_containers(Vec::new(), Some(file.path()))
                .unwrap_err()
                .what
                .starts_with("line 2")
        );
    }
}
