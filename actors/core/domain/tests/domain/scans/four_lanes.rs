//! A terminal with four lanes, each with an X-ray scanner, a radiation portal and a weighbridge. Decisions must not
//! depend on how the devices deliver their data. The same tests therefore run with live devices, which
//! connect over gRPC, with devices that write files, and with both kinds on one lane.

mod checks;
mod due_devices;
mod failed_checks;
mod inbox;
mod joining;
mod manifests;
mod other_number;
mod outages;
mod portal_backgrounds;
mod routine_operations;
mod scheduling;
mod several_passes;
mod transports;
mod trial;
mod vehicles;
mod waivers;

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use portcullis_domain::detail;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality::{Ocr, Radiation, Radiography, Weighbridge};
use portcullis_domain::evidence::{SampleFinding, ThreatFamily, Weights};
use portcullis_domain::id::{DeviceId, Epoch, LaneId, SampleNo};
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::image_review::ImageVerdict::{self, Clear, Suspicious, Unreadable};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::instruction::Instruction;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::placement::shard_of;
use portcullis_domain::policy::{CERTAIN_PPM, FindingRule, Policy};
use portcullis_domain::scan::placeholder_number;
use portcullis_domain::schedule::CandidateLane;
use portcullis_ledger::RecordTask;

use super::*;

const TERMINAL: &str = "east";
const LANES: [LaneId; 4] = [LaneId(11), LaneId(12), LaneId(13), LaneId(14)];
const LANE: LaneId = LANES[0];
const SENSORS: [Modality; 3] = [Radiation, Radiography, Weighbridge];
const PAINTED_NUMBER: &str = "MSKU1234565";
const MINUTE_MS: u64 = 60_000;
/// A record without a container number is joined (matched) to a container only after a time window has passed. This
/// wait is slightly longer than the default window.
const JOIN_WAIT_MS: u64 = 31_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Transport {
    Live,
    Files,
    /// The portal attaches over gRPC, and the other devices write files.
    Mixed,
}

impl Transport {
    fn is_live(self, sensor: Modality) -> bool {
        self == Self::Live || (self == Self::Mixed && sensor == Radiation)
    }
}

/// A truck's simulated cargo and sensor faults. The default is compliant cargo.
#[derive(Debug, Clone, Copy, Default)]
struct Load {
    /// The image's weight of evidence, if it shows something.
    image_weight: Option<i32>,
    has_radiation_source: bool,
    is_overweight: bool,
    /// The weighed minus the declared mass, if the weighbridge reports that they differ.
    excess_kg: Option<i32>,
    is_opaque: bool,
    /// The X-ray scanner delivers a defective image.
    is_image_defective: bool,
    /// The portal measures gamma rays that any declaration of goods explains.
    is_naturally_radioactive: bool,
    /// An alarm that the device adds to its record.
    vendor_alarm: Option<FindingCode>,
    clues: Option<portcullis_domain::scan::VehicleClues>,
    /// The sensor that records nothing.
    failed_sensor: Option<Modality>,
    /// What the X-ray scanner's camera reads in turn, where the number should be [`PAINTED_NUMBER`].
    camera_reads: &'static [&'static str],
}

struct Site {
    port: Port,
    transport: Transport,
    /// The sensors and load of each scan, in place of real files or readings.
    loads: BTreeMap<Digest, (Vec<Modality>, Load)>,
    /// Whether records stay in the inbox until [`Self::drain_inboxes`].
    lanes_are_stalled: bool,
    /// Earlier records with the same licence plate as the next submitted record.
    same_plate: Vec<Digest>,
    /// Whether portals and weighbridges write container numbers.
    all_records_numbered: bool,
}

impl Deref for Site {
    type Target = Port;

    fn deref(&self) -> &Port {
        &self.port
    }
}

impl DerefMut for Site {
    fn deref_mut(&mut self) -> &mut Port {
        &mut self.port
    }
}

fn scanner_name(lane: LaneId, sensor: Modality) -> DeviceId {
    format!("{sensor}-{}", lane.0).parse().unwrap()
}

/// A container number with a valid check digit.
fn container(serial: usize) -> String {
    let mut numbers = (0..10).map(|digit| format!("TSTU{serial:06}{digit}"));
    numbers.find(|number| id(number).findings().is_empty()).unwrap()
}

impl Site {
    /// Creates a site whose policy requires the X-ray and the portal, and sends every image to an analyst.
    fn new(transport: Transport) -> Self {
        Self::at_version(Version::NEWEST, transport)
    }

