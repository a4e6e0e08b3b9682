//! Back-tests a rule against past inspections.

use std::collections::BTreeMap;
use std::time::Duration;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tokio::time::Instant;

use super::client;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError};
use crate::formatting::format_number;
use crate::language::say;
use crate::search::{outcome_label, results_table};

/// Pagination stops after this long, to stay well within a node's default call timeout.
const TIME_LIMIT: Duration = Duration::from_secs(3);
const MAX_EXAMPLES: usize = 10;

/// Back-test results, accumulated over all response pages.
#[derive(Default)]
pub(super) struct Backtest {
    counts: BTreeMap<pb::InspectionOutcome, pb::RuleCount>,
    examples: Vec<pb::SearchResult>,
    /// Why the rule had no result for an inspection. If there are several such inspections, this is about the newest.
    unknown_reason: String,
    /// True if the time limit was reached before the older inspections were tested.
    partial: bool,
}

impl Backtest {
    pub(super) async fn run(api: &ApiClient, draft: &FormDraft) -> Result<Self, FormError> {
        let (since_ms, until_ms) = draft.parse_period("since", "until")?;
        let mut request = pb::TestRuleRequest {
            expression: draft.get_multiline("expression"),
            since_ms,
            until_ms,
            ..Default::default()
        };
        let (mut totals, started) = (Self::default(), Instant::now());
        loop {
            let page = client(api).test_rule(request.clone()).await?.into_inner();
            request.page_token.clone_from(&page.next_page_token);
            totals.add(page);
            if !totals.partial || started.elapsed() > TIME_LIMIT {
                return Ok(totals);
            }
        }
    }

    fn add(&mut self, page: pb::TestRuleResponse) {
        for count in &page.counts {
            let sum = self.counts.entry(count.outcome()).or_default();
            sum.inspections += count.inspections;
            sum.matched += count.matched;
            sum.unknown += count.unknown;
        }
        self.examples.extend(page.examples);
        self.examples.truncate(MAX_EXAMPLES);
        if self.unknown_reason.is_empty() {
            self.unknown_reason = page.unknown_reason;
        }
        self.partial = !page.next_page_token.is_empty();
    }

    pub(super) fn show(&self) -> Markup {
        let total = |part: fn(&pb::RuleCount) -> u64| self.counts.values().map(part).sum::<u64>();
        let unknown = total(|count| count.unknown);
        html! {
            section.rule #backtest {
                header { h2 { (say!("backtest-title")) } }
                p.gist { (say!("backtest-summary", matched = total(|count| count.matched), count = total(|count| count.inspections))) }
                @if self.partial { p.soon { (say!("backtest-partial")) } }
                @if unknown > 0 { p { (say!("backtest-unknown", count = unknown)) " " span.m lang="en" { (self.unknown_reason) } } }
                @if !self.counts.is_empty() {
                    table.gap.figures {
                        thead {
                            tr {
                                th { (say!("lookup-outcome")) } th.r { (say!("backtest-inspections")) }
                                th.r { (say!("backtest-matched")) } th.r { (say!("backtest-no-result")) }
                            }
                        }
                        tbody {
                            @for (kind, count) in &self.counts {
                                tr { td { (outcome_label(*kind)) } @for value in [count.inspections, count.matched, count.unknown] { td.r { (format_number(value)) } } }
                            }
                        }
                    }
                    p.s.m { (say!("backtest-means")) }
                }
                @if !self.examples.is_empty() { h3.gap { (say!("backtest-examples")) } (results_table(&self.examples)) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accumulates_pages_and_flags_partial_results() {
        let page = |next: &str| pb::TestRuleResponse {
            counts: vec![pb::RuleCount {
                outcome: pb::InspectionOutcome::Seized.into(),
                inspections: 600,
                matched: 7,
                unknown: 0,
            }],
            next_page_token: next.to_owned(),
            ..Default::default()
        };
        let mut totals = Backtest::default();
        totals.add(page("more"));
        assert!(totals.show().into_string().contains("only the newest"));
        totals.add(page(""));
        let rendered = totals.show().into_string();
        assert!(
            rendered.contains("14 of 1,200") && !rendered.contains("only the newest"),
            "{rendered}"
        );
    }
}
