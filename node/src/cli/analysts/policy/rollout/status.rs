//! `portcullis policy rollout`: shows the current rollout, the candidates and the activation requirements.

use portcullis_domain::rollout::Percent;
use portcullis_proto::v1;

use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash, short_digest};
use crate::output::Output;

/// Text output is limited to this many of the most recent disagreements.
const MAX_DISAGREEMENTS_SHOWN: usize = 20;

pub(super) async fn fetch_rollout(cluster: &Cluster) -> Result<v1::GetRolloutResponse, Failure> {
    let request = v1::GetRolloutRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    cluster.call(&request).await
}

pub(super) async fn show(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let state = fetch_rollout(cluster).await?;
    output.print_document(
        || to_json("GetRolloutResponse", &state),
        |layout| render_status(&state, layout),
    )?;
    Ok(Exit::Ok)
}

/// Describes whether a candidate runs in shadow or as a canary, as a sentence fragment.
pub(super) fn describe_mode(canary: Option<&v1::Canary>) -> String {
    let Some(canary) = canary else {
        return "in shadow".to_owned();
    };
    let band = canary.band.unwrap_or_default();
    let lane_suffix = match canary.lanes.as_slice() {
        [] => String::new(),
        ids => format!(" in {}", format_lanes(ids)),
    };
    format!(
        "as a canary on {} of containers{lane_suffix}, with a hold rate band of {} to {}",
        Percent(canary.share_ppm),
        Percent(band.low_ppm),
        Percent(band.high_ppm)
    )
}

/// Formats the activation requirements as a comma-separated list.
pub(super) fn format_requirements(required: v1::RolloutRequirements) -> String {
    let containers = required.shadow_containers;
    let requirements = [
        (required.evaluation, "an evaluation".to_owned()),
        (
            required.shadow_ms > 0,
            format!("{} in shadow", format_period(required.shadow_ms)),
        ),
        (containers > 0, format!("{containers} containers in shadow")),
        (required.second_approver, "a second approver".to_owned()),
        (
            required.fairness_containers > 0,
            format!("a fairness check on {} containers", required.fairness_containers),
        ),
    ];
    join_or_none(
        requirements
            .into_iter()
            .filter_map(|(is_required, label)| is_required.then_some(label)),
    )
}

fn format_period(ms: u64) -> String {
    match (ms / 86_400_000, ms % 86_400_000 / 3_600_000) {
        (0, _) => format_duration(ms),
        (days, 0) => format!("{days} d"),
        (days, hours) => format!("{days} d {hours} h"),
    }
}

fn join_or_none(items: impl Iterator<Item = String>) -> String {
    match items.collect::<Vec<_>>() {
        items if items.is_empty() => "none".to_owned(),
        items => items.join(", "),
    }
}

fn format_lanes(lanes: &[u32]) -> String {
    join_or_none(lanes.iter().map(|lane| format!("lane-{lane}")))
}

fn render_status(state: &v1::GetRolloutResponse, layout: Layout) -> String {
    let mut parts = vec![layout.key_values(&[
        (
            "Active policy",
            format!("{} ({})", state.active_name, short_digest(&state.active_sha256)),
        ),
        (
            "Checkpoints",
            format_requirements(state.requirements.unwrap_or_default()),
        ),
        ("Observe-only lanes", format_lanes(&state.observe_only_lanes)),
    ])];
    match &state.rollout {
        None => parts.push(layout.paragraph("No candidate has run yet; see `portcullis policy shadow --help`.")),
        Some(rollout) => {
            parts.push(render_summary(rollout, layout));
            parts.extend(render_disagreements(rollout, layout));
        }
    }
    if !state.candidates.is_empty() {
        parts.push(render_candidates(&state.candidates, layout));
    }
    parts.join("\n\n")
}

