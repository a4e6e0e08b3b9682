//! A parallel map over all CPU cores.

use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

/// Applies `transform` to each item in parallel and returns the results in input order. `progress` receives the number
/// of completed items and the total.
pub(crate) fn map<I: Sync, T: Send>(
    items: &[I],
    transform: &(dyn Fn(&I) -> T + Sync),
    progress: &dyn Fn(u64, u64),
) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let mut results = Vec::with_capacity(items.len());
    thread::scope(|scope| {
        let (sender, receiver) = mpsc::channel();
        for _ in 0..thread::available_parallelism().map_or(1, NonZero::get) {
            let (sender, next) = (sender.clone(), &next);
            scope.spawn(move || {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if items
                        .get(index)
                        .is_none_or(|item| sender.send((index, transform(item))).is_err())
                    {
                        break;
                    }
                }
            });
        }
        drop(sender);
        for result in receiver {
            results.push(result);
            progress(results.len() as u64, items.len() as u64);
        }
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
