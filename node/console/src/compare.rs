//! Other cases like this one: how they were decided, and their scans beside this scan.

use axum::extract::Path;
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::frame::{Frame, View, refused};
use crate::language::say;
use crate::viewer::{self, Scan, Tools};
use crate::words::{container, family, source, time};
use crate::{decision, selection, verdict};

/// Containers that are offered for comparison.
const OFFERED: u32 = 8;

/// The place of the similar cases. A script fills it, because finding them takes longer than the rest of the page.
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

/// A container whose scan is worth comparing.
struct Candidate {
    case: pb::Inspection,
    goods: String,
    why: String,
}

/// Those that declare the same heading, the most similar first, and then those that only look alike.
async fn candidates(api: &ApiClient, frame: &Frame, case: &pb::Inspection) -> Result<Vec<Candidate>, Status> {
    let alike = list(api, case.number).await?;
    let of_scan = |one: pb::SimilarScan, why| Candidate {
        case: one.inspection.unwrap_or_default(),
        goods: one.goods,
        why,
    };
    let same = alike.scans_of_heading.into_iter();
    let mut all: Vec<_> = same.map(|one| of_scan(one, say!("compare-same-heading"))).collect();
    let items = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let heaviest = items.max_by_key(|item| item.gross_mass_g);
    // Without an image model there are no signatures, and the declaration is all there is to go by.
    if let Some(heading) = heaviest.and_then(|item| item.commodity_code.get(..4))
        && all.is_empty()
        && frame.may("SearchService/SearchInspections")
    {
        let request = pb::SearchInspectionsRequest {
            hs_codes: vec![heading.to_owned()],
            tiers: [pb::Tier::Release, pb::Tier::Review, pb::Tier::Exam]
                .map(i32::from)
                .to_vec(),
            page_size: OFFERED,
            ..pb::SearchInspectionsRequest::default()
        };
        let found = api.search().search_inspections(request).await?.into_inner();
        all.extend(found.results.into_iter().map(|one| Candidate {
            case: one.inspection.unwrap_or_default(),
            goods: one.goods,
            why: say!("compare-same-heading"),
        }));
    }
    all.extend(
        alike
            .scans
            .into_iter()
            .map(|one| of_scan(one, say!("compare-looks-alike"))),
    );
    let mut seen = std::collections::BTreeSet::from([case.number]);
    all.retain(|one| seen.insert(one.case.number));
    Ok(all)
}

async fn get(api: &ApiClient, inspection: u64) -> Result<pb::Inspection, Status> {
    let request = pb::GetInspectionRequest {
        target: Some(Target::Inspection(inspection)),
        ..pb::GetInspectionRequest::default()
    };
    let found = api.inspections().get_inspection(request).await?;
    Ok(found.into_inner().inspection.unwrap_or_default())
}

/// This scan beside that of the inspection `with`, or of the first candidate.
pub(crate) async fn page(api: ApiClient, frame: Frame, Path(inspection): Path<u64>) -> Response {
    match content(&api, &frame, inspection).await {
        Ok(content) => frame.page(View::Queue, &say!("compare-title"), "", &content),
        Err(status) => refused(&status, &format!("/case/{inspection}")),
    }
}

async fn content(api: &ApiClient, frame: &Frame, inspection: u64) -> Result<Markup, Status> {
    let case = get(api, inspection).await?;
    let candidates = candidates(api, frame, &case).await?;
    let chosen = match frame.parameter("with") {
        "" => candidates.first().map(|one| one.case.number),
        given => {
            let wrong = |_| Status::invalid_argument("the parameter `with` must be an inspection number");
            Some(given.parse().map_err(wrong)?)
        }
    };
    let other = match chosen {
        Some(number) => Some(get(api, number).await?),
        None => None,
    };
    Ok(html! {
        h1 { (say!("compare-title")) }
        div.pair {
            (side(api, &case, true).await)
            @match &other { Some(other) => (side(api, other, false).await), None => section.rule { p.m { (say!("compare-none")) } } }
        }
        @if !candidates.is_empty() {
            section.rule {
                header { h2 { (say!("compare-choose")) } }
                table.stack #candidates {
                    tbody {
                        @for Candidate { case: one, goods, why } in &candidates {
                            @let shown = chosen == Some(one.number);
                            tr.on[shown] {
                                td { a href=(format!("?with={}", one.number)) aria-current=[shown.then_some("true")] { (container(&one.equipment_id)) } }
                                td { (goods) } td.m { (why) } td { (selection::proposal(one)) } td.m.nw { (time(one.announced_at_ms, frame.now())) }
                            }
                        }
                    }
                }
            }
        }
        p.gap { a href=(format!("/case/{inspection}")) { (say!("back")) } }
    })
}

/// The side view of a container. Only the case's own has marks.
async fn side(api: &ApiClient, case: &pb::Inspection, marked: bool) -> Markup {
    let mut scans = viewer::scans(case).into_iter();
    let scan = scans.find(|scan| scan.evidence.modality() == pb::Modality::Radiography);
    let scan = scan.map(|Scan { evidence, marks }| Scan {
        evidence,
        marks: if marked { marks } else { Vec::new() },
    });
    let goods = case.manifest.iter().flat_map(|manifest| &manifest.goods).take(3);
    html! {
        section.rule {
            header { h2 { a href=(format!("/case/{}", case.number)) { (container(&case.equipment_id)) } } span.m { (verdict::status(case)) } }
            @match &scan { Some(scan) => (viewer::figure(api, case, scan, &[], Tools::Viewing).await), None => p.m { (say!("no-scan")) } }
            ul.notes { @for item in goods { li { (item.description) " " span.m { (item.commodity_code) } } } }
        }
    }
}
