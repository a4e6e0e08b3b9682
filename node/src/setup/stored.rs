//! The format in which the cluster stores the installation (`docs/adr/installation.md`).

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use portcullis_identity::authority::replicas::Lists;
use portcullis_identity::recovery_key::RecoveryKey;
use serde::{Deserialize, Serialize};

use crate::installation::PUBLIC_HALVES;
use crate::member_keys::{MemberKeys, parse_public_halves};

/// The recovery key encrypts the secrets.
const FORMAT_RECOVERY_KEY: u32 = 1;
/// The member key does, from cluster version 8.
const FORMAT_MEMBER_KEY: u32 = 2;
pub(super) const CA_CERTIFICATE: &str = "pki/authority.pem";
pub(super) const CA_KEY: &str = "pki/authority.key";

/// File contents by their path in the configuration directory.
pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// Everything that the members of an installation share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stored {
    /// Increases with every change. A member that has seen a higher one knows that the cluster was restored.
    pub(super) generation: u64,
    /// Has only the public files, unless it was read with its key.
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
    /// The member key, encrypted for each recovery key, by the ID of the key that does so. Empty in format 1.
    #[serde(default)]
    pub(super) member_keys: BTreeMap<String, String>,
    /// For each invited node, the key of the secrets, encrypted with its token.
    #[serde(default)]
    pub(super) invitations: BTreeMap<u64, String>,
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

fn wrap(secret: &RecoveryKey, key: &RecoveryKey) -> anyhow::Result<String> {
    let encrypted = key.encrypt(secret.to_string().as_bytes(), b"key");
    Ok(STANDARD.encode(encrypted.context("a key could not be encrypted")?))
}

fn unwrap(wrapped: &str, key: &RecoveryKey) -> Option<RecoveryKey> {
    let text = key.decrypt(&STANDARD.decode(wrapped).ok()?, b"key")?;
    String::from_utf8(text).ok()?.parse().ok()
}

/// A token's only secret is its certificate's private key.
fn token_key(certificate: &str) -> RecoveryKey {
    RecoveryKey::from_secret(certificate.as_bytes(), "portcullis invitation")
}

impl Stored {
    /// Returns whether members need the recovery key to read this, as those of 0.7.0 do.
    pub(super) fn needs_recovery_key(&self) -> bool {
        self.member_keys.is_empty()
    }

