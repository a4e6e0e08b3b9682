//! Hazard classes of UN numbers.

/// Whether a UN number is of class 1.
pub fn is_explosive(number: u16) -> bool {
    (4..=512).contains(&number)
}

/// Whether a UN number is of class 7.
pub fn is_radioactive(number: u16) -> bool {
    matches!(number, 2908..=2919 | 2977..=2978 | 3321..=3333)
}
