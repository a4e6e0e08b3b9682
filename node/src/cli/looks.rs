//! `portcullis access log`: lists access log entries.

use portcullis_domain::access::Name;
use portcullis_domain::id::InspectionNo;
use portcullis_proto::v1;

use super::json::to_json;
use super::moment::{Moment, resolve};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, remark};
use crate::time;

/// Filters for the access log.
#[derive(Debug, Clone, clap::Args)]
pub struct LooksArgs {
    /// Only this name, such as person/ana.
    #[arg(long)]
    name: Option<Name>,
    /// Only this inspection.
    #[arg(long, value_name = "ID")]
    inspection: Option<InspectionNo>,
    /// Only records since this date or time (UTC), such as 2026-12-01, or of the last 7d, 24h or 90m.
    #[arg(long, value_name = "TIME", value_parser = Moment::start)]
    since: Option<Moment>,
}

pub(super) async fn list(cluster: &Cluster, output: &mut Output, args: &LooksArgs) -> Result<Exit, Failure> {
    let [since] = resolve(cluster, [args.since]).await?;
    let request = v1::ListLooksRequest {
        name: args.name.as_ref().map(ToString::to_string).unwrap_or_default(),
        inspection: args.inspection.map_or(0, |number| number.0),
        since_ms: since.unwrap_or(0),
        until_ms: 0,
        here: false,
    };
    let listed = cluster.ask(&request).await?;
    output.document(
        || to_json("ListLooksResponse", &listed),
        |layout| text(&listed.looks, layout),
    )?;
    if listed.silent.is_empty() {
        return Ok(Exit::Ok);
    }
    let silent: Vec<_> = listed.silent.iter().map(|node| format!("node {node}")).collect();
    remark(format!(
        "{} did not respond; its access records are missing from this list",
        silent.join(", ")
    ));
    Ok(Exit::Degraded)
}

fn text(looks: &[v1::Look], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("WHEN"),
        Column::main("NAME"),
        Column::main("WHAT"),
        Column::main("INSPECTION"),
        Column::extra("DETAIL"),
    ];
    if looks.is_empty() && !layout.is_csv() {
        return "No access records found.".to_owned();
    }
    let rows = looks.iter().map(|look| {
        let inspection = match look.inspection {
            0 => String::new(),
            no => format!("insp-{no}"),
        };
        vec![
            time::with_day(look.at_ms),
            look.name.clone(),
            look.what.clone(),
            inspection,
            look.detail.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
