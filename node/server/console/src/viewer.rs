//! Renders a case's X-ray images with automatic and manual marks. The scripts in `assets/viewer` add the interactive
//! tools.

pub(crate) mod image_pane;
pub(crate) mod images;
pub(crate) mod location;
pub(crate) mod manual_marks;
mod shading;
pub(crate) mod tools;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use self::image_pane::{ViewerImage, outline};
pub(crate) use self::images::image;
use self::manual_marks::ManualMark;
pub(crate) use self::manual_marks::officer_marks;
use self::tools::Viewer;
use crate::api_client::ApiClient;
use crate::controls::{READ_AFTER_WRITE, url_with_query};
use crate::formatting::{container_number, modality_label};
use crate::frame::format_sentence;
use crate::language::say;
use crate::readings::{self, XrayPicture};
use crate::score_breakdown::{contributed_to_verdict, contribution_label, notable_mark_count};
use crate::verdict::{appearance, metres};

/// One X-ray image of a case, with its marks.
pub(crate) struct MarkedScan<'a> {
    pub(crate) evidence: &'a pb::Evidence,
    /// Automatic marks, with the decisive mark first.
    pub(crate) marks: Vec<Mark>,
    /// Marks drawn during image reviews.
    pub(crate) review_marks: Vec<ManualMark<'a>>,
    /// The period in which officers' marks were drawn on this image. A mark in a note records only the view (side or
    /// top), not the image, so the note's time decides which image of that view it belongs to.
    note_period_ms: std::ops::Range<u64>,
}

/// A region that the engine or an external algorithm marked.
pub(crate) struct Mark {
    /// 1-based, counted across the whole case.
    number: usize,
    place: pb::ImagePlace,
    /// Sensor kind of the external algorithm that produced the mark.
    algorithm: Option<String>,
    /// The headline is based on this mark.
    decisive: bool,
    /// The mark's evidence did not contribute to stopping the container.
    weak: bool,
    /// The mark is hidden until the user unfolds the list of minor marks.
    minor: bool,
}

impl MarkedScan<'_> {
    /// Returns the marks that are shown by default, and the minor ones.
    fn split_marks(&self) -> (Vec<&Mark>, Vec<&Mark>) {
        self.marks.iter().partition(|mark| !mark.minor)
    }
}

/// Returns the measurements that the case's headline is based on. If the case has entries in `scans`, these are the
/// measurements of the verdict that the headline explains. Otherwise they are those of the last pass through a lane,
/// plus those of the pass that led to a rescan.
pub(crate) fn headline_evidence(case: &pb::Inspection) -> impl Iterator<Item = &pb::Evidence> {
    let last_pass = case.evidence.iter().map(|evidence| evidence.pass).max().unwrap_or(0);
    let pass_before_rescan = case.second_look.as_ref().map(|rescan| rescan.after_pass);
    let verdict = crate::score_breakdown::explained_verdict(case).filter(|_| !case.scans.is_empty());
    let is_relevant = move |(index, evidence): &(u32, &pb::Evidence)| match verdict {
        Some(verdict) => verdict.evidence.contains(index),
        None => {
            case.scans.iter().all(|scan| scan.pass != evidence.pass)
                && (evidence.pass == last_pass || pass_before_rescan == Some(evidence.pass))
        }
    };
    (0..)
        .zip(&case.evidence)
        .filter(is_relevant)
        .map(|(_, evidence)| evidence)
        .filter(|evidence| evidence.pass > 0)
}

/// Returns the current measurements of a scan.
pub(crate) fn scan_evidence<'a>(
    case: &'a pb::Inspection,
    scan: &'a pb::Scan,
) -> impl Iterator<Item = &'a pb::Evidence> {
    let positions = scan.verdict.iter().flat_map(|verdict| &verdict.evidence);
    positions
        .filter_map(|index| case.evidence.get(*index as usize))
        .filter(|evidence| evidence.pass > 0)
}

