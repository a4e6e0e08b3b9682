//! The rule language from source text to result, including the domain's evaluator and encoding.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod encoding;
mod errors;
mod evaluation;
mod fuzz;
mod manual;
mod support;
