//! Generates random command histories over a few containers, lanes, nodes and epochs. Most commands are valid; the rest
//! inject duplicates, delays, stale epochs, node failures and invalid requests.

use std::collections::BTreeMap;

use portcullis_domain::command::{
    AbortCause, ActorBody, ActorCommand, ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand,
};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Amendment;
use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{
    BootId, ClusterId, CommandNo, DeviceId, Digest, Epoch, Incarnation, LaneId, NodeId, PassNo, Principal, RequestId,
    SampleNo, Sequence, SourceId, TerminalId, Timestamp,
};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::manifest::{Announcement, Document, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::model::Model;
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::{DriftBaseline, ManifestModel, Policy, Share, ShareBaseline, Tier, WeightBaseline};
use portcullis_domain::rescan::RescanPolicy;
use portcullis_domain::ruling::FourEyesRule;
use portcullis_domain::version::Version;
use portcullis_ledger::{ApplyResult, Ledger};
use proptest::prelude::*;

/// The random input of one step: `(kind, target, variant, detail)`. `kind` selects the operation. In most operations,
/// `target` selects the container, lane or node, and `variant` and `detail` select the contents of the command.
pub(crate) type StepSeed = (u8, u8, u8, u8);

/// One applied command, with the ledger state before and after.
#[derive(Debug, Clone)]
pub(crate) struct Transition {
    pub(crate) command: Command,
    /// The command's outcome and log entries.
    pub(crate) result: ApplyResult,
    pub(crate) before: Ledger,
    pub(crate) after: Ledger,
}

/// A sequence of commands that were applied to a ledger.
#[derive(Debug, Clone)]
pub(crate) struct History {
    pub(crate) transitions: Vec<Transition>,
}

impl History {
    /// Every command, in order.
    pub(crate) fn commands(&self) -> impl Iterator<Item = &Command> {
        self.transitions.iter().map(|transition| &transition.command)
    }

    /// The bytes of every leaf, in order.
    pub(crate) fn leaves(&self) -> Vec<Vec<u8>> {
        self.transitions
            .iter()
            .flat_map(|transition| transition.result.clone().into_entries())
            .map(|entry| entry.bytes)
            .collect()
    }

    pub(crate) fn final_ledger(&self) -> Ledger {
        self.transitions
            .last()
            .map_or_else(Ledger::new, |transition| transition.after.clone())
    }
}

/// Generates histories of up to `max_steps` steps. Some upgrade the cluster, either right after bootstrap or midway.
pub(crate) fn histories(max_steps: usize) -> impl Strategy<Value = History> {
    let upgraded_at = prop_oneof![Just(None), Just(Some(0)), (0..max_steps).prop_map(Some)];
    let upgraded_to = prop_oneof![Just(Version::V5), Just(Version::NEWEST)];
    (
        proptest::collection::vec(any::<StepSeed>(), 0..max_steps),
        upgraded_at,
        upgraded_to,
    )
        .prop_map(|(seeds, upgraded_at, upgraded_to)| build_history(&seeds, upgraded_at, upgraded_to))
}

const CONTAINERS: [&str; 4] = ["MSKU1234565", "TEMU3412100", "CONU1234567", "DM1234"];
const START_MS: u64 = 1_767_225_600_000;

fn build_history(seeds: &[StepSeed], upgraded_at: Option<usize>, upgraded_to: Version) -> History {
    let mut driver = Driver::new();
    driver.set_up();
    for (index, seed) in seeds.iter().enumerate() {
        if upgraded_at == Some(index) {
            driver.upgrade(upgraded_to);
        }
        driver.step(*seed);
    }
    History {
        transitions: driver.transitions,
    }
}

struct Driver {
    ledger: Ledger,
    now: u64,
    transitions: Vec<Transition>,
    delayed: Vec<CommandBody>,
    epochs: BTreeMap<ActorKey, Vec<Epoch>>,
    sequences: BTreeMap<(ActorKey, Epoch), u64>,
    readings: BTreeMap<DeviceId, u64>,
    boots: u64,
    requests: u64,
    /// The highest cluster version that the nodes' binary supports.
    version: Version,
}

impl Driver {
    fn new() -> Self {
        Self {
            ledger: Ledger::new(),
            now: START_MS,
            transitions: Vec::new(),
            delayed: Vec::new(),
            epochs: BTreeMap::new(),
            sequences: BTreeMap::new(),
            readings: BTreeMap::new(),
            boots: 0,
            requests: 0,
            version: Version::V1,
        }
    }

    fn set_up(&mut self) {
        let bootstrap = ClusterCommand::Found {
            cluster: ClusterId([9; 16]),
            policy: policy(0).into(),
        };
        self.cluster(bootstrap);
        for node in 1..=3 {
            self.node_up(NodeId(node));
        }
        for lane in 1..=3 {
            self.external(0, ExternalBody::DefineLane(lane_spec(lane)));
            self.place_actor(&ActorKey::Lane(LaneId(lane)), u64::from(lane));
        }
        self.place_actor(&scheduler(), 1);
    }

    /// Most seeds advance one container by a valid step; the rest inject faults or other changes.
    fn step(&mut self, (kind, target, variant, detail): StepSeed) {
        self.now += u64::from(detail % 8) * 250;
        match kind {
            0..=149 => self.advance(target, variant, detail),
            150..=164 => self.resend_earlier_command(target, variant),
            165..=172 => self.send_with_old_epoch(target, variant, detail),
            173..=180 => self.delay_or_deliver(target),
            181..=188 => self.stop_or_restart_node(target, variant),
            189..=196 => self.move_lane_actor(target, variant),
            197..=204 => self.abort(target, variant),
            205..=212 => self.send_extra_evidence(target, variant, detail),
            213..=220 => self.send_wrong_conclusion(target, variant, detail),
            221..=226 => self.announce(target, variant, detail),
            227..=232 => self.change_lane(target, variant),
            233..=237 => self.change_policy(target),
            238..=242 => self.adjudicate(target, variant),
            243..=245 => self.claim(target, variant),
            246 => self.change_announcement(target, variant),
            247..=249 => self.now += 3_600_000 * u64::from(variant),
            250..=251 => self.now = self.now.saturating_sub(u64::from(variant) * 1000),
            _ => self.send_arbitrary_command(target, variant, detail),
        }
    }

    // Command submission.

    fn run(&mut self, body: CommandBody) {
        let command = Command {
            at: Timestamp(self.now),
            traceparent: String::new(),
            body,
        };
        let before = self.ledger.clone();
        let result = self.ledger.apply(command.clone());
        if let CommandBody::Cluster(ClusterCommand::Place { key, .. } | ClusterCommand::HandOver { key, .. }) =
            &command.body
            && result.entry.is_some()
            && let Some(placement) = self.ledger.placement(key)
        {
            let epochs = self.epochs.entry(key.clone()).or_default();
            epochs.push(placement.epoch);
        }
        self.transitions.push(Transition {
            command,
            result,
            before,
            after: self.ledger.clone(),
        });
    }

    fn cluster(&mut self, body: ClusterCommand) {
        self.run(CommandBody::Cluster(body));
    }

    fn external(&mut self, source: u8, body: ExternalBody) {
        self.requests += 1;
        let source = ["tos", "customs"][usize::from(source % 2)];
        self.run(CommandBody::External(ExternalCommand {
            source: SourceId::new(source).expect("a label"),
            request: RequestId::new(format!("r{}", self.requests)).expect("a label"),
            principal: Principal::new(format!("officer-{}", 7 + self.requests % 3)).expect("a label"),
            body,
        }));
    }

    fn actor(&mut self, key: ActorKey, body: ActorBody) {
        let live = self.ledger.placement(&key).is_some_and(|placement| placement.live);
        if !live {
            // Only a running actor sends commands, so place it on a node first.
            self.place_actor(&key, 2);
        }
        let command = self.next_actor_command(key, body);
        self.run(CommandBody::Actor(command));
    }

    fn next_actor_command(&mut self, key: ActorKey, body: ActorBody) -> ActorCommand {
        let epoch = self.epoch(&key);
        let next = self.sequences.entry((key.clone(), epoch)).or_insert(0);
        *next += 1;
        ActorCommand {
            sequence: Sequence(*next),
            key,
            epoch,
            body,
        }
    }

    fn epoch(&self, key: &ActorKey) -> Epoch {
        let placement = self.ledger.placement(key);
        placement.map_or(Epoch::NONE, |placement| placement.epoch)
    }

    fn node_up(&mut self, node: NodeId) {
        self.boots += 1;
        let body = ClusterCommand::NodeUp {
            node,
            boot: BootId(self.boots),
            expect: self.ledger.node(node).map(|record| record.boot),
            capacity: 100,
            version: self.version.number(),
        };
        self.cluster(body);
    }

    /// Performs a rolling upgrade to `version`. The ledger refuses to finish it if other nodes were added but never
    /// started.
    fn upgrade(&mut self, version: Version) {
        self.version = version;
        for node in 1..=3 {
            self.node_up(NodeId(node));
        }
        self.external(1, ExternalBody::FinishUpgrade { version });
    }

    fn place_actor(&mut self, key: &ActorKey, preferred_node: u64) {
        let up: Vec<(NodeId, BootId)> = self
            .ledger
            .nodes()
            .filter(|(_, record)| record.up)
            .map(|(node, record)| (node, record.boot))
            .collect();
        let preferred = up.iter().find(|(node, _)| node.0 == preferred_node);
        let Some((node, boot)) = preferred.or(up.first()).copied() else {
            return self.node_up(NodeId(preferred_node));
        };
        self.cluster(ClusterCommand::Place {
            key: key.clone(),
            expect: self.epoch(key),
            node,
            boot,
        });
    }

    fn case(&self, index: u8) -> Option<Inspection> {
        let equipment = equipment(index);
        let open = self.ledger.open_inspection(&equipment);
        open.map(|case| (**case).clone())
    }

    // Valid steps.

    fn advance(&mut self, target: u8, variant: u8, detail: u8) {
        let Some(case) = self.case(target) else {
            return self.announce(target, variant, detail);
        };
        let inspection = case.no;
        let fusion = ActorKey::Fusion(shard_of(inspection));
        match case.stage {
            Stage::Announced => {
                let evidence = Evidence {
                    digest: case.manifest_digest(),
                    ..evidence(Modality::Manifest, None, self.now, variant, detail)
                };
                let body = ActorBody::Profile { inspection, evidence };
                self.actor(fusion, body);
            }
            Stage::Profiled => self.actor(scheduler(), ActorBody::Enqueue { inspection }),
            Stage::Queued => {
                let max_passes = self.ledger.policy().map_or(1, |(_, policy)| policy.passes_max);
                if case.passes.0 >= max_passes {
                    return self.conclude(&case);
                }
                let lane = LaneId(1 + u32::from(variant % 3));
                let body = ActorBody::Assign {
                    inspection,
                    expect: case.version,
                    lane,
                    lane_epoch: self.epoch(&ActorKey::Lane(lane)),
                };
                self.actor(scheduler(), body);
            }
            Stage::Assigned { lane } => {
                self.actor(ActorKey::Lane(lane), ActorBody::StartPass { inspection });
            }
            Stage::InPass { lane } if !case.pass_complete => {
                let evidence = self.lane_evidence(lane, variant, detail);
                let body = ActorBody::RecordEvidence {
                    inspection,
                    pass: case.passes,
                    evidence,
                    completes_pass: !detail.is_multiple_of(4),
                };
                self.actor(ActorKey::Lane(lane), body);
            }
            Stage::InPass { .. } => self.conclude(&case),
            Stage::Released | Stage::Observed | Stage::Seized => {
                let equipment = case.equipment;
                self.external(0, ExternalBody::ReportDeparture { equipment });
            }
            Stage::UnderReview | Stage::Held => self.adjudicate(target, variant),
            Stage::Departed | Stage::Withdrawn | Stage::Closed => {}
        }
    }

    fn conclude(&mut self, case: &Inspection) {
        let Some((policy, active_policy)) = self.ledger.policy() else {
            return;
        };
        // The verdict depends on the time. Advance a copy of the ledger to `self.now` with a command that it refuses.
        let mut ledger_at_now = self.ledger.clone();
        ledger_at_now.apply(Command {
            at: Timestamp(self.now),
            traceparent: String::new(),
            body: CommandBody::Cluster(ClusterCommand::ActivateVersion { version: 0 }),
        });
        let verdict = ledger_at_now.compute_verdict(case, active_policy);
        let inspection = case.no;
        let body = match ledger_at_now.required_rescan(case, active_policy, &verdict) {
            Some(_) => ActorBody::LookAgain {
                inspection,
                policy,
                verdict,
            },
            None => ActorBody::Conclude {
                inspection,
                policy,
                evidence: case.evidence_set(),
                verdict,
            },
        };
        self.actor(ActorKey::Fusion(shard_of(case.no)), body);
    }

    fn announce(&mut self, target: u8, variant: u8, detail: u8) {
        let party = Party {
            role: PartyRole::Importer,
            identity: Personal::Open {
                salt: [variant; 16],
                value: "Example Trading".to_owned(),
            },
        };
        let announcement = Announcement {
            equipment: equipment(target),
            terminal: TerminalId::new("north").expect("a label"),
            ready_at: (detail.is_multiple_of(3)).then(|| Timestamp(self.now + 60_000)),
            due_at: None,
            priority: variant % 3,
            manifest: Manifest {
                document: (variant.is_multiple_of(2)).then(|| Document {
                    digest: Digest::of(&[target, variant]),
                    format: "wco-dm/3.6".into(),
                    reference: None,
                }),
                goods: vec![GoodsItem {
                    sequence: 1,
                    commodity_code: ["870323", "240220"][usize::from(variant % 2)].into(),
                    gross_mass_g: Some(12_000_000),
                    ..GoodsItem::default()
                }],
                empty: variant.is_multiple_of(5),
                parties: vec![party],
                ..Manifest::default()
            }
            .into(),
            findings: Vec::new(),
        };
        self.external(variant, ExternalBody::Announce(announcement));
    }

    /// Amends or withdraws an announcement, or reports a possibly unauthorised exit. Cluster version 1 refuses these
    /// commands.
    fn change_announcement(&mut self, target: u8, variant: u8) {
        let equipment = equipment(target);
        let body = match variant % 4 {
            0 => ExternalBody::Withdraw {
                equipment,
                reason: "another ship".to_owned(),
            },
            1 => ExternalBody::RecordExit {
                equipment,
                gate: "gate 4".to_owned(),
            },
            _ => ExternalBody::Amend {
                equipment,
                amendment: Amendment {
                    priority: Some(variant % 9),
                    ..Amendment::default()
                },
                declaration: variant.is_multiple_of(2).then(|| {
                    Manifest {
                        goods: vec![GoodsItem {
                            sequence: 1,
                            commodity_code: ["870323", "850760"][usize::from(variant / 4 % 2)].into(),
                            ..GoodsItem::default()
                        }],
                        ..Manifest::default()
                    }
                    .into()
                }),
                replaces: None,
                findings: Vec::new(),
            },
        };
        self.external(variant, body);
    }

    fn adjudicate(&mut self, target: u8, variant: u8) {
        let Some(case) = self.case(target) else { return };
        let ruling = [Ruling::Release, Ruling::Hold, Ruling::Seize][usize::from(variant % 3)];
        let (inspection, reason) = (case.no, "looked at it".to_owned());
        let body = match variant % 8 {
            // The legacy command that version 1 binaries send.
            0 => ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason,
            },
            1 => ExternalBody::Reserve {
                inspection,
                lasts_ms: u64::from(target) * 1000,
            },
            other => ExternalBody::Decide {
                inspection,
                ruling,
                reason,
                // The case version that the officer saw. 0 skips the staleness check.
                facts: CommandNo(0),
                // Whether a single officer decides in an emergency.
                alone: other >= 6,
                salt: [variant; 16],
            },
        };
        self.external(1, body);
    }

    fn lane_evidence(&mut self, lane: LaneId, variant: u8, detail: u8) -> Vec<Evidence> {
        let modalities = lane_spec(lane.0).modalities();
        let mut all = Vec::new();
        for (index, modality) in modalities.into_iter().enumerate() {
            // Occasionally a sensor produces no evidence.
            let sensor_index = u8::try_from(index).unwrap_or(0);
            if variant % 11 == sensor_index {
                continue;
            }
            let device = device(lane.0, modality);
            let last_reading = self.readings.entry(device.clone()).or_insert(0);
            // Occasionally a device replays old readings.
            let from = if detail % 29 == 3 { 0 } else { *last_reading };
            let range = ReadingRange {
                device,
                boot: 1,
                first: from + 1,
                last: from + 5,
            };
            *last_reading = (*last_reading).max(from + 5);
            let captured_ms = self
                .now
                .saturating_sub(if detail.is_multiple_of(13) { 90_000_000 } else { 2000 });
            all.push(evidence(
                modality,
                Some(range),
                captured_ms,
                variant ^ (sensor_index * 37),
                detail,
            ));
        }
        all
    }

    // Fault injection.

    fn resend_earlier_command(&mut self, target: u8, variant: u8) {
        let commands_back = usize::from(target) * (1 + usize::from(variant % 3));
        let count = self.transitions.len();
        if let Some(transition) = self.transitions.get(count.saturating_sub(1 + commands_back)) {
            let body = transition.command.body.clone();
            self.run(body);
        }
    }

    fn send_with_old_epoch(&mut self, target: u8, variant: u8, detail: u8) {
        let Some(case) = self.case(target) else { return };
        let keys = [
            ActorKey::Lane(LaneId(1 + u32::from(variant % 3))),
            ActorKey::Fusion(shard_of(case.no)),
            scheduler(),
        ];
        let key = keys[usize::from(variant % 3)].clone();
        let past_epochs = self.epochs.get(&key).cloned().unwrap_or_default();
        let epoch = past_epochs
            .get(usize::from(detail) % past_epochs.len().max(1))
            .copied()
            .unwrap_or(Epoch::NONE);
        let inspection = case.no;
        let body = match &key {
            ActorKey::Lane(lane) => match detail % 4 {
                0 => ActorBody::StartPass { inspection },
                1 => ActorBody::Claim { inspection },
                2 => ActorBody::Abort {
                    inspection,
                    cause: AbortCause::TimedOut,
                },
                _ => ActorBody::RecordEvidence {
                    inspection,
                    pass: case.passes,
                    evidence: self.lane_evidence(*lane, variant, detail),
                    completes_pass: true,
                },
            },
            ActorKey::Fusion(_) => ActorBody::Profile {
                inspection,
                evidence: evidence(Modality::Manifest, None, self.now, variant, detail),
            },
            _ => ActorBody::Enqueue { inspection },
        };
        let next = self.sequences.entry((key.clone(), epoch)).or_insert(0);
        *next += 1;
        let sequence = Sequence(*next);
        self.run(CommandBody::Actor(ActorCommand {
            key,
            epoch,
            sequence,
            body,
        }));
    }

    /// Either queues a new command for later delivery, or delivers the oldest queued command.
    fn delay_or_deliver(&mut self, target: u8) {
        if target.is_multiple_of(2) && !self.delayed.is_empty() {
            let body = self.delayed.remove(0);
            return self.run(body);
        }
        let Some(case) = self.case(target) else { return };
        let lane = LaneId(1 + u32::from(target % 3));
        let body = ActorBody::Assign {
            inspection: case.no,
            expect: case.version,
            lane,
            lane_epoch: self.epoch(&ActorKey::Lane(lane)),
        };
        let command = self.next_actor_command(scheduler(), body);
        self.delayed.push(CommandBody::Actor(command));
    }

    fn stop_or_restart_node(&mut self, target: u8, variant: u8) {
        let node = NodeId(1 + u64::from(target % 3));
        let boot = self.ledger.node(node).map_or(BootId(0), |node| node.boot);
        match variant % 3 {
            0 => self.node_up(node),
            1 => self.cluster(ClusterCommand::NodeDown { node, boot }),
            _ => self.cluster(ClusterCommand::NodeDown {
                node,
                boot: BootId(u64::from(variant)),
            }),
        }
    }

    fn move_lane_actor(&mut self, target: u8, variant: u8) {
        let key = ActorKey::Lane(LaneId(1 + u32::from(target % 3)));
        let node = NodeId(1 + u64::from(variant % 3));
        let boot = self.ledger.node(node).map_or(BootId(0), |node| node.boot);
        let expect = match target % 4 {
            0 => Epoch(u64::from(variant)),
            _ => self.epoch(&key),
        };
        self.cluster(match variant % 2 {
            0 => ClusterCommand::Place {
                key,
                expect,
                node,
                boot,
            },
            _ => ClusterCommand::HandOver {
                key,
                expect,
                node,
                boot,
            },
        });
    }

    fn abort(&mut self, target: u8, variant: u8) {
        let Some(case) = self.case(target) else { return };
        let lane = case.stage.lane().unwrap_or(LaneId(1 + u32::from(variant % 3)));
        let body = ActorBody::Abort {
            inspection: case.no,
            cause: AbortCause::DeviceLost,
        };
        self.actor(ActorKey::Lane(lane), body);
    }

    fn send_extra_evidence(&mut self, target: u8, variant: u8, detail: u8) {
        let Some(case) = self.case(target) else { return };
        let lane = LaneId(1 + u32::from(variant % 3));
        let body = ActorBody::RecordEvidence {
            inspection: case.no,
            pass: PassNo(u32::from(detail % 3)),
            evidence: self.lane_evidence(lane, variant, detail),
            completes_pass: variant.is_multiple_of(2),
        };
        self.actor(ActorKey::Lane(lane), body);
    }

    fn send_wrong_conclusion(&mut self, target: u8, variant: u8, detail: u8) {
        let Some(case) = self.case(target) else { return };
        let Some((digest, policy)) = self.ledger.policy() else {
            return;
        };
        let mut verdict = self.ledger.compute_verdict(&case, policy);
        let mut evidence = case.evidence_set();
        let mut policy = digest;
        match variant % 4 {
            0 => verdict.tier = [Tier::Release, Tier::Review, Tier::Exam][usize::from(detail % 3)],
            1 => evidence.truncate(usize::from(detail % 3)),
            2 => policy = Digest::of(&[detail]),
            _ => verdict.scores.0[usize::from(detail % 6)] += 1,
        }
        let body = ActorBody::Conclude {
            inspection: case.no,
            policy,
            evidence,
            verdict,
        };
        self.actor(ActorKey::Fusion(shard_of(case.no)), body);
    }

    fn change_lane(&mut self, target: u8, variant: u8) {
        let lane = LaneId(1 + u32::from(target % 4));
        let body = match variant % 5 {
            0 => ExternalBody::CloseLane { lane },
            1 => {
                let mut spec = lane_spec(1 + u32::from(target % 3));
                spec.usual_pass_s = 100 + u32::from(variant);
                ExternalBody::DefineLane(spec)
            }
            _ => ExternalBody::OpenLane { lane },
        };
        self.external(variant, body);
    }

    fn change_policy(&mut self, seed: u8) {
        if seed % 5 == 4 {
            let drifting = self.ledger.drift_charts().drifting();
            let chart = drifting.into_iter().next().unwrap_or(ChartKey::Declarations);
            let reason = "checked with a test source".to_owned();
            self.external(1, ExternalBody::ResetChart { chart, reason });
            return;
        }
        let mut policy = policy(seed % 3);
        if seed % 7 == 3 {
            // The policy may refer to a model that was never added.
            let bytes = [seed % 4; 9];
            if seed.is_multiple_of(2) {
                let model = Model::new(bytes.as_slice()).expect("a model");
                self.external(1, ExternalBody::AddModel(model));
            }
            policy.manifest_models.push(ManifestModel {
                family: ThreatFamily::Undeclared,
                model: Digest::of(&[seed % 4; 9]),
            });
            policy.image_model = (seed % 5 == 1).then(|| Digest::of(&[seed % 3; 9]));
        }
        let adopt = ExternalBody::AdoptPolicy {
            policy: policy.into(),
            reason: format!("because {seed}"),
        };
        self.external(1, adopt);
    }

    fn claim(&mut self, target: u8, variant: u8) {
        let Some(case) = self.case(target) else { return };
        let lane = LaneId(1 + u32::from(variant % 3));
        let inspection = case.no;
        self.actor(ActorKey::Lane(lane), ActorBody::Claim { inspection });
    }

    fn send_arbitrary_command(&mut self, target: u8, variant: u8, detail: u8) {
        match variant % 7 {
            0 => self.external(
                0,
                ExternalBody::Adjudicate {
                    inspection: portcullis_domain::id::InspectionNo(u64::from(target)),
                    ruling: Ruling::Release,
                    reason: String::new(),
                },
            ),
            1 => self.cluster(ClusterCommand::ActivateVersion {
                version: u32::from(detail),
            }),
            // These node ids do not collide with the running nodes.
            3 => self.external(
                0,
                ExternalBody::AddNode {
                    wanted: (detail > 128).then_some(NodeId(40 + u64::from(detail % 4))),
                    // The exclusive lower bound for an allocated node id.
                    above: NodeId(40),
                    incarnation: Incarnation([target % 5; 16]),
                    address: format!("127.0.0.1:{target}"),
                },
            ),
            4 => self.external(
                0,
                ExternalBody::DrainNode {
                    node: NodeId(40 + u64::from(detail % 4)),
                },
            ),
            5 => self.external(
                0,
                ExternalBody::RemoveNode {
                    node: NodeId(40 + u64::from(detail % 8)),
                },
            ),
            2 => self.external(
                1,
                ExternalBody::ReportDeparture {
                    equipment: equipment(target),
                },
            ),
            _ => {
                let body = ActorBody::Assign {
                    inspection: portcullis_domain::id::InspectionNo(u64::from(target)),
                    expect: CommandNo(u64::from(detail)),
                    lane: LaneId(u32::from(variant)),
                    lane_epoch: Epoch(u64::from(detail)),
                };
                let mut command = self.next_actor_command(scheduler(), body);
                // Reuse an earlier sequence number, which may be cached, evicted or unused.
                command.sequence = Sequence(u64::from(detail) % command.sequence.0);
                self.run(CommandBody::Actor(command));
            }
        }
    }
}

