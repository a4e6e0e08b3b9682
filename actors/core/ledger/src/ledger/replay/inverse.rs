//! Reconstructs the command that caused an event.

use std::sync::Arc;

use portcullis_domain::command::{
    ActorBody, ActorCommand, AllocationCommand, ClusterCommand, ExternalBody, ImageReviewCommand, InspectionSummary,
    PlanningStep, RecoveryCommand, RolloutCommand, ScanCommand, TargetingCommand, UserCommand, VisitCommand,
};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{CommandNo, Epoch, InspectionNo, PassNo, Sequence};
use portcullis_domain::image_review::{DutyEnd, Round};
use portcullis_domain::inspection::PassFingerprints;
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::selection::{Channel, Selection};
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Closure, Collector};

use crate::ledger::{Decision, Ledger};

type DecisionResult = Result<Decision, Refusal>;

impl Ledger {
    /// Reconstructs the leaf's command and decides it again. Returns `None` for an event that only records an input or
    /// a setting.
    ///
    /// # Errors
    /// Fails if the leaf's actor cannot produce this kind of event.
    pub(super) fn decide_again(&self, leaf: &Leaf) -> Result<Option<DecisionResult>, String> {
        let event = &leaf.event;
        let decision = if let Some(body) = self.actor_command(event, &leaf.actor) {
            match &leaf.actor {
                Actor::Placed { key, epoch } => Some(self.decide_actor(&ActorCommand {
                    key: key.clone(),
                    epoch: *epoch,
                    sequence: Sequence(0),
                    body,
                })),
                _ => None,
            }
        } else if let (
            Actor::Cluster,
            Event::Selected {
                inspection, selection, ..
            },
        ) = (&leaf.actor, event)
        {
            Some(self.rederive_selection(*inspection, selection))
        } else if let (
            Actor::Cluster,
            Event::ScanRecorded {
                inspection,
                scan,
                analysis,
                ..
            },
        ) = (&leaf.actor, event)
        {
            Some(self.reanalyse_scan(*inspection, scan.id, analysis.clone()))
        } else if let (Actor::External { source, principal, .. }, &Event::DrawKeySet { public, secret }) =
            (&leaf.actor, event)
        {
            let body = ExternalBody::Targeting(TargetingCommand::ReplaceDrawKey { public, secret });
            Some(self.decide_external(source, principal, body))
        } else if let (Actor::Cluster, Event::LaneSwitched { lane, .. }) = (&leaf.actor, event) {
            Some(self.decide_planning_step(&PlanningStep::FollowCalendar(*lane)))
        } else if let Some(command) = self.cluster_command(event) {
            (leaf.actor == Actor::Cluster).then(|| self.decide_cluster(&command))
        } else if let Some(body) = external_command(event) {
            match &leaf.actor {
                Actor::External { source, principal, .. } => Some(self.decide_external(source, principal, body)),
                _ => None,
            }
        } else {
            return Ok(None);
        };
        let wrong_actor = || format!("{} cannot write a {} entry", leaf.actor, event.kind());
        decision.map(Some).ok_or_else(wrong_actor)
    }

    fn rederive_selection(&self, no: InspectionNo, selection: &Selection) -> DecisionResult {
        let case = self.require_inspection(no)?;
        Ok(Decision {
            event: self.selection_with_draw(case, &selection.inputs(), selection.draw.as_ref())?,
            response: Answer::Done,
        })
    }

    fn epoch_of(&self, key: &ActorKey) -> Epoch {
        self.placement(key).map_or(Epoch::NONE, |placement| placement.epoch)
    }

    fn latest_pass_of(&self, no: InspectionNo) -> PassNo {
        self.cases.get(no).map_or(PassNo(0), |case| case.passes)
    }

