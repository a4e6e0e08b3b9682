//! `portcullis audit`: exports a period or a case, and verifies the export offline.

mod export;
mod files;
mod summary;
mod text;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use portcullis_audit::{FileError, Pack, Report};
use portcullis_tlog::Checkpoint;

use super::trust::{self, TrustArgs};
use crate::cli::GlobalOptions;
use crate::cli::common::time_bound::TimeBound;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// `portcullis audit`.
#[derive(Debug, Clone, Subcommand)]
pub enum AuditCommand {
    /// Write a period, or one case as an evidence pack, with its proofs and a readable summary.
    #[command(after_help = "\
Examples:
  portcullis audit export --case 41 --to case-41
  portcullis audit export --since 2026-11-01 --until 2026-11-30 --no-readings --no-personal-data --to november")]
    Export(AuditExportArgs),
    /// Check an export without a cluster: signatures, consistency, draws, selections, conclusions and approvals.
    #[command(after_help = "\
Exit code 12 means that verification failed, and 1 that the directory is not a pack.

Examples:
  portcullis audit verify november --key port.vkey --checkpoint october.checkpoint")]
    Verify(AuditVerifyArgs),
}

/// `portcullis audit export`.
#[derive(Debug, Clone, Args)]
pub struct AuditExportArgs {
    /// Directory to create for the pack.
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Export one case: an inspection number, or a container number for its latest visit.
    #[arg(long, value_name = "INSPECTION", conflicts_with_all = ["since", "until"])]
    case: Option<String>,
    /// Start of the period: a date, an age such as 7d, or a time (UTC unless it has an offset). Earlier log entries are
    /// included without their files.
    #[arg(long, value_name = "DATE", value_parser = TimeBound::parse_start)]
    since: Option<TimeBound>,
    /// The last day of the period, or the time at which it ends; by default now.
    #[arg(long, value_name = "DATE", value_parser = TimeBound::parse_end)]
    until: Option<TimeBound>,
    /// Leave out original documents, names of parties, notes, erasable reasons, photos and watch-list hits. Officers' names remain.
    #[arg(long)]
    no_personal_data: bool,
    /// Leave out raw readings, which take megabytes for each scan.
    #[arg(long)]
    no_readings: bool,
    /// With --case, also include documents and notes that name other containers, such as a vessel's manifest.
    #[arg(long, requires = "case", conflicts_with = "no_personal_data")]
    shared_documents: bool,
    /// An earlier checkpoint saved by the recipient; adds a proof that the log extends it. Repeatable.
    #[arg(long, value_name = "FILE")]
    checkpoint: Vec<PathBuf>,
    /// Have the configured witnesses cosign the pack's checkpoint.
    #[arg(long)]
    cosigned: bool,
}

/// `portcullis audit verify`.
#[derive(Debug, Clone, Args)]
pub struct AuditVerifyArgs {
    /// The directory of the pack.
    pack: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// An earlier checkpoint that you saved; the log must extend it. Repeatable.
    #[arg(long, value_name = "FILE")]
    checkpoint: Vec<PathBuf>,
    /// Write a new HTML summary from the verified contents. The one in the pack is not signed.
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, command: &AuditCommand) -> Result<Exit, Failure> {
    match command {
        AuditCommand::Verify(args) => verify(output, args),
        AuditCommand::Export(args) => {
            let cluster = global.cluster()?;
            // Dropping the export deletes what it has written.
            let report = tokio::select! {
                report = Box::pin(export::write_pack(&cluster, args)) => report?,
                () = portcullis_client::signal::shutdown_signal() => return Ok(Exit::Interrupted),
            };
            output.print_document(
                || serde_json::json!({ "pack": args.to.display().to_string(), "self_check": report }),
                |layout| text::render_export(&args.to, &report, layout),
            )?;
            exit_status(&report, "the pack was written, but it fails its own verification")
        }
    }
}

fn verify(output: &mut Output, args: &AuditVerifyArgs) -> Result<Exit, Failure> {
    let (trust, checkpoints) = (args.trust.load()?, read_checkpoints(&args.checkpoint)?);
    let pack = Pack::open(&args.pack).map_err(file_failure)?;
    let (report, case) = portcullis_audit::verify(&pack, trust.as_ref(), &checkpoints);
    if let Some(file) = &args.summary {
        crate::cli::files::write(file, summary::render_html(&pack, &report, case.as_ref()))?;
    }
    output.print_document(
        || serde_json::json!(report),
        |layout| text::render_verification(&report, layout),
    )?;
    if trust.is_none() {
        print_stderr(trust::UNTRUSTED_WARNING);
    }
    exit_status(&report, "the pack fails the audit")
}

fn exit_status(report: &Report, failure_message: &str) -> Result<Exit, Failure> {
    match report.problems.first() {
        None => Ok(Exit::Ok),
        Some(problem) => Err(Failure::new(
            Exit::VerificationFailed,
            format!("{failure_message}: {}", text::describe_problem(problem)),
        )),
    }
}

fn read_checkpoints(files: &[PathBuf]) -> Result<Vec<Checkpoint>, Failure> {
    let read = |file: &Path| Ok(trust::read_checkpoint(file)?.checkpoint().clone());
    files.iter().map(|file| read(file)).collect()
}

fn file_failure(error: FileError) -> Failure {
    crate::cli::files::failure(&error.path, error.why)
}
