//! Fixtures shared by this crate's tests.

#[path = "../../../../actors/core/domain/tests/domain/golden_events.rs"]
mod golden_events;
mod reconciliation;
mod rollout;
mod scan;
mod targeting;
mod visit;

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::AbortCause;
use portcullis_domain::detail::Detail;
use portcullis_domain::drift::{ChartKey, DriftAlarm, Trend};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{FusionCase, Reason, Verdict, judge};
use portcullis_domain::id::{
    BootId, ClusterId, CommandNo, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, NodeId, PassNo, SampleNo,
    Timestamp,
};
use portcullis_domain::inspection::{Adjudication, Conclusion, Inspection, RecordedEvidence, Ruling, Stage};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::manifest::{Amount, Announcement, Document, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::message::{
    DeviceReason, Envelope, Feature, FromDevice, LaneLoad, Message, PassReport, RefusedReadings, Steer, ToDevice,
};
use portcullis_domain::placement::{ActorKey, Placement};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, BoundingBox, Calibrant, DetectorCounts, DriftSpectrum, EnergyImage,
    FlatFieldCalibration, ImageStrip, IonMobility, Iq, MagneticProfile, MagneticSensor, NqrWaveform, OcrCandidate,
    Polarity, RadiationKind, RadiationSample, Reading, ReadingContent, ReadingHeader, Recognition, RowRange,
    SealReading, SealState, SignedReading, SourceDocument, Spectrum, SwabPurpose, ThreatCategory, ThreatFlag,
    ThreatObject, ThreatReport, TraceAlarm, Weighing,
};
use portcullis_domain::retention::{DeletionRule, Fate};
use portcullis_domain::store_fault::{StoreCondition, StoreFault, StoreKind};

use self::golden_events::golden_events;
pub(crate) use self::reconciliation::reconciliation_events;
pub(crate) use self::rollout::{candidate_events, observe_only_events};
pub(crate) use self::scan::scan_events;
pub(crate) use self::targeting::{SECRET, examined_inspection, selective_policy, targeting_events};
pub(crate) use self::visit::visit_events;
use crate::context::Context;
use crate::device::Hello;
use crate::heartbeat::{Heartbeat, LogPoint, NodeLoad};
use crate::link::{ActorMessage, DeviceOpen, Frame, Hello as LinkHello, Nack, NackReason, TrafficClass};

pub(crate) const PARTY: &str = "Example Trading Ltd";

pub(crate) fn equipment() -> EquipmentId {
    EquipmentId::new("MSKU1234565").unwrap()
}

pub(crate) fn context() -> Context {
    Context {
        source: "tos-1".parse().unwrap(),
        request: "r-1".parse().unwrap(),
        principal: "clerk".parse().unwrap(),
    }
}

pub(crate) fn finding() -> Finding {
    Finding::new(FindingCode::CheckDigitWrong, "equipment_id", "it ends in 7")
}

pub(crate) fn secret_facts() -> Detail {
    portcullis_domain::detail!("backup-failed", cause = SECRET)
}

pub(crate) fn actor_keys() -> Vec<ActorKey> {
    vec![
        ActorKey::Lane(LaneId(3)),
        ActorKey::Fusion(0),
        ActorKey::Fusion(63),
        ActorKey::Scheduler("north".parse().unwrap()),
        ActorKey::Placement,
    ]
}

pub(crate) fn actors() -> Vec<Actor> {
    let Context {
        source,
        request,
        principal,
    } = context();
    vec![
        Actor::External {
            source,
            request,
            principal,
        },
        Actor::Placed {
            key: ActorKey::Fusion(7),
            epoch: Epoch(9),
        },
        Actor::Cluster,
    ]
}

pub(crate) fn placement() -> Placement {
    Placement {
        node: NodeId(2),
        boot: BootId(77),
        epoch: Epoch(5),
        live: true,
    }
}

