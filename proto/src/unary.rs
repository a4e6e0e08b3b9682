//! The shared implementation of all unary methods. `build/erase_unary.rs` makes the generated code call it.
//!
//! tonic is generic over a method's messages, so it would be compiled again for each method. Here the messages pass
//! through tonic as trait objects. prost still works directly on tonic's buffers.

use std::any::Any;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;

use prost::{DecodeError, EncodeError, Message};
use tonic::client::GrpcService;
use tonic::codec::{Codec, DecodeBuf, Decoder, EnabledCompressionEncodings, EncodeBuf, Encoder};
use tonic::codegen::{Body, BoxFuture, StdError, http};
use tonic::server::UnaryService;
use tonic::{GrpcMethod, Request, Response, Status};

/// A message to encode.
pub(crate) struct Outgoing(Box<dyn Encode>);

/// A message that an [`ErasedCodec`] has decoded.
pub(crate) struct Incoming(Box<dyn Any + Send + Sync>);

/// Encodes messages of any type, and decodes those of one type.
#[derive(Clone, Copy)]
pub(crate) struct ErasedCodec {
    decode: fn(&mut DecodeBuf<'_>) -> Result<Incoming, DecodeError>,
}

/// One method of a service implementation, with the codec for its requests.
pub(crate) struct Handler {
    codec: ErasedCodec,
    method: Box<dyn Fn(Request<Incoming>) -> ResponseFuture<'static, Outgoing> + Send>,
}

/// The settings of a generated server.
pub(crate) struct ServerSettings {
    pub(crate) accept_encodings: EnabledCompressionEncodings,
    pub(crate) send_encodings: EnabledCompressionEncodings,
    pub(crate) max_request_bytes: Option<usize>,
    pub(crate) max_response_bytes: Option<usize>,
}

type ResponseFuture<'a, M> = Pin<Box<dyn Future<Output = Result<Response<M>, Status>> + Send + 'a>>;

/// [`Message::encode`] for trait objects.
trait Encode: Send + Sync {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError>;
}

impl<M: Message> Encode for M {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) -> Result<(), EncodeError> {
        self.encode(buffer)
    }
}

impl Outgoing {
    pub(crate) fn new<M: Message + 'static>(message: M) -> Self {
        Self(Box::new(message))
    }
}

impl Incoming {
    /// Panics unless `M` is the type given to [`ErasedCodec::decoding`].
    pub(crate) fn downcast<M: 'static>(self) -> M {
        *self.0.downcast().expect("the codec decodes the method's message type")
    }
}

impl ErasedCodec {
    pub(crate) fn decoding<M: Message + Default + 'static>() -> Self {
        Self {
            decode: |buffer| Ok(Incoming(Box::new(M::decode(buffer)?))),
        }
    }
}

impl Codec for ErasedCodec {
    type Encode = Outgoing;
    type Decode = Incoming;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for ErasedCodec {
    type Item = Outgoing;
    type Error = Status;

    fn encode(&mut self, message: Outgoing, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.0.encode_into(buffer).expect("the buffer grows as needed");
        Ok(())
    }
}

impl Decoder for ErasedCodec {
    type Item = Incoming;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Incoming>, Status> {
        // gRPC specifies `INTERNAL` for a message that cannot be parsed.
        let message = (self.decode)(buffer).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Some(message))
    }
}

impl Handler {
    pub(crate) fn new<S, In, Out>(service: Arc<S>, method: fn(&S, Request<In>) -> ResponseFuture<'_, Out>) -> Self
    where
        S: Send + Sync + 'static,
        In: Message + Default + 'static,
        Out: Message + 'static,
    {
        Self {
            codec: ErasedCodec::decoding::<In>(),
            method: Box::new(move |request| {
                let service = Arc::clone(&service);
                Box::pin(async move {
                    let response = method(&service, request.map(Incoming::downcast)).await?;
                    Ok(response.map(Outgoing::new))
                })
            }),
        }
    }
}

impl UnaryService<Incoming> for Handler {
    type Response = Outgoing;
    type Future = ResponseFuture<'static, Outgoing>;

    fn call(&mut self, request: Request<Incoming>) -> Self::Future {
        (self.method)(request)
    }
}

/// Responds to `request`. Compiled once for each type of HTTP body.
pub(crate) fn serve<B>(
    handler: Handler,
    settings: ServerSettings,
    request: http::Request<B>,
) -> BoxFuture<http::Response<tonic::body::Body>, Infallible>
where
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    Box::pin(async move {
        let mut server = tonic::server::Grpc::new(handler.codec)
            .apply_compression_config(settings.accept_encodings, settings.send_encodings)
            .apply_max_message_size_config(settings.max_request_bytes, settings.max_response_bytes);
        Ok(server.unary(handler, request).await)
    })
}

/// Sends `request` to the method at `path`. Compiled once for each type of transport.
pub(crate) async fn call<T>(
    client: &mut tonic::client::Grpc<T>,
    path: &'static str,
    method: GrpcMethod<'static>,
    codec: ErasedCodec,
    mut request: Request<Outgoing>,
) -> Result<Response<Incoming>, Status>
where
    T: GrpcService<tonic::body::Body>,
    T::ResponseBody: Send + 'static,
    <T::ResponseBody as Body>::Error: Into<StdError>,
{
    client
        .ready()
        .await
        .map_err(|error| Status::unknown(format!("Service was not ready: {}", error.into())))?;
    request.extensions_mut().insert(method);
    let path = http::uri::PathAndQuery::from_static(path);
    client.unary(request, path, codec).await
}
