//! Applies commands to a ledger, with the timestamps, request ids, epochs and sequence numbers that they need.

use std::sync::Arc;

use portcullis_domain::command::{
    ActorBody, ActorCommand, ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand,
};
use portcullis_domain::event::Leaf;
use portcullis_domain::evidence::{Evidence, Modality, Weights};
use portcullis_domain::id::{ClusterId, Digest, Epoch, InspectionNo, LaneId, Sequence, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::manifest::Announcement;
use portcullis_domain::outcome::{Answer, Applied, Outcome, Refusal};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::SelectionInputs;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;

use crate::build::{self, parse};
use crate::instruction_check::InstructionCheck;

/// 2026-01-01T00:00:00Z.
const START: Timestamp = Timestamp(1_767_225_600_000);

/// Owns a ledger and sends it commands on behalf of clients, actors and the leader. Nothing runs in the background.
///
/// Each method returns the result of its last command, or the first refusal. Methods that take an inspection number
/// panic if that inspection is not open.
#[derive(Debug)]
pub struct LedgerDriver {
    /// The state after all commands so far.
    pub ledger: Ledger,
    /// The timestamp of the next command.
    pub now: Timestamp,
    /// How far each command advances `now`.
    pub tick_ms: u64,
    /// All commands so far, including refused ones. Empty when [streaming](Self::streaming).
    pub commands: Vec<Command>,
    /// The entries of the decision log, which are the leaves of its Merkle tree. Empty when streaming.
    pub leaves: Vec<Leaf>,
    /// When streaming, the encoded leaves that the caller has not taken yet.
    stream: Option<Vec<Vec<u8>>>,
    command_count: u64,
}

impl Default for LedgerDriver {
    /// Creates an empty ledger whose clock advances by 1 ms per command.
    fn default() -> Self {
        Self {
            ledger: Ledger::new(),
            now: START,
            tick_ms: 1,
            commands: Vec::new(),
            leaves: Vec::new(),
            stream: None,
            command_count: 0,
        }
    }
}

impl LedgerDriver {
    /// Bootstraps a cluster at `version`, with the initial policy and no lanes.
    pub fn at_version(version: Version) -> Self {
        let mut driver = Self::default();
        let started = driver.bootstrap(build::CLUSTER, Policy::initial(), version);
        started.expect("an empty ledger accepts its bootstrap");
        driver
    }

    /// Creates an empty ledger that retains no history, for logs too large for memory. Drain the leaves with
    /// [`Self::take_leaves`].
    pub fn streaming(now: Timestamp, tick_ms: u64) -> Self {
        Self {
            now,
            tick_ms,
            stream: Some(Vec::new()),
            ..Self::default()
        }
    }

    /// When streaming, returns the encoded leaves written since the last call.
    pub fn take_leaves(&mut self) -> Vec<Vec<u8>> {
        self.stream.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Returns the number of commands sent so far, which is usable as a fresh request id or sequence number.
    pub fn commands_sent(&self) -> u64 {
        self.command_count
    }

    /// Timestamps a command and applies it.
    pub fn apply(&mut self, body: CommandBody) -> Result<Applied, Refusal> {
        let command = Command {
            at: self.now,
            traceparent: String::new(),
            body,
        };
        self.now = self.now.plus_millis(self.tick_ms);
        self.command_count += 1;
        if self.stream.is_none() {
            self.commands.push(command.clone());
        }
        let is_checked = cfg!(debug_assertions) && self.stream.is_none() && self.ledger.cluster().is_some();
        let (check, first_leaf) = (
            is_checked.then(|| InstructionCheck::before(&self.ledger)),
            self.leaves.len(),
        );
        let application = self.ledger.apply(command);
        let outcome = application.outcome.clone();
        match &mut self.stream {
            Some(stream) => stream.extend(application.into_entries().map(|entry| entry.bytes)),
            None => self.leaves.extend(application.into_entries().map(|entry| entry.leaf())),
        }
        if let Some(check) = check {
            check.assert_after(&self.ledger, &self.leaves[first_leaf..]);
        }
        match outcome {
            Outcome::Applied(applied) => Ok(applied),
            Outcome::Refused(refusal) => Err(refusal),
        }
    }

    /// Sends a command as the leader.
    pub fn send_as_leader(&mut self, command: ClusterCommand) -> Result<Answer, Refusal> {
        Ok(self.apply(CommandBody::Cluster(command))?.answer)
    }

    /// Sends a new request as `principal`, from the source `test`.
    pub fn send_external(&mut self, principal: &str, body: ExternalBody) -> Result<Answer, Refusal> {
        self.send_external_from("test", principal, body)
    }

    /// Sends a new request as `principal`, from `source`.
    pub fn send_external_from(&mut self, source: &str, principal: &str, body: ExternalBody) -> Result<Answer, Refusal> {
        let command = ExternalCommand {
            source: parse(source),
            request: parse(&self.command_count.to_string()),
            principal: parse(principal),
            body,
        };
        Ok(self.apply(CommandBody::External(command))?.answer)
    }

    /// Sends a command as the actor `key`, under its current epoch.
    pub fn send_as_actor(&mut self, key: ActorKey, body: ActorBody) -> Result<Answer, Refusal> {
        let command = ActorCommand {
            epoch: self.ledger.placement(&key).map_or(Epoch::NONE, |placed| placed.epoch),
            key,
            sequence: Sequence(self.command_count),
            body,
        };
        Ok(self.apply(CommandBody::Actor(command))?.answer)
    }

    /// Bootstraps a single-node cluster and activates `version`.
    pub fn bootstrap(&mut self, cluster: ClusterId, policy: Policy, version: Version) -> Result<(), Refusal> {
        for command in build::bootstrap(cluster, policy) {
            self.send_as_leader(command)?;
        }
        if version > Version::V1 {
            self.send_external("admin", ExternalBody::FinishUpgrade { version })?;
        }
        Ok(())
    }

    /// Defines the lanes, then assigns their actors and the fusion shards (the actors that turn evidence into verdicts)
    /// to the node.
    pub fn install_lanes(&mut self, lanes: impl IntoIterator<Item = LaneSpec>) -> Result<(), Refusal> {
        let mut keys = Vec::new();
        for lane in lanes {
            keys.push(ActorKey::Lane(lane.id));
            self.send_external("admin", ExternalBody::DefineLane(lane))?;
        }
        build::placements(keys).try_for_each(|place| self.send_as_leader(place).map(drop))
    }

    /// Activates a policy, as the principal `analyst`.
    pub fn activate_policy(&mut self, policy: Policy) -> Result<Answer, Refusal> {
        let (policy, reason) = (policy.into(), String::new());
        self.send_external("analyst", ExternalBody::AdoptPolicy { policy, reason })
    }

    /// Logs the initial key for random sampling. `commitment` is the salted hash that refers to the secret key in the
    /// personal data store.
    pub fn set_draw_key(&mut self, key: &SecretKey, commitment: Digest) -> Result<Answer, Refusal> {
        self.send_as_leader(ClusterCommand::SetDrawKey {
            public: key.public(),
            secret: commitment,
            replaces: None,
        })
    }

    /// Returns the open inspection with this number.
    pub fn inspection(&self, no: InspectionNo) -> Arc<Inspection> {
        Arc::clone(self.ledger.inspection(no).expect("the inspection is open"))
    }

    /// Announces a container, as the principal `tos` (terminal operating system), and returns the number of its
    /// inspection.
    pub fn announce(&mut self, announcement: Announcement) -> Result<InspectionNo, Refusal> {
        let equipment = announcement.equipment.clone();
        self.send_external("tos", ExternalBody::Announce(announcement))?;
        let case = self.ledger.open_inspection(&equipment);
        Ok(case.expect("an announced container has an open inspection").no)
    }

    /// Acts as the fusion shard, and records manifest evidence with these weights.
    pub fn record_manifest_weights(&mut self, inspection: InspectionNo, weights: Weights) -> Result<Answer, Refusal> {
        let evidence = build::evidence(Modality::Manifest, self.ledger.now(), weights);
        self.record_manifest_evidence(inspection, evidence)
    }

    /// Records `evidence` for the inspection's current manifest.
    pub fn record_manifest_evidence(
        &mut self,
        inspection: InspectionNo,
        mut evidence: Evidence,
    ) -> Result<Answer, Refusal> {
        evidence.digest = self.inspection(inspection).manifest_digest();
        let shard = ActorKey::Fusion(shard_of(inspection));
        self.send_as_actor(shard, ActorBody::Profile { inspection, evidence })
    }

    /// Acts as the selector, and proposes which controls the container gets, with the proof of its random draw. Skips
    /// the command if it would have no effect.
    pub fn select(
        &mut self,
        inspection: InspectionNo,
        key: &SecretKey,
        mut inputs: SelectionInputs,
    ) -> Result<(), Refusal> {
        let case = self.inspection(inspection);
        inputs.proof = self.ledger.draw_input(&case).map(|input| key.prove(&input));
        if self.ledger.would_select(&case, &inputs) {
            self.send_as_leader(ClusterCommand::Select {
                inspection,
                expect: case.version,
                inputs,
            })?;
        }
        Ok(())
    }

    /// Claims a container for a lane, and starts its pass.
    pub fn start_pass(&mut self, inspection: InspectionNo, lane: LaneId) -> Result<Answer, Refusal> {
        self.send_as_actor(ActorKey::Lane(lane), ActorBody::Claim { inspection })?;
        self.send_as_actor(ActorKey::Lane(lane), ActorBody::StartPass { inspection })
    }

    /// Builds evidence for a new reading from each of the lane's sensors, all with the same weights.
    pub fn sensor_evidence(&self, lane: LaneId, weights: Weights) -> Vec<Evidence> {
        let sensors = self.ledger.lane(lane).expect("the lane is defined").spec.modalities();
        let evidence = sensors.into_iter().map(|modality| Evidence {
            readings: Some(build::reading(lane, modality, self.command_count)),
            ..build::evidence(modality, self.ledger.now(), weights)
        });
        evidence.collect()
    }

    /// Records the evidence of the running pass, and completes it.
    pub fn finish_pass(
        &mut self,
        inspection: InspectionNo,
        lane: LaneId,
        evidence: Vec<Evidence>,
    ) -> Result<Answer, Refusal> {
        let record = ActorBody::RecordEvidence {
            inspection,
            pass: self.inspection(inspection).passes,
            evidence,
            completes_pass: true,
        };
        self.send_as_actor(ActorKey::Lane(lane), record)
    }

    /// Acts as the fusion shard, and concludes the inspection under the active policy.
    pub fn conclude(&mut self, inspection: InspectionNo) -> Result<Answer, Refusal> {
        let (policy, _) = self.ledger.policy().expect("a cluster has a policy");
        self.conclude_under(inspection, policy)
    }

    /// Concludes under the policy with this digest, such as a canary's.
    pub fn conclude_under(&mut self, inspection: InspectionNo, policy: Digest) -> Result<Answer, Refusal> {
        let conclusion = build::conclusion(&self.ledger, &self.inspection(inspection), policy);
        self.send_as_actor(ActorKey::Fusion(shard_of(inspection)), conclusion)
    }
}