pub(crate) fn announcement() -> Announcement {
    Announcement {
        equipment: equipment(),
        terminal: "north".parse().unwrap(),
        ready_at: Some(Timestamp(1_000)),
        due_at: Some(Timestamp(2_000)),
        priority: 3,
        manifest: Manifest {
            document: Some(Document {
                digest: Digest::of(b"document"),
                format: "wco-dm/3.6".into(),
                reference: Some("MRN-1".into()),
            }),
            goods: vec![GoodsItem {
                sequence: 1,
                commodity_code: "847130".into(),
                description: "laptops".into(),
                gross_mass_g: Some(1_200_000),
                net_mass_g: Some(1_100_000),
                packages: Some(40),
                origin: "NL".into(),
                amount: Some(Amount {
                    hundredths: 12_345_600,
                    currency: "EUR".into(),
                }),
                dangerous_goods: Some(3480),
            }],
            gross_mass_g: Some(1_200_000),
            tare_mass_g: None,
            size_type: "45G1".into(),
            empty: false,
            dispatch_country: "NL".into(),
            seals: vec!["S-1".into()],
            parties: vec![Party {
                role: PartyRole::Importer,
                identity: Personal::Open {
                    salt: [1; 16],
                    value: PARTY.to_owned(),
                },
            }],
            routing: Default::default(),
        }
        .into(),
        findings: vec![finding()],
    }
}

pub(crate) fn lane_spec() -> LaneSpec {
    LaneSpec {
        id: LaneId(3),
        terminal: "north".parse().unwrap(),
        devices: vec![
            DeviceSpec {
                id: "rpm-3".parse().unwrap(),
                kind: DeviceKind::Sensor(Modality::Radiation),
                public_key: [1; 32],
            },
            DeviceSpec {
                id: "gate-3".parse().unwrap(),
                kind: DeviceKind::Controller,
                public_key: [2; 32],
            },
        ],
        nodes: vec![NodeId(1), NodeId(2)],
        usual_pass_s: 180,
        scheduled: true,
    }
}

pub(crate) fn readings() -> Vec<Reading> {
    let header = ReadingHeader {
        device: "rpm-3".parse().unwrap(),
        boot: 4,
        sequence: 12,
        captured_at: Timestamp(5_000),
        inspection: Some(InspectionNo(9)),
        pass: Some(PassNo(1)),
        equipment: Some(equipment()),
        sample: SampleNo(2),
    };
    let background = ReadingHeader {
        inspection: None,
        pass: None,
        equipment: None,
        sample: SampleNo(0),
        ..header.clone()
    };
    let sample = RadiationSample {
        real_time_us: 100_000,
        detectors: vec![
            DetectorCounts {
                name: "Aa1".to_owned(),
                kind: RadiationKind::Gamma,
                live_time_us: 99_000,
                counts: 321,
                spectrum: Some(Spectrum {
                    calibration_kev: vec![0.0, 2.9, 1e-6],
                    counts: vec![0, 300, 21],
                }),
                windows: Vec::new(),
                description: Default::default(),
            },
            DetectorCounts {
                name: "Na1".to_owned(),
                kind: RadiationKind::Neutron,
                live_time_us: 100_000,
                counts: 0,
                spectrum: None,
                windows: Vec::new(),
                description: Default::default(),
            },
        ],
    };
    let contents = [
        (header.clone(), ReadingContent::Radiation(sample.clone())),
        (background.clone(), ReadingContent::RadiationBackground(sample)),
        (
            header.clone(),
            ReadingContent::Weighing(Weighing {
                gross_mass_kg: 31_000,
                vehicle_mass_kg: Some(14_500),
                sigma_kg: None,
                speed_mm_s: 0,
                axles_kg: vec![7_000, 12_000, 12_000],
            }),
        ),
        (
            header.clone(),
            ReadingContent::Recognition(Recognition {
                candidates: vec![OcrCandidate {
                    text: "MSKU123456?".to_owned(),
                    confidence_permille: 870,
                }],
                seal: Some(SealReading {
                    state: SealState::Broken,
                    candidates: vec![OcrCandidate {
                        text: "SL0012345".to_owned(),
                        confidence_permille: 640,
                    }],
                }),
            }),
        ),
        (
            background,
            ReadingContent::SourceDocument(SourceDocument {
                digest: Digest::of(b"n42"),
                format: "n42-2006".to_owned(),
                findings: vec![finding()],
            }),
        ),
        (
            header.clone(),
            ReadingContent::Nqr(NqrWaveform {
                carrier_hz: 3_410_000,
                sample_rate_hz: 100_000,
                femtovolts_per_count: 250,
                echoes: 2,
                echo_spacing_us: 500,
                window_start_us: 150,
                goods_temperature_mk: Some(297_150),
                quality_factor: 95,
                quality_factor_empty: 120,
                picovolts_per_mole: 900,
                echo_train: vec![
                    Iq { i: 3, q: -4 },
                    Iq {
                        i: i32::MIN,
                        q: i32::MAX,
                    },
                ],
                reference: vec![Iq { i: 0, q: 1 }],
            }),
        ),
        (
            header.clone(),
            ReadingContent::MagneticProfile(MagneticProfile {
                earth_pt: [18_000_000, 1_000_000, -45_000_000],
                box_length_mm: 12_192,
                positions_mm: vec![-1_000, 250, 1_500],
                sensors: vec![MagneticSensor {
                    x_mm: 0,
                    y_mm: -2_200,
                    z_mm: 1_500,
                    noise_pt: 20,
                    field_pt: vec![48_477_000, 48_490_123, i64::MIN],
                }],
            }),
        ),
        (header.clone(), ReadingContent::ImageStrip(image_strip())),
        (header.clone(), ReadingContent::ThreatReport(threat_report())),
        (header, ReadingContent::IonMobility(ion_mobility())),
    ];
    contents.map(|(header, content)| Reading { header, content }).to_vec()
}

