//! The storage interface for indexes. All of its data can be rebuilt from the decision log.
//!
//! There is a single key space, so that a batch and its checkpoint are written atomically. Integers are big-endian.
//! ```text
//! 'c'                                 checkpoint
//! 'n'                                 u64 number of indexed entries
//! 'i' u64 inspection                  posting list, see `crate::index::by_inspection`
//! 'k' container 0x00 u64 inspection   empty; the key links a container to an inspection
//! 't' u64 log time u64 entry          empty; the key records the time of a bundle's first entry
//! ```

use std::fmt;
use std::io;

use bytes::BufMut;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Timestamp;

use crate::state::checkpoint::Checkpoint;
use crate::storage::encoding::invalid;

/// A set of writes that is applied atomically.
#[derive(Debug, Default)]
pub struct StateBatch {
    /// Key-value pairs to insert or overwrite.
    pub puts: Vec<(Vec<u8>, Vec<u8>)>,
    /// The log position after this batch, if the Merkle root at that position is known.
    pub checkpoint: Option<Checkpoint>,
}

/// An ordered key-value store. All methods block.
pub trait StateStore: fmt::Debug + Send + Sync + 'static {
    /// Returns the latest checkpoint, if any.
    fn checkpoint(&self) -> io::Result<Option<Checkpoint>>;
    /// Applies a batch atomically.
    fn apply(&self, batch: StateBatch) -> io::Result<()>;
    /// Makes all applied batches durable.
    fn flush(&self) -> io::Result<()>;
    /// Returns the value of `key`.
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>>;
    /// Returns up to `max` keys with `prefix`, in ascending order starting at `from`.
    fn keys(&self, prefix: &[u8], from: &[u8], max: usize) -> io::Result<Vec<Vec<u8>>>;
    /// Returns the greatest key with `prefix` that is less than `end`.
    fn last(&self, prefix: &[u8], end: &[u8]) -> io::Result<Option<Vec<u8>>>;
    /// Returns the size on disk in bytes.
    fn disk_bytes(&self) -> u64;
}

pub(crate) const CHECKPOINT_KEY: &[u8] = b"c";
pub(crate) const INDEXED_COUNT_KEY: &[u8] = b"n";
pub(crate) const INSPECTION_PREFIX: &[u8] = b"i";
pub(crate) const TIME_PREFIX: &[u8] = b"t";
const CONTAINER_TAG: u8 = b'k';

/// Returns the key of an inspection's posting list.
pub(crate) fn inspection_key(inspection: u64) -> Vec<u8> {
    let mut key = INSPECTION_PREFIX.to_vec();
    key.put_u64(inspection);
    key
}

/// Returns a container's key prefix, to be followed by an inspection number. The prefix ends in a zero byte, which
/// never occurs in a container number.
pub(crate) fn container_prefix(container: &EquipmentId) -> Vec<u8> {
    let text = container.as_str();
    let mut key = Vec::with_capacity(text.len() + 10);
    key.put_u8(CONTAINER_TAG);
    key.put_slice(text.as_bytes());
    key.put_u8(0);
    key
}

/// Returns a timestamp's key prefix, to be followed by an entry number.
pub(crate) fn time_prefix(at: Timestamp) -> Vec<u8> {
    let mut key = TIME_PREFIX.to_vec();
    key.put_u64(at.0);
    key
}

/// Builds a key by appending `number` to `prefix`.
pub(crate) fn numbered_key(mut prefix: Vec<u8>, number: u64) -> Vec<u8> {
    prefix.put_u64(number);
    prefix
}

/// Parses the trailing `u64` of a key.
pub(crate) fn number_at_end(key: &[u8]) -> io::Result<u64> {
    key.last_chunk()
        .map(|bytes| u64::from_be_bytes(*bytes))
        .ok_or_else(|| invalid("an index key is shorter than its number"))
}

/// Returns the number of entries that `store` has indexed.
pub(crate) fn indexed_count(store: &dyn StateStore) -> io::Result<u64> {
    store
        .get(INDEXED_COUNT_KEY)?
        .map_or(Ok(0), |value| number_at_end(&value))
}
