//! `bench schedule`: simulates four lanes with scanners, and compares how many trucks miss their deadline under two
//! strategies: following the lane that the scheduler advises, and round robin.

mod outage;
mod terminal;

use std::process::ExitCode;

use anyhow::{anyhow, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use serde_json::json;

use crate::args::ScheduleBenchArgs;

pub(super) fn run(global: &GlobalOptions, args: &ScheduleBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench schedule uses no cluster: omit --endpoint"
    );
    let totals = outage::simulate(args.seed, args.runs)
        .map_err(|refusal| anyhow!("the simulation with seed {} failed: {refusal}", args.seed))?;
    let (missed_by_advice, missed_by_round_robin) = (totals.missed_by_advice, totals.missed_by_round_robin);
    let ratio = (missed_by_round_robin > 0).then(|| missed_by_advice as f64 / missed_by_round_robin as f64);
    let mut facts = vec![
        ("runs", args.runs.to_string()),
        ("trucks", totals.trucks.to_string()),
        (
            "missed deadlines",
            format!("{missed_by_advice} with advice, {missed_by_round_robin} with round robin"),
        ),
    ];
    facts.extend(ratio.map(|ratio| ("ratio", format!("{ratio:.2}"))));
    let result = json!({
        "seed": args.seed,
        "runs": args.runs,
        "trucks": totals.trucks,
        "missed_by_advice": missed_by_advice,
        "missed_by_round_robin": missed_by_round_robin,
        "ratio": ratio,
    });
    print_document(
        global,
        || json!({ "results": [&result] }),
        |layout| layout.key_values(&facts),
    )?;
    Ok(Exit::Ok.into())
}
