//! The actors together, on fake ports over a real ledger, with time that passes only when nobody has anything to do.

mod algorithms;
mod cluster;
mod lanes;
mod pass_reports;
mod policies;
mod port;
mod refused_scans;
mod repeat_passes;
mod second_looks;
mod waking;
