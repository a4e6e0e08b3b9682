//! Manages the secret key that determines which containers are drawn for a random check. A new key changes the result
//! of every pending draw, so the key is replaced only when it is certainly lost, or on an administrator's order.
//!
//! Scan ids are keyed with it too. The record of an ordered replacement therefore continues with the former keys,
//! newest first, by which a scan that is submitted again keeps its id.

use std::time::Duration;

use portcullis_domain::command::{ClusterCommand, TargetingCommand};
use portcullis_domain::selection::draw::{PublicKey, SecretKey};
use portcullis_domain::targeting::DrawKey;
use portcullis_domain::version::Rule;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::Selector;
use crate::log_throttle::LogThrottle;
use crate::personal::{Kind, Lookup, PersonalData, read_error_to_write_error};
use crate::tasks;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A key counts as lost once it has been missing for this long while all nodes are up.
const LOST_AFTER: Duration = Duration::from_secs(30);
pub(crate) const DRAW_KEY_BYTES: usize = 32;
/// Enough for an administrator who repeats a replacement a few times.
const FORMER_KEYS_MAX: usize = 7;

/// The key pair that this leader has loaded.
pub(super) type LoadedKey = Option<(PublicKey, SecretKey)>;

enum KeyLookup {
    Found(SecretKey),
    /// All nodes are up, and none has the key.
    Missing,
    /// An unresponsive node may have the key.
    Unknown,
}