fn image_strip() -> ImageStrip {
    ImageStrip {
        first_column: 120,
        columns_planned: Some(1_500),
        width: 2,
        height: 3,
        column_um: 5_000,
        row_um: 5_500,
        container_rows: Some(RowRange { first: 1, end: 3 }),
        energies: vec![
            EnergyImage {
                endpoint_kev: 6_000,
                references: Some(FlatFieldCalibration {
                    dark: vec![100, 101, 102],
                    air: vec![50_000, 50_100, 50_200],
                }),
                pixels: vec![49_000, 1_000, 2_000, 49_001, 1_001, 2_001],
            },
            EnergyImage {
                endpoint_kev: 9_000,
                references: None,
                pixels: vec![60_000, 0, 65_535, 59_999, 1, 2],
            },
        ],
    }
}

fn threat_report() -> ThreatReport {
    ThreatReport {
        maker: "Acme".to_owned(),
        algorithm: "find-it".to_owned(),
        version: "3.1".to_owned(),
        decision: AlarmDecision::Alarm,
        abort: Some("TIME_OUT".to_owned()),
        test_prevalence_ppm: Some(500_000),
        objects: vec![ThreatObject {
            flag: ThreatFlag::Threat,
            category: ThreatCategory::Contraband,
            ability: AbilityAssessment::NoInterference,
            probability_ppm: Some(0),
            bounds: Some(BoundingBox {
                column: 0,
                row: 4,
                width: 10,
                height: 12,
            }),
        }],
    }
}

fn ion_mobility() -> IonMobility {
    IonMobility {
        swab: "swab-17".to_owned(),
        purpose: SwabPurpose::Sample,
        polarity: Polarity::Negative,
        spectrum: Some(DriftSpectrum {
            start_ns: 0,
            step_ns: 20_000,
            intensities: vec![0, 400, 70_000],
            full_scale: Some(1_000_000),
            calibration: vec![portcullis_domain::reading::CalibratedIon {
                substance: "cocaine".to_owned(),
                reduced_mobility: 11_610,
            }],
            calibrant: Some(Calibrant {
                name: "4-nitrobenzonitrile".to_owned(),
                reduced_mobility: 16_520,
                expected_ns: 12_500_000,
            }),
        }),
        alarms: vec![TraceAlarm {
            substance: "RDX".to_owned(),
            channel: "RDX-Cl".to_owned(),
            true_alarm_ppm: None,
            false_alarm_ppm: Some(10_000),
        }],
    }
}

pub(crate) fn hello() -> Hello {
    Hello {
        lane: LaneId(3),
        device: "rpm-3".parse().unwrap(),
        boot: 4,
        home_only: true,
        pass_reports: true,
    }
}

pub(crate) fn messages_from_device() -> Vec<FromDevice> {
    vec![
        FromDevice::Reading(SignedReading {
            body: vec![1, 2],
            signature: vec![3; 64],
        }),
        FromDevice::Arrived { equipment: equipment() },
        FromDevice::PassEnded {
            inspection: InspectionNo(9),
            pass: PassNo(1),
        },
    ]
}

