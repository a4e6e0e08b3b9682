//! Material discrimination from two X-ray energies.
//!
//! At megavolt energies, light elements attenuate mostly by Compton scattering, which weakens as the energy rises.
//! Heavy elements attenuate increasingly by pair production, which strengthens as the energy rises. The ratio of the
//! low-energy to the high-energy attenuation therefore orders materials by atomic number. The ratio is compared with
//! reference curves for carbon, iron and lead under a nominal spectrum. The result is an estimate, because no
//! scanner-specific calibration is used.

/// The photon energies at which [`REFERENCE_COEFFICIENTS`] is tabulated.
const ENERGIES_MEV: [f32; 9] = [0.5, 1.0, 1.5, 2.0, 3.0, 4.0, 6.0, 8.0, 10.0];
/// Approximate mass attenuation coefficients of carbon, iron and lead, in cm²/g.
const REFERENCE_COEFFICIENTS: [[f32; 9]; 3] = [
    [0.0872, 0.0636, 0.0518, 0.0444, 0.0356, 0.0305, 0.0247, 0.0215, 0.0196],
    [0.0841, 0.0600, 0.0488, 0.0427, 0.0362, 0.0331, 0.0306, 0.0299, 0.0299],
    [0.1614, 0.0710, 0.0522, 0.0461, 0.0423, 0.0420, 0.0439, 0.0468, 0.0497],
];
/// The usable range of attenuation, in nepers: `ln(incident / transmitted)`. Outside it, noise dominates the ratio.
const USABLE_NEPERS: std::ops::Range<f32> = 0.6..7.0;
/// Resolution of the reference curves.
const STEPS_PER_NEPER: f32 = 20.0;
/// Radius of the square window over which the ratio is averaged.
const SMOOTHING_RADIUS_PX: usize = 2;

fn coefficient(material: &[f32; 9], mev: f32) -> f32 {
    let index = ENERGIES_MEV
        .partition_point(|energy| *energy < mev)
        .clamp(1, ENERGIES_MEV.len() - 1);
    let fraction = (mev / ENERGIES_MEV[index - 1]).ln() / (ENERGIES_MEV[index] / ENERGIES_MEV[index - 1]).ln();
    material[index - 1] * (material[index] / material[index - 1]).powf(fraction)
}

/// Returns the attenuation in nepers caused by `areal_density` g/cm² of a material, for a filtered Kramers spectrum and
/// an energy-integrating detector.
fn attenuation(material: &[f32; 9], endpoint_mev: f32, areal_density: f32) -> f32 {
    let (mut incident, mut transmitted) = (0.0, 0.0);
    for bin in 0..20_u8 {
        let mev = ENERGIES_MEV[0] + (endpoint_mev - ENERGIES_MEV[0]) * (f32::from(bin) + 0.5) / 20.0;
        incident += endpoint_mev - mev;
        transmitted += (endpoint_mev - mev) * (-coefficient(material, mev) * areal_density).exp();
    }
    (incident / transmitted).ln()
}

/// Tabulates each reference material's ratio of low- to high-energy attenuation, indexed by high-energy attenuation.
fn reference_curves([low_mev, high_mev]: [f32; 2]) -> Vec<[f32; 3]> {
    let row = |step: u16| {
        let target_nepers = (f32::from(step) + 0.5) / STEPS_PER_NEPER;
        REFERENCE_COEFFICIENTS.map(|material| {
            // Iterate towards the areal density at which the high-energy beam has the target attenuation.
            let mut areal_density = 20.0 * target_nepers;
            for _ in 0..8 {
                areal_density *= target_nepers / attenuation(&material, high_mev, areal_density);
            }
            attenuation(&material, low_mev, areal_density) / target_nepers
        })
    };
    (0..=(USABLE_NEPERS.end * STEPS_PER_NEPER) as u16).map(row).collect()
}

