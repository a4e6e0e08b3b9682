//! Decides commands from users and external systems.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{CommandNo, Incarnation, InspectionNo, LaneId, NodeId, Principal, SourceId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::{Lane, LaneSpec};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::roster::{ADDRESS_MAX, node_id_used_refusal, node_removed_refusal};

use super::rulings::RulingRequest;
use super::validation::{check_reason, invalid_field};
use super::{Decision, Ledger};

impl Ledger {
    pub(super) fn decide_external(
        &self,
        source: &SourceId,
        principal: &Principal,
        body: ExternalBody,
    ) -> Result<Decision, Refusal> {
        match body {
            ExternalBody::Announce(announcement) => self.announce(source, announcement),
            ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason,
            } => {
                let request = RulingRequest {
                    ruling,
                    reason,
                    seen_facts_version: CommandNo(0),
                    emergency: false,
                    salt: None,
                };
                self.adjudicate(principal, inspection, request)
            }
            ExternalBody::Decide {
                inspection,
                ruling,
                reason,
                facts: seen_facts_version,
                alone: emergency,
                salt,
            } => {
                let request = RulingRequest {
                    ruling,
                    reason,
                    seen_facts_version,
                    emergency,
                    salt: Some(salt),
                };
                self.adjudicate(principal, inspection, request)
            }
            ExternalBody::Reserve { inspection, lasts_ms } => self.reserve_case(principal, inspection, lasts_ms),
            ExternalBody::ReportDeparture { equipment } => self.decide_departure(equipment),
            ExternalBody::RecordExit { equipment, gate } => self.record_exit(principal, equipment, gate),
            ExternalBody::Amend {
                equipment,
                amendment,
                declaration,
                replaces,
                findings,
            } => self.amend(&equipment, amendment, declaration, replaces.as_deref(), findings),
            ExternalBody::Withdraw { equipment, reason } => self.withdraw(equipment, reason),
            ExternalBody::AcknowledgeAlarm { alarm, reason } => self.acknowledge_alarm(principal, alarm, reason),
            ExternalBody::ShelveAlarm { alarm, until, reason } => self.shelve_alarm(principal, alarm, until, reason),
            ExternalBody::SetRetention {
                rules,
                replaces,
                reason,
            } => self.set_retention(rules, replaces, reason),
            ExternalBody::OpenLane { lane } => match self.is_switched(lane, true)? {
                true => Decision::no_change(Answer::Done),
                false => Decision::event(Event::LaneOpened { lane }),
            },
            ExternalBody::CloseLane { lane } => match self.is_switched(lane, false)? {
                true => Decision::no_change(Answer::Done),
                false => Decision::event(Event::LaneClosed { lane }),
            },
            ExternalBody::SwitchLane { lane, open, reason } => {
                check_reason(&reason)?;
                match self.is_switched(lane, open)? {
                    true => Decision::no_change(Answer::Done),
                    false => Decision::event(Event::LaneSwitched { lane, open, reason }),
                }
            }
            ExternalBody::Planning(command) => self.decide_planning(command),
            ExternalBody::DefineLane(spec) => self.define_lane(spec),
            ExternalBody::RemoveLane { lane } => match self.require_lane(lane)? {
                known if known.is_busy() => Err(lane_busy_refusal(lane, "remove")),
                known if known.open => Err(Refusal::typed(
                    RefusalReason::LaneBusy,
                    "lane",
                    detail!("lane-still-open", lane),
                )),
                _ => {
                    self.check_no_scanners(lane, detail!("lane-action-remove"))?;
                    Decision::event(Event::LaneRemoved { lane })
                }
            },
            ExternalBody::GrantRole { grant, reason } => self.grant_role(grant, reason),
            ExternalBody::RevokeRole { grant, reason } => self.revoke_role(grant, reason),
            ExternalBody::MakeLoginLink {
                link,
                name,
                lasts_ms,
                reason,
            } => self.make_login_link(link, name, lasts_ms, reason),
            ExternalBody::BeginSession {
                session,
                login,
                lasts_ms,
                idle_ms,
            } => self.begin_session(session, login, lasts_ms, idle_ms),
            ExternalBody::UseSession { session } => self.refresh_session(session),
            ExternalBody::EndSessions { name, session, reason } => self.end_sessions(name, session, reason),
            ExternalBody::AddModel(model) => self.add_model(&model),
            ExternalBody::AddPolicy(policy) => self.add_policy(policy),
            ExternalBody::ActivatePolicy { policy } => self.activate_policy(policy),
            ExternalBody::AdoptPolicy { policy, reason } => self.adopt_policy(principal, policy, reason),
            ExternalBody::AddNode {
                wanted: requested_id,
                above: highest_known_id,
                incarnation,
                address,
            } => self.enrol(
                self.node_id_for(requested_id, highest_known_id, incarnation, &address)?,
                incarnation,
                &address,
            ),
            ExternalBody::AddStandby {
                wanted: requested_id,
                above: highest_known_id,
                incarnation,
                address,
            } => self.enrol_standby(
                self.node_id_for(requested_id, highest_known_id, incarnation, &address)?,
                incarnation,
                address,
            ),
            ExternalBody::DrainNode { node } => match self.check_enrolled(node)? {
                true => Decision::no_change(Answer::Done),
                false => Decision::event(Event::NodeDrained { node }),
            },
            ExternalBody::UndrainNode { node } => match self.check_enrolled(node)? {
                false => Decision::no_change(Answer::Done),
                true => Decision::event(Event::NodeUndrained { node }),
            },
            ExternalBody::RemoveNode { node } => match self.membership.roster().get(&node) {
                Some(enrolment) if enrolment.removed => Decision::no_change(Answer::Done),
                _ => Decision::event(Event::NodeRemoved { node }),
            },
            ExternalBody::ResetChart { chart, reason } => self.reset_chart(chart, reason),
            ExternalBody::FinishUpgrade { version } => self.finish_upgrade(version),
            ExternalBody::BeginDrill { name, plan, lasts_ms } => self.begin_drill(principal, name, plan, lasts_ms),
            ExternalBody::EndDrill { drill, verdict, reason } => self.end_drill(drill, verdict, reason),
            ExternalBody::ApproveDrill { name, plan } => self.approve_drill(name, &plan),
            ExternalBody::SetDrillRules { second_person, reason } => self.set_drill_rules(second_person, reason),
            ExternalBody::BindAccount { name, account, reason } => self.bind_account(name, account, reason),
            ExternalBody::User(command) => self.decide_user(principal, command.name, command.change),
            ExternalBody::AuthorizeRemoval { inspection, reason } => {
                self.authorize_removal(principal, inspection, reason)
            }
            ExternalBody::SetCopies { copies, reason } => self.set_replication_factor(copies, reason),
            ExternalBody::RetireLogKey { lost, reason } => self.retire_log_key(lost, reason),
            ExternalBody::MarkDrill { mark } => self.mark_drill(mark),
            ExternalBody::Job(change) => self.decide_job(principal, change),
            ExternalBody::Targeting(command) => self.decide_targeting(principal, command),
            ExternalBody::Rollout(command) => self.decide_rollout(principal, command),
            ExternalBody::Document(command) => self.decide_document(source, principal, command),
            ExternalBody::Visit(command) => self.decide_visit(principal, command),
            ExternalBody::Recovery(command) => self.decide_recovery(principal, command),
            ExternalBody::ImageReview(command) => self.decide_image_review(principal, command),
            ExternalBody::Scan(command) => self.decide_scan(principal, command),
            ExternalBody::Webhook { name, command } => self.decide_webhook(name, command),
            ExternalBody::PutInstallation {
                expected_version,
                record,
            } => self.put_installation(expected_version, record),
            ExternalBody::RequestCertificate { node, public_key } => self.request_certificate(node, public_key),
            ExternalBody::ConfigureMail { settings, recipients } => {
                Decision::event(Event::MailConfigured { settings, recipients })
            }
        }
    }

    /// Returns the node id bound to the data directory that `incarnation` identifies. A new directory gets the
    /// `requested` id, or else an unused id greater than `highest_known_id`.
    fn node_id_for(
        &self,
        requested: Option<NodeId>,
        highest_known_id: NodeId,
        incarnation: Incarnation,
        address: &str,
    ) -> Result<NodeId, Refusal> {
        self.check_address(address, Some(incarnation))?;
        if let Some((node, enrolment)) = self.node_by_incarnation(incarnation) {
            if enrolment.removed {
                return Err(node_removed_refusal(node));
            }
            if requested.is_some_and(|requested| requested != node) {
                return Err(Refusal::typed(
                    RefusalReason::NodeIdUsed,
                    "node.id",
                    detail!("node-directory-taken", node),
                ));
            }
            return Ok(node);
        }
        let node = match requested {
            None => self.next_unused_node_id(highest_known_id),
            Some(requested) => match self.membership.roster().get(&requested) {
                Some(enrolment) if enrolment.removed => return Err(node_removed_refusal(requested)),
                Some(_) => return Err(node_id_used_refusal(requested)),
                None if requested.0 == 0 || self.membership.nodes().contains_key(&requested) => {
                    return Err(node_id_used_refusal(requested));
                }
                None => requested,
            },
        };
        Ok(node)
    }

    /// Binds a node id to a data directory. The id must be unused or already bound to that directory.
    pub(super) fn enrol(&self, node: NodeId, incarnation: Incarnation, address: &str) -> Result<Decision, Refusal> {
        let answer = Answer::Node { node };
        let known = self.membership.roster().get(&node);
        if known.is_some_and(|known| known.incarnation == Some(incarnation) && known.address == address) {
            return Decision::no_change(answer);
        }
        let event = Event::NodeEnrolled {
            node,
            incarnation,
            address: address.to_owned(),
        };
        Decision::with_response(event, answer)
    }

    /// Checks that `address` is well-formed and not used by another node.
    pub(super) fn check_address(&self, address: &str, owner: Option<Incarnation>) -> Result<(), Refusal> {
        let invalid_address = |detail: Detail| Refusal::typed(RefusalReason::InvalidArgument, "address", detail);
        let is_printable = address.len() <= ADDRESS_MAX && address.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_printable || !address.contains(':') {
            return Err(invalid_address(detail!("node-address-invalid", max = ADDRESS_MAX)));
        }
        let other = self.roster().find(|(_, enrolment)| {
            !enrolment.removed && enrolment.address == address && enrolment.incarnation != owner
        });
        match other {
            Some((node, _)) => Err(invalid_address(detail!("node-address-taken", node, address))),
            None => Ok(()),
        }
    }

    /// Checks that the node is enrolled and not removed, and returns whether it is drained.
    pub(super) fn check_enrolled(&self, node: NodeId) -> Result<bool, Refusal> {
        match self.membership.roster().get(&node) {
            Some(enrolment) if enrolment.removed => Err(node_removed_refusal(node)),
            Some(enrolment) => Ok(enrolment.drained),
            None => Err(Refusal::typed(
                RefusalReason::UnknownNode,
                "node",
                detail!("node-unknown", node),
            )),
        }
    }

    fn define_lane(&self, spec: LaneSpec) -> Result<Decision, Refusal> {
        spec.check().map_err(|error| invalid_field("lane", &error))?;
        if let Some(lane) = self.lanes.get(&spec.id) {
            if lane.spec == spec {
                return Decision::no_change(Answer::Done);
            }
            if lane.spec.terminal != spec.terminal {
                self.check_no_scanners(spec.id, detail!("lane-action-move"))?;
            }
            if let Some(refusal) = self.legacy_lane_change_refusal(lane) {
                return Err(refusal);
            }
            if lane.is_busy() && !lane.spec.is_pass_compatible_with(&spec) {
                return Err(lane_busy_refusal(spec.id, "define"));
            }
        }
        for (other_lane, lane) in self.lanes() {
            let shared_device = spec
                .devices
                .iter()
                .find(|device| lane.spec.device(&device.id).is_some());
            if let Some(device) = shared_device.filter(|_| other_lane != spec.id) {
                return Err(Refusal::typed(
                    RefusalReason::InvalidArgument,
                    "lane.devices",
                    detail!("lane-device-taken", device = device.id, lane = other_lane),
                ));
            }
        }
        Decision::event(Event::LaneDefined { spec })
    }

    pub(super) fn check_bootstrapped(&self) -> Result<(), Refusal> {
        match self.cluster {
            Some(_) => Ok(()),
            None => Err(Refusal::typed(
                RefusalReason::NotFounded,
                "",
                detail!("cluster-starting"),
            )),
        }
    }

    pub(super) fn require_inspection(&self, no: InspectionNo) -> Result<&Inspection, Refusal> {
        self.cases.get(no).map(AsRef::as_ref).ok_or_else(|| {
            let detail = match no.0 <= self.command_no.0 {
                true => detail!("inspection-not-open", inspection = no),
                false => detail!("inspection-unknown", inspection = no),
            };
            Refusal::typed(RefusalReason::UnknownInspection, "inspection", detail)
        })
    }

    pub(super) fn require_lane(&self, id: LaneId) -> Result<&Lane, Refusal> {
        self.lanes
            .get(&id)
            .ok_or_else(|| Refusal::typed(RefusalReason::UnknownLane, "lane", detail!("lane-unknown", lane = id)))
    }
}

/// The text must not change, because it is part of the outcomes of existing logs.
pub(super) fn lane_busy_refusal(lane: LaneId, action: &str) -> Refusal {
    let detail = detail!("lane-change-while-busy", lane, action);
    Refusal::typed(RefusalReason::LaneBusy, "lane.id", detail)
}
