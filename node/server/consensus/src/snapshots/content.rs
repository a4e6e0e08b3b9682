//! Snapshot content and encoding: the ledger, its Raft log position, and a summary of the decision log. That log is
//! stored in bundle files of 4096 entries (leaves). A snapshot holds the Merkle root of each full bundle, and the
//! leaves after the last full bundle.
//!
//! ```text
//! first chunk:
//!   "PSNP"  u8 format 2  u16 group  16 bytes cluster id
//!   last log id   log id of the membership   membership         as in a log record
//!   u64 log size  32 bytes log root
//! the remaining chunks, concatenated:
//!   (log size / 4096) x 32 bytes root of a full bundle
//!   (log size % 4096) x (u32 length, leaf)
//!   ledger in canonical bytes, to the end
//! ```
//! Integers are big-endian; [`crate::snapshots::chunks`] defines the chunks. The reader validates the bundle roots and
//! leaves against the ledger's log root.

use std::io;

use bytes::{Buf, BufMut, Bytes};
use portcullis_domain::codec;
use portcullis_domain::id::{ClusterId, Digest};
use portcullis_ledger::Ledger;

use crate::decision_log::bundle::BUNDLE_LEAVES;
use crate::decision_log::log_size_and_root;
use crate::decision_log::merkle;
use crate::raft_log::record::{get_log_id, get_membership, put_log_id, put_membership};
use crate::raft_log::types::{GROUP, LogId, SnapshotMeta, StoredMembership};
use crate::snapshots::chunks::{ChunkReader, ChunkWriter};
use crate::storage::encoding::{ensure_consumed, get_array, get_bytes, invalid, truncated_field};

const MAGIC: &[u8; 4] = b"PSNP";
const FORMAT: u8 = 2;

/// The content of a snapshot.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotContent {
    pub(crate) last_log_id: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) ledger: Ledger,
    /// Merkle roots of all full bundles of the decision log.
    pub(crate) bundle_roots: Vec<Digest>,
    /// The leaves after the last full bundle.
    pub(crate) unbundled_leaves: Vec<Bytes>,
}

/// The reason why this node cannot load a snapshot file.
#[derive(Debug)]
pub(crate) enum LoadError {
    /// The file is corrupt.
    Damaged(io::Error),
    /// The file is intact, but this binary cannot decode it.
    Version(String),
    /// The file is intact, but belongs to another cluster.
    ForeignCluster(ClusterId),
    /// Reading the file failed.
    Disk(io::Error),
}

impl From<io::Error> for LoadError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::InvalidData => LoadError::Damaged(error),
            _ => LoadError::Disk(error),
        }
    }
}

