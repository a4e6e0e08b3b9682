//! The nemesis injects process, network, disk and clock faults into real node processes, each in its own network
//! namespace.
//!
//! A run takes place in a sandbox of PID, mount and network namespaces, which the kernel destroys when the sandbox's
//! first process exits. A fault counts only if both its injection and its reversal are confirmed.

pub mod arena;
pub mod clock;
pub mod control;
pub mod disk;
mod etcd;
pub mod fault;
pub mod namespace;
pub mod network;
pub mod process;
pub mod report;
pub mod run;
pub mod sandbox;
pub mod schedule;
pub mod traffic;
