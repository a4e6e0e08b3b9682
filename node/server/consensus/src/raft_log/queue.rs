//! State shared between callers and the writer: the in-memory log and the queue of unwritten changes.
//!
//! The lock is never held during disk I/O. Each change is assigned its file position when it is queued, so the writer
//! does not have to report positions back.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::storage::IOFlushed;
use tokio::sync::{Notify, oneshot};

use crate::raft_log::contents::{LogContents, Position};
use crate::raft_log::files::{LogDir, Segment, segment_capacity};
use crate::raft_log::recovery::OpenedLog;
use crate::raft_log::segment::{Change, FIRST_RECORD_OFFSET, SegmentHeader};
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{LogId, TypeConfig};
use crate::storage::blocking::Blocking;
use crate::storage::remedy::remedy;

/// After this much idle time, the writer writes the changes that need no sync, such as the commit hint.
const IDLE_FLUSH_DELAY: Duration = Duration::from_millis(20);

/// An operation for the writer.
pub(super) enum Op {
    Write(Change, Position),
    /// Switch to a new segment.
    StartSegment(Box<SegmentHeader>),
    /// Recycle or delete the segments below this number, once all earlier operations are durable.
    Retire(u64),
}

/// A caller that is waiting for a sync.
pub(super) enum Waiter {
    Append(IOFlushed<TypeConfig>),
    Vote(oneshot::Sender<io::Result<()>>),
}

impl Waiter {
    pub(super) fn complete(self, result: io::Result<()>) {
        match self {
            Waiter::Append(callback) => callback.io_completed(result),
            // The receiver is gone if the node is stopping.
            Waiter::Vote(sender) => drop(sender.send(result)),
        }
    }
}

/// Operations that the writer processes together.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) ops: Vec<Op>,
    pub(super) waiters: Vec<Waiter>,
    /// Whether the batch must be synced.
    pub(super) sync: bool,
    /// Whether the writer must exit after this batch.
    pub(super) is_final: bool,
}

impl Batch {
    pub(super) fn fail(&mut self, failure: &Failure) {
        for waiter in self.waiters.drain(..) {
            waiter.complete(Err(failure.error()));
        }
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        // Do not leave waiters hanging if the writer panics.
        self.fail(&Failure::writer_stopped());
    }
}

/// The error that every call returns once the log has failed or been closed.
#[derive(Clone)]
pub(super) struct Failure {
    pub(super) kind: io::ErrorKind,
    pub(super) reason: String,
}

impl Failure {
    pub(super) fn write_failed(error: &io::Error) -> Self {
        Failure {
            kind: error.kind(),
            reason: format!(
                "the Raft log is closed after a failed write: {error}; {}",
                remedy(error)
            ),
        }
    }

    pub(super) fn writer_stopped() -> Self {
        Failure {
            kind: io::ErrorKind::Other,
            reason: "the Raft log writer has stopped".to_owned(),
        }
    }

    fn closed() -> Self {
        Failure {
            kind: io::ErrorKind::Other,
            reason: "the Raft log has been closed".to_owned(),
        }
    }

    pub(super) fn error(&self) -> io::Error {
        io::Error::new(self.kind, self.reason.clone())
    }
}

/// The state protected by the `WriteQueue` lock.
pub(super) struct QueueState {
    pub(super) contents: LogContents,
    /// Position of the next record.
    tail: Position,
    /// Capacity of the tail segment in bytes.
    capacity: u64,
    pub(super) segments: BTreeMap<u64, Arc<Segment>>,
    /// The latest committed id reported by openraft. Written along with the next change.
    pub(super) commit_hint: Option<LogId>,
    batch: Batch,
    settings: LogSettings,
    writer_idle: bool,
    failure: Option<Failure>,
}

impl QueueState {
    pub(super) fn new(settings: LogSettings, opened: &OpenedLog) -> Self {
        QueueState {
            commit_hint: opened.contents.committed,
            contents: opened.contents.clone(),
            tail: opened.tail,
            capacity: opened.newest.capacity,
            segments: opened.segments.clone(),
            batch: Batch::default(),
            settings,
            writer_idle: false,
            failure: None,
        }
    }

    /// Queues a change, which is immediately visible to readers.
    pub(super) fn push(&mut self, change: Change) -> io::Result<()> {
        if self.commit_hint > self.contents.committed
            && let Some(committed) = self.commit_hint
        {
            self.enqueue_at_tail(Change::Committed(committed))?;
        }
        self.enqueue_at_tail(change)
    }

    fn enqueue_at_tail(&mut self, change: Change) -> io::Result<()> {
        let length = change.len()?;
        if u64::from(self.tail.offset) + u64::from(length) > self.capacity {
            let number = self.tail.segment + 1;
            self.capacity = segment_capacity(&self.settings, number, length);
            self.tail = Position {
                segment: number,
                offset: FIRST_RECORD_OFFSET,
            };
            let header = self.contents.header(number, self.capacity);
            self.batch.ops.push(Op::StartSegment(Box::new(header)));
        }
        self.contents.apply(&change, self.tail)?;
        self.batch.ops.push(Op::Write(change, self.tail));
        self.tail.offset += length;
        Ok(())
    }

    /// Queues the retirement of fully purged segments, and requests a sync if there are any.
    pub(super) fn retire_purged_segments(&mut self) {
        let first_needed = self.contents.first_segment().unwrap_or(self.tail.segment);
        if self
            .segments
            .first_key_value()
            .is_some_and(|(first, _)| *first < first_needed)
        {
            self.batch.ops.push(Op::Retire(first_needed));
            self.batch.sync = true;
        }
    }

