//! Runs a fuzz target on many reproducible cases, with a time and memory limit for each.

use std::time::{Duration, Instant};

use super::allocator::measure_peak_heap;
use super::noise::TestRng;

/// Generous enough for a test build on a busy machine. A typical case takes a thousandth of this limit.
const CASE_TIME_LIMIT: Duration = Duration::from_secs(20);

/// Prints the seed and case number if the case panics.
struct CaseGuard<'a> {
    target: &'a str,
    seed: u64,
    case: u64,
}

impl Drop for CaseGuard<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let Self { target, seed, case } = self;
            eprintln!("{target}: PORTCULLIS_FUZZ_SEED={seed} case {case}");
        }
    }
}

fn env_number(name: &str, fallback: u64) -> u64 {
    std::env::var(name)
        .ok()
        .map_or(fallback, |text| text.parse().expect("a number of cases or a seed"))
}

/// Default number of cases for a cheap target.
const DEFAULT_CASES: u64 = 10_000;

/// Calls `case` repeatedly, each time with its own random generator. The number of calls is `PORTCULLIS_FUZZ_CASES`
/// divided by `cost_factor`, so that slow targets can run fewer cases. `case` returns its heap budget in bytes.
pub fn run(target: &str, cost_factor: u64, mut case: impl FnMut(&mut TestRng) -> usize) {
    let cases = env_number("PORTCULLIS_FUZZ_CASES", DEFAULT_CASES).div_ceil(cost_factor);
    let seed = env_number("PORTCULLIS_FUZZ_SEED", 1);
    let (mut max_peak, mut longest) = (0, Duration::ZERO);
    for case_number in 0..cases {
        let guard = CaseGuard {
            target,
            seed,
            case: case_number,
        };
        let mut rng =
            TestRng(seed.wrapping_mul(0x2545_f491_4f6c_dd1d) ^ case_number.wrapping_mul(0xd134_2543_de82_ef95));
        rng.bits();
        let start = Instant::now();
        let (budget, peak) = measure_peak_heap(|| case(&mut rng));
        let elapsed = start.elapsed();
        assert!(
            peak <= budget,
            "{target} used {peak} bytes, over its budget of {budget}"
        );
        assert!(elapsed <= CASE_TIME_LIMIT, "{target} took {elapsed:?}");
        (max_peak, longest) = (max_peak.max(peak), longest.max(elapsed));
        drop(guard);
    }
    eprintln!("{target}: {cases} cases, at most {max_peak} bytes and {longest:?} per case");
}
