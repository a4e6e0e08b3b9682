//! `portcullis access log`: lists access log entries.

use portcullis_domain::access::Name;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1;

use crate::cli::common::time_bound::{TimeBound, resolve};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};
use crate::time;

/// Filters for the access log.
#[derive(Debug, Clone, clap::Args)]
pub struct AccessLogArgs {
    /// Only this name, such as person/ana.
    #[arg(long)]
    name: Option<Name>,
    /// Only this inspection.
    #[arg(long, value_name = "ID")]
    inspection: Option<InspectionNo>,
    /// Only records since this date or time (UTC), such as 2026-12-01, or of the last 7d, 24h or 90m.
    #[arg(long, value_name = "TIME", value_parser = TimeBound::parse_start)]
    since: Option<TimeBound>,
}

pub(crate) async fn list(cluster: &Cluster, output: &mut Output, args: &AccessLogArgs) -> Result<Exit, Failure> {
    let [since] = resolve(cluster, [args.since]).await?;
    // The API calls an access log record a look.
    let request = v1::ListLooksRequest {
        name: args.name.as_ref().map(ToString::to_string).unwrap_or_default(),
        inspection: args.inspection.map_or(0, |number| number.0),
        since_ms: since.unwrap_or(0),
        until_ms: 0,
        // Query all nodes, not only the responding one.
        here: false,
        copy_of: 0,
    };
    let response = cluster.call(&request).await?;
    output.print_document(
        || to_json("ListLooksResponse", &response),
        |layout| render(&response.looks, layout),
    )?;
    for copy in &response.copies {
        let state = if response.silent.contains(&copy.node) {
            "did not respond"
        } else {
            "was removed"
        };
        print_stderr(match copy.until_ms {
            0 => format!(
                "node {} {state}; its access records may be missing from this list",
                copy.node
            ),
            until_ms => format!(
                "node {} {state}; any of its access records after {} are missing from this list",
                copy.node,
                time::format_date_time(until_ms)
            ),
        });
    }
    Ok(if response.silent.is_empty() {
        Exit::Ok
    } else {
        Exit::Degraded
    })
}

fn render(entries: &[v1::Look], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("WHEN"),
        Column::main("NAME"),
        Column::main("WHAT"),
        Column::main("INSPECTION"),
        Column::extra("DETAIL"),
    ];
    if entries.is_empty() && !layout.is_csv() {
        return "No access records found.".to_owned();
    }
    let rows = entries.iter().map(|entry| {
        let inspection = match entry.inspection {
            0 => String::new(),
            number => format!("insp-{number}"),
        };
        vec![
            time::format_date_time(entry.at_ms),
            entry.name.clone(),
            entry.what.clone(),
            inspection,
            entry.detail.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
