//! The keys that encrypt backups. Every node keeps them in its data directory, with the recovery key's public half.
//!
//! Each removal of a member starts a new *era*, whose backups have a key that this member never had.

use std::collections::BTreeMap;
use std::fmt;
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;
use std::str::FromStr;

use portcullis_domain::id::ClusterId;
use portcullis_ledger::Ledger;

use crate::authority::replace_secret;
use crate::public_half::PublicHalf;
use crate::recovery_key::RecoveryKey;

/// The keys' file in a data directory.
pub const BACKUP_KEY_FILE: &str = "backup.key";

/// A period in which a cluster loses no member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Era {
    cluster: ClusterId,
    removals: usize,
}

impl Era {
    /// That of keys which only read.
    const PAST: Self = Self {
        cluster: ClusterId([0; 16]),
        removals: usize::MAX,
    };

    /// Returns the era that a ledger is in.
    pub fn of(ledger: &Ledger) -> Self {
        Self {
            cluster: ledger.cluster().unwrap_or(Self::PAST.cluster),
            removals: ledger.roster().filter(|(_, enrolment)| enrolment.removed).count(),
        }
    }
}

#[derive(Debug, Clone)]
struct DataKey {
    secret: RecoveryKey,
    era: Era,
    created_ms: u64,
}

/// The backup keys of a node, and what the cluster knows about its recovery key.
#[derive(Debug, Clone)]
pub struct BackupKeys {
    /// New keys are created for this recovery key.
    pub public_half: PublicHalf,
    /// Increases when the recovery key is replaced.
    pub generation: u64,
    /// Whether a person has shown that they have the recovery key.
    pub is_confirmed: bool,
    /// By their IDs. Those of earlier eras and recovery keys stay, to read their backups.
    keys: BTreeMap<String, DataKey>,
    /// Given by a person, and never stored.
    recovery_key: Option<RecoveryKey>,
}

impl BackupKeys {
    /// Starts with an unconfirmed recovery key, and no keys.
    pub fn new(public_half: PublicHalf, generation: u64) -> Self {
        Self {
            public_half,
            generation,
            is_confirmed: false,
            keys: BTreeMap::new(),
            recovery_key: None,
        }
    }

    /// Opens every backup that was made for this recovery key. Whoever gave it has it, so it is confirmed.
    pub fn of_recovery_key(key: RecoveryKey) -> Self {
        let empty = Self::new(key.public_half(), 0);
        Self {
            is_confirmed: true,
            recovery_key: Some(key),
            ..empty
        }
    }

    /// Returns the key with this ID.
    pub fn get(&self, id: &str) -> Option<RecoveryKey> {
        let stored = self.keys.get(id).map(|key| key.secret.clone());
        stored.or_else(|| self.recovery_key.as_ref()?.key_named(id))
    }

    /// Stores a key that the recovery key gives, so that a restored node reads the former backups.
    pub fn keep(&mut self, id: &str) {
        if let Some(secret) = self.get(id) {
            self.keys.entry(id.to_owned()).or_insert(DataKey {
                secret,
                era: Era::PAST,
                created_ms: 0,
            });
        }
    }

    /// Returns the ID of the key for new backups. If several nodes have created one, all end with the oldest.
    pub fn current(&self, era: Era) -> Option<&str> {
        let usable = (self.keys.iter()).filter(|(id, key)| key.era == era && self.public_half.has_key(id));
        usable.min_by_key(|(_, key)| key.created_ms).map(|(id, _)| id.as_str())
    }

    /// Creates a key for `era`, and returns its ID.
    pub fn create(&mut self, era: Era, created_ms: u64) -> Option<String> {
        let (id, secret) = self.public_half.new_key()?;
        let key = DataKey {
            secret,
            era,
            created_ms,
        };
        self.keys.insert(id.clone(), key);
        Some(id)
    }

    /// Drops the keys of eras after `era`. The member that offers one could keep it after its removal.
    pub fn drop_later_than(&mut self, era: Era) {
        self.keys
            .retain(|_, key| key.era.cluster != era.cluster || key.era.removals <= era.removals);
    }

    /// Adds the keys of `other`, and takes its recovery key if that is newer.
    fn merge(&mut self, other: &Self) {
        let rank = |keys: &Self| (keys.generation, keys.is_confirmed, keys.public_half);
        let is_same = self.public_half == other.public_half;
        let is_confirmed = is_same && (self.is_confirmed || other.is_confirmed);
        if rank(other) > rank(self) {
            (self.generation, self.is_confirmed, self.public_half) = rank(other);
        }
        self.is_confirmed |= is_confirmed;
        for (id, key) in &other.keys {
            self.keys.entry(id.clone()).or_insert_with(|| key.clone());
        }
    }

    /// Reads the keys of a data directory. A damaged file is an error, so that backups are never silently left plain.
    pub fn load(data_dir: &Path) -> std::io::Result<Option<Self>> {
        let path = data_dir.join(BACKUP_KEY_FILE);
        let read = std::fs::read_to_string(&path).and_then(|text| text.parse().map_err(std::io::Error::other));
        match read {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(std::io::Error::new(
                error.kind(),
                format!("{}: {error}", path.display()),
            )),
            Ok(keys) => Ok(Some(keys)),
        }
    }