/// Returns the images of the conclusion and of all scans, without marks, excluding `shown_passes`.
pub(crate) fn other_images<'a>(case: &'a pb::Inspection, shown_passes: &[u32]) -> Vec<MarkedScan<'a>> {
    let conclusion_evidence = case.conclusion.iter().flat_map(|item| &item.evidence);
    let conclusion_evidence = conclusion_evidence.filter_map(|index| case.evidence.get(*index as usize));
    let lane_evidence = conclusion_evidence.filter(|item| case.scans.iter().all(|scan| scan.pass != item.pass));
    let all = case
        .scans
        .iter()
        .flat_map(|scan| scan_evidence(case, scan))
        .chain(lane_evidence);
    let others = all.filter(|item| is_image(item.modality()) && !shown_passes.contains(&item.pass));
    others
        .map(|evidence| MarkedScan {
            evidence,
            marks: Vec::new(),
            review_marks: Vec::new(),
            note_period_ms: 0..0,
        })
        .collect()
}

pub(crate) fn is_image(modality: pb::Modality) -> bool {
    matches!(modality, pb::Modality::Radiography | pb::Modality::RadiographyAbove)
}

pub(crate) fn device(evidence: &pb::Evidence) -> &str {
    evidence.readings.as_ref().map_or("", |range| &range.device)
}

/// Returns the images behind the headline, plus any that an analyst did not clear.
pub(crate) fn displayed_scans(case: &pb::Inspection) -> Vec<MarkedScan<'_>> {
    let mut shown = Vec::from_iter(headline_evidence(case));
    let not_cleared = |review: &&pb::ImageReview| {
        review
            .readings
            .iter()
            .any(|item| item.verdict() != pb::ImageVerdict::Clear)
    };
    let positions = case
        .image_reviews
        .iter()
        .filter(not_cleared)
        .flat_map(|review| &review.evidence);
    for item in positions.filter_map(|index| case.evidence.get(*index as usize)) {
        if shown.iter().all(|other| other.digest != item.digest) {
            shown.push(item);
        }
    }
    scans_from_evidence(case, shown)
}

/// Like `displayed_scans`, but also returns earlier images that officers marked. The displayed images come first, then
/// the earlier ones, newest first. Each mark goes to the first image in this order that has the mark's view and already
/// existed when the mark was drawn.
pub(crate) fn scans_with_notes<'a>(case: &'a pb::Inspection, notes: &[pb::CaseNote]) -> Vec<MarkedScan<'a>> {
    let mut scans = Vec::<MarkedScan<'a>>::new();
    let earlier = case.evidence.iter().rev().filter(|item| is_image(item.modality()));
    let earlier = earlier.map(|evidence| {
        (
            false,
            MarkedScan {
                evidence,
                marks: Vec::new(),
                review_marks: Vec::new(),
                note_period_ms: 0..0,
            },
        )
    });
    for (is_displayed, mut scan) in displayed_scans(case)
        .into_iter()
        .map(|scan| (true, scan))
        .chain(earlier)
    {
        let image = scan.evidence;
        let revisions = case
            .evidence
            .iter()
            .filter(|item| (item.pass, item.modality) == (image.pass, image.modality));
        let same_view = scans.iter().filter(|other| other.evidence.modality == image.modality);
        let first_recorded_ms = revisions.map(|item| item.recorded_at_ms).min().unwrap_or(0);
        scan.note_period_ms = first_recorded_ms
            ..same_view
                .map(|other| other.note_period_ms.start)
                .min()
                .unwrap_or(u64::MAX);
        if is_displayed || !manual_marks::in_notes(notes, &scan).is_empty() {
            scans.push(scan);
        }
    }
    scans
}

