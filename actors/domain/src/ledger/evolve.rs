//! Taking events into the state. Nothing here can fail or refuse: what was decided is what happened.

use super::{Activation, DeviceMark, Ledger};
use crate::auth::session::{LoginLink, Session};
use crate::base::id::{EntryNo, InspectionNo, LaneId, NodeId, Timestamp};
use crate::base::version::Rule;
use crate::cluster::alarm::{AlarmKey, Response};
use crate::cluster::drill::{Approval, Drill};
use crate::cluster::placement::{ActorKey, NodeRecord, Placement};
use crate::log::course::Spot;
use crate::log::event::{Actor, Event, Leaf};
use crate::screening::drift::DriftAlarm;
use crate::screening::inspection::Inspection;
use crate::sensing::evidence::Evidence;
use crate::sensing::lane::Lane;

impl Ledger {
    /// Returns the drift alarms that the event raises. They are not part of what it does: each is an event of its own.
    pub(super) fn evolve(&mut self, entry: EntryNo, leaf: Leaf) -> Vec<DriftAlarm> {
        let mut raised = Vec::new();
        let Leaf {
            number,
            at,
            actor,
            event,
        } = leaf;
        let spot = Spot { entry, number, at };
        match event {
            Event::Founded { cluster, policy } => {
                self.cluster = Some(cluster);
                self.version = 1;
                let digest = policy.digest();
                self.policies.insert(digest, policy);
                self.activate(spot, digest, actor, String::new());
            }
            Event::NodeUp {
                node,
                boot,
                capacity,
                version,
                aborted,
            } => {
                self.unplace_all(node);
                self.requeue(spot, &aborted);
                let record = NodeRecord {
                    boot,
                    up: true,
                    capacity,
                    version,
                    since: spot.at,
                };
                self.nodes.insert(node, record);
                self.alarms.clear(&AlarmKey::Node(node), at);
            }
            Event::NodeDown { node, aborted, .. } => {
                self.unplace_all(node);
                self.requeue(spot, &aborted);
                if let Some(record) = self.nodes.get_mut(&node) {
                    record.up = false;
                    record.since = spot.at;
                }
                let missed = self
                    .roster
                    .get(&node)
                    .is_some_and(|known| !known.drained && !known.removed);
                if self.holds(Rule::AlarmsStand) && missed {
                    let detail = format!("{node} does not answer and was not drained");
                    self.alarms.raise(AlarmKey::Node(node), entry, at, detail);
                }
            }
            Event::Placed {
                key,
                epoch,
                node,
                boot,
                aborted,
            } => {
                self.requeue(spot, &aborted);
                let placement = Placement {
                    node,
                    boot,
                    epoch,
                    live: true,
                };
                self.placements.insert(key, placement);
            }
            Event::VersionActivated { version } => {
                self.version = version;
                if self.holds(Rule::VersionOnRecord) {
                    self.version_active = Some(Activation::at(spot, actor, String::new()));
                }
            }
            Event::LaneDefined { spec } => {
                let id = spec.id;
                let known = self.lanes.remove(&id);
                if let Some(known) = known.as_ref().filter(|_| self.holds(Rule::LanesChange)) {
                    // Whoever had the old key may have counted on; who has the new one begins again.
                    for device in known
                        .spec
                        .devices
                        .iter()
                        .filter(|old| spec.device(&old.id) != Some(old))
                    {
                        self.devices.remove(&device.id);
                    }
                }
                let lane = Lane {
                    spec,
                    open: known.as_ref().is_none_or(|lane| lane.open),
                    next: known.as_ref().and_then(|lane| lane.next),
                    current: known.and_then(|lane| lane.current),
                    entry,
                };
                self.lanes.insert(id, lane);
                self.forget_charts();
            }
            Event::LaneOpened { lane } => {
                self.change_lane(spot, lane, |lane| lane.open = true);
                self.switched.remove(&lane);
            }
            Event::LaneClosed { lane } => {
                self.change_lane(spot, lane, |lane| lane.open = false);
                self.switched.remove(&lane);
            }
            Event::LaneSwitched { lane, open, .. } => {
                self.change_lane(spot, lane, |lane| lane.open = open);
                self.switched.insert(lane, spot.entry);
            }
            Event::PolicyAdded { policy } => {
                self.policies.insert(policy.digest(), policy);
            }
            // Its bytes come with the command, see `keep_model`.
            Event::ModelAdded { .. } => {}
            Event::PolicyActivated { policy } => self.activate(spot, policy, actor, String::new()),
            Event::PolicyAdopted { policy, reason } => {
                let digest = policy.digest();
                self.policies.insert(digest, policy);
                self.activate(spot, digest, actor, reason);
            }
            Event::Announced {
                inspection,
                announcement,
                findings,
            } => {
                let Actor::External { source, .. } = actor else {
                    return raised;
                };
                self.cases
                    .open(Inspection::opened(spot, inspection, source, announcement, findings));
            }
            Event::AnnouncedAgain { inspection, .. }
            | Event::Disputed { inspection, .. }
            | Event::Amended { inspection, .. }
            | Event::Profiled { inspection, .. }
            | Event::Enqueued { inspection }
            | Event::Reserved { inspection, .. }
            | Event::RulingSealed { inspection, .. }
            | Event::RulingsDiffer { inspection, .. } => self.follow(spot, inspection, &actor, event),
            Event::Adjudicated {
                inspection,
                ref equipment,
                ..
            } => {
                if let (Some(first), Actor::External { principal, .. }) = (self.first_of_pair(&event, at), &actor) {
                    self.check_pair(spot, equipment, &first, principal);
                }
                self.follow(spot, inspection, &actor, event);
            }
            Event::Ruled {
                inspection,
                ref equipment,
                ruling,
                ref reason,
                ref first,
            } => {
                match (first, &actor) {
                    (None, Actor::External { principal, .. }) => {
                        let what = format!("{principal} decided alone: {}, because {reason}", ruling.as_str());
                        self.raise_alone(spot, equipment, &[principal], what);
                    }
                    (Some(first), Actor::External { principal, .. }) => {
                        self.check_pair(spot, equipment, &first.adjudication.by, principal);
                    }
                    _ => {}
                }
                self.follow(spot, inspection, &actor, event);
            }
            Event::Assigned { inspection, lane, .. } => {
                self.leave_lane(spot, inspection);
                self.follow(spot, inspection, &actor, event);
                self.change_lane(spot, lane, |lane| lane.next = Some(inspection));
            }
            Event::PassStarted { inspection, lane, .. } => {
                self.follow(spot, inspection, &actor, event);
                self.change_lane(spot, lane, |lane| {
                    lane.next = None;
                    lane.current = Some(inspection);
                });
            }
            Event::EvidenceRecorded {
                inspection,
                ref evidence,
                ..
            }
            | Event::EvidenceAfterConclusion {
                inspection,
                ref evidence,
                ..
            } => {
                self.mark_devices(evidence);
                self.follow(spot, inspection, &actor, event);
            }
            Event::Aborted { inspection, .. } => {
                self.leave_lane(spot, inspection);
                self.follow(spot, inspection, &actor, event);
            }
            Event::SecondLookGranted { inspection, .. } => {
                self.leave_lane(spot, inspection);
                self.follow(spot, inspection, &actor, event);
            }
            Event::Concluded {
                inspection,
                ref evidence,
                ref verdict,
                ..
            }
            | Event::Observed {
                inspection,
                ref evidence,
                ref verdict,
                ..
            } => {
                self.note_unassessed(inspection);
                raised = self.watch_for_drift(spot, inspection, evidence, verdict);
                self.leave_lane(spot, inspection);
                self.follow(spot, inspection, &actor, event);
            }
            Event::Departed { inspection, equipment } => {
                let counts = self.cases.get(inspection).is_some_and(|case| !case.is_simulated());
                let seizer = self.seizer_of(inspection);
                if counts {
                    self.end_hold(&equipment);
                }
                self.close(inspection, counts);
                if self.holds(Rule::AlarmsStand) && counts {
                    let key = AlarmKey::Exit(equipment.clone());
                    match seizer {
                        Some(seizer) => {
                            let detail =
                                format!("{equipment} ({inspection}) was seized and left without an authorized removal");
                            self.alarms.raise(key.clone(), entry, at, detail);
                            self.involve(key, &[&seizer]);
                        }
                        None => {
                            self.alarms.clear(&key, at);
                            self.forget_involved(&key);
                        }
                    }
                    self.departures.add(equipment, inspection, at);
                }
            }
            // It never came, so it did not leave either.
            Event::Withdrawn { inspection, .. } => {
                self.carry_selection(inspection, at);
                self.close(inspection, false);
            }
            Event::LeftUnreleased {
                inspection,
                ref equipment,
                ref gate,
            } => {
                let case = inspection.and_then(|no| self.cases.get(no));
                let what = match case {
                    Some(case) => format!("{equipment} ({}) left and is {}", case.no, case.stage),
                    None => format!("{equipment} left and was never announced"),
                };
                let detail = match gate.as_str() {
                    "" => what,
                    gate => format!("{what}; gate {gate}"),
                };
                self.alarms.raise(AlarmKey::Exit(equipment.clone()), entry, at, detail);
                if let Some(seizer) = inspection.and_then(|no| self.seizer_of(no)) {
                    self.involve(AlarmKey::Exit(equipment.clone()), &[&seizer]);
                }
                if let Some(no) = inspection {
                    self.follow(spot, no, &actor, event);
                }
            }
            Event::NodeEnrolled {
                node,
                incarnation,
                address,
            } => {
                let enrolment = self.roster.entry(node).or_default();
                enrolment.incarnation = Some(incarnation);
                enrolment.address = address;
            }
            Event::NodeDrained { node } => self.roster.entry(node).or_default().drained = true,
            Event::NodeUndrained { node } => self.roster.entry(node).or_default().drained = false,
            Event::NodeRemoved { node } => {
                self.roster.entry(node).or_default().removed = true;
                for key in [
                    AlarmKey::Node(node),
                    AlarmKey::Clock(node),
                    AlarmKey::Disk(node),
                    AlarmKey::Archive(node),
                    AlarmKey::Algorithm(node),
                ] {
                    self.alarms.forget(&key);
                }
            }
            Event::Restored { cluster, former, .. } => {
                self.cluster = Some(cluster);
                self.former = None;
                // Whoever restores an old backup wants to see what it has.
                self.retention = None;
                // The folders of the former cluster are not part of this one. Their ids stay in `nodes`.
                self.roster.clear();
                self.zones.clear();
                self.alarms.forget_nodes();
                self.restore_webhooks(spot, former);
            }
            Event::DriftAlarmed { alarm } => {
                if self.holds(Rule::AlarmsStand) {
                    let detail = format!("{} {} after {} containers", alarm.chart, alarm.trend, alarm.after);
                    self.alarms
                        .raise(AlarmKey::Drift(alarm.chart.clone()), entry, at, detail);
                }
                self.charts.stand(alarm, entry, at);
            }
            Event::ChartReset { chart, .. } => {
                self.charts.reset(&chart);
                // Who resets a chart says what was found, which is the answer.
                self.alarms.forget(&AlarmKey::Drift(chart));
            }
            Event::AlarmRaised { alarm, detail } => self.alarms.raise(alarm, entry, at, detail),
            Event::AlarmCleared { alarm } => self.alarms.clear(&alarm, at),
            Event::AlarmAcknowledged { alarm, reason } => {
                if let Some(response) = response(&actor, at, reason) {
                    self.alarms.acknowledge(&alarm, response);
                    self.forget_involved(&alarm);
                }
            }
            Event::AlarmShelved { alarm, until, reason } => {
                if let Some(response) = response(&actor, at, reason) {
                    self.alarms.shelve(&alarm, until, response);
                }
            }
            Event::RetentionSet { rules, reason } => {
                self.retention = Some((rules, Activation::at(spot, actor, reason)));
            }
            Event::LaneRemoved { lane } => {
                self.switched.remove(&lane);
                self.rollout.observing.remove(&lane);
                if let Some(known) = self.lanes.remove(&lane) {
                    for device in &known.spec.devices {
                        self.devices.remove(&device.id);
                    }
                }
                // Its epoch stays, for a lane that gets the same number.
                if let Some(placement) = self.placements.get_mut(&ActorKey::Lane(lane)) {
                    placement.live = false;
                }
                self.forget_charts();
            }
            Event::RoleGranted { grant, reason } => {
                self.grants.insert(grant, Activation::at(spot, actor, reason));
            }
            Event::RoleRevoked { grant, .. } => {
                let gone: Vec<_> = self
                    .grants
                    .keys()
                    .filter(|known| grant.covers(known))
                    .cloned()
                    .collect();
                for known in gone {
                    self.grants.remove(&known);
                }
                if !self.grants.keys().any(|known| known.name == grant.name) {
                    self.sessions.end(&grant.name, None);
                }
            }
            Event::LoginLinkMade { link, name, ends, .. } => {
                self.sessions.add_link(link, LoginLink { name, ends }, at);
                if let Actor::External { principal, .. } = &actor {
                    self.note_link(link, principal);
                }
            }
            Event::SessionBegan {
                session,
                name,
                link,
                ends,
                idle_ms,
            } => {
                self.note_login(&name, link, ends);
                let begun = Session {
                    name,
                    began: at,
                    by: actor,
                    ends,
                    idle_ms,
                    used: at,
                };
                self.sessions.begin(session, begun, link);
            }
            Event::SessionUsed { session } => self.sessions.touch(&session, at),
            Event::SessionsEnded { name, session, .. } => self.sessions.end(&name, session),
            Event::DrillBegan { name, plan, ends, .. } => {
                if let Actor::External { principal, .. } = actor {
                    self.drills.begin(Drill {
                        name,
                        plan,
                        by: principal,
                        entry,
                        at,
                        ends,
                    });
                }
            }
            Event::DrillEnded { .. } => self.drills.begun = None,
            Event::DrillApproved { name, plan, ends } => {
                if let Actor::External { principal: by, .. } = actor {
                    self.drills.approve(Approval { name, plan, by, ends }, at);
                }
            }
            Event::DrillRulesSet { second_person, .. } => self.drills.second_person = second_person,
            Event::AccountBound { name, account, .. } => match account {
                Some(account) => drop(self.accounts.insert(name, account)),
                None => {
                    self.accounts.remove(&name);
                    self.sessions.end(&name, None);
                }
            },
            Event::RemovalAuthorized { inspection, .. } => {
                self.removals.insert(inspection, entry);
                self.follow(spot, inspection, &actor, event);
            }
            Event::DocumentStored(_) => {}
            Event::CopiesSet { copies, .. } => self.copies = Some(copies),
            Event::LogKeySet { .. } | Event::LogKeyRetired { .. } => self.evolve_log_keys(entry, &event),
            Event::NodeZoneSet { node, zone } => drop(self.zones.insert(node, zone)),
            Event::Selected { .. }
            | Event::RuleAdded { .. }
            | Event::RuleRetired { .. }
            | Event::ListImported { .. }
            | Event::ListRemoved { .. }
            | Event::HoldPlaced { .. }
            | Event::ApprovalRequested { .. }
            | Event::Approved { .. }
            | Event::ExaminationRecorded { .. }
            | Event::NoteAdded { .. }
            | Event::NoteRetracted { .. }
            | Event::Reassigned { .. }
            | Event::SafetyInstructionSet { .. }
            | Event::PhotoAdded { .. }
            | Event::DrawKeySet { .. }
            | Event::PersonalDataErased { .. }
            | Event::LegalHoldSet { .. }
            | Event::PrivacyRetentionSet { .. } => self.evolve_targeting(spot, &actor, event),
            Event::LaneModeSet { .. }
            | Event::PolicyProposed { .. }
            | Event::PolicyApproved { .. }
            | Event::RolloutStarted { .. }
            | Event::RolloutStopped { .. }
            | Event::ShadowCompared { .. }
            | Event::CanaryAssessed { .. }
            | Event::CanaryRolledBack { .. }
            | Event::FairnessChecked { .. }
            | Event::RolloutRequirementsSet { .. } => self.evolve_rollout(spot, actor, event),
            Event::SharingChanged { change } => self.evolve_sharing(change),
            Event::ShareQueried { share, identifiers, .. } => self.count_query(&share, identifiers, spot.at),
            Event::WebhookChanged { name, change } => self.evolve_webhook(spot, name, change),
            Event::WebhooksAdvanced { cursors } => self.evolve_webhook_cursors(cursors),
            Event::DrillMarked { .. } => {}
            Event::ReadingsDeleted { fate, until, .. } => {
                self.swept.insert(fate, until);
            }
        }
        raised
    }

