//! The decision log pages: the latest entries, and a single entry with its inclusion proof.

use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::{
    actor_text, container_number, day, event_label, format_number, hex, time_element, time_of_day_with_seconds,
    zone_name,
};
use crate::frame::{Frame, View, load_error_page, refusal_page};
use crate::language::{phrase, say};

const PAGE_SIZE: u64 = 25;

/// Shows the latest entries. With a `find` parameter, redirects to that entry or to that container's case.
pub(crate) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    let search_text = Fields(query).get("find").to_owned();
    let number = search_text.replace([',', '.', ' '], "");
    match (search_text.is_empty(), number.parse::<u64>()) {
        (true, _) => show(api, frame, None).await,
        (false, Ok(entry)) => Redirect::to(&format!("/log/{entry}")).into_response(),
        (false, Err(_)) => redirect_to_case(&api, &search_text).await,
    }
}

pub(crate) async fn entry_page(api: ApiClient, frame: Frame, Path(entry): Path<String>) -> Response {
    match entry.parse() {
        Ok(entry) => show(api, frame, Some(entry)).await,
        Err(_) => not_found(&format!("{entry:?} is not a valid entry number")),
    }
}

fn not_found(message: &str) -> Response {
    refusal_page(&Status::not_found(message), "/log")
}

async fn redirect_to_case(api: &ApiClient, id: &str) -> Response {
    let request = pb::GetInspectionRequest {
        target: Some(pb::get_inspection_request::Target::EquipmentId(id.to_owned())),
        view: pb::InspectionView::Basic.into(),
        ..pb::GetInspectionRequest::default()
    };
    match api.inspections().get_inspection(request).await {
        Ok(found) => {
            let number = found.into_inner().inspection.unwrap_or_default().number;
            Redirect::to(&format!("/case/{number}")).into_response()
        }
        Err(status) => refusal_page(&status, "/log"),
    }
}

/// Returns the exclusive end of the page centred on `chosen`, or of the latest page.
fn page_end(chosen: Option<u64>, log_size: u64) -> u64 {
    chosen.map_or(log_size, |chosen| {
        chosen.saturating_add(PAGE_SIZE / 2 + 1).min(log_size)
    })
}

async fn show(api: ApiClient, frame: Frame, chosen: Option<u64>) -> Response {
    let head = match api.log().get_head(pb::GetHeadRequest::default()).await {
        Ok(head) => head.into_inner(),
        Err(status) => return load_error_page(&status),
    };
    let end = page_end(chosen, head.size);
    let mut entries = Vec::new();
    for entry in (end.saturating_sub(PAGE_SIZE)..end).rev() {
        match api.log().get_entry(pb::GetEntryRequest { entry }).await {
            Ok(found) => entries.push(found.into_inner()),
            Err(status) => return load_error_page(&status),
        }
    }
    let selected_entry = chosen.and_then(|chosen| entries.iter().find(|entry| entry.entry == chosen));
    if let (Some(chosen), None) = (chosen, selected_entry) {
        return not_found(&format!("there is no entry {chosen}; the log has {}", head.size));
    }
    let proof = match chosen {
        Some(entry) => api
            .log()
            .get_proof(pb::GetProofRequest { entry, size: None })
            .await
            .ok(),
        None => None,
    };
    let proof = proof.map(tonic::Response::into_inner);
    let content = html! {
        @match selected_entry { Some(selected_entry) => (entry_details(selected_entry)), None => { h1 { (say!("log-entries", count = head.size)) } } }
        @if let Some(proof) = &proof { (proof_section(proof)) }
        section.rule {
            header {
                h2 { @if selected_entry.is_some() { (say!("around-it")) } @else { (say!("the-last-ones")) } }
                form.find method="get" action="/log" {
                    input name="find" aria-label=(say!("entry-or-container")) placeholder=(say!("entry-or-container")); button { (say!("go")) }
                }
            }
            (table(&entries, chosen))
        }
        section.rule {
            header { h2 { (say!("root-over-all", count = head.size)) } }
            p { code { (hex(&head.root)) } }
            p.s.m { (phrase!("keep-the-root", command = html! { code { "portcullis log checkpoint" } })) }
        }
    };
    frame.page(View::Log, &say!("log"), "", &content)
}

fn entry_details(response: &pb::GetEntryResponse) -> Markup {
    let Some(logged) = &response.event else {
        return Markup::default();
    };
    html! {
        h1 { (say!("entry-is", number = response.entry, event = event_label(logged))) }
        dl.facts {
            div { dt { (say!("when")) } dd { (time_element(logged.at_ms, &format!("{}, {} {}", day(logged.at_ms), time_of_day_with_seconds(logged.at_ms), zone_name(logged.at_ms)))) } }
            div { dt { (say!("by")) } dd { (actor_text(logged)) } }
            @if !logged.equipment_id.is_empty() { div { dt { (say!("container")) } dd { (container_number(&logged.equipment_id)) } } }
            @for inspection in &logged.inspections { div { dt { (say!("inspection")) } dd { a href=(format!("/case/{inspection}")) { (inspection) } } } }
        }
        section.rule {
            header { h2 { (say!("what-it-says")) } span.s.m { @if !logged.redacted() { (say!("so-many-bytes", count = response.leaf.len())) ", " } "SHA-256 " code { (hex(&response.leaf_hash)) } } }
            @if logged.redacted() { p.m { (say!("entry-redacted")) } }
            @if logged.detail_json != "{}" { pre tabindex="0" { (logged.detail_json) } }
        }
    }
}

