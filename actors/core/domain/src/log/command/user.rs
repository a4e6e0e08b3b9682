//! Commands about local accounts.

use crate::auth::access::{Name, Role};
use crate::auth::user::UserChange;
use crate::base::codec::{Canonical, CodecError, Reader, canonical};
use crate::base::id::{Digest, TerminalId};
use crate::base::version::Version;

/// Replaces the session's option tag in a command with a terminal, so that other commands keep their encoding.
const TERMINAL_TAG: u8 = 2;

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
    /// The terminal that `roles` are limited to.
    pub terminal: Option<TerminalId>,
}

impl Canonical for UserCommand {
    fn put(&self, out: &mut Vec<u8>) {
        self.name.put(out);
        self.change.put(out);
        self.roles.put(out);
        if let Some(terminal) = &self.terminal {
            out.push(TERMINAL_TAG);
            terminal.put(out);
        }
        self.session.put(out);
    }

    fn take(reader: &mut Reader<'_>) -> Result<Self, CodecError> {
        let mut command = Self::new(Canonical::take(reader)?, Canonical::take(reader)?);
        command.roles = Canonical::take(reader)?;
        (command.terminal, command.session) = match u8::take(reader)? {
            0 => (None, None),
            1 => (None, Some(NewSession::take(reader)?)),
            TERMINAL_TAG => (Some(TerminalId::take(reader)?), Canonical::take(reader)?),
            tag => return Err(CodecError::UnknownTag { what: "option", tag }),
        };
        Ok(command)
    }
}

impl UserCommand {
    /// Creates a command that grants no roles and starts no session.
    pub fn new(name: Name, change: UserChange) -> Self {
        Self {
            name,
            change,
            roles: Vec::new(),
            session: None,
            terminal: None,
        }
    }

    pub(super) fn first_version(&self) -> Version {
        if self.terminal.is_some() || self.roles.contains(&Role::Guard) {
            Version::V7
        } else {
            Version::V6
        }
    }

    pub(super) fn authority(&self) -> &'static str {
        match self.change {
            UserChange::Invited { reset: false, .. } => "UserService/InviteUser",
            UserChange::Invited { reset: true, .. } => "UserService/ResetUser",
            UserChange::Enrolled { .. } => "UserService/EnrolUser",
            UserChange::CodeAttempted { .. } | UserChange::Authenticated { .. } => "UserService/AuthenticateUser",
            UserChange::Confirmed { .. } => "UserService/ConfirmUser",
            UserChange::Removed { .. } => "UserService/RemoveUser",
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
