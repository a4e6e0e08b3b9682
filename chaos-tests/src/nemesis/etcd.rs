//! Runs an etcd cluster in the network namespaces of the Portcullis nodes.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use portcullis_client::channel;
use tokio::process::Child;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

use super::namespace::address;
use super::sandbox;
use crate::cluster::{NetworkLocation, command_in_namespace};
use crate::wait::eventually;

const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// The Raft timers of etcd, in milliseconds. They are as close to the Portcullis timers as possible, given that etcd
/// requires an election timeout of at least five heartbeats.
const ETCD_TIMERS: [(&str, u32); 2] = [("--heartbeat-interval", 30), ("--election-timeout", 150)];

/// Locates the `etcd` binary in `PATH`.
///
/// # Errors
/// Fails with installation instructions if etcd is missing.
pub(super) fn find_binary() -> anyhow::Result<PathBuf> {
    std::env::var_os("PATH")
        .into_iter()
        .flat_map(|path| std::env::split_paths(&path).collect::<Vec<_>>())
        .map(|dir| dir.join("etcd"))
        .find(|file| file.is_file())
        .context("there is no etcd on this machine (Debian, Ubuntu: apt-get install etcd-server)")
}

/// Writes a value about the size of a Portcullis announcement.
pub(super) async fn put(channel: Channel, key: String) -> Result<(), Status> {
    let put = PutRequest {
        key: key.into_bytes(),
        value: vec![b'x'; 128],
    };
    unary::<PutRequest, PutResponse>(channel, put, "/etcdserverpb.KV/Put")
        .await
        .map(drop)
}

/// A running etcd cluster.
pub(super) struct Etcd {
    members: BTreeMap<u64, Member>,
}

pub(super) struct Member {
    program: PathBuf,
    arguments: Vec<String>,
    namespace: PathBuf,
    log: PathBuf,
    channel: Channel,
    child: Option<Child>,
}

impl Etcd {
    /// Starts a new cluster.
    pub(super) async fn start(
        program: &Path,
        locations: &BTreeMap<u64, NetworkLocation>,
        dir: &Path,
    ) -> anyhow::Result<Self> {
        // Store the data in memory, like the Portcullis nodes' disks.
        let tmpfs = sandbox::mount_tmpfs(&dir.join("etcd"))?;
        let url = |ip: Ipv4Addr, port: u16| format!("http://{ip}:{port}");
        let mut initial_cluster = Vec::new();
        for id in locations.keys() {
            initial_cluster.push(format!("etcd-{id}={}", url(address(*id)?, 2380)));
        }
        let mut members = BTreeMap::new();
        for (id, location) in locations {
            let ip = address(*id)?;
            let mut arguments = vec![
                format!("--name=etcd-{id}"),
                format!("--data-dir={}", tmpfs.join(format!("etcd-{id}")).display()),
                format!("--initial-cluster={}", initial_cluster.join(",")),
                "--initial-cluster-state=new".to_owned(),
                "--initial-cluster-token=portcullis-nemesis".to_owned(),
            ];
            for flag in ["--listen-client-urls", "--advertise-client-urls"] {
                arguments.push(format!("{flag}={}", url(ip, 2379)));
            }
            for flag in ["--listen-peer-urls", "--initial-advertise-peer-urls"] {
                arguments.push(format!("{flag}={}", url(ip, 2380)));
            }
            arguments.extend(ETCD_TIMERS.map(|(flag, ms)| format!("{flag}={ms}")));
            let mut member = Member {
                program: program.to_owned(),
                arguments,
                namespace: location.namespace.clone(),
                log: tmpfs.join(format!("log-{id}.txt")),
                channel: channel(SocketAddr::from((ip, 2379))),
                child: None,
            };
            member.start()?;
            members.insert(*id, member);
        }
        Ok(Self { members })
    }

    /// Channels to all members.
    pub(super) fn channels(&self) -> Vec<Channel> {
        self.members.values().map(|member| member.channel.clone()).collect()
    }

    pub(super) async fn kill_all(&mut self) -> anyhow::Result<()> {
        for member in self.members.values_mut() {
            member.kill().await?;
        }
        Ok(())
    }

    pub(super) fn member(&mut self, id: u64) -> anyhow::Result<&mut Member> {
        self.members
            .get_mut(&id)
            .with_context(|| format!("there is no member {id}"))
    }

    /// Waits until all members report the same leader, and returns its id.
    pub(super) async fn leader(&self, timeout: Duration) -> anyhow::Result<u64> {
        eventually("all etcd members agree on the leader", timeout, async || {
            let mut leader_id = None;
            let mut leaders = Vec::new();
            for (id, member) in &self.members {
                let status = unary::<StatusRequest, StatusResponse>(
                    member.channel.clone(),
                    StatusRequest {},
                    "/etcdserverpb.Maintenance/Status",
                );
                let status = tokio::time::timeout(STATUS_TIMEOUT, status).await;
                let status = status.map_err(|_| format!("member {id} timed out"))?;
                let status = status.map_err(|status| format!("member {id}: {status}"))?;
                let member_id = status.header.unwrap_or_default().member_id;
                if status.leader == member_id && member_id != 0 {
                    leader_id = Some(*id);
                }
                leaders.push(status.leader);
            }
            match (leader_id, leaders.windows(2).all(|pair| pair[0] == pair[1])) {
                (Some(leader), true) => Ok(leader),
                _ => Err(format!("reported leaders: {leaders:?}")),
            }
        })
        .await
        .with_context(|| {
            let logs = self
                .members
                .values()
                .map(|member| std::fs::read_to_string(&member.log).unwrap_or_default());
            let tails = logs.map(|log| log.lines().rev().take(3).collect::<Vec<_>>().join("\n"));
            format!(
                "the members' last log lines, newest first:\n{}",
                tails.collect::<Vec<_>>().join("\n")
            )
        })
    }
}

impl Member {
    /// Starts the process.
    pub(super) fn start(&mut self) -> anyhow::Result<()> {
        let log = File::options().create(true).append(true).open(&self.log)?;
        let child = command_in_namespace(Some(&self.namespace), &self.program)
            .args(&self.arguments)
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .with_context(|| format!("starting {}", self.program.display()))?;
        self.child = Some(child);
        Ok(())
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(super) async fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill().await.context("killing a member of etcd")?;
        }
        Ok(())
    }
}

/// This and the following messages are a subset of etcd 3.4's `rpc.proto`, with the same field numbers.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct PutResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusRequest {}

#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

async fn unary<Req, Resp>(channel: Channel, request: Req, path: &'static str) -> Result<Resp, Status>
where
    Req: prost::Message + Default + 'static,
    Resp: prost::Message + Default + 'static,
{
    let mut grpc = Grpc::new(channel);
    let ready = grpc.ready().await;
    ready.map_err(|error| Status::unavailable(error.to_string()))?;
    let codec = ProstCodec::<Req, Resp>::default();
    let response = grpc
        .unary(Request::new(request), PathAndQuery::from_static(path), codec)
        .await?;
    Ok(response.into_inner())
}
