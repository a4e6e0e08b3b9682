//! Commands about local accounts.

use crate::auth::access::{Name, Role};
use crate::auth::user::UserChange;
use crate::base::codec::canonical;
use crate::base::id::Digest;

/// Changes an account together with its roles and sessions. Needs cluster version 6.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserCommand {
    /// The account's owner.
    pub name: Name,
    /// The change.
    pub change: UserChange,
    /// The roles to grant with an invitation.
    pub roles: Vec<Role>,
    /// The session to start after an enrolment or an authentication.
    pub session: Option<NewSession>,
}

canonical!(struct UserCommand { name, change, roles, session });

impl UserCommand {
    /// Creates a command that grants no roles and starts no session.
    pub fn new(name: Name, change: UserChange) -> Self {
        Self {
            name,
            change,
            roles: Vec::new(),
            session: None,
        }
    }
}

/// A session to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NewSession {
    /// The digest of its secret.
    pub id: Digest,
    /// Its lifetime in milliseconds.
    pub lasts_ms: u64,
    /// Its idle timeout in milliseconds.
    pub idle_ms: u64,
}

canonical!(struct NewSession { id, lasts_ms, idle_ms });
