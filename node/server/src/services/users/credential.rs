//! The credential record of a local account. None of these types implements `Debug`, so that they cannot reach a log.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::id::Digest;
use portcullis_domain::user::RECOVERY_CODE_COUNT;
use portcullis_proto::v1 as pb;
use portcullis_wire::{InvalidField, status};
use serde::{Deserialize, Serialize};
use tonic::{Code, Status};

use super::password::{PasswordHash, PasswordHasher, check_strength};
use super::totp;

const RECOVERY_CODE_BYTES: usize = 10;
type RecoveryCode = [u8; RECOVERY_CODE_BYTES];

/// Stored as JSON in the personal data store.
#[derive(Serialize, Deserialize)]
pub(super) struct Credential {
    pub(super) password: PasswordHash,
    pub(super) totp_key: [u8; totp::KEY_BYTES],
    recovery_salt: [u8; 16],
    recovery_hashes: Vec<[u8; 32]>,
}

impl Credential {
    /// Returns a credential that matches nothing. Used for unknown accounts, so that they take as long to check as real
    /// accounts.
    pub(super) fn random() -> Self {
        Self {
            password: PasswordHash::random(),
            totp_key: rand::random(),
            recovery_salt: rand::random(),
            recovery_hashes: Vec::new(),
        }
    }

    pub(super) fn position_of_recovery_code(&self, entered_code: &str) -> Option<u8> {
        let hash = hash_recovery_code(
            &self.recovery_salt,
            &totp::parse_base32::<RECOVERY_CODE_BYTES>(entered_code)?,
        );
        u8::try_from(self.recovery_hashes.iter().position(|known| *known == hash)?).ok()
    }
}

/// A fast hash is sufficient, because a code has 80 random bits.
fn hash_recovery_code(salt: &[u8], code: &[u8]) -> [u8; 32] {
    Digest::of(&[salt, code].concat()).0
}

/// New credentials that have passed all checks.
pub(super) struct CredentialUpdate {
    password: Option<String>,
    /// The new key and the TOTP step of the code that verified it.
    totp_key: Option<([u8; totp::KEY_BYTES], u64)>,
    recovery_codes: BTreeSet<RecoveryCode>,
}

impl CredentialUpdate {
    /// Validates new credentials. If `is_enrolment` is set, both a password and a key are required. `current_step` is
    /// the current TOTP step.
    pub(super) fn validate(
        new: &pb::NewCredentials,
        user: &str,
        is_enrolment: bool,
        current_step: u64,
    ) -> Result<Self, Status> {
        let invalid = |field: &str, detail: &str| status::invalid(&InvalidField::new(field, detail));
        let password = (is_enrolment || !new.password.is_empty()).then(|| new.password.clone());
        if let Some(password) = &password {
            check_strength(password, user)?;
        }
        let mut totp_key = None;
        if is_enrolment || !new.totp_key.is_empty() || !new.code.is_empty() {
            let key: [u8; totp::KEY_BYTES] = totp::parse_base32(&new.totp_key)
                .ok_or_else(|| invalid("totp_key", "expected 32 characters of base32"))?;
            let detail = detail!("login-new-code-wrong");
            let step = totp::verify(&key, &new.code, current_step)
                .ok_or_else(|| status::denied_typed(Code::InvalidArgument, "CODE_REFUSED", &detail))?;
            totp_key = Some((key, step));
        }
        let codes = new.recovery_codes.iter();
        let recovery_codes =
            BTreeSet::from_iter(codes.filter_map(|code| totp::parse_base32::<RECOVERY_CODE_BYTES>(code)));
        if recovery_codes.len() != RECOVERY_CODE_COUNT || new.recovery_codes.len() != RECOVERY_CODE_COUNT {
            return Err(invalid(
                "recovery_codes",
                "expected ten different codes, each with 16 characters of base32",
            ));
        }
        Ok(Self {
            password,
            totp_key,
            recovery_codes,
        })
    }

    pub(super) fn totp_step(&self) -> Option<u64> {
        self.totp_key.map(|(_, step)| step)
    }

    pub(super) async fn apply(&self, old: &Credential, hasher: &PasswordHasher) -> Result<Credential, Status> {
        let password = match &self.password {
            Some(password) => hasher.hash(password).await?,
            None => old.password,
        };
        let recovery_salt: [u8; 16] = rand::random();
        Ok(Credential {
            password,
            totp_key: self.totp_key.map_or(old.totp_key, |(key, _)| key),
            recovery_salt,
            recovery_hashes: self
                .recovery_codes
                .iter()
                .map(|code| hash_recovery_code(&recovery_salt, code))
                .collect(),
        })
    }
}