    fn at_version(version: Version, transport: Transport) -> Self {
        let mut site = Self {
            port: port(version, None),
            transport,
            loads: BTreeMap::new(),
            lanes_are_stalled: false,
            same_plate: Vec::new(),
            all_records_numbered: false,
        };
        let (live, file_based): (Vec<_>, Vec<_>) = SENSORS.into_iter().partition(|sensor| transport.is_live(*sensor));
        for lane in LANES {
            if !live.is_empty() {
                site.external("admin", ExternalBody::DefineLane(build::lane(lane, TERMINAL, &live)))
                    .unwrap();
            }
            file_based.iter().for_each(|sensor| site.install(lane, *sensor));
        }
        for key in LANES.map(ActorKey::Lane).into_iter().chain([Self::scheduler()]) {
            let (expect, node, boot) = (Epoch::NONE, build::NODE, build::BOOT);
            site.cluster(ClusterCommand::Place {
                key,
                expect,
                node,
                boot,
            })
            .unwrap();
        }
        site.change_policy(|site_policy| {
            site_policy.required = policy(None).required;
            site_policy.maximum_ages.clear();
            site_policy.findings.push(FindingRule {
                code: FindingCode::MassOverDeclared,
                tier: Tier::Review,
            });
            site_policy.image_review = Some(ImageReviewPolicy {
                share_ppm: CERTAIN_PPM,
                ..ImageReviewPolicy::default()
            });
        });
        site
    }

    /// Creates a site with file-based devices and no image review.
    fn without_image_review() -> Self {
        let mut site = Self::new(Transport::Files);
        site.change_policy(|policy| policy.image_review = None);
        site
    }

    fn scheduler() -> ActorKey {
        ActorKey::Scheduler(TERMINAL.parse().unwrap())
    }

    fn install(&mut self, lane: LaneId, sensor: Modality) {
        let spec = ScannerSpec {
            id: scanner_name(lane, sensor),
            terminal: TERMINAL.parse().unwrap(),
            public_key: None,
            // Disables the alarm for an idle scanner.
            quiet_ms: 0,
        };
        command(
            self,
            ScanCommand::Install {
                spec,
                lane: Some(lane),
                sensors: vec![sensor],
                offset_ms: None,
                window_ms: None,
            },
        );
    }

    fn change_duty(&mut self, sensor: Modality, change: DutyChange) {
        let devices = LANES.into_iter().flat_map(|lane| self.ledger.measuring_devices(lane));
        for device in Vec::from_iter(devices.filter(|device| device.sensors == [sensor])) {
            change_duty(self, device.id, change);
        }
    }

    fn make_optional(&mut self, sensor: Modality) {
        self.change_duty(sensor, DutyChange::MakeOptional);
    }

    fn change_policy(&mut self, change: impl FnOnce(&mut Policy)) {
        let mut policy = Policy::clone(self.ledger.policy().unwrap().1);
        change(&mut policy);
        self.adopt(policy);
    }

    /// Sets the scan budget to zero, and lets released containers leave while their images are still being reviewed.
    fn enable_gate_scanning(&mut self) {
        self.change_policy(|policy| {
            policy.selection = Some(SelectionPolicy::with_budget(0));
            policy.image_review.as_mut().unwrap().drive_on = true;
        });
    }

    fn declare_default_cargo(&mut self, container: &str) {
        self.declare(container, cuscar(container, "090111", 12));
    }

    fn declare(&mut self, container: &str, manifest: Manifest) {
        let announcement = build::announcement(id(container), TERMINAL, manifest);
        self.external("tos", ExternalBody::Announce(announcement)).unwrap();
        self.run_actors();
    }

