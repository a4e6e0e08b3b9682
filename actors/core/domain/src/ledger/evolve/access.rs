//! Applies events about roles, accounts and sessions.

use crate::auth::session::{LoginLink, Session};
use crate::base::version::Rule;
use crate::ledger::{Activation, Ledger};
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_access(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { at, .. } = position;
        match event {
            Event::RoleGranted { grant, reason } => {
                let (name, was_officer) = (grant.name.clone(), self.has_officer_role(&grant.name));
                self.grants
                    .insert(grant, Activation::at(position, actor.clone(), reason));
                if !was_officer {
                    self.on_user_promoted(&actor, &name);
                }
            }
            Event::RoleRevoked { grant, .. } => {
                // Before the grant disappears, record whether any officer logs in without a local account.
                if self.is_rule_active(Rule::AccountsAreLocal) {
                    self.detect_non_local_officers();
                }
                let revoked: Vec<_> = self
                    .grants
                    .keys()
                    .filter(|known| grant.covers(known))
                    .cloned()
                    .collect();
                for known in revoked {
                    self.grants.remove(&known);
                }
                if !self.grants.keys().any(|known| known.name == grant.name) {
                    self.sessions.end(&grant.name, None);
                }
            }
            Event::LoginLinkMade {
                link,
                name,
                ends: expires_at,
                ..
            } => {
                self.sessions.add_link(link, LoginLink { name, ends: expires_at }, at);
                if let Actor::External { principal, .. } = &actor
                    && self.is_rule_active(Rule::FourEyesAreIndependent)
                {
                    self.record_link_creator(link, principal);
                }
            }
            Event::SessionBegan {
                session,
                name,
                link,
                ends: expires_at,
                idle_ms,
            } => {
                self.record_login_origins(&name, link, expires_at);
                let new_session = Session {
                    name,
                    began: at,
                    by: actor,
                    ends: expires_at,
                    idle_ms,
                    used: at,
                };
                self.sessions.begin(session, new_session, link);
            }
            Event::SessionUsed { session } => self.sessions.touch(&session, at),
            Event::SessionsEnded { name, session, .. } => self.sessions.end(&name, session),
            Event::AccountBound { name, account, .. } => {
                if self.is_rule_active(Rule::AccountsAreLocal) {
                    self.before_binding_change(&actor, &name, account.is_some());
                }
                match account {
                    Some(account) => drop(self.accounts.insert(name, account)),
                    None => {
                        self.accounts.remove(&name);
                        self.sessions.end(&name, None);
                    }
                }
            }
            Event::UserChanged { name, change } => self.evolve_user(position, &actor, &name, change),
            events_outside!(Access) => {}
        }
    }
}
