//! The fuzzing harness and its input generators.
#![allow(unreachable_pub, reason = "test support")]

mod allocator;
pub mod cases;
pub mod documents;
pub mod mutator;
pub mod noise;
pub mod readings;
// Corrupts valid readings.
pub mod spoil;
