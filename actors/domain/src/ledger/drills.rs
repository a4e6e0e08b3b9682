//! Drill commands and their preconditions: no open alarms, a quorum that survives losing a node, and a second person's
//! approval if the port requires it.

use super::validation::check_reason;
use super::{Decision, Ledger};
use crate::base::id::{EntryNo, Principal, Timestamp};
use crate::base::version::Rule;
use crate::cluster::alarm::{Alarm, AlarmKey};
use crate::cluster::drill::{
    APPROVALS_MAX, APPROVED_MS, Drill, DrillVerdict, Drills, LASTS_MAX_MS, NAME_MAX, PLAN_MAX, plan_digest,
};
use crate::cluster::placement::ActorKey;
use crate::log::event::Event;
use crate::log::outcome::{Answer, Refusal, RefusalReason};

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
    pub fn keeps_from_drills(&self, now: Timestamp) -> Option<String> {
        if !self.holds(Rule::PortsPractise) {
            return Some("drills need cluster version 2 (`cluster upgrade`)".to_owned());
        }
        if let Some(drill) = self.drill(now) {
            return Some(format!("{:?} is under way, led by {}", drill.name, drill.by));
        }
        let open =
            |alarm: &Alarm| alarm.returned_at.is_none() && alarm.acknowledged.is_none() && !alarm.is_shelved(now);
        // These alarms do not block a drill. Security alarms do not reduce fault tolerance, and a drill that forges
        // detector readings raises one itself. Radiation, late, image review and overdue alarms concern cargo, and
        // webhook alarms concern another system.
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
                    | AlarmKey::Webhook(_)
            )
        });
        if let Some((key, _)) = blocking.find(|(_, alarm)| open(alarm)) {
            return Some(format!("the alarm {key} is open; see to it first (`alarm ls`)"));
        }
        let runs = |lane| self.placement(&ActorKey::Lane(lane)).is_some_and(|home| home.live);
        if let Some((lane, _)) = self.lanes().find(|(id, lane)| lane.open && !runs(*id)) {
            return Some(format!("{lane} is open and no node runs it"));
        }
        let members = self.main_members();
        let (all, up) = members.fold((0, 0), |(all, up), (node, one)| {
            let runs = !one.drained && self.nodes.get(&node).is_some_and(|record| record.up);
            (all + 1, up + usize::from(runs))
        });
        // A quorum must remain after losing one node.
        (2 * (up.max(1) - 1) <= all)
            .then(|| format!("{up} of {all} nodes are in service, and without one of them there would be no majority"))
    }

    /// Returns a person other than `leader` who has approved this plan, if any.
    ///
    /// # Errors
    /// Fails if the port requires a second person's approval and there is none.
    pub fn approver(&self, leader: &Principal, plan: &str, now: Timestamp) -> Result<Option<Principal>, String> {
        let plan = plan_digest(plan);
        let approval = self
            .drills
            .approvals(now)
            .find(|one| one.plan == plan && one.by != *leader);
        match approval {
            None if self.drills.second_person => Err(format!(
                "this port wants a second person: somebody other than {leader} has to approve this very plan (`drill approve`)"
            )),
            approval => Ok(approval.map(|one| one.by.clone())),
        }
    }

    pub(super) fn begin_drill(
        &self,
        by: &Principal,
        name: String,
        plan: String,
        lasts_ms: u64,
    ) -> Result<Decision, Refusal> {
        check_plan(&name, &plan)?;
        if !(1..=LASTS_MAX_MS).contains(&lasts_ms) {
            let why = format!("1 to {LASTS_MAX_MS} ms are allowed");
            return Err(Refusal::new(RefusalReason::InvalidArgument, "lasts_ms", why));
        }
        let not_now = |why: String| Refusal::new(RefusalReason::DrillNotNow, "", why);
        if let Some(why) = self.keeps_from_drills(self.now) {
            return Err(not_now(why));
        }
        Decision::event(Event::DrillBegan {
            approved_by: self.approver(by, &plan, self.now).map_err(not_now)?,
            name,
            plan,
            ends: self.now.plus_millis(lasts_ms),
        })
    }

    pub(super) fn approve_drill(&self, name: String, plan: &str) -> Result<Decision, Refusal> {
        check_plan(&name, plan)?;
        if self.drills.approvals(self.now).count() >= APPROVALS_MAX {
            let why = format!("{APPROVALS_MAX} approvals wait already; run those drills, or wait until they lapse");
            return Err(Refusal::new(RefusalReason::TooMany, "plan", why));
        }
        Decision::event(Event::DrillApproved {
            name,
            plan: plan_digest(plan),
            ends: self.now.plus_millis(APPROVED_MS),
        })
    }

    pub(super) fn set_drill_rules(&self, second_person: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.drills.second_person == second_person {
            true => Decision::nothing_new(Answer::Done),
            false => Decision::event(Event::DrillRulesSet { second_person, reason }),
        }
    }

    pub(super) fn mark_drill(&self, mark: u64) -> Result<Decision, Refusal> {
        match self.drill(self.now) {
            None => Err(Refusal::new(RefusalReason::DrillNotNow, "", "no drill is under way")),
            Some(_) => Decision::event(Event::DrillMarked { mark }),
        }
    }

    pub(super) fn end_drill(
        &self,
        which: Option<EntryNo>,
        verdict: DrillVerdict,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self
            .drills
            .begun
            .as_ref()
            .filter(|drill| which.is_none_or(|entry| entry == drill.entry))
        {
            None => Decision::nothing_new(Answer::Done),
            Some(drill) => Decision::event(Event::DrillEnded {
                name: drill.name.clone(),
                verdict,
                reason,
            }),
        }
    }
}

