//! Renders a case's X-ray images with automatic and manual marks. The scripts in `assets/viewer` add the interactive
//! tools.

pub(crate) mod drawn;
pub(crate) mod film;
pub(crate) mod images;
pub(crate) mod tools;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use self::drawn::Drawn;
pub(crate) use self::drawn::own_marks;
use self::film::{Film, detail, outline};
pub(crate) use self::images::image;
use self::tools::Viewer;
use crate::api_client::ApiClient;
use crate::controls::{FRESH, address};
use crate::frame::sentence;
use crate::language::say;
use crate::readings::{self, Picture};
use crate::score_breakdown::{adds, contributed};
use crate::verdict::{appearance, metres};
use crate::words::{container, source};

/// One X-ray image of a case, with its marks.
pub(crate) struct Scan<'a> {
    pub(crate) evidence: &'a pb::Evidence,
    /// Automatic marks, with the decisive mark first.
    pub(crate) marks: Vec<Mark>,
    /// Marks drawn during image reviews.
    pub(crate) read: Vec<Drawn<'a>>,
    /// A mark in a note identifies only a view, not an image. It belongs to this image if it was drawn in this time
    /// range.
    noted: std::ops::Range<u64>,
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
}

/// Returns the measurements behind the headline: those of the last pass and the pass before a rescan or, if the case
/// has scans, those of the explained verdict.
pub(crate) fn measured(case: &pb::Inspection) -> impl Iterator<Item = &pb::Evidence> {
    let last = case.evidence.iter().map(|one| one.pass).max().unwrap_or(0);
    let first = case.second_look.as_ref().map(|look| look.after_pass);
    let verdict = crate::score_breakdown::explained(case).filter(|_| !case.scans.is_empty());
    let counts = move |(at, one): &(u32, &pb::Evidence)| match verdict {
        Some(verdict) => verdict.evidence.contains(at),
        None => case.scans.iter().all(|scan| scan.pass != one.pass) && (one.pass == last || first == Some(one.pass)),
    };
    (0..)
        .zip(&case.evidence)
        .filter(counts)
        .map(|(_, one)| one)
        .filter(|one| one.pass > 0)
}

/// Returns the current measurements of a scan.
pub(crate) fn of_scan<'a>(case: &'a pb::Inspection, scan: &'a pb::Scan) -> impl Iterator<Item = &'a pb::Evidence> {
    let positions = scan.verdict.iter().flat_map(|verdict| &verdict.evidence);
    positions
        .filter_map(|at| case.evidence.get(*at as usize))
        .filter(|one| one.pass > 0)
}

