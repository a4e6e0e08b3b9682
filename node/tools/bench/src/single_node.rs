//! A single-node cluster with a pre-generated history, for the search and report benchmarks.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use portcullis_consensus::Member;
use portcullis_domain::id::ClusterId;

use super::cpu;
use super::harness::Harness;
use super::restart::wait_for_status;
use super::system::System;
use crate::args::NodesArgs;

/// The cluster's only node: node 1 of `harness.systems[0]`.
#[derive(Clone)]
pub(super) struct SingleNode {
    pub(super) cluster: ClusterId,
    pub(super) address: String,
    pub(super) data_dir: PathBuf,
}

/// Tracks the growth of a process's resident memory.
pub(super) struct MemoryGrowth {
    pid: u32,
    baseline_mb: f64,
}

impl SingleNode {
    /// Configures the node without starting it. `overrides` holds `KEY=VALUE` settings.
    pub(super) fn configure(harness: &mut Harness, overrides: Vec<String>) -> anyhow::Result<Self> {
        let cluster = ClusterId(rand::random());
        let nodes = NodesArgs {
            nodes: 1,
            dir: None,
            set: overrides,
            tls: false,
        };
        let system = System::portcullis_with_id(harness.dir(), &nodes, false, cluster)?;
        let address = system.address(1)?.to_owned();
        harness.systems.push(system);
        Ok(Self {
            cluster,
            address,
            data_dir: harness.dir().join("node-1/data"),
        })
    }

    pub(super) fn members(&self) -> BTreeMap<u64, Member> {
        BTreeMap::from([(1, Member::new(self.address.clone()))])
    }

    /// Starts or restarts the node, waits until it has indexed `entries` entries, and returns its process ID.
    pub(super) async fn start(&self, harness: &mut Harness, entries: u64, timeout: Duration) -> anyhow::Result<u32> {
        let system = &mut harness.systems[0];
        system.stop().await;
        system.start().await?;
        wait_for_status(system, &self.address, timeout, |status| status.indexed >= entries).await?;
        system.server(1)?.pid().context("the node has exited")
    }
}

impl MemoryGrowth {
    /// Resets the process's peak memory counter, and uses its current resident memory as the baseline.
    pub(super) fn from_now(pid: u32) -> anyhow::Result<Self> {
        std::fs::write(format!("/proc/{pid}/clear_refs"), "5").context("resetting the peak memory of the node")?;
        let baseline_mb = peak_mb(pid)?;
        Ok(Self { pid, baseline_mb })
    }

    /// Returns the peak growth over the baseline, in MB.
    pub(super) fn peak_growth_mb(&self) -> anyhow::Result<f64> {
        Ok((peak_mb(self.pid)? - self.baseline_mb).round())
    }
}

fn peak_mb(pid: u32) -> anyhow::Result<f64> {
    cpu::peak_resident_mb(pid).context("this system does not report the memory of a process")
}
