//! The `ReadingCopies` gRPC service: stores readings sent by peers and reports this node's replication status.

use bytes::{Bytes, BytesMut};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::reading_copies_server::ReadingCopies;
use tonic::{Request, Response, Status, Streaming};

use super::readings::replication_status_to_proto;
use super::server::PeerService;
use crate::blobs::derived::blob_key;
use crate::blobs::pack::MAX_BLOB_BYTES;

/// Further uploads wait, with back-pressure on their connections.
pub(super) const MAX_CONCURRENT_UPLOADS: usize = 16;
/// Limit for one call: the maximum size of the readings from one pass of a container through a lane, plus a margin.
const MAX_UPLOAD_BYTES: usize = 256 << 20;

#[portcullis_macros::grpc_service]
impl ReadingCopies for PeerService {
    /// Stores copies of the uploaded readings on this node.
    async fn keep(&self, request: Request<Streaming<pb::ReadingPiece>>) -> Result<Response<pb::KeepResponse>, Status> {
        self.check_request(&request)?;
        let _permit = self.upload_permits.acquire().await;
        let readings = receive(request.into_inner()).await?;
        let stored = self.consensus.readings().store_locally(readings).await;
        stored.map_err(Status::unavailable)?;
        Ok(Response::new(pb::KeepResponse {}))
    }

    async fn get_copies(
        &self,
        request: Request<pb::GetCopiesRequest>,
    ) -> Result<Response<pb::GetCopiesResponse>, Status> {
        self.check_request(&request)?;
        let mut response = replication_status_to_proto(self.consensus.reading_replication_status());
        // If `lost_after` is set, the caller also wants the page of lost readings that follows that digest.
        if let Some(after) = &request.get_ref().lost_after {
            let page = self
                .consensus
                .readings()
                .lost_readings_page(after[..].try_into().ok().map(Digest));
            let to_lost_blob = |(digest, inspection): (Digest, InspectionNo)| pb::LostBlob {
                digest: Bytes::copy_from_slice(&digest.0),
                inspection: inspection.0,
            };
            response.lost_page = page.into_iter().map(to_lost_blob).collect();
        }
        Ok(Response::new(response))
    }
}

/// Reassembles readings from the stream. Rejects the whole upload if any reading does not match its digest.
async fn receive(mut pieces: Streaming<pb::ReadingPiece>) -> Result<Vec<(Digest, Bytes)>, Status> {
    let invalid = |reason: String| Status::invalid_argument(format!("ReadingPiece: {reason}"));
    let mut readings = Vec::new();
    let mut total_bytes = 0;
    while let Some(first_piece) = pieces.message().await? {
        let digest =
            <[u8; 32]>::try_from(&first_piece.digest[..]).map_err(|_| invalid("digest: not 32 bytes".to_owned()))?;
        let length = first_piece.length as usize;
        total_bytes += length;
        if length > MAX_BLOB_BYTES || total_bytes > MAX_UPLOAD_BYTES {
            return Err(invalid(format!(
                "{length} bytes ({total_bytes} in total) exceed the limit"
            )));
        }
        let mut content = BytesMut::from(first_piece.data);
        while content.len() < length {
            let next = pieces.message().await?;
            let next = next.filter(|next| next.digest.is_empty() && !next.data.is_empty());
            content.extend_from_slice(
                &next
                    .ok_or_else(|| invalid("the transfer of the reading was interrupted".to_owned()))?
                    .data,
            );
        }
        let content = content.freeze();
        if content.len() != length || blob_key(&content).0 != digest {
            return Err(invalid("the reading does not match its digest".to_owned()));
        }
        readings.push((Digest(digest), content));
    }
    Ok(readings)
}
