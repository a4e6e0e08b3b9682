//! Pages for physical examinations, laid out for a phone or tablet: the work list, the briefing, photos and the result.

mod air_form;
mod briefing;
mod history;
mod photos;
mod result;
mod work_list;

use axum::Router;
use axum::extract::{Form, Path, Query};
use axum::response::Response;
use axum::routing::{get, post};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::get_inspection_request::Target;
use tonic::{Code, Status};

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, READ_AFTER_WRITE, forbidden, form_page, notice, outcome_with_warning, reason_form,
    redirect_with_outcome,
};
use crate::form::Fields;
use crate::formatting::{container_name, container_number};
use crate::frame::{Frame, View, load_error_page, refusal_page, status_message};
use crate::language::say;
use crate::{bills, gate};

const READ_METHOD: &str = "ExaminationService/GetExamination";
const RECORD_METHOD: &str = "ExaminationService/RecordExamination";

pub(crate) fn routes() -> Router<Backend> {
    Router::new()
        .route("/examinations", get(work_list::page))
        .route("/examinations/{inspection}", get(page).post(record))
        .route("/examinations/{inspection}/referral", post(refer))
        .route("/examinations/{inspection}/air", post(air_form::record))
        .route("/examinations/{inspection}/photos", post(photos::upload))
        .route("/examinations/{inspection}/photos/{photo}", get(photos::get))
}

/// An inspection's examinations, rendered for embedding in other pages.
#[derive(Default)]
pub(crate) struct RenderedRecords {
    /// The records and photos.
    pub(crate) section: Markup,
    /// A one-line summary of the finds.
    pub(crate) finds: String,
}

/// Loads and renders the records and photos. The result is empty if there are none or the user lacks permission.
pub(crate) async fn load_records(api: &ApiClient, frame: &Frame, inspection: u64) -> RenderedRecords {
    if !frame.may_call(READ_METHOD) {
        return RenderedRecords::default();
    }
    let (content, finds) = match fetch_examination(api, inspection, READ_AFTER_WRITE).await {
        Ok(examination) if examination.records.is_empty() && examination.photos.is_empty() => {
            return RenderedRecords::default();
        }
        Ok(examination) => (
            html! { (history::render(&examination)) (photos::gallery(&examination)) },
            history::finds_summary(&examination),
        ),
        Err(status) => (status_message(&status), String::new()),
    };
    let section = html! { section.rule #records { header { h2 { (say!("exams-records")) } } (content) } };
    RenderedRecords { section, finds }
}

async fn fetch_examination(
    api: &ApiClient,
    inspection: u64,
    consistency: i32,
) -> Result<pb::GetExaminationResponse, Status> {
    let request = pb::GetExaminationRequest {
        inspection,
        consistency,
    };
    let mut client = ExaminationServiceClient::new(api.clone());
    Ok(client.get_examination(request).await?.into_inner())
}

async fn page(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    Box::pin(show(&api, &frame, inspection, Fields(query).get("done"), None)).await
}

async fn record(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    if !frame.may_call(RECORD_METHOD) {
        return forbidden(&frame, View::Examinations, &say!("exams-title"));
    }
    let mut draft = FormDraft::new(fields);
    if !result::wants_another_find(&draft) {
        match submit_result(&api, &frame, inspection, &draft).await {
            Ok(applied) => {
                return redirect_with_outcome(
                    &format!("/examinations/{inspection}"),
                    &outcome_with_warning("recorded", applied),
                );
            }
            Err(error) => draft.error = Some(error),
        }
    }
    draft.with_error_status(Box::pin(show(&api, &frame, inspection, "", Some(&draft))).await)
}

async fn submit_result(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    draft: &FormDraft,
) -> Result<Option<pb::Applied>, FormError> {
    let (result, correction) = result::parse_form(draft)?;
    let request = pb::RecordExaminationRequest {
        context: draft.request_context(frame),
        inspection,
        result: Some(result),
        correction,
    };
    Ok(api
        .examinations()
        .record_examination(request)
        .await?
        .into_inner()
        .applied)
}

async fn refer(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let (draft, back) = (FormDraft::new(fields), format!("/examinations/{inspection}"));
    let request = pb::ReferInspectionRequest {
        context: draft.request_context(&frame),
        inspection,
        channel: pb::Channel::Examination.into(),
        reason: draft.get("reason").to_owned(),
    };
    match ExaminationServiceClient::new(api).refer_inspection(request).await {
        Ok(referred) => redirect_with_outcome(&back, &outcome_with_warning("referred", referred.get_ref().applied)),
        Err(status) => refusal_page(&status, &back),
    }
}

/// The next step available to an officer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NextStep {
    Record,
    /// A record exists and can be corrected.
    Correct,
    /// The examination is due after the container's lane pass.
    AwaitScan,
    /// The container is not held, so it needs a referral first.
    Refer,
    Withdrawn,
    Closed,
}

