//! `portcullis policy learn`: trains a policy and reports its error rates.

use std::path::{Path, PathBuf};

use portcullis_config::{all_detectors_policy, policy_from_toml, policy_to_toml};
use portcullis_detectors::LearnedModels;
use portcullis_domain::policy::Policy;
use portcullis_learning::lanes::{SampleSpec, Scenario};
use portcullis_learning::policy::outcomes::{Outcomes, OutcomesError, OutcomesSummary};
use portcullis_learning::policy::{LabelledSample, LearnOptions, Learned, learn_from_scenario};
use portcullis_learning::world::World;
use portcullis_simulator::SensorSet;
use serde_json::json;

use super::display::{Progress, format_metric, percent};
use super::models::ModelStore;
use super::risk::load_models_into_policy;
use super::{PolicyLearnArgs, Sensors};
use crate::cli::analysts::policy::{policy_json, render_policy};
use crate::cli::files;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::Output;

/// Default number of training containers with `--world`.
const DEFAULT_SCENARIO_CONTAINERS: u64 = 200_000;
/// Default number of training containers with `--lanes`.
const DEFAULT_LANE_CONTAINERS: u64 = 4_000;

/// Options that select the policy for offline commands.
#[derive(Debug, Clone, clap::Args)]
pub struct PolicyArgs {
    /// Policy file (TOML); by default the shipped all-detectors policy, which the demo uses.
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Trained model that the policy refers to. Not needed if it is built in, or in the policy file's directory or its
    /// models/ subdirectory. Repeatable.
    #[arg(long = "model", value_name = "FILE", requires = "policy")]
    pub models: Vec<PathBuf>,
}

impl PolicyArgs {
    /// Reads the policy and its models.
    pub(crate) fn load(&self) -> Result<(Policy, LearnedModels), Failure> {
        let policy = self
            .policy
            .as_deref()
            .map_or_else(|| shipped_policy(Sensors::All), read_policy)?;
        let models = ModelStore::load(&self.models, self.policy.as_deref())?.resolve(&policy)?;
        Ok((policy, models))
    }
}

/// Reads a policy from its file.
pub(crate) fn read_policy(file: &Path) -> Result<Policy, Failure> {
    policy_from_toml(&files::read_text(file)?).map_err(|error| files::failure(file, error.to_string()))
}

/// Returns the default policy for `sensors`: the shipped all-detectors policy, or the initial policy for basic sensors.
pub(crate) fn shipped_policy(sensors: Sensors) -> Result<Policy, Failure> {
    match sensors {
        Sensors::All => {
            all_detectors_policy().map_err(|error| Failure::new(Exit::Error, format!("the shipped policy: {error}")))
        }
        Sensors::Basic => Ok(Policy::initial()),
    }
}

