//! A replica's ledger. Only the apply task mutates it; readers get immutable views on demand.
//!
//! While no view is held, the ledger's maps are mutated in place. A held view forces copy-on-write of each part of a
//! map that changes. Views are therefore created lazily, and shared by all readers until the next entry is applied.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;

use crate::decision_log::log_size_and_root;
use crate::raft_log::types::LogId;
use crate::state::checkpoint::Checkpoint;

/// An immutable view of the ledger after one Raft entry. Cheap, but drop it promptly to avoid copy-on-write.
#[derive(Debug, Clone)]
pub struct View {
    /// The committed state.
    pub ledger: Arc<Ledger>,
    /// Index of the last applied Raft entry, or 0 if there is none.
    pub raft_index: u64,
    /// Number of entries in the decision log.
    pub log_size: u64,
    /// Merkle root of the decision log.
    pub root: Digest,
}

/// The ledger and a lazily created view of it.
#[derive(Debug)]
pub(crate) struct CurrentLedger {
    state: Mutex<LedgerState>,
}

#[derive(Debug)]
struct LedgerState {
    ledger: Ledger,
    raft_index: u64,
    view: Option<Arc<View>>,
}

impl CurrentLedger {
    pub(crate) fn new(ledger: Ledger, last_applied: Option<LogId>) -> Self {
        let state = LedgerState {
            ledger,
            raft_index: raft_index(last_applied),
            view: None,
        };
        Self {
            state: Mutex::new(state),
        }
    }

    /// Returns a view of the current state.
    pub(crate) fn view(&self) -> Arc<View> {
        let mut state = self.lock();
        if let Some(view) = &state.view {
            return Arc::clone(view);
        }
        let Checkpoint {
            raft_index,
            log_size,
            root,
        } = state.checkpoint();
        let view = Arc::new(View {
            ledger: Arc::new(state.ledger.clone()),
            raft_index,
            log_size,
            root,
        });
        state.view = Some(Arc::clone(&view));
        view
    }

    /// Returns the current log position.
    pub(crate) fn checkpoint(&self) -> Checkpoint {
        self.lock().checkpoint()
    }

    /// Reads the ledger without creating a view. Blocks the apply task while `read` runs.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&Ledger) -> T) -> T {
        read(&self.lock().ledger)
    }

    /// Returns a point-in-time copy of the ledger.
    pub(crate) fn clone_ledger(&self) -> Ledger {
        self.lock().ledger.clone()
    }

    /// Applies one Raft entry atomically, blocking readers meanwhile.
    pub(crate) fn update<T>(&self, last_applied: Option<LogId>, change: impl FnOnce(&mut Ledger) -> T) -> T {
        let mut state = self.lock();
        // Drop the cached view first, so that it does not force copy-on-write.
        state.view = None;
        let result = change(&mut state.ledger);
        state.raft_index = raft_index(last_applied);
        result
    }

    /// Replaces the ledger. Returns the old one, so that the caller can drop it elsewhere: dropping a large ledger is
    /// slow.
    pub(crate) fn replace(&self, ledger: Ledger, last_applied: Option<LogId>) -> Ledger {
        self.update(last_applied, |current| std::mem::replace(current, ledger))
    }

    fn lock(&self) -> MutexGuard<'_, LedgerState> {
        // Ignoring poisoning cannot hide a half-applied change: entries are applied in a single task, and openraft
        // stops the node if that task panics.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LedgerState {
    fn checkpoint(&self) -> Checkpoint {
        let (log_size, root) = log_size_and_root(&self.ledger);
        Checkpoint {
            raft_index: self.raft_index,
            log_size,
            root,
        }
    }
}

fn raft_index(last_applied: Option<LogId>) -> u64 {
    last_applied.map_or(0, |id| id.index)
}