/// Draws the Merkle path from the entry to the root, with instructions for verifying it independently.
fn proof_section(proof: &pb::GetProofResponse) -> Markup {
    const ROW_HEIGHT: usize = 34;
    let file_name = format!("entry-{}.proof", proof.entry);
    let rows = proof.path.len();
    let short_hash = |hash: &[u8]| hex(&hash[..hash.len().min(6)]);
    let row_y = |row: usize| (rows - row) * ROW_HEIGHT;
    html! {
        div.proof {
            section.rule #proof data-proof=(format!("/log/{}/proof", proof.entry)) data-good=(say!("proof-good")) data-bad=(say!("proof-bad")) {
                header { h2 { (say!("proof")) } span.s.m { (say!("so-many-joins", count = rows)) } }
                p.result { (say!("leads-to-the-root", count = proof.size)) }
                svg.tree viewBox=(format!("0 0 420 {}", (rows + 1) * ROW_HEIGHT)) role="img" aria-label=(say!("hashes-to-the-root")) {
                    path class="k1" d=(format!("M210 {}V18", row_y(0))) {}
                    @for (row, step) in proof.path.iter().enumerate() {
                        @let (y, x) = (row_y(row), if step.left { 0 } else { 300 });
                        path class="k0" d=(format!("M{} {}H210", if step.left { 120 } else { 300 }, y - 5)) {}
                        rect x=(x) y=(y - 17) width="120" height="22" {}
                        text x=(x + 60) y=(y - 2) text-anchor="middle" { (short_hash(&step.hash)) }
                    }
                    rect.i x="150" y=(row_y(0) + 1) width="120" height="22" {}
                    text.on x="210" y=(row_y(0) + 16) text-anchor="middle" { (say!("this-entry")) }
                    text.lab x="210" y="14" text-anchor="middle" { (say!("root")) " " (short_hash(&proof.root)) }
                }
            }
            section.rule {
                header {
                    h2 { (say!("check-it-without")) }
                    a.s href=(format!("/log/{}/proof", proof.entry)) download=(file_name) { (file_name) }
                }
                p.s.m { (say!("proof-needs-trust")) }
                pre tabindex="0" {
                    "portcullis log proof " (proof.entry) " --receipt > entry.tlog-proof\n"
                    "portcullis log verify entry.tlog-proof --key port.vkey"
                }
                p.s.m.gap { (say!("or-with-a-shell")) }
                pre tabindex="0" { (VERIFY_SCRIPT) (file_name) }
            }
        }
        (crate::assets::script("/proof.js"))
    }
}

/// A shell script that verifies a proof with standard tools.
const VERIFY_SCRIPT: &str = r#"while read -r side x; do
  case $side in
    leaf) h=$({ printf '\0'; xxd -r -p <<<"$x"; } | sha256sum) ;;
    L)    h=$(xxd -r -p <<<"01$x$h" | sha256sum) ;;
    R)    h=$(xxd -r -p <<<"01$h$x" | sha256sum) ;;
    root) [ "$h" = "$x" ] && echo "leads to root $h" || echo DAMAGED ;;
  esac; h=${h%% *}
done < "#;

/// Serves the proof as a text file.
pub(crate) async fn download_proof(api: ApiClient, Path(entry): Path<u64>) -> Response {
    let proof = match api.log().get_proof(pb::GetProofRequest { entry, size: None }).await {
        Ok(proof) => proof.into_inner(),
        Err(status) => return refusal_page(&status, "/log"),
    };
    let steps = proof.path.iter();
    let steps = steps.map(|step| format!("{} {}\n", if step.left { "L" } else { "R" }, hex(&step.hash)));
    let text = format!(
        "leaf {}\n{}root {}\n",
        hex(&proof.leaf),
        steps.collect::<String>(),
        hex(&proof.root)
    );
    text.into_response()
}

fn table(entries: &[pb::GetEntryResponse], chosen: Option<u64>) -> Markup {
    html! {
        div.wide {
            table.list.stack.compact.entries aria-label=(say!("entries-newest-first")) {
                thead { tr { th { (say!("entry")) } th { (say!("time")) } th { (say!("what")) } th.opt { (say!("by")) } th.r { (say!("container")) } } }
                tbody {
                    @for item in entries {
                        @let logged = item.event.clone().unwrap_or_default();
                        tr data-row="" id=(format!("entry-{}", item.entry)) aria-selected=[(chosen == Some(item.entry)).then_some("true")] {
                            td { a href=(format!("/log/{}", item.entry)) { (format_number(item.entry)) } }
                            td { (time_element(logged.at_ms, &time_of_day_with_seconds(logged.at_ms))) }
                            td.why { (event_label(&logged)) }
                            td.m.opt { (actor_text(&logged)) }
                            td.r {
                                @if !logged.equipment_id.is_empty() { (container_number(&logged.equipment_id)) }
                                @else if let [inspection] = logged.inspections[..] { a href=(format!("/case/{inspection}")) { (say!("inspection")) " " (inspection) } }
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
    fn page_ends_within_the_log() {
        assert_eq!(page_end(None, 100), 100);
        assert_eq!(page_end(Some(50), 100), 63);
        assert_eq!(page_end(Some(u64::MAX), 100), 100);
    }
}
