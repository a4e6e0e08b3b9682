//! Limits on the replica count of raw readings and on zone names.

use crate::base::id::LABEL_MAX;

/// Default number of replicas per raw reading, if the cluster has enough nodes.
pub const DEFAULT_REPLICAS: usize = 2;

/// Maximum configurable number of replicas.
pub const MAX_REPLICAS: usize = 9;

/// Validates a zone name.
///
/// # Errors
/// Fails with a description of the expected format if the name is invalid.
pub fn check_zone(zone: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    match (1..=LABEL_MAX).contains(&zone.len()) && zone.chars().all(is_allowed) {
        true => Ok(()),
        false => Err(format!(
            "expected 1 to {LABEL_MAX} letters, digits, hyphens, underscores or dots"
        )),
    }
}
