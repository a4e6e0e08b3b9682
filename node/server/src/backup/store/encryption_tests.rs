//! Tests encrypted stores, and the change from plain backups or from a replaced key.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use object_store::ObjectStoreExt as _;
use portcullis_driver::build;
use portcullis_identity::backup_key::BackupKeys;
use portcullis_identity::recovery_key::RecoveryKey;

use super::DAY_MS;
use super::incremental_tests::Site;

/// Returns a site with three visits and a plain backup.
async fn plain_site() -> Site {
    let site = Site::new(3).await;
    site.bucket.allows_deletes.store(true, Ordering::Relaxed);
    site
}

fn new_key(is_confirmed: bool) -> Option<BackupKeys> {
    let mut key = BackupKeys::new(RecoveryKey::generate().public_half(), 0);
    key.is_confirmed = is_confirmed;
    Some(key)
}

/// Returns the objects as a thief would find them.
async fn stored_objects(site: &Site) -> BTreeMap<String, Bytes> {
    let mut objects = BTreeMap::new();
    for name in site
        .store
        .objects_under(&build::CLUSTER.to_string())
        .await
        .unwrap()
        .into_keys()
    {
        let object = site.bucket.objects.get(&name.as_str().into()).await.unwrap();
        objects.insert(name, object.bytes().await.unwrap());
    }
    objects
}

/// The site's readings and access logs each repeat one byte.
async fn count_readable_objects(site: &Site) -> usize {
    let is_readable =
        |content: &&Bytes| content.len() > 1000 && content[500..1000].iter().all(|byte| *byte == content[500]);
    stored_objects(site).await.values().filter(is_readable).count()
}

async fn assert_newest_restores(site: &Site) {
    let (record, scratch) = (site.store.find(None).await.unwrap(), tempfile::tempdir().unwrap());
    let to = scratch.path().join("backup");
    assert_eq!(
        Box::pin(site.store.download(&record, &to, true)).await.unwrap(),
        [""; 0]
    );
    let checked = crate::backup::check(&to).unwrap();
    assert_eq!((checked.readings.count, checked.readings.missing.len()), (3, 0));
    assert_eq!(std::fs::read_dir(to.join("looks")).unwrap().count(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plain_backups_stay_until_the_key_is_confirmed_and_their_access_logs_are_kept() {
    let site = plain_site().await;
    let plain = stored_objects(&site).await;
    assert_eq!(count_readable_objects(&site).await, 6);
    std::fs::remove_file(site.data_dir.path().join("looks/1970-01-01.jsonl")).unwrap();

    *site.store.keys() = new_key(false);
    let (report, _) = site.back_up(30 * DAY_MS).await;
    assert_eq!((report.pruned, report.lost_objects.len()), (0, 0));
    let both = stored_objects(&site).await;
    assert!(plain.iter().all(|(name, content)| both.get(name) == Some(content)));
    assert_newest_restores(&site).await;

    site.store.keys().as_mut().unwrap().is_confirmed = true;
    assert_eq!(site.back_up(30 * DAY_MS + 1).await.0.pruned, 1);
    assert_eq!(count_readable_objects(&site).await, 0);
    let left = stored_objects(&site).await;
    assert!(plain.keys().all(|name| !left.contains_key(name)));
    assert_newest_restores(&site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn readings_that_only_plain_backups_have_are_encrypted_before_those_are_deleted() {
    for with_readings in [true, false] {
        let mut site = plain_site().await;
        *site.store.keys() = new_key(true);
        site.readings.pop_first();
        let backup = site
            .store
            .create_backup(site.data_dir.path(), with_readings, 14, 20_001 * DAY_MS, &site);
        assert_eq!(Box::pin(backup).await.unwrap().pruned, 1);
        assert_eq!(count_readable_objects(&site).await, 0);
        assert_newest_restores(&site).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn encrypted_backups_are_incremental_and_repair_a_changed_object() {
    let site = plain_site().await;
    *site.store.keys() = new_key(true);
    site.back_up(1).await;
    let (report, _) = site.back_up(2).await;
    assert!(report.uploaded < 2000 && report.lost_objects.is_empty(), "{report:?}");

    let objects = stored_objects(&site).await;
    let (name, content) = objects.iter().find(|(name, _)| name.contains("/readings/")).unwrap();
    let mut changed = content.to_vec();
    changed[100] ^= 1;
    site.bucket
        .objects
        .put(&name.as_str().into(), changed.into())
        .await
        .unwrap();
    assert_eq!(site.back_up(DAY_MS).await.0.lost_objects, [name.as_str()]);
    assert_newest_restores(&site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_its_key_a_store_is_neither_read_nor_continued_in_plain() {
    let site = plain_site().await;
    *site.store.keys() = new_key(true);
    let (record, scratch) = (site.back_up(1).await.0.stored, tempfile::tempdir().unwrap());
    let before = stored_objects(&site).await;
    for (key, cause) in [(new_key(true), "another recovery key"), (None, "give the recovery key")] {
        *site.store.keys() = key;
        let error = Box::pin(site.store.read_ledger(&record, scratch.path()))
            .await
            .err()
            .unwrap();
        assert!(error.to_string().contains(cause), "{error}");
        assert!(
            site.store
                .list_readable()
                .await
                .unwrap_err()
                .to_string()
                .contains(cause)
        );
    }
    let backup = site
        .store
        .create_backup(site.data_dir.path(), true, 14, 20_001 * DAY_MS, &site);
    let error = Box::pin(backup).await.unwrap_err().to_string();
    assert!(error.contains("has no backup key"), "{error}");
    assert!(stored_objects(&site).await == before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replaced_key_starts_afresh_and_retires_the_former_backups_once_confirmed() {
    let mut site = plain_site().await;
    *site.store.keys() = new_key(true);
    site.back_up(1).await;
    *site.store.keys() = new_key(false);
    let (report, _) = site.back_up(2).await;
    assert_eq!((report.pruned, report.lost_objects.len()), (0, 0));
    site.store.keys().as_mut().unwrap().is_confirmed = true;
    assert_eq!(
        site.back_up(3).await.0.pruned,
        0,
        "another node may still use the former key"
    );
    let lost = site.readings.pop_first().unwrap();
    let stored = Vec::from_iter(stored_objects(&site).await.into_keys());
    let name = stored
        .iter()
        .find(|stored| stored.starts_with(&report.stored.root()) && stored.ends_with(&lost.0.to_string()))
        .unwrap();
    site.bucket.objects.delete(&name.as_str().into()).await.unwrap();
    assert_eq!(
        site.back_up(3 * DAY_MS).await.0.pruned,
        0,
        "only the former backup has a reading"
    );
    assert!(site.store.protection().delete_error.unwrap().contains("another key"));

    site.readings.insert(lost.0, lost.1);
    assert_eq!(site.back_up(3 * DAY_MS + 1).await.0.pruned, 1);
    assert!(
        site.store
            .list()
            .await
            .unwrap()
            .iter()
            .all(|backup| backup.key_id == report.stored.key_id)
    );
    assert_newest_restores(&site).await;
}
