//! Range reads and streaming reads of the decision log.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{Stream, stream};

use crate::catch_up::entries::read_entries;
use crate::consensus::Consensus;
use crate::errors::ReadError;

/// Entries per read in `stream_entries`.
const STREAM_BATCH_SIZE: usize = 256;

impl Consensus {
    /// Returns the numbers and canonical bytes of up to `max` decision log entries, starting at `from`.
    ///
    /// Returns fewer than `max` if the entries are large or the read reaches the end of a bundle (one file of the log).
    /// Returns no entries if entry `from` does not exist yet. Missing bundles are fetched from peers.
    ///
    /// # Errors
    /// Fails with [`ReadError::NotHere`] if no peer supplies a missing bundle, or [`ReadError::Storage`] if a file is
    /// damaged.
    pub fn entries(&self, from: u64, max: usize) -> BoxFuture<'_, Result<Vec<(u64, Bytes)>, ReadError>> {
        Box::pin(async move { read_entries(self.fetcher(), from, max).await })
    }

    /// Returns the cache that decodes this log's entries (the leaves of its Merkle tree) and retains the newest ones.
    pub fn leaf_cache(&self) -> &crate::LeafCache {
        &self.inner.leaf_cache
    }

    /// Streams all existing and future entries starting at `from`, in order and without gaps. The stream ends after an
    /// error or when the node stops.
    pub fn stream_entries(&self, from: u64) -> impl Stream<Item = Result<(u64, Bytes), ReadError>> + Send + use<> {
        struct StreamState {
            consensus: Consensus,
            log_size: tokio::sync::watch::Receiver<u64>,
            next: u64,
            buffered: std::vec::IntoIter<(u64, Bytes)>,
            finished: bool,
        }
        let state = StreamState {
            log_size: self.watch_log_size(),
            consensus: self.clone(),
            next: from,
            buffered: Vec::new().into_iter(),
            finished: false,
        };
        stream::unfold(state, |mut state| async move {
            loop {
                if let Some(entry) = state.buffered.next() {
                    state.next = entry.0 + 1;
                    return Some((Ok(entry), state));
                }
                if state.finished {
                    return None;
                }
                let next = state.next;
                let stopped = state.consensus.stop_token();
                tokio::select! {
                    grown = state.log_size.wait_for(|size| *size > next) => {
                        if grown.is_err() {
                            return None;
                        }
                    }
                    () = stopped.cancelled() => return None,
                }
                match state.consensus.entries(next, STREAM_BATCH_SIZE).await {
                    Ok(entries) => state.buffered = entries.into_iter(),
                    Err(error) => {
                        state.finished = true;
                        return Some((Err(error), state));
                    }
                }
            }
        })
    }
}
