//! Command-line arguments for phased policy rollouts.

use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use portcullis_domain::id::LaneId;
use portcullis_proto::v1;

use crate::cli::common::request::RequestOptions;

/// The `portcullis policy` subcommands for rolling out a candidate policy.
#[derive(Debug, Clone, Subcommand)]
pub enum RolloutCommand {
    /// Store a policy, its models and its evaluation as a candidate, without running it.
    #[command(after_help = "\
Example:
  portcullis policy propose ./site/policy.toml --evaluation ./site/report.json")]
    Propose {
        /// The candidate.
        #[command(flatten)]
        candidate: CandidateArgs,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Run a candidate with its models on live containers, without effect. `policy rollout` lists the disagreements.
    #[command(after_help = "\
Example:
  portcullis policy shadow ./site/policy.toml --evaluation ./site/report.json")]
    Shadow {
        /// The candidate.
        #[command(flatten)]
        candidate: CandidateArgs,
        /// Reason, recorded in the log.
        #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Let a candidate decide a share of containers, or a lane. It rolls back when its hold rate leaves the band.
    #[command(after_help = "\
Examples:
  portcullis policy canary ./site/policy.toml --share 10 --hold-rate 2..15
  portcullis policy canary ./site/policy.toml --lane 3 --evaluation ./site/report.json")]
    #[command(group(ArgGroup::new("scope").args(["share", "lane"]).required(true).multiple(true)))]
    Canary {
        /// The candidate.
        #[command(flatten)]
        candidate: CandidateArgs,
        /// Percentage of the scanned containers; all by default with --lane.
        #[arg(long, value_name = "PERCENT", value_parser = parse_share)]
        share: Option<u32>,
        /// Only containers on this lane; may be repeated.
        #[arg(long, value_name = "LANE")]
        lane: Vec<LaneId>,
        /// Acceptable hold rates in percent, such as 2..15; by default the 95 % interval of the evaluation.
        #[arg(long, value_name = "LOW..HIGH", value_parser = parse_band)]
        hold_rate: Option<v1::HoldRateBand>,
        /// Reason, recorded in the log.
        #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show the shadow or canary run with its disagreements, the candidates and the requirements for activation.
    Rollout,
    /// End the shadow or canary run.
    Stop {
        /// Reason, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Approve a candidate, so that another person can activate it or start its canary.
    #[command(after_help = "\
Example:
  portcullis policy approve ./site/policy.toml --reason \"read the report and the disagreements\"")]
    Approve {
        /// Policy file (TOML), or the digest of a policy in the cluster (8 digits are enough).
        #[arg(value_name = "FILE|DIGEST")]
        policy: String,
        /// The checks that you made, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Set the requirements that a policy must meet before a canary or activation. This replaces all of them.
    ///
    /// Lowering a requirement raises an alarm that another person has to acknowledge.
    #[command(after_help = "\
Example:
  portcullis policy require --evaluation --shadow 7d --second-approver --reason \"change control\"")]
    Require(RequireArgs),
}

/// A candidate policy.
#[derive(Debug, Clone, Args)]
pub struct CandidateArgs {
    /// Policy file (TOML), or the digest of a policy in the cluster (8 digits are enough). Models beside the file, or in
    /// `models/` beside it, are uploaded.
    #[arg(value_name = "FILE|DIGEST")]
    pub(crate) policy: String,
    /// Record this evaluation of the policy: the report.json of `portcullis commission`.
    #[arg(long, value_name = "FILE")]
    pub(crate) evaluation: Option<PathBuf>,
}

/// Arguments of `portcullis policy require`.
#[derive(Debug, Clone, Args)]
#[command(group(
    ArgGroup::new("checkpoints")
        .args(["evaluation", "shadow", "shadow_containers", "second_approver", "fairness", "none"])
        .required(true)
        .multiple(true)
))]
pub struct RequireArgs {
    /// Require a recorded evaluation.
    #[arg(long)]
    pub(super) evaluation: bool,
    /// Require this much time in shadow, such as 7d, 12h or 30m.
    #[arg(long, value_name = "TIME", value_parser = parse_period)]
    pub(super) shadow: Option<u64>,
    /// Require this many containers compared in shadow.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) shadow_containers: Option<u64>,
    /// Require an approval by a second person.
    #[arg(long)]
    pub(super) second_approver: bool,
    /// Require a fairness check without a disparity, on at least this many containers in shadow.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) fairness: Option<u64>,
    /// Require nothing.
    #[arg(long, conflicts_with_all = ["evaluation", "shadow", "shadow_containers", "second_approver", "fairness"])]
    none: bool,
    /// Reason, recorded in the log.
    #[arg(long, value_name = "TEXT")]
    pub(super) reason: String,
    /// Request options.
    #[command(flatten)]
    pub(super) options: RequestOptions,
}

/// Converts a fraction to parts per million. Returns `None` unless it is between 0 and 1.
#[allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the range is checked"
)]
pub(super) fn fraction_to_ppm(fraction: f64) -> Option<u32> {
    (0.0..=1.0).contains(&fraction).then(|| (fraction * 1e6).round() as u32)
}

fn parse_percent_as_ppm(text: &str) -> Option<u32> {
    let number = text.trim().trim_end_matches('%').trim_end().replace(',', ".");
    fraction_to_ppm(number.parse::<f64>().ok()? / 100.0)
}

fn parse_share(text: &str) -> Result<u32, &'static str> {
    let share = parse_percent_as_ppm(text).filter(|share| *share > 0);
    share.ok_or("expected a percentage above 0 and up to 100, such as 10")
}

fn parse_band(text: &str) -> Result<v1::HoldRateBand, &'static str> {
    let limits = text.split_once("..").filter(|(_, high)| !high.starts_with('.'));
    match limits.map(|(low, high)| (parse_percent_as_ppm(low), parse_percent_as_ppm(high))) {
        Some((Some(low_ppm), Some(high_ppm))) if low_ppm <= high_ppm && high_ppm > 0 => {
            Ok(v1::HoldRateBand { low_ppm, high_ppm })
        }
        _ => Err("expected two percentages from 0 to 100, the lower one first, such as 2..15"),
    }
}

/// Parses a duration into milliseconds. The unit is required, so that `7` cannot be misread as seconds when days were
/// meant.
fn parse_period(text: &str) -> Result<u64, &'static str> {
    const DAY_MS: u64 = 86_400_000;
    let units = [("d", DAY_MS), ("h", 3_600_000), ("m", 60_000), ("s", 1000)];
    let parse_with_unit = |(unit, ms): (&str, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(ms);
    let ms = units.into_iter().find_map(parse_with_unit);
    ms.filter(|ms| (1..=365 * DAY_MS).contains(ms))
        .ok_or("expected a time such as 7d, 12h or 30m, above 0 and at most 365d")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_band_requires_two_ordered_percentages() {
        let band = |low_ppm, high_ppm| Ok(v1::HoldRateBand { low_ppm, high_ppm });
        assert_eq!(parse_band("2..15"), band(20_000, 150_000));
        assert_eq!(parse_band("0,5 % .. 100%"), band(5_000, 1_000_000));
        for text in ["", "5", "15..2", "0..0", "-1..5", "2..101", "nan..5", "0...5", "2-15"] {
            assert!(parse_band(text).is_err(), "{text}");
        }
    }

    #[test]
    fn parse_period_requires_a_unit() {
        assert_eq!(parse_period("7d"), Ok(7 * 86_400_000));
        for text in ["7", "0d", "d", "366d", "1.5h", "500ms", "99999999999999999999d"] {
            assert!(parse_period(text).is_err(), "{text}");
        }
    }
}
