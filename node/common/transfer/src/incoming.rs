//! Observes the progress of a body that is being received.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use tonic::Status;
use tonic::body::Body;

use crate::activity::Activity;

/// Progress is reported only after this many bytes, so that a slow trickle cannot keep a request open.
const MIN_PROGRESS_BYTES: usize = 4 << 10;

struct ProgressBody<F> {
    body: Body,
    unreported_bytes: usize,
    report: F,
}

/// Records the progress of `body` in `activity` while it is read.
pub fn watch_body(body: Body, activity: &Activity) -> Body {
    let activity = activity.clone();
    on_progress(body, move || activity.record())
}

pub(crate) fn on_progress(body: Body, report: impl FnMut() + Send + Unpin + 'static) -> Body {
    Body::new(ProgressBody {
        body,
        unreported_bytes: 0,
        report,
    })
}

impl<F: FnMut() + Unpin> http_body::Body for ProgressBody<F> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let next = ready!(Pin::new(&mut this.body).poll_frame(cx));
        if let Some(Ok(frame)) = &next {
            this.unreported_bytes += frame.data_ref().map_or(0, Bytes::len);
            if this.unreported_bytes >= MIN_PROGRESS_BYTES {
                this.unreported_bytes = 0;
                (this.report)();
            }
        }
        Poll::Ready(next)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
