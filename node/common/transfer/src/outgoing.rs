//! Sends a body in slices, as fast as the receiver acknowledges them. Each slice is followed by a probe: a small
//! request on the same connection, whose response acknowledges the slice.
//!
//! As in LEDBAT (RFC 6817), the window of unacknowledged slices grows until queueing delay appears.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body::Frame;
use tokio::task::JoinHandle;
use tonic::Status;
use tonic::body::Body;

const SLICE_BYTES: usize = 32 << 10;
/// Initial limit on the number of unacknowledged slices.
const INITIAL_WINDOW: usize = 2;
/// The window never grows beyond this many slices.
const MAX_WINDOW: usize = 64;
/// How long a slice may queue before the window shrinks.
const TARGET_DELAY: Duration = Duration::from_millis(200);
/// The longest round trip expected on an idle link, which is that of a satellite link. Time beyond this is treated as
/// queueing delay.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(700);

/// A probe in flight. Resolves to its round-trip time, or to `None` if it failed.
pub(crate) type Probe = JoinHandle<Option<Duration>>;

pub(crate) struct PacedBody<F> {
    body: Body,
    send_probe: F,
    /// The rest of the current frame.
    unsent: Bytes,
    bytes_since_probe: usize,
    probes: VecDeque<Probe>,
    window: usize,
    min_round_trip: Duration,
}

impl<F: FnMut() -> Probe> PacedBody<F> {
    pub(crate) fn new(body: Body, send_probe: F) -> Self {
        Self {
            body,
            send_probe,
            unsent: Bytes::new(),
            bytes_since_probe: 0,
            probes: VecDeque::new(),
            window: INITIAL_WINDOW,
            min_round_trip: MAX_ROUND_TRIP,
        }
    }

    /// Adjusts the window for completed probes, and returns whether another slice may be sent. If not, the task is
    /// woken when the oldest probe completes.
    fn has_room(&mut self, cx: &mut Context<'_>) -> bool {
        while let Some(Poll::Ready(result)) = self.probes.front_mut().map(|probe| Pin::new(probe).poll(cx)) {
            self.probes.pop_front();
            // Ignore a failed probe. If the connection is broken, the gRPC call that is being uploaded fails too.
            let Ok(Some(round_trip)) = result else { continue };
            self.min_round_trip = self.min_round_trip.min(round_trip);
            self.window = match round_trip <= self.min_round_trip + TARGET_DELAY {
                true => (self.window + 1).min(MAX_WINDOW),
                false => (self.window - 1).max(1),
            };
        }
        self.probes.len() < self.window
    }
}

impl<F: FnMut() -> Probe + Unpin> http_body::Body for PacedBody<F> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        // The probe must follow its slice, so send it on the next poll, once the connection has accepted the slice.
        if this.bytes_since_probe == SLICE_BYTES {
            this.bytes_since_probe = 0;
            this.probes.push_back((this.send_probe)());
        }
        if !this.has_room(cx) {
            return Poll::Pending;
        }
        if this.unsent.is_empty() {
            match Pin::new(&mut this.body).poll_frame(cx) {
                Poll::Ready(Some(Ok(frame))) => match frame.into_data() {
                    Ok(data) => this.unsent = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                Poll::Ready(end) => return Poll::Ready(end),
                Poll::Pending => {
                    // The body has no data ready, so part of the window goes unused. Shrink the window: the link has
                    // not been shown to carry that much, and a later burst could flood it.
                    this.window = this.window.min(2 * this.probes.len() + INITIAL_WINDOW);
                    return Poll::Pending;
                }
            }
        }
        let length = this.unsent.len().min(SLICE_BYTES - this.bytes_since_probe);
        this.bytes_since_probe += length;
        Poll::Ready(Some(Ok(Frame::data(this.unsent.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.unsent.is_empty() && self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use http_body::Body as _;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Sends 200 slices over a link with an unlimited queue. Returns the total time and the longest time in the queue.
    async fn send(slice_ms: u64, latency_ms: u64) -> (Duration, Duration) {
        let (content, start) = ("0123456789".repeat(20 * SLICE_BYTES), Instant::now());
        let (mut busy_until, mut longest, mut received) = (start, Duration::ZERO, Vec::new());
        let mut body = PacedBody::new(Body::new(content.clone()), || {
            busy_until = busy_until.max(Instant::now()) + Duration::from_millis(slice_ms);
            let queued = busy_until - Instant::now();
            longest = longest.max(queued);
            let round_trip = queued + Duration::from_millis(latency_ms);
            tokio::spawn(async move {
                sleep(round_trip).await;
                Some(round_trip)
            })
        });
        while let Some(frame) = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
            received.extend_from_slice(frame.unwrap().data_ref().unwrap());
        }
        drop(body);
        assert!(received == content.as_bytes());
        (busy_until - start, longest)
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_link_stays_busy_with_a_short_queue() {
        // At 2 Mbit/s, the transfer takes at least 26 s.
        let (total, queued) = send(130, 40).await;
        assert!(total < Duration::from_secs(30), "{total:?}");
        assert!(queued < Duration::from_secs(1), "{queued:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn the_window_grows_on_a_fast_link_with_high_latency() {
        let (total, _) = send(1, 600).await;
        assert!(total < Duration::from_secs(6), "{total:?}");
    }
}
