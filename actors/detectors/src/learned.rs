//! The learned models that a policy names: what they weigh, and how any of them is read.

use std::sync::Arc;

use portcullis_domain::codec::{CodecError, from_bytes, to_bytes};
use portcullis_domain::id::Digest;
use portcullis_domain::model::is_simulated_name;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;

use crate::manifest::ManifestModels;
use crate::radiography::{ImageModel, ImageWeighing};
use crate::risk::RiskModel;

/// A learned model of any kind.
#[derive(Debug, Clone)]
pub enum LearnedModel {
    /// It rates declared goods.
    Manifest(Arc<RiskModel>),
    /// It weighs X-ray images.
    Image(Arc<ImageModel>),
}

impl LearnedModel {
    /// Reads a model from its bytes.
    ///
    /// # Errors
    /// When they are those of no model that this version can weigh with.
    pub fn read(bytes: &[u8]) -> Result<Self, CodecError> {
        match ImageModel::begins(bytes) {
            true => from_bytes(bytes).map(|model| Self::Image(Arc::new(model))),
            false => from_bytes(bytes).map(|model| Self::Manifest(Arc::new(model))),
        }
    }

    /// What it was learned from.
    pub fn name(&self) -> &str {
        match self {
            Self::Manifest(model) => &model.parts().name,
            Self::Image(model) => &model.parts().name,
        }
    }

    /// The first cluster version whose nodes can all read it.
    pub fn since(&self) -> Version {
        let records_training = match self {
            Self::Manifest(model) => model.records_training(),
            Self::Image(model) if model.is_extended() => return Version::V4,
            Self::Image(model) => model.records_training(),
        };
        if records_training { Version::V3 } else { Version::V1 }
    }

    /// Its bytes.
    pub fn bytes(&self) -> Vec<u8> {
        match self {
            Self::Manifest(model) => to_bytes(&**model),
            Self::Image(model) => to_bytes(&**model),
        }
    }

    /// What policies name it by.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.bytes())
    }
}

/// All models that one policy names.
#[derive(Debug, Clone)]
pub struct LearnedModels {
    /// Those that weigh manifests.
    pub manifests: ManifestModels,
    /// What weighs images.
    pub images: ImageWeighing,
}

impl LearnedModels {
    /// No models: rules weigh everything.
    pub fn none() -> Self {
        Self {
            manifests: ManifestModels::none(),
            images: ImageWeighing::Rules,
        }
    }

    /// The digest of the image model, if that was trained on simulated scans.
    pub fn simulated_image_model(&self) -> Option<Digest> {
        match &self.images {
            ImageWeighing::Learned(model) if is_simulated_name(&model.parts().name) => Some(model.digest()),
            _ => None,
        }
    }

    /// The models that a policy names, with its exchange rates, from wherever `find` has them.
    /// One that it does not have, or that is of the wrong kind, is noted as unreadable: rules weigh in its place, and say so.
    pub fn of(policy: &Policy, find: impl Fn(&Digest) -> Option<LearnedModel>) -> Self {
        let manifests = policy
            .manifest_models
            .iter()
            .fold(ManifestModels::none(), |models, one| {
                let found = match find(&one.model) {
                    Some(LearnedModel::Manifest(model)) => Some(model),
                    Some(LearnedModel::Image(_)) | None => None,
                };
                models.with(one.family, found)
            })
            .with_rates(policy.exchange_rates.clone());
        let images = match policy.image_model.map(|digest| find(&digest)) {
            None => ImageWeighing::Rules,
            Some(Some(LearnedModel::Image(model))) => ImageWeighing::Learned(model),
            Some(Some(LearnedModel::Manifest(_)) | None) => ImageWeighing::Unreadable,
        };
        Self { manifests, images }
    }
}
