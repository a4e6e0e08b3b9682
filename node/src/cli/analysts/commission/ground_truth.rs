//! Derives a stored container's training label from its examination result and the image analysts' verdicts.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_learning::recorded::labels::{COMPLIANT, SUSPICIOUS, UNREADABLE};
use portcullis_proto::v1::{self, ImageVerdict};

/// Threat families for which a find implies a visible object in the image, even if no analyst marked it.
const VISIBLE_FAMILIES: [ThreatFamily; 4] = [
    ThreatFamily::Narcotics,
    ThreatFamily::Explosives,
    ThreatFamily::Weapons,
    ThreatFamily::People,
];
/// Mark coordinates range from 0 to this value across the image's width and height.
const MARK_SCALE: u64 = 10_000;

/// The training label of a container.
pub(super) struct GroundTruth {
    pub(super) class: String,
    pub(super) has_hidden_object: bool,
    /// Evidence index of the side view to use: the latest with marks, or else the latest.
    pub(super) image_index: Option<usize>,
    /// The analysts' marks on that image.
    pub(super) marks: Vec<v1::ImageMark>,
}

impl GroundTruth {
    /// Labels a case. A find in an examination overrides any analyst's verdict. Without a find, a suspicious verdict
    /// stands unless an examination `unloaded` the cargo. A door check, a later image or an officer's release does not
    /// refute it.
    pub(super) fn from_case(case: &v1::Inspection, found_families: &[String], unloaded: bool) -> Self {
        let reviews_of = |index: usize| {
            case.image_reviews
                .iter()
                .filter(move |review| review.evidence.contains(&(index as u32)))
        };
        let marks_of = |index: usize| Vec::from_iter(reviews_of(index).flat_map(upheld_marks));
        let is_side_view = |index: &usize| {
            case.evidence[*index].modality() == v1::Modality::Radiography && case.evidence[*index].total.is_some()
        };
        let image_index = (0..case.evidence.len())
            .filter(is_side_view)
            .max_by_key(|index| !marks_of(*index).is_empty());
        let marks = image_index.map(marks_of).unwrap_or_default();
        let (class, marks) = if !found_families.is_empty() {
            (found_families.join(" and "), marks)
        } else if !unloaded
            && case
                .image_reviews
                .iter()
                .any(|item| has_verdict(item, ImageVerdict::Suspicious))
        {
            (SUSPICIOUS.to_owned(), marks)
        } else if image_index
            .into_iter()
            .flat_map(reviews_of)
            .any(|item| has_verdict(item, ImageVerdict::Unreadable))
        {
            (UNREADABLE.to_owned(), Vec::new())
        } else {
            (COMPLIANT.to_owned(), Vec::new())
        };
        let is_visible =
            |family: &String| !marks.is_empty() || VISIBLE_FAMILIES.iter().any(|item| item.as_str() == family);
        Self {
            class,
            has_hidden_object: found_families.iter().any(is_visible),
            image_index,
            marks,
        }
    }
}

/// Returns whether the review's outcome is `verdict`. If the review has no outcome, returns whether any analyst gave
/// that verdict.
fn has_verdict(review: &v1::ImageReview, verdict: ImageVerdict) -> bool {
    match review.outcome() {
        ImageVerdict::Unspecified => review.readings.iter().any(|reading| reading.verdict() == verdict),
        outcome => outcome == verdict,
    }
}

/// Returns the side-view marks of the analysts who judged the image suspicious, provided that the review's outcome is
/// also suspicious.
fn upheld_marks(review: &v1::ImageReview) -> impl Iterator<Item = v1::ImageMark> {
    let upheld = |reading: &&v1::ImageReading| [reading.verdict(), review.outcome()] == [ImageVerdict::Suspicious; 2];
    let marks = review.readings.iter().filter(upheld).flat_map(|reading| &reading.marks);
    marks
        .filter_map(|annotation| annotation.mark)
        .filter(|mark| mark.view() == v1::Modality::Radiography)
}

/// Converts a mark to pixels (left, top, right, bottom) for the given image size, rounding outwards.
pub(super) fn to_pixels(mark: &v1::ImageMark, (columns, rows): (u32, u32)) -> [u32; 4] {
    let round_down = |edge: u32, size: u32| (u64::from(edge) * u64::from(size) / MARK_SCALE) as u32;
    let round_up = |edge: u32, size: u32| (u64::from(edge) * u64::from(size)).div_ceil(MARK_SCALE) as u32;
    [
        round_down(mark.left, columns),
        round_down(mark.top, rows),
        round_up(mark.right, columns),
        round_up(mark.bottom, rows),
    ]
}

#[cfg(test)]
mod tests {
    use super::ImageVerdict::{Clear, Suspicious, Unreadable, Unspecified};
    use super::*;

    const MARK: v1::ImageMark = v1::ImageMark {
        view: v1::Modality::Radiography as i32,
        left: 1_000,
        top: 2_500,
        right: 2_001,
        bottom: 5_000,
    };

    /// Builds a case with one reviewed image per `(first verdict, outcome)` pair.
    fn case(reviews: &[(ImageVerdict, ImageVerdict)]) -> v1::Inspection {
        let mut case = v1::Inspection::default();
        for (index, &(verdict, outcome)) in (0..).zip(reviews) {
            let marks = vec![v1::ReadingMark {
                mark: Some(MARK),
                ..Default::default()
            }];
            case.evidence.push(v1::Evidence {
                modality: MARK.view,
                total: Some(Default::default()),
                ..Default::default()
            });
            case.image_reviews.push(v1::ImageReview {
                evidence: vec![index],
                outcome: outcome.into(),
                readings: vec![v1::ImageReading {
                    verdict: verdict.into(),
                    marks,
                    ..Default::default()
                }],
                ..Default::default()
            });
        }
        case
    }

    #[test]
    fn examination_overrides_verdict_and_suspicion_is_not_a_find() {
        for (review, found, unloaded, expected) in [
            ((Clear, Clear), None, false, (COMPLIANT, false, 0)),
            ((Clear, Clear), Some("narcotics"), true, ("narcotics", true, 0)),
            ((Suspicious, Suspicious), None, false, (SUSPICIOUS, false, 1)),
            ((Suspicious, Suspicious), None, true, (COMPLIANT, false, 0)),
            (
                (Suspicious, Suspicious),
                Some("undeclared"),
                true,
                ("undeclared", true, 1),
            ),
            ((Suspicious, Clear), None, false, (COMPLIANT, false, 0)),
            ((Suspicious, Unspecified), None, false, (SUSPICIOUS, false, 0)),
            ((Unreadable, Unreadable), None, true, (UNREADABLE, false, 0)),
        ] {
            let truth = GroundTruth::from_case(&case(&[review]), found.map(str::to_owned).as_slice(), unloaded);
            assert_eq!(
                (truth.class.as_str(), truth.has_hidden_object, truth.marks.len()),
                expected,
                "{review:?}"
            );
        }
    }

    #[test]
    fn later_image_replaces_unreadable_but_not_marked_image() {
        for (first, expected) in [(Unreadable, (COMPLIANT, Some(1))), (Suspicious, (SUSPICIOUS, Some(0)))] {
            let truth = GroundTruth::from_case(&case(&[(first, first), (Clear, Clear)]), &[], false);
            assert_eq!((truth.class.as_str(), truth.image_index), expected);
        }
        assert_eq!(to_pixels(&MARK, (2_000, 800)), [200, 200, 401, 400]);
    }
}
