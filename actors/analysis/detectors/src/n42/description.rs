//! Extracts a gamma detector's material and its energy resolution from a document. The resolution is the full width at
//! half maximum (FWHM) of a peak at 662 keV.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::reading::{DetectorDescription, DetectorMaterial};

use super::CHANNELS_MAX;
use super::calibration::{ResolvedScale, evaluate_polynomial, parse_numbers, parse_points};
use super::notes::FindingCollector;
use crate::xml::Element;

/// The Cs-137 line, at which resolution is conventionally quoted.
const REFERENCE_KEV: f64 = 661.657;
/// Germanium achieves about 1 keV at 662 keV, so a width below this limit must be a placeholder.
const FWHM_MIN_KEV: f64 = 0.3;

/// Extracts material and resolution from detector kind codes, descriptions and names. Earlier texts take precedence.
pub(super) fn from_texts<'t>(texts: impl IntoIterator<Item = &'t str>) -> DetectorDescription {
    texts.into_iter().fold(DetectorDescription::default(), |known, text| {
        let text = text.to_ascii_lowercase();
        let parsed = DetectorDescription {
            material: text.split(|c: char| !c.is_ascii_alphabetic()).find_map(parse_material),
            fwhm_662_kev: parse_stated_fwhm(&text),
        };
        merge(known, parsed)
    })
}

/// Returns `known` with its missing fields filled from `other`.
pub(super) fn merge(known: DetectorDescription, other: DetectorDescription) -> DetectorDescription {
    DetectorDescription {
        material: known.material.or(other.material),
        fwhm_662_kev: known.fwhm_662_kev.or(other.fwhm_662_kev),
    }
}

/// Maps a lower-case word to a detector material.
fn parse_material(word: &str) -> Option<DetectorMaterial> {
    Some(match word {
        "pvt" | "ps" | "plastic" | "polyvinyl" | "polyvinyltoluene" | "polystyrene" => DetectorMaterial::Pvt,
        "nai" | "naitl" | "nail" | "sodium" => DetectorMaterial::NaI,
        "csi" | "csitl" | "csina" => DetectorMaterial::CsI,
        "labr" | "lacl" | "cebr" | "sri" | "cllb" | "cllbc" | "lanthanum" => DetectorMaterial::LaBr3,
        "czt" | "cdznte" | "cdte" | "telluride" => DetectorMaterial::Czt,
        "hpge" | "germanium" => DetectorMaterial::HpGe,
        _ => return None,
    })
}

/// Parses a resolution such as `7.5 % FWHM at 662 keV`. Ignores a bare percentage as in `HPGe 50%`, which is an
/// efficiency.
fn parse_stated_fwhm(text: &str) -> Option<f64> {
    let mut clauses = text.split([',', ';']);
    let clause = clauses.find(|clause| clause.contains("fwhm") || clause.contains("resolution"))?;
    let at_reference = !clause.contains("ev") || clause.contains("662") || clause.contains("661");
    let (before, after) = clause.split_once('%')?;
    if !at_reference || after.contains('%') || clause.contains("eff") {
        return None;
    }
    let number = before
        .trim_end()
        .rsplit(|c: char| !c.is_ascii_digit() && c != '.')
        .next()?;
    plausible_fwhm(number.parse::<f64>().ok()? / 100.0 * REFERENCE_KEV)
}

fn plausible_fwhm(fwhm_kev: f64) -> Option<f64> {
    (FWHM_MIN_KEV..=REFERENCE_KEV).contains(&fwhm_kev).then_some(fwhm_kev)
}

/// A resolution calibration.
#[derive(Debug, Clone, Copy)]
pub(super) enum Resolution {
    /// FWHM at 662 keV, in keV.
    Kev(f64),
    /// FWHM in channels as a polynomial in the channel number.
    Channels([f64; TERMS_MAX]),
}

/// Maximum number of coefficients in a resolution polynomial.
const TERMS_MAX: usize = 6;

impl Resolution {
    /// Parses a 2012 `FWHMCalibration`.
    pub(super) fn parse_2012(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        let mut parse_list = |name| parse_numbers(calibration.text_at(&[name])?, CHANNELS_MAX, name, notes);
        let pairs = parse_list("EnergyValues").zip(parse_list("FWHMValues"));
        let fwhm = pairs
            .filter(|(energies, widths)| energies.len() == widths.len())
            .and_then(|(energies, widths)| interpolate_fwhm(energies.into_iter().zip(widths)));
        report_if_none(fwhm.map(Self::Kev), notes)
    }

