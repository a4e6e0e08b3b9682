//! Creates the keys with which nodes encrypt the log's signing key and backups, and hands them to this machine's node.

use portcullis_identity::authority::replace_secret;
use portcullis_identity::backup_key::{BACKUP_KEY_FILE, BackupKey};
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};

use super::configuration::{chown_to_service_user, data_directory, has_data};
use super::recovery_key;
use crate::installation::Installation;

pub(super) fn create_wrapping_key(installation: &Installation) -> anyhow::Result<()> {
    match installation.config_path(WRAPPING_KEY_FILE).exists() {
        true => Ok(()),
        false => installation.write_config(WRAPPING_KEY_FILE, format!("{}\n", RecoveryKey::generate())),
    }
}

/// Copies the keys into the data directory. That of a joining node must stay empty; the node fetches the keys itself.
pub(super) fn install(installation: &Installation) -> anyhow::Result<()> {
    if let Ok(key) = std::fs::read_to_string(installation.config_path(WRAPPING_KEY_FILE))
        && has_data(installation)?
    {
        replace_secret(&data_directory(installation)?.join(WRAPPING_KEY_FILE), &key)?;
    }
    install_backup_key(installation)
}

/// Gives a full member's node the backup key of the recovery key, unless it has it.
pub(super) fn install_backup_key(installation: &Installation) -> anyhow::Result<()> {
    let Some(recovery_key) = recovery_key::load(installation)? else {
        return Ok(());
    };
    if !has_data(installation)? {
        return Ok(());
    }
    let data = data_directory(installation)?;
    let present = BackupKey::load(&data).ok().flatten();
    if !present.as_ref().is_some_and(|key| key.belongs_to(&recovery_key)) {
        BackupKey::derive(&recovery_key, present.as_ref()).save(&data)?;
    }
    chown_to_service_user(installation, &data.join(BACKUP_KEY_FILE))
}
