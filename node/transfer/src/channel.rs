//! A gRPC channel that paces requests and observes responses.

use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::transport::{Channel, Error};
use tower::{Service, ServiceExt as _};

use crate::activity::Activity;
use crate::incoming::on_progress;
use crate::outgoing::PacedBody;

/// Well below the two seconds after which a server pings a silent client.
const DOWNLOAD_PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// A channel for calls that may carry much data. Use [`Activity::track`] to follow their progress.
#[derive(Debug, Clone)]
pub struct PacedChannel(Channel);

impl PacedChannel {
    /// Shares the connection of `channel`.
    pub fn new(channel: Channel) -> Self {
        Self(channel)
    }
}

impl Service<Request<Body>> for PacedChannel {
    type Response = Response<Body>;
    type Error = Error;
    type Future = BoxFuture<Response<Body>, Error>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let activity = request.extensions_mut().remove::<Activity>().unwrap_or_default();
        let channel = self.0.clone();
        let request = request.map(|body| upload(body, channel.clone(), activity.clone()));
        let response = self.0.call(request);
        Box::pin(async move {
            let response = response.await?;
            Ok(response.map(|body| download(body, channel, activity)))
        })
    }
}

fn upload(body: Body, channel: Channel, activity: Activity) -> Body {
    Body::new(PacedBody::new(body, move || {
        let (channel, activity) = (channel.clone(), activity.clone());
        tokio::spawn(async move { probe(channel).await.inspect(|_| activity.record()) })
    }))
}

fn download(body: Body, channel: Channel, activity: Activity) -> Body {
    let mut probed = Instant::now();
    on_progress(body, move || {
        activity.record();
        if probed.elapsed() >= DOWNLOAD_PROBE_INTERVAL {
            probed = Instant::now();
            tokio::spawn(probe(channel.clone()));
        }
    })
}

/// Returns the round-trip time. The connection's keepalive ends the wait for a dead server.
async fn probe(channel: Channel) -> Option<Duration> {
    let start = Instant::now();
    let request = Request::head("/healthz").body(Body::empty()).ok()?;
    channel.oneshot(request).await.ok()?;
    Some(start.elapsed())
}
