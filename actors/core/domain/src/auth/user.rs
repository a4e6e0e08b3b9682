//! Local accounts. Their credential records are in the personal data store, and the ledger holds only a cryptographic
//! commitment (a hash) to each record.
//!
//! Someone who sets up or changes an account might also control it. That person is recorded as a *sponsor*, and the
//! account does not count as independent of its sponsors until it is confirmed to be controlled by its owner.

use crate::base::codec::canonical;
use crate::base::id::{Digest, Timestamp};

/// The number of recovery codes in a credential record.
pub const RECOVERY_CODE_COUNT: usize = 10;

/// The state of an account. It is retained after the account is removed, so that its pending requests can still be
/// traced to its sponsors.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct User {
    /// The digest of the unused invitation's secret, and its expiry time.
    pub invitation: Option<(Digest, Timestamp)>,
    /// None until the owner has enrolled.
    pub credential: Option<CredentialState>,
    /// Everyone who, since the account's last confirmation, was responsible for inviting its owner, resetting it,
    /// binding it to an identity provider's account or promoting it. Empty for a confirmed account.
    pub sponsors: Vec<String>,
    /// Counts the invitations, resets, bindings and promotions.
    pub revision: u32,
}

canonical!(struct User { invitation, credential, sponsors, revision });

/// Usage state of a credential record. A *step* is a TOTP time step: 30 seconds of wall-clock time, counted from 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CredentialState {
    /// The commitment to the record.
    pub record: Digest,
    /// TOTP codes up to this time step can no longer be used.
    pub spent_step: u64,
    /// The positions of the spent recovery codes.
    pub spent_recovery_codes: Vec<u8>,
    /// The number of TOTP attempts since the last login.
    pub attempts: u32,
    /// The step of the last attempt.
    pub attempted_step: u64,
}

canonical!(struct CredentialState { record, spent_step, spent_recovery_codes, attempts, attempted_step });

impl CredentialState {
    /// Creates the state of new credentials, whose codes are spent up to `spent_step`.
    pub fn new(record: Digest, spent_step: u64) -> Self {
        Self {
            record,
            spent_step,
            spent_recovery_codes: Vec::new(),
            attempts: 0,
            attempted_step: 0,
        }
    }
}

/// A change to an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UserChange {
    /// The owner is invited to enrol.
    Invited {
        /// The digest of the invitation's secret.
        invitation: Digest,
        /// The invitation's lifetime, in milliseconds.
        lasts_ms: u64,
        /// True if this resets an existing account and discards its credentials.
        reset: bool,
        /// The stated reason.
        reason: String,
    },
    /// The owner uses an invitation.
    Enrolled {
        /// The digest of the invitation's secret.
        invitation: Digest,
        /// The new credential record.
        record: Digest,
        /// The time step of the code that the owner entered to prove possession of the TOTP key.
        step: u64,
    },
    /// One factor was correct, and a TOTP code is about to be checked.
    CodeAttempted {
        /// The current step.
        step: u64,
    },
    /// A node has verified two factors.
    Authenticated {
        /// The credential record that the factors matched.
        record: Digest,
        /// The step of the TOTP code, if one was used.
        step: Option<u64>,
        /// The position of the recovery code, if one was used.
        recovery_code: Option<u8>,
        /// The credential record that replaces the current one, if any. If it has a new TOTP key, the second value is
        /// the time step of the code that proved possession of that key.
        replacement: Option<(Digest, Option<u64>)>,
    },
    /// The account is confirmed to be controlled by its owner.
    Confirmed {
        /// The revision that the confirmer checked; 0 for the current one.
        revision: u32,
        /// True if the request was authenticated with a node's certificate (root access) instead of coming from an
        /// officer.
        by_root: bool,
        /// The stated reason.
        reason: String,
    },
    /// The account is removed.
    Removed {
        /// The stated reason.
        reason: String,
    },
}

canonical!(enum UserChange {
    1 => Invited { invitation, lasts_ms, reset, reason }, 2 => Enrolled { invitation, record, step }, 3 => CodeAttempted { step },
    4 => Authenticated { record, step, recovery_code, replacement }, 5 => Confirmed { revision, by_root, reason },
    6 => Removed { reason }
});

impl UserChange {
    /// Returns the credential record that this change activates, if any.
    pub fn new_record(&self) -> Option<Digest> {
        match self {
            Self::Enrolled { record, .. }
            | Self::Authenticated {
                replacement: Some((record, _)),
                ..
            } => Some(*record),
            _ => None,
        }
    }

    /// Returns whether this change is part of an ordinary login.
    pub fn is_login(&self) -> bool {
        matches!(
            self,
            Self::CodeAttempted { .. } | Self::Authenticated { replacement: None, .. }
        )
    }
}