fn scheduler() -> ActorKey {
    ActorKey::Scheduler(TerminalId::new("north").expect("a label"))
}

fn equipment(index: u8) -> EquipmentId {
    EquipmentId::new(CONTAINERS[usize::from(index) % CONTAINERS.len()]).expect("an id")
}

fn device(lane: u32, modality: Modality) -> DeviceId {
    DeviceId::new(format!("l{lane}-{modality}")).expect("a label")
}

/// Lane 3 has no weighbridge, so it accepts only empty containers.
fn lane_spec(id: u32) -> LaneSpec {
    let mut modalities = vec![Modality::Radiation, Modality::Ocr];
    if id != 3 {
        modalities.push(Modality::Weighbridge);
    }
    LaneSpec {
        id: LaneId(id),
        terminal: TerminalId::new("north").expect("a label"),
        devices: modalities
            .into_iter()
            .map(|modality| DeviceSpec {
                id: device(id, modality),
                kind: DeviceKind::Sensor(modality),
                public_key: [7; 32],
            })
            .collect(),
        nodes: Vec::new(),
        usual_pass_s: 180,
        scheduled: true,
    }
}

fn policy(variant: u8) -> Policy {
    let mut policy = Policy::initial();
    policy.passes_max = 2 + u32::from(variant);
    policy.name = format!("policy-{variant}");
    if variant == 2 {
        policy.stopping.release_margin = 0;
        policy.stopping.least_samples = 2;
    }
    if variant != 1 {
        let four_eyes = |concluded, ruling| FourEyesRule { concluded, ruling };
        policy.two_officers = vec![
            FourEyesRule::RELEASE_DESPITE_EXAM,
            four_eyes(Tier::Review, Ruling::Release),
            four_eyes(Tier::Review, Ruling::Hold),
            four_eyes(Tier::Exam, Ruling::Seize),
        ];
        policy.watch = Some(sensitive_drift_settings());
        // Rescan a container once a score reaches `from`, and then reduce the review thresholds by `lowers`.
        policy.look_again = Some(RescanPolicy {
            with: Modality::Weighbridge,
            from: -20_000,
            lowers: 2_000,
            makes_up_for: Modality::Nqr,
            wait_s: 60,
        });
    }
    policy
}

