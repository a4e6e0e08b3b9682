//! Integration tests of the detectors: sample files, faulty devices and fuzzed input.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod blind_portals;
mod declarations;
mod faults;
mod hostile_documents;
mod hostile_readings;
mod indicators;
mod spectra;
mod spectra_rates;
mod support;
#[path = "../../src/test_data.rs"]
mod test_data;
mod windows;
