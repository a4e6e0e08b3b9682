//! Policy activation up to cluster version 5.

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Digest;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Rule;

use crate::ledger::policies::invalid_policy_refusal;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Refuses the legacy commands that add and activate a policy in separate steps. They occur only in logs of cluster
    /// version 1.
    fn check_two_step_activation_allowed(&self) -> Result<(), Refusal> {
        match self.is_rule_active(Rule::PoliciesAreAdopted) {
            false => Ok(()),
            true => Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "policy",
                detail!("policy-needs-adoption"),
            )),
        }
    }

    pub(in crate::ledger) fn add_policy(&self, policy: Arc<Policy>) -> Result<Decision, Refusal> {
        self.check_two_step_activation_allowed()?;
        policy.check().map_err(invalid_policy_refusal)?;
        if self.policies.all().contains_key(&policy.digest()) {
            return Decision::no_change(Answer::Done);
        }
        Decision::event(Event::PolicyAdded { policy })
    }

    pub(in crate::ledger) fn activate_policy(&self, digest: Digest) -> Result<Decision, Refusal> {
        self.check_two_step_activation_allowed()?;
        let Some(policy) = self.policies.get(&digest) else {
            return Err(Refusal::typed(
                RefusalReason::UnknownPolicy,
                "policy",
                detail!("v1-policy-unknown", digest),
            ));
        };
        if self.policies.active() == Some(digest) {
            return Decision::no_change(Answer::Done);
        }
        self.check_lanes_support(policy)?;
        self.check_models(policy)?;
        Decision::event(Event::PolicyActivated { policy: digest })
    }

    /// Up to version 5, a single lane had to have all sensors.
    pub(in crate::ledger) fn legacy_can_measure_all(
        &self,
        lanes: &BTreeSet<BTreeSet<Modality>>,
        wanted: &BTreeSet<Modality>,
    ) -> Option<bool> {
        self.before(Rule::AllPassesCount)?;
        Some(lanes.iter().any(|sensors| wanted.is_subset(sensors)))
    }
}
