//! `portcullis evaluate`: measures the accuracy of decisions, manifest models and radiation evidence, with 95 %
//! confidence intervals.

use std::collections::BTreeSet;

use portcullis_learning::evaluate::FusionInput;
use portcullis_learning::lanes::SampleSpec;
use portcullis_learning::policy::LearnOptions;
use portcullis_learning::radiation::Settings;
use portcullis_learning::risk::TrainOptions;
use serde_json::Value;

use super::display::{Progress, decimal, format_metric, percent};
use super::models::ModelStore;
use super::policy::{load_scenario, read_policy, shipped_policy, simulate_lane_containers, train_on_scenario};
use super::risk::load_declarations;
use super::{Cargo, EvaluateFusionArgs, EvaluateLanesArgs, EvaluateRadiationArgs, EvaluateRiskArgs, Sensors};
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Serializes a report. The text output is rendered from this JSON, so the two formats always agree.
fn report_json(report: &impl serde::Serialize) -> Result<Value, Failure> {
    serde_json::to_value(report).map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

pub(super) fn fusion(output: &mut Output, args: &EvaluateFusionArgs) -> Result<Exit, Failure> {
    let scenario = load_scenario(&args.world)?;
    // The claimed rates are the error rates that were estimated when the policy was trained.
    let (policy, claimed_rates) = match &args.policy {
        Some(file) => (read_policy(file)?, None),
        None => {
            let options = LearnOptions {
                name: format!("learned in {}", scenario.name),
                // Use a different seed, so that the training and evaluation containers differ.
                seed: args.seed.wrapping_add(1),
                ..LearnOptions::default()
            };
            let trained = train_on_scenario(&scenario, args.containers, &options)?;
            (trained.policy, Some(trained.claims))
        }
    };
    let progress = Progress::new("Evaluating");
    let input = FusionInput {
        claims: claimed_rates.as_ref(),
        ..FusionInput::new(&scenario, &policy, args.containers, args.seed)
    };
    let report = portcullis_learning::evaluate::fusion(&input, &|done, total| progress.update(done, total));
    drop(progress);
    let report = report_json(&report)?;
    output.print_document(|| report.clone(), |layout| fusion_text(&report, layout))?;
    Ok(Exit::Ok)
}

pub(super) fn lanes(output: &mut Output, args: &EvaluateLanesArgs) -> Result<Exit, Failure> {
    let policy = match &args.policy {
        Some(file) => read_policy(file)?,
        None => shipped_policy(args.sensors)?,
    };
    let models = ModelStore::load(&args.models, args.policy.as_deref())?.resolve(&policy)?;
    let sampling = SampleSpec {
        clutter_percent: args.clutter,
        ..SampleSpec::new(args.containers, args.seed)
    };
    let cargo = Cargo::resolve(args.cargo, args.sensors).map_err(|reason| Failure::usage("--cargo", reason))?;
    let scenario = match args.condition {
        None => sampling.with_cargo(cargo),
        Some(_) if args.sensors == Sensors::Basic || args.cargo == Some(Cargo::Blocks) => {
            return Err(Failure::usage(
                "--condition",
                "conditions apply to X-ray images of realistic cargo only",
            ));
        }
        Some(condition) => sampling.with_condition(condition.into()),
    };
    let containers = simulate_lane_containers(args.sensors.sensor_set(), scenario, &models)?;
    let report = report_json(&portcullis_learning::evaluate::lanes(&policy, &containers, None))?;
    output.print_document(|| report.clone(), |layout| lanes_text(&report, layout))?;
    Ok(Exit::Ok)
}

fn lanes_text(report: &Value, layout: Layout) -> String {
    let facts = layout.key_values(&[
        ("policy", str_or_dash(&report["policy"])),
        ("containers", format_count(&report["containers"])),
    ]);
    [
        format!("{facts}\n"),
        layout.section("Rates, with 95 % intervals", |layout| {
            rates_table(&[("THIS POLICY", report)], layout)
        }),
        layout.section("By concealment method", |layout| {
            threats_table(&report["by_hiding"], layout)
        }),
        layout.section("Rescans", |layout| rescans_text(&report["second_looks"], layout)),
        layout.section(PUBLISHED_PRACTICE_TITLE, |layout| {
            published_practice_table(report, layout)
        }),
    ]
    .concat()
}

/// Renders the effect of rescans. In the report's keys, "missed" is the rate of released threats, "needless" is the
/// rate of held compliant containers, and "share" is the fraction of containers that were rescanned.
fn rescans_text(rescans: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 3] = [
        Column::key("RESCANNED").numeric(),
        Column::key("MEAN MINUTES").numeric(),
        Column::main("THREATS RELEASED"),
    ];
    if rescans.is_null() {
        return String::new();
    }
    let facts = layout.key_values(&[
        ("rescanned", format_metric(&rescans["share"], percent)),
        (
            "threats released without",
            format_metric(&rescans["missed_without"], percent),
        ),
        (
            "compliant held without",
            format_metric(&rescans["needless_without"], percent),
        ),
    ]);
    let rows = rescans["by_share"].as_array().into_iter().flatten().map(|point| {
        vec![
            format_metric(&point["share"], percent),
            format_metric(&point["minutes"], decimal),
            format_metric(&point["missed"], percent),
        ]
    });
    let curve = layout.table(&COLUMNS, rows.collect());
    format!("{facts}\n\nWith as many compliant containers held as by this policy:\n{curve}")
}

