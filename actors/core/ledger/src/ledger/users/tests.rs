use portcullis_domain::access::Role::{self, Administrator, ImageAnalyst, Officer, Viewer};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::{
    ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand, NewSession, RecoveryCommand, TargetingCommand,
};
use portcullis_domain::id::{ClusterId, RequestId, SourceId};
use portcullis_domain::outcome::RefusalReason::{
    CodeRefused, ControlOutstanding, LastAdministrator, NotConfirmable, OwnRuling, UnknownLink, UserExists,
};
use portcullis_domain::session::Login;
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Version;

use super::*;
use crate::ledger::testing::bootstrapped_ledger;

const DAY_MS: u64 = 24 * 3_600_000;

type Reply = Result<Answer, RefusalReason>;

/// Test fixture: a customs office's ledger and clock.
struct Office {
    ledger: Ledger,
    now: u64,
}

fn name(id: &str) -> Name {
    let kind = if id == "root" { "system" } else { "person" };
    format!("{kind}/{id}").parse().unwrap()
}

fn reason() -> String {
    "staff list".to_owned()
}

fn grant_of(who: &str, role: Role) -> Grant {
    Grant {
        name: name(who),
        role,
        terminal: None,
    }
}

impl Office {
    /// Creates a ledger with the administrator `it` (the IT department) and the first two officers, `ana` and `ben`.
    fn new() -> Self {
        let mut office = Self {
            ledger: bootstrapped_ledger(),
            now: 1,
        };
        office.add_user("root", "it", Administrator);
        office.add_user("it", "ana", Officer);
        office.add_user("it", "ben", Officer);
        office
    }

    /// Every command is applied to a reloaded snapshot, as after a failover.
    fn apply(&mut self, body: CommandBody) -> Outcome {
        self.ledger = from_bytes(&to_bytes(&self.ledger)).unwrap();
        self.ledger
            .apply(Command {
                at: Timestamp(self.now),
                traceparent: String::new(),
                body,
            })
            .outcome
    }

    fn submit(&mut self, by: &str, body: ExternalBody) -> Reply {
        let command = ExternalCommand {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new(format!("r{}", self.ledger.last_command_no().0)).unwrap(),
            principal: Principal::new(name(by).to_string()).unwrap(),
            body,
        };
        match self.apply(CommandBody::External(command)) {
            Outcome::Applied(applied) => Ok(applied.answer),
            Outcome::Refused(refusal) => Err(refusal.reason),
        }
    }

    fn fresh_digest(&self) -> Digest {
        Digest::of(&self.ledger.last_command_no().0.to_le_bytes())
    }

    fn change_user(&mut self, by: &str, who: &str, change: UserChange, role: Option<Role>) -> Reply {
        let session = Some(NewSession {
            id: self.fresh_digest(),
            lasts_ms: DAY_MS,
            idle_ms: DAY_MS,
        });
        let command = UserCommand {
            name: name(who),
            change,
            roles: Vec::from_iter(role),
            terminal: None,
            session,
        };
        self.submit(by, ExternalBody::User(Box::new(command)))
    }

    /// Invites `who` and returns the invitation. If `role` is `None`, the invitation resets an existing account.
    fn invite(&mut self, by: &str, who: &str, role: Option<Role>) -> Result<Digest, RefusalReason> {
        let invitation = self.fresh_digest();
        let change = UserChange::Invited {
            invitation,
            lasts_ms: DAY_MS,
            reset: role.is_none(),
            reason: reason(),
        };
        self.change_user(by, who, change, role).map(|_| invitation)
    }

    fn enrol(&mut self, who: &str, invitation: Digest) -> Reply {
        let record = self.fresh_digest();
        self.change_user(
            who,
            who,
            UserChange::Enrolled {
                invitation,
                record,
                step: 10,
            },
            None,
        )
    }

    fn add_user(&mut self, by: &str, who: &str, role: Role) {
        let invitation = self.invite(by, who, Some(role)).unwrap();
        self.enrol(who, invitation).unwrap();
    }

