//! Decides the cluster's internal commands. Each is a compare-and-set against the state that its proposer observed.

use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::event::Event;
use portcullis_domain::id::{BootId, Epoch, InspectionNo, NodeId};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::placement::{ActorKey, FUSION_SHARDS};
use portcullis_domain::roster::{node_id_used_refusal, node_removed_refusal};
use portcullis_domain::selection::draw::VerifiedDraws;

use super::{Decision, Ledger};

impl Ledger {
    pub(super) fn decide_cluster(&self, command: &ClusterCommand) -> Result<Decision, Refusal> {
        self.decide_cluster_with_draws(command, &VerifiedDraws::default())
    }

    pub(super) fn decide_cluster_with_draws(
        &self,
        command: &ClusterCommand,
        draws: &VerifiedDraws,
    ) -> Result<Decision, Refusal> {
        // `Found` founds (bootstraps) a new cluster.
        if let ClusterCommand::Found { cluster, policy } = command {
            if let Some(known) = self.cluster {
                return Err(Refusal::typed(
                    RefusalReason::AlreadyFounded,
                    "cluster",
                    detail!("cluster-exists", cluster = known),
                ));
            }
            if let Some(former) = self.former_cluster {
                return Err(Refusal::typed(
                    RefusalReason::AlreadyFounded,
                    "cluster",
                    detail!("cluster-from-backup", former),
                ));
            }
            policy.check().map_err(super::policies::invalid_policy_refusal)?;
            self.check_models(policy)?;
            return Decision::event(Event::Founded {
                cluster: *cluster,
                policy: policy.clone(),
            });
        }
        if let ClusterCommand::Restore {
            cluster,
            former,
            size,
            root,
        } = command
        {
            if self.cluster.is_some() || self.former_cluster != Some(*former) || cluster == former {
                return Err(Refusal::typed(
                    RefusalReason::AlreadyFounded,
                    "former",
                    detail!("restore-wrong-backup", former),
                ));
            }
            // `self.log` is updated only after each batch of commands. It is still current here, because the ledger
            // accepts no other command until it is restored.
            if (*size, *root) != (self.log.size(), self.log.root()) {
                return Err(Refusal::typed(
                    RefusalReason::InvalidArgument,
                    "root",
                    detail!("restore-log-differs"),
                ));
            }
            return Decision::event(Event::Restored {
                cluster: *cluster,
                former: *former,
                size: *size,
                root: *root,
            });
        }
        self.check_bootstrapped()?;
        match command {
            ClusterCommand::Found { .. } | ClusterCommand::Restore { .. } => unreachable!("handled above"),
            ClusterCommand::RestoreFrozen { .. } => Err(Refusal::typed(
                RefusalReason::AlreadyFounded,
                "cluster",
                detail!("restore-repeated"),
            )),
            ClusterCommand::FreezeReplaced { replaced_at } => self.decide_freeze_for_successor(*replaced_at),
            ClusterCommand::RaiseAlarm { alarm, detail, facts } => {
                self.raise_alarm(alarm, Detail::from_fields(detail, facts.as_ref()))
            }
            ClusterCommand::Planning(step) => self.decide_planning_step(step),
            ClusterCommand::ClearAlarm { alarm } => self.clear_alarm(alarm),
            ClusterCommand::Select {
                inspection,
                expect: expected,
                inputs,
            } => self.decide_selection(*inspection, *expected, inputs, draws),
            ClusterCommand::SetDrawKey {
                public,
                secret,
                replaces,
            } => self.set_draw_key(*public, *secret, *replaces),
            ClusterCommand::SetLogKey {
                public,
                secret,
                endorsement,
                replaces,
            } => self.set_log_key(*public, *secret, *endorsement, *replaces),
            // Counts a partner's query against the quota for the data that is shared with that partner.
            ClusterCommand::ChargeShare {
                share,
                secret,
                rotations,
                identifiers,
            } => self.charge_share(share, (*secret, *rotations), *identifiers),
            ClusterCommand::ExpirePersonalData { records } => self.erase_personal_data(records.clone(), String::new()),
            ClusterCommand::AdvanceWebhooks { progress } => self.advance_webhooks(progress),
            ClusterCommand::SuspendWebhook { name, run } => self.suspend_webhook(name, *run),
            ClusterCommand::RecordMailSent { recipients, totals } => self.record_mail_sent(recipients, totals),
            ClusterCommand::CompareShadow { run, comparisons } => self.record_shadow_comparisons(*run, comparisons),
            ClusterCommand::RecordFairness { policy, check } => self.record_fairness(*policy, *check),
            ClusterCommand::AssessCanary {
                run,
                inspection,
                pass,
                evidence,
            } => self.assess_for_canary(*run, *inspection, *pass, evidence),
            ClusterCommand::ReanalyseScan {
                inspection,
                scan,
                analysis,
            } => self.reanalyse_scan(*inspection, *scan, analysis.clone()),
            ClusterCommand::Allocation(command) => self.decide_allocation(command.clone()),
            ClusterCommand::ExpireWaits { inspection } => self.expire_waits(*inspection),
            ClusterCommand::LapseVisit { inspection } => self.lapse_visit(*inspection),
            ClusterCommand::ScannerHeartbeat {
                scanner,
                folder_readable,
                delivered_until,
                ..
            } => {
                self.require_scanner(scanner)?;
                Ok(Decision {
                    event: self.catch_up_event(scanner, delivered_until.filter(|_| *folder_readable)),
                    response: Answer::Done,
                })
            }
            ClusterCommand::NoteBill { inspection, bill } => self.add_held_bill(*inspection, bill),
            ClusterCommand::SetZone { node, zone } => self.set_zone(*node, zone),
            // `fate` is the containers' final outcome, such as released or seized.
            ClusterCommand::DeleteReadings {
                fate,
                rule,
                from,
                until,
                inspections,
                archived,
            } => self.delete_readings(*fate, *rule, (*from, *until), inspections, *archived),
            // An incarnation is the unique id of a node's data directory.
            ClusterCommand::Enrol {
                node,
                incarnation,
                address,
            } => {
                if let Some(known) = self.membership.roster().get(node) {
                    if known.removed {
                        return Err(node_removed_refusal(*node));
                    }
                    if known.incarnation.is_some_and(|known| known != *incarnation) {
                        return Err(node_id_used_refusal(*node));
                    }
                }
                self.check_address(address, Some(*incarnation))?;
                self.enrol(*node, *incarnation, address)
            }
            ClusterCommand::NodeUp {
                node,
                boot,
                expect: expected,
                capacity,
                version,
            } => {
                if self
                    .membership
                    .roster()
                    .get(node)
                    .is_some_and(|enrolment| enrolment.removed)
                {
                    return Err(node_removed_refusal(*node));
                }
                self.check_binary_supported(*version)?;
                let known = self.membership.nodes().get(node);
                if known.is_some_and(|known| known.up && known.boot == *boot) {
                    return Decision::no_change(Answer::Done);
                }
                let current_boot = known.map(|known| known.boot);
                if current_boot != *expected || current_boot == Some(*boot) {
                    return Err(stale_boot_refusal(*node, current_boot, *boot));
                }
                Decision::event(Event::NodeUp {
                    node: *node,
                    boot: *boot,
                    capacity: *capacity,
                    version: *version,
                    aborted: self.inspections_in_progress_on(*node),
                })
            }
            ClusterCommand::NodeDown { node, boot } => {
                let known = self.membership.nodes().get(node).ok_or_else(|| {
                    Refusal::typed(
                        RefusalReason::UnknownNode,
                        "node",
                        detail!("placement-node-unknown", node),
                    )
                })?;
                if known.boot != *boot {
                    return Err(stale_boot_refusal(*node, Some(known.boot), *boot));
                }
                if !known.up {
                    return Decision::no_change(Answer::Done);
                }
                Decision::event(Event::NodeDown {
                    node: *node,
                    boot: *boot,
                    aborted: self.inspections_in_progress_on(*node),
                })
            }
            ClusterCommand::Place {
                key,
                expect: expected,
                node,
                boot,
            } => self.place_actor(key, *expected, *node, *boot, false),
            ClusterCommand::HandOver {
                key,
                expect: expected,
                node,
                boot,
            } => self.place_actor(key, *expected, *node, *boot, true),
            ClusterCommand::ActivateVersion { version } => self.activate_next_version(*version),
        }
    }