/// Returns the images of the conclusion and of all scans, without marks, excluding `shown_passes`.
pub(crate) fn other_images<'a>(case: &'a pb::Inspection, shown: &[u32]) -> Vec<Scan<'a>> {
    let concluded = case.conclusion.iter().flat_map(|one| &one.evidence);
    let concluded = concluded.filter_map(|at| case.evidence.get(*at as usize));
    let of_lane = concluded.filter(|one| case.scans.iter().all(|scan| scan.pass != one.pass));
    let all = case.scans.iter().flat_map(|scan| of_scan(case, scan)).chain(of_lane);
    let others = all.filter(|one| is_image(one.modality()) && !shown.contains(&one.pass));
    others
        .map(|evidence| Scan {
            evidence,
            marks: Vec::new(),
            read: Vec::new(),
            noted: 0..0,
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
pub(crate) fn scans(case: &pb::Inspection) -> Vec<Scan<'_>> {
    let mut shown = Vec::from_iter(measured(case));
    let objects = |review: &&pb::ImageReview| {
        review
            .readings
            .iter()
            .any(|one| one.verdict() != pb::ImageVerdict::Clear)
    };
    let positions = case
        .image_reviews
        .iter()
        .filter(objects)
        .flat_map(|review| &review.evidence);
    for one in positions.filter_map(|at| case.evidence.get(*at as usize)) {
        if shown.iter().all(|other| other.digest != one.digest) {
            shown.push(one);
        }
    }
    scans_of(case, shown)
}

/// Like `scans`, but also returns earlier images that officers marked. Each mark is assigned to the first listed image
/// of its view that existed when it was drawn.
pub(crate) fn noted_scans<'a>(case: &'a pb::Inspection, notes: &[pb::CaseNote]) -> Vec<Scan<'a>> {
    let mut all = Vec::<Scan<'a>>::new();
    let earlier = case.evidence.iter().rev().filter(|one| is_image(one.modality()));
    let earlier = earlier.map(|evidence| {
        (
            false,
            Scan {
                evidence,
                marks: Vec::new(),
                read: Vec::new(),
                noted: 0..0,
            },
        )
    });
    for (current, mut scan) in scans(case).into_iter().map(|scan| (true, scan)).chain(earlier) {
        let image = scan.evidence;
        let revisions = case
            .evidence
            .iter()
            .filter(|one| (one.pass, one.modality) == (image.pass, image.modality));
        let before = all.iter().filter(|other| other.evidence.modality == image.modality);
        let since = revisions.map(|one| one.recorded_at_ms).min().unwrap_or(0);
        scan.noted = since..before.map(|other| other.noted.start).min().unwrap_or(u64::MAX);
        if current || !drawn::in_notes(notes, &scan).is_empty() {
            all.push(scan);
        }
    }
    all
}

/// Returns the images in `evidence`. The image with the decisive finding comes first, and that finding is mark 1.
pub(crate) fn scans_of<'a>(case: &'a pb::Inspection, evidence: Vec<&'a pb::Evidence>) -> Vec<Scan<'a>> {
    let decisive = case.headline.as_ref().and_then(|one| one.decisive.as_ref());
    let images = evidence.into_iter().filter(|one| is_image(one.modality()));
    let mut scans: Vec<_> = images
        .map(|evidence| {
            let marks = marks_of(case, evidence, decisive.and_then(|one| one.finding.as_ref()));
            let read = drawn::in_reviews(case, &case.image_reviews, evidence);
            Scan {
                evidence,
                marks,
                read,
                noted: 0..0,
            }
        })
        .collect();
    scans.sort_by_key(|scan| {
        let marked = scan.marks.first().is_some_and(|mark| mark.decisive);
        (
            !marked,
            scan.read.is_empty(),
            decisive.is_none_or(|one| one.modality != scan.evidence.modality),
        )
    });
    for (number, mark) in (1..).zip(scans.iter_mut().flat_map(|scan| &mut scan.marks)) {
        mark.number = number;
    }
    scans
}

fn marks_of(case: &pb::Inspection, image: &pb::Evidence, decisive: Option<&pb::Finding>) -> Vec<Mark> {
    let looked_at_it = |one: &&pb::Evidence| {
        one.modality() == pb::Modality::Custom && device(one) == device(image) && one.pass == image.pass
    };
    let sources = std::iter::once(image).chain(measured(case).filter(looked_at_it));
    let mut all = Vec::new();
    for evidence in sources {
        for finding in evidence.findings.iter().filter_map(|one| one.finding.as_ref()) {
            all.extend(finding.place.map(|place| Mark {
                number: 0,
                place,
                algorithm: Some(evidence.sensor_kind.clone()).filter(|kind| !kind.is_empty()),
                decisive: decisive == Some(finding),
                weak: decisive != Some(finding) && !contributed(case, evidence),
            }));
        }
    }
    all.sort_by_key(|mark| (!mark.decisive, mark.weak));
    // Version 0.2.0 reported the same object once per threat family, so deduplicate by position.
    let spot = |mark: &Mark| {
        (
            mark.place.from_front_mm,
            mark.place.below_roof_mm,
            mark.algorithm.clone(),
        )
    };
    let mut marks: Vec<Mark> = Vec::new();
    for mark in all {
        if marks.iter().all(|known| spot(known) != spot(&mark)) {
            marks.push(mark);
        }
    }
    marks
}

