//! Shows similar cases with their decisions, and compares their scans with the current case's scan.

use axum::extract::Path;
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reference_image::Relation;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{FRESH, address};
use crate::frame::{Frame, View, alone, refused};
use crate::language::say;
use crate::viewer::film::detail;
use crate::viewer::tools::Viewer;
use crate::viewer::{self, images};
use crate::words::{container, family, hex, source, time};
use crate::{decision, inspection, station, verdict};

/// Maximum number of similar scans offered from each of two lists: same HS heading, and any heading.
const ALIKE: usize = 3;

/// Renders a placeholder for the similar cases. A script fills it in, because the search is slower than the rest of the
/// page.
pub(crate) fn placeholder(inspection: u64) -> Markup {
    let address = format!("/case/{inspection}/similar");
    html! {
        section.rule.noprint #similar data-from=(address) {
            header { h2 { (say!("similar-cases")) } }
            p { a href=(address) { (say!("look-for-them")) } }
        }
    }
}

async fn list(api: &ApiClient, inspection: u64) -> Result<pb::ListSimilarCasesResponse, Status> {
    let request = pb::ListSimilarCasesRequest {
        inspection,
        ..pb::ListSimilarCasesRequest::default()
    };
    Ok(api.inspections().list_similar_cases(request).await?.into_inner())
}

pub(crate) async fn similar(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let found = match list(&api, inspection).await {
        Ok(found) => found,
        Err(status) => return refused(&status, &format!("/case/{inspection}")),
    };
    let content = html! {
        section.rule.noprint #similar {
            header { h2 { (say!("similar-cases")) } span.s.m { (say!("among-the-last", count = found.containers)) } }
            @if found.cases.is_empty() { p.m { (say!("none-similar")) } } @else {
                table.stack { tbody { @for one in &found.cases { (like(&frame, inspection, one)) } } }
            }
        }
        p.gap { a href=(format!("/case/{inspection}")) { (say!("back")) } }
    };
    frame.page(View::Queue, &say!("similar-cases"), "", &content)
}

fn like(frame: &Frame, inspection: u64, one: &pb::SimilarCase) -> Markup {
    let case = one.inspection.clone().unwrap_or_default();
    let shared = [
        (one.family() != pb::ThreatFamily::Unspecified).then(|| family(one.family())),
        (one.source() != pb::Modality::Unspecified).then(|| source(one.source())),
        (!one.chapter.is_empty()).then(|| say!("chapter", number = &one.chapter)),
    ];
    let shared: Vec<_> = shared.into_iter().flatten().collect();
    html! {
        tr {
            td.nw { a href=(format!("/case/{}", case.number)) { (container(&case.equipment_id)) } br; span.s.m { (time(case.announced_at_ms, frame.now())) } }
            td { (one.goods) br; span.s.m { (say!("in-common", what = shared.join(", "))) } }
            td { @for one in &case.adjudications { (decision::decided(one)) " " } }
            td.r { a href=(format!("/case/{inspection}/compare?with={}", case.number)) { (say!("compare-with")) } }
        }
    }
}

/// A scan offered for comparison.
struct Candidate {
    case: pb::Inspection,
    image: pb::Evidence,
    why: String,
}

async fn get(api: &ApiClient, number: u64) -> Result<pb::Inspection, Status> {
    let found = inspection::load(api, number, pb::InspectionView::Full).await?;
    Ok(found.inspection.unwrap_or_default())
}

/// Parses the optional `with` query parameter, the inspection to compare with.
fn chosen(frame: &Frame) -> Result<Option<u64>, Status> {
    let given = Some(frame.parameter("with")).filter(|given| !given.is_empty());
    let wrong = |_| Status::invalid_argument("the parameter `with` must be an inspection number");
    given.map(str::parse::<u64>).transpose().map_err(wrong)
}

fn side_view(case: pb::Inspection, why: String) -> Option<Candidate> {
    let image = case
        .evidence
        .iter()
        .rfind(|one| one.modality() == pb::Modality::Radiography)?
        .clone();
    Some(Candidate { case, image, why })
}

