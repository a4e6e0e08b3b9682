//! A simulated terminal: a ledger with four lanes of installed scanners, which receives the commands that gateways and
//! actors would send. A `lane: usize` parameter is an index into [`LANES`].

use std::collections::BTreeMap;

use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ActorBody, ClusterCommand, ExternalBody, ScanCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Evidence, Modality, Weights};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::{Policy, Requirement, Scope, Tier};
use portcullis_domain::scan::{Analysis, ImageSetup, Origin, Scan, ScannerSpec};
use portcullis_domain::selection::SelectionInputs;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_driver::{LedgerDriver, Version, build};
use portcullis_ledger::ScannerState;

pub(super) const LANES: [LaneId; 4] = [LaneId(1), LaneId(2), LaneId(3), LaneId(4)];
const SENSORS: [Modality; 3] = [Modality::Radiation, Modality::Radiography, Modality::Weighbridge];
/// The key for the random selection of containers.
const DRAW_KEY: SecretKey = SecretKey([9; 32]);
const MINUTE_MS: u64 = 60_000;

pub(super) struct Terminal {
    id: TerminalId,
    driver: LedgerDriver,
    start: Timestamp,
    trucks: BTreeMap<InspectionNo, usize>,
    inspections: BTreeMap<usize, InspectionNo>,
}

fn scanner_id(lane: LaneId, sensor: Modality) -> DeviceId {
    build::device_id(lane, DeviceKind::Sensor(sensor))
}

impl Terminal {
    /// Creates a terminal whose policy requires a radiation portal record and an X-ray image of every container.
    pub(super) fn new() -> Result<Self, Refusal> {
        let id: TerminalId = "bench".parse().expect("the name is valid");
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        let required = [Modality::Radiation, Modality::Radiography].map(|modality| Requirement {
            modality,
            scope: Scope::Every,
            degraded_is_enough: true,
            otherwise: Tier::Review,
        });
        driver.activate_policy(Policy {
            required: required.into(),
            ..Policy::initial()
        })?;
        for lane in LANES {
            for sensor in SENSORS {
                let install = ScanCommand::Install {
                    spec: ScannerSpec {
                        id: scanner_id(lane, sensor),
                        terminal: id.clone(),
                        public_key: None,
                        // Never consider the scanner down just because it is idle.
                        quiet_ms: 0,
                    },
                    lane: Some(lane),
                    sensors: vec![sensor],
                    offset_ms: None,
                    window_ms: None,
                };
                driver.send_external("admin", ExternalBody::Scan(install))?;
            }
        }
        for placement_command in build::placements(
            LANES
                .map(ActorKey::Lane)
                .into_iter()
                .chain([ActorKey::Scheduler(id.clone())]),
        ) {
            driver.send_as_leader(placement_command)?;
        }
        Ok(Self {
            id,
            start: driver.now,
            driver,
            trucks: BTreeMap::new(),
            inspections: BTreeMap::new(),
        })
    }

    pub(super) fn set_clock(&mut self, minute: u64) {
        self.driver.now = self.start.plus_millis(minute * MINUTE_MS);
    }

    /// Sends a heartbeat for the lane's X-ray scanner. It is valid for a minute.
    pub(super) fn heartbeat(&mut self, lane: usize) -> Result<(), Refusal> {
        let heartbeat = ClusterCommand::ScannerHeartbeat {
            scanner: scanner_id(LANES[lane], Modality::Radiography),
            valid_ms: MINUTE_MS,
            folder_readable: true,
            delivered_until: Some(self.driver.now),
        };
        self.driver.send_as_leader(heartbeat).map(drop)
    }

    pub(super) fn is_known_down(&self, lane: usize) -> bool {
        let ledger = &self.driver.ledger;
        let scanner = ledger.scanner(&scanner_id(LANES[lane], Modality::Radiography));
        scanner.is_none_or(|scanner| ledger.scanner_state(scanner, self.driver.now) != ScannerState::Ok)
    }