/// Returns the positions of the marks that contributed to the result, with the decisive mark first.
pub(crate) fn places(case: &pb::Inspection) -> Vec<pb::ImagePlace> {
    let marks = scans(case).into_iter().flat_map(|scan| scan.marks);
    marks.filter(|one| !one.weak).map(|one| one.place).collect()
}

/// Returns whether the engine, an analyst or an officer marked any region.
pub(crate) fn is_marked(case: &pb::Inspection, notes: &[pb::CaseNote]) -> bool {
    !places(case).is_empty()
        || own_marks(notes).next().is_some()
        || scans(case).iter().any(|scan| !scan.read.is_empty())
}

/// Fetches a case's image reviews, including their comments.
pub(crate) async fn reviews(api: &ApiClient, inspection: u64) -> Result<Vec<pb::ImageReview>, Status> {
    let request = pb::GetImageReviewsRequest {
        inspection,
        consistency: FRESH,
    };
    Ok(api
        .reading_room()
        .get_image_reviews(request)
        .await?
        .into_inner()
        .reviews)
}

/// Describes a position within the container.
pub(crate) fn position(place: &pb::ImagePlace) -> String {
    let (front, across) = (metres(place.from_front_mm), metres(place.below_roof_mm));
    match place.from_above {
        true => say!("place-above", front = front, wall = across),
        false => say!("place", front = front, roof = across),
    }
}

/// Renders a notice that explains why readings cannot be shown.
pub(crate) fn missing(status: &Status) -> Markup {
    let why = match status.code() {
        Code::PermissionDenied => say!("no-right-to-readings"),
        Code::NotFound => say!("readings-are-gone"),
        _ => sentence(status.message()),
    };
    html! { p.s.m { (why) } }
}

/// The tools shown with an image.
pub(crate) enum Tools {
    None,
    Viewing,
    /// The viewing tools, plus a form that saves a new mark.
    Marking(Markup),
}

/// Renders all images and their marks, without the marking tool.
pub(crate) async fn still(api: &ApiClient, case: &pb::Inspection, notes: &[pb::CaseNote]) -> Markup {
    let scans = noted_scans(case, notes);
    html! {
        @for scan in &scans { (figure(api, case, scan, notes, Tools::Viewing).await) (table(scan)) }
    }
}

/// Renders an image's heading: name, number of marks and contribution to the score.
pub(crate) fn heading(case: &pb::Inspection, scan: &Scan<'_>) -> Markup {
    html! {
        h2 { (source(scan.evidence.modality())) }
        (crate::score_breakdown::anomalies(case, scan.evidence, scan.marks.len() + scan.read.len()))
        (adds(case, scan.evidence))
    }
}

