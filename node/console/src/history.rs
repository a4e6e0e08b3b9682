//! Renders a case's history: decisions, timeline, provenance and earlier visits. Dates are written in full for
//! printing.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

use crate::api_client::ApiClient;
use crate::frame::Frame;
use crate::language::say;
use crate::words::{capital, dated, event, hex, person, ruling, source_named};
use crate::{decision, selection};

pub(crate) fn actor(event: &pb::Event) -> &str {
    event.actor.as_ref().map_or("", |actor| person(&actor.text))
}

/// Returns the stated reason if the event is an officer's action other than a ruling.
pub(crate) fn act(event: &pb::Event) -> Option<&str> {
    match event.details.as_ref()? {
        Details::Selected(one) if !one.reason.is_empty() => Some(&one.reason),
        Details::HoldPlaced(_) => Some(""),
        Details::RescanOrdered(one) => Some(&one.reason),
        Details::ApprovalRequested(one) => Some(&one.reason),
        Details::RequestRejected(one) => Some(&one.reason),
        Details::Approved(one) => Some(&one.reason),
        Details::RemovalAuthorized(one) => Some(&one.reason),
        Details::MovePermitted(one) => Some(&one.reason),
        Details::PermitCancelled(one) => Some(&one.reason),
        Details::VisitClosed(one) => one
            .closure
            .as_ref()
            .filter(|one| !one.later_visit && !one.left_early)
            .map(|one| one.reason.as_str()),
        _ => None,
    }
}

pub(crate) fn act_name(one: &pb::Event) -> String {
    let action = match &one.details {
        Some(Details::Selected(selected)) if !selected.reason.is_empty() => return say!("record-referral"),
        Some(Details::ApprovalRequested(requested)) => &requested.action,
        Some(Details::Approved(approved)) => &approved.action,
        Some(Details::RequestRejected(rejected)) => &rejected.action,
        _ => return event(one),
    };
    format!("{}: {}", event(one), say!("record-action", action = action))
}

/// Lists the officers who referred or held the case, with their reasons.
pub(crate) fn referrals(case: &pb::Inspection, timeline: &[pb::Event]) -> Markup {
    let holds = case.adjudications.iter().filter(|one| one.ruling() == pb::Ruling::Hold);
    let mut all = Vec::from_iter(holds.map(|one| (person(&one.by), one.reason.as_str())));
    let referred = timeline
        .iter()
        .filter(|one| matches!(one.details, Some(Details::Selected(_))));
    // Skip duplicates: the console logs a ruling and a referral with the same reason.
    for referral in referred.filter_map(|one| Some((actor(one), act(one)?))) {
        if all.iter().all(|(_, reason)| *reason != referral.1) {
            all.push(referral);
        }
    }
    html! {
        @if !all.is_empty() {
            ul.grounds #referrals { @for (by, reason) in all { li { b { (by) ": " } span.typed { (decision::reason(reason)) } } } }
        }
    }
}

/// Lists every ruling, referral, hold and approval, with its time, officer and reason.
pub(crate) fn decisions(case: &pb::Inspection, timeline: &[pb::Event]) -> Markup {
    let rulings = case.adjudications.iter().map(|one| {
        let what = capital(&ruling(one.ruling()));
        (
            one.adjudicated_at_ms,
            person(&one.by),
            what,
            decision::reason(&one.reason),
        )
    });
    let acts = timeline.iter();
    let acts = acts.filter_map(|one| Some((one.at_ms, actor(one), act_name(one), decision::reason(act(one)?))));
    let mut rows: Vec<_> = acts.chain(rulings).collect();
    rows.sort_by_key(|(at, ..)| *at);
    html! {
        @if !rows.is_empty() {
            section.rule #decisions {
                header { h2 { (say!("record-decisions")) } }
                table.stack {
                    thead { tr { th { (say!("record-time")) } th { (say!("record-officer")) } th { (say!("decision")) } th { (say!("record-reason")) } } }
                    tbody { @for (at, by, what, reason) in &rows { tr { td.nw { (dated(*at)) } td { (by) } td { (what) } td.typed { (reason) } } } }
                }
            }
        }
    }
}

