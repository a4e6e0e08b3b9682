//! Faults that stall or terminate the process.

use std::time::Duration;

use rustix::process::{Signal, getpid, kill_process};
use tokio::time::{Instant, sleep};

/// The delay before a process fault takes effect, so that the response to the request is sent first.
pub const PROCESS_FAULT_DELAY: Duration = Duration::from_millis(100);

/// The exit code that shells and container engines show for SIGKILL.
const SIGKILL_EXIT_CODE: i32 = 137;
/// Declares that this process is restarted on exit. For supervisors that cannot be detected.
const SUPERVISED_ENV_VAR: &str = "PORTCULLIS_SUPERVISED";

/// Whether this process is restarted on exit: it runs under systemd or Kubernetes, or `PORTCULLIS_SUPERVISED` is set.
pub fn is_supervised() -> bool {
    let env = |name| std::env::var(name).unwrap_or_default();
    // Compare the PID, because a service's children inherit systemd's variables but are not restarted.
    let by_systemd = env("SYSTEMD_EXEC_PID") == std::process::id().to_string();
    by_systemd || !env("KUBERNETES_SERVICE_HOST").is_empty() || !matches!(env(SUPERVISED_ENV_VAR).as_str(), "" | "0")
}

pub(super) fn block_thread(duration: Duration) {
    std::thread::sleep(duration);
}

/// Blocks every runtime worker thread for `duration`, then calls `on_stalled` once per blocked thread.
pub(super) fn stall(duration: Duration, on_stalled: impl Fn() + Clone + Send + 'static) {
    let threads = tokio::runtime::Handle::current().metrics().num_workers();
    let until = Instant::now() + PROCESS_FAULT_DELAY + duration;
    // A blocked worker runs no other task, so the tasks spawned here spread over all workers. Surplus tasks run after
    // the deadline and do nothing.
    for _ in 0..4 * threads {
        let on_stalled = on_stalled.clone();
        tokio::spawn(async move {
            sleep(PROCESS_FAULT_DELAY).await;
            let remaining = until.saturating_duration_since(Instant::now());
            if !remaining.is_zero() {
                block_thread(remaining);
                on_stalled();
            }
        });
    }
}

/// Kills this process without any cleanup.
pub(super) fn kill() {
    tokio::spawn(async {
        sleep(PROCESS_FAULT_DELAY).await;
        let _ = kill_process(getpid(), Signal::KILL);
        // A container's init process ignores SIGKILL sent from inside the container.
        std::process::exit(SIGKILL_EXIT_CODE);
    });
}

/// Sends SIGTERM to this process, as its supervisor would.
pub(super) fn stop() {
    tokio::spawn(async {
        sleep(PROCESS_FAULT_DELAY).await;
        let _ = kill_process(getpid(), Signal::TERM);
    });
}
