//! A simulated analyst who adds and retires targeting rules, which triggers reselection of containers at every stage.

use std::collections::VecDeque;

use portcullis_proto::v1 as pb;
use prost::Message as _;
use rand::RngExt as _;

use super::client::Client;
use crate::history::Request;
use crate::write::CallOutcome;

/// With more rules than this, the oldest is retired.
const MAX_RULES: usize = 2;

/// Writes rules until the workload winds down.
pub(super) async fn run(mut client: Client) {
    let mut rules = VecDeque::new();
    for number in 0_u32.. {
        client.pause(client.shared.options.operator_pause).await;
        if client.shared.is_winding_down() {
            return;
        }
        let request = pb::AddRuleRequest {
            context: client.context("risk", "rule-writer"),
            definition: Some(random_rule(&mut client, number)),
        };
        if let CallOutcome::Applied(bytes) = client.write(Request::AddRule(request)).await {
            rules.extend(pb::AddRuleResponse::decode(&*bytes).map(|response| response.rule));
        }
        if rules.len() > MAX_RULES
            && let Some(oldest) = rules.pop_front()
        {
            let request = pb::RetireRuleRequest {
                context: client.context("risk", "rule-writer"),
                rule: oldest.to_string(),
                reason: "it found nothing".to_owned(),
            };
            client.write(Request::RetireRule(request)).await;
        }
    }
}

/// Builds a rule that matches about a tenth of the containers, except those amended to dispatch country `NO`.
fn random_rule(client: &mut Client, number: u32) -> pb::RuleDefinition {
    let rng = &mut client.rng;
    let digit = rng.random_range(0..10);
    let actions = [pb::Channel::DocumentCheck, pb::Channel::Scan, pb::Channel::Examination];
    pb::RuleDefinition {
        name: format!("tip-{number}"),
        expression: format!(r#"container.number.endsWith("{digit}") && container.dispatch_country != "NO""#),
        action: actions[rng.random_range(0..actions.len())].into(),
        sensors: Vec::from_iter(rng.random_ratio(1, 4).then_some(pb::Modality::Trace.into())),
        reason: "a tip-off".to_owned(),
        ..pb::RuleDefinition::default()
    }
}
