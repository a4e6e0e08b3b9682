//! Node startup: opens the storage, starts Raft and spawns the background tasks.

use std::any::Any;
use std::future::Future;
use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use portcullis_domain::id::NodeId;
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::blobs::Blobs;
use crate::catch_up::fetch::Fetcher;
use crate::consensus::{Consensus, Inner, LockedStorage};
use crate::decision_log::DecisionLog;
use crate::errors::OpenError;
use crate::index::Index;
use crate::network::leadership::{self, Leadership};
use crate::network::peers::{Connector, KnownNode, Peers};
use crate::network::raft_client::Network;
use crate::proposals::batches::Batcher;
use crate::proposals::proposer::Proposer;
use crate::raft_log::LogStore;
use crate::readings::ReadingStore;
use crate::settings::Settings;
use crate::snapshots::Snapshots;
use crate::snapshots::content::SnapshotContent;
use crate::state::replica::Replica;
use crate::state::state_machine::{Raft, StateMachine};
use crate::state::{purge, snapshotting};
use crate::storage::before_upgrade;
use crate::storage::data_folder::{DataFolder, DataFolderError, data_folder_owner};

/// See [`Consensus::open`].
pub(super) async fn open(settings: Settings, connector: Connector) -> Result<Consensus, OpenError> {
    let config = Arc::new(settings.raft_config()?);
    let opened = {
        let settings = settings.clone();
        // The outer error comes from the blocking thread, the inner one from `open_files`.
        let opened = settings.blocking.run({
            let settings = settings.clone();
            move || Ok(open_files(&settings))
        });
        opened.await.map_err(|error| OpenError::Restore(error.to_string()))??
    };
    let OpenedStorage {
        data_folder,
        log,
        state_machine,
        replica,
        blobs,
        has_new_copy,
    } = opened;
    let incarnation = data_folder.incarnation();
    let snapshot_version = replica.ledger.read(Ledger::version);
    let node_lookup = {
        let replica = Arc::clone(&replica);
        move |node| look_up_node(&replica, node)
    };
    let peers = Peers::new(
        connector,
        settings.cluster,
        settings.node,
        incarnation,
        Arc::new(node_lookup),
    );

    let network = Network {
        peers: peers.clone(),
        disk: Arc::clone(&settings.disk),
        blocking: settings.blocking,
        append_idle_timeout: settings.timing.election_max.max(Duration::from_secs(1)),
        heartbeat_timeout: settings.timing.election_min,
    };
    let stop = CancellationToken::new();
    let tasks = TaskTracker::new();
    // Start the decision log's writer first, because `Raft::new` replays the Raft log, which already produces decision
    // log entries to write.
    {
        let decision_log = Arc::clone(&replica.decision_log);
        let writer = decision_log.write_bundles(settings.blocking, stop.clone());
        spawn_critical(&tasks, &replica, "writing the decision log", writer);
    }
    let raft = match Box::pin(Raft::new(settings.node, config, network, log.clone(), state_machine)).await {
        Ok(raft) => raft,
        Err(fatal) => {
            stop.cancel();
            return Err(OpenError::Restore(fatal.to_string()));
        }
    };

    if has_new_copy && !replica.ledger.read(Ledger::needs_migration) {
        before_upgrade::discard_copy(&settings.folder);
    }

    let prior_lease_expiry = Instant::now() + settings.timing.election_max;
    let initialized = raft.is_initialized().await;
    let initialized = initialized.map_err(|fatal| OpenError::Restore(fatal.to_string()))?;

    let (leadership_tx, leadership) = watch::channel(Leadership::default());
    let (proposer, batcher) = Proposer::new(
        raft.clone(),
        peers.clone(),
        leadership.clone(),
        replica.fatal.subscribe(),
        Arc::clone(&settings.clock),
        settings.queue,
        settings.timing.election_max,
    );
    let fetcher = Fetcher {
        bundle_download_lock: Arc::default(),
        bundle_activity: portcullis_transfer::Activity::default(),
        peers: peers.clone(),
        raft: raft.clone(),
        replica: Arc::clone(&replica),
    };
    let leaf_cache = crate::LeafCache::default();
    let index = Arc::new(Index::new(
        data_folder.sled_dir(),
        Arc::clone(&settings.open_store),
        Arc::clone(&settings.disk),
        leaf_cache.clone(),
    ));
    let readings = ReadingStore::new(
        blobs,
        fetcher.clone(),
        Arc::clone(&index),
        Arc::clone(&settings.clock),
        Arc::clone(&settings.disk),
        data_folder.copy_progress_path(),
        tasks.clone(),
    );
    let consensus = Consensus {
        inner: Arc::new(Inner {
            node: settings.node,
            incarnation,
            default_timeout: settings.patience,
            is_newest_version: false.into(),
            lease: settings.timing.lease(),
            prior_lease_expiry: initialized.then_some(prior_lease_expiry),
            raft,
            replica,
            proposer: Arc::new(proposer),
            peers,
            fetcher,
            index,
            leaf_cache,
            readings,
            leadership,
            voter_change: tokio::sync::Mutex::default(),
            stop,
            tasks,
            storage: Mutex::new(Some(LockedStorage {
                log: log.clone(),
                _data_folder: data_folder,
            })),
        }),
    };
    start_tasks(&consensus, &settings, log, batcher, leadership_tx, snapshot_version);
    Ok(consensus)
}

