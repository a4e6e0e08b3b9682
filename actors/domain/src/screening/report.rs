//! What the port reports about a container besides its declarations, and the facts that accumulate from both (P22).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{SourceId, TerminalId, Timestamp};
use crate::freight::manifest::Announcement;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{ArrivalMode, BillNo, references_in};
use crate::screening::inspection::Inspection;

/// What a report says has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReportKind {
    /// A plan, order, manifest or declaration that changes no declaration.
    Document,
    /// A document that another one has displaced, and that its sender has not revised.
    Displaced,
    /// It was discharged.
    Discharge,
    /// It came in by road or rail.
    GateIn,
    /// It left by road or rail.
    GateOut,
    /// It was loaded.
    Loading,
    /// It was not on board.
    Shortlanded,
    /// It moved in another port.
    Elsewhere,
    /// A document that names it was refused.
    Refused,
}

canonical!(enum ReportKind {
    1 => Document, 2 => Displaced, 3 => Discharge, 4 => GateIn, 5 => GateOut, 6 => Loading, 7 => Shortlanded,
    8 => Elsewhere, 9 => Refused
});

impl ReportKind {
    /// The word in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Document => "document",
            Self::Displaced => "displaced",
            Self::Discharge => "discharge",
            Self::GateIn => "gate_in",
            Self::GateOut => "gate_out",
            Self::Loading => "loading",
            Self::Shortlanded => "shortlanded",
            Self::Elsewhere => "elsewhere",
            Self::Refused => "refused",
        }
    }

    /// The kind of a document that was announced.
    pub fn of(document: &PackedManifest) -> Self {
        match document.routing().arrived {
            Some(ArrivalMode::Discharge) => Self::Discharge,
            Some(ArrivalMode::GateIn) => Self::GateIn,
            None => Self::Document,
        }
    }

    /// Whether it is about this port, and was not refused.
    pub(crate) fn is_accepted(self) -> bool {
        !matches!(self, Self::Elsewhere | Self::Refused)
    }

    /// Whether the container has left its terminal.
    pub fn is_exit(self) -> bool {
        matches!(self, Self::GateOut | Self::Loading)
    }
}

/// One document's word on one container. It needs cluster version 5.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// What has happened.
    pub kind: ReportKind,
    /// The terminal that it was sent for.
    pub terminal: TerminalId,
    /// What it says, with the time of the move among the routing's details. The log holds its parties sealed.
    pub content: PackedManifest,
    /// The gate or vessel of an exit, the other port, or the reason code of a refusal. It names no person.
    pub remark: String,
}

canonical!(struct Report { kind, terminal, content, remark });

impl Report {
    pub(crate) fn of(announcement: &Announcement) -> Self {
        Self {
            kind: ReportKind::of(&announcement.manifest),
            terminal: announcement.terminal.clone(),
            content: announcement.manifest.clone(),
            remark: String::new(),
        }
    }

    /// The time of its move, if it states one.
    pub fn moved_at(&self) -> Option<Timestamp> {
        self.content.routing.details.moved_at
    }
}

/// A report as its visit keeps it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedReport {
    /// The report.
    pub report: Arc<Report>,
    /// The source of the request that recorded it.
    pub source: SourceId,
    /// When it was recorded.
    pub at: Timestamp,
}

canonical!(struct RecordedReport { report, source, at });

/// The contents of the reports that are about this port, and were not refused.
pub(crate) fn accepted(reports: &[RecordedReport]) -> impl Iterator<Item = &PackedManifest> {
    reports
        .iter()
        .filter(|one| one.report.kind.is_accepted())
        .map(|one| &one.report.content)
}

/// Every value in a document that may be the number of a bill, whatever field it stands in.
pub(crate) fn possible_bills(document: &PackedManifest) -> impl Iterator<Item = BillNo> {
    let routing = &document.routing;
    let descriptions = document.goods.iter().map(|item| &item.description);
    let texts = descriptions.chain(&document.seals).chain(&routing.details.vessels);
    let keys = texts
        .flat_map(|text| references_in(text))
        .chain(routing.details.references.iter().cloned());
    keys.filter_map(|key| BillNo::new(&key).ok())
        .chain(routing.bills.iter().map(|bill| bill.number.clone()))
}

impl Inspection {
    /// Its declarations, then the contents of its reports. Holds, watch lists and rules test all of them.
    pub fn documents(&self) -> impl Iterator<Item = &PackedManifest> {
        self.each_declaration().iter().chain(self.reported())
    }

    fn reported(&self) -> impl Iterator<Item = &PackedManifest> {
        let here = self
            .reports
            .iter()
            .filter(|one| one.report.kind != ReportKind::Elsewhere);
        here.map(|one| &one.report.content)
    }

    /// Its documents without the refused ones.
    pub(crate) fn accepted_documents(&self) -> impl Iterator<Item = &PackedManifest> {
        self.each_declaration().iter().chain(accepted(&self.reports))
    }

    /// Whether a document reports a move that is no later than the last one known.
    pub(crate) fn has_moved_since(&self, document: &PackedManifest) -> bool {
        let mut times = self.accepted_documents().filter_map(|one| one.routing.details.moved_at);
        document
            .routing
            .details
            .moved_at
            .is_some_and(|moved_at| times.any(|known| moved_at <= known))
    }

    /// The documents that only cluster version 5 can have recorded, so that earlier selections re-derive without them.
    pub(crate) fn detailed_documents(&self) -> impl Iterator<Item = &PackedManifest> {
        let declarations = self.each_declaration().iter().filter(|one| one.has_details());
        declarations.chain(self.reported())
    }

    /// Every value in its documents that may be the number of a bill, whatever field it stands in.
    pub fn possible_bills(&self) -> BTreeSet<BillNo> {
        let bills = self.routing().bills.into_iter().map(|bill| bill.number);
        bills.chain(self.documents().flat_map(possible_bills)).collect()
    }

    /// Whether a document about it was refused, and none of that format has been accepted since.
    pub(crate) fn open_refusal(&self) -> Option<&Report> {
        let format = |report: &Report| report.content.document.as_ref().map(|one| one.format.clone());
        let mut accepted = BTreeSet::new();
        let mut latest_first = self.reports.iter().rev().map(|one| &*one.report);
        latest_first.find(|report| match (report.kind, format(report)) {
            (ReportKind::Refused, None) => accepted.is_empty(),
            (ReportKind::Refused, format) => !accepted.contains(&format),
            (ReportKind::Document | ReportKind::Discharge | ReportKind::GateIn, format) => {
                accepted.insert(format);
                false
            }
            _ => false,
        })
    }
}
