//! The replicated state machine: applies committed entries to a replica's ledger and takes snapshots of it.
//!
//! | file | purpose |
//! |---|---|
//! | `state_machine` | implements openraft's state machine: applies entries and returns outcomes |
//! | `replica` | state shared between the apply task and readers |
//! | `current_ledger` | the mutable ledger, with immutable views on demand |
//! | `draws` | proves and verifies random draws outside the ledger's lock |
//! | `checkpoint` | a replica's position: Raft index, decision log size and root |
//! | `members` | the applied Raft membership |
//! | `roots` | detects divergence between replicas' logs |
//! | `replay_check` | verifies that replay after a restart reproduces the earlier log |
//! | `snapshotting` | schedules snapshots |
//! | `purge` | removes Raft log entries that snapshots cover |

pub(crate) mod checkpoint;
pub(crate) mod current_ledger;
pub(crate) mod draws;
pub(crate) mod members;
#[cfg(test)]
mod openraft_suite;
pub(crate) mod purge;
pub(crate) mod replay_check;
pub(crate) mod replica;
pub(crate) mod roots;
pub(crate) mod snapshotting;
pub(crate) mod state_machine;
