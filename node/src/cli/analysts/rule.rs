//! `portcullis rule`: adds, lists, back-tests and retires targeting rules.

mod back_test;
mod list;

use clap::{Args, Subcommand, ValueEnum};
use portcullis_domain::evidence::Modality;
use portcullis_domain::targeting::DUE_WITHIN_RANGE_MS;
use portcullis_proto::v1;
use portcullis_wire::vocabulary::encode_modality;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::integrators::device::parse_modality;
use crate::cli::officers::search::{self, Period};
use crate::client::Cluster;
use crate::duration::parse_offset_ms;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::output::{Output, print_stderr};
use crate::time;

/// Subcommands of `portcullis rule`.
#[derive(Debug, Clone, Subcommand)]
pub enum RuleCommand {
    /// Add a rule. It also applies to containers that have not left yet. Waiving its selections requires two officers.
    #[command(after_help = "\
Examples:
  portcullis rule add reefers \"container.size_type.contains('R')\" --priority 5 --due-within 3h --reason \"perishable\"
  portcullis rule add fruit-ec \"goods.exists(g, g.hs_code.startsWith('08') && g.origin == 'EC')\" --action scan --reason \"alert 26-114\" --instructions \"check the reefer unit\"")]
    Add(Box<AddRuleArgs>),
    /// List rules with their validity, hits and finds.
    #[command(after_help = "\
Examples:
  portcullis rule ls --all
  portcullis rule ls fruit-ec")]
    Ls {
        /// Show this rule in full, by name or number, even if it has ended.
        #[arg(conflicts_with = "all")]
        rule: Option<String>,
        /// Also list retired and expired rules.
        #[arg(long)]
        all: bool,
    },
    /// Back-test a rule: show which past inspections it would have selected, and their outcomes. Changes nothing.
    #[command(after_help = "\
Example:
  portcullis rule test \"goods.exists(g, g.hs_code.startsWith('08') && g.origin == 'EC')\" --since 2026-12-01")]
    Test {
        /// The condition, in a subset of CEL; see docs/reference/rule-language.md.
        expression: String,
        /// The period to test; by default all inspections.
        #[command(flatten)]
        period: Period,
    },
    /// Retire a rule. Containers already selected stay selected.
    #[command(after_help = "\
Example:
  portcullis rule retire fruit-ec --reason \"no finds in three months\"")]
    Retire {
        /// The rule's name, or its number such as rule-7.
        rule: String,
        /// Reason, kept as an erasable note.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the fields and finding codes that a rule can read. Needs no cluster.
    #[command(after_help = "\
Example:
  portcullis rule fields")]
    Fields,
}

