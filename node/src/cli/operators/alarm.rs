//! `portcullis alarm ls`, `ack`, `ack-all`, `shelve` and `instruction`.

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_domain::equipment::EquipmentId;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::files::read_text;
use crate::cli::integrators::announce::resolve_time_option;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::{Output, print_stderr};

/// Alarms.
#[derive(Debug, Clone, Subcommand)]
pub enum AlarmCommand {
    /// List alarms: abnormal conditions that need a response.
    Ls {
        /// Also list shelved alarms.
        #[arg(long)]
        shelved: bool,
    },
    /// Acknowledge an alarm, to record that someone has attended to it.
    #[command(after_help = "\
Example:
  portcullis alarm ack node:3 --reason \"power supply replaced\"")]
    Ack {
        /// Alarm name from `alarm ls`, or the affected container's number.
        alarm: String,
        /// Your findings, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Acknowledge the alarms of one kind together. Without --up-to, it only lists them.
    #[command(after_help = "\
Examples:
  portcullis alarm ack-all exit
  portcullis alarm ack-all exit --up-to 812 --reason \"checked against the gate's book\"")]
    AckAll {
        /// The part of the alarms' names before the colon.
        kind: String,
        /// Log entry that the listing printed. Alarms raised after it stay.
        #[arg(long, value_name = "ENTRY", requires = "reason")]
        up_to: Option<u64>,
        /// Your findings, recorded in the log.
        #[arg(long, requires = "up_to")]
        reason: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Shelve an alarm that cannot be resolved for now.
    #[command(after_help = "\
Example:
  portcullis alarm shelve lane:2 --until +8h --reason \"the part comes tomorrow\"")]
    Shelve {
        /// Alarm name from `alarm ls`, or the affected container's number.
        alarm: String,
        /// When shelving expires: 2026-03-01T12:00Z, or +8h for eight hours from now. At most one week.
        #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
        until: String,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show or set the port's safety instruction, which officers see with every radiation alarm.
    #[command(after_help = "\
Examples:
  portcullis alarm instruction
  portcullis alarm instruction --set radiation-safety.txt")]
    Instruction {
        /// Plain text file of at most 4,000 bytes. It is logged permanently, so use job titles rather than names.
        #[arg(long, value_name = "FILE")]
        set: Option<PathBuf>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: AlarmCommand) -> Result<Exit, Failure> {
    match command {
        AlarmCommand::Ls { shelved } => {
            let request = |consistency| v1::ListAlarmsRequest {
                consistency,
                with_shelved: shelved,
            };
            let list = cluster.read_latest(request).await?;
            output.print_document(
                || to_json("ListAlarmsResponse", &list),
                |layout| format_alarms(&list.alarms, layout),
            )?;
            Ok(Exit::Ok)
        }
        AlarmCommand::Instruction {
            set: Some(file),
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::SetSafetyInstructionRequest {
                context: to_proto_context(&context),
                text: read_text(&file)?,
            };
            let applied = cluster.call(&request).await?.applied;
            print_receipt(
                output,
                applied,
                &context,
                json!({}),
                "The radiation safety instruction is set",
            )
        }
        AlarmCommand::Instruction { set: None, options } => {
            if options.request_id.is_some() {
                let failure = Failure::usage(
                    "--request-id",
                    "it applies only to a write, and this command only reads",
                );
                return Err(failure.with_hint("add --set FILE, or leave --request-id out"));
            }
            let request = v1::GetSafetyInstructionRequest {
                consistency: v1::Consistency::Quorum.into(),
            };
            let instruction = cluster.call(&request).await?;
            output.print_document(
                || to_json("GetSafetyInstructionResponse", &instruction),
                |layout| match instruction.text.as_str() {
                    "" => "No radiation safety instruction is set; set one with --set FILE.".to_owned(),
                    text => Vec::from_iter(text.lines().map(|line| layout.paragraph(line))).join("\n"),
                },
            )?;
            Ok(Exit::Ok)
        }
        AlarmCommand::Ack { alarm, reason, options } => {
            let context = build_context(&options, None)?;
            let alarm = resolve_alarm_name(cluster, alarm, "ack").await?;
            let request = v1::AcknowledgeAlarmRequest {
                context: to_proto_context(&context),
                alarm: alarm.clone(),
                reason,
                seen_entry: None,
            };
            let applied = cluster.call(&request).await?.applied;
            let summary = format!("{alarm} is acknowledged");
            print_receipt(output, applied, &context, json!({ "alarm": alarm }), &summary)
        }
        AlarmCommand::AckAll {
            kind,
            up_to,
            reason,
            options,
        } => acknowledge_kind(cluster, output, &kind, up_to.zip(reason), &options).await,
        AlarmCommand::Shelve {
            alarm,
            until,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let alarm = resolve_alarm_name(cluster, alarm, "shelve").await?;
            let until = resolve_time_option(cluster, "--until", Some(&until))
                .await?
                .unwrap_or_default();
            let request = v1::ShelveAlarmRequest {
                context: to_proto_context(&context),
                alarm: alarm.clone(),
                until_ms: until.0,
                reason,
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "alarm": alarm, "until_ms": until.0 });
            print_receipt(output, applied, &context, extra_fields, &format!("{alarm} is shelved"))
        }
    }
}

