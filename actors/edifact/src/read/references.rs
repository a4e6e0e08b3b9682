//! The references and vessels of a group of segments, whatever the readers made of them.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::{BILLS_MAX, NAME_MAX, REFERENCES_MAX, references_in, search_key};
use portcullis_domain::text::Text;

/// The most numbers and names of vessels of one container.
const VESSELS_MAX: usize = 32;
/// Bills are collected too, and taken out at the end.
const COLLECTED_MAX: usize = REFERENCES_MAX + BILLS_MAX;

#[derive(Debug, Default, Clone)]
pub(super) struct References {
    /// With the position of the first segment that has each.
    keys: BTreeMap<Text, usize>,
    vessels: BTreeSet<Text>,
    /// Some did not fit.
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

    /// Adds the references in a value of the segment at this position.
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

    /// Without the references from this position on.
    pub(super) fn before(&self, position: usize) -> Self {
        let mut earlier = self.clone();
        earlier.keys.retain(|_, first| *first < position);
        earlier
    }

    pub(super) fn covers(&self, value: &str) -> bool {
        references_in(value).iter().all(|key| self.keys.contains_key(key))
    }

    /// What a copy takes of the budget. Copies share long texts.
    pub(super) fn bytes(&self) -> usize {
        (self.keys.len() + self.vessels.len()) * size_of::<(Text, usize)>()
    }

    /// Puts them into the manifest of a container, without those that it has anyway. Returns the finding if some are lost.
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
            let detail = format!(
                "only {REFERENCES_MAX} references, and {VESSELS_MAX} names and numbers of vessels of up to {NAME_MAX} bytes, \
                 were screened; read the original"
            );
            Finding::new(FindingCode::TextUnread, "references", detail)
        })
    }
}
