//! The documents and reports of a case: each seal, bill and mass with its source.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::stop_cause::Cause;

use crate::controls::bill_link;
use crate::formatting::{full_timestamp, vessel_call_name};
use crate::language::{format_number, say};

pub(crate) fn section(reports: &[pb::ContainerReport]) -> Markup {
    let headings = [
        say!("record-time"),
        say!("documents-what"),
        say!("documents-source"),
        say!("documents-seals"),
        say!("visit-bills"),
        say!("documents-mass"),
        say!("documents-load"),
        say!("vessels-call"),
    ];
    html! {
        @if !reports.is_empty() {
            section.rule #documents {
                header { h2 { (say!("documents-title")) } }
                table.stack.compact {
                    thead { tr { @for heading in &headings { th { (heading) } } } }
                    tbody {
                        @for report in reports {
                            tr { @for (heading, cell) in headings.iter().zip(cells(report)) { td.typed data-label=(heading) { (cell) } } }
                        }
                    }
                }
            }
        }
    }
}

fn cells(report: &pb::ContainerReport) -> [Markup; 8] {
    let (routing, document) = (
        report.routing.clone().unwrap_or_default(),
        report.document.clone().unwrap_or_default(),
    );
    let mut source = vec![
        document.format.as_str(),
        document.reference(),
        &report.terminal,
        &report.source,
    ];
    source.retain(|part| !part.is_empty());
    let calls = Vec::from_iter(routing.inbound.iter().chain(&routing.outbound).map(vessel_call_name));
    [
        report
            .moved_at_ms
            .or(report.recorded_at_ms)
            .map(full_timestamp)
            .unwrap_or_default(),
        html! { (kind_label(report)) @if !report.remark.is_empty() { ", " (report.remark) } },
        html! { (source.join(", ")) },
        html! { (report.seals.join(", ")) },
        html! { @for bill in &routing.bills { (bill_link(&bill.number)) " " } },
        html! { @if let Some(grams) = report.gross_mass_g { span.nw { (format_number(grams / 1000)) " kg" } } },
        html! { @if report.empty { (say!("documents-empty")) } @else if routing.full { (say!("documents-full")) } },
        html! { (calls.join(", ")) },
    ]
}

fn kind_label(report: &pb::ContainerReport) -> String {
    say!("documents-kind", kind = &report.kind)
}

/// Names the subject of a timeline event. For a received report, this is the kind of report. For a removed reason to
/// stop the container, it is the inspection with the find or the watch list that caused the stop.
pub(crate) fn event_subject(event: &pb::Event) -> Option<String> {
    match event.details.as_ref()? {
        Details::Reported(details) => details.report.as_ref().map(kind_label),
        Details::CauseRemoved(details) => Some(match details.cause.as_ref()?.cause.as_ref()? {
            Cause::Find(number) => format!("insp-{number}"),
            Cause::List(name) | Cause::Alarm(name) => name.clone(),
            Cause::Scan(_) => return None,
        }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn report_is_translated_and_escaped() {
        let report = pb::ContainerReport {
            kind: "discharge".to_owned(),
            seals: vec!["<b>S1".to_owned()],
            gross_mass_g: Some(21_000_000),
            ..Default::default()
        };
        let rendered = in_german(|| section(&[report])).into_string();
        for part in [">Löschung<", ">&lt;b&gt;S1<", ">21.000 kg<"] {
            assert!(rendered.contains(part), "{part}: {rendered}");
        }
    }
}
