//! Polls for a condition with a timeout, so that tests do not depend on fixed sleeps.

use std::time::{Duration, Instant};

/// Calls `probe` until it succeeds.
///
/// # Errors
/// Fails on timeout, with the last error from `probe`.
pub async fn eventually<T>(
    description: &str,
    timeout: Duration,
    mut probe: impl AsyncFnMut() -> Result<T, String>,
) -> anyhow::Result<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match probe().await {
            Ok(value) => return Ok(value),
            Err(error) if Instant::now() > deadline => {
                anyhow::bail!("{description}: timed out after {timeout:?}: {error}")
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}