    fn actor_command(&self, event: &Event, by: &Actor) -> Option<ActorBody> {
        Some(match *event {
            Event::Profiled {
                inspection,
                ref evidence,
                ..
            } => ActorBody::Profile {
                inspection,
                evidence: evidence.clone(),
            },
            Event::Enqueued { inspection } => ActorBody::Enqueue { inspection },
            Event::Assigned {
                inspection,
                claimed: true,
                ..
            } => ActorBody::Claim { inspection },
            Event::Assigned { inspection, lane, .. } => ActorBody::Assign {
                inspection,
                expect: self.cases.get(inspection).map_or(CommandNo(0), |case| case.version),
                lane,
                lane_epoch: self.epoch_of(&ActorKey::Lane(lane)),
            },
            Event::PassStarted { inspection, .. } => ActorBody::StartPass { inspection },
            Event::EvidenceRecorded {
                inspection,
                pass,
                ref evidence,
                ref fingerprints,
                completes_pass,
            } => match self.called_up_record(inspection, pass, fingerprints) {
                Some(scan) => ActorBody::live_pass(inspection, scan, evidence.clone()),
                None => ActorBody::RecordEvidence {
                    inspection,
                    pass,
                    evidence: evidence.clone(),
                    completes_pass,
                },
            },
            Event::EvidenceAfterConclusion {
                inspection,
                ref evidence,
                ..
            } => ActorBody::RecordEvidence {
                inspection,
                pass: self.latest_pass_of(inspection),
                evidence: evidence.clone(),
                completes_pass: false,
            },
            Event::ScanRecorded {
                inspection,
                ref scan,
                ref analysis,
                ..
            } if matches!(
                by,
                Actor::Placed {
                    key: ActorKey::Fusion(_),
                    ..
                }
            ) =>
            {
                ActorBody::ReanalyseScan {
                    inspection,
                    scan: scan.id,
                    analysis: analysis.clone(),
                }
            }
            Event::ScanRecorded {
                inspection,
                ref scan,
                ref analysis,
                ..
            } if scan.origin.scanner().is_none() && *by != Actor::Cluster => {
                let (pass, evidence) = (self.scan_pass_of(inspection), analysis.evidence.clone());
                let fingerprints = PassFingerprints::of(scan);
                match scan.origin.lane().filter(|_| !fingerprints.is_empty()) {
                    Some(lane) => {
                        let proposed = fingerprints.to_scan(lane, (inspection, pass), &scan.named);
                        ActorBody::live_pass(inspection, proposed, evidence)
                    }
                    None => ActorBody::RecordEvidence {
                        inspection,
                        pass,
                        evidence,
                        completes_pass: true,
                    },
                }
            }
            Event::ScanRecorded {
                inspection,
                ref scan,
                ref analysis,
                ..
            } if matches!(by, Actor::Placed { .. }) => ActorBody::RecordPass {
                inspection,
                scan: Arc::clone(scan),
                analysis: analysis.clone(),
            },
            Event::EvidenceCompleted { inspection, .. } => ActorBody::CompleteRescan { inspection },
            Event::RecordsAligned { ref alignment, .. } => ActorBody::Align(Arc::clone(alignment)),
            Event::LaneAdvised { inspection, lane, .. } => ActorBody::Advise { inspection, lane },
            Event::Aborted { inspection, cause, .. } => ActorBody::Abort { inspection, cause },
            // `LookAgain` requests a rescan, and this event grants it.
            Event::SecondLookGranted {
                inspection,
                ref verdict,
                ..
            } => ActorBody::LookAgain {
                inspection,
                policy: self.policies.active()?,
                verdict: verdict.clone(),
            },
            Event::Concluded {
                inspection,
                policy,
                ref evidence,
                ref verdict,
                ..
            }
            | Event::Observed {
                inspection,
                policy,
                ref evidence,
                ref verdict,
                ..
            } => ActorBody::Conclude {
                inspection,
                policy,
                evidence: evidence.clone(),
                verdict: verdict.clone(),
            },
            _ => return None,
        })
    }

