//! Checks that logs written by the ledger pass replay verification. Tests with forged logs are in `portcullis-audit`.

use std::collections::BTreeSet;

use portcullis_domain::audit::Audit;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::EntryNo;
use portcullis_domain::ledger::{Excerpt, Proved, Replay};
use portcullis_domain::merkle::leaf_hash;

/// Replays and audits the whole log, then up to 20 individual cases using only their own and the configuration entries.
pub(crate) fn rederive(leaves: &[Leaf]) -> Result<(), String> {
    let wrong = |entry: u64, leaf: &Leaf, why: String| format!("entry {entry} does not re-derive: {why}: {leaf:?}");
    let (mut replay, mut audit) = (Replay::default(), Audit::default());
    let (mut proved, mut cases) = (Vec::new(), BTreeSet::new());
    for (entry, leaf) in (0..).zip(leaves) {
        let (bytes, one) = (leaf.bytes(), Proved::new(leaf.clone())?);
        audit.follow_proved(entry, &one);
        let followed = replay.follow(one.clone(), leaf_hash(&bytes));
        followed.map_err(|why| wrong(entry, leaf, why))?;
        let subjects = leaf.event.subjects().inspections;
        cases.extend(subjects.iter().copied());
        proved.push((one, subjects, Event::is_configuration(&bytes).unwrap()));
    }
    let mut breaches = audit.breaches().to_vec();
    for no in cases.into_iter().take(20) {
        let (mut excerpt, mut audit) = (Excerpt::default(), Audit::of_case(no));
        for (entry, (one, subjects, configuration)) in (0..).zip(&proved) {
            if *configuration || *subjects == [no] {
                audit.follow_proved(entry, one);
                let followed = excerpt.follow(EntryNo(entry), one.clone());
                followed.map_err(|why| wrong(entry, one.leaf(), format!("{why}, in the excerpt of {no}")))?;
            }
        }
        breaches.extend_from_slice(audit.breaches());
    }
    breaches.first().map_or(Ok(()), |breach| Err(breach.what.clone()))
}
