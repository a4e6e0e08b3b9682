//! Identifiers that tests plant in documents, and where they must arrive.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Personal;
use portcullis_domain::routing::references_in;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::declaration::DeclaredContainer;

/// One case tries every place.
pub(crate) fn config() -> ProptestConfig {
    ProptestConfig {
        cases: 1,
        max_shrink_iters: 0,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// A bill, one with a carrier's code, one in the shape of a container number, and an IMO number.
pub(crate) fn values() -> impl Strategy<Value = [String; 4]> {
    ["EXL[0-9]{7}", "EXLU[0-9]{10}", "EXLU[0-9]{7}", "9[0-9]{6}"]
}

/// Whether a hold or a watch list would find the value, or an officer reads the document.
pub(crate) fn is_screened(one: &DeclaredContainer, key: &str) -> bool {
    let (manifest, details) = (&one.manifest, &one.manifest.routing.details);
    let in_party = manifest.parties.iter().any(
        |party| matches!(&party.identity, Personal::Open { value, .. } if references_in(value).contains(&key.into())),
    );
    in_party
        || manifest.routing.bills.iter().any(|bill| bill.number.as_str() == key)
        || [&manifest.seals, &details.references, &details.vessels]
            .iter()
            .any(|all| all.contains(&key.into()))
        || one
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::TextUnread)
}
