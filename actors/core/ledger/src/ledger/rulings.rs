//! Validates officers' rulings, including four-eyes approval, and case reservations.
//!
//! If a ruling needs two officers, the first officer's ruling is *sealed*: the log holds only its salted hash until the
//! second officer has ruled. If the two disagree, a third officer decides, or one of the two concedes.

use portcullis_domain::event::Event;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, Principal};
use portcullis_domain::inspection::{Adjudication, Inspection, Ruling, Stage};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::ruling::{Awaited, FirstRuling, FourEyesRule, MAX_RESERVATION_MS, PENDING_RULING_TTL_MS};
use portcullis_domain::sealed_reason;
use portcullis_domain::selection::Channel;

use super::validation::check_reason;
use super::{Decision, Ledger};

pub(super) struct RulingRequest {
    pub(super) ruling: Ruling,
    pub(super) reason: String,
    /// The version of the case's facts that the officer reviewed, or 0 if unspecified.
    pub(super) seen_facts_version: CommandNo,
    /// Emergency override: skips the second officer that the policy requires.
    pub(super) emergency: bool,
    /// Salt for sealing a first ruling. `None` from binaries that predate four-eyes approval.
    pub(super) salt: Option<[u8; 16]>,
}

impl Ledger {
    pub(super) fn adjudicate(
        &self,
        by: &Principal,
        no: InspectionNo,
        request: RulingRequest,
    ) -> Result<Decision, Refusal> {
        let inspection = self.require_inspection(no)?;
        check_reason(&request.reason)?;
        self.check_stage_allows_ruling(inspection, request.ruling)?;
        if request.ruling == Ruling::Release {
            self.check_not_uploader(by, inspection)?;
            self.check_release(inspection, request.emergency)?;
        }
        if request.seen_facts_version.0 != 0 && request.seen_facts_version != inspection.facts_version() {
            let detail = detail!("ruling-case-changed", inspection = no);
            return Err(Refusal::typed(RefusalReason::CaseChanged, "facts", detail));
        }
        if let Some(reserved) = inspection
            .active_reservation(self.now)
            .filter(|reserved| reserved.by != *by)
        {
            return Err(reserved_refusal(no, &reserved.by));
        }
        let RulingRequest { ruling, reason, .. } = request;
        let overrides_blockers = ruling == Ruling::Release && !self.overridable_blockers(inspection).is_empty();
        if overrides_blockers && request.emergency {
            return self.override_gate(by, inspection, reason);
        }
        let equipment = inspection.equipment.clone();
        let pending = inspection.pending_ruling(self.now);
        let needs_two_officers = overrides_blockers
            || self.policy_requires_two_officers(inspection, ruling)
            || (ruling == Ruling::Release && self.is_alone_with_opaque_load(by, inspection));
        // The first officer may still replace their ruling with one that needs no second officer, or decide alone in an
        // emergency.
        let replaces_own_ruling = matches!(pending, Some(Awaited::Second { by: first, .. }) if first == by)
            && (request.emergency || !needs_two_officers);
        let is_repeat = |pending: &Awaited| {
            self.legacy_is_repeat_ruling(by, pending)
                .unwrap_or_else(|| pending.has_ruling_by(by) && pending.concession(by) != Some(ruling))
        };
        if !replaces_own_ruling && pending.is_some_and(is_repeat) {
            return Err(own_ruling_refusal(by, no));
        }
        let first = match pending {
            Some(Awaited::Second { .. }) if !replaces_own_ruling => self.sealed_rulings.get(&no),
            _ => None,
        };
        let breaks_tie = matches!(pending, Some(Awaited::Third { .. }));
        match first {
            Some(first) if first.adjudication.ruling == ruling => Decision::event(Event::Ruled {
                inspection: no,
                equipment,
                ruling,
                reason,
                first: Some(first.clone()),
            }),
            Some(first) => Decision::with_response(
                Event::RulingsDiffer {
                    inspection: no,
                    equipment,
                    first: first.clone(),
                    ruling,
                    reason,
                    ends: self.now.plus_millis(PENDING_RULING_TTL_MS),
                },
                Answer::AwaitsOfficer,
            ),
            None if !breaks_tie && needs_two_officers => match (request.emergency, request.salt) {
                (true, _) => Decision::event(Event::Ruled {
                    inspection: no,
                    equipment,
                    ruling,
                    reason,
                    first: None,
                }),
                (false, Some(salt)) => {
                    let first = self.first_ruling(by, ruling, reason, salt);
                    Decision::with_response(
                        Event::RulingSealed {
                            inspection: no,
                            equipment,
                            seal: first.seal(no),
                            ends: self.now.plus_millis(PENDING_RULING_TTL_MS),
                        },
                        Answer::AwaitsOfficer,
                    )
                }
                (false, None) => {
                    let detail = detail!("ruling-node-outdated");
                    Err(Refusal::typed(RefusalReason::ProgramOutdated, "ruling", detail))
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

    fn check_stage_allows_ruling(&self, inspection: &Inspection, ruling: Ruling) -> Result<(), Refusal> {
        // `mutant!` marks a deliberate bug that runs only in mutation tests.
        mutant!(
            GateOverlooksSeizure,
            if inspection.stage == Stage::Seized {
                return Ok(());
            }
        );
        if let Some(result) = self.legacy_ruling_stage(inspection, ruling) {
            return result;
        }
        let allowed = match inspection.stage {
            Stage::UnderReview if inspection.open_hits().next().is_some() => true,
            Stage::UnderReview => matches!(ruling, Ruling::Release | Ruling::Hold),
            Stage::Held => matches!(ruling, Ruling::Release | Ruling::Seize),
            Stage::Released | Stage::Observed => ruling == Ruling::Hold,
            _ => false,
        };
        if allowed {
            return Ok(());
        }
        let (no, stage) = (inspection.no, inspection.stage);
        let detail = detail!("ruling-wrong-stage", inspection = no, stage);
        Err(Refusal::typed(RefusalReason::WrongStage, "inspection", detail))
    }

    /// Whether a release needs two officers, so that one officer acting alone would raise an alarm.
    pub(super) fn release_needs_two_officers(&self, inspection: &Inspection) -> bool {
        self.policy_requires_two_officers(inspection, Ruling::Release)
            || !self.overridable_blockers(inspection).is_empty()
            || inspection.pending_ruling(self.now).is_some()
            || inspection.targeting.examination_due
    }

    /// Whether the active policy, or a retracted exit, requires a second officer for `ruling`.
    pub(super) fn policy_requires_two_officers_ungated(&self, inspection: &Inspection, ruling: Ruling) -> bool {
        let concluded = inspection.conclusion.as_ref().map(|conclusion| {
            self.legacy_concluded_tier(conclusion)
                .unwrap_or_else(|| inspection.tier_without_lifted_hold(&conclusion.verdict))
        });
        // The policy requires two officers for certain pairs of tier (the system's recommendation) and ruling. A
        // selection for examination always counts as the `Exam` tier. A selection for any other kind of check (channel)
        // counts as a tier only if there is no conclusion.
        let selected_tier = inspection.targeting.channel().and_then(|channel| match channel {
            Channel::Examination => Some(Tier::Exam),
            _ if concluded.is_some() => None,
            Channel::DocumentCheck | Channel::Scan => Some(Tier::Review),
            Channel::Release => Some(Tier::Release),
        });
        let four_eyes_rules = self.policy().map_or(&[][..], |(_, policy)| &policy.two_officers);
        let suspected_tier = Some(inspection.suspicion()).filter(|tier| *tier > Tier::Release);
        let mut open = inspection.scans.iter().filter(|item| item.suspicion > Tier::Release);
        let notice_tier = open
            .any(|item| item.scan.is_notice_for_examination())
            .then_some(Tier::Exam);
        let mut tiers = concluded
            .into_iter()
            .chain(selected_tier)
            .chain(suspected_tier)
            .chain(notice_tier);
        tiers.any(|concluded| four_eyes_rules.contains(&FourEyesRule { concluded, ruling }))
            || (ruling == Ruling::Release && inspection.takes_two_after_retraction())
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

    /// Reserves a case for one officer. A `duration_ms` of 0 ends that officer's reservation.
    pub(super) fn reserve_case(&self, by: &Principal, no: InspectionNo, duration_ms: u64) -> Result<Decision, Refusal> {
        let inspection = self.require_inspection(no)?;
        let equipment = inspection.equipment.clone();
        let reserved = inspection.active_reservation(self.now);
        match reserved {
            Some(other) if other.by != *by => return Err(reserved_refusal(no, &other.by)),
            None if duration_ms == 0 => return Decision::no_change(Answer::Done),
            _ => {}
        }
        if duration_ms > MAX_RESERVATION_MS {
            let detail = detail!("reservation-too-long", max_minutes = MAX_RESERVATION_MS / 60_000);
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "lasts_ms", detail));
        }
        if duration_ms > 0
            && inspection
                .pending_ruling(self.now)
                .is_some_and(|pending| pending.has_ruling_by(by))
        {
            return Err(own_ruling_refusal(by, no));
        }
        if duration_ms > 0 && !matches!(inspection.stage, Stage::UnderReview | Stage::Held) {
            let detail = detail!("reservation-wrong-stage", inspection = no, stage = inspection.stage);
            return Err(Refusal::typed(RefusalReason::WrongStage, "inspection", detail));
        }
        Decision::event(Event::Reserved {
            inspection: no,
            equipment,
            ends: self.now.plus_millis(duration_ms),
        })
    }

    /// Returns the records of the reasons of first rulings. No log entry refers to them until a second officer decides.
    pub fn pending_reason_records(&self) -> impl Iterator<Item = Digest> {
        let first_rulings = self.sealed_rulings.values();
        first_rulings.filter_map(|first| sealed_reason::record_of(&first.adjudication.reason))
    }

    /// Stores the first officer's ruling outside the log until the second officer decides. The ruling is stored only if
    /// it matches the case's current seal.
    pub(super) fn store_sealed_ruling(&mut self, first: Option<(InspectionNo, FirstRuling)>, outcome: &Outcome) {
        let (Some((no, first)), Outcome::Applied(_)) = (first, outcome) else {
            return;
        };
        let pending_ruling = self.cases.get(no).and_then(|case| case.attention.awaited.as_ref());
        match pending_ruling {
            Some(Awaited::Second { seal, .. }) if *seal == first.seal(no) => {
                drop(self.sealed_rulings.insert(no, first))
            }
            Some(Awaited::Second { .. }) => {}
            _ => drop(self.sealed_rulings.remove(&no)),
        }
    }
}

fn own_ruling_refusal(by: &Principal, no: InspectionNo) -> Refusal {
    let detail = detail!("ruling-own", principal = by, inspection = no);
    Refusal::typed(RefusalReason::OwnRuling, "context.principal", detail)
}

fn reserved_refusal(no: InspectionNo, by: &Principal) -> Refusal {
    let detail = detail!("ruling-reserved", principal = by, inspection = no);
    Refusal::typed(RefusalReason::Reserved, "inspection", detail)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::access::Name;
    use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::evidence::Weights;
    use portcullis_domain::fusion::{Reason, Verdict};
    use portcullis_domain::id::{Digest, EntryNo, RequestId, SampleNo, SourceId, TerminalId, Timestamp};
    use portcullis_domain::inspection::Conclusion;
    use portcullis_domain::manifest::{Announcement, Manifest};
    use portcullis_domain::policy::{Policy, Tier};
    use portcullis_domain::retention::Fate;
    use portcullis_domain::session::Login;

    use super::*;
    use crate::ledger::testing::bootstrapped_ledger;

    const HOUR_MS: u64 = 3_600_000;

    /// A ledger with one container held for examination, and a policy that requires two officers to release it.
    struct TestPort {
        ledger: Ledger,
        no: InspectionNo,
    }

    impl TestPort {
        fn announce() -> ExternalBody {
            ExternalBody::Announce(Announcement {
                equipment: "MSKU1234565".parse().unwrap(),
                terminal: TerminalId::new("T1").unwrap(),
                ready_at: None,
                due_at: None,
                priority: 0,
                manifest: Manifest {
                    empty: true,
                    ..Manifest::default()
                }
                .into(),
                findings: Vec::new(),
            })
        }

        fn new() -> Self {
            let mut port = Self {
                ledger: bootstrapped_ledger(),
                no: InspectionNo(0),
            };
            let policy = Policy {
                two_officers: vec![FourEyesRule {
                    concluded: Tier::Exam,
                    ruling: Ruling::Release,
                }],
                ..Policy::initial()
            };
            let reason = String::new();
            let policy = policy.into();
            port.submit("ops", 0, ExternalBody::AdoptPolicy { policy, reason })
                .unwrap();
            let announced = port.submit("ops", 0, TestPort::announce());
            let Ok(Answer::Announced { inspection, .. } | Answer::Inspection { inspection, .. }) = announced else {
                panic!("{announced:?}");
            };
            port.no = inspection;
            let verdict = Verdict {
                tier: Tier::Exam,
                scores: Weights::ZERO,
                at_sample: SampleNo(0),
                gaps: Vec::new(),
                stopped: false,
                reasons: vec![Reason::NothingAgainst],
            };
            port.ledger.cases.update(inspection, |case| {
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

        fn submit(&mut self, principal: &str, hour: u64, body: ExternalBody) -> Result<Answer, RefusalReason> {
            let command = ExternalCommand {
                source: SourceId::new("console").unwrap(),
                request: RequestId::new(format!("r{}", self.ledger.last_command_no().0)).unwrap(),
                principal: Principal::new(principal).unwrap(),
                body,
            };
            let command = Command {
                at: Timestamp(hour * HOUR_MS),
                traceparent: String::new(),
                body: CommandBody::External(command),
            };
            match self.ledger.apply(command).outcome {
                Outcome::Applied(applied) => Ok(applied.answer),
                Outcome::Refused(refusal) => Err(refusal.reason),
            }
        }

        fn decide(&mut self, officer: &str, hour: u64, ruling: Ruling) -> Result<Answer, RefusalReason> {
            self.submit(officer, hour, self.ruling(ruling, 0, false))
        }

        fn ruling(&self, ruling: Ruling, facts_version: u64, emergency: bool) -> ExternalBody {
            ExternalBody::Decide {
                inspection: self.no,
                ruling,
                reason: "papers seen".to_owned(),
                facts: CommandNo(facts_version),
                alone: emergency,
                salt: [7; 16],
            }
        }

        fn reserve(&mut self, officer: &str, hour: u64, duration_ms: u64) -> Result<Answer, RefusalReason> {
            let inspection = self.no;
            self.submit(
                officer,
                hour,
                ExternalBody::Reserve {
                    inspection,
                    lasts_ms: duration_ms,
                },
            )
        }

        fn case(&self) -> &Inspection {
            self.ledger.inspection(self.no).unwrap()
        }
    }

    #[test]
    fn release_against_exam_verdict_needs_two_officers() {
        let mut port = TestPort::new();
        assert_eq!(port.decide("ana", 1, Ruling::Release), Ok(Answer::AwaitsOfficer));
        assert_eq!(port.case().stage, Stage::Held);
        assert_eq!(port.decide("ana", 1, Ruling::Release), Err(RefusalReason::OwnRuling));
        assert_eq!(port.decide("ben", 2, Ruling::Release), Ok(Answer::Done));
        let case = port.case();
        let officers: Vec<_> = case
            .adjudications
            .iter()
            .map(|adjudication| adjudication.by.to_string())
            .collect();
        assert_eq!(
            (case.stage, officers),
            (Stage::Released, vec!["ana".to_owned(), "ben".to_owned()])
        );
        assert!(port.ledger.sealed_rulings.is_empty() && port.case().pending_ruling(Timestamp(0)).is_none());
        // Holding and seizing need only one officer.
        assert_eq!(port.decide("ben", 3, Ruling::Hold), Ok(Answer::Done));
        assert_eq!(port.decide("ben", 3, Ruling::Seize), Ok(Answer::Done));
    }

    #[test]
    fn third_officer_resolves_disagreement() {
        let mut port = TestPort::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.decide("ben", 1, Ruling::Seize), Ok(Answer::AwaitsOfficer));
        for (officer, ruling) in [("ana", Ruling::Release), ("ben", Ruling::Seize)] {
            assert_eq!(port.decide(officer, 1, ruling), Err(RefusalReason::OwnRuling));
        }
        assert_eq!(port.decide("eva", 1, Ruling::Release), Ok(Answer::Done));
        assert_eq!(port.case().stage, Stage::Released);
        let decided: Vec<_> = port
            .case()
            .adjudications
            .iter()
            .map(|adjudication| (adjudication.by.to_string(), adjudication.ruling))
            .collect();
        let expected = [
            ("ana", Ruling::Release),
            ("ben", Ruling::Seize),
            ("eva", Ruling::Release),
        ];
        assert_eq!(decided, expected.map(|(by, ruling)| (by.to_owned(), ruling)));
        assert_eq!(Fate::of(port.case()), Fate::Held, "the seizure was overruled");
    }

    #[test]
    fn either_of_two_officers_who_disagree_can_concede_from_version_6() {
        for (officer, ruling, stage) in [
            ("ana", Ruling::Seize, Stage::Seized),
            ("ben", Ruling::Release, Stage::Released),
        ] {
            let mut port = TestPort::new();
            port.decide("ana", 1, Ruling::Release).unwrap();
            port.decide("ben", 1, Ruling::Seize).unwrap();
            port.ledger.version = 5;
            assert_eq!(port.decide(officer, 1, ruling), Err(RefusalReason::OwnRuling));
            assert_eq!(port.case().stage, Stage::Held);
            port.ledger.version = 6;
            assert_eq!(port.decide(officer, 1, ruling), Ok(Answer::Done));
            assert_eq!(port.case().stage, stage);
            assert!(port.alarms().is_empty());
        }
    }

    #[test]
    fn conceding_to_oneself_under_another_name_raises_the_alarm() {
        let mut port = TestPort::new();
        port.log_in_via_link("person/ana", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Seize).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [SINGLE_OFFICER_ALARM]);
    }

    #[test]
    fn first_officer_can_replace_own_ruling() {
        let mut port = TestPort::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.reserve("ana", 1, HOUR_MS), Err(RefusalReason::OwnRuling));
        assert_eq!(port.decide("ana", 1, Ruling::Seize), Ok(Answer::Done));
        assert_eq!(port.case().stage, Stage::Seized);
    }

    #[test]
    fn first_officer_can_use_emergency_override_while_waiting() {
        let mut port = TestPort::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(
            port.submit("ana", 2, port.ruling(Ruling::Release, 0, true)),
            Ok(Answer::Done)
        );
        assert_eq!(port.case().stage, Stage::Released);
    }

    #[test]
    fn sealed_ruling_expires_after_one_shift() {
        let mut port = TestPort::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        assert_eq!(port.decide("ben", 9, Ruling::Release), Ok(Answer::AwaitsOfficer));
        assert_eq!(port.decide("ana", 9, Ruling::Release), Ok(Answer::Done));
    }

    #[test]
    fn emergency_ruling_by_one_officer_raises_alarm() {
        let mut port = TestPort::new();
        assert_eq!(
            port.submit("ana", 1, port.ruling(Ruling::Release, 0, true)),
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
        let acknowledgement = ExternalBody::AcknowledgeAlarm {
            alarm: alarm.clone(),
            reason,
        };
        port.submit("eva", 2, acknowledgement).unwrap();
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

    impl TestPort {
        /// Logs `officer` in with a login link created by `issuer`, then logs them out.
        fn log_in_via_link(&mut self, issuer: &str, officer: &str) {
            let (name, reason): (Name, String) = (officer.parse().unwrap(), "shift".to_owned());
            let link = Digest::of(&self.ledger.last_command_no().0.to_le_bytes());
            let create_link = ExternalBody::MakeLoginLink {
                link,
                name: name.clone(),
                lasts_ms: HOUR_MS,
                reason: reason.clone(),
            };
            self.submit(issuer, 1, create_link).unwrap();
            let begin_session = ExternalBody::BeginSession {
                session: link,
                login: Login::Link(link),
                lasts_ms: HOUR_MS,
                idle_ms: HOUR_MS,
            };
            self.submit(officer, 1, begin_session).unwrap();
            self.submit(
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

    const SINGLE_OFFICER_ALARM: &str = "alone:MSKU1234565";

    #[test]
    fn officer_cannot_acknowledge_or_shelve_own_emergency_alarm() {
        let mut port = TestPort::new();
        port.submit("ana", 1, port.ruling(Ruling::Release, 0, true)).unwrap();
        port.ledger = portcullis_domain::codec::from_bytes(&portcullis_domain::codec::to_bytes(&port.ledger)).unwrap();
        let shelve = ExternalBody::ShelveAlarm {
            alarm: SINGLE_OFFICER_ALARM.parse().unwrap(),
            until: Timestamp(9 * HOUR_MS),
            reason: "later".to_owned(),
        };
        assert_eq!(port.submit("ana", 1, shelve), Err(RefusalReason::OwnRuling));
        assert_eq!(
            port.submit("ana", 1, acknowledge(SINGLE_OFFICER_ALARM)),
            Err(RefusalReason::OwnRuling)
        );
        port.submit("ben", 1, acknowledge(SINGLE_OFFICER_ALARM)).unwrap();
        assert!(port.alarms().is_empty());
    }

    #[test]
    fn shared_link_issuer_raises_alarm_that_issuer_cannot_close() {
        let mut port = TestPort::new();
        for officer in ["person/ana", "person/ben", "person/eva"] {
            port.log_in_via_link("person/root", officer);
        }
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 7, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [SINGLE_OFFICER_ALARM]);
        for involved in ["person/root", "person/ana", "person/eva"] {
            assert_eq!(
                port.submit(involved, 7, acknowledge(SINGLE_OFFICER_ALARM)),
                Err(RefusalReason::OwnRuling),
                "{involved}"
            );
        }
        port.submit("person/kim", 7, acknowledge(SINGLE_OFFICER_ALARM)).unwrap();
    }

    #[test]
    fn tie_break_via_link_issued_by_first_officer_raises_alarm() {
        let mut port = TestPort::new();
        port.log_in_via_link("person/ana", "person/eva");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Seize).unwrap();
        port.decide("person/eva", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [SINGLE_OFFICER_ALARM]);
    }

    #[test]
    fn chained_login_links_count_as_one_person() {
        let mut port = TestPort::new();
        port.log_in_via_link("person/root", "person/kim");
        port.log_in_via_link("person/root", "person/ana");
        port.log_in_via_link("person/kim", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert_eq!(port.alarms(), [SINGLE_OFFICER_ALARM]);
    }

    #[test]
    fn links_from_different_issuers_raise_no_alarm() {
        let mut port = TestPort::new();
        port.log_in_via_link("person/root", "person/ana");
        port.log_in_via_link("person/kim", "person/ben");
        port.decide("person/ana", 1, Ruling::Release).unwrap();
        port.decide("person/ben", 1, Ruling::Release).unwrap();
        assert!(port.alarms().is_empty());
    }

    #[test]
    fn seized_container_exit_raises_alarm_unless_second_officer_authorized_it() {
        let equipment = || "MSKU1234565".parse().unwrap();
        let exit = || ExternalBody::RecordExit {
            equipment: equipment(),
            gate: String::new(),
        };
        let departure = || ExternalBody::ReportDeparture { equipment: equipment() };
        for exit_command in [exit(), departure()] {
            for authorized in [false, true] {
                let mut port = TestPort::new();
                let inspection = port.no;
                let authorize = || ExternalBody::AuthorizeRemoval {
                    inspection,
                    reason: "order 17".to_owned(),
                };
                assert_eq!(port.submit("ben", 1, authorize()), Err(RefusalReason::WrongStage));
                port.decide("ana", 1, Ruling::Seize).unwrap();
                assert_eq!(port.submit("ana", 1, authorize()), Err(RefusalReason::OwnRuling));
                if authorized {
                    port.submit("ben", 1, authorize()).unwrap();
                }
                port.submit("gate", 2, exit_command.clone()).unwrap();
                assert_eq!(
                    port.ledger.alarms().is_raised(&"exit:MSKU1234565".parse().unwrap()),
                    !authorized,
                    "{exit_command:?}"
                );
                if !authorized {
                    let acknowledgement = || acknowledge("exit:MSKU1234565");
                    assert_eq!(port.submit("ana", 2, acknowledgement()), Err(RefusalReason::OwnRuling));
                    port.submit("ben", 2, acknowledgement()).unwrap();
                }
            }
        }
    }

    #[test]
    fn reservation_blocks_other_officers_until_released_or_expired() {
        let mut port = TestPort::new();
        port.reserve("ana", 1, HOUR_MS).unwrap();
        assert_eq!(port.reserve("ben", 1, HOUR_MS), Err(RefusalReason::Reserved));
        assert_eq!(port.decide("ben", 1, Ruling::Release), Err(RefusalReason::Reserved));
        port.reserve("ana", 1, 0).unwrap();
        port.reserve("ben", 1, HOUR_MS).unwrap();
        port.reserve("ana", 2, HOUR_MS).unwrap();
        port.decide("ana", 2, Ruling::Release).unwrap();
        // The first ruling ends the reservation, so the second officer can decide.
        port.decide("ben", 2, Ruling::Release).unwrap();
        assert_eq!(port.reserve("ana", 2, 2 * HOUR_MS), Err(RefusalReason::InvalidArgument));
    }

    #[test]
    fn ruling_on_stale_facts_is_refused() {
        let mut port = TestPort::new();
        let version = port.case().facts_version();
        port.reserve("ana", 1, HOUR_MS).unwrap();
        assert_eq!(
            port.case().facts_version(),
            version,
            "a reservation changes nothing about the container"
        );
        let stale = port.ruling(Ruling::Release, version.0 + 1, false);
        assert_eq!(port.submit("ana", 1, stale), Err(RefusalReason::CaseChanged));
        let current = port.ruling(Ruling::Release, version.0, false);
        assert_eq!(port.submit("ana", 1, current), Ok(Answer::AwaitsOfficer));
    }

    #[test]
    fn decision_is_due_one_hour_after_scan_or_two_hours_before_departure() {
        let mut port = TestPort::new();
        assert_eq!(port.case().ruling_deadline(), Some(Timestamp(HOUR_MS)));
        port.ledger
            .cases
            .update(port.no, |case| case.due_at = Some(Timestamp(2 * HOUR_MS + 5)));
        assert_eq!(port.case().ruling_deadline(), Some(Timestamp(5)));
        port.submit("ana", 1, port.ruling(Ruling::Release, 0, true)).unwrap();
        port.decide("ben", 1, Ruling::Hold).unwrap();
        assert_eq!(port.case().ruling_deadline(), None, "an examination has no deadline");
    }

    #[test]
    fn sealed_ruling_survives_snapshot() {
        let mut port = TestPort::new();
        port.decide("ana", 1, Ruling::Release).unwrap();
        let bytes = portcullis_domain::codec::to_bytes(&port.ledger);
        port.ledger = portcullis_domain::codec::from_bytes(&bytes).unwrap();
        assert_eq!(port.decide("ben", 1, Ruling::Release), Ok(Answer::Done));
    }
}
