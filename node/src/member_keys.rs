//! The keys that make a machine a full member of an installation (`docs/adr/installation.md`).

use std::path::Path;

use anyhow::{Context as _, anyhow};
use portcullis_identity::backup_key::BackupKeys;
use portcullis_identity::recovery_key::RecoveryKey;

use crate::installation::{Installation, MEMBER_KEY, PUBLIC_HALVES, RECOVERY_KEY};

/// The keys that open the stored installation.
#[derive(Debug, Clone)]
pub(crate) struct MemberKeys {
    /// Opens it from cluster version 8. It opens no backup.
    pub(crate) member: RecoveryKey,
    /// Opens it before that. A machine keeps it only until a person has confirmed their copy.
    pub(crate) recovery: Option<RecoveryKey>,
}

impl MemberKeys {
    /// Returns the keys of an installation whose first recovery key this is.
    pub(crate) fn of_recovery_key(key: RecoveryKey) -> Self {
        Self {
            member: key.member_key(),
            recovery: Some(key),
        }
    }

    /// Returns `None` on a plain member.
    pub(crate) fn load(installation: &Installation) -> anyhow::Result<Option<Self>> {
        let recovery = read_key(&installation.config_path(RECOVERY_KEY))?;
        Ok(match read_key(&installation.config_path(MEMBER_KEY))? {
            Some(member) => Some(Self { member, recovery }),
            None => recovery.map(Self::of_recovery_key),
        })
    }

    pub(crate) fn save(&self, installation: &Installation) -> anyhow::Result<()> {
        let (name, key, other) = match &self.recovery {
            Some(key) => (RECOVERY_KEY, key, MEMBER_KEY),
            None => (MEMBER_KEY, &self.member, RECOVERY_KEY),
        };
        installation.write_config(name, format!("{key}\n"))?;
        let other = installation.config_path(other);
        if other.exists() {
            std::fs::remove_file(&other).with_context(|| format!("deleting {}", other.display()))?;
        }
        Ok(())
    }

    /// Deletes the recovery key from this machine.
    pub(crate) fn forget_recovery_key(self, installation: &Installation) -> anyhow::Result<()> {
        Self { recovery: None, ..self }.save(installation)
    }
}

fn read_key(file: &Path) -> anyhow::Result<Option<RecoveryKey>> {
    let read = || -> anyhow::Result<RecoveryKey> {
        let text = std::fs::read_to_string(file)?;
        text.parse().map_err(|reason: &str| anyhow!("{reason}"))
    };
    let key = file.exists().then(read).transpose();
    key.with_context(|| file.display().to_string())
}

/// Parses the public halves of an installation's recovery keys. The last is the current one.
pub(crate) fn parse_public_halves(content: &[u8]) -> Vec<BackupKeys> {
    let parse = |line: &str| {
        let (half, generation) = line.split_once(' ')?;
        Some(BackupKeys::new(half.parse().ok()?, generation.parse().ok()?))
    };
    String::from_utf8_lossy(content).lines().filter_map(parse).collect()
}

pub(crate) fn public_halves(installation: &Installation) -> Vec<BackupKeys> {
    parse_public_halves(&std::fs::read(installation.config_path(PUBLIC_HALVES)).unwrap_or_default())
}

/// Makes `key` the current recovery key, from this machine's next exchange. Its `generation` is at least the given one.
pub(crate) fn add_public_half(installation: &Installation, key: &RecoveryKey, generation: u64) -> anyhow::Result<()> {
    let mut halves = public_halves(installation);
    let next = halves.last().map_or(0, |last| last.generation.saturating_add(1));
    halves.push(BackupKeys::new(key.public_half(), generation.max(next)));
    let lines = halves
        .iter()
        .map(|half| format!("{} {}\n", half.public_half, half.generation));
    installation.write_config(PUBLIC_HALVES, String::from_iter(lines))
}
