//! Integration tests for commands that start their own nodes, and for offline commands that need no cluster.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

#[path = "../support/mod.rs"]
mod support;

mod bench;
mod commission;
mod commission_holdout;
mod demo;
mod demo_lane_board;
mod demo_scanner;
mod demo_trucks;
mod demo_visit;
mod documents;
mod evaluation;
mod headlines;
mod image_models;
mod packages;
mod port_files;
mod screening;
mod setup;
mod systemd;
mod tour;
mod watchlist;