/// Collects the scans to compare with, in this order: the chosen case, the same container, the same bill, the same
/// goods, then visually similar scans.
async fn candidates(api: &ApiClient, frame: &Frame, inspection: u64) -> Result<Vec<Candidate>, Status> {
    let mut all = Vec::new();
    if let Some(number) = chosen(frame)? {
        let found = side_view(get(api, number).await?, say!("compare-chosen"));
        all.push(found.ok_or_else(|| Status::not_found(say!("no-scan")))?);
    }
    if frame.may("ReadingRoomService/ListReferenceImages") {
        let request = pb::ListReferenceImagesRequest {
            inspection,
            consistency: FRESH,
        };
        for one in api
            .reading_room()
            .list_reference_images(request)
            .await?
            .into_inner()
            .images
        {
            let is_empty = one
                .inspection
                .iter()
                .flat_map(|case| &case.manifest)
                .any(|manifest| manifest.empty);
            let why = match one.relation() {
                Relation::SameContainer => say!("compare-same-container"),
                Relation::SameBill => say!("compare-same-bill"),
                _ if is_empty => say!("compare-empty"),
                _ => say!("compare-same-heading"),
            };
            all.extend(side_view(one.inspection.unwrap_or_default(), why));
        }
    }
    if frame.may("InspectionService/ListSimilarCases") {
        // A case without a conclusion has no similar ones.
        let alike = list(api, inspection).await.unwrap_or_default();
        for (scans, why) in [
            (alike.scans_of_heading, say!("compare-same-heading")),
            (alike.scans, say!("compare-looks-alike")),
        ] {
            for number in Vec::from_iter(
                scans
                    .iter()
                    .flat_map(|one| &one.inspection)
                    .map(|case| case.number)
                    .take(ALIKE),
            ) {
                all.extend(side_view(get(api, number).await?, why.clone()));
            }
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    all.retain(|one| seen.insert(one.image.digest.to_vec()));
    Ok(all)
}

/// Renders the thumbnails below the viewer. Without JavaScript, each links to its image.
pub(crate) async fn comparable(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let all = match Box::pin(candidates(&api, &frame, inspection)).await {
        Ok(all) => all,
        Err(status) => return refused(&status, &format!("/case/{inspection}")),
    };
    let content = html! {
        ul.thumbnails {
            @if all.is_empty() { li.m { (say!("compare-none")) } }
            @for Candidate { case, image, why } in &all {
                @let pane = address("/image/pane", &[("digest", &hex(&image.digest)), ("located", detail(image, "CONTAINER_LOCATED"))]);
                li {
                    a href=(images::address(image)) data-film=(pane) {
                        img src=(format!("{}&thumbnail=1", images::address(image))) loading="lazy" alt="";
                        b { (why) }
                        span { (case.equipment_id) ", " (time(image.captured_at_ms, frame.now())) }
                        span { (viewer::goods_line(case)) }
                    }
                }
            }
            li.m.left-out hidden { (say!("compare-left-out")) }
        }
    };
    alone(&say!("compare-choose"), &content).into_response()
}

/// Renders this case's scan above the scan of inspection `with`, which defaults to the first candidate.
pub(crate) async fn page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    let back = format!("/case/{inspection}");
    let case = match chosen(&frame).and(get(&api, inspection).await) {
        Ok(case) => Box::new(case),
        Err(status) => return refused(&status, &back),
    };
    let mut scans = viewer::scans(&case);
    scans.sort_by_key(|scan| scan.evidence.modality() != pb::Modality::Radiography);
    let comparable = address(&format!("{back}/comparable"), &[("with", frame.parameter("with"))]);
    let fallback = html! { noscript { a href=(comparable) { (say!("compare-choose")) } } };
    let viewer = Viewer {
        draft: format!("comparison {inspection} {}", case.equipment_id),
        films: station::films(&api, &case, &scans).await,
        comparable: Some(comparable),
        ..Viewer::default()
    };
    let about = html! { (station::heading(&case, &scans)) p { b { (verdict::status(&case)) } } (station::facts(&case, &scans)) };
    let content = html! {
        div.station {
            div.station-bar { b { (say!("compare-title")) } a href=(back) { (say!("exams-open-case")) } }
            div.sheets { (station::sheet("", &viewer.figure(&fallback), &about, &Markup::default())) }
        }
        (crate::assets::script("/xray.js"))
    };
    frame.page(View::Queue, &say!("compare-title"), "", &content)
}
