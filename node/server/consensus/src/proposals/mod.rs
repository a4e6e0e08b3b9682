//! The write path that takes a command from any node to the Raft log.
//!
//! Commands are queued and batched. While a batch is in flight, client commands accumulate until they fill a Raft entry
//! or an in-flight batch completes. Batches therefore grow with load, and an idle node adds no delay. Commands from
//! actors are sent immediately, because the next step in a container's screening waits for each of them.
//!
//! The leader appends batches to its log, and other nodes forward them to the leader. A command that definitely had no
//! effect is retried until its deadline.
//!
//! | module | purpose |
//! |---|---|
//! | `admission` | rejects commands that need a newer cluster version |
//! | `submission` | tracks the state of each pending command |
//! | `queue` | bounds the queued and in-flight commands |
//! | `batches` | groups commands into batches |
//! | `proposer` | routes each batch |
//! | `append` | appends to the log on the leader |
//! | `forward` | forwards to the leader from other nodes |
//! | `retry` | retry policy and backoff |
//! | `command_result` | a command's result and its wire encoding |
//! | `stages` | commit latency by stage |

pub(crate) mod admission;
pub(crate) mod append;
pub(crate) mod batches;
pub(crate) mod command_result;
mod forward;
pub(crate) mod proposer;
pub(crate) mod queue;
mod retry;
pub(crate) mod stages;
mod submission;