    fn cluster_command(&self, event: &Event) -> Option<ClusterCommand> {
        Some(match *event {
            Event::ScannerCaughtUp { ref scanner } => ClusterCommand::ScannerHeartbeat {
                scanner: scanner.clone(),
                valid_ms: 0,
                folder_readable: true,
                delivered_until: Some(self.now),
            },
            Event::CallUpWindowSet { inspection, window, .. } => {
                ClusterCommand::Planning(PlanningStep::SetCallUpWindow { inspection, window })
            }
            Event::RecoveryStarted { size: 0, until, .. } => ClusterCommand::FreezeReplaced { replaced_at: until },
            // `Found` founds (bootstraps) the cluster.
            Event::Founded { cluster, ref policy } => ClusterCommand::Found {
                cluster,
                policy: Arc::clone(policy),
            },
            Event::NodeUp {
                node,
                boot,
                capacity,
                version,
                ..
            } => ClusterCommand::NodeUp {
                node,
                boot,
                expect: self.node(node).map(|known| known.boot),
                capacity,
                version,
            },
            Event::ImageAllocated { review, ref analyst } => ClusterCommand::Allocation(AllocationCommand::Allocate {
                review,
                analyst: analyst.clone(),
            }),
            Event::DutyEnded { ref analyst, cause, .. } => ClusterCommand::Allocation(match cause {
                DutyEnd::TimedOut => AllocationCommand::TakeBack(analyst.clone()),
                DutyEnd::Revoked => AllocationCommand::Revoke(analyst.clone()),
                DutyEnd::SignedOff => return None,
            }),
            // This must be an expiry, because all other settlements are follow-up events of an earlier entry.
            Event::ImageReviewSettled { review, .. } => ClusterCommand::Allocation(AllocationCommand::Expire(review)),
            Event::NodeDown { node, boot, .. } => ClusterCommand::NodeDown { node, boot },
            Event::Placed {
                ref key, node, boot, ..
            } => ClusterCommand::Place {
                key: key.clone(),
                expect: self.epoch_of(key),
                node,
                boot,
            },
            Event::DrawKeySet { public, secret } => ClusterCommand::SetDrawKey {
                public,
                secret,
                replaces: self.draw_key().map(|key| key.public),
            },
            Event::ShadowCompared { ref comparisons, .. } => ClusterCommand::CompareShadow {
                run: self
                    .rollout
                    .running()
                    .map_or(portcullis_domain::id::EntryNo(0), |run| run.started.entry),
                comparisons: comparisons.clone(),
            },
            Event::CanaryAssessed {
                run,
                ref evidence,
                ref comparison,
                ..
            } => ClusterCommand::AssessCanary {
                run,
                inspection: comparison.inspection,
                pass: self.latest_pass_of(comparison.inspection),
                evidence: evidence.clone(),
            },
            _ => return None,
        })
    }
}

