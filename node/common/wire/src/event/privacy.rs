//! Encodes the details of events about the erasure and retention of personal data.

use portcullis_domain::event::Event;
use portcullis_domain::privacy::Record;
use portcullis_proto::v1::event::{self as pb_event, Details};

use crate::announcement::encode_digest;

/// Encodes an event of the `Privacy` area that is not plain. Returns `None` for other events.
pub(super) fn encode_details(event: &Event) -> Option<Details> {
    Some(match event {
        Event::PersonalDataErased { records, reason } => Details::PersonalDataErased(pb_event::PersonalDataErased {
            records: records.iter().map(encode_record).collect(),
            reason: reason.clone(),
        }),
        Event::PrivacyRetentionSet { retention, reason } => {
            Details::PrivacyRetentionSet(pb_event::PrivacyRetentionSet {
                days: retention.days,
                // The retention period for cases with a contraband find or a seizure.
                found_days: retention.found_days,
                reason: reason.clone(),
            })
        }
        _ => return None,
    })
}

fn encode_record((inspection, record_hash): &Record) -> pb_event::ErasedRecord {
    pb_event::ErasedRecord {
        inspection: inspection.map(|no| no.0),
        sha256: encode_digest(record_hash),
    }
}
