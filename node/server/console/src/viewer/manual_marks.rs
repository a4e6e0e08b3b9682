//! Manual image marks, from officers' notes and analysts' image reviews.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::MarkedScan;
use super::image_pane::{Geometry, outline};
use crate::formatting::person_name;
use crate::language::say;

/// A mark that a user drew on one image.
pub(crate) struct ManualMark<'a> {
    /// ID of the mark's SVG group. It is "m" for mark, then "own" for an officer's own mark or "read" for a mark from
    /// an analyst's reading, then a number.
    id: String,
    label: String,
    author: &'a str,
    comment: &'a str,
    mark: pb::ImageMark,
}

/// Returns the officers' unretracted marks, labelled A, B and so on. Retracting a mark does not change the other
/// labels.
pub(crate) fn officer_marks(notes: &[pb::CaseNote]) -> impl Iterator<Item = (String, &pb::CaseNote, pb::ImageMark)> {
    let marked = notes.iter().filter_map(|note| Some((note, note.mark?)));
    let labelled = (0_u32..).zip(marked).map(|(index, (note, mark))| {
        let letter = char::from(b'A' + (index % 26) as u8);
        let suffix = if index < 26 {
            String::new()
        } else {
            (index / 26).to_string()
        };
        (format!("{letter}{suffix}"), note, mark)
    });
    labelled.filter(|(_, note, _)| !note.retracted)
}

pub(super) fn in_notes<'a>(notes: &'a [pb::CaseNote], scan: &MarkedScan<'_>) -> Vec<ManualMark<'a>> {
    let on_image = officer_marks(notes)
        .filter(|(_, note, mark)| mark.view == scan.evidence.modality && scan.note_period_ms.contains(&note.at_ms));
    on_image
        .map(|(label, note, mark)| ManualMark {
            id: format!("mown{}", note.entry),
            label,
            author: &note.by,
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
) -> Vec<ManualMark<'a>> {
    let (mut marks, mut number) = (Vec::<ManualMark<'a>>::new(), 0);
    for review in reviews {
        let mut images = review
            .evidence
            .iter()
            .filter_map(|index| case.evidence.get(*index as usize));
        let has_image = images.any(|item| item.digest == image.digest);
        for reading in &review.readings {
            for item in &reading.marks {
                number += 1;
                let on_image = item.mark.filter(|mark| has_image && mark.view == image.modality);
                // A senior officer who settles a dispute may adopt an analyst's mark. Skip such a duplicate unless it
                // has a comment.
                let on_image =
                    on_image.filter(|mark| !item.comment.is_empty() || marks.iter().all(|known| known.mark != *mark));
                marks.extend(on_image.map(|mark| ManualMark {
                    id: format!("mread{number}"),
                    label: format!("R{number}"),
                    author: &reading.by,
                    comment: &item.comment,
                    mark,
                }));
            }
        }
    }
    marks
}

pub(super) fn shapes(marks: &[ManualMark<'_>], geometry: &Geometry) -> Markup {
    html! { @for item in marks { g.own id=(item.id) { (outline(geometry.bounds(&item.mark), &item.label)) } } }
}

/// Lists each mark with its author and comment. Includes the position if the image is still available.
pub(crate) fn list(marks: &[ManualMark<'_>], geometry: Option<&Geometry>) -> Markup {
    html! {
        ul.marked {
            @for item in marks {
                li {
                    a href=(format!("#{}", item.id)) { (say!("mark-number", number = &item.label)) }
                    @if !item.comment.is_empty() { b.typed { (item.comment) } }
                    @if let Some(geometry) = geometry { span { (geometry.describe_position(&item.mark)) } }
                    span.m { (person_name(item.author)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn analyst_mark_stays_on_original_image_after_rescan() {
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
        let scans = super::super::displayed_scans(&case);
        let shown = Vec::from_iter(scans.iter().map(|scan| (scan.evidence.pass, scan.review_marks.len())));
        assert_eq!(shown, [(1, 1), (2, 0)]);
        assert!(
            list(&scans[0].review_marks, None)
                .into_string()
                .contains("&lt;false wall&gt;")
        );
    }
}
