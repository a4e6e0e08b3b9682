//! Computes rates with exact confidence intervals, and detection curves.

use std::collections::BTreeSet;

use super::report::Point;
use super::survey::DatasetMember;
use super::thresholds::{ALWAYS_HELD, sorted_descending};
use crate::Estimate;
use crate::recorded::Rate;

const CURVE_POINTS_MAX: usize = 100;

/// Returns the hit rate with its exact 95 % confidence interval, or `None` for empty input. Outcomes within a shipment
/// are correlated, so the interval uses the number of shipments as its sample size.
pub(super) fn hit_rate<'a>(outcomes: impl IntoIterator<Item = (&'a DatasetMember<'a>, bool)>) -> Option<Rate> {
    let (mut count, mut total, mut shipments) = (0, 0, BTreeSet::new());
    for (member, hit) in outcomes {
        count += u64::from(hit);
        total += 1;
        shipments.insert(member.shipment);
    }
    (total > 0).then(|| clustered_rate(count, total, shipments.len() as u64))
}

fn clustered_rate(count: u64, total: u64, shipments: u64) -> Rate {
    let share = Estimate {
        value: count as f64 / total as f64,
        low: Estimate::exact(count * shipments / total, shipments).low,
        high: Estimate::exact((count * shipments).div_ceil(total), shipments).high,
    };
    Rate {
        count,
        of: total,
        share,
    }
}

/// Returns the detection rate at each achievable hold rate (a ROC curve).
pub(super) fn roc_curve(compliant_scores: &[i32], threat_scores: &[i32]) -> Vec<Point> {
    let (compliant_scores, threat_scores) = (
        sorted_descending(compliant_scores.to_vec()),
        sorted_descending(threat_scores.to_vec()),
    );
    let share_held_above = |scores: &[i32], score: i32| {
        let held = scores.partition_point(|other| *other > score || *other == ALWAYS_HELD);
        held as f64 / scores.len().max(1) as f64
    };
    let point = |score: &i32| Point {
        hold_rate: share_held_above(&compliant_scores, *score),
        detection: share_held_above(&threat_scores, *score),
    };
    let releasable = &compliant_scores[compliant_scores.partition_point(|score| *score == ALWAYS_HELD)..];
    let mut points: Vec<Point> = releasable
        .iter()
        .step_by(compliant_scores.len().div_ceil(CURVE_POINTS_MAX).max(1))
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
    fn interval_widens_when_scans_share_shipments() {
        let (independent, grouped) = (clustered_rate(3, 30, 30).share, clustered_rate(3, 30, 6).share);
        assert!(
            (independent.low - 0.021_12).abs() < 1e-4 && (independent.high - 0.265_29).abs() < 1e-4,
            "{independent:?}"
        );
        assert!(grouped.low < independent.low && grouped.high > 0.6, "{grouped:?}");
    }

    #[test]
    fn curve_starts_at_the_unconditional_hold_rate() {
        let points = roc_curve(&[ALWAYS_HELD, 5, 3, 1], &[ALWAYS_HELD, 6, 4, 0]);
        let points: Vec<_> = points.iter().map(|point| (point.hold_rate, point.detection)).collect();
        assert_eq!(points, [(0.25, 0.5), (0.5, 0.75), (0.75, 0.75), (1.0, 1.0)]);
    }
}
