//! Polls for a condition with a timeout, so that tests do not depend on fixed sleeps.

use std::time::{Duration, Instant};

/// Calls `probe` until it succeeds.
///
/// # Errors
/// Fails on timeout, with the last error from `probe`.
pub async fn eventually<T>(
    what: &str,
    within: Duration,
    mut probe: impl AsyncFnMut() -> Result<T, String>,
) -> anyhow::Result<T> {
    let end = Instant::now() + within;
    loop {
        match probe().await {
            Ok(value) => return Ok(value),
            Err(why) if Instant::now() > end => anyhow::bail!("{what}: timed out after {within:?}: {why}"),
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}