fn check_plan(name: &str, plan: &str) -> Result<(), Refusal> {
    let bad = |field: &str, why: String| Err(Refusal::new(RefusalReason::InvalidArgument, field, why));
    if name.trim().is_empty() || name.len() > NAME_MAX || name.chars().any(char::is_control) {
        return bad("name", format!("a name of 1 to {NAME_MAX} bytes is needed"));
    }
    if plan.len() > PLAN_MAX {
        return bad(
            "plan",
            format!("it has {} bytes; at most {PLAN_MAX} are allowed", plan.len()),
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::{BootId, Incarnation, NodeId, RequestId, SourceId};
    use crate::ledger::testing::{apply, founded};
    use crate::log::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};

    fn ask(ledger: &mut Ledger, at: u64, body: ExternalBody) -> Result<(), (RefusalReason, String)> {
        ask_as(ledger, "sre", at, body)
    }

    fn ask_as(ledger: &mut Ledger, who: &str, at: u64, body: ExternalBody) -> Result<(), (RefusalReason, String)> {
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new(format!("r{}", ledger.number().0)).unwrap(),
            principal: Principal::new(who).unwrap(),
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
        let mut ledger = founded();
        for node in 1..=nodes {
            let (id, boot) = (NodeId(node), BootId(100 + node));
            let up = ClusterCommand::NodeUp {
                node: id,
                boot,
                expect: None,
                capacity: 100,
                version: crate::base::version::Version::NEWEST.number(),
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
    fn one_drill_is_under_way_at_a_time_and_is_over_by_itself() {
        let mut ledger = cluster(3);
        let now = ledger.now().0;
        assert_eq!(ask(&mut ledger, now, begin()), Ok(()));
        let (reason, why) = ask(&mut ledger, now + 1, begin()).unwrap_err();
        assert_eq!(reason, RefusalReason::DrillNotNow);
        assert!(why.contains("led by sre"), "{why}");
        assert!(ledger.drill(Timestamp(now + 59_999)).is_some());
        assert!(ledger.drill(Timestamp(now + 60_000)).is_none());
        assert_eq!(ask(&mut ledger, now + 60_000, begin()), Ok(()));
        let end = ExternalBody::EndDrill {
            drill: None,
            verdict: DrillVerdict::Passed,
            reason: "a write every 100 ms".to_owned(),
        };
        assert_eq!(
            ask(&mut ledger, now + 60_000, ExternalBody::MarkDrill { mark: 1 }),
            Ok(())
        );
        assert_eq!(ask(&mut ledger, now + 60_001, end), Ok(()));
        assert_eq!(ledger.drill(Timestamp(now + 60_001)), None);
        let (reason, _) = ask(&mut ledger, now + 60_001, ExternalBody::MarkDrill { mark: 2 }).unwrap_err();
        assert_eq!(reason, RefusalReason::DrillNotNow);
    }

    #[test]
    fn the_security_alarm_of_one_drill_does_not_block_the_next() {
        let mut ledger = cluster(3);
        for (alarm, blocks) in [("security:forgery", false), ("lost:3", true)] {
            let (alarm, detail) = (alarm.parse().unwrap(), "seen".to_owned());
            apply(
                &mut ledger,
                CommandBody::Cluster(ClusterCommand::RaiseAlarm { alarm, detail }),
            );
            assert_eq!(ledger.keeps_from_drills(ledger.now()).is_some(), blocks);
        }
        assert_eq!(ledger.alarms().iter().count(), 2);
    }

    #[test]
    fn a_late_verdict_does_not_end_the_next_drill() {
        let mut ledger = cluster(3);
        let now = ledger.now();
        ask(&mut ledger, now.0, begin()).unwrap();
        let late = ExternalBody::EndDrill {
            drill: ledger.drill(now).map(|drill| drill.entry),
            verdict: DrillVerdict::Aborted,
            reason: "stopped".to_owned(),
        };
        ask(&mut ledger, now.0 + 60_000, begin()).unwrap();
        ask(&mut ledger, now.0 + 60_000, late).unwrap();
        assert!(ledger.drill(ledger.now()).is_some());
    }

    #[test]
    fn an_approval_is_for_somebody_else_one_plan_one_run_and_one_shift() {
        let mut ledger = cluster(3);
        let now = ledger.now().0;
        let rules = ExternalBody::SetDrillRules {
            second_person: true,
            reason: "a working port".to_owned(),
        };
        ask(&mut ledger, now, rules).unwrap();
        let approve = |ledger: &mut Ledger, who, at, plan: &str| {
            let (name, plan) = ("leader-cut-off".to_owned(), plan.to_owned());
            ask_as(ledger, who, at, ExternalBody::ApproveDrill { name, plan }).unwrap();
        };
        let wants_another =
            |ledger: &mut Ledger, at| ask(ledger, at, begin()).is_err_and(|(_, why)| why.contains("second person"));
        let plan = "name = \"leader-cut-off\"\r\n";
        approve(&mut ledger, "sre", now, plan);
        approve(&mut ledger, "ben", now, "another plan of that name");
        assert!(wants_another(&mut ledger, now));
        approve(&mut ledger, "ben", now, plan);
        assert_eq!(ask(&mut ledger, now, begin()), Ok(()));
        let later = now + 60_000;
        assert!(wants_another(&mut ledger, later), "the approval was consumed");
        approve(&mut ledger, "ben", later, plan);
        assert!(wants_another(&mut ledger, later + APPROVED_MS), "the approval expired");
    }

    #[test]
    fn clusters_at_version_1_have_no_drills_and_say_why() {
        let mut ledger = cluster(3);
        ledger.version = crate::base::version::Version::V1.number();
        let now = ledger.now();
        let why = ledger.keeps_from_drills(now).unwrap();
        assert!(why.contains("cluster upgrade"), "{why}");
        assert!(ask(&mut ledger, now.0, begin()).is_err());
        assert_eq!(ledger.drill(now), None);
    }

    #[test]
    fn without_a_margin_or_with_an_open_alarm_no_drill_begins() {
        let mut two = cluster(2);
        let now = two.now().0;
        let (_, why) = ask(&mut two, now, begin()).unwrap_err();
        assert!(why.contains("2 of 2 nodes"), "{why}");
        let mut ledger = cluster(3);
        let down = ClusterCommand::NodeDown {
            node: NodeId(3),
            boot: BootId(103),
        };
        apply(&mut ledger, CommandBody::Cluster(down));
        let now = ledger.now().0;
        let (_, why) = ask(&mut ledger, now, begin()).unwrap_err();
        assert!(why.contains("the alarm node:3 is open"), "{why}");
    }
}
