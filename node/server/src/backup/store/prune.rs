//! Deletes old backups, and the objects that no remaining backup needs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_consensus::HistoryReader;
use portcullis_ledger::replica_placement::ReadingEvent;

use super::inventory::Inventory;
use super::{BackupRecord, Catalog, DAY_MS, Store};

/// Number of most recent backups that are always retained, regardless of age.
const MIN_RETAINED: usize = 12;
/// Another node's latest backup is kept until it is this old, and so are that node's uploads that no backup refers to
/// yet. The node may still need them for a backup in progress.
pub(super) const GRACE_PERIOD_MS: u64 = 2 * DAY_MS;

/// Prunes the store after `new_backup` has been verified. Returns the number of deleted backups.
pub(super) async fn after_backup(
    new_backup: &BackupRecord,
    inventory: &Inventory<'_>,
    reader: &HistoryReader,
    keep_days: u32,
) -> anyhow::Result<usize> {
    let (store, root) = (inventory.store, new_backup.root());
    // Other nodes may have added backups during the upload.
    let Catalog { mut backups, damaged } = store
        .cached_catalog(&new_backup.cluster, Some(&inventory.cache))
        .await?;
    let mut pruned = store.retire_other_roots(new_backup, &backups, reader).await?;
    backups.retain(|backup| backup.key_id == new_backup.key_id);
    let is_recent = |at_ms: u64| new_backup.made_ms.saturating_sub(at_ms) < GRACE_PERIOD_MS;
    let times: Vec<u64> = backups.iter().map(|backup| backup.made_ms).collect();
    let mut kept = retained_indexes(&times, keep_days, new_backup.made_ms);
    kept.extend(backups.iter().rposition(BackupRecord::is_complete));
    kept.extend(backups.iter().position(|backup| backup.id == new_backup.id));
    let latest_per_node: BTreeMap<u64, usize> = backups.iter().map(|backup| backup.node).zip(0..).collect();
    kept.extend(latest_per_node.into_values().filter(|index| is_recent(times[*index])));
    let Some(&first_kept) = kept.first() else {
        return Ok(pruned);
    };
    let (mut garbage, mut delete_failed) = (BTreeSet::new(), false);
    // Delete a backup's record before its snapshot and personal data, so that a deletion-protected backup stays
    // restorable.
    for (index, backup) in backups.iter().enumerate() {
        if delete_failed || kept.contains(&index) {
            kept.insert(index);
            continue;
        }
        // Delete expired readings before the record, because later runs could not find them without it.
        if index < first_kept {
            for event in reader.reading_refs_in(backup.log_size..backups[index + 1].log_size) {
                if let ReadingEvent::Deleted { inspections, .. } = event? {
                    for inspection in inspections {
                        let prefix = new_backup.readings_folder(inspection);
                        if !delete_failed {
                            let keys = store.objects_under(&prefix).await?.into_keys().collect();
                            delete_failed = !delete_in_order(store, keys).await;
                            store.remove_interrupted_uploads(&prefix, Duration::ZERO);
                        }
                    }
                }
            }
        }
        if !delete_failed && store.delete(&backup.key()).await {
            garbage.extend(backup.prunable_keys());
            pruned += 1;
        } else {
            kept.insert(index);
            delete_failed = true;
        }
    }
    // Interrupted backups leave unreferenced objects.
    for kind in ["personal", "state"] {
        let own_prefix = format!("{root}/{kind}/{}/", new_backup.node);
        store.remove_interrupted_uploads(&own_prefix, Duration::ZERO);
        store.remove_interrupted_uploads(&format!("{root}/{kind}"), Duration::from_millis(GRACE_PERIOD_MS));
        for (key, object) in inventory.objects_with_prefix(format!("{root}/{kind}/")) {
            if key.starts_with(&own_prefix) || !is_recent(object.last_modified.timestamp_millis().unsigned_abs()) {
                garbage.insert(key.clone());
            }
        }
    }
    let needed = kept.iter().map(|index| &backups[*index]).chain([new_backup]);
    for key in needed.flat_map(BackupRecord::prunable_keys) {
        garbage.remove(&key);
    }
    for key in garbage {
        delete_failed |= !store.delete(&key).await;
    }
    for key in damaged {
        pruned += usize::from(store.delete(&key).await);
    }
    store.protection_mut().unpruned |= delete_failed;
    Ok(pruned
        + store
            .prune_former_clusters(new_backup, reader.ledger(), keep_days)
            .await?)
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
fn retained_indexes(created_ms: &[u64], keep_days: u32, now_ms: u64) -> BTreeSet<usize> {
    let mut kept: BTreeSet<usize> = (created_ms.len().saturating_sub(MIN_RETAINED)..created_ms.len()).collect();
    let mut days = BTreeSet::new();
    for (index, created) in created_ms.iter().enumerate().rev() {
        let day = created / DAY_MS;
        if day + u64::from(keep_days) > now_ms / DAY_MS && days.insert(day) {
            kept.insert(index);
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
        assert_eq!(retained_indexes(&hourly, 3, hourly[239]), expected);
        assert_eq!(
            retained_indexes(&hourly, 3, 1_000 * DAY_MS).len(),
            MIN_RETAINED,
            "the newest backups survive a wrong clock"
        );
        assert!(retained_indexes(&[], 3, 0).is_empty());
    }

    #[test]
    fn a_backup_every_minute_does_not_displace_the_daily_ones() {
        let mut stored: Vec<u64> = Vec::new();
        for minute in 0..20 * 1440 {
            stored.push(minute * 60_000);
            let kept = retained_indexes(&stored, 14, minute * 60_000);
            stored = kept.into_iter().map(|index| stored[index]).collect();
        }
        let last_of_each_day = (7..20).map(|day| day * DAY_MS - 60_000);
        let newest = (1..=12).rev().map(|minutes| 20 * DAY_MS - minutes * 60_000);
        assert_eq!(stored, Vec::from_iter(last_of_each_day.chain(newest)));
    }
}
