//! `portcullis drill status` and `stop`: inspect or stop a drill that another process is running.

use portcullis_config::Does;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::json::to_json;
use crate::cli::request::{RequestOptions, context};
use crate::client::Cluster;
use crate::drill::{self, Members, Stopped, words};
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

pub(super) async fn show(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("NODE"),
        Column::main("FAULT").prose(),
        Column::main("REMAINING").number(),
        Column::main("TRIGGERED").number(),
    ];
    let (members, _) = Members::of(cluster).await?;
    let known: Vec<_> = members
        .0
        .iter()
        .zip(members.drills(&v1::GetDrillRequest::default()).await)
        .collect();
    let drill = known.iter().find_map(|(_, known)| known.as_ref().ok()?.drill.clone());
    output.document(
        || {
            let nodes = known.iter().map(|(member, known)| match known {
                Ok(known) => to_json("GetDrillResponse", known),
                Err(_) => json!({ "node": member.id, "answers": false }),
            });
            json!({ "nodes": nodes.collect::<Vec<_>>() })
        },
        |layout| {
            let mut rows = Vec::new();
            for (member, known) in &known {
                let node = format!("node-{}", member.id);
                let Ok(known) = known else {
                    rows.push(vec![node, "no response".to_owned(), String::new(), String::new()]);
                    continue;
                };
                for fault in known.faults.iter().filter(|fault| fault.left_ms > 0) {
                    let kind = fault.fault.as_ref().and_then(|fault| fault.kind.as_ref());
                    rows.push(vec![
                        node.clone(),
                        kind.map(harm).unwrap_or_default(),
                        format!("{:.1} s", f64::from(fault.left_ms) / 1000.0),
                        format!("{} times", fault.touched),
                    ]);
                }
            }
            let mut drill = match &drill {
                Some(drill) => format!(
                    "{} has been running since {}, started by {}.",
                    drill.name,
                    layout.time(drill.began_at_ms),
                    drill.by
                ),
                None => "No drill is running.".to_owned(),
            };
            if let Some(known) = known.iter().find_map(|(_, known)| known.as_ref().ok()) {
                if known.second_person {
                    drill += "\nDrills require four-eyes approval.";
                }
                for one in &known.approvals {
                    drill += &format!(
                        "\n{} has approved {}, until {}.",
                        one.by,
                        one.name,
                        layout.time(one.ends_at_ms)
                    );
                }
            }
            match rows.is_empty() {
                true => format!("{drill}\nNo node has a fault."),
                false => format!("{drill}\n\n{}", layout.table(&COLUMNS, rows)),
            }
        },
    )?;
    Ok(Exit::Ok)
}

fn harm(kind: &v1::fault::Kind) -> String {
    use v1::fault::Kind;
    let nodes = |cut: &v1::CutOff| {
        cut.from
            .iter()
            .map(|node| format!("node-{node}"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    match kind {
        Kind::CutOff(cut) if cut.from.is_empty() => words(Does::Mute),
        Kind::CutOff(cut) => format!("cannot reach {}", nodes(cut)),
        Kind::SlowLinkMs(by) => words(Does::SlowLink(*by)),
        Kind::SlowDiskMs(by) => words(Does::SlowDisk(*by)),
        Kind::FullDisk(_) => words(Does::FullDisk),
        Kind::ClockOffMs(by) => words(Does::ClockOff(i32::try_from(*by).unwrap_or(i32::MAX))),
        Kind::Stall(_) => words(Does::Stall),
        Kind::End(_) => words(Does::End),
        Kind::Stop(_) => words(Does::Stop),
        Kind::FailingDisk(_) => words(Does::FailingDisk),
        Kind::LoseStore(_) => words(Does::LoseStore),
        Kind::CertificateOver(of) if of.from.is_empty() => words(Does::CertificateOver),
        Kind::CertificateOver(of) => format!("rejects the certificate of {}", nodes(of)),
    }
}

pub(super) async fn stop(cluster: &Cluster, output: &mut Output, options: &RequestOptions) -> Result<Exit, Failure> {
    let Stopped { ended, silent, logged } = drill::stop(cluster, &context(options, None)?).await?;
    output.document(
        || json!({ "ended": ended, "silent": silent, "in_log": logged.is_ok() }),
        |layout| {
            let mut text = format!("Faults reverted: {ended}.");
            for node in &silent {
                text.push_str(&format!(
                    " node-{node} does not respond; its faults expire automatically."
                ));
            }
            if let Err(why) = &logged {
                text.push_str(&format!(" The stop is not recorded in the log yet: {why}."));
            }
            layout.paragraph(&text)
        },
    )?;
    Ok(if silent.is_empty() { Exit::Ok } else { Exit::Degraded })
}
