//! Segment and cache sizes for the Raft log.

/// Storage settings for the Raft log.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// Segment capacity in bytes, capped at 1 GiB. A new log's first segments are smaller.
    pub segment_bytes: u64,
    /// Size of the entry cache in bytes. Older entries are read from disk.
    pub cache_bytes: usize,
}

impl Default for LogSettings {
    fn default() -> Self {
        LogSettings {
            segment_bytes: 16 << 20,
            cache_bytes: 32 << 20,
        }
    }
}
