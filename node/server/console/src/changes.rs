//! Shows the changes to a case since its page was opened. `assets/changes.js` polls [`live_revision`] and replaces the
//! page's `data-live` regions when the response changes.

use axum::extract::{Path, Query};
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

use crate::api_client::ApiClient;
use crate::controls::url_with_query;
use crate::form::Fields;
use crate::formatting::{format_number, full_timestamp, time_of_day};
use crate::frame::load_error_page;
use crate::language::say;
use crate::{history, viewer};

/// Event kinds that do not require an officer to review the case again.
const ROUTINE_EVENT_KINDS: [&str; 8] = [
    "reserved",
    "note_added",
    "note_retracted",
    "photo_added",
    "profiled",
    "image_allocated",
    "image_read",
    "shadow_compared",
];
/// Maximum number of goods items listed per change.
const MAX_ITEMS_SHOWN: usize = 3;

/// Returns the revision of an inspection, or an empty body if it is not open. Lists the container's inspections in the
/// basic view instead of loading the case, so that the access log does not record each poll as a read of the case.
pub(crate) async fn live_revision(
    api: ApiClient,
    Path(inspection): Path<u64>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let request = pb::ListInspectionsRequest {
        equipment_id: Fields(query).get("container").to_owned(),
        ..Default::default()
    };
    match api.without_retries().inspections().list_inspections(request).await {
        Ok(response) => {
            let case = response
                .get_ref()
                .inspections
                .iter()
                .find(|candidate| candidate.number == inspection);
            case.map(revision).unwrap_or_default().into_response()
        }
        Err(status) => load_error_page(&status),
    }
}

/// Returns a token that changes whenever the case does. It includes the number of open release conditions
/// (`release_gate`), because the cluster-wide release freeze after a restore changes them without an event on the
/// inspection.
fn revision(case: &pb::Inspection) -> String {
    match case.stage() {
        pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed => String::new(),
        _ => format!("{}.{}", case.version, case.release_gate.len()),
    }
}

/// Returns the number of the last log entry in `timeline`.
pub(crate) fn last_timeline_entry(timeline: &[pb::Event]) -> u64 {
    timeline.last().map_or(0, |event| event.entry)
}

/// Returns the events after log entry `since` that may affect a decision.
pub(crate) fn relevant_events_since<'a>(timeline: &'a [pb::Event], since: &str) -> Vec<&'a pb::Event> {
    let since = since.parse().unwrap_or(u64::MAX);
    Vec::from_iter(
        timeline
            .iter()
            .filter(|event| event.entry > since && !ROUTINE_EVENT_KINDS.contains(&event.kind.as_str())),
    )
}

/// Renders the list of changes for the page at `path`, and the script that keeps the page up to date.
pub(crate) fn notice(path: &str, case: &pb::Inspection, timeline: &[pb::Event], since: &str) -> Markup {
    let events = relevant_events_since(timeline, since);
    let poll_url = url_with_query(
        &format!("/live/case/{}", case.number),
        &[("container", &case.equipment_id)],
    );
    let refresh_url = format!(
        "{path}?since={}",
        since.parse().unwrap_or(last_timeline_entry(timeline))
    );
    let readings = case.image_reviews.iter().flat_map(|item| &item.readings);
    let mark_count: usize = readings.map(|item| item.marks.len()).sum();
    let images = Vec::from_iter(
        viewer::displayed_scans(case)
            .iter()
            .map(|scan| scan.evidence.entry.to_string()),
    );
    html! {
        div.noprint #changes role="alert" data-poll=(poll_url) data-source=(refresh_url) data-revision=(revision(case)) data-images=(format!("{} {mark_count}", images.join(" "))) {
            div data-live="changes" {
                @if !events.is_empty() {
                    div.problem {
                        b { (say!("changes-title")) }
                        ul {
                            @for item in events {
                                li {
                                    (time_of_day(item.at_ms)) " " b { (history::action_label(item)) } " " span.m { (history::actor_name(item)) } " "
                                    (history::action_reason(item).unwrap_or_default())
                                    @if let Some(Details::Amended(amended)) = &item.details { (render_amendment(amended, previous_declaration(timeline, item.entry))) }
                                }
                            }
                        }
                    }
                }
            }
            p.problem #new-images hidden { (say!("changes-images")) " " button type="button" { (say!("changes-show-images")) } }
            p.problem #unsent hidden { (say!("changes-unsent")) " " span.typed {} }
        }
        (crate::assets::script("/changes.js"))
    }
}

