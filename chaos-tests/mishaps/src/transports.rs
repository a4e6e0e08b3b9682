//! Checks that a story ends alike whether its devices write files, stream, or both (invariant P24).

mod real_nodes;

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::version::Version;

pub use self::real_nodes::TransportStory;
use crate::mishap::{DeviceFault, Field, FieldFault, FileFault, Mishap, Source};
use crate::node::one_officer_can_release;
use crate::run::Runner;
use crate::story::{Cargo, Feature, Story};

const LIVE_DEVICES: [&[Source]; 3] = [&Source::DEVICES, &[Source::Portal], &[Source::Xray]];
/// A lane with a controller admits one truck at a time.
const GAP_S: u64 = 200;

/// Returns whether streaming devices can have a mishap. They have no files, and their lane knows number and time.
fn can_stream(mishap: Mishap) -> bool {
    match mishap {
        // A live lane turns away a container whose goods are still to be declared.
        Mishap::Field(Source::Manifest, field, _) => {
            !matches!(field, Field::Number | Field::Goods | Field::FullOrEmpty)
        }
        Mishap::Field(_, Field::Pixels | Field::Counts | Field::Mass, fault) => fault == FieldFault::Wrong,
        Mishap::Field(_, Field::VehicleMass | Field::Background, fault) => fault != FieldFault::Unreadable,
        Mishap::File(source, FileFault::Lost) => matches!(source, Source::Portal | Source::Scale | Source::Camera),
        Mishap::Device(source, DeviceFault::Stuck) => matches!(source, Source::Xray | Source::Portal),
        Mishap::Device(source, DeviceFault::Faulty) => source == Source::Portal,
        Mishap::Device(_, DeviceFault::Silent) => true,
        _ => false,
    }
}

/// Reduces a seed's story to what every transport can express.
fn draw(seed: u64) -> Story {
    let mut story = Story::draw(seed);
    story.mishaps.retain(|(_, mishap)| can_stream(*mishap));
    story.use_default_port();
    story.features.remove(&Feature::TrialLane);
    // Unlike a daily log, an N42 file has only the counts, as a stream does.
    story.features.insert(Feature::PortalFiles);
    for truck in &mut story.trucks {
        (truck.arrives_s, truck.returns) = ((truck.id as u64 + 1) * GAP_S, false);
        truck.cargo = match truck.cargo {
            Cargo::WeakGammaSource | Cargo::WeakNeutronSource => Cargo::Tiles,
            cargo => cargo,
        };
    }
    story
}

/// Returns the final stage, checks and raised alarms of each announced container, as one line each.
fn outcome(runner: &mut Runner, story: &Story) -> Result<BTreeSet<String>> {
    let (ledger, mut lines) = (runner.play(story, &[])?.ledger, BTreeSet::new());
    for case in ledger
        .inspections_from(InspectionNo(0))
        .filter(|case| !case.is_unannounced())
    {
        let number = case.equipment.as_str();
        lines.insert(format!("{number} may leave: {}", ledger.may_leave(case)));
        lines.insert(format!("{number} {:?}", case.stage));
        lines.extend(one_officer_can_release(&ledger, case).then(|| format!("{number} needs one officer")));
        lines.extend(
            ledger
                .checks(case)
                .iter()
                .map(|check| format!("{number} {} {}", check.kind.name(), check.state.as_str())),
        );
        lines.extend(
            ledger
                .alarms()
                .iter()
                .filter(|(key, _)| ledger.alarms().is_raised(key))
                .map(|(key, _)| key.to_string())
                .filter(|alarm| alarm.ends_with(number)),
        );
    }
    Ok(lines)
}

/// Plays each seed with files, with streams and in two mixtures. Describes every difference.
pub fn compare_transports(version: Version, seeds: impl IntoIterator<Item = u64>) -> Result<Vec<String>> {
    let (mut runner, mut differences) = (Runner::new(version)?, Vec::new());
    for seed in seeds {
        let mut story = draw(seed);
        let by_files = outcome(&mut runner, &story)?;
        for devices in LIVE_DEVICES {
            story.live_devices = devices;
            let live =
                outcome(&mut runner, &story).with_context(|| format!("seed {seed}, live {devices:?}\n{story}"))?;
            if live != by_files {
                let [by_files, live] = [&by_files - &live, &live - &by_files];
                differences.push(format!(
                    "seed {seed}\n{story}    files: {by_files:?}\n    live {devices:?}: {live:?}"
                ));
            }
        }
    }
    Ok(differences)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::story::{SUSPECT, Truck, container_number};

    #[test]
    #[ignore = "slow: new-seeds"]
    fn a_copied_image_hides_no_radiation_on_any_transport() {
        let suspect = Truck {
            cargo: Cargo::GammaSource,
            ..Truck::compliant(SUSPECT, 2 * GAP_S)
        };
        let mut story = Story::new(vec![Truck::compliant(SUSPECT - 1, GAP_S), suspect]);
        story.features.insert(Feature::PortalFiles);
        story.add(SUSPECT, Mishap::Field(Source::Image, Field::Pixels, FieldFault::Wrong));
        let (mut runner, number) = (Runner::new(Version::NEWEST).unwrap(), container_number(SUSPECT));
        let by_files = outcome(&mut runner, &story).unwrap();
        for line in ["image failed", "radiation failed", "may leave: false"] {
            assert!(by_files.contains(&format!("{number} {line}")), "{by_files:?}");
        }
        for devices in LIVE_DEVICES {
            story.live_devices = devices;
            assert_eq!(outcome(&mut runner, &story).unwrap(), by_files, "{devices:?}");
        }
    }
}
