//! Substances, their resonance lines, and the temperature dependence of line frequencies.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::manifest::Manifest;

/// The temperature at which line frequencies are tabulated, in kelvin.
pub(super) const REFERENCE_K: f64 = 297.0;
/// The range assumed for goods of unknown temperature, in kelvin. Covers containers in frost and in direct sun.
pub(super) const DEFAULT_RANGE_K: (f64, f64) = (258.0, 328.0);
/// Maximum difference between the measured temperature and that inside the load, in kelvin.
pub(super) const TEMPERATURE_TOLERANCE_K: f64 = 5.0;

/// A substance with its lines.
#[derive(Debug, Clone)]
pub(super) struct Substance {
    pub(super) name: String,
    /// None for a benign substance.
    pub(super) family: Option<ThreatFamily>,
    /// The assumed probability that a hidden threat of this family is this substance.
    pub(super) prior: f64,
    /// Harmonised System headings (commodity code prefixes) whose goods lawfully contain this substance.
    pub(super) lawful_headings: Vec<String>,
    pub(super) lines: Vec<ResonanceLine>,
}

/// One resonance line.
#[derive(Debug, Clone, Copy)]
pub(super) struct ResonanceLine {
    /// Frequency at 297 K, in hertz.
    pub(super) hertz: f64,
    /// Uncertainty of the frequency at 297 K.
    pub(super) tolerance_hz: f64,
    /// Temperature coefficient, in hertz per kelvin.
    pub(super) slope: f64,
    /// Uncertainty of `slope`, in hertz per kelvin.
    pub(super) slope_tolerance: f64,
    /// Full width at half maximum, in hertz.
    pub(super) width_hz: f64,
    /// Decay time of the echo train (T2e), in seconds.
    pub(super) decay_s: f64,
    /// Moles of the nuclei that produce this line, per kilogram of the substance, derived from the molar mass.
    pub(super) moles_per_kg: f64,
}

impl Substance {
    /// Whether declared goods contain the substance lawfully.
    pub(super) fn is_declared(&self, manifest: &Manifest) -> bool {
        let mut codes = manifest.certain_goods().map(|item| &item.commodity_code);
        codes.any(|code| {
            self.lawful_headings
                .iter()
                .any(|heading| code.starts_with(heading.as_str()))
        })
    }
}

impl ResonanceLine {
    /// Returns the range of possible line frequencies, in hertz. `kelvin` is the temperature of the goods, if measured.
    pub(super) fn frequency_window(&self, kelvin: Option<f64>) -> (f64, f64) {
        let (cold, warm) = kelvin.map_or(DEFAULT_RANGE_K, |kelvin| {
            (kelvin - TEMPERATURE_TOLERANCE_K, kelvin + TEMPERATURE_TOLERANCE_K)
        });
        let ends = [cold, warm].map(|kelvin| {
            let from_reference = kelvin - REFERENCE_K;
            let centre = self.hertz + self.slope * from_reference;
            let tolerance = self.tolerance_hz + self.slope_tolerance * from_reference.abs();
            (centre - tolerance, centre + tolerance)
        });
        (ends[0].0.min(ends[1].0), ends[0].1.max(ends[1].1))
    }
}

#[cfg(test)]
mod tests {
    use super::super::LineTable;
    use super::*;

    fn substances() -> &'static [Substance] {
        &LineTable::built_in().substances
    }

    #[test]
    fn rdx_frequencies_match_coupling_constants() {
        let measured = [(5.735e6, 0.6215), (5.799e6, 0.6146), (5.604e6, 0.6024)];
        for ((coupling, asymmetry), line) in measured.into_iter().zip(&substances()[0].lines) {
            let low = coupling / 4.0 * (3.0 - asymmetry);
            assert!((low - line.hertz).abs() < 500.0, "{low} {line:?}");
        }
    }

    #[test]
    fn moles_per_kg_match_molar_masses() {
        // Molar mass in g/mol, and resonant nuclei per molecule.
        let expected = [
            (222.12, 1.0),
            (227.13, 0.5),
            (316.14, 4.0),
            (80.04, 1.0),
            (122.55, 0.7576),
            (303.35, 1.0),
            (339.81, 1.0),
            (236.27, 1.0),
            (330.74, 1.0),
            (151.16, 1.0),
            (150.13, 1.0),
            (186.59, 1.0),
        ];
        assert_eq!(substances().len(), expected.len());
        for (substance, (molar_mass, nuclei)) in substances().iter().zip(expected) {
            let moles = 1_000.0 / molar_mass * nuclei;
            assert!(
                (moles / substance.lines[0].moles_per_kg - 1.0).abs() < 0.01,
                "{}",
                substance.name
            );
        }
    }

    #[test]
    fn priors_sum_to_one_and_measured_temperature_narrows_window() {
        for family in [ThreatFamily::Explosives, ThreatFamily::Narcotics] {
            let members = substances().iter().filter(|entry| entry.family == Some(family));
            let sum: f64 = members.map(|substance| substance.prior).sum();
            assert!((sum - 1.0).abs() < 1e-12);
        }
        for line in substances().iter().flat_map(|substance| &substance.lines) {
            let (low, high) = line.frequency_window(None);
            let (from, to) = line.frequency_window(Some(297.0));
            assert!(
                low <= from && from < line.hertz && line.hertz < to && to <= high,
                "{line:?}"
            );
        }
    }

    #[test]
    fn windows_contain_published_lines_at_all_temperatures() {
        let Some(bytes) = crate::test_data::load("nqr-lines/lines.csv") else {
            return;
        };
        let columns = ["compound", "frequency_khz", "dnu_dt_khz_per_c"];
        let published = crate::table::Table::read(&bytes, &columns).unwrap();
        let [compound, khz, slope] = columns.map(|name| published.column(name).unwrap());
        let mut compared = 0;
        for row in published.rows() {
            let (Ok(khz), Ok(slope)) = (row.text(khz).parse::<f64>(), row.text(slope).parse::<f64>()) else {
                continue;
            };
            let name = row.text(compound).to_lowercase().replace("hcl", "hydrochloride");
            let name = if name == "cocaine" { "cocaine base" } else { &name };
            let matching = substances()
                .iter()
                .filter(|substance| substance.name.eq_ignore_ascii_case(name));
            let mut lines = matching.flat_map(|substance| &substance.lines);
            let Some(line) = lines.find(|line| (line.hertz - khz * 1e3).abs() < 2e3) else {
                continue;
            };
            compared += 1;
            for kelvin in [258.0, 278.0, 297.0, 328.0] {
                let hertz = 1e3 * (khz + slope * (kelvin - REFERENCE_K));
                let (low, high) = line.frequency_window(Some(kelvin));
                assert!((low..=high).contains(&hertz), "{name} {khz} at {kelvin} K");
            }
        }
        assert_eq!(compared, 12);
    }
}
