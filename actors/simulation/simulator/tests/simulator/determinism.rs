//! Checks that a reading depends only on the seed, container, modality and sample number.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::ReadingContent;
use portcullis_simulator::{PortPlan, ReadingSource, SensorSet};
use proptest::prelude::*;

use crate::common::plan;

const SEED: u64 = 7;
const CONTAINERS: u32 = 12;

static PLAN: LazyLock<PortPlan> = LazyLock::new(|| plan(SEED, CONTAINERS));

/// Returns all modalities except radiography, which is slow to render and tested separately.
fn modalities() -> impl Iterator<Item = Modality> {
    let all = SensorSet::Full.modalities().iter().copied();
    all.filter(|modality| *modality != Modality::Radiography)
}

/// Visit index, device index, and position in that device's readings.
type Key = (u32, usize, usize);

/// All readings of all containers, generated sequentially.
static READINGS: LazyLock<BTreeMap<Key, ReadingContent>> = LazyLock::new(|| {
    let source = ReadingSource::new(SEED, SensorSet::Full);
    let mut readings = BTreeMap::new();
    for visit in PLAN.visits() {
        for (device, modality) in modalities().enumerate() {
            for (position, (_, content)) in source.readings(modality, visit).enumerate() {
                readings.insert((visit.index, device, position), content);
            }
        }
    }
    readings
});

/// Generates a single reading in isolation.
fn read(source: &ReadingSource, (index, device, position): Key) -> Option<ReadingContent> {
    let visit = &PLAN.visits()[index as usize];
    source
        .readings(modalities().nth(device).unwrap(), visit)
        .nth(position)
        .map(|(_, content)| content)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(64) })]

    /// Each lane is a separate `ReadingSource` with its own history. Repetitions model passes that are aborted at any
    /// point and retried.
    #[test]
    fn readings_are_independent_of_order_repetition_and_lane(
        calls in proptest::collection::vec((0_usize..4, any::<proptest::sample::Index>(), 0_usize..3), 1..60),
    ) {
        let lanes: Vec<ReadingSource> = (0..4).map(|_| ReadingSource::new(SEED, SensorSet::Full)).collect();
        let keys: Vec<&Key> = READINGS.keys().collect();
        for (lane, key_index, repetitions) in calls {
            let key = *keys[key_index.index(keys.len())];
            for _ in 0..=repetitions {
                prop_assert_eq!(read(&lanes[lane], key), READINGS.get(&key).cloned());
            }
        }
    }

    #[test]
    fn readings_are_independent_of_plan_length_and_arrival_times(
        containers in 1_u32..CONTAINERS,
        every_ms in 0_u64..4_000_000,
    ) {
        let mut options = PLAN.options().clone();
        options.arrivals = portcullis_simulator::Arrivals::Constant { every_ms };
        let other = PortPlan::new(SEED, containers, options);
        let source = ReadingSource::new(SEED, SensorSet::Full);
        for visit in other.visits() {
            for (device, modality) in modalities().enumerate() {
                for (position, (_, content)) in source.readings(modality, visit).enumerate() {
                    prop_assert_eq!(Some(&content), READINGS.get(&(visit.index, device, position)));
                }
            }
        }
    }
}

#[test]
fn noise_differs_by_seed_container_and_sample() {
    let source = ReadingSource::new(SEED, SensorSet::Full);
    let other = ReadingSource::new(SEED + 1, SensorSet::Full);
    let visit = &PLAN.visits()[0];
    let radiation_at = |source: &ReadingSource, sample| source.sensors().radiation(visit, SampleNo(sample)).unwrap();
    assert_ne!(radiation_at(&source, 1), radiation_at(&other, 1));
    assert_ne!(radiation_at(&source, 1), radiation_at(&source, 2));
    // The same vehicle and contents with a different container number.
    let mut twin = visit.clone();
    twin.equipment = PLAN.visits()[1].equipment.clone();
    assert_ne!(source.sensors().weighing(visit), source.sensors().weighing(&twin));
    assert_ne!(
        radiation_at(&source, 1),
        source.sensors().radiation(&twin, SampleNo(1)).unwrap()
    );
}

#[test]
fn devices_send_expected_sample_numbers_in_order() {
    for visit in PLAN.visits() {
        let source = ReadingSource::new(SEED, SensorSet::Full);
        for modality in modalities() {
            let samples: Vec<u32> = source.readings(modality, visit).map(|(sample, _)| sample.0).collect();
            let expected: Vec<u32> = match modality {
                Modality::Radiation => (0..=visit.pass_samples()).collect(),
                Modality::Trace => vec![0, 0, 1, 2],
                Modality::Nqr => vec![1, 2, 3],
                Modality::Magnetometer => vec![visit.pass_samples()],
                _ => vec![1],
            };
            assert_eq!(samples, expected, "{modality}");
            for (_, content) in source.readings(modality, visit) {
                assert!(content.is_valid_for(modality), "{modality}");
            }
        }
        assert_eq!(source.sensors().radiation(visit, SampleNo(0)), None);
        assert_eq!(
            source.sensors().radiation(visit, SampleNo(visit.pass_samples() + 1)),
            None
        );
    }
}
