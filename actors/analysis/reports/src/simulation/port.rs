//! Runs a scenario's containers through the real ledger, by sending the commands that the actors of a healthy cluster
//! would send. This exercises the scan budget and the verifiable random selection (the draw).

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::command::{ClusterCommand, ExternalBody, TargetingCommand};
use portcullis_domain::device_duty::DutyChange;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Evidence, Modality, ReadingRange, ThreatFamily};
use portcullis_domain::examination::{Examination, Find, Method};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, InvalidId, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::policy::{self, Policy, Requirement, Scope, Tier};
use portcullis_domain::retention::Fate;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{Channel, SelectionInputs, SelectionPolicy};
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::Ledger;

use super::traffic::{
    self, Container, EXAMINATION_MINUTES, GroundTruth, LANE_COUNT, RANDOM_EXAMINATION_PPM, RANDOM_SCAN_PPM, RISK_LIMIT,
    has_nqr,
};
use super::{Cargo, Scenario};

const TERMINAL: &str = "T1";
/// The evidence weight of an image for each tier, in milli-decibans. The values are far enough apart that manifest risk
/// never changes the tier.
const IMAGE_WEIGHT: [i32; 3] = [0, 30_000, 60_000];

/// The ledger refused a step of the simulation, which is a bug, or a log entry could not be written.
#[derive(Debug, thiserror::Error)]
#[error("the simulated port cannot continue: {0}")]
pub struct SimulationError(String);

/// The final state of a simulation.
#[derive(Debug)]
pub struct SimulationOutcome {
    /// The ledger of a single-node cluster with node id 1.
    pub ledger: Ledger,
    /// The ground truth.
    pub truth: GroundTruth,
}

pub(super) struct SimulatedPort<'a> {
    pub(super) driver: LedgerDriver,
    key: SecretKey,
    /// Scanned inspections for which no raw readings were generated, with their outcome.
    pub(super) without_readings: Vec<(Fate, InspectionNo)>,
    /// The cargo generator, and the time from which scans get an image. Scans that lead to a find always get one.
    pub(super) cargo: Option<(&'a dyn Cargo, Timestamp)>,
    with_image: BTreeSet<InspectionNo>,
    /// The time at which each lane becomes free.
    lane_free_at: BTreeMap<LaneId, Timestamp>,
    truth: GroundTruth,
    write: &'a mut LeafSink<'a>,
}

/// A callback that receives each encoded log entry (leaf). Returning an error stops the simulation.
pub type LeafSink<'a> = dyn FnMut(Vec<u8>) -> Result<(), Box<dyn std::error::Error + Send + Sync>> + 'a;

impl From<InvalidId> for SimulationError {
    fn from(error: InvalidId) -> Self {
        Self(error.to_string())
    }
}

/// Simulates `scenario` and passes each leaf of the decision log to `write`, in order.
///
/// # Errors
/// Fails if the ledger refuses a step or `write` fails.
pub fn write_log(
    scenario: Scenario,
    cluster: ClusterId,
    write: &mut LeafSink<'_>,
) -> Result<SimulationOutcome, SimulationError> {
    let key = SecretKey(Digest::of(&scenario.seed.to_be_bytes()).0);
    let commitment = Digest::of(&key.0);
    let mut port = SimulatedPort::new(scenario.period.from, key, write);
    port.bootstrap(cluster, (1..=LANE_COUNT).map(LaneId), commitment)?;
    port.run(traffic::containers(scenario))?;
    Ok(SimulationOutcome {
        ledger: port.driver.ledger,
        truth: port.truth,
    })
}

pub(super) fn selective_policy() -> Policy {
    let mut policy = Policy::initial();
    "simulated".clone_into(&mut policy.name);
    for rule in policy
        .families
        .iter_mut()
        .filter(|rule| rule.family == ThreatFamily::Narcotics)
    {
        [rule.review, rule.exam] = [1, 2].map(|tier| rule.prior + IMAGE_WEIGHT[tier] - RISK_LIMIT - 500);
    }
    policy.required = vec![Requirement {
        modality: Modality::Radiography,
        scope: Scope::Every,
        degraded_is_enough: true,
        otherwise: Tier::Review,
    }];
    policy.selection = Some(SelectionPolicy {
        random_scan_ppm: RANDOM_SCAN_PPM,
        random_examination_ppm: RANDOM_EXAMINATION_PPM,
        ..SelectionPolicy::with_budget(100_000)
    });
    policy
}