    fn reset(&mut self, by: &str, who: &str) {
        let invitation = self.invite(by, who, None).unwrap();
        self.enrol(who, invitation).unwrap();
    }

    fn remove(&mut self, who: &str) -> Reply {
        self.change_user("it", who, UserChange::Removed { reason: reason() }, None)
    }

    fn confirm(&mut self, by: &str, who: &str) -> Reply {
        let change = UserChange::Confirmed {
            revision: 0,
            by_root: by == "root",
            reason: reason(),
        };
        self.change_user(by, who, change, None)
    }

    fn grant(&mut self, who: &str, role: Role) {
        let (grant, reason) = (grant_of(who, role), reason());
        self.submit("it", ExternalBody::GrantRole { grant, reason }).unwrap();
    }

    fn log_in_by_link(&mut self, who: &str) {
        let link = self.fresh_digest();
        let create_link = ExternalBody::MakeLoginLink {
            link,
            name: name(who),
            lasts_ms: DAY_MS,
            reason: reason(),
        };
        self.submit("it", create_link).unwrap();
        let begin_session = ExternalBody::BeginSession {
            session: link,
            login: Login::Link(link),
            lasts_ms: DAY_MS,
            idle_ms: DAY_MS,
        };
        self.submit(who, begin_session).unwrap();
    }

    fn login_change(
        &self,
        who: &str,
        step: Option<u64>,
        recovery_code: Option<u8>,
        replaces_credentials: bool,
    ) -> UserChange {
        let record = self.ledger.credential_of(&name(who)).unwrap().record;
        UserChange::Authenticated {
            record,
            step,
            recovery_code,
            replacement: replaces_credentials.then(|| (self.fresh_digest(), None)),
        }
    }

    fn log_in(&mut self, who: &str, totp_step: Option<u64>, recovery_code: Option<u8>) -> Reply {
        self.change_user(who, who, self.login_change(who, totp_step, recovery_code, false), None)
    }

    /// Places a hold and requests its lifting. Returns the command that approves it.
    fn request_lift(&mut self, by: &str) -> ExternalBody {
        let container = format!("MSKU{:07}", self.ledger.last_command_no().0);
        let hold = TargetingCommand::PlaceHold {
            equipment: container.parse().unwrap(),
            note: self.fresh_digest(),
        };
        self.submit(by, ExternalBody::Targeting(hold)).unwrap();
        let action = Action::LiftHold {
            equipment: container.parse().unwrap(),
        };
        let lift = ExternalBody::Targeting(TargetingCommand::Approve {
            action,
            reason: reason(),
            closed: None,
        });
        assert_eq!(self.submit(by, lift.clone()), Ok(Answer::AwaitsOfficer));
        lift
    }

    /// Whether `approver` can approve `requester`'s request to lift a hold. Also asserts that `names_of_same_person`,
    /// which the web console uses, predicts the result.
    fn can_lift_hold(&mut self, requester: &str, approver: &str) -> bool {
        let lift = self.request_lift(requester);
        let is_same_person = self
            .ledger
            .names_of_same_person(&name(approver))
            .contains(&name(requester).to_string());
        assert_eq!(
            self.submit(approver, lift),
            if is_same_person {
                Err(OwnRuling)
            } else {
                Ok(Answer::Done)
            }
        );
        !is_same_person
    }

    fn alarms(&self) -> Vec<String> {
        self.ledger.alarms().iter().map(|(key, _)| key.to_string()).collect()
    }
}

#[test]
fn officers_after_the_first_two_count_as_their_administrator_until_confirmed() {
    let mut office = Office::new();
    assert!(office.can_lift_hold("ana", "ben") && office.alarms().is_empty());
    office.add_user("it", "x", Officer);
    office.add_user("it", "y", Officer);
    office.now += 400 * DAY_MS;
    assert!(!office.can_lift_hold("x", "y") && office.can_lift_hold("x", "ana"));
    let [x, y] = ["person/x", "person/y"].map(|principal| Principal::new(principal).unwrap());
    let detail = office.ledger.check_two_people(&x, &y).unwrap_err().detail;
    assert!(
        detail.starts_with("person/x and person/y count as one person, because person/it"),
        "{detail}"
    );
    office.confirm("ana", "x").unwrap();
    assert!(office.can_lift_hold("x", "y"));
}

