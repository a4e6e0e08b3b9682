//! Tests with long decision logs that are written offline: startup, replication to other nodes, and corruption.
use bytes::Bytes;
use portcullis_consensus::{HistoryError, HistoryReader, HistoryWriter};
use portcullis_ledger::Ledger;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::raft_client::RaftClient;

use super::*;

/// The number of entries in one bundle, a file of the decision log.
const BUNDLE_LEAVES: u64 = 4096;

/// Returns a command that restarts one of fifty nodes. Repeated restarts give a long log and a small ledger.
fn restart_command(number: u64) -> Command {
    command(ClusterCommand::NodeUp {
        node: NodeId(number % 50),
        boot: BootId(number + 1),
        // The node's previous boot id.
        expect: (number >= 50).then(|| BootId(number - 49)),
        capacity: 1,
        version: 1,
    })
}

/// Builds a ledger whose decision log has `size` entries (leaves), and returns it with those leaves.
fn history(size: u64) -> (Ledger, Vec<Bytes>) {
    let mut ledger = Ledger::new();
    let mut leaves = Vec::new();
    // `Found` creates (founds) the cluster in the ledger.
    let bootstrap = ClusterCommand::Found {
        cluster: CLUSTER,
        policy: Policy::initial().into(),
    };
    let mut next = command(bootstrap);
    for number in 0..size {
        let applied = ledger.apply(next);
        leaves.push(applied.entry.unwrap().bytes.into());
        next = restart_command(number);
    }
    (ledger, leaves)
}

/// Like `history`, but each pair of leaves shares a timestamp, one second after the previous pair.
fn timed_history(size: u64) -> (Ledger, Vec<Bytes>) {
    let mut ledger = Ledger::new();
    let mut leaves = Vec::new();
    let mut next = command(ClusterCommand::Found {
        cluster: CLUSTER,
        policy: Policy::initial().into(),
    });
    for number in 0..size {
        next.at = Timestamp(1000 * (1 + number / 2));
        leaves.push(ledger.apply(next).entry.unwrap().bytes.into());
        next = restart_command(number);
    }
    (ledger, leaves)
}

fn free_address() -> SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

fn write_history(settings: &Settings, history: &(Ledger, Vec<Bytes>), members: BTreeMap<u64, Member>) {
    let mut writer = HistoryWriter::create(settings).unwrap();
    for leaf in &history.1 {
        writer.push(leaf.clone()).unwrap();
    }
    assert_eq!(writer.size(), history.1.len() as u64);
    writer.finish(&history.0, members).unwrap();
}

async fn start_node(settings: Settings, address: SocketAddr) -> Node {
    let started = tokio::task::spawn_blocking(move || start(settings, address));
    started.await.unwrap().unwrap()
}

async fn check_entries(node: &Consensus, leaves: &[Bytes]) {
    let mut next = 0;
    while next < leaves.len() {
        let entries = node.entries(next as u64, 1000).await.unwrap();
        assert!(!entries.is_empty());
        for (number, leaf) in entries {
            assert_eq!((number, &leaf), (next as u64, &leaves[next]));
            next += 1;
        }
    }
}

