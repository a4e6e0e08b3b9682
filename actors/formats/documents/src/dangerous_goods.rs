//! Hazard classes of UN numbers.

/// Returns whether a UN number is in hazard class 1 (explosives).
pub fn is_explosive(number: u16) -> bool {
    (4..=512).contains(&number)
}

/// Returns whether a UN number is in hazard class 7 (radioactive material).
pub fn is_radioactive(number: u16) -> bool {
    matches!(number, 2908..=2919 | 2977..=2978 | 3321..=3333)
}
