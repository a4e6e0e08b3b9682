//! `portcullis hold`.

use clap::Subcommand;
use portcullis_domain::equipment::EquipmentId;
use portcullis_proto::v1;
use serde_json::json;

use super::inspection::equipment;
use super::json::to_json;
use super::request::{RequestOptions, context, encode, report};
use super::rule::with_option;
use super::words;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, remark};

/// `portcullis hold`.
#[derive(Debug, Clone, Subcommand)]
pub enum HoldCommand {
    /// Put a container on hold, at any stage or before it is announced. Lifting the hold takes two officers.
    #[command(after_help = "\
Example:
  portcullis hold place MSKU1234565 --reason \"tip-off: false floor\"")]
    Place {
        /// Container number.
        container: String,
        /// Why. Kept in the personal data store; terminal systems do not see it.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the containers that are on hold.
    #[command(after_help = "\
Example:
  portcullis hold ls")]
    Ls,
    /// Lift a hold. It takes effect when a second officer runs the same command.
    #[command(after_help = "\
Example:
  portcullis hold lift MSKU1234565 --reason \"examined, nothing found\"")]
    Lift {
        /// Container number.
        container: String,
        /// Reason, kept in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: HoldCommand) -> Result<Exit, Failure> {
    match command {
        HoldCommand::Place {
            container,
            reason,
            options,
        } => {
            let (container, context) = (equipment(&container)?, context(&options, None)?);
            let request = v1::PlaceHoldRequest {
                context: encode(&context),
                equipment_id: container.to_string(),
                reason,
            };
            let placed = cluster.ask(&request).await.map_err(with_option)?;
            let done = match placed.inspection {
                Some(inspection) => format!("{container} (insp-{inspection}) is on hold"),
                None => {
                    warn_of_typo(&container);
                    format!("{container} is on hold; it is not announced yet")
                }
            };
            let more = json!({ "equipment_id": request.equipment_id, "inspection": placed.inspection });
            report(output, placed.applied, &context, more, &done)
        }
        HoldCommand::Ls => list(cluster, output).await,
        HoldCommand::Lift {
            container,
            reason,
            options,
        } => {
            let (container, context) = (equipment(&container)?, context(&options, None)?);
            let request = v1::LiftHoldRequest {
                context: encode(&context),
                equipment_id: container.to_string(),
                reason,
            };
            let lifted = cluster.ask(&request).await.map_err(with_option)?;
            let done = match lifted.awaits_officer {
                true => format!("{container} stays on hold until a second officer runs the same command"),
                false => format!(
                    "The hold on {container} is lifted; if it is at the stage held, release it with `inspection adjudicate`"
                ),
            };
            let more = json!({ "equipment_id": request.equipment_id, "awaits_officer": lifted.awaits_officer });
            report(output, lifted.applied, &context, more, &done)
        }
    }
}

/// A hold on a mistyped number would wait for a container that never comes.
fn warn_of_typo(container: &EquipmentId) {
    if !container.findings().is_empty() {
        remark(format!(
            "warning: {container} is not a valid ISO 6346 number; check it for a typing error"
        ));
    }
}

async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let mut request = v1::ListHoldsRequest {
        after: String::new(),
        consistency: v1::Consistency::Quorum.into(),
    };
    let mut listed = cluster.ask(&request).await?;
    while let Some(last) = listed.holds.last().filter(|_| listed.more) {
        request.after.clone_from(&last.equipment_id);
        let page = cluster.ask(&request).await?;
        listed.holds.extend(page.holds);
        listed.more = page.more;
    }
    output.document(
        || to_json("ListHoldsResponse", &listed),
        |layout| table(&listed.holds, layout),
    )?;
    Ok(Exit::Ok)
}

fn table(holds: &[v1::ContainerHold], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("CONTAINER"),
        Column::extra("INSPECTION"),
        Column::main("STAGE"),
        Column::extra("SINCE"),
        Column::main("OFFICER"),
        Column::key("REASON").prose(),
    ];
    if holds.is_empty() {
        return "No containers are on hold.".to_owned();
    }
    let rows = holds.iter().map(|hold| {
        vec![
            hold.equipment_id.clone(),
            or_dash(hold.inspection.map(|number| format!("insp-{number}"))),
            hold.inspection
                .map_or_else(|| "not announced".to_owned(), |_| words::stage(hold.stage)),
            layout.time(hold.placed_at_ms),
            hold.placed_by.clone(),
            hold.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
