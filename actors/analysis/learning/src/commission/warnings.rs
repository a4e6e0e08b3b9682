//! Builds the warnings at the top of the report: results that may be a reason not to use the policy.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};

use super::report::{LoadRates, Report, ThresholdChange, keyword, percent_value};

/// Smallest threshold change that causes a warning: a factor of four in odds.
const LARGE_CHANGE_DECIBANS: f64 = 6.0;

pub(super) fn for_report(report: &Report) -> Vec<Detail> {
    let Some(baseline) = &report.baseline else {
        return Vec::new();
    };
    let mut warnings = Vec::from_iter(report.thresholds.iter().filter_map(large_change));
    let held = report.hold_rate;
    if held.share.value > report.hold_rate_requested + 1e-9 {
        warnings.push(detail!(
            "commission-warning-rate",
            held = percent_value(held.share.value),
            requested = percent_value(report.hold_rate_requested)
        ));
    }
    match LoadRates::laden_detection(&report.by_load).zip(LoadRates::laden_detection(&baseline.by_load)) {
        None => warnings.push(detail!("commission-warning-unmeasured")),
        Some((new, old)) if new.count <= old.count && held.count >= baseline.hold_rate.count => {
            warnings.push(detail!("commission-warning-no-gain", policy = baseline.policy))
        }
        Some(_) => {}
    }
    warnings
}

/// Describes a large change to the review threshold or, failing that, to the examination threshold.
fn large_change(thresholds: &ThresholdChange) -> Option<Detail> {
    let ThresholdChange { family, before, after } = thresholds;
    let changes = [("review", after[0] - before[0]), ("examination", after[1] - before[1])];
    let (tier, change) = changes
        .into_iter()
        .find(|(_, change)| change.abs() >= LARGE_CHANGE_DECIBANS)?;
    let factor = Value::fixed(libm::pow(10.0, change.abs() / 10.0), 0);
    let (tier, family) = (keyword(tier), keyword(family));
    Some(match change > 0.0 {
        true => detail!("commission-warning-rises", tier, family, factor),
        false => detail!("commission-warning-falls", tier, family, factor),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_threshold_changes_cause_warnings() {
        let warning = |after| {
            large_change(&ThresholdChange {
                family: "undeclared".to_owned(),
                before: [12.0, 16.0],
                after,
            })
        };
        assert_eq!(warning([15.0, 19.0]), None);
        for (after, expected) in [
            (
                [32.0, 36.0],
                "review threshold for \"undeclared\" rises by a factor of 100 ",
            ),
            ([2.0, 16.0], "falls by a factor of 10 "),
            ([12.0, 26.0], "examination threshold"),
        ] {
            assert!(warning(after).unwrap().to_string().contains(expected), "{expected}");
        }
    }
}
