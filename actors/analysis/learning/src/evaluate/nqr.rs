//! Evaluates the nuclear quadrupole resonance (NQR) check on simulated packages. Measures the smallest detectable mass
//! of each threat, and the false alarm rate.

use portcullis_detectors::nqr::{Detection, LineTable, PackageCheck};
use portcullis_domain::manifest::Manifest;
use portcullis_simulator::sensors::{Package, Substance};
use serde::Serialize;

use crate::parallel;

/// The threat masses to test, in ascending order.
const MASSES_KG: [f64; 16] = [
    0.01, 0.02, 0.03, 0.05, 0.1, 0.2, 0.3, 0.5, 1.0, 2.0, 3.0, 5.0, 10.0, 20.0, 30.0, 50.0,
];
/// The test mass for benign substances that resemble a threat.
const LOOK_ALIKE_KG: f64 = 20.0;
/// The number of empty packages tested, as a multiple of the number tested for each substance.
const EMPTY_SAMPLE_FACTOR: u32 = 5;

/// Results of the NQR check on simulated packages.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NqrReport {
    /// For each threat, the trials at the smallest mass with 90 % detection, or at the largest tested mass if none
    /// reaches that.
    pub threats: Vec<NqrTrials>,
    /// Trials with empty packages and with benign look-alike substances.
    pub benign: Vec<NqrTrials>,
}

/// Results for one substance at one mass.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct NqrTrials {
    /// The substance in the packages.
    pub substance: &'static str,
    /// The mass per package, in kilograms.
    pub kg: f64,
    /// Number of packages checked.
    pub packages: u32,
    /// Number of packages in which the substance was identified.
    pub found: u32,
    /// Number of packages that raised an alarm for a different substance.
    pub false_alarms: u32,
    /// Number of packages in which the substance masked all spectral lines of a threat.
    pub masking: u32,
}

/// Checks `packages` packages per substance and mass. `progress` receives the number of completed substances and the
/// total.
pub fn nqr(packages: u32, seed: u64, progress: &dyn Fn(u64, u64)) -> NqrReport {
    let substances = Substance::THREATS.into_iter().chain(Substance::LOOK_ALIKES);
    let kinds: Vec<Option<Substance>> = substances.map(Some).chain([None]).collect();
    let measure = |kind: &Option<Substance>| match *kind {
        Some(threat) if Substance::THREATS.contains(&threat) => smallest_detectable(threat, packages, seed),
        Some(look_alike) => run_trials(Some((look_alike, LOOK_ALIKE_KG)), packages, seed, u32::MAX),
        None => run_trials(None, packages.saturating_mul(EMPTY_SAMPLE_FACTOR), seed, u32::MAX),
    };
    let mut threats = parallel::map(&kinds, &measure, progress);
    let benign = threats.split_off(Substance::THREATS.len());
    NqrReport { threats, benign }
}

fn smallest_detectable(threat: Substance, packages: u32, seed: u64) -> NqrTrials {
    let [smaller @ .., largest] = MASSES_KG;
    let misses_max = packages / 10;
    let mut results = smaller
        .iter()
        .map(|kg| run_trials(Some((threat, *kg)), packages, seed, misses_max));
    results
        .find(|results| results.packages - results.found <= misses_max)
        .unwrap_or_else(|| run_trials(Some((threat, largest)), packages, seed, u32::MAX))
}

/// Checks up to `packages` packages. Stops early once the substance has been missed more than `misses_max` times.
fn run_trials(content: Option<(Substance, f64)>, packages: u32, seed: u64, misses_max: u32) -> NqrTrials {
    let (substance, kg) = content.map_or(("nothing", 0.0), |(substance, kg)| (substance.name(), kg));
    let package = Package {
        contents: Vec::from_iter(content),
        in_metal: false,
    };
    let mut tally = NqrTrials {
        substance,
        kg,
        packages: 0,
        found: 0,
        false_alarms: 0,
        masking: 0,
    };
    while tally.packages < packages && tally.packages - tally.found <= misses_max {
        let readings = package.readings(seed, &format!("{substance} {kg} {}", tally.packages));
        let check = PackageCheck::from_readings(&readings, LineTable::built_in(), &Manifest::default());
        let mut results = check.substances.iter();
        let mut threats = check.substances.iter().filter(|result| result.family.is_some());
        tally.packages += 1;
        tally.found += u32::from(
            results.any(|result| result.name == substance && matches!(result.detection, Detection::Found { .. })),
        );
        tally.false_alarms += u32::from(check.alarms().any(|result| result.name != substance));
        tally.masking += u32::from(threats.any(|result| matches!(result.detection, Detection::Masked { .. })));
    }
    tally
}

#[cfg(test)]
mod tests {
    use portcullis_domain::finding::FindingCode;

    use super::*;

    #[test]
    fn detects_100_g_of_cocaine_base_but_not_1_kg_of_hydrochloride() {
        let base = run_trials(Some((Substance::CocaineBase, 0.1)), 10, 1, u32::MAX);
        assert!(base.found >= 9 && base.false_alarms == 0, "{base:?}");
        let salt = run_trials(Some((Substance::CocaineHydrochloride, 1.0)), 10, 1, 1);
        assert_eq!((salt.packages, salt.found), (2, 0), "the trials should stop early");
    }

    #[test]
    fn interference_across_a_line_window_is_reported_without_an_alarm() {
        // A label seeds the simulated readings. With these labels, an empty package picks up a strong radio transmitter
        // that is synchronous with the pulses.
        for label in ["180", "395", "574", "824"] {
            let readings = Package::default().readings(5, label);
            let check = PackageCheck::from_readings(&readings, LineTable::built_in(), &Manifest::default());
            assert_eq!(check.alarms().next(), None, "{label}");
            let codes = Vec::from_iter(check.findings.iter().map(|finding| finding.code));
            assert!(codes.contains(&FindingCode::NqrInterference), "{label}: {codes:?}");
        }
    }

    #[test]
    fn large_masses_raise_no_alarms_for_nearby_spectral_lines() {
        for substance in Substance::THREATS.into_iter().chain(Substance::LOOK_ALIKES) {
            let result = run_trials(Some((substance, 40.0)), 4, 1, u32::MAX);
            // In cold goods, a diglycine hydrochloride line shifts into the TNT window, and an ambiguous line is
            // reported as the threat.
            let allowed_false_alarms = u32::from(substance == Substance::DiglycineHydrochloride);
            assert!(
                result.found >= 2 && result.false_alarms <= allowed_false_alarms,
                "{result:?}"
            );
        }
    }
}