pub(crate) fn messages_to_device() -> Vec<ToDevice> {
    let (inspection, lane_epoch, entry) = (InspectionNo(9), Epoch(5), EntryNo(30));
    vec![
        ToDevice::Welcome { lane_epoch },
        ToDevice::CallUp {
            inspection,
            equipment: equipment(),
            lane_epoch,
            entry,
        },
        ToDevice::Start {
            inspection,
            equipment: equipment(),
            pass: PassNo(1),
            lane_epoch,
        },
        ToDevice::Continue {
            inspection,
            sample: SampleNo(7),
        },
        ToDevice::Stop {
            inspection,
            sample: SampleNo(8),
        },
        ToDevice::Barrier {
            open: true,
            inspection,
            equipment: equipment(),
            lane_epoch,
            entry,
        },
        ToDevice::Refused {
            sequence: 4,
            reason: DeviceReason::SignatureInvalid,
            detail: "sign again".to_owned(),
        },
        ToDevice::PassReport(PassReport {
            inspection,
            pass: PassNo(1),
            broke_off: false,
            taken: 41,
            refused: vec![RefusedReadings {
                reason: DeviceReason::ClockOff,
                count: 2,
                detail: "set the clock".to_owned(),
            }],
            ability: Some(DetectionCapability::Degraded),
            findings: vec![finding()],
        }),
        ToDevice::Detached {
            reason: DeviceReason::LaneMoved,
        },
    ]
}

pub(crate) fn actor_message() -> ActorMessage {
    let feature = Feature {
        lane: LaneId(3),
        lane_epoch: Epoch(5),
        inspection: InspectionNo(9),
        pass: PassNo(1),
        device: "rpm-3".parse().unwrap(),
        modality: Modality::Radiation,
        sample: SampleNo(4),
        ability: DetectionCapability::Degraded,
        weights: Weights([0, 0, 120, 0, 0, -4]),
        last: true,
        sources: 3,
    };
    ActorMessage {
        id: 8,
        ttl: Duration::from_millis(250),
        envelope: Envelope {
            to: ActorKey::Fusion(9),
            to_epoch: Epoch(6),
            from: ActorKey::Lane(LaneId(3)),
            traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".to_owned(),
            message: Message::Feature(feature),
        },
    }
}

pub(crate) fn frames() -> Vec<Frame> {
    let frame_with = |message| {
        let ActorMessage { id, ttl, envelope } = actor_message();
        Frame::Tell(ActorMessage {
            id,
            ttl,
            envelope: Envelope { message, ..envelope },
        })
    };
    let mut frames = vec![
        Frame::Hello(LinkHello {
            cluster: ClusterId([5; 16]),
            node: NodeId(1),
            boot: BootId(77),
            proto_min: 1,
            proto_max: 1,
            applied: CommandNo(40),
            to: NodeId(2),
        }),
        Frame::Tell(actor_message()),
        frame_with(Message::Steer(Steer {
            inspection: InspectionNo(9),
            pass: PassNo(1),
            sample: SampleNo(6),
            stop: true,
        })),
        frame_with(Message::LaneLoad(LaneLoad {
            lane: LaneId(3),
            epoch: Epoch(5),
            live: vec![Modality::Radiation, Modality::Ocr],
            controller: true,
            free_at: Timestamp(9_000),
            pass_s: 170,
        })),
        Frame::Credit {
            class: TrafficClass::Actor,
            count: 64,
        },
        Frame::Credit {
            class: TrafficClass::Device,
            count: 1,
        },
        Frame::DeviceOpen(DeviceOpen {
            attachment: 1,
            lane: LaneId(3),
            lane_epoch: Epoch(5),
            device: "rpm-3".parse().unwrap(),
            boot: 4,
        }),
        Frame::DeviceClose {
            attachment: 1,
            reason: DeviceReason::DeviceGone,
        },
    ];
    frames.extend(
        [
            NackReason::NotHere,
            NackReason::OtherEpoch,
            NackReason::Overloaded,
            NackReason::Expired,
            NackReason::Invalid,
        ]
        .map(|reason| {
            Frame::Nack(Nack {
                id: 8,
                reason,
                epoch: Epoch(7),
            })
        }),
    );
    frames.extend(
        messages_from_device()
            .into_iter()
            .map(|message| Frame::DeviceIn { attachment: 1, message }),
    );
    frames.extend(
        messages_to_device()
            .into_iter()
            .map(|message| Frame::DeviceOut { attachment: 1, message }),
    );
    frames
}

