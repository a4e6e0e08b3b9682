//! What a policy would conclude about the last containers, beside the active one. It is for whoever is about to activate it.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::explanation::explain;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::inspection::{Conclusion, Inspection};
use portcullis_domain::policy::Policy;
use portcullis_proto::v1 as pb;
use portcullis_wire::vocabulary::encode_tier;
use tonic::Status;

use super::search::Queries;

/// Containers that are judged at most.
const JUDGED_MAX: usize = 1_000;
/// Those with another tier that are named at most.
const NAMED_MAX: usize = 200;

impl Queries {
    pub(super) async fn tried(
        &self,
        view: &View,
        policy: Policy,
        wanted: u32,
    ) -> Result<pb::TryPolicyResponse, Status> {
        let wanted = match wanted as usize {
            0 => JUDGED_MAX,
            wanted => wanted.min(JUDGED_MAX),
        };
        let response = pb::TryPolicyResponse::default();
        let Some((_, active)) = view.ledger.policy() else {
            return Ok(response);
        };
        let (rule, active) = (view.ledger.fusion_rule(), Arc::clone(active));
        let start = (response, BTreeMap::new());
        let (mut response, counts) = self
            .fold_concluded(
                view,
                wanted,
                start,
                move |(response, counts), inspection, conclusion| {
                    if inspection.is_simulated() {
                        return;
                    }
                    // By the evidence that was there then.
                    let judged = |policy| inspection.judged_by(rule, policy, &conclusion.evidence, conclusion.at, &[]);
                    let was = judged(&active);
                    let would_be = judged(&policy);
                    response.containers += 1;
                    *counts.entry((was.tier, would_be.tier)).or_insert(0) += 1;
                    if was.tier != would_be.tier && response.differences.len() < NAMED_MAX {
                        response.differences.push(pb::TriedContainer {
                            inspection: inspection.no.0,
                            equipment_id: inspection.equipment.to_string(),
                            active: encode_tier(was.tier).into(),
                            tried: encode_tier(would_be.tier).into(),
                            because: reason(&policy, inspection, conclusion, would_be),
                        });
                    }
                },
            )
            .await?;
        let counts = counts.into_iter().map(|((active, tried), containers)| pb::TriedCount {
            active: encode_tier(active).into(),
            tried: encode_tier(tried).into(),
            containers,
        });
        response.counts = counts.collect();
        Ok(response)
    }
}

fn reason(policy: &Policy, inspection: &Inspection, conclusion: &Conclusion, verdict: Verdict) -> String {
    let mut inspection = inspection.clone();
    inspection.conclusion = Some(Arc::new(Conclusion {
        verdict,
        ..conclusion.clone()
    }));
    explain(policy, &inspection)
        .map(|explained| explained.sentence)
        .unwrap_or_default()
}
