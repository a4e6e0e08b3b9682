//! Applies events about cluster membership, versions and actor placement.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::placement::{NodeRecord, Placement};
use portcullis_domain::store_fault::StoreKind;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::{Activation, Ledger};

impl Ledger {
    pub(super) fn evolve_cluster(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::Founded { cluster, policy } => {
                self.cluster = Some(cluster);
                self.version = 1;
                let digest = self.policies.add(policy);
                self.set_active_policy(position, digest, actor, String::new());
            }
            Event::NodeUp {
                node,
                boot,
                capacity,
                version,
                aborted,
            } => {
                self.membership.end_placements_on(node);
                self.requeue(position, &aborted);
                let record = NodeRecord {
                    boot,
                    up: true,
                    capacity,
                    version,
                    since: position.at,
                };
                self.membership.mark_up(node, record);
                self.alarms.clear(&AlarmKey::Node(node), at);
            }
            Event::NodeDown { node, aborted, .. } => {
                self.membership.end_placements_on(node);
                self.requeue(position, &aborted);
                self.membership.mark_down(node, at);
                let is_unexpected = self
                    .membership
                    .roster()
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
                self.membership.place(key, placement);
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
                            .iter_from(portcullis_domain::id::InspectionNo(0))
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
            } => self.membership.enrol(node, incarnation, address),
            Event::StandbyEnrolled {
                node,
                incarnation,
                address,
            } => {
                self.membership.enrol(node, incarnation, address);
                self.membership.make_standby(node, entry);
            }
            Event::NodeDrained { node } => self.membership.set_drained(node, true),
            Event::NodeUndrained { node } => self.membership.set_drained(node, false),
            Event::NodeRemoved { node } => {
                self.membership.remove(node);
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
                self.reading_storage.forget_retention();
                self.membership.forget_directories();
                self.membership.forget_zones();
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
            Event::NodeZoneSet { node, zone } => self.membership.set_zone(node, zone),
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
}
