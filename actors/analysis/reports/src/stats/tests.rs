//! Expected values were computed with SciPy and statsmodels.

use proptest::prelude::*;

use super::*;

fn rate(events: u64, total: u64) -> Rate {
    Rate { events, total }
}

#[track_caller]
fn assert_close((low, high): (f64, f64), expected: (f64, f64)) {
    for (actual, reference) in [(low, expected.0), (high, expected.1)] {
        assert!(
            (actual - reference).abs() <= 1e-6 * reference.abs(),
            "{actual} is not {reference}"
        );
    }
}

#[test]
fn exact_intervals_match_reference_values() {
    assert_close(rate(0, 20).interval(), (0.0, 0.168_433_471));
    assert_close(rate(1, 20).interval(), (0.001_265_089_5, 0.248_732_763));
    assert_close(rate(20, 20).interval(), (0.831_566_529, 1.0));
    assert_close(rate(3, 1_000_000).interval(), (6.186_726e-7, 8.767_248e-6));
    assert_close(rate(99_000, 1_000_000).interval(), (0.098_415_295, 0.099_587_029));
    assert_close(poisson_interval(0), (0.0, 3.688_879_454));
    assert_close(poisson_interval(7), (2.814_363_052, 14.422_675_36));
    assert_close(poisson_interval(1_000_000), (998_040.983, 1_001_961.912));
    assert_close(
        weighted_count_interval(147.0, 7350.0, 50.0),
        (29.648_660_37, 433.845_934_3),
    );
}

#[test]
fn tails_and_quantiles_match_reference_values() {
    assert_close(
        (normal_upper_quantile(1e-5), binomial_tail(12, 200, 0.02)),
        (4.264_890_794, 0.000_786_163_81),
    );
    assert_close(
        (
            student_upper_quantile(1.0, TAIL_PROBABILITY),
            student_upper_quantile(29.0, TAIL_PROBABILITY),
        ),
        (12.706_204_74, 2.045_229_642),
    );
    assert_close(
        (
            student_upper_quantile(999_999.0, TAIL_PROBABILITY),
            normal_upper_quantile(TAIL_PROBABILITY),
        ),
        (1.959_966_357, Z_95),
    );
    let values = Vec::from_iter((1..=1000_u16).map(f32::from));
    for (share, value, exact_interval) in [(0.5, 500.0, (469.0, 532.0)), (0.9, 900.0, (881.0, 919.0))] {
        let Cell::Measure(measure) = quantile_cell(&values, share, Unit::Seconds) else {
            panic!()
        };
        let (low, high) = measure.interval.unwrap();
        assert_eq!((measure.value, low), (value, exact_interval.0));
        assert!((exact_interval.1..=exact_interval.1 + 1.0).contains(&high), "{high}");
    }
}

#[test]
fn small_samples_give_no_estimate() {
    assert_eq!(rate(19, 19).cell(), Cell::TooFew { have: 19, need: 20 });
    assert_eq!(
        quantile_cell(&[1.0; 99], 0.9, Unit::Seconds),
        Cell::TooFew { have: 99, need: 100 }
    );
    assert_eq!(difference(&rate(1, 19).cell(), &rate(1, 20).cell()), Cell::Empty);
}

#[test]
fn pooled_ratio_matches_mantel_haenszel_and_is_bounded_with_zero_events() {
    let mut ratio = PooledRatio::default();
    for (group, others) in [
        (rate(12, 100), rate(30, 600)),
        (rate(40, 100), rate(90, 300)),
        (rate(3, 3), rate(5, 7)),
    ] {
        ratio.add(group, others);
    }
    assert!((ratio.value() - 1.498_484_848).abs() < 1e-8);
    let mut no_events = PooledRatio::default();
    no_events.add(rate(0, 100), rate(200, 1000));
    let (low, high) = no_events.interval(Z_95);
    assert!(low == 0.0 && (0.1..0.3).contains(&high), "{high}");
}

proptest! {
    #[test]
    fn an_interval_contains_its_estimate(counts in [0..300_u64, 0..300, 0..300, 0..300]) {
        let (group, others) = (rate(counts[0], counts[0] + counts[1]), rate(counts[2], counts[2] + counts[3]));
        let (low, high) = group.interval();
        prop_assert!(0.0 <= low && low <= group.value() && group.value() <= high && high <= 1.0);
        let mut ratio = PooledRatio::default();
        ratio.add(group, others);
        let (low, high) = ratio.interval(Z_95);
        prop_assert!(ratio.value().is_nan() || (low <= ratio.value() * (1.0 + 1e-9) && ratio.value() <= high * (1.0 + 1e-9)));
    }
}