pub(crate) fn timeline(found: &pb::GetInspectionResponse) -> Markup {
    html! {
        details.rule.fold #timeline {
            summary { h2 { (say!("what-happened")) } }
            table.stack {
                tbody {
                    @for one in &found.timeline {
                        tr {
                            td.nw { (dated(one.at_ms)) }
                            td { (event(one)) @if let Some(subject) = crate::documents::subject(one) { ": " (subject) } }
                            td.m { (actor(one)) }
                            td.r.nw { a href=(format!("/log/{}", one.entry)) { (say!("entry-number", number = one.entry)) } }
                        }
                    }
                }
            }
            @if found.timeline_truncated {
                p.s { @if found.timeline.is_empty() { (say!("timeline-pending")) } @else { (say!("timeline-truncated")) } }
            }
            @if !found.trace_id.is_empty() { p.s.m { (say!("trace")) " " code { (found.trace_id) } } }
        }
    }
}

/// Renders the print-only section with the evidence and policy digests, which link the printout to the log and raw
/// readings, and who printed it.
pub(crate) fn provenance(frame: &Frame, case: &pb::Inspection) -> Markup {
    html! {
        section.rule.paper #provenance {
            header { h2 { (say!("record-provenance")) } }
            table.s {
                tbody {
                    @for one in &case.evidence {
                        tr {
                            td { (source_named(one.modality(), &one.sensor_kind)) }
                            td.nw { (dated(one.captured_at_ms)) }
                            td { @if let Some(range) = &one.readings { (range.device) ", " } (one.interpreter) br; code { "SHA-256 " (hex(&one.digest)) } }
                        }
                    }
                    @if let Some(concluded) = &case.conclusion {
                        tr { td { (say!("record-policy")) } td.nw { (dated(concluded.concluded_at_ms)) } td { code { "SHA-256 " (hex(&concluded.policy_sha256)) } } }
                    }
                }
            }
            p.s.gap { (say!("record-printed")) " " (dated(frame.now())) " " (person(frame.officer())) }
        }
    }
}

/// Lists the outcomes of this container's earlier visits.
pub(crate) async fn earlier(api: &ApiClient, case: &pb::Inspection) -> Markup {
    let request = pb::ListInspectionsRequest {
        stages: vec![pb::Stage::Departed.into(), pb::Stage::Closed.into()],
        equipment_id: case.equipment_id.clone(),
        page_size: 10,
        view: pb::InspectionView::Basic.into(),
        ..pb::ListInspectionsRequest::default()
    };
    let visits = api.inspections().list_inspections(request).await;
    let mut visits = visits.map(|listed| listed.into_inner().inspections).unwrap_or_default();
    visits.retain(|visit| visit.number < case.number);
    html! {
        @if !visits.is_empty() {
            section.rule.noprint {
                header { h2 { (say!("earlier-visits")) } }
                table.stack {
                    tbody {
                        @for visit in &visits {
                            tr {
                                td.nw { a href=(format!("/case/{}", visit.number)) { (dated(visit.announced_at_ms)) } }
                                td { @if visit.stage() == pb::Stage::Closed { b { (say!("status-closed")) } } @else { (selection::proposal(visit)) } }
                                td { @for one in &visit.adjudications { (decision::decided(one)) " " } }
                            }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_has_every_ruling_and_referral_with_date_officer_and_reason() {
        let case = pb::Inspection {
            adjudications: vec![pb::Adjudication {
                ruling: pb::Ruling::Seize.into(),
                by: "person/ana".to_owned(),
                reason: "<b>12 kg".to_owned(),
                adjudicated_at_ms: 1_767_597_258_400,
            }],
            ..pb::Inspection::default()
        };
        let referral = pb::Event {
            details: Some(Details::Selected(pb::event::Selected {
                reason: "tip-off".to_owned(),
                ..Default::default()
            })),
            ..pb::Event::default()
        };
        let shown = decisions(&case, &[referral]).into_string();
        let places =
            ["tip-off", "2026-01-05 07:14:18 UTC", ">ana<", "Seize", "&lt;b&gt;12 kg"].map(|part| shown.find(part));
        assert!(places[0].is_some() && places.is_sorted(), "{shown}");
    }
}
