//! The Portcullis server: one node of the cluster that runs a port's screening lanes. Start reading at `process`, which
//! wires the other modules together.
//!
//! | module | purpose |
//! |---|---|
//! | [`process`] | startup, wiring, serving and graceful shutdown |
//! | [`platform`], [`clock`] | the node's interface to its machine |
//! | [`peer`] | the identity of a connection's peer |
//! | [`log_throttle`] | rate-limits repeated log messages |
//! | [`applied_config`] | applies settings from a node's configuration to the cluster once |
//! | [`access`] | authentication, authorization (RBAC) and rate limits |
//! | [`login`] | user login |
//! | [`access_log`] | records which user viewed which data |
//! | [`services`] | the gRPC services for clients and devices |
//! | [`heartbeat`], [`link`], [`neighbours`] | node-to-node communication outside Raft |
//! | [`clock_guard`] | clock skew: whether this node may timestamp the log |
//! | [`members`] | cluster membership: bootstrap, discovery and reconciliation |
//! | `migration` | moves data that is too old to serve to the newest cluster version |
//! | `promotion` | switches a promoted standby to its new cluster, and stops the nodes of the old cluster |
//! | [`alarms`] | alarms about nodes and lanes |
//! | [`last_hour`] | recent lane activity |
//! | [`closed`] | closed inspections, which are only in the decision log |
//! | `tasks`, `projection` | supervised background tasks; consumers of the decision log |
//! | `search` | the search index, built from the decision log |
//! | `scrub`, `store_health` | detect damaged or full stores, and track those faults for heartbeats to report |
//! | `personal` | the replicated, erasable personal data store |
//! | `selector` | on the leader, computes the inputs for deciding which controls a container gets |
//! | `rollout` | runs a candidate policy in shadow or as a canary, on the leader |
//! | `fairness` | on the leader, checks past decisions and candidate policies for unequal treatment of groups |
//! | `instruction_feed` | computes the changes of instructions, once for all subscribers |
//! | `webhooks` | delivers events to HTTP endpoints, on the leader |
//! | `mail` | sends urgent alarms by e-mail, on the leader |
//! | [`retention`] | which raw readings have expired under the port's retention rules |
//! | [`archive`] | the object store for archived raw readings |
//! | [`inference`] | the model servers of external algorithms |
//! | [`actor_ports`] | implements the interfaces that the actors depend on |
//! | [`backup`] | backs up a node's data directory, and restores a backup as a new cluster |
//! | [`telemetry`] | logs, metrics and traces |
//!
//! Consensus is implemented in `portcullis-consensus`, and the screening rules in `portcullis-domain`.
#![allow(clippy::missing_errors_doc)]
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod access;
#[allow(
    clippy::disallowed_methods,
    reason = "only logs authenticated identities, which need a real machine"
)]
pub mod access_log;
pub mod actor_ports;
pub mod alarms;
pub mod applied_config;
#[allow(clippy::disallowed_methods, reason = "reads the process environment")]
pub mod archive;
#[allow(clippy::disallowed_methods, reason = "works on data directories of stopped nodes")]
pub mod backup;
#[allow(clippy::disallowed_methods, reason = "wraps the system clock")]
pub mod clock;
pub mod clock_guard;
pub mod closed;
mod custody;
mod fairness;
pub mod heartbeat;
mod image_allocator;
pub mod inference;
mod instruction_feed;
pub mod last_hour;
pub mod link;
pub mod log_throttle;
pub mod login;
pub mod losses;
mod mail;
pub mod members;
mod memory;
mod migration;
pub mod neighbours;
mod overdue;
pub mod peer;
mod personal;
mod planning;
#[allow(clippy::disallowed_methods, reason = "wraps the operating system")]
pub mod platform;
pub mod process;
mod projection;
#[allow(clippy::disallowed_methods, reason = "only runs on real disks")]
mod promotion;
pub mod retention;
mod rollout;
mod scrub;
mod search;
mod selector;
pub mod services;
mod store_health;
mod tasks;
pub mod telemetry;
mod vague_goods;
mod webhooks;