#[test]
fn removing_officers_does_not_bring_the_exemption_back() {
    let mut office = Office::new();
    office.remove("ana").unwrap();
    office.remove("ben").unwrap();
    assert_eq!(
        (
            office.ledger.users().count(),
            office.ledger.credential_records().count()
        ),
        (1, 1)
    );
    office.add_user("it", "ana", Officer);
    office.add_user("it", "x", Officer);
    assert!(!office.can_lift_hold("ana", "x"));
}

#[test]
fn an_administrator_cannot_confirm_through_a_link_another_name_or_a_reset_account() {
    let mut office = Office::new();
    office.add_user("it", "it2", Administrator);
    office.add_user("it2", "x", Officer);
    office.reset("it", "ben");
    for who in ["it", "it2", "ghost"] {
        office.grant(who, Officer);
    }
    office.log_in_by_link("ana");
    office.log_in_by_link("ghost");
    for by in ["it", "it2", "ana", "ghost", "ben", "x"] {
        for who in ["x", "ben"] {
            assert_eq!(office.confirm(by, who), Err(NotConfirmable), "{by} confirms {who}");
        }
    }
    assert!(!office.can_lift_hold("x", "ben"));
}

#[test]
fn promotion_resets_confirmation_except_for_existing_officers() {
    let mut office = Office::new();
    for (promoted, officer) in [("x", "ana"), ("y", "ben")] {
        office.add_user("it", promoted, Viewer);
        office.confirm(officer, promoted).unwrap();
        office.grant(promoted, Officer);
        office.grant(officer, ImageAnalyst);
    }
    assert!(!office.can_lift_hold("x", "y") && office.can_lift_hold("ana", "ben"));
}

#[test]
fn binding_provider_accounts_to_officers_needs_a_confirmation() {
    let mut office = Office::new();
    for who in ["ana", "ben"] {
        let bind = ExternalBody::BindAccount {
            name: name(who),
            account: Some(office.fresh_digest()),
            reason: reason(),
        };
        office.submit("it", bind).unwrap();
        assert_eq!(office.confirm("ben", who), Err(NotConfirmable));
    }
    assert!(!office.can_lift_hold("ana", "ben"));
}

#[test]
fn request_from_reset_account_stays_attributed_to_administrator() {
    let mut office = Office::new();
    office.add_user("it", "x", Officer);
    office.reset("it", "ben");
    let lift = office.request_lift("ben");
    office.reset("it", "ben");
    office.confirm("ana", "ben").unwrap();
    assert_eq!(office.submit("x", lift), Err(OwnRuling));
}

#[test]
fn a_confirmation_covers_only_the_enrolment_that_the_officer_saw() {
    let mut office = Office::new();
    office.add_user("it", "x", Officer);
    let revision = office.ledger.require_user(&name("x")).unwrap().revision;
    let invitation = office.invite("it", "x", None).unwrap();
    assert_eq!(office.confirm("ana", "x"), Err(NotConfirmable));
    office.enrol("x", invitation).unwrap();
    let stale = UserChange::Confirmed {
        revision,
        by_root: false,
        reason: reason(),
    };
    assert_eq!(office.change_user("ana", "x", stale, None), Err(NotConfirmable));
}

#[test]
fn root_confirms_with_an_alarm_when_one_officer_has_reset_the_other() {
    let mut office = Office::new();
    office.grant("ana", Administrator);
    office.reset("ana", "ben");
    assert!(!office.can_lift_hold("ana", "ben"));
    assert_eq!(office.confirm("ana", "ben"), Err(NotConfirmable));
    office.confirm("root", "ben").unwrap();
    assert!(office.can_lift_hold("ana", "ben"));
    assert_eq!(office.alarms(), ["account:ben"]);
    let acknowledge = ExternalBody::AcknowledgeAlarm {
        alarm: "account:ben".parse().unwrap(),
        reason: reason(),
    };
    assert_eq!(office.submit("ben", acknowledge.clone()), Err(OwnRuling));
    office.submit("ana", acknowledge).unwrap();
    assert!(office.alarms().is_empty());
}

