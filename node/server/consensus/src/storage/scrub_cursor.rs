//! Paces a scrub, and saves its position so that it resumes after a restart.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::blocking::Blocking;
use super::disk::Disk;

/// After each step, a scrub sleeps for this multiple of the time that the step took.
pub(crate) const THROTTLE_FACTOR: u32 = 19;
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// The position of one store's scrub. It only decides where a scrub begins, so a lost or wrong position skips nothing.
#[derive(Debug)]
pub struct ScrubCursor {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) blocking: Blocking,
    pub(crate) path: PathBuf,
}

impl ScrubCursor {
    /// Calls `check` once for each number below `steps`. Begins at the saved step, or else at `start`, and wraps around.
    ///
    /// # Errors
    /// Returns the first error of `check`.
    pub async fn run<E, F>(&self, steps: u64, start: u64, check: impl Fn(u64) -> F) -> Result<(), E>
    where
        F: Future<Output = Result<(), E>>,
    {
        let (disk, path) = (Arc::clone(&self.disk), self.path.clone());
        let saved = self.blocking.run(move || disk.read(&path)).await.unwrap_or_default();
        let start = <[u8; 8]>::try_from(&saved[..]).map_or(start, u64::from_be_bytes) % steps.max(1);
        let (mut pause, mut saved_at) = (Duration::ZERO, Instant::now());
        for step in (start..steps).chain(0..start) {
            sleep(pause).await;
            if saved_at.elapsed() >= SAVE_INTERVAL {
                let (disk, path) = (Arc::clone(&self.disk), self.path.clone());
                // A full disk must not stop the scrub.
                let _ = self
                    .blocking
                    .run(move || disk.publish(&path, &step.to_be_bytes()))
                    .await;
                saved_at = Instant::now();
            }
            let began = Instant::now();
            check(step).await?;
            pause = began.elapsed() * THROTTLE_FACTOR;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::disk::StdDisk;

    #[tokio::test(start_paused = true)]
    async fn interrupted_scrub_resumes_and_covers_every_step() {
        let folder = tempfile::tempdir().unwrap();
        let checked = &std::sync::Mutex::new(Vec::new());
        for interrupted_at in [Some(3), None] {
            let cursor = ScrubCursor {
                disk: Arc::new(StdDisk),
                blocking: Blocking::Inline,
                path: folder.path().join("scrub"),
            };
            let check = |step| async move {
                checked.lock().unwrap().push(step);
                sleep(Duration::from_secs(1)).await;
                if Some(step) == interrupted_at {
                    Err(step)
                } else {
                    Ok(())
                }
            };
            assert_eq!(cursor.run(5, 0, check).await.err(), interrupted_at);
        }
        assert_eq!(*checked.lock().unwrap(), [0, 1, 2, 3, 3, 4, 0, 1, 2]);
    }
}