/// Spawns the background tasks, which run until shutdown.
fn start_tasks(
    consensus: &Consensus,
    settings: &Settings,
    log: LogStore,
    batcher: Batcher,
    leadership_tx: watch::Sender<Leadership>,
    snapshot_version: u32,
) {
    let Inner {
        raft,
        replica,
        proposer,
        fetcher,
        index,
        readings,
        stop,
        tasks,
        ..
    } = &*consensus.inner;
    {
        let (proposer, stop) = (Arc::clone(proposer), stop.clone());
        spawn_critical(tasks, replica, "proposing", async move {
            proposer.run(batcher, stop).await;
            Ok(())
        });
    }
    let purging = purge::run(
        raft.clone(),
        log,
        Arc::clone(replica),
        settings.keep_entries,
        stop.clone(),
    );
    spawn_critical(tasks, replica, "purging the Raft log", purging);
    let snapshotting = snapshotting::run(
        raft.clone(),
        Arc::clone(replica),
        settings.snapshot_every,
        snapshot_version,
        stop.clone(),
    );
    spawn_critical(tasks, replica, "taking snapshots", snapshotting);
    spawn_critical(tasks, replica, "fetching bundles", fetcher.clone().run(stop.clone()));
    spawn_critical(tasks, replica, "copying readings", readings.clone().run(stop.clone()));
    {
        let indexing = Arc::clone(index).run(fetcher.clone(), stop.clone());
        // This clone keeps the data directory locked until shutdown, even if all other handles are dropped.
        let keep_alive = consensus.clone();
        spawn_critical(tasks, replica, "indexing the decision log", async move {
            let result = indexing.await;
            drop(keep_alive);
            result
        });
    }
    {
        let (raft, task_replica, stop) = (raft.clone(), Arc::clone(replica), stop.clone());
        spawn_critical(tasks, replica, "following Raft", async move {
            // Ignore errors during shutdown, when Raft's dependencies may stop before it does.
            if let Some(reason) = leadership::publish_changes(raft, leadership_tx).await
                && !stop.is_cancelled()
            {
                task_replica.set_fatal(format!("consensus: {reason}"));
            }
            Ok(())
        });
    }
    {
        let consensus = consensus.clone();
        spawn_critical(tasks, replica, "waiting for prior leases to expire", async move {
            tokio::select! {
                () = consensus.wait_for_prior_leases() => consensus.raft().runtime_config().elect(true),
                () = consensus.stop_token().cancelled() => {}
            }
            Ok(())
        });
    }
    tasks.close();
}

/// Looks up a node in this replica's ledger and membership.
fn look_up_node(replica: &Replica, node: u64) -> KnownNode {
    let address = replica.members.borrow().get(node).map(|member| member.address.clone());
    replica.ledger.read(|ledger| match ledger.enrolment(NodeId(node)) {
        Some(enrolment) => KnownNode {
            incarnation: enrolment.incarnation,
            removed: enrolment.removed && address.is_none(),
            standby: ledger.is_standby(NodeId(node)),
            address,
        },
        None => KnownNode {
            address,
            ..KnownNode::default()
        },
    })
}

/// Spawns a task whose error or panic stops the node.
fn spawn_critical(
    tasks: &TaskTracker,
    replica: &Arc<Replica>,
    task_name: &'static str,
    task: impl Future<Output = io::Result<()>> + Send + 'static,
) {
    let replica = Arc::clone(replica);
    tasks.spawn(async move {
        let result = AssertUnwindSafe(task).catch_unwind().await;
        let result =
            result.unwrap_or_else(|panic| Err(io::Error::other(format!("it panicked: {}", panic_message(&*panic)))));
        if let Err(error) = result {
            tracing::error!(%error, what = task_name, "this node has to stop");
            replica.set_fatal(format!("{task_name}: {error}"));
        }
    });
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    match (panic.downcast_ref::<String>(), panic.downcast_ref::<&str>()) {
        (Some(text), _) => text,
        (None, Some(text)) => text,
        (None, None) => "no text",
    }
}

/// The state loaded from the data directory.
struct OpenedStorage {
    data_folder: DataFolder,
    log: LogStore,
    state_machine: StateMachine,
    replica: Arc<Replica>,
    blobs: Blobs,
    /// Whether this start has made the copy that precedes a migration.
    has_new_copy: bool,
}

