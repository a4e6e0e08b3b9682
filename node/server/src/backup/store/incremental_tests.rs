//! Counts what a backup reads from a bucket, and tests that the scrub finds the damage that a single backup skips.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use object_store::ObjectStoreExt as _;
use portcullis_consensus::{HistoryWriter, Member};
use portcullis_domain::codec;
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::id::{Digest, LaneId, NodeId};
use portcullis_domain::policy::Policy;
use portcullis_driver::{LedgerDriver, Version, build};
use tempfile::TempDir;

use super::protected_tests::{Bucket, open};
use super::{DAY_MS, Store, UploadReport};
use crate::backup::{RunningNodes, offline_settings};

/// A stopped node with one reading of 300 kB and one day of access log per visit, after its first backup.
pub(super) struct Site {
    pub(super) data_dir: TempDir,
    pub(super) readings: BTreeMap<Digest, Bytes>,
    pub(super) reading_keys: Vec<String>,
    pub(super) bucket: Arc<Bucket>,
    pub(super) store: Store,
}

impl RunningNodes for Site {
    fn readings(&self, digest: Digest) -> BoxFuture<'_, anyhow::Result<Option<Bytes>>> {
        Box::pin(async move { Ok(self.readings.get(&digest).cloned()) })
    }

    fn write_state(&self, _: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

impl Site {
    pub(super) async fn new(visits: u8) -> Self {
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        let lanes = (1..=visits).map(|visit| build::lane(LaneId(visit.into()), "T1", &[Modality::Weighbridge]));
        driver.install_lanes(lanes).unwrap();
        let mut policy = Policy::initial();
        policy
            .required
            .retain(|required| required.modality == Modality::Weighbridge);
        policy.selection = None;
        driver.activate_policy(policy).unwrap();
        let (data_dir, mut readings, mut reading_keys) = (tempfile::tempdir().unwrap(), BTreeMap::new(), Vec::new());
        let mut writer = HistoryWriter::create(&offline_settings(data_dir.path(), build::CLUSTER, NodeId(1))).unwrap();
        std::fs::create_dir(data_dir.path().join("looks")).unwrap();
        for visit in 1..=visits {
            let announcement = build::announcement(format!("BOX{visit}").parse().unwrap(), "T1", build::coffee());
            let (no, lane) = (driver.announce(announcement).unwrap(), LaneId(visit.into()));
            driver.record_manifest_weights(no, Weights::ZERO).unwrap();
            driver.start_pass(no, lane).unwrap();
            let content = Bytes::from(vec![visit; 300_000]);
            let (digest, mut evidence) = (Digest::of(&content), driver.sensor_evidence(lane, Weights::ZERO));
            evidence[0].digest = digest;
            driver.finish_pass(no, lane, evidence).unwrap();
            let line = format!("{}\n", "x".repeat(300_000));
            std::fs::write(data_dir.path().join(format!("looks/1970-01-{visit:02}.jsonl")), line).unwrap();
            readings.insert(digest, content);
            reading_keys.push(format!("{}/readings/{}/{digest}", build::CLUSTER, no.0));
        }
        for leaf in &driver.leaves {
            writer.push(codec::to_bytes(leaf).into()).unwrap();
        }
        // With a second voter, the node cannot elect itself and change its state.
        let members = [1, 2].map(|node| (node, Member::new("127.0.0.1:0")));
        writer.finish(&driver.ledger, members.into()).unwrap();
        let (bucket, store) = open(true);
        let site = Self {
            data_dir,
            readings,
            reading_keys,
            bucket,
            store,
        };
        site.back_up(0).await;
        site
    }

    /// Returns the report, and the reads and listings that the bucket received.
    pub(super) async fn back_up(&self, after_ms: u64) -> (UploadReport, Vec<String>) {
        let backup = self
            .store
            .create_backup(self.data_dir.path(), true, 14, 20_000 * DAY_MS + after_ms, self);
        let report = Box::pin(backup).await.unwrap();
        (report, std::mem::take(&mut self.bucket.requests.lock().unwrap()))
    }

    async fn delete_reading(&self, index: usize) {
        self.bucket
            .objects
            .delete(&self.reading_keys[index].as_str().into())
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_do_not_grow_with_the_history() {
    let (_, short) = Site::new(6).await.back_up(1).await;
    let (_, long) = Site::new(24).await.back_up(1).await;
    assert_eq!(short.len(), long.len(), "{short:#?} {long:#?}");
    assert!(!long.iter().any(|request| request.ends_with("/readings")), "{long:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn successive_backups_reread_every_object_and_repair_a_reading() {
    let site = Site::new(10).await;
    let objects = site.store.objects_under(&build::CLUSTER.to_string()).await.unwrap();
    let mut unread = BTreeSet::from_iter(objects.into_keys().filter(|key| !key.ends_with(".json")));
    let damaged = &site.reading_keys[9];
    site.store.put(damaged, "other".into()).await.unwrap();
    for round in 1..=3 {
        let (report, requests) = site.back_up(round).await;
        unread.retain(|key| !requests.contains(&format!("get {key}")));
        assert_eq!(report.lost_objects.contains(damaged), round == 3);
    }
    assert_eq!(unread, BTreeSet::new());
    assert_eq!(site.store.get_required(damaged).await.unwrap().len(), 300_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn loss_of_the_oldest_reading_reveals_all_losses_and_missing_readings_are_retried() {
    let mut site = Site::new(12).await;
    site.back_up(1).await;
    site.delete_reading(0).await;
    site.delete_reading(11).await;
    let readings = std::mem::take(&mut site.readings);
    for round in 2..4 {
        assert_eq!(site.back_up(round).await.0.stored.missing.len(), 2);
    }
    site.readings = readings;
    assert_eq!(site.back_up(4).await.0.stored.missing, []);
    site.store.get_required(&site.reading_keys[11]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_nightly_backup_scrubs_more_than_a_frequent_one() {
    let site = Site::new(12).await;
    site.delete_reading(11).await;
    assert!(site.back_up(1).await.0.lost_objects.is_empty());
    assert_eq!(site.back_up(DAY_MS).await.0.lost_objects, site.reading_keys[11..]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_emptied_bucket_fails_the_backup_until_it_is_marked_as_new() {
    let (site, cluster) = (Site::new(2).await, build::CLUSTER.to_string());
    for key in site.store.objects_under(&cluster).await.unwrap().into_keys() {
        site.bucket.objects.delete(&key.as_str().into()).await.unwrap();
    }
    let backup = site
        .store
        .create_backup(site.data_dir.path(), true, 14, 20_001 * DAY_MS, &site);
    let error = Box::pin(backup).await.unwrap_err().to_string();
    assert!(error.contains("had backups and now has none"), "{error}");
    assert!(site.store.objects_under(&cluster).await.unwrap().is_empty());

    site.store.put("portcullis-new-store", Bytes::new()).await.unwrap();
    assert_eq!(site.back_up(DAY_MS).await.0.stored.missing, []);
    site.store.get_required(&site.reading_keys[0]).await.unwrap();
}
