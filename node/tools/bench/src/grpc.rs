//! The load generator's gRPC client. It sends pre-encoded messages and is the same for every system under test.

use bytes::Bytes;
use portcullis_client::call::RawCodec;
use portcullis_client::channel::endpoint;
use portcullis_client::identity::connect_lazy;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

/// Creates a lazy HTTP/2 connection with flow-control windows large enough not to limit throughput.
pub(super) fn connect(address: &str) -> anyhow::Result<Channel> {
    let endpoint = endpoint(address)?
        .initial_stream_window_size(8 << 20)
        .initial_connection_window_size(32 << 20);
    Ok(connect_lazy(&endpoint))
}

/// Makes a unary call and returns the encoded response.
pub(super) async fn unary(client: &mut Grpc<Channel>, path: PathAndQuery, body: Bytes) -> Result<Bytes, Status> {
    ready(client).await?;
    Ok(client.unary(Request::new(body), path, RawCodec).await?.into_inner())
}

/// Opens a bidirectional stream.
pub(super) async fn stream(
    client: &mut Grpc<Channel>,
    path: PathAndQuery,
    requests: impl futures::Stream<Item = Bytes> + Send + 'static,
) -> Result<Streaming<Bytes>, Status> {
    ready(client).await?;
    Ok(client
        .streaming(Request::new(requests), path, RawCodec)
        .await?
        .into_inner())
}

async fn ready(client: &mut Grpc<Channel>) -> Result<(), Status> {
    client
        .ready()
        .await
        .map_err(|error| Status::unavailable(format!("no connection: {error}")))
}
