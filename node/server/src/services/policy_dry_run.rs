//! Policy dry run: compares a policy's verdicts on the latest containers with those of the active policy, before it is activated.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::explanation::{Explanation, explain};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::inspection::{Conclusion, Inspection};
use portcullis_domain::policy::Policy;
use portcullis_proto::v1 as pb;
use portcullis_wire::inspection::encode_reason;
use portcullis_wire::vocabulary::encode_tier;
use tonic::Status;

use super::search::IndexQueries;

/// The maximum number of containers evaluated.
const CONTAINERS_MAX: usize = 1_000;
/// The response lists at most this many containers to which the two policies give different tiers (release, review or
/// examination).
const DIFFERENCES_MAX: usize = 200;

impl IndexQueries {
    pub(super) async fn dry_run_policy(
        &self,
        view: &View,
        policy: Policy,
        limit: u32,
    ) -> Result<pb::TryPolicyResponse, Status> {
        let limit = match limit as usize {
            0 => CONTAINERS_MAX,
            limit => limit.min(CONTAINERS_MAX),
        };
        let response = pb::TryPolicyResponse::default();
        let Some((_, active)) = view.ledger.policy() else {
            return Ok(response);
        };
        let (rule, active) = (view.ledger.fusion_rule(), Arc::clone(active));
        let initial_state = (response, BTreeMap::new());
        let (mut response, counts) = self
            .fold_concluded(
                view,
                limit,
                initial_state,
                move |(response, counts), inspection, conclusion| {
                    if inspection.is_exercise() {
                        return;
                    }
                    let evaluate = |policy| inspection.dry_run(rule, policy, conclusion);
                    let active_verdict = evaluate(&active);
                    let candidate_verdict = evaluate(&policy);
                    response.containers += 1;
                    *counts.entry((active_verdict.tier, candidate_verdict.tier)).or_insert(0) += 1;
                    if active_verdict.tier != candidate_verdict.tier && response.differences.len() < DIFFERENCES_MAX {
                        let tier = candidate_verdict.tier;
                        let explanation = explain_verdict(&policy, inspection, conclusion, candidate_verdict);
                        response.differences.push(pb::TriedContainer {
                            inspection: inspection.no.0,
                            equipment_id: inspection.equipment.to_string(),
                            active: encode_tier(active_verdict.tier).into(),
                            tried: encode_tier(tier).into(),
                            reason: explanation
                                .as_ref()
                                .map(|explained| encode_reason(&explained.cause.reason)),
                            because: explanation.map(|explained| explained.sentence).unwrap_or_default(),
                        });
                    }
                },
            )
            .await?;
        let counts = counts
            .into_iter()
            .map(|((active, candidate), containers)| pb::TriedCount {
                active: encode_tier(active).into(),
                tried: encode_tier(candidate).into(),
                containers,
            });
        response.counts = counts.collect();
        Ok(response)
    }
}

fn explain_verdict(
    policy: &Policy,
    inspection: &Inspection,
    conclusion: &Conclusion,
    verdict: Verdict,
) -> Option<Explanation> {
    let mut inspection = inspection.clone();
    inspection.conclusion = Some(Arc::new(Conclusion {
        verdict,
        ..conclusion.clone()
    }));
    // Explain the conclusion itself, even if a later scan has superseded it.
    inspection.scans.clear();
    explain(policy, &inspection)
}
