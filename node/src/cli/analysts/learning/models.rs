//! Locates the models that a policy references: in given files, next to the policy file, built into the binary, or in a
//! cluster.

use std::path::{Path, PathBuf};

use portcullis_config::shipped_models;
use portcullis_detectors::radiography::ImageModel;
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::id::Digest;
use portcullis_domain::model::MODEL_BYTES_MAX;
use portcullis_domain::policy::Policy;
use portcullis_proto::v1;

use super::risk::read_model;
use crate::cli::common::request::{RequestOptions, build_context, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::short_digest;
use crate::output::print_stderr;

/// Name of the model directory next to a policy file.
pub(crate) const MODELS_DIR: &str = "models";

/// The available models, keyed by digest.
#[derive(Debug, Default)]
pub(crate) struct ModelStore(Vec<(Digest, LearnedModel)>);

impl ModelStore {
    /// Loads the models in `files`, any `*.model` files in the policy file's directory or its `models` subdirectory,
    /// and the built-in models.
    pub(crate) fn load(files: &[PathBuf], policy_file: Option<&Path>) -> Result<Self, Failure> {
        let explicit_models: Vec<LearnedModel> = files.iter().map(|file| read_model(file)).collect::<Result<_, _>>()?;
        let mut shipped = Vec::from_iter(shipped_models().into_iter().flat_map(LearnedModel::read));
        // The built-in image model was later extended to score 8-bit X-ray exports, which changed its digest. Policy
        // files from 0.3.0 use the earlier digest, so also provide the model without that extension.
        let legacy = shipped.iter().find_map(|model| match model {
            LearnedModel::Image(model) => Some(ImageModel::clone(model).without_export_model()),
            LearnedModel::Manifest(_) => None,
        });
        shipped.extend(legacy.map(|model| LearnedModel::Image(model.into())));
        let all = explicit_models
            .into_iter()
            .chain(policy_file.into_iter().flat_map(adjacent_models))
            .chain(shipped);
        Ok(Self(all.map(|model| (model.digest(), model)).collect()))
    }

    /// Downloads the models that `policy` references from the cluster, and verifies their digests.
    pub(crate) async fn from_cluster(cluster: &Cluster, policy: &Policy) -> Result<Self, Failure> {
        let mut store = Self::default();
        for (_, digest) in referenced_models(policy) {
            let request = v1::GetModelRequest {
                sha256: digest.0.to_vec().into(),
                consistency: v1::Consistency::Quorum.into(),
            };
            let received = LearnedModel::read(&cluster.call(&request).await?.model).ok();
            let model = received.filter(|model| model.digest() == digest).ok_or_else(|| {
                let message = "the node returned a model that does not match this digest";
                Failure::new(Exit::VerificationFailed, message).with_field(digest.to_string())
            })?;
            store.0.push((digest, model));
        }
        Ok(store)
    }

    pub(crate) fn find(&self, digest: &Digest) -> Option<LearnedModel> {
        let found = self.0.iter().find(|(key, _)| key == digest);
        found.map(|(_, model)| model.clone())
    }

    /// Returns all models that `policy` references. Fails if any is missing.
    pub(crate) fn resolve(&self, policy: &Policy) -> Result<LearnedModels, Failure> {
        if let Some((input, model)) = referenced_models(policy).find(|(_, model)| self.find(model).is_none()) {
            let message = format!(
                "the policy scores {input} with model {model}, which is neither built in nor beside the policy"
            );
            return Err(Failure::usage("--model", message)
                .with_hint("specify its file with --model; to get it from a cluster: portcullis risk export"));
        }
        Ok(LearnedModels::for_policy(policy, |digest| self.find(digest)))
    }
}

/// Yields each model that `policy` references, as a description of its input and its digest.
fn referenced_models(policy: &Policy) -> impl Iterator<Item = (String, Digest)> {
    let manifest_models = policy.manifest_models.iter();
    let manifest_models = manifest_models.map(|entry| (format!("manifests for {}", entry.family), entry.model));
    manifest_models.chain(policy.image_model.map(|model| ("X-ray images".to_owned(), model)))
}

/// Loads the models next to `policy_file`. Invalid files are skipped here; a policy that needs such a file is rejected
/// later.
fn adjacent_models(policy_file: &Path) -> impl Iterator<Item = LearnedModel> + use<> {
    let directory = policy_file.parent().filter(|parent| !parent.as_os_str().is_empty());
    let directory = directory.unwrap_or(Path::new("."));
    let entries = [directory.to_owned(), directory.join(MODELS_DIR)]
        .into_iter()
        .flat_map(std::fs::read_dir);
    let may_be_model = |file: &PathBuf| {
        file.extension().is_some_and(|extension| extension == "model")
            && file
                .metadata()
                .is_ok_and(|metadata| metadata.is_file() && metadata.len() <= 16 * MODEL_BYTES_MAX as u64)
    };
    let files = entries.flatten().flatten().map(|entry| entry.path());
    files.filter(may_be_model).flat_map(|file| read_model(&file))
}

/// Uploads the models that `policy` references and the cluster lacks, if they are next to the policy file or built in.
/// The cluster rejects the policy if any are still missing.
pub(crate) async fn upload_models(
    cluster: &Cluster,
    policy: &Policy,
    policy_file: &Path,
    options: &RequestOptions,
) -> Result<(), Failure> {
    if referenced_models(policy).next().is_none() {
        return Ok(());
    }
    let request = v1::ListModelsRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    let existing = cluster.call(&request).await?.models;
    let store = ModelStore::load(&[], Some(policy_file))?;
    // The user's `--request-id` is reserved for the policy write that follows.
    let options = RequestOptions {
        request_id: None,
        ..options.clone()
    };
    for (input, digest) in
        referenced_models(policy).filter(|(_, digest)| existing.iter().all(|entry| *entry.sha256 != digest.0))
    {
        let Some(model) = store.find(&digest) else { continue };
        let request = v1::AddModelRequest {
            context: to_proto_context(&build_context(&options, None)?),
            model: model.bytes().into(),
        };
        cluster.call(&request).await?;
        print_stderr(format!(
            "Added model {}, which scores {input}.",
            short_digest(&digest.0)
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::policy::ManifestModel;

    use super::*;

    #[test]
    fn missing_model_error_identifies_the_model() {
        let mut policy = Policy::initial();
        policy.manifest_models.push(ManifestModel {
            family: ThreatFamily::People,
            model: Digest([5; 32]),
        });
        let failure = ModelStore::load(&[], None).unwrap().resolve(&policy).unwrap_err();
        assert_eq!(failure.exit, Exit::Usage);
        assert!(failure.what.contains("manifests for people"), "{failure}");
    }
}