/// Reads a scenario file.
pub(super) fn load_scenario(file: &Path) -> Result<World, Failure> {
    World::load(file).map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

/// Trains a policy on containers sampled from a scenario.
pub(super) fn train_on_scenario(scenario: &World, containers: u64, options: &LearnOptions) -> Result<Learned, Failure> {
    let progress = Progress::new("Training");
    learn_from_scenario(scenario, containers, options, &|done, total| {
        progress.update(done, total)
    })
    .map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

/// Generates labelled containers by simulating lanes.
pub(super) fn simulate_lane_containers(
    sensors: SensorSet,
    scenario: Scenario,
    models: &LearnedModels,
) -> Result<Vec<LabelledSample>, Failure> {
    let progress = Progress::new("Scanning");
    portcullis_learning::lanes::containers(sensors, scenario, models, &|done, total| progress.update(done, total))
        .map_err(|error| Failure::new(Exit::Error, error.to_string()))
}

struct TrainedPolicy {
    learned: Learned,
    /// Set when trained on an outcomes file: a summary of the file, and the families that keep the base policy's rules.
    outcomes: Option<(OutcomesSummary, Vec<&'static str>)>,
}

fn train(args: &PolicyLearnArgs) -> Result<TrainedPolicy, Failure> {
    if args.image_model.is_some() && !args.lanes {
        let message = "only --lanes has images to score; outcomes and scenarios contain an earlier model's scores";
        return Err(Failure::usage("--image-model", message)
            .with_hint("to train on the port's own scans: portcullis commission --from-cluster --to DIR"));
    }
    let base = args.base.as_deref().map(read_policy).transpose()?;
    let options = LearnOptions {
        // The maximum fractions of compliant containers to review and to examine.
        needless_review: args.review / 100.0,
        needless_exam: args.exam / 100.0,
        seed: args.seed,
        // The maximum fraction of all containers to rescan.
        second_looks: args.second_looks / 100.0,
        ..LearnOptions::default()
    };
    if let Some(file) = &args.outcomes {
        return train_on_outcomes(file, args.name.as_ref(), base, &options);
    }
    if args.lanes {
        return train_on_lanes(args, base, options);
    }
    let file = args.world.as_deref().unwrap_or(Path::new(""));
    let scenario = load_scenario(file)?;
    let options = LearnOptions {
        name: args.name.clone().unwrap_or_else(|| scenario.name.clone()),
        base: base.unwrap_or(options.base),
        ..options
    };
    Ok(TrainedPolicy {
        learned: train_on_scenario(
            &scenario,
            args.containers.unwrap_or(DEFAULT_SCENARIO_CONTAINERS),
            &options,
        )?,
        outcomes: None,
    })
}

fn train_on_lanes(
    args: &PolicyLearnArgs,
    base: Option<Policy>,
    options: LearnOptions,
) -> Result<TrainedPolicy, Failure> {
    let count = u32::try_from(args.containers.unwrap_or(DEFAULT_LANE_CONTAINERS)).map_err(|_| {
        Failure::new(Exit::Error, "simulating so many containers would take years").with_field("--containers")
    })?;
    let mut base = base.unwrap_or_else(|| options.base.clone());
    let models = load_models_into_policy(&mut base, &args.models, args.image_model.as_deref())?;
    let options = LearnOptions {
        name: args.name.clone().unwrap_or_else(|| "simulated lanes".to_owned()),
        base,
        ..options
    };
    let scenario = SampleSpec::new(count, args.seed).with_cargo(args.cargo.unwrap_or_default().into());
    let samples = simulate_lane_containers(SensorSet::Full, scenario, &models)?;
    let progress = Progress::new("Training");
    let learned = portcullis_learning::policy::learn(&samples, &options, &|done, total| progress.update(done, total))
        .map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    Ok(TrainedPolicy {
        learned,
        outcomes: None,
    })
}

fn train_on_outcomes(
    file: &Path,
    name: Option<&String>,
    base: Option<Policy>,
    options: &LearnOptions,
) -> Result<TrainedPolicy, Failure> {
    let outcomes = Outcomes::load(file).map_err(outcomes_failure)?;
    let name_from_file = || {
        file.file_stem()
            .map_or_else(String::new, |stem| stem.to_string_lossy().into_owned())
    };
    let name = name.cloned().unwrap_or_else(name_from_file);
    let options = LearnOptions {
        name: if name.is_empty() { options.name.clone() } else { name },
        ..options.clone()
    };
    let progress = Progress::new("Training");
    let trained = outcomes
        .learn(base, &options, &|done, total| progress.update(done, total))
        .map_err(outcomes_failure)?;
    Ok(TrainedPolicy {
        learned: trained.learned,
        // `kept` lists the threat families with too few outcomes to train on.
        outcomes: Some((outcomes.summary().clone(), trained.kept)),
    })
}

fn outcomes_failure(error: OutcomesError) -> Failure {
    let cause = std::error::Error::source(&error).map(|source| format!(": {source}"));
    Failure::new(Exit::Error, format!("{error}{}", cause.unwrap_or_default()))
}

/// Renders the summary of an outcomes file.
fn summary_text(summary: &OutcomesSummary, layout: Layout) -> String {
    let threats: Vec<String> = summary
        .threats
        .iter()
        .map(|(family, count)| format!("{family} {count}"))
        .collect();
    layout.key_values(&[
        (
            "containers",
            format!("{}, {} of them picked at random", summary.containers, summary.random),
        ),
        (
            "compliant",
            format!(
                "{}, effective sample size {:.0}",
                summary.innocent, summary.innocent_effective
            ),
        ),
        ("threats", threats.join(", ")),
        ("with several threats", summary.with_several.to_string()),
        ("greatest weight", format!("{:.1} times the mean", summary.heaviest)),
    ])
}

/// Trains a policy. With `--to`, writes the policy to that file and prints a report. Otherwise prints the policy.
pub(crate) fn train_policy(output: &mut Output, args: &PolicyLearnArgs) -> Result<Exit, Failure> {
    let TrainedPolicy { learned, outcomes } = train(args)?;
    let text = policy_to_toml(&learned.policy).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    let Some(policy_file) = &args.to else {
        output.print_document(|| policy_json(&learned.policy), |_| text.clone())?;
        return Ok(Exit::Ok);
    };
    files::write(policy_file, &text)?;
    let report = serde_json::to_value(&learned.report).unwrap_or_default();
    let claimed_rate = |key: &str| format_metric(&report["claims"][key], percent);
    output.print_document(
        || match &outcomes {
            Some((summary, untrained_families)) => {
                json!({ "policy": policy_file, "report": report, "outcomes": summary, "kept": untrained_families })
            }
            None => json!({ "policy": policy_file, "report": report }),
        },
        |layout| {
            let digest = learned.policy.digest().to_string();
            let dropped_requirements = learned.report.requirements_left_out.join("\n");
            let dropped_rules = learned.report.rules_left_out.join("\n");
            let outcome_sections = outcomes.as_ref().map(|(summary, untrained_families)| {
                [
                    layout.section("Outcomes", |layout| summary_text(summary, layout)),
                    layout.section(
                        "Families with too few outcomes, which keep the rules of the base policy",
                        |_| untrained_families.join("\n"),
                    ),
                ]
                .concat()
            });
            [
                render_policy(&learned.policy, &digest, &[], layout),
                outcome_sections.unwrap_or_default(),
                layout.section("Claimed rates, measured on held-out containers", |layout| {
                    layout.key_values(&[
                        ("threats released", claimed_rate("missed")),
                        ("false positive reviews", claimed_rate("needless_review")),
                        ("false positive exams", claimed_rate("needless_exam")),
                    ])
                }),
                layout.section(
                    "No longer required, because the training data has no readings from such a sensor",
                    |_| dropped_requirements,
                ),
                layout.section(
                    "Findings that no longer trigger a review on their own, because they caused too many false positives",
                    |_| dropped_rules,
                ),
                format!("\nWrote the policy to {}\n", policy_file.display()),
            ]
            .concat()
        },
    )?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unusable_outcomes_file_is_rejected_with_reason() {
        let error_for = |text: &str| {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(file.path(), text).unwrap();
            let failure = train_on_outcomes(file.path(), None, None, &LearnOptions::default())
                .err()
                .unwrap();
            failure.to_string()
        };
        let single_row =
            r#"{"container":"A1","selection":"random","sampling_probability":1,"content":[],"evidence":[]}"#;
        assert!(
            error_for(single_row).contains("1 containers have selection"),
            "{}",
            error_for(single_row)
        );
        let invalid = single_row.replace(":1,", ":2,");
        let expected = "line 1, field sampling_probability";
        assert!(error_for(&invalid).contains(expected), "{}", error_for(&invalid));
        let missing = train_on_outcomes(
            Path::new("/nowhere/outcomes.jsonl"),
            None,
            None,
            &LearnOptions::default(),
        );
        assert!(missing.err().unwrap().to_string().contains("cannot read the file: "));
    }

    #[test]
    fn invalid_policy_error_names_the_field() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = policy_to_toml(&Policy::initial()).unwrap();
        std::fs::write(file.path(), text.replace("passes_max = 8", "passes_max = 0")).unwrap();
        let failure = read_policy(file.path()).unwrap_err().to_string();
        assert!(failure.contains("passes_max"), "{failure}");
    }
}
