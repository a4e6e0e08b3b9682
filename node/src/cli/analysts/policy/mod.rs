//! `portcullis policy`: trains, shows, compares and activates policies. Policy files are read offline; policies given
//! by digest are fetched from the cluster.

mod drift;
mod dry_run;
mod lookup;
mod outcomes;
mod registry;
mod rollout;
mod show;

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_domain::drift::ChartKey;

use super::learning::{self, PolicyLearnArgs};
use crate::cli::GlobalOptions;
use crate::cli::common::request::RequestOptions;
use crate::cli::officers::search::Period;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use lookup::PolicyRef;
pub(crate) use rollout::propose_trained;
use rollout::{Candidate, CandidateArgs, RolloutCommand};

pub(crate) use show::{policy_json, render_policy};

/// Subcommands of `portcullis policy`.
#[derive(Debug, Clone, Subcommand)]
pub enum PolicyCommand {
    /// Train a policy on inspection outcomes, simulated lanes, or a scenario with known statistics.
    #[command(after_help = "\
Examples:
  portcullis policy learn --outcomes march.jsonl --base today.toml --to april.toml
  portcullis policy learn --world cluster-config/worlds/calm.toml --review 10 --exam 2 --to calm.toml")]
    #[command(visible_alias = "train")]
    Learn(PolicyLearnArgs),
    /// List the outcomes of examinations, or write them to a file for `policy learn --outcomes`.
    #[command(after_help = "\
Examples:
  portcullis policy outcomes --since 2026-03-01
  portcullis policy outcomes --since 2026-03-01 --until 2026-03-31 --to march.jsonl")]
    Outcomes {
        /// The period.
        #[command(flatten)]
        period: Period,
        /// Take the results from this file (JSON Lines) instead of the cluster's examination records; see
        /// docs/reference/training-data.md.
        #[arg(long, value_name = "FILE", requires = "to", conflicts_with_all = ["since", "until"])]
        exams: Option<PathBuf>,
        /// File to write the outcomes of scanned containers to, with their evidence.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Activate a policy. It applies to all future recommendations.
    #[command(after_help = "\
Example:
  portcullis policy activate april.toml --reason \"trained in March\"")]
    Activate {
        /// The policy.
        #[command(flatten)]
        candidate: CandidateArgs,
        /// Reason for the change, recorded in the log.
        #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Phased rollout.
    #[command(flatten)]
    Rollout(RolloutCommand),
    /// List the policies of the cluster, the active one first.
    Ls,
    /// Show the rules of a policy, and its digest.
    Show {
        /// Policy file (TOML), or the digest of a policy in the cluster (8 digits are enough); by default the active policy.
        #[arg(value_name = "FILE|DIGEST", default_value = "", hide_default_value = true)]
        policy: String,
    },
    /// Compare two policies.
    Diff {
        /// First policy: a file, or a digest.
        #[arg(value_name = "FILE|DIGEST")]
        old: String,
        /// Second policy: a file, or a digest.
        #[arg(value_name = "FILE|DIGEST")]
        new: String,
    },
    /// Dry run: apply a policy to the most recent containers and show where it differs from the active one.
    Try {
        /// Policy file (TOML), or the digest of a policy in the cluster (8 digits are enough).
        #[arg(value_name = "FILE|DIGEST")]
        policy: String,
        /// Number of containers.
        #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=1000))]
        containers: u32,
    },
    /// Write a policy of the cluster to a file, or to standard output (TOML, unless -o json is given).
    Export {
        /// Digest of the policy (8 digits are enough).
        digest: String,
        /// File to write; standard output by default.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Show whether devices and containers have drifted from the active policy's training data.
    Drift,
    /// Reset a drift chart and clear its alarm, after you have investigated the cause.
    #[command(after_help = "\
Example:
  portcullis policy reset-chart device:lane-1-radiation --reason \"source check passed\"")]
    ResetChart {
        /// Chart, as listed by `policy drift`: device:ID, declarations, or share:held, examined, unseen or hiding.
        chart: ChartKey,
        /// Checks made and their results, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, command: &PolicyCommand) -> Result<Exit, Failure> {
    match command {
        PolicyCommand::Learn(args) => learning::train_policy(output, args),
        PolicyCommand::Outcomes { period, exams, to } => {
            let cluster = &global.cluster()?;
            match (exams, to) {
                (Some(exams), Some(to)) => outcomes::write_from_exams_file(cluster, output, exams, to).await,
                (None, Some(to)) => outcomes::write(cluster, output, *period, to).await,
                (_, None) => outcomes::ls(cluster, output, *period).await,
            }
        }
        PolicyCommand::Activate {
            candidate,
            reason,
            options,
        } => {
            let candidate = Candidate::read(global, candidate).await?;
            candidate.prepare_activation(&global.cluster()?, options).await?;
            registry::activate(global, output, &candidate.policy, reason, options).await
        }
        PolicyCommand::Rollout(command) => Box::pin(rollout::run(global, output, command)).await,
        PolicyCommand::Ls => registry::ls(global, output).await,
        PolicyCommand::Show { policy } => {
            let policy_ref = match policy.as_str() {
                "" => PolicyRef::active(&global.cluster()?).await?,
                policy => PolicyRef::from_arg(policy),
            };
            let loaded = policy_ref.load_allowing_redaction(global).await?;
            show::show(output, &loaded)
        }
        PolicyCommand::Diff { old, new } => {
            let (old, new) = (PolicyRef::from_arg(old), PolicyRef::from_arg(new));
            let (old, new) = (old.load(global).await?, new.load(global).await?);
            show::diff(output, &old.policy, &new.policy)
        }
        PolicyCommand::Try { policy, containers } => {
            let loaded = PolicyRef::from_arg(policy).load(global).await?;
            dry_run::run(global, output, &loaded.policy, *containers).await
        }
        PolicyCommand::Export { digest, to } => {
            let loaded = PolicyRef::parse_digest(digest)?.load(global).await?;
            registry::export(global, output, &loaded.policy, to.as_deref())
        }
        PolicyCommand::Drift => drift::ls(global, output).await,
        PolicyCommand::ResetChart { chart, reason, options } => {
            drift::reset(global, output, chart, reason, options).await
        }
    }
}
