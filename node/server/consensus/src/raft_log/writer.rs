//! The Raft log's single writer, which implements group commit.
//!
//! The writer takes all queued changes, writes them together, syncs once and notifies the waiters, while the next batch
//! accumulates. It never waits for a batch to fill. A failed write or sync is permanent, because the state on disk is
//! then unknown.

use std::io;
use std::sync::Arc;

use crate::raft_log::contents::Position;
use crate::raft_log::files::{BLOCK_BYTES, Segment, SegmentAllocator, file_error, segment_capacity};
use crate::raft_log::queue::{Batch, Failure, Op, WriteQueue};
use crate::raft_log::recovery::OpenedLog;
use crate::raft_log::segment::{Change, FIRST_RECORD_OFFSET, HAS_SUCCESSOR, SegmentHeader};
use crate::raft_log::settings::LogSettings;
use crate::storage::blocking::run_inline;

/// The buffer is flushed once it exceeds this size.
const WRITE_BUFFER_BYTES: usize = 4 << 20;

pub(super) struct Writer {
    queue: Arc<WriteQueue>,
    settings: LogSettings,
    allocator: SegmentAllocator,
    segment: Arc<Segment>,
    /// The current segment is synced up to this offset.
    durable_offset: u32,
    write_offset: u32,
    /// Header checksum of the last record.
    last_checksum: u32,
    /// Bytes to be written at `write_offset`.
    buffer: Vec<u8>,
    /// Held until the current segment is first synced. The previous segment is then marked as having a successor.
    previous_segment: Option<Arc<Segment>>,
    new_segments: Vec<Arc<Segment>>,
}

impl Writer {
    pub(super) fn new(
        queue: Arc<WriteQueue>,
        settings: LogSettings,
        allocator: SegmentAllocator,
        opened: &OpenedLog,
    ) -> Self {
        Writer {
            queue,
            settings,
            allocator,
            segment: Arc::clone(&opened.newest),
            durable_offset: opened.tail.offset,
            write_offset: opened.tail.offset,
            last_checksum: opened.last_checksum,
            buffer: Vec::new(),
            previous_segment: None,
            new_segments: Vec::new(),
        }
    }

    /// Runs on a dedicated thread until the log is closed or fails.
    pub(super) fn run_on_thread(mut self) {
        let mut batch = Batch::default();
        let mut flush_when_idle = true;
        loop {
            self.queue.next_batch_blocking(&mut batch, flush_when_idle);
            flush_when_idle = batch.sync;
            let result = self.write_batch(&mut batch);
            if !self.complete_batch(&mut batch, result) {
                return;
            }
        }
    }

    /// Runs as an async task that does its disk I/O inline.
    pub(super) async fn run_on_task(mut self) {
        let mut batch = Batch::default();
        let mut flush_when_idle = true;
        loop {
            self.queue.next_batch(&mut batch, flush_when_idle).await;
            flush_when_idle = batch.sync;
            let result = run_inline(|| self.write_batch(&mut batch)).await;
            if !self.complete_batch(&mut batch, result) {
                return;
            }
        }
    }

    /// Sends the result to the batch's waiters and resets the batch. Returns `false` if the writer must exit.
    fn complete_batch(&mut self, batch: &mut Batch, result: io::Result<Option<u64>>) -> bool {
        let retire_below = match result {
            Ok(retire_below) => retire_below,
            Err(error) => {
                let failure = Failure::write_failed(&error);
                tracing::error!(%error, "the Raft log has failed");
                batch.fail(&failure);
                self.queue.fail(&failure);
                return false;
            }
        };
        for waiter in batch.waiters.drain(..) {
            waiter.complete(Ok(()));
        }
        let position = Position {
            segment: self.segment.number,
            offset: self.write_offset,
        };
        let retired = self
            .queue
            .finish_batch(position, std::mem::take(&mut self.new_segments), retire_below);
        if !retired.is_empty() {
            self.allocator.retire(retired);
        }
        // Preallocate only once this segment is half full, so that a lightly used log stays small.
        if u64::from(self.write_offset) > self.segment.capacity / 2 {
            let number = self.segment.number + 1;
            self.allocator
                .prepare(number, segment_capacity(&self.settings, number, 0));
        }
        batch.sync = false;
        !batch.is_final
    }

