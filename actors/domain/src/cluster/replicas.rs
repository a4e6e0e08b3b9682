//! Limits on the replica count of raw readings and on zone names.

use crate::base::id::LABEL_MAX;

/// On so many nodes each reading is kept by default, if there are as many.
pub const COPIES: usize = 2;
/// The most copies that a port can ask for.
pub const COPIES_MAX: usize = 9;

/// Checks the name of a zone.
///
/// # Errors
/// What is expected of one.
pub fn check_zone(zone: &str) -> Result<(), String> {
    let known = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    match (1..=LABEL_MAX).contains(&zone.len()) && zone.chars().all(known) {
        true => Ok(()),
        false => Err(format!(
            "expected 1 to {LABEL_MAX} letters, digits, hyphens, underscores or dots"
        )),
    }
}