    /// Simulates an interpreter's evidence for a load. Excess mass is detectable only if goods are declared.
    fn evidence(&self, sensor: Modality, load: Load, is_declared: bool) -> Evidence {
        let (weights, code) = match sensor {
            Radiography => (build::narcotics_weights(load.image_weight.unwrap_or(CLEAN)), None),
            Radiation if load.has_radiation_source => (
                Weights::ZERO.with_weight(ThreatFamily::Nuclear, CONTRABAND),
                Some(FindingCode::GammaAlarm),
            ),
            Radiation if load.is_naturally_radioactive && is_declared => {
                (Weights::ZERO, Some(FindingCode::NaturalExplained))
            }
            Radiation if load.is_naturally_radioactive => (Weights::ZERO, Some(FindingCode::GammaUnexplained)),
            Weighbridge if load.is_overweight && is_declared => (Weights::ZERO, Some(FindingCode::MassOverDeclared)),
            _ => (Weights::ZERO, None),
        };
        let mut evidence = Evidence {
            readings: Some(build::reading(LANE, sensor, self.commands_sent())),
            findings: Vec::from_iter(code.map(|code| SampleFinding {
                sample: SampleNo(1),
                finding: Finding::new(code, "load", ""),
            })),
            ..build::evidence(sensor, self.ledger.now(), weights)
        };
        for &read in load.camera_reads.iter().filter(|_| sensor == Radiography) {
            let announced = PAINTED_NUMBER;
            let (code, detail) = match read == announced {
                true => (
                    FindingCode::OcrUncertain,
                    detail!("ocr-reads-disagree", read, announced),
                ),
                false => (
                    FindingCode::OcrMismatch,
                    detail!("ocr-number-differs", read, announced, difference = ""),
                ),
            };
            evidence.findings.push(SampleFinding {
                sample: SampleNo(1),
                finding: Finding::typed(code, "ocr", detail),
            });
        }
        if let Some(excess_kg) = load.excess_kg.filter(|_| sensor == Weighbridge && is_declared) {
            evidence.findings.push(SampleFinding {
                sample: SampleNo(1),
                finding: failed_checks::mass_finding(excess_kg),
            });
        }
        if sensor == Radiography && load.is_opaque {
            let share = detail!("image-not-penetrated", percent = 32_u32);
            evidence.findings.push(SampleFinding {
                sample: SampleNo(1),
                finding: Finding::typed(FindingCode::NotPenetrated, "image", share),
            });
            (evidence.steps[0].ability, evidence.steps[0].weights) = (DetectionCapability::Shielded, Weights::ZERO);
        }
        if sensor == Radiography && load.is_image_defective {
            let field = if self.transport.is_live(sensor) {
                "image_strip"
            } else {
                "file"
            };
            let finding = Finding::new(FindingCode::ImageUnusable, field, "it is truncated");
            evidence.findings.push(SampleFinding {
                sample: SampleNo(1),
                finding,
            });
            (evidence.steps[0].ability, evidence.digest) = (DetectionCapability::Shielded, Digest([0xde; 32]));
        }
        evidence
    }

    fn analysis(&self, no: InspectionNo, scan: &Scan) -> Analysis {
        let (case, (sensors, load)) = (
            self.ledger.inspection(no),
            self.loads.get(&scan.id).unwrap_or_else(|| &self.loads[&scan.revision]),
        );
        let recorded = case
            .and_then(|case| Some(case.scan_evidence(case.scan(scan.id)?)))
            .unwrap_or_default();
        let evidence = sensors.iter().map(|&sensor| {
            let simulated = Evidence {
                captured_at: scan.captured_at,
                readings: Some(build::reading(LANE, sensor, 1)),
                ..self.evidence(sensor, *load, case.is_none_or(|case| !case.lacks_goods_declaration()))
            };
            match recorded
                .iter()
                .find(|item| item.modality == sensor && scan.origin.scanner().is_none())
            {
                Some(recorded) => Evidence {
                    readings: recorded.readings.clone(),
                    digest: recorded.digest,
                    ..simulated
                },
                None => simulated,
            }
        });
        Analysis {
            evidence: evidence.collect(),
            manifest: case.map_or(Digest([0; 32]), |case| case.manifest_digest()),
        }
    }

    /// Submits a new record from a device on [`LANE`].
    fn write_record(&mut self, sensor: Modality, numbers: &[&str], captured_at: Timestamp, load: Load) -> Scan {
        self.write_record_on(LANE, sensor, numbers, captured_at, load)
    }

    fn write_record_on(
        &mut self,
        lane: LaneId,
        sensor: Modality,
        numbers: &[&str],
        captured_at: Timestamp,
        load: Load,
    ) -> Scan {
        let id = Digest::of(&to_bytes(&self.commands_sent()));
        self.loads.insert(id, (vec![sensor], load));
        let scan = Scan {
            id,
            revision: id,
            origin: Origin::Scanner {
                id: scanner_name(lane, sensor),
                signed: true,
            },
            captured_at,
            named: placeholder_number(id, 0),
            fingerprint: None,
            findings: Vec::from_iter(
                (sensor == Radiography && load.is_image_defective)
                    .then(|| Finding::new(FindingCode::ScanUnreadable, "file 1", "it is truncated"))
                    .or(load.vendor_alarm.map(|code| Finding::new(code, "record", ""))),
            ),
            clues: load.clues.unwrap_or_default(),
            ..scan_record(self, 0, CONTAINER)
        };
        self.submit(&scan, numbers);
        scan
    }