pub(crate) fn heartbeat() -> Heartbeat {
    Heartbeat {
        cluster: ClusterId([5; 16]),
        node: NodeId(1),
        boot: BootId(77),
        applied: CommandNo(40),
        head: LogPoint {
            size: 300,
            root: Digest::of(b"head"),
        },
        checkpoints: vec![LogPoint {
            size: 256,
            root: Digest::of(b"256"),
        }],
        port_time: Timestamp(9_000),
        unix_time_ms: 8_000,
        load: NodeLoad {
            actors: 20,
            devices: 8,
            memory_bytes: 40 << 20,
            disk_free_bytes: 3 << 30,
            disk_bytes: 9 << 30,
            memory_limit_bytes: 2 << 30,
        },
        term: 2,
        leads: true,
        address: "127.0.0.1:7401".to_owned(),
        capacity: 100,
        incarnation: Incarnation([6; 16]),
        version: 1,
        listens_on: "127.0.0.1:7409".to_owned(),
        absent: vec!["lane-3-nqr".parse().unwrap()],
        health: crate::heartbeat::NodeHealth {
            program: "0.3.0".to_owned(),
            not_ready: "no leader is known".to_owned(),
            certificate_expires_ms: Some(1_800_000_000_000),
            readings_lost: 3,
            archive_fails: true,
            failing_tasks: vec!["retention".to_owned()],
            store_faults: vec![StoreFault::new(
                StoreKind::Personal,
                StoreCondition::Unwritable,
                "disk full",
            )],
            lag: crate::heartbeat::StandbyLag {
                log_ms: Some(40),
                personal_ms: Some(90),
                readings_ms: None,
            },
        },
    }
}

fn evidence(modality: Modality, weights: Weights, ability: DetectionCapability) -> Evidence {
    let readings = ReadingRange {
        device: format!("{modality}-3").parse().unwrap(),
        boot: 4,
        first: 1,
        last: 12,
    };
    Evidence {
        modality,
        readings: (modality != Modality::Manifest).then_some(readings),
        digest: Digest::of(b"readings"),
        interpreter: "sample/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: Timestamp(5_000),
        findings: vec![SampleFinding {
            sample: SampleNo(0),
            finding: finding(),
        }],
        steps: vec![
            Step {
                sample: SampleNo(0),
                ability,
                weights: Weights::ZERO,
            },
            Step {
                sample: SampleNo(1),
                ability,
                weights,
            },
        ],
    }
}

pub(crate) fn reasons() -> Vec<Reason> {
    let tier = Tier::Review;
    vec![
        Reason::Score {
            family: ThreatFamily::Nuclear,
            score: 3,
            threshold: -25_000,
            tier,
        },
        Reason::Missing {
            modality: Modality::Ocr,
            tier,
        },
        Reason::NotSeen {
            modality: Modality::Radiation,
            // The sensor's result was inconclusive.
            ability: DetectionCapability::Shielded,
            tier,
        },
        Reason::Stale {
            modality: Modality::Weighbridge,
            age_s: 90_000,
            tier,
        },
        Reason::Found {
            code: FindingCode::NeutronAlarm,
            tier,
        },
        Reason::PassesExhausted { passes: 8 },
        Reason::NothingAgainst,
        Reason::Drifting {
            chart: ChartKey::Declarations,
            tier,
        },
    ]
}