/// While selection, scan ids or the log's salts need it, publishes the ledger's current key to `loaded`. Creates a key if
/// none exists or it is lost.
pub(super) async fn maintain(selector: &Selector, loaded: watch::Sender<LoadedKey>) {
    let (mut missing_since, warning_throttle) = (None, LogThrottle::every(Duration::from_secs(60)));
    // Scans read the key from the store, so it must be checked there even after it is loaded.
    let mut verified_at = Instant::now();
    loop {
        let (needs_key, ledger_key) = selector.consensus.with_ledger(|ledger| {
            let is_selective = ledger.policy().is_some_and(|(_, policy)| policy.selection.is_some());
            // The first scan creates the key itself, so for scans only a lost key needs action.
            let keys_scans = ledger.draw_key().is_some();
            // Entries about rules and lists need salts, even under a policy that draws nothing.
            let needs_salts = ledger.is_rule_active(Rule::LeavesAreSalted) && ledger.is_selective();
            (is_selective || keys_scans || needs_salts, ledger.draw_key().cloned())
        });
        let public = loaded.borrow().as_ref().map(|(public, _)| *public);
        match ledger_key {
            None if needs_key => tasks::record_attempt(create(selector, None).await),
            Some(key) if needs_key && (public != Some(key.public) || verified_at.elapsed() >= LOST_AFTER) => {
                let lookup = load_secret(selector, &key).await;
                missing_since =
                    matches!(lookup, KeyLookup::Missing).then(|| missing_since.unwrap_or_else(Instant::now));
                tasks::record_attempt(matches!(lookup, KeyLookup::Found(_)));
                if let KeyLookup::Found(secret) = lookup {
                    verified_at = Instant::now();
                    if public != Some(key.public) {
                        loaded.send_replace(Some((key.public, secret)));
                    }
                } else if missing_since.is_some_and(|since| since.elapsed() >= LOST_AFTER) {
                    if create(selector, Some(key.public)).await {
                        missing_since = None;
                    }
                } else if warning_throttle.try_acquire().is_some() {
                    tracing::warn!(
                        "the key of the random draw cannot be read, so new containers and scans wait; start or remove the nodes that are down"
                    );
                }
            }
            _ => missing_since = None,
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn load_secret(selector: &Selector, key: &DrawKey) -> KeyLookup {
    let secret = match selector.personal.get(key.secret).await {
        Ok(Lookup::Found(bytes)) => bytes.first_chunk().copied().map(SecretKey),
        Ok(Lookup::Erased | Lookup::Missing) => None,
        Err(_) => return KeyLookup::Unknown,
    };
    let is_up = |(node, _)| selector.heartbeats.is_up(portcullis_domain::id::NodeId(node));
    match secret.filter(|secret| secret.public() == key.public) {
        Some(secret) => KeyLookup::Found(secret),
        None if selector.consensus.members().into_iter().all(is_up) => KeyLookup::Missing,
        None => KeyLookup::Unknown,
    }
}

/// Stores a new secret key on a quorum, then logs its public key.
async fn create(selector: &Selector, replaces: Option<PublicKey>) -> bool {
    match prepare_draw_key(&selector.personal, replaces).await {
        Ok(command) => selector.propose(vec![command]).await == [true],
        Err(_) => false,
    }
}

/// Stores a new secret key on a quorum, and returns the command that activates it.
pub(crate) async fn prepare_draw_key(
    personal: &PersonalData,
    replaces: Option<PublicKey>,
) -> Result<ClusterCommand, Status> {
    let key = SecretKey(rand::random());
    Ok(ClusterCommand::SetDrawKey {
        public: key.public(),
        secret: personal.put(Kind::DrawKey, key.0.to_vec()).await?,
        replaces,
    })
}

/// Stores a successor of `current` on a quorum, and returns the command with which an administrator activates it.
pub(crate) async fn prepare_draw_key_replacement(
    personal: &PersonalData,
    current: Option<&DrawKey>,
) -> Result<TargetingCommand, Status> {
    let mut former = Vec::new();
    if let Some(current) = current {
        let lookup = personal.get(current.secret).await.map_err(read_error_to_write_error)?;
        former = lookup.found().unwrap_or_default();
        former.truncate(FORMER_KEYS_MAX * DRAW_KEY_BYTES);
    }
    let key = SecretKey(rand::random());
    Ok(TargetingCommand::ReplaceDrawKey {
        public: key.public(),
        secret: personal.put(Kind::DrawKey, [&key.0[..], &former[..]].concat()).await?,
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{Command, CommandBody};
    use portcullis_domain::equipment::EquipmentId;
    use portcullis_domain::evidence::Weights;
    use portcullis_domain::id::{Digest, InspectionNo};
    use portcullis_domain::manifest::{GoodsItem, Manifest};
    use portcullis_domain::policy::{Policy, SelectionPolicy};
    use portcullis_domain::selection::SelectionInputs;
    use portcullis_domain::selection::draw::VerifiedDraws;
    use portcullis_domain::version::Version;
    use portcullis_driver::{LedgerDriver, build};

    use super::*;

    const KEY: SecretKey = SecretKey([9; 32]);

    /// Returns a ledger in which `count` containers await their draws.
    fn awaiting_draws(count: usize) -> (LedgerDriver, Vec<(EquipmentId, InspectionNo)>) {
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        driver.install_lanes(Vec::new()).unwrap();
        let policy = Policy {
            selection: Some(SelectionPolicy::with_budget(500_000)),
            ..Policy::initial()
        };
        driver.activate_policy(policy).unwrap();
        driver.set_draw_key(&KEY, Digest([6; 32])).unwrap();
        let manifest = Manifest {
            goods: vec![GoodsItem {
                description: "green coffee".into(),
                ..GoodsItem::default()
            }],
            ..Manifest::default()
        };
        let visits = Vec::from_iter((0..count).map(|number| {
            let equipment: EquipmentId = format!("B{number}").parse().unwrap();
            let announcement = build::announcement(equipment.clone(), "T1", manifest.clone());
            let no = driver.announce(announcement).unwrap();
            driver.record_manifest_weights(no, Weights::ZERO).unwrap();
            (equipment, no)
        }));
        (driver, visits)
    }

    #[test]
    fn the_leader_and_the_followers_reach_the_result_of_a_ledger_that_verifies_every_proof() {
        let (driver, visits) = awaiting_draws(20);
        // Four proofs are invalid, although the leader has a draw for each of their visits.
        let mut own = Vec::from_iter(visits.iter().map(|(equipment, no)| KEY.prover()(equipment, *no)));
        own[3] = SecretKey([8; 32]).prover()(&visits[3].0, visits[3].1);
        let mut proofs = Vec::from_iter(own.iter().map(|draw| draw.proof()));
        proofs.swap(0, 1);
        proofs[2][40] ^= 1;
        let commands = Vec::from_iter(visits.iter().zip(proofs).map(|((_, no), proof)| Command {
            at: driver.now,
            traceparent: String::new(),
            body: CommandBody::Cluster(ClusterCommand::Select {
                inspection: *no,
                expect: driver.inspection(*no).version,
                inputs: SelectionInputs {
                    proof: Some(proof),
                    ..SelectionInputs::default()
                },
            }),
        }));
        let mut expected = driver.ledger.clone();
        let (outcomes, _) = expected.apply_all(commands.clone());
        assert_eq!(outcomes.iter().filter_map(|outcome| outcome.refusal()).count(), 4);

        let unverified = commands
            .iter()
            .filter_map(|command| driver.ledger.draw_to_verify(command));
        let verified = Vec::from_iter(unverified.filter_map(|draw| draw.verify()));
        assert_eq!(verified.len(), 16);
        for known in [own, verified] {
            let (mut ledger, mut draws) = (driver.ledger.clone(), VerifiedDraws::default());
            draws.extend(known);
            assert_eq!(ledger.apply_all_with_draws(commands.clone(), &draws).0, outcomes);
            assert_eq!(ledger.log().root(), expected.log().root());
        }
    }
}
