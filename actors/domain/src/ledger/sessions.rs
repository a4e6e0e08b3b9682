//! Validates the commands that create login links and begin, refresh and end sessions.

use super::validation::check_reason;
use super::{Decision, Ledger};
use crate::auth::access::{Name, NameKind};
use crate::auth::session::{Login, Session, Sessions};
use crate::base::id::{Digest, Timestamp};
use crate::base::version::Rule;
use crate::log::event::Event;
use crate::log::outcome::{Answer, Refusal, RefusalReason};

/// The maximum number of sessions and login links combined. A large port has a few hundred users.
const SESSIONS_MAX: usize = 10_000;

impl Ledger {
    /// Returns the login sessions and links.
    pub fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Returns the session with this digest if it is valid at `now` or at log time, whichever is later.
    pub fn session(&self, session: &Digest, now: Timestamp) -> Option<&Session> {
        let now = self.now.max(now);
        self.sessions.get(session).filter(|session| session.holds(now))
    }

    pub(super) fn make_login_link(
        &self,
        link: Digest,
        name: Name,
        lasts_ms: u64,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        is_person(&name)?;
        self.has_room_for_sessions()?;
        let ends = self.now.plus_millis(lasts_ms);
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
        lasts_ms: u64,
        idle_ms: u64,
    ) -> Result<Decision, Refusal> {
        let (name, link) = match login {
            Login::Provider(_) if self.holds(Rule::AccountsAreBound) => {
                let why = "a user name does not identify an account any more; log in again";
                return Err(Refusal::new(RefusalReason::UnknownAccount, "login", why));
            }
            Login::Provider(name) => (name, None),
            Login::Account(account) => match self.person_of(&account) {
                Some(name) => (name.clone(), None),
                None => {
                    let why =
                        "this account is bound to no person; an administrator does that with `portcullis access bind`";
                    return Err(Refusal::new(RefusalReason::UnknownAccount, "login", why));
                }
            },
            Login::Link(digest) => match self.sessions.link(&digest).filter(|link| self.now < link.ends) {
                Some(link) => (link.name.clone(), Some(digest)),
                None => {
                    let why = "the link was used before, or its time is over; have another one made (`portcullis access link`)";
                    return Err(Refusal::new(RefusalReason::UnknownLink, "link", why));
                }
            },
        };
        self.open_session(session, name, link, lasts_ms, idle_ms)
    }

    pub(super) fn open_session(
        &self,
        session: Digest,
        name: Name,
        link: Option<Digest>,
        lasts_ms: u64,
        idle_ms: u64,
    ) -> Result<Decision, Refusal> {
        is_person(&name)?;
        self.has_room_for_sessions()?;
        if self.sessions.get(&session).is_some() {
            let why = "there is a session with this secret; draw another one";
            return Err(Refusal::new(RefusalReason::InvalidArgument, "session", why));
        }
        let ends = self.now.plus_millis(lasts_ms);
        Decision::event(Event::SessionBegan {
            session,
            name,
            link,
            ends,
            idle_ms,
        })
    }

    pub(super) fn use_session(&self, session: Digest) -> Result<Decision, Refusal> {
        match self.session(&session, self.now) {
            Some(_) => Decision::event(Event::SessionUsed { session }),
            // The session has already ended.
            None => Decision::nothing_new(Answer::Done),
        }
    }

    pub(super) fn end_sessions(
        &self,
        name: Name,
        session: Option<Digest>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let of_name = |known: &Session| known.name == name;
        let any = match session {
            Some(session) => self.sessions.get(&session).is_some_and(of_name),
            None => self.sessions.has_any(&name),
        };
        match any {
            true => Decision::event(Event::SessionsEnded { name, session, reason }),
            false => Decision::nothing_new(Answer::Done),
        }
    }

