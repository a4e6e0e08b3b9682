//! Units of mass, by their codes in UN/ECE Recommendation 20.

/// One gram, in nanograms.
const GRAM: u64 = 1_000_000_000;
/// One avoirdupois pound, in nanograms (exact).
const POUND: u64 = 453_592_370_000;
/// One grain, in nanograms.
const GRAIN: u64 = POUND / 7_000;

/// Precision of a parsed mass: the maximum that the WCO Data Model allows.
pub(super) const DECIMAL_PLACES: usize = 6;

/// A unit of mass.
#[derive(Debug, Clone, Copy)]
pub(super) struct MassUnit {
    nanograms: u64,
}

impl MassUnit {
    pub(super) const KILOGRAM: Self = Self {
        nanograms: 1_000 * GRAM,
    };

    /// Looks up an upper-case unit code. Also accepts `KG`, `KGS`, `LB` and `LBS`, which are non-standard but
    /// unambiguous.
    pub(super) fn from_code(code: &str) -> Option<Self> {
        let nanograms = match code {
            "MC" => GRAM / 1_000_000,
            "MGM" => GRAM / 1_000,
            "CGM" => GRAM / 100,
            "DG" => GRAM / 10,
            "CTM" => GRAM / 5,
            "GRM" => GRAM,
            "DJ" => 10 * GRAM,
            "HGM" => 100 * GRAM,
            "KGM" | "KG" | "KGS" => 1_000 * GRAM,
            "DTN" => 100_000 * GRAM,
            "TNE" | "2U" => 1_000_000 * GRAM,
            "KTN" => 1_000_000_000 * GRAM,
            "GRN" => GRAIN,
            "APZ" => 480 * GRAIN,
            "ONZ" => POUND / 16,
            "LBR" | "LB" | "LBS" => POUND,
            "STI" => 14 * POUND,
            "CWA" => 100 * POUND,
            "CWI" => 112 * POUND,
            "STN" => 2_000 * POUND,
            "LTN" => 2_240 * POUND,
            _ => return None,
        };
        Some(Self { nanograms })
    }

    /// Converts millionths of the unit to grams, rounded half up; `None` on overflow.
    pub(super) fn grams(self, millionths: u64) -> Option<u64> {
        let per_gram = u128::from(GRAM) * 10_u128.pow(DECIMAL_PLACES as u32);
        u64::try_from((u128::from(millionths) * u128::from(self.nanograms) + per_gram / 2) / per_gram).ok()
    }
}
