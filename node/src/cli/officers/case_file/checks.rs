//! Renders the checks of a visit.

use portcullis_proto::v1;

use super::table_or_empty;
use crate::layout::{Column, Layout};

/// Lists the checks that apply, grouped by result.
pub(super) fn summary(checks: &[v1::Check]) -> String {
    let groups = ["failed", "not_made", "pending", "passed"]
        .into_iter()
        .filter_map(|state| {
            let members = checks.iter().filter(|check| check.state == state);
            let names = Vec::from_iter(members.map(|check| with_reason(&check.name, check)));
            (!names.is_empty()).then(|| format!("{}: {}", state.replace('_', " "), names.join(", ")))
        });
    Vec::from_iter(groups).join("; ")
}

pub(super) fn table(checks: &[v1::Check], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("CHECK"),
        Column::key("RESULT"),
        Column::key("DETAIL").wrapping(),
        Column::main("REQUIRED"),
        Column::extra("SOURCE"),
    ];
    let rows = checks.iter().map(|check| {
        let lane = check.lane.map(|lane| format!("lane-{lane} ")).unwrap_or_default();
        vec![
            check.name.replace('_', " "),
            with_reason(&check.state, check),
            check.detail.clone(),
            if check.required { "yes" } else { "no" }.to_owned(),
            lane + &check.source,
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

/// Words a verdict that found nothing. A caller who may not see the checks gets a headline without a cause instead.
pub(super) fn clean_result(case: &v1::Inspection) -> &'static str {
    let lacks_cause = case.headline.as_ref().is_some_and(|headline| headline.cause.is_none());
    match lacks_cause || case.checks.iter().any(|check| check.state == "not_made") {
        true => "nothing found in what was measured",
        false => "no risk indicators",
    }
}

fn with_reason(keyword: &str, check: &v1::Check) -> String {
    match check.reason.as_str() {
        "" => keyword.replace('_', " "),
        reason => format!("{keyword} ({reason})").replace('_', " "),
    }
}
