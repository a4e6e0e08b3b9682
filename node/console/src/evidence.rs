//! What each detector measured and found: in the last pass, and in the one before a second look.

use axum::extract::{Path, Query};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::{Code, Status};

use crate::asking::Asking;
use crate::charts;
use crate::form::Fields;
use crate::frame::sentence;
use crate::language::say;
use crate::readings::{self, Picture};
use crate::verdict::finding;
use crate::words::{decibels, family, source, tenths};

/// Everything that was measured, drawn.
pub(crate) async fn all(asking: &Asking, case: &pb::Inspection) -> Markup {
    let last = case.evidence.iter().map(|one| one.pass).max().unwrap_or(0);
    let first = case.second_look.as_ref().map(|look| look.after_pass);
    let counts = |pass: u32| pass > 0 && (pass == last || first == Some(pass));
    let measured = case.evidence.iter().filter(|one| counts(one.pass));
    let measured: Vec<_> = measured.filter_map(|one| Some((one, one.readings.as_ref()?))).collect();
    let (mut image, mut others) = (Vec::new(), Vec::new());
    let mut marked = 0;
    for (evidence, range) in measured {
        let modality = evidence.modality();
        if modality == pb::Modality::Nqr {
            // Long echoes that tell a person nothing; what was found in them does.
            others.push((modality, section(case, evidence, &Markup::default())));
            continue;
        }
        let read = readings::of(asking, case.number, &range.device).await;
        match (modality, read) {
            (pb::Modality::Radiography | pb::Modality::RadiographyAbove, Ok(contents)) => {
                let address = format!("/case/{}/image?device={}", case.number, escape(&range.device));
                let drawn = Picture::of(&contents).map(|picture| film(&picture, &places(evidence), marked, &address));
                image.push(picture(case, evidence, drawn, marked));
                marked += places(evidence).len();
            }
            (_, Ok(contents)) => {
                let chart = match modality {
                    pb::Modality::Radiation => charts::radiation(&contents),
                    pb::Modality::Trace => charts::trace(&contents),
                    pb::Modality::Weighbridge => charts::weighbridge(&contents),
                    pb::Modality::Magnetometer => charts::magnetometers(&contents),
                    pb::Modality::Ocr => charts::camera(&contents),
                    _ => None,
                };
                others.push((modality, section(case, evidence, &chart.unwrap_or_default())));
            }
            (_, Err(status)) => others.push((modality, section(case, evidence, &missing(&status)))),
        }
    }
    // The two wide ones come first.
    let wide = |modality: pb::Modality| matches!(modality, pb::Modality::Radiation | pb::Modality::Trace);
    others.sort_by_key(|(modality, _)| !wide(*modality));
    html! {
        @for one in image { (one) }
        @if !others.is_empty() {
            div.tri {
                @for (modality, shown) in others {
                    section class=(if wide(modality) { "rule w3" } else { "rule" }) { (shown) }
                }
            }
        }
    }
}

fn missing(status: &Status) -> Markup {
    let why = match status.code() {
        Code::PermissionDenied => say!("no-right-to-readings"),
        Code::NotFound => say!("readings-are-gone"),
        _ => sentence(status.message()),
    };
    html! { p.s.m { (why) } }
}

/// What a source adds to the family that it says most about.
pub(crate) fn adds(case: &pb::Inspection, modality: pb::Modality) -> Markup {
    let families = case.explanation.iter().flat_map(|explanation| &explanation.families);
    let most = families
        .flat_map(|family| family.contributions.iter().map(move |one| (family, one)))
        .filter(|(_, one)| one.modality() == modality && one.adds_milli_decibans != 0)
        .max_by_key(|(_, one)| one.adds_milli_decibans.abs());
    html! {
        span.s.m.nw {
            @match most {
                Some((sum, one)) => { (family(sum.family())) " " (decibels(one.adds_milli_decibans, true)) " dB" }
                None => (say!("adds-nothing"))
            }
        }
    }
}

pub(crate) fn section(case: &pb::Inspection, evidence: &pb::Evidence, chart: &Markup) -> Markup {
    html! {
        header { h2 { (source(evidence.modality())) } (adds(case, evidence.modality())) }
        (chart)
        (findings(&evidence.findings))
    }
}

