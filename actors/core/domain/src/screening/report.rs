//! Reports about a container other than its declarations, and queries over all of a visit's documents (invariant P22).

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{SourceId, TerminalId, Timestamp};
use crate::freight::manifest::Announcement;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{ArrivalMode, BillNo, references_in};
use crate::screening::inspection::Inspection;

/// The kind of event that a report describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ReportKind {
    /// A plan, order, manifest or declaration that leaves the inspection's stored declarations unchanged.
    Document,
    /// A document that was replaced by a different document, rather than revised by its sender.
    Displaced,
    /// The container was discharged from a vessel.
    Discharge,
    /// The container arrived by road or rail.
    GateIn,
    /// The container left by road or rail.
    GateOut,
    /// The container was loaded onto a vessel.
    Loading,
    /// The container was not on board.
    Shortlanded,
    /// The container was moved in another port.
    Elsewhere,
    /// A document that names the container was refused.
    Refused,
}

canonical!(enum ReportKind {
    1 => Document, 2 => Displaced, 3 => Discharge, 4 => GateIn, 5 => GateOut, 6 => Loading, 7 => Shortlanded,
    8 => Elsewhere, 9 => Refused
});

impl ReportKind {
    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns the report kind for the document in an announcement.
    pub fn of(document: &PackedManifest) -> Self {
        match document.routing().arrived {
            Some(ArrivalMode::Discharge) => Self::Discharge,
            Some(ArrivalMode::GateIn) => Self::GateIn,
            None => Self::Document,
        }
    }

    /// Returns whether the report concerns this port and was not refused.
    pub fn is_accepted(self) -> bool {
        !matches!(self, Self::Elsewhere | Self::Refused)
    }

    /// Whether the container has left its terminal.
    pub fn is_exit(self) -> bool {
        matches!(self, Self::GateOut | Self::Loading)
    }
}

/// One document's data about one container. Needs cluster version 5.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The reported event.
    pub kind: ReportKind,
    /// The terminal that the report was submitted for.
    pub terminal: TerminalId,
    /// The reported data. The time of the move is in the routing details. In the log, the parties' details are replaced
    /// by salted hashes.
    pub content: PackedManifest,
    /// Depends on `kind`: the gate or vessel for an exit, the port for `Elsewhere`, or the reason code for `Refused`.
    /// Contains no personal data.
    pub remark: String,
}

canonical!(struct Report { kind, terminal, content, remark });

impl Report {
    /// Converts an announcement into a report with the same content.
    pub fn from_announcement(announcement: &Announcement) -> Self {
        Self {
            kind: ReportKind::of(&announcement.manifest),
            terminal: announcement.terminal.clone(),
            content: announcement.manifest.clone(),
            remark: String::new(),
        }
    }

    /// Returns the time of the reported move, if given.
    pub fn moved_at(&self) -> Option<Timestamp> {
        self.content.routing.details.moved_at
    }
}

/// A report as stored in an inspection.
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
pub fn accepted_report_contents(reports: &[RecordedReport]) -> impl Iterator<Item = &PackedManifest> {
    reports
        .iter()
        .filter(|entry| entry.report.kind.is_accepted())
        .map(|entry| &entry.report.content)
}

/// Returns every value in a document that could be a bill of lading number, in any field.
pub fn possible_bills(document: &PackedManifest) -> impl Iterator<Item = BillNo> {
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
    /// Returns the declarations, followed by the contents of the reports. Holds, watch lists and rules are checked
    /// against all of them.
    pub fn documents(&self) -> impl Iterator<Item = &PackedManifest> {
        self.individual_declarations().iter().chain(self.report_contents())
    }

    fn report_contents(&self) -> impl Iterator<Item = &PackedManifest> {
        let local_reports = self
            .reports
            .iter()
            .filter(|entry| entry.report.kind != ReportKind::Elsewhere);
        local_reports.map(|entry| &entry.report.content)
    }

    /// Returns all documents that were not refused.
    pub fn accepted_documents(&self) -> impl Iterator<Item = &PackedManifest> {
        self.individual_declarations()
            .iter()
            .chain(accepted_report_contents(&self.reports))
    }

    /// Returns whether a known move is at least as recent as the move that `document` reports.
    pub fn has_moved_since(&self, document: &PackedManifest) -> bool {
        let mut times = self
            .accepted_documents()
            .filter_map(|accepted| accepted.routing.details.moved_at);
        document
            .routing
            .details
            .moved_at
            .is_some_and(|moved_at| times.any(|known| moved_at <= known))
    }

    /// Returns the declarations that have routing details, followed by the contents of the reports. Such documents
    /// exist only from cluster version 5, so they never affect the recomputation of an older selection.
    pub(crate) fn detailed_documents(&self) -> impl Iterator<Item = &PackedManifest> {
        let declarations = self
            .individual_declarations()
            .iter()
            .filter(|declaration| declaration.has_details());
        declarations.chain(self.report_contents())
    }

    /// Returns every value in the inspection's documents that could be a bill of lading number, in any field.
    pub fn possible_bills(&self) -> BTreeSet<BillNo> {
        let bills = self.routing().bills.into_iter().map(|bill| bill.number);
        bills.chain(self.documents().flat_map(possible_bills)).collect()
    }

    /// Returns the latest refusal that has not been followed by an accepted document of the same format.
    pub fn unresolved_refusal(&self) -> Option<&Report> {
        let format = |report: &Report| report.content.document.as_ref().map(|entry| entry.format.clone());
        let mut accepted_formats = BTreeSet::new();
        let mut latest_first = self.reports.iter().rev().map(|entry| &*entry.report);
        latest_first.find(|report| match (report.kind, format(report)) {
            (ReportKind::Refused, None) => accepted_formats.is_empty(),
            (ReportKind::Refused, format) => !accepted_formats.contains(&format),
            (ReportKind::Document | ReportKind::Discharge | ReportKind::GateIn, format) => {
                accepted_formats.insert(format);
                false
            }
            _ => false,
        })
    }
}
