//! People who are logged in. A session belongs to whoever knows its secret, and only the digest of that is ever kept.

use imbl::OrdMap;

use crate::auth::access::Name;
use crate::auth::actor::Actor;
use crate::base::codec::canonical;
use crate::base::id::{Digest, Timestamp};

/// One person has at most so many; of more the one goes that was used least recently.
pub const EACH_MAX: usize = 32;

/// What somebody logs in with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// A link that was made for them, by the digest of its secret.
    Link(Digest),
    /// The user name that the identity provider gave. Up to cluster version 2.
    Provider(Name),
    /// An account at the identity provider, by its [id](crate::account::account_id).
    Account(Digest),
}

canonical!(enum Login { 1 => Link(link), 2 => Provider(name), 3 => Account(account) });

/// Lets somebody log in once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginLink {
    /// Whom.
    pub name: Name,
    /// Until when.
    pub ends: Timestamp,
}

canonical!(struct LoginLink { name, ends });

/// Somebody is logged in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    /// Who.
    pub name: Name,
    /// Since when.
    pub began: Timestamp,
    /// How it began: who made the link, or the node that asked the identity provider.
    pub by: Actor,
    /// When it ends in any case.
    pub ends: Timestamp,
    /// It ends earlier if it is not used for so long, milliseconds.
    pub idle_ms: u64,
    /// When it was used, as far as that is on record.
    pub used: Timestamp,
}

canonical!(struct Session { name, began, by, ends, idle_ms, used });

impl Session {
    /// Whether it still counts.
    pub fn holds(&self, now: Timestamp) -> bool {
        now < self.ends && now.millis_since(self.used) < self.idle_ms
    }

    /// Whether it is time to put on record that it is used: early enough that nobody is logged out at work.
    pub fn wants_record(&self, now: Timestamp) -> bool {
        now.millis_since(self.used) >= self.idle_ms / 3
    }
}

/// All sessions, and links for more. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Sessions {
    links: OrdMap<Digest, LoginLink>,
    open: OrdMap<Digest, Session>,
}

canonical!(struct Sessions { links, open });

impl Sessions {
    /// The session with this digest.
    pub fn get(&self, session: &Digest) -> Option<&Session> {
        self.open.get(session)
    }

    /// All that have not been ended. Some may be over.
    pub fn iter(&self) -> impl Iterator<Item = (&Digest, &Session)> {
        self.open.iter()
    }

    /// The link with this digest.
    pub fn link(&self, link: &Digest) -> Option<&LoginLink> {
        self.links.get(link)
    }

    /// Whether somebody has a session, or a link for one.
    pub fn has_any(&self, name: &Name) -> bool {
        self.open.values().any(|session| session.name == *name) || self.links.values().any(|link| link.name == *name)
    }

    /// How many sessions and links there are.
    pub fn len(&self) -> usize {
        self.open.len() + self.links.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn add_link(&mut self, digest: Digest, link: LoginLink, now: Timestamp) {
        self.forget_what_is_over(now);
        self.links.insert(digest, link);
    }

    pub(crate) fn begin(&mut self, digest: Digest, session: Session, link: Option<Digest>) {
        self.forget_what_is_over(session.began);
        if let Some(link) = link {
            self.links.remove(&link);
        }
        let of_same = self.open.iter().filter(|(_, known)| known.name == session.name);
        let least = of_same.clone().min_by_key(|(digest, known)| (known.used, **digest));
        if let Some(least) = least.map(|(digest, _)| *digest).filter(|_| of_same.count() >= EACH_MAX) {
            self.open.remove(&least);
        }
        self.open.insert(digest, session);
    }

    pub(crate) fn touch(&mut self, digest: &Digest, at: Timestamp) {
        if let Some(session) = self.open.get_mut(digest) {
            session.used = at;
        }
    }

    /// Ends one session of somebody, or all of them; then links do not count any more either.
    pub(crate) fn end(&mut self, name: &Name, session: Option<Digest>) {
        match session {
            Some(session) => {
                self.open.remove(&session);
            }
            None => {
                remove_if(&mut self.open, |session| session.name == *name);
                remove_if(&mut self.links, |link| link.name == *name);
            }
        }
    }

    fn forget_what_is_over(&mut self, now: Timestamp) {
        remove_if(&mut self.open, |session| !session.holds(now));
        remove_if(&mut self.links, |link| now >= link.ends);
    }
}

fn remove_if<T: Clone>(map: &mut OrdMap<Digest, T>, goes: impl Fn(&T) -> bool) {
    let gone: Vec<Digest> = map
        .iter()
        .filter(|(_, one)| goes(one))
        .map(|(digest, _)| *digest)
        .collect();
    for digest in gone {
        map.remove(&digest);
    }
}
