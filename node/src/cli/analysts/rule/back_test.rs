//! `portcullis rule test`: evaluates a rule against past inspections.

use std::collections::BTreeMap;

use portcullis_proto::v1;
use serde_json::json;

use crate::cli::json::to_json;
use crate::cli::officers::search::{self, Period};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Maximum number of matches to show.
const MAX_EXAMPLES: usize = 10;

pub(super) async fn run(
    cluster: &Cluster,
    output: &mut Output,
    expression: String,
    period: Period,
) -> Result<Exit, Failure> {
    super::check_expression(&expression)?;
    let (since_ms, until_ms) = period.resolve_range(cluster).await?;
    let mut request = v1::TestRuleRequest {
        expression,
        since_ms,
        until_ms,
        ..Default::default()
    };
    let (mut merged, mut counts) = (v1::TestRuleResponse::default(), BTreeMap::new());
    loop {
        let page = cluster.call(&request).await?;
        for count in page.counts {
            let sum: &mut v1::RuleCount = counts.entry(count.outcome).or_default();
            sum.outcome = count.outcome;
            sum.inspections += count.inspections;
            sum.matched += count.matched;
            sum.unknown += count.unknown;
        }
        merged.examples.extend(page.examples);
        merged.examples.truncate(MAX_EXAMPLES);
        merged.read_point = merged.read_point.or(page.read_point);
        if merged.unknown_reason.is_empty() {
            merged.unknown_reason = page.unknown_reason;
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    merged.counts = counts.into_values().collect();
    output.print_document(
        || {
            let mut json = to_json("TestRuleResponse", &merged);
            if let Some(fields) = json.as_object_mut() {
                fields.remove("next_page_token");
                let names = ["inspections", "matched", "unknown"].map(str::to_owned);
                fields.extend(names.into_iter().zip(totals(&merged).map(|total| json!(total))));
            }
            json
        },
        |layout| render_results(&merged, layout),
    )?;
    Ok(Exit::Ok)
}

/// Returns the total numbers of inspections, matches and unknown results.
fn totals(response: &v1::TestRuleResponse) -> [u64; 3] {
    response.counts.iter().fold([0; 3], |[total, matched, unknown], count| {
        [
            total + count.inspections,
            matched + count.matched,
            unknown + count.unknown,
        ]
    })
}

fn render_results(response: &v1::TestRuleResponse, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("OUTCOME"),
        Column::key("INSPECTIONS").numeric(),
        Column::key("MATCHED").numeric(),
        Column::main("UNKNOWN").numeric(),
    ];
    let [total, matched, unknown] = totals(response);
    if total == 0 {
        return "No inspections in this period.".to_owned();
    }
    let matched_percent = 100.0 * matched as f64 / total as f64;
    let mut summary = format!("The rule matches {matched} of {total} inspections ({matched_percent:.1} %).");
    if unknown > 0 {
        summary += &format!(
            " Its result is unknown for {unknown}; for the newest of them, {}.",
            response.unknown_reason
        );
    }
    let rows = response.counts.iter().map(|count| {
        let numbers = [count.inspections, count.matched, count.unknown].map(|number| number.to_string());
        std::iter::once(search::outcome_label(count.outcome()))
            .chain(numbers)
            .collect()
    });
    let mut text = format!(
        "{}\n\n{}\n",
        layout.paragraph(&summary),
        layout.table(&COLUMNS, rows.collect())
    );
    if matched > 0 {
        text += &layout.section("Newest matches", |layout| {
            search::render_results(&response.examples, layout)
        });
    }
    text.trim_end().to_owned()
}
