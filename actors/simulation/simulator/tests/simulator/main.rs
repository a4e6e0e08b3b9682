//! Integration tests for the port simulator: traffic, sensor responses, and the interpreters' results on simulated
//! readings.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod common;
mod determinism;
mod golden;
mod initial_policy;
mod magnetic_noise;
mod plan;
mod quantum;
mod radiography;
mod radiography_families;
mod realistic_cargo;
mod responses;
mod trace;
mod weighbridge_and_ocr;
