//! Back-tests of targeting rules, on the rows of the search index.

use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::search::Query;
use portcullis_domain::targeting::{Condition, Evaluation};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::targeting_service_server::TargetingService;
use portcullis_wire::search::{decode_search, encode_outcome, encode_search_result};
use portcullis_wire::token::encode_page_token;
use portcullis_wire::{InvalidField, status};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::search::{Queries, unanswered};
use super::{Asked, Gateway, Viewed};

/// A page ends after so many inspections, or after this time: a rule can be slow on large manifests.
const PAGE: usize = 10_000;
const PAGE_TIME: Duration = Duration::from_millis(500);
/// The most matches that a response shows.
const EXAMPLES: usize = 10;

#[tonic::async_trait]
impl TargetingService for Gateway {
    async fn test_rule(&self, request: Request<pb::TestRuleRequest>) -> Result<Response<pb::TestRuleResponse>, Status> {
        let asked = Asked::of(&self.core, &request);
        let response = self.queries.back_test(&asked, request.into_inner()).await?;
        self.access_log
            .record_look(&asked.caller, "list", 0, "rule test".to_owned())
            .await?;
        Ok(Response::new(response))
    }
}

impl Queries {
    async fn back_test(&self, asked: &Asked, request: pb::TestRuleRequest) -> Result<pb::TestRuleResponse, Status> {
        let rule = block_in_place(|| portcullis_rules::compile(&request.expression))
            .map_err(|error| status::invalid(&InvalidField::new("expression", error.to_string())))?;
        let period = pb::SearchInspectionsRequest {
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            page_token: request.page_token,
            ..Default::default()
        };
        let cluster = self.core.cluster;
        let search = decode_search(period, cluster).map_err(|unusable| status::unusable("page_token", &unusable))?;
        let Viewed { view, read_point } = self.core.view(request.consistency, asked).await?;
        let now = self.core.now(&view.ledger);
        let page = self.index.read(view.log_size, move |reader| {
            let (mut response, begun, mut tested) = (pb::TestRuleResponse::default(), Instant::now(), 0);
            let last = reader.search(&search.query, |case| {
                count(&mut response, &rule, &case, now);
                tested += 1;
                tested < PAGE && begun.elapsed() < PAGE_TIME
            })?;
            let token = |last| encode_page_token(cluster, last, search.conditions);
            response.next_page_token = last.map(token).unwrap_or_default();
            response.read_point = Some(read_point);
            Ok(response)
        });
        page.await.map_err(unanswered)
    }
}

fn count(response: &mut pb::TestRuleResponse, rule: &Condition, case: &Inspection, now: Timestamp) {
    // A covert exercise counts until it is revealed: its absence would give it away.
    if case.is_known_exercise() {
        return;
    }
    let (outcome, counts) = (encode_outcome(case).into(), &mut response.counts);
    let at = counts
        .iter()
        .position(|count| count.outcome == outcome)
        .unwrap_or_else(|| {
            counts.push(pb::RuleCount {
                outcome,
                ..Default::default()
            });
            counts.len() - 1
        });
    counts[at].inspections += 1;
    match rule.evaluate(case) {
        Evaluation::NoMatch => {}
        Evaluation::Match => {
            counts[at].matched += 1;
            if response.examples.len() < EXAMPLES {
                response
                    .examples
                    .push(encode_search_result(case, &Query::default(), now));
            }
        }
        Evaluation::Unknown(why) => {
            counts[at].unknown += 1;
            if response.unknown_reason.is_empty() {
                response.unknown_reason = why.to_string();
            }
        }
    }
}
