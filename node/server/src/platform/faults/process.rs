//! A process that stands still, or ends.

use std::time::Duration;

use rustix::process::{Signal, getpid, kill_process};
use tokio::time::{Instant, sleep};

/// A process stands still or ends so long after it was asked to, so that its answer gets out.
pub const ANSWERED: Duration = Duration::from_millis(100);
/// The exit code that shells and container engines show for SIGKILL.
const KILLED: i32 = 137;
/// Says that whoever started this process starts it again: for supervisors that leave no trace of their own.
const SUPERVISED: &str = "PORTCULLIS_SUPERVISED";

/// Whether somebody starts this process again when it ends: systemd, Kubernetes, or whoever says so.
pub fn is_supervised() -> bool {
    let says = |name| std::env::var(name).unwrap_or_default();
    // Children of a service inherit its other variables, and nobody starts those again.
    let by_systemd = says("SYSTEMD_EXEC_PID") == std::process::id().to_string();
    by_systemd || !says("KUBERNETES_SERVICE_HOST").is_empty() || !matches!(says(SUPERVISED).as_str(), "" | "0")
}

/// Waits on this thread.
pub(super) fn wait(time: Duration) {
    std::thread::sleep(time);
}

/// Keeps every thread that runs tasks from doing so, and tells of each that it did.
pub(super) fn stall(time: Duration, stood: impl Fn() + Clone + Send + 'static) {
    let threads = tokio::runtime::Handle::current().metrics().num_workers();
    let until = Instant::now() + ANSWERED + time;
    // One that stands still takes no further task, so each of these finds a thread of its own; those that are left over find the time gone.
    for _ in 0..4 * threads {
        let stood = stood.clone();
        tokio::spawn(async move {
            sleep(ANSWERED).await;
            let left = until.saturating_duration_since(Instant::now());
            if !left.is_zero() {
                wait(left);
                stood();
            }
        });
    }
}

/// Ends this process as it stands: nothing is finished or told.
pub(super) fn end() {
    tokio::spawn(async {
        sleep(ANSWERED).await;
        let _ = kill_process(getpid(), Signal::KILL);
        // The first process of a container is spared by signals from within it.
        std::process::exit(KILLED);
    });
}

/// Asks this process to stop, as its supervisor would.
pub(super) fn stop() {
    tokio::spawn(async {
        sleep(ANSWERED).await;
        let _ = kill_process(getpid(), Signal::TERM);
    });
}