    /// Requests a sync of all queued changes, after which `waiter` is notified.
    pub(super) fn request_sync(&mut self, waiter: Waiter) {
        self.batch.waiters.push(waiter);
        self.batch.sync = true;
    }

    fn take_batch(&mut self, into: &mut Batch) {
        if !self.batch.sync
            && self.commit_hint > self.contents.committed
            && let Some(committed) = self.commit_hint
        {
            // This small record cannot exceed the format's limits, and an error would only lose a hint.
            let _ = self.enqueue_at_tail(Change::Committed(committed));
        }
        let is_final = self.batch.is_final;
        std::mem::swap(&mut self.batch, into);
        self.batch.is_final = is_final;
    }

    fn is_batch_ready(&self) -> bool {
        self.batch.sync || self.batch.is_final
    }
}

/// Guards the shared state and wakes the writer when there is work.
pub(super) struct WriteQueue {
    state: Mutex<QueueState>,
    pub(super) folder: Arc<LogDir>,
    blocking: Blocking,
    cache_bytes: usize,
    wake_thread: Condvar,
    wake_task: Notify,
}

impl WriteQueue {
    pub(super) fn new(state: QueueState, folder: Arc<LogDir>, blocking: Blocking) -> Self {
        WriteQueue {
            cache_bytes: state.settings.cache_bytes,
            state: Mutex::new(state),
            folder,
            blocking,
            wake_thread: Condvar::new(),
            wake_task: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, QueueState> {
        // Poisoning can be ignored. If the `Writer` panics, dropping it marks the log as failed. All other callers
        // update the state in single steps, so a panic cannot leave it half updated.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a closure under the lock, without waking the writer. Fails if the log has failed or is closed.
    pub(super) fn with_state<T>(&self, action: impl FnOnce(&mut QueueState) -> T) -> io::Result<T> {
        let mut state = self.state();
        match &state.failure {
            Some(failure) => Err(failure.error()),
            None => Ok(action(&mut state)),
        }
    }

    /// Runs `change` under the lock and wakes the writer if needed. An error fails the log permanently, because the
    /// change may be partly queued.
    pub(super) fn modify<T>(&self, change: impl FnOnce(&mut QueueState) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.state();
        if let Some(failure) = &state.failure {
            return Err(failure.error());
        }
        let result = change(&mut state);
        if let Err(error) = &result {
            state.failure = Some(Failure::write_failed(error));
        }
        let wake = state.writer_idle && state.is_batch_ready();
        if wake {
            state.writer_idle = false;
        }
        drop(state);
        if wake {
            self.wake();
        }
        result
    }

    fn wake(&self) {
        match self.blocking {
            Blocking::Threads => self.wake_thread.notify_one(),
            Blocking::Inline => self.wake_task.notify_one(),
        }
    }

    /// Signals the writer to drain the queue and exit. Later calls fail.
    pub(super) fn close(&self) {
        let mut state = self.state();
        state.batch.is_final = true;
        state.failure.get_or_insert_with(Failure::closed);
        state.writer_idle = false;
        drop(state);
        self.wake();
    }

    /// Fails the log and all queued waiters. Only the first failure is recorded.
    pub(super) fn fail(&self, failure: &Failure) {
        let mut state = self.state();
        state.failure.get_or_insert_with(|| failure.clone());
        let mut batch = std::mem::take(&mut state.batch);
        drop(state);
        batch.fail(failure);
    }

    /// Called by the writer after writing up to `written`. Registers new segments, trims the cache, and returns the
    /// segments to retire.
    pub(super) fn finish_batch(
        &self,
        written: Position,
        new_segments: Vec<Arc<Segment>>,
        retire_below: Option<u64>,
    ) -> Vec<Arc<Segment>> {
        let mut state = self.state();
        for segment in new_segments {
            state.segments.insert(segment.number, segment);
        }
        state.contents.evict(self.cache_bytes, written);
        match retire_below {
            None => Vec::new(),
            Some(first_needed) => {
                let kept = state.segments.split_off(&first_needed);
                std::mem::replace(&mut state.segments, kept).into_values().collect()
            }
        }
    }

    /// Blocks until a batch is ready and moves it into `batch`. With `flush_when_idle`, waits for at most
    /// `IDLE_FLUSH_DELAY`, and then takes the queued changes even though none of them needs a sync.
    pub(super) fn next_batch_blocking(&self, batch: &mut Batch, flush_when_idle: bool) {
        let mut state = self.state();
        while !state.is_batch_ready() {
            state.writer_idle = true;
            if flush_when_idle {
                let waited = self
                    .wake_thread
                    .wait_timeout(state, IDLE_FLUSH_DELAY)
                    .unwrap_or_else(PoisonError::into_inner);
                state = waited.0;
                if waited.1.timed_out() {
                    break;
                }
            } else {
                state = self.wake_thread.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
        }
        state.writer_idle = false;
        state.take_batch(batch);
    }

    /// The async equivalent of `next_batch_blocking`.
    pub(super) async fn next_batch(&self, batch: &mut Batch, flush_when_idle: bool) {
        loop {
            {
                let mut state = self.state();
                if state.is_batch_ready() {
                    state.writer_idle = false;
                    return state.take_batch(batch);
                }
                state.writer_idle = true;
            }
            if !flush_when_idle {
                self.wake_task.notified().await;
            } else if tokio::time::timeout(IDLE_FLUSH_DELAY, self.wake_task.notified())
                .await
                .is_err()
            {
                return self.state().take_batch(batch);
            }
        }
    }
}