impl SnapshotContent {
    /// The state before the first entry.
    pub(crate) fn empty() -> Self {
        SnapshotContent {
            last_log_id: None,
            membership: StoredMembership::default(),
            ledger: Ledger::new(),
            bundle_roots: Vec::new(),
            unbundled_leaves: Vec::new(),
        }
    }

    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.last_log_id,
            last_membership: self.membership.clone(),
        }
    }

    /// Writes and syncs the snapshot. Buffers one copy of the encoded ledger in memory.
    pub(crate) fn write(&self, mut out: ChunkWriter<'_>, cluster: ClusterId) -> io::Result<()> {
        let (size, root) = log_size_and_root(&self.ledger);
        self.verify_log_root(size, &root)?;
        let mut header = Vec::with_capacity(1024);
        header.put_slice(MAGIC);
        header.put_u8(FORMAT);
        header.put_u16(GROUP);
        header.put_slice(&cluster.0);
        put_log_id(&mut header, self.last_log_id.as_ref());
        put_log_id(&mut header, self.membership.log_id().as_ref());
        put_membership(&mut header, self.membership.membership());
        header.put_u64(size);
        header.put_slice(&root.0);
        out.write(&header)?;
        out.end_chunk()?;
        for root in &self.bundle_roots {
            out.write(&root.0)?;
        }
        for leaf in &self.unbundled_leaves {
            out.write(&(leaf.len() as u32).to_be_bytes())?;
            out.write(leaf)?;
        }
        out.write(&codec::to_bytes(&self.ledger))?;
        out.finish()
    }

    /// Reads and validates a snapshot. Buffers one copy of the file in addition to the decoded content.
    pub(crate) fn read(mut reader: ChunkReader, cluster: ClusterId) -> Result<Self, LoadError> {
        let length = reader.file_len()?;
        let Some(header) = reader.next_chunk()? else {
            return Err(LoadError::Damaged(invalid("it is empty")));
        };
        let mut body = Vec::with_capacity(length);
        while let Some(chunk) = reader.next_chunk()? {
            body.extend_from_slice(&chunk);
        }
        // The checksums are valid, so any decoding error from here on indicates a version mismatch.
        let incompatible = |error: io::Error| LoadError::Version(error.to_string());
        let mut rest = header;
        let magic = rest.split_to(rest.len().min(MAGIC.len()));
        if &magic[..] != MAGIC {
            return Err(LoadError::Version("it is not a snapshot".to_owned()));
        }
        let format = rest.try_get_u8().map_err(truncated_field).map_err(incompatible)?;
        if format != FORMAT {
            return Err(LoadError::Version(format!(
                "it has format {format}, but this binary supports {FORMAT}"
            )));
        }
        let group = rest.try_get_u16().map_err(truncated_field).map_err(incompatible)?;
        if group != GROUP {
            return Err(LoadError::Version(format!("it belongs to group {group}")));
        }
        let found = ClusterId(get_array(&mut rest).map_err(incompatible)?);
        if found != cluster {
            return Err(LoadError::ForeignCluster(found));
        }
        Self::decode(rest, body.into()).map_err(incompatible)
    }

    fn decode(mut header: Bytes, mut body: Bytes) -> io::Result<Self> {
        let last_log_id = get_log_id(&mut header)?;
        let membership_log_id = get_log_id(&mut header)?;
        let membership = get_membership(&mut header)?;
        let size = header.try_get_u64().map_err(truncated_field)?;
        let root = Digest(get_array(&mut header)?);
        ensure_consumed(&header, "the snapshot header")?;

        let mut bundle_roots = Vec::new();
        for _ in 0..size / BUNDLE_LEAVES {
            bundle_roots.push(Digest(get_array(&mut body)?));
        }
        let mut unbundled_leaves = Vec::new();
        for _ in 0..size % BUNDLE_LEAVES {
            // Copied, so that a few leaves do not hold the whole file in memory.
            unbundled_leaves.push(Bytes::copy_from_slice(&get_bytes(&mut body)?));
        }
        let ledger: Ledger = codec::from_bytes(&body).map_err(|error| invalid(format!("invalid ledger: {error}")))?;
        if log_size_and_root(&ledger) != (size, root) {
            return Err(invalid("its ledger does not match the recorded log size and root"));
        }
        let content = SnapshotContent {
            last_log_id,
            membership: StoredMembership::new(membership_log_id, membership),
            ledger,
            bundle_roots,
            unbundled_leaves,
        };
        content.verify_log_root(size, &root)?;
        Ok(content)
    }

    /// Verifies that the bundle roots and leaves match the ledger's log size and root.
    fn verify_log_root(&self, size: u64, root: &Digest) -> io::Result<()> {
        let count = self.bundle_roots.len() as u64 * BUNDLE_LEAVES + self.unbundled_leaves.len() as u64;
        if count != size || merkle::log_root(&self.bundle_roots, &self.unbundled_leaves) != *root {
            return Err(invalid(format!(
                "its {} bundles and {} leaves are not the decision log of {size} entries that its ledger has written",
                self.bundle_roots.len(),
                self.unbundled_leaves.len()
            )));
        }
        Ok(())
    }
}