impl NextStep {
    fn for_case(case: &pb::Inspection, examination: &pb::GetExaminationResponse) -> Self {
        let can_open_container = matches!(case.stage(), pb::Stage::Held | pb::Stage::Seized | pb::Stage::Departed);
        match case.stage() {
            pb::Stage::Withdrawn => Self::Withdrawn,
            pb::Stage::Closed => Self::Closed,
            _ if !examination.records.is_empty() && !examination.examination_due => Self::Correct,
            _ if can_open_container => Self::Record,
            _ if examination.examination_due || gate::has_customs_hold(case) => Self::AwaitScan,
            _ => Self::Refer,
        }
    }
}

async fn load(
    api: &ApiClient,
    inspection: u64,
    consistency: i32,
) -> Result<(pb::Inspection, Vec<pb::Event>, pb::GetExaminationResponse), Status> {
    let request = pb::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        consistency,
        ..pb::GetInspectionRequest::default()
    };
    let case = api.inspections().get_inspection(request).await?.into_inner();
    Ok((
        case.inspection.unwrap_or_default(),
        case.timeline,
        fetch_examination(api, inspection, consistency).await?,
    ))
}

/// Re-renders the form as it was submitted: as a new record or as a correction. The unconfirmed write may have
/// succeeded, and a retry with the same request id must not then turn into a correction of that record.
fn resubmission_page(frame: &Frame, inspection: u64, draft: &FormDraft) -> Response {
    let form = result::form(frame, inspection, draft, &[], !draft.get("corrects").is_empty());
    form_page(frame, View::Examinations, &say!("exams-result-title"), &form)
}

async fn show(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    outcome: &str,
    submitted: Option<&FormDraft>,
) -> Response {
    if !frame.may_call(READ_METHOD) {
        return forbidden(frame, View::Examinations, &say!("exams-title"));
    }
    if let Some(draft) = submitted.filter(|draft| draft.is_cluster_unavailable()) {
        return resubmission_page(frame, inspection, draft);
    }
    // Without a leader, fall back to this node's local state.
    let loaded = match load(api, inspection, READ_AFTER_WRITE).await {
        Err(status) if status.code() == Code::Unavailable => load(api, inspection, pb::Consistency::Local.into()).await,
        loaded => loaded,
    };
    let (case, timeline, examination) = match loaded {
        Ok(loaded) => loaded,
        Err(status) if status.code() == Code::NotFound => return refusal_page(&status, "/examinations"),
        Err(status) => {
            return submitted.map_or_else(
                || load_error_page(&status),
                |draft| resubmission_page(frame, inspection, draft),
            );
        }
    };
    let step = NextStep::for_case(&case, &examination);
    let confirmation = match outcome {
        "recorded" => Some(say!("exams-done-recorded")),
        "referred" => Some(say!("exams-done-referred")),
        "air" => Some(say!("air-recorded")),
        "photo" => Some(say!("photo-stored")),
        _ => None,
    };
    let may_act = frame.may_call(RECORD_METHOD) && frame.is_officer_at(&case.terminal);
    let case_link_label = match step == NextStep::Correct && case.stage() == pb::Stage::Held && may_act {
        true => say!("exams-decide"),
        false => say!("exams-open-case"),
    };
    let content = html! {
        (notice(confirmation))
        header.page-head {
            h1 { (container_number(&case.equipment_id)) }
            a.btn href=(format!("/case/{inspection}")) { (case_link_label) }
        }
        div.examination {
            div { (Box::pin(briefing::render(api, frame, &case, &timeline, records_section(&examination))).await) (Box::pin(bills::related_containers_section(api, frame, &case)).await) }
            div {
                @if may_act { (air_form::section(frame, &case)) }
                (photos::section(frame, &examination, may_act && matches!(step, NextStep::Record | NextStep::Correct)))
                @if may_act { (next_step_section(frame, &case, &examination, &custom_families(api).await, submitted)) }
            }
        }
    };
    let title = say!("exams-of", container = container_name(&case.equipment_id));
    frame.page(View::Examinations, &title, "", &content)
}

