//! Deletes old backups, and the objects that no remaining backup needs.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_consensus::HistoryReader;
use portcullis_domain::replica_placement::Mention;

use super::inventory::Inventory;
use super::{Catalog, DAY_MS, Store, Stored};

/// Number of most recent backups that are always retained, regardless of age.
const NEWEST_KEPT: usize = 12;
/// Protects another node's latest backup and its not yet referenced objects, which that node may still be using.
const IN_USE_MS: u64 = 2 * DAY_MS;

/// Prunes the store after `new_backup` has been verified. Returns the number of deleted backups.
pub(super) async fn after(
    made: &Stored,
    inventory: &Inventory<'_>,
    reader: &HistoryReader,
    keep_days: u32,
) -> anyhow::Result<usize> {
    let (store, cluster) = (inventory.store, &made.cluster);
    // Other nodes may have added backups during the upload.
    let Catalog { backups, damaged } = store.catalog(cluster).await?;
    let is_recent = |at_ms: u64| made.made_ms.saturating_sub(at_ms) < IN_USE_MS;
    let times: Vec<u64> = backups.iter().map(|stored| stored.made_ms).collect();
    let mut kept = kept(&times, keep_days, made.made_ms);
    kept.extend(backups.iter().rposition(Stored::is_complete));
    kept.extend(backups.iter().position(|stored| stored.id == made.id));
    let last_of_node: BTreeMap<u64, usize> = backups.iter().map(|stored| stored.node).zip(0..).collect();
    kept.extend(last_of_node.into_values().filter(|at| is_recent(times[*at])));
    let Some(&first_kept) = kept.first() else {
        return Ok(0);
    };
    let (mut garbage, mut pruned, mut refused) = (BTreeSet::new(), 0, false);
    // Delete a backup's record before its snapshot and personal data, so that a deletion-protected backup stays
    // restorable.
    for (at, stored) in backups.iter().enumerate() {
        if refused || kept.contains(&at) {
            kept.insert(at);
            continue;
        }
        let mut keys = Vec::new();
        // Delete expired readings before the record, because later runs could not find them without it.
        if at < first_kept {
            for mention in reader.mentions_in(stored.log_size..backups[at + 1].log_size) {
                if let Mention::Deleted { inspections, .. } = mention? {
                    let readings = inspections
                        .into_iter()
                        .flat_map(|no| inventory.under(format!("{cluster}/readings/{}/", no.0)));
                    keys.extend(readings.map(|(key, _)| key.clone()));
                }
            }
        }
        keys.push(stored.key());
        if delete_in_order(store, keys).await {
            garbage.extend(stored.prunable_keys());
            pruned += 1;
        } else {
            kept.insert(at);
            refused = true;
        }
    }
    // Interrupted backups leave unreferenced objects.
    for kind in ["personal", "state"] {
        let own = format!("{cluster}/{kind}/{}/", made.node);
        for (key, object) in inventory.under(format!("{cluster}/{kind}/")) {
            if key.starts_with(&own) || !is_recent(object.last_modified.timestamp_millis().unsigned_abs()) {
                garbage.insert(key.clone());
            }
        }
    }
    let needed = kept.iter().map(|at| &backups[*at]).chain([made]);
    for key in needed.flat_map(Stored::prunable_keys) {
        garbage.remove(&key);
    }
    for key in garbage {
        refused |= !store.delete(&key).await;
    }
    for key in damaged {
        pruned += usize::from(store.delete(&key).await);
    }
    store.protection_mut().unpruned |= refused;
    Ok(pruned)
}

/// Deletes objects in order, stopping at the first failure. Returns whether all were deleted.
pub(super) async fn delete_in_order(store: &Store, keys: Vec<String>) -> bool {
    for key in keys {
        if !store.delete(&key).await {
            return false;
        }
    }
    true
}

/// Returns the indexes of the backups to retain, given their creation times.
fn kept(made_ms: &[u64], keep_days: u32, now_ms: u64) -> BTreeSet<usize> {
    let mut kept: BTreeSet<usize> = (made_ms.len().saturating_sub(NEWEST_KEPT)..made_ms.len()).collect();
    let mut days = BTreeSet::new();
    for (at, made) in made_ms.iter().enumerate().rev() {
        let day = made / DAY_MS;
        if day + u64::from(keep_days) > now_ms / DAY_MS && days.insert(day) {
            kept.insert(at);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_backups_and_the_last_of_each_recent_day_are_kept() {
        let hourly: Vec<u64> = (0..10 * 24).map(|hour| hour * DAY_MS / 24).collect();
        let expected: BTreeSet<usize> = [8 * 24 - 1, 9 * 24 - 1].into_iter().chain(228..240).collect();
        assert_eq!(kept(&hourly, 3, hourly[239]), expected);
        assert_eq!(
            kept(&hourly, 3, 1_000 * DAY_MS).len(),
            NEWEST_KEPT,
            "the newest backups survive a wrong clock"
        );
        assert!(kept(&[], 3, 0).is_empty());
    }
}
