//! Drill commands and their preconditions: no open alarms, a quorum that survives losing a node, and a second person's
//! approval if the port requires it.
//!
//! A drill injects faults into the running cluster for a limited time, to rehearse the response.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::detail::Detail;
use portcullis_domain::drill::{
    APPROVAL_TTL_MS, APPROVALS_MAX, DURATION_MAX_MS, Drill, DrillVerdict, Drills, NAME_MAX, PLAN_MAX, plan_digest,
};
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, Principal, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;

use super::validation::check_reason;
use super::{Decision, Ledger};

impl Ledger {
    /// Returns the drill in progress at `now`, if any.
    pub fn drill(&self, now: Timestamp) -> Option<&Drill> {
        self.drills.begun.as_ref().filter(|drill| now < drill.ends)
    }

    /// Returns the port's drill rules and approvals.
    pub fn drills(&self) -> &Drills {
        &self.drills
    }

    /// Returns the reason why a drill cannot start now, or `None` if it can.
    pub fn drill_blocker(&self, now: Timestamp) -> Option<String> {
        self.obstacle_to_drill(now).map(|obstacle| obstacle.to_string())
    }

    fn obstacle_to_drill(&self, now: Timestamp) -> Option<Detail> {
        if let blocker @ Some(_) = self.legacy_drill_blocker() {
            return blocker;
        }
        if let Some(drill) = self.drill(now) {
            return Some(detail!(
                "drill-running",
                name = format!("{:?}", drill.name),
                leader = drill.by
            ));
        }
        // `returned_at` is the time at which the alarm's condition returned to normal.
        let is_open =
            |alarm: &Alarm| alarm.returned_at.is_none() && alarm.acknowledged.is_none() && !alarm.is_shelved(now);
        // The alarms listed below do not block a drill. Security alarms do not reduce fault tolerance, and a drill that
        // forges detector readings raises one itself. Alarms about radiation, late information, image reviews, overdue
        // containers and a coming peak concern the cargo rather than the cluster. Webhooks and e-mail concern another
        // system. A certificate that expires soon still works.
        let mut blocking = self.alarms.iter().filter(|(key, _)| {
            !matches!(
                key,
                AlarmKey::Security(_)
                    | AlarmKey::Account(_)
                    | AlarmKey::Fairness
                    | AlarmKey::Witness(_)
                    | AlarmKey::Partner(_)
                    | AlarmKey::Radiation(_)
                    | AlarmKey::Late(_)
                    | AlarmKey::ImageReview(_)
                    | AlarmKey::Manifest(_)
                    | AlarmKey::Storage(_)
                    | AlarmKey::Outlook(_)
                    | AlarmKey::Webhook(_)
                    | AlarmKey::Mail
                    | AlarmKey::Certificate(_)
            )
        });
        if let Some((key, _)) = blocking.find(|(_, alarm)| is_open(alarm)) {
            return Some(detail!("drill-alarm-open", alarm = key));
        }
        let is_running = |lane| {
            self.placement(&ActorKey::Lane(lane))
                .is_some_and(|placement| placement.live)
        };
        if let Some((lane, _)) = self.lanes().find(|(id, lane)| lane.open && !is_running(*id)) {
            return Some(detail!("drill-lane-down", lane));
        }
        let members = self.voting_members();
        let (total, up) = members.fold((0, 0), |(total, up), (node, member)| {
            let is_running = !member.drained && self.membership.nodes().get(&node).is_some_and(|record| record.up);
            (total + 1, up + usize::from(is_running))
        });
        // A quorum must remain after losing one node.
        (2 * (up.max(1) - 1) <= total).then(|| detail!("drill-quorum-at-risk", up, total))
    }

    /// Returns a person other than the drill's `leader` who has approved this plan, if any.
    ///
    /// # Errors
    /// Fails if the port requires a second person's approval and there is none.
    pub fn drill_approver(&self, leader: &Principal, plan: &str, now: Timestamp) -> Result<Option<Principal>, String> {
        self.find_drill_approver(leader, plan, now)
            .map_err(|detail| detail.to_string())
    }

    fn find_drill_approver(&self, leader: &Principal, plan: &str, now: Timestamp) -> Result<Option<Principal>, Detail> {
        let plan = plan_digest(plan);
        let approval = self
            .drills
            .unexpired_approvals(now)
            .find(|candidate| candidate.plan == plan && candidate.by != *leader);
        match approval {
            None if self.drills.second_person => Err(detail!("drill-needs-approval", leader)),
            approval => Ok(approval.map(|candidate| candidate.by.clone())),
        }
    }

