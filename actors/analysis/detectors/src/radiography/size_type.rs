//! Decodes container dimensions and type from an ISO 6346 size and type code.

/// A size and type code such as `45G1`; it may be empty or unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SizeType<'a>(pub &'a str);

impl SizeType<'_> {
    /// Returns the outer length (ISO 668: 10, 20, 30, 40, 45 and 48 feet).
    pub fn length_mm(self) -> Option<f64> {
        match self.0.chars().next()? {
            '1' => Some(2_991.0),
            '2' => Some(6_058.0),
            '3' => Some(9_125.0),
            '4' => Some(12_192.0),
            'L' => Some(13_716.0),
            'M' => Some(14_630.0),
            _ => None,
        }
    }

    /// Returns the typical inner height: the ISO 668 outer height minus the roof and floor, which are thicker if
    /// insulated.
    pub fn inner_height_mm(self) -> Option<f64> {
        let outer = match self.0.chars().nth(1)? {
            '0' => 2_438.0,
            '2' | 'C' | 'L' => 2_591.0,
            '4' | 'D' | 'M' => 2_743.0,
            '5' | 'E' | 'N' => 2_896.0,
            _ => return None,
        };
        Some(outer - if self.is_insulated() { 330.0 } else { 200.0 })
    }

    /// Returns whether the container is refrigerated or insulated.
    pub(crate) fn is_insulated(self) -> bool {
        matches!(self.type_letter(), Some('R' | 'H'))
    }

    /// Returns whether the container has a built-in refrigeration unit, or `None` if the type is missing.
    pub fn is_reefer(self) -> Option<bool> {
        self.type_letter().map(|letter| letter == 'R')
    }

    pub(super) fn is_tank(self) -> bool {
        matches!(self.type_letter(), Some('K' | 'T'))
    }

    /// Returns whether this is a half-height container or a platform.
    pub fn may_be_low(self) -> bool {
        matches!(self.0.chars().nth(1), Some('8' | '9')) || self.type_letter() == Some('P')
    }

    fn type_letter(self) -> Option<char> {
        self.0.chars().nth(2)
    }
}
