//! Generates the ledger commands that the actors would send for each container, from announcement to departure, without
//! any devices. The caller applies the commands.

use std::collections::BTreeMap;

use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use portcullis_domain::command::{ActorBody, ActorCommand, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Evidence, Modality, ReadingRange, Weights};
use portcullis_domain::id::{Digest, Epoch, LaneId, Principal, RequestId, Sequence, SourceId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

use super::body::IdNamespace;

/// The evidence that the initial policy requires for every laden container.
const SENSORS: [Modality; 3] = [Modality::Radiation, Modality::Weighbridge, Modality::Ocr];

pub(super) fn refusal_error(refusal: Refusal) -> anyhow::Error {
    anyhow!("the ledger refused a step: {refusal}")
}

/// Applies one step of a benchmark. Every step must write to the log, or the benchmark would repeat it for ever.
pub(super) fn apply_step(driver: &mut LedgerDriver, body: CommandBody) -> anyhow::Result<()> {
    let log_size_before = driver.ledger.log().size();
    driver.apply(body).map_err(refusal_error)?;
    ensure!(driver.ledger.log().size() > log_size_before, "a step changed nothing");
    Ok(())
}

/// Generates commands for container visits at a single terminal.
pub(super) struct VisitGenerator {
    namespace: IdNamespace,
    terminal: TerminalId,
    request_count: u64,
    reading_count: u64,
    sequences: BTreeMap<ActorKey, u64>,
    /// Generates raw sensor data for a reading sequence number.
    make_readings: fn(u64) -> Bytes,
}

impl VisitGenerator {
    pub(super) fn new(make_readings: fn(u64) -> Bytes) -> anyhow::Result<Self> {
        Ok(Self {
            namespace: IdNamespace::random(),
            terminal: TerminalId::new("T1")?,
            request_count: 0,
            reading_count: 0,
            sequences: BTreeMap::new(),
            make_readings,
        })
    }

    /// Returns the commands that define lanes 1 to `lanes` and assign every actor to a node.
    pub(super) fn setup_commands(&mut self, lanes: u32) -> anyhow::Result<Vec<CommandBody>> {
        let mut commands = Vec::new();
        for lane in (1..=lanes).map(LaneId) {
            let spec = build::lane(lane, self.terminal.as_str(), &SENSORS);
            commands.push(self.external_command(ExternalBody::DefineLane(spec))?);
        }
        let scheduler = ActorKey::Scheduler(self.terminal.clone());
        let lanes = (1..=lanes).map(|lane| ActorKey::Lane(LaneId(lane)));
        commands.extend(build::placements(lanes.chain([scheduler])).map(CommandBody::Cluster));
        Ok(commands)
    }

    /// Returns the container ID for visit `number`.
    pub(super) fn container(&self, number: u64) -> anyhow::Result<EquipmentId> {
        Ok(EquipmentId::new(std::str::from_utf8(
            &self.namespace.container(number),
        )?)?)
    }

    /// Returns a command that announces a container with default goods.
    pub(super) fn announce(&mut self, equipment: EquipmentId) -> anyhow::Result<CommandBody> {
        let computers = GoodsItem {
            sequence: 1,
            commodity_code: "847130".into(),
            description: "portable computers".into(),
            gross_mass_g: Some(12_000_000),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![computers],
            gross_mass_g: Some(12_000_000),
            ..Manifest::default()
        };
        let announcement = build::announcement(equipment, self.terminal.as_str(), manifest);
        self.external_command(ExternalBody::Announce(announcement))
    }

    /// Returns the next command for a container routed through `lane`, and the raw readings that the command
    /// references.
    pub(super) fn next_command(
        &mut self,
        ledger: &Ledger,
        case: &Inspection,
        lane: LaneId,
        now: Timestamp,
    ) -> anyhow::Result<(CommandBody, Vec<(Digest, Bytes)>)> {
        let inspection = case.no;
        let fusion = ActorKey::Fusion(shard_of(inspection));
        let scheduler = ActorKey::Scheduler(self.terminal.clone());
        let mut raw_readings = Vec::new();
        let body = match case.stage {
            Stage::Announced => {
                let digest = case.manifest_digest();
                let evidence = Evidence {
                    digest,
                    ..self.evidence(lane, Modality::Manifest, now, &mut raw_readings)
                };
                raw_readings.clear();
                self.actor_command(ledger, fusion, ActorBody::Profile { inspection, evidence })
            }
            Stage::Profiled => self.actor_command(ledger, scheduler, ActorBody::Enqueue { inspection }),
            Stage::Queued => {
                let assign = ActorBody::Assign {
                    inspection,
                    expect: case.version,
                    lane,
                    lane_epoch: epoch(ledger, &ActorKey::Lane(lane)),
                };
                self.actor_command(ledger, scheduler, assign)
            }
            Stage::Assigned { lane } => {
                self.actor_command(ledger, ActorKey::Lane(lane), ActorBody::StartPass { inspection })
            }
            Stage::InPass { lane } if !case.pass_complete => {
                let evidence = SENSORS
                    .iter()
                    .map(|modality| self.evidence(lane, *modality, now, &mut raw_readings));
                let record = ActorBody::RecordEvidence {
                    inspection,
                    pass: case.passes,
                    evidence: evidence.collect(),
                    completes_pass: true,
                };
                self.actor_command(ledger, ActorKey::Lane(lane), record)
            }
            Stage::InPass { .. } => {
                let (policy, _) = ledger.policy().context("the cluster has no policy")?;
                self.actor_command(ledger, fusion, build::conclusion(ledger, case, policy))
            }
            Stage::UnderReview | Stage::Held => self.external_command(ExternalBody::Adjudicate {
                inspection,
                ruling: Ruling::Release,
                reason: "looked at it".to_owned(),
            })?,
            Stage::Released | Stage::Observed | Stage::Seized | Stage::Departed | Stage::Withdrawn | Stage::Closed => {
                self.external_command(ExternalBody::ReportDeparture {
                    equipment: case.equipment.clone(),
                })?
            }
        };
        Ok((body, raw_readings))
    }

    fn evidence(
        &mut self,
        lane: LaneId,
        modality: Modality,
        now: Timestamp,
        raw_readings: &mut Vec<(Digest, Bytes)>,
    ) -> Evidence {
        let first_sequence = self.reading_count + 1;
        self.reading_count += 10;
        let content = (self.make_readings)(first_sequence);
        let digest = Digest::of(&content);
        raw_readings.push((digest, content));
        let readings = modality.is_measured().then(|| ReadingRange {
            last: first_sequence + 9,
            ..build::reading(lane, modality, first_sequence)
        });
        Evidence {
            readings,
            digest,
            interpreter: "bench/1".to_owned(),
            ..build::evidence(modality, now, Weights::ZERO)
        }
    }

    /// Wraps `body` in a client command with a new request ID.
    pub(super) fn external_command(&mut self, body: ExternalBody) -> anyhow::Result<CommandBody> {
        self.request_count += 1;
        Ok(CommandBody::External(ExternalCommand {
            source: SourceId::new(self.namespace.source())?,
            request: RequestId::new(IdNamespace::request_id(self.request_count))?,
            principal: Principal::new("bench")?,
            body,
        }))
    }

    fn actor_command(&mut self, ledger: &Ledger, key: ActorKey, body: ActorBody) -> CommandBody {
        let next = self.sequences.entry(key.clone()).or_insert(0);
        *next += 1;
        CommandBody::Actor(ActorCommand {
            epoch: epoch(ledger, &key),
            sequence: Sequence(*next),
            body,
            key,
        })
    }
}

fn epoch(ledger: &Ledger, key: &ActorKey) -> Epoch {
    ledger.placement(key).map_or(Epoch::NONE, |placement| placement.epoch)
}
