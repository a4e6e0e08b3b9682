//! Encodes the details of events about image reviews.

use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::id::EntryNo;
use portcullis_proto::v1::event::{self as of, Details};

use crate::inspection::image_reviews::{encode_image_verdict, encode_round};

/// Encodes an event of the `ImageReview` area, or returns `None` for other events. Omits the analyst's report, so that
/// second readings stay blind.
pub(super) fn encode_details(entry: EntryNo, event: &Event) -> Option<Details> {
    Some(match event {
        Event::ImageReviewOpened {
            inspection,
            equipment,
            task,
            revokes,
        } => Details::ImageReviewOpened(of::ImageReviewOpened {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            review: entry.0,
            ground: task.ground.as_str().to_owned(),
            revokes: *revokes,
        }),
        Event::DutyStarted { analyst, terminals } => Details::DutyStarted(of::DutyStarted {
            analyst: analyst.to_string(),
            terminals: terminals.iter().map(ToString::to_string).collect(),
        }),
        Event::DutyEnded {
            analyst,
            cause,
            returned,
        } => Details::DutyEnded(of::DutyEnded {
            analyst: analyst.to_string(),
            cause: cause.as_str().to_owned(),
            returned: returned.iter().map(|review| review.0).collect(),
        }),
        Event::ImageAllocated { review, analyst } => Details::ImageAllocated(of::ImageAllocated {
            review: review.0,
            analyst: analyst.to_string(),
        }),
        Event::ImageRead {
            inspection,
            equipment,
            review,
            reading,
            ..
        } => Details::ImageRead(of::ImageRead {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            review: review.0,
            round: encode_round(reading.round).into(),
        }),
        Event::ImageReviewSettled {
            inspection,
            equipment,
            review,
            outcome,
            stage,
        } => Details::ImageReviewSettled(of::ImageReviewSettled {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            review: review.0,
            outcome: encode_image_verdict(*outcome).into(),
            stage: stage.map_or("", |stage| stage.as_str()).to_owned(),
        }),
        events_outside!(ImageReview) => return None,
    })
}
