//! Collects every potential identifier in a document, for matching against holds and watch lists.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{Manifest, PARTIES_MAX, Party, PartyRole, Personal, TEXT_MAX};
use portcullis_domain::routing::{NAME_MAX, REFERENCES_MAX, references_in, search_key};
use portcullis_domain::text::Text;

use crate::table::normalize_code;
use crate::unread;

/// Maximum number of vessel names and ids per container.
const VESSELS_MAX: usize = 32;
/// Maximum number of references while they are being collected. It exceeds `REFERENCES_MAX` because references that
/// duplicate the manifest's bills and seals are removed afterwards.
const COLLECTED_MAX: usize = 2 * REFERENCES_MAX;

/// The references and vessels found in part of a document. They are stored in the container's routing details.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Identifiers {
    references: BTreeSet<Text>,
    /// References that may be personal data. The decision log cannot be erased, so they are stored as parties, for
    /// which the log holds only a salted hash.
    personal: BTreeSet<Text>,
    vessels: BTreeSet<Text>,
    is_truncated: bool,
}

/// Inserts `values` until `set` has `max` entries. Returns whether all of them fit.
fn extend_bounded(set: &mut BTreeSet<Text>, values: impl IntoIterator<Item = Text>, max: usize) -> bool {
    values.into_iter().all(|value| {
        let fits = set.len() < max || set.contains(&value);
        set.extend(fits.then_some(value));
        fits
    })
}

impl Identifiers {
    /// Adds the references in a field. `is_personal` is called only if the field has any.
    pub(crate) fn add(&mut self, text: &str, is_personal: impl FnOnce(&[Text]) -> bool) {
        let text = normalize_code(text);
        let keys = references_in(&text);
        if keys.is_empty() {
            return;
        }
        self.is_truncated |= !if !is_personal(&keys) {
            extend_bounded(&mut self.references, keys, COLLECTED_MAX)
        } else if text.len() > NAME_MAX || unread::is_prose(&text) || text.contains(char::is_control) {
            extend_bounded(&mut self.personal, keys, COLLECTED_MAX)
        } else {
            extend_bounded(&mut self.personal, [Text::from(&*text)], COLLECTED_MAX)
        };
    }

    pub(crate) fn add_vessel(&mut self, name: &str) {
        let vessel = (!name.is_empty()).then(|| name.into());
        self.is_truncated |= name.len() > NAME_MAX || !extend_bounded(&mut self.vessels, vessel, VESSELS_MAX);
    }

    pub(crate) fn count(&self) -> usize {
        self.references.len() + self.personal.len()
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.is_truncated |= other.is_truncated;
        self.is_truncated |= !extend_bounded(&mut self.references, other.references.iter().cloned(), COLLECTED_MAX);
        self.is_truncated |= !extend_bounded(&mut self.personal, other.personal.iter().cloned(), COLLECTED_MAX);
        self.is_truncated |= !extend_bounded(&mut self.vessels, other.vessels.iter().cloned(), VESSELS_MAX);
    }

    /// Adds the identifiers to `manifest`, skipping those that it already contains. Call this after its bills, seals
    /// and parties are set. Returns a finding if a limit was exceeded.
    pub(crate) fn add_to_manifest(
        mut self,
        id: &EquipmentId,
        manifest: &mut Manifest,
        mut salt: impl FnMut(&str) -> [u8; 16],
    ) -> Option<Finding> {
        let bills = manifest.routing.bills.iter().map(|bill| bill.number.as_str());
        for known in bills
            .chain(manifest.seals.iter().map(Text::as_str))
            .chain([id.as_str()])
        {
            let key = Text::from(search_key(known));
            self.references.remove(&key);
            self.personal.remove(&key);
        }
        for party in &manifest.parties {
            if let Personal::Open { value, .. } = &party.identity {
                self.personal.remove(value.as_str());
            }
        }
        // Pack several values into one party only if they would not fit otherwise.
        let free_slots = PARTIES_MAX.saturating_sub(manifest.parties.len());
        let mut values: Vec<String> = Vec::new();
        for value in &self.personal {
            match values.last_mut() {
                Some(last) if self.personal.len() > free_slots && last.len() + value.len() + 2 <= TEXT_MAX => {
                    last.extend(["; ", value.as_str()])
                }
                _ => values.push(value.to_string()),
            }
        }
        self.is_truncated |= values.len() > free_slots || self.references.len() > REFERENCES_MAX;
        manifest
            .parties
            .extend(values.into_iter().take(free_slots).map(|value| Party {
                role: PartyRole::Other,
                identity: Personal::Open {
                    salt: salt(&value),
                    value,
                },
            }));
        let details = &mut manifest.routing.details;
        details.references = self.references.into_iter().take(REFERENCES_MAX).collect();
        details.vessels = Vec::from_iter(self.vessels);
        let detail = detail!("document-too-many-references");
        self.is_truncated
            .then(|| Finding::typed(FindingCode::TextUnread, "references", detail))
    }
}