/// Arguments of `portcullis rule add`.
#[derive(Debug, Clone, Args)]
pub struct AddRuleArgs {
    /// A name without spaces, such as fruit-ec.
    name: String,
    /// The condition, in a subset of CEL; see docs/reference/rule-language.md and `rule fields`.
    expression: String,
    /// The control to apply to matching containers. Not with a priority or deadline, which terminals see.
    #[arg(long, value_enum, ignore_case = true, required_unless_present_any = ["priority", "due_within"])]
    action: Option<Action>,
    /// Raise the priority of matching containers that wait for a lane to this; higher goes first.
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    priority: Option<u8>,
    /// Make matching containers due this long after they are ready, such as 90m or 3h, unless they are due earlier.
    #[arg(long, value_name = "TIME", value_parser = parse_due_within)]
    due_within: Option<u64>,
    /// A sensor in addition to those that the policy requires; implies a scan. Repeat or separate with commas.
    #[arg(long, value_parser = parse_modality, value_delimiter = ',')]
    sensor: Vec<Modality>,
    /// Reason for the rule, saved in the personal data store.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Instructions for the officer who handles a match, saved in the personal data store.
    #[arg(long, value_name = "TEXT")]
    instructions: Option<String>,
    /// The person who is responsible for the rule; by default you.
    #[arg(long, value_name = "PERSON")]
    owner: Option<String>,
    /// First day on which the rule applies, such as 2026-12-01, or a time such as 2026-12-01T08:00+01:00. UTC unless an
    /// offset is given.
    #[arg(long, value_name = "DATE", value_parser = search::parse_range_start)]
    from: Option<u64>,
    /// Last day on which the rule applies, or the time at which it expires.
    #[arg(long, value_name = "DATE", value_parser = search::parse_range_end)]
    until: Option<u64>,
    /// How to handle a container for which the rule cannot be evaluated, for example because a field is not declared.
    #[arg(long, value_enum, ignore_case = true, default_value = "review", value_name = "WHAT")]
    on_unknown: OnUnknown,
    #[command(flatten)]
    options: RequestOptions,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Action {
    /// An officer checks the documents.
    #[value(alias = "document_check")]
    DocumentCheck = v1::Channel::DocumentCheck as isize,
    /// A scan, in a lane or by an installed scanner.
    Scan = v1::Channel::Scan as isize,
    /// A physical examination.
    Examination = v1::Channel::Examination as isize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OnUnknown {
    /// Require a document check, so that omitting a field does not evade the rule.
    Review,
    /// Do not select the container.
    Ignore,
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: RuleCommand) -> Result<Exit, Failure> {
    match command {
        RuleCommand::Add(args) => add(cluster, output, *args).await,
        RuleCommand::Ls { rule, all } => list::print_rules(cluster, output, rule.as_deref(), all).await,
        RuleCommand::Test { expression, period } => back_test::run(cluster, output, expression, period).await,
        RuleCommand::Retire { rule, reason, options } => {
            let context = build_context(&options, None)?;
            let request = v1::RetireRuleRequest {
                context: to_proto_context(&context),
                rule,
                reason,
            };
            let retired = cluster.call(&request).await.map_err(with_option_name)?;
            let message = format!("{} is retired; its selections stay", sanitize_text(&request.rule));
            print_receipt(
                output,
                retired.applied,
                &context,
                json!({ "rule": retired.rule }),
                &message,
            )
        }
        RuleCommand::Fields => list::print_fields(output),
    }
}

async fn add(cluster: &Cluster, output: &mut Output, args: AddRuleArgs) -> Result<Exit, Failure> {
    check_expression(&args.expression)?;
    search::check_range("--from", args.from, args.until)?;
    let context = build_context(&args.options, None)?;
    let request = v1::AddRuleRequest {
        context: to_proto_context(&context),
        definition: Some(v1::RuleDefinition {
            name: args.name.clone(),
            expression: args.expression,
            action: args
                .action
                .map_or(v1::Channel::Unspecified.into(), |action| action as i32),
            priority: args.priority.map_or(0, u32::from),
            due_within_ms: args.due_within,
            sensors: args
                .sensor
                .into_iter()
                .map(|sensor| encode_modality(sensor).into())
                .collect(),
            reason: args.reason,
            instructions: args.instructions.unwrap_or_default(),
            owner: args.owner.unwrap_or_default(),
            from_ms: args.from,
            until_ms: args.until,
            ignore_unknown: args.on_unknown == OnUnknown::Ignore,
        }),
    };
    let added = cluster.call(&request).await.map_err(with_option_name)?;
    let start = args.from.map_or_else(|| "now on".to_owned(), time::format_date_time);
    let message = format!(
        "{} is added as rule-{} and applies from {start}",
        sanitize_text(&args.name),
        added.rule
    );
    let extra_fields = json!({ "rule": added.rule, "name": args.name });
    print_receipt(output, added.applied, &context, extra_fields, &message)
}

fn parse_due_within(text: &str) -> Result<u64, String> {
    let ms = parse_offset_ms(text).filter(|ms| DUE_WITHIN_RANGE_MS.contains(ms));
    ms.ok_or_else(|| "expected a time such as 90m or 3h, from 1m to 30d".to_owned())
}

/// Compiles the rule locally, so that errors can show their position in the expression.
fn check_expression(expression: &str) -> Result<(), Failure> {
    portcullis_rules::compile(expression).map(drop).map_err(|error| {
        print_stderr(error.excerpt(expression));
        Failure::new(Exit::Error, error.to_string())
            .with_field("expression")
            .with_hint("`portcullis rule fields` lists the fields, and docs/reference/rule-language.md the operators")
    })
}

/// Replaces the API field name in a failure with the corresponding command-line option.
pub(crate) fn with_option_name(failure: Failure) -> Failure {
    let option = match failure.field.as_deref() {
        Some("until_ms") => "--until".to_owned(),
        Some("sensors") => "--sensor".to_owned(),
        Some(field @ ("action" | "reason" | "instructions" | "owner")) => format!("--{field}"),
        _ => return failure,
    };
    failure.with_field(option)
}