fn external_command(event: &Event) -> Option<ExternalBody> {
    let decide = |inspection: &InspectionNo, ruling, reason: &String, emergency| ExternalBody::Decide {
        inspection: *inspection,
        ruling,
        reason: reason.clone(),
        // 0 skips the check that the officer saw the latest version of the case.
        facts: CommandNo(0),
        alone: emergency,
        salt: [0; 16],
    };
    Some(match event {
        Event::Adjudicated {
            inspection,
            ruling,
            reason,
            ..
        }
        | Event::RulingsDiffer {
            inspection,
            ruling,
            reason,
            ..
        } => decide(inspection, *ruling, reason, false),
        Event::Ruled {
            inspection,
            ruling,
            reason,
            first: first_ruling,
            ..
        } => decide(inspection, *ruling, reason, first_ruling.is_none()),
        Event::Departed { equipment, .. } => ExternalBody::ReportDeparture {
            equipment: equipment.clone(),
        },
        Event::Withdrawn { equipment, reason, .. } => ExternalBody::Withdraw {
            equipment: equipment.clone(),
            reason: reason.clone(),
        },
        Event::RemovalAuthorized { inspection, reason, .. } => ExternalBody::AuthorizeRemoval {
            inspection: *inspection,
            reason: reason.clone(),
        },
        Event::ScanRecorded {
            inspection,
            equipment,
            scan,
            analysis,
            ..
        } => ExternalBody::Scan(ScanCommand::Record {
            inspection: *inspection,
            equipment: equipment.clone(),
            scan: Arc::clone(scan),
            analysis: analysis.clone(),
        }),
        Event::RecordReceived {
            inspection,
            equipment,
            scan,
            numbers,
            same_plate,
        } => ExternalBody::Scan(ScanCommand::Receive {
            inspection: *inspection,
            equipment: equipment.clone(),
            scan: Arc::clone(scan),
            numbers: numbers.clone(),
            same_plate: same_plate.clone(),
        }),
        Event::ScanDetached {
            inspection,
            equipment,
            scan,
            ..
        } => ExternalBody::Scan(ScanCommand::Detach {
            inspection: *inspection,
            equipment: equipment.clone(),
            scan: *scan,
        }),
        Event::DutyStarted { terminals, .. } => ExternalBody::ImageReview(ImageReviewCommand::StartDuty {
            terminals: terminals.clone(),
        }),
        Event::DutyEnded { analyst, .. } => ExternalBody::ImageReview(ImageReviewCommand::EndDuty {
            analyst: analyst.clone(),
        }),
        &Event::ImageRead {
            review,
            ref reading,
            lot: random_draw,
            ..
        } => {
            let report = reading.report.clone();
            ExternalBody::ImageReview(match reading.round {
                Round::Arbitration => ImageReviewCommand::Arbitrate { review, report },
                Round::First | Round::Second => ImageReviewCommand::Read {
                    review,
                    report,
                    lot: random_draw,
                },
            })
        }
        Event::RequestRejected { request, reason, .. } => ExternalBody::Targeting(TargetingCommand::Reject {
            request: request.clone(),
            reason: reason.clone(),
        }),
        Event::UserChanged { name, change } => {
            ExternalBody::User(Box::new(UserCommand::new(name.clone(), change.clone())))
        }
        Event::RecoveryReported {
            lost,
            completes: completed_terminal,
        } => ExternalBody::Recovery(RecoveryCommand::Report {
            terminal: completed_terminal.clone(),
            lost: lost.clone(),
            complete: true,
        }),
        Event::RecoveryConfirmed { reason, accepted, .. } => ExternalBody::Recovery(RecoveryCommand::Confirm {
            reason: reason.clone(),
            accepted: accepted.clone(),
        }),
        Event::ScannerInstalled {
            spec,
            lane,
            sensors,
            timing,
        } => ExternalBody::Scan(ScanCommand::Install {
            spec: spec.clone(),
            lane: Some(*lane),
            sensors: sensors.clone(),
            offset_ms: Some(timing.offset_ms),
            window_ms: Some(timing.window_ms),
        }),
        Event::InstallationStored { version, record } => ExternalBody::PutInstallation {
            expected_version: version.saturating_sub(1),
            record: *record,
        },
        Event::CertificateRequested { node, public_key } => ExternalBody::RequestCertificate {
            node: *node,
            public_key: public_key.clone(),
        },
        Event::LaneDefined { spec } => ExternalBody::DefineLane(spec.clone()),
        Event::PolicyAdded { policy } => ExternalBody::AddPolicy(Arc::clone(policy)),
        Event::PolicyActivated { policy } => ExternalBody::ActivatePolicy { policy: *policy },
        Event::PolicyAdopted { policy, reason } => ExternalBody::AdoptPolicy {
            policy: Arc::clone(policy),
            reason: reason.clone(),
        },
        Event::PolicyProposed { policy, evaluation } => ExternalBody::Rollout(RolloutCommand::Propose {
            policy: Arc::clone(policy),
            evaluation: *evaluation,
        }),
        Event::RolloutStarted { policy, canary, reason } => ExternalBody::Rollout(RolloutCommand::Start {
            policy: *policy,
            canary: canary.clone(),
            reason: reason.clone(),
        }),
        other => match visit_command(other) {
            Some(command) => ExternalBody::Visit(command),
            None => ExternalBody::Targeting(targeting_command(other)?),
        },
    })
}

