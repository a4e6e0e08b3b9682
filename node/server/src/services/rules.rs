//! Adds, lists and retires targeting rules, and back-tests them against the search index.

use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{RuleName, RuleNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::search::Query;
use portcullis_domain::targeting::{Condition, Evaluation, RuleRecord};
use portcullis_proto::v1 as pb;
use portcullis_wire::context::decode_context;
use portcullis_wire::search::{decode_search, encode_outcome, encode_search_result};
use portcullis_wire::targeting::{decode_rule, encode_rule};
use portcullis_wire::token::encode_page_token;
use portcullis_wire::write::{encode_applied, encode_applied_with_warning};
use portcullis_wire::{InvalidField, status};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tonic::Status;

use super::search::{IndexQueries, query_error_status};
use super::targeting::{PAGE_SIZE, invalid};
use super::{Core, LedgerRead, RpcContext, refusal_status};

/// The maximum number of inspections that one page of a back-test evaluates.
const MAX_TESTED_PER_PAGE: usize = 10_000;
/// Also limits a back-test page, because a rule can be slow on large manifests.
const PAGE_TIME_LIMIT: Duration = Duration::from_millis(500);
/// Maximum number of example matches that a back-test returns.
const MAX_EXAMPLES: usize = 10;

/// The record of a rule in the personal data store, as JSON.
#[derive(Serialize, Deserialize)]
struct RuleNote {
    reason: String,
    instructions: String,
}

impl Core {
    pub(super) async fn add_rule(
        &self,
        rpc: &RpcContext,
        request: pb::AddRuleRequest,
    ) -> Result<pb::AddRuleResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let definition = request
            .definition
            .ok_or_else(|| invalid(InvalidField::missing("definition")))?;
        let caller = rpc.caller.principal(context.principal.clone());
        let mut spec = decode_rule(&definition, caller, compile).map_err(invalid)?;
        let note = RuleNote {
            reason: definition.reason,
            instructions: definition.instructions,
        };
        let note = serde_json::to_vec(&note).map_err(|error| status::internal(&error.to_string()))?;
        let warning;
        (spec.note, warning) = self.personal.put_or_defer(note, rpc.timeout).await?;
        let body = ExternalBody::Targeting(TargetingCommand::AddRule(Arc::new(spec)));
        let applied = self.write(context.command(body), rpc).await?;
        Ok(pb::AddRuleResponse {
            applied: Some(encode_applied_with_warning(&applied, warning)),
            rule: applied.number.0,
        })
    }

    pub(super) async fn list_rules(
        &self,
        rpc: &RpcContext,
        request: pb::ListRulesRequest,
    ) -> Result<pb::ListRulesResponse, Status> {
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        let now = self.now(&view.ledger);
        let matching = view
            .ledger
            .rules()
            .filter(|(no, rule)| no.0 > request.after && (request.all || !rule.has_ended(now)));
        let matching: Vec<_> = matching.take(PAGE_SIZE + 1).collect();
        let mut rules = Vec::new();
        for (no, rule) in matching.iter().take(PAGE_SIZE) {
            rules.push(self.rule_with_note(*no, rule, now).await?);
        }
        Ok(pb::ListRulesResponse {
            rules,
            more: matching.len() > PAGE_SIZE,
            read_point: Some(read_point),
        })
    }

    pub(super) async fn retire_rule(
        &self,
        rpc: &RpcContext,
        request: pb::RetireRuleRequest,
    ) -> Result<pb::RetireRuleResponse, Status> {
        let context = decode_context(request.context).map_err(invalid)?;
        let rule = match request.rule.parse::<RuleNo>() {
            Ok(no) => no,
            Err(_) => {
                let name =
                    RuleName::new(&request.rule).map_err(|error| invalid(InvalidField::new("rule", error.why)))?;
                let LedgerRead { view, .. } = self.read_ledger(pb::Consistency::Quorum.into(), rpc).await?;
                // Only the newest rule with a given name can still be active.
                let newest = view.ledger.rules().filter(|(_, rule)| rule.spec.name == name).last();
                let unknown = || {
                    refusal_status(
                        RefusalReason::UnknownRule,
                        "rule",
                        detail!("rule-not-found", rule = name),
                    )
                };
                newest.map(|(no, _)| no).ok_or_else(unknown)?
            }
        };
        let body = ExternalBody::Targeting(TargetingCommand::RetireRule {
            rule,
            reason: request.reason,
        });
        let applied = self.write(context.command(body), rpc).await?;
        Ok(pb::RetireRuleResponse {
            applied: Some(encode_applied(&applied)),
            rule: rule.0,
        })
    }

    /// Encodes a rule with its note from the personal data store.
    pub(super) async fn rule_with_note(
        &self,
        no: RuleNo,
        rule: &RuleRecord,
        now: Timestamp,
    ) -> Result<pb::TargetingRule, Status> {
        let text = self.personal.note_text(Some(rule.spec.note)).await?;
        // For an erased or unavailable note, `text` is a placeholder instead of JSON.
        let RuleNote { reason, instructions } = serde_json::from_str(&text).unwrap_or(RuleNote {
            reason: text,
            instructions: String::new(),
        });
        Ok(encode_rule(no, rule, reason, instructions, now))
    }
}

