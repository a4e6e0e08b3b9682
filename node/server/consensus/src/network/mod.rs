//! Node-to-node networking: peer identity, connections and the Raft transport.
//!
//! | module | purpose |
//! |---|---|
//! | `peers` | one connection per node and traffic class; identity checks on incoming requests |
//! | `raft_client` | sends openraft's entries, votes and snapshots |
//! | `messages` | converts between openraft's types and `raft.proto` |
//! | `leadership` | the current leader and member addresses |

pub(crate) mod leadership;
pub(crate) mod messages;
pub(crate) mod peers;
pub(crate) mod raft_client;