    /// Processes a submitted record as a node and then the lane would.
    fn submit(&mut self, scan: &Scan, numbers: &[&str]) {
        let mut named = Vec::from_iter(numbers.iter().map(|number| id(number)));
        named.extend(numbers.is_empty().then(|| placeholder_number(scan.id, 0)));
        for (position, number) in (0..).zip(&named) {
            let scan = Scan {
                named: number.clone(),
                position,
                containers: named.len() as u8,
                ..scan.clone()
            };
            let (inspection, equipment) =
                match self
                    .ledger
                    .scan_target((scan.id, scan.revision), position, number, scan.captured_at)
                {
                    ScanTarget::Recorded(..) => continue,
                    ScanTarget::Visit(no, equipment) => (no, equipment),
                    ScanTarget::Unannounced(equipment) => {
                        let scanner = scan.origin.scanner().unwrap().clone();
                        command(
                            self,
                            ScanCommand::OpenVisit {
                                scanner,
                                equipment: equipment.clone(),
                            },
                        );
                        (self.case(equipment.as_str()).no, equipment)
                    }
                };
            let (numbers, same_plate) = (named.clone(), self.same_plate.clone());
            command(
                self,
                ScanCommand::Receive {
                    inspection,
                    equipment,
                    scan: scan.into(),
                    numbers,
                    same_plate,
                },
            );
        }
        self.same_plate.clear();
        if !self.lanes_are_stalled {
            self.drain_inboxes();
        }
    }

    fn drain_inboxes(&mut self) {
        while let Some(lane) = self.ledger.lanes_with_records().min() {
            if let Some(equipment) = self.ledger.visit_to_open(lane).cloned() {
                self.actor(ActorKey::Lane(lane), ActorBody::OpenVisit { equipment })
                    .unwrap();
            }
            let task = self.ledger.records_to_interpret(lane).next().unwrap();
            self.interpret(lane, task).unwrap();
            align(self, lane);
        }
    }

    fn interpret(&mut self, lane: LaneId, task: RecordTask) -> Result<(), RefusalReason> {
        let (inspection, analysis) = (task.inspection, self.analysis(task.inspection, &task.scan));
        let scan = task.scan.into();
        self.actor(
            ActorKey::Lane(lane),
            ActorBody::RecordPass {
                inspection,
                scan,
                analysis,
            },
        )
        .map(drop)
    }

    fn record_scan_on(&mut self, inspection: InspectionNo, container: &str, scan: Scan) {
        let (analysis, scan) = (self.analysis(inspection, &scan), Arc::new(scan));
        command(
            self,
            ScanCommand::Record {
                inspection,
                equipment: id(container),
                scan,
                analysis,
            },
        );
    }

    /// An officer assigns the first scan of one visit to another.
    fn reassign_first_scan(&mut self, from: &str, to: &str) {
        let (source, target) = (self.case(from), self.case(to));
        let scan = &source.scans[0].scan;
        self.record_scan_on(target.no, to, Scan::clone(scan));
        command(
            self,
            ScanCommand::Detach {
                inspection: source.no,
                equipment: id(from),
                scan: scan.id,
            },
        );
    }

    fn drive(&mut self, container: &str) {
        self.drive_with(&[container], Load::default());
    }