    /// Writes a batch. If it retires segments, returns the number of the first segment that is still needed.
    fn write_batch(&mut self, batch: &mut Batch) -> io::Result<Option<u64>> {
        let mut retire_below = None;
        for op in batch.ops.drain(..) {
            match op {
                Op::Write(change, position) => {
                    let offset = self.write_offset + self.buffer.len() as u32;
                    assert_eq!(
                        (position.segment, position.offset),
                        (self.segment.number, offset),
                        "the queued position must match the write position"
                    );
                    self.last_checksum =
                        change.encode(&mut self.buffer, position.segment, offset, self.durable_offset)?;
                    if self.buffer.len() > WRITE_BUFFER_BYTES {
                        self.flush()?;
                    }
                }
                Op::StartSegment(header) => self.start_segment(*header)?,
                Op::Retire(first_needed) => retire_below = Some(first_needed),
            }
        }
        self.flush()?;
        if batch.sync || batch.is_final {
            self.sync()?;
        }
        // Each record stores how much of the segment was durable when it was written. If the log is idle or closing, no
        // further record follows, so store that offset in the sync mark at the start of the segment.
        if !batch.sync || batch.is_final {
            write_sync_mark(&self.segment, self.durable_offset)?;
        }
        if batch.is_final {
            let path = &self.segment.path;
            self.segment
                .file
                .sync_data()
                .map_err(|error| file_error("cannot sync", path, error))?;
        }
        Ok(retire_below)
    }

    fn start_segment(&mut self, mut header: SegmentHeader) -> io::Result<()> {
        // The current segment must be durable before the next one is written.
        self.flush()?;
        self.sync()?;
        let next = Arc::new(self.allocator.take_segment(header.number, header.capacity)?);
        header.previous_end = (self.write_offset, self.last_checksum);
        let previous = std::mem::replace(&mut self.segment, Arc::clone(&next));
        self.previous_segment = Some(previous);
        self.new_segments.push(next);
        (self.durable_offset, self.write_offset, self.last_checksum) = (0, 0, 0);
        header.encode(&mut self.buffer);
        assert_eq!(self.buffer.len(), FIRST_RECORD_OFFSET as usize);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.buffer.is_empty() {
            let Segment { path, file, .. } = &*self.segment;
            let end = self.write_offset + self.buffer.len() as u32;
            // Pad to a block boundary to avoid a read-modify-write in the kernel. The padding overwrites no valid data.
            let padded_len = end.next_multiple_of(BLOCK_BYTES as u32) - self.write_offset;
            self.buffer.resize(padded_len as usize, 0);
            file.write_at(u64::from(self.write_offset), &self.buffer)
                .map_err(|error| file_error("cannot write", path, error))?;
            self.write_offset = end;
            self.buffer.clear();
            // Release excess capacity after a very large batch.
            self.buffer.shrink_to(2 * WRITE_BUFFER_BYTES);
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if self.durable_offset < self.write_offset {
            let Segment { path, file, .. } = &*self.segment;
            // `mutant!` injects a deliberate bug for mutation testing. Production evaluates only the last argument.
            portcullis_domain::mutant!(
                SpokenTooSoon,
                (),
                file.sync_data()
                    .map_err(|error| file_error("cannot sync", path, error))?,
            );
            self.durable_offset = self.write_offset;
            if let Some(previous) = self.previous_segment.take() {
                write_sync_mark(&previous, HAS_SUCCESSOR)?;
            }
        }
        Ok(())
    }
}

/// Writes a segment's sync mark. The mark is only a hint, so it is not synced here.
fn write_sync_mark(segment: &Segment, durable: u32) -> io::Result<()> {
    let mut mark = Vec::new();
    Change::SyncMark.encode(&mut mark, segment.number, 0, durable)?;
    let written = segment.file.write_at(0, &mark);
    written.map_err(|error| file_error("cannot write", &segment.path, error))
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Fails the log if the writer panicked. After any other exit, the log is already marked as failed or closed,
        // and that reason is kept.
        self.queue.fail(&Failure::writer_stopped());
    }
}
