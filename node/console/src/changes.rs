//! Shows the changes to a case since its page was opened. `assets/changes.js` polls [`live`] and replaces the page's
//! `data-live` regions when the response changes.

use axum::extract::{Path, Query};
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;

use crate::api_client::ApiClient;
use crate::controls::address;
use crate::form::Fields;
use crate::frame::failed;
use crate::language::say;
use crate::words::{clock, dated, number};
use crate::{history, viewer};

/// Event kinds that do not require an officer to review the case again.
const ROUTINE: [&str; 8] = [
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
const ITEMS_SHOWN: usize = 3;

/// Returns the revision of an inspection, or an empty body if it is not open. Uses a basic-view listing, which the
/// access log does not count as a read of the case.
pub(crate) async fn live(
    api: ApiClient,
    Path(inspection): Path<u64>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let request = pb::ListInspectionsRequest {
        equipment_id: Fields(query).get("container").to_owned(),
        ..Default::default()
    };
    match api.without_retries().inspections().list_inspections(request).await {
        Ok(listed) => {
            let case = listed.get_ref().inspections.iter().find(|one| one.number == inspection);
            case.map(revision).unwrap_or_default().into_response()
        }
        Err(status) => failed(&status),
    }
}

/// Returns a token that changes whenever the case does. It includes the number of release conditions, because a freeze
/// changes them without an event on the inspection.
fn revision(case: &pb::Inspection) -> String {
    match case.stage() {
        pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed => String::new(),
        _ => format!("{}.{}", case.version, case.release_gate.len()),
    }
}

/// Returns the number of the last log entry in `timeline`.
pub(crate) fn latest(timeline: &[pb::Event]) -> u64 {
    timeline.last().map_or(0, |event| event.entry)
}

/// Returns the events after log entry `since` that may affect a decision.
pub(crate) fn after<'a>(timeline: &'a [pb::Event], since: &str) -> Vec<&'a pb::Event> {
    let since = since.parse().unwrap_or(u64::MAX);
    Vec::from_iter(
        timeline
            .iter()
            .filter(|one| one.entry > since && !ROUTINE.contains(&one.kind.as_str())),
    )
}

/// Renders the list of changes for the page at `path`, and the script that keeps the page up to date.
pub(crate) fn notice(path: &str, case: &pb::Inspection, timeline: &[pb::Event], since: &str) -> Markup {
    let events = after(timeline, since);
    let poll = address(
        &format!("/live/case/{}", case.number),
        &[("container", &case.equipment_id)],
    );
    let source = format!("{path}?since={}", since.parse().unwrap_or(latest(timeline)));
    let readings = case.image_reviews.iter().flat_map(|one| &one.readings);
    let marks: usize = readings.map(|one| one.marks.len()).sum();
    let images = Vec::from_iter(viewer::scans(case).iter().map(|scan| scan.evidence.entry.to_string()));
    html! {
        div.noprint #changes role="alert" data-poll=(poll) data-source=(source) data-revision=(revision(case)) data-images=(format!("{} {marks}", images.join(" "))) {
            div data-live="changes" {
                @if !events.is_empty() {
                    div.problem {
                        b { (say!("changes-title")) }
                        ul {
                            @for one in events {
                                li {
                                    (clock(one.at_ms)) " " b { (history::act_name(one)) } " " span.m { (history::actor(one)) } " "
                                    (history::act(one).unwrap_or_default())
                                    @if let Some(Details::Amended(amended)) = &one.details { (amendment(amended, replaced(timeline, one.entry))) }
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
fn replaced(timeline: &[pb::Event], entry: u64) -> Option<&pb::Manifest> {
    let mut current = None;
    for event in timeline.iter().take_while(|one| one.entry <= entry) {
        match &event.details {
            Some(Details::Announced(one)) => current = one.announcement.as_ref()?.manifest.as_ref(),
            Some(Details::Amended(one)) if one.declaration.is_none() && one.replaces.is_none() => {}
            Some(Details::Amended(one)) if one.replaces != Some(0) => return None,
            Some(Details::Amended(one)) if event.entry < entry => current = one.declaration.as_ref(),
            _ => {}
        }
    }
    current
}

fn amendment(amended: &pb::event::Amended, before: Option<&pb::Manifest>) -> Markup {
    html! {
        @if let Some(now) = &amended.declaration {
            @if let Some(added) = goods(now, before) { br; (say!("changes-goods", goods = added)) }
            @if let Some(gone) = before.and_then(|before| goods(before, Some(now))) { br; (say!("changes-goods-before", goods = gone)) }
            @if now.empty { br; (say!("declared-empty")) }
            @if before.is_some_and(|before| before.seals != now.seals) { br; (say!("seal")) ": " (now.seals.join(", ")) }
            @if let Some(grams) = now.gross_mass_g.filter(|grams| before.is_some_and(|before| before.gross_mass_g != Some(*grams))) {
                br; (say!("gross")) ": " (number(grams / 1000)) " kg"
            }
        } @else if amended.replaces.is_some() { br; (say!("changes-cancelled")) }
        @if let Some(terminal) = &amended.terminal { br; (say!("terminal")) ": " (terminal) }
        @if let Some(at) = amended.ready_at_ms { br; (say!("changes-ready")) ": " (dated(at)) }
        @if let Some(at) = amended.due_at_ms { br; (say!("due-to-leave")) ": " (dated(at)) }
        @if let Some(priority) = amended.priority { br; (say!("changes-priority")) ": " (priority) }
    }
}

/// Describes the goods items of `manifest` that differ from the item at the same position in `other`.
fn goods(manifest: &pb::Manifest, other: Option<&pb::Manifest>) -> Option<String> {
    let items = manifest.goods.iter().enumerate();
    let mut items = items.filter(|(at, item)| other.and_then(|other| other.goods.get(*at)) != Some(*item));
    let mut named = Vec::from_iter(items.by_ref().take(ITEMS_SHOWN).map(|(_, item)| {
        let mut parts = vec![
            item.description.clone(),
            item.commodity_code.clone(),
            item.origin.clone(),
        ];
        parts.extend(item.gross_mass_g.map(|grams| format!("{} kg", number(grams / 1000))));
        parts.extend(
            item.amount
                .as_ref()
                .map(|one| format!("{} {}", number(one.hundredths.unsigned_abs() / 100), one.currency)),
        );
        parts.retain(|part| !part.is_empty());
        parts.join(", ")
    }));
    let more = items.count();
    named.extend((more > 0).then(|| say!("and-more", count = more)));
    (!named.is_empty()).then(|| named.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amendment_names_the_changed_item_before_and_after_and_a_note_is_no_change() {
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
        let shown = notice("/case/1", &pb::Inspection::default(), &timeline, "3").into_string();
        assert!(
            shown.contains("Goods now: &lt;b&gt;rifles.<br>Before: toys."),
            "{shown}"
        );
        assert!(after(&timeline, "7").is_empty() && after(&timeline, "").is_empty());
    }
}
