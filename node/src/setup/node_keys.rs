//! Creates the keys with which nodes encrypt the log's signing key and backups, and hands them to this machine's node.

use portcullis_identity::authority::replace_secret;
use portcullis_identity::backup_key::BACKUP_KEY_FILE;
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};

use super::configuration::{data_directory, has_data};
use crate::installation::Installation;
use crate::member_keys::public_halves;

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
    // A replacement reaches the node only after an exchange, so that a restore finds the installation for it.
    match public_halves(installation).len() == 1 || !data_directory(installation)?.join(BACKUP_KEY_FILE).exists() {
        true => install_backup_key(installation),
        false => Ok(()),
    }
}

/// Gives a full member's node the public half of the current recovery key, unless it has it.
pub(super) fn install_backup_key(installation: &Installation) -> anyhow::Result<()> {
    let Some(current) = public_halves(installation).pop() else {
        return Ok(());
    };
    if has_data(installation)? {
        current.add_to(&data_directory(installation)?)?;
    }
    Ok(())
}
