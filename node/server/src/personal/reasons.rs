//! Moves reasons from commands to the store, and back into API messages. See `portcullis_domain::sealed_reason`.
//!
//! A reference is resolved for whoever receives it, so the code that decides who may see a reason needs no store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_connect::AnyMessage;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::sealed_reason::{PREFIX, reference, replace_references};
use portcullis_personal::{Kind, Lookup, Record, SALT_BYTES};
use portcullis_proto::v1 as pb;
use prost::Message as _;
use tokio::time::timeout;

use super::{ERASED_TEXT, PersonalData, UNAVAILABLE_TEXT, WITHHELD_PLACEHOLDER};

/// Starts the salt of a reason's note. Any caller can type a reference, and must not get other records with it.
const SALT_TAG: &[u8] = b"rsn1";
/// After this time, a response is sent without the reasons that this node lacks.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Replaces a reason with its reference, and returns the note to store. Leaves an invalid reason for the ledger to refuse.
pub(super) fn seal_reason(reason: &mut String) -> Option<Arc<Record>> {
    if reason.trim().is_empty() || reason.len() > TEXT_MAX || reason == WITHHELD_PLACEHOLDER {
        return None;
    }
    let mut salt: [u8; SALT_BYTES] = rand::random();
    salt[..SALT_TAG.len()].copy_from_slice(SALT_TAG);
    let note = Record::new(Kind::Note, salt, reason.as_bytes());
    *reason = reference(note.id());
    Some(Arc::new(note))
}

fn reason_text(record: &Record) -> Option<String> {
    let is_reason = record.kind() == Kind::Note && record.bytes().starts_with(SALT_TAG);
    is_reason.then(|| String::from_utf8_lossy(record.content()).into_owned())
}

/// Returns whether encoded messages may contain a reference.
pub(crate) fn may_have_sealed_reason(encoded: &[u8]) -> bool {
    memchr::memmem::find(encoded, PREFIX.as_bytes()).is_some()
}

/// Escapes `text` if it is inserted into a string within a field that holds JSON.
fn escape_for_field(field: &str, text: &str) -> String {
    if !field.ends_with("_json") {
        return text.to_owned();
    }
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

impl PersonalData {
    /// Replaces the references in a message's texts with their reasons, or with placeholders. Never fails, so that a
    /// faulty store hides no case.
    pub(crate) async fn reveal_reasons(&self, message: &mut AnyMessage) {
        let mut ids = BTreeSet::new();
        message.edit_texts(&mut |_, text| {
            replace_references(text, |id| {
                ids.insert(id);
                None
            });
        });
        let reasons = self.read_reasons(Vec::from_iter(ids)).await;
        message.edit_texts(&mut |field, text| {
            *text = replace_references(text, |id| Some(escape_for_field(field, reasons.get(&id)?)));
        });
    }

    /// Like [`Self::reveal_reasons`], for an event that is not sent as a response.
    pub(crate) async fn reveal_event_reasons(&self, event: pb::Event) -> pb::Event {
        let encoded = Some(event.encode_to_vec()).filter(|encoded| may_have_sealed_reason(encoded));
        let Some(mut message) = encoded.and_then(|encoded| AnyMessage::decode("portcullis.v1.Event", encoded.into()))
        else {
            return event;
        };
        self.reveal_reasons(&mut message).await;
        pb::Event::decode(&message.encode()[..]).unwrap_or(event)
    }

    /// Returns the text to show for each of `ids`, except for records that are not reasons.
    async fn read_reasons(&self, ids: Vec<Digest>) -> BTreeMap<Digest, String> {
        let records = match timeout(READ_TIMEOUT, Box::pin(self.get_records(ids.clone()))).await {
            Ok(Ok((records, _))) => records,
            // A slow peer must not hide the reasons that this node has.
            _ => {
                let wanted = ids.clone();
                let local = self.look_up(move |store| wanted.into_iter().map(|id| store.get(id)).collect());
                let local = timeout(READ_TIMEOUT, local).await.ok().and_then(Result::ok);
                local.unwrap_or_else(|| vec![Lookup::Missing; ids.len()])
            }
        };
        let text_to_show = |id, record| match record {
            Lookup::Found(record) => reason_text(&record),
            Lookup::Erased => Some(ERASED_TEXT.to_owned()),
            Lookup::Missing => match self.0.backlog.note(id) {
                Some(deferred) => reason_text(&deferred),
                None => Some(UNAVAILABLE_TEXT.to_owned()),
            },
        };
        (ids.into_iter().zip(records))
            .filter_map(|(id, record)| Some((id, text_to_show(id, record)?)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_opens_a_reason_but_no_other_note() {
        let mut reason = "the driver confirmed it".to_owned();
        let note = seal_reason(&mut reason).unwrap();
        assert_eq!(reason, reference(note.id()));
        assert_eq!(reason_text(&note).unwrap(), "the driver confirmed it");
        assert_eq!(reason_text(&Record::new(Kind::Note, [7; SALT_BYTES], b"a tip")), None);
    }

    #[test]
    fn an_invalid_or_withheld_reason_is_not_sealed() {
        for text in [" ", WITHHELD_PLACEHOLDER, &"x".repeat(TEXT_MAX + 1)] {
            assert_eq!(seal_reason(&mut text.to_owned()), None);
        }
    }

    #[test]
    fn a_reason_stays_one_string_within_json() {
        let reason = "\"a\"\n\\";
        let json = format!("\"{}\"", escape_for_field("detail_json", reason));
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), reason);
        assert_eq!(escape_for_field("reason", reason), reason);
    }
}