/// The first ones, and the rest when somebody wants it.
pub(crate) fn findings(noted: &[pb::NotedFinding]) -> Markup {
    const SHOWN: usize = 3;
    let list = |found: &[&pb::Finding]| html! { ul.notes.s { @for one in found { li { (finding(one)) } } } };
    let mut found: Vec<&pb::Finding> = noted.iter().filter_map(|one| one.finding.as_ref()).collect();
    // Remarks on a sloppy file must not push a nuclide out of sight.
    found.sort_by_key(|one| !one.about_container);
    let (first, more) = found.split_at(found.len().min(SHOWN));
    html! {
        @if !first.is_empty() { (list(first)) }
        @if !more.is_empty() { details.s { summary { (say!("and-more", count = more.len())) } (list(more)) } }
    }
}

/// Where findings lie in an image.
pub(crate) fn places(evidence: &pb::Evidence) -> Vec<pb::ImagePlace> {
    let found = evidence.findings.iter().filter_map(|noted| noted.finding.as_ref());
    found.filter_map(|one| one.place).collect()
}

/// An image, if it could be drawn, with its findings. Its marks are numbered on from those of the image before.
pub(crate) fn picture(case: &pb::Inspection, evidence: &pb::Evidence, drawn: Option<Markup>, marked: usize) -> Markup {
    let places = places(evidence);
    let modality = evidence.modality();
    let id = match modality {
        pb::Modality::RadiographyAbove => "radiography-above",
        _ => "radiography",
    };
    let found = evidence.findings.iter().filter_map(|noted| noted.finding.as_ref());
    // What a mark does not say itself.
    let said: Vec<_> = found
        .filter(|one| one.place.is_none_or(|place| place.mass_kg == 0))
        .collect();
    html! {
        section.rule #(id) {
            header {
                h2 { (source(modality)) }
                span.s.m { (say!("places-differ", count = places.len())) }
                (adds(case, modality))
            }
            @if let Some(drawn) = drawn { (drawn) } @else { p.s.m { (say!("no-drawing")) } }
            @if !places.is_empty() { (marks(&places, marked)) }
            ul.notes.s { @for one in said { li { (finding(one)) } } }
        }
    }
}

/// The image with its marks, and with tools as soon as a script serves them.
fn film(picture: &Picture, places: &[pb::ImagePlace], marked: usize, address: &str) -> Markup {
    let windows = [
        ("0,1", say!("whole-range")),
        ("auto", say!("cargo")),
        ("dense", say!("dense-parts")),
        ("light", say!("light-parts")),
    ];
    html! {
        figure.xray {
            div.film tabindex="0" role="group" aria-label=(say!("film-keys")) data-deep=(format!("{address}&deep=1")) data-column=(picture.column_mm) {
                (marked_image(picture, places, marked, address))
            }
            div.tools hidden {
                @for (at, (window, name)) in windows.iter().enumerate() { button data-w=(window) aria-pressed=[(at == 0).then_some("true")] { (name) } }
                label { span { (say!("level")) } input type="range" name="level" min="0" max="100" value="50"; }
                label { span { (say!("width")) } input type="range" name="width" min="2" max="100" value="100"; }
                button data-do="invert" aria-pressed="false" { (say!("invert")) } button data-do="marks" aria-pressed="true" { (say!("marks")) }
                button data-do="out" aria-label=(say!("zoom-out")) { "−" } button data-do="in" aria-label=(say!("zoom-in")) { "+" } button data-do="fit" { (say!("fit")) }
                output data-say=(say!("under-the-pointer", metres = "#m", through = "#p")) {}
            }
        }
        script type="module" src="/xray.js" {}
    }
}

/// The image at `address`, with its marks over it.
pub(crate) fn marked_image(picture: &Picture, places: &[pb::ImagePlace], marked: usize, address: &str) -> Markup {
    html! {
        div {
            img src=(address) width=(picture.width) height=(picture.height) alt=(say!("film-shows"));
            svg viewBox=(format!("0 0 {} {}", picture.width, picture.height)) {
                @for (at, place) in places.iter().enumerate() { (mark(marked + at + 1, place, picture)) }
            }
        }
    }
}

