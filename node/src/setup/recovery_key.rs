//! Creates the recovery key, and deletes it from the machine once a person has their own copy.

use std::time::SystemTime;

use anyhow::ensure;
use portcullis_identity::backup_key::BackupKeys;
use portcullis_identity::recovery_key::RecoveryKey;

use super::configuration::data_directory;
pub(super) use crate::cli::{parse_recovery_key as parse, read_recovery_key as read};
use crate::installation::{Installation, MEMBER_KEY, Settings};
use crate::member_keys::{MemberKeys, add_public_half, public_halves};

/// Gives a full member its keys. It replaces lost ones only on the only member, and then shows a new recovery key.
pub(super) fn create_if_missing(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    if settings.plain {
        return Ok(());
    }
    if let Some(keys) = MemberKeys::load(installation)? {
        return record_public_half(installation, &keys);
    }
    ensure!(
        !settings.recovery_key_shown || settings.peers.is_empty(),
        "{} is missing; get it from the cluster with --recovery-key FILE",
        installation.config_path(MEMBER_KEY).display()
    );
    settings.recovery_key_shown = false;
    installation.save_settings(settings)?;
    super::node_keys::create_wrapping_key(installation)?;
    let (key, now) = (RecoveryKey::generate(), SystemTime::UNIX_EPOCH.elapsed()?);
    // The time makes it supersede a key that a restored node has.
    add_public_half(installation, &key, now.as_secs() * 1000)?;
    MemberKeys::of_recovery_key(key).save(installation)
}

/// Records the public half of a recovery key from before 0.8.0.
pub(super) fn record_public_half(installation: &Installation, keys: &MemberKeys) -> anyhow::Result<()> {
    match keys
        .recovery
        .as_ref()
        .filter(|_| public_halves(installation).is_empty())
    {
        Some(key) => add_public_half(installation, key, 0),
        None => Ok(()),
    }
}

/// Deletes the recovery key if it has been confirmed or replaced. The stored installation must no longer need it.
pub(super) fn forget_if_confirmed(installation: &Installation, keys: &MemberKeys) -> anyhow::Result<()> {
    let (Some(key), Some(current)) = (&keys.recovery, public_halves(installation).pop()) else {
        return Ok(());
    };
    let node = BackupKeys::load(&data_directory(installation)?)?;
    let is_confirmed = node.is_some_and(|node| node.is_confirmed && node.public_half == current.public_half);
    match is_confirmed || key.public_half() != current.public_half {
        true => keys.clone().forget_recovery_key(installation),
        false => Ok(()),
    }
}