    /// Parses a 2006 `Calibration`. Returns `None` if it is unusable or its type is not `FWHM`.
    pub(super) fn parse_2006(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<Self> {
        if !calibration.attribute("Type")?.eq_ignore_ascii_case("FWHM") {
            return None;
        }
        let attribute_is = |name: &str, value: &str| {
            let found = calibration.attribute(name);
            found.is_some_and(|found| found.eq_ignore_ascii_case(value))
        };
        let in_channels = attribute_is("FWHMUnits", "Channels");
        let in_kev = !in_channels && !attribute_is("EnergyUnits", "eV") && !attribute_is("EnergyUnits", "MeV");
        let resolution = match (parse_fwhm_polynomial(calibration, notes), calibration.child("ArrayXY")) {
            (Some(terms), _) if in_channels => Some(Self::Channels(terms)),
            (Some(terms), _) if in_kev => plausible_fwhm(evaluate_polynomial(&terms, REFERENCE_KEV)).map(Self::Kev),
            (None, Some(array)) if in_kev => interpolate_fwhm(parse_points(array)).map(Self::Kev),
            _ => None,
        };
        report_if_none(resolution, notes)
    }

    /// Returns the FWHM at 662 keV, in keV, for a spectrum with the given energy scale.
    pub(super) fn fwhm_662_kev(
        &self,
        scale: &ResolvedScale,
        channels: usize,
        notes: &mut FindingCollector,
    ) -> Option<f64> {
        let terms = match self {
            Self::Kev(fwhm) => return Some(*fwhm),
            Self::Channels(terms) => terms,
        };
        let from_channels = || {
            let (mut low, mut high) = (0, channels);
            while low + 1 < high {
                let middle = low.midpoint(high);
                match scale.energy(middle)? <= REFERENCE_KEV {
                    true => low = middle,
                    false => high = middle,
                }
            }
            plausible_fwhm(evaluate_polynomial(terms, low as f64) * (scale.energy(low + 1)? - scale.energy(low)?))
        };
        report_if_none(from_channels(), notes)
    }
}

fn parse_fwhm_polynomial(calibration: &Element<'_>, notes: &mut FindingCollector) -> Option<[f64; TERMS_MAX]> {
    let equation = calibration.child("Equation")?;
    let model = equation.attribute("Model");
    if !model.is_none_or(|model| model.eq_ignore_ascii_case("Polynomial")) {
        return None;
    }
    let values = parse_numbers(equation.text_at(&["Coefficients"])?, TERMS_MAX, "FWHM", notes)?;
    Some(std::array::from_fn(|power| values.get(power).copied().unwrap_or(0.0)))
}

/// Estimates the FWHM at 662 keV from (energy, FWHM) pairs. Interpolates with a power law, and extrapolates with the
/// square root of energy.
fn interpolate_fwhm(pairs: impl Iterator<Item = (f64, f64)>) -> Option<f64> {
    let (below, above): (Vec<_>, Vec<_>) = pairs
        .filter(|(energy, fwhm)| *energy > 0.0 && *fwhm > 0.0)
        .partition(|(energy, _)| *energy <= REFERENCE_KEV);
    let below = below.into_iter().max_by(|a, b| a.0.total_cmp(&b.0));
    let above = above.into_iter().min_by(|a, b| a.0.total_cmp(&b.0));
    let exponent = below
        .zip(above)
        .map_or(0.5, |(low, high)| libm::log(high.1 / low.1) / libm::log(high.0 / low.0));
    let (energy, fwhm) = below.or(above)?;
    plausible_fwhm(fwhm * libm::pow(REFERENCE_KEV / energy, exponent))
}

fn report_if_none<T>(value: Option<T>, notes: &mut FindingCollector) -> Option<T> {
    if value.is_none() {
        notes.add(FindingCode::ElementUnused, "FWHM", || {
            detail!("n42-resolution-unusable")
        });
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn materials_are_recognised_in_codes_and_descriptions() {
        for (text, expected) in [
            ("PVT", Some(DetectorMaterial::Pvt)),
            ("Plastic scintillator panel", Some(DetectorMaterial::Pvt)),
            ("2x4x16 NaI(Tl) in a plastic housing", Some(DetectorMaterial::NaI)),
            ("CsI(Na)", Some(DetectorMaterial::CsI)),
            ("CeBr3", Some(DetectorMaterial::LaBr3)),
            ("CdZnTe", Some(DetectorMaterial::Czt)),
            ("HPGe 50%", Some(DetectorMaterial::HpGe)),
            ("Container scanner", None),
            ("BGO", None),
        ] {
            assert_eq!(from_texts([text]).material, expected, "{text}");
        }
    }

    #[test]
    fn only_a_resolution_at_662_kev_is_taken_from_a_description() {
        let fwhm = |text| from_texts([text]).fwhm_662_kev.map(f64::round);
        assert_eq!(fwhm("NaI 3x3, 7.5 % FWHM at 662 keV"), Some(50.0));
        assert_eq!(fwhm("LaBr3; resolution 3%"), Some(20.0));
        for text in ["HPGe 50%", "0.15% FWHM at 1332 keV", "high resolution 50% efficiency"] {
            assert_eq!(fwhm(text), None, "{text}");
        }
    }
}
