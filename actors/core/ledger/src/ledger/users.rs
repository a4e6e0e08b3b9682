//! Local accounts: invitations, enrolment, single-use codes and removal.
//!
//! A new account normally counts as the same person as the administrators who set it up (its *sponsors*), until an
//! independent officer or root *confirms* it; see the `confirmation` module. A `step` in a login is the time step of a
//! TOTP code.

mod confirmation;
#[cfg(test)]
mod tests;

use imbl::OrdMap;
use portcullis_domain::access::{Grant, Name};
use portcullis_domain::codec::canonical;
use portcullis_domain::command::UserCommand;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{Digest, Principal, Timestamp};
use portcullis_domain::outcome::{Answer, Applied, Outcome, Refusal, RefusalReason};
use portcullis_domain::recovery::Lost;
use portcullis_domain::session::Sessions;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::user::{CredentialState, RECOVERY_CODE_COUNT, User, UserChange};

use super::reports::RequestContext;
use super::sessions::check_is_person;
use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};

/// The maximum number of accounts, including removed ones.
const USERS_MAX: usize = 10_000;
/// The number of consecutive TOTP attempts allowed before backoff starts.
const ATTEMPTS_BEFORE_BACKOFF: u32 = 5;
/// The backoff starts at one TOTP time step and doubles at most this many times, to 64 minutes.
const BACKOFF_DOUBLINGS_MAX: u32 = 7;
/// This many consecutive attempts disable an authenticator (NIST SP 800-63B, 3.2.2). Logging in with the password and a
/// recovery code still works.
const ATTEMPTS_MAX: u32 = 100;

#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Users {
    by_name: OrdMap<Name, User>,
    /// The first officers, who were exempt from confirmation. Never shrinks.
    first_officers: Vec<Name>,
    /// Whether the port has ever had an officer without a local account. If so, no further officer is exempt from
    /// confirmation.
    had_non_local_officers: bool,
    /// Whether local accounts are in use, that is, whether anybody was ever invited.
    in_use: bool,
}

canonical!(struct Users { by_name, first_officers, had_non_local_officers, in_use });

impl Ledger {
    /// Returns all accounts except removed ones.
    pub fn users(&self) -> impl Iterator<Item = (&Name, &User)> {
        self.users
            .by_name
            .iter()
            .filter(|(name, user)| self.is_current_user(name, user))
    }

    fn is_current_user(&self, name: &Name, user: &User) -> bool {
        user.invitation.is_some() || self.is_enrolled(name) || self.identities.has_role(name)
    }

    /// Returns the account with this name, ignoring case and accents.
    pub fn find_user(&self, name: &Name) -> Option<(&Name, &User)> {
        let mut all = self.users.by_name.iter();
        all.find(|(existing, user)| existing.looks_like(name) && self.is_current_user(existing, user))
    }

    /// Whether a person has local credentials or an account at the identity provider.
    pub fn is_enrolled(&self, name: &Name) -> bool {
        self.credential_of(name).is_some() || self.identities.accounts().contains_key(name)
    }

    /// Returns the number of unused recovery codes, or `None` if the person has no local credentials.
    pub fn recovery_codes_left(&self, name: &Name) -> Option<u32> {
        let spent = self.credential_of(name)?.spent_recovery_codes.len();
        u32::try_from(RECOVERY_CODE_COUNT.saturating_sub(spent)).ok()
    }

    /// Returns the digests of all current credential records.
    pub fn credential_records(&self) -> impl Iterator<Item = Digest> {
        self.users
            .by_name
            .values()
            .filter_map(|user| user.credential.as_ref().map(|state| state.record))
    }

    /// Returns the person that an invitation is for.
    ///
    /// # Errors
    /// Fails if the invitation is unknown, used or expired.
    pub fn invitee_of(&self, invitation: Digest, now: Timestamp) -> Result<&Name, Refusal> {
        let is_valid = |(id, expires_at): (Digest, Timestamp)| id == invitation && self.now.max(now) < expires_at;
        match self
            .users
            .by_name
            .iter()
            .find(|(_, user)| user.invitation.is_some_and(is_valid))
        {
            Some((name, _)) => Ok(name),
            None => refuse(RefusalReason::UnknownLink, "invitation", detail!("invitation-invalid")),
        }
    }

    fn credential_of(&self, name: &Name) -> Option<&CredentialState> {
        self.users.by_name.get(name)?.credential.as_ref()
    }