#[test]
fn root_can_acknowledge_alarm_about_accounts_it_indirectly_invited() {
    let mut office = Office::new();
    office.add_user("it", "x", Officer);
    office.reset("it", "ben");
    office.confirm("root", "ben").unwrap();
    let x = Principal::new("person/x").unwrap();
    assert_eq!(office.ledger.origins_of(&x), ["person/x", "person/it", "system/root"]);
    office
        .ledger
        .bar_from_acknowledging("account:ben".parse().unwrap(), &[&x]);
    let acknowledge = ExternalBody::AcknowledgeAlarm {
        alarm: "account:ben".parse().unwrap(),
        reason: reason(),
    };
    assert_eq!(office.submit("it", acknowledge.clone()), Err(OwnRuling));
    office.submit("root", acknowledge).unwrap();
    assert!(office.alarms().is_empty());
}

#[test]
fn non_officers_are_not_exempt_from_confirmation() {
    let mut office = Office {
        ledger: bootstrapped_ledger(),
        now: 1,
    };
    office.add_user("root", "it", Administrator);
    office.add_user("root", "clerk", Role::Clerk);
    for (who, role) in [
        ("x", ImageAnalyst),
        ("y", ImageAnalyst),
        ("ana", Officer),
        ("ben", Officer),
    ] {
        office.add_user("it", who, role);
    }
    assert_eq!(
        office.ledger.names_of_same_person(&name("x")),
        ["person/clerk", "person/it", "person/y", "system/root"]
    );
    office.confirm("ana", "x").unwrap();
    for who in ["x", "ana", "ben"] {
        assert!(office.ledger.names_of_same_person(&name(who)).is_empty(), "{who}");
    }
}

#[test]
fn root_confirmation_makes_officers_independent_after_link_logins() {
    let mut office = Office::new();
    office.log_in_by_link("ana");
    office.log_in_by_link("ben");
    assert!(!office.can_lift_hold("ana", "ben"));
    office.confirm("root", "ben").unwrap();
    assert!(office.can_lift_hold("ana", "ben") && !office.ledger.sessions().has_any(&name("ben")));
}

#[test]
fn an_upgraded_port_with_officers_has_no_exemption_even_after_revoking_them() {
    for revokes in [false, true] {
        let mut office = Office {
            ledger: bootstrapped_ledger(),
            now: 1,
        };
        office.grant("it", Administrator);
        office.grant("with-certificate", Officer);
        if revokes {
            let (grant, reason) = (grant_of("with-certificate", Officer), reason());
            office.submit("it", ExternalBody::RevokeRole { grant, reason }).unwrap();
        }
        office.add_user("it", "x", Officer);
        office.add_user("it", "y", Officer);
        assert!(!office.can_lift_hold("x", "y"));
        office
            .confirm(if revokes { "root" } else { "with-certificate" }, "x")
            .unwrap();
        assert!(office.can_lift_hold("x", "y"));
    }
}

#[test]
fn an_invitation_works_once_for_its_person_and_cannot_take_over_an_account() {
    let mut office = Office::new();
    let replaced = office.invite("it", "x", Some(Viewer)).unwrap();
    let invitation = office.invite("it", "x", Some(Viewer)).unwrap();
    assert_eq!(office.enrol("x", replaced), Err(UnknownLink));
    assert_eq!(office.enrol("ana", invitation), Err(UnknownLink));
    office.enrol("x", invitation).unwrap();
    assert_eq!(office.enrol("x", invitation), Err(UnknownLink));
    let expired = office.invite("it", "x", None).unwrap();
    assert!(!office.ledger.sessions().has_any(&name("x")));
    office.now += DAY_MS;
    assert_eq!(office.enrol("x", expired), Err(UnknownLink));
    for taken in ["ana", "Ana"] {
        assert_eq!(office.invite("it", taken, Some(Viewer)), Err(UserExists));
    }
}

