//! Encodes the details of events about examinations.

use portcullis_domain::event::Event;
use portcullis_domain::examination::Find;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;
use crate::examination::{encode_amount, encode_subcategory};
use crate::vocabulary::{encode_custom_family, encode_family};

/// Encodes an event of the `Examination` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::ExaminationRecorded {
            inspection,
            equipment,
            examination,
            correction,
            found_before: previous_record_had_finds,
            rules,
        } => Details::ExaminationRecorded(pb_event::ExaminationRecorded {
            inspection: inspection.0,
            equipment_id: equipment.to_string(),
            method: examination.method.as_str().to_owned(),
            examined_at_ms: examination.examined_at.map(|at| at.0),
            minutes: examination.minutes,
            found: !examination.finds.is_empty(),
            finds: examination.finds.iter().map(encode_find).collect(),
            new_seal: examination.new_seal.clone(),
            notes_sha256: examination.notes.as_ref().map(encode_digest).unwrap_or_default(),
            correction: correction.clone(),
            found_before: *previous_record_had_finds,
            rules: rules.iter().map(|rule| rule.0).collect(),
            duty: examination.duty().map(encode_amount),
            fines: examination.fines().map(encode_amount),
        }),
        _ => return None,
    })
}

fn encode_find(find: &Find) -> pb_event::Find {
    pb_event::Find {
        family: encode_family(find.family).into(),
        custom_family: encode_custom_family(find.family),
        goods: find.goods.clone(),
        quantity_thousandths: find.quantity.as_ref().map(|quantity| quantity.thousandths),
        unit: find.quantity.as_ref().map(|q| q.unit.clone()).unwrap_or_default(),
        value: find.value.as_ref().map(encode_amount),
        hiding_place: find.hiding_place.clone(),
        subcategory: encode_subcategory(find.subcategory).into(),
    }
}
