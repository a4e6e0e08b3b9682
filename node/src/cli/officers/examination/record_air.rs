//! `portcullis inspection record-air`.

use clap::Args;
use portcullis_proto::v1;
use serde_json::json;

use super::record::parse_time;
use super::{TargetArg, fetch_inspection_or_default};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt_with_details, to_proto_context};
use crate::cli::json::to_json;
use crate::cli::officers::air;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// The arguments of `portcullis inspection record-air`.
#[derive(Debug, Clone, Args)]
pub struct RecordAirArgs {
    /// The inspection.
    #[command(flatten)]
    target: TargetArg,
    /// A reading as "GAS VALUE DETECTION_LIMIT UNIT"; repeat for each gas. VALUE is a number, nd for not detected, or >N for
    /// over range. UNIT is ppm, ppb, %, g/m3, mg/m3 or ug/m3, or %LEL for flammability.
    #[arg(long = "gas", value_name = "READING", required = true, value_parser = parse_gas_reading)]
    gases: Vec<v1::GasReading>,
    /// The container was vented before this measurement. Without venting, no reading clears a hazard.
    #[arg(long)]
    vented: bool,
    /// Time of the measurement, such as 2026-12-01T08:00+01:00; UTC without an offset. By default now.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<u64>,
    /// Request options; the principal is the officer.
    #[command(flatten)]
    options: RequestOptions,
}

fn parse_gas_reading(text: &str) -> Result<v1::GasReading, String> {
    let words = Vec::from_iter(text.split_whitespace());
    let Some((gas @ [_, ..], [value, limit, unit])) = words.split_last_chunk::<3>() else {
        return Err("give gas, value, detection limit and unit in quotes, as in \"phosphine 0.3 0.01 ppm\"".to_owned());
    };
    let number = |field: &str, text: &str| {
        text.parse::<f64>()
            .map_err(|_| format!("the {field} {text:?} is not a number such as 0.3 or 1200"))
    };
    let not_detected = value.eq_ignore_ascii_case("nd");
    let concentration = (!not_detected).then(|| number("value", value.trim_start_matches('>')));
    Ok(v1::GasReading {
        gas: gas.join(" "),
        concentration: concentration.transpose()?,
        detection_limit: number("detection limit", limit)?,
        unit: (*unit).to_owned(),
        over_range: value.starts_with('>'),
        not_detected,
    })
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: RecordAirArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let inspection = args.target.resolve(cluster).await?;
    let request = v1::RecordAirRequest {
        context: to_proto_context(&context),
        inspection,
        gases: args.gases,
        vented: args.vented,
        measured_at_ms: args.at,
    };
    let applied = cluster.call(&request).await?.applied;
    let case = fetch_inspection_or_default(cluster, inspection).await;
    let extra_fields =
        json!({ "inspection": inspection, "air": case.air.as_ref().map(|air| to_json("ContainerAir", air)) });
    let message = format!("The measurement of insp-{inspection} is recorded");
    print_receipt_with_details(output, applied, &context, extra_fields, &message, |layout| {
        air::render_section(&case, layout)
    })
}