    pub(super) fn follow(&mut self, spot: Spot, no: InspectionNo, by: &Actor, event: Event) {
        let measured = matches!(
            event,
            Event::Concluded { .. } | Event::Observed { .. } | Event::EvidenceAfterConclusion { .. }
        );
        let ruled = matches!(event, Event::Adjudicated { .. } | Event::Ruled { .. });
        self.cases.change(no, |case| case.follow(spot, by, event));
        if measured {
            self.raise_radiation_alarm(spot, no);
        } else if ruled {
            self.settle_radiation_alarm(no);
        }
    }

    /// What is closed is in the decision log alone: nothing may stay here that grows with every visit.
    fn close(&mut self, no: InspectionNo, counts: bool) {
        let Some(requests) = self.cases.close(no) else {
            return;
        };
        self.personal.remove(&no);
        self.sealed.remove(&no);
        self.removals.remove(&no);
        self.closed += u64::from(counts);
        self.expiring.extend(requests.iter().map(|key| (self.now, *key)));
    }

    fn change_lane(&mut self, spot: Spot, id: LaneId, change: impl FnOnce(&mut Lane)) {
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.entry = spot.entry;
            change(lane);
        }
    }

    fn leave_lane(&mut self, spot: Spot, no: InspectionNo) {
        let lane = self.cases.get(no).and_then(|case| case.stage.lane());
        if let Some(lane) = lane {
            self.change_lane(spot, lane, |lane| {
                lane.current = lane.current.filter(|current| *current != no);
                lane.next = lane.next.filter(|next| *next != no);
            });
        }
    }

    fn requeue(&mut self, spot: Spot, broken_off: &[InspectionNo]) {
        for no in broken_off {
            self.leave_lane(spot, *no);
            self.cases.change(*no, |case| case.broke_off(spot));
        }
    }

    fn unplace_all(&mut self, node: NodeId) {
        let lost: Vec<ActorKey> = self
            .placements
            .iter()
            .filter(|(_, placement)| placement.node == node && placement.live)
            .map(|(key, _)| key.clone())
            .collect();
        for key in lost {
            if let Some(placement) = self.placements.get_mut(&key) {
                placement.live = false;
            }
        }
    }

    fn mark_devices(&mut self, evidence: &[Evidence]) {
        for range in evidence.iter().filter_map(|one| one.readings.as_ref()) {
            let mark = DeviceMark {
                boot: range.boot,
                sequence: range.last,
            };
            let known = self.devices.get(&range.device).copied();
            self.devices
                .insert(range.device.clone(), known.map_or(mark, |known| known.max(mark)));
        }
    }
}

fn response(by: &Actor, at: Timestamp, reason: String) -> Option<Response> {
    match by {
        Actor::External { principal, .. } => Some(Response {
            by: principal.clone(),
            at,
            reason,
        }),
        Actor::Placed { .. } | Actor::Cluster => None,
    }
}