#[test]
fn history_round_trips_and_corruption_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let settings = settings(folder.path(), 1);
    let size = 3 * BUNDLE_LEAVES + 77;
    let history = history(size);
    write_history(&settings, &history, BTreeMap::from([(1, Member::new("127.0.0.1:1"))]));
    let again = HistoryWriter::create(&settings).unwrap_err();
    assert!(matches!(again, HistoryError::NotEmpty { .. }), "{again}");

    let open = || HistoryReader::open(Arc::new(StdDisk), folder.path());
    let reader = open().unwrap();
    assert_eq!(reader.head().0, size);
    assert_eq!(reader.ledger(), &history.0);
    reader.verify().unwrap();
    for from in [
        0,
        1,
        BUNDLE_LEAVES - 1,
        2 * BUNDLE_LEAVES,
        3 * BUNDLE_LEAVES + 1,
        size,
        size + BUNDLE_LEAVES,
    ] {
        let mut next = from;
        for leaf in reader.leaves(from) {
            let (number, leaf) = leaf.unwrap();
            assert_eq!((number, &leaf), (next, &history.1[next as usize]));
            next += 1;
        }
        assert_eq!(next, size.max(from));
    }

    let bundle = folder.path().join("tlog/00000000000000000001.bundle");
    let intact = std::fs::read(&bundle).unwrap();
    let other = std::fs::read(folder.path().join("tlog/00000000000000000002.bundle")).unwrap();
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    for (bytes, expected) in [
        (&flipped[..], "do not have the root"),
        (&intact[..intact.len() - 1], "bytes, but its header specifies"),
        (&[][..], "cut off"),
        (&other[..], "it is bundle 2, not 1"),
    ] {
        std::fs::write(&bundle, bytes).unwrap();
        let error = reader.verify().unwrap_err().to_string();
        assert!(
            error.contains("1.bundle is damaged") && error.contains(expected),
            "{error}"
        );
        let read: Vec<_> = reader.leaves(0).collect();
        assert_eq!(
            read.len() as u64,
            BUNDLE_LEAVES + 1,
            "the leaves of the preceding bundle, then the error"
        );
        assert!(read[BUNDLE_LEAVES as usize].is_err());
    }
    std::fs::remove_file(&bundle).unwrap();
    let error = open().unwrap().verify().unwrap_err().to_string();
    assert!(error.contains("1.bundle is missing"), "{error}");

    let empty = tempfile::tempdir().unwrap();
    let error = HistoryReader::open(Arc::new(StdDisk), empty.path()).unwrap_err();
    assert!(error.to_string().contains("holds no snapshot"), "{error}");
}

