//! Integration tests for loading and validating config files.
#![allow(clippy::unwrap_used, reason = "a test that cannot write its file fails")]

mod common;
mod examples;
mod layers;
mod port_files;
mod reference;
mod refusals;
