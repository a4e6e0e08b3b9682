//! Manages the secret key that determines which containers are drawn for a random check. A new key changes the result
//! of every pending draw, so the key is replaced only when it is certainly lost.

use std::time::Duration;

use portcullis_domain::command::ClusterCommand;
use portcullis_domain::selection::draw::{PublicKey, SecretKey};
use portcullis_domain::targeting::DrawKey;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::Selector;
use crate::log_throttle::LogThrottle;
use crate::personal::{Kind, Lookup};
use crate::tasks;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A key counts as lost once it has been missing for this long while all nodes are up.
const LOST_AFTER: Duration = Duration::from_secs(30);

/// The key pair that this leader has loaded.
pub(super) type LoadedKey = Option<(PublicKey, SecretKey)>;

enum KeyLookup {
    Found(SecretKey),
    /// All nodes are up, and none has the key.
    Missing,
    /// An unresponsive node may have the key.
    Unknown,
}

/// While the policy uses selection, publishes the ledger's current key to `loaded`. Creates a key if none exists or it
/// is lost.
pub(super) async fn maintain(selector: &Selector, loaded: watch::Sender<LoadedKey>) {
    let (mut missing_since, warning_throttle) = (None, LogThrottle::every(Duration::from_secs(60)));
    loop {
        let (needs_key, ledger_key) = selector.consensus.with_ledger(|ledger| {
            let needs_key = ledger.policy().is_some_and(|(_, policy)| policy.selection.is_some());
            (needs_key, ledger.draw_key().cloned())
        });
        let public = loaded.borrow().as_ref().map(|(public, _)| *public);
        match ledger_key {
            None if needs_key => tasks::record_attempt(create(selector, None).await),
            Some(key) if needs_key && public != Some(key.public) => {
                let lookup = load_secret(selector, &key).await;
                missing_since =
                    matches!(lookup, KeyLookup::Missing).then(|| missing_since.unwrap_or_else(Instant::now));
                tasks::record_attempt(matches!(lookup, KeyLookup::Found(_)));
                if let KeyLookup::Found(secret) = lookup {
                    loaded.send_replace(Some((key.public, secret)));
                } else if missing_since.is_some_and(|since| since.elapsed() >= LOST_AFTER) {
                    if create(selector, Some(key.public)).await {
                        missing_since = None;
                    }
                } else if warning_throttle.try_acquire().is_some() {
                    tracing::warn!(
                        "the key of the random draw cannot be read, so new containers wait; start or remove the nodes that are down"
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
        Ok(Lookup::Found(bytes)) => bytes.try_into().ok().map(SecretKey),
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
    let key = SecretKey(rand::random());
    let Ok(secret) = selector.personal.put(Kind::DrawKey, key.0.to_vec()).await else {
        return false;
    };
    let command = ClusterCommand::SetDrawKey {
        public: key.public(),
        secret,
        replaces,
    };
    selector.propose(vec![command]).await == [true]
}
