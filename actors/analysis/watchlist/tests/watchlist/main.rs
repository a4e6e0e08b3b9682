//! Tests of the public API. All names in the fixtures are invented.

#![allow(clippy::unwrap_used, reason = "tests")]

mod cells;
mod chance;
mod fixtures;
mod fuzz;
mod matching;
mod readers;
mod unread;