/// Returns the images in `evidence`. The image with the decisive finding comes first, and that finding is mark 1.
pub(crate) fn scans_from_evidence<'a>(
    case: &'a pb::Inspection,
    evidence: Vec<&'a pb::Evidence>,
) -> Vec<MarkedScan<'a>> {
    let decisive = case.headline.as_ref().and_then(|item| item.decisive.as_ref());
    let images = evidence.into_iter().filter(|item| is_image(item.modality()));
    let mut scans: Vec<_> = images
        .map(|evidence| {
            let marks = automatic_marks(case, evidence, decisive.and_then(|item| item.finding.as_ref()));
            let review_marks = manual_marks::in_reviews(case, &case.image_reviews, evidence);
            MarkedScan {
                evidence,
                marks,
                review_marks,
                note_period_ms: 0..0,
            }
        })
        .collect();
    scans.sort_by_key(|scan| {
        let has_decisive_mark = scan.marks.first().is_some_and(|mark| mark.decisive);
        (
            !has_decisive_mark,
            scan.review_marks.is_empty(),
            decisive.is_none_or(|item| item.modality != scan.evidence.modality),
        )
    });
    for (number, mark) in (1..).zip(scans.iter_mut().flat_map(|scan| &mut scan.marks)) {
        mark.number = number;
    }
    scans
}

fn automatic_marks(case: &pb::Inspection, image: &pb::Evidence, decisive: Option<&pb::Finding>) -> Vec<Mark> {
    let analyses_this_image = |item: &&pb::Evidence| {
        item.modality() == pb::Modality::Custom && device(item) == device(image) && item.pass == image.pass
    };
    let sources = std::iter::once(image).chain(headline_evidence(case).filter(analyses_this_image));
    let mut all = Vec::new();
    let (notable_count, mut rank) = (notable_mark_count(case, image), 0_usize);
    for evidence in sources {
        for finding in evidence.findings.iter().filter_map(|item| item.finding.as_ref()) {
            // The detector lists its strongest mark first. Those of vendors and external algorithms are always shown.
            let is_ranked = is_image(evidence.modality()) && finding.code == "DENSITY_ANOMALY";
            rank += usize::from(is_ranked);
            all.extend(finding.place.map(|place| Mark {
                number: 0,
                place,
                algorithm: Some(evidence.sensor_kind.clone()).filter(|kind| !kind.is_empty()),
                decisive: decisive == Some(finding),
                weak: decisive != Some(finding) && !contributed_to_verdict(case, evidence),
                minor: is_ranked && rank > notable_count && decisive != Some(finding),
            }));
        }
    }
    all.sort_by_key(|mark| (!mark.decisive, mark.minor, mark.weak));
    // Version 0.2.0 reported the same object once per threat family, so deduplicate by position.
    let dedup_key = |mark: &Mark| {
        (
            mark.place.from_front_mm,
            mark.place.below_roof_mm,
            mark.algorithm.clone(),
        )
    };
    let mut marks: Vec<Mark> = Vec::new();
    for mark in all {
        if marks.iter().all(|known| dedup_key(known) != dedup_key(&mark)) {
            marks.push(mark);
        }
    }
    marks
}

/// Returns the positions of the marks that contributed to the result, with the decisive mark first.
pub(crate) fn contributing_mark_positions(case: &pb::Inspection) -> Vec<pb::ImagePlace> {
    let marks = displayed_scans(case).into_iter().flat_map(|scan| scan.marks);
    marks
        .filter(|mark| !mark.weak && !mark.minor)
        .map(|mark| mark.place)
        .collect()
}

/// Returns whether the engine, an analyst or an officer marked any region.
pub(crate) fn is_marked(case: &pb::Inspection, notes: &[pb::CaseNote]) -> bool {
    !contributing_mark_positions(case).is_empty()
        || officer_marks(notes).next().is_some()
        || displayed_scans(case).iter().any(|scan| !scan.review_marks.is_empty())
}

/// Fetches a case's image reviews, including their comments.
pub(crate) async fn fetch_reviews(api: &ApiClient, inspection: u64) -> Result<Vec<pb::ImageReview>, Status> {
    let request = pb::GetImageReviewsRequest {
        inspection,
        consistency: READ_AFTER_WRITE,
    };
    Ok(api
        .reading_room()
        .get_image_reviews(request)
        .await?
        .into_inner()
        .reviews)
}

/// Describes a position within the container.
pub(crate) fn describe_position(place: &pb::ImagePlace) -> String {
    // In a view from above, `below_roof_mm` holds the distance from the side wall.
    let (front, across) = (metres(place.from_front_mm), metres(place.below_roof_mm));
    match place.from_above {
        true => say!("place-above", front = front, wall = across),
        false => say!("place", front = front, roof = across),
    }
}

