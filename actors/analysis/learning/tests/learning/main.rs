//! Integration tests for training and evaluating models and policies on labelled data.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod imaging;
mod locating;
mod outcomes;
mod policies;
mod public_declarations;
mod real_scans;
mod recorded_files;
mod risk;
mod shipments;
mod site_images;
mod spreadsheets;
mod structures;
mod worlds;
