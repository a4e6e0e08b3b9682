//! Runs an etcd cluster as local processes, for comparison with Portcullis.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use pb::maintenance_client::MaintenanceClient;
use portcullis_client::loopback::allocate_addresses;
use portcullis_local::process::Server;
use tokio::time::Instant;

/// The subset of etcd's API that the benchmark uses.
#[allow(missing_docs, unreachable_pub, clippy::all, clippy::pedantic)]
pub(super) mod pb {
    tonic::include_proto!("etcdserverpb");
}

const READY_TIMEOUT: Duration = Duration::from_secs(30);
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Locates the etcd binary, searching `PATH` for a bare name.
///
/// # Errors
/// Fails with installation instructions if the binary is not found.
pub(super) fn find_binary(program: &Path) -> anyhow::Result<PathBuf> {
    let found = if program.components().count() > 1 {
        program.is_file().then(|| program.to_owned())
    } else {
        std::env::var_os("PATH")
            .into_iter()
            .flat_map(|path| std::env::split_paths(&path).collect::<Vec<_>>())
            .map(|dir| dir.join(program))
            .find(|file| file.is_file())
    };
    found.with_context(|| {
        format!(
            "--beside etcd: {} was not found on this machine. Install it (Debian, Ubuntu: apt-get install etcd-server) or specify the binary with --etcd FILE",
            program.display()
        )
    })
}

/// Configures a cluster in `dir` without starting it. `flags` override etcd's defaults.
pub(super) fn configure_cluster(
    dir: &Path,
    program: &Path,
    nodes: u32,
    flags: &[String],
) -> anyhow::Result<BTreeMap<u64, Server>> {
    let all_addresses = allocate_addresses(2 * nodes, 0)?;
    let address = |index: u32| all_addresses[&(u64::from(index) + 1)];
    let cluster: Vec<String> = (0..nodes)
        .map(|index| format!("etcd-{}=http://{}", index + 1, address(nodes + index)))
        .collect();
    let mut servers = BTreeMap::new();
    for index in 0..nodes {
        let id = u64::from(index) + 1;
        let member_dir = dir.join(format!("etcd-{id}"));
        std::fs::create_dir_all(&member_dir)?;
        let (client, peer) = (address(index), format!("http://{}", address(nodes + index)));
        // Run etcd through `portcullis bench tied`, which makes it exit when this process does.
        let mut arguments: Vec<OsString> = ["bench", "tied", "--to"].map(Into::into).into();
        arguments.extend([std::process::id().to_string().into(), program.into()]);
        let options = [
            ("--name", format!("etcd-{id}")),
            ("--data-dir", member_dir.join("data").display().to_string()),
            ("--listen-client-urls", format!("http://{client}")),
            ("--advertise-client-urls", format!("http://{client}")),
            ("--listen-peer-urls", peer.clone()),
            ("--initial-advertise-peer-urls", peer),
            ("--initial-cluster", cluster.join(",")),
            ("--initial-cluster-state", "new".to_owned()),
            // Shared by all members and unique to this cluster.
            ("--initial-cluster-token", format!("bench-{}", all_addresses[&1])),
        ];
        for (option, value) in options {
            arguments.extend([option.into(), value.into()]);
        }
        arguments.extend(flags.iter().map(Into::into));
        let wrapper = std::env::current_exe().context("locating the portcullis binary")?;
        let server = Server::new(id, client.to_string(), member_dir.join("log.txt"), wrapper, arguments);
        servers.insert(id, server);
    }
    Ok(servers)
}

/// Waits until all members agree on a leader, and returns the leader's server ID.
pub(super) async fn wait_for_leader(servers: &mut BTreeMap<u64, Server>) -> anyhow::Result<u64> {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        for server in servers.values_mut() {
            if let Some(status) = server.take_exit_status()? {
                bail!("etcd {} exited ({status}); see {}", server.id, server.log.display());
            }
        }
        let mut states = Vec::new();
        for server in servers.values() {
            states.extend(status(&server.address).await.map(|status| (server.id, status)));
        }
        let leader = states.iter().find_map(|(id, status)| {
            let member_id = status.header.as_ref()?.member_id;
            (status.leader == member_id).then_some((*id, member_id))
        });
        if let Some((id, leader)) = leader
            && states.len() == servers.len()
            && states.iter().all(|(_, status)| status.leader == leader)
        {
            return Ok(id);
        }
        if Instant::now() > deadline {
            bail!(
                "etcd was not ready after {} s; the members' logs are beside their data",
                READY_TIMEOUT.as_secs()
            );
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Returns a member's status, or `None` if it does not respond.
pub(super) async fn status(address: &str) -> Option<pb::StatusResponse> {
    let mut client = MaintenanceClient::new(super::grpc::connect(address).ok()?);
    let call = client.status(pb::StatusRequest {});
    Some(
        tokio::time::timeout(STATUS_TIMEOUT, call)
            .await
            .ok()?
            .ok()?
            .into_inner(),
    )
}

/// Returns whether all members report the same hash of their key-value store.
pub(super) async fn replicas_agree(addresses: impl Iterator<Item = &String>) -> anyhow::Result<bool> {
    let mut hashes = Vec::new();
    let mut revision = 0;
    for address in addresses {
        let mut client = MaintenanceClient::new(super::grpc::connect(address)?);
        let response = client
            .hash_kv(pb::HashKvRequest { revision })
            .await
            .map_err(|status| anyhow::anyhow!("requesting etcd's hash: {status}"))?
            .into_inner();
        if revision == 0 {
            // Hash the remaining members at the first member's revision.
            revision = response.header.map_or(0, |header| header.revision);
        }
        hashes.push(response.hash);
    }
    Ok(hashes.windows(2).all(|pair| pair[0] == pair[1]))
}
