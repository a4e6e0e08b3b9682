//! The learned models that the active policy names, read once for all actors of a node.

use std::sync::{Arc, Mutex, PoisonError};

use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::id::Digest;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Policy;
use tracing::error;

use crate::block_in_place::block_in_place;

/// Models as they were read for the policy that was active last. A policy's models never change, so its digest tells.
#[derive(Debug, Default)]
pub struct Models(Mutex<Option<(Digest, Arc<LearnedModels>)>>);

impl Models {
    /// What manifests and images are weighed with now.
    pub fn of(&self, ledger: &Ledger) -> Arc<LearnedModels> {
        let Some((digest, policy)) = ledger.policy() else {
            return Arc::new(LearnedModels::none());
        };
        let of_this = |held: &Option<(Digest, Arc<LearnedModels>)>| match held {
            Some((known, models)) if *known == digest => Some(Arc::clone(models)),
            _ => None,
        };
        if let Some(models) = self.0.try_lock().ok().and_then(|held| of_this(&held)) {
            return models;
        }
        block_in_place(|| {
            // Held while reading, so that the others wait for the result and do not read as well.
            let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            of_this(&held).unwrap_or_else(|| {
                let models = Arc::new(read(ledger, policy));
                *held = Some((digest, Arc::clone(&models)));
                models
            })
        })
    }
}

/// The models that a policy names.
pub(crate) fn read(ledger: &Ledger, policy: &Policy) -> LearnedModels {
    LearnedModels::of(policy, |digest| {
        match LearnedModel::read(ledger.model(digest)?.bytes()) {
            Ok(model) => Some(model),
            Err(why) => {
                // The gateway refuses what it cannot read, so another version took it in.
                error!(model = %digest, %why, "this version cannot read a model that the policy refers to");
                None
            }
        }
    })
}