/// Returns the declaration that was in effect before `entry`, or `None` if the case had several declarations at once.
fn previous_declaration(timeline: &[pb::Event], entry: u64) -> Option<&pb::Manifest> {
    let mut current = None;
    for event in timeline.iter().take_while(|item| item.entry <= entry) {
        match &event.details {
            Some(Details::Announced(item)) => current = item.announcement.as_ref()?.manifest.as_ref(),
            // `replaces` is the index of the declaration that an amendment replaces. Without it, a declaration is added
            // to the existing ones.
            Some(Details::Amended(item)) if item.declaration.is_none() && item.replaces.is_none() => {}
            Some(Details::Amended(item)) if item.replaces != Some(0) => return None,
            Some(Details::Amended(item)) if event.entry < entry => current = item.declaration.as_ref(),
            _ => {}
        }
    }
    current
}

fn render_amendment(amended: &pb::event::Amended, before: Option<&pb::Manifest>) -> Markup {
    html! {
        @if let Some(current) = &amended.declaration {
            @if let Some(added) = describe_changed_goods(current, before) { br; (say!("changes-goods", goods = added)) }
            @if let Some(removed) = before.and_then(|before| describe_changed_goods(before, Some(current))) { br; (say!("changes-goods-before", goods = removed)) }
            @if current.empty { br; (say!("declared-empty")) }
            @if before.is_some_and(|before| before.seals != current.seals) { br; (say!("seal")) ": " (current.seals.join(", ")) }
            @if let Some(grams) = current.gross_mass_g.filter(|grams| before.is_some_and(|before| before.gross_mass_g != Some(*grams))) {
                br; (say!("gross")) ": " (format_number(grams / 1000)) " kg"
            }
        } @else if amended.replaces.is_some() { br; (say!("changes-cancelled")) }
        @if let Some(terminal) = &amended.terminal { br; (say!("terminal")) ": " (terminal) }
        @if let Some(at) = amended.ready_at_ms { br; (say!("changes-ready")) ": " (full_timestamp(at)) }
        @if let Some(at) = amended.due_at_ms { br; (say!("due-to-leave")) ": " (full_timestamp(at)) }
        @if let Some(priority) = amended.priority { br; (say!("changes-priority")) ": " (priority) }
    }
}

/// Describes the goods items of `manifest` that differ from the item at the same position in `other`.
fn describe_changed_goods(manifest: &pb::Manifest, other: Option<&pb::Manifest>) -> Option<String> {
    let items = manifest.goods.iter().enumerate();
    let mut items = items.filter(|(index, item)| other.and_then(|other| other.goods.get(*index)) != Some(*item));
    let mut descriptions = Vec::from_iter(items.by_ref().take(MAX_ITEMS_SHOWN).map(|(_, item)| {
        let mut parts = vec![
            item.description.clone(),
            item.commodity_code.clone(),
            item.origin.clone(),
        ];
        parts.extend(
            item.gross_mass_g
                .map(|grams| format!("{} kg", format_number(grams / 1000))),
        );
        parts.extend(item.amount.as_ref().map(|amount| {
            format!(
                "{} {}",
                format_number(amount.hundredths.unsigned_abs() / 100),
                amount.currency
            )
        }));
        parts.retain(|part| !part.is_empty());
        parts.join(", ")
    }));
    let omitted_count = items.count();
    descriptions.extend((omitted_count > 0).then(|| say!("and-more", count = omitted_count)));
    (!descriptions.is_empty()).then(|| descriptions.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_amended_goods_and_ignores_notes() {
        let amended = |entry, last: &str| {
            let item = |name: &str| pb::GoodsItem {
                description: name.to_owned(),
                ..Default::default()
            };
            let declaration = Some(pb::Manifest {
                goods: ["tea", "tea", "tea", last].map(item).into(),
                ..Default::default()
            });
            let details = Details::Amended(pb::event::Amended {
                declaration,
                replaces: Some(0),
                ..Default::default()
            });
            pb::Event {
                entry,
                details: Some(details),
                ..Default::default()
            }
        };
        let note = pb::Event {
            entry: 9,
            kind: "note_added".to_owned(),
            ..Default::default()
        };
        let timeline = [amended(3, "toys"), amended(7, "<b>rifles"), note];
        let rendered = notice("/case/1", &pb::Inspection::default(), &timeline, "3").into_string();
        assert!(
            rendered.contains("Goods now: &lt;b&gt;rifles.<br>Before: toys."),
            "{rendered}"
        );
        assert!(relevant_events_since(&timeline, "7").is_empty() && relevant_events_since(&timeline, "").is_empty());
    }
}