    fn require_user(&self, name: &Name) -> Result<&User, Refusal> {
        let user = self
            .users
            .by_name
            .get(name)
            .filter(|user| self.is_current_user(name, user));
        user.ok_or_else(|| Refusal::typed(RefusalReason::UnknownUser, "name", detail!("user-unknown", name)))
    }

    pub(super) fn decide_user(&self, by: &Principal, name: Name, change: UserChange) -> Result<Decision, Refusal> {
        check_is_person(&name)?;
        match &change {
            UserChange::Invited {
                invitation,
                reset,
                reason,
                ..
            } => {
                check_reason(reason)?;
                if self.invitee_of(*invitation, self.now).is_ok() {
                    return refuse(
                        RefusalReason::InvalidArgument,
                        "secret",
                        detail!("invitation-secret-taken"),
                    );
                }
                if *reset {
                    self.require_user(&name)?;
                } else {
                    self.check_new_user(&name)?;
                }
            }
            UserChange::Enrolled { invitation, .. } => {
                if *self.invitee_of(*invitation, self.now)? != name {
                    return refuse(
                        RefusalReason::UnknownLink,
                        "invitation",
                        detail!("invitation-other-person"),
                    );
                }
            }
            UserChange::CodeAttempted { step } => {
                if !self
                    .credential_of(&name)
                    .is_some_and(|state| allows_attempt(state, self.steps_since_attempt(state.attempted_step, *step)))
                {
                    return refuse(RefusalReason::CodeRefused, "code", detail!("login-codes-throttled"));
                }
            }
            UserChange::Authenticated {
                record,
                step,
                recovery_code,
                ..
            } => {
                let current = self.credential_of(&name).filter(|state| state.record == *record);
                if !current.is_some_and(|state| is_unspent(state, *step, *recovery_code)) {
                    return refuse(RefusalReason::CodeRefused, "code", detail!("login-code-spent"));
                }
            }
            UserChange::Confirmed {
                revision,
                by_root,
                reason,
            } => {
                check_reason(reason)?;
                if !self.check_confirmation((!*by_root).then_some(by), &name, *revision)? {
                    return Decision::no_change(Answer::Done);
                }
            }
            UserChange::Removed { reason } => {
                check_reason(reason)?;
                self.require_user(&name)?;
            }
        }
        Decision::event(Event::UserChanged { name, change })
    }

    fn check_new_user(&self, name: &Name) -> Result<(), Refusal> {
        match self.find_user(name) {
            Some((existing, user)) if existing != name || user.credential.is_some() => {
                let detail = detail!("user-exists", name = existing);
                refuse(RefusalReason::UserExists, "name", detail)
            }
            _ if self.users.by_name.len() >= USERS_MAX && !self.users.by_name.contains_key(name) => {
                let detail = detail!("users-limit", max = USERS_MAX);
                refuse(RefusalReason::TooMany, "name", detail)
            }
            _ => Ok(()),
        }
    }

    /// Atomically applies a command together with its role grants, revocations and session.
    pub(super) fn apply_user(&mut self, request: &mut RequestContext<'_>, command: UserCommand) -> Outcome {
        let (before, next_entry) = (self.clone(), request.leaves.next_entry());
        match self.apply_user_steps(request, command) {
            Ok(applied) => Outcome::Applied(applied),
            Err(refusal) => {
                *self = before;
                request.leaves.truncate(next_entry);
                Outcome::Refused(refusal)
            }
        }
    }

    fn apply_user_steps(&mut self, request: &mut RequestContext<'_>, command: UserCommand) -> Result<Applied, Refusal> {
        let UserCommand {
            name,
            change,
            roles,
            session,
            terminal,
        } = command;
        let decision = self.decide_user(request.principal, name.clone(), change.clone());
        let applied = self.apply_user_step(request, decision)?;
        let grant = |role| Grant {
            name: name.clone(),
            role,
            terminal: terminal.clone(),
        };
        match (change, session) {
            (UserChange::Invited { reason, .. }, _) => {
                for role in roles {
                    self.advance_command_number();
                    let decision = self.grant_role(grant(role), reason.clone());
                    self.apply_user_step(request, decision)?;
                }
            }
            (UserChange::Removed { reason }, _) => {
                let held_roles = Vec::from_iter(
                    self.identities
                        .grants()
                        .keys()
                        .filter(|existing| existing.name == name)
                        .map(|existing| existing.role),
                );
                for role in held_roles {
                    self.advance_command_number();
                    let decision = self.revoke_role(grant(role), reason.clone());
                    self.apply_user_step(request, decision)?;
                }
            }
            (UserChange::Enrolled { .. } | UserChange::Authenticated { .. }, Some(new)) => {
                self.advance_command_number();
                let decision = self.open_session(new.id, name, None, new.lasts_ms, new.idle_ms);
                self.apply_user_step(request, decision)?;
            }
            _ => {}
        }
        Ok(applied)
    }

