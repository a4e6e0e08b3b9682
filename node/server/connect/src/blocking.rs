//! Keeps slow message conversions from blocking other tasks, such as heartbeats.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Below this size, a conversion costs less than `block_in_place` does.
pub(crate) const BLOCKING_THRESHOLD_BYTES: usize = 64 << 10;

/// Runs `work`, using `block_in_place` if `slow` is set and the runtime is multi-threaded.
pub(crate) fn run<T>(slow: bool, work: impl FnOnce() -> T) -> T {
    match slow && Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        true => tokio::task::block_in_place(work),
        false => work(),
    }
}
