//! Applies events about roles, accounts and sessions.

use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::session::{LoginLink, Session};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::{Activation, Ledger};

impl Ledger {
    pub(super) fn evolve_access(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { at, .. } = position;
        match event {
            Event::RoleGranted { grant, reason } => {
                let (name, was_officer) = (grant.name.clone(), self.has_officer_role(&grant.name));
                self.identities
                    .grant(grant, Activation::at(position, actor.clone(), reason));
                if !was_officer {
                    self.on_user_promoted(&actor, &name);
                }
            }
            Event::RoleRevoked { grant, .. } => {
                // Before the grant disappears, record whether any officer logs in without a local account.
                if self.is_rule_active(Rule::AccountsAreLocal) {
                    self.detect_non_local_officers();
                }
                self.identities.revoke(&grant);
                if !self.identities.has_role(&grant.name) {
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
                    Some(account) => self.identities.bind(name, account),
                    None => {
                        self.identities.unbind(&name);
                        self.sessions.end(&name, None);
                    }
                }
            }
            Event::UserChanged { name, change } => self.evolve_user(position, &actor, &name, change),
            events_outside!(Access) => {}
        }
    }
}
