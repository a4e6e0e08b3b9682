//! Streams bundles (files of consecutive decision log entries) to a peer.

use std::sync::Arc;
use std::time::Duration;

use portcullis_proto::internal::v1 as pb;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::network::peers::PIECE_BYTES;
use crate::state::replica::Replica;

/// How long the receiver may take to accept one piece.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends consecutive bundle files. Stops at the first missing bundle, or when the receiver stalls or disconnects.
pub(crate) async fn send_bundles(
    replica: Arc<Replica>,
    stop: CancellationToken,
    request: pb::GetBundlesRequest,
    pieces: mpsc::Sender<Result<pb::BundlePiece, Status>>,
) {
    let pb::GetBundlesRequest { first, count } = request;
    for bundle in (first..).take(count as usize) {
        let decision_log = Arc::clone(&replica.decision_log);
        let file = replica
            .blocking
            .run(move || decision_log.bundles.read_file(bundle))
            .await;
        let status = match file {
            Ok(Some(mut file)) => {
                let length = file.len() as u64;
                while !file.is_empty() {
                    let data = file.split_to(file.len().min(PIECE_BYTES));
                    let piece = pb::BundlePiece { bundle, length, data };
                    let sent = tokio::select! {
                        sent = timeout(SEND_TIMEOUT, pieces.send(Ok(piece))) => sent,
                        () = stop.cancelled() => return,
                    };
                    if !matches!(sent, Ok(Ok(()))) {
                        return;
                    }
                }
                continue;
            }
            Ok(None) if bundle > first => return,
            Ok(None) => Status::not_found(format!("bundle {bundle} is not here yet")),
            Err(error) => {
                tracing::error!(%error, "cannot read a bundle that another node requested");
                Status::data_loss(error.to_string())
            }
        };
        let _ = timeout(SEND_TIMEOUT, pieces.send(Err(status))).await;
        return;
    }
}
