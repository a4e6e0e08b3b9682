use portcullis_domain::version::Version;

use crate::Campaign;
use crate::mishap::{FileFault, Mishap, Source, TruckFault};
use crate::oracle::Violation;
use crate::story::{Cargo, Feature, SUSPECT, Story, Truck};

#[test]
fn finds_and_shrinks_the_slow_truck_that_version_6_releases() {
    let suspect = Truck {
        cargo: Cargo::GammaSource,
        ..Truck::compliant(SUSPECT, 300)
    };
    let mut smallest = Story::new(vec![suspect]);
    smallest.add(SUSPECT, Mishap::Truck(TruckFault::WaitsAfterPortalSeconds(150)));
    let mut story = smallest.clone();
    story.trucks.insert(0, Truck::compliant(0, 60));
    story.features.insert(Feature::Analysts);
    story.add(0, Mishap::File(Source::Camera, FileFault::Lost));

    let mut campaign = Campaign::new(Version::V6).unwrap();
    let (violation, _) = campaign.judge(&story).violations.pop_first().unwrap();
    assert!(violation <= Violation::ThreatLeavesDespiteEvidence, "{violation:?}");
    assert_eq!(campaign.shrink(story, violation, Story::simplifications), smallest);
}