    fn key<'a>(&self, keys: &'a MemberKeys) -> Option<&'a RecoveryKey> {
        match self.needs_recovery_key() {
            true => keys.recovery.as_ref(),
            false => Some(&keys.member),
        }
    }

    /// Changes to the member key, and lets each recovery key open that.
    pub(super) fn use_member_key(&mut self, keys: &MemberKeys) -> anyhow::Result<()> {
        for half in parse_public_halves(self.files.get(PUBLIC_HALVES).map_or(&[], Vec::as_slice)) {
            if !self.member_keys.keys().any(|id| half.public_half.has_key(id)) {
                let created = half.public_half.new_key();
                let (id, key) = created.with_context(|| format!("{PUBLIC_HALVES} is damaged; delete it"))?;
                self.member_keys.insert(id, wrap(&keys.member, &key)?);
            }
        }
        Ok(())
    }

    /// Lets the token with this `certificate` open the installation, until `node` has joined.
    pub(super) fn invite(&mut self, node: u64, certificate: &str, keys: &MemberKeys) -> anyhow::Result<()> {
        let key = self.key(keys).context("this machine cannot open the installation")?;
        self.invitations.insert(node, wrap(key, &token_key(certificate))?);
        Ok(())
    }

    /// Returns the key that [`Stored::invite`] has left for a token.
    pub(super) fn invited_key(&self, node: u64, certificate: &str) -> Option<RecoveryKey> {
        unwrap(self.invitations.get(&node)?, &token_key(certificate))
    }

    /// Returns the keys that follow from a recovery key, or from an invitation's key. They may be the wrong ones.
    pub(super) fn keys_from(&self, given: &RecoveryKey) -> MemberKeys {
        if self.needs_recovery_key() {
            return MemberKeys::of_recovery_key(given.clone());
        }
        let mut wrapped = self.member_keys.iter();
        let member = wrapped.find_map(|(id, wrapped)| unwrap(wrapped, &given.key_named(id)?));
        MemberKeys {
            member: member.unwrap_or_else(|| given.clone()),
            recovery: None,
        }
    }

    pub(super) fn encode(&self, keys: &MemberKeys) -> anyhow::Result<Vec<u8>> {
        let public = serde_json::to_string(&(self, encode_files(&self.files, true)))?;
        let secret = serde_json::to_vec(&encode_files(&self.files, false))?;
        let secret = self.key(keys).and_then(|key| key.encrypt(&secret, public.as_bytes()));
        Ok(serde_json::to_vec(&Envelope {
            format: match self.needs_recovery_key() {
                true => FORMAT_RECOVERY_KEY,
                false => FORMAT_MEMBER_KEY,
            },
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

    /// Reads everything. Returns `None` unless a holder of `keys` wrote all of it.
    pub(super) fn decode(content: &[u8], keys: &MemberKeys) -> anyhow::Result<Option<Self>> {
        let (envelope, mut stored) = (Envelope::parse(content)?, Self::decode_public(content)?);
        let encrypted = STANDARD.decode(&envelope.secret)?;
        let secret = stored
            .key(keys)
            .and_then(|key| key.decrypt(&encrypted, envelope.public.as_bytes()));
        let Some(secret) = secret else { return Ok(None) };
        stored.files.extend(decode_files(serde_json::from_slice(&secret)?)?);
        Ok(Some(stored))
    }
}

impl Envelope {
    fn parse(content: &[u8]) -> anyhow::Result<Self> {
        let envelope: Self = serde_json::from_slice(content).context("the stored installation is unreadable")?;
        ensure!(
            envelope.format <= FORMAT_MEMBER_KEY,
            "a newer release has stored the installation; upgrade this machine"
        );
        Ok(envelope)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_keys() -> MemberKeys {
        MemberKeys::of_recovery_key(RecoveryKey::generate())
    }

    #[test]
    fn each_recovery_key_and_an_open_invitation_lead_to_the_member_key() {
        let (keys, replacement) = (new_keys(), RecoveryKey::generate());
        let first = keys.recovery.clone().unwrap();
        let mut stored = stored();
        let halves = format!("{} 0\n{} 1\n", first.public_half(), replacement.public_half());
        stored.files.insert(PUBLIC_HALVES.to_owned(), halves.into());
        stored.use_member_key(&keys).unwrap();
        stored.invite(4, "token", &keys).unwrap();
        let content = stored.encode(&keys).unwrap();

        let public = Stored::decode_public(&content).unwrap();
        assert!(public.invited_key(4, "other token").is_none());
        for given in [first, replacement, public.invited_key(4, "token").unwrap()] {
            let found = public.keys_from(&given);
            assert!(found.recovery.is_none());
            assert_eq!(Stored::decode(&content, &found).unwrap().as_ref(), Some(&stored));
        }
        let wrong = public.keys_from(&RecoveryKey::generate());
        assert_eq!(Stored::decode(&content, &wrong).unwrap(), None);
    }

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
        let key = new_keys();
        let content = stored().encode(&key).unwrap();
        assert_eq!(Stored::decode(&content, &key).unwrap(), Some(stored()));
        assert_eq!(Stored::decode(&content, &new_keys()).unwrap(), None);
        let public = Stored::decode_public(&content).unwrap();
        assert_eq!(Vec::from_iter(public.files.keys()), ["node.toml"]);
        let text = String::from_utf8(content).unwrap();
        assert!(!text.contains("PRIVATE") && !text.contains(&STANDARD.encode("PRIVATE")));
    }

    #[test]
    fn a_changed_public_part_is_rejected() {
        let key = new_keys();
        let text = String::from_utf8(stored().encode(&key).unwrap()).unwrap();
        let forged = text.replace("[2]", "[]");
        assert_ne!(forged, text);
        assert_eq!(Stored::decode(forged.as_bytes(), &key).unwrap(), None);
    }
}
