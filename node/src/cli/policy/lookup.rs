//! A policy as it is named on the command line: by its file, or by its digest in the cluster.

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

/// Where a policy is.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PolicyName {
    /// In a file.
    File(PathBuf),
    /// In the cluster, under a digest that begins so.
    Digest(DigestPrefix),
}

/// A policy, and what the cluster knows about it if it comes from there.
#[derive(Debug)]
pub(super) struct KnownPolicy {
    pub(super) policy: Policy,
    pub(super) record: Option<v1::PolicyRecord>,
    /// The caller may not read its selection section or its differences, so `policy` lacks them.
    pub(super) redacted: bool,
}

impl PolicyName {
    /// A file if there is one of that name, else a digest if it looks like one.
    pub(super) fn of(text: &str) -> Self {
        match DigestPrefix::of(text) {
            Some(digest) if !Path::new(text).exists() => Self::Digest(digest),
            _ => Self::File(PathBuf::from(text)),
        }
    }

    /// A digest, or its beginning.
    pub(super) fn digest(text: &str) -> Result<Self, Failure> {
        DigestPrefix::parse(text, LIST).map(Self::Digest)
    }

    /// The active policy of the cluster.
    pub(super) async fn active(cluster: &Cluster) -> Result<Self, Failure> {
        let active = list(cluster).await?.policies.into_iter().find(|record| record.active);
        let active = active.ok_or_else(|| Failure::new(Exit::NotFound, "no policy is active").next(LIST))?;
        Self::digest(&hex::encode(&active.sha256))
    }

    /// The whole policy, from its file or from the cluster.
    pub(super) async fn find(&self, global: &GlobalOptions) -> Result<KnownPolicy, Failure> {
        let known = self.find_readable(global).await?;
        if known.redacted {
            let what = "the selection section of this policy needs a customs role, such as analyst";
            return Err(Failure::new(Exit::Denied, what).next("`portcullis policy show` shows the rest"));
        }
        Ok(known)
    }

    /// As much of the policy as the caller may read.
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

/// The policy of the cluster whose digest begins so.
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
        let what = format!("the node sent another policy, with digest {}", policy.digest());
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
