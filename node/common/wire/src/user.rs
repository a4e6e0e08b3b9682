//! Conversions for local user accounts.

use portcullis_domain::access::{Name, NameKind, Role};
use portcullis_domain::command::{ExternalBody, ExternalCommand, UserCommand};
use portcullis_domain::id::{InvalidId, Principal, Timestamp};
use portcullis_domain::user::UserChange;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::access::{decode_role, encode_grant};
use crate::context::decode_context;
use crate::invalid::{self, InvalidField};
use crate::login::digest_of_secret;

/// Parses `person/ID`, or the ID alone.
///
/// # Errors
/// Fails if `text` is not a valid person name.
pub fn parse_user_name(text: &str) -> Result<Name, InvalidId> {
    let text = text.trim();
    Name::new(NameKind::Person, text.strip_prefix("person/").unwrap_or(text))
}

fn command(
    context: Option<pb::RequestContext>,
    name: &str,
    change: UserChange,
    roles: Vec<Role>,
) -> Result<ExternalCommand, InvalidField> {
    let reason = "a user name has 1 to 57 Latin letters, digits or punctuation marks, without spaces, / or *, such as hélène.diop";
    let name = parse_user_name(name).map_err(|_| InvalidField::new("name", reason))?;
    let command = UserCommand {
        name,
        change,
        roles,
        session: None,
        terminal: None,
    };
    Ok(decode_context(context)?.command(ExternalBody::User(Box::new(command))))
}

fn invitation(secret: &str, lasts_ms: u64, reset: bool, reason: String) -> Result<UserChange, InvalidField> {
    Ok(UserChange::Invited {
        invitation: digest_of_secret("secret", secret)?,
        lasts_ms,
        reset,
        reason: invalid::reason(reason)?,
    })
}

/// Decodes an invitation that lasts for `lasts_ms` of port time.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_invite_user(request: pb::InviteUserRequest, lasts_ms: u64) -> Result<ExternalCommand, InvalidField> {
    if request.roles.is_empty() || request.roles.len() > Role::ALL.len() {
        return Err(InvalidField::new(
            "roles",
            "choose at least one role, and each only once",
        ));
    }
    let roles = request
        .roles
        .iter()
        .map(|role| invalid::known_enum("roles", *role, decode_role));
    let roles = roles.collect::<Result<Vec<Role>, InvalidField>>()?;
    let change = invitation(&request.secret, lasts_ms, false, request.reason)?;
    let mut invite = command(request.context, &request.name, change, roles)?;
    if let ExternalBody::User(user) = &mut invite.body
        && !request.terminal.is_empty()
    {
        user.terminal = Some(invalid::parse("terminal", &request.terminal)?);
    }
    Ok(invite)
}

/// Decodes a request to reset a user's account. The user gets a new invitation, which lasts for `lasts_ms` of port
/// time.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_reset_user(request: pb::ResetUserRequest, lasts_ms: u64) -> Result<ExternalCommand, InvalidField> {
    let change = invitation(&request.secret, lasts_ms, true, request.reason)?;
    command(request.context, &request.name, change, Vec::new())
}

/// Decodes a request to confirm a user. `by_root` is true if the caller authenticated with a node certificate.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_confirm_user(request: pb::ConfirmUserRequest, by_root: bool) -> Result<ExternalCommand, InvalidField> {
    let change = UserChange::Confirmed {
        revision: request.revision,
        by_root,
        reason: invalid::reason(request.reason)?,
    };
    command(request.context, &request.name, change, Vec::new())
}

/// Decodes a request to remove a user.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_remove_user(request: pb::RemoveUserRequest) -> Result<ExternalCommand, InvalidField> {
    let reason = invalid::reason(request.reason)?;
    command(
        request.context,
        &request.name,
        UserChange::Removed { reason },
        Vec::new(),
    )
}

/// Encodes all accounts for a caller.
pub fn encode_users(ledger: &Ledger, caller: Option<&Name>, now: Timestamp) -> Vec<pb::User> {
    let caller = caller.and_then(|name| Principal::new(name.to_string()).ok());
    let users = ledger.users().map(|(name, user)| {
        let grants = ledger.grants().filter(|(grant, _)| grant.name == *name);
        pb::User {
            name: name.to_string(),
            grants: grants.map(|(grant, _)| encode_grant(grant)).collect(),
            enrolled: ledger.is_enrolled(name),
            invited_until_ms: user
                .invitation
                .filter(|(_, ends)| now < *ends)
                .map_or(0, |(_, ends)| ends.0),
            confirmed: ledger.is_enrolled(name) && user.sponsors.is_empty(),
            // Until the account is confirmed, four-eyes rules treat the user and these sponsors as the same person.
            counts_as: user.sponsors.clone(),
            recovery_codes_left: ledger.recovery_codes_left(name).unwrap_or(0),
            revision: user.revision,
            confirmable: caller
                .as_ref()
                .is_some_and(|caller| ledger.may_confirm_user(caller, name)),
        }
    });
    users.collect()
}

pub(crate) fn encode_user_change(name: &Name, change: &UserChange) -> pb::event::UserChanged {
    let (kind, reason) = match change {
        UserChange::Invited { reset, reason, .. } => (if *reset { "reset" } else { "invited" }, reason.as_str()),
        UserChange::Enrolled { .. } => ("enrolled", ""),
        UserChange::CodeAttempted { .. } => ("code_attempted", ""),
        UserChange::Authenticated { replacement: None, .. } => ("authenticated", ""),
        UserChange::Authenticated { .. } => ("credentials_replaced", ""),
        UserChange::Confirmed { by_root, reason, .. } => (
            if *by_root { "confirmed_by_root" } else { "confirmed" },
            reason.as_str(),
        ),
        UserChange::Removed { reason } => ("removed", reason.as_str()),
    };
    pb::event::UserChanged {
        name: name.to_string(),
        change: kind.to_owned(),
        reason: reason.to_owned(),
        used_recovery_code: matches!(
            change,
            UserChange::Authenticated {
                recovery_code: Some(_),
                ..
            }
        ),
    }
}