fn fusion_text(report: &Value, layout: Layout) -> String {
    let facts = layout.key_values(&[
        ("world", str_or_dash(&report["world"])),
        ("policy", str_or_dash(&report["policy"])),
        ("containers", format_count(&report["containers"])),
        (
            "fewest misses possible",
            format_metric(&report["bayes_limit_missed"], percent),
        ),
        ("drift", drift_text(&report["drift"])),
    ]);
    let policies = [("THIS POLICY", report), ("PLAIN SUM", &report["naive"])];
    [
        format!("{facts}\n"),
        layout.section("Rates, with 95 % intervals", |layout| rates_table(&policies, layout)),
        layout.section("By threat", |layout| threats_table(&report["by_family"], layout)),
        layout.section(PUBLISHED_PRACTICE_TITLE, |layout| {
            published_practice_table(report, layout)
        }),
    ]
    .concat()
}

fn str_or_dash(value: &Value) -> String {
    value.as_str().unwrap_or("-").to_owned()
}

fn format_count(value: &Value) -> String {
    format_metric(value, |count| format!("{count:.0}"))
}

/// Renders a table of rates with one column per policy.
fn rates_table(policies: &[(&str, &Value)], layout: Layout) -> String {
    let rate_keys = [
        ("threats released", "missed"),
        ("  as claimed", "claimed_missed"),
        ("compliant, reviewed", "needless_review"),
        ("compliant, examined", "needless_exam"),
        ("  both, as claimed", "claimed_needless"),
        ("  not visible to sensors", "unseen"),
        ("threats among held ones", "ppv"),
        ("scans stopped early", "stopped_early"),
    ];
    let row = |name: &str, value: &dyn Fn(&Value) -> String| -> Vec<String> {
        let values = policies.iter().map(|(_, report)| value(report));
        std::iter::once(name.to_owned()).chain(values).collect()
    };
    let mut rows: Vec<Vec<String>> = rate_keys
        .into_iter()
        .map(|(name, key)| row(name, &|report| format_metric(&report[key], percent)))
        // Drop empty rows, such as the claimed rates, which lane evaluations do not have.
        .filter(|row| row.iter().skip(1).any(|value| value != "-"))
        .collect();
    let minutes =
        |statistic: &'static str| move |report: &Value| format_metric(&report["lane_minutes"][statistic], decimal);
    rows.extend([
        row("AUC", &|report| format_metric(&report["auc"], decimal)),
        row("calibration error", &|report| format_metric(&report["ece"], decimal)),
        row("minutes in the lane", &minutes("mean")),
        row("  95th percentile", &minutes("p95")),
    ]);
    let mut columns = vec![Column::key("")];
    columns.extend(policies.iter().enumerate().map(|(index, (name, _))| match index {
        0 => Column::key(name),
        _ => Column::main(name),
    }));
    layout.table(&columns, rows)
}

