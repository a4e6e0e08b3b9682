//! `portcullis retention`: shows and sets the retention rules for raw readings.

use std::str::FromStr;

use clap::{Subcommand, ValueEnum};
use portcullis_domain::retention::{DAYS_MAX, FREE_PERCENT_MAX};
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::Output;

/// Manage the retention of raw readings.
#[derive(Debug, Clone, Subcommand)]
pub enum RetentionCommand {
    /// Show how long readings are kept.
    Show,
    /// Change how long readings are kept. Omitted options keep their values.
    #[command(after_help = "\
Example:
  portcullis retention set --released 90 --held 1825 --free 10 --reason \"customs code, article 51\"")]
    Set {
        /// Days to keep readings after a released container leaves, or `forever`.
        #[arg(long, value_name = "DAYS")]
        released: Option<Days>,
        /// Days to keep readings after a held or examined container leaves, or `forever`.
        #[arg(long, value_name = "DAYS")]
        held: Option<Days>,
        /// Days to keep readings after a seized container leaves, or `forever`.
        #[arg(long, value_name = "DAYS")]
        seized: Option<Days>,
        /// Percentage of each disk to keep free, or `off`. To free space, readings are deleted early: first those of
        /// released containers, oldest first, then those of held ones.
        #[arg(long, value_name = "PERCENT")]
        free: Option<Percentage>,
        /// Archive readings before they are deleted from the nodes: `on` or `off`. Requires `archive.url` in every
        /// node's configuration.
        #[arg(long, value_name = "ON_OFF")]
        archive: Option<OnOff>,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// A retention period in days, or `forever`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Days(Option<u32>);

impl FromStr for Days {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_limit(text, "forever", DAYS_MAX).map(Self)
    }
}

/// The percentage of a disk to keep free, or `off`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Percentage(Option<u32>);

impl FromStr for Percentage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_limit(text, "off", FREE_PERCENT_MAX.into()).map(Self)
    }
}

/// A boolean option, written as `on` or `off`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OnOff {
    /// Enabled.
    On,
    /// Disabled.
    Off,
}

/// Parses a number in `1..=max`. Returns `None` if `text` is `none_keyword`.
fn parse_limit(text: &str, none_keyword: &str, max: u32) -> Result<Option<u32>, String> {
    match text.parse() {
        _ if text == none_keyword => Ok(None),
        Ok(number) if (1..=max).contains(&number) => Ok(Some(number)),
        _ => Err(format!("expected 1 to {max}, or `{none_keyword}`")),
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: RetentionCommand) -> Result<Exit, Failure> {
    let current = cluster.call(&v1::GetRetentionRequest {}).await?;
    match command {
        RetentionCommand::Show => {
            output.print_document(
                || to_json("GetRetentionResponse", &current),
                |layout| render_retention(&current, layout),
            )?;
            Ok(Exit::Ok)
        }
        RetentionCommand::Set {
            released,
            held,
            seized,
            free,
            archive,
            reason,
            options,
        } => {
            let before = current.retention.unwrap_or_default();
            let retention = v1::Retention {
                released_days: released.map_or(before.released_days, |limit| limit.0),
                held_days: held.map_or(before.held_days, |limit| limit.0),
                seized_days: seized.map_or(before.seized_days, |limit| limit.0),
                free_percent: free.map_or(before.free_percent, |limit| limit.0),
                archive: archive.map_or(before.archive, |archive| archive == OnOff::On),
            };
            let context = build_context(&options, None)?;
            let request = v1::SetRetentionRequest {
                context: to_proto_context(&context),
                retention: Some(retention),
                reason,
                // The write is refused if the rules have changed since they were read.
                replaces: Some(before),
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "retention": to_json("Retention", &retention) });
            print_receipt(
                output,
                applied,
                &context,
                extra_fields,
                &rule_lines(&retention).join("\n"),
            )
        }
    }
}

/// Formats the retention rules, one per line.
fn rule_lines(retention: &v1::Retention) -> Vec<String> {
    let format_days = |days: Option<u32>| match days {
        None => "forever".to_owned(),
        Some(1) => "1 day".to_owned(),
        Some(days) => format!("{days} days"),
    };
    let mut rules = vec![
        format!("released containers   {}", format_days(retention.released_days)),
        format!("held or examined      {}", format_days(retention.held_days)),
        format!("seized                {}", format_days(retention.seized_days)),
    ];
    if let Some(percent) = retention.free_percent {
        rules.push(format!(
            "disks                 {percent} % kept free by deleting readings early: of released containers first, then of held ones"
        ));
    }
    if retention.archive {
        rules.push(
            "archive               receives and keeps readings before they are deleted from the disks".to_owned(),
        );
    }
    rules
}

fn render_retention(response: &v1::GetRetentionResponse, layout: Layout) -> String {
    let mut lines = rule_lines(&response.retention.unwrap_or_default());
    if response.by.is_empty() {
        lines.push("No retention rule is set: `portcullis retention set`.".to_owned());
    } else {
        let (by, at, reason) = (&response.by, layout.format_time(response.set_at_ms), &response.reason);
        lines.push(format!("Set by {by} on {at}: {reason}"));
    }
    if !response.archive.is_empty() {
        let archive_state = match response.retention.is_some_and(|rules| rules.archive) {
            true => "in use",
            false => "not in use: `portcullis retention set --archive on`",
        };
        lines.push(format!("Archive: {}, {archive_state}", response.archive));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_shows_rules_and_their_author() {
        let unset = render_retention(&v1::GetRetentionResponse::default(), Layout::unbounded());
        assert!(
            unset.contains("released containers   forever") && unset.contains("No retention rule"),
            "{unset}"
        );
        let response = v1::GetRetentionResponse {
            retention: Some(v1::Retention {
                released_days: Some(90),
                free_percent: Some(10),
                ..v1::Retention::default()
            }),
            by: "ana via ops".to_owned(),
            set_at_ms: 1_772_366_400_000,
            reason: "customs code".to_owned(),
            archive: "file:///srv/readings".to_owned(),
        };
        let output = render_retention(&response, Layout::unbounded());
        assert!(
            output.contains("90 days") && output.contains("10 % kept free") && output.contains("ana via ops"),
            "{output}"
        );
        assert!(output.contains("file:///srv/readings, not in use"), "{output}");
    }

    #[test]
    fn limits_accept_numbers_in_range_or_their_keyword() {
        assert_eq!("90".parse(), Ok(Days(Some(90))));
        assert_eq!(
            ("forever".parse(), "off".parse()),
            (Ok(Days(None)), Ok(Percentage(None)))
        );
        for invalid in ["0", "40000", "90d", "", "off"] {
            assert!(invalid.parse::<Days>().is_err(), "{invalid:?}");
        }
        assert!("forever".parse::<Percentage>().is_err() && "51".parse::<Percentage>().is_err());
    }
}
