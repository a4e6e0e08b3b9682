//! Rereads a backup store to find damage. Each backup continues where the previous one stopped, and reads in proportion
//! to the time between them, so the pace does not depend on how backups are scheduled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use portcullis_domain::id::Digest;

use super::inventory::Inventory;
use super::{BackupRecord, Store, access_log};

/// A scrub reads the amounts below once per period, and at least once per backup.
const PERIOD_MS: u64 = 5 * 60_000;
const DIRECTORY_BYTES_PER_PERIOD: u64 = 8 << 20;
const BUCKET_BYTES_PER_PERIOD: u64 = 1 << 20;
const TIME_PER_PERIOD_MS: u64 = 30_000;
const TIME_MAX_MS: u64 = 10 * 60_000;

/// Limits the amount and duration of a scrub within one backup.
pub(super) struct Budget {
    remaining: u64,
    deadline: Instant,
}

fn scale(per_period: u64, elapsed_ms: u64) -> u64 {
    per_period.saturating_mul(elapsed_ms.max(PERIOD_MS)) / PERIOD_MS
}

impl Budget {
    pub(super) fn new(amount: u64, elapsed_ms: u64) -> Self {
        let time_ms = scale(TIME_PER_PERIOD_MS, elapsed_ms).min(TIME_MAX_MS);
        Self {
            remaining: amount,
            deadline: Instant::now() + Duration::from_millis(time_ms),
        }
    }

    /// Returns the budget in bytes, `elapsed_ms` after the previous backup.
    pub(super) fn for_downloads(store: &Store, elapsed_ms: u64) -> Self {
        let bytes = match store.is_directory() {
            true => DIRECTORY_BYTES_PER_PERIOD,
            false => BUCKET_BYTES_PER_PERIOD,
        };
        Self::new(scale(bytes, elapsed_ms), elapsed_ms)
    }

    /// Deducts `amount`, and returns whether the scrub may continue.
    pub(super) fn spend(&mut self, amount: u64) -> bool {
        self.remaining = self.remaining.saturating_sub(amount);
        self.remaining > 0 && Instant::now() < self.deadline
    }
}

/// Rereads the objects of `previous` that follow `cursor`, except readings. If one is damaged, this backup rereads all
/// of them, because damage seldom affects only one.
pub(super) async fn scrub_objects(
    inventory: &Inventory<'_>,
    previous: &BackupRecord,
    cursor: &mut String,
    mut budget: Budget,
    read_bundle: impl Fn(u64) -> anyhow::Result<Vec<u8>>,
) -> anyhow::Result<()> {
    // Maps each key to its bundle's number. All other keys end with the SHA-256 of their content.
    let mut earlier =
        BTreeMap::from_iter((0..previous.bundles).map(|number| (previous.bundle_key(number), Some(number))));
    earlier.extend(previous.prunable_keys().map(|key| (key, None)));
    earlier.extend(
        inventory
            .objects_with_prefix(access_log::prefix(previous))
            .map(|(key, _)| (key.clone(), None)),
    );
    let later = earlier.split_off(&format!("{cursor}\0"));
    for (key, bundle) in later.into_iter().chain(earlier) {
        let sha256 = match bundle {
            Some(number) => Some(Digest::of(&read_bundle(number)?)),
            None => key.rsplit(['/', '-']).next().and_then(|digest| digest.parse().ok()),
        };
        let Some(sha256) = sha256 else { continue };
        let size = inventory.verify(&key, sha256).await?;
        inventory.progress().reread_all |= size.is_none();
        *cursor = key;
        if !size.is_some_and(|size| budget.spend(size)) {
            break;
        }
    }
    Ok(())
}
