//! The tools of the program that start nodes of their own, and those that judge without a cluster.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

#[path = "../support/mod.rs"]
mod support;

mod bench;
mod commission;
mod commission_holdout;
mod demo;
mod demo_scanner;
mod demo_visit;
mod documents;
mod headlines;
mod image_models;
mod judging;
mod packages;
mod screening;
mod setup;
mod tour;
mod watchlist;
