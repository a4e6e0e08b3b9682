//! Buckets that are versioned, locked, or have objects in an archive tier.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures::StreamExt as _;
use futures::stream::BoxStream;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt as _, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use portcullis_domain::id::Digest;

use super::inventory::Inventory;
use super::{BackupRecord, Store, access_log, prune};

/// A mock bucket that rejects deletes by default. Unless it is versioned, it also refuses to overwrite an object.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    pub(super) objects: InMemory,
    versioned: bool,
    pub(super) allows_deletes: AtomicBool,
    /// The objects in an archive tier, which cannot be read.
    cold: Mutex<BTreeSet<Path>>,
    /// The reads and listings so far.
    pub(super) requests: Mutex<Vec<String>>,
}

fn denied(path: &Path, code: &str) -> Error {
    Error::PermissionDenied {
        path: path.to_string(),
        source: code.into(),
    }
}

impl std::fmt::Display for Bucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("bucket")
    }
}

#[tonic::async_trait]
impl ObjectStore for Bucket {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        if !self.versioned && self.objects.head(path).await.is_ok() {
            return Err(denied(path, "retentionPolicyNotMet"));
        }
        self.cold.lock().unwrap().remove(path);
        let mut result = self.objects.put_opts(path, payload, options).await?;
        result.version = self.versioned.then(|| "1".to_owned());
        Ok(result)
    }

    async fn put_multipart_opts(&self, path: &Path, _: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        Err(denied(path, "AccessDenied"))
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.requests.lock().unwrap().push(format!("get {path}"));
        if !options.head && self.cold.lock().unwrap().contains(path) {
            return Err(denied(path, "InvalidObjectState"));
        }
        self.objects.get_opts(path, options).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        if self.allows_deletes.load(Ordering::Relaxed) {
            return self.objects.delete_stream(paths);
        }
        paths.map(|path| Err(denied(&path?, "AccessDenied"))).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.requests.lock().unwrap().push(format!("list {}", prefix.unwrap()));
        self.objects.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.objects.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, _: &Path, to: &Path, _: CopyOptions) -> Result<()> {
        Err(denied(to, "AccessDenied"))
    }
}

pub(super) fn open(versioned: bool) -> (Arc<Bucket>, Store) {
    let bucket = Arc::new(Bucket {
        versioned,
        ..Bucket::default()
    });
    let store = Store {
        url: "memory:///".to_owned(),
        remote: true,
        objects: bucket.clone(),
        keys: std::sync::Mutex::default(),
        protection: Mutex::default(),
    };
    (bucket, store)
}

#[tokio::test]
async fn a_locked_object_may_be_written_again_only_with_the_same_content() {
    let (_, store) = open(false);
    for (content, succeeds) in [("one", true), ("one", true), ("two", false)] {
        assert_eq!(store.put("c/tlog/0", content.into()).await.is_ok(), succeeds);
    }
}

#[tokio::test]
async fn a_growing_access_log_is_backed_up_without_the_right_to_delete() {
    let record = br#"{"format":1,"id":"1","cluster":"c","node":1,"made_ms":8,"log_size":7,"log_root":"r","owner":"o",
        "snapshot":"snap/7.snap","bundles":0,"readings_through":7,"missing":[]}"#;
    let backup = BackupRecord::parse("c/backups/1.json", record).unwrap();
    let ((_, store), work) = (open(false), tempfile::tempdir().unwrap());
    std::fs::create_dir(work.path().join("looks")).unwrap();
    let mut files = access_log::UploadedFiles::new();
    for lines in 1..=3 {
        std::fs::write(work.path().join("looks/1970-01-01.jsonl"), "{}\n".repeat(lines)).unwrap();
        let inventory = Inventory::load(&store, "c", work.path()).await.unwrap();
        let bytes = access_log::upload(&inventory, &backup, work.path(), &mut files, &mut Vec::new())
            .await
            .unwrap();
        assert_eq!(bytes, 3 * lines as u64);
        let superseded = inventory.progress().superseded.clone();
        assert_eq!(prune::delete_in_order(&store, superseded).await, lines == 1);
    }
    assert!(store.protection().delete_error.unwrap().contains("AccessDenied"));
}

#[tokio::test]
async fn versioning_blocks_an_erasure() {
    for versioned in [false, true] {
        let (_, store) = open(versioned);
        store.put("c/tlog/0", "one".into()).await.unwrap();
        assert!(!store.protection().blocks_erasure());
        store.protection_mut().has_erasures = true;
        assert_eq!(store.protection().blocks_erasure(), versioned);
    }
}

#[tokio::test]
async fn a_verified_object_that_moves_to_an_archive_tier_is_uploaded_again() {
    let ((bucket, store), cache) = (open(true), tempfile::tempdir().unwrap());
    for key in ["c/state/1/0", "c/readings/1/0"] {
        let first = Inventory::load(&store, "c", cache.path()).await.unwrap();
        first.put(key, "one".into()).await.unwrap();
        drop(first);
        bucket.cold.lock().unwrap().insert(key.into());
        assert!(crate::backup::is_caused_by_corruption(
            &store.get_required(key).await.unwrap_err()
        ));

        let second = Inventory::load(&store, "c", cache.path()).await.unwrap();
        second.list_readings("c").await.unwrap();
        assert!(!second.is_intact(key, Digest::of(b"one")).await.unwrap());
        second.ensure_uploaded(key, "one".into()).await.unwrap();
        assert_eq!(store.get_required(key).await.unwrap(), "one");
    }
}

#[tokio::test]
async fn a_locked_object_in_an_archive_tier_fails_with_the_remedy() {
    let (bucket, store) = open(false);
    store.put("c/tlog/0", "one".into()).await.unwrap();
    bucket.cold.lock().unwrap().insert("c/tlog/0".into());
    let error = store.put("c/tlog/0", "one".into()).await.unwrap_err();
    assert!(error.to_string().contains("new path"), "{error}");
}
