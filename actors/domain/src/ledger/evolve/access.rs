//! Applies events about roles, accounts and sessions.

use crate::auth::session::{LoginLink, Session};
use crate::ledger::{Activation, Ledger};
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::Spot;

impl Ledger {
    pub(super) fn evolve_access(&mut self, spot: Spot, actor: Actor, event: Event) {
        let Spot { at, .. } = spot;
        match event {
            Event::RoleGranted { grant, reason } => {
                let (name, was_officer) = (grant.name.clone(), self.has_officer_role(&grant.name));
                self.grants.insert(grant, Activation::at(spot, actor.clone(), reason));
                if !was_officer {
                    self.note_promotion(&actor, &name);
                }
            }
            Event::RoleRevoked { grant, .. } => {
                self.note_other_officers();
                let gone: Vec<_> = self
                    .grants
                    .keys()
                    .filter(|known| grant.covers(known))
                    .cloned()
                    .collect();
                for known in gone {
                    self.grants.remove(&known);
                }
                if !self.grants.keys().any(|known| known.name == grant.name) {
                    self.sessions.end(&grant.name, None);
                }
            }
            Event::LoginLinkMade { link, name, ends, .. } => {
                self.sessions.add_link(link, LoginLink { name, ends }, at);
                if let Actor::External { principal, .. } = &actor {
                    self.note_link(link, principal);
                }
            }
            Event::SessionBegan {
                session,
                name,
                link,
                ends,
                idle_ms,
            } => {
                self.note_login(&name, link, ends);
                let begun = Session {
                    name,
                    began: at,
                    by: actor,
                    ends,
                    idle_ms,
                    used: at,
                };
                self.sessions.begin(session, begun, link);
            }
            Event::SessionUsed { session } => self.sessions.touch(&session, at),
            Event::SessionsEnded { name, session, .. } => self.sessions.end(&name, session),
            Event::AccountBound { name, account, .. } => {
                self.note_binding(&actor, &name, account.is_some());
                match account {
                    Some(account) => drop(self.accounts.insert(name, account)),
                    None => {
                        self.accounts.remove(&name);
                        self.sessions.end(&name, None);
                    }
                }
            }
            Event::UserChanged { name, change } => self.evolve_user(spot, &actor, &name, change),
            events_outside!(Access) => {}
        }
    }
}
