//! What runs at a port: one node of a Portcullis cluster.
//!
//! | module | idea |
//! |---|---|
//! | [`process`] | opens what is on disk, wires everything, serves, and stops in order |
//! | [`platform`], [`clock`] | all that a node has of its machine |
//! | [`peer`] | who is at the other end of a connection |
//! | [`log_throttle`] | rate-limits repeated log messages |
//! | [`applied_config`] | what a node's file asks of the cluster, once |
//! | [`access`] | who speaks to this node, and what they may do |
//! | [`login`] | how people log in |
//! | [`access_log`] | who has looked at what |
//! | [`services`] | answers clients and takes devices |
//! | [`heartbeat`], [`link`], [`neighbours`] | speak with the other nodes, outside Raft |
//! | [`clock_guard`] | whether this node's clock may stamp the log |
//! | [`members`] | who belongs to the cluster |
//! | [`alarms`] | what of the nodes and lanes wants an answer |
//! | [`last_hour`] | what the lanes did lately |
//! | [`closed`] | inspections that are in the decision log alone |
//! | `tasks`, `projection` | supervised background tasks; consumers of the decision log |
//! | `search` | the search index, one of those consumers |
//! | `personal` | the replicated, erasable personal data store |
//! | `selector` | computes the inputs of each selection on the leader |
//! | `rollout` | runs a candidate policy in shadow or as a canary, on the leader |
//! | `fairness` | checks for lasting disparities and checks candidate policies, on the leader |
//! | `webhooks` | delivers events to HTTP endpoints, on the leader |
//! | [`retention`] | which raw readings the port's rules no longer keep |
//! | [`archive`] | the object store that they go to |
//! | [`inference`] | the model servers of external algorithms |
//! | [`actor_ports`] | gives the actors what they need |
//! | [`backup`] | copies a stopped node's folder, and makes such a copy a new cluster |
//! | [`telemetry`] | what the process writes about itself |
//!
//! Consensus is beside it in `portcullis-consensus`, and the rules of screening in `portcullis-domain`.
#![allow(clippy::missing_errors_doc)]
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod access;
#[allow(
    clippy::disallowed_methods,
    reason = "only names that a real machine has proved are written"
)]
pub mod access_log;
pub mod actor_ports;
pub mod alarms;
pub mod applied_config;
#[allow(clippy::disallowed_methods, reason = "the environment of a real machine")]
pub mod archive;
#[allow(clippy::disallowed_methods, reason = "works on folders of stopped nodes")]
pub mod backup;
#[allow(clippy::disallowed_methods, reason = "the clock of a real machine")]
pub mod clock;
pub mod clock_guard;
pub mod closed;
mod custody;
mod fairness;
pub mod heartbeat;
pub mod inference;
pub mod last_hour;
pub mod link;
pub mod log_throttle;
pub mod login;
pub mod members;
mod memory;
pub mod neighbours;
mod overdue;
pub mod peer;
mod personal;
#[allow(clippy::disallowed_methods, reason = "a real machine")]
pub mod platform;
pub mod process;
mod projection;
pub mod retention;
mod rollout;
mod search;
mod selector;
pub mod services;
mod tasks;
pub mod telemetry;
mod vague_goods;
mod webhooks;

/// The former path of [`log_throttle`].
pub mod seldom {
    pub use crate::log_throttle::LogThrottle as Seldom;
}

/// The former path of [`access_log`].
pub mod looks {
    pub use super::access_log::*;
}

/// The former path of [`clock_guard`].
pub mod stamps {
    pub use super::clock_guard::*;
}

/// The former path of [`applied_config`].
pub mod taken {
    pub use super::applied_config::*;
}
