//! The internal gRPC service for this node's personal data replica. Only other nodes are authorized to call it.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use portcullis_domain::access::Name;
use portcullis_personal::{CONTENT_MAX, Lookup};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::personal_records_server::PersonalRecords;
use tonic::{Request, Response, Status, Streaming};

use super::peers::{CLUSTER_ID_HEADER, MAX_IDS_PER_REQUEST};
use super::{PersonalData, pieces, unavailable};
use crate::access::Caller;

/// A newtype, because the service's method names clash with those of `PersonalData`.
pub(crate) struct ReplicaService(pub(crate) PersonalData);

impl ReplicaService {
    /// Rejects requests from other clusters. A node at a reused address must not receive another cluster's personal
    /// data or count towards its quorum.
    fn check_cluster<T>(&self, request: &Request<T>) -> Result<(), Status> {
        let own = self.0.0.peers.cluster.to_string();
        match request
            .metadata()
            .get(CLUSTER_ID_HEADER)
            .is_some_and(|cluster| cluster == own.as_str())
        {
            true => Ok(()),
            false => Err(Status::failed_precondition(format!(
                "{CLUSTER_ID_HEADER}: this node belongs to cluster {own}"
            ))),
        }
    }
}

#[portcullis_macros::grpc_service]
impl PersonalRecords for ReplicaService {
    type GetStream = BoxStream<'static, Result<pb::PersonalPiece, Status>>;

    async fn put(
        &self,
        request: Request<Streaming<pb::PersonalPiece>>,
    ) -> Result<Response<pb::PutPersonalResponse>, Status> {
        self.check_cluster(&request)?;
        let (mut incoming, replica) = (request.into_inner(), &self.0.0.replica);
        let (mut records, mut bytes) = (Vec::new(), 0);
        while let Some(record) = pieces::next_record(&mut incoming).await? {
            if bytes > CONTENT_MAX {
                bytes = 0;
                replica.put(std::mem::take(&mut records)).await.map_err(unavailable)?;
            }
            bytes += record.bytes().len();
            records.push(Arc::new(record));
        }
        replica.put(records).await.map_err(unavailable)?;
        Ok(Response::new(pb::PutPersonalResponse {}))
    }

    async fn get(&self, request: Request<pb::GetPersonalRequest>) -> Result<Response<Self::GetStream>, Status> {
        self.check_cluster(&request)?;
        let ids = request.into_inner().ids;
        if ids.len() > MAX_IDS_PER_REQUEST {
            return Err(Status::invalid_argument(format!(
                "ids: at most {MAX_IDS_PER_REQUEST} are allowed"
            )));
        }
        let personal = self.0.clone();
        let read = move |id: bytes::Bytes| {
            let personal = personal.clone();
            async move {
                let id = pieces::decode_id(&id)?;
                let found: Box<dyn Iterator<Item = pb::PersonalPiece> + Send> =
                    match personal.read(move |store| store.get(id)).await? {
                        Lookup::Found(record) => Box::new(pieces::split(Arc::new(record))),
                        Lookup::Erased => Box::new(std::iter::once(pieces::tombstone(id))),
                        Lookup::Missing => {
                            // The read may have found the record damaged and dropped it, so wake the task that fetches
                            // missing records.
                            personal.0.record_missing.notify_one();
                            Box::new(std::iter::empty())
                        }
                    };
                Ok::<_, Status>(stream::iter(found).map(Ok).boxed())
            }
        };
        Ok(Response::new(stream::iter(ids).then(read).try_flatten().boxed()))
    }

    async fn confirm_erasure(
        &self,
        request: Request<pb::ConfirmErasureRequest>,
    ) -> Result<Response<pb::ConfirmErasureResponse>, Status> {
        self.check_cluster(&request)?;
        self.0
            .wait_purged(request.into_inner().log_size)
            .await
            .map_err(Status::data_loss)?;
        Ok(Response::new(pb::ConfirmErasureResponse {}))
    }

    async fn refill(&self, request: Request<pb::RefillRequest>) -> Result<Response<pb::RefillResponse>, Status> {
        self.check_cluster(&request)?;
        let pb::RefillRequest { log_size, wait_ms } = request.into_inner();
        let wait = Duration::from_millis(wait_ms.unwrap_or_default().into());
        let report = self.0.replica_report(log_size, wait).await.map_err(unavailable)?;
        Ok(Response::new(pb::RefillResponse {
            checked: Some(report.checked_log_size),
            missing: report.missing,
            lost: report.lost,
        }))
    }

    async fn get_wrapping_key(
        &self,
        request: Request<pb::GetWrappingKeyRequest>,
    ) -> Result<Response<pb::GetWrappingKeyResponse>, Status> {
        self.check_cluster(&request)?;
        let key = self.0.local_wrapping_key().map(|key| key.to_string());
        // Read first: a key that follows a removal is stored only after this node has seen that removal.
        let backup_keys = self.0.local_backup_key().map(|keys| keys.to_string());
        let caller = Caller::from_request(&request).proved_name().and_then(Name::node);
        let is_removed = caller.is_some_and(|node| self.0.is_removed(node));
        Ok(Response::new(pb::GetWrappingKeyResponse {
            key: key.unwrap_or_default(),
            backup_key: backup_keys.filter(|_| !is_removed).unwrap_or_default(),
        }))
    }
}
