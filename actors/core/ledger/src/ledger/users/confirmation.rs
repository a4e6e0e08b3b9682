//! Account confirmation, which determines when an account counts as a separate person for four-eyes approval, which
//! needs two different officers (invariant P15).
//!
//! An administrator who invites, resets, binds or promotes an account could be the one using it. A name's *origins* are
//! the identities that could have acted under that name. The administrator's origins become the account's *sponsors*.
//! The account counts as the same person as its sponsors until an independent officer or root confirms it.

use portcullis_domain::access::{Name, NameKind, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::Actor;
use portcullis_domain::id::Principal;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;

use crate::ledger::Ledger;
use crate::ledger::validation::refuse;

const OFFICER_ROLES: &[Role] = &[Role::Officer, Role::SeniorOfficer];
/// The number of initial officers who are exempt from confirmation, because nobody could confirm them.
const EXEMPT_OFFICERS: usize = 2;

impl Ledger {
    /// Whether an account needs a confirmation that this officer can give.
    pub fn may_confirm_user(&self, officer: &Principal, name: &Name) -> bool {
        self.check_confirmation(Some(officer), name, 0) == Ok(true)
    }

    pub(in crate::ledger) fn sponsors_of(&self, name: &str) -> Vec<String> {
        let user = name.parse::<Name>().ok().and_then(|name| self.users.by_name.get(&name));
        user.map(|user| user.sponsors.clone()).unwrap_or_default()
    }

    /// Returns the accounts sponsored by any of `origins`.
    pub(in crate::ledger) fn sponsored_by(&self, origins: &[String]) -> Vec<String> {
        let all = self.users.by_name.iter();
        let sponsored = all.filter(|(_, user)| user.sponsors.iter().any(|sponsor| origins.contains(sponsor)));
        sponsored.map(|(name, _)| name.to_string()).collect()
    }

    pub(in crate::ledger) fn has_officer_role(&self, name: &Name) -> bool {
        name.kind == NameKind::Person && self.grant_for(name, OFFICER_ROLES, None).is_some()
    }

    /// Validates a confirmation and returns whether it changes anything. `officer` is `None` for root. `revision` is
    /// the account revision that the confirming person saw, or 0 to skip that check.
    pub(super) fn check_confirmation(
        &self,
        officer: Option<&Principal>,
        name: &Name,
        revision: u32,
    ) -> Result<bool, Refusal> {
        let (user, account) = (self.require_user(name)?, name.to_string());
        if user.invitation.is_some() || !self.is_enrolled(name) {
            let detail = detail!("confirmation-not-enrolled", name);
            return refuse(RefusalReason::NotConfirmable, "name", detail);
        }
        if revision != 0 && revision != user.revision {
            let detail = detail!("confirmation-outdated", name);
            return refuse(RefusalReason::NotConfirmable, "revision", detail);
        }
        let Some(officer) = officer else {
            return Ok(!user.sponsors.is_empty() || self.was_accessible_to_others(&account));
        };
        if user.sponsors.is_empty() {
            return Ok(false);
        }
        // The account has two login methods. Seeing its owner use one of them does not show who controls the other.
        if user.credential.is_some() && self.identities.accounts().contains_key(name) {
            let detail = detail!("confirmation-two-logins", name);
            return refuse(RefusalReason::NotConfirmable, "name", detail);
        }
        let is_officer = officer
            .as_str()
            .parse::<Name>()
            .is_ok_and(|identity| self.has_officer_role(&identity));
        let origins = self.origins_of_name(&account);
        let obstacle = if !is_officer || !self.sponsors_of(officer.as_str()).is_empty() {
            detail!("confirmer-unconfirmed")
        } else if self.was_accessible_to_others(officer.as_str()) {
            detail!("confirmer-recently-accessible")
        } else if self
            .origins_of(officer)
            .iter()
            .any(|identity| origins.contains(identity))
        {
            detail!("confirmer-involved")
        } else {
            return Ok(true);
        };
        let detail = detail!("confirmation-refused", officer, obstacle);
        refuse(RefusalReason::NotConfirmable, "context.principal", detail)
    }

    pub(super) fn add_sponsors(&mut self, name: &Name, actor: &Actor) {
        let Actor::External { principal, .. } = actor else {
            return;
        };
        let origins = self.origins_of(principal);
        let user = self.user_mut(name);
        user.revision = user.revision.saturating_add(1);
        user.sponsors.extend(origins);
        user.sponsors.sort_unstable();
        user.sponsors.dedup();
    }

    /// Saves an account's sponsors as origins before its credentials are revoked. A sponsor may have made requests with
    /// those credentials, and confirming the next owner must not make those requests count as independent.
    pub(super) fn remember_sponsors(&mut self, name: &Name) {
        if self.is_enrolled(name) {
            let sponsors = self.sponsors_of(&name.to_string());
            self.add_login_origins(name, sponsors, self.now);
        }
    }

    /// Updates sponsors after a role is granted to a user who was not an officer.
    pub(in crate::ledger) fn on_user_promoted(&mut self, actor: &Actor, name: &Name) {
        if self.users.by_name.contains_key(name) {
            self.add_sponsors(name, actor);
            self.exempt_if_first_officer(name);
        }
    }

    /// Updates sponsors before an identity provider account is bound or unbound. If local accounts are not in use, a
    /// first binding needs no confirmation.
    pub(in crate::ledger) fn before_binding_change(&mut self, actor: &Actor, name: &Name, is_binding: bool) {
        self.detect_non_local_officers();
        if !is_binding {
            self.remember_sponsors(name);
            // Create an empty user entry, so that the next binding is recognised as a rebinding.
            self.user_mut(name);
        } else if self.users.in_use || self.users.by_name.contains_key(name) {
            self.add_sponsors(name, actor);
        }
    }

    /// Records whether any officer logs in by certificate, identity provider or link. Must be called before any change
    /// that could hide such an officer. If a port has such officers, even one account that is exempt from confirmation
    /// would let an administrator act as two people.
    pub(in crate::ledger) fn detect_non_local_officers(&mut self) {
        let has_non_local_officers = self.identities.grants().keys().any(|grant| {
            grant.name.kind == NameKind::Person
                && OFFICER_ROLES.contains(&grant.role)
                && !self.users.by_name.contains_key(&grant.name)
        });
        if has_non_local_officers {
            self.users.had_non_local_officers = true;
        }
    }

    pub(super) fn exempt_if_first_officer(&mut self, name: &Name) {
        self.detect_non_local_officers();
        let first_officers = &self.users.first_officers;
        let is_first = !self.users.had_non_local_officers
            && first_officers.len() < EXEMPT_OFFICERS
            && !first_officers.contains(name);
        if is_first && self.credential_of(name).is_some() && self.has_officer_role(name) {
            self.users.first_officers.push(name.clone());
            self.user_mut(name).sponsors.clear();
        }
    }

    pub(super) fn on_root_confirmation(&mut self, position: LogPosition, name: &Name, reason: &str) {
        let account = name.to_string();
        if self.was_accessible_to_others(&account) {
            self.sessions.end(name, None);
            self.remove_login_origins(&account);
        }
        let detail = detail!("confirmation-by-root", name, reason);
        let key = AlarmKey::Account(name.id.clone());
        self.raise_or_renew_alarm(key.clone(), position.entry, position.at, detail);
        if let Ok(owner) = Principal::new(name.to_string()) {
            self.bar_from_acknowledging(key, &[&owner]);
        }
    }
}
