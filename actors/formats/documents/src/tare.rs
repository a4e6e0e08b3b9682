//! Estimates and validates the tare, the mass of an empty container.
//!
//! A parser that subtracts the tare from a stated total must use the same value as the weighbridge check.

use portcullis_domain::manifest::Manifest;

/// An estimated tare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Estimate {
    /// The mass, in grams.
    pub mass_g: u64,
    /// The standard deviation, in grams.
    pub sigma_g: u64,
}

/// Returns whether a tare lies between that of a 10-foot container and that of a heavy flat rack or tank container. The
/// bounds are working estimates.
pub fn is_plausible(grams: u64) -> bool {
    (500_000..=15_000_000).contains(&grams)
}

/// Returns whether `gross` equals `tare` plus `net`, allowing for rounding. All values are in grams.
pub fn is_included_in_gross(gross: u64, tare: u64, net: u64) -> bool {
    let in_tenths_of_tonnes = [gross, tare, net].iter().all(|grams| grams % 100_000 == 0);
    let rounding = if in_tenths_of_tonnes { 100_000 } else { 20_000 };
    is_plausible(tare) && net > 0 && gross.abs_diff(tare.saturating_add(net)) <= rounding
}

/// Returns the declared tare if it is plausible, otherwise a typical tare for the container's length (the first
/// character of the ISO 6346 size code).
pub fn estimate(manifest: &Manifest) -> Estimate {
    let declared = manifest.tare_mass_g.filter(|grams| is_plausible(*grams));
    let (mass_g, sigma_g) = match (declared, manifest.size_type.chars().next()) {
        (Some(grams), _) => (grams, 50_000),
        (None, Some('2')) => (2_300_000, 200_000),
        (None, Some('4')) => (3_900_000, 300_000),
        (None, Some('L')) => (4_800_000, 300_000),
        (None, _) => (3_400_000, 900_000),
    };
    Estimate { mass_g, sigma_g }
}

/// Converts a length in feet, such as `20` or `40 ft`, to the first character of an ISO 6346 size code. As a size code,
/// `20` would also state a height, and `45` a length of 40 feet.
pub fn length_code(text: &str) -> Option<&'static str> {
    match text
        .to_ascii_uppercase()
        .trim_end_matches("FT")
        .trim_end_matches([' ', '\'', '’'])
    {
        "10" => Some("1"),
        "20" => Some("2"),
        "30" => Some("3"),
        "40" => Some("4"),
        "45" => Some("L"),
        _ => None,
    }
}
