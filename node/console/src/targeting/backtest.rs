//! Back-tests a rule against past inspections.

use std::collections::BTreeMap;
use std::time::Duration;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tokio::time::Instant;

use super::client;
use crate::api_client::ApiClient;
use crate::controls::{Draft, Problem};
use crate::language::say;
use crate::search::{outcome, results};
use crate::words::number;

/// Pagination stops after this long, to stay well within a node's default call timeout.
const TIME_LIMIT: Duration = Duration::from_secs(3);
const EXAMPLES: usize = 10;

/// Back-test results, accumulated over all response pages.
#[derive(Default)]
pub(super) struct Backtest {
    counts: BTreeMap<pb::InspectionOutcome, pb::RuleCount>,
    examples: Vec<pb::SearchResult>,
    unknown_reason: String,
    /// True if the time limit was reached before the older inspections were tested.
    partial: bool,
}

impl Backtest {
    pub(super) async fn run(api: &ApiClient, draft: &Draft) -> Result<Self, Problem> {
        let (since_ms, until_ms) = draft.period("since", "until")?;
        let mut request = pb::TestRuleRequest {
            expression: draft.lines("expression"),
            since_ms,
            until_ms,
            ..Default::default()
        };
        let (mut sum, started) = (Self::default(), Instant::now());
        loop {
            let page = client(api).test_rule(request.clone()).await?.into_inner();
            request.page_token.clone_from(&page.next_page_token);
            sum.add(page);
            if !sum.partial || started.elapsed() > TIME_LIMIT {
                return Ok(sum);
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
        self.examples.truncate(EXAMPLES);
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
                            @for (one, count) in &self.counts {
                                tr { td { (outcome(*one)) } @for value in [count.inspections, count.matched, count.unknown] { td.r { (number(value)) } } }
                            }
                        }
                    }
                    p.s.m { (say!("backtest-means")) }
                }
                @if !self.examples.is_empty() { h3.gap { (say!("backtest-examples")) } (results(&self.examples)) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_add_up_and_an_unfinished_test_says_so() {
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
        let mut sum = Backtest::default();
        sum.add(page("more"));
        assert!(sum.show().into_string().contains("only the newest"));
        sum.add(page(""));
        let shown = sum.show().into_string();
        assert!(
            shown.contains("14 of 1,200") && !shown.contains("only the newest"),
            "{shown}"
        );
    }
}