/// Returns an inspection with evidence and a conclusion reached under `policy`.
pub(crate) fn concluded_inspection(policy: &Policy) -> Inspection {
    let manifest = announcement().manifest.sealed();
    let evidence: Vec<Evidence> = vec![
        evidence(
            Modality::Manifest,
            Weights([1_234, 0, 0, 7, 0, 999]),
            DetectionCapability::Clear,
        ),
        evidence(
            Modality::Radiation,
            Weights([0, 0, 33_333, 0, 0, -5]),
            DetectionCapability::Degraded,
        ),
        evidence(
            Modality::Weighbridge,
            Weights([11, 12, 13, 14, 15, 16]),
            DetectionCapability::Clear,
        ),
    ];
    let all: Vec<&Evidence> = evidence.iter().collect();
    let now = Timestamp(6_000);
    let verdict = judge(
        policy,
        &FusionCase {
            manifest: &manifest,
            evidence: &all,
            passes: 1,
            now,
            // No drift alarm is active.
            adrift: &[],
            findings: &[],
        },
    );
    let recorded = evidence
        .into_iter()
        .enumerate()
        .map(|(index, evidence)| RecordedEvidence {
            entry: EntryNo(20),
            pass: PassNo(u32::from(index > 0)),
            at: Timestamp(5_500),
            evidence: evidence.into(),
        });
    Inspection {
        no: InspectionNo(9),
        version: CommandNo(30),
        equipment: equipment(),
        terminal: "north".parse().unwrap(),
        source: "tos-1".parse().unwrap(),
        other_sources: vec!["customs".parse().unwrap()],
        announced_at: Timestamp(1_000),
        ready_at: Timestamp(1_000),
        due_at: None,
        priority: 0,
        manifest,
        findings: vec![finding()],
        stage: Stage::UnderReview,
        passes: PassNo(1),
        pass_epoch: Epoch(5),
        live_passes: Default::default(),
        pass_complete: true,
        evidence: recorded.collect(),
        conclusion: Some(
            Conclusion {
                verdict,
                policy: policy.digest(),
                evidence: vec![0, 1, 2],
                at: now,
                entry: EntryNo(25),
            }
            .into(),
        ),
        adjudications: vec![Adjudication {
            ruling: Ruling::Hold,
            by: "officer-1".parse().unwrap(),
            reason: "seal broken".to_owned(),
            at: Timestamp(7_000),
        }],
        departed_at: None,
        declarations: Vec::new(),
        attention: portcullis_domain::ruling::RulingState::default(),
        second_look: None,
        rollout: Default::default(),
        targeting: portcullis_domain::selection::Targeting::default(),
        visit: Default::default(),
        scans: Vec::new(),
        reports: Vec::new(),
        image_reviews: Vec::new(),
    }
}

/// Returns at least one event of each kind. New kinds are included automatically, because `golden_events` returns the
/// fixtures with which `portcullis-domain` tests the storage format of every kind.
pub(crate) fn events() -> Vec<Event> {
    [
        events_with_json_form(),
        golden_events(),
        event_variations(),
        targeting_events(),
        observe_only_events(),
        candidate_events(),
        crate::webhook::tests::events(),
        visit_events(),
        scan_events(),
        reconciliation_events(),
    ]
    .concat()
}

/// Appends the golden events that match `filter` and whose kinds are missing from `events`.
fn with_golden_events(mut events: Vec<Event>, filter: impl Fn(&Event) -> bool) -> Vec<Event> {
    let kinds = Vec::from_iter(events.iter().map(Event::kind));
    events.extend(
        golden_events()
            .into_iter()
            .filter(|event| filter(event) && !kinds.contains(&event.kind())),
    );
    events
}

