//! The `portcullis` binary: the command line, and the tools that start their own nodes. Start reading at
//! `program::run`.
//!
//! A module imports only from modules below it in this table.
//!
//! | module | purpose |
//! |---|---|
//! | [`program`] | entry point: parses the command line and dispatches |
//! | `demo` | three local nodes and a simulated port |
//! | `device_check` | tests a device driver against a local lane |
//! | `setup` | installs and starts everything on one machine, or configures its node from a token |
//! | [`cli`] | arguments and help; commands that call a cluster and print the result |
//! | `drill` | injects faults into a running cluster and evaluates the result |
//! | `exercise` | simulated containers on a running cluster, to train and test officers |
//! | `installation` | directories and saved settings of a machine that `setup` has configured |
//! | `invitation` | join tokens for new machines |
//! | `ownership` | file ownership for the service user |
//! | `supervisor` | reports readiness and liveness to the service manager |
//!
//! The node itself is `portcullis-server`; its client library is `portcullis-client`. `portcullis-command` has the parts that
//! all commands share, and `portcullis-local` starts local nodes and simulates a port.
#![allow(clippy::missing_errors_doc)]

pub mod cli;
mod demo;
mod device_check;
mod drill;
mod exercise;
mod installation;
mod invitation;
mod member_keys;
mod ownership;
mod personal_data_replication;
pub mod program;
mod setup;
mod supervisor;

use portcullis_command::{client, duration, failure, layout, output, time};
use portcullis_local::{certificates, simulated_port};
