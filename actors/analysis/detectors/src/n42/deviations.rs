//! Deviation pairs: the non-linearity that remains after an energy calibration.
//!
//! Each pair consists of a true energy and an offset: true energy = calibrated energy + offset. The 2006 edition of N42
//! stores the pairs in `NonlinearityCorrection` (an extension by the US Domestic Nuclear Detection Office), the 2012
//! edition in `EnergyValues` and `EnergyDeviationValues`.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;

use super::calibration::parse_numbers;
use super::notes::FindingCollector;
use crate::xml::Element;

/// Maximum number of deviation pairs per calibration.
const PAIRS_MAX: usize = 1024;

/// (uncorrected energy, offset) pairs in keV, sorted by energy.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct DeviationPairs(Vec<(f64, f64)>);

impl DeviationPairs {
    /// Parses a 2006 `NonlinearityCorrection`. Returns `None` if all offsets are zero or the pairs are invalid. Invalid
    /// pairs also produce a finding.
    pub(super) fn parse_2006(correction: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        let pair = |deviation: &Element<'_>| match parse_numbers(&deviation.text, 2, correction.name, notes)?.as_slice()
        {
            [energy, offset] => Some((*energy, *offset)),
            _ => None,
        };
        let pairs = correction.children("Deviation").take(PAIRS_MAX + 1).map(pair).collect();
        Self::validate(pairs, correction.name, notes)
    }

    /// Like `parse_2006`, for a 2012 `EnergyCalibration`.
    pub(super) fn parse_2012(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        const FIELD: &str = "EnergyDeviationValues";
        let offsets = parse_numbers(calibration.text_at(&[FIELD])?, PAIRS_MAX, FIELD, notes)?;
        let energies = calibration.text_at(&["EnergyValues"]);
        let pairs = energies
            .and_then(|text| parse_numbers(text, PAIRS_MAX, FIELD, notes))
            .filter(|energies| energies.len() == offsets.len())
            .map(|energies| energies.into_iter().zip(offsets).collect());
        Self::validate(pairs, FIELD, notes)
    }

    fn validate(pairs: Option<Vec<(f64, f64)>>, field: &str, notes: &mut FindingCollector) -> Option<Self> {
        if pairs
            .as_ref()
            .is_some_and(|pairs| pairs.iter().all(|pair| pair.1 == 0.0))
        {
            return None;
        }
        let deviations = pairs.filter(|pairs| pairs.len() <= PAIRS_MAX).and_then(Self::new);
        if deviations.is_none() {
            notes.add(FindingCode::CalibrationOdd, field, || {
                detail!("n42-deviation-pairs-invalid")
            });
        }
        deviations
    }

    /// Returns `None` unless the corrected energy strictly increases with the uncorrected energy.
    fn new(mut pairs: Vec<(f64, f64)>) -> Option<Self> {
        pairs.sort_by(|a, b| a.0.total_cmp(&b.0));
        pairs.dedup();
        if pairs
            .first()
            .is_some_and(|(energy, offset)| energy.min(energy - offset) > 0.0)
        {
            pairs.insert(0, (0.0, 0.0));
        }
        let rising = pairs.is_sorted_by(|low, high| low.0 < high.0 && low.0 - low.1 < high.0 - high.1);
        let uncorrected = pairs.into_iter().map(|(energy, offset)| (energy - offset, offset));
        rising.then(|| Self(uncorrected.collect()))
    }

    /// Returns the true energy. Offsets are interpolated linearly, and are constant beyond the outermost pairs.
    pub(super) fn corrected(&self, energy: f64) -> f64 {
        let (below, above) = self
            .0
            .split_at(self.0.partition_point(|(pair_energy, _)| *pair_energy <= energy));
        energy
            + match (below.last(), above.first()) {
                (Some((low, low_offset)), Some((high, high_offset))) => {
                    low_offset + (high_offset - low_offset) * (energy - low) / (high - low)
                }
                (Some((_, offset)), None) | (None, Some((_, offset))) => *offset,
                (None, None) => 0.0,
            }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_map_measured_energy_to_true_energy() {
        let deviations = DeviationPairs::new(vec![(660.0, -40.0), (60.0, -20.0)]).unwrap();
        for (measured, expected) in [
            (0.0, 0.0),
            (80.0, 60.0),
            (390.0, 360.0),
            (700.0, 660.0),
            (2_040.0, 2_000.0),
        ] {
            assert!((deviations.corrected(measured) - expected).abs() < 1e-9, "{measured}");
        }
    }

    #[test]
    fn rejects_non_monotonic_pairs() {
        assert_eq!(DeviationPairs::new(vec![(60.0, -50.0), (70.0, 0.0)]), None);
    }
}
