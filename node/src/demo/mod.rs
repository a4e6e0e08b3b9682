//! `portcullis demo`: three nodes as three processes on this machine, and in this process a simulated port that talks to
//! them as real devices and a real terminal system would.

mod course;
mod drill;
mod fault;
mod installed_lane;
mod pace;
mod past;
mod past_cargo;
mod policy;
mod progress;
mod report;
mod run;
mod scanner;
mod selective;
mod showcase;
mod vessels;

pub use portcullis_local::cluster::{default_dir, key_file};
pub use run::run;