/// Renders a notice that explains why readings cannot be shown.
pub(crate) fn unavailable_notice(status: &Status) -> Markup {
    let reason = match status.code() {
        Code::PermissionDenied => say!("no-right-to-readings"),
        Code::NotFound => say!("readings-are-gone"),
        _ => format_sentence(status.message()),
    };
    html! { p.s.m { (reason) } }
}

/// The tools shown with an image.
pub(crate) enum Tools {
    None,
    Viewing,
    /// The viewing tools, plus a form that saves a new mark.
    Marking(Markup),
}

/// Renders all images and their marks, without the marking tool.
pub(crate) async fn read_only_images(api: &ApiClient, case: &pb::Inspection, notes: &[pb::CaseNote]) -> Markup {
    let scans = scans_with_notes(case, notes);
    html! {
        @for scan in &scans { (figure(api, case, scan, notes, Tools::Viewing).await) (marks_table(scan)) }
    }
}

/// Renders an image's heading: name, number of marks and contribution to the score.
pub(crate) fn heading(case: &pb::Inspection, scan: &MarkedScan<'_>) -> Markup {
    html! {
        h2 { (modality_label(scan.evidence.modality())) }
        (crate::score_breakdown::anomaly_count_label(case, scan.evidence, scan.split_marks().0.len() + scan.review_marks.len()))
        (contribution_label(case, scan.evidence))
        @if shading::is_reported(scan.evidence) { (shading::legend()) }
    }
}

/// Renders an image with its marks, or the reason it is unavailable.
pub(crate) async fn figure(
    api: &ApiClient,
    case: &pb::Inspection,
    scan: &MarkedScan<'_>,
    notes: &[pb::CaseNote],
    tools: Tools,
) -> Markup {
    let reviews = if scan.review_marks.is_empty() {
        Ok(Vec::new())
    } else {
        fetch_reviews(api, case.number).await
    };
    let mut all_manual_marks =
        manual_marks::in_reviews(case, reviews.as_ref().unwrap_or(&case.image_reviews), scan.evidence);
    all_manual_marks.extend(manual_marks::in_notes(notes, scan));
    // An analyst's marks belong to one revision of a scanner record, and only the digest identifies that revision.
    let (picture, url) = if scan.review_marks.is_empty() {
        let (device, pass) = (device(scan.evidence), scan.evidence.pass);
        let contents = readings::load_for_device(api, case.number, device, pass).await;
        let url = url_with_query(
            &format!("/case/{}/image", case.number),
            &[("device", device), ("pass", &pass.to_string())],
        );
        (
            contents.and_then(|contents| images::require_picture(XrayPicture::from_readings(&contents))),
            url,
        )
    } else {
        (
            images::fetch_by_digest(api, &scan.evidence.digest).await,
            images::digest_url(scan.evidence),
        )
    };
    let viewer_image = match picture {
        Ok(picture) => viewer_image_with_marks(&picture, scan, notes, url),
        Err(status) => return html! { (unavailable_notice(&status)) (manual_marks::list(&all_manual_marks, None)) },
    };
    let footer = html! {
        @if let Tools::Marking(form) = &tools { div.drafts.noprint { template { (form) } } }
        @if reviews.is_err() { p.wrong role="alert" { (say!("mark-comments-missing")) } }
        (manual_marks::list(&all_manual_marks, Some(&viewer_image.geometry)))
    };
    if matches!(tools, Tools::None) {
        return html! { figure.xray { div.film { (viewer_image.static_image(false)) } (footer) } };
    }
    let can_mark = matches!(tools, Tools::Marking(_)) && scan.note_period_ms.end == u64::MAX;
    let viewer = Viewer {
        draft_key: format!("{} {} {can_mark}", case.equipment_id, viewer_image.url),
        images: vec![viewer_image],
        can_mark,
        comparable_url: None,
        title: Some(html! { (container_number(&case.equipment_id)) " " (goods_line(case)) }),
    };
    html! { (viewer.figure(&footer)) (crate::assets::script("/xray.js")) }
}

