//! The keys that nodes keep outside the store, because no backup may hold them. Nodes fetch them from each other.
//!
//! The wrapping key encrypts the log's signing key. `portcullis setup` writes it into the data directory. A cluster
//! without setup has none, because nothing would bring it back after a restore. The backup keys encrypt backups.

use std::time::Duration;

use portcullis_domain::id::NodeId;
use portcullis_identity::authority::replace_secret;
use portcullis_identity::backup_key::{BackupKeys, Era};
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};
use portcullis_ledger::Ledger;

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

    pub(super) fn local_backup_key(&self) -> Option<BackupKeys> {
        BackupKeys::load(self.0.real_data_dir.as_ref()?).ok()?
    }

    /// Returns whether a node was removed. It then neither gets nor gives backup keys.
    pub(super) fn is_removed(&self, node: NodeId) -> bool {
        let is_removed = |ledger: &Ledger| ledger.enrolment(node).is_some_and(|enrolment| enrolment.removed);
        self.0.consensus.with_ledger(is_removed)
    }

    /// Adds the other members' backup keys to this node's.
    async fn update_backup_key(&self) {
        let Some(data_dir) = &self.0.real_data_dir else { return };
        for (node, mut keys) in self.0.peers.fetch_backup_keys().await {
            // In this order, a removal in between lets no key of the next era through.
            keys.drop_later_than(self.0.consensus.with_ledger(Era::of));
            match (!self.is_removed(node)).then(|| keys.add_to(data_dir)) {
                Some(Ok(true)) => tracing::info!(%node, %keys.public_half, "took the backup keys of another member"),
                Some(Err(error)) => tracing::warn!(%error, "the backup keys were not stored"),
                _ => {}
            }
        }
    }

    /// Fetches the keys before they are needed, because a standby needs them when the other members are gone.
    pub(super) async fn key_loop(&self) {
        loop {
            self.wrapping_key().await;
            self.update_backup_key().await;
            tokio::time::sleep(FETCH_INTERVAL).await;
        }
    }
}
