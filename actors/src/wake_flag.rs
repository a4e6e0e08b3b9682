//! Coalesces wake-ups, so that at most one is queued per actor.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use portcullis_domain::id::InspectionNo;

/// Records whether a wake-up is queued for an actor, and which inspections have changed since it handled the last one.
#[derive(Debug, Default)]
pub(crate) struct WakeFlag {
    raised: AtomicBool,
    /// Bounded by the number of open inspections.
    changed: Mutex<BTreeSet<InspectionNo>>,
}

impl WakeFlag {
    /// Adds `changed` and raises the flag. Returns `true` if it was not yet raised; the caller must then send a
    /// wake-up.
    pub(crate) fn raise(&self, changed: &[InspectionNo]) -> bool {
        if !changed.is_empty() {
            self.changed
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .extend(changed);
        }
        !self.raised.swap(true, Ordering::AcqRel)
    }

    /// Clears the flag and returns the accumulated changes. Read the ledger after this call, never before, or a change
    /// may be missed.
    pub(crate) fn take(&self) -> BTreeSet<InspectionNo> {
        self.raised.store(false, Ordering::Release);
        std::mem::take(&mut *self.changed.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