/// Renders an image with its marks, or the reason it is unavailable.
pub(crate) async fn figure(
    api: &ApiClient,
    case: &pb::Inspection,
    scan: &Scan<'_>,
    notes: &[pb::CaseNote],
    tools: Tools,
) -> Markup {
    let reviews = if scan.read.is_empty() {
        Ok(Vec::new())
    } else {
        reviews(api, case.number).await
    };
    let mut marked = drawn::in_reviews(case, reviews.as_ref().unwrap_or(&case.image_reviews), scan.evidence);
    marked.extend(drawn::in_notes(notes, scan));
    // An analyst's marks belong to one revision of a scanner record, and only the digest identifies that revision.
    let (picture, address) = if scan.read.is_empty() {
        let (device, pass) = (device(scan.evidence), scan.evidence.pass);
        let contents = readings::of(api, case.number, device, pass).await;
        let address = address(
            &format!("/case/{}/image", case.number),
            &[("device", device), ("pass", &pass.to_string())],
        );
        (
            contents.and_then(|contents| images::drawable(Picture::of(&contents))),
            address,
        )
    } else {
        (
            images::by_digest(api, &scan.evidence.digest).await,
            images::address(scan.evidence),
        )
    };
    let film = match picture {
        Ok(picture) => marked_film(&picture, scan, notes, address),
        Err(status) => return html! { (missing(&status)) (drawn::list(&marked, None)) },
    };
    let below = html! {
        @if let Tools::Marking(form) = &tools { div.drafts.noprint { template { (form) } } }
        @if reviews.is_err() { p.wrong role="alert" { (say!("mark-comments-missing")) } }
        (drawn::list(&marked, Some(&film.geometry)))
    };
    if matches!(tools, Tools::None) {
        return html! { figure.xray { div.film { (film.still(false)) } (below) } };
    }
    let marking = matches!(tools, Tools::Marking(_)) && scan.noted.end == u64::MAX;
    let viewer = Viewer {
        draft: format!("{} {} {marking}", case.equipment_id, film.address),
        films: vec![film],
        marking,
        comparable: None,
        title: Some(html! { (container(&case.equipment_id)) " " (goods_line(case)) }),
    };
    html! { (viewer.figure(&below)) (crate::assets::script("/xray.js")) }
}

/// Summarises the first three declared goods items for a caption.
pub(crate) fn goods_line(case: &pb::Inspection) -> String {
    let goods = case.manifest.as_ref().map_or(&[][..], |manifest| &manifest.goods);
    let mut parts = Vec::from_iter(goods.iter().take(3).map(|item| item.description.clone()));
    parts.extend((goods.len() > 3).then(|| say!("and-more", count = goods.len() - 3)));
    parts.extend(
        case.manifest
            .iter()
            .filter(|one| one.empty)
            .map(|_| say!("declared-empty")),
    );
    parts.join("; ")
}

/// Builds the viewer image served at `address`, with all marks overlaid.
pub(crate) fn marked_film(picture: &Picture, scan: &Scan<'_>, notes: &[pb::CaseNote], address: String) -> Film {
    let film = Film::new(picture, detail(scan.evidence, "CONTAINER_LOCATED"), address);
    let marks = html! {
        // The first mark is drawn last, over the others.
        @for mark in scan.marks.iter().rev() {
            g id=(format!("m{}", mark.number)) data-margin=(margin(picture)) class=[mark.decisive.then_some("decisive").or(mark.weak.then_some("weak"))] {
                (outline(bounds(&mark.place, picture), &mark.number.to_string()))
            }
        }
        (drawn::shapes(&scan.read, &film.geometry))
        (drawn::shapes(&drawn::in_notes(notes, scan), &film.geometry))
    };
    Film {
        marks,
        view: Some(scan.evidence.modality()),
        ..film
    }
}

/// Renders the image at `address` with all marks but no tools.
pub(crate) fn marked_image(picture: &Picture, scan: &Scan<'_>, notes: &[pb::CaseNote], address: &str) -> Markup {
    marked_film(picture, scan, notes, address.to_owned()).still(false)
}

/// Returns the padding around a mark, in PNG pixels, so that its outline does not hide a small object.
fn margin(picture: &Picture) -> f64 {
    picture.drawn_size().1 as f64 / 40.0
}

/// Returns the rectangle around `place` in PNG pixels, including the margin.
fn bounds(place: &pb::ImagePlace, picture: &Picture) -> [f64; 4] {
    let [x, y, width, height] = match place.pixels {
        Some(pixels) => [pixels.column, pixels.row, pixels.width, pixels.height].map(f64::from),
        None => [
            f64::from(place.from_front_mm) / picture.column_mm,
            picture.roof + f64::from(place.below_roof_mm) / picture.row_mm,
            f64::from(place.width_mm) / picture.column_mm,
            f64::from(place.height_mm) / picture.row_mm,
        ],
    };
    let ((across, down), margin) = (picture.stretch(), margin(picture));
    [
        x * across - margin,
        y * down - margin,
        width * across + 2.0 * margin,
        height * down + 2.0 * margin,
    ]
}

