//! Metrics on where a node's memory is.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_ledger::Ledger;
use tokio::time::Instant;

use super::metric::MetricFamily;

/// Measuring the ledger encodes it, so the result is reused for this multiple of the time that it took.
const REUSE_FACTOR: u32 = 100;
const MIN_REUSE: Duration = Duration::from_secs(10);

type Parts = Vec<(&'static str, usize)>;

#[derive(Default)]
pub(crate) struct MemoryMetrics {
    /// The encoded sizes of the ledger's parts, and when they expire.
    ledger_sizes: Mutex<Option<(Parts, Instant)>>,
}

impl MemoryMetrics {
    pub(crate) fn metrics(&self, consensus: &Consensus) -> [MetricFamily; 2] {
        let points = |prefix: &'static str, parts: Parts| {
            parts
                .into_iter()
                .map(move |(name, size)| (vec![("part", format!("{prefix}{name}"))], size as f64))
        };
        let ledger_sizes = block_in_place(|| self.ledger_sizes(consensus));
        [
            MetricFamily::gauge(
                "portcullis_memory_part_bytes",
                "Data in memory, by part. The ledger's parts count as encoded in a snapshot, and take more than that.",
            )
            .with_unit("bytes")
            .with_points(points("ledger_", ledger_sizes).chain(points("", consensus.cache_sizes()))),
            MetricFamily::gauge("portcullis_memory_items", "Records in memory, by part.")
                .with_points(points("ledger_", consensus.with_ledger(Ledger::memory_parts))),
        ]
    }

    fn ledger_sizes(&self, consensus: &Consensus) -> Parts {
        let mut cached = self.ledger_sizes.lock().unwrap_or_else(PoisonError::into_inner);
        let started = Instant::now();
        cached.take_if(|(_, expiry)| *expiry <= started);
        let (sizes, _) = cached.get_or_insert_with(|| {
            let sizes = consensus.view().ledger.snapshot_sizes();
            (sizes, started + MIN_REUSE.max(started.elapsed() * REUSE_FACTOR))
        });
        sizes.clone()
    }
}