/// Lists the unacknowledged alarms of a kind or, given the last entry seen and a reason, acknowledges each of them.
async fn acknowledge_kind(
    cluster: &Cluster,
    output: &mut Output,
    kind: &str,
    confirmation: Option<(u64, String)>,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    if options.request_id.is_some() {
        return Err(Failure::usage(
            "--request-id",
            "leave it out; this command is safe to repeat",
        ));
    }
    let request = v1::ListAlarmsRequest {
        consistency: v1::Consistency::Quorum.into(),
        with_shelved: false,
    };
    let mut list = cluster.call(&request).await?;
    list.alarms
        .retain(|alarm| alarm.acknowledged.is_none() && alarm.name.split(':').next() == Some(kind));
    let Some(latest) = list.alarms.iter().map(|alarm| alarm.entry).max() else {
        let failure = Failure::new(Exit::NotFound, format!("no alarm of the kind {kind} is unacknowledged"));
        return Err(failure.with_hint("list the alarms: portcullis alarm ls"));
    };
    let Some((up_to, reason)) = confirmation else {
        output.print_document(
            || to_json("ListAlarmsResponse", &list),
            |layout| format_alarms(&list.alarms, layout),
        )?;
        print_stderr(format!(
            "To acknowledge these: portcullis alarm ack-all {kind} --up-to {latest} --reason TEXT"
        ));
        return Ok(Exit::Ok);
    };
    let (mut acknowledged, mut exit) = (Vec::new(), Exit::Ok);
    for alarm in list.alarms.iter().filter(|alarm| alarm.entry <= up_to) {
        let request = v1::AcknowledgeAlarmRequest {
            context: to_proto_context(&build_context(options, None)?),
            alarm: alarm.name.clone(),
            reason: reason.clone(),
            seen_entry: Some(alarm.entry),
        };
        match cluster.call(&request).await {
            Ok(_) => acknowledged.push(&alarm.name),
            Err(failure) if matches!(failure.exit, Exit::Precondition | Exit::NotFound) => {
                print_stderr(format!("{}: {failure}", alarm.name));
                exit = failure.exit;
            }
            Err(failure) => {
                return Err(failure.with_hint(format!("{} were acknowledged before this", acknowledged.len())));
            }
        }
    }
    let remaining = list.alarms.len() - acknowledged.len();
    output.print_document(
        || json!({ "acknowledged": acknowledged, "remaining": remaining }),
        |_| format!("{} acknowledged, {remaining} remaining", acknowledged.len()),
    )?;
    Ok(exit)
}