    /// Drives a truck through [`LANE`] two minutes after the previous truck, and waits until its records are joined.
    fn drive_with(&mut self, containers: &[&str], load: Load) {
        self.advance(2 * MINUTE_MS);
        let (now, transport) = (self.ledger.now(), self.transport);
        let sensors = SENSORS.into_iter().filter(|sensor| load.failed_sensor != Some(*sensor));
        let (live, file_based): (Vec<_>, Vec<_>) = sensors.partition(|sensor| transport.is_live(*sensor));
        if transport != Transport::Files {
            let equipment = id(containers[0]);
            if self.ledger.open_inspection(&equipment).is_none() {
                self.actor(ActorKey::Lane(LANE), ActorBody::OpenVisit { equipment })
                    .unwrap();
            }
            let case = self.case(containers[0]);
            let (inspection, evidence) = (
                case.no,
                Vec::from_iter(
                    live.iter()
                        .map(|sensor| self.evidence(*sensor, load, !case.lacks_goods_declaration())),
                ),
            );
            if self.ledger.accepts_repeat_pass(&case) {
                let repeat = ActorBody::RecordEvidence {
                    inspection,
                    pass: case.next_scan_pass(),
                    evidence,
                    completes_pass: true,
                };
                self.actor(ActorKey::Lane(LANE), repeat).unwrap();
                let scan = self.case(containers[0]).scans[case.scans.len()].scan.id;
                self.loads.insert(scan, (live, load));
            } else {
                self.start_pass(inspection, LANE).unwrap();
                self.finish_pass(inspection, LANE, evidence).unwrap();
            }
        }
        for sensor in file_based {
            self.run_actors();
            let has_numbers = sensor == Radiography || self.all_records_numbered;
            self.write_record(sensor, if has_numbers { containers } else { &[] }, now, load);
        }
        self.run_actors();
        self.advance(JOIN_WAIT_MS);
    }

    fn advance(&mut self, ms: u64) {
        self.wait(ms);
        self.run_actors();
    }

    fn open_cases(&self) -> Vec<Arc<Inspection>> {
        self.ledger.inspections_from(InspectionNo(0)).cloned().collect()
    }

    /// Simulates the pending work of the lanes, the fusion shards and the leader.
    fn run_actors(&mut self) {
        self.run_each_actor();
        // A reanalysis can change what a lane has aligned.
        while LANES.iter().any(|lane| self.ledger.has_unaligned_record(*lane)) {
            self.run_each_actor();
        }
    }

    fn run_each_actor(&mut self) {
        for lane in LANES {
            align(self, lane);
            while let Some(join) = self.ledger.joins_due(lane, self.now).into_iter().next() {
                self.interpret(lane, join).unwrap();
                align(self, lane);
            }
        }
        for case in self.open_cases() {
            if self.ledger.is_ready_to_complete_rescan(&case, self.now) {
                let body = ActorBody::CompleteRescan { inspection: case.no };
                self.actor(ActorKey::Fusion(shard_of(case.no)), body).unwrap();
            }
        }
        for case in self
            .open_cases()
            .into_iter()
            .filter(|case| case.is_waiting() || case.stage.lane().is_some())
        {
            let (inspection, container) = (case.no, case.equipment.as_str());
            self.profile(container);
            while let Some(recorded_scan) = self.case(container).scan_to_reanalyse() {
                let (scan, analysis) = (recorded_scan.scan.id, self.analysis(inspection, &recorded_scan.scan));
                self.actor(
                    ActorKey::Fusion(shard_of(inspection)),
                    ActorBody::ReanalyseScan {
                        inspection,
                        scan,
                        analysis,
                    },
                )
                .unwrap();
            }
            self.profile_and_select(container);
            let (case, ledger) = (self.case(container), &self.ledger);
            if !ledger.is_ready_to_conclude(&case, self.now) {
                continue;
            }
            let (policy, active_policy) = ledger.policy().unwrap();
            let verdict = ledger.compute_verdict(&case, active_policy);
            if ledger.required_rescan(&case, active_policy, &verdict).is_some() {
                self.actor(
                    ActorKey::Fusion(shard_of(inspection)),
                    ActorBody::LookAgain {
                        inspection,
                        policy,
                        verdict,
                    },
                )
                .unwrap();
            } else {
                self.conclude(inspection).unwrap();
            }
        }
    }

    /// Runs the scheduler until it proposes no more commands.
    fn schedule(&mut self) {
        loop {
            let open = LANES
                .iter()
                .filter_map(|id| self.ledger.lane(*id))
                .filter(|lane| lane.open);
            let live = open
                .filter(|lane| !lane.spec.devices.is_empty())
                .map(|lane| CandidateLane {
                    lane: lane.spec.id,
                    epoch: self.ledger.placement(&ActorKey::Lane(lane.spec.id)).unwrap().epoch,
                    // The modalities that the lane can measure.
                    can: lane.spec.modalities(),
                    free_at: self.now,
                    pass_s: lane.spec.usual_pass_s,
                    slot_free: lane.next.is_none(),
                    closures: Vec::new(),
                });
            let cases = self.ledger.inspections_from(InspectionNo(0)).map(AsRef::as_ref);
            let commands = self.ledger.plan_lanes(
                &TERMINAL.parse().unwrap(),
                &Vec::from_iter(cases),
                live.collect(),
                self.now,
            );
            if commands.is_empty() {
                return;
            }
            for command in commands {
                self.actor(Self::scheduler(), command).unwrap();
            }
        }
    }