#[test]
fn each_code_works_once() {
    let mut office = Office::new();
    assert_eq!(office.log_in("ana", Some(10), None), Err(CodeRefused));
    for (step, recovery_code) in [(Some(11), None), (None, Some(3))] {
        office.log_in("ana", step, recovery_code).unwrap();
        assert_eq!(office.log_in("ana", step, recovery_code), Err(CodeRefused));
    }
    assert_eq!(office.log_in("ana", None, None), Err(CodeRefused));
    assert_eq!(office.ledger.recovery_codes_left(&name("ana")), Some(9));
}

#[test]
fn self_recovery_preserves_confirmation_and_revokes_old_sessions_and_credentials() {
    let mut office = Office::new();
    let stale_login = office.login_change("ana", Some(12), None, false);
    for who in ["ana", "ben"] {
        let recovery = office.login_change(who, Some(11), Some(0), true);
        office.change_user(who, who, recovery, None).unwrap();
    }
    assert_eq!(office.change_user("ana", "ana", stale_login, None), Err(CodeRefused));
    assert_eq!(office.ledger.sessions().len(), 3);
    assert!(office.can_lift_hold("ana", "ben"));
}

#[test]
fn totp_backoff_and_lockout_do_not_block_recovery_codes() {
    let mut office = Office::new();
    let attempt = |office: &mut Office, step: u64| {
        office
            .change_user("ana", "ana", UserChange::CodeAttempted { step }, None)
            .is_ok()
    };
    assert_eq!((0..9).filter(|_| attempt(&mut office, 20)).count(), 5);
    assert_eq!([21, 22, 23].map(|step| attempt(&mut office, step)), [true, false, true]);
    assert_eq!((1..100_u64).filter(|n| attempt(&mut office, n * 1000)).count(), 93);
    office.log_in("ana", None, Some(0)).unwrap();
    assert!(attempt(&mut office, 100_000));
}

#[test]
fn wrong_codes_while_the_clock_is_ahead_do_not_block_codes_after_its_correction() {
    let mut office = Office::new();
    let attempt = |office: &mut Office, step: u64| {
        office
            .change_user("ana", "ana", UserChange::CodeAttempted { step }, None)
            .is_ok()
    };
    assert_eq!((0..9).filter(|_| attempt(&mut office, 9000)).count(), 5);

    let mut older = office.ledger.clone();
    older.version = Version::V6.number();
    let by = Principal::new(name("ana").to_string()).unwrap();
    let decision = older.decide_user(&by, name("ana"), UserChange::CodeAttempted { step: 20 });
    assert_eq!(decision.err().map(|refusal| refusal.reason), Some(CodeRefused));

    // The backoff continues from the corrected time, and a node whose clock is a step behind does not end it.
    assert_eq!(
        [20, 20, 19, 21, 22].map(|step| attempt(&mut office, step)),
        [true, false, false, false, true]
    );
    office.log_in("ana", Some(22), None).unwrap();
}

#[test]
fn removing_the_last_administrator_changes_nothing() {
    let mut office = Office::new();
    let entries = office.ledger.log.size();
    assert_eq!(office.remove("it"), Err(LastAdministrator));
    assert_eq!(office.ledger.log.size(), entries);
    office.log_in("it", Some(11), None).unwrap();
}

