//! Computes rates with exact confidence intervals, and detection curves.

use std::collections::BTreeSet;

use super::report::Point;
use super::survey::Member;
use super::thresholds::{HELD_ANYWAY, descending};
use crate::Estimate;
use crate::recorded::Rate;

const POINTS_MAX: usize = 100;

/// Returns the hit rate with its exact 95 % confidence interval, or `None` for empty input. Outcomes within a shipment
/// are correlated, so the interval uses the number of shipments as its sample size.
pub(super) fn rate<'a>(outcomes: impl IntoIterator<Item = (&'a Member<'a>, bool)>) -> Option<Rate> {
    let (mut count, mut of, mut shipments) = (0, 0, BTreeSet::new());
    for (member, hit) in outcomes {
        count += u64::from(hit);
        of += 1;
        shipments.insert(member.shipment);
    }
    (of > 0).then(|| clustered(count, of, shipments.len() as u64))
}

fn clustered(count: u64, of: u64, shipments: u64) -> Rate {
    let share = Estimate {
        value: count as f64 / of as f64,
        low: Estimate::exact(count * shipments / of, shipments).low,
        high: Estimate::exact((count * shipments).div_ceil(of), shipments).high,
    };
    Rate { count, of, share }
}

/// Returns the detection rate at each achievable hold rate (a ROC curve).
pub(super) fn curve(honest: &[i32], threats: &[i32]) -> Vec<Point> {
    let (honest, threats) = (descending(honest.to_vec()), descending(threats.to_vec()));
    let above = |levels: &[i32], level: i32| {
        let held = levels.partition_point(|other| *other > level || *other == HELD_ANYWAY);
        held as f64 / levels.len().max(1) as f64
    };
    let point = |level: &i32| Point {
        hold_rate: above(&honest, *level),
        detection: above(&threats, *level),
    };
    let releasable = &honest[honest.partition_point(|level| *level == HELD_ANYWAY)..];
    let mut points: Vec<Point> = releasable
        .iter()
        .step_by(honest.len().div_ceil(POINTS_MAX).max(1))
        .map(point)
        .collect();
    points.push(Point {
        hold_rate: 1.0,
        detection: 1.0,
    });
    points.dedup();
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_is_exact_for_separate_shipments_and_wider_for_shared_ones() {
        let (apart, together) = (clustered(3, 30, 30).share, clustered(3, 30, 6).share);
        assert!(
            (apart.low - 0.021_12).abs() < 1e-4 && (apart.high - 0.265_29).abs() < 1e-4,
            "{apart:?}"
        );
        assert!(together.low < apart.low && together.high > 0.6, "{together:?}");
    }

    #[test]
    fn a_curve_starts_at_what_is_held_anyway() {
        let points = curve(&[HELD_ANYWAY, 5, 3, 1], &[HELD_ANYWAY, 6, 4, 0]);
        let points: Vec<_> = points.iter().map(|one| (one.hold_rate, one.detection)).collect();
        assert_eq!(points, [(0.25, 0.5), (0.5, 0.75), (0.75, 0.75), (1.0, 1.0)]);
    }
}
