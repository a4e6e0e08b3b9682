//! Receives a snapshot from the leader and installs it.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::Snapshot;
use portcullis_proto::internal::v1 as pb;
use tokio::sync::mpsc;
use tokio::time::{interval, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use crate::network::messages;
use crate::raft_log::types::Vote;
use crate::snapshots::SnapshotFile;
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;
use crate::storage::disk::Disk;

/// How long to wait for an unresponsive sender.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// How often progress is reported to the sender.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
const MAX_SNAPSHOT_BYTES: u64 = 8 << 30;

/// Removes the temporary file of an incoming snapshot on drop, including when the sender disconnects.
struct TempFileGuard {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    remove_on_drop: bool,
}

impl Drop for TempFileGuard {
    fn drop(&mut self) {
        if self.remove_on_drop
            && self.disk.exists(&self.path)
            && let Err(error) = self.disk.remove(&self.path)
        {
            tracing::warn!(%error, path = %self.path.display(), "cannot remove an unused received snapshot");
        }
    }
}

/// Receives and installs a snapshot. There is an idle timeout, but no overall deadline.
pub(crate) async fn receive_snapshot(
    raft: Raft,
    replica: Arc<Replica>,
    stop: CancellationToken,
    transfer_id: u64,
    chunks: Streaming<pb::SnapshotChunk>,
    progress: mpsc::Sender<Result<pb::SnapshotProgress, Status>>,
) {
    use pb::snapshot_progress::Progress;
    let received_bytes = Arc::new(AtomicU64::new(0));
    let path = replica.snapshots.incoming_path(transfer_id);
    let work = receive(&raft, &replica, path, chunks, Arc::clone(&received_bytes));
    tokio::pin!(work);
    let mut tick = interval(PROGRESS_INTERVAL);
    let result = loop {
        tokio::select! {
            result = &mut work => break result,
            _ = tick.tick() => {
                let progress_now = Progress::Received(received_bytes.load(Ordering::Relaxed));
                // Drop the report if the channel is full. The next report supersedes it.
                let _ = progress.try_send(Ok(pb::SnapshotProgress { progress: Some(progress_now) }));
            }
            () = progress.closed() => return,
            () = stop.cancelled() => return,
        }
    };
    let response = result.map(|vote| pb::SnapshotProgress {
        progress: Some(Progress::Installed(messages::encode_vote(&vote))),
    });
    // Sending fails only if the leader is no longer listening.
    let _ = timeout(IDLE_TIMEOUT, progress.send(response)).await;
}

async fn receive(
    raft: &Raft,
    replica: &Arc<Replica>,
    path: PathBuf,
    mut chunks: Streaming<pb::SnapshotChunk>,
    received_bytes: Arc<AtomicU64>,
) -> Result<Vote, Status> {
    use pb::snapshot_chunk::Part;
    let disk = Arc::clone(replica.snapshots.disk());
    let mut temp_file = TempFileGuard {
        disk: Arc::clone(&disk),
        path: path.clone(),
        remove_on_drop: true,
    };
    let write_error = |error: std::io::Error| {
        Status::internal(format!(
            "the snapshot cannot be written: {error}; check the disk of the receiver and its free space"
        ))
    };
    let malformed = |reason: &str| Status::invalid_argument(format!("SnapshotChunk: {reason}"));

    let Some(Part::Start(start)) = next_part(&mut chunks).await? else {
        return Err(malformed("the first part is not `start`"));
    };
    let vote = messages::decode_vote("SnapshotChunk.start", start.vote.as_ref())
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    if start.length > MAX_SNAPSHOT_BYTES {
        return Err(Status::out_of_range(format!(
            "a snapshot of {} bytes; the limit is {MAX_SNAPSHOT_BYTES}",
            start.length
        )));
    }
    let mut file = {
        let path = path.clone();
        replica
            .blocking
            .run(move || disk.create(&path))
            .await
            .map_err(write_error)?
    };
    let mut length = 0;
    while let Some(part) = next_part(&mut chunks).await? {
        let Part::Piece(piece) = part else {
            return Err(malformed("a second `start`"));
        };
        if crc32fast::hash(&piece.data) != piece.crc {
            return Err(Status::data_loss(
                "SnapshotChunk.piece: the CRC does not match the data",
            ));
        }
        length += piece.data.len() as u64;
        if length > start.length {
            return Err(malformed("more data than announced"));
        }
        file = replica
            .blocking
            .run(move || file.write(&piece.data).map(|()| file))
            .await
            .map_err(write_error)?;
        received_bytes.store(length, Ordering::Relaxed);
    }
    if length != start.length {
        return Err(Status::aborted(format!(
            "the snapshot transfer was interrupted after {length} of {} bytes",
            start.length
        )));
    }
    let content = {
        let (replica, path) = (Arc::clone(replica), path.clone());
        let blocking = replica.blocking;
        blocking
            .run(move || {
                file.sync()?;
                drop(file);
                replica.snapshots.read(&path).map_err(std::io::Error::other)
            })
            .await
            .map_err(|error| Status::data_loss(format!("the received snapshot: {error}")))?
    };
    let snapshot = Snapshot {
        meta: content.meta(),
        snapshot: SnapshotFile {
            path,
            content: Some(Arc::new(content)),
        },
    };
    // Raft needs the file during the install, even if the sender disconnects.
    temp_file.remove_on_drop = false;
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    // The snapshot is now either discarded or stored under its final name, so the temporary path can be removed.
    temp_file.remove_on_drop = true;
    let installed = installed.map_err(|fatal| Status::unavailable(format!("consensus has stopped: {fatal}")))?;
    Ok(installed.vote)
}

async fn next_part(chunks: &mut Streaming<pb::SnapshotChunk>) -> Result<Option<pb::snapshot_chunk::Part>, Status> {
    match timeout(IDLE_TIMEOUT, chunks.message()).await {
        Ok(chunk) => Ok(chunk?.and_then(|chunk| chunk.part)),
        Err(_) => Err(Status::deadline_exceeded("no snapshot data received for 15 s")),
    }
}
