//! Corrupt, foreign and failing data directories are either repaired or rejected with actionable advice.
use std::io;

use portcullis_consensus::{Disk, DiskFile, Lock, RandomAccess};

use super::*;

/// Returns a stopped single-node cluster that has taken three snapshots.
async fn stopped_node() -> Cluster {
    let mut cluster = Cluster::bootstrap(1).await;
    for number in 0..130 {
        propose_node_ups(cluster.node(0), number * 3..(number + 1) * 3).await;
        if [45, 85, 120].contains(&number) {
            take_snapshot(cluster.node(0)).await;
        }
    }
    let node = cluster.node(0);
    eventually("the index is complete", || (node.status().indexed == 391).then_some(())).await;
    eventually("two snapshots exist", || {
        let files = std::fs::read_dir(cluster.folder(0).join("snap")).unwrap();
        (files.count() >= 2).then_some(())
    })
    .await;
    cluster.node(0).shutdown().await;
    cluster.kill(0).await;
    cluster
}

fn flip_a_bit(file: &Path, offset: usize) {
    let mut bytes = std::fs::read(file).unwrap();
    bytes[offset] ^= 4;
    std::fs::write(file, bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_snapshot_is_quarantined_if_a_fallback_exists() {
    let mut cluster = stopped_node().await;
    let folder = cluster.folder(0).join("snap");
    let file = newest_file(&folder);
    flip_a_bit(&file, 500);
    cluster.start(0).await;
    assert_eq!(cluster.node(0).read(Consistency::Quorum).await.unwrap().log_size, 391);
    assert!(!file.exists());
    let quarantined = file.with_extension("snap.damaged");
    assert!(quarantined.exists());
    cluster.node(0).shutdown().await;
    cluster.kill(0).await;

    // Without an intact snapshot the node cannot start, because the beginning of the log was purged.
    std::fs::remove_file(quarantined).unwrap();
    let file = newest_file(&folder);
    let files = || std::fs::read_dir(&folder).unwrap().map(|file| file.unwrap().path());
    for file in files() {
        flip_a_bit(&file, 500);
    }
    let error = cluster.try_start(0).await.unwrap_err();
    assert!(matches!(error, OpenError::NeededSnapshot(_)), "{error}");
    let message = error.to_string();
    assert!(
        message.contains(file.to_str().unwrap()) && message.contains("restore it again"),
        "{message}"
    );
    for file in files() {
        std::fs::remove_file(file).unwrap();
    }
    let error = cluster.try_start(0).await.unwrap_err();
    assert!(matches!(error, OpenError::Gap { snapshot: None, .. }), "{error}");
    assert!(error.to_string().contains("there is no snapshot"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_or_missing_index_store_is_rebuilt() {
    let mut cluster = stopped_node().await;
    let sled = cluster.folder(0).join("sled");
    for damage in ["overwritten", "cut", "gone"] {
        let file = sled.join("db");
        let bytes = std::fs::read(&file).unwrap();
        match damage {
            "overwritten" => std::fs::write(&file, vec![0xa5; bytes.len()]).unwrap(),
            "cut" => std::fs::write(&file, &bytes[..bytes.len() / 3]).unwrap(),
            _ => std::fs::remove_dir_all(&sled).unwrap(),
        }
        cluster.start(0).await;
        let node = cluster.node(0);
        eventually("the index is rebuilt", || (node.status().indexed == 391).then_some(())).await;
        assert_eq!(node.status().fatal, None);
        node.shutdown().await;
        cluster.kill(0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_pauses_the_index_without_stopping_the_node() {
    let mut cluster = stopped_node().await;
    let is_full = Arc::new(AtomicBool::new(true));
    let (mut config, address) = (settings(&cluster.folder(0), 1), cluster.addresses[0]);
    let (open_store, fails) = (Arc::clone(&config.open_store), Arc::clone(&is_full));
    config.open_store = Arc::new(move |folder: &Path| match fails.load(Ordering::Relaxed) {
        true => Err(io::Error::from(io::ErrorKind::StorageFull)),
        false => open_store(folder),
    });
    let started = tokio::task::spawn_blocking(move || start(config, address)).await;
    cluster.nodes[0] = Some(started.unwrap().unwrap());
    cluster.leader().await;
    let node = cluster.node(0);
    propose_node_ups(node, 390..393).await;
    assert_eq!((node.status().indexed, node.status().fatal), (0, None));

    is_full.store(false, Ordering::Relaxed);
    eventually("the index catches up", || (node.status().indexed == 394).then_some(())).await;
    assert_eq!(node.status().fatal, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn index_is_rebuilt_without_new_commits() {
    let mut cluster = Cluster::bootstrap(3).await;
    for number in 0..60 {
        propose_node_ups(cluster.node(0), number..number + 1).await;
    }
    cluster.assert_converged(0).await;
    let node = cluster.node(2);
    eventually("a snapshot is taken", || node.status().snapshot).await;
    for index in 0..3 {
        cluster.node(index).shutdown().await;
        cluster.kill(index).await;
    }
    std::fs::remove_dir_all(cluster.folder(2).join("sled")).unwrap();
    // A single node cannot elect a leader, so nothing new is committed.
    cluster.start(2).await;
    let node = cluster.node(2);
    let size = node.view().log_size;
    assert!(size > 0);
    eventually("the index is complete", || {
        (node.status().indexed == size).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn torn_log_tail_is_truncated_but_other_corruption_prevents_startup() {
    let mut cluster = stopped_node().await;
    let file = newest_file(&cluster.folder(0).join("raft"));
    // Segments are preallocated, so zeros follow the last record.
    let last_nonzero = |bytes: &[u8]| bytes.iter().rposition(|byte| *byte != 0).unwrap();
    let mut torn = std::fs::read(&file).unwrap();
    // Simulate a torn write: only the start of a record reached the disk.
    let torn_offset = last_nonzero(&torn) + 64;
    torn.copy_within(300..307, torn_offset);
    std::fs::write(&file, &torn).unwrap();
    cluster.start(0).await;
    assert_eq!(cluster.node(0).read(Consistency::Quorum).await.unwrap().log_size, 391);
    cluster.node(0).shutdown().await;
    cluster.kill(0).await;

    let file = newest_file(&cluster.folder(0).join("raft"));
    let bytes = std::fs::read(&file).unwrap();
    // Corrupt a byte in the middle, avoiding the zero padding of records, which is ignored.
    flip_a_bit(&file, last_nonzero(&bytes[..last_nonzero(&bytes) / 2]));
    let error = cluster.try_start(0).await.unwrap_err();
    assert!(matches!(error, OpenError::Log { .. }), "{error}");
    assert!(error.to_string().contains(file.to_str().unwrap()), "{error}");
    assert!(error.to_string().contains("add a new one with a new id"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn locked_or_foreign_data_directory_is_rejected() {
    let cluster = Cluster::bootstrap(1).await;
    let folder = cluster.folder(0);
    let other_addr: SocketAddr = "127.0.0.1:0".parse().unwrap();
    let try_open = |settings| tokio::task::spawn_blocking(move || start(settings, other_addr));

    let Err(error) = try_open(settings(&folder, 1)).await.unwrap() else {
        panic!("a second process opened the directory");
    };
    assert!(error.to_string().contains("in use by another process"), "{error}");

    cluster.node(0).shutdown().await;
    let mut foreign = settings(&folder, 1);
    foreign.cluster = ClusterId([8; 16]);
    let Err(error) = try_open(foreign).await.unwrap() else {
        panic!("a foreign cluster opened the directory");
    };
    assert!(error.to_string().contains("belongs to cluster 0909"), "{error}");
    let Err(error) = try_open(settings(&folder, 2)).await.unwrap() else {
        panic!("a foreign node opened the directory");
    };
    assert!(error.to_string().contains("belongs to node 1"), "{error}");
}

/// A disk on which file creation fails once `failing` is set.
#[derive(Debug)]
struct FailingDisk {
    disk: StdDisk,
    failing: AtomicBool,
}

impl Disk for FailingDisk {
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk.create_dir_all(path)
    }
    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        self.disk.list(path)
    }
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.disk.read(path)
    }
    fn read_at(&self, path: &Path, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.disk.read_at(path, offset, length)
    }
    fn len(&self, path: &Path) -> io::Result<u64> {
        self.disk.len(path)
    }
    fn exists(&self, path: &Path) -> bool {
        self.disk.exists(path)
    }
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        match self.failing.load(Ordering::Relaxed) {
            true => Err(io::Error::other("input/output error")),
            false => self.disk.create(path),
        }
    }
    fn open(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        self.disk.open(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.sync_dir(path)
    }
    fn lock(&self, path: &Path) -> io::Result<Lock> {
        self.disk.lock(path)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_failure_stops_the_node_with_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Arc::new(FailingDisk {
        disk: StdDisk,
        failing: AtomicBool::new(false),
    });
    let mut settings = settings(folder.path(), 1);
    settings.disk = Arc::clone(&disk) as Arc<dyn Disk>;
    let address = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let node = tokio::task::spawn_blocking(move || start(settings, address))
        .await
        .unwrap()
        .unwrap();
    let members = BTreeMap::from([(1, Member::new(address.to_string()))]);
    node.consensus.initialize(members).await.unwrap();
    disk.failing.store(true, Ordering::Relaxed);
    let fatal = node.consensus.wait_for_fatal_error();
    for number in 0..60 {
        // The ledger refuses these commands because the cluster is not bootstrapped, but they still grow the Raft log.
        let _ = propose(&node.consensus, node_up(number)).await;
    }
    let reason = tokio::time::timeout(DEADLINE, fatal).await.unwrap();
    assert!(reason.contains("input/output error"), "{reason}");
    assert!(matches!(
        propose(&node.consensus, node_up(1)).await,
        Err(ProposeError::Stopped { .. })
    ));
    assert_eq!(
        node.consensus.read(Consistency::Quorum).await.unwrap_err(),
        ReadError::Stopped
    );
}