fn sensors(lane: LaneId) -> &'static [Modality] {
    &[Modality::Radiography, Modality::Nqr][..1 + usize::from(has_nqr(lane))]
}

/// Returns a container number with owner code SIM and an ISO 6346 check digit. Numbers repeat after a million
/// containers.
fn equipment_id(number: u64) -> Result<EquipmentId, InvalidId> {
    let serial = format!("{:06}", number % 1_000_000);
    let character_values = [30, 19, 24, 32]
        .into_iter()
        .chain(serial.bytes().map(|digit| u32::from(digit - b'0')));
    let sum: u32 = character_values.enumerate().map(|(place, value)| value << place).sum();
    EquipmentId::new(&format!("SIMU{serial}{}", sum % 11 % 10))
}

impl<'a> SimulatedPort<'a> {
    pub(super) fn new(now: Timestamp, key: SecretKey, write: &'a mut LeafSink<'a>) -> Self {
        Self {
            driver: LedgerDriver::streaming(now, 0),
            key,
            without_readings: Vec::new(),
            cargo: None,
            with_image: BTreeSet::new(),
            lane_free_at: BTreeMap::new(),
            truth: GroundTruth::default(),
            write,
        }
    }

    /// Simulates each container from announcement to departure.
    pub(super) fn run(&mut self, containers: impl Iterator<Item = Container>) -> Result<(), SimulationError> {
        let mut arrivals = containers.peekable();
        let mut waiting = BTreeMap::<(Timestamp, u64), Container>::new();
        loop {
            let due = waiting.keys().next().map(|(at, _)| *at);
            let announced = arrivals.next_if(|next| due.is_none_or(|due| next.announced_at < due));
            let next = announced.map(|arrival| ((arrival.announced_at, arrival.number), arrival));
            let Some(((at, number), container)) = next.or_else(|| waiting.pop_first()) else {
                return Ok(());
            };
            self.driver.now = self.driver.now.max(at);
            if let Some(delay_ms) = self.step(&container)? {
                waiting.insert((self.driver.now.plus_millis(delay_ms), number), container);
            }
        }
    }

    /// Bootstraps the cluster with its lanes, policy and draw key. `key_commitment` is the digest that the log records
    /// in place of the secret key.
    pub(super) fn bootstrap(
        &mut self,
        cluster: ClusterId,
        lanes: impl Iterator<Item = LaneId>,
        key_commitment: Digest,
    ) -> Result<(), SimulationError> {
        let public_key = self
            .cargo
            .map_or_else(|| self.key.public(), |(cargo, _)| cargo.scanner_key());
        let lanes = lanes.map(|lane| {
            let mut spec = build::lane(lane, TERMINAL, sensors(lane));
            spec.devices
                .iter_mut()
                .for_each(|device| device.public_key = public_key);
            spec
        });
        let key = self.key.clone();
        self.run_and_write(|driver| driver.bootstrap(cluster, Policy::initial(), Version::V3))?;
        self.run_and_write(|driver| driver.install_lanes(lanes))?;
        let (policy, reason) = (selective_policy().into(), "simulation".to_owned());
        self.send_external("analyst", ExternalBody::AdoptPolicy { policy, reason })?;
        self.run_and_write(|driver| driver.set_draw_key(&key, key_commitment))
    }

    /// A pass with a stored image has no other evidence.
    pub(super) fn make_passive_sensors_optional(&mut self) -> Result<(), SimulationError> {
        let ledger = &self.driver.ledger;
        let devices = ledger.lanes().flat_map(|(lane, _)| ledger.measuring_devices(lane));
        for device in Vec::from_iter(devices.filter(|device| device.sensors != [Modality::Radiography])) {
            let command = TargetingCommand::ChangeDeviceDuty {
                device: device.id,
                change: DutyChange::MakeOptional,
                reason: "simulation".to_owned(),
            };
            self.send_external("analyst", ExternalBody::Targeting(command))?;
        }
        Ok(())
    }

