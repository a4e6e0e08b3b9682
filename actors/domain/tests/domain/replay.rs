//! Checks that logs written by the ledger pass replay verification. Tests with forged logs are in `portcullis-audit`.

use std::collections::BTreeSet;

use portcullis_domain::audit::Audit;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::EntryNo;
use portcullis_domain::ledger::{DrawVerifiedLeaf, Excerpt, Replay};
use portcullis_domain::merkle::leaf_hash;

/// Replays and audits the whole log, then up to 20 individual cases using only their own and the configuration entries.
pub(crate) fn rederive(leaves: &[Leaf]) -> Result<(), String> {
    let format_error =
        |entry: u64, leaf: &Leaf, error: String| format!("entry {entry} does not re-derive: {error}: {leaf:?}");
    let (mut replay, mut audit) = (Replay::default(), Audit::default());
    let (mut proved, mut cases) = (Vec::new(), BTreeSet::new());
    for (entry, leaf) in (0..).zip(leaves) {
        let (bytes, proved_leaf) = (leaf.bytes(), DrawVerifiedLeaf::new(leaf.clone())?);
        audit.follow_proved(entry, &proved_leaf);
        let result = replay.follow(proved_leaf.clone(), leaf_hash(&bytes));
        result.map_err(|error| format_error(entry, leaf, error))?;
        let subjects = leaf.event.subjects().inspections;
        cases.extend(subjects.iter().copied());
        proved.push((proved_leaf, subjects, Event::is_configuration(&bytes).unwrap()));
    }
    let mut breaches = audit.breaches().to_vec();
    for no in cases.into_iter().take(20) {
        let (mut excerpt, mut audit) = (Excerpt::default(), Audit::of_case(no));
        for (entry, (proved_leaf, subjects, is_configuration)) in (0..).zip(&proved) {
            if *is_configuration || *subjects == [no] {
                audit.follow_proved(entry, proved_leaf);
                let result = excerpt.follow(EntryNo(entry), proved_leaf.clone());
                result.map_err(|error| {
                    format_error(entry, proved_leaf.leaf(), format!("{error}, in the excerpt of {no}"))
                })?;
            }
        }
        breaches.extend_from_slice(audit.breaches());
    }
    breaches.first().map_or(Ok(()), |breach| Err(breach.what.clone()))
}