/// Returns the inputs for `tests/golden/detail_json.txt`, in file order. Newer kinds have no JSON form, so this list
/// does not grow.
fn events_with_json_form() -> Vec<Event> {
    let policy = Policy::initial();
    let (inspection, lane, node, boot) = (InspectionNo(9), LaneId(3), NodeId(2), BootId(77));
    let radiation_evidence = || {
        evidence(
            Modality::Radiation,
            Weights([1, 2, 3, 4, 5, 6]),
            DetectionCapability::Clear,
        )
    };
    let verdict = Verdict {
        tier: Tier::Review,
        scores: Weights([1, 2, 3, 4, 5, 6]),
        at_sample: SampleNo(6),
        gaps: Vec::new(),
        stopped: true,
        reasons: reasons(),
    };
    let mut announcement = announcement();
    announcement.manifest = announcement.manifest.sealed();
    vec![
        Event::Founded {
            cluster: ClusterId([5; 16]),
            policy: policy.clone().into(),
        },
        Event::NodeUp {
            node,
            boot,
            capacity: 100,
            version: 1,
            aborted: vec![inspection],
        },
        Event::NodeDown {
            node,
            boot,
            aborted: vec![],
        },
        Event::Placed {
            key: ActorKey::Lane(lane),
            epoch: Epoch(5),
            node,
            boot,
            aborted: vec![],
        },
        Event::VersionActivated { version: 2 },
        Event::LaneDefined { spec: lane_spec() },
        Event::LaneOpened { lane },
        Event::LaneClosed { lane },
        Event::PolicyAdded {
            policy: policy.clone().into(),
        },
        Event::ModelAdded {
            model: Digest::of(&[1, 2, 3]),
            size: 3,
        },
        Event::PolicyActivated {
            policy: policy.digest(),
        },
        Event::PolicyAdopted {
            policy: policy.clone().into(),
            reason: "as learned in March".into(),
        },
        Event::Announced {
            inspection,
            announcement,
            findings: vec![finding()],
        },
        Event::AnnouncedAgain {
            inspection,
            equipment: equipment(),
            findings: vec![finding()],
        },
        Event::Profiled {
            inspection,
            evidence: radiation_evidence(),
            queued: true,
        },
        Event::Enqueued { inspection },
        Event::Assigned {
            inspection,
            lane,
            claimed: true,
        },
        Event::PassStarted {
            inspection,
            lane,
            pass: PassNo(1),
        },
        Event::EvidenceRecorded {
            inspection,
            pass: PassNo(1),
            evidence: vec![radiation_evidence()],
            fingerprints: Default::default(),
            completes_pass: true,
        },
        Event::Aborted {
            inspection,
            lane,
            cause: AbortCause::DeviceLost,
        },
        Event::Concluded {
            inspection,
            equipment: equipment(),
            policy: policy.digest(),
            evidence: vec![0, 1],
            verdict,
        },
        Event::EvidenceAfterConclusion {
            inspection,
            evidence: vec![radiation_evidence()],
            reopened: false,
        },
        Event::Adjudicated {
            inspection,
            equipment: equipment(),
            ruling: Ruling::Seize,
            reason: "contraband".to_owned(),
        },
        Event::Departed {
            inspection,
            equipment: equipment(),
        },
        Event::NodeEnrolled {
            node,
            incarnation: Incarnation([6; 16]),
            address: "127.0.0.1:7401".to_owned(),
        },
        Event::NodeDrained { node },
        Event::NodeUndrained { node },
        Event::NodeRemoved { node },
        Event::Restored {
            cluster: ClusterId([6; 16]),
            former: ClusterId([5; 16]),
            size: 9,
            root: policy.digest(),
        },
        Event::DriftAlarmed {
            alarm: DriftAlarm {
                chart: ChartKey::Device("l3-radiation".parse().unwrap()),
                trend: Trend::Falls,
                lane: Some(lane),
                modality: Some(Modality::Radiation),
                after: 2_411,
                run: 312,
                since: Timestamp(5_000),
                inspection,
            },
        },
        Event::ChartReset {
            chart: ChartKey::Declarations,
            lane: None,
            reason: "a new trade lane".to_owned(),
        },
    ]
}

/// Returns events whose optional fields or enum values differ from those in `golden_events`.
fn event_variations() -> Vec<Event> {
    let (inspection, lane, node) = (InspectionNo(9), LaneId(3), NodeId(2));
    vec![
        Event::Ruled {
            inspection,
            equipment: equipment(),
            ruling: Ruling::Release,
            reason: "papers seen".to_owned(),
            first: None,
        },
        Event::AlarmCleared {
            alarm: AlarmKey::Clock(node),
        },
        Event::AlarmAcknowledged {
            alarm: AlarmKey::Lane(lane),
            reason: "a cable".to_owned(),
        },
        Event::AlarmShelved {
            alarm: AlarmKey::Lane(lane),
            until: Timestamp(9_000),
            reason: "the part comes tomorrow".to_owned(),
        },
        Event::ReadingsDeleted {
            fate: Fate::Released,
            rule: DeletionRule::Age { days: 90 },
            until: EntryNo(40),
            inspections: vec![inspection],
            archived: true,
        },
        Event::SessionBegan {
            session: Digest([6; 32]),
            name: "person/ana".parse().unwrap(),
            link: None,
            ends: Timestamp(9_000),
            idle_ms: 1_800_000,
        },
        Event::SessionsEnded {
            name: "person/ana".parse().unwrap(),
            session: Some(Digest([6; 32])),
            reason: "lost telephone".to_owned(),
        },
        Event::LogKeyRetired {
            lost: false,
            reason: "yearly".to_owned(),
        },
        Event::DocumentStored(portcullis_domain::command::StoredDocument {
            digest: Digest([7; 32]),
            names: None,
            inspections: vec![(InspectionNo(9), equipment())],
        }),
    ]
}