    /// Advances a container by one step. Returns the delay until its next step in milliseconds, or `None` once it has
    /// departed.
    fn step(&mut self, container: &Container) -> Result<Option<u64>, SimulationError> {
        let equipment = equipment_id(container.number)?;
        let current_case = |port: &Self| {
            port.driver
                .ledger
                .open_inspection(&equipment)
                .cloned()
                .ok_or_else(|| SimulationError(format!("{equipment} is not open")))
        };
        match self.driver.ledger.open_inspection(&equipment).cloned() {
            None => {
                self.announce(container, equipment.clone())?;
                self.select(container, current_case(self)?.no)?;
                let selected = current_case(self)?;
                if container.referred && selected.stage == Stage::Released {
                    let refer = TargetingCommand::Refer {
                        inspection: selected.no,
                        channel: Channel::Scan,
                        reason: "a hunch".to_owned(),
                    };
                    self.send_external(container.officer, ExternalBody::Targeting(refer))?;
                }
            }
            Some(case) => match case.stage {
                Stage::Queued => {
                    let free_at = self.lane_free_at.entry(container.lane).or_default();
                    if *free_at > self.driver.now {
                        return Ok(Some(free_at.millis_since(self.driver.now)));
                    }
                    *free_at = self.driver.now.plus_millis(container.pass_ms + 1);
                    self.run_and_write(|driver| driver.start_pass(case.no, container.lane))?;
                }
                Stage::InPass { .. } => self.scan(container, &case)?,
                _ => self.adjudicate(container, &case)?,
            },
        }
        let case = current_case(self)?;
        Ok(Some(match case.stage {
            Stage::Queued => container.wait_ms,
            Stage::InPass { .. } => container.pass_ms,
            Stage::Held if will_be_examined(container, &case) => container.examine_ms,
            Stage::Held | Stage::UnderReview => container.review_ms,
            _ => {
                let drawn = case
                    .targeting
                    .selection
                    .as_ref()
                    .and_then(|selection| selection.drawn_channel());
                self.truth.add(
                    container,
                    case.conclusion.is_some(),
                    drawn == Some(Channel::Examination),
                );
                if case.conclusion.is_some() && !self.with_image.remove(&case.no) {
                    self.without_readings.push((Fate::of(&case), case.no));
                }
                self.depart(&case)?;
                return Ok(None);
            }
        }))
    }

    fn announce(&mut self, container: &Container, equipment: EquipmentId) -> Result<(), SimulationError> {
        let goods = GoodsItem {
            sequence: 1,
            commodity_code: format!("{:04}10", container.heading).into(),
            description: "Simulated history".into(),
            origin: container.origin.into(),
            gross_mass_g: Some(12_000_000),
            ..GoodsItem::default()
        };
        let manifest = Manifest {
            goods: vec![goods],
            dispatch_country: container.origin.into(),
            ..Manifest::default()
        };
        let manifest = self
            .cargo
            .map_or(manifest, |(cargo, _)| cargo.manifest(container.number));
        let announcement = build::announcement(equipment, TERMINAL, manifest);
        self.send_external("terminal", ExternalBody::Announce(announcement))
    }

    /// Submits the manifest's risk evidence and runs selection.
    fn select(&mut self, container: &Container, inspection: InspectionNo) -> Result<(), SimulationError> {
        let inputs = SelectionInputs {
            history: policy::TraderHistory {
                visits: container.trader_visits,
                ..Default::default()
            },
            ..SelectionInputs::default()
        };
        let (key, evidence) = (self.key.clone(), self.evidence(Modality::Manifest, container.risk));
        self.run_and_write(|driver| driver.record_manifest_evidence(inspection, evidence))?;
        self.run_and_write(|driver| driver.select(inspection, &key, inputs))
    }

    fn scan(&mut self, container: &Container, case: &Inspection) -> Result<(), SimulationError> {
        let (lane, inspection) = (container.lane, case.no);
        let weight = match container.tier {
            Tier::Release => IMAGE_WEIGHT[0],
            Tier::Review => IMAGE_WEIGHT[1],
            Tier::Exam => IMAGE_WEIGHT[2],
        };
        let sensor_evidence = |sensor: &Modality| Evidence {
            readings: Some(ReadingRange {
                boot: self.driver.commands_sent(),
                ..build::reading(lane, *sensor, 1)
            }),
            ..self.evidence(*sensor, if *sensor == Modality::Nqr { 0 } else { weight })
        };
        let mut evidence: Vec<_> = sensors(lane).iter().map(sensor_evidence).collect();
        let (will_have_find, mut mark) = (container.threat && will_be_examined(container, case), None);
        // Cleared scans are reused as practice images, so do not generate an image for a missed threat.
        if let Some((cargo, _)) = self
            .cargo
            .filter(|(_, images_from)| will_have_find || (self.driver.now >= *images_from && !container.threat))
        {
            // Only the X-ray has raw readings to store.
            evidence.truncate(1);
            mark = cargo.scan(container.number, will_have_find, case, &mut evidence[0]);
            self.with_image.insert(inspection);
        }
        self.run_and_write(|driver| driver.finish_pass(inspection, lane, evidence))?;
        self.run_and_write(|driver| driver.conclude(inspection))?;
        self.complete_image_review(
            will_have_find || (container.opened && container.tier > Tier::Release),
            mark,
        )
    }

