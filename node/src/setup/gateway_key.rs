//! Gives the scanner gateways of all members one signing key, so that a scanner's registration holds after a failover.

use anyhow::ensure;
use portcullis_identity::authority::replace_secret;

use super::configuration::{chown_to_service_user, create_directory};
use crate::installation::{GATEWAY_KEY, Installation};

const KEY_DIGITS: usize = 64;

/// Copies the installation's key, if it has one yet, into the gateway's state directory.
pub(super) fn install(installation: &Installation) -> anyhow::Result<()> {
    let Ok(key) = std::fs::read_to_string(installation.config_path(GATEWAY_KEY)) else {
        return Ok(());
    };
    create_directory(&installation.gateway_state, 0o700)?;
    replace_secret(&installation.gateway_state.join(GATEWAY_KEY), &key)?;
    chown_to_service_user(installation, &installation.gateway_state)
}

/// Makes the gateway's key that of the installation.
pub(super) fn adopt(installation: &Installation) -> anyhow::Result<()> {
    let path = installation.gateway_state.join(GATEWAY_KEY);
    let key = std::fs::read_to_string(&path)?;
    // The service user owns the directory, and could link this name to a file that only root may read.
    ensure!(
        key.trim().len() == KEY_DIGITS && !path.is_symlink(),
        "{} is not a gateway's key; delete it",
        path.display()
    );
    installation.write_config(GATEWAY_KEY, &key)
}
