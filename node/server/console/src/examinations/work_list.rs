//! The list of containers awaiting examination.

use axum::extract::Query;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;

use super::briefing::{dangerous_goods, search_hint};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, READ_AFTER_WRITE, forbidden, url_with_query};
use crate::formatting::{container_number, format_duration, time};
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;
use crate::verdict;

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    let title = say!("exams-title");
    if !frame.may_call("ExaminationService/ListDueExaminations") {
        return forbidden(&frame, View::Examinations, &title);
    }
    let query = FormDraft::new(query);
    let (terminal, offset) = (query.get("terminal"), query.get("from").parse().unwrap_or(0_u32));
    let request = pb::ListDueExaminationsRequest {
        terminal: terminal.to_owned(),
        offset,
        consistency: READ_AFTER_WRITE,
    };
    let listed = match ExaminationServiceClient::new(api.clone())
        .list_due_examinations(request)
        .await
    {
        Ok(listed) => listed.into_inner(),
        Err(status) => return load_error_page(&status),
    };
    let mut instruction = None;
    if listed.due.iter().any(|due| due.radiation) {
        let request = pb::GetSafetyInstructionRequest::default();
        match api.casework().get_safety_instruction(request).await {
            Ok(response) => instruction = Some(response.into_inner().text),
            Err(status) => return load_error_page(&status),
        }
    }
    let next_offset = offset as usize + listed.due.len();
    let content = html! {
        header.page-head {
            div {
                h1 { (say!("exams-waiting", count = listed.total)) }
                p.m { (say!("exams-order")) }
            }
            form.filter method="get" action="/examinations" {
                (query.text_input("terminal", &say!("exams-terminal"), 64, false))
                button { (say!("exams-filter")) }
            }
        }
        @if let Some(text) = &instruction {
            section.radiation #radiation {
                h2 { (say!("port-instruction")) }
                @if text.is_empty() { p { (say!("radiation-no-instruction")) } } @else { p.typed { (text) } }
            }
        }
        ul.cards #due { @for due in &listed.due { (card(frame.now(), due)) } }
        @if next_offset < listed.total as usize {
            p.gap {
                a.btn href=(url_with_query("/examinations",
                    &[("terminal", terminal), ("from", &next_offset.to_string())])) {
                    (say!("input-next-page"))
                }
            }
        }
    };
    frame.page(View::Examinations, &title, "", &content)
}

fn card(now: u64, due: &pb::DueExamination) -> Markup {
    let Some(case) = &due.inspection else {
        return Markup::default();
    };
    let goods = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let goods: Vec<_> = goods.take(3).map(|item| item.description.as_str()).collect();
    html! {
        li.urgent[due.radiation] {
            header {
                h2 { a href=(format!("/examinations/{}", case.number)) { (container_number(&case.equipment_id)) } }
                span.nw { (say!("exams-waits-for", time = format_duration(now.saturating_sub(due.since_ms)))) }
            }
            p.tags {
                @if due.radiation { b.tag.alert { (say!("exams-radiation")) } }
                @if let Some(numbers) = dangerous_goods(case) { b.tag.warn { (say!("exams-dangerous", numbers = numbers)) } }
                (crate::air::tags(case))
                @if due.required { span.tag { (say!("exams-required")) } }
                @if case.exercise.is_some() { span.tag { (say!("exercise")) } }
            }
            p { (verdict::headline_sentence(case)) }
            dl.kv {
                @if let Some(place) = search_hint(case) { dt { (say!("exams-look")) } dd { (place) } }
                @if !goods.is_empty() { dt { (say!("declared")) } dd { (goods.join("; ")) } }
                @else if case.manifest.as_ref().is_some_and(|manifest| manifest.empty) { dt { (say!("declared")) } dd { (say!("exams-empty")) } }
                dt { (say!("exams-terminal")) } dd { (case.terminal) }
                @if let Some(due) = case.due_at_ms { dt { (say!("due-to-leave")) } dd { (time(due, now)) } }
            }
        }
    }
}
