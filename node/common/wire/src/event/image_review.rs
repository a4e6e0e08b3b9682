//! Encodes the details of events about image reviews.

use portcullis_domain::event::Event;
use portcullis_domain::id::EntryNo;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::inspection::image_reviews::{encode_image_verdict, encode_round};

/// Encodes an event of the `ImageReview` area that is not plain, or returns `None` for other events. Omits the
/// analyst's report, so that a second analyst cannot see the first analyst's verdict.
pub(super) fn encode_details(entry: EntryNo, event: &Event) -> Option<Details> {
    Some(match event {
        Event::ImageReviewOpened {
            inspection,
            equipment,
            task,
            revokes: revokes_release,
        } => Details::ImageReviewOpened(pb_event::ImageReviewOpened {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            review: entry.0,
            ground: task.ground.as_str().to_owned(),
            revokes: *revokes_release,
        }),
        Event::DutyEnded {
            analyst,
            cause,
            returned: requeued_reviews,
        } => Details::DutyEnded(pb_event::DutyEnded {
            analyst: analyst.to_string(),
            cause: cause.as_str().to_owned(),
            returned: requeued_reviews.iter().map(|review| review.0).collect(),
        }),
        Event::ImageRead {
            inspection,
            equipment,
            review,
            reading,
            ..
        } => Details::ImageRead(pb_event::ImageRead {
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
        } => Details::ImageReviewSettled(pb_event::ImageReviewSettled {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            review: review.0,
            outcome: encode_image_verdict(*outcome).into(),
            stage: stage.map_or("", |stage| stage.as_str()).to_owned(),
        }),
        _ => return None,
    })
}
