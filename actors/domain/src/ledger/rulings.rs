//! Validates officers' rulings, including four-eyes approval, and case reservations.

use super::validation::check_reason;
use super::{Decision, Ledger};
use crate::base::id::{CommandNo, InspectionNo, Principal};
use crate::base::version::Rule;
use crate::log::event::Event;
use crate::log::outcome::{Answer, Outcome, Refusal, RefusalReason};
use crate::screening::inspection::{Adjudication, Inspection, Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::ruling::{Awaited, FirstRuling, RESERVED_MAX_MS, TwoOfficers, WAITS_MS};
use crate::screening::selection::Channel;

pub(super) struct Asked {
    pub(super) ruling: Ruling,
    pub(super) reason: String,
    /// The version of the case's facts that the officer reviewed, or 0 if unspecified.
    pub(super) seen: CommandNo,
    /// Emergency override: skips the second officer that the policy requires.
    pub(super) alone: bool,
    /// Salt for sealing a first ruling. `None` from binaries that predate four-eyes approval.
    pub(super) salt: Option<[u8; 16]>,
}

impl Ledger {
    pub(super) fn adjudicate(&self, by: &Principal, no: InspectionNo, asked: Asked) -> Result<Decision, Refusal> {
        let inspection = self.known_inspection(no)?;
        check_reason(&asked.reason)?;
        self.may_be_ruled(inspection, asked.ruling)?;
        if asked.ruling == Ruling::Release {
            self.check_not_uploader(by, inspection)?;
            self.check_release(inspection, asked.alone)?;
        }
        if asked.seen.0 != 0 && asked.seen != inspection.facts() {
            let why = format!("{no} has changed since you looked at it; look again, and decide then");
            return Err(Refusal::new(RefusalReason::CaseChanged, "facts", why));
        }
        if let Some(reserved) = inspection.reserved(self.now).filter(|reserved| reserved.by != *by) {
            return Err(is_reserved(no, &reserved.by));
        }
        let Asked { ruling, reason, .. } = asked;
        let guarded = ruling == Ruling::Release && !self.overridable(inspection).is_empty();
        if guarded && asked.alone {
            return self.override_gate(by, inspection, reason);
        }
        let equipment = inspection.equipment.clone();
        let awaited = inspection.awaited(self.now);
        let takes_two = guarded || self.takes_two(inspection, ruling);
        // The first officer may still replace their ruling with one that needs no second officer, or decide alone in an
        // emergency.
        let replaces =
            matches!(awaited, Some(Awaited::Second { by: first, .. }) if first == by) && (asked.alone || !takes_two);
        let concedes =
            self.holds(Rule::OfficersConcede) && awaited.is_some_and(|awaited| awaited.concession(by) == Some(ruling));
        if !replaces && !concedes && awaited.is_some_and(|awaited| awaited.has(by)) {
            return Err(own_ruling(by, no));
        }
        let first = match awaited {
            Some(Awaited::Second { .. }) if !replaces => self.sealed.get(&no),
            _ => None,
        };
        let settles = matches!(awaited, Some(Awaited::Third { .. }));
        match first {
            Some(first) if first.adjudication.ruling == ruling => Decision::event(Event::Ruled {
                inspection: no,
                equipment,
                ruling,
                reason,
                first: Some(first.clone()),
            }),
            Some(first) => Decision::answered(
                Event::RulingsDiffer {
                    inspection: no,
                    equipment,
                    first: first.clone(),
                    ruling,
                    reason,
                    ends: self.now.plus_millis(WAITS_MS),
                },
                Answer::AwaitsOfficer,
            ),
            None if !settles && takes_two => match (asked.alone, asked.salt) {
                (true, _) => Decision::event(Event::Ruled {
                    inspection: no,
                    equipment,
                    ruling,
                    reason,
                    first: None,
                }),
                (false, Some(salt)) => {
                    let first = self.first_ruling(by, ruling, reason, salt);
                    Decision::answered(
                        Event::RulingSealed {
                            inspection: no,
                            equipment,
                            seal: first.seal(no),
                            ends: self.now.plus_millis(WAITS_MS),
                        },
                        Answer::AwaitsOfficer,
                    )
                }
                (false, None) => {
                    let why = "two officers have to decide this, which the program of the node that took the request does not know";
                    Err(Refusal::new(RefusalReason::ProgramOutdated, "ruling", why))
                }
            },
            None => Decision::event(Event::Adjudicated {
                inspection: no,
                equipment,
                ruling,
                reason,
            }),
        }
    }

    fn may_be_ruled(&self, inspection: &Inspection, ruling: Ruling) -> Result<(), Refusal> {
        let may_be_held_again = self.holds(Rule::DeclarationsAreJudged);
        mutant!(
            GateOverlooksSeizure,
            if inspection.stage == Stage::Seized {
                return Ok(());
            }
        );
        let allowed = match inspection.stage {
            Stage::UnderReview if self.holds(Rule::HitsAllowSeizure) && inspection.open_hits().next().is_some() => true,
            Stage::UnderReview => matches!(ruling, Ruling::Release | Ruling::Hold),
            Stage::Held => matches!(ruling, Ruling::Release | Ruling::Seize),
            Stage::Released | Stage::Observed => ruling == Ruling::Hold && may_be_held_again,
            _ => false,
        };
        if allowed {
            return Ok(());
        }
        let and_released = if may_be_held_again {
            ", once released it can be held"
        } else {
            ""
        };
        let (no, stage) = (inspection.no, inspection.stage);
        let why = format!(
            "{no} is {stage}; from review it can be released or held, when held it can be released or seized{and_released}"
        );
        Err(Refusal::new(RefusalReason::WrongStage, "inspection", why))
    }

    /// Whether a release needs two officers, so that one officer acting alone would raise an alarm.
    pub(super) fn release_needs_two(&self, inspection: &Inspection) -> bool {
        self.takes_two(inspection, Ruling::Release)
            || !self.overridable(inspection).is_empty()
            || inspection.awaited(self.now).is_some()
            || inspection.targeting.examination_due
    }

    /// Whether the active policy requires a second officer for `ruling`.
    fn takes_two(&self, inspection: &Inspection, ruling: Ruling) -> bool {
        let concluded = inspection.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier);
        // Selection for examination always counts as the `Exam` tier. The other channels map to a tier only if there is
        // no conclusion.
        let selected = inspection.targeting.channel().and_then(|channel| match channel {
            Channel::Examination => Some(Tier::Exam),
            _ if concluded.is_some() => None,
            Channel::DocumentCheck | Channel::Scan => Some(Tier::Review),
            Channel::Release => Some(Tier::Release),
        });
        let pairs = self.policy().map_or(&[][..], |(_, policy)| &policy.two_officers);
        let suspected = Some(inspection.suspicion()).filter(|tier| *tier > Tier::Release);
        let mut tiers = concluded.into_iter().chain(selected).chain(suspected);
        self.holds(Rule::OfficersConfirm) && tiers.any(|concluded| pairs.contains(&TwoOfficers { concluded, ruling }))
    }

    pub(super) fn first_ruling(&self, by: &Principal, ruling: Ruling, reason: String, salt: [u8; 16]) -> FirstRuling {
        let adjudication = Adjudication {
            ruling,
            by: by.clone(),
            reason,
            at: self.now,
        };
        FirstRuling { adjudication, salt }
    }

    pub(super) fn reserve(&self, by: &Principal, no: InspectionNo, lasts_ms: u64) -> Result<Decision, Refusal> {
        let inspection = self.known_inspection(no)?;
        let equipment = inspection.equipment.clone();
        let reserved = inspection.reserved(self.now);
        match reserved {
            Some(other) if other.by != *by => return Err(is_reserved(no, &other.by)),
            None if lasts_ms == 0 => return Decision::nothing_new(Answer::Done),
            _ => {}
        }
        if lasts_ms > RESERVED_MAX_MS {
            let why = format!("at most {} minutes", RESERVED_MAX_MS / 60_000);
            return Err(Refusal::new(RefusalReason::InvalidArgument, "lasts_ms", why));
        }
        if lasts_ms > 0 && inspection.awaited(self.now).is_some_and(|awaited| awaited.has(by)) {
            return Err(own_ruling(by, no));
        }
        if lasts_ms > 0 && !matches!(inspection.stage, Stage::UnderReview | Stage::Held) {
            let why = format!("{no} is {} and waits for no officer", inspection.stage);
            return Err(Refusal::new(RefusalReason::WrongStage, "inspection", why));
        }
        Decision::event(Event::Reserved {
            inspection: no,
            equipment,
            ends: self.now.plus_millis(lasts_ms),
        })
    }

    /// Stores the first officer's ruling outside the log until the second officer decides. The ruling is stored only if
    /// it matches the case's current seal.
    pub(super) fn keep_ruling(&mut self, first: Option<(InspectionNo, FirstRuling)>, outcome: &Outcome) {
        let (Some((no, first)), Outcome::Applied(_)) = (first, outcome) else {
            return;
        };
        match self.cases.get(no).and_then(|case| case.attention.awaited.as_ref()) {
            Some(Awaited::Second { seal, .. }) if *seal == first.seal(no) => drop(self.sealed.insert(no, first)),
            Some(Awaited::Second { .. }) => {}
            _ => drop(self.sealed.remove(&no)),
        }
    }
}

