//! Checks that logs written by the ledger pass replay verification. Tests with forged logs are in `portcullis-audit`.

use std::collections::BTreeSet;

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::EntryNo;
use portcullis_domain::merkle::leaf_hash;
use portcullis_ledger::audit::Audit;
use portcullis_ledger::{CaseReplay, DrawVerifiedLeaf, Replay};

/// Replays and audits the whole log. Then does the same for each of up to 20 cases, using an excerpt that holds only
/// the entries of that case and the configuration entries.
pub(crate) fn verify_by_replay(leaves: &[Leaf]) -> Result<(), String> {
    let format_error =
        |entry: u64, leaf: &Leaf, error: String| format!("entry {entry} does not re-derive: {error}: {leaf:?}");
    let (mut replay, mut audit) = (Replay::default(), Audit::default());
    let (mut verified_entries, mut cases) = (Vec::new(), BTreeSet::new());
    for (entry, leaf) in (0..).zip(leaves) {
        let (bytes, verified_leaf) = (leaf.bytes(), DrawVerifiedLeaf::new(leaf.clone())?);
        audit.check_verified_entry(entry, &verified_leaf);
        let result = replay.verify_and_apply(verified_leaf.clone(), leaf_hash(&bytes));
        result.map_err(|error| format_error(entry, leaf, error))?;
        let subjects = leaf.event.subjects().inspections;
        cases.extend(subjects.iter().copied());
        verified_entries.push((verified_leaf, subjects, Event::is_configuration(&bytes).unwrap()));
    }
    let mut violations = audit.violations().to_vec();
    for no in cases.into_iter().take(20) {
        let (mut excerpt, mut audit) = (CaseReplay::default(), Audit::for_case(no));
        for (entry, (verified_leaf, subjects, is_configuration)) in (0..).zip(&verified_entries) {
            if *is_configuration || *subjects == [no] {
                audit.check_verified_entry(entry, verified_leaf);
                let result = excerpt.verify_and_apply(EntryNo(entry), verified_leaf.clone());
                result.map_err(|error| {
                    format_error(entry, verified_leaf.leaf(), format!("{error}, in the excerpt of {no}"))
                })?;
            }
        }
        violations.extend_from_slice(audit.violations());
    }
    violations
        .first()
        .map_or(Ok(()), |violation| Err(violation.what.clone()))
}