    fn set_lane_open(&mut self, lane: LaneId, open: bool) {
        self.external(
            "ana",
            ExternalBody::SwitchLane {
                lane,
                open,
                reason: "maintenance".to_owned(),
            },
        )
        .unwrap();
    }

    /// Sends the heartbeat in which a device's gateway reports that it has delivered every record up to
    /// `delivered_until`.
    fn heartbeat(&mut self, lane: LaneId, sensor: Modality, delivered_until: Timestamp) {
        let heartbeat = ClusterCommand::ScannerHeartbeat {
            scanner: scanner_name(lane, sensor),
            valid_ms: MINUTE_MS,
            folder_readable: true,
            delivered_until: Some(delivered_until),
        };
        self.cluster(heartbeat).unwrap();
    }

    fn review_image(&mut self, verdict: ImageVerdict) {
        image_review::read_image(self, verdict);
    }

    fn instruction(&self, container: &str) -> Option<Instruction> {
        self.ledger.instruction(&self.case(container), self.now)
    }

    fn may_leave(&self, container: &str) -> bool {
        self.instruction(container) == Some(Instruction::Leave)
    }

    /// Returns the sensors used by the conclusion, in the order of [`SENSORS`].
    fn conclusion_sensors(&self, container: &str) -> Vec<Modality> {
        let case = self.case(container);
        let evidence = case.evidence_at(&case.conclusion.as_ref().unwrap().evidence);
        Vec::from_iter(
            SENSORS
                .into_iter()
                .filter(|sensor| evidence.iter().any(|item| item.modality == *sensor)),
        )
    }

    /// Returns the container's clearance updates sent to the terminal, without consecutive duplicates. `true` means
    /// that the container may leave.
    fn clearances(&self, container: &str) -> Vec<bool> {
        let container_leaves = self
            .leaves
            .iter()
            .filter(|leaf| leaf.event.subjects().equipment == Some(id(container)));
        let mut updates = Vec::from_iter(container_leaves.filter_map(|leaf| leaf.event.clearance_change()));
        updates.dedup();
        updates
    }

    fn cases_awaiting_officer(&self) -> Vec<String> {
        let cases = self.open_cases().into_iter();
        let stopped = cases.filter(|case| self.ledger.awaits_officer(case, self.now));
        stopped.map(|case| case.equipment.to_string()).collect()
    }

    /// Asserts that no case and no alarm is left for an officer.
    #[track_caller]
    fn assert_no_officer_work(&mut self) {
        let mut active_alarms = alarms(self);
        // The shared fixture has this idle scanner at another terminal.
        active_alarms.retain(|alarm| alarm != "scanner:north-1");
        assert_eq!((self.cases_awaiting_officer(), active_alarms), (Vec::new(), Vec::new()));
    }
}

/// Runs `scenario` on a fresh site for each transport, and checks the logs.
fn for_each_transport(transports: &[Transport], scenario: impl Fn(&mut Site)) {
    for &transport in transports {
        eprintln!("{transport:?}");
        let mut site = Site::new(transport);
        scenario(&mut site);
        site.assert_consistent();
    }
}

const ALL_TRANSPORTS: &[Transport] = &[Transport::Live, Transport::Files, Transport::Mixed];
/// For scenarios that a live pass cannot express, because it always covers exactly one correctly identified container.
const FILES_ONLY: &[Transport] = &[Transport::Files];

/// A splitmix64 generator.
struct Random(u64);

impl Random {
    fn within(&mut self, range: std::ops::Range<i64>) -> i64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        range.start + ((mixed ^ (mixed >> 31)) % range.end.abs_diff(range.start)) as i64
    }

    /// Samples the gap between two trucks, modelled on a real portal: 2 % under 30 s, 15 % under a minute, and a median
    /// of about 100 s.
    fn gap_ms(&mut self) -> i64 {
        match self.within(0..100) {
            0..2 => self.within(10_000..30_000),
            2..15 => self.within(30_000..60_000),
            15..50 => self.within(60_000..100_000),
            _ => self.within(100_000..300_000),
        }
    }
}
