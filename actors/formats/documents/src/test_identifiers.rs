//! Test helpers for injecting identifiers into documents and checking that they are screened.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Personal;
use portcullis_domain::routing::references_in;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::declaration::DeclaredContainer;

/// Configures a single proptest case, since each case already tries every position.
pub(crate) fn config() -> ProptestConfig {
    ProptestConfig {
        cases: 1,
        max_shrink_iters: 0,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Generates three bill numbers (plain, with a carrier code, and shaped like a container number) and an IMO number.
pub(crate) fn values() -> impl Strategy<Value = [String; 4]> {
    ["EXL[0-9]{7}", "EXLU[0-9]{10}", "EXLU[0-9]{7}", "9[0-9]{6}"]
}

/// Returns whether a hold or watch list would match `key`, or the document is flagged for manual review.
pub(crate) fn is_screened(container: &DeclaredContainer, key: &str) -> bool {
    let (manifest, details) = (&container.manifest, &container.manifest.routing.details);
    let in_party = manifest.parties.iter().any(
        |party| matches!(&party.identity, Personal::Open { value, .. } if references_in(value).contains(&key.into())),
    );
    in_party
        || manifest.routing.bills.iter().any(|bill| bill.number.as_str() == key)
        || [&manifest.seals, &details.references, &details.vessels]
            .iter()
            .any(|list| list.contains(&key.into()))
        || container
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::TextUnread)
}
