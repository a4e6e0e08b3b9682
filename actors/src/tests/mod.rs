//! Tests of the actors together, using fake I/O and a real ledger. Tokio's clock is paused, so time advances only when
//! all tasks are idle.

mod algorithms;
mod call_ups;
mod cluster;
mod harness;
mod lanes;
mod pass_reports;
mod policies;
mod records;
mod refused_scans;
mod repeat_passes;
mod rescans;
mod watcher;