    /// Announces the truck's container, and queues it for a scan.
    pub(super) fn announce(&mut self, truck: usize, due_minute: u64) -> Result<(), Refusal> {
        let equipment = (0..10)
            .filter_map(|digit| format!("BNCU{truck:06}{digit}").parse::<EquipmentId>().ok())
            .find(|number| number.findings().is_empty())
            .expect("one check digit is right");
        let coffee = GoodsItem {
            commodity_code: "090111".into(),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![coffee],
            ..Manifest::default()
        };
        let inspection = self.driver.announce(Announcement {
            due_at: Some(self.start.plus_millis(due_minute * MINUTE_MS)),
            ..build::announcement(equipment, self.id.as_str(), manifest)
        })?;
        self.trucks.insert(inspection, truck);
        self.inspections.insert(truck, inspection);
        self.driver.record_manifest_weights(inspection, Weights::ZERO)?;
        self.driver.select(inspection, &DRAW_KEY, SelectionInputs::default())
    }

    /// Runs the scheduler until it proposes nothing more. Returns each truck whose advice changed, with its new lane.
    pub(super) fn schedule(&mut self) -> Result<Vec<(usize, Option<usize>)>, Refusal> {
        let mut advice = Vec::new();
        loop {
            let ledger = &self.driver.ledger;
            let cases = Vec::from_iter(ledger.inspections_from(InspectionNo(0)).map(AsRef::as_ref));
            let commands = ledger.plan_lanes(&self.id, &cases, Vec::new(), self.driver.now);
            if commands.is_empty() {
                return Ok(advice);
            }
            for command in commands {
                if let ActorBody::Advise { inspection, lane } = &command {
                    advice.push((self.trucks[inspection], LANES.iter().position(|id| Some(*id) == *lane)));
                }
                self.driver
                    .send_as_actor(ActorKey::Scheduler(self.id.clone()), command)?;
            }
        }
    }

    /// Records a clean scan from each device of the lane, concludes the inspection, and reports the truck's departure.
    pub(super) fn scan_and_depart(&mut self, truck: usize, lane: usize) -> Result<(), Refusal> {
        let case = self.driver.inspection(self.inspections[&truck]);
        for sensor in SENSORS {
            let (id, captured_at) = (Digest::of(&to_bytes(&self.driver.commands_sent())), self.driver.now);
            let scan = Scan {
                id,
                revision: id,
                origin: Origin::Scanner {
                    id: scanner_id(LANES[lane], sensor),
                    signed: true,
                },
                clues: Default::default(),
                copy_clues: Default::default(),
                background_rate: None,
                limited_to: None,
                captured_at,
                // The container number as the scanner read it.
                named: case.equipment.clone(),
                position: 0,
                containers: 1,
                setup: ImageSetup::default(),
                fingerprint: None,
                files: Vec::new(),
                record: None,
                names: Vec::new(),
                findings: Vec::new(),
            };
            let evidence = Evidence {
                readings: Some(build::reading(LANES[lane], sensor, 1)),
                ..build::evidence(sensor, captured_at, Weights::ZERO)
            };
            let record = ScanCommand::Record {
                inspection: case.no,
                equipment: case.equipment.clone(),
                scan: scan.into(),
                analysis: Analysis {
                    evidence: vec![evidence],
                    manifest: case.manifest_digest(),
                },
            };
            self.driver.send_external("gateway", ExternalBody::Scan(record))?;
        }
        while let Some(alignment) = self.driver.ledger.alignment_due(LANES[lane], self.driver.now) {
            self.driver.send_as_actor(ActorKey::Lane(LANES[lane]), alignment)?;
        }
        self.driver.conclude(case.no)?;
        let equipment = case.equipment.clone();
        self.driver
            .send_external("tos", ExternalBody::ReportDeparture { equipment })
            .map(drop)
    }
}