/// Resolves `text` to an alarm name. Text with a colon is already a name; otherwise it must be a container with exactly
/// one alarm.
async fn resolve_alarm_name(cluster: &Cluster, text: String, subcommand: &str) -> Result<String, Failure> {
    if text.contains(':') {
        return Ok(text);
    }
    let request = v1::ListAlarmsRequest {
        consistency: v1::Consistency::Quorum.into(),
        with_shelved: true,
    };
    sole_alarm_for_container(&cluster.call(&request).await?.alarms, &text, subcommand)
}

fn sole_alarm_for_container(alarms: &[v1::Alarm], text: &str, subcommand: &str) -> Result<String, Failure> {
    // Require a letter, because digits alone would also match alarms such as `node:3` and `lane:2`.
    let container = EquipmentId::new(text)
        .ok()
        .filter(|_| text.contains(char::is_alphabetic));
    let matches_container = |alarm: &&v1::Alarm| {
        let mut subjects = alarm.name.split(':').skip(1);
        container
            .as_ref()
            .is_some_and(|id| subjects.any(|item| item == id.as_str()))
    };
    match &Vec::from_iter(alarms.iter().filter(matches_container))[..] {
        [only] => Ok(only.name.clone()),
        [] => Err(Failure::new(
            Exit::Error,
            format!("{text} is neither an alarm nor a container with one"),
        )
        .with_field("alarm")
        .with_hint("list the alarms: portcullis alarm ls")),
        several => {
            let failure = Failure::usage("alarm", format!("{text} has {} alarms; name one", several.len()));
            Err(several.iter().fold(failure, |failure, item| {
                failure.with_hint(format!("portcullis alarm {subcommand} {} ({})", item.name, item.detail))
            }))
        }
    }
}

const COLUMNS: [Column<'_>; 5] = [
    Column::key("ALARM"),
    Column::key("STATE"),
    Column::main("SINCE"),
    Column::main("WHAT").wrapping(),
    Column::extra("TIMES").numeric(),
];

fn format_alarms(alarms: &[v1::Alarm], layout: Layout) -> String {
    if alarms.is_empty() && !layout.is_csv() {
        return "No alarms.".to_owned();
    }
    let rows = alarms.iter().map(|alarm| {
        vec![
            alarm.name.clone(),
            state_label(alarm).to_owned(),
            layout.format_time(alarm.raised_at_ms),
            alarm.detail.clone(),
            alarm.times.to_string(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

fn state_label(alarm: &v1::Alarm) -> &'static str {
    let cleared_at_ms = alarm.returned_at_ms;
    match (&alarm.shelved, cleared_at_ms, &alarm.acknowledged) {
        (Some(_), ..) => "shelved",
        (None, Some(_), _) => "cleared, unacknowledged",
        (None, None, Some(_)) => "acknowledged",
        (None, None, None) => "ACTIVE",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_number_resolves_only_if_it_has_exactly_one_alarm() {
        let alarms = ["exit:A1", "exit:A12", "alone:A12", "node:3"].map(|name| v1::Alarm {
            name: name.to_owned(),
            ..v1::Alarm::default()
        });
        assert_eq!(sole_alarm_for_container(&alarms, "a 1", "ack").unwrap(), "exit:A1");
        assert!(sole_alarm_for_container(&alarms, "3", "ack").is_err());
        let several = sole_alarm_for_container(&alarms, "A12", "ack").unwrap_err().to_string();
        assert!(
            several.contains("ack exit:A12") && several.contains("ack alone:A12"),
            "{several}"
        );
    }

    #[test]
    fn table_shows_alarm_state() {
        let alarm = |name: &str| v1::Alarm {
            name: name.to_owned(),
            detail: "node-3 does not answer and was not drained".to_owned(),
            raised_at_ms: 1_772_366_400_000,
            times: 1,
            ..v1::Alarm::default()
        };
        let cleared = v1::Alarm {
            returned_at_ms: Some(1_772_366_500_000),
            ..alarm("node:2")
        };
        let shown = format_alarms(&[alarm("node:3"), cleared], Layout::unbounded());
        assert!(
            shown.contains("ACTIVE") && shown.contains("cleared, unacknowledged"),
            "{shown}"
        );
        assert_eq!(format_alarms(&[], Layout::unbounded()), "No alarms.");
    }
}
