//! Traces system calls to check that a node acknowledges writes only after fsync, batches its fsyncs, and stops when
//! its disk fails.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use portcullis_chaos::cluster::{Cluster, ClusterSpec};
use portcullis_chaos::load::LoadGenerator;
use portcullis_chaos::oracle::Oracle;
use portcullis_chaos::program::node_binary;
use portcullis_chaos::trace::{Syscall, Tracer, data_frames, missing_prerequisite};
use portcullis_chaos::write::{self, CallOutcome, equipment};
use portcullis_chaos::write_journal::WriteJournal;
use portcullis_test_support::{Missing, take_cluster_slot};

const TIMEOUT: Duration = Duration::from_secs(30);
const WRITE_SYSCALL_FILTER: &str = "trace=fdatasync,fsync,write,pwrite64,writev,pwritev,pwritev2,sendto,sendmsg";
const CLIENTS: u64 = 64;

fn cluster_spec_or_skip(dir: &Path, nodes: u64) -> Option<ClusterSpec> {
    if let Some(reason) = missing_prerequisite() {
        Missing::Program("strace").skip(reason);
        return None;
    }
    let probe = Command::new("strace")
        .args(["-o", "/dev/null", "true"])
        .output()
        .unwrap();
    if !probe.status.success() {
        Missing::Ptrace.skip(String::from_utf8_lossy(&probe.stderr));
        return None;
    }
    take_cluster_slot();
    Some(ClusterSpec {
        nodes,
        ..ClusterSpec::new(node_binary().unwrap(), dir)
    })
}

fn targets_raft_log(call: &Syscall, data: &Path) -> bool {
    Path::new(&call.target).starts_with(data.join("raft"))
}

fn is_sync(call: &Syscall) -> bool {
    (call.name == "fdatasync" || call.name == "fsync") && call.result == 0
}

fn contains_bytes(haystack: &[u8], needle: &[u8]) -> bool {
    haystack.windows(needle.len()).any(|window| window == needle)
}

/// Returns the first sync of the Raft log that began after write `serial` was appended to it.
fn covering_sync<'a>(calls: &'a [Syscall], data: &Path, serial: u64) -> &'a Syscall {
    let container_number = equipment(serial);
    let written = calls
        .iter()
        .find(|call| targets_raft_log(call, data) && contains_bytes(&call.data, container_number.as_bytes()))
        .unwrap_or_else(|| panic!("write {serial} was never written to the log"));
    calls
        .iter()
        .filter(|call| is_sync(call) && call.target == written.target && call.began > written.ended)
        .min_by_key(|call| call.ended)
        .unwrap_or_else(|| panic!("the log was never synced after write {serial}"))
}

