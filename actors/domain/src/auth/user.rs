//! Local accounts. The ledger holds only a commitment to each credential record, which is in the personal data store.

use crate::base::codec::canonical;
use crate::base::id::{Digest, Timestamp};

/// The number of recovery codes in a credential record.
pub const RECOVERY_CODES: usize = 10;

/// The state of an account. It outlives a removal, so that the account's pending requests keep their origins.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct User {
    /// The digest of the unused invitation's secret, and its expiry time.
    pub invitation: Option<(Digest, Timestamp)>,
    /// None until the owner has enrolled.
    pub credential: Option<CredentialState>,
    /// Everybody behind its invitations, resets, bindings and promotions since the last confirmation. Empty if it is confirmed.
    pub sponsors: Vec<String>,
    /// The number of such changes.
    pub revision: u32,
}

canonical!(struct User { invitation, credential, sponsors, revision });

/// The use of a credential record. A *step* is a TOTP time step: 30 seconds of real time, counted from 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CredentialState {
    /// The commitment to the record.
    pub record: Digest,
    /// Codes up to this step are spent.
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
    pub(crate) fn new(record: Digest, spent_step: u64) -> Self {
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
        /// Its lifetime in milliseconds.
        lasts_ms: u64,
        /// The account exists, and loses its credentials.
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
        /// The step of the code that proved the TOTP key.
        step: u64,
    },
    /// Somebody with one correct factor is about to have a TOTP code checked.
    CodeAttempted {
        /// The current step.
        step: u64,
    },
    /// A node has verified two factors.
    Authenticated {
        /// The credential record that they matched.
        record: Digest,
        /// The step of the TOTP code, if one was used.
        step: Option<u64>,
        /// The position of the recovery code, if one was used.
        recovery_code: Option<u8>,
        /// A new record and, if it has a new TOTP key, the step of the code that proved it.
        replacement: Option<(Digest, Option<u64>)>,
    },
    /// The account is confirmed to be in its owner's hands.
    Confirmed {
        /// The revision that the confirmer checked; 0 for the current one.
        revision: u32,
        /// The request came with a node's certificate.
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
    /// The credential record that it puts in force.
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

    /// Whether it is part of an ordinary login.
    pub fn is_login(&self) -> bool {
        matches!(
            self,
            Self::CodeAttempted { .. } | Self::Authenticated { replacement: None, .. }
        )
    }
}
