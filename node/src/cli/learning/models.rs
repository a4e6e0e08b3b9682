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

use super::risk::read;
use crate::cli::request::{RequestOptions, context, encode};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::short;
use crate::output::remark;

/// Name of the model directory next to a policy file.
pub(in crate::cli) const MODELS: &str = "models";

/// The available models, keyed by digest.
#[derive(Debug, Default)]
pub(in crate::cli) struct Shelf(Vec<(Digest, LearnedModel)>);

impl Shelf {
    /// Loads the models in `files`, any `*.model` files in the policy file's directory or its `models` subdirectory,
    /// and the built-in models.
    pub(in crate::cli) fn of(files: &[PathBuf], policy_file: Option<&Path>) -> Result<Self, Failure> {
        let given: Vec<LearnedModel> = files.iter().map(|file| read(file)).collect::<Result<_, _>>()?;
        let mut shipped = Vec::from_iter(shipped_models().into_iter().flat_map(LearnedModel::read));
        // Policy files from 0.3.0 reference the image model by the digest it had before it supported 8-bit exports.
        let former = shipped.iter().find_map(|model| match model {
            LearnedModel::Image(model) => Some(ImageModel::clone(model).without_exports()),
            LearnedModel::Manifest(_) => None,
        });
        shipped.extend(former.map(|model| LearnedModel::Image(model.into())));
        let all = given
            .into_iter()
            .chain(policy_file.into_iter().flat_map(beside))
            .chain(shipped);
        Ok(Self(all.map(|model| (model.digest(), model)).collect()))
    }

    /// Downloads the models that `policy` references from the cluster, and verifies their digests.
    pub(in crate::cli) async fn of_cluster(cluster: &Cluster, policy: &Policy) -> Result<Self, Failure> {
        let mut shelf = Self::default();
        for (_, digest) in named(policy) {
            let request = v1::GetModelRequest {
                sha256: digest.0.to_vec().into(),
                consistency: v1::Consistency::Quorum.into(),
            };
            let sent = LearnedModel::read(&cluster.ask(&request).await?.model).ok();
            let model = sent.filter(|model| model.digest() == digest).ok_or_else(|| {
                let what = "the node returned a model that does not match this digest";
                Failure::new(Exit::VerificationFailed, what).field(digest.to_string())
            })?;
            shelf.0.push((digest, model));
        }
        Ok(shelf)
    }

    pub(in crate::cli) fn find(&self, digest: &Digest) -> Option<LearnedModel> {
        let found = self.0.iter().find(|(known, _)| known == digest);
        found.map(|(_, model)| model.clone())
    }

    /// Returns all models that `policy` references. Fails if any is missing.
    pub(in crate::cli) fn models_of(&self, policy: &Policy) -> Result<LearnedModels, Failure> {
        if let Some((what, model)) = named(policy).find(|(_, model)| self.find(model).is_none()) {
            let why =
                format!("the policy scores {what} with model {model}, which is neither built in nor beside the policy");
            return Err(Failure::usage("--model", why)
                .next("specify its file with --model; to get it from a cluster: portcullis risk export"));
        }
        Ok(LearnedModels::of(policy, |digest| self.find(digest)))
    }
}

/// Yields each model that `policy` references, as a description of its input and its digest.
fn named(policy: &Policy) -> impl Iterator<Item = (String, Digest)> {
    let of_manifests = policy.manifest_models.iter();
    let of_manifests = of_manifests.map(|one| (format!("manifests for {}", one.family), one.model));
    of_manifests.chain(policy.image_model.map(|model| ("X-ray images".to_owned(), model)))
}

/// Loads the models next to `policy_file`. Invalid files are skipped here; a policy that needs such a file is rejected
/// later.
fn beside(policy_file: &Path) -> impl Iterator<Item = LearnedModel> + use<> {
    let directory = policy_file.parent().filter(|parent| !parent.as_os_str().is_empty());
    let directory = directory.unwrap_or(Path::new("."));
    let entries = [directory.to_owned(), directory.join(MODELS)]
        .into_iter()
        .flat_map(std::fs::read_dir);
    let may_be_model = |file: &PathBuf| {
        file.extension().is_some_and(|extension| extension == "model")
            && file
                .metadata()
                .is_ok_and(|about| about.is_file() && about.len() <= 16 * MODEL_BYTES_MAX as u64)
    };
    let files = entries.flatten().flatten().map(|entry| entry.path());
    files.filter(may_be_model).flat_map(|file| read(&file))
}

/// Uploads the models that `policy` references and the cluster lacks, if they are next to the policy file or built in.
/// The cluster rejects the policy if any are still missing.
pub(in crate::cli) async fn upload_models(
    cluster: &Cluster,
    policy: &Policy,
    policy_file: &Path,
    options: &RequestOptions,
) -> Result<(), Failure> {
    if named(policy).next().is_none() {
        return Ok(());
    }
    let request = v1::ListModelsRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    let known = cluster.ask(&request).await?.models;
    let shelf = Shelf::of(&[], Some(policy_file))?;
    // The user's `--request-id` is reserved for the policy write that follows.
    let options = RequestOptions {
        request_id: None,
        ..options.clone()
    };
    for (what, digest) in named(policy).filter(|(_, digest)| known.iter().all(|one| *one.sha256 != digest.0)) {
        let Some(model) = shelf.find(&digest) else { continue };
        let request = v1::AddModelRequest {
            context: encode(&context(&options, None)?),
            model: model.bytes().into(),
        };
        cluster.ask(&request).await?;
        remark(format!("Added model {}, which scores {what}.", short(&digest.0)));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::policy::ManifestModel;

    use super::*;

    #[test]
    fn a_policy_whose_model_is_not_at_hand_says_which() {
        let mut policy = Policy::first();
        policy.manifest_models.push(ManifestModel {
            family: ThreatFamily::People,
            model: Digest([5; 32]),
        });
        let failure = Shelf::of(&[], None).unwrap().models_of(&policy).unwrap_err();
        assert_eq!(failure.exit, Exit::Usage);
        assert!(failure.what.contains("manifests for people"), "{failure}");
    }
}
