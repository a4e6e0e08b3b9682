//! Applies events about cluster membership, versions and actor placement.

use crate::base::id::{InspectionNo, NodeId};
use crate::base::version::Rule;
use crate::cluster::alarm::AlarmKey;
use crate::cluster::placement::{ActorKey, NodeRecord, Placement};
use crate::cluster::store_fault::StoreKind;
use crate::ledger::{Activation, Ledger};
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_cluster(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::Founded { cluster, policy } => {
                self.cluster = Some(cluster);
                self.version = 1;
                let digest = policy.digest();
                self.policies.insert(digest, policy);
                self.set_active_policy(position, digest, actor, String::new());
            }
            Event::NodeUp {
                node,
                boot,
                capacity,
                version,
                aborted,
            } => {
                self.mark_placements_lost(node);
                self.requeue(position, &aborted);
                let record = NodeRecord {
                    boot,
                    up: true,
                    capacity,
                    version,
                    since: position.at,
                };
                self.nodes.insert(node, record);
                self.alarms.clear(&AlarmKey::Node(node), at);
            }
            Event::NodeDown { node, aborted, .. } => {
                self.mark_placements_lost(node);
                self.requeue(position, &aborted);
                if let Some(record) = self.nodes.get_mut(&node) {
                    record.up = false;
                    record.since = position.at;
                }
                let is_unexpected = self
                    .roster
                    .get(&node)
                    .is_some_and(|member| !member.drained && !member.removed);
                // The ledger stores alarms only from cluster version 2.
                if self.is_rule_active(Rule::AlarmsStand) && is_unexpected {
                    let detail = detail!("node-down", node);
                    self.raise_or_renew_alarm(AlarmKey::Node(node), entry, at, detail);
                }
            }
            Event::Placed {
                key,
                epoch,
                node,
                boot,
                aborted,
            } => {
                self.requeue(position, &aborted);
                let placement = Placement {
                    node,
                    boot,
                    epoch,
                    live: true,
                };
                self.placements.insert(key, placement);
            }
            Event::VersionActivated { version } => {
                // Some features need initial state for the open inspections when a new version enables them.
                let was_reconciling = self.is_rule_active(Rule::ReportsAreReconciled);
                let was_tracking_releases = self.is_rule_active(Rule::ReleasesCoverOneLoad);
                let were_goods_due = self.is_rule_active(Rule::GoodsAreDue);
                let was_aligning = self.aligns_records();
                self.version = version;
                if self.aligns_records() && !was_aligning {
                    self.start_aligning();
                }
                if self.is_rule_active(Rule::ScannersBelongToLanes) {
                    self.schedule_lane_check(None);
                }
                if self.is_rule_active(Rule::ReportsAreReconciled) && !was_reconciling {
                    for no in Vec::from_iter(
                        self.cases
                            .iter_from(crate::base::id::InspectionNo(0))
                            .map(|case| case.no),
                    ) {
                        self.record_accepted_blockers(no);
                    }
                }
                if self.is_rule_active(Rule::ReleasesCoverOneLoad) && !was_tracking_releases {
                    self.start_tracking_releases();
                }
                if self.is_rule_active(Rule::GoodsAreDue) && !were_goods_due && self.works_without_manifests() {
                    self.set_receives_manifests(false);
                }
                self.register_all_bills();
                if self.is_rule_active(Rule::VersionOnRecord) {
                    self.version_activation = Some(Activation::at(position, actor, String::new()));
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
            Event::StandbyEnrolled {
                node,
                incarnation,
                address,
            } => {
                let enrolment = self.roster.entry(node).or_default();
                (enrolment.incarnation, enrolment.address) = (Some(incarnation), address);
                // A standby must raise an alarm when it goes down, and drained nodes raise none.
                enrolment.drained = false;
                self.standbys.insert(node, entry);
            }
            Event::NodeDrained { node } => self.roster.entry(node).or_default().drained = true,
            Event::NodeUndrained { node } => self.roster.entry(node).or_default().drained = false,
            Event::NodeRemoved { node } => {
                self.roster.entry(node).or_default().removed = true;
                self.installation.requests.remove(&node);
                for key in [
                    AlarmKey::Node(node),
                    AlarmKey::Clock(node),
                    AlarmKey::Disk(node),
                    AlarmKey::Archive(node),
                    AlarmKey::Algorithm(node),
                    AlarmKey::Revocation(node),
                    AlarmKey::Certificate(node),
                    AlarmKey::Settings(node),
                    AlarmKey::Split(node),
                ] {
                    self.alarms.remove(&key);
                }
                for store in StoreKind::ALL {
                    self.alarms.remove(&AlarmKey::Store { node, store });
                }
            }
            Event::Restored { cluster, former, .. } => {
                self.cluster = Some(cluster);
                self.former_cluster = None;
                // Retention rules must not delete the readings of an old backup right after the restore.
                self.retention = None;
                // The data directories of the former cluster are not part of this one. Their node ids stay in `nodes`.
                self.roster.clear();
                self.zones.clear();
                self.standbys.clear();
                self.installation.requests.clear();
                self.alarms.remove_node_alarms();
                if self.is_rule_active(Rule::AccountsAreLocal) {
                    self.invalidate_logins_after_restore();
                }
                self.jobs.on_restore(position.at);
                self.end_device_waivers();
                self.suspend_mail_after_restore(position);
                if self.is_rule_active(Rule::WebhooksAreDelivered) {
                    self.suspend_webhooks_after_restore(position, former);
                }
                self.scans.record_restore();
            }
            Event::NodeZoneSet { node, zone } => drop(self.zones.insert(node, zone)),
            Event::InstallationStored { version, record } => {
                (self.installation.version, self.installation.record) = (version, Some(record));
            }
            Event::CertificateRequested { node, public_key } => {
                self.installation.requests.insert(node, public_key);
            }
            events_outside!(Cluster) => {}
        }
    }

    fn requeue(&mut self, position: LogPosition, aborted: &[InspectionNo]) {
        for no in aborted {
            self.leave_lane(position, *no);
            self.cases.update(*no, |case| case.requeue_aborted(position));
        }
    }

    fn mark_placements_lost(&mut self, node: NodeId) {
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
}
