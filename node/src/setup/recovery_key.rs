//! Reads and keeps the recovery key, which makes a machine a full member.

use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use portcullis_domain::text_file;
use portcullis_identity::recovery_key::RecoveryKey;

use crate::installation::{Installation, RECOVERY_KEY, Settings};

const MAX_FILE_BYTES: u64 = 4096;

/// Reads a key from a file, or from standard input if `file` is `-`.
pub(super) fn read(file: &Path) -> anyhow::Result<RecoveryKey> {
    let read = || -> anyhow::Result<RecoveryKey> {
        let mut bytes = Vec::new();
        match file.as_os_str() == "-" {
            true => std::io::stdin().take(MAX_FILE_BYTES).read_to_end(&mut bytes)?,
            false => std::fs::File::open(file)?
                .take(MAX_FILE_BYTES)
                .read_to_end(&mut bytes)?,
        };
        parse(&text_file::decode(&bytes).map_err(|error| anyhow!("{error}"))?)
    };
    // The name may be the key itself, typed in place of a file, so it is not repeated.
    read().context("reading the file with the recovery key")
}

pub(super) fn parse(text: &str) -> anyhow::Result<RecoveryKey> {
    text.parse().map_err(|reason: &str| anyhow!("{reason}"))
}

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
    super::wrapping_key::create_if_missing(installation)?;
    save(installation, &RecoveryKey::generate())
}
