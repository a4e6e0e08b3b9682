//! Resolves a policy argument, which is either a file path or the digest of a policy in the cluster.

use std::path::{Path, PathBuf};

use portcullis_domain::policy::Policy;
use portcullis_proto::v1;
use portcullis_wire::policy::decode_policy;

use super::registry::fetch_policies;
use crate::cli::GlobalOptions;
use crate::cli::analysts::learning::read_policy;
use crate::cli::common::digest::DigestPrefix;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// The command that lists the policies of the cluster.
const LIST_COMMAND: &str = "portcullis policy ls";

/// The location of a policy.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PolicyRef {
    /// A local file.
    File(PathBuf),
    /// A policy stored in the cluster, identified by a prefix of its digest.
    Digest(DigestPrefix),
}

/// A policy, with its registry record if it was fetched from the cluster.
#[derive(Debug)]
pub(super) struct LoadedPolicy {
    pub(super) policy: Policy,
    pub(super) record: Option<v1::PolicyRecord>,
    /// Whether a section was omitted from `policy` because the caller may not read it. This applies to the `selection`
    /// section and to the `differences` section, which sets the responses to conflicting reports.
    pub(super) redacted: bool,
}

impl PolicyRef {
    /// Treats `text` as a digest if it is a valid digest prefix and no such file exists, otherwise as a path.
    pub(super) fn from_arg(text: &str) -> Self {
        match DigestPrefix::new(text) {
            Some(digest) if !Path::new(text).exists() => Self::Digest(digest),
            _ => Self::File(PathBuf::from(text)),
        }
    }

    /// Parses a digest or digest prefix.
    pub(super) fn parse_digest(text: &str) -> Result<Self, Failure> {
        DigestPrefix::parse(text, LIST_COMMAND).map(Self::Digest)
    }

    /// Returns a reference to the cluster's active policy.
    pub(super) async fn active(cluster: &Cluster) -> Result<Self, Failure> {
        let active = fetch_policies(cluster)
            .await?
            .policies
            .into_iter()
            .find(|record| record.active);
        let active =
            active.ok_or_else(|| Failure::new(Exit::NotFound, "no policy is active").with_hint(LIST_COMMAND))?;
        Self::parse_digest(&hex::encode(&active.sha256))
    }

    /// Loads the complete policy from its file or from the cluster. Fails if any part is redacted.
    pub(super) async fn load(&self, global: &GlobalOptions) -> Result<LoadedPolicy, Failure> {
        let loaded = self.load_allowing_redaction(global).await?;
        if loaded.redacted {
            let message = "the selection section of this policy needs a customs role, such as analyst";
            return Err(Failure::new(Exit::Denied, message).with_hint("`portcullis policy show` shows the rest"));
        }
        Ok(loaded)
    }

    /// Loads the parts of the policy that the caller may read.
    pub(super) async fn load_allowing_redaction(&self, global: &GlobalOptions) -> Result<LoadedPolicy, Failure> {
        match self {
            Self::File(file) => Ok(LoadedPolicy {
                policy: read_policy(file)?,
                record: None,
                redacted: false,
            }),
            Self::Digest(digest) => fetch_by_digest(&global.cluster()?, digest).await,
        }
    }
}

/// Fetches the policy with the given digest prefix.
async fn fetch_by_digest(cluster: &Cluster, digest: &DigestPrefix) -> Result<LoadedPolicy, Failure> {
    let sha256 = match digest.full_digest() {
        Some(full_digest) => full_digest,
        None => {
            let digests = fetch_policies(cluster)
                .await?
                .policies
                .into_iter()
                .map(|record| record.sha256);
            digest.resolve(digests, LIST_COMMAND)?
        }
    };
    let request = v1::GetPolicyRequest {
        sha256: sha256.clone(),
        consistency: v1::Consistency::Quorum.into(),
    };
    let response = cluster.call(&request).await?;
    let mut policy = response.policy.unwrap_or_default();
    let redacted = policy.selection.take_if(|section| section.redacted).is_some();
    let redacted = policy.differences_redacted.take() == Some(true) || redacted;
    let policy = decode_policy(policy).map_err(|invalid| {
        let message = format!("this version of portcullis cannot read the policy: {}", invalid.reason);
        Failure::new(Exit::Error, message).with_field(invalid.field)
    })?;
    if !redacted && policy.digest().0 != *sha256 {
        let message = format!("the node sent a different policy, with digest {}", policy.digest());
        return Err(Failure::new(Exit::VerificationFailed, message).with_field(digest.as_str()));
    }
    Ok(LoadedPolicy {
        policy,
        record: response.record,
        redacted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_argument_is_a_digest_unless_the_file_exists() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("abcdef01");
        let digest = |text: &str| PolicyRef::Digest(DigestPrefix::new(text).unwrap());
        assert_eq!(PolicyRef::from_arg("ABCDEF01"), digest("abcdef01"));
        assert_eq!(
            PolicyRef::from_arg("calm.toml"),
            PolicyRef::File(PathBuf::from("calm.toml"))
        );
        std::fs::write(&file, "").unwrap();
        assert_eq!(PolicyRef::from_arg(file.to_str().unwrap()), PolicyRef::File(file));
    }
}
