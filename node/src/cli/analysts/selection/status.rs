//! `portcullis selection status`: shows the use of the scan budget and the settings of the random draw.

use portcullis_proto::v1;

use super::{format_ppm_as_percent, format_sensors};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

pub(super) async fn run(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let consistency = v1::Consistency::Quorum.into();
    let status = cluster.call(&v1::GetSelectionStatusRequest { consistency }).await?;
    output.print_document(
        || to_json("GetSelectionStatusResponse", &status),
        |layout| render_status(&status, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_status(status: &v1::GetSelectionStatusResponse, layout: Layout) -> String {
    let mut facts = match status.selective {
        true => vec![
            ("Policy", status.policy_name.clone()),
            (
                "Scan budget",
                format!(
                    "{}, including the random samples",
                    format_ppm_as_percent(status.budget_ppm)
                ),
            ),
            ("Random scan", format_ppm_as_percent(status.random_scan_ppm)),
            (
                "Random examination",
                format_ppm_as_percent(status.random_examination_ppm),
            ),
            // Passive sensors, such as a radiation portal, measure every container regardless of selection.
            ("Every container", format_sensors(&status.passive)),
        ],
        false => vec![(
            "Policy",
            format!(
                "{}: no [selection] section, so every container is scanned",
                status.policy_name
            ),
        )],
    };
    match status.key_entry {
        Some(entry) => facts.push((
            "Public key",
            format!("{} (log entry {entry})", hex::encode(&status.public_key)),
        )),
        None if status.selective => facts.push(("Public key", "none logged yet".to_owned())),
        None => {}
    }
    let mut parts = vec![layout.key_values(&facts)];
    let days =
        [("Today", status.today), ("Yesterday", status.yesterday)].map(|(name, day)| (name, day.unwrap_or_default()));
    if status.selective || days.iter().any(|(_, day)| day.containers > 0) {
        parts.push(render_budget_table(days.map(|(_, day)| day), layout));
    }
    for (name, day) in days.iter().filter(|(_, day)| day.exceeded) {
        parts.push(layout.paragraph(&format!(
            "{name}, mandatory selections alone exceed the scan budget: {} against {:.1}. `rule ls` shows the hits of each rule.",
            day.mandatory, day.budget
        )));
    }
    for (name, day) in days.iter().filter(|(_, day)| day.tied > day.risk / 2) {
        parts.push(layout.paragraph(&format!(
            "{name}, scores mostly tied: {} of the {} scans for the highest risks were drawn among equal scores.",
            day.tied, day.risk
        )));
    }
    parts.join("\n\n")
}

fn render_budget_table(days: [v1::BudgetDay; 2], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("DAY (UTC)"),
        Column::key("CONTAINERS").numeric(),
        Column::key("BUDGET").numeric(),
        Column::main("RANDOM").numeric(),
        Column::main("BY RISK").numeric(),
        Column::main("TIES DRAWN").numeric(),
        Column::key("MANDATORY").numeric(),
        Column::main("SELECTED").numeric(),
    ];
    let rows = days.map(|day| {
        let selected = day.random + day.risk + day.mandatory;
        vec![
            time::format_date(day.start_ms),
            day.containers.to_string(),
            format!("{:.1}", day.budget),
            day.random.to_string(),
            day.risk.saturating_sub(day.tied).to_string(),
            day.tied.to_string(),
            day.mandatory.to_string(),
            match day.containers {
                0 => selected.to_string(),
                total => format!("{selected} ({:.1} %)", 100.0 * selected as f64 / total as f64),
            },
        ]
    });
    layout.table(&COLUMNS, rows.to_vec())
}