/// Summarises the first three declared goods items for a caption.
pub(crate) fn goods_line(case: &pb::Inspection) -> String {
    let goods = case.manifest.as_ref().map_or(&[][..], |manifest| &manifest.goods);
    let mut parts = Vec::from_iter(goods.iter().take(3).map(|item| item.description.clone()));
    parts.extend((goods.len() > 3).then(|| say!("and-more", count = goods.len() - 3)));
    parts.extend(
        case.manifest
            .iter()
            .filter(|declared| declared.empty)
            .map(|_| say!("declared-empty")),
    );
    parts.join("; ")
}

/// Builds the viewer image served at `url`, with all marks overlaid.
pub(crate) fn viewer_image_with_marks(
    picture: &XrayPicture,
    scan: &MarkedScan<'_>,
    notes: &[pb::CaseNote],
    url: String,
) -> ViewerImage {
    let unmarked = ViewerImage::new(picture, &location::container_outline(scan.evidence), url);
    let marks = html! {
        @if shading::is_reported(scan.evidence) { (shading::overlay(picture, unmarked.geometry.container)) }
        // The first mark is drawn last, over the others.
        @for mark in scan.marks.iter().rev() {
            g id=(format!("m{}", mark.number)) data-margin=(margin(picture)) data-minor[mark.minor] class=[mark.decisive.then_some("decisive").or(mark.weak.then_some("weak"))] {
                (outline(bounds(&mark.place, picture), &mark.number.to_string()))
            }
        }
        (manual_marks::shapes(&scan.review_marks, &unmarked.geometry))
        (manual_marks::shapes(&manual_marks::in_notes(notes, scan), &unmarked.geometry))
    };
    ViewerImage {
        marks,
        view: Some(scan.evidence.modality()),
        ..unmarked
    }
}

/// Renders the image at `url` with all marks but no tools.
pub(crate) fn marked_image(picture: &XrayPicture, scan: &MarkedScan<'_>, notes: &[pb::CaseNote], url: &str) -> Markup {
    viewer_image_with_marks(picture, scan, notes, url.to_owned()).static_image(false)
}

/// Returns the padding around a mark, in PNG pixels, so that its outline does not hide a small object.
fn margin(picture: &XrayPicture) -> f64 {
    picture.rendered_size().1 as f64 / 40.0
}

/// Returns the rectangle around `place` in PNG pixels, including the margin.
fn bounds(place: &pb::ImagePlace, picture: &XrayPicture) -> [f64; 4] {
    let [x, y, width, height] = match place.pixels {
        Some(pixels) => [pixels.column, pixels.row, pixels.width, pixels.height].map(f64::from),
        None => [
            f64::from(place.from_front_mm) / picture.column_mm,
            picture.roof_row + f64::from(place.below_roof_mm) / picture.row_mm,
            f64::from(place.width_mm) / picture.column_mm,
            f64::from(place.height_mm) / picture.row_mm,
        ],
    };
    let ((scale_x, scale_y), margin) = (picture.scale_factors(), margin(picture));
    [
        x * scale_x - margin,
        y * scale_y - margin,
        width * scale_x + 2.0 * margin,
        height * scale_y + 2.0 * margin,
    ]
}

/// Renders the folded list of minor marks. While it is open, the style sheet shows them on the image.
fn minor_marks_fold(count: usize, list: &Markup) -> Markup {
    html! { details.minor-marks { summary.s.m { (say!("minor-marks", count = count)) } (list) } }
}

/// Renders an image's marks as items of a compact list.
pub(crate) fn mark_items(scan: &MarkedScan<'_>) -> Markup {
    let (notable, minor) = scan.split_marks();
    html! {
        @if shading::is_reported(scan.evidence) { li { (shading::legend()) } }
        (list_items(&notable))
        @if !minor.is_empty() { li { (minor_marks_fold(minor.len(), &html! { ul { (list_items(&minor)) } })) } }
    }
}