fn visit_command(event: &Event) -> Option<VisitCommand> {
    Some(match *event {
        Event::MovePermitted {
            inspection,
            ref destination,
            within_ms,
            returns,
            ref reason,
            ..
        } => VisitCommand::PermitMove {
            inspection,
            destination: destination.clone(),
            within_ms,
            returns,
            reason: reason.clone(),
        },
        Event::PermitCancelled {
            inspection, ref reason, ..
        } => VisitCommand::CancelPermit {
            inspection,
            reason: reason.clone(),
        },
        Event::MoveStarted {
            ref equipment,
            ref gate,
            ..
        } => VisitCommand::RecordExit {
            equipment: equipment.clone(),
            gate: gate.clone(),
            collector: Collector::default(),
        },
        Event::VisitClosed {
            inspection,
            closure: Closure::Officer(ref reason),
            ..
        } => VisitCommand::Close {
            inspection,
            reason: reason.clone(),
        },
        Event::ExitRetracted {
            inspection, ref reason, ..
        } => VisitCommand::RetractExit {
            inspection,
            reason: reason.clone(),
        },
        Event::AirMeasured {
            inspection, ref check, ..
        } => VisitCommand::RecordAir {
            inspection,
            check: check.clone(),
        },
        Event::NqrReported { inspection, status, .. } => VisitCommand::ReportNqr { inspection, status },
        Event::StandingPermitSet {
            ref from,
            ref to,
            within_ms,
            ref reason,
        } => VisitCommand::SetStandingPermit {
            from: from.clone(),
            to: to.clone(),
            within_ms,
            reason: reason.clone(),
        },
        Event::WithdrawalRequested {
            ref cause, ref reason, ..
        }
        | Event::CauseWithdrawn {
            ref cause, ref reason, ..
        } => VisitCommand::WithdrawCause {
            cause: cause.clone(),
            reason: reason.clone(),
        },
        Event::StopPlaced { ref key, note } => VisitCommand::PlaceStop { key: key.clone(), note },
        Event::StopLiftRequested {
            ref key, ref reason, ..
        }
        | Event::StopLifted {
            ref key, ref reason, ..
        } => VisitCommand::LiftStop {
            key: key.clone(),
            reason: reason.clone(),
        },
        _ => return None,
    })
}

fn targeting_command(event: &Event) -> Option<TargetingCommand> {
    Some(match event {
        Event::Selected {
            inspection,
            added: added_controls,
            reason,
            ..
        } => TargetingCommand::Refer {
            inspection: *inspection,
            channel: if added_controls.scan {
                Channel::Scan
            } else {
                Channel::Examination
            },
            reason: reason.clone(),
        },
        Event::RescanOrdered { inspection, reason, .. } => TargetingCommand::Refer {
            inspection: *inspection,
            channel: Channel::Scan,
            reason: reason.clone(),
        },
        Event::ScansOrdered { containers } => TargetingCommand::OrderScans {
            containers: containers.clone(),
            confirmed: true,
        },
        Event::ScanWaiverChanged { change, reason } => TargetingCommand::ChangeScanWaiver {
            change: change.clone(),
            reason: reason.clone(),
        },
        Event::DeviceDutyChanged {
            device, change, reason, ..
        } => TargetingCommand::ChangeDeviceDuty {
            device: device.clone(),
            change: *change,
            reason: reason.clone(),
        },
        Event::RuleAdded { spec, .. } => TargetingCommand::AddRule(Arc::clone(spec)),
        Event::HoldPlaced { equipment, note, .. } => TargetingCommand::PlaceHold {
            equipment: equipment.clone(),
            note: *note,
        },
        Event::ApprovalRequested {
            equipment,
            action,
            reason,
            ..
        }
        | Event::Approved {
            equipment,
            action,
            reason,
            ..
        } => TargetingCommand::Approve {
            action: action.clone(),
            reason: reason.clone(),
            closed: Some(InspectionSummary {
                seized: true,
                hits: match action {
                    Action::DismissHit { hit, .. } => vec![*hit],
                    _ => Vec::new(),
                },
                ..blank_summary(equipment)
            }),
        },
        Event::ExaminationRecorded {
            inspection,
            equipment,
            examination,
            correction,
            found_before,
            rules,
        } => TargetingCommand::RecordExamination {
            inspection: *inspection,
            examination: examination.clone(),
            correction: correction.clone(),
            closed: Some(InspectionSummary {
                found: *found_before,
                rules: rules.clone(),
                ..blank_summary(equipment)
            }),
        },
        _ => return None,
    })
}

/// Returns a blank summary to fill in from the event. A closed inspection is no longer in memory, so the event's data
/// is trusted. The summary is ignored for an open inspection.
fn blank_summary(equipment: &EquipmentId) -> InspectionSummary {
    InspectionSummary {
        equipment: equipment.clone(),
        rules: Vec::new(),
        hits: Vec::new(),
        found: None,
        records: 0,
        photos: 0,
        seized: false,
        withdrawn: false,
    }
}
