//! The replicated core of Portcullis: every node that opens a [`Consensus`] holds the same ledger and the same decision log.
//!
//! Commands go in through [`Consensus::propose`] on any node, are ordered and made durable by Raft, applied to the pure ledger
//! of the domain on each replica, and answered with the outcome of apply. The rest of the system reads views of the ledger,
//! follows the decision log, and never sees Raft.
//!
//! Each group uses only those below it:
//!
//! | group | what |
//! |---|---|
//! | `consensus` | the handle of a node: proposing, reading, following, members, status, and what other nodes ask of it |
//! | `history` | decision log and snapshot in a folder, without a running node |
//! | `settings` | what a node has to know to take part |
//! | `readings` | raw readings: on which nodes, kept there, copied there |
//! | `proposals` | the way of a command to the log: queue, batches, to the leader, tried again |
//! | `index` | finding entries by inspection, container and time; sled |
//! | `catch_up` | what a replica lacks, from other nodes: snapshots, bundles, blobs |
//! | `network` | connections between the nodes, Raft's messages over them, who leads |
//! | `state` | the replicated state machine: committed entries in, outcomes out, the ledger for everybody to read |
//! | `errors` | what callers are told when something does not work |
//! | `snapshots` | the ledger in files, to start from and to send |
//! | `decision_log` | the leaves of everything that happened, in bundles and a Merkle tree; never purged |
//! | `raft_log` | entries and votes, durable before anybody relies on them; purged behind snapshots |
//! | `blobs` | raw readings by their digest |
//! | `storage` | disk, data folder, threads that block |
//!
//! Beside them, `simulated_storage` is a disk and an index store in memory to simulate a node with.
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

#[doc(hidden)]
#[allow(clippy::disallowed_methods, reason = "for benches")]
pub mod bench_support;
mod blobs;
mod catch_up;
mod consensus;
mod decision_log;
mod errors;
mod history;
mod index;
mod network;
mod proposals;
mod raft_log;
mod readings;
mod settings;
pub mod simulated_storage;
mod snapshots;
mod state;
mod storage;

pub use blobs::derived::{DerivedReadings, blob_key};
pub use blobs::pack::BLOB_BYTES;
pub use consensus::Consensus;
pub use consensus::holding::Holding;
pub use consensus::proof::Proof;
pub use consensus::read::Consistency;
pub use consensus::status::Status;
pub use decision_log::leaf_cache::LeafCache;
pub use decision_log::load::LogLoad;
pub use errors::{ChangeError, OpenError, ProposeError, ReadError, Reason};
pub use history::{HistoryError, HistoryReader, HistoryWriter, NamedReadings, StoredReadings};
pub use index::state_store::{StateBatch, StateStore};
pub use index::{OpenStore, sled_opener};
pub use network::leadership::Leadership;
pub use network::peers::{Connector, MESSAGE_BYTES, tcp_connector, tuned};
pub use proposals::append::Clock;
pub use proposals::queue::Room;
pub use proposals::stages::{CommitStages, StageTime};
pub use raft_log::settings::LogSettings;
pub use raft_log::types::Member;
pub use readings::Copies;
pub use settings::{Settings, Timing};
pub use snapshots::SnapshotError;
pub use state::checkpoint::Checkpoint;
pub use state::current_ledger::View;
pub use state::members::Members;
pub use state::roots::Agreement;
pub use storage::blocking::Blocking;
pub use storage::data_folder::{DataFolderError, FORMAT, owner_of};
pub use storage::disk::{Disk, DiskFile, Lock, RandomAccess, StdDisk};
pub use storage::incarnation::incarnation_of;

/// The former path of [`simulated_storage`].
pub mod model {
    pub use super::simulated_storage::*;
}
