//! Login sessions and one-time login links. A session's secret is a bearer token, and only its digest is stored.

use imbl::OrdMap;

use crate::auth::access::Name;
use crate::auth::actor::Actor;
use crate::base::codec::canonical;
use crate::base::id::{Digest, Timestamp};

/// The session limit per person. Beyond it, the least recently used session is evicted.
pub const MAX_SESSIONS_PER_PERSON: usize = 32;

/// The credential used to log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// A login link, identified by the digest of its secret.
    Link(Digest),
    /// The user name reported by the identity provider. Used up to cluster version 2.
    Provider(Name),
    /// An account at the identity provider, identified by its [id](crate::account::account_id).
    Account(Digest),
}

canonical!(enum Login { 1 => Link(link), 2 => Provider(name), 3 => Account(account) });

/// A one-time login link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginLink {
    /// The person who may log in.
    pub name: Name,
    /// The expiry time.
    pub ends: Timestamp,
}

canonical!(struct LoginLink { name, ends });

/// A login session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    /// The logged-in person.
    pub name: Name,
    /// The login time.
    pub began: Timestamp,
    /// The session's origin: the creator of the login link, or the node that contacted the identity provider.
    pub by: Actor,
    /// The absolute expiry time.
    pub ends: Timestamp,
    /// The idle timeout, in milliseconds.
    pub idle_ms: u64,
    /// The time of the last recorded use.
    pub used: Timestamp,
}

canonical!(struct Session { name, began, by, ends, idle_ms, used });

impl Session {
    /// Returns whether the session has reached neither its expiry time nor its idle timeout.
    pub fn is_valid(&self, now: Timestamp) -> bool {
        now < self.ends && now.millis_since(self.used) < self.idle_ms
    }

    /// Returns whether the time of last use should be updated now. Updates are due after a third of the idle timeout,
    /// so that an active user never reaches the timeout.
    pub fn needs_refresh(&self, now: Timestamp) -> bool {
        now.millis_since(self.used) >= self.idle_ms / 3
    }
}

/// All sessions and unused login links. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Sessions {
    links: OrdMap<Digest, LoginLink>,
    open: OrdMap<Digest, Session>,
}

canonical!(struct Sessions { links, open });

impl Sessions {
    /// Looks up a session by the digest of its secret.
    pub fn get(&self, session: &Digest) -> Option<&Session> {
        self.open.get(session)
    }

    /// Iterates over the stored sessions, some of which may have expired.
    pub fn iter(&self) -> impl Iterator<Item = (&Digest, &Session)> {
        self.open.iter()
    }

    /// Looks up a login link by the digest of its secret.
    pub fn link(&self, link: &Digest) -> Option<&LoginLink> {
        self.links.get(link)
    }

    /// Returns whether `name` has a session or a login link.
    pub fn has_any(&self, name: &Name) -> bool {
        self.open.values().any(|session| session.name == *name) || self.links.values().any(|link| link.name == *name)
    }

    /// Returns the total number of sessions and links.
    pub fn len(&self) -> usize {
        self.open.len() + self.links.len()
    }

    /// Returns whether there are no sessions or links.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Stores a login link, and removes expired links and sessions.
    pub fn add_link(&mut self, digest: Digest, link: LoginLink, now: Timestamp) {
        self.remove_expired(now);
        self.links.insert(digest, link);
    }

    /// Starts a session, and spends the login link that it came from.
    pub fn begin(&mut self, digest: Digest, session: Session, link: Option<Digest>) {
        self.remove_expired(session.began);
        if let Some(link) = link {
            self.links.remove(&link);
        }
        let own_sessions = self.open.iter().filter(|(_, existing)| existing.name == session.name);
        let least_recent = own_sessions
            .clone()
            .min_by_key(|(digest, existing)| (existing.used, **digest));
        if let Some(least_recent) = least_recent
            .map(|(digest, _)| *digest)
            .filter(|_| own_sessions.count() >= MAX_SESSIONS_PER_PERSON)
        {
            self.open.remove(&least_recent);
        }
        self.open.insert(digest, session);
    }

    /// Resets a session's idle timeout.
    pub fn touch(&mut self, digest: &Digest, at: Timestamp) {
        if let Some(session) = self.open.get_mut(digest) {
            session.used = at;
        }
    }

    /// Ends the given session or, if `session` is `None`, all sessions and login links of `name`.
    pub fn end(&mut self, name: &Name, session: Option<Digest>) {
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

    fn remove_expired(&mut self, now: Timestamp) {
        remove_if(&mut self.open, |session| !session.is_valid(now));
        remove_if(&mut self.links, |link| now >= link.ends);
    }
}

fn remove_if<T: Clone>(map: &mut OrdMap<Digest, T>, predicate: impl Fn(&T) -> bool) {
    let to_remove: Vec<Digest> = map
        .iter()
        .filter(|(_, value)| predicate(value))
        .map(|(digest, _)| *digest)
        .collect();
    for digest in to_remove {
        map.remove(&digest);
    }
}
