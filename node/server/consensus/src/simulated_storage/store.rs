//! An in-memory index store. A crash loses a random suffix of the unflushed batches.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::Random;
use crate::index::state_store::{CHECKPOINT_KEY, StateBatch, StateStore};
use crate::state::checkpoint::Checkpoint;

type KeyValueMap = BTreeMap<Vec<u8>, Vec<u8>>;
/// The values that a batch replaced.
type UndoRecord = Vec<(Vec<u8>, Option<Vec<u8>>)>;

#[derive(Debug, Default)]
struct Contents {
    keys: KeyValueMap,
    /// Total size of all keys and values.
    bytes: u64,
    /// Undo records, one for each unflushed batch.
    undo_log: Vec<UndoRecord>,
}

impl Contents {
    /// Sets or removes a key, and returns its previous value.
    fn put(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let size = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, |value| (key.len() + value.len()) as u64);
        let new_size = size(&value);
        let previous_value = match value {
            Some(value) => self.keys.insert(key.clone(), value),
            None => self.keys.remove(&key),
        };
        self.bytes = self.bytes + new_size - size(&previous_value);
        previous_value
    }
}

/// The simulated index store. Clones share its state.
#[derive(Debug, Clone, Default)]
pub struct SimulatedStore {
    contents: Arc<Mutex<Contents>>,
}

impl SimulatedStore {
    /// Simulates power loss: some of the newest unflushed batches are lost.
    pub fn crash(&self, seed: u64) {
        let mut contents = self.lock();
        let surviving_batches = Random(seed).below(contents.undo_log.len() as u64 + 1) as usize;
        for batch in contents.undo_log.split_off(surviving_batches).into_iter().rev() {
            for (key, before) in batch.into_iter().rev() {
                contents.put(key, before);
            }
        }
        contents.undo_log.clear();
    }

    /// Removes all data, as if the store's directory had been moved aside.
    pub fn clear(&self) {
        *self.lock() = Contents::default();
    }

    fn lock(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl StateStore for SimulatedStore {
    fn checkpoint(&self) -> io::Result<Option<Checkpoint>> {
        self.lock()
            .keys
            .get(CHECKPOINT_KEY)
            .map(|bytes| Checkpoint::decode(bytes))
            .transpose()
    }

    fn apply(&self, batch: StateBatch) -> io::Result<()> {
        let mut contents = self.lock();
        let checkpoint_entry = batch
            .checkpoint
            .map(|checkpoint| (CHECKPOINT_KEY.to_vec(), checkpoint.encode()));
        let mut replaced = Vec::with_capacity(batch.puts.len() + 1);
        for (key, value) in batch.puts.into_iter().chain(checkpoint_entry) {
            let before = contents.put(key.clone(), Some(value));
            replaced.push((key, before));
        }
        contents.undo_log.push(replaced);
        Ok(())
    }

    fn flush(&self) -> io::Result<()> {
        self.lock().undo_log.clear();
        Ok(())
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.lock().keys.get(key).cloned())
    }

    fn keys(&self, prefix: &[u8], from: &[u8], max: usize) -> io::Result<Vec<Vec<u8>>> {
        let contents = self.lock();
        let keys = contents.keys.range(from.to_vec()..).map(|(key, _)| key);
        Ok(keys
            .take_while(|key| key.starts_with(prefix))
            .take(max)
            .cloned()
            .collect())
    }

    fn last(&self, prefix: &[u8], end: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let contents = self.lock();
        let before = contents.keys.range(prefix.to_vec()..end.to_vec()).next_back();
        Ok(before.map(|(key, _)| key.clone()))
    }

    fn disk_bytes(&self) -> u64 {
        self.lock().bytes
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::Digest;
    use proptest::prelude::*;

    use super::*;
    use crate::index::sled_store::SledStore;

    fn batch(number: u64, puts: &[(Vec<u8>, Vec<u8>)]) -> StateBatch {
        StateBatch {
            puts: puts.to_vec(),
            checkpoint: Some(Checkpoint {
                raft_index: number,
                log_size: number * 3,
                root: Digest([number as u8; 32]),
            }),
        }
    }

    fn puts() -> impl Strategy<Value = Vec<(Vec<u8>, Vec<u8>)>> {
        let key = proptest::collection::vec(100..104_u8, 1..4);
        proptest::collection::vec((key, proptest::collection::vec(0..9_u8, 0..3)), 0..6)
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]
        #[test]
        fn queries_match_sled(batches in proptest::collection::vec(puts(), 1..5), prefix in proptest::collection::vec(100..104_u8, 1..3),
            suffix in proptest::collection::vec(100..104_u8, 0..3), max in 1..5_usize)
        {
            let folder = tempfile::tempdir().unwrap();
            let (model, sled) = (SimulatedStore::default(), SledStore::open(&folder.path().join("sled")).unwrap());
            for (number, puts) in batches.iter().enumerate() {
                model.apply(batch(number as u64, puts)).unwrap();
                sled.apply(batch(number as u64, puts)).unwrap();
            }
            let key = [prefix.clone(), suffix].concat();
            prop_assert_eq!(model.checkpoint().unwrap(), sled.checkpoint().unwrap());
            prop_assert_eq!(model.get(&key).unwrap(), sled.get(&key).unwrap());
            prop_assert_eq!(model.keys(&prefix, &key, max).unwrap(), sled.keys(&prefix, &key, max).unwrap());
            prop_assert_eq!(model.last(&prefix, &key).unwrap(), sled.last(&prefix, &key).unwrap());
        }
    }

    #[test]
    fn crash_loses_only_a_suffix_of_unflushed_batches() {
        let mut surviving_batches = std::collections::BTreeSet::new();
        for seed in 0..40 {
            let store = SimulatedStore::default();
            for number in 1..=5_u64 {
                store.apply(batch(number, &[(vec![9], vec![number as u8])])).unwrap();
                if number == 2 {
                    store.flush().unwrap();
                }
            }
            store.crash(seed);
            let last = store.checkpoint().unwrap().unwrap().raft_index;
            assert_eq!(store.get(&[9]).unwrap(), Some(vec![last as u8]), "batches are atomic");
            let stored_bytes: usize = store
                .lock()
                .keys
                .iter()
                .map(|(key, value)| key.len() + value.len())
                .sum();
            assert_eq!(store.disk_bytes(), stored_bytes as u64);
            surviving_batches.insert(last);
        }
        assert_eq!(surviving_batches, (2..=5).collect());
    }
}
