//! Manual image marks, from officers' notes and analysts' image reviews.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::Scan;
use super::film::{Geometry, outline};
use crate::language::say;
use crate::words::person;

/// A mark that a user drew on one image.
pub(crate) struct Drawn<'a> {
    /// ID of the mark's SVG group.
    id: String,
    label: String,
    by: &'a str,
    comment: &'a str,
    mark: pb::ImageMark,
}

/// Returns the officers' unretracted marks, labelled A, B and so on. Retracting a mark does not change the other
/// labels.
pub(crate) fn own_marks(notes: &[pb::CaseNote]) -> impl Iterator<Item = (String, &pb::CaseNote, pb::ImageMark)> {
    let marked = notes.iter().filter_map(|note| Some((note, note.mark?)));
    let labelled = (0_u32..).zip(marked).map(|(at, (note, mark))| {
        let letter = char::from(b'A' + (at % 26) as u8);
        let round = if at < 26 { String::new() } else { (at / 26).to_string() };
        (format!("{letter}{round}"), note, mark)
    });
    labelled.filter(|(_, note, _)| !note.retracted)
}

pub(super) fn in_notes<'a>(notes: &'a [pb::CaseNote], scan: &Scan<'_>) -> Vec<Drawn<'a>> {
    let here = own_marks(notes)
        .filter(|(_, note, mark)| mark.view == scan.evidence.modality && scan.noted.contains(&note.at_ms));
    here.map(|(label, note, mark)| Drawn {
        id: format!("mown{}", note.entry),
        label,
        by: &note.by,
        comment: &note.text,
        mark,
    })
    .collect()
}

/// Returns the reviewers' marks on this exact image. Labels (R1, R2 and so on) are numbered across the whole case.
pub(super) fn in_reviews<'a>(
    case: &pb::Inspection,
    reviews: &'a [pb::ImageReview],
    image: &pb::Evidence,
) -> Vec<Drawn<'a>> {
    let (mut found, mut number) = (Vec::<Drawn<'a>>::new(), 0);
    for review in reviews {
        let mut images = review.evidence.iter().filter_map(|at| case.evidence.get(*at as usize));
        let has_image = images.any(|one| one.digest == image.digest);
        for reading in &review.readings {
            for one in &reading.marks {
                number += 1;
                let here = one.mark.filter(|mark| has_image && mark.view == image.modality);
                // A senior officer may have adopted an analyst's mark.
                let here = here.filter(|mark| !one.comment.is_empty() || found.iter().all(|known| known.mark != *mark));
                found.extend(here.map(|mark| Drawn {
                    id: format!("mread{number}"),
                    label: format!("R{number}"),
                    by: &reading.by,
                    comment: &one.comment,
                    mark,
                }));
            }
        }
    }
    found
}

pub(super) fn shapes(marks: &[Drawn<'_>], geometry: &Geometry) -> Markup {
    html! { @for one in marks { g.own id=(one.id) { (outline(geometry.bounds(&one.mark), &one.label)) } } }
}

/// Lists each mark with its author and comment. Includes the position if the image is still available.
pub(crate) fn list(marks: &[Drawn<'_>], geometry: Option<&Geometry>) -> Markup {
    html! {
        ul.marked {
            @for one in marks {
                li {
                    a href=(format!("#{}", one.id)) { (say!("mark-number", number = &one.label)) }
                    @if !one.comment.is_empty() { b.typed { (one.comment) } }
                    @if let Some(geometry) = geometry { span { (geometry.position(&one.mark)) } }
                    span.m { (person(one.by)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_analysts_mark_stays_on_its_own_scan_after_a_rescan() {
        let view = pb::Modality::Radiography.into();
        let image = |pass: u8| pb::Evidence {
            pass: pass.into(),
            modality: view,
            digest: vec![pass; 32].into(),
            ..Default::default()
        };
        let mark = pb::ReadingMark {
            mark: Some(pb::ImageMark {
                view,
                ..Default::default()
            }),
            comment: "<false wall>".to_owned(),
        };
        let case = pb::Inspection {
            evidence: vec![image(1), image(2)],
            image_reviews: vec![pb::ImageReview {
                evidence: vec![0],
                readings: vec![pb::ImageReading {
                    marks: vec![mark],
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        };
        let scans = super::super::scans(&case);
        let shown = Vec::from_iter(scans.iter().map(|scan| (scan.evidence.pass, scan.read.len())));
        assert_eq!(shown, [(1, 1), (2, 0)]);
        assert!(list(&scans[0].read, None).into_string().contains("&lt;false wall&gt;"));
    }
}