/// Opens the data directory. If it belongs to another cluster or node but was never used, as after a configuration
/// mistake, it is reassigned to this node.
fn open_folder(settings: &Settings) -> Result<DataFolder, OpenError> {
    let disk = &settings.disk;
    let open = |cluster, node| DataFolder::open(disk, &settings.folder, cluster, node);
    let mismatch = match open(settings.cluster, settings.node) {
        Err(mismatch @ (DataFolderError::ForeignCluster { .. } | DataFolderError::ForeignNode { .. })) => mismatch,
        opened => return Ok(opened?),
    };
    let Some((cluster, node)) = data_folder_owner(&**disk, &settings.folder) else {
        return Err(mismatch.into());
    };
    let folder = open(cluster, node.0)?;
    let log = LogStore::open(
        disk,
        &folder.raft_dir(),
        &settings.log,
        folder.log_created(),
        settings.blocking,
    );
    let log = log.map_err(|error| OpenError::from_log_error(folder.raft_dir(), error))?;
    let blank = log.is_blank();
    log.close_blocking();
    let snapshots = disk.list(&folder.snapshot_dir());
    if !blank.is_ok_and(|blank| blank) || snapshots.is_ok_and(|snapshots| !snapshots.is_empty()) {
        return Err(mismatch.into());
    }
    folder.set_owner(disk, settings.cluster, settings.node)?;
    drop(folder);
    Ok(open(settings.cluster, settings.node)?)
}

fn open_files(settings: &Settings) -> Result<OpenedStorage, OpenError> {
    let disk = &settings.disk;
    let data_folder = open_folder(settings)?;

    let snapshots = Snapshots::new(Arc::clone(disk), data_folder.snapshot_dir(), settings.cluster);
    let mut snapshot_scan = snapshots.newest()?;
    // Only the replay shows whether the Raft log goes on to a newer version, and the copy must be made before it.
    let may_be_old = match &snapshot_scan.snapshot {
        Some((content, _)) => !content.ledger.is_served(),
        None => data_folder.log_created(),
    };
    let has_new_copy = may_be_old && disk.is_real() && before_upgrade::keep_copy(&**disk, &settings.folder)?;

    let decision_log =
        DecisionLog::open(Arc::clone(disk), data_folder.bundle_dir()).map_err(|source| OpenError::DecisionLog {
            folder: data_folder.bundle_dir(),
            source,
        })?;
    let log = LogStore::open(
        disk,
        &data_folder.raft_dir(),
        &settings.log,
        data_folder.log_created(),
        settings.blocking,
    );
    let log = log.map_err(|error| OpenError::from_log_error(data_folder.raft_dir(), error))?;
    data_folder.mark_log_created(disk)?;
    let committed = if settings.commit_whole_log {
        log.commit_all()
    } else {
        Ok(())
    };
    let (purged, last) = committed
        .and_then(|()| log.index_bounds())
        .map_err(|source| OpenError::LogIo {
            folder: data_folder.raft_dir(),
            source,
        })?;
    let snapshot = snapshot_scan
        .snapshot
        .as_ref()
        .and_then(|(content, _)| content.last_log_id);
    let snapshot = snapshot.map(|id| id.index);
    if let Some(purged) = purged
        && snapshot.is_none_or(|last| last < purged)
    {
        // If a damaged snapshot caused the gap, report the damage instead.
        return Err(match snapshot_scan.damaged.into_iter().next() {
            Some(damaged) => OpenError::NeededSnapshot(damaged),
            None => OpenError::Gap {
                folder: data_folder.snapshot_dir(),
                purged,
                snapshot,
            },
        });
    }
    // If the Raft log ends before a damaged snapshot, replay cannot rebuild that snapshot's state, even if nothing was
    // purged. This happens in a directory restored from a backup, which has no Raft log yet.
    if snapshot_scan
        .newest_damaged_index()
        .is_some_and(|damaged_index| last.is_none_or(|last| last < damaged_index))
        && let Some(damaged) = snapshot_scan.damaged.pop()
    {
        return Err(OpenError::NeededSnapshot(damaged));
    }
    snapshots.quarantine(&snapshot_scan.damaged).map_err(|source| {
        OpenError::DataFolder(DataFolderError::Io {
            doing: "set aside a damaged snapshot in",
            path: data_folder.snapshot_dir(),
            source,
        })
    })?;

    let (content, file) = match snapshot_scan.snapshot {
        Some((content, file)) => (content, Some(file)),
        None => (SnapshotContent::empty(), None),
    };
    let blobs = Blobs::open(Arc::clone(disk), data_folder.blob_dir()).map_err(OpenError::Blobs)?;
    let (ledger, last) = (content.ledger.clone(), content.last_log_id);
    let replica = Arc::new(Replica::new(ledger, last, decision_log, snapshots, settings.blocking));
    if let Some(file) = file {
        replica.set_current_snapshot(content.meta(), file);
    }
    let state_machine =
        StateMachine::new(Arc::clone(&replica), content).map_err(|error| OpenError::Restore(error.to_string()))?;
    Ok(OpenedStorage {
        data_folder,
        log,
        state_machine,
        replica,
        blobs,
        has_new_copy,
    })
}