    fn apply_user_step(
        &mut self,
        request: &mut RequestContext<'_>,
        decision: Result<Decision, Refusal>,
    ) -> Result<Applied, Refusal> {
        match self.apply_decision(request.by.clone(), decision, request.leaves) {
            Outcome::Applied(applied) => Ok(applied),
            Outcome::Refused(refusal) => Err(refusal),
        }
    }

    fn user_mut(&mut self, name: &Name) -> &mut User {
        self.users.by_name.entry(name.clone()).or_default()
    }

    pub(super) fn evolve_user(&mut self, position: LogPosition, actor: &Actor, name: &Name, change: UserChange) {
        match change {
            UserChange::Invited {
                invitation,
                lasts_ms,
                reset,
                ..
            } => {
                self.detect_non_local_officers();
                if reset {
                    self.disable_user(name);
                }
                self.users.in_use = true;
                self.user_mut(name).invitation = Some((invitation, position.at.plus_millis(lasts_ms)));
                self.add_sponsors(name, actor);
            }
            UserChange::Enrolled { record, step, .. } => {
                self.sessions.end(name, None);
                let user = self.user_mut(name);
                user.invitation = None;
                user.credential = Some(CredentialState::new(record, step));
                self.exempt_if_first_officer(name);
            }
            UserChange::CodeAttempted { step } => {
                if let Some(state) = &mut self.user_mut(name).credential {
                    state.attempts += 1;
                    state.attempted_step = step;
                }
            }
            UserChange::Authenticated {
                step,
                recovery_code,
                replacement,
                ..
            } => {
                let Some(state) = &mut self.user_mut(name).credential else {
                    return;
                };
                state.attempts = 0;
                state.spent_step = step.unwrap_or(state.spent_step);
                state.spent_recovery_codes.extend(recovery_code);
                if let Some((record, step)) = replacement {
                    *state = CredentialState::new(record, step.unwrap_or(state.spent_step));
                    self.sessions.end(name, None);
                }
            }
            UserChange::Confirmed { by_root, reason, .. } => {
                self.user_mut(name).sponsors.clear();
                if by_root {
                    self.on_root_confirmation(position, name, &reason);
                }
            }
            UserChange::Removed { .. } => {
                self.disable_user(name);
                self.identities.unbind(name);
            }
        }
    }

    fn disable_user(&mut self, name: &Name) {
        self.remember_sponsors(name);
        self.sessions.end(name, None);
        let user = self.user_mut(name);
        user.invitation = None;
        user.credential = None;
    }

    /// Ends all sessions, login links and invitations: they may have been ended or used after the backup.
    pub(super) fn invalidate_logins_after_restore(&mut self) {
        self.sessions = Sessions::default();
        for (name, _) in self.users.by_name.clone() {
            self.user_mut(&name).invitation = None;
        }
    }

    /// Returns a checklist item for each local account, to be reviewed while releases are frozen after a restore from a
    /// backup.
    pub(super) fn users_to_review(&self) -> Vec<Lost> {
        let enrolled = self.users().filter(|(_, user)| user.credential.is_some());
        let entry = |name: &Name| {
            format!(
                "the account {name} is as in the backup; repeat any later removal or reset, and have its owner replace passwords and recovery codes that were changed or used since"
            )
        };
        enrolled.map(|(name, _)| Lost::Change(entry(name))).collect()
    }
}

fn allows_attempt(state: &CredentialState, waited_steps: u64) -> bool {
    let has_waited = |excess_attempts: u32| waited_steps >= (1_u64 << excess_attempts.min(BACKOFF_DOUBLINGS_MAX));
    state.attempts < ATTEMPTS_MAX
        && state
            .attempts
            .checked_sub(ATTEMPTS_BEFORE_BACKOFF)
            .is_none_or(has_waited)
}

fn is_unspent(state: &CredentialState, step: Option<u64>, recovery_code: Option<u8>) -> bool {
    (step.is_some() || recovery_code.is_some())
        && step.is_none_or(|step| step > state.spent_step)
        && recovery_code.is_none_or(|index| {
            usize::from(index) < RECOVERY_CODE_COUNT && !state.spent_recovery_codes.contains(&index)
        })
}