#[test]
fn leaves_that_do_not_match_the_ledger_are_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let (ledger, leaves) = history(300);
    let mut writer = HistoryWriter::create(&settings(folder.path(), 1)).unwrap();
    for leaf in &leaves[1..] {
        writer.push(leaf.clone()).unwrap();
    }
    let members = BTreeMap::from([(1, Member::new("127.0.0.1:1"))]);
    let error = writer.finish(&ledger, members).unwrap_err();
    assert!(error.to_string().contains("are not the decision log"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_node_fetches_the_full_history_despite_crashes() {
    let (first, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (first_addr, second_addr) = (free_address(), free_address());
    let history = history(40 * BUNDLE_LEAVES + 5);
    write_history(
        &settings(first.path(), 1),
        &history,
        BTreeMap::from([(1, Member::new(first_addr.to_string()))]),
    );
    let node = start_node(settings(first.path(), 1), first_addr).await;
    // Initializing again is a no-op, because the node already belongs to a cluster.
    let members = BTreeMap::from([(1, Member::new(first_addr.to_string()))]);
    node.consensus.initialize(members).await.unwrap();
    let written = node
        .consensus
        .propose_within(vec![restart_command(50 * BUNDLE_LEAVES)], DEADLINE)
        .await;
    assert!(written[0].is_ok(), "{written:?}");
    check_entries(&node.consensus, &history.1).await;

    let mut new_node = start_node(settings(second.path(), 2), second_addr).await;
    let member = Member::new(second_addr.to_string());
    node.consensus.add_learner(2, member, DEADLINE).await.unwrap();
    let (start_time, mut kills) = (Instant::now(), 0);
    loop {
        let coverage = new_node.consensus.log_coverage();
        if coverage.bundles == 40 && coverage.is_complete() {
            break;
        }
        // Kill the node in mid-transfer, and leave a partial bundle on its disk.
        if kills < 3 && (1..40).contains(&(coverage.bundles - coverage.missing)) {
            kills += 1;
            new_node.kill().await;
            std::fs::write(second.path().join("tlog/00000000000000000039.bundle.9.tmp"), b"half").unwrap();
            new_node = start_node(settings(second.path(), 2), second_addr).await;
        }
        assert!(start_time.elapsed() < 3 * DEADLINE, "{coverage:?}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(node.consensus.log_coverage_of(2, DEADLINE).await.unwrap().is_complete());
    check_entries(&new_node.consensus, &history.1).await;
    let files = std::fs::read_dir(second.path().join("tlog")).unwrap();
    assert_eq!(files.count(), 40, "no temporary files remain");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_entry_since_searches_across_bundles() {
    let folder = tempfile::tempdir().unwrap();
    let address = free_address();
    let size = 2 * BUNDLE_LEAVES + 500;
    let history = timed_history(size);
    let members = BTreeMap::from([(1, Member::new(address.to_string()))]);
    write_history(&settings(folder.path(), 1), &history, members);
    let node = start_node(settings(folder.path(), 1), address).await;
    eventually("the index is complete", || {
        (node.consensus.status().indexed == size).then_some(())
    })
    .await;
    // Entries come in pairs with the same timestamp. Searching for that timestamp, or for a time just after the
    // previous pair, must find the pair's first entry. Check this within bundles and at their boundaries.
    for entry in [
        0,
        2,
        300,
        BUNDLE_LEAVES - 2,
        BUNDLE_LEAVES,
        BUNDLE_LEAVES + 2,
        2 * BUNDLE_LEAVES,
        size - 2,
    ] {
        let at = 1000 * (1 + entry / 2);
        for at in [at, at - 999] {
            let found = node.consensus.first_entry_since(Timestamp(at)).await.unwrap();
            assert_eq!(found, entry, "since {at}");
        }
    }
    let last = 1000 * (size / 2);
    assert_eq!(node.consensus.first_entry_since(Timestamp(0)).await.unwrap(), 0);
    assert_eq!(
        node.consensus.first_entry_since(Timestamp(last + 1)).await.unwrap(),
        size
    );
}

/// Writes the same multi-bundle history for two nodes. Returns their directories, their addresses and the history.
fn two_nodes_with_history() -> ([tempfile::TempDir; 2], [SocketAddr; 2], (Ledger, Vec<Bytes>)) {
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let addresses = [free_address(), free_address()];
    let members: BTreeMap<u64, Member> = (1..).zip(addresses.map(|addr| Member::new(addr.to_string()))).collect();
    let history = history(4 * BUNDLE_LEAVES + 5);
    for (id, folder) in (1..).zip(&folders) {
        write_history(&settings(folder.path(), id), &history, members.clone());
    }
    (folders, addresses, history)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn corrupt_bundle_is_reported_on_read_and_refetched_once_removed() {
    let (folders, addresses, history) = two_nodes_with_history();
    let bundle = folders[0].path().join("tlog/00000000000000000000.bundle");
    let mut bytes = std::fs::read(&bundle).unwrap();
    bytes[1000] ^= 1;
    std::fs::write(&bundle, bytes).unwrap();

    let damaged = start_node(settings(folders[0].path(), 1), addresses[0]).await;
    let error = damaged.consensus.entries(0, 10).await.unwrap_err();
    assert!(
        matches!(&error, ReadError::Storage(reason) if reason.contains("0.bundle is damaged") && reason.contains("move the file away")),
        "{error}"
    );
    damaged.kill().await;

    std::fs::remove_file(&bundle).unwrap();
    let restarted = start_node(settings(folders[0].path(), 1), addresses[0]).await;
    assert_eq!(restarted.consensus.log_coverage().missing, 1);
    let _other = start_node(settings(folders[1].path(), 2), addresses[1]).await;
    eventually("the bundle is refetched", || {
        restarted.consensus.log_coverage().is_complete().then_some(())
    })
    .await;
    check_entries(&restarted.consensus, &history.1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_node_with_the_full_log_cannot_be_demoted() {
    let (folders, addresses, _) = two_nodes_with_history();
    let bundle = |folder: &tempfile::TempDir| folder.path().join("tlog/00000000000000000002.bundle");
    std::fs::remove_file(bundle(&folders[1])).unwrap();
    // Corrupt the only copy of the bundle, so that it cannot be fetched yet.
    let intact = std::fs::read(bundle(&folders[0])).unwrap();
    let mut damaged = intact.clone();
    damaged[1000] ^= 1;
    std::fs::write(bundle(&folders[0]), damaged).unwrap();

    let complete = start_node(settings(folders[0].path(), 1), addresses[0]).await;
    let incomplete = start_node(settings(folders[1].path(), 2), addresses[1]).await;
    let is_leader = async |node: &Consensus| {
        eventually("there is a leader", || node.leadership().borrow().leader).await == node.node()
    };
    if !is_leader(&incomplete.consensus).await {
        complete.consensus.transfer_leader(2, DEADLINE).await.unwrap();
    }
    let sole_voter = BTreeSet::from([2]);
    let refused = incomplete.consensus.set_voters(sole_voter.clone(), DEADLINE).await;
    let refused = refused.unwrap_err().to_string();
    assert!(
        refused.contains("node 2 lacks 1 of 4 bundles") && refused.contains("wait and retry"),
        "{refused}"
    );
    assert_eq!(incomplete.consensus.membership().borrow().voters.len(), 2);

    // A node that cannot be queried is assumed to hold no bundles.
    let unknown_node = incomplete
        .consensus
        .check_log_coverage(&BTreeSet::from([9]), DEADLINE)
        .await;
    assert!(unknown_node.unwrap_err().contains("node 9 is not a member"));

    std::fs::write(bundle(&folders[0]), intact).unwrap();
    eventually("the bundle is fetched", || {
        incomplete.consensus.log_coverage().is_complete().then_some(())
    })
    .await;
    incomplete.consensus.set_voters(sole_voter, DEADLINE).await.unwrap();
    assert!(incomplete.consensus.membership().borrow().learners.contains_key(&1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovers_from_a_crash_right_after_renaming_a_received_snapshot() {
    let mut cluster = Cluster::bootstrap(3).await;
    let leader = cluster.leader().await;
    let lagging = (leader + 1) % 3;
    propose_node_ups(cluster.node(leader), 0..100).await;
    cluster.kill(lagging).await;
    for round in 1..90 {
        propose_node_ups(cluster.node(leader), round * 100..(round + 1) * 100).await;
    }
    let view = cluster.node(leader).view();
    eventually("a newer snapshot is taken", || {
        cluster
            .node(leader)
            .status()
            .snapshot
            .filter(|index| index + 45 > view.raft_index)
    })
    .await;
    // Simulate an installation interrupted after the rename: the snapshot is in place, but the Raft log is still the
    // old one.
    let snapshot = newest_file(&cluster.folder(leader).join("snap"));
    let destination = cluster.folder(lagging).join("snap").join(snapshot.file_name().unwrap());
    std::fs::copy(&snapshot, destination).unwrap();
    // Start the node alone, so that it receives nothing from its peers.
    let others: Vec<usize> = (0..3).filter(|peer| *peer != lagging).collect();
    for peer in &others {
        cluster.kill(*peer).await;
    }
    cluster.start(lagging).await;
    assert!(cluster.node(lagging).view().log_size > 4096);
    assert_eq!(
        cluster.node(lagging).log_coverage().missing,
        cluster.node(lagging).log_coverage().bundles
    );
    for peer in others {
        cluster.start(peer).await;
    }
    cluster.leader().await;
    eventually("the node has caught up", || {
        (cluster.node(lagging).view().log_size >= view.log_size).then_some(())
    })
    .await;
    eventually("the node has all bundles", || {
        cluster.node(lagging).log_coverage().is_complete().then_some(())
    })
    .await;
    cluster.assert_converged(lagging).await;
    assert_eq!(all_entries(cluster.node(lagging)).await.len() as u64, view.log_size);
}

/// Builds a request from node 2 to node 1.
fn peer_request<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    let cluster = CLUSTER.to_string();
    for (key, value) in [("cluster", &cluster[..]), ("group", "0"), ("to", "1"), ("from", "2")] {
        let key = tonic::metadata::MetadataKey::from_bytes(format!("portcullis-{key}").as_bytes()).unwrap();
        request.metadata_mut().insert(key, value.parse().unwrap());
    }
    request
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_or_corrupt_snapshot_transfer_has_no_effect() {
    use pb::snapshot_chunk::{Part, Piece, SnapshotStart};
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let addr = free_address();
    let history = history(BUNDLE_LEAVES + 5);
    for folder in &folders {
        write_history(
            &settings(folder.path(), 1),
            &history,
            BTreeMap::from([(1, Member::new(addr.to_string()))]),
        );
    }
    let snapshot = std::fs::read(newest_file(&folders[1].path().join("snap"))).unwrap();
    let node = start_node(settings(folders[0].path(), 1), addr).await;
    let before = node.consensus.view().root;
    let mut client = RaftClient::new(tcp_connector()(&addr.to_string(), None));

    let mut flipped = snapshot.clone();
    flipped[snapshot.len() / 2] ^= 1;
    for (bytes, expected) in [
        (&snapshot[..snapshot.len() / 2], "was interrupted"),
        (&flipped[..], "is damaged"),
    ] {
        let vote = Some(pb::RaftVote {
            term: 99,
            node: 2,
            committed: true,
        });
        let length = snapshot.len() as u64;
        let piece = Piece {
            crc: crc32fast::hash(bytes),
            data: Bytes::copy_from_slice(bytes),
        };
        let parts = [Part::Start(SnapshotStart { vote, length }), Part::Piece(piece)];
        let chunks = parts.map(|part| pb::SnapshotChunk { part: Some(part) });
        let sent = client
            .install_snapshot(peer_request(futures::stream::iter(chunks)))
            .await;
        let mut progress = sent.unwrap().into_inner();
        let refused = loop {
            match progress.message().await {
                Ok(Some(message)) => assert!(matches!(
                    message.progress,
                    Some(pb::snapshot_progress::Progress::Received(_))
                )),
                Ok(None) => panic!("the stream ended without an error"),
                Err(status) => break status,
            }
        };
        assert!(refused.message().contains(expected), "{refused}");
        eventually("the file is gone", || {
            (std::fs::read_dir(folders[0].path().join("snap")).unwrap().count() == 1).then_some(())
        })
        .await;
    }
    assert_eq!(node.consensus.view().root, before);
    assert_eq!(node.consensus.status().fatal, None);
}

/// Measures startup with a long history and a new node's catch-up, with three nodes on one disk:
/// `cargo test --release -p portcullis-consensus --test cluster -- --ignored --nocapture measure`
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "manual: measures; takes a minute and 2 GB of disk"]
async fn measure_start_and_catch_up() {
    let folders: Vec<_> = (0..3).map(|_| tempfile::tempdir().unwrap()).collect();
    let addresses: Vec<_> = (0..3).map(|_| free_address()).collect();
    let members = (1..3).map(|id| (id, Member::new(addresses[id as usize - 1].to_string())));
    let members: BTreeMap<u64, Member> = members.collect();
    let history = history(4_000_000);
    for id in 1..3 {
        write_history(
            &settings(folders[id as usize - 1].path(), id),
            &history,
            members.clone(),
        );
    }
    drop(history);
    let mut nodes = Vec::new();
    for id in 1..3 {
        let start_time = Instant::now();
        let index = id as usize - 1;
        nodes.push(start_node(settings(folders[index].path(), id), addresses[index]).await);
        eprintln!("node {id} opened in {} ms", start_time.elapsed().as_millis());
    }
    let first = &nodes[0].consensus;
    let leader = eventually("there is a leader", || first.leadership().borrow().leader).await;
    let leader = &nodes[leader as usize - 1].consensus;
    let new_node = start_node(settings(folders[2].path(), 3), addresses[2]).await;
    let start_time = Instant::now();
    let member = Member::new(addresses[2].to_string());
    leader.add_learner(3, member, 4 * DEADLINE).await.unwrap();
    eprintln!("snapshot installed after {} ms", start_time.elapsed().as_millis());
    eventually("the node has all bundles", || {
        let coverage = new_node.consensus.log_coverage();
        (coverage.bundles > 0 && coverage.is_complete()).then_some(())
    })
    .await;
    let seconds = start_time.elapsed().as_secs_f64();
    let files = std::fs::read_dir(folders[2].path().join("tlog")).unwrap();
    let bytes: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    let megabytes = bytes as f64 / 1e6;
    eprintln!("{megabytes:.0} MB in {seconds:.2} s: {:.0} MB/s", megabytes / seconds);
}
