//! Test fixture for the checks: a small run that satisfies every invariant, and helpers that inject violations. One container is
//! released and departs; the other is held, then released by an officer.
#![allow(clippy::unwrap_used, reason = "a sample that cannot be made fails its tests")]

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::codec::from_bytes;
use portcullis_domain::command::{ActorBody, CommandBody, ExternalCommand};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::{Evidence as SensorEvidence, Modality, ReadingRange, SampleFinding, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{CommandNo, DeviceId, EntryNo, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::Applied;
use portcullis_domain::placement::ActorKey;
use portcullis_driver::{LedgerDriver, Version, build};
use portcullis_ledger::replica_placement::readings_of;
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{Evidence, Head, Violations};
use crate::history::{BarrierOrder, Moment, Operation, Request, SensorFault, SensorFaultEvent};
use crate::write::CallOutcome;

const START_MS: u64 = 1_767_225_600_000;
const DEPARTED: &str = "MSKU1234565";
const HELD: &str = "CONU1234567";
const LANE: LaneId = LaneId(1);
const SENSORS: [Modality; 3] = [Modality::Radiation, Modality::Weighbridge, Modality::Ocr];

/// The messages of a check's violations.
pub(super) fn messages(found: Violations) -> Vec<String> {
    found.violations.into_iter().map(|violation| violation.what).collect()
}

/// A run that satisfies every invariant.
pub(crate) fn clean_run() -> Evidence {
    let mut port = FixturePort::new();
    let departed = port.announce(DEPARTED);
    let held = port.announce(HELD);
    port.screen(departed, -15_000);
    port.read(DEPARTED);
    port.screen(held, 60_000);
    let request = Request::Adjudicate(pb::AdjudicateRequest {
        context: context("customs", "ruling"),
        inspection: held.0,
        ruling: pb::Ruling::Release.into(),
        reason: "found nothing".to_owned(),
        ..pb::AdjudicateRequest::default()
    });
    port.write(request);
    port.read(DEPARTED);
    let request = Request::ReportDeparture(pb::ReportDepartureRequest {
        context: context("gate", "departure"),
        equipment_id: DEPARTED.to_owned(),
    });
    port.write(request);
    let head = Head {
        node: 1,
        size: port.driver.ledger.log().size(),
        root: port.driver.ledger.log().root(),
    };
    port.evidence.heads.push(head);
    let log = Vec::from_iter(port.driver.leaves.iter().map(Leaf::bytes));
    port.evidence.logs = (1..=3).map(|node| (node, log.clone())).collect();
    let referenced = log.iter().filter_map(|leaf| readings_of(leaf).unwrap());
    port.evidence.readings = referenced
        .flat_map(|(_, digests)| digests)
        .map(|digest| (digest, vec![1, 3]))
        .collect();
    port.evidence
}

/// Returns the clean run with these events appended.
pub(crate) fn run_with_events(events: Vec<Event>) -> Evidence {
    let mut run = clean_run();
    let last = leaf(&run, run.logs[&1].len() - 1).number;
    for (event, offset) in events.into_iter().zip(1..) {
        let leaf = Leaf {
            number: CommandNo(last.0 + offset),
            at: Timestamp(START_MS + 1_000_000),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        for log in run.logs.values_mut() {
            log.push(leaf.bytes());
        }
    }
    run
}

/// Returns the clean run, after applying `change_pieces` to the sensor evidence of the released container. The logged
/// conclusion stays unchanged.
pub(crate) fn run_with_edited_evidence(change_pieces: impl FnOnce(&mut Vec<SensorEvidence>)) -> Evidence {
    let mut run = clean_run();
    edit_event(&mut run, first_entry_of_kind("evidence_recorded"), |event| {
        let Event::EvidenceRecorded { evidence, .. } = event else {
            panic!("expected an evidence entry");
        };
        change_pieces(evidence);
    });
    run
}

/// Changes an event in all logs.
pub(crate) fn edit_event(run: &mut Evidence, entry: usize, change: impl FnOnce(&mut Event)) {
    let mut leaf = leaf(run, entry);
    change(&mut leaf.event);
    for log in run.logs.values_mut() {
        log[entry] = leaf.bytes();
    }
}

/// Inserts an event before entry `before` in all logs.
pub(crate) fn insert_event(run: &mut Evidence, before: u64, event: Event) {
    let before = usize::try_from(before).unwrap();
    let mut leaf = leaf(run, before);
    leaf.actor = Actor::Cluster;
    leaf.event = event;
    for log in run.logs.values_mut() {
        log.insert(before, leaf.bytes());
    }
}

/// Appends an operation to the history.
pub(crate) fn push_operation(run: &mut Evidence, request: Request, outcome: CallOutcome) {
    let last = run.history.operations.last().and_then(|last| last.returned).unwrap();
    let later = |offset: u64| Moment {
        order: last.order + offset,
        at: last.at + Duration::from_millis(offset),
    };
    run.history.operations.push(Operation {
        client: "another".into(),
        node: 1,
        request: Arc::new(request),
        invoked: later(1),
        returned: Some(later(2)),
        limit: Duration::from_secs(3),
        told: outcome,
    });
}

/// The first entry of a kind.
fn first_entry_of_kind(kind: &str) -> usize {
    let run = clean_run();
    (0..run.logs[&1].len())
        .find(|entry| leaf(&run, *entry).event.kind() == kind)
        .unwrap()
}

/// The entry of the first announcement.
pub(crate) fn first_announcement_entry() -> u64 {
    first_entry_of_kind("announced") as u64
}

/// The entry of the first conclusion.
pub(crate) fn first_conclusion_entry() -> usize {
    first_entry_of_kind("concluded")
}

/// The entry of the last acknowledged write.
pub(crate) fn last_write_entry(run: &Evidence) -> u64 {
    run.logs[&1].len() as u64 - 1
}

/// Returns the adjudication's entry number, and its leaf encoded with a different reason.
pub(crate) fn changed_adjudication(run: &Evidence) -> (usize, Vec<u8>) {
    let entry = first_entry_of_kind("adjudicated");
    let mut leaf = leaf(run, entry);
    let Event::Adjudicated { reason, .. } = &mut leaf.event else {
        panic!("expected an adjudication");
    };
    reason.push_str(", they say");
    (entry, leaf.bytes())
}

/// Returns the version and stage that the container `DEPARTED` had right after its announcement.
pub(crate) fn state_after_announcement(run: &Evidence) -> (u64, pb::Stage) {
    (
        leaf(run, first_entry_of_kind("announced")).number.0,
        pb::Stage::Announced,
    )
}

/// An injected fault in a reading that was used to release a container.
pub(crate) fn sensor_fault(run: &Evidence, kind: SensorFault) -> SensorFaultEvent {
    SensorFaultEvent {
        at: run.history.operations[0].invoked,
        device: DeviceId::new("lane-1-radiation").unwrap(),
        inspection: run.history.orders[0].inspection,
        pass: PassNo(1),
        misdeed: kind,
        boot: 7,
        sequence: 4,
        all: false,
    }
}

/// Returns a finding at sample 0, that is, from before the container started to pass through the lane.
pub(crate) fn finding(code: FindingCode) -> SampleFinding {
    SampleFinding {
        sample: SampleNo(0),
        finding: Finding::new(code, "sample", "planted"),
    }
}

/// Whether these are the bytes of a placement.
pub(crate) fn is_placement(bytes: &[u8]) -> bool {
    from_bytes::<Leaf>(bytes).is_ok_and(|leaf| matches!(leaf.event, Event::Placed { .. }))
}

/// A request context.
pub(crate) fn context(source: &str, request: &str) -> Option<pb::RequestContext> {
    Some(pb::RequestContext {
        source: source.to_owned(),
        request_id: request.to_owned(),
        principal: "somebody".to_owned(),
    })
}

fn leaf(run: &Evidence, entry: usize) -> Leaf {
    from_bytes(&run.logs[&1][entry]).unwrap()
}

/// A single-threaded port: a ledger and all its clients.
struct FixturePort {
    driver: LedgerDriver,
    evidence: Evidence,
    order: u64,
    readings: u64,
}

impl FixturePort {
    fn new() -> Self {
        let mut port = Self {
            driver: LedgerDriver::at_version(Version::NEWEST),
            evidence: Evidence::default(),
            order: 0,
            readings: 0,
        };
        port.driver.tick_ms = 1000;
        let lane = portcullis_wire::lane::encode_lane_spec(&build::lane(LANE, "T1", &SENSORS));
        port.write(Request::DefineLane(pb::DefineLaneRequest {
            context: context("operations", "lane"),
            definition: Some(lane),
        }));
        for placement in build::placements([ActorKey::Lane(LANE), scheduler()]) {
            port.driver.send_as_leader(placement).unwrap();
        }
        port
    }

    /// Performs a client's write and records its response.
    fn write(&mut self, request: Request) -> Applied {
        let command = decode_command(&request);
        let invoked = self.next_moment();
        let applied = self.driver.apply(CommandBody::External(command)).unwrap();
        let encoded = Some(portcullis_wire::write::encode_applied(&applied));
        let bytes = match &request {
            Request::Announce(_) => portcullis_wire::write::encode_announce(&applied).encode_to_vec(),
            Request::Adjudicate(_) => pb::AdjudicateResponse {
                applied: encoded,
                awaits_officer: false,
            }
            .encode_to_vec(),
            Request::ReportDeparture(_) => pb::ReportDepartureResponse { applied: encoded }.encode_to_vec(),
            _ => pb::DefineLaneResponse { applied: encoded }.encode_to_vec(),
        };
        self.record_operation(invoked, request, bytes);
        applied
    }

    fn announce(&mut self, equipment: &str) -> InspectionNo {
        let announcement = pb::Announcement {
            equipment_id: equipment.to_owned(),
            terminal: "T1".to_owned(),
            manifest: Some(pb::Manifest {
                goods: vec![pb::GoodsItem {
                    sequence: 1,
                    commodity_code: "180400".to_owned(),
                    ..pb::GoodsItem::default()
                }],
                ..pb::Manifest::default()
            }),
            ..pb::Announcement::default()
        };
        let applied = self.write(Request::Announce(pb::AnnounceRequest {
            context: context("tos-0", equipment),
            announcement: Some(announcement),
        }));
        let (inspection, _) = applied.answer.announced().unwrap();
        inspection
    }

    /// Screens a container from manifest to conclusion and barrier order; every sensor reports `weight` as its weight
    /// of evidence for every threat.
    fn screen(&mut self, inspection: InspectionNo, weight: i32) {
        let lane = ActorKey::Lane(LANE);
        self.driver.record_manifest_weights(inspection, Weights::ZERO).unwrap();
        let lane_epoch = self.driver.ledger.placement(&lane).unwrap().epoch;
        let assign = ActorBody::Assign {
            inspection,
            expect: self.driver.inspection(inspection).version,
            lane: LANE,
            lane_epoch,
        };
        self.driver.send_as_actor(scheduler(), assign).unwrap();
        self.driver
            .send_as_actor(lane, ActorBody::StartPass { inspection })
            .unwrap();
        let evidence = SENSORS.map(|modality| self.sensor_evidence(modality, weight)).to_vec();
        self.driver.finish_pass(inspection, LANE, evidence).unwrap();
        self.driver.conclude(inspection).unwrap();
        let case = self.driver.ledger.inspection(inspection).unwrap();
        let order = BarrierOrder {
            given: Moment::default(),
            node: 1,
            device: DeviceId::new("lane-1-controller").unwrap(),
            lane: LANE,
            epoch: lane_epoch,
            entry: EntryNo(self.driver.leaves.len() as u64 - 1),
            inspection,
            equipment: case.equipment.clone(),
            open: case.stage == Stage::Released,
            obeyed: true,
        };
        let given = self.next_moment();
        self.evidence.history.orders.push(BarrierOrder { given, ..order });
    }

    fn sensor_evidence(&mut self, modality: Modality, weight: i32) -> SensorEvidence {
        self.readings += 10;
        let readings = ReadingRange {
            boot: 7,
            last: self.readings,
            ..build::reading(LANE, modality, self.readings - 10)
        };
        let mut piece = build::evidence(modality, self.driver.now, Weights([weight; 6]));
        (piece.readings, piece.steps[0].sample) = (Some(readings), SampleNo(5));
        piece
    }

    /// A linearizable read of a container.
    fn read(&mut self, equipment: &str) {
        let invoked = self.next_moment();
        let case = self.driver.ledger.open_inspection(&equipment.parse().unwrap()).unwrap();
        let basic = portcullis_wire::inspection::InspectionView::Basic;
        let response = pb::GetInspectionResponse {
            inspection: Some(portcullis_wire::inspection::encode_inspection(
                case,
                None,
                basic,
                self.driver.ledger.now(),
            )),
            read_point: Some(pb::ReadPoint {
                node: 1,
                command_number: self.driver.ledger.last_command_no().0,
                log_size: self.driver.ledger.log().size(),
                linearizable: true,
            }),
            ..pb::GetInspectionResponse::default()
        };
        let target = pb::get_inspection_request::Target::EquipmentId(equipment.to_owned());
        let request = Request::GetInspection(pb::GetInspectionRequest {
            target: Some(target),
            consistency: pb::Consistency::Quorum.into(),
            view: pb::InspectionView::Basic.into(),
        });
        self.record_operation(invoked, request, response.encode_to_vec());
    }

    fn record_operation(&mut self, invoked: Moment, request: Request, response: Vec<u8>) {
        let returned = Some(self.next_moment());
        self.evidence.history.operations.push(Operation {
            client: "somebody".into(),
            node: 1,
            request: Arc::new(request),
            invoked,
            returned,
            limit: Duration::from_secs(3),
            told: CallOutcome::Applied(response),
        });
    }

    fn next_moment(&mut self) -> Moment {
        self.order += 1;
        Moment {
            order: self.order,
            at: Duration::from_millis(self.order),
        }
    }
}

fn scheduler() -> ActorKey {
    ActorKey::Scheduler("T1".parse().unwrap())
}

/// Decodes a request as a node does.
fn decode_command(request: &Request) -> ExternalCommand {
    use portcullis_wire::write;
    let command = match request.clone() {
        Request::Announce(request) => write::decode_announce(request, &[1; 16]),
        Request::Adjudicate(request) => write::decode_adjudicate(request, None),
        Request::ReportDeparture(request) => write::decode_report_departure(request),
        Request::DefineLane(request) => write::decode_define_lane(request),
        other => panic!("{} is not part of a sample", other.kind()),
    };
    command.unwrap()
}
