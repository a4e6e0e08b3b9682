//! The one-page slip for a driver or broker. It prints the gate page's answer, and links to the current one.

use axum::extract::Path;
use axum::http::{Extensions, HeaderMap};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::answer::{Answer, gate_url};
use crate::api_client::ApiClient;
use crate::browser::{is_encrypted, node_origin};
use crate::formatting::{container_number, full_timestamp};
use crate::frame::{Frame, html_document, language_switcher, refusal_page};
use crate::language::say;
use crate::qr_code::qr_code;

pub(super) async fn page(
    api: ApiClient,
    frame: Frame,
    extensions: Extensions,
    headers: HeaderMap,
    Path(inspection): Path<u64>,
) -> Result<Markup, Response> {
    let (case_path, visit) = (format!("/case/{inspection}"), inspection.to_string());
    let refuse = |status: Status| refusal_page(&status, &case_path);
    let response = crate::inspection::load(&api, inspection, pb::InspectionView::Basic).await;
    let case = response.map_err(refuse)?.inspection.unwrap_or_default();
    let answer = Answer::load(&api, &case.equipment_id, &visit).await.map_err(refuse)?;
    if answer.visit != inspection {
        return Err(refuse(Status::failed_precondition(say!("slip-no-visit"))));
    }
    let origin = node_origin(&headers, is_encrypted(&extensions)).unwrap_or_default();
    let content = html! {
        main.slip {
            nav.tags.noprint {
                button #print type="button" hidden { (say!("slip-print")) }
                a href=(case_path) { (say!("back")) }
                (language_switcher(&format!("{case_path}/slip")))
            }
            @if frame.office_name.is_empty() { p.caution.noprint { (say!("slip-no-office")) } }
            header { p { (frame.office_name) } h1 { (say!("slip-title")) } }
            section { (container_number(&answer.container)) p { (answer.sentence) } }
            dl.kv {
                dt { (say!("slip-time")) } dd { (full_timestamp(frame.now())) }
                @if let Some(window) = answer.call_up_window {
                    // Always with the day, because the slip may be read tomorrow.
                    dt { (say!("call-up-window")) } dd { (crate::call_up::window(window.from_ms, window.until_ms, 0)) ". " (say!("call-up-may-move")) }
                }
                dt { (say!("terminal")) } dd { (case.terminal) }
                dt { (say!("slip-case")) } dd { (visit) }
            }
            figure {
                (qr_code(&format!("{origin}{}", gate_url(&answer.container, &visit)), &say!("slip-code")))
                figcaption { (say!("slip-check")) }
            }
            footer { p { (say!("slip-signature")) } p { (say!("slip-stamp")) } }
        }
        (crate::assets::script("/gatehouse.js"))
    };
    Ok(html_document(
        &format!("{}, {}", answer.container, say!("slip-title")),
        "",
        &content,
    ))
}
