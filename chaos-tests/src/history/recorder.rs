//! Records a history while the clients run.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::{BarrierOrder, EventGap, History, Moment, Operation, Request, SensorFaultEvent};
use crate::write::CallOutcome;

/// Records the clients' operations. Clones write to the same history.
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    started_at: Instant,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    counter: u64,
    history: History,
}

impl Default for Recorder {
    fn default() -> Self {
        Self::new()
    }
}

impl Recorder {
    /// Starts an empty history.
    pub fn new() -> Self {
        Self(Arc::new(Inner {
            started_at: Instant::now(),
            state: Mutex::default(),
        }))
    }

    /// Returns the time since recording began.
    pub fn elapsed(&self) -> Duration {
        self.0.started_at.elapsed()
    }

    /// Records a request that is about to be sent. Returns the index with which to record its outcome.
    pub fn invoke(&self, client: &Arc<str>, node: u64, request: &Arc<Request>, timeout: Duration) -> usize {
        let mut state = self.lock_state();
        let invoked = self.next_moment(&mut state);
        state.history.operations.push(Operation {
            client: client.clone(),
            node,
            request: request.clone(),
            invoked,
            returned: None,
            limit: timeout,
            // The outcome is unknown until `complete` records it.
            told: CallOutcome::Unknown,
        });
        state.history.operations.len() - 1
    }

    /// Records the outcome of the operation at `index`. The outcome may be unknown.
    pub fn complete(&self, index: usize, outcome: CallOutcome) {
        let mut state = self.lock_state();
        let returned = self.next_moment(&mut state);
        if let Some(operation) = state.history.operations.get_mut(index) {
            operation.returned = Some(returned);
            operation.told = outcome;
        }
    }

    /// Timestamps and records a barrier order.
    pub fn record_barrier_order(&self, mut order: BarrierOrder) {
        let mut state = self.lock_state();
        order.given = self.next_moment(&mut state);
        state.history.orders.push(order);
    }

    /// Timestamps and records an injected sensor fault.
    pub fn record_sensor_fault(&self, mut fault: SensorFaultEvent) {
        let mut state = self.lock_state();
        fault.at = self.next_moment(&mut state);
        let sensor_faults = &mut state.history.wrongs;
        sensor_faults.push(fault);
    }

    /// Records a gap in a watcher's event stream.
    pub fn record_gap(&self, gap: EventGap) {
        self.lock_state().history.holes.push(gap);
    }

    /// Returns a copy of the history so far.
    pub fn history(&self) -> History {
        self.lock_state().history.clone()
    }

    /// Calls the closure with the history so far, without copying it.
    pub fn with_history<T>(&self, inspect: impl FnOnce(&History) -> T) -> T {
        inspect(&self.lock_state().history)
    }

    /// Takes the history, leaving it empty.
    pub fn take(&self) -> History {
        std::mem::take(&mut self.lock_state().history)
    }

    fn next_moment(&self, state: &mut State) -> Moment {
        state.counter += 1;
        Moment {
            order: state.counter,
            at: self.elapsed(),
        }
    }

    fn lock_state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