fn mark(number: usize, place: &pb::ImagePlace, picture: &Picture) -> Markup {
    let [x, y, width, height] = match place.pixels {
        Some(pixels) => [pixels.column, pixels.row, pixels.width, pixels.height].map(f64::from),
        None => [
            f64::from(place.from_front_mm) / picture.column_mm,
            picture.roof + f64::from(place.below_roof_mm) / picture.row_mm,
            f64::from(place.width_mm) / picture.column_mm,
            f64::from(place.height_mm) / picture.row_mm,
        ],
    };
    let frame = |class: &str| {
        html! {
            rect class=(class) x=(format!("{x:.0}")) y=(format!("{y:.0}")) width=(format!("{width:.0}")) height=(format!("{height:.0}")) {}
        }
    };
    html! {
        a href=(format!("#mark-{number}")) aria-label=(say!("mark-number", number = number)) {
            g id=(format!("m{number}")) { (frame("halo")) (frame("")) text x=(format!("{x:.0}")) y=(format!("{:.0}", y - 8.0)) { (number) } }
        }
    }
}

fn marks(places: &[pb::ImagePlace], marked: usize) -> Markup {
    let metres = |millimetres: u32| tenths(f64::from(millimetres) / 1000.0);
    html! {
        div.wide {
            table {
                thead { tr { th { (say!("mark")) } th { (say!("than-around-it")) } th.r { (say!("mass")) } th { (say!("size")) } th { (say!("where")) } } }
                tbody {
                    @for (number, place) in (marked + 1..).zip(places) {
                        tr id=(format!("mark-{number}")) data-mark=(number) {
                            td { a href=(format!("#m{number}")) { (number) } }
                            td { @if place.mass_kg < 0 { (say!("lighter")) } @else { (say!("denser")) } }
                            td.r.nw {
                                @if place.mass_kg != 0 {
                                    @if place.mass_kg < 0 { "−" } @else { "+" } (place.mass_kg.unsigned_abs()) " kg"
                                }
                            }
                            td.nw { (metres(place.width_mm)) " × " (metres(place.height_mm)) " m" }
                            td.nw {
                                @let (front, across) = (metres(place.from_front_mm), metres(place.below_roof_mm));
                                @if place.from_above { (say!("place-above", front = front, wall = across)) }
                                @else { (say!("place", front = front, roof = across)) }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The X-ray image itself.
pub(crate) async fn image(
    asking: Asking,
    Path(inspection): Path<u64>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    let asked = Fields(query);
    let contents = match readings::of(&asking, inspection, asked.get("device")).await {
        Ok(contents) => contents,
        Err(status) => return (StatusCode::NOT_FOUND, sentence(status.message())).into_response(),
    };
    let drawn = Picture::of(&contents).map(|picture| picture.png(!asked.get("deep").is_empty()));
    match drawn {
        Some(Ok(png)) => {
            let kind: [(HeaderName, &str); 1] = [(CONTENT_TYPE, "image/png")];
            (kind, png).into_response()
        }
        _ => (StatusCode::NOT_FOUND, say!("no-drawing")).into_response(),
    }
}

/// For a place in an address. Devices may be called anything.
fn escape(text: &str) -> String {
    let bytes = text.bytes();
    bytes
        .map(|byte| match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' => char::from(byte).to_string(),
            other => format!("%{other:02X}"),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_devices_keep_to_their_place_in_an_address() {
        assert_eq!(escape("a b/../\u{e9}&deep"), "a%20b%2F..%2F%C3%A9%26deep");
    }

    #[test]
    fn a_mark_stands_where_the_finding_says() {
        let picture = Picture::of(&[]);
        assert!(picture.is_none());
        let places = [pb::ImagePlace {
            from_front_mm: 1_920,
            below_roof_mm: 2_180,
            width_mm: 540,
            height_mm: 260,
            mass_kg: -22,
            from_above: false,
            pixels: None,
        }];
        let shown = marks(&places, 0).into_string();
        assert!(shown.contains("Lighter") && shown.contains("−22 kg") && shown.contains("1.9 m from the front"));
    }
}
