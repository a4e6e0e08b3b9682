//! Puts the texts of sealed reasons into all responses and streams of the public API. The console and the HTTP API call
//! the same services, so no handler has to do this.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use bytes::{Buf as _, BufMut as _, Bytes};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http_body::Frame;
use portcullis_connect::AnyMessage;
use tonic::service::Routes;

use crate::personal::{PersonalData, may_have_sealed_reason};

const PUBLIC_PATH_PREFIX: &str = "/portcullis.v1.";
/// A compression flag and a length precede each gRPC message.
const GRPC_PREFIX_BYTES: usize = 5;

/// A response body whose chunks pass unchanged unless they contain a reference.
struct RevealingBody {
    body: Body,
    method: Uri,
    personal: PersonalData,
    /// The chunk whose reasons are being read.
    pending: Option<BoxFuture<'static, Bytes>>,
}

pub(super) fn reveal_in_responses(services: Routes, personal: PersonalData) -> Routes {
    Routes::from(
        services
            .into_axum_router()
            .layer(from_fn_with_state(personal, wrap_body)),
    )
}

async fn wrap_body(State(personal): State<PersonalData>, request: Request, next: Next) -> Response {
    let method = request.uri().clone();
    let response = next.run(request).await;
    if !method.path().starts_with(PUBLIC_PATH_PREFIX) {
        return response;
    }
    response.map(|body| {
        Body::new(RevealingBody {
            body,
            method,
            personal,
            pending: None,
        })
    })
}

impl http_body::Body for RevealingBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let this = self.get_mut();
        loop {
            if let Some(pending) = &mut this.pending {
                let chunk = ready!(pending.poll_unpin(cx));
                this.pending = None;
                return Poll::Ready(Some(Ok(Frame::data(chunk))));
            }
            let next = ready!(Pin::new(&mut this.body).poll_frame(cx));
            let chunk = next.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref());
            let Some(chunk) = chunk.filter(|chunk| may_have_sealed_reason(chunk)) else {
                return Poll::Ready(next);
            };
            this.pending = Some(reveal_in_chunk(this.personal.clone(), this.method.clone(), chunk.clone()).boxed());
        }
    }

    fn is_end_stream(&self) -> bool {
        self.pending.is_none() && self.body.is_end_stream()
    }
}

/// tonic's chunks consist of whole messages, and the services do not compress them.
async fn reveal_in_chunk(personal: PersonalData, method: Uri, mut chunk: Bytes) -> Bytes {
    let mut revealed = Vec::with_capacity(chunk.len());
    while let Some(framed) = split_message(&mut chunk) {
        let encoded = Some(framed.slice(GRPC_PREFIX_BYTES..)).filter(|encoded| may_have_sealed_reason(encoded));
        let Some(mut message) = encoded.and_then(|encoded| AnyMessage::decode_response(method.path(), encoded)) else {
            revealed.put(framed);
            continue;
        };
        personal.reveal_reasons(&mut message).await;
        let encoded = message.encode();
        revealed.put_u8(0);
        revealed.put_u32(u32::try_from(encoded.len()).unwrap_or(u32::MAX));
        revealed.extend(encoded);
    }
    revealed.put(chunk);
    revealed.into()
}

/// Removes the first message from `chunk`, and returns it with its prefix.
fn split_message(chunk: &mut Bytes) -> Option<Bytes> {
    let end = GRPC_PREFIX_BYTES + chunk.get(1..GRPC_PREFIX_BYTES)?.get_u32() as usize;
    (end <= chunk.len()).then(|| chunk.split_to(end))
}
