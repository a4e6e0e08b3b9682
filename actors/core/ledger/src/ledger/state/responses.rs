//! The first responses to external requests. `idempotency.rs` has the rules.

use imbl::Vector;
use portcullis_domain::id::Timestamp;

use crate::ledger::RESPONSE_RETENTION_MS;
use crate::ledger::digest_map::DigestMap;
use crate::ledger::idempotency::{CachedResponse, IdempotencyKey};

/// Maximum number of responses evicted per command. The limit exceeds the number that a command can add, so eviction
/// keeps up. It is small enough that commands stay fast even if the whole cache has expired after an idle day.
const EVICTIONS_MAX: usize = 64;

/// The cached first responses.
pub(super) type ResponseCache = DigestMap<CachedResponse, 8>;

/// The cached responses, and the keys of those that have expired.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Responses {
    pub(super) cache: ResponseCache,
    /// Idempotency keys in expiry order, each with the start of its retention period.
    pub(super) expiry_queue: Vector<(Timestamp, IdempotencyKey)>,
    /// The keys of requests whose responses have expired. They are kept for ever, so entries must be small.
    pub(super) tombstones: DigestMap<(), 64>,
}

impl Responses {
    pub(in crate::ledger) fn cached(&self) -> &ResponseCache {
        &self.cache
    }

    pub(in crate::ledger) fn has_expired(&self, key: &IdempotencyKey) -> bool {
        self.tombstones.get(key).is_some()
    }

    /// Loads the table entries of these keys into the CPU cache.
    pub(in crate::ledger) fn prefetch(&self, keys: impl Iterator<Item = IdempotencyKey> + Clone) {
        // The count is irrelevant; the lookups must not be optimised away.
        std::hint::black_box(self.cache.count_present(keys.clone()) + self.tombstones.count_present(keys));
    }

    /// Caches a response, which stays until it is queued for expiry.
    pub(in crate::ledger) fn pin(&mut self, key: IdempotencyKey, response: CachedResponse) {
        self.cache.insert(key, response);
    }

    /// Starts the retention period of responses that were pinned.
    pub(in crate::ledger) fn unpin(&mut self, keys: impl Iterator<Item = IdempotencyKey>, now: Timestamp) {
        self.expiry_queue.extend(keys.map(|key| (now, key)));
    }

    /// Caches a response whose retention period starts at `now`.
    pub(in crate::ledger) fn insert(&mut self, key: IdempotencyKey, response: CachedResponse, now: Timestamp) {
        if self.expiry_queue.back().is_some_and(|(last, _)| *last > now) {
            // Log time was corrected backwards. Clamp future timestamps, which would otherwise delay expiry.
            for (since, _) in self.expiry_queue.iter_mut() {
                *since = now.min(*since);
            }
        }
        self.expiry_queue.push_back((now, key));
        self.cache.insert(key, response);
    }

    pub(in crate::ledger) fn evict_expired(&mut self, now: Timestamp) {
        let cutoff = Timestamp(now.0.saturating_sub(RESPONSE_RETENTION_MS));
        for _ in 0..EVICTIONS_MAX {
            match self.expiry_queue.front() {
                Some(&(at, key)) if at < cutoff => {
                    self.expiry_queue.pop_front();
                    self.cache.remove(&key);
                    self.tombstones.insert(key, ());
                }
                _ => return,
            }
        }
    }
}
