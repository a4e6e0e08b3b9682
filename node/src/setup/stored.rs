//! The format in which the cluster stores the installation (`docs/adr/installation.md`).

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use portcullis_identity::authority::replicas::Lists;
use portcullis_identity::recovery_key::RecoveryKey;
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;
pub(super) const CA_CERTIFICATE: &str = "pki/authority.pem";
pub(super) const CA_KEY: &str = "pki/authority.key";

/// File contents by their path in the configuration directory.
pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// Everything that the members of an installation share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stored {
    /// Increases with every change. A member that has seen a higher one knows that the cluster was restored.
    pub(super) generation: u64,
    /// Has only the public files, unless it was read with the recovery key.
    #[serde(skip)]
    pub(super) files: Files,
    /// The values in the settings that name a file on some member.
    pub(super) references: BTreeSet<String>,
    #[serde(with = "ListsFormat")]
    pub(super) lists: Lists,
    /// Nodes that were revoked, and never get a certificate again.
    pub(super) revoked_nodes: BTreeSet<u64>,
    /// The latest certificate that was issued on each node's request.
    pub(super) renewals: BTreeMap<u64, Renewal>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Lists")]
struct ListsFormat {
    issued: BTreeSet<String>,
    revoked: BTreeSet<String>,
    crl: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Renewal {
    /// The key of the request, in hex.
    pub(super) public_key: String,
    /// The certificate and the CA's, in PEM format.
    pub(super) chain: String,
}

#[derive(Serialize, Deserialize)]
struct Envelope {
    format: u32,
    /// JSON of a [`Stored`] and its public files. It is kept as text, because its exact bytes are authenticated.
    public: String,
    /// Base64 of the encrypted JSON of the other files.
    secret: String,
}

/// Returns whether a file is stored unencrypted. Settings hold no secrets; they name the files that do.
pub(super) fn is_public(name: &str) -> bool {
    name.ends_with(".toml") || name == CA_CERTIFICATE
}

fn encode_files(files: &Files, public: bool) -> BTreeMap<&str, String> {
    let selected = files.iter().filter(|(name, _)| is_public(name) == public);
    selected
        .map(|(name, content)| (name.as_str(), STANDARD.encode(content)))
        .collect()
}

fn decode_files(files: BTreeMap<String, String>) -> anyhow::Result<Files> {
    files
        .into_iter()
        .map(|(name, content)| Ok((name, STANDARD.decode(content)?)))
        .collect()
}

impl Stored {
    pub(super) fn encode(&self, key: &RecoveryKey) -> anyhow::Result<Vec<u8>> {
        let public = serde_json::to_string(&(self, encode_files(&self.files, true)))?;
        let secret = key.encrypt(
            &serde_json::to_vec(&encode_files(&self.files, false))?,
            public.as_bytes(),
        );
        Ok(serde_json::to_vec(&Envelope {
            format: FORMAT,
            secret: STANDARD.encode(secret.context("the installation's secrets could not be encrypted")?),
            public,
        })?)
    }

    /// Reads the public part, which is not authenticated.
    pub(super) fn decode_public(content: &[u8]) -> anyhow::Result<Self> {
        let (mut stored, files): (Self, _) = serde_json::from_str(&Envelope::parse(content)?.public)?;
        stored.files = decode_files(files)?;
        stored.files.retain(|name, _| is_public(name));
        Ok(stored)
    }

    /// Reads everything. Returns `None` unless a holder of `key` wrote all of it.
    pub(super) fn decode(content: &[u8], key: &RecoveryKey) -> anyhow::Result<Option<Self>> {
        let envelope = Envelope::parse(content)?;
        let Some(secret) = key.decrypt(&STANDARD.decode(&envelope.secret)?, envelope.public.as_bytes()) else {
            return Ok(None);
        };
        let mut stored = Self::decode_public(content)?;
        stored.files.extend(decode_files(serde_json::from_slice(&secret)?)?);
        Ok(Some(stored))
    }
}

impl Envelope {
    fn parse(content: &[u8]) -> anyhow::Result<Self> {
        let envelope: Self = serde_json::from_slice(content).context("the stored installation is unreadable")?;
        ensure!(
            envelope.format == FORMAT,
            "a newer release has stored the installation; upgrade this machine"
        );
        Ok(envelope)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> Stored {
        let files = [("node.toml", "[visits]"), (CA_KEY, "PRIVATE"), ("environment", "A=b")];
        Stored {
            generation: 3,
            files: files.map(|(name, content)| (name.to_owned(), content.into())).into(),
            revoked_nodes: [2].into(),
            ..Stored::default()
        }
    }

    #[test]
    fn secrets_are_readable_only_with_the_key() {
        let key = RecoveryKey::generate();
        let content = stored().encode(&key).unwrap();
        assert_eq!(Stored::decode(&content, &key).unwrap(), Some(stored()));
        assert_eq!(Stored::decode(&content, &RecoveryKey::generate()).unwrap(), None);
        let public = Stored::decode_public(&content).unwrap();
        assert_eq!(Vec::from_iter(public.files.keys()), ["node.toml"]);
        let text = String::from_utf8(content).unwrap();
        assert!(!text.contains("PRIVATE") && !text.contains(&STANDARD.encode("PRIVATE")));
    }

    #[test]
    fn a_changed_public_part_is_rejected() {
        let key = RecoveryKey::generate();
        let text = String::from_utf8(stored().encode(&key).unwrap()).unwrap();
        let forged = text.replace("[2]", "[]");
        assert_ne!(forged, text);
        assert_eq!(Stored::decode(forged.as_bytes(), &key).unwrap(), None);
    }
}
