//! Raft replication and storage for Portcullis. Every node that opens a [`Consensus`] holds the same ledger (the domain
//! state) and the same decision log (the permanent record of events).
//!
//! Any node accepts commands through [`Consensus::propose`]. Raft orders and persists them, each replica applies them
//! to its deterministic ledger, and the caller receives the outcome. Other crates read views of the ledger and follow
//! the decision log without depending on Raft.
//!
//! Start reading at `consensus/mod.rs`, then follow a command through `proposals` and `state`. Each module depends only
//! on those listed below it:
//!
//! | module | purpose |
//! |---|---|
//! | `consensus` | the node handle: proposals, reads, membership, status and the gRPC services for peers |
//! | `history` | offline access to a directory's decision log and snapshot |
//! | `settings` | node configuration |
//! | `readings` | placement and replication of raw readings |
//! | `proposals` | the write path: queueing, batching, forwarding to the leader and retries |
//! | `index` | sled-backed index of entries by inspection, container and time |
//! | `catch_up` | transfer of missing snapshots, bundles and blobs |
//! | `network` | peer connections, Raft transport and leader tracking |
//! | `state` | the replicated state machine, which applies committed entries and publishes the ledger |
//! | `errors` | public error types |
//! | `snapshots` | snapshot files, for restarts and for lagging peers |
//! | `decision_log` | all events as leaves of a Merkle tree, stored in bundle files; never purged |
//! | `raft_log` | write-ahead log of Raft entries and votes; purged after snapshots |
//! | `blobs` | content-addressed storage for raw readings |
//! | `storage` | disk abstraction, data directory and blocking threads |
//!
//! In addition, `simulated_storage` provides an in-memory disk and index store for simulations.
#![cfg_attr(test, allow(clippy::unwrap_used))]
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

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
pub use blobs::pack::MAX_BLOB_BYTES;
pub use consensus::Consensus;
pub use consensus::log_coverage::LogCoverage;
pub use consensus::proof::Proof;
pub use consensus::read::Consistency;
pub use consensus::status::Status;
pub use decision_log::leaf_cache::LeafCache;
pub use decision_log::load::LogLoad;
pub use errors::{ChangeError, NotAppliedReason, OpenError, ProposeError, ReadError};
pub use history::{HistoryError, HistoryReader, HistoryWriter, ReferencedReadings, StoredReadings};
pub use index::state_store::{StateBatch, StateStore};
pub use index::{StoreOpener, sled_opener};
pub use network::leadership::Leadership;
pub use network::peers::{Connector, MAX_MESSAGE_BYTES, tcp_connector, tuned_endpoint};
pub use proposals::append::Clock;
pub use proposals::queue::QueuePermit;
pub use proposals::stages::{CommitStages, StageTime};
pub use raft_log::settings::LogSettings;
pub use raft_log::types::Member;
pub use readings::ReadingReplicationStatus;
pub use settings::{Settings, Timing};
pub use snapshots::SnapshotError;
pub use state::checkpoint::Checkpoint;
pub use state::current_ledger::View;
pub use state::members::Members;
pub use state::roots::RootComparison;
pub use storage::blocking::Blocking;
pub use storage::data_folder::{DataFolderError, FORMAT, data_folder_owner};
pub use storage::disk::{Disk, DiskFile, Lock, RandomAccess, StdDisk};
pub use storage::incarnation::incarnation_of;
pub use storage::scrub_cursor::ScrubCursor;
