//! Transfers snapshots, bundles and blobs to replicas that are missing them.
//!
//! | module | purpose |
//! |---|---|
//! | `fetch` | downloads decision log bundles and blobs from peers |
//! | `entries` | reads the decision log, fetching missing bundles on demand |
//! | `receive_snapshot` | receives and installs the leader's snapshot |
//! | `send_bundles` | streams bundles to a peer |

pub(crate) mod entries;
pub(crate) mod fetch;
pub(crate) mod receive_snapshot;
pub(crate) mod send_bundles;
