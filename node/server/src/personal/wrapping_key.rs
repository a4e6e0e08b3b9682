//! The key that encrypts the log's signing key in the store, so that a backup does not reveal it.
//!
//! `portcullis setup` writes it into the data directory, which backups do not copy whole. The other nodes fetch it. A
//! cluster without setup has none, because nothing would bring it back after a restore.

use std::time::Duration;

use portcullis_identity::authority::replace_secret;
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};

use super::PersonalData;

const FETCH_INTERVAL: Duration = Duration::from_secs(10);

impl PersonalData {
    #[allow(clippy::disallowed_methods, reason = "a simulated node has no real data directory")]
    pub(super) fn local_wrapping_key(&self) -> Option<RecoveryKey> {
        let path = self.0.real_data_dir.as_ref()?.join(WRAPPING_KEY_FILE);
        std::fs::read_to_string(path).ok()?.parse().ok()
    }

    /// Returns this node's copy of the key. If it has none, it stores that of another member.
    pub(crate) async fn wrapping_key(&self) -> Option<RecoveryKey> {
        if let Some(key) = self.local_wrapping_key() {
            return Some(key);
        }
        let path = self.0.real_data_dir.as_ref()?.join(WRAPPING_KEY_FILE);
        self.0.consensus.with_ledger(|ledger| ledger.installation_record())?;
        let key = self.0.peers.fetch_wrapping_key().await?;
        if let Err(error) = replace_secret(&path, &format!("{key}\n")) {
            tracing::warn!(%error, "the log's wrapping key was not stored");
        }
        Some(key)
    }

    /// Fetches the key before it is needed, because a standby needs it when the other members are gone.
    pub(super) async fn wrapping_key_loop(&self) {
        loop {
            self.wrapping_key().await;
            tokio::time::sleep(FETCH_INTERVAL).await;
        }
    }
}