async fn write_ok(cluster: &Cluster, node: u64, serial: u64) -> Vec<u8> {
    match write::send(cluster.nodes[&node].channel.clone(), serial).await {
        CallOutcome::Applied(response) => response,
        other => panic!("write {serial}: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn single_node_responds_after_fsync_and_batches_syncs() {
    let dir = tempfile::tempdir().unwrap();
    let Some(spec) = cluster_spec_or_skip(dir.path(), 1) else {
        return;
    };
    let cluster = Cluster::start(&spec, TIMEOUT).await.unwrap();
    let node = &cluster.nodes[&1];
    let data = node.data.clone();
    let pid = node.pid().unwrap();

    let trace_path = dir.path().join("one-by-one");
    let tracer = Tracer::attach(pid, &trace_path, &["-e", WRITE_SYSCALL_FILTER])
        .await
        .unwrap();
    let mut responses = Vec::new();
    for serial in 0..20 {
        responses.push((serial, write_ok(&cluster, 1, serial).await));
    }
    // The client may receive a response before `strace` has logged the call that sent it. One more round trip on the
    // same connection ensures that the call is in the trace.
    write_ok(&cluster, 1, 20).await;
    let calls = tracer.finish().await.unwrap();
    assert_synced_before_response(&calls, &data, node.address, &responses);

    let trace_path = dir.path().join("at-once");
    let tracer = Tracer::attach(pid, &trace_path, &["-e", WRITE_SYSCALL_FILTER])
        .await
        .unwrap();
    let mut responses = Vec::new();
    for round in 1..=4 {
        let serials = round * 1000..round * 1000 + CLIENTS;
        let all = serials.map(async |serial| (serial, write_ok(&cluster, 1, serial).await));
        responses.extend(futures::future::join_all(all).await);
    }
    write_ok(&cluster, 1, 21).await;
    let calls = tracer.finish().await.unwrap();
    assert_synced_before_response(&calls, &data, node.address, &responses);
    let raft_log_calls = || calls.iter().filter(|call| targets_raft_log(call, &data));
    let (writes, syncs) = (
        raft_log_calls().filter(|call| !call.data.is_empty()).count(),
        raft_log_calls().filter(|call| is_sync(call)).count(),
    );
    eprintln!("{} responses, {writes} log writes, {syncs} log syncs", responses.len());
    assert!(
        syncs > 0 && syncs <= writes,
        "{syncs} syncs for {writes} writes: expected at most one sync per write"
    );
    assert!(
        syncs * 4 <= responses.len(),
        "{syncs} syncs for {} writes by {CLIENTS} clients",
        responses.len()
    );
}

/// Asserts that each response was sent after the sync covering its write had returned.
fn assert_synced_before_response(
    calls: &[Syscall],
    data: &Path,
    address: std::net::SocketAddr,
    responses: &[(u64, Vec<u8>)],
) {
    let socket_prefix = format!("TCP:[{address}->");
    let to_clients = || calls.iter().filter(|call| call.target.starts_with(&socket_prefix));
    let mut connections: Vec<&str> = to_clients().map(|call| call.target.as_str()).collect();
    connections.sort_unstable();
    connections.dedup();
    let frames: Vec<_> = connections
        .iter()
        .flat_map(|connection| data_frames(to_clients().filter(|call| call.target == *connection)))
        .collect();
    for (serial, response) in responses {
        // Skip gRPC's five-byte prefix: the compression flag and the message length.
        let response_frame = frames
            .iter()
            .find(|frame| frame.data.get(5..) == Some(response))
            .unwrap_or_else(|| panic!("the response to write {serial} was never sent"));
        let sync = covering_sync(calls, data, *serial);
        assert!(
            sync.ended < response_frame.began,
            "write {serial} was answered in line {} of the trace, but its sync ended in line {}",
            response_frame.began + 1,
            sync.ended + 1
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn follower_needed_for_quorum_syncs_before_client_response() {
    let dir = tempfile::tempdir().unwrap();
    let Some(spec) = cluster_spec_or_skip(dir.path(), 3) else {
        return;
    };
    let mut cluster = Cluster::start(&spec, TIMEOUT).await.unwrap();
    let leader = cluster.leader(TIMEOUT).await.unwrap();
    let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    let [follower, dead] = others[..] else {
        panic!("expected three nodes")
    };
    cluster.kill(&[dead]).await.unwrap();

    let node = &cluster.nodes[&follower];
    let trace_path = dir.path().join("follower");
    let tracer = Tracer::attach(node.pid().unwrap(), &trace_path, &["-e", WRITE_SYSCALL_FILTER])
        .await
        .unwrap();
    let mut response_times = Vec::new();
    for serial in 0..20 {
        write_ok(&cluster, leader, serial).await;
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        response_times.push((serial, now.as_secs_f64()));
    }
    let calls = tracer.finish().await.unwrap();
    for (serial, responded_at) in response_times {
        let sync = covering_sync(&calls, &node.data, serial);
        assert!(
            sync.ended_at < responded_at,
            "write {serial} was answered {:.6} s before the follower had synced it",
            sync.ended_at - responded_at
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn fsync_failure_stops_node_without_data_loss() {
    let dir = tempfile::tempdir().unwrap();
    let Some(spec) = cluster_spec_or_skip(dir.path(), 3) else {
        return;
    };
    let mut cluster = Cluster::start(&spec, TIMEOUT).await.unwrap();
    let journal = WriteJournal::open(&dir.path().join("account.jsonl")).unwrap();
    let load = LoadGenerator::new(
        cluster.nodes.values().map(|node| node.channel.clone()).collect(),
        journal,
    );
    let leader = cluster.leader(TIMEOUT).await.unwrap();
    load.resume();
    load.wait_for_next_send().await;

    // The kernel reports a write error only once. A retried sync would succeed without persisting the data.
    let trace_path = dir.path().join("eio");
    let pid = cluster.nodes[&leader].pid().unwrap();
    let inject = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:error=EIO:when=1"];
    let tracer = Tracer::attach(pid, &trace_path, &inject).await.unwrap();
    let status = cluster.node(leader).wait_for_exit(TIMEOUT).await.unwrap();
    let failed_at = std::time::Instant::now();
    let calls = tracer.finish().await.unwrap();
    assert!(
        calls.iter().any(|call| call.result < 0),
        "expected a failed sync: {calls:?}"
    );
    let output = cluster.nodes[&leader].stderr();
    assert!(status.code().is_some_and(|code| code != 0), "{status}:\n{output}");
    let last = output.lines().last().unwrap_or_default();
    assert!(
        last.contains("Input/output error") && last.contains("has to stop"),
        "{output}"
    );

    load.wait_for_write_after(failed_at, TIMEOUT).await.unwrap();
    load.pause().await.unwrap();
    cluster.node(leader).start().unwrap();
    let head = cluster.wait_for_convergence(TIMEOUT).await.unwrap();
    let mut oracle = Oracle::default();
    oracle.read_up_to(&cluster.nodes[&leader].channel, &head).await.unwrap();
    assert_eq!(oracle.check(&load.journal()), []);
}
