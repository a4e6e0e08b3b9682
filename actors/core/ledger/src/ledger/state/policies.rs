//! The stored policies and trained models.

use std::sync::Arc;

use imbl::OrdMap;
use portcullis_domain::id::Digest;
use portcullis_domain::model::Model;
use portcullis_domain::policy::Policy;

use crate::ledger::Activation;

/// Every policy and model ever added, and which policy is active.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Policies {
    pub(super) by_digest: OrdMap<Digest, Arc<Policy>>,
    pub(super) active: Option<Digest>,
    pub(super) models: OrdMap<Digest, Model>,
    pub(super) activations: OrdMap<Digest, Activation>,
}

impl Policies {
    pub(in crate::ledger) fn all(&self) -> &OrdMap<Digest, Arc<Policy>> {
        &self.by_digest
    }

    pub(in crate::ledger) fn get(&self, digest: &Digest) -> Option<&Arc<Policy>> {
        self.by_digest.get(digest)
    }

    /// Returns the digest of the active policy, or `None` before bootstrap.
    pub(in crate::ledger) fn active(&self) -> Option<Digest> {
        self.active
    }

    pub(in crate::ledger) fn models(&self) -> &OrdMap<Digest, Model> {
        &self.models
    }

    /// Returns the latest activation of each policy that was ever active.
    pub(in crate::ledger) fn activations(&self) -> &OrdMap<Digest, Activation> {
        &self.activations
    }

    /// Stores a policy, and returns its digest.
    pub(in crate::ledger) fn add(&mut self, policy: Arc<Policy>) -> Digest {
        let digest = policy.digest();
        self.by_digest.insert(digest, policy);
        digest
    }

    pub(in crate::ledger) fn add_model(&mut self, digest: Digest, model: Model) {
        self.models.insert(digest, model);
    }

    pub(in crate::ledger) fn set_active(&mut self, digest: Digest) {
        self.active = Some(digest);
    }

    pub(in crate::ledger) fn record_activation(&mut self, digest: Digest, activation: Activation) {
        self.activations.insert(digest, activation);
    }
}
