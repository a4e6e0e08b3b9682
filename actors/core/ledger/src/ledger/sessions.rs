//! Validates the commands that create login links and begin, refresh and end sessions.

use portcullis_domain::access::{Name, NameKind};
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::session::{Login, Session, Sessions};

use super::validation::check_reason;
use super::{Decision, Ledger};

/// The maximum number of sessions and login links combined. A large port has a few hundred users.
const SESSIONS_MAX: usize = 10_000;

impl Ledger {
    /// Returns the login sessions and links.
    pub fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Returns the session with this digest if it is valid at `now` or at the time of the latest applied command,
    /// whichever is later.
    pub fn session(&self, session: &Digest, now: Timestamp) -> Option<&Session> {
        let now = self.now.max(now);
        self.sessions.get(session).filter(|session| session.is_valid(now))
    }

    pub(super) fn make_login_link(
        &self,
        link: Digest,
        name: Name,
        lifetime_ms: u64,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        check_is_person(&name)?;
        self.check_session_limit()?;
        let ends = self.now.plus_millis(lifetime_ms);
        Decision::event(Event::LoginLinkMade {
            link,
            name,
            ends,
            reason,
        })
    }

    pub(super) fn begin_session(
        &self,
        session: Digest,
        login: Login,
        lifetime_ms: u64,
        idle_ms: u64,
    ) -> Result<Decision, Refusal> {
        if let Some(name) = self.legacy_login(&login) {
            return self.open_session(session, name, None, lifetime_ms, idle_ms);
        }
        let (name, link) = match login {
            Login::Provider(_) => {
                let detail = detail!("login-name-outdated");
                return Err(Refusal::typed(RefusalReason::UnknownAccount, "login", detail));
            }
            Login::Account(account) => match self.person_of(&account) {
                Some(name) => (name.clone(), None),
                None => {
                    let detail = detail!("login-account-unbound");
                    return Err(Refusal::typed(RefusalReason::UnknownAccount, "login", detail));
                }
            },
            Login::Link(digest) => match self.sessions.link(&digest).filter(|link| self.now < link.ends) {
                Some(link) => (link.name.clone(), Some(digest)),
                None => {
                    let detail = detail!("login-link-invalid");
                    return Err(Refusal::typed(RefusalReason::UnknownLink, "link", detail));
                }
            },
        };
        self.open_session(session, name, link, lifetime_ms, idle_ms)
    }

    pub(super) fn open_session(
        &self,
        session: Digest,
        name: Name,
        link: Option<Digest>,
        lifetime_ms: u64,
        idle_ms: u64,
    ) -> Result<Decision, Refusal> {
        check_is_person(&name)?;
        self.check_session_limit()?;
        if self.sessions.get(&session).is_some() {
            let detail = detail!("session-secret-taken");
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "session", detail));
        }
        let ends = self.now.plus_millis(lifetime_ms);
        Decision::event(Event::SessionBegan {
            session,
            name,
            link,
            ends,
            idle_ms,
        })
    }

    pub(super) fn refresh_session(&self, session: Digest) -> Result<Decision, Refusal> {
        match self.session(&session, self.now) {
            Some(_) => Decision::event(Event::SessionUsed { session }),
            // The session has already ended.
            None => Decision::no_change(Answer::Done),
        }
    }

    pub(super) fn end_sessions(
        &self,
        name: Name,
        session: Option<Digest>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let belongs_to_user = |existing: &Session| existing.name == name;
        let has_sessions = match session {
            Some(session) => self.sessions.get(&session).is_some_and(belongs_to_user),
            None => self.sessions.has_any(&name),
        };
        match has_sessions {
            true => Decision::event(Event::SessionsEnded { name, session, reason }),
            false => Decision::no_change(Answer::Done),
        }
    }

    fn check_session_limit(&self) -> Result<(), Refusal> {
        match self.sessions.len() < SESSIONS_MAX {
            true => Ok(()),
            false => {
                let detail = detail!("sessions-limit", max = SESSIONS_MAX);
                Err(Refusal::typed(RefusalReason::TooMany, "session", detail))
            }
        }
    }
}

