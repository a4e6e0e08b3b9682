//! Shared test helpers.

use portcullis_simulator::{PortOptions, PortPlan};

/// Creates a plan with default options.
pub(crate) fn plan(seed: u64, containers: u32) -> PortPlan {
    PortPlan::new(seed, containers, PortOptions::for_terminal("T1").unwrap())
}
