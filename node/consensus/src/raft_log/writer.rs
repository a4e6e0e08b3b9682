//! The Raft log's single writer, which implements group commit.
//!
//! The writer takes all queued changes, writes them together, syncs once and notifies the waiters, while the next batch
//! accumulates. It never waits for a batch to fill. A failed write or sync is permanent, because the state on disk is
//! then unknown.

use std::io;
use std::sync::Arc;

use crate::raft_log::contents::Position;
use crate::raft_log::files::{BLOCK, Helper, Segment, capacity, within};
use crate::raft_log::queue::{Batch, Failure, Op, WriteQueue};
use crate::raft_log::recovery::Opened;
use crate::raft_log::segment::{CONTINUES, Change, RECORDS, SegmentHeader};
use crate::raft_log::settings::LogSettings;
use crate::storage::blocking::in_place;

/// The buffer is flushed once it exceeds this size.
const PIECE: usize = 4 << 20;

pub(super) struct Writer {
    queue: Arc<WriteQueue>,
    settings: LogSettings,
    helper: Helper,
    segment: Arc<Segment>,
    /// The current segment is synced up to this offset.
    durable: u32,
    written: u32,
    /// Header checksum of the last record.
    check: u32,
    /// Bytes to be written at `write_offset`.
    buffer: Vec<u8>,
    /// Held until the current segment's first sync, when the previous segment's sync mark is updated.
    left: Option<Arc<Segment>>,
    begun: Vec<Arc<Segment>>,
}

impl Writer {
    pub(super) fn new(queue: Arc<WriteQueue>, settings: LogSettings, helper: Helper, opened: &Opened) -> Self {
        Writer {
            queue,
            settings,
            helper,
            segment: Arc::clone(&opened.newest),
            durable: opened.tail.offset,
            written: opened.tail.offset,
            check: opened.check,
            buffer: Vec::new(),
            left: None,
            begun: Vec::new(),
        }
    }

    /// Runs on a dedicated thread until the log is closed or fails.
    pub(super) fn run_on_thread(mut self) {
        let mut batch = Batch::default();
        let mut hints = true;
        loop {
            self.queue.next_on_thread(&mut batch, hints);
            hints = batch.sync;
            let done = self.batch(&mut batch);
            if !self.tell(&mut batch, done) {
                return;
            }
        }
    }

    /// Runs as an async task that does its disk I/O inline.
    pub(super) async fn run_on_task(mut self) {
        let mut batch = Batch::default();
        let mut hints = true;
        loop {
            self.queue.next_on_task(&mut batch, hints).await;
            hints = batch.sync;
            let done = in_place(|| self.batch(&mut batch)).await;
            if !self.tell(&mut batch, done) {
                return;
            }
        }
    }

    /// Sends the result to the batch's waiters and resets the batch. Returns `false` if the writer must exit.
    fn tell(&mut self, batch: &mut Batch, done: io::Result<Option<u64>>) -> bool {
        let retire = match done {
            Ok(retire) => retire,
            Err(error) => {
                let failure = Failure::of(&error);
                tracing::error!(%error, "the Raft log has failed");
                batch.fail(&failure);
                self.queue.fail(&failure);
                return false;
            }
        };
        for waiting in batch.waiting.drain(..) {
            waiting.complete(Ok(()));
        }
        let position = Position {
            segment: self.segment.number,
            offset: self.written,
        };
        let retired = self.queue.written(position, std::mem::take(&mut self.begun), retire);
        if !retired.is_empty() {
            self.helper.retire(retired);
        }
        // Preallocate only once this segment is half full, so that a lightly used log stays small.
        if u64::from(self.written) > self.segment.capacity / 2 {
            let number = self.segment.number + 1;
            self.helper.prepare(number, capacity(&self.settings, number, 0));
        }
        batch.sync = false;
        !batch.last
    }

    /// Writes a batch. If it retires segments, returns the number of the first segment that is still needed.
    fn batch(&mut self, batch: &mut Batch) -> io::Result<Option<u64>> {
        let mut retire = None;
        for op in batch.ops.drain(..) {
            match op {
                Op::Write(change, position) => {
                    let offset = self.written + self.buffer.len() as u32;
                    assert_eq!(
                        (position.segment, position.offset),
                        (self.segment.number, offset),
                        "the queued position must match the write position"
                    );
                    self.check = change.encode(&mut self.buffer, position.segment, offset, self.durable)?;
                    if self.buffer.len() > PIECE {
                        self.flush()?;
                    }
                }
                Op::Begin(header) => self.begin(*header)?,
                Op::Retire(needed) => retire = Some(needed),
            }
        }
        self.flush()?;
        if batch.sync || batch.last {
            self.sync()?;
        }
        // The log is idle or closing, so no later record will carry the durable offset.
        if !batch.sync || batch.last {
            mark(&self.segment, self.durable)?;
        }
        if batch.last {
            let path = &self.segment.path;
            self.segment
                .file
                .sync_data()
                .map_err(|error| within("cannot sync", path, error))?;
        }
        Ok(retire)
    }

    fn begin(&mut self, mut header: SegmentHeader) -> io::Result<()> {
        // The current segment must be durable before the next one is written.
        self.flush()?;
        self.sync()?;
        let next = Arc::new(self.helper.next(header.number, header.capacity)?);
        header.previous = (self.written, self.check);
        let previous = std::mem::replace(&mut self.segment, Arc::clone(&next));
        self.left = Some(previous);
        self.begun.push(next);
        (self.durable, self.written, self.check) = (0, 0, 0);
        header.encode(&mut self.buffer);
        assert_eq!(self.buffer.len(), RECORDS as usize);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.buffer.is_empty() {
            let Segment { path, file, .. } = &*self.segment;
            let end = self.written + self.buffer.len() as u32;
            // Pad to a block boundary to avoid a read-modify-write in the kernel. The padding overwrites no valid data.
            let whole = end.next_multiple_of(BLOCK as u32) - self.written;
            self.buffer.resize(whole as usize, 0);
            file.write_at(u64::from(self.written), &self.buffer)
                .map_err(|error| within("cannot write", path, error))?;
            self.written = end;
            self.buffer.clear();
            // Release excess capacity after a very large batch.
            self.buffer.shrink_to(2 * PIECE);
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if self.durable < self.written {
            let Segment { path, file, .. } = &*self.segment;
            portcullis_domain::mutant!(
                SpokenTooSoon,
                (),
                file.sync_data().map_err(|error| within("cannot sync", path, error))?,
            );
            self.durable = self.written;
            if let Some(previous) = self.left.take() {
                mark(&previous, CONTINUES)?;
            }
        }
        Ok(())
    }
}

/// Writes a segment's sync mark. The mark is only a hint, so it is not synced here.
fn mark(segment: &Segment, durable: u32) -> io::Result<()> {
    let mut mark = Vec::new();
    Change::Mark.encode(&mut mark, segment.number, 0, durable)?;
    let written = segment.file.write_at(0, &mark);
    written.map_err(|error| within("cannot write", &segment.path, error))
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Only takes effect after a panic: any other exit has already recorded a failure.
        self.queue.fail(&Failure::writer_ended());
    }
}