#[test]
fn a_restore_ends_sessions_and_invitations_and_two_officers_can_end_its_freeze() {
    let mut office = Office::new();
    let invitation = office.invite("it", "x", Some(Officer)).unwrap();
    office.ledger = office.ledger.clone_for_restore();
    let restore = ClusterCommand::RestoreFrozen {
        cluster: ClusterId([2; 16]),
        until: Timestamp(1),
    };
    assert!(office.apply(CommandBody::Cluster(restore)).refusal().is_none());
    assert!(office.ledger.sessions().is_empty());
    assert_eq!(office.enrol("x", invitation), Err(UnknownLink));

    // The recovery checklist has three items, one for each enrolled account. Each officer must accept them all.
    let confirm = |accepted: &[u16]| {
        ExternalBody::Recovery(RecoveryCommand::Confirm {
            reason: reason(),
            accepted: accepted.to_vec(),
        })
    };
    assert_eq!(office.submit("ana", confirm(&[1, 2])), Err(ControlOutstanding));
    office.reset("ana", "ben");
    office.submit("ana", confirm(&[1, 2, 3])).unwrap();
    assert_eq!(office.submit("ben", confirm(&[1, 2, 3])), Err(OwnRuling));
    office.confirm("root", "ben").unwrap();
    office.submit("ben", confirm(&[1, 2, 3])).unwrap();
    assert!(!office.ledger.is_frozen());
}

#[test]
fn older_cluster_versions_have_no_local_accounts() {
    let mut office = Office {
        ledger: bootstrapped_ledger(),
        now: 1,
    };
    office.ledger.version = 5;
    assert_eq!(
        office.invite("it", "x", Some(Viewer)),
        Err(RefusalReason::VersionNotActive)
    );
}

#[test]
fn an_account_cannot_confirm_the_scan_waiver_of_the_person_who_reset_it() {
    use portcullis_domain::scan_waiver::{WaiverChange, WaiverTerms};
    let mut office = Office::new();
    office.reset("ana", "ben");
    let (id, terminal) = (portcullis_domain::id::EntryNo(1), "T1".parse().unwrap());
    let proposal = WaiverChange::Propose(WaiverTerms {
        terminal,
        containers: None,
        hours: 1,
    });
    office
        .ledger
        .evolve_scan_waiver(id, "person/ana".parse().unwrap(), &proposal, "broken");
    let (change, reason) = (WaiverChange::Confirm(id), reason());
    let confirmation = ExternalBody::Targeting(TargetingCommand::ChangeScanWaiver { change, reason });
    assert_eq!(office.submit("ben", confirmation), Err(RefusalReason::OwnRuling));
}

#[test]
fn a_name_with_accents_has_one_account_however_it_is_typed() {
    let mut office = Office::new();
    office.add_user("it", "hélène", Officer);
    for typed in ["HÉLÈNE", "helene", "he\u{301}le\u{300}ne", "hèléne"] {
        let found = office.ledger.find_user(&name(typed)).map(|(found, _)| found.clone());
        assert_eq!(found, Some(name("hélène")), "{typed}");
        assert_eq!(office.invite("it", typed, Some(Officer)), Err(UserExists), "{typed}");
    }
}

#[test]
fn a_name_that_differs_only_in_accents_gets_no_role() {
    let mut office = Office::new();
    // Rene logs in by certificate, and has no account.
    office.grant("rene", Officer);
    assert_eq!(office.invite("it", "rené", Some(Officer)), Err(UserExists));
    let (grant, reason) = (grant_of("àna", Officer), reason());
    assert_eq!(
        office.submit("it", ExternalBody::GrantRole { grant, reason }),
        Err(UserExists)
    );
}

#[test]
fn a_name_with_accents_needs_cluster_version_7_anywhere_in_a_command() {
    let mut ledger = bootstrapped_ledger();
    ledger.version = Version::V6.number();
    for (by, who, is_supported) in [("it", "ana", true), ("it", "hélène", false), ("hélène", "ana", false)] {
        let command = CommandBody::External(ExternalCommand {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new("1").unwrap(),
            principal: Principal::new(name(by).to_string()).unwrap(),
            body: ExternalBody::GrantRole {
                grant: grant_of(who, Officer),
                reason: reason(),
            },
        });
        assert_eq!(
            ledger.check_command_supported(&command).is_ok(),
            is_supported,
            "{by} {who}"
        );
    }
}
