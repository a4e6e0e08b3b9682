//! Short fault-injection runs on clusters of real processes. `README.md` has the commands for the long ones.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod damage;
mod first_cluster;
mod kills;
mod nemesis;
mod port;
mod power;
mod syscalls;
