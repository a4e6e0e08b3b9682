//! End-to-end tests of the rule language, including the domain crate's evaluator and encoding.
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod encoding;
mod errors;
mod evaluation;
mod fuzz;
mod manual;
mod support;
