//! Encodes an inspection's declarations and reports, showing the source of each seal, bill and mass.

use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_proto::v1 as pb;

use crate::announcement::encode_document;
use crate::routing::encode_routing;

/// Encodes the case's declarations, followed by its reports.
pub(super) fn encode_reports(case: &Inspection) -> Vec<pb::ContainerReport> {
    let declared = case
        .individual_declarations()
        .iter()
        .map(|item| match ReportKind::of(item) {
            ReportKind::Document => encode_content("declaration", item),
            arrival => encode_content(arrival.as_str(), item),
        });
    let reported = case.reports.iter().map(|item| pb::ContainerReport {
        source: item.source.to_string(),
        recorded_at_ms: Some(item.at.0),
        ..encode_report(&item.report)
    });
    declared.chain(reported).collect()
}

pub(crate) fn encode_report(report: &Report) -> pb::ContainerReport {
    pb::ContainerReport {
        terminal: report.terminal.to_string(),
        remark: report.remark.clone(),
        ..encode_content(report.kind.as_str(), &report.content)
    }
}

fn encode_content(kind: &str, content: &Manifest) -> pb::ContainerReport {
    pb::ContainerReport {
        kind: kind.to_owned(),
        document: content.document.as_ref().map(encode_document),
        moved_at_ms: content.routing.details.moved_at.map(|at| at.0),
        seals: content.seals.iter().map(ToString::to_string).collect(),
        gross_mass_g: content.declared_mass_g(),
        empty: content.empty,
        routing: encode_routing(&content.routing),
        ..Default::default()
    }
}
