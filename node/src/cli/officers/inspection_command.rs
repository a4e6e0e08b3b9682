//! `portcullis inspection`: its subcommands, and the dispatch to their handlers.

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_proto::v1;

use super::amend::AmendArgs;
use super::casework::CaseworkCommand;
use super::examination::ExaminationCommand;
use super::ruling::Ruling;
use super::search::SearchArgs;
use super::visit::{CollectorArgs, VisitCommand};
use super::{amend, casework, examination, inspection, readings, ruling, search, visit};
use crate::cli::common::request::RequestOptions;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis inspection`.
#[derive(Debug, Clone, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "parsed once")]
pub enum InspectionCommand {
    /// List open inspections.
    #[command(after_help = "\
Example:
  portcullis inspection ls --stage under_review,held --limit 0")]
    Ls {
        /// Only inspections at this stage, such as queued or under_review. Repeat or separate with commas.
        #[arg(long, value_delimiter = ',')]
        stage: Vec<String>,
        /// Only container IDs with this prefix.
        #[arg(long, value_name = "PREFIX")]
        equipment: Option<String>,
        /// Only inspections at this terminal.
        #[arg(long)]
        terminal: Option<String>,
        /// Only released containers in the port with a check that failed or was not made. Needs a customs role.
        #[arg(long)]
        unpassed_checks: bool,
        /// Maximum results (0 = all).
        #[arg(long, default_value_t = 100)]
        limit: usize,
    },
    /// Search open and closed inspections, newest first. All conditions must hold.
    #[command(after_help = "\
Examples:
  portcullis inspection search 4565
  portcullis inspection search bananas
  portcullis inspection search --goods \"used tyre\" --origin CN,VN --since 7d
  portcullis inspection search --hs 24 --tier review,exam --outcome released
  portcullis inspection search --vessel \"Nordic Star\" --voyage 042W --direction import")]
    Search(SearchArgs),
    /// Show an inspection's key facts and its unmet release conditions.
    Show {
        /// Inspection number, or the ID of a container in the port.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Treat the target as a container ID, even if it has only digits.
        #[arg(long)]
        container: bool,
        /// Also print parties, evidence, all scores and the timeline. JSON output always includes them.
        #[arg(long, short = 'v')]
        full: bool,
    },
    /// Save an inspection's raw readings, as signed by the devices.
    ///
    /// Writes two files for each device and pass: NAME.readings, whose SHA-256 is the digest in the decision log, and
    /// NAME.jsonl with one reading per line.
    #[command(after_help = "\
Example:
  portcullis inspection readings 126 --to readings-126")]
    Readings {
        /// Inspection number, or the ID of a container in the port.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Output directory; created if it does not exist.
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
    /// Record an officer's decision about a container that is under review, held or released.
    ///
    /// `inspection show` lists the unmet release conditions. A release is refused while a hold, an examination, a
    /// watch-list hit or a missing manifest is unresolved. A release requires two officers after a find, a radiation
    /// alarm or an NQR alarm, and while an ordered NQR check is pending.
    ///
    /// In an emergency, --alone decides without a second officer. Such a release also overrides a watch-list hit and a
    /// missing manifest, but never a hold or an examination. It raises an alarm that lists the overridden conditions.
    /// Another person must acknowledge the alarm.
    #[command(after_help = "\
Examples:
  portcullis inspection adjudicate 126 release --reason \"seal and papers checked\"
  portcullis inspection adjudicate 127 release --alone --reason \"fire in the stack\"")]
    Adjudicate {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Decision.
        ruling: Ruling,
        /// Reason, as an erasable note. A standard reason that contradicts the decision or a recorded find is rejected.
        #[arg(long)]
        reason: String,
        /// Emergency: decide without a second officer, overriding a watch-list hit or a missing manifest. Raises an
        /// alarm.
        #[arg(long)]
        alone: bool,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the cases that need an officer's decision, most urgent first.
    Queue {
        /// Only at this terminal.
        #[arg(long)]
        terminal: Option<String>,
        /// Maximum results.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=500))]
        limit: u32,
        /// Only the cases that are reserved for you; see `whoami`.
        #[arg(long)]
        mine: bool,
        /// Only the cases that are past their deadline.
        #[arg(long)]
        overdue: bool,
    },
    /// Reserve a case so that no other officer starts on it.
    #[command(after_help = "\
Example:
  portcullis inspection reserve 126 --minutes 15")]
    Reserve {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Length of the reservation; 0 cancels it.
        #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(0..=60))]
        minutes: u64,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Authorize a seized container to leave the port without an alarm. The seizing officer cannot authorize this.
    AuthorizeRemoval {
        /// Inspection number, or container ID.
        #[arg(value_name = "ID|CONTAINER")]
        target: String,
        /// Order that authorizes the removal, kept as an erasable note.
        #[arg(long)]
        reason: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Amend the pre-arrival notice of a container.
    #[command(after_help = "\
Examples:
  portcullis inspection amend MSKU1234565 --terminal T2 --priority 5
  portcullis inspection amend MSKU1234565 --declaration corrected.xml")]
    Amend(AmendArgs),
    /// Withdraw the pre-arrival notice of a container that will not arrive.
    Withdraw {
        /// Container ID.
        container: String,
        /// Reason, kept as an erasable note.
        #[arg(long)]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Report that a container has left the port.
    Depart {
        /// Container ID.
        container: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Record that a container left through a gate, whether or not it was cleared to leave.
    #[command(after_help = "\
Example:
  portcullis inspection exit MSKU1234565 --haulier \"Road Freight\" --plate HH-AB-123 --driver 4711 --identity-check passed")]
    Exit {
        /// Container ID.
        container: String,
        /// Name of the gate.
        #[arg(long, default_value = "")]
        gate: String,
        /// The haulier, driver and vehicle that collected the container.
        #[command(flatten)]
        collector: CollectorArgs,
        /// Treat the ID as a container ID, even if it has only digits.
        #[arg(long = "container")]
        as_container: bool,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Referrals and examination records.
    #[command(flatten)]
    Examination(ExaminationCommand),
    /// Notes and reassignment.
    #[command(flatten)]
    Casework(CaseworkCommand),
    /// Arrivals, permits to move and closing.
    #[command(flatten)]
    Visit(VisitCommand),
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: InspectionCommand) -> Result<Exit, Failure> {
    match command {
        InspectionCommand::Casework(command) => Box::pin(casework::run(cluster, output, command)).await,
        InspectionCommand::Examination(command) => Box::pin(examination::run(cluster, output, command)).await,
        InspectionCommand::Visit(command) => Box::pin(visit::run(cluster, output, command)).await,
        InspectionCommand::Search(args) => search::run(cluster, output, args).await,
        InspectionCommand::Ls {
            stage,
            equipment,
            terminal,
            unpassed_checks,
            limit,
        } => {
            let filter = inspection::ListFilter {
                stages: stage,
                equipment,
                terminal,
                unpassed_checks,
                limit,
            };
            inspection::ls(cluster, output, filter).await
        }
        InspectionCommand::Show {
            target,
            container,
            full,
        } => inspection::show(cluster, output, inspection::parse_target(&target, container)?, full).await,
        InspectionCommand::Readings { target, to } => {
            readings::save(cluster, output, inspection::parse_target(&target, false)?, &to).await
        }
        InspectionCommand::Adjudicate {
            target,
            ruling,
            reason,
            alone: emergency,
            options,
        } => {
            let target = inspection::parse_target(&target, false)?;
            let ruling = ruling::RulingRequest {
                ruling,
                reason,
                emergency,
            };
            ruling::adjudicate(cluster, output, target, ruling, &options).await
        }
        InspectionCommand::Queue {
            terminal,
            limit,
            mine,
            overdue,
        } => {
            let mut request = v1::ListCasesRequest {
                terminal: terminal.unwrap_or_default(),
                limit,
                overdue,
                ..Default::default()
            };
            if mine {
                request.reserved_by = crate::cli::getting_started::whoami::fetch_login(cluster).await?.name;
            }
            ruling::queue(cluster, output, request).await
        }
        InspectionCommand::Reserve {
            target,
            minutes,
            options,
        } => {
            let target = inspection::parse_target(&target, false)?;
            ruling::reserve(cluster, output, target, minutes, &options).await
        }
        InspectionCommand::AuthorizeRemoval {
            target,
            reason,
            options,
        } => {
            ruling::authorize_removal(
                cluster,
                output,
                inspection::parse_target(&target, false)?,
                reason,
                &options,
            )
            .await
        }
        InspectionCommand::Amend(args) => amend::amend(cluster, output, args).await,
        InspectionCommand::Withdraw {
            container,
            reason,
            options,
        } => amend::withdraw(cluster, output, &container, reason, &options).await,
        InspectionCommand::Exit {
            container,
            gate,
            collector,
            as_container,
            options,
        } => {
            if !as_container {
                inspection::reject_inspection_number(cluster, &container).await?;
            }
            inspection::record_exit(cluster, output, &container, gate, collector.into_request(), &options).await
        }
        InspectionCommand::Depart { container, options } => {
            inspection::depart(cluster, output, &container, &options).await
        }
    }
}
