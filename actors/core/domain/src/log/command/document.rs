//! The commands that apply a submitted document to the ledger. A document yields one command for each of its
//! containers.

use super::table::external_commands;
use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{Digest, InspectionNo, TerminalId, Timestamp};
use crate::base::text::Text;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Announcement;
use crate::freight::routing::BillNo;
use crate::screening::report::Report;
use crate::screening::visit::Collector;

external_commands! {
    /// A step in applying a document.
    ///
    /// Except for [`Self::Begin`] and [`Self::RememberColumns`], the node derives the request id from the document's
    /// digest, and that id alone identifies the command. A document is therefore applied only once, even if another
    /// sender submits it or a later release parses it differently.
    DocumentCommand {
        /// Associates the caller's request id with the request's digest, so that the id cannot be reused for another
        /// request. Changes nothing else.
        1 => Begin since V3 via "DocumentService/SubmitDocument" {
            /// The terminal at which the caller must have a role.
            terminal: TerminalId,
            /// The digest of the document and the options.
            request: Digest,
        },
        /// Announces a container or updates its declaration.
        2 => Declare
            since { if *revision == Revision::Change { V5 } else { V3 } } via "DocumentService/SubmitDocument"
        {
            /// The container and its declared data.
            announcement: Announcement,
            /// How this affects an earlier version of the document.
            revision: Revision,
        },
        /// Retracts an earlier message's declaration for a container.
        3 => Cancel since V3 via "DocumentService/SubmitDocument" {
            /// The container.
            equipment: EquipmentId,
            /// The reference of that message.
            reference: Text,
        },
        /// A gate-out report.
        4 => Exit since V3 via "DocumentService/SubmitDocument" {
            /// The container.
            equipment: EquipmentId,
            /// The gate.
            gate: String,
            /// Whether the container was reported as empty.
            empty: bool,
            /// The latest possible time of the move, if the report has a time.
            latest: Option<Timestamp>,
        },
        /// A gate-out report that also identifies who picked the container up.
        7 => GateOut since V4 via "DocumentService/SubmitDocument" {
            /// The container.
            equipment: EquipmentId,
            /// The gate.
            gate: String,
            /// Whether the container was reported as empty.
            empty: bool,
            /// The latest possible time of the move, if the report has a time.
            latest: Option<Timestamp>,
            /// The haulier, driver and vehicle that collected the container.
            collector: Collector,
        },
        /// Links the original document, which is in the personal data store, to its inspections.
        5 => Store since V3 via "DocumentService/SubmitDocument" (document: StoredDocument),
        /// Marks the document, or a part of it, as processed. Changes nothing else.
        6 => End since V3 via "DocumentService/SubmitDocument",
        /// A vessel report lists the container as restowed or remaining on board.
        8 => Restow since V4 via "DocumentService/SubmitDocument" (equipment: EquipmentId),
        /// A report that opens no visit. Supersedes `Exit` and `GateOut`. This and the following variants need cluster
        /// version 5.
        9 => Report since V5 via "DocumentService/SubmitDocument" (command: Box<ReportCommand>),
        /// Retracts some of the consignments that an earlier message declared for a container.
        10 => CancelBills since V5 via "DocumentService/SubmitDocument" {
            /// The container.
            equipment: EquipmentId,
            /// The reference of that message.
            reference: Text,
            /// The bills of the consignments.
            bills: Vec<BillNo>,
        },
        /// Notifies customs that a document was refused, in whole or in part.
        11 => Refuse since V5 via "DocumentService/SubmitDocument" {
            /// The terminal that the document was submitted for.
            terminal: TerminalId,
            /// The document's digest.
            document: Digest,
            /// A summary of the refused parts. Quotes only container numbers and reason codes.
            what: String,
        },
        /// Sets or clears the meaning of list headers, which are given by their digests.
        20 => RememberColumns since V7 via "DocumentService/SubmitDocument" (choices: Vec<(Digest, Option<String>)>),
    }
}

/// A report about a container: an exit, a status change, a move in another port, a short landing (the container was not
/// on board), or a mention in a refused document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportCommand {
    /// The container.
    pub equipment: EquipmentId,
    /// The content of the report.
    pub report: Report,
    /// The collector, for a gate-out.
    pub collector: Collector,
    /// Findings from parsing the document.
    pub findings: Vec<Finding>,
}

canonical!(struct ReportCommand { equipment, report, collector, findings });

/// How a manifest relates to an earlier one with the same reference. If there is no earlier manifest, every variant
/// acts as an announcement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revision {
    /// A first version or a copy. The earlier manifest stays in force, and differences become findings.
    Original,
    /// Replaces the earlier manifest.
    Replacement,
    /// Adds goods and parties to the earlier manifest.
    Addition,
    /// Replaces only the consignments whose bills it names. Needs cluster version 5.
    Change,
}

canonical!(enum Revision { 1 => Original, 2 => Replacement, 3 => Addition, 4 => Change });

/// An original document in the personal data store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredDocument {
    /// The SHA-256 of the document, which is also its record id.
    pub digest: Digest,
    /// The salted hash of the record that lists the names in the document, if there are any.
    pub names: Option<Digest>,
    /// The related inspections, which determine how long the document is retained.
    pub inspections: Vec<(InspectionNo, EquipmentId)>,
}

canonical!(struct StoredDocument { digest, names, inspections });

impl DocumentCommand {
    /// Whether the command reports that a container has left its terminal.
    pub fn is_exit(&self) -> bool {
        match self {
            Self::Report(command) => command.report.kind.is_exit(),
            other => matches!(other, Self::Exit { .. } | Self::GateOut { .. }),
        }
    }

    /// Whether the request id alone identifies this command.
    pub fn is_content_addressed(&self) -> bool {
        !matches!(self, Self::Begin { .. } | Self::RememberColumns(_))
    }
}
