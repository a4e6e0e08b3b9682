//! The key that encrypts backups. It is derived from the recovery key, and every node keeps it in its data directory.

use std::fmt;
use std::io::ErrorKind;
use std::path::Path;
use std::str::FromStr;

use crate::authority::replace_secret;
use crate::recovery_key::RecoveryKey;

/// The key's file in a data directory.
pub const BACKUP_KEY_FILE: &str = "backup.key";

const ID_DIGITS: usize = 16;

/// A backup key, and what the cluster knows about its recovery key.
#[derive(Debug, Clone)]
pub struct BackupKey {
    secret: RecoveryKey,
    /// Increases when the key is replaced.
    pub generation: u64,
    /// Whether a person has shown that they have the recovery key.
    pub is_confirmed: bool,
}

impl BackupKey {
    /// Derives the unconfirmed key of a recovery key. It supersedes `former`.
    pub fn derive(recovery_key: &RecoveryKey, former: Option<&Self>) -> Self {
        Self {
            secret: recovery_key.derive("portcullis backup key"),
            generation: former.map_or(0, |former| former.generation.saturating_add(1)),
            is_confirmed: false,
        }
    }

    /// Returns the key's public name, in hexadecimal digits.
    pub fn id(&self) -> String {
        let derived = self.secret.derive("portcullis backup key id").to_string();
        derived
            .to_lowercase()
            .replace('-', "")
            .chars()
            .take(ID_DIGITS)
            .collect()
    }

    /// Returns whether this key was derived from `recovery_key`.
    pub fn belongs_to(&self, recovery_key: &RecoveryKey) -> bool {
        Self::derive(recovery_key, None).id() == self.id()
    }

    /// Returns whether a node that has `other` must take this key instead. All nodes end with the same key.
    pub fn supersedes(&self, other: &Self) -> bool {
        (self.generation, self.is_confirmed, self.id()) > (other.generation, other.is_confirmed, other.id())
    }

    /// Encrypts an object, and binds it to its name.
    pub fn encrypt(&self, content: &[u8], name: &str) -> Option<Vec<u8>> {
        self.secret.encrypt(content, name.as_bytes())
    }

    /// Reverses [`BackupKey::encrypt`]. Returns `None` for another key or name, or if the object has been changed.
    pub fn decrypt(&self, encrypted: &[u8], name: &str) -> Option<Vec<u8>> {
        self.secret.decrypt(encrypted, name.as_bytes())
    }

    /// Reads the key of a data directory. A damaged file is an error, so that backups are never silently left plain.
    pub fn load(data_dir: &Path) -> std::io::Result<Option<Self>> {
        let path = data_dir.join(BACKUP_KEY_FILE);
        let read = std::fs::read_to_string(&path).and_then(|text| text.parse().map_err(std::io::Error::other));
        match read {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(std::io::Error::new(
                error.kind(),
                format!("{}: {error}", path.display()),
            )),
            Ok(key) => Ok(Some(key)),
        }
    }

    /// Writes the key into a data directory.
    pub fn save(&self, data_dir: &Path) -> std::io::Result<()> {
        replace_secret(&data_dir.join(BACKUP_KEY_FILE), &format!("{self}\n")).map_err(std::io::Error::other)
    }
}

/// Includes the secret.
impl fmt::Display for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.secret, self.generation, self.is_confirmed)
    }
}

impl FromStr for BackupKey {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse(text).ok_or(
            "the backup key is damaged; delete the file, and run `portcullis cluster backup-key --recovery-key FILE`",
        )
    }
}

fn parse(text: &str) -> Option<BackupKey> {
    let mut fields = text.split_whitespace();
    Some(BackupKey {
        secret: fields.next()?.parse().ok()?,
        generation: fields.next()?.parse().ok()?,
        is_confirmed: fields.next()?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recovery_key::OVERHEAD_BYTES;

    const RECOVERY_KEY: &str = "0707-0707-0707-0707-0707-0707-0707-0707-0707-0707-0B1F";

    /// Stored backups depend on the derivation and the cipher. The values come from another implementation.
    #[test]
    fn a_recovery_key_always_gives_the_same_backup_key() {
        let key = BackupKey::derive(&RECOVERY_KEY.parse().unwrap(), None);
        assert_eq!(key.id(), "0b7770bbc43b2b12");
        let stored = base64::Engine::decode(
            &base64::engine::general_purpose::STANDARD,
            "AAECAwQFBgcICQoLrViJOj6JYQ9nPK3mWeIRT2I/nfE=",
        )
        .unwrap();
        assert_eq!(key.decrypt(&stored, "object").unwrap(), b"held");
    }

    #[test]
    fn only_the_same_key_and_name_decrypt_an_object() {
        let recovery_key = RecoveryKey::generate();
        let key = BackupKey::derive(&recovery_key, None);
        let encrypted = key.encrypt(b"held", "a").unwrap();
        assert_eq!(encrypted.len(), 4 + OVERHEAD_BYTES);
        assert_eq!(key.decrypt(&encrypted, "a").unwrap(), b"held");
        assert_eq!(key.decrypt(&encrypted, "b"), None);
        let other = BackupKey::derive(&RecoveryKey::generate(), None);
        assert_eq!(other.decrypt(&encrypted, "a"), None);
        assert!(key.belongs_to(&recovery_key) && !other.belongs_to(&recovery_key));
        assert!(!key.to_string().contains(&recovery_key.to_string()));
    }

    #[test]
    fn a_confirmation_and_a_replacement_win_in_that_order() {
        let first = BackupKey::derive(&RecoveryKey::generate(), None);
        let confirmed = BackupKey {
            is_confirmed: true,
            ..first.clone()
        };
        let replaced = BackupKey::derive(&RecoveryKey::generate(), Some(&confirmed));
        let keys = [first, confirmed, replaced];
        for (index, key) in keys.iter().enumerate() {
            for (other_index, other) in keys.iter().enumerate() {
                assert_eq!(key.supersedes(other), index > other_index);
            }
        }
    }

    #[test]
    fn a_damaged_file_is_an_error_and_not_a_missing_key() {
        let directory = tempfile::tempdir().unwrap();
        assert!(BackupKey::load(directory.path()).unwrap().is_none());
        let key = BackupKey::derive(&RecoveryKey::generate(), None);
        key.save(directory.path()).unwrap();
        assert_eq!(BackupKey::load(directory.path()).unwrap().unwrap().id(), key.id());
        std::fs::write(directory.path().join(BACKUP_KEY_FILE), &key.to_string()[1..]).unwrap();
        let error = BackupKey::load(directory.path()).unwrap_err().to_string();
        assert!(error.contains("backup.key: the backup key is damaged"), "{error}");
    }
}
