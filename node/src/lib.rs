//! The program `portcullis`: the command line, and the tools that start nodes of their own.
//!
//! | module | idea |
//! |---|---|
//! | [`program`] | where it begins: reads the command line and does what it says |
//! | [`cli`] | what is typed, asked of a running cluster, and shown |
//! | [`demo`] | three nodes beside a simulated port |
//! | [`mod@bench`] | measures such nodes, beside etcd where asked |
//! | `exercise` | simulated containers on a running cluster, to train and test officers |
//! | `device_check` | tries a device driver against a lane of its own |
//! | `supervisor` | hears that a node is alive |
//! | `certificates` | gives such nodes certificates |
//! | `invitation` | brings a new machine into a cluster |
//! | `local` | starts, kills, pauses and ends processes of nodes for all three |
//!
//! What runs at a port is `portcullis-server`; how it is spoken to is `portcullis-client`.
#![allow(clippy::missing_errors_doc)]

pub mod bench;
mod certificates;
pub mod cli;
pub mod demo;
mod device_check;
mod exercise;
mod invitation;
mod local;
mod ownership;
pub mod program;
mod setup;
mod supervisor;