fn compile(expression: &str) -> Result<Condition, InvalidField> {
    block_in_place(|| portcullis_rules::compile(expression))
        .map_err(|error| InvalidField::new("expression", error.to_string()))
}

impl IndexQueries {
    pub(super) async fn back_test(
        &self,
        rpc: &RpcContext,
        request: pb::TestRuleRequest,
    ) -> Result<pb::TestRuleResponse, Status> {
        let rule = compile(&request.expression).map_err(invalid)?;
        let period = pb::SearchInspectionsRequest {
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            page_token: request.page_token,
            ..Default::default()
        };
        let cluster = self.core.cluster;
        let search = decode_search(period, cluster).map_err(|error| status::invalid_query("page_token", &error))?;
        let LedgerRead { view, read_point } = self.core.read_ledger(request.consistency, rpc).await?;
        let now = self.core.now(&view.ledger);
        let page = self.index.read(view.log_size, move |reader| {
            let (mut response, started, mut tested) = (pb::TestRuleResponse::default(), Instant::now(), 0);
            let last = reader.search(&search.query, |case| {
                tally_case(&mut response, &rule, &case, now);
                tested += 1;
                tested < MAX_TESTED_PER_PAGE && started.elapsed() < PAGE_TIME_LIMIT
            })?;
            let token = |last| encode_page_token(cluster, last, search.conditions);
            response.next_page_token = last.map(token).unwrap_or_default();
            response.read_point = Some(read_point);
            Ok(response)
        });
        page.await.map_err(query_error_status)
    }
}

fn tally_case(response: &mut pb::TestRuleResponse, rule: &Condition, case: &Inspection, now: Timestamp) {
    // Skip only the exercises that officers know about. A covert exercise is counted like a real container, because its
    // absence would give it away.
    if case.is_disclosed_exercise() {
        return;
    }
    let (outcome, counts) = (encode_outcome(case).into(), &mut response.counts);
    let index = counts
        .iter()
        .position(|count| count.outcome == outcome)
        .unwrap_or_else(|| {
            counts.push(pb::RuleCount {
                outcome,
                ..Default::default()
            });
            counts.len() - 1
        });
    counts[index].inspections += 1;
    match rule.evaluate(case) {
        Evaluation::NoMatch => {}
        Evaluation::Match => {
            counts[index].matched += 1;
            if response.examples.len() < MAX_EXAMPLES {
                response
                    .examples
                    .push(encode_search_result(case, &Query::default(), now));
            }
        }
        Evaluation::Unknown(reason) => {
            counts[index].unknown += 1;
            if response.unknown_reason.is_empty() {
                response.unknown_reason = reason.to_string();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::id::Principal;
    use portcullis_domain::targeting::RuleSpec;

    use super::*;

    fn decode_modified_rule(change: fn(&mut pb::RuleDefinition)) -> Result<RuleSpec, InvalidField> {
        let mut rule = pb::RuleDefinition {
            name: "empties".to_owned(),
            expression: "container.empty".to_owned(),
            action: pb::Channel::Scan.into(),
            reason: "r".repeat(4096),
            ..Default::default()
        };
        change(&mut rule);
        decode_rule(&rule, Principal::new("person/ana").unwrap(), compile)
    }

    #[test]
    fn by_default_the_caller_owns_the_rule_and_unknown_results_go_to_review() {
        let spec = decode_modified_rule(|rule| rule.sensors = vec![3, 2, 3]).unwrap();
        assert_eq!((spec.owner.as_str(), spec.review_unknown), ("person/ana", true));
        assert_eq!(spec.sensors, [Modality::Radiography, Modality::Radiation]);
    }

    #[test]
    fn errors_name_the_invalid_field() {
        let field = |change| decode_modified_rule(change).unwrap_err().field;
        assert_eq!(field(|rule| rule.name = "two words".to_owned()), "name");
        assert_eq!(field(|rule| rule.name = "rule-7".to_owned()), "name");
        assert_eq!(
            field(|rule| rule.expression = "container.emty".to_owned()),
            "expression"
        );
        assert_eq!(field(|rule| rule.action = 0), "action");
        assert_eq!(field(|rule| rule.priority = 256), "priority");
        assert_eq!(field(|rule| rule.sensors = vec![99]), "sensors");
        assert_eq!(field(|rule| rule.reason = " ".to_owned()), "reason");
        assert_eq!(field(|rule| rule.reason.push('r')), "reason");
        assert_eq!(field(|rule| rule.instructions = "i".repeat(4097)), "instructions");
        assert_eq!(field(|rule| rule.owner = "A. Smith".to_owned()), "owner");
    }
}