fn render_summary(rollout: &v1::Rollout, layout: Layout) -> String {
    let describe_change = |change: &v1::PolicyActivation| {
        let principal = Some(format!(" by {}", change.principal)).filter(|_| !change.principal.is_empty());
        let reason = Some(format!(": {}", change.reason)).filter(|_| !change.reason.is_empty());
        [Some(layout.format_time(change.at_ms)), principal, reason]
            .into_iter()
            .flatten()
            .collect::<String>()
    };
    let state = match rollout.state() {
        v1::RolloutState::Running | v1::RolloutState::Unspecified => "running",
        v1::RolloutState::Stopped => "stopped",
        v1::RolloutState::RolledBackHigh | v1::RolloutState::RolledBackLow => "ROLLED BACK",
        v1::RolloutState::Activated => "activated",
        v1::RolloutState::Superseded => "ended by the activation of another policy",
    };
    let count_with_percent = |count: u64| match (count * 1000 + rollout.containers / 2).checked_div(rollout.containers)
    {
        Some(permille) => format!("{count} ({}.{} %)", permille / 10, permille % 10),
        None => count.to_string(),
    };
    let name = format!("{} ({})", rollout.policy_name, short_digest(&rollout.policy_sha256));
    let mut facts = vec![
        (
            "Candidate",
            format!("{name} {}", describe_mode(rollout.canary.as_ref())),
        ),
        ("State", state.to_owned()),
        ("Started", or_dash(rollout.started.as_ref().map(describe_change))),
    ];
    facts.extend(rollout.ended.as_ref().map(|ended| ("Ended", describe_change(ended))));
    facts.extend([
        (
            "Compared",
            format!("{} containers, {} skipped", rollout.containers, rollout.skipped),
        ),
        ("Active policy holds", count_with_percent(rollout.active_held)),
        ("Candidate holds", count_with_percent(rollout.candidate_held)),
        ("Disagreements", count_with_percent(rollout.disagreed)),
    ]);
    if rollout.nuclear > 0 {
        let description = "held as nuclear by the active policy, where the candidate is more lenient";
        facts.push(("Nuclear", format!("{} {description}", rollout.nuclear)));
    }
    layout.key_values(&facts)
}

fn render_disagreements(rollout: &v1::Rollout, layout: Layout) -> Option<String> {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("CONTAINER"),
        Column::key("INSPECTION"),
        Column::key("ACTIVE"),
        Column::key("CANDIDATE"),
        Column::main("BECAUSE").wrapping(),
    ];
    let rows = rollout
        .disagreements
        .iter()
        .take(MAX_DISAGREEMENTS_SHOWN)
        .map(|disagreement| {
            let nuclear = if disagreement.nuclear { " (nuclear)" } else { "" };
            vec![
                disagreement.equipment_id.clone(),
                format!("insp-{}", disagreement.inspection),
                format!("{}{nuclear}", words::tier(disagreement.active)),
                words::tier(disagreement.candidate),
                disagreement.because.clone(),
            ]
        });
    let mut table = layout.table(&COLUMNS, rows.collect());
    if rollout.disagreements.len() > MAX_DISAGREEMENTS_SHOWN {
        let total = rollout.disagreements.len();
        table += &format!("\nThese are the latest {MAX_DISAGREEMENTS_SHOWN}; -o json has {total}.");
    }
    (!rollout.disagreements.is_empty()).then_some(table)
}

fn render_candidates(candidates: &[v1::PolicyCandidate], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("DIGEST"),
        Column::key("CANDIDATE"),
        Column::extra("EVALUATION"),
        Column::extra("IN SHADOW"),
        Column::extra("APPROVED BY"),
        Column::main("STILL NEEDS").wrapping(),
    ];
    let rows = candidates.iter().map(|candidate| {
        let evaluation = candidate.evaluation.as_ref();
        vec![
            short_digest(&candidate.policy_sha256),
            candidate.policy_name.clone(),
            or_dash(evaluation.map(|result| {
                format!(
                    "held {}/{}, detected {}/{}",
                    result.held, result.honest, result.detected, result.threats
                )
            })),
            format!(
                "{}, {} containers",
                format_period(candidate.shadow_ms),
                candidate.shadow_containers
            ),
            join_or_none(candidate.approvals.iter().map(|approval| approval.principal.clone())),
            match candidate.unmet.as_slice() {
                [] => "nothing".to_owned(),
                unmet => unmet.join(", "),
            },
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
