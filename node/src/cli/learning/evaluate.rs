//! `portcullis evaluate`: measures the accuracy of decisions, manifest models and radiation evidence, with 95 %
//! confidence intervals.

use std::collections::BTreeSet;

use portcullis_learning::evaluate::FusionInput;
use portcullis_learning::lanes::Drawing;
use portcullis_learning::policy::LearnOptions;
use portcullis_learning::radiation::Settings;
use portcullis_learning::risk::TrainOptions;
use serde_json::Value;

use super::figures::{Progress, figure, percent, plain};
use super::models::Shelf;
use super::policy::{lane_containers, learned, read, shipped, world};
use super::risk::records;
use super::{Cargo, EvaluateFusionArgs, EvaluateLanesArgs, EvaluateRadiationArgs, EvaluateRiskArgs, Sensors};
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Serializes a report. The text output is rendered from this JSON, so the two formats always agree.
fn json(report: &impl serde::Serialize) -> Result<Value, Failure> {
    serde_json::to_value(report).map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

pub(super) fn fusion(output: &mut Output, args: &EvaluateFusionArgs) -> Result<Exit, Failure> {
    let world = world(&args.world)?;
    let (policy, claims) = match &args.policy {
        Some(file) => (read(file)?, None),
        None => {
            let options = LearnOptions {
                name: format!("learned in {}", world.name),
                // Use a different seed, so that the training and evaluation containers differ.
                seed: args.seed.wrapping_add(1),
                ..LearnOptions::default()
            };
            let learned = learned(&world, args.containers, &options)?;
            (learned.policy, Some(learned.claims))
        }
    };
    let progress = Progress::new("Evaluating");
    let input = FusionInput {
        claims: claims.as_ref(),
        ..FusionInput::new(&world, &policy, args.containers, args.seed)
    };
    let report = portcullis_learning::evaluate::fusion(&input, &|done, of| progress.at(done, of));
    drop(progress);
    let report = json(&report)?;
    output.document(|| report.clone(), |layout| fusion_text(&report, layout))?;
    Ok(Exit::Ok)
}

pub(super) fn lanes(output: &mut Output, args: &EvaluateLanesArgs) -> Result<Exit, Failure> {
    let policy = match &args.policy {
        Some(file) => read(file)?,
        None => shipped(args.sensors)?,
    };
    let models = Shelf::of(&args.models, args.policy.as_deref())?.models_of(&policy)?;
    let drawing = Drawing {
        clutter_percent: args.clutter,
        ..Drawing::new(args.containers, args.seed)
    };
    let cargo = Cargo::chosen(args.cargo, args.sensors).map_err(|why| Failure::usage("--cargo", why))?;
    let scenario = match args.condition {
        None => drawing.with_cargo(cargo),
        Some(_) if args.sensors == Sensors::Basic || args.cargo == Some(Cargo::Blocks) => {
            return Err(Failure::usage(
                "--condition",
                "conditions apply to X-ray images of realistic cargo only",
            ));
        }
        Some(condition) => drawing.with_condition(condition.into()),
    };
    let containers = lane_containers(args.sensors.outfit(), scenario, &models)?;
    let report = json(&portcullis_learning::evaluate::lanes(&policy, &containers, None))?;
    output.document(|| report.clone(), |layout| lanes_text(&report, layout))?;
    Ok(Exit::Ok)
}

fn lanes_text(report: &Value, layout: Layout) -> String {
    let facts = layout.facts(&[
        ("policy", text(&report["policy"])),
        ("containers", count(&report["containers"])),
    ]);
    [
        format!("{facts}\n"),
        layout.section("Rates, with 95 % intervals", |layout| {
            rates(&[("THIS POLICY", report)], layout)
        }),
        layout.section("By concealment method", |layout| families(&report["by_hiding"], layout)),
        layout.section("Rescans", |layout| second_looks(&report["second_looks"], layout)),
        layout.section(PRACTICE, |layout| practice(report, layout)),
    ]
    .concat()
}

fn second_looks(looks: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 3] = [
        Column::key("RESCANNED").number(),
        Column::key("MEAN MINUTES").number(),
        Column::main("THREATS RELEASED"),
    ];
    if looks.is_null() {
        return String::new();
    }
    let facts = layout.facts(&[
        ("rescanned", figure(&looks["share"], percent)),
        ("threats released without", figure(&looks["missed_without"], percent)),
        ("compliant held without", figure(&looks["needless_without"], percent)),
    ]);
    let rows = looks["by_share"].as_array().into_iter().flatten().map(|one| {
        vec![
            figure(&one["share"], percent),
            figure(&one["minutes"], plain),
            figure(&one["missed"], percent),
        ]
    });
    let curve = layout.table(&COLUMNS, rows.collect());
    format!("{facts}\n\nWith as many compliant containers held as by this policy:\n{curve}")
}

