//! `portcullis policy try`: dry-runs a policy on recent containers and shows which results would change.

use portcullis_domain::policy::Policy;
use portcullis_proto::v1;
use portcullis_wire::policy::encode_policy;

use crate::cli::GlobalOptions;
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

pub(super) async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    policy: &Policy,
    containers: u32,
) -> Result<Exit, Failure> {
    let request = v1::TryPolicyRequest {
        policy: Some(encode_policy(policy)),
        containers,
        consistency: v1::Consistency::Local.into(),
    };
    let response = global.cluster()?.call(&request).await?;
    output.print_document(
        || to_json("TryPolicyResponse", &response),
        |layout| render_comparison(&response, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_comparison(response: &v1::TryPolicyResponse, layout: Layout) -> String {
    const COUNT_COLUMNS: [Column<'_>; 3] = [
        Column::key("ACTIVE POLICY"),
        Column::key("THIS ONE"),
        Column::key("CONTAINERS").numeric(),
    ];
    const DIFFERENCE_COLUMNS: [Column<'_>; 5] = [
        Column::key("CONTAINER"),
        Column::key("INSPECTION"),
        Column::main("ACTIVE"),
        Column::main("THIS ONE"),
        Column::main("BECAUSE").wrapping(),
    ];
    if response.containers == 0 {
        return "No container has a recommendation yet.".to_owned();
    }
    let counts = response.counts.iter().map(|row| {
        vec![
            words::tier(row.active).to_owned(),
            words::tier(row.tried).to_owned(),
            row.containers.to_string(),
        ]
    });
    let counts = layout.table(&COUNT_COLUMNS, counts.collect());
    if response.differences.is_empty() {
        return format!(
            "{counts}\n\nAll {} containers get the same result as now.",
            response.containers
        );
    }
    let differences = response.differences.iter().map(|row| {
        vec![
            row.equipment_id.clone(),
            format!("insp-{}", row.inspection),
            words::tier(row.active).to_owned(),
            words::tier(row.tried).to_owned(),
            row.because.clone(),
        ]
    });
    format!(
        "{counts}\n\n{}",
        layout.table(&DIFFERENCE_COLUMNS, differences.collect())
    )
}