    fn has_room_for_sessions(&self) -> Result<(), Refusal> {
        match self.sessions.len() < SESSIONS_MAX {
            true => Ok(()),
            false => {
                let why =
                    format!("there are {SESSIONS_MAX} sessions and links already; end some (`portcullis access end`)");
                Err(Refusal::new(RefusalReason::TooMany, "session", why))
            }
        }
    }
}

pub(super) fn is_person(name: &Name) -> Result<(), Refusal> {
    match name.kind {
        NameKind::Person => Ok(()),
        _ => {
            let why = format!("{name} is no person; machines show certificates");
            Err(Refusal::new(RefusalReason::InvalidArgument, "name", why))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::access::{Grant, Role};
    use crate::base::id::{Principal, RequestId, SourceId};
    use crate::log::command::{Command, CommandBody, ExternalBody, ExternalCommand};

    const MINUTE: u64 = 60_000;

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
    fn founded() -> Ledger {
        let mut ledger = crate::ledger::testing::founded();
        ask(&mut ledger, 0, bind("person/ana", Some(0xA))).unwrap();
        ask(&mut ledger, 0, bind("person/ben", Some(0xB))).unwrap();
        ledger
    }

    #[test]
    fn an_account_logs_in_only_as_the_one_person_that_it_is_bound_to() {
        let mut ledger = founded();
        for login in [Login::Account(digest(0xC)), Login::Provider(ana())] {
            assert_eq!(ask(&mut ledger, 0, begin(1, login)), Err(RefusalReason::UnknownAccount));
        }
        for taken in [bind("person/eve", Some(0xA)), bind("person/ana", Some(0xC))] {
            assert_eq!(ask(&mut ledger, 0, taken), Err(RefusalReason::InvalidArgument));
        }
        ask(&mut ledger, 0, begin(1, Login::Account(digest(0xA)))).unwrap();
        assert_eq!(ledger.session(&digest(1), Timestamp(0)).unwrap().name, ana());
        ask(&mut ledger, 0, bind("person/ana", None)).unwrap();
        assert!(!holds(&ledger, 1, 0), "unbinding logs the person out");
        let again = ask(&mut ledger, 0, begin(2, Login::Account(digest(0xA))));
        assert_eq!(again, Err(RefusalReason::UnknownAccount));
    }

    /// Applies a command at the given minute of log time.
    fn ask(ledger: &mut Ledger, minute: u64, body: ExternalBody) -> Result<(), RefusalReason> {
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new(format!("r{}", ledger.number().0)).unwrap(),
            principal: Principal::new("person/root").unwrap(),
            body,
        };
        let command = Command {
            at: Timestamp(minute * MINUTE),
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
            lasts_ms: 15 * MINUTE,
            reason: "first day".to_owned(),
        }
    }

    fn begin(session: u8, login: Login) -> ExternalBody {
        ExternalBody::BeginSession {
            session: digest(session),
            login,
            lasts_ms: 600 * MINUTE,
            idle_ms: 30 * MINUTE,
        }
    }

    fn holds(ledger: &Ledger, session: u8, minute: u64) -> bool {
        ledger.session(&digest(session), Timestamp(minute * MINUTE)).is_some()
    }

    #[test]
    fn a_link_lets_its_person_in_once_and_in_time() {
        let mut ledger = founded();
        ask(&mut ledger, 1, link(1)).unwrap();
        ask(&mut ledger, 2, begin(10, Login::Link(digest(1)))).unwrap();
        assert_eq!(ledger.session(&digest(10), Timestamp(0)).unwrap().name, ana());
        let again = ask(&mut ledger, 2, begin(11, Login::Link(digest(1))));
        assert_eq!(again, Err(RefusalReason::UnknownLink));
        ask(&mut ledger, 3, link(2)).unwrap();
        let late = ask(&mut ledger, 18, begin(11, Login::Link(digest(2))));
        assert_eq!(late, Err(RefusalReason::UnknownLink));
        let machine = ExternalBody::MakeLoginLink {
            link: digest(3),
            name: "system/tos-1".parse().unwrap(),
            lasts_ms: MINUTE,
            reason: "no".to_owned(),
        };
        assert_eq!(ask(&mut ledger, 18, machine), Err(RefusalReason::InvalidArgument));
    }

    #[test]
    fn a_session_ends_when_it_is_not_used_and_at_its_end() {
        let mut ledger = founded();
        ask(&mut ledger, 10, begin(1, Login::Account(digest(0xA)))).unwrap();
        assert!(holds(&ledger, 1, 39) && !holds(&ledger, 1, 40));
        for minute in (30..610).step_by(20) {
            ask(&mut ledger, minute, ExternalBody::UseSession { session: digest(1) }).unwrap();
        }
        assert!(holds(&ledger, 1, 609) && !holds(&ledger, 1, 610));
        // Using an expired session does not revive it.
        ask(&mut ledger, 700, ExternalBody::UseSession { session: digest(1) }).unwrap();
        assert!(!holds(&ledger, 1, 700));
        ask(&mut ledger, 701, begin(2, Login::Account(digest(0xA)))).unwrap();
        assert_eq!(ledger.sessions().len(), 1, "expired sessions should be pruned");
    }

    #[test]
    fn whoever_loses_the_last_role_is_logged_out_everywhere() {
        let mut ledger = founded();
        let role = |role| Grant {
            name: ana(),
            role,
            terminal: None,
        };
        let reason = || "her work".to_owned();
        for grant in [role(Role::Officer), role(Role::Viewer)] {
            ask(
                &mut ledger,
                0,
                ExternalBody::GrantRole {
                    grant,
                    reason: reason(),
                },
            )
            .unwrap();
        }
        ask(&mut ledger, 0, begin(1, Login::Account(digest(0xA)))).unwrap();
        ask(&mut ledger, 0, link(2)).unwrap();
        let revoke = |grant| ExternalBody::RevokeRole {
            grant,
            reason: reason(),
        };
        ask(&mut ledger, 0, revoke(role(Role::Viewer))).unwrap();
        assert!(holds(&ledger, 1, 0));
        ask(&mut ledger, 0, revoke(role(Role::Officer))).unwrap();
        assert!(ledger.sessions().is_empty());
    }

    #[test]
    fn one_session_is_ended_or_all_of_a_person_and_never_that_of_somebody_else() {
        let mut ledger = founded();
        for session in 1..=3 {
            ask(&mut ledger, 0, begin(session, Login::Account(digest(0xA)))).unwrap();
        }
        let ben: Name = "person/ben".parse().unwrap();
        ask(&mut ledger, 0, begin(4, Login::Account(digest(0xB)))).unwrap();
        let end = |name: &Name, session| ExternalBody::EndSessions {
            name: name.clone(),
            session,
            reason: "lost telephone".to_owned(),
        };
        ask(&mut ledger, 0, end(&ben, Some(digest(1)))).unwrap();
        ask(&mut ledger, 0, end(&ana(), Some(digest(1)))).unwrap();
        assert!(!holds(&ledger, 1, 0) && holds(&ledger, 2, 0));
        ask(&mut ledger, 0, end(&ana(), None)).unwrap();
        assert!(!holds(&ledger, 2, 0) && !holds(&ledger, 3, 0) && holds(&ledger, 4, 0));
    }

    #[test]
    fn of_too_many_sessions_the_one_goes_that_was_used_least_recently() {
        let mut ledger = founded();
        let most = u8::try_from(crate::auth::session::EACH_MAX).unwrap();
        for session in 0..most {
            ask(&mut ledger, 0, begin(session, Login::Account(digest(0xA)))).unwrap();
        }
        ask(&mut ledger, 1, ExternalBody::UseSession { session: digest(0) }).unwrap();
        ask(&mut ledger, 1, begin(most, Login::Account(digest(0xA)))).unwrap();
        assert!(holds(&ledger, 0, 1) && !holds(&ledger, 1, 1) && holds(&ledger, most, 1));
    }
}
