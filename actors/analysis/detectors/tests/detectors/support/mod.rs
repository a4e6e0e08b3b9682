//! The fuzzing harness, and the input generators that it shares with the benchmarks.
#![allow(unreachable_pub, dead_code, reason = "some modules are shared with the benchmarks")]

mod allocator;
pub mod cases;
#[path = "../../../benches/support/documents.rs"]
pub mod documents;
pub mod mutator;
#[path = "../../../benches/support/noise.rs"]
pub mod noise;
#[path = "../../../benches/support/readings.rs"]
pub mod readings;
// Corrupts valid readings.
pub mod spoil;
