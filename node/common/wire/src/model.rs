//! Conversions for uploading and listing trained models.

use std::collections::BTreeSet;

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::model::Model;
use portcullis_domain::policy::Policy;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::announcement::encode_digest;
use crate::context::decode_context;
use crate::detail::decode_detail;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::encode_family;

/// Decodes a request to add a trained model.
///
/// # Errors
/// Returns the first invalid field. Does not check whether the bytes are a usable model.
pub fn decode_add_model(request: pb::AddModelRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let model = Model::new(&*request.model).map_err(|error| InvalidField::new("model", error.to_string()))?;
    Ok(context.command(ExternalBody::AddModel(model)))
}

/// Decodes the digest of the requested model.
///
/// # Errors
/// Fails if `sha256` is not a SHA-256 digest.
pub fn decode_model_digest(sha256: &[u8]) -> Result<Digest, InvalidField> {
    invalid::digest("sha256", sha256)
}

/// Encodes the ledger's record of a model. `name` is the model's own description of its training data.
pub fn encode_model_record(ledger: &Ledger, digest: &Digest, model: &Model, name: String) -> pb::ModelRecord {
    let policy = ledger.policy().map(|(_, policy)| policy);
    let scores_family = |family: &ThreatFamily| {
        policy.is_some_and(|policy| {
            let manifest_models = policy.manifest_models.iter().filter(|entry| entry.family == *family);
            let mut digests = manifest_models.map(|entry| entry.model).chain(policy.image_model);
            digests.any(|model| model == *digest)
        })
    };
    pb::ModelRecord {
        sha256: encode_digest(digest),
        size: model.bytes().len() as u64,
        name,
        // The threat families that the active policy scores with this model.
        weighs: ThreatFamily::ALL
            .into_iter()
            .filter(scores_family)
            .map(|family| encode_family(family).into())
            .collect(),
    }
}

/// Returns the modalities whose evidence was scored by a model trained on simulated data. `simulated` lists the digests
/// of those models. The result goes into `Inspection.simulated_models`.
pub fn modalities_with_simulated_models(
    evidence: &[pb::Evidence],
    policy: Option<&Policy>,
    simulated: &[Digest],
) -> Vec<i32> {
    let mut manifest_models = policy.into_iter().flat_map(|policy| &policy.manifest_models);
    let policy_uses_simulated_model = manifest_models.any(|item| simulated.contains(&item.model));
    let is_simulated = |item: &&pb::Evidence| match item.modality() {
        // Findings from 0.5.0 do not say whether the model is simulated, so also check the policy.
        pb::Modality::Manifest => item
            .findings
            .iter()
            .filter_map(|noted| noted.finding.as_ref())
            .any(|finding| {
                finding.code == FindingCode::DeclarationWeighed.as_str()
                    && (policy_uses_simulated_model || is_from_simulated_model(finding))
            }),
        // `interpreter` names the algorithm that scored the image. The part after the colon is the start of the model's
        // digest.
        pb::Modality::Radiography | pb::Modality::RadiographyAbove => item
            .interpreter
            .split_once(':')
            .is_some_and(|(_, prefix)| simulated.iter().any(|digest| digest.to_string().starts_with(prefix))),
        _ => false,
    };
    Vec::from_iter(BTreeSet::from_iter(
        evidence.iter().filter(is_simulated).map(|item| item.modality),
    ))
}

fn is_from_simulated_model(score: &pb::Finding) -> bool {
    let mut finding = Finding::new(FindingCode::DeclarationWeighed, &score.field, &score.detail);
    finding.facts = score.facts.clone().and_then(decode_detail);
    finding.is_from_simulated_model()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::detail;
    use portcullis_domain::policy::ManifestModel;
    use portcullis_driver::{LedgerDriver, Version};

    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    fn request(model: &[u8]) -> pb::AddModelRequest {
        pb::AddModelRequest {
            context: Some(encode_context(&samples::context())),
            model: model.to_vec().into(),
        }
    }

    #[test]
    fn recognises_a_simulated_model_by_facts_or_old_text() {
        let typed = Finding::typed(
            FindingCode::DeclarationWeighed,
            "narcotics",
            detail!("score-model-simulated"),
        );
        for finding in [detail::legacy::downgraded(&typed), typed] {
            assert!(is_from_simulated_model(&crate::vocabulary::encode_finding(&finding)));
        }
        assert!(!is_from_simulated_model(&pb::Finding::default()));
    }

    #[test]
    fn model_bytes_pass_through_and_empty_models_are_rejected() {
        let command = decode_add_model(request(&[1, 2, 3])).unwrap();
        let model = Model::new([1, 2, 3].as_slice()).unwrap();
        assert_eq!(command.body, ExternalBody::AddModel(model));
        assert_eq!(decode_add_model(request(&[])).unwrap_err().field, "model");
        assert_eq!(decode_model_digest(&[1, 2]).unwrap_err().field, "sha256");
    }

    #[test]
    fn record_lists_the_families_scored_under_the_active_policy() {
        let model = Model::new([1, 2, 3].as_slice()).unwrap();
        let mut policy = Policy::initial();
        policy.manifest_models.push(ManifestModel {
            family: ThreatFamily::People,
            model: model.digest(),
        });
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        driver
            .send_external("ana", ExternalBody::AddModel(model.clone()))
            .unwrap();
        let unused = encode_model_record(&driver.ledger, &model.digest(), &model, "by hand".to_owned());
        assert_eq!((unused.size, unused.weighs.len()), (3, 0));

        driver.activate_policy(policy).unwrap();
        let used = encode_model_record(&driver.ledger, &model.digest(), &model, "by hand".to_owned());
        assert_eq!(used.weighs, [i32::from(encode_family(ThreatFamily::People))]);
        assert_eq!(used.sha256, model.digest().0.to_vec());
    }

    #[test]
    fn an_image_is_attributed_to_the_model_that_scored_it() {
        let (simulated, modality) = (Digest::of(b"simulated"), pb::Modality::Radiography.into());
        let interpreter_for = |model: Digest| format!("radiography-learned/4:{:.16}", model.to_string());
        for (interpreter, expected) in [
            (interpreter_for(simulated), vec![modality]),
            (interpreter_for(Digest::of(b"site")), vec![]),
            ("radiography-areal/5".to_owned(), vec![]),
        ] {
            let evidence = pb::Evidence {
                modality,
                interpreter,
                ..Default::default()
            };
            assert_eq!(
                modalities_with_simulated_models(&[evidence], None, &[simulated]),
                expected
            );
        }
    }
}
