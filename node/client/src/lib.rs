//! For everything that speaks to a node and is none: the command line, devices, the demo, the bench and the fault tests.
//!
//! | module | idea |
//! |---|---|
//! | [`mod@channel`] | how a node is reached |
//! | [`mod@call`] | one call to one node |
//! | [`identity`] | under which name |
//! | [`nodes`] | asking one node after the other until an answer counts |
//! | [`device`] | a device of a lane: attaches, answers pings, numbers and signs its readings |
//! | [`loopback`] | free ports for servers that are started on this machine |
//! | [`signal`] | being asked to stop by the operating system |
#![allow(clippy::missing_errors_doc)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod call;
pub mod channel;
pub mod device;
pub mod identity;
pub mod loopback;
pub mod nodes;
pub mod signal;

pub use call::call;
pub use channel::{channel, within};
pub use portcullis_transfer::{Activity, PacedChannel};
