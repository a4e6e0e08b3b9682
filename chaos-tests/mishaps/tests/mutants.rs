//! A mutant affects its whole process, so this test has an executable of its own.

use portcullis_domain::mutant::{Mutant, activate};
use portcullis_domain::version::Version;
use portcullis_mishaps::Campaign;

/// Seeds that have caught a mutant. After a change to the stories, find new ones with `--mutant`.
const SEEDS: [u64; 6] = [9, 137, 188, 208, 330, 714];

#[test]
#[ignore = "slow: new-seeds"]
fn the_campaign_catches_every_mutant_of_its_invariant() {
    let mut campaign = Campaign::new(Version::NEWEST).unwrap();
    let report = campaign.run(SEEDS).unwrap();
    assert!(report.is_clean(), "{report}");
    for &mutant in Mutant::ALL.iter().filter(|mutant| mutant.about().promise == "P26") {
        activate(mutant);
        assert!(SEEDS.iter().any(|&seed| campaign.violates(seed)), "{mutant:?} survived");
    }
}
