//! Tests the magnetometer interpreter on simulated passes with real noise, recorded by a nitrogen-vacancy (NV) diamond
//! magnetometer next to a lift. Each 0.1 s sample of the recording is added to one sample of a pass, which corresponds
//! to a truck speed of 4 km/h.

use portcullis_detectors::magnetometer;
use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::MagneticProfile;
use portcullis_simulator::{PortOptions, PortPlan, Sensors, Visit};
use portcullis_test_support::read_external_xz;

/// The recording's noise per sample, as a device would report it.
const REPORTED_NOISE_PT: u32 = 7_000;
/// A weight of evidence for weapons above this value, in milli-decibans, counts as an alarm.
const ALARM_THRESHOLD: i32 = 1_000;

/// How the recorded noise is added to the sensors.
#[derive(Debug, Clone, Copy)]
enum AddedNoise {
    Nothing,
    /// All sensors get the same segment, scaled by 0.9 to 1.1. Models nearby interference.
    Shared,
    /// Each sensor gets its own segment and reports the recording's noise level. Models an arch of NV sensors.
    Own,
    /// Like `Own`, but the sensors report the simulator's lower noise level.
    Understated,
}

/// Recorded field vectors, in picotesla.
struct Recording(Vec<[f64; 3]>);

impl Recording {
    fn load(name: &str) -> Option<Self> {
        let text = read_external_xz(&format!("magnetometer-nv/{name}.csv.xz"))?;
        let field = |line: &str| {
            let mut parts = line.split(',').skip(1);
            [0; 3].map(|_| 1_000.0 * parts.next().unwrap().parse::<f64>().unwrap())
        };
        Some(Self(text.lines().skip(1).map(field).collect()))
    }

    /// Adds the recording's component along the Earth's field, which is what a total-field sensor measures.
    fn add_to(&self, profile: &mut MagneticProfile, added: AddedNoise, pass: usize) {
        let earth = profile.earth_pt.map(f64::from);
        let strength = earth.iter().map(|part| part * part).sum::<f64>().sqrt();
        let (sensors, possible_starts) = (profile.sensors.len(), self.0.len() - profile.positions_mm.len());
        for (number, sensor) in profile.sensors.iter_mut().enumerate() {
            let (segment, gain) = match added {
                AddedNoise::Nothing => return,
                AddedNoise::Shared => (0, 0.9 + 0.2 * number as f64 / (sensors - 1) as f64),
                AddedNoise::Own | AddedNoise::Understated => (number, 1.0),
            };
            let start = (pass * sensors + segment) * 7_919 % possible_starts;
            for (value, field) in sensor.field_pt.iter_mut().zip(&self.0[start..]) {
                let along_earth_field: f64 = field
                    .iter()
                    .zip(earth)
                    .map(|(field, earth)| field * earth / strength)
                    .sum();
                *value += (gain * along_earth_field) as i64;
            }
            if matches!(added, AddedNoise::Own) {
                sensor.noise_pt = REPORTED_NOISE_PT;
            }
        }
    }
}

/// Number of passes with each outcome.
#[derive(Debug, Default)]
struct Tally {
    alarms: usize,
    /// Passes with a magnetic dipole finding.
    dipoles: usize,
    /// Passes with at least 2 dB of evidence against weapons.
    cleared: usize,
    /// Passes whose measurement was usable but had limitations.
    degraded: usize,
    /// Passes in which the load could not be observed, which the interpreter reports as `Shielded`.
    inconclusive: usize,
}

/// Returns whether all goods are food, wood, paper or clothing, which should contain no iron.
fn has_iron_free_goods(visit: &&Visit) -> bool {
    let goods = &visit.announcement.manifest.goods;
    let chapter = |code: &str| code.get(..2).and_then(|digits| digits.parse::<u32>().ok());
    let mut chapters = goods.iter().map(|item| chapter(&item.commodity_code));
    !goods.is_empty() && chapters.all(|chapter| matches!(chapter, Some(1..=24 | 44..=63)))
}

/// Interprets `passes` containers of iron-free goods. If `has_weapons`, all of them conceal weapons; otherwise none
/// does.
fn count_outcomes(recording: &Recording, added: AddedNoise, has_weapons: bool, passes: usize, seed: u64) -> Tally {
    let mut options = PortOptions::for_terminal("T1").unwrap();
    (options.threat_permille, options.swapped_permille) = ([0; 6], 0);
    options.threat_permille[ThreatFamily::Weapons.index()] = if has_weapons { 1_000 } else { 0 };
    let plan = PortPlan::new(seed, 10 * passes as u32, options);
    let visits: Vec<&Visit> = plan.visits().iter().filter(has_iron_free_goods).take(passes).collect();
    assert_eq!(visits.len(), passes);
    let mut tally = Tally::default();
    for (pass, visit) in visits.into_iter().enumerate() {
        let mut profile = Sensors::new(seed).magnetic_profile(visit);
        recording.add_to(&mut profile, added, pass);
        let result = magnetometer::interpret(&profile, &visit.announcement.manifest);
        let weight = result.weights.for_family(ThreatFamily::Weapons);
        tally.alarms += usize::from(weight > ALARM_THRESHOLD);
        tally.cleared += usize::from(weight <= -2_000);
        tally.dipoles += usize::from(
            result
                .findings
                .iter()
                .any(|finding| finding.code == FindingCode::MagneticDipole),
        );
        tally.degraded += usize::from(result.ability == DetectionCapability::Degraded);
        tally.inconclusive += usize::from(result.ability == DetectionCapability::Shielded);
    }
    tally
}

#[test]
fn recorded_sensor_drift_causes_few_false_alarms_and_weapons_stay_detectable() {
    let Some(recording) = Recording::load("segm1") else {
        return;
    };
    let compliant = count_outcomes(&recording, AddedNoise::Own, false, 20, 1);
    assert!(
        compliant.alarms <= 1 && compliant.dipoles <= 1 && compliant.inconclusive <= 2,
        "{compliant:?}"
    );
    let with_weapons = count_outcomes(&recording, AddedNoise::Own, true, 20, 1);
    assert!(with_weapons.alarms >= 10, "{with_weapons:?}");
}

#[test]
#[ignore = "manual: prints the figures of docs/measurements.md; takes a minute"]
#[allow(clippy::print_stdout, reason = "the figures are its result")]
fn measure_recorded_magnetic_noise() {
    const PASSES: usize = 100;
    let Some(recording) = Recording::load("segm5") else {
        return;
    };
    for added in [
        AddedNoise::Nothing,
        AddedNoise::Shared,
        AddedNoise::Own,
        AddedNoise::Understated,
    ] {
        for has_weapons in [false, true] {
            let tally = count_outcomes(&recording, added, has_weapons, PASSES, 2);
            println!("{added:?}, weapons: {has_weapons}, of {PASSES}: {tally:?}");
        }
    }
}