/// Returns the active policy's custom threat families, or an empty list if the policy cannot be read.
async fn custom_families(api: &ApiClient) -> Vec<String> {
    let response = api.policies().get_policy(pb::GetPolicyRequest::default()).await;
    let policy = response.ok().and_then(|response| response.into_inner().policy);
    let names = policy
        .into_iter()
        .flat_map(|policy| policy.families)
        .map(|rule| rule.custom_family);
    names.filter(|name| !name.is_empty()).collect()
}

fn records_section(examination: &pb::GetExaminationResponse) -> Markup {
    html! {
        @if !examination.records.is_empty() {
            section.rule #records { header { h2 { (say!("exams-records")) } } (history::render(examination)) }
        }
    }
}

fn next_step_section(
    frame: &Frame,
    case: &pb::Inspection,
    examination: &pb::GetExaminationResponse,
    custom_families: &[String],
    submitted: Option<&FormDraft>,
) -> Markup {
    let step = NextStep::for_case(case, examination);
    let referral_form = || {
        let action = format!("/examinations/{}/referral", case.number);
        html! { div #refer { (reason_form(frame, &action, &[], &say!("exams-refer"))) } }
    };
    let last_result = examination.records.last().and_then(|record| record.result.as_ref());
    html! {
        section.rule {
            @match (step, last_result) {
                (NextStep::Correct, Some(last_result)) => {
                    details.more open[submitted.is_some()] {
                        summary { (say!("exams-correct")) }
                        (result::form(frame, case.number, submitted.unwrap_or(&result::correction_draft(last_result)),
                            custom_families, true))
                    }
                    @if !matches!(case.stage(), pb::Stage::Seized | pb::Stage::Departed) {
                        details.more { summary { (say!("exams-again")) } (referral_form()) }
                    }
                }
                (NextStep::Record | NextStep::Correct, _) => {
                    header { h2 { (say!("exams-result-title")) } }
                    (result::form(frame, case.number, submitted.unwrap_or(&FormDraft::new(Vec::new())), custom_families,
                        false))
                }
                (NextStep::AwaitScan | NextStep::Refer | NextStep::Withdrawn | NextStep::Closed, _) => {
                    @if let Some(error) = submitted.and_then(|submitted| submitted.error.as_ref()) { (error.render()) }
                    @match step {
                        NextStep::AwaitScan => p { (say!("exams-after-scan")) },
                        NextStep::Refer => { p { (say!("exams-not-held")) } (referral_form()) }
                        NextStep::Closed => p { (say!("exams-closed")) },
                        _ => p { (say!("exams-withdrawn")) },
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn unconfirmed_submission_keeps_its_values_and_mode() {
        let mut submitted = crate::controls::draft(&[("request", "first-id"), ("notes", "false floor")]);
        submitted.error = Some(Status::unknown("OUTCOME_UNKNOWN: no leader").into());
        assert!(submitted.is_cluster_unavailable());
        let page = resubmission_page(
            &Frame::for_test("person/ana", &[READ_METHOD, RECORD_METHOD]),
            7,
            &submitted,
        )
        .into_body();
        let page = axum::body::to_bytes(page, usize::MAX).await.unwrap();
        let page = String::from_utf8_lossy(&page);
        assert!(
            page.contains("first-id") && page.contains("false floor") && !page.contains("corrects"),
            "{page}"
        );
    }

    #[test]
    fn next_step_depends_on_stage_and_records() {
        let step = |stage: pb::Stage, records: usize, examination_due: bool| {
            let case = pb::Inspection {
                stage: stage.into(),
                ..Default::default()
            };
            let examination = pb::GetExaminationResponse {
                records: vec![pb::ExaminationVersion::default(); records],
                examination_due,
                ..Default::default()
            };
            NextStep::for_case(&case, &examination)
        };
        assert_eq!(step(pb::Stage::Held, 0, false), NextStep::Record);
        assert_eq!(step(pb::Stage::Held, 1, true), NextStep::Record);
        assert_eq!(step(pb::Stage::Released, 1, false), NextStep::Correct);
        assert_eq!(step(pb::Stage::UnderReview, 0, false), NextStep::Refer);
        assert_eq!(step(pb::Stage::Queued, 0, true), NextStep::AwaitScan);
        assert_eq!(step(pb::Stage::Withdrawn, 0, true), NextStep::Withdrawn);
        assert_eq!(step(pb::Stage::Closed, 0, true), NextStep::Closed);
    }
}
