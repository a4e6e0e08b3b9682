//! Material discrimination from two X-ray energies.
//!
//! At megavolt energies light elements attenuate mostly by Compton scattering, which falls with energy, and heavy ones
//! increasingly by pair production, which rises. The ratio of the two attenuations therefore orders materials by atomic
//! number. The ratio is compared with reference curves for carbon, iron and lead under a nominal spectrum. The result
//! is an estimate, because no scanner-specific calibration is used.

/// The photon energies at which [`REFERENCES`] is tabulated.
const ENERGIES: [f32; 9] = [0.5, 1.0, 1.5, 2.0, 3.0, 4.0, 6.0, 8.0, 10.0];
/// Approximate mass attenuation coefficients of carbon, iron and lead, in cm²/g.
const REFERENCES: [[f32; 9]; 3] = [
    [0.0872, 0.0636, 0.0518, 0.0444, 0.0356, 0.0305, 0.0247, 0.0215, 0.0196],
    [0.0841, 0.0600, 0.0488, 0.0427, 0.0362, 0.0331, 0.0306, 0.0299, 0.0299],
    [0.1614, 0.0710, 0.0522, 0.0461, 0.0423, 0.0420, 0.0439, 0.0468, 0.0497],
];
/// Outside this attenuation range, noise dominates the ratio.
const USABLE: std::ops::Range<f32> = 0.6..7.0;
/// Resolution of the reference curves.
const STEPS: f32 = 20.0;
/// Radius of the square window over which the ratio is averaged.
const REACH: usize = 2;

fn coefficient(material: &[f32; 9], mev: f32) -> f32 {
    let at = ENERGIES.partition_point(|one| *one < mev).clamp(1, ENERGIES.len() - 1);
    let share = (mev / ENERGIES[at - 1]).ln() / (ENERGIES[at] / ENERGIES[at - 1]).ln();
    material[at - 1] * (material[at] / material[at - 1]).powf(share)
}

/// Returns the attenuation in nepers caused by `areal` g/cm² of a material, for a filtered Kramers spectrum and an
/// energy-integrating detector.
fn attenuation(material: &[f32; 9], endpoint_mev: f32, areal: f32) -> f32 {
    let (mut open, mut through) = (0.0, 0.0);
    for bin in 0..20_u8 {
        let mev = ENERGIES[0] + (endpoint_mev - ENERGIES[0]) * (f32::from(bin) + 0.5) / 20.0;
        open += endpoint_mev - mev;
        through += (endpoint_mev - mev) * (-coefficient(material, mev) * areal).exp();
    }
    (open / through).ln()
}

/// Tabulates each reference material's ratio of low- to high-energy attenuation, indexed by high-energy attenuation.
fn curves([low, high]: [f32; 2]) -> Vec<[f32; 3]> {
    let row = |step: u16| {
        let wanted = (f32::from(step) + 0.5) / STEPS;
        REFERENCES.map(|material| {
            let mut areal = 20.0 * wanted;
            for _ in 0..8 {
                areal *= wanted / attenuation(&material, high, areal);
            }
            attenuation(&material, low, areal) / wanted
        })
    };
    (0..=(USABLE.end * STEPS) as u16).map(row).collect()
}

/// Returns one byte per pixel: 0 if unknown, otherwise from 1 (organic) through 128 (steel) to 255 (lead). `low` and
/// `high` are row-major attenuations in nepers, and `endpoints_mev` holds their beam energies.
pub(crate) fn classify(low: &[f32], high: &[f32], width: usize, endpoints_mev: [f32; 2]) -> Vec<u8> {
    let (curves, height) = (curves(endpoints_mev), high.len() / width);
    let near = |centre: usize, size: usize| centre.saturating_sub(REACH)..(centre + REACH + 1).min(size);
    let pixel = |at: usize| {
        if !USABLE.contains(&high[at]) {
            return 0;
        }
        let (mut lows, mut highs) = (0.0, 0.0);
        for row in near(at / width, height) {
            for other in near(at % width, width).map(|column| row * width + column) {
                // Pixels across an edge belong to another object.
                if (high[other] - high[at]).abs() < 0.4 {
                    lows += low[other];
                    highs += high[other];
                }
            }
        }
        let (ratio, [carbon, iron, lead]) = (lows / highs, curves[(high[at] * STEPS) as usize]);
        let position = match ratio > iron {
            true => (iron - ratio) / (carbon - iron),
            false => (iron - ratio) / (iron - lead).max(0.01),
        };
        (128.0 + 127.0 * position.clamp(-1.0, 1.0)) as u8
    };
    (0..high.len()).map(pixel).collect()
}

#[cfg(test)]
mod tests {
    use portcullis_test_support::Missing;

    use super::*;

    /// Reads a version 1 NumPy file of `f64` values from the external test data, if it is available.
    fn outside(name: &str) -> Option<Vec<f32>> {
        let folder = std::path::PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA")?);
        let bytes = std::fs::read(folder.join("dual-energy").join(name)).ok()?;
        let values = &bytes[10 + usize::from(u16::from_le_bytes([bytes[8], bytes[9]]))..];
        Some(
            values
                .as_chunks()
                .0
                .iter()
                .map(|one| f64::from_le_bytes(*one) as f32)
                .collect(),
        )
    }

    #[test]
    fn the_calibration_targets_of_another_simulation_get_their_colours() {
        let Some((low, high)) = outside("alpha_L_calib.npy").zip(outside("alpha_H_calib.npy")) else {
            return Missing::OutsideData.skip("dual-energy/alpha_L_calib.npy");
        };
        assert_eq!(low.len(), 300);
        // Carbon, iron and lead, for each of 100 detector rows.
        for (at, expected) in (0..low.len()).zip([1..=40, 96..=160, 216..=255].iter().cycle()) {
            let seen = classify(&low[at..=at], &high[at..=at], 1, [6.0, 9.0])[0];
            assert!(expected.contains(&seen), "target {at}: {seen}");
        }
    }

    #[test]
    fn carbon_iron_and_lead_are_told_apart_and_air_and_opaque_parts_are_unknown() {
        // Single lines at 2 and 3 MeV are a cruder model of 6 and 9 MV beams than the module's own.
        let seen = |material: usize, areal: f32| {
            let [low, high] = [3, 4].map(|line| REFERENCES[material][line] * areal);
            classify(&[low], &[high], 1, [6.0, 9.0])[0]
        };
        assert!(seen(0, 80.0) < 64 && seen(0, 80.0) <= seen(1, 80.0) && seen(1, 80.0) < seen(2, 80.0));
        assert_eq!((seen(0, 1.0), seen(2, 400.0)), (0, 0));
        for areal in [50.0, 100.0, 140.0] {
            let [carbon, iron, lead] = REFERENCES.map(|material| {
                let [low, high] = [6.0, 9.0].map(|mev| attenuation(&material, mev, areal));
                classify(&[low], &[high], 1, [6.0, 9.0])[0]
            });
            assert!(
                (1..20).contains(&carbon) && (108..148).contains(&iron) && lead > 235,
                "{areal}: {carbon} {iron} {lead}"
            );
        }
    }
}
