//! `portcullis exercise`: runs an exercise and prints the outcome of each container.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use portcullis_client::nodes::Nodes;
use portcullis_proto::v1 as pb;
use serde_json::json;

use super::{GlobalOptions, print_document};
use crate::duration::parse_duration;
use crate::exercise::{self, Options, Outcome};
use crate::layout::Column;

/// `portcullis exercise`.
#[derive(Debug, Clone, Args)]
pub struct ExerciseArgs {
    /// Number of containers.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub containers: u32,
    /// Interval between containers, on the port's clock.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    pub every: Duration,
    /// Covert test: do not mark the containers as an exercise until officers have decided.
    #[arg(long, visible_alias = "covert")]
    pub unmarked: bool,
    /// Announcing system shown to officers. For a covert test, use the system that announces real containers.
    #[arg(long, value_name = "NAME", default_value = "exercise")]
    pub source: String,
    /// Approximate percentage of containers that hide a threat.
    #[arg(long, value_name = "PERCENT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(0..=90))]
    pub threats: u32,
    /// Random seed; different for each exercise by default.
    #[arg(long)]
    pub seed: Option<u64>,
}

/// Runs the exercise. The outcomes are printed even if it ends with an error.
pub(crate) async fn run(global: &GlobalOptions, args: ExerciseArgs) -> anyhow::Result<ExitCode> {
    let asked_to_stop = portcullis_client::signal::asked_to_stop();
    let nodes = Nodes::new(global.endpoints.iter().map(String::as_str), global.timeout)?;
    let options = Options {
        containers: args.containers,
        every: args.every,
        unmarked: args.unmarked,
        source: args.source,
        threats: args.threats,
        seed: args.seed.unwrap_or_else(rand::random),
    };
    let (outcomes, result) = exercise::run(nodes, &options, asked_to_stop).await?;
    print(global, &outcomes)?;
    result.map(|()| ExitCode::SUCCESS)
}

fn decisions(outcome: &Outcome) -> String {
    let each = outcome
        .decided
        .iter()
        .map(|(by, ruling)| format!("{}: {}", by, word(*ruling)));
    each.collect::<Vec<_>>().join(", ")
}

fn word(ruling: pb::Ruling) -> &'static str {
    match ruling {
        pb::Ruling::Release => "release",
        pb::Ruling::Hold => "hold",
        pb::Ruling::Seize => "seize",
        pb::Ruling::Unspecified => "",
    }
}

fn proposed(tier: pb::Tier) -> &'static str {
    match tier {
        pb::Tier::Release => "release",
        pb::Tier::Review => "review",
        pb::Tier::Exam => "exam",
        pb::Tier::Unspecified => "",
    }
}

/// Prints the outcome of each container that was announced.
fn print(global: &GlobalOptions, outcomes: &[Outcome]) -> anyhow::Result<()> {
    let came = || outcomes.iter().filter(|outcome| outcome.case.is_some());
    let count = |right: bool| came().filter(|one| one.is_right() == Some(right)).count();
    let (right, wrong) = (count(true), count(false));
    print_document(
        global,
        || {
            let rows = came().map(|one| {
                json!({
                    "container": one.container, "inspection": one.case, "threat": one.threat, "truth": one.truth, "proposed": proposed(one.proposed),
                    "decided": one.decided.iter().map(|(by, ruling)| json!({ "by": by, "ruling": word(*ruling) })).collect::<Vec<_>>(),
                    "right": one.is_right(),
                })
            });
            json!({ "containers": rows.collect::<Vec<_>>(), "right": right, "wrong": wrong })
        },
        |layout| {
            let rows = came().map(|one| {
                let ended = match one.is_right() {
                    Some(true) => "right",
                    Some(false) => "wrong",
                    None => "not decided",
                };
                vec![
                    one.container.clone(),
                    one.truth.clone(),
                    proposed(one.proposed).to_owned(),
                    decisions(one),
                    ended.to_owned(),
                ]
            });
            let columns = ["CONTAINER", "CONTENTS", "PROPOSED", "DECIDED", "ENDED"].map(Column::key);
            let table = layout.table(&columns, rows.collect());
            format!(
                "{table}\n{}",
                layout.paragraph(&format!("{right} correct, {wrong} incorrect."))
            )
        },
    )
}
