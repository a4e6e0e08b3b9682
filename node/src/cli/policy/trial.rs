//! `portcullis policy try`: dry-runs a policy on recent containers and shows which results would change.

use portcullis_domain::policy::Policy;
use portcullis_proto::v1;
use portcullis_wire::policy::encode_policy;

use crate::cli::GlobalOptions;
use crate::cli::json::to_json;
use crate::cli::words;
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
    let tried = global.cluster()?.ask(&request).await?;
    output.document(|| to_json("TryPolicyResponse", &tried), |layout| text(&tried, layout))?;
    Ok(Exit::Ok)
}

fn text(tried: &v1::TryPolicyResponse, layout: Layout) -> String {
    const COUNTS: [Column<'_>; 3] = [
        Column::key("ACTIVE POLICY"),
        Column::key("THIS ONE"),
        Column::key("CONTAINERS").number(),
    ];
    const DIFFERENCES: [Column<'_>; 5] = [
        Column::key("CONTAINER"),
        Column::key("INSPECTION"),
        Column::main("ACTIVE"),
        Column::main("THIS ONE"),
        Column::main("BECAUSE").prose(),
    ];
    if tried.containers == 0 {
        return "No container has a recommendation yet.".to_owned();
    }
    let counts = tried.counts.iter().map(|one| {
        vec![
            words::tier(one.active).to_owned(),
            words::tier(one.tried).to_owned(),
            one.containers.to_string(),
        ]
    });
    let counts = layout.table(&COUNTS, counts.collect());
    if tried.differences.is_empty() {
        return format!(
            "{counts}\n\nAll {} containers get the same result as now.",
            tried.containers
        );
    }
    let differences = tried.differences.iter().map(|one| {
        vec![
            one.equipment_id.clone(),
            format!("insp-{}", one.inspection),
            words::tier(one.active).to_owned(),
            words::tier(one.tried).to_owned(),
            one.because.clone(),
        ]
    });
    format!("{counts}\n\n{}", layout.table(&DIFFERENCES, differences.collect()))
}
