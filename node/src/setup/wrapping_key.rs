//! Creates the key with which nodes encrypt the log's signing key, and hands it to this machine's node.

use portcullis_identity::authority::replace_secret;
use portcullis_identity::recovery_key::{RecoveryKey, WRAPPING_KEY_FILE};

use super::configuration::{data_directory, has_data};
use crate::installation::Installation;

pub(super) fn create_if_missing(installation: &Installation) -> anyhow::Result<()> {
    match installation.config_path(WRAPPING_KEY_FILE).exists() {
        true => Ok(()),
        false => installation.write_config(WRAPPING_KEY_FILE, format!("{}\n", RecoveryKey::generate())),
    }
}

/// Copies the key into the data directory. That of a joining node must stay empty; the node fetches the key itself.
pub(super) fn install(installation: &Installation) -> anyhow::Result<()> {
    match std::fs::read_to_string(installation.config_path(WRAPPING_KEY_FILE)) {
        Ok(key) if has_data(installation)? => {
            let path = data_directory(installation)?.join(WRAPPING_KEY_FILE);
            Ok(replace_secret(&path, &key)?)
        }
        _ => Ok(()),
    }
}