/// Renders an image's marks as items of a compact list.
pub(crate) fn mark_items(scan: &Scan<'_>) -> Markup {
    html! {
        @for Mark { number, place, algorithm, .. } in &scan.marks {
            li {
                a href=(format!("#m{number}")) { (say!("mark-number", number = *number)) }
                span { @match algorithm { Some(name) => (say!("marked-by", name = name)), None => (appearance(place)) } }
                button.link type="button" hidden data-adopt=(format!("m{number}")) { (say!("station-adopt")) }
                span.m.s { (position(place)) }
            }
        }
    }
}

/// Renders an image's marks as a table.
pub(crate) fn table(scan: &Scan<'_>) -> Markup {
    html! {
        @if !scan.marks.is_empty() {
            table.marks {
                thead { tr { th { (say!("mark")) } th { (say!("mark-appearance")) } th.r { (say!("mass")) } th.opt { (say!("size")) } th { (say!("where")) } } }
                tbody {
                    @for Mark { number, place, algorithm, decisive, weak } in &scan.marks {
                        tr.m[*weak] data-mark=(number) {
                            td { a href=(format!("#m{number}")) aria-label=(say!("mark-number", number = *number)) { (number) } }
                            td {
                                @match algorithm { Some(name) => (say!("marked-by", name = name)), None => (appearance(place)) }
                                @if *decisive { " " b { (say!("mark-decisive")) } }
                                @if *weak { " " (say!("mark-weak")) }
                            }
                            td.r.nw { @if place.mass_kg != 0 { @if place.mass_kg < 0 { "−" } @else { "+" } (place.mass_kg.unsigned_abs()) " kg" } }
                            td.nw.opt { (metres(place.width_mm)) " × " (metres(place.height_mm)) " m" }
                            td { (position(place)) }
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

    fn at(from_front_mm: u32, field: &str) -> pb::Finding {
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
    fn the_decisive_place_is_mark_one_and_an_object_has_one_mark() {
        let external = pb::Evidence {
            sensor_kind: "cnn".to_owned(),
            ..evidence(pb::Modality::Custom, "side", vec![at(5_000, "region 1")])
        };
        let above = vec![at(900, "image.1"), at(3_650, "narcotics"), at(3_650, "nuclear")];
        let case = pb::Inspection {
            evidence: vec![
                evidence(pb::Modality::Radiography, "side", vec![at(7_000, "image.1")]),
                external,
                evidence(pb::Modality::RadiographyAbove, "top", above),
            ],
            headline: Some(pb::Headline {
                decisive: Some(pb::DecisiveEvidence {
                    finding: Some(at(3_650, "nuclear")),
                    ..pb::DecisiveEvidence::default()
                }),
                ..pb::Headline::default()
            }),
            ..pb::Inspection::default()
        };
        let fronts: Vec<_> = places(&case).iter().map(|one| one.from_front_mm).collect();
        assert_eq!(fronts, [3_650, 900, 7_000, 5_000]);
        let scans = scans(&case);
        let external = &scans[1].marks[1];
        assert_eq!((external.number, external.algorithm.as_deref()), (4, Some("cnn")));
        assert!(table(&scans[0]).into_string().contains("3.7 m from the front"));
    }

    #[test]
    fn an_officers_mark_stays_on_the_image_that_it_was_drawn_on() {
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
        let shown = noted_scans(&case, &notes);
        let counts = shown
            .iter()
            .map(|scan| (scan.evidence.pass, drawn::in_notes(&notes, scan).len()));
        assert_eq!(Vec::from_iter(counts), [(3, 2), (1, 1)]);
    }

    #[test]
    fn names_of_devices_keep_to_their_place_in_an_address() {
        assert_eq!(
            address("/image", &[("device", "a b/../\u{e9}&deep")]),
            "/image?device=a%20b%2F..%2F%C3%A9%26deep"
        );
    }
}
