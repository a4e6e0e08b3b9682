//! Reads any range of the decision log. The log is stored in bundles (files of consecutive entries), and a missing
//! bundle is first fetched from a peer.

use std::sync::Arc;
use std::time::Duration;

use crate::catch_up::fetch::Fetcher;
use crate::decision_log::{FoundLeaves, Leaves};
use crate::errors::ReadError;

/// How long a read waits for a bundle while no data arrives.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Reads up to `max` entries starting at `from`. See [`Consensus::entries`](crate::Consensus::entries).
pub(crate) async fn read_entries(fetcher: &Fetcher, from: u64, max: usize) -> Result<Leaves, ReadError> {
    let replica = &fetcher.replica;
    loop {
        let decision_log = Arc::clone(&replica.decision_log);
        // Most reads are served from memory and need no blocking thread.
        let found = if decision_log.in_memory(from) {
            decision_log.read(from, max)
        } else {
            replica.blocking.run(move || decision_log.read(from, max)).await
        };
        let found = found.map_err(|error| {
            // Log the error for the operator, because the client cannot repair the file.
            tracing::error!(%error, "the decision log cannot be read");
            ReadError::Storage(error.to_string())
        });
        let bundle = match found? {
            FoundLeaves::Present(leaves) => return Ok(leaves),
            FoundLeaves::InMissingBundle(bundle) => bundle,
        };
        let fetch = fetcher.fetch_bundles(bundle..bundle + 1);
        let fetched = fetcher.bundle_activity.timeout(IDLE_TIMEOUT, fetch).await;
        let fetched = fetched.unwrap_or_else(|_| Err("the request timed out".to_owned()));
        fetched.map_err(|detail| ReadError::NotHere { entry: from, detail })?;
    }
}