fn threats_table(by_threat: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 3] = [Column::key("THREAT"), Column::key("RELEASED"), Column::main("EXAMINED")];
    let families = by_threat.as_object().into_iter().flatten();
    let rows = families.map(|(family, stats)| {
        vec![
            family.clone(),
            format_metric(&stats["missed"], percent),
            format_metric(&stats["examined"], percent),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

const PUBLISHED_PRACTICE_TITLE: &str = "Published practice, and this policy at the same false positive rate";

fn published_practice_table(report: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("PRACTICE").wrapping(),
        Column::key("HELD").numeric(),
        Column::key("MISSED").numeric(),
        Column::key("MISSED HERE").numeric(),
    ];
    let published_rates = &report["founding"];
    let rows = published_rates.as_array().into_iter().flatten().map(|baseline| {
        let rate = |key: &str| format_metric(&baseline[key], percent);
        vec![
            str_or_dash(&baseline["what"]),
            rate("needless"),
            rate("missed"),
            rate("missed_here"),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

fn drift_text(drift: &Value) -> String {
    match drift["alarm_after"].as_u64() {
        Some(after) => format!("alarm after {after} containers, by {}", str_or_dash(&drift["alarm_by"])),
        None => format!("no alarm in {} containers", format_count(&drift["watched"])),
    }
}

pub(super) fn risk(output: &mut Output, args: &EvaluateRiskArgs) -> Result<Exit, Failure> {
    let (train, test) = (load_declarations(&args.train)?, load_declarations(&args.test)?);
    let validation_set = args.valid.as_deref().map(load_declarations).transpose()?;
    let options = TrainOptions {
        seed: args.seed,
        ..TrainOptions::default()
    };
    let progress = Progress::new("Training");
    let report =
        portcullis_learning::risk::evaluate(&train, &test, validation_set.as_deref(), &options, &|done, total| {
            progress.update(done, total);
        });
    drop(progress);
    let report = report_json(&report.map_err(|error| files::failure(&args.train, error.to_string()))?)?;
    output.print_document(
        || report.clone(),
        |layout| risk_text(&report, train.len(), test.len(), layout),
    )?;
    Ok(Exit::Ok)
}

fn risk_text(report: &Value, train_count: usize, test_count: usize, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("REVIEWED").numeric(),
        Column::key("FRAUD AMONG THEM"),
        Column::key("OF ALL FRAUD"),
        Column::main("OF ALL CRITICAL FRAUD"),
    ];
    let auc = &report["auc_interval"];
    let auc = serde_json::json!({ "value": report["auc"], "low": auc["low"], "high": auc["high"] });
    let facts = layout.key_values(&[
        (
            "declarations",
            format!("{train_count} to train on, {test_count} later ones to measure on"),
        ),
        ("AUC", format_metric(&auc, decimal)),
        ("Brier score", format_metric(&report["brier"], decimal)),
        ("calibration error", format_metric(&report["ece"], decimal)),
        (
            "training time",
            format_metric(&report["fit_s"], |s| format!("{s:.1} s")),
        ),
        (
            "scoring time",
            format_metric(&report["score_us_per_row"], |us| format!("{us:.1} us per declaration")),
        ),
    ]);
    let rows = ["1", "2", "5", "10"].map(|reviewed_percent| {
        let cell = |metric: &Value| format_metric(&metric[reviewed_percent], percent);
        vec![
            format!("{reviewed_percent} %"),
            cell(&report["precision_at"]),
            cell(&report["recall_at"]),
            cell(&report["critical"]["recall_at"]),
        ]
    });
    let riskiest = layout.section(
        "If the riskiest declarations are reviewed, with 95 % intervals",
        |layout| layout.table(&COLUMNS, rows.to_vec()),
    );
    format!("{facts}\n{riskiest}")
}

pub(super) fn radiation(output: &mut Output, args: &EvaluateRadiationArgs) -> Result<Exit, Failure> {
    let csv = files::read_text(&args.spectra)?;
    let settings = Settings {
        seconds: args.seconds,
        trials: args.trials,
        seed: args.seed,
        ..Settings::default()
    };
    let progress = Progress::new("Evaluating");
    let report = portcullis_learning::radiation::evaluate(&csv, &settings, &|done, total| progress.update(done, total));
    drop(progress);
    let report = report_json(&report.map_err(|error| files::failure(&args.spectra, error.to_string()))?)?;
    output.print_document(|| report.clone(), |layout| radiation_text(&report, layout))?;
    Ok(Exit::Ok)
}

fn radiation_text(report: &Value, layout: Layout) -> String {
    let facts = layout.key_values(&[
        (
            "measurement time",
            format_metric(&report["seconds"], |s| format!("{s} s")),
        ),
        ("sources detected", format_metric(&report["detection"], percent)),
        ("false alarms", format_metric(&report["false_alarms"], percent)),
    ]);
    let confusion = report["confusion"].as_object().into_iter().flatten();
    // In each row of the confusion matrix, "called" has the fraction of passes that were assigned to each class.
    let identified: BTreeSet<&String> = confusion
        .clone()
        .filter_map(|(_, row)| row["called"].as_object())
        .flat_map(|rates_by_class| rates_by_class.keys())
        .collect();
    let rows = confusion.map(|(class, row)| {
        let identification_rates = identified
            .iter()
            .map(|name| format_metric(&row["called"][name.as_str()]["value"], percent));
        [class.clone(), format_metric(&row["detected"]["value"], percent)]
            .into_iter()
            .chain(identification_rates)
            .collect()
    });
    let names: Vec<String> = identified.iter().map(|name| name.to_uppercase()).collect();
    let mut columns = vec![Column::key("SOURCE"), Column::key("DETECTED").numeric()];
    columns.extend(names.iter().map(|name| Column::main(name).numeric()));
    let confusion = layout.section("What each kind of source is identified as", |layout| {
        layout.table(&columns, rows.collect())
    });
    format!("{facts}\n{confusion}")
}
