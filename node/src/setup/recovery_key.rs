//! Reads and keeps the recovery key, which makes a machine a full member.

use anyhow::{Context as _, ensure};
use portcullis_identity::recovery_key::RecoveryKey;

pub(super) use crate::cli::{parse_recovery_key as parse, read_recovery_key as read};
use crate::installation::{Installation, RECOVERY_KEY, Settings};

pub(super) fn load(installation: &Installation) -> anyhow::Result<Option<RecoveryKey>> {
    let path = installation.config_path(RECOVERY_KEY);
    let key = path.exists().then(|| read(&path)).transpose();
    key.with_context(|| path.display().to_string())
}

pub(super) fn save(installation: &Installation, key: &RecoveryKey) -> anyhow::Result<()> {
    installation.write_config(RECOVERY_KEY, format!("{key}\n"))
}

/// Gives a full member a key. It replaces a lost one only on the only member, and is then shown again.
pub(super) fn create_if_missing(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    if settings.plain || load(installation)?.is_some() {
        return Ok(());
    }
    ensure!(
        !settings.recovery_key_shown || settings.peers.is_empty(),
        "{} is missing; give the key with --recovery-key FILE",
        installation.config_path(RECOVERY_KEY).display()
    );
    settings.recovery_key_shown = false;
    installation.save_settings(settings)?;
    super::node_keys::create_wrapping_key(installation)?;
    save(installation, &RecoveryKey::generate())
}