    pub(super) fn begin_drill(
        &self,
        by: &Principal,
        name: String,
        plan: String,
        duration_ms: u64,
    ) -> Result<Decision, Refusal> {
        check_plan(&name, &plan)?;
        if !(1..=DURATION_MAX_MS).contains(&duration_ms) {
            let detail = detail!("drill-duration-range", max_ms = DURATION_MAX_MS);
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "lasts_ms", detail));
        }
        let refusal = |detail: Detail| Refusal::typed(RefusalReason::DrillNotNow, "", detail);
        if let Some(detail) = self.obstacle_to_drill(self.now) {
            return Err(refusal(detail));
        }
        Decision::event(Event::DrillBegan {
            approved_by: self.find_drill_approver(by, &plan, self.now).map_err(refusal)?,
            name,
            plan,
            ends: self.now.plus_millis(duration_ms),
        })
    }

    pub(super) fn approve_drill(&self, name: String, plan: &str) -> Result<Decision, Refusal> {
        check_plan(&name, plan)?;
        if self.drills.unexpired_approvals(self.now).count() >= APPROVALS_MAX {
            let detail = detail!("drill-approvals-limit", max = APPROVALS_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "plan", detail));
        }
        Decision::event(Event::DrillApproved {
            name,
            plan: plan_digest(plan),
            ends: self.now.plus_millis(APPROVAL_TTL_MS),
        })
    }

    pub(super) fn set_drill_rules(&self, second_person: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.drills.second_person == second_person {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::DrillRulesSet { second_person, reason }),
        }
    }

    /// Logs a probe write, which shows that the cluster still accepts writes during the drill.
    pub(super) fn mark_drill(&self, mark: u64) -> Result<Decision, Refusal> {
        match self.drill(self.now) {
            None => Err(Refusal::typed(
                RefusalReason::DrillNotNow,
                "",
                detail!("drill-not-running"),
            )),
            Some(_) => Decision::event(Event::DrillMarked { mark }),
        }
    }

    pub(super) fn end_drill(
        &self,
        drill_entry: Option<EntryNo>,
        verdict: DrillVerdict,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self
            .drills
            .begun
            .as_ref()
            .filter(|drill| drill_entry.is_none_or(|entry| entry == drill.entry))
        {
            None => Decision::no_change(Answer::Done),
            Some(drill) => Decision::event(Event::DrillEnded {
                name: drill.name.clone(),
                verdict,
                reason,
            }),
        }
    }
}

