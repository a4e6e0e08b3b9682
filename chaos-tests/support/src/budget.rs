//! Limits how many tests run clusters at once, whatever the number of test threads.
//!
//! The budget is per process, which is enough because `cargo test` runs one test binary at a time.

use std::cell::OnceCell;
use std::sync::{Condvar, LazyLock, Mutex, PoisonError};

/// The environment variable that overrides the number of slots.
const SLOTS_ENV_VAR: &str = "TEST_CLUSTER_SLOTS";

static BUDGET: LazyLock<Budget> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Budget::new(slots(cores, std::env::var(SLOTS_ENV_VAR).ok().as_deref()))
});

thread_local! {
    /// libtest gives each test its own thread, so the slot is released when the test ends, even by a panic.
    static HELD: OnceCell<SlotGuard> = const { OnceCell::new() };
}

/// Blocks until the current test holds a slot, which it keeps until it ends. Call it before computing any deadline.
///
/// A test takes its slots once and never waits while holding them, so repeated calls return at once and cannot deadlock.
/// A call from a helper thread or a spawned task does nothing: that work runs under the slot of its test.
///
/// # Panics
/// If `TEST_CLUSTER_SLOTS` is set and is not a positive number.
pub fn take_cluster_slot() {
    BUDGET.hold();
}

/// Like [`take_cluster_slot`], but waits for all slots. For a test that keeps every core busy by itself and has a time limit.
///
/// # Panics
/// If `TEST_CLUSTER_SLOTS` is set and is not a positive number.
pub fn take_all_cluster_slots() {
    BUDGET.hold_many(BUDGET.size);
}

/// Three slots for every two cores, because a test cluster spends much of its time waiting.
fn slots(cores: usize, configured: Option<&str>) -> usize {
    match configured.map(str::parse) {
        None => cores * 3 / 2,
        Some(Ok(slots @ 1..)) => slots,
        Some(_) => panic!("{SLOTS_ENV_VAR} must be a positive number; correct or unset it"),
    }
}

/// libtest names a thread after its test, which is a Rust path. A path has no hyphens, whereas Tokio's thread names do.
fn is_test_thread() -> bool {
    std::thread::current().name().is_some_and(|name| !name.contains('-'))
}

/// A counting semaphore.
struct Budget {
    size: usize,
    free: Mutex<usize>,
    released: Condvar,
}

/// Holds a number of slots from a budget, and gives them back when dropped.
struct SlotGuard(&'static Budget, usize);

impl Budget {
    const fn new(slots: usize) -> Self {
        Self {
            size: slots,
            free: Mutex::new(slots),
            released: Condvar::new(),
        }
    }

    fn hold(&'static self) {
        self.hold_many(1);
    }

    fn hold_many(&'static self, count: usize) {
        if is_test_thread() {
            HELD.with(|held| {
                held.get_or_init(|| self.take(count));
            });
        }
    }

    fn take(&'static self, count: usize) -> SlotGuard {
        let free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        let free = self.released.wait_while(free, |free| *free < count);
        *free.unwrap_or_else(PoisonError::into_inner) -= count;
        SlotGuard(self, count)
    }
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        *self.0.free.lock().unwrap_or_else(PoisonError::into_inner) += self.1;
        self.0.released.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::thread::{self, JoinHandle};

    use super::*;

    fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
        thread::Builder::new().name(name.to_owned()).spawn(work).unwrap()
    }

    #[test]
    fn slots_scale_with_cores_unless_configured() {
        assert_eq!([1, 2, 8].map(|cores| slots(cores, None)), [1, 3, 12]);
        assert_eq!(slots(8, Some("2")), 2);
    }

    #[test]
    fn no_more_tests_run_than_there_are_slots() {
        static TWO: Budget = Budget::new(2);
        static RUNNING: AtomicUsize = AtomicUsize::new(0);
        let test = || {
            TWO.hold();
            assert!(RUNNING.fetch_add(1, Ordering::SeqCst) < 2);
            (0..20).for_each(|_| thread::yield_now());
            RUNNING.fetch_sub(1, Ordering::SeqCst);
        };
        let tests: Vec<_> = (0..16).map(|_| spawn("some::test", test)).collect();
        for test in tests {
            test.join().unwrap();
        }
    }

    #[test]
    fn a_test_that_takes_all_slots_runs_alone() {
        static THREE: Budget = Budget::new(3);
        static RUNNING: AtomicUsize = AtomicUsize::new(0);
        let test = |count| {
            THREE.hold_many(count);
            assert!(RUNNING.fetch_add(count, Ordering::SeqCst) + count <= 3);
            (0..20).for_each(|_| thread::yield_now());
            RUNNING.fetch_sub(count, Ordering::SeqCst);
        };
        let counts = [1, 3, 1, 1, 3, 1, 1, 1];
        for test in counts.map(|count| spawn("some::test", move || test(count))) {
            test.join().unwrap();
        }
        assert_eq!(*THREE.free.lock().unwrap(), 3);
    }

    #[test]
    fn slot_is_shared_with_helper_threads_and_released_on_panic() {
        static ONE: Budget = Budget::new(1);
        let test = spawn("some::test", || {
            ONE.hold();
            ONE.hold();
            spawn("tokio-runtime-worker", || ONE.hold()).join().unwrap();
            thread::spawn(|| ONE.hold()).join().unwrap();
            panic!("the test fails");
        });
        assert!(test.join().is_err());
        assert_eq!(*ONE.free.lock().unwrap(), 1);
    }
}
