//! The fuzzing harness and its input generators.
#![allow(unreachable_pub, reason = "test support")]

mod allocator;
pub mod cases;
pub mod documents;
pub mod mutator;
#[allow(dead_code, reason = "the unit tests share it")]
pub mod noise;
pub mod readings;
// Corrupts valid readings.
pub mod spoil;