fn fusion_text(report: &Value, layout: Layout) -> String {
    let facts = layout.facts(&[
        ("world", text(&report["world"])),
        ("policy", text(&report["policy"])),
        ("containers", count(&report["containers"])),
        ("fewest misses possible", figure(&report["bayes_limit_missed"], percent)),
        ("drift", drift(&report["drift"])),
    ]);
    let policies = [("THIS POLICY", report), ("PLAIN SUM", &report["naive"])];
    [
        format!("{facts}\n"),
        layout.section("Rates, with 95 % intervals", |layout| rates(&policies, layout)),
        layout.section("By threat", |layout| families(&report["by_family"], layout)),
        layout.section(PRACTICE, |layout| practice(report, layout)),
    ]
    .concat()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or("-").to_owned()
}

fn count(value: &Value) -> String {
    figure(value, |count| format!("{count:.0}"))
}

/// Renders a table of rates with one column per policy.
fn rates(policies: &[(&str, &Value)], layout: Layout) -> String {
    let shares = [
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
    let mut rows: Vec<Vec<String>> = shares
        .into_iter()
        .map(|(name, key)| row(name, &|report| figure(&report[key], percent)))
        // Drop empty rows, such as the claimed rates, which lane evaluations do not have.
        .filter(|row| row.iter().skip(1).any(|value| value != "-"))
        .collect();
    let minutes = |which: &'static str| move |report: &Value| figure(&report["lane_minutes"][which], plain);
    rows.extend([
        row("AUC", &|report| figure(&report["auc"], plain)),
        row("calibration error", &|report| figure(&report["ece"], plain)),
        row("minutes in the lane", &minutes("mean")),
        row("  95th percentile", &minutes("p95")),
    ]);
    let mut columns = vec![Column::key("")];
    columns.extend(policies.iter().enumerate().map(|(at, (name, _))| match at {
        0 => Column::key(name),
        _ => Column::main(name),
    }));
    layout.table(&columns, rows)
}

fn families(by: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 3] = [Column::key("THREAT"), Column::key("RELEASED"), Column::main("EXAMINED")];
    let families = by.as_object().into_iter().flatten();
    let rows = families.map(|(family, of)| {
        vec![
            family.clone(),
            figure(&of["missed"], percent),
            figure(&of["examined"], percent),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

const PRACTICE: &str = "Published practice, and this policy at the same false positive rate";

fn practice(report: &Value, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("PRACTICE").prose(),
        Column::key("HELD").number(),
        Column::key("MISSED").number(),
        Column::key("MISSED HERE").number(),
    ];
    let rows = report["founding"].as_array().into_iter().flatten().map(|one| {
        let share = |key: &str| figure(&one[key], percent);
        vec![
            text(&one["what"]),
            share("needless"),
            share("missed"),
            share("missed_here"),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

fn drift(drift: &Value) -> String {
    match drift["alarm_after"].as_u64() {
        Some(after) => format!("alarm after {after} containers, by {}", text(&drift["alarm_by"])),
        None => format!("no alarm in {} containers", count(&drift["watched"])),
    }
}

pub(super) fn risk(output: &mut Output, args: &EvaluateRiskArgs) -> Result<Exit, Failure> {
    let (train, test) = (records(&args.train)?, records(&args.test)?);
    let valid = args.valid.as_deref().map(records).transpose()?;
    let options = TrainOptions {
        seed: args.seed,
        ..TrainOptions::default()
    };
    let progress = Progress::new("Training");
    let report = portcullis_learning::risk::evaluate(&train, &test, valid.as_deref(), &options, &|done, of| {
        progress.at(done, of);
    });
    drop(progress);
    let report = json(&report.map_err(|error| files::failure(&args.train, error.to_string()))?)?;
    output.document(
        || report.clone(),
        |layout| risk_text(&report, train.len(), test.len(), layout),
    )?;
    Ok(Exit::Ok)
}

fn risk_text(report: &Value, trained: usize, measured: usize, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("REVIEWED").number(),
        Column::key("FRAUD AMONG THEM"),
        Column::key("OF ALL FRAUD"),
        Column::main("OF ALL CRITICAL FRAUD"),
    ];
    let auc = &report["auc_interval"];
    let auc = serde_json::json!({ "value": report["auc"], "low": auc["low"], "high": auc["high"] });
    let facts = layout.facts(&[
        (
            "declarations",
            format!("{trained} to train on, {measured} later ones to measure on"),
        ),
        ("AUC", figure(&auc, plain)),
        ("Brier score", figure(&report["brier"], plain)),
        ("calibration error", figure(&report["ece"], plain)),
        ("training time", figure(&report["fit_s"], |s| format!("{s:.1} s"))),
        (
            "scoring time",
            figure(&report["score_us_per_row"], |us| format!("{us:.1} us per declaration")),
        ),
    ]);
    let rows = ["1", "2", "5", "10"].map(|share| {
        let at = |figures: &Value| figure(&figures[share], percent);
        vec![
            format!("{share} %"),
            at(&report["precision_at"]),
            at(&report["recall_at"]),
            at(&report["critical"]["recall_at"]),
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
    let report = portcullis_learning::radiation::evaluate(&csv, &settings, &|done, of| progress.at(done, of));
    drop(progress);
    let report = json(&report.map_err(|error| files::failure(&args.spectra, error.to_string()))?)?;
    output.document(|| report.clone(), |layout| radiation_text(&report, layout))?;
    Ok(Exit::Ok)
}

fn radiation_text(report: &Value, layout: Layout) -> String {
    let facts = layout.facts(&[
        ("measurement time", figure(&report["seconds"], |s| format!("{s} s"))),
        ("sources detected", figure(&report["detection"], percent)),
        ("false alarms", figure(&report["false_alarms"], percent)),
    ]);
    let confusion = report["confusion"].as_object().into_iter().flatten();
    let identified: BTreeSet<&String> = confusion
        .clone()
        .filter_map(|(_, row)| row["called"].as_object())
        .flat_map(|called| called.keys())
        .collect();
    let rows = confusion.map(|(class, row)| {
        let shares = identified
            .iter()
            .map(|name| figure(&row["called"][name.as_str()]["value"], percent));
        [class.clone(), figure(&row["detected"]["value"], percent)]
            .into_iter()
            .chain(shares)
            .collect()
    });
    let names: Vec<String> = identified.iter().map(|name| name.to_uppercase()).collect();
    let mut columns = vec![Column::key("SOURCE"), Column::key("DETECTED").number()];
    columns.extend(names.iter().map(|name| Column::main(name).number()));
    let confusion = layout.section("What each kind of source is identified as", |layout| {
        layout.table(&columns, rows.collect())
    });
    format!("{facts}\n{confusion}")
}