pub(super) fn check_is_person(name: &Name) -> Result<(), Refusal> {
    match name.kind {
        NameKind::Person => Ok(()),
        _ => {
            let detail = detail!("login-not-person", name);
            Err(Refusal::typed(RefusalReason::InvalidArgument, "name", detail))
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::access::{Grant, Role};
    use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{Principal, RequestId, SourceId};

    use super::*;

    const MINUTE_MS: u64 = 60_000;

    fn digest(byte: u8) -> Digest {
        Digest([byte; 32])
    }

    fn ana() -> Name {
        "person/ana".parse().unwrap()
    }

    fn bind(name: &str, account: Option<u8>) -> ExternalBody {
        ExternalBody::BindAccount {
            name: name.parse().unwrap(),
            account: account.map(digest),
            reason: "staff list".to_owned(),
        }
    }

    /// Returns a ledger in which Ana and Ben have bound accounts.
    fn ledger_with_accounts() -> Ledger {
        let mut ledger = crate::ledger::testing::bootstrapped_ledger();
        submit(&mut ledger, 0, bind("person/ana", Some(0xA))).unwrap();
        submit(&mut ledger, 0, bind("person/ben", Some(0xB))).unwrap();
        ledger
    }

    #[test]
    fn account_logs_in_only_as_its_bound_person() {
        let mut ledger = ledger_with_accounts();
        for login in [Login::Account(digest(0xC)), Login::Provider(ana())] {
            assert_eq!(
                submit(&mut ledger, 0, begin(1, login)),
                Err(RefusalReason::UnknownAccount)
            );
        }
        for conflicting in [bind("person/eve", Some(0xA)), bind("person/ana", Some(0xC))] {
            assert_eq!(submit(&mut ledger, 0, conflicting), Err(RefusalReason::InvalidArgument));
        }
        submit(&mut ledger, 0, begin(1, Login::Account(digest(0xA)))).unwrap();
        assert_eq!(ledger.session(&digest(1), Timestamp(0)).unwrap().name, ana());
        submit(&mut ledger, 0, bind("person/ana", None)).unwrap();
        assert!(!is_valid_at(&ledger, 1, 0), "unbinding logs the person out");
        let after_unbind = submit(&mut ledger, 0, begin(2, Login::Account(digest(0xA))));
        assert_eq!(after_unbind, Err(RefusalReason::UnknownAccount));
    }

    /// Applies a command at the given minute of log time.
    fn submit(ledger: &mut Ledger, minute: u64, body: ExternalBody) -> Result<(), RefusalReason> {
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new(format!("r{}", ledger.last_command_no().0)).unwrap(),
            principal: Principal::new("person/root").unwrap(),
            body,
        };
        let command = Command {
            at: Timestamp(minute * MINUTE_MS),
            traceparent: String::new(),
            body: CommandBody::External(command),
        };
        match ledger.apply(command).outcome.refusal() {
            None => Ok(()),
            Some(refusal) => Err(refusal.reason),
        }
    }

    fn link(byte: u8) -> ExternalBody {
        ExternalBody::MakeLoginLink {
            link: digest(byte),
            name: ana(),
            lasts_ms: 15 * MINUTE_MS,
            reason: "first day".to_owned(),
        }
    }

    fn begin(session: u8, login: Login) -> ExternalBody {
        ExternalBody::BeginSession {
            session: digest(session),
            login,
            lasts_ms: 600 * MINUTE_MS,
            idle_ms: 30 * MINUTE_MS,
        }
    }

    fn is_valid_at(ledger: &Ledger, session: u8, minute: u64) -> bool {
        ledger
            .session(&digest(session), Timestamp(minute * MINUTE_MS))
            .is_some()
    }

    #[test]
    fn login_link_is_single_use_and_expires() {
        let mut ledger = ledger_with_accounts();
        submit(&mut ledger, 1, link(1)).unwrap();
        submit(&mut ledger, 2, begin(10, Login::Link(digest(1)))).unwrap();
        assert_eq!(ledger.session(&digest(10), Timestamp(0)).unwrap().name, ana());
        let reused = submit(&mut ledger, 2, begin(11, Login::Link(digest(1))));
        assert_eq!(reused, Err(RefusalReason::UnknownLink));
        submit(&mut ledger, 3, link(2)).unwrap();
        let late = submit(&mut ledger, 18, begin(11, Login::Link(digest(2))));
        assert_eq!(late, Err(RefusalReason::UnknownLink));
        let machine = ExternalBody::MakeLoginLink {
            link: digest(3),
            name: "system/tos-1".parse().unwrap(),
            lasts_ms: MINUTE_MS,
            reason: "no".to_owned(),
        };
        assert_eq!(submit(&mut ledger, 18, machine), Err(RefusalReason::InvalidArgument));
    }

    #[test]
    fn session_expires_on_idle_timeout_or_max_lifetime() {
        let mut ledger = ledger_with_accounts();
        submit(&mut ledger, 10, begin(1, Login::Account(digest(0xA)))).unwrap();
        assert!(is_valid_at(&ledger, 1, 39) && !is_valid_at(&ledger, 1, 40));
        for minute in (30..610).step_by(20) {
            submit(&mut ledger, minute, ExternalBody::UseSession { session: digest(1) }).unwrap();
        }
        assert!(is_valid_at(&ledger, 1, 609) && !is_valid_at(&ledger, 1, 610));
        // Using an expired session does not revive it.
        submit(&mut ledger, 700, ExternalBody::UseSession { session: digest(1) }).unwrap();
        assert!(!is_valid_at(&ledger, 1, 700));
        submit(&mut ledger, 701, begin(2, Login::Account(digest(0xA)))).unwrap();
        assert_eq!(ledger.sessions().len(), 1, "expired sessions should be pruned");
    }

    #[test]
    fn revoking_last_role_ends_all_sessions() {
        let mut ledger = ledger_with_accounts();
        let role = |role| Grant {
            name: ana(),
            role,
            terminal: None,
        };
        let reason = || "her work".to_owned();
        for grant in [role(Role::Officer), role(Role::Viewer)] {
            submit(
                &mut ledger,
                0,
                ExternalBody::GrantRole {
                    grant,
                    reason: reason(),
                },
            )
            .unwrap();
        }
        submit(&mut ledger, 0, begin(1, Login::Account(digest(0xA)))).unwrap();
        submit(&mut ledger, 0, link(2)).unwrap();
        let revoke_command = |grant| ExternalBody::RevokeRole {
            grant,
            reason: reason(),
        };
        submit(&mut ledger, 0, revoke_command(role(Role::Viewer))).unwrap();
        assert!(is_valid_at(&ledger, 1, 0));
        submit(&mut ledger, 0, revoke_command(role(Role::Officer))).unwrap();
        assert!(ledger.sessions().is_empty());
    }

    #[test]
    fn ending_sessions_affects_only_the_named_person() {
        let mut ledger = ledger_with_accounts();
        for session in 1..=3 {
            submit(&mut ledger, 0, begin(session, Login::Account(digest(0xA)))).unwrap();
        }
        let ben: Name = "person/ben".parse().unwrap();
        submit(&mut ledger, 0, begin(4, Login::Account(digest(0xB)))).unwrap();
        let end = |name: &Name, session| ExternalBody::EndSessions {
            name: name.clone(),
            session,
            reason: "lost telephone".to_owned(),
        };
        submit(&mut ledger, 0, end(&ben, Some(digest(1)))).unwrap();
        submit(&mut ledger, 0, end(&ana(), Some(digest(1)))).unwrap();
        assert!(!is_valid_at(&ledger, 1, 0) && is_valid_at(&ledger, 2, 0));
        submit(&mut ledger, 0, end(&ana(), None)).unwrap();
        assert!(!is_valid_at(&ledger, 2, 0) && !is_valid_at(&ledger, 3, 0) && is_valid_at(&ledger, 4, 0));
    }

    #[test]
    fn least_recently_used_session_is_evicted_at_limit() {
        let mut ledger = ledger_with_accounts();
        let limit = u8::try_from(portcullis_domain::session::MAX_SESSIONS_PER_PERSON).unwrap();
        for session in 0..limit {
            submit(&mut ledger, 0, begin(session, Login::Account(digest(0xA)))).unwrap();
        }
        submit(&mut ledger, 1, ExternalBody::UseSession { session: digest(0) }).unwrap();
        submit(&mut ledger, 1, begin(limit, Login::Account(digest(0xA)))).unwrap();
        assert!(is_valid_at(&ledger, 0, 1) && !is_valid_at(&ledger, 1, 1) && is_valid_at(&ledger, limit, 1));
    }
}
