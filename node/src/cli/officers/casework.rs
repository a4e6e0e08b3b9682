//! `portcullis inspection note`, `notes`, `retract-note` and `reassign`.

use clap::Subcommand;
use portcullis_proto::v1;
use serde_json::json;

use super::examination::TargetArg;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// The subcommands of `portcullis inspection` for handing a case over.
#[derive(Debug, Clone, Subcommand)]
pub enum CaseworkCommand {
    /// Add a note for other officers to an open inspection.
    #[command(after_help = "\
Example:
  portcullis inspection note 126 \"the broker sends the packing list at 14:00\"")]
    Note {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Text of the note. It is saved in the personal data store and is not visible to terminal systems.
        text: String,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the notes and image marks of an inspection.
    #[command(after_help = "\
Example:
  portcullis inspection notes 126")]
    Notes {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
    },
    /// Retract one of your own notes. It stays in the record, flagged as retracted.
    #[command(after_help = "\
Example:
  portcullis inspection retract-note 126 1450")]
    RetractNote {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// The note's number, as `inspection notes` lists it.
        note: u64,
        /// Request options; the principal is the officer.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Reserve a case for another officer for an hour, overriding any existing reservation. For senior officers.
    #[command(after_help = "\
Example:
  portcullis inspection reassign 126 --to person/ana")]
    Reassign {
        /// The inspection.
        #[command(flatten)]
        target: TargetArg,
        /// Officer to assign the case to. If omitted, the case returns to the queue.
        #[arg(long, value_name = "NAME")]
        to: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: CaseworkCommand) -> Result<Exit, Failure> {
    match command {
        CaseworkCommand::Note { target, text, options } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::AddNoteRequest {
                context: to_proto_context(&context),
                inspection,
                text,
                mark: None,
            };
            let applied = cluster.call(&request).await?.applied;
            let message = format!("Added the note to insp-{inspection}");
            print_receipt(output, applied, &context, json!({ "inspection": inspection }), &message)
        }
        CaseworkCommand::Notes { target } => {
            let request = v1::GetCaseworkRequest {
                inspection: target.resolve(cluster).await?,
                consistency: v1::Consistency::Quorum.into(),
            };
            let casework = cluster.call(&request).await?;
            output.print_document(
                || to_json("GetCaseworkResponse", &casework),
                |layout| notes_table(&casework.notes, layout),
            )?;
            Ok(Exit::Ok)
        }
        CaseworkCommand::RetractNote { target, note, options } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::RetractNoteRequest {
                context: to_proto_context(&context),
                inspection,
                note,
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "inspection": inspection, "note": note });
            print_receipt(
                output,
                applied,
                &context,
                extra_fields,
                &format!("Note {note} is retracted"),
            )
        }
        CaseworkCommand::Reassign { target, to, options } => {
            let (context, inspection) = (build_context(&options, None)?, target.resolve(cluster).await?);
            let request = v1::ReassignInspectionRequest {
                context: to_proto_context(&context),
                inspection,
                to: to.clone().unwrap_or_default(),
            };
            let applied = cluster.call(&request).await?.applied;
            let message = match request.to.trim() {
                "" => format!("insp-{inspection} is back in the queue"),
                to => format!("insp-{inspection} is reserved for {to}"),
            };
            print_receipt(
                output,
                applied,
                &context,
                json!({ "inspection": inspection, "to": to }),
                &message,
            )
        }
    }
}

fn notes_table(notes: &[v1::CaseNote], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("NOTE").numeric(),
        Column::main("TIME"),
        Column::key("OFFICER"),
        Column::key("TEXT").wrapping(),
    ];
    if notes.is_empty() && !layout.is_csv() {
        return "No notes.".to_owned();
    }
    let rows = notes.iter().map(|note| {
        let retracted = if note.retracted { "(retracted) " } else { "" };
        let mark = if note.mark.is_some() {
            "(mark on the X-ray image) "
        } else {
            ""
        };
        let text = format!("{retracted}{mark}{}", note.text);
        vec![
            note.entry.to_string(),
            layout.format_time(note.at_ms),
            note.by.clone(),
            text,
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
