//! Long answers, for clients that may stop taking them.

use std::time::Duration;

use futures::{Stream, StreamExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// Passes a stream on as long as somebody takes it. Whoever takes nothing for `idle` loses the place that the stream holds.
/// At most `waiting` items are ready before they are taken.
pub(super) fn forward<T: Send + 'static>(
    items: impl Stream<Item = Result<T, Status>> + Send + 'static,
    waiting: usize,
    idle: Duration,
) -> ReceiverStream<Result<T, Status>> {
    let (sender, receiver) = mpsc::channel(waiting);
    tokio::spawn(async move {
        let mut items = std::pin::pin!(items);
        loop {
            let next = tokio::select! {
                () = sender.closed() => return,
                next = items.next() => next,
            };
            let Some(next) = next else { return };
            let last = next.is_err();
            portcullis_domain::mutant!(
                WatchSkips,
                if sender.capacity() < waiting {
                    continue;
                }
            );
            if sender.send_timeout(next, idle).await.is_err() || last {
                return;
            }
        }
    });
    ReceiverStream::new(receiver)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::stream;
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn whoever_takes_nothing_loses_the_place() {
        let places = Arc::new(Semaphore::new(1));
        let held = places.clone().try_acquire_owned().unwrap();
        let items = stream::iter(0..3).map(move |item| {
            let _held = &held;
            Ok(item)
        });
        let taken = forward(items, 1, Duration::from_millis(20));
        let free = tokio::time::timeout(Duration::from_secs(10), places.acquire()).await;
        assert!(free.is_ok(), "the place is held by somebody who takes nothing");
        let left: Vec<i32> = taken.map(Result::unwrap).collect().await;
        assert!(left.len() < 3, "{left:?}");
    }
}
