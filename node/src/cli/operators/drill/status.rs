//! `portcullis drill status` and `stop`: inspect or stop a drill that another process is running.

use portcullis_config::FaultAction;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::drill::{self, Members, StopOutcome, describe_action};
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

pub(super) async fn show(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("NODE"),
        Column::main("FAULT").wrapping(),
        Column::main("REMAINING").numeric(),
        Column::main("TRIGGERED").numeric(),
    ];
    let (members, _) = Members::discover(cluster).await?;
    let node_states: Vec<_> = members
        .0
        .iter()
        .zip(members.drill_states(&v1::GetDrillRequest::default()).await)
        .collect();
    let drill = node_states
        .iter()
        .find_map(|(_, state)| state.as_ref().ok()?.drill.clone());
    output.print_document(
        || {
            let nodes = node_states.iter().map(|(member, state)| match state {
                Ok(state) => to_json("GetDrillResponse", state),
                Err(_) => json!({ "node": member.id, "answers": false }),
            });
            json!({ "nodes": nodes.collect::<Vec<_>>() })
        },
        |layout| {
            let mut rows = Vec::new();
            for (member, state) in &node_states {
                let node = format!("node-{}", member.id);
                let Ok(state) = state else {
                    rows.push(vec![node, "no response".to_owned(), String::new(), String::new()]);
                    continue;
                };
                for fault in state.faults.iter().filter(|fault| fault.left_ms > 0) {
                    let affected_operations = fault.touched;
                    let kind = fault.fault.as_ref().and_then(|fault| fault.kind.as_ref());
                    rows.push(vec![
                        node.clone(),
                        kind.map(describe_fault).unwrap_or_default(),
                        format!("{:.1} s", f64::from(fault.left_ms) / 1000.0),
                        format!("{affected_operations} times"),
                    ]);
                }
            }
            let mut summary = match &drill {
                Some(drill) => format!(
                    "{} has been running since {}, started by {}.",
                    drill.name,
                    layout.format_time(drill.began_at_ms),
                    drill.by
                ),
                None => "No drill is running.".to_owned(),
            };
            if let Some(state) = node_states.iter().find_map(|(_, state)| state.as_ref().ok()) {
                if state.second_person {
                    summary += "\nDrills require four-eyes approval.";
                }
                for approval in &state.approvals {
                    summary += &format!(
                        "\n{} has approved {}, until {}.",
                        approval.by,
                        approval.name,
                        layout.format_time(approval.ends_at_ms)
                    );
                }
            }
            match rows.is_empty() {
                true => format!("{summary}\nNo node has a fault."),
                false => format!("{summary}\n\n{}", layout.table(&COLUMNS, rows)),
            }
        },
    )?;
    Ok(Exit::Ok)
}

fn describe_fault(kind: &v1::fault::Kind) -> String {
    use v1::fault::Kind;
    let nodes = |partition: &v1::CutOff| {
        partition
            .from
            .iter()
            .map(|node| format!("node-{node}"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    match kind {
        Kind::CutOff(partition) if partition.from.is_empty() => describe_action(FaultAction::Mute),
        Kind::CutOff(partition) => format!("cannot reach {}", nodes(partition)),
        Kind::SlowLinkMs(millis) => describe_action(FaultAction::SlowLink(*millis)),
        Kind::SlowDiskMs(millis) => describe_action(FaultAction::SlowDisk(*millis)),
        Kind::FullDisk(_) => describe_action(FaultAction::FullDisk),
        Kind::ClockOffMs(millis) => describe_action(FaultAction::ClockOff(i32::try_from(*millis).unwrap_or(i32::MAX))),
        Kind::Stall(_) => describe_action(FaultAction::Stall),
        // `End` exits the process immediately, whereas `Stop` shuts it down gracefully.
        Kind::End(_) => describe_action(FaultAction::End),
        Kind::Stop(_) => describe_action(FaultAction::Stop),
        Kind::FailingDisk(_) => describe_action(FaultAction::FailingDisk),
        Kind::LoseStore(_) => describe_action(FaultAction::LoseStore),
        Kind::FailedDevice(device) => format!("treats {device} as failed"),
        // This fault simulates expired certificates.
        Kind::CertificateOver(peers) if peers.from.is_empty() => describe_action(FaultAction::CertificateOver),
        Kind::CertificateOver(peers) => format!("rejects the certificate of {}", nodes(peers)),
    }
}

pub(super) async fn stop(cluster: &Cluster, output: &mut Output, options: &RequestOptions) -> Result<Exit, Failure> {
    let StopOutcome {
        reverted_faults,
        unconfirmed,
        log_result,
    } = drill::stop(cluster, &build_context(options, None)?).await?;
    output.print_document(
        || json!({ "ended": reverted_faults, "silent": unconfirmed, "in_log": log_result.is_ok() }),
        |layout| {
            let mut text = format!("Faults reverted: {reverted_faults}.");
            for node in &unconfirmed {
                text.push_str(&format!(
                    " node-{node} does not respond; its faults expire automatically."
                ));
            }
            if let Err(error) = &log_result {
                text.push_str(&format!(" The stop is not recorded in the log yet: {error}."));
            }
            layout.paragraph(&text)
        },
    )?;
    Ok(if unconfirmed.is_empty() {
        Exit::Ok
    } else {
        Exit::Degraded
    })
}
