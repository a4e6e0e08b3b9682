//! Runs a fuzz target on many reproducible cases, with a time and memory limit for each.

use std::time::{Duration, Instant};

use super::allocator::peak_of;
use super::noise::Noise;

/// Allows for the test profile on a busy machine. A typical case takes a thousandth of this.
const CASE_LONGEST: Duration = Duration::from_secs(20);

/// Prints the seed and case number if the case panics.
struct Running<'a> {
    target: &'a str,
    seed: u64,
    case: u64,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let Self { target, seed, case } = self;
            eprintln!("{target}: PORTCULLIS_FUZZ_SEED={seed} case {case}");
        }
    }
}

fn number(name: &str, otherwise: u64) -> u64 {
    std::env::var(name)
        .ok()
        .map_or(otherwise, |text| text.parse().expect("a number of cases or a seed"))
}

/// Default number of cases for a cheap target.
const CASES: u64 = 10_000;

/// Runs `case` `PORTCULLIS_FUZZ_CASES / cost_factor` times, each with its own random generator. `case` returns its heap
/// budget in bytes.
pub fn run(target: &str, one_in: u64, mut case: impl FnMut(&mut Noise) -> usize) {
    let cases = number("PORTCULLIS_FUZZ_CASES", CASES).div_ceil(one_in);
    let seed = number("PORTCULLIS_FUZZ_SEED", 1);
    let (mut most, mut longest) = (0, Duration::ZERO);
    for case_number in 0..cases {
        let running = Running {
            target,
            seed,
            case: case_number,
        };
        let mut noise =
            Noise(seed.wrapping_mul(0x2545_f491_4f6c_dd1d) ^ case_number.wrapping_mul(0xd134_2543_de82_ef95));
        noise.bits();
        let since = Instant::now();
        let (allowed, peak) = peak_of(|| case(&mut noise));
        let took = since.elapsed();
        assert!(peak <= allowed, "{target} used {peak} bytes, over its budget of {allowed}");
        assert!(took <= CASE_LONGEST, "{target} took {took:?}");
        (most, longest) = (most.max(peak), longest.max(took));
        drop(running);
    }
    eprintln!("{target}: {cases} cases, at most {most} bytes and {longest:?} per case");
}
