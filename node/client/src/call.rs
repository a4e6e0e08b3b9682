//! Unary gRPC calls to a single node. Requests and responses are passed as bytes, so the transport code is compiled
//! once instead of once per method.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use futures::future::BoxFuture;
use portcullis_proto::Call;
use portcullis_transfer::{Activity, PacedChannel, RESPONSE_TIMEOUT_HEADER};
use prost::Message;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Request, Status};

/// Large enough for a page of inspections with full details.
const ANSWER_MAX: usize = 64 << 20;
/// For requests above this size, upload time does not count towards the timeout.
const SMALL_REQUEST_BYTES: usize = 32 << 10;

/// A pass-through codec for already encoded messages.
#[derive(Debug, Clone, Copy, Default)]
pub struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.reserve(message.len());
        to.put(message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}

/// Sends `request` to a node. Fails if the node returns an error or the call makes no progress for `idle_timeout`.
pub async fn call<R: Call>(node: &Channel, request: &R, limit: Duration) -> Result<R::Answer, Status> {
    let body = Bytes::from(request.encode_to_vec());
    decode(call_raw(node.clone(), R::METHOD, body, limit).await?)
}

pub(crate) fn decode<A: Message + Default>(answer: Bytes) -> Result<A, Status> {
    A::decode(answer).map_err(|error| Status::internal(format!("the response cannot be decoded: {error}")))
}

/// Like `call`, for a request that is already encoded.
pub fn call_raw(
    node: Channel,
    method: &'static str,
    body: Bytes,
    limit: Duration,
) -> BoxFuture<'static, Result<Bytes, Status>> {
    send(node, method, crate::identity::request(body), limit)
}

pub(crate) fn send(
    node: Channel,
    method: &'static str,
    mut request: Request<Bytes>,
    limit: Duration,
) -> BoxFuture<'static, Result<Bytes, Status>> {
    Box::pin(async move {
        let mut client = Grpc::new(PacedChannel::new(node)).max_decoding_message_size(ANSWER_MAX);
        request.set_timeout(limit);
        if request.get_ref().len() > SMALL_REQUEST_BYTES
            && let Some(value) = request.metadata_mut().remove("grpc-timeout")
        {
            request.metadata_mut().insert(RESPONSE_TIMEOUT_HEADER, value);
        }
        let activity = Activity::default();
        let request = activity.track(request);
        let answered = activity.timeout(limit, async {
            let no_connection = |error| Status::unavailable(crate::channel::chain(&error));
            client.ready().await.map_err(no_connection)?;
            client.unary(request, PathAndQuery::from_static(method), Raw).await
        });
        match answered.await {
            Ok(answer) => Ok(answer?.into_inner()),
            Err(stalled) => Err(stalled.into()),
        }
    })
}
