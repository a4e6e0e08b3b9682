//! A replica's position in the Raft log and the decision log.

use std::io;

use bytes::{Buf, BufMut};
use portcullis_domain::id::Digest;

use crate::storage::encoding::{ensure_consumed, truncated_field};

/// A position of the state machine. Used for its current position, and for the position that the index store has
/// reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checkpoint {
    /// Index of the last Raft entry applied.
    pub raft_index: u64,
    /// Number of entries in the decision log after that Raft entry.
    pub log_size: u64,
    /// Merkle root of the decision log at that size.
    pub root: Digest,
}

impl Checkpoint {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(48);
        out.put_u64(self.raft_index);
        out.put_u64(self.log_size);
        out.put_slice(&self.root.0);
        out
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> io::Result<Self> {
        let raft_index = bytes.try_get_u64().map_err(truncated_field)?;
        let log_size = bytes.try_get_u64().map_err(truncated_field)?;
        let mut root = [0; 32];
        bytes.try_copy_to_slice(&mut root).map_err(truncated_field)?;
        ensure_consumed(&bytes, "checkpoint")?;
        Ok(Checkpoint {
            raft_index,
            log_size,
            root: Digest(root),
        })
    }
}
