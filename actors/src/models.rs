//! A per-node cache of the trained models that the active policy refers to.

use std::sync::{Arc, Mutex, PoisonError};

use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;
use portcullis_ledger::Ledger;
use tracing::error;

use crate::block_in_place::block_in_place;

/// Caches the parsed models of the most recently active policy. A policy's models never change, so its digest is the
/// cache key.
#[derive(Debug, Default)]
pub struct ModelCache(Mutex<Option<(Digest, Arc<LearnedModels>)>>);

impl ModelCache {
    /// Returns the active policy's manifest and image models, parsing them on first use. Returns an empty set if there
    /// is no active policy.
    pub fn for_active_policy(&self, ledger: &Ledger) -> Arc<LearnedModels> {
        let Some((digest, policy)) = ledger.policy() else {
            return Arc::new(LearnedModels::none());
        };
        let lookup = |cache: &Option<(Digest, Arc<LearnedModels>)>| match cache {
            Some((cached_digest, models)) if *cached_digest == digest => Some(Arc::clone(models)),
            _ => None,
        };
        if let Some(models) = self.0.try_lock().ok().and_then(|cache| lookup(&cache)) {
            return models;
        }
        block_in_place(|| {
            // Hold the lock while parsing, so that other actors wait for the result instead of repeating the work.
            let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            lookup(&cache).unwrap_or_else(|| {
                let models = Arc::new(load_models(ledger, policy));
                *cache = Some((digest, Arc::clone(&models)));
                models
            })
        })
    }
}

/// Parses the models that a policy refers to. Missing and unreadable models are left out.
pub(crate) fn load_models(ledger: &Ledger, policy: &Policy) -> LearnedModels {
    LearnedModels::for_policy(policy, |digest| {
        match LearnedModel::read(ledger.model(digest)?.bytes()) {
            Ok(model) => Some(model),
            Err(error) => {
                // The API rejects unreadable models, so this one was accepted by a different software version.
                error!(model = %digest, why = %error, "this version cannot read a model that the policy refers to");
                None
            }
        }
    })
}
