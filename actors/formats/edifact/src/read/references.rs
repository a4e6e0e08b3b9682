//! Collects all references (identifiers such as booking numbers) and vessels in a segment group, whether or not a
//! parser used them.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::{BILLS_MAX, NAME_MAX, REFERENCES_MAX, references_in, search_key};
use portcullis_domain::text::Text;

/// Maximum number of vessel ids and names per container.
const VESSELS_MAX: usize = 32;
/// The maximum number of references while collecting. It exceeds the final limit to leave room for bill numbers, which
/// `store` removes.
const COLLECTED_MAX: usize = REFERENCES_MAX + BILLS_MAX;

#[derive(Debug, Default, Clone)]
pub(super) struct References {
    /// Maps each reference to the position of the first segment that contains it.
    keys: BTreeMap<Text, usize>,
    vessels: BTreeSet<Text>,
    /// Whether any value was dropped because of a limit.
    incomplete: bool,
}

impl References {
    fn insert(&mut self, key: Text, position: usize) {
        if self.keys.len() < COLLECTED_MAX {
            self.keys.entry(key).or_insert(position);
        } else {
            self.incomplete |= !self.keys.contains_key(&key);
        }
    }

    /// Adds the references in `value`, which comes from the segment at `position`.
    pub(super) fn add(&mut self, value: &str, position: usize) {
        references_in(value)
            .into_iter()
            .for_each(|key| self.insert(key, position));
    }

    pub(super) fn add_vessel(&mut self, vessel: &str) {
        if vessel.len() <= NAME_MAX && self.vessels.len() < VESSELS_MAX {
            self.vessels.insert(vessel.into());
        } else {
            self.incomplete |= !self.vessels.contains(vessel);
        }
    }

    pub(super) fn extend(&mut self, other: &Self) {
        other
            .keys
            .iter()
            .for_each(|(key, position)| self.insert(key.clone(), *position));
        other.vessels.iter().for_each(|vessel| self.add_vessel(vessel));
        self.incomplete |= other.incomplete;
    }

    /// Returns a copy without the references first seen at or after `position`.
    pub(super) fn seen_before(&self, position: usize) -> Self {
        let mut earlier = self.clone();
        earlier.keys.retain(|_, first| *first < position);
        earlier
    }

    /// Returns whether every reference in `value` has already been collected.
    pub(super) fn covers(&self, value: &str) -> bool {
        references_in(value).iter().all(|key| self.keys.contains_key(key))
    }

    /// Returns how many bytes a copy of this set counts against the file's memory budget. Long texts are shared between
    /// copies and not counted.
    pub(super) fn budget_bytes(&self) -> usize {
        (self.keys.len() + self.vessels.len()) * size_of::<(Text, usize)>()
    }

    /// Writes the references and vessels to `manifest`, omitting its container number, seals and bills. Returns a
    /// finding if a limit was exceeded.
    pub(super) fn store(mut self, container: &str, manifest: &mut Manifest) -> Option<Finding> {
        for stored in manifest.seals.iter().map(Text::as_str).chain([container]) {
            self.keys.remove(search_key(stored).as_str());
        }
        for bill in &manifest.routing.bills {
            self.keys.remove(bill.number.as_str());
        }
        let incomplete = self.incomplete || self.keys.len() > REFERENCES_MAX;
        let details = &mut manifest.routing.details;
        details.references = self.keys.into_keys().take(REFERENCES_MAX).collect();
        details.vessels = self.vessels.into_iter().collect();
        incomplete.then(|| {
            let detail = detail!(
                "edifact-too-many-references",
                max_references = REFERENCES_MAX,
                max_vessels = VESSELS_MAX,
                max_name_bytes = NAME_MAX
            );
            Finding::typed(FindingCode::TextUnread, "references", detail)
        })
    }
}
