//! Shows similar cases with their decisions, and compares their scans with the current case's scan.

use axum::extract::Path;
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reference_image::Relation;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{READ_AFTER_WRITE, url_with_query};
use crate::formatting::{container_number, hex, modality_label, threat_family_label, time};
use crate::frame::{Frame, View, bare_page, refusal_page};
use crate::language::say;
use crate::viewer::location::container_outline;
use crate::viewer::tools::Viewer;
use crate::viewer::{self, images};
use crate::{decision, inspection, station, verdict};

/// Similar scans come in two lists: those whose goods have the same HS (tariff) heading, and those with any goods. At
/// most this many are offered from each list.
const MAX_SIMILAR_SCANS: usize = 3;

/// Renders a placeholder for the similar cases. A script fills it in, because the search is slower than the rest of the
/// page.
pub(crate) fn similar_cases_placeholder(inspection: u64) -> Markup {
    let address = format!("/case/{inspection}/similar");
    html! {
        section.rule.noprint #similar data-from=(address) {
            header { h2 { (say!("similar-cases")) } }
            p { a href=(address) { (say!("look-for-them")) } }
        }
    }
}

async fn list_similar(api: &ApiClient, inspection: u64) -> Result<pb::ListSimilarCasesResponse, Status> {
    let request = pb::ListSimilarCasesRequest {
        inspection,
        ..pb::ListSimilarCasesRequest::default()
    };
    Ok(api.inspections().list_similar_cases(request).await?.into_inner())
}

pub(crate) async fn similar_cases_page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let response = match list_similar(&api, inspection).await {
        Ok(response) => response,
        Err(status) => return refusal_page(&status, &format!("/case/{inspection}")),
    };
    let content = html! {
        section.rule.noprint #similar {
            header { h2 { (say!("similar-cases")) } span.s.m { (say!("among-the-last", count = response.containers)) } }
            @if response.cases.is_empty() { p.m { (say!("none-similar")) } } @else {
                table.stack { tbody { @for similar_case in &response.cases { (similar_case_row(&frame, inspection, similar_case)) } } }
            }
        }
        p.gap { a href=(format!("/case/{inspection}")) { (say!("back")) } }
    };
    frame.page(View::Queue, &say!("similar-cases"), "", &content)
}

fn similar_case_row(frame: &Frame, inspection: u64, item: &pb::SimilarCase) -> Markup {
    let case = item.inspection.clone().unwrap_or_default();
    let common_traits = [
        (item.family() != pb::ThreatFamily::Unspecified).then(|| threat_family_label(item.family())),
        (item.source() != pb::Modality::Unspecified).then(|| modality_label(item.source())),
        (!item.chapter.is_empty()).then(|| say!("chapter", number = &item.chapter)),
    ];
    let common_traits: Vec<_> = common_traits.into_iter().flatten().collect();
    html! {
        tr {
            td.nw { a href=(format!("/case/{}", case.number)) { (container_number(&case.equipment_id)) } br; span.s.m { (time(case.announced_at_ms, frame.now())) } }
            td { (item.goods) br; span.s.m { (say!("in-common", what = common_traits.join(", "))) } }
            td { @for item in &case.adjudications { (decision::ruling_sentence(item)) " " } }
            td.r { a href=(format!("/case/{inspection}/compare?with={}", case.number)) { (say!("compare-with")) } }
        }
    }
}

/// A scan offered for comparison.
struct Candidate {
    case: pb::Inspection,
    image: pb::Evidence,
    reason: String,
}

async fn load_case(api: &ApiClient, number: u64) -> Result<pb::Inspection, Status> {
    let response = inspection::load(api, number, pb::InspectionView::Full).await?;
    Ok(response.inspection.unwrap_or_default())
}

/// Parses the optional `with` query parameter, the inspection to compare with.
fn chosen_inspection(frame: &Frame) -> Result<Option<u64>, Status> {
    let parameter = Some(frame.query_param("with")).filter(|parameter| !parameter.is_empty());
    let invalid = |_| Status::invalid_argument(say!("problem-bad-address"));
    parameter.map(str::parse::<u64>).transpose().map_err(invalid)
}

fn side_view_candidate(case: pb::Inspection, reason: String) -> Option<Candidate> {
    let image = case
        .evidence
        .iter()
        .rfind(|evidence| evidence.modality() == pb::Modality::Radiography)?
        .clone();
    Some(Candidate { case, image, reason })
}