    fn place_actor(
        &self,
        key: &ActorKey,
        expected_epoch: Epoch,
        node: NodeId,
        boot: BootId,
        only_if_idle: bool,
    ) -> Result<Decision, Refusal> {
        let is_placeable = match key {
            ActorKey::Lane(lane) => self.lanes.contains(lane),
            ActorKey::Fusion(shard) => *shard < FUSION_SHARDS,
            ActorKey::Scheduler(terminal) => self.lanes.values().any(|lane| lane.spec.terminal == *terminal),
            ActorKey::Placement => false,
        };
        if !is_placeable {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "key",
                detail!("placement-actor-unknown", actor = key),
            ));
        }
        match self.membership.nodes().get(&node) {
            Some(record) if record.up && record.boot == boot => {}
            other => return Err(stale_boot_refusal(node, other.map(|record| record.boot), boot)),
        }
        let current_epoch = self
            .membership
            .placements()
            .get(key)
            .map_or(Epoch::NONE, |placement| placement.epoch);
        if current_epoch != expected_epoch {
            return Err(Refusal::typed(
                RefusalReason::StaleEpoch,
                "expect",
                detail!("placement-epoch-outdated", actor = key, current_epoch, expected_epoch),
            ));
        }
        let aborted = self.inspections_in_progress(key);
        if only_if_idle && !aborted.is_empty() {
            return Err(Refusal::typed(
                RefusalReason::LaneBusy,
                "key",
                detail!("placement-lane-busy", actor = key),
            ));
        }
        let epoch = self.next_epoch();
        Decision::with_response(
            Event::Placed {
                key: key.clone(),
                epoch,
                node,
                boot,
                aborted,
            },
            Answer::Placed { epoch },
        )
    }

    /// Returns the inspections to abort if this actor loses its placement. Completed passes are excluded, because their
    /// conclusion does not need a lane.
    fn inspections_in_progress(&self, key: &ActorKey) -> Vec<InspectionNo> {
        let ActorKey::Lane(id) = key else {
            return Vec::new();
        };
        let Some(lane) = self.lanes.get(id) else {
            return Vec::new();
        };
        [lane.current, lane.next]
            .into_iter()
            .flatten()
            .filter(|no| self.cases.get(*no).is_some_and(|case| !case.pass_complete))
            .collect()
    }

    /// Returns the inspections to abort if this node's process is lost.
    fn inspections_in_progress_on(&self, node: NodeId) -> Vec<InspectionNo> {
        self.membership
            .placements()
            .iter()
            .filter(|(_, placement)| placement.node == node && placement.live)
            .flat_map(|(key, _)| self.inspections_in_progress(key))
            .collect()
    }
}

fn stale_boot_refusal(node: NodeId, known: Option<BootId>, requested: BootId) -> Refusal {
    let known = known.map_or_else(
        || Value::Detail(detail!("boot-none")),
        |boot| Value::Text(boot.to_string().into()),
    );
    Refusal::typed(
        RefusalReason::StaleBoot,
        "boot",
        detail!("boot-outdated", node, known, requested),
    )
}
