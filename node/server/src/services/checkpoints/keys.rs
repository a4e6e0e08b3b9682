//! Manages the log's signing key, which is created on first use and replaced after a rotation or restore.

use std::sync::Arc;

use portcullis_consensus::View;
use portcullis_domain::command::ClusterCommand;
use portcullis_ledger::{Ledger, LogKey};
use portcullis_tlog::{Endorsement, KeyChain, KeyKind, Signer, VerifierKey, origin};
use portcullis_wire::status;
use tonic::{Code, Status};

use crate::personal::Kind;
use crate::services::{Core, READ_RETRY_DELAY};

/// Enough attempts to create a key, or lose the creation race to another node, and then use the key.
const MAX_ATTEMPTS: usize = 4;
/// A record of this size is an unencrypted key.
const SEED_BYTES: usize = 32;

/// Returns a quorum-confirmed view and the signing key valid in that view, creating a key if needed.
pub(super) async fn signer(core: &Core) -> Result<(Arc<View>, Signer), Status> {
    let mut key_without_secret = None;
    for _ in 0..MAX_ATTEMPTS {
        let view = core.quorum_view().await?;
        if view.ledger.cluster().is_none() {
            break;
        }
        let newest = view.ledger.log_keys().next_back();
        let secret = match newest {
            Some(key) if key.lost => read_secret(core, key).await.unwrap_or_default(),
            Some(key) => read_secret(core, key).await?,
            None => None,
        };
        match (newest, secret) {
            (_, Some(signer)) if view.ledger.signing_key().is_some() => return Ok((Arc::clone(&view), signer)),
            // Retry once: another node may have just replaced the key and erased its secret.
            (Some(key), None) if !key.lost => {
                if key_without_secret.replace(key.public) == Some(key.public) {
                    let detail = "no responding node can read the log's signing key; start all nodes, and if `portcullis \
                                  setup` manages them, run it again. Otherwise an administrator can replace the key \
                                  with `portcullis log rotate-key --lost`";
                    return Err(status::denied(Code::FailedPrecondition, "LOG_KEY_LOST", detail));
                }
            }
            (previous, secret) => create(core, previous, secret).await?,
        }
    }
    let detail = "the log has no signing key yet; retry";
    Err(status::unavailable("NO_QUORUM", detail, READ_RETRY_DELAY))
}

async fn read_secret(core: &Core, key: &LogKey) -> Result<Option<Signer>, Status> {
    let seed = match core.personal.get(key.secret).await?.found() {
        Some(encrypted) if encrypted.len() != SEED_BYTES => {
            let wrapping = core.personal.wrapping_key().await;
            wrapping.and_then(|wrapping| wrapping.decrypt(&encrypted, &key.public))
        }
        seed => seed,
    };
    let signer = seed.and_then(|seed| Some(Signer::new(origin(key.cluster), seed.try_into().ok()?)));
    Ok(signer.filter(|signer| signer.verifier().public_key() == key.public))
}

/// Stores a new secret on a quorum, logs its public key, and erases the previous secret.
async fn create(core: &Core, previous: Option<&LogKey>, endorser: Option<Signer>) -> Result<(), Status> {
    let seed: [u8; SEED_BYTES] = rand::random();
    let key = Signer::new(origin(core.cluster), seed).verifier();
    let content = match core.personal.wrapping_key().await {
        Some(wrapping) => wrapping.encrypt(&seed, &key.public_key()),
        None => Some(seed.to_vec()),
    };
    let content = content.ok_or_else(|| status::internal("the log's signing key could not be encrypted"))?;
    let command = ClusterCommand::SetLogKey {
        public: key.public_key(),
        secret: core.personal.put(Kind::LogKey, content).await?,
        endorsement: endorser.map(|old| Endorsement::sign(&old, key).signature),
        replaces: previous.map(|old| old.public),
    };
    if let (true, Some(old)) = (core.try_propose(command).await, previous) {
        // If this proposal fails, the old secret still expires later, in the same way as the record of a replaced watch
        // list.
        let records = vec![(None, old.secret)];
        core.try_propose(ClusterCommand::ExpirePersonalData { records }).await;
    }
    Ok(())
}

/// Returns the chain of all key endorsements in the ledger. An endorsement is a key's signature on its successor.
pub(super) fn chain(ledger: &Ledger) -> KeyChain {
    let verifier = |key: &LogKey| VerifierKey::new(origin(key.cluster), KeyKind::Log, key.public);
    let pairs = ledger.log_keys().zip(ledger.log_keys().skip(1));
    let endorsements = pairs.filter_map(|(old, new)| {
        Some(Endorsement {
            old: verifier(old),
            new: verifier(new),
            signature: new.endorsement?,
        })
    });
    KeyChain(endorsements.collect())
}
