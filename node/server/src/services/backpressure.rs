//! Backpressure and an idle timeout for streaming responses, whose clients may stop reading.

use std::time::Duration;

use futures::{Stream, StreamExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// Forwards a stream while the client reads it, buffering at most `buffer_size` items. If the client reads nothing for
/// `idle_timeout`, the stream is dropped, which releases the permit that it holds.
pub(super) fn with_backpressure<T: Send + 'static>(
    items: impl Stream<Item = Result<T, Status>> + Send + 'static,
    buffer_size: usize,
    idle_timeout: Duration,
) -> ReceiverStream<Result<T, Status>> {
    let (sender, receiver) = mpsc::channel(buffer_size);
    tokio::spawn(async move {
        let mut items = std::pin::pin!(items);
        loop {
            let next = tokio::select! {
                () = sender.closed() => return,
                next = items.next() => next,
            };
            let Some(next) = next else { return };
            let is_last = next.is_err();
            // A deliberate bug for mutation testing. Production builds omit it.
            portcullis_domain::mutant!(
                WatchSkips,
                if sender.capacity() < buffer_size {
                    continue;
                }
            );
            if sender.send_timeout(next, idle_timeout).await.is_err() || is_last {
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
    async fn idle_client_releases_its_permit() {
        let permits = Arc::new(Semaphore::new(1));
        let held = permits.clone().try_acquire_owned().unwrap();
        let items = stream::iter(0..3).map(move |item| {
            let _held = &held;
            Ok(item)
        });
        let received = with_backpressure(items, 1, Duration::from_millis(20));
        let acquired = tokio::time::timeout(Duration::from_secs(10), permits.acquire()).await;
        assert!(acquired.is_ok(), "an idle client still holds the permit");
        let delivered: Vec<i32> = received.map(Result::unwrap).collect().await;
        assert!(delivered.len() < 3, "{delivered:?}");
    }
}
