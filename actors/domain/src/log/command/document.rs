//! The commands that apply a document, one for each container.

use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{Digest, InspectionNo, TerminalId, Timestamp};
use crate::base::text::Text;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Announcement;
use crate::freight::routing::BillNo;
use crate::screening::report::Report;
use crate::screening::visit::Collector;

/// A step in applying a document.
///
/// Except for [`Self::Begin`], the node derives the request id from the document's digest, and that id alone identifies the
/// command: a document is applied once, whoever sends it and however a later release reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DocumentCommand {
    /// Binds the caller's request id to its request. Changes nothing else.
    Begin {
        /// The terminal that the caller needs a role at.
        terminal: TerminalId,
        /// The digest of the document and the options.
        request: Digest,
    },
    /// Announces a container, or changes what is declared about it.
    Declare {
        /// The container and what the document says about it.
        announcement: Announcement,
        /// What that does to an earlier version of the document.
        revision: Revision,
    },
    /// Retracts what an earlier message said about a container.
    Cancel {
        /// The container.
        equipment: EquipmentId,
        /// The reference of that message.
        reference: Text,
    },
    /// A gate-out report.
    Exit {
        /// The container.
        equipment: EquipmentId,
        /// The gate.
        gate: String,
        /// It was reported as empty.
        empty: bool,
        /// The move was no later than this, if the report has a time.
        latest: Option<Timestamp>,
    },
    /// A gate-out report that says who collected the container. It needs cluster version 4.
    GateOut {
        /// The container.
        equipment: EquipmentId,
        /// The gate.
        gate: String,
        /// It was reported as empty.
        empty: bool,
        /// The move was no later than this, if the report has a time.
        latest: Option<Timestamp>,
        /// Who took it.
        collector: Collector,
    },
    /// Links the stored original to inspections.
    Store(StoredDocument),
    /// Marks the document, or a part of it, as dealt with. Changes nothing else.
    End,
    /// A vessel report lists the container as restowed or remaining on board. It needs cluster version 4.
    Restow(EquipmentId),
    /// A report that opens no visit. It needs cluster version 5, as do the following, and replaces the two kinds of gate-out.
    Report(Box<ReportCommand>),
    /// Retracts some of the consignments that an earlier message declared for a container.
    CancelBills {
        /// The container.
        equipment: EquipmentId,
        /// The reference of that message.
        reference: Text,
        /// The bills of the consignments.
        bills: Vec<BillNo>,
    },
    /// Tells customs that a document was refused, in whole or in part.
    Refuse {
        /// The terminal that it was sent for.
        terminal: TerminalId,
        /// Its digest.
        document: Digest,
        /// How much was refused. It quotes nothing but container numbers and reason codes.
        what: String,
    },
}

canonical!(enum DocumentCommand {
    1 => Begin { terminal, request }, 2 => Declare { announcement, revision }, 3 => Cancel { equipment, reference },
    4 => Exit { equipment, gate, empty, latest }, 5 => Store(document), 6 => End,
    7 => GateOut { equipment, gate, empty, latest, collector }, 8 => Restow(equipment), 9 => Report(command),
    10 => CancelBills { equipment, reference, bills }, 11 => Refuse { terminal, document, what }
});

/// An exit, a change of status, a move in another port, a shortlanded container, or one that a refused document names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportCommand {
    /// The container.
    pub equipment: EquipmentId,
    /// What is reported.
    pub report: Report,
    /// Who took it, at a gate-out.
    pub collector: Collector,
    /// What was odd about the document.
    pub findings: Vec<Finding>,
}

canonical!(struct ReportCommand { equipment, report, collector, findings });

/// How a manifest relates to an earlier one with the same reference. Without such a one, each announces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revision {
    /// It is a first version or a copy: the earlier one stays, and differences are findings.
    Original,
    /// It takes the earlier one's place.
    Replacement,
    /// Its goods and parties are added to the earlier one's.
    Addition,
    /// It replaces the consignments whose bills it names, and the others stay. It needs cluster version 5.
    Change,
}

canonical!(enum Revision { 1 => Original, 2 => Replacement, 3 => Addition, 4 => Change });

/// An original in the personal data store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredDocument {
    /// SHA-256 of its bytes, which is also the id of its record.
    pub digest: Digest,
    /// The commitment to the record that lists the names in it, if it has any.
    pub names: Option<Digest>,
    /// Inspections that it concerns. They determine its retention.
    pub inspections: Vec<(InspectionNo, EquipmentId)>,
}

canonical!(struct StoredDocument { digest, names, inspections });

impl DocumentCommand {
    /// Whether its request id alone identifies it.
    pub(crate) fn is_content_addressed(&self) -> bool {
        !matches!(self, Self::Begin { .. })
    }
}