fn check_plan(name: &str, plan: &str) -> Result<(), Refusal> {
    let invalid = |field: &str, detail: Detail| Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail));
    if name.trim().is_empty() || name.len() > NAME_MAX || name.chars().any(char::is_control) {
        return invalid("name", detail!("name-length", max_bytes = NAME_MAX));
    }
    if plan.len() > PLAN_MAX {
        return invalid(
            "plan",
            detail!("drill-plan-too-long", bytes = plan.len(), max_bytes = PLAN_MAX),
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{BootId, Incarnation, NodeId, RequestId, SourceId};

    use super::*;
    use crate::ledger::testing::{apply, bootstrapped_ledger};

    fn submit(ledger: &mut Ledger, at: u64, body: ExternalBody) -> Result<(), (RefusalReason, String)> {
        submit_as(ledger, "sre", at, body)
    }

    fn submit_as(
        ledger: &mut Ledger,
        principal: &str,
        at: u64,
        body: ExternalBody,
    ) -> Result<(), (RefusalReason, String)> {
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new(format!("r{}", ledger.last_command_no().0)).unwrap(),
            principal: Principal::new(principal).unwrap(),
            body,
        };
        let application = ledger.apply(Command {
            at: Timestamp(at),
            traceparent: String::new(),
            body: CommandBody::External(command),
        });
        match application.outcome.refusal() {
            None => Ok(()),
            Some(refusal) => Err((refusal.reason, refusal.detail.clone())),
        }
    }

    fn begin() -> ExternalBody {
        ExternalBody::BeginDrill {
            name: "leader-cut-off".to_owned(),
            plan: "name = \"leader-cut-off\"".to_owned(),
            lasts_ms: 60_000,
        }
    }

    /// Returns a ledger with `nodes` running nodes.
    fn cluster(nodes: u64) -> Ledger {
        let mut ledger = bootstrapped_ledger();
        for node in 1..=nodes {
            let (id, boot) = (NodeId(node), BootId(100 + node));
            let up = ClusterCommand::NodeUp {
                node: id,
                boot,
                expect: None,
                capacity: 100,
                version: portcullis_domain::version::Version::NEWEST.number(),
            };
            apply(&mut ledger, CommandBody::Cluster(up));
            let enrol = ClusterCommand::Enrol {
                node: id,
                incarnation: Incarnation([node as u8; 16]),
                address: format!("10.0.0.{node}:7401"),
            };
            apply(&mut ledger, CommandBody::Cluster(enrol));
        }
        ledger
    }

    #[test]
    fn drills_run_one_at_a_time_and_expire() {
        let mut ledger = cluster(3);
        let now = ledger.now().0;
        assert_eq!(submit(&mut ledger, now, begin()), Ok(()));
        let (reason, detail) = submit(&mut ledger, now + 1, begin()).unwrap_err();
        assert_eq!(reason, RefusalReason::DrillNotNow);
        assert!(detail.contains("led by sre"), "{detail}");
        assert!(ledger.drill(Timestamp(now + 59_999)).is_some());
        assert!(ledger.drill(Timestamp(now + 60_000)).is_none());
        assert_eq!(submit(&mut ledger, now + 60_000, begin()), Ok(()));
        let end = ExternalBody::EndDrill {
            drill: None,
            verdict: DrillVerdict::Passed,
            reason: "a write every 100 ms".to_owned(),
        };
        assert_eq!(
            submit(&mut ledger, now + 60_000, ExternalBody::MarkDrill { mark: 1 }),
            Ok(())
        );
        assert_eq!(submit(&mut ledger, now + 60_001, end), Ok(()));
        assert_eq!(ledger.drill(Timestamp(now + 60_001)), None);
        let (reason, _) = submit(&mut ledger, now + 60_001, ExternalBody::MarkDrill { mark: 2 }).unwrap_err();
        assert_eq!(reason, RefusalReason::DrillNotNow);
    }

    #[test]
    fn neither_the_security_alarm_of_an_earlier_drill_nor_a_coming_peak_blocks_a_drill() {
        let mut ledger = cluster(3);
        for (alarm, blocks) in [("security:forgery", false), ("outlook:T1", false), ("lost:3", true)] {
            let (alarm, detail) = (alarm.parse().unwrap(), "seen".to_owned());
            apply(
                &mut ledger,
                CommandBody::Cluster(ClusterCommand::RaiseAlarm {
                    facts: None,
                    alarm,
                    detail,
                }),
            );
            assert_eq!(ledger.drill_blocker(ledger.now()).is_some(), blocks);
        }
        assert_eq!(ledger.alarms().iter().count(), 3);
    }

    #[test]
    fn a_late_verdict_does_not_end_the_next_drill() {
        let mut ledger = cluster(3);
        let now = ledger.now();
        submit(&mut ledger, now.0, begin()).unwrap();
        let end_first_drill = ExternalBody::EndDrill {
            drill: ledger.drill(now).map(|drill| drill.entry),
            verdict: DrillVerdict::Aborted,
            reason: "stopped".to_owned(),
        };
        submit(&mut ledger, now.0 + 60_000, begin()).unwrap();
        submit(&mut ledger, now.0 + 60_000, end_first_drill).unwrap();
        assert!(ledger.drill(ledger.now()).is_some());
    }

    #[test]
    fn approval_needs_a_second_person_covers_one_run_of_one_plan_and_expires() {
        let mut ledger = cluster(3);
        let now = ledger.now().0;
        let rules = ExternalBody::SetDrillRules {
            second_person: true,
            reason: "a working port".to_owned(),
        };
        submit(&mut ledger, now, rules).unwrap();
        let approve = |ledger: &mut Ledger, principal, at, plan: &str| {
            let (name, plan) = ("leader-cut-off".to_owned(), plan.to_owned());
            submit_as(ledger, principal, at, ExternalBody::ApproveDrill { name, plan }).unwrap();
        };
        let needs_approval = |ledger: &mut Ledger, at| {
            submit(ledger, at, begin()).is_err_and(|(_, detail)| detail.contains("second person"))
        };
        let plan = "name = \"leader-cut-off\"\r\n";
        approve(&mut ledger, "sre", now, plan);
        approve(&mut ledger, "ben", now, "another plan of that name");
        assert!(needs_approval(&mut ledger, now));
        approve(&mut ledger, "ben", now, plan);
        assert_eq!(submit(&mut ledger, now, begin()), Ok(()));
        let later = now + 60_000;
        assert!(needs_approval(&mut ledger, later), "the approval was consumed");
        approve(&mut ledger, "ben", later, plan);
        assert!(
            needs_approval(&mut ledger, later + APPROVAL_TTL_MS),
            "the approval expired"
        );
    }

    #[test]
    fn cluster_version_1_refuses_drills_with_an_upgrade_hint() {
        let mut ledger = cluster(3);
        ledger.version = portcullis_domain::version::Version::V1.number();
        let now = ledger.now();
        let detail = ledger.drill_blocker(now).unwrap();
        assert!(detail.contains("cluster upgrade"), "{detail}");
        assert!(submit(&mut ledger, now.0, begin()).is_err());
        assert_eq!(ledger.drill(now), None);
    }

    #[test]
    fn drill_is_refused_without_a_spare_node_or_with_an_open_alarm() {
        let mut two_nodes = cluster(2);
        let now = two_nodes.now().0;
        let (_, detail) = submit(&mut two_nodes, now, begin()).unwrap_err();
        assert!(detail.contains("2 of 2 nodes"), "{detail}");
        let mut ledger = cluster(3);
        let down = ClusterCommand::NodeDown {
            node: NodeId(3),
            boot: BootId(103),
        };
        apply(&mut ledger, CommandBody::Cluster(down));
        let now = ledger.now().0;
        let (_, detail) = submit(&mut ledger, now, begin()).unwrap_err();
        assert!(detail.contains("the alarm node:3 is open"), "{detail}");
    }
}