    /// Merges these keys into those of a data directory, or replaces damaged ones. Returns whether the file has changed.
    pub fn add_to(&self, data_dir: &Path) -> std::io::Result<bool> {
        // The node, its backups and root all write the file.
        let directory = std::fs::File::open(data_dir)?;
        directory.lock()?;
        let present = match Self::load(data_dir) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => return Err(error),
            loaded => loaded.ok().flatten(),
        };
        let mut merged = present.clone().unwrap_or_else(|| self.clone());
        merged.merge(self);
        let text = merged.to_string();
        if present.is_some_and(|present| present.to_string() == text) {
            return Ok(false);
        }
        let (path, owner) = (data_dir.join(BACKUP_KEY_FILE), directory.metadata()?);
        replace_secret(&path, &text).map_err(std::io::Error::other)?;
        // The node must still read what root has written. Other users cannot change the owner, and need not.
        let _ = lchown(&path, Some(owner.uid()), Some(owner.gid()));
        Ok(true)
    }
}

/// Includes the keys, but not the recovery key.
impl fmt::Display for BackupKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} {} {}", self.public_half, self.generation, self.is_confirmed)?;
        self.keys.iter().try_for_each(|(id, key)| {
            let Era { cluster, removals } = key.era;
            writeln!(f, "{id} {} {cluster} {removals} {}", key.secret, key.created_ms)
        })
    }
}

impl FromStr for BackupKeys {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse(text).ok_or(
            "the backup key is damaged; delete the file, and run `portcullis cluster backup-key --recovery-key FILE`",
        )
    }
}

fn parse(text: &str) -> Option<BackupKeys> {
    let mut lines = text.lines();
    let mut fields = lines.next()?.split(' ');
    let mut keys = BackupKeys::new(fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
    keys.is_confirmed = fields.next()?.parse().ok()?;
    keys.keys = lines.map(parse_key).collect::<Option<_>>()?;
    Some(keys)
}

fn parse_key(line: &str) -> Option<(String, DataKey)> {
    let mut fields = line.split(' ');
    let id = fields.next()?.to_owned();
    let key = DataKey {
        secret: fields.next()?.parse().ok()?,
        era: Era {
            cluster: fields.next()?.parse().ok()?,
            removals: fields.next()?.parse().ok()?,
        },
        created_ms: fields.next()?.parse().ok()?,
    };
    Some((id, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn era(removals: usize) -> Era {
        Era {
            cluster: ClusterId([7; 16]),
            removals,
        }
    }

    fn merged(all: &[&BackupKeys]) -> BackupKeys {
        let directory = tempfile::tempdir().unwrap();
        for keys in all {
            keys.add_to(directory.path()).unwrap();
        }
        assert!(!all[0].add_to(directory.path()).unwrap());
        BackupKeys::load(directory.path()).unwrap().unwrap()
    }

    #[test]
    fn a_removed_member_lacks_the_next_key_and_cannot_choose_it() {
        let recovery_key = RecoveryKey::generate();
        let mut staying = BackupKeys::new(recovery_key.public_half(), 0);
        let first = staying.create(era(0), 5).unwrap();
        let mut removed = staying.clone();
        removed.create(era(1), 0);
        let mut offered = removed.clone();
        offered.drop_later_than(era(0));
        staying.merge(&offered);
        assert_eq!(
            (staying.current(era(0)), staying.current(era(1))),
            (Some(&*first), None)
        );

        let second = staying.create(era(1), 6).unwrap();
        assert!(removed.get(&second).is_none() && staying.get(&first).is_some());
        let mut restored = BackupKeys::of_recovery_key(recovery_key.clone());
        assert_eq!(
            restored.get(&second).unwrap().to_string(),
            staying.get(&second).unwrap().to_string()
        );
        restored.keep(&first);
        let stored = merged(&[&restored]);
        assert!(stored.get(&first).is_some() && stored.get(&second).is_none());
        assert!(!stored.to_string().contains(&recovery_key.to_string()));
    }

    #[test]
    fn nodes_agree_on_the_oldest_key_and_the_newest_recovery_key_in_any_order() {
        let mut first = BackupKeys::new(RecoveryKey::generate().public_half(), 0);
        let mut confirmed = BackupKeys {
            is_confirmed: true,
            ..first.clone()
        };
        let oldest = first.create(era(0), 1).unwrap();
        confirmed.create(era(0), 2);
        for both in [merged(&[&first, &confirmed]), merged(&[&confirmed, &first])] {
            assert!(both.is_confirmed && both.current(era(0)) == Some(&oldest));
        }
        let replaced = BackupKeys::new(RecoveryKey::generate().public_half(), 1);
        for all in [
            merged(&[&first, &confirmed, &replaced]),
            merged(&[&replaced, &confirmed, &first]),
        ] {
            assert!(all.public_half == replaced.public_half && !all.is_confirmed);
            assert!(all.current(era(0)).is_none() && all.get(&oldest).is_some());
        }
    }

    #[test]
    fn a_damaged_file_is_an_error_and_not_a_missing_key() {
        let directory = tempfile::tempdir().unwrap();
        assert!(BackupKeys::load(directory.path()).unwrap().is_none());
        let keys = BackupKeys::new(RecoveryKey::generate().public_half(), 0);
        std::fs::write(directory.path().join(BACKUP_KEY_FILE), &keys.to_string()[1..]).unwrap();
        let error = BackupKeys::load(directory.path()).unwrap_err().to_string();
        assert!(error.contains("backup.key: the backup key is damaged"), "{error}");
    }
}
