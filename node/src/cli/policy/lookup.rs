//! Resolves a policy argument, which is either a file path or the digest of a policy in the cluster.

use std::path::{Path, PathBuf};

use portcullis_domain::policy::Policy;
use portcullis_proto::v1;
use portcullis_wire::policy::decode_policy;

use super::registry::list;
use crate::cli::GlobalOptions;
use crate::cli::digest::DigestPrefix;
use crate::cli::learning::read_policy;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// The command that lists the policies of the cluster.
const LIST: &str = "portcullis policy ls";

/// The location of a policy.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PolicyName {
    /// A local file.
    File(PathBuf),
    /// A policy stored in the cluster, identified by a prefix of its digest.
    Digest(DigestPrefix),
}

/// A policy, with its registry record if it was fetched from the cluster.
#[derive(Debug)]
pub(super) struct KnownPolicy {
    pub(super) policy: Policy,
    pub(super) record: Option<v1::PolicyRecord>,
    /// Whether the `selection` or `differences` section was omitted from `policy` because the caller may not read it.
    pub(super) redacted: bool,
}

impl PolicyName {
    /// Treats `text` as a digest if it is a valid digest prefix and no such file exists, otherwise as a path.
    pub(super) fn of(text: &str) -> Self {
        match DigestPrefix::of(text) {
            Some(digest) if !Path::new(text).exists() => Self::Digest(digest),
            _ => Self::File(PathBuf::from(text)),
        }
    }

    /// Parses a digest or digest prefix.
    pub(super) fn digest(text: &str) -> Result<Self, Failure> {
        DigestPrefix::parse(text, LIST).map(Self::Digest)
    }

    /// Returns a reference to the cluster's active policy.
    pub(super) async fn active(cluster: &Cluster) -> Result<Self, Failure> {
        let active = list(cluster).await?.policies.into_iter().find(|record| record.active);
        let active = active.ok_or_else(|| Failure::new(Exit::NotFound, "no policy is active").next(LIST))?;
        Self::digest(&hex::encode(&active.sha256))
    }

    /// Loads the complete policy from its file or from the cluster. Fails if any part is redacted.
    pub(super) async fn find(&self, global: &GlobalOptions) -> Result<KnownPolicy, Failure> {
        let known = self.find_readable(global).await?;
        if known.redacted {
            let what = "the selection section of this policy needs a customs role, such as analyst";
            return Err(Failure::new(Exit::Denied, what).next("`portcullis policy show` shows the rest"));
        }
        Ok(known)
    }

    /// Loads the parts of the policy that the caller may read.
    pub(super) async fn find_readable(&self, global: &GlobalOptions) -> Result<KnownPolicy, Failure> {
        match self {
            Self::File(file) => Ok(KnownPolicy {
                policy: read_policy(file)?,
                record: None,
                redacted: false,
            }),
            Self::Digest(digest) => of_cluster(&global.cluster()?, digest).await,
        }
    }
}

/// Fetches the policy with the given digest prefix.
async fn of_cluster(cluster: &Cluster, digest: &DigestPrefix) -> Result<KnownPolicy, Failure> {
    let sha256 = match digest.whole() {
        Some(whole) => whole,
        None => {
            let known = list(cluster).await?.policies.into_iter().map(|record| record.sha256);
            digest.only(known, LIST)?
        }
    };
    let request = v1::GetPolicyRequest {
        sha256: sha256.clone(),
        consistency: v1::Consistency::Quorum.into(),
    };
    let answer = cluster.ask(&request).await?;
    let mut policy = answer.policy.unwrap_or_default();
    let redacted = policy.selection.take_if(|section| section.redacted).is_some();
    let redacted = policy.differences_redacted.take() == Some(true) || redacted;
    let policy = decode_policy(policy).map_err(|invalid| {
        let what = format!("this version of portcullis cannot read the policy: {}", invalid.reason);
        Failure::new(Exit::Error, what).field(invalid.field)
    })?;
    if !redacted && policy.digest().0 != *sha256 {
        let what = format!("the node sent a different policy, with digest {}", policy.digest());
        return Err(Failure::new(Exit::VerificationFailed, what).field(digest.as_str()));
    }
    Ok(KnownPolicy {
        policy,
        record: answer.record,
        redacted,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_file_and_looks_like_a_digest_is_one() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("abcdef01");
        let digest = |text: &str| PolicyName::Digest(DigestPrefix::of(text).unwrap());
        assert_eq!(PolicyName::of("ABCDEF01"), digest("abcdef01"));
        assert_eq!(
            PolicyName::of("calm.toml"),
            PolicyName::File(PathBuf::from("calm.toml"))
        );
        std::fs::write(&file, "").unwrap();
        assert_eq!(PolicyName::of(file.to_str().unwrap()), PolicyName::File(file));
    }
}
