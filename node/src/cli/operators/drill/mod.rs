//! `portcullis drill`: injects faults into a running cluster to rehearse node loss, network partitions, slow or
//! faulty nodes, and failed devices.

mod plan;
mod site_loss;
mod status;

use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::{ArgAction, Subcommand};
use portcullis_proto::v1;
use serde_json::json;

use self::plan::print_plan;
pub(crate) use self::site_loss::SiteLossArgs;
use crate::cli::common::request::{self, RequestOptions, build_context, to_proto_context};
use crate::cli::files;
use crate::client::Cluster;
use crate::drill::{Assessment, DrillRun, Members, Report, Summary, built_in, cannot_start_error, find};
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::{Output, print_stderr};

/// `portcullis drill`.
#[derive(Debug, Clone, Subcommand)]
pub enum DrillCommand {
    /// List the built-in drills.
    Ls,
    /// Print a drill as a TOML file that you can edit.
    Show {
        /// Drill name, or path of a drill file.
        drill: String,
    },
    /// Show which faults a drill would inject on which nodes or lanes, and whether it can start.
    Plan {
        /// Drill name, or path of a drill file.
        drill: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Approve one run of a drill by another person within the next eight hours.
    Approve {
        /// Drill name, or path of a drill file.
        drill: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Set whether drills require four-eyes approval.
    Rules {
        /// Require approval of each drill by someone other than the person who runs it.
        #[arg(long, value_name = "yes|no", required = true, action = ArgAction::Set, value_parser = BoolishValueParser::new(), hide_possible_values = true)]
        second_person: bool,
        /// Reason, recorded in the log.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Run a drill on the cluster.
    #[command(after_help = "\
Examples:
  portcullis drill run leader-lost --to reports
  portcullis drill run my-drill.toml

Exit codes:
  0   every check passed
  13  failed
  14  inconclusive: the fault had no effect, or there were too few writes or containers
  15  aborted: stopped by a user or by a guard
  16  refused: the drill cannot start now")]
    Run {
        /// Drill name, or path of a drill file.
        drill: String,
        /// Directory for the report, which is written as JSON, HTML and JUnit XML.
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
        /// Allow a drill that interrupts port operations.
        #[arg(long)]
        interrupt: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Rehearse the loss of the main site on a temporary cluster on this machine, and report recovery point and time.
    ///
    /// Starts three nodes, a standby and an EDI gateway with TLS. It never contacts your cluster. The exit code is 13 if
    /// a check fails.
    SiteLoss(SiteLossArgs),
    /// Show the running drill and the active faults of each node.
    Status,
    /// Stop the drill and revert all faults immediately. Works without a quorum.
    Stop {
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Compare the reports of earlier runs.
    Report {
        /// Directory that contains the reports.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: DrillCommand) -> Result<Exit, Failure> {
    match command {
        DrillCommand::Ls => list_drills(output),
        DrillCommand::Show { drill } => {
            let drill = find(&drill)?;
            output.print_file(|| json!({ "drill": drill.name, "toml": drill.text }), &drill.text)?;
            Ok(Exit::Ok)
        }
        DrillCommand::Plan { drill, options } => {
            print_plan(cluster, output, &find(&drill)?, &build_context(&options, None)?).await
        }
        DrillCommand::Approve { drill, options } => {
            let (drill, context) = (find(&drill)?, build_context(&options, None)?);
            let message = format!("Approved one run of {} by another person", drill.name);
            let request = v1::ApproveDrillRequest {
                context: to_proto_context(&context),
                name: drill.name,
                plan: drill.text,
            };
            let applied = cluster.call(&request).await?.applied;
            request::print_receipt(output, applied, &context, json!({ "drill": request.name }), &message)
        }
        DrillCommand::Rules {
            second_person,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::SetDrillRulesRequest {
                context: to_proto_context(&context),
                second_person,
                reason,
            };
            let applied = cluster.call(&request).await?.applied;
            let message = if second_person {
                "Drills require four-eyes approval"
            } else {
                "Drills require no approval"
            };
            request::print_receipt(
                output,
                applied,
                &context,
                json!({ "second_person": second_person }),
                message,
            )
        }
        DrillCommand::Run {
            drill,
            to,
            interrupt,
            options,
        } => run_drill(cluster, output, &drill, to.as_deref(), interrupt, &options).await,
        DrillCommand::SiteLoss(args) => Box::pin(site_loss::run(output, &args)).await,
        DrillCommand::Status => status::show(cluster, output).await,
        DrillCommand::Stop { options } => status::stop(cluster, output, &options).await,
        DrillCommand::Report { folder } => compare_reports(output, &folder),
    }
}

/// Checks a drill's preconditions, runs the drill, and prints its report.
async fn run_drill(
    cluster: &Cluster,
    output: &mut Output,
    name: &str,
    report_dir: Option<&Path>,
    interrupt: bool,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let (drill, context) = (find(name)?, build_context(options, None)?);
    let (members, status) = Members::discover(cluster).await?;
    let assessment = Assessment::new(&members, &status, &drill, &context).await;
    let mut blockers = assessment.blockers;
    if let Some(how) = assessment.interruption.filter(|_| !interrupt) {
        blockers.push(format!(
            "it interrupts port operations, because {how} (add --interrupt to run it anyway)"
        ));
    }
    if !blockers.is_empty() {
        return Err(cannot_start_error(&drill, &blockers));
    }
    let write_failure = |dir, error| files::failure(dir, format!("cannot write reports to this directory: {error}"));
    let (mut earlier_reports, mut rerun_command) = (Vec::new(), format!("portcullis drill run {}", shell_quote(name)));
    if let Some(dir) = report_dir {
        // Check that the report can be saved before injecting any fault.
        let write_probe = std::fs::create_dir_all(dir).and_then(|()| tempfile::tempfile_in(dir));
        earlier_reports = write_probe
            .and_then(|_| Report::read_summaries(dir))
            .map_err(|error| write_failure(dir, error))?;
        rerun_command += &format!(" --to {}", shell_quote(&dir.to_string_lossy()));
    }
    if interrupt {
        rerun_command += " --interrupt";
    }
    let mut report = DrillRun {
        members,
        status,
        drill,
        context,
        may_interrupt: interrupt,
        rerun_command,
    }
    .run()
    .await?;
    report.set_earlier_runs(&earlier_reports);
    let saved = report_dir.map(|dir| report.save(dir).map_err(|error| write_failure(dir, error)));
    output.print_document(|| json!(report), |layout| report.text(layout))?;
    if let Some(page) = saved.transpose()? {
        print_stderr(format!("The report is in {}", page.display()));
    }
    Ok(exit_for_verdict(&report.verdict))
}

/// Quotes `word` for a shell, if necessary.
fn shell_quote(word: &str) -> String {
    match word.chars().all(|char| char.is_alphanumeric() || "-_./".contains(char)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

fn exit_for_verdict(verdict: &str) -> Exit {
    match verdict {
        "passed" => Exit::Ok,
        "failed" => Exit::DrillFailed,
        "aborted" => Exit::DrillAborted,
        _ => Exit::DrillInconclusive,
    }
}

fn list_drills(output: &mut Output) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 2] = [Column::key("DRILL"), Column::main("WHAT").wrapping()];
    let drills: Vec<_> = built_in().collect();
    output.print_document(
        || json!({ "drills": drills.iter().map(|drill| json!({ "name": drill.name, "about": drill.about })).collect::<Vec<_>>() }),
        |layout| {
            let rows = drills.iter().map(|drill| vec![drill.name.clone(), drill.about.clone()]);
            layout.table(&COLUMNS, rows.collect())
        },
    )?;
    Ok(Exit::Ok)
}

fn compare_reports(output: &mut Output, dir: &Path) -> Result<Exit, Failure> {
    let reports = Report::read_summaries(dir).map_err(|error| {
        Failure::new(Exit::NotFound, format!("Cannot read the reports: {error}")).with_field(dir.display().to_string())
    })?;
    output.print_document(
        || json!({ "reports": reports }),
        |layout| match reports.is_empty() {
            true => "No reports found.".to_owned(),
            false => Summary::table(&reports, layout),
        },
    )?;
    Ok(Exit::Ok)
}