fn list_items(marks: &[&Mark]) -> Markup {
    html! {
        @for Mark { number, place, algorithm, .. } in marks.iter().copied() {
            li {
                a href=(format!("#m{number}")) { (say!("mark-number", number = *number)) }
                span { @match algorithm { Some(name) => (say!("marked-by", name = name)), None => (appearance(place)) } }
                button.link type="button" hidden data-adopt=(format!("m{number}")) { (say!("station-adopt")) }
                span.m.s { (describe_position(place)) }
            }
        }
    }
}

/// Renders an image's marks as a table.
pub(crate) fn marks_table(scan: &MarkedScan<'_>) -> Markup {
    let (notable, minor) = scan.split_marks();
    html! {
        (table(&notable))
        @if !minor.is_empty() { (minor_marks_fold(minor.len(), &table(&minor))) }
    }
}

fn table(marks: &[&Mark]) -> Markup {
    html! {
        @if !marks.is_empty() {
            table.marks {
                thead { tr { th { (say!("mark")) } th { (say!("mark-appearance")) } th.r { (say!("mass")) } th.opt { (say!("size")) } th { (say!("where")) } } }
                tbody {
                    @for Mark { number, place, algorithm, decisive, weak, .. } in marks.iter().copied() {
                        tr.m[*weak] data-mark=(number) {
                            td { a href=(format!("#m{number}")) aria-label=(say!("mark-number", number = *number)) { (number) } }
                            td {
                                @match algorithm { Some(name) => (say!("marked-by", name = name)), None => (appearance(place)) }
                                @if *decisive { " " b { (say!("mark-decisive")) } }
                                @if *weak { " " (say!("mark-weak")) }
                            }
                            td.r.nw { @if place.mass_kg != 0 { @if place.mass_kg < 0 { "−" } @else { "+" } (place.mass_kg.unsigned_abs()) " kg" } }
                            td.nw.opt { (metres(place.width_mm)) " × " (metres(place.height_mm)) " m" }
                            td { (describe_position(place)) }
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

    fn finding_at(from_front_mm: u32, field: &str) -> pb::Finding {
        pb::Finding {
            field: field.to_owned(),
            place: Some(pb::ImagePlace {
                from_front_mm,
                ..pb::ImagePlace::default()
            }),
            ..pb::Finding::default()
        }
    }

    fn evidence(modality: pb::Modality, device: &str, findings: Vec<pb::Finding>) -> pb::Evidence {
        let noted = |finding| pb::NotedFinding {
            finding: Some(finding),
            ..pb::NotedFinding::default()
        };
        pb::Evidence {
            pass: 1,
            modality: modality.into(),
            readings: Some(pb::ReadingRange {
                device: device.to_owned(),
                ..pb::ReadingRange::default()
            }),
            findings: findings.into_iter().map(noted).collect(),
            ..pb::Evidence::default()
        }
    }

    #[test]
    fn numbers_decisive_mark_first_and_merges_duplicates() {
        let external = pb::Evidence {
            sensor_kind: "cnn".to_owned(),
            ..evidence(pb::Modality::Custom, "side", vec![finding_at(5_000, "region 1")])
        };
        let top_view_findings = vec![
            finding_at(900, "image.1"),
            finding_at(3_650, "narcotics"),
            finding_at(3_650, "nuclear"),
        ];
        let case = pb::Inspection {
            evidence: vec![
                evidence(pb::Modality::Radiography, "side", vec![finding_at(7_000, "image.1")]),
                external,
                evidence(pb::Modality::RadiographyAbove, "top", top_view_findings),
            ],
            headline: Some(pb::Headline {
                decisive: Some(pb::DecisiveEvidence {
                    finding: Some(finding_at(3_650, "nuclear")),
                    ..pb::DecisiveEvidence::default()
                }),
                ..pb::Headline::default()
            }),
            ..pb::Inspection::default()
        };
        let fronts: Vec<_> = contributing_mark_positions(&case)
            .iter()
            .map(|place| place.from_front_mm)
            .collect();
        assert_eq!(fronts, [3_650, 900, 7_000, 5_000]);
        let scans = displayed_scans(&case);
        let external = &scans[1].marks[1];
        assert_eq!((external.number, external.algorithm.as_deref()), (4, Some("cnn")));
        assert!(marks_table(&scans[0]).into_string().contains("3.7 m from the front"));
    }

    /// Returns a case with three marks of the detector and one of a vendor. An analyst's case has no `verdict`.
    fn marked_case(weight: i32, verdict: Option<pb::Tier>) -> pb::Inspection {
        let finding = |(front, code): (u32, &str)| pb::Finding {
            code: code.to_owned(),
            ..finding_at(front, "image")
        };
        let own = [1_000, 2_000, 3_000].map(|front| (front, "DENSITY_ANOMALY"));
        let findings = own
            .into_iter()
            .chain([(4_000, "RECOGNITION_ALARM")])
            .map(finding)
            .collect();
        let mut image = evidence(pb::Modality::Radiography, "side", findings);
        image
            .total
            .get_or_insert_default()
            .weights
            .get_or_insert_default()
            .weapons = weight;
        let reason = pb::Reason {
            reason: Some(pb::reason::Reason::ScoreReached(Default::default())),
            ..Default::default()
        };
        pb::Inspection {
            evidence: vec![image],
            conclusion: verdict.map(|tier| pb::Conclusion {
                tier: tier.into(),
                evidence: vec![0],
                reasons: vec![reason],
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    #[test]
    fn only_marks_that_matter_are_shown_by_default() {
        for (weight, verdict, shown) in [
            (9_000, Some(pb::Tier::Release), &[4_000_u32][..]),
            (1_000, Some(pb::Tier::Review), &[1_000, 2_000, 3_000, 4_000][..]),
            (2_999, None, &[4_000][..]),
            (3_000, None, &[1_000, 4_000][..]),
            (6_000, None, &[1_000, 2_000, 3_000, 4_000][..]),
        ] {
            let places = contributing_mark_positions(&marked_case(weight, verdict));
            assert_eq!(
                Vec::from_iter(places.iter().map(|place| place.from_front_mm)),
                shown,
                "{weight}"
            );
        }
    }

    #[test]
    fn a_release_verdict_hides_no_strong_marks_of_a_stopped_container() {
        for stage in [pb::Stage::UnderReview, pb::Stage::Held, pb::Stage::Seized] {
            let mut case = marked_case(9_000, Some(pb::Tier::Release));
            case.set_stage(stage);
            assert_eq!(contributing_mark_positions(&case).len(), 4, "{stage:?}");
        }
    }

    #[test]
    fn minor_marks_are_folded_and_not_counted_as_anomalies() {
        let case = marked_case(9_000, Some(pb::Tier::Release));
        let scans = displayed_scans(&case);
        assert!(heading(&case, &scans[0]).into_string().contains(">1 anomaly<"));
        for list in [marks_table(&scans[0]), mark_items(&scans[0])].map(Markup::into_string) {
            let (shown, folded) = list.split_once("3 minor marks</summary>").unwrap();
            assert_eq!([shown, folded].map(|part| part.matches("href=").count()), [1, 3]);
        }
    }

    #[test]
    fn officer_mark_stays_on_original_image() {
        let image = |pass: u32| pb::Evidence {
            pass,
            recorded_at_ms: 100 * u64::from(pass),
            ..evidence(pb::Modality::Radiography, "side", Vec::new())
        };
        let case = pb::Inspection {
            evidence: [1, 2, 3].map(image).to_vec(),
            ..Default::default()
        };
        let mark = Some(pb::ImageMark {
            view: pb::Modality::Radiography.into(),
            ..Default::default()
        });
        let notes = [150, 350, 360].map(|at_ms| pb::CaseNote {
            at_ms,
            mark,
            ..Default::default()
        });
        let shown = scans_with_notes(&case, &notes);
        let counts = shown
            .iter()
            .map(|scan| (scan.evidence.pass, manual_marks::in_notes(&notes, scan).len()));
        assert_eq!(Vec::from_iter(counts), [(3, 2), (1, 1)]);
    }

    #[test]
    fn device_names_are_url_encoded() {
        assert_eq!(
            url_with_query("/image", &[("device", "a b/../\u{e9}&deep")]),
            "/image?device=a%20b%2F..%2F%C3%A9%26deep"
        );
    }
}