/// Returns drift settings that alarm after a few containers, so that short histories include alarms.
fn sensitive_drift_settings() -> DriftBaseline {
    let weight = |modality| WeightBaseline {
        modality,
        low: -2_000,
        high: 2_000,
        mean: -800,
        deviation: 500,
        // The tolls are CUSUM allowances: amounts that a drift chart subtracts for each container.
        rise_toll: 500_000,
        fall_toll: 500_000,
    };
    DriftBaseline {
        shift_permille: 1_000,
        limit: 3_000_000,
        weights: Modality::ALL.map(weight).to_vec(),
        // Baseline rates of outcomes. A chart adds `hit` for a container with the outcome, and subtracts `toll` for any
        // other container.
        shares: vec![ShareBaseline {
            share: Share::Held,
            ppm: 500_000,
            hit: 400_000,
            toll: 700_000,
        }],
        device_tier: Tier::Review,
        port_tier: Tier::Exam,
    }
}

/// Builds evidence whose weights, detection capability, steps and findings are derived from the random bytes `variant`
/// and `detail`.
fn evidence(modality: Modality, readings: Option<ReadingRange>, captured_ms: u64, variant: u8, detail: u8) -> Evidence {
    let ability = match variant % 16 {
        0 => DetectionCapability::Shielded,
        1 | 2 => DetectionCapability::Degraded,
        _ => DetectionCapability::Clear,
    };
    let is_manifest = modality == Modality::Manifest;
    let samples: Vec<u32> = match is_manifest {
        true => vec![0],
        false => (0..1 + u32::from(detail % 4)).map(|i| 1 + i * 3).collect(),
    };
    let steps = samples
        .into_iter()
        .map(|sample| {
            let scale = i32::try_from(sample).unwrap_or(0) + 1;
            let family = ThreatFamily::ALL[usize::from(variant % 6)];
            let family_weight = if detail.is_multiple_of(10) { 2600 } else { -300 };
            Step {
                sample: SampleNo(sample),
                ability,
                weights: Weights([-150 * scale; 6]).with_weight(family, family_weight * scale),
            }
        })
        .collect();
    let findings = match detail % 17 {
        0 => vec![SampleFinding {
            sample: SampleNo(u32::from(!is_manifest)),
            finding: Finding::new(FindingCode::OcrMismatch, "number", "another one"),
        }],
        _ => Vec::new(),
    };
    Evidence {
        modality,
        readings,
        digest: Digest::of(&[variant, detail]),
        interpreter: format!("{modality}/1"),
        score: None,
        gases: Vec::new(),
        captured_at: Timestamp(captured_ms),
        findings,
        steps,
    }
}
