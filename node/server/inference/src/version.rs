//! Checks that a score comes from the model version that was calibrated.
//!
//! The protocol lets a server ignore the requested version and report none, as KServe's Python server does.

use portcullis_detectors::algorithm::{Cause, Failure, Model};

use crate::protocol::ModelInferResponse;

/// Fails if the model's metadata lists only other versions.
pub(crate) fn check_listed(model: &Model, listed: &[String]) -> Result<(), Failure> {
    match listed.is_empty() || listed.contains(&model.version) {
        true => Ok(()),
        false => {
            Err(Cause::WrongModel.with_detail(format!("the server has only the versions {:.100}", listed.join(", "))))
        }
    }
}

/// Checks that the requested version is confirmed by the response, by being the only version in the metadata, or by a
/// suffix of the model's name, such as `-v3`.
pub(crate) fn check_confirmed(model: &Model, listed: &[String], response: &ModelInferResponse) -> Result<(), Failure> {
    let Model { name, version } = model;
    let name_without_version = name.strip_suffix(version.as_str());
    let is_confirmed = match listed {
        _ if !response.model_version.is_empty() => response.model_version == *version,
        [] => name_without_version.is_some_and(|prefix| prefix.ends_with("-v") || prefix.ends_with("_v")),
        _ => listed.iter().all(|listed_version| listed_version == version),
    };
    is_confirmed.then_some(()).ok_or_else(|| {
        Cause::WrongModel.with_detail(format!(
            "the server does not confirm version {version}; return model_version, or name the model `{name}-v{version}`"
        ))
    })
}
