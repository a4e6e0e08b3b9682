//! `portcullis evaluate recorded`: evaluates a policy on labelled recordings.

use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_detectors::algorithm::Scorer;
use portcullis_learning::recorded::labels::{self, COMPLIANT, RecordingKind};
use portcullis_learning::recorded::{self, GroupRates, Rate, Report};

use super::PolicyArgs;
use super::display::Progress;
use crate::cli::common::model_server::ModelServerArgs;
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};

/// `portcullis evaluate recorded`.
#[derive(Debug, Clone, Args)]
pub struct EvaluateRecordedArgs {
    /// Directory with labels.csv (or labels.xlsx) and the files that it names; see docs/reference/training-data.md.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Score only rows with this detector name in the `set` column. Repeatable.
    #[arg(long = "set", value_name = "NAME")]
    pub sets: Vec<String>,
    /// The policy to evaluate.
    #[command(flatten)]
    pub policy: PolicyArgs,
    /// Model server for the policy's external algorithms.
    #[command(flatten)]
    pub server: ModelServerArgs,
}

pub(super) fn evaluate(output: &mut Output, args: &EvaluateRecordedArgs) -> Result<Exit, Failure> {
    let (policy, models) = args.policy.load()?;
    let server = args.server.connect_for_policy(&policy)?;
    let scorer = server.as_ref().map(|server| server as &dyn Scorer);
    let file = labels_file(&args.dir)?;
    let mut labels = labels::read(&files::read(&file)?).map_err(|error| {
        files::failure(&file, error.to_string()).with_hint("see the columns in docs/reference/training-data.md")
    })?;
    if let Some(unknown) = args
        .sets
        .iter()
        .find(|set| labels.iter().all(|label| label.set != **set))
    {
        return Err(Failure::usage(
            "--set",
            format!("no row of {} has the set {unknown:?}", file.display()),
        ));
    }
    labels.retain(|label| args.sets.is_empty() || args.sets.contains(&label.set));
    let progress = Progress::new("Screening");
    let report = recorded::evaluate_with_scorer(&args.dir, &labels, &policy, &models, scorer, &|done, total| {
        progress.update(done, total)
    });
    drop(progress);
    let json = serde_json::to_value(&report).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    output.print_document(|| json, |layout| render(&report, layout))?;
    if report.unreadable.is_empty() {
        return Ok(Exit::Ok);
    }
    print_stderr(format!(
        "{} of {} files could not be read and are excluded from the rates.",
        report.unreadable.len(),
        labels.len()
    ));
    Ok(Exit::Error)
}

fn labels_file(dir: &Path) -> Result<PathBuf, Failure> {
    let found = ["labels.csv", "labels.xlsx"]
        .iter()
        .map(|name| dir.join(name))
        .find(|file| file.is_file());
    found.ok_or_else(|| {
        let message = if dir.is_dir() {
            "the directory has no labels.csv"
        } else {
            "this is not a directory"
        };
        files::failure(dir, message).with_hint("give a directory whose labels.csv has the columns file, kind and class")
    })
}

fn render(report: &Report, layout: Layout) -> String {
    let facts = layout.key_values(&[
        ("policy", report.policy.clone()),
        ("files", report.files.len().to_string()),
    ]);
    let unreadable: Vec<String> = report
        .unreadable
        .iter()
        .map(|entry| format!("{}: {}", entry.file, entry.error))
        .collect();
    [
        format!("{facts}\n\n"),
        layout.section("By detector, with 95 % intervals; held is review or exam", |layout| {
            rates_table(&report.by_detector, layout)
        }),
        layout.section("All detectors", |layout| rates_table(&report.totals, layout)),
        layout.section("Files that could not be read", |layout| layout.bullets(&unreadable)),
    ]
    .concat()
}

fn rates_table(groups: &[GroupRates], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("FILES").wrapping(),
        Column::key("MEASURE").wrapping(),
        Column::key("COUNT").numeric(),
        Column::key("RATE").numeric(),
        Column::key("INTERVAL").numeric(),
    ];
    let rows = groups.iter().flat_map(|group| {
        let mut name = Some(group_name(group));
        labelled_rates(group).into_iter().map(
            move |(
                measure,
                Rate {
                    count,
                    of: total,
                    share: estimate,
                },
            )| {
                vec![
                    name.take().unwrap_or_default(),
                    measure,
                    format!("{count}/{total}"),
                    format!("{:.0} %", estimate.value * 100.0),
                    format!("{:.0} to {:.0}", estimate.low * 100.0, estimate.high * 100.0),
                ]
            },
        )
    });
    if groups.is_empty() {
        String::new()
    } else {
        layout.table(&COLUMNS, rows.collect())
    }
}

fn group_name(group: &GroupRates) -> String {
    let name = match (group.set.as_str(), group.kind) {
        ("", RecordingKind::Spectrum) => "spectra",
        ("", RecordingKind::Counts) => "gross counts",
        ("", RecordingKind::Image) => "X-ray images",
        (set, _) => set,
    };
    group
        .seconds
        .map_or_else(|| name.to_owned(), |seconds| format!("{name}, {seconds} s"))
}

fn labelled_rates(group: &GroupRates) -> Vec<(String, Rate)> {
    let compliant_rates = [("false alarms", &group.alarms), ("compliant held", &group.held)];
    let compliant_rates = compliant_rates
        .into_iter()
        .filter_map(|(name, rates)| Some((name.to_owned(), *rates.get(COMPLIANT)?)));
    // Natural and medical sources are shown as one combined class, so skip their separate rates.
    let class_rates = group
        .held
        .iter()
        .filter(|(class, _)| ![COMPLIANT, "natural", "medical"].contains(&class.as_str()));
    let identified = [
        ("nuclide identified", group.identified),
        ("other nuclides identified", group.identified_others),
    ];
    compliant_rates
        .chain(class_rates.map(|(class, rate)| (format!("{class} held"), *rate)))
        .chain(
            identified
                .into_iter()
                .filter_map(|(name, rate)| Some((name.to_owned(), rate?))),
        )
        .collect()
}
