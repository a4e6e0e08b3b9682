//! Separates the long part of a test from the short case that every run includes.

use crate::Missing;

/// The environment variable that asks for long runs. `.ci/run --long` sets it.
const LONG_RUNS: &str = "TEST_LONG_RUNS";

/// Whether the test goes on with `part`. If not, the part is reported as skipped.
///
/// # Panics
/// If `TEST_LONG_RUNS` is set to anything but `1`.
pub fn long_run(part: &str) -> bool {
    match std::env::var_os(LONG_RUNS) {
        None => {
            Missing::LongRuns.skip(format_args!("{part}; set {LONG_RUNS}=1 to include it"));
            false
        }
        Some(value) if value == "1" => true,
        Some(value) => panic!("{LONG_RUNS} is {value:?}; set it to 1 or unset it"),
    }
}