fn own_ruling(by: &Principal, no: InspectionNo) -> Refusal {
    let why = format!("{by} has decided about {no} already; another officer has to");
    Refusal::new(RefusalReason::OwnRuling, "context.principal", why)
}

fn is_reserved(no: InspectionNo, by: &Principal) -> Refusal {
    let why = format!("{by} works on {no}; ask them, or wait until the reservation ends");
    Refusal::new(RefusalReason::Reserved, "inspection", why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::access::Name;
    use crate::auth::session::Login;
    use crate::base::id::{Digest, EntryNo, RequestId, SampleNo, SourceId, TerminalId, Timestamp};
    use crate::freight::manifest::{Announcement, Manifest};
    use crate::ledger::testing::founded;
    use crate::log::command::{Command, CommandBody, ExternalBody, ExternalCommand};
    use crate::screening::fusion::{Reason, Verdict};
    use crate::screening::inspection::Conclusion;
    use crate::screening::policy::{Policy, Tier};
    use crate::screening::retention::Fate;
    use crate::sensing::evidence::Weights;

    const HOUR: u64 = 3_600_000;

    /// A ledger with one container held for examination, and a policy that requires two officers to release it.
    struct Port {
        ledger: Ledger,
        no: InspectionNo,
    }

    impl Port {
        fn announce() -> ExternalBody {
            ExternalBody::Announce(Announcement {
                equipment: "MSKU1234565".parse().unwrap(),
                terminal: TerminalId::new("T1").unwrap(),
                ready_at: None,
                due_at: None,
                priority: 0,
                manifest: Manifest::default().into(),
                findings: Vec::new(),
            })
        }

        fn new() -> Self {
            let mut port = Self {
                ledger: founded(),
                no: InspectionNo(0),
            };
            let policy = Policy {
                two_officers: vec![TwoOfficers {
                    concluded: Tier::Exam,
                    ruling: Ruling::Release,
                }],
                ..Policy::first()
            };
            let reason = String::new();
            let policy = policy.into();
            port.ask("ops", 0, ExternalBody::AdoptPolicy { policy, reason })
                .unwrap();
            let announced = port.ask("ops", 0, Port::announce());
            let Ok(Answer::Announced { inspection, .. } | Answer::Inspection { inspection, .. }) = announced else {
                panic!("{announced:?}");
            };
            port.no = inspection;
            let verdict = Verdict {
                tier: Tier::Exam,
                scores: Weights::ZERO,
                at_sample: SampleNo(0),
                stopped: false,
                reasons: vec![Reason::NothingAgainst],
            };
            port.ledger.cases.change(inspection, |case| {
                case.stage = Stage::Held;
                case.conclusion = Some(
                    Conclusion {
                        verdict,
                        policy: Digest([0; 32]),
                        evidence: Vec::new(),
                        at: Timestamp(0),
                        entry: EntryNo(0),
                    }
                    .into(),
                );
            });
            port
        }

        fn ask(&mut self, who: &str, hour: u64, body: ExternalBody) -> Result<Answer, RefusalReason> {
            let command = ExternalCommand {
                source: SourceId::new("console").unwrap(),
                request: RequestId::new(format!("r{}", self.ledger.number().0)).unwrap(),
                principal: Principal::new(who).unwrap(),
                body,
            };
            let command = Command {
                at: Timestamp(hour * HOUR),
                traceparent: String::new(),
                body: CommandBody::External(command),
            };
            match self.ledger.apply(command).outcome {
                Outcome::Applied(applied) => Ok(applied.answer),
                Outcome::Refused(refusal) => Err(refusal.reason),
            }
        }

        fn decide(&mut self, who: &str, hour: u64, ruling: Ruling) -> Result<Answer, RefusalReason> {
            self.ask(who, hour, self.ruling(ruling, 0, false))
        }

        fn ruling(&self, ruling: Ruling, facts: u64, alone: bool) -> ExternalBody {
            ExternalBody::Decide {
                inspection: self.no,
                ruling,
                reason: "papers seen".to_owned(),
                facts: CommandNo(facts),
                alone,
                salt: [7; 16],
            }
        }

        fn reserve(&mut self, who: &str, hour: u64, lasts_ms: u64) -> Result<Answer, RefusalReason> {
            let inspection = self.no;
            self.ask(who, hour, ExternalBody::Reserve { inspection, lasts_ms })
        }

        fn case(&self) -> &Inspection {
            self.ledger.inspection(self.no).unwrap()
        }
    }

    #[test]
    fn two_officers_release_what_the_engine_wanted_opened() {
        let mut port = Port::new();
        assert_eq!(port.decide("ana", 1, Ruling::Release), Ok(Answer::AwaitsOfficer));
        assert_eq!(port.case().stage, Stage::Held);
        assert_eq!(port.decide("ana", 1, Ruling::Release), Err(RefusalReason::OwnRuling));
        assert_eq!(port.decide("ben", 2, Ruling::Release), Ok(Answer::Done));
        let case = port.case();
        let by: Vec<_> = case.adjudications.iter().map(|one| one.by.to_string()).collect();
        assert_eq!(
            (case.stage, by),
            (Stage::Released, vec!["ana".to_owned(), "ben".to_owned()])
        );
        assert!(port.ledger.sealed.is_empty() && port.case().awaited(Timestamp(0)).is_none());
        // Holding and seizing need only one officer.
        assert_eq!(port.decide("ben", 3, Ruling::Hold), Ok(Answer::Done));
        assert_eq!(port.decide("ben", 3, Ruling::Seize), Ok(Answer::Done));
    }

    #[test]
    fn a_third_officer_settles_what_two_see_differently() {
        let mut port = Port::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.decide("ben", 1, Ruling::Seize), Ok(Answer::AwaitsOfficer));
        for (again, ruling) in [("ana", Ruling::Release), ("ben", Ruling::Seize)] {
            assert_eq!(port.decide(again, 1, ruling), Err(RefusalReason::OwnRuling));
        }
        assert_eq!(port.decide("eva", 1, Ruling::Release), Ok(Answer::Done));
        assert_eq!(port.case().stage, Stage::Released);
        let decided: Vec<_> = port
            .case()
            .adjudications
            .iter()
            .map(|one| (one.by.to_string(), one.ruling))
            .collect();
        let all = [
            ("ana", Ruling::Release),
            ("ben", Ruling::Seize),
            ("eva", Ruling::Release),
        ];
        assert_eq!(decided, all.map(|(by, ruling)| (by.to_owned(), ruling)));
        assert_eq!(Fate::of(port.case()), Fate::Held, "the seizure was overruled");
    }

    #[test]
    fn either_of_two_officers_who_disagree_can_concede_from_version_6() {
        for (who, ruling, stage) in [
            ("ana", Ruling::Seize, Stage::Seized),
            ("ben", Ruling::Release, Stage::Released),
        ] {
            let mut port = Port::new();
            port.decide("ana", 1, Ruling::Release).unwrap();
            port.decide("ben", 1, Ruling::Seize).unwrap();
            port.ledger.version = 5;
            assert_eq!(port.decide(who, 1, ruling), Err(RefusalReason::OwnRuling));
            assert_eq!(port.case().stage, Stage::Held);
            port.ledger.version = 6;
            assert_eq!(port.decide(who, 1, ruling), Ok(Answer::Done));
            assert_eq!(port.case().stage, stage);
            assert!(port.alarms().is_empty());
        }
    }

    #[test]
    fn conceding_to_oneself_under_another_name_raises_the_alarm() {
        let mut port = Port::new();
        port.link("person/ana", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Seize).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [ALONE]);
    }

    #[test]
    fn whoever_decided_first_takes_it_back_by_a_ruling_of_their_own() {
        let mut port = Port::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.reserve("ana", 1, HOUR), Err(RefusalReason::OwnRuling));
        assert_eq!(port.decide("ana", 1, Ruling::Seize), Ok(Answer::Done));
        assert_eq!(port.case().stage, Stage::Seized);
    }

    #[test]
    fn whoever_decided_first_can_decide_alone_when_nobody_else_comes() {
        let mut port = Port::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(
            port.ask("ana", 2, port.ruling(Ruling::Release, 0, true)),
            Ok(Answer::Done)
        );
        assert_eq!(port.case().stage, Stage::Released);
    }

    #[test]
    fn a_ruling_waits_for_a_shift_and_not_longer() {
        let mut port = Port::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.decide("ben", 9, Ruling::Release), Ok(Answer::AwaitsOfficer));
        assert_eq!(port.decide("ana", 9, Ruling::Release), Ok(Answer::Done));
    }

    #[test]
    fn in_an_emergency_one_officer_decides_and_there_is_an_alarm() {
        let mut port = Port::new();
        assert_eq!(
            port.ask("ana", 1, port.ruling(Ruling::Release, 0, true)),
            Ok(Answer::Done)
        );
        assert_eq!(port.case().stage, Stage::Released);
        let alarm = "alone:MSKU1234565".parse().unwrap();
        assert!(
            port.ledger
                .alarms()
                .get(&alarm)
                .unwrap()
                .detail
                .contains("ana decided alone")
        );
        let reason = "the papers were right".to_owned();
        let seen = ExternalBody::AcknowledgeAlarm {
            alarm: alarm.clone(),
            reason,
        };
        port.ask("eva", 2, seen).unwrap();
        assert!(
            port.ledger.alarms().get(&alarm).is_none(),
            "acknowledging should close the alarm"
        );
    }

    fn acknowledge(alarm: &str) -> ExternalBody {
        ExternalBody::AcknowledgeAlarm {
            alarm: alarm.parse().unwrap(),
            reason: "seen".to_owned(),
        }
    }

    impl Port {
        /// Logs `officer` in with a login link created by `issuer`, then logs them out.
        fn link(&mut self, maker: &str, officer: &str) {
            let (name, reason): (Name, String) = (officer.parse().unwrap(), "shift".to_owned());
            let link = Digest::of(&self.ledger.number().0.to_le_bytes());
            let made = ExternalBody::MakeLoginLink {
                link,
                name: name.clone(),
                lasts_ms: HOUR,
                reason: reason.clone(),
            };
            self.ask(maker, 1, made).unwrap();
            let begun = ExternalBody::BeginSession {
                session: link,
                login: Login::Link(link),
                lasts_ms: HOUR,
                idle_ms: HOUR,
            };
            self.ask(officer, 1, begun).unwrap();
            self.ask(
                officer,
                1,
                ExternalBody::EndSessions {
                    name,
                    session: None,
                    reason,
                },
            )
            .unwrap();
        }

        fn alarms(&self) -> Vec<String> {
            self.ledger.alarms().iter().map(|(key, _)| key.to_string()).collect()
        }
    }

    const ALONE: &str = "alone:MSKU1234565";

    #[test]
    fn nobody_acknowledges_or_shelves_the_alarm_about_their_own_emergency_ruling() {
        let mut port = Port::new();
        port.ask("ana", 1, port.ruling(Ruling::Release, 0, true)).unwrap();
        port.ledger = crate::base::codec::from_bytes(&crate::base::codec::to_bytes(&port.ledger)).unwrap();
        let shelve = ExternalBody::ShelveAlarm {
            alarm: ALONE.parse().unwrap(),
            until: Timestamp(9 * HOUR),
            reason: "later".to_owned(),
        };
        assert_eq!(port.ask("ana", 1, shelve), Err(RefusalReason::OwnRuling));
        assert_eq!(port.ask("ana", 1, acknowledge(ALONE)), Err(RefusalReason::OwnRuling));
        port.ask("ben", 1, acknowledge(ALONE)).unwrap();
        assert!(port.alarms().is_empty());
    }

    #[test]
    fn two_officers_whose_links_one_person_made_raise_an_alarm_that_this_person_cannot_close() {
        let mut port = Port::new();
        for officer in ["person/ana", "person/ben", "person/eva"] {
            port.link("person/root", officer);
        }
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 7, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [ALONE]);
        for involved in ["person/root", "person/ana", "person/eva"] {
            assert_eq!(
                port.ask(involved, 7, acknowledge(ALONE)),
                Err(RefusalReason::OwnRuling),
                "{involved}"
            );
        }
        port.ask("person/kim", 7, acknowledge(ALONE)).unwrap();
    }

    #[test]
    fn a_third_officer_and_a_link_maker_who_rules_count_as_well() {
        let mut port = Port::new();
        port.link("person/ana", "person/eva");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Seize).unwrap();
        port.decide("person/eva", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [ALONE]);
    }

    #[test]
    fn an_administrator_who_logs_in_as_another_one_is_still_one_person() {
        let mut port = Port::new();
        port.link("person/root", "person/kim");
        port.link("person/root", "person/ana");
        port.link("person/kim", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [ALONE]);
    }

    #[test]
    fn links_of_two_administrators_are_two_people() {
        let mut port = Port::new();
        port.link("person/root", "person/ana");
        port.link("person/kim", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert!(port.alarms().is_empty());
    }

    #[test]
    fn a_seized_container_leaves_without_an_alarm_only_if_another_officer_has_authorized_it() {
        let equipment = || "MSKU1234565".parse().unwrap();
        let exit = || ExternalBody::RecordExit {
            equipment: equipment(),
            gate: String::new(),
        };
        let departure = || ExternalBody::ReportDeparture { equipment: equipment() };
        for leaves in [exit(), departure()] {
            for authorized in [false, true] {
                let mut port = Port::new();
                let inspection = port.no;
                let authorize = || ExternalBody::AuthorizeRemoval {
                    inspection,
                    reason: "order 17".to_owned(),
                };
                assert_eq!(port.ask("ben", 1, authorize()), Err(RefusalReason::WrongStage));
                port.decide("ana", 1, Ruling::Seize).unwrap();
                assert_eq!(port.ask("ana", 1, authorize()), Err(RefusalReason::OwnRuling));
                if authorized {
                    port.ask("ben", 1, authorize()).unwrap();
                }
                port.ask("gate", 2, leaves.clone()).unwrap();
                assert_eq!(
                    port.ledger.alarms().stands(&"exit:MSKU1234565".parse().unwrap()),
                    !authorized,
                    "{leaves:?}"
                );
                if !authorized {
                    let answer = || acknowledge("exit:MSKU1234565");
                    assert_eq!(port.ask("ana", 2, answer()), Err(RefusalReason::OwnRuling));
                    port.ask("ben", 2, answer()).unwrap();
                }
            }
        }
    }

    #[test]
    fn others_leave_a_reserved_case_alone_until_it_is_given_back_or_time_is_over() {
        let mut port = Port::new();
        port.reserve("ana", 1, HOUR).unwrap();
        assert_eq!(port.reserve("ben", 1, HOUR), Err(RefusalReason::Reserved));
        assert_eq!(port.decide("ben", 1, Ruling::Release), Err(RefusalReason::Reserved));
        port.reserve("ana", 1, 0).unwrap();
        port.reserve("ben", 1, HOUR).unwrap();
        port.reserve("ana", 2, HOUR).unwrap();
        port.decide("ana", 2, Ruling::Release).unwrap();
        // The first ruling ends the reservation, so the second officer can decide.
        port.decide("ben", 2, Ruling::Release).unwrap();
        assert_eq!(port.reserve("ana", 2, 2 * HOUR), Err(RefusalReason::InvalidArgument));
    }

    #[test]
    fn who_decides_has_seen_the_case_as_it_is() {
        let mut port = Port::new();
        let facts = port.case().facts();
        port.reserve("ana", 1, HOUR).unwrap();
        assert_eq!(
            port.case().facts(),
            facts,
            "a reservation changes nothing about the container"
        );
        let old = port.ruling(Ruling::Release, facts.0 + 1, false);
        assert_eq!(port.ask("ana", 1, old), Err(RefusalReason::CaseChanged));
        let seen = port.ruling(Ruling::Release, facts.0, false);
        assert_eq!(port.ask("ana", 1, seen), Ok(Answer::AwaitsOfficer));
    }

    #[test]
    fn a_case_is_due_an_hour_after_the_scan_or_two_before_the_container_leaves() {
        let mut port = Port::new();
        assert_eq!(port.case().decide_by(), Some(Timestamp(HOUR)));
        port.ledger
            .cases
            .change(port.no, |case| case.due_at = Some(Timestamp(2 * HOUR + 5)));
        assert_eq!(port.case().decide_by(), Some(Timestamp(5)));
        port.ask("ana", 1, port.ruling(Ruling::Release, 0, true)).unwrap();
        port.decide("ben", 1, Ruling::Hold).unwrap();
        assert_eq!(port.case().decide_by(), None, "an examination has no deadline");
    }

    #[test]
    fn a_snapshot_has_what_waits_for_an_officer() {
        let mut port = Port::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        let bytes = crate::base::codec::to_bytes(&port.ledger);
        port.ledger = crate::base::codec::from_bytes(&bytes).unwrap();
        assert_eq!(port.decide("ben", 1, Ruling::Release), Ok(Answer::Done));
    }
}