/// Returns one byte per pixel: 0 if unknown, otherwise from 1 (organic) through 128 (steel) to 255 (lead). `low` and
/// `high` are row-major attenuations in nepers, and `endpoints_mev` holds their beam energies.
pub(crate) fn classify(low: &[f32], high: &[f32], width: usize, endpoints_mev: [f32; 2]) -> Vec<u8> {
    let (curves, height) = (reference_curves(endpoints_mev), high.len() / width);
    let window = |centre: usize, size: usize| {
        centre.saturating_sub(SMOOTHING_RADIUS_PX)..(centre + SMOOTHING_RADIUS_PX + 1).min(size)
    };
    let classify_pixel = |index: usize| {
        if !USABLE_NEPERS.contains(&high[index]) {
            return 0;
        }
        let (mut low_sum, mut high_sum) = (0.0, 0.0);
        for row in window(index / width, height) {
            for neighbour in window(index % width, width).map(|column| row * width + column) {
                // Pixels across an edge belong to another object.
                if (high[neighbour] - high[index]).abs() < 0.4 {
                    low_sum += low[neighbour];
                    high_sum += high[neighbour];
                }
            }
        }
        let (ratio, [carbon, iron, lead]) = (low_sum / high_sum, curves[(high[index] * STEPS_PER_NEPER) as usize]);
        // The position on the material scale: -1 is carbon, 0 is iron and 1 is lead.
        let position = match ratio > iron {
            true => (iron - ratio) / (carbon - iron),
            false => (iron - ratio) / (iron - lead).max(0.01),
        };
        (128.0 + 127.0 * position.clamp(-1.0, 1.0)) as u8
    };
    (0..high.len()).map(classify_pixel).collect()
}

#[cfg(test)]
mod tests {
    use portcullis_test_support::Missing;

    use super::*;

    /// Reads a version 1 NumPy file of `f64` values from the external test data, if it is available.
    fn load_external_npy(name: &str) -> Option<Vec<f32>> {
        let folder = std::path::PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA")?);
        let bytes = std::fs::read(folder.join("dual-energy").join(name)).ok()?;
        let values = &bytes[10 + usize::from(u16::from_le_bytes([bytes[8], bytes[9]]))..];
        Some(
            values
                .as_chunks()
                .0
                .iter()
                .map(|chunk| f64::from_le_bytes(*chunk) as f32)
                .collect(),
        )
    }

    #[test]
    fn classifies_calibration_targets_from_an_independent_simulation() {
        let Some((low, high)) = load_external_npy("alpha_L_calib.npy").zip(load_external_npy("alpha_H_calib.npy"))
        else {
            return Missing::OutsideData.skip("dual-energy/alpha_L_calib.npy");
        };
        assert_eq!(low.len(), 300);
        // Carbon, iron and lead, for each of 100 detector rows.
        for (index, expected) in (0..low.len()).zip([1..=40, 96..=160, 216..=255].iter().cycle()) {
            let actual = classify(&low[index..=index], &high[index..=index], 1, [6.0, 9.0])[0];
            assert!(expected.contains(&actual), "target {index}: {actual}");
        }
    }

    #[test]
    fn distinguishes_materials_within_the_usable_range() {
        // Approximate the 6 and 9 MV beams by single photon energies of 2 and 3 MeV. This is cruder than the spectrum
        // that `attenuation` uses.
        let class_of = |material: usize, areal_density: f32| {
            let [low, high] = [3, 4].map(|energy_index| REFERENCE_COEFFICIENTS[material][energy_index] * areal_density);
            classify(&[low], &[high], 1, [6.0, 9.0])[0]
        };
        assert!(
            class_of(0, 80.0) < 64 && class_of(0, 80.0) <= class_of(1, 80.0) && class_of(1, 80.0) < class_of(2, 80.0)
        );
        assert_eq!((class_of(0, 1.0), class_of(2, 400.0)), (0, 0));
        for areal_density in [50.0, 100.0, 140.0] {
            let [carbon, iron, lead] = REFERENCE_COEFFICIENTS.map(|material| {
                let [low, high] = [6.0, 9.0].map(|mev| attenuation(&material, mev, areal_density));
                classify(&[low], &[high], 1, [6.0, 9.0])[0]
            });
            assert!(
                (1..20).contains(&carbon) && (108..148).contains(&iron) && lead > 235,
                "{areal_density}: {carbon} {iron} {lead}"
            );
        }
    }
}
