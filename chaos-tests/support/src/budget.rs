//! Limits how many tests run clusters at once, whatever the number of test threads.
//!
//! The budget is per process, which is enough because `cargo test` runs one test binary at a time.

use std::cell::OnceCell;
use std::sync::{Condvar, LazyLock, Mutex, PoisonError};

/// The environment variable that overrides the number of slots.
const SLOTS: &str = "TEST_CLUSTER_SLOTS";

static BUDGET: LazyLock<Budget> = LazyLock::new(|| {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Budget::new(slots(cores, std::env::var(SLOTS).ok().as_deref()))
});

thread_local! {
    /// libtest gives each test its own thread, so the slot is released when the test ends, even by a panic.
    static HELD: OnceCell<Slot> = const { OnceCell::new() };
}

/// Blocks until the current test holds a slot, which it keeps until it ends. Call it before computing any deadline.
///
/// A test holds at most one slot and never waits while holding it, so repeated calls return at once and cannot deadlock.
/// A call from a helper thread or a spawned task does nothing: that work runs under the slot of its test.
///
/// # Panics
/// If `TEST_CLUSTER_SLOTS` is set and is not a positive number.
pub fn take_cluster_slot() {
    BUDGET.hold();
}

/// Three slots for every two cores, because a test cluster spends much of its time waiting.
fn slots(cores: usize, configured: Option<&str>) -> usize {
    match configured.map(str::parse) {
        None => cores * 3 / 2,
        Some(Ok(slots @ 1..)) => slots,
        Some(_) => panic!("{SLOTS} must be a positive number; correct or unset it"),
    }
}

/// libtest names a thread after its test, which is a Rust path. Tokio's thread names contain hyphens.
fn is_test_thread() -> bool {
    std::thread::current().name().is_some_and(|name| !name.contains('-'))
}

/// A counting semaphore.
struct Budget {
    free: Mutex<usize>,
    released: Condvar,
}

/// Returns itself to its budget when dropped.
struct Slot(&'static Budget);

impl Budget {
    const fn new(slots: usize) -> Self {
        Self {
            free: Mutex::new(slots),
            released: Condvar::new(),
        }
    }

    fn hold(&'static self) {
        if is_test_thread() {
            HELD.with(|held| {
                held.get_or_init(|| self.take());
            });
        }
    }

    fn take(&'static self) -> Slot {
        let free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        let free = self.released.wait_while(free, |free| *free == 0);
        *free.unwrap_or_else(PoisonError::into_inner) -= 1;
        Slot(self)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        *self.0.free.lock().unwrap_or_else(PoisonError::into_inner) += 1;
        self.0.released.notify_one();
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
    fn the_budget_follows_the_cores_unless_it_is_configured() {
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
    fn a_test_and_its_helper_threads_share_one_slot_which_a_panic_releases() {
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
