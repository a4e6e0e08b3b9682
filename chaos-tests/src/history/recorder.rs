//! Records a history while the clients run.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::{BarrierOrder, History, Hole, Moment, Operation, Request, Wrong};
use crate::write::Told;

/// Records the clients' operations. Clones write to the same history.
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    began: Instant,
    book: Mutex<Book>,
}

#[derive(Default)]
struct Book {
    next: u64,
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
            began: Instant::now(),
            book: Mutex::default(),
        }))
    }

    /// Returns the time since recording began.
    pub fn elapsed(&self) -> Duration {
        self.0.began.elapsed()
    }

    /// Records a request that is about to be sent. Returns the index with which to record its outcome.
    pub fn invoke(&self, client: &Arc<str>, node: u64, request: &Arc<Request>, limit: Duration) -> usize {
        let mut book = self.book();
        let invoked = self.moment(&mut book);
        book.history.operations.push(Operation {
            client: client.clone(),
            node,
            request: request.clone(),
            invoked,
            returned: None,
            limit,
            told: Told::Unknown,
        });
        book.history.operations.len() - 1
    }

    /// Records the outcome of the operation at `index`. The outcome may be unknown.
    pub fn answer(&self, place: usize, told: Told) {
        let mut book = self.book();
        let returned = self.moment(&mut book);
        if let Some(operation) = book.history.operations.get_mut(place) {
            operation.returned = Some(returned);
            operation.told = told;
        }
    }

    /// Timestamps and records a barrier order.
    pub fn order(&self, mut order: BarrierOrder) {
        let mut book = self.book();
        order.given = self.moment(&mut book);
        book.history.orders.push(order);
    }

    /// Timestamps and records an injected sensor fault.
    pub fn wrong(&self, mut wrong: Wrong) {
        let mut book = self.book();
        wrong.at = self.moment(&mut book);
        book.history.wrongs.push(wrong);
    }

    /// Records a gap in a watcher's event stream.
    pub fn hole(&self, hole: Hole) {
        self.book().history.holes.push(hole);
    }

    /// Returns a copy of the history so far.
    pub fn history(&self) -> History {
        self.book().history.clone()
    }

    /// Calls the closure with the history so far, without copying it.
    pub fn look<T>(&self, look: impl FnOnce(&History) -> T) -> T {
        look(&self.book().history)
    }

    /// Takes the history, leaving it empty.
    pub fn take(&self) -> History {
        std::mem::take(&mut self.book().history)
    }

    fn moment(&self, book: &mut Book) -> Moment {
        book.next += 1;
        Moment {
            order: book.next,
            at: self.elapsed(),
        }
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.0.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