/// Collects the scans to compare with, in this order: the chosen case, the same container, the same bill, the same
/// goods, the same shipper, then visually similar scans. The flag is true if the shipper's loads could not be searched.
async fn load_candidates(api: &ApiClient, frame: &Frame, inspection: u64) -> Result<(Vec<Candidate>, bool), Status> {
    let (mut candidates, mut lacks_shipper) = (Vec::new(), false);
    if let Some(number) = chosen_inspection(frame)? {
        let found = side_view_candidate(load_case(api, number).await?, say!("compare-chosen"));
        candidates.push(found.ok_or_else(|| Status::not_found(say!("no-scan")))?);
    }
    if frame.may_call("ReadingRoomService/ListReferenceImages") {
        let request = pb::ListReferenceImagesRequest {
            inspection,
            consistency: READ_AFTER_WRITE,
        };
        let response = api.reading_room().list_reference_images(request).await?.into_inner();
        lacks_shipper = response.shipper_unavailable;
        for item in response.images {
            let is_empty = item
                .inspection
                .iter()
                .flat_map(|case| &case.manifest)
                .any(|manifest| manifest.empty);
            let reason = match item.relation() {
                Relation::SameContainer => say!("compare-same-container"),
                Relation::SameBill => say!("compare-same-bill"),
                Relation::SameShipper => say!("compare-same-shipper"),
                Relation::LooksAlike => say!("compare-looks-alike"),
                _ if is_empty => say!("compare-empty"),
                _ => say!("compare-same-heading"),
            };
            candidates.extend(side_view_candidate(item.inspection.unwrap_or_default(), reason));
        }
    }
    if frame.may_call("InspectionService/ListSimilarCases") {
        // Ignore errors: a case that has not been concluded has no similar cases.
        let similar_cases = list_similar(api, inspection).await.unwrap_or_default();
        for (scans, reason) in [
            (similar_cases.scans_of_heading, say!("compare-same-heading")),
            (similar_cases.scans, say!("compare-looks-alike")),
        ] {
            for number in Vec::from_iter(
                scans
                    .iter()
                    .flat_map(|item| &item.inspection)
                    .map(|case| case.number)
                    .take(MAX_SIMILAR_SCANS),
            ) {
                candidates.extend(side_view_candidate(load_case(api, number).await?, reason.clone()));
            }
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    candidates.retain(|item| seen.insert(item.image.digest.to_vec()));
    Ok((candidates, lacks_shipper))
}

/// Renders the thumbnails below the viewer. Without JavaScript, each links to its image.
pub(crate) async fn candidate_thumbnails(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let (candidates, lacks_shipper) = match Box::pin(load_candidates(&api, &frame, inspection)).await {
        Ok(found) => found,
        Err(status) => return refusal_page(&status, &format!("/case/{inspection}")),
    };
    let content = html! {
        ul.thumbnails {
            @if candidates.is_empty() { li.m { (say!("compare-none")) } }
            @for Candidate { case, image, reason } in &candidates {
                @let pane_url = url_with_query("/image/pane", &[("digest", &hex(&image.digest)), ("located", &container_outline(image))]);
                li {
                    a href=(images::digest_url(image)) data-film=(pane_url) {
                        img src=(format!("{}&thumbnail=1", images::digest_url(image))) loading="lazy" alt="";
                        b { (reason) }
                        span { (case.equipment_id) ", " (time(image.captured_at_ms, frame.now())) }
                        span { (viewer::goods_line(case)) }
                    }
                }
            }
            @if lacks_shipper { li.m { (say!("compare-shipper-unavailable")) } }
            li.m.left-out hidden { (say!("compare-left-out")) }
        }
    };
    bare_page(&say!("compare-choose"), &content).into_response()
}

/// Renders this case's scan above another scan. The query parameter `with` selects the other inspection, and defaults
/// to the first candidate.
pub(crate) async fn page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let case_url = format!("/case/{inspection}");
    let case = match chosen_inspection(&frame).and(load_case(&api, inspection).await) {
        Ok(case) => Box::new(case),
        Err(status) => return refusal_page(&status, &case_url),
    };
    let mut scans = viewer::displayed_scans(&case);
    scans.sort_by_key(|scan| scan.evidence.modality() != pb::Modality::Radiography);
    let thumbnails_url = url_with_query(
        &format!("{case_url}/comparable"),
        &[("with", frame.query_param("with"))],
    );
    let fallback = html! { noscript { a href=(thumbnails_url) { (say!("compare-choose")) } } };
    let viewer = Viewer {
        draft_key: format!("comparison {inspection} {}", case.equipment_id),
        images: station::load_viewer_images(&api, &case, &scans).await,
        comparable_url: Some(thumbnails_url),
        ..Viewer::default()
    };
    let case_summary = html! { (station::heading(&case, &scans)) p { b { (verdict::status(&case)) } } (station::goods_and_findings(&case, &scans)) };
    let content = html! {
        div.station {
            div.station-bar { b { (say!("compare-title")) } a href=(case_url) { (say!("exams-open-case")) } }
            div.sheets { (station::layout("", &viewer.figure(&fallback), &case_summary, &Markup::default())) }
        }
        (crate::assets::script("/xray.js"))
    };
    frame.page(View::Queue, &say!("compare-title"), "", &content)
}