    fn adjudicate(&mut self, container: &Container, case: &Inspection) -> Result<(), SimulationError> {
        let (inspection, is_examined) = (case.no, will_be_examined(container, case));
        let ruling = match case.stage {
            Stage::UnderReview if is_examined => Ruling::Hold,
            Stage::Held if is_examined => {
                let find = container.threat.then(|| match self.cargo {
                    Some((cargo, _)) => cargo.find(container.number),
                    None => Find {
                        family: ThreatFamily::Narcotics,
                        goods: "cocaine".to_owned(),
                        quantity: None,
                        value: None,
                        hiding_place: String::new(),
                        subcategory: None,
                    },
                });
                let examination = Examination {
                    method: Method::Full,
                    examined_at: None,
                    minutes: Some(EXAMINATION_MINUTES),
                    finds: Vec::from_iter(find),
                    new_seal: String::new(),
                    notes: None,
                    charges: None,
                };
                let record = TargetingCommand::RecordExamination {
                    inspection,
                    examination,
                    correction: None,
                    closed: None,
                };
                self.send_external(container.officer, ExternalBody::Targeting(record))?;
                if container.threat {
                    Ruling::Seize
                } else {
                    Ruling::Release
                }
            }
            _ => Ruling::Release,
        };
        let reason = match ruling {
            Ruling::Hold => "The image does not match the declared goods",
            Ruling::Seize => "Narcotics found at the examination",
            Ruling::Release if is_examined => "Examined, nothing found",
            Ruling::Release => "The declared goods explain the image",
        };
        self.send_external(
            container.officer,
            ExternalBody::Adjudicate {
                inspection,
                ruling,
                reason: reason.to_owned(),
            },
        )
    }

    fn depart(&mut self, case: &Inspection) -> Result<(), SimulationError> {
        if case.stage == Stage::Seized {
            self.send_external(
                "supervisor",
                ExternalBody::AuthorizeRemoval {
                    inspection: case.no,
                    reason: "to the warehouse".to_owned(),
                },
            )?;
        }
        self.send_external(
            "terminal",
            ExternalBody::ReportDeparture {
                equipment: case.equipment.clone(),
            },
        )
    }

    fn evidence(&self, modality: Modality, weight: i32) -> Evidence {
        Evidence {
            digest: Digest::of(&self.driver.commands_sent().to_be_bytes()),
            interpreter: "simulated/1".to_owned(),
            ..build::evidence(modality, self.driver.now, build::narcotics_weights(weight))
        }
    }

    pub(super) fn send_cluster_command(&mut self, command: ClusterCommand) -> Result<(), SimulationError> {
        self.run_and_write(|driver| driver.send_as_leader(command))
    }

    pub(super) fn send_external(&mut self, principal: &str, body: ExternalBody) -> Result<(), SimulationError> {
        self.run_and_write(|driver| driver.send_external_from(principal, principal, body))
    }

    /// Runs one step, and writes its leaves.
    fn run_and_write<T>(
        &mut self,
        step: impl FnOnce(&mut LedgerDriver) -> Result<T, Refusal>,
    ) -> Result<(), SimulationError> {
        step(&mut self.driver).map_err(|refusal| SimulationError(format!("{refusal:?}")))?;
        let mut leaves = self.driver.take_leaves().into_iter();
        leaves.try_for_each(|leaf| (self.write)(leaf).map_err(|error| SimulationError(error.to_string())))
    }
}

fn will_be_examined(container: &Container, case: &Inspection) -> bool {
    container.opened || case.targeting.examination_due
}
