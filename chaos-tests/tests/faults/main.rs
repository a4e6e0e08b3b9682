//! Short fault-injection runs on clusters of real processes. `README.md` has the commands for the long ones.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod damage;
mod first_cluster;
mod kills;
mod nemesis;
mod port;
mod power;
mod syscalls;
