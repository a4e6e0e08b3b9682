//! Detects a silent peer on either side of a link.

use std::time::Duration;

use tokio::time::Interval;
use tokio::time::error::Elapsed;

/// Waits for the next frame while sending keep-alives.
pub(super) async fn receive<F: Future>(
    frame: F,
    idle_timeout: Duration,
    keep_alive: &mut Interval,
    mut send_keep_alive: impl FnMut(),
) -> Result<F::Output, Elapsed> {
    let mut frame = std::pin::pin!(tokio::time::timeout(idle_timeout, frame));
    loop {
        tokio::select! {
            frame = &mut frame => return frame,
            _ = keep_alive.tick() => send_keep_alive(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{interval, sleep};

    use super::*;
    use crate::link::KEEP_ALIVE_INTERVAL;

    #[tokio::test(start_paused = true)]
    async fn sending_keep_alives_does_not_extend_the_idle_timeout() {
        let (mut keep_alive, mut sent) = (interval(KEEP_ALIVE_INTERVAL), 0);
        let timeout = KEEP_ALIVE_INTERVAL * 3 / 2;
        let late = receive(sleep(2 * KEEP_ALIVE_INTERVAL), timeout, &mut keep_alive, || sent += 1).await;
        assert!(late.is_err());
        assert_eq!(sent, 2);
        receive(sleep(KEEP_ALIVE_INTERVAL), timeout, &mut keep_alive, || ())
            .await
            .unwrap();
    }
}
