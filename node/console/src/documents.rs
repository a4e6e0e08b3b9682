//! The documents and reports of a case: each seal, bill and mass with its source.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use portcullis_proto::v1::stop_cause::Cause;

use crate::controls::bill_link;
use crate::language::{number, say};
use crate::words::{call_name, dated};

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
                        @for one in reports {
                            tr { @for (heading, cell) in headings.iter().zip(cells(one)) { td.typed data-label=(heading) { (cell) } } }
                        }
                    }
                }
            }
        }
    }
}

fn cells(one: &pb::ContainerReport) -> [Markup; 8] {
    let (routing, document) = (
        one.routing.clone().unwrap_or_default(),
        one.document.clone().unwrap_or_default(),
    );
    let mut source = vec![
        document.format.as_str(),
        document.reference(),
        &one.terminal,
        &one.source,
    ];
    source.retain(|part| !part.is_empty());
    let calls = Vec::from_iter(routing.inbound.iter().chain(&routing.outbound).map(call_name));
    [
        one.moved_at_ms.or(one.recorded_at_ms).map(dated).unwrap_or_default(),
        html! { (kind(one)) @if !one.remark.is_empty() { ", " (one.remark) } },
        html! { (source.join(", ")) },
        html! { (one.seals.join(", ")) },
        html! { @for bill in &routing.bills { (bill_link(&bill.number)) " " } },
        html! { @if let Some(grams) = one.gross_mass_g { span.nw { (number(grams / 1000)) " kg" } } },
        html! { @if one.empty { (say!("documents-empty")) } @else if routing.full { (say!("documents-full")) } },
        html! { (calls.join(", ")) },
    ]
}

fn kind(report: &pb::ContainerReport) -> String {
    say!("documents-kind", kind = &report.kind)
}

/// Returns the name of the report or removed cause that a timeline event refers to.
pub(crate) fn subject(event: &pb::Event) -> Option<String> {
    match event.details.as_ref()? {
        Details::Reported(one) => one.report.as_ref().map(kind),
        Details::CauseRemoved(one) => Some(match one.cause.as_ref()?.cause.as_ref()? {
            Cause::Find(number) => format!("insp-{number}"),
            Cause::List(name) => name.clone(),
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
    fn a_report_is_translated_and_its_values_stay_text() {
        let report = pb::ContainerReport {
            kind: "discharge".to_owned(),
            seals: vec!["<b>S1".to_owned()],
            gross_mass_g: Some(21_000_000),
            ..Default::default()
        };
        let shown = in_german(|| section(&[report])).into_string();
        for part in [">Löschung<", ">&lt;b&gt;S1<", ">21.000 kg<"] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
    }
}
