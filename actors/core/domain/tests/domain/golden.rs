//! Pins encodings in `tests/golden/`: a leaf (an entry of the decision log) for every kind of event, a command of every
//! kind, and a small snapshot.
//!
//! The decision log is permanent, so these bytes must never change: a new field needs a new variant or version byte.
//! For an intentional change (before the first release), `PORTCULLIS_BLESS=1 cargo test -p portcullis-domain golden`
//! regenerates the files.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::PathBuf;

use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::{Canonical, CodecError, from_bytes, to_bytes};
use portcullis_domain::command::{
    AbortCause, ActorBody, ActorCommand, ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand,
};
use portcullis_domain::drift::{ChartKey, DriftAlarm, Trend};
use portcullis_domain::drill::DrillVerdict;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Amendment, Event, Leaf};
use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{
    BootId, ClusterId, CommandNo, DeviceId, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, NodeId, PassNo,
    Principal, RequestId, SampleNo, Sequence, SourceId, TerminalId, Timestamp,
};
use portcullis_domain::inspection::{Adjudication, Ruling};
use portcullis_domain::job::{JobChange, JobSpec};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::manifest::{Amount, Announcement, Document, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_domain::model::Model;
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::{
    CalibrationPoint, Coefficient, DriftBaseline, EarlyStopping, FamilyRule, FindingRule, ManifestModel, MaximumAge,
    Policy, Requirement, Scope, Share, ShareBaseline, Tier, WeightBaseline,
};
use portcullis_domain::retention::{DeletionRule, Fate, Retention};
use portcullis_domain::ruling::FirstRuling;
use portcullis_domain::session::Login;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;

use crate::golden_events::golden_events;

const AT: Timestamp = Timestamp(1_767_225_600_000);
const INSPECTION: InspectionNo = InspectionNo(70);
const LANE: LaneId = LaneId(3);
const CLUSTER: ClusterId = ClusterId([0xc1; 16]);
const INCARNATION: Incarnation = Incarnation([0xf1; 16]);

// Sample values. They cover both `Some` and `None` and use non-empty lists, so that every field appears in the
// encoding.

fn equipment() -> EquipmentId {
    EquipmentId::new("MSKU1234565").expect("an id")
}

fn device(name: &str) -> DeviceId {
    DeviceId::new(name).expect("a label")
}

fn finding(code: FindingCode) -> Finding {
    Finding::new(code, "field", "what was found")
}

/// Returns a sample policy. It does not use `Policy::initial`, so that tuning that policy does not change the golden
/// bytes.
fn policy() -> Policy {
    let scopes = [Scope::Every, Scope::Laden, Scope::Commodity("8703".to_owned())];
    Policy {
        name: "golden".to_owned(),
        algorithm: 1,
        coefficients: vec![Coefficient {
            modality: Modality::Radiation,
            permille: 1000,
        }],
        families: ThreatFamily::ALL
            .into_iter()
            .map(|family| FamilyRule {
                family,
                prior: -30_000,
                review: -10_000,
                exam: 5000,
            })
            .collect(),
        required: scopes
            .into_iter()
            .map(|scope| Requirement {
                modality: Modality::Radiation,
                scope,
                degraded_is_enough: true,
                otherwise: Tier::Review,
            })
            .collect(),
        findings: vec![FindingRule {
            code: FindingCode::NeutronAlarm,
            tier: Tier::Exam,
        }],
        maximum_ages: vec![MaximumAge {
            modality: Modality::Radiation,
            seconds: 86_400,
        }],
        stopping: EarlyStopping {
            least_samples: 5,
            release_margin: 12_000,
            exam_margin: 6000,
        },
        passes_max: 8,
        calibration: vec![CalibrationPoint { score: 0, ppm: 500_000 }],
        watch: Some(drift_baseline()),
        manifest_models: vec![ManifestModel {
            family: ThreatFamily::Narcotics,
            model: model().digest(),
        }],
        two_officers: vec![],
        image_model: None,
        // No automatic rescans.
        look_again: None,
        exchange_rates: None,
        sensor_kinds: Vec::new(),
        custom_families: Vec::new(),
        gases: Vec::new(),
        differences: Vec::new(),
        image_review: None,
        selection: None,
    }
}

fn model() -> Model {
    Model::new([1, 2, 3].as_slice()).expect("a model")
}

fn drift_baseline() -> DriftBaseline {
    DriftBaseline {
        shift_permille: 250,
        limit: 14_150_000,
        weights: vec![WeightBaseline {
            modality: Modality::Radiation,
            low: -9_000,
            high: 3_000,
            mean: -3_000,
            deviation: 1_500,
            // The tolls are CUSUM allowances: amounts that a drift chart subtracts for each container.
            rise_toll: 31_250,
            fall_toll: 31_300,
        }],
        // Baseline rates of outcomes. A chart adds `hit` for a container with the outcome, and subtracts `toll` for any
        // other container.
        shares: vec![ShareBaseline {
            share: Share::Unseen,
            ppm: 10_000,
            hit: 405_465,
            toll: 5_063,
        }],
        device_tier: Tier::Review,
        port_tier: Tier::Release,
    }
}

fn alarm() -> DriftAlarm {
    DriftAlarm {
        chart: ChartKey::Device(device("l3-radiation")),
        trend: Trend::Falls,
        lane: Some(LANE),
        modality: Some(Modality::Radiation),
        // The chart had observed 2,411 containers, 312 of them since its sum was last zero.
        after: 2_411,
        run: 312,
        since: AT,
        inspection: INSPECTION,
    }
}

fn lane_spec() -> LaneSpec {
    let sensor = |name: &str, modality| DeviceSpec {
        id: device(name),
        kind: DeviceKind::Sensor(modality),
        public_key: [0xab; 32],
    };
    LaneSpec {
        id: LANE,
        terminal: TerminalId::new("north").expect("a label"),
        devices: vec![
            sensor("l3-radiation", Modality::Radiation),
            DeviceSpec {
                id: device("l3-control"),
                kind: DeviceKind::Controller,
                public_key: [0xcd; 32],
            },
        ],
        nodes: vec![NodeId(1)],
        usual_pass_s: 180,
        scheduled: true,
    }
}

fn announcement() -> Announcement {
    Announcement {
        equipment: equipment(),
        terminal: TerminalId::new("north").expect("a label"),
        ready_at: Some(AT),
        due_at: None,
        priority: 2,
        manifest: Manifest {
            routing: Default::default(),
            document: Some(Document {
                digest: Digest([0xd0; 32]),
                format: "wco-dm/3.6".into(),
                reference: Some("26GB0001".into()),
            }),
            goods: vec![GoodsItem {
                sequence: 1,
                commodity_code: "870323".into(),
                description: "Cars, zwölf".into(),
                gross_mass_g: Some(12_000_000),
                net_mass_g: None,
                packages: Some(12),
                origin: "DE".into(),
                amount: Some(Amount {
                    hundredths: 12_345_600,
                    currency: "EUR".into(),
                }),
                dangerous_goods: Some(3166),
            }],
            gross_mass_g: Some(14_000_000),
            tare_mass_g: None,
            size_type: "45G1".into(),
            empty: false,
            dispatch_country: "DE".into(),
            seals: vec!["SEAL1".into()],
            parties: vec![Party {
                role: PartyRole::Importer,
                identity: Personal::Open {
                    salt: [0x5a; 16],
                    value: "Example Trading".to_owned(),
                },
            }],
        }
        .into(),
        findings: vec![finding(FindingCode::MassMissing)],
    }
}

fn manifest_evidence() -> Evidence {
    Evidence {
        modality: Modality::Manifest,
        readings: None,
        digest: Digest([0xd0; 32]),
        interpreter: "manifest-risk/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: AT,
        findings: Vec::new(),
        steps: vec![Step {
            sample: SampleNo(0),
            ability: DetectionCapability::Clear,
            weights: Weights([1500, 0, 0, 0, 0, -500]),
        }],
    }
}

fn radiation_evidence(first: u64) -> Evidence {
    Evidence {
        modality: Modality::Radiation,
        readings: Some(ReadingRange {
            device: device("l3-radiation"),
            boot: 2,
            first,
            last: first + 9,
        }),
        digest: Digest([0xd1; 32]),
        interpreter: "radiation-gross/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: AT,
        findings: vec![SampleFinding {
            sample: SampleNo(3),
            finding: finding(FindingCode::BackgroundSuppressed),
        }],
        steps: vec![
            Step {
                sample: SampleNo(1),
                ability: DetectionCapability::Degraded,
                weights: Weights([0, 0, -700, 0, 0, 0]),
            },
            Step {
                sample: SampleNo(3),
                ability: DetectionCapability::Shielded,
                weights: Weights([0, 0, 700, 0, 0, 0]),
            },
        ],
    }
}

/// Returns a verdict with every kind of reason.
fn verdict() -> Verdict {
    let tier = Tier::Review;
    Verdict {
        tier: Tier::Exam,
        scores: Weights([-24_000, -37_000, -11_000, -30_000, -33_000, -17_000]),
        at_sample: SampleNo(9),
        gaps: Vec::new(),
        stopped: true,
        reasons: vec![
            Reason::Score {
                family: ThreatFamily::Nuclear,
                score: -11_000,
                threshold: -12_000,
                tier: Tier::Exam,
            },
            Reason::PassesExhausted { passes: 8 },
            Reason::Missing {
                modality: Modality::Ocr,
                tier,
            },
            Reason::NotSeen {
                modality: Modality::Radiation,
                ability: DetectionCapability::Shielded,
                tier,
            },
            Reason::Stale {
                modality: Modality::Weighbridge,
                age_s: 86_401,
                tier,
            },
            Reason::Found {
                code: FindingCode::OcrMismatch,
                tier,
            },
            Reason::NothingAgainst,
            Reason::Drifting {
                chart: ChartKey::Share(Share::Held),
                tier,
            },
        ],
    }
}

fn lane_key() -> ActorKey {
    ActorKey::Lane(LANE)
}

fn scheduler_key() -> ActorKey {
    ActorKey::Scheduler(TerminalId::new("north").expect("a label"))
}

/// Returns one event of every kind that no other test pins. Add new events at the end, because `leaves` chooses the
/// actor of each leaf by the event's index.
///
/// The tests of `portcullis-wire` read their sample events from the golden files.
fn events() -> Vec<Event> {
    let (inspection, lane, aborted) = (INSPECTION, LANE, vec![INSPECTION]);
    let (node, boot) = (NodeId(1), BootId(101));
    vec![
        Event::Founded {
            cluster: CLUSTER,
            policy: policy().into(),
        },
        Event::NodeUp {
            node,
            boot,
            capacity: 100,
            version: 1,
            aborted: aborted.clone(),
        },
        Event::NodeDown {
            node,
            boot,
            aborted: aborted.clone(),
        },
        Event::Placed {
            key: scheduler_key(),
            epoch: Epoch(5),
            node,
            boot,
            aborted,
        },
        Event::VersionActivated { version: 2 },
        Event::LaneDefined { spec: lane_spec() },
        Event::LaneOpened { lane },
        Event::LaneClosed { lane },
        Event::PolicyAdded {
            policy: policy().into(),
        },
        Event::PolicyActivated {
            policy: Digest([0xe0; 32]),
        },
        Event::Announced {
            inspection,
            announcement: Announcement {
                manifest: announcement().manifest.sealed(),
                ..announcement()
            },
            findings: vec![finding(FindingCode::CheckDigitWrong)],
        },
        Event::AnnouncedAgain {
            inspection,
            equipment: equipment(),
            findings: vec![finding(FindingCode::AnnouncedByAnother)],
        },
        Event::Profiled {
            inspection,
            evidence: manifest_evidence(),
            queued: false,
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
            pass: PassNo(2),
        },
        Event::EvidenceRecorded {
            inspection,
            pass: PassNo(2),
            evidence: vec![radiation_evidence(11)],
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
            policy: Digest([0xe0; 32]),
            evidence: vec![0, 2],
            verdict: verdict(),
        },
        Event::EvidenceAfterConclusion {
            inspection,
            evidence: vec![radiation_evidence(21)],
            reopened: true,
        },
        Event::Adjudicated {
            inspection,
            equipment: equipment(),
            ruling: Ruling::Seize,
            reason: "a false wall".to_owned(),
        },
        Event::Departed {
            inspection,
            equipment: equipment(),
        },
        Event::NodeEnrolled {
            node,
            incarnation: INCARNATION,
            address: "127.0.0.1:7401".to_owned(),
        },
        Event::NodeDrained { node },
        Event::NodeUndrained { node },
        Event::NodeRemoved { node },
        Event::Restored {
            cluster: ClusterId([8; 16]),
            former: CLUSTER,
            size: 9,
            root: Digest([0xd0; 32]),
        },
        Event::PolicyAdopted {
            policy: policy().into(),
            reason: "as learned in March".to_owned(),
        },
        Event::DriftAlarmed { alarm: alarm() },
        Event::ChartReset {
            chart: ChartKey::Device(device("l3-radiation")),
            lane: Some(LANE),
            reason: "checked with a test source".to_owned(),
        },
        Event::ModelAdded {
            model: model().digest(),
            size: 3,
        },
        Event::Amended {
            inspection,
            equipment: equipment(),
            amendment: amendment(),
            declaration: Some(announcement().manifest.sealed()),
            replaces: Some(1),
            findings: vec![finding(FindingCode::GoodsLate)],
            reopened: true,
        },
        Event::Withdrawn {
            inspection,
            equipment: equipment(),
            reason: "it goes by another ship".to_owned(),
        },
        Event::Disputed {
            inspection,
            equipment: equipment(),
            findings: vec![finding(FindingCode::GoodsDiffer)],
        },
        Event::LeftUnreleased {
            inspection: Some(inspection),
            equipment: equipment(),
            gate: "gate 4".to_owned(),
            facts: None,
        },
        Event::AlarmRaised {
            alarm: AlarmKey::Clock(node),
            detail: "an hour ahead".to_owned(),
            facts: None,
        },
        Event::AlarmCleared {
            alarm: AlarmKey::Disk(node),
        },
        Event::AlarmAcknowledged {
            alarm: AlarmKey::Exit(equipment()),
            reason: "a clerk's mistake".to_owned(),
        },
        Event::AlarmShelved {
            alarm: AlarmKey::Drift(ChartKey::Declarations),
            until: Timestamp(AT.0 + 3_600_000),
            reason: "customs looks into it".to_owned(),
        },
        Event::RetentionSet {
            rules: RETENTION_RULES,
            reason: "the customs code".to_owned(),
        },
        Event::ReadingsDeleted {
            fate: Fate::Held,
            rule: DeletionRule::Age { days: 1825 },
            until: EntryNo(40),
            inspections: vec![inspection],
            archived: true,
        },
        Event::LaneRemoved { lane },
        Event::RoleGranted {
            grant: grant(),
            reason: "works here".to_owned(),
        },
        Event::RoleRevoked {
            grant: grant(),
            reason: "has left".to_owned(),
        },
        Event::LoginLinkMade {
            link: Digest([5; 32]),
            name: grant().name,
            ends: AT,
            reason: "first day".to_owned(),
        },
        Event::SessionBegan {
            session: Digest([6; 32]),
            name: grant().name,
            link: Some(Digest([5; 32])),
            ends: AT,
            idle_ms: 1_800_000,
        },
        Event::SessionUsed {
            session: Digest([6; 32]),
        },
        Event::SessionsEnded {
            name: grant().name,
            session: None,
            reason: "lost telephone".to_owned(),
        },
        Event::Reserved {
            inspection,
            equipment: equipment(),
            ends: AT,
        },
        Event::RulingSealed {
            inspection,
            equipment: equipment(),
            seal: Digest([7; 32]),
            ends: AT,
        },
        Event::RulingsDiffer {
            inspection,
            equipment: equipment(),
            first: first_ruling(),
            ruling: Ruling::Seize,
            reason: "a false wall".to_owned(),
            ends: AT,
        },
        Event::Ruled {
            inspection,
            equipment: equipment(),
            ruling: Ruling::Release,
            reason: "papers seen".to_owned(),
            first: Some(first_ruling()),
        },
        Event::LaneSwitched {
            lane,
            open: false,
            reason: "the road is wet".to_owned(),
        },
        Event::SecondLookGranted {
            inspection,
            equipment: equipment(),
            with: Modality::RadiographyAbove,
            verdict: verdict(),
            ends: AT,
        },
        Event::DrillBegan {
            name: "leader-cut-off".to_owned(),
            plan: "name = \"leader-cut-off\"".to_owned(),
            ends: AT,
            approved_by: Some(Principal::new("person/ben").unwrap()),
        },
        Event::DrillEnded {
            name: "leader-cut-off".to_owned(),
            verdict: DrillVerdict::Passed,
            reason: "served on after 0.4 s".to_owned(),
        },
        Event::DrillMarked { mark: 7 },
        Event::DrillApproved {
            name: "leader-cut-off".to_owned(),
            plan: Digest([0xd1; 32]),
            ends: AT,
        },
        Event::DrillRulesSet {
            second_person: true,
            reason: "a working port".to_owned(),
        },
        Event::AccountBound {
            name: "person/ana".parse().expect("a name"),
            account: Some(Digest([0xac; 32])),
            reason: "staff list".to_owned(),
        },
        Event::RemovalAuthorized {
            inspection: InspectionNo(7),
            equipment: "MSKU1234565".parse().expect("a number"),
            reason: "order 17".to_owned(),
        },
        Event::CopiesSet {
            copies: 3,
            reason: "five nodes".to_owned(),
        },
        Event::NodeZoneSet {
            node: NodeId(2),
            zone: "east".to_owned(),
        },
        Event::LogKeySet {
            public: [0xa1; 32],
            secret: Digest([0xa2; 32]),
            endorsement: Some([0xa3; 64]),
        },
        Event::LogKeyRetired {
            lost: true,
            reason: "yearly".to_owned(),
        },
        Event::StandbyEnrolled {
            node: NodeId(4),
            incarnation: INCARNATION,
            address: "127.0.0.1:7404".to_owned(),
        },
        Event::JobChanged {
            change: JobChange::Request(JobSpec::Training {
                hold_rate_ppm: 100_000,
                quick: true,
            }),
        },
    ]
}

fn first_ruling() -> FirstRuling {
    FirstRuling {
        adjudication: Adjudication {
            ruling: Ruling::Release,
            by: Principal::new("officer-7").expect("a label"),
            reason: "papers seen".to_owned(),
            at: AT,
        },
        salt: [9; 16],
    }
}

fn grant() -> Grant {
    Grant {
        name: "person/ana".parse().expect("a name"),
        role: Role::Officer,
        terminal: Some("north".parse().expect("a terminal")),
    }
}

const RETENTION_RULES: Retention = Retention {
    released: Some(90),
    held: Some(1825),
    seized: None,
    free_percent: Some(10),
    archive: true,
};

fn amendment() -> Amendment {
    Amendment {
        terminal: Some(TerminalId::new("south").expect("a label")),
        ready_at: Some(AT),
        due_at: None,
        priority: Some(3),
    }
}

fn leaves() -> Vec<(String, Leaf)> {
    let external = Actor::External {
        source: SourceId::new("customs").expect("a label"),
        request: RequestId::new("r-1").expect("a label"),
        principal: Principal::new("officer-7").expect("a label"),
    };
    let placed = Actor::Placed {
        key: lane_key(),
        epoch: Epoch(4),
    };
    events()
        .into_iter()
        .enumerate()
        .map(|(index, event)| {
            let actor = [&external, &placed, &Actor::Cluster][index % 3].clone();
            let leaf = Leaf {
                number: CommandNo(71),
                at: AT,
                actor,
                event,
                salt: None,
            };
            (leaf.event.kind().to_owned(), leaf)
        })
        .collect()
}

fn external_body(index: usize) -> Option<(&'static str, ExternalBody)> {
    let body = match index {
        0 => ExternalBody::Announce(announcement()),
        1 => ExternalBody::Adjudicate {
            inspection: INSPECTION,
            ruling: Ruling::Hold,
            reason: "look inside".to_owned(),
        },
        2 => ExternalBody::ReportDeparture { equipment: equipment() },
        3 => ExternalBody::OpenLane { lane: LANE },
        4 => ExternalBody::CloseLane { lane: LANE },
        5 => ExternalBody::DefineLane(lane_spec()),
        6 => ExternalBody::AddPolicy(policy().into()),
        7 => ExternalBody::ActivatePolicy {
            policy: Digest([0xe0; 32]),
        },
        8 => ExternalBody::AddNode {
            wanted: Some(NodeId(4)),
            // The exclusive lower bound for an allocated node id.
            above: NodeId(3),
            incarnation: INCARNATION,
            address: "127.0.0.1:7404".to_owned(),
        },
        9 => ExternalBody::DrainNode { node: NodeId(2) },
        10 => ExternalBody::UndrainNode { node: NodeId(2) },
        11 => ExternalBody::RemoveNode { node: NodeId(2) },
        12 => ExternalBody::AdoptPolicy {
            policy: policy().into(),
            reason: "as learned in March".to_owned(),
        },
        13 => ExternalBody::ResetChart {
            chart: ChartKey::Declarations,
            reason: "importers changed with the season".to_owned(),
        },
        14 => ExternalBody::AddModel(model()),
        15 => ExternalBody::FinishUpgrade { version: Version::V2 },
        16 => ExternalBody::Amend {
            equipment: equipment(),
            amendment: amendment(),
            declaration: Some(announcement().manifest),
            replaces: Some("LRN-7".into()),
            findings: vec![finding(FindingCode::MassMissing)],
        },
        17 => ExternalBody::Withdraw {
            equipment: equipment(),
            reason: "it goes by another ship".to_owned(),
        },
        18 => ExternalBody::RecordExit {
            equipment: equipment(),
            gate: "gate 4".to_owned(),
        },
        19 => ExternalBody::AcknowledgeAlarm {
            alarm: AlarmKey::Node(NodeId(2)),
            reason: "a cable".to_owned(),
        },
        20 => ExternalBody::ShelveAlarm {
            alarm: AlarmKey::Lane(LANE),
            until: AT,
            reason: "the part comes tomorrow".to_owned(),
        },
        21 => ExternalBody::SetRetention {
            rules: RETENTION_RULES,
            replaces: Some(Retention::default()),
            reason: "the customs code".to_owned(),
        },
        22 => ExternalBody::RemoveLane { lane: LANE },
        23 => ExternalBody::GrantRole {
            grant: grant(),
            reason: "works here".to_owned(),
        },
        24 => ExternalBody::RevokeRole {
            grant: grant(),
            reason: "has left".to_owned(),
        },
        25 => ExternalBody::MakeLoginLink {
            link: Digest([5; 32]),
            name: grant().name,
            lasts_ms: 900_000,
            reason: "first day".to_owned(),
        },
        26 => ExternalBody::BeginSession {
            session: Digest([6; 32]),
            login: Login::Link(Digest([5; 32])),
            lasts_ms: 43_200_000,
            idle_ms: 1_800_000,
        },
        27 => ExternalBody::UseSession {
            session: Digest([6; 32]),
        },
        28 => ExternalBody::EndSessions {
            name: grant().name,
            session: Some(Digest([6; 32])),
            reason: "lost telephone".to_owned(),
        },
        29 => ExternalBody::Decide {
            inspection: INSPECTION,
            ruling: Ruling::Release,
            reason: "papers seen".to_owned(),
            // The case version that the officer saw.
            facts: CommandNo(71),
            // This is not an emergency release by a single officer.
            alone: false,
            salt: [9; 16],
        },
        30 => ExternalBody::Reserve {
            inspection: INSPECTION,
            lasts_ms: 900_000,
        },
        31 => ExternalBody::SwitchLane {
            lane: LANE,
            open: false,
            reason: "the road is wet".to_owned(),
        },
        32 => ExternalBody::BeginDrill {
            name: "leader-cut-off".to_owned(),
            plan: "name = \"leader-cut-off\"".to_owned(),
            lasts_ms: 60_000,
        },
        33 => ExternalBody::EndDrill {
            drill: Some(EntryNo(7)),
            verdict: DrillVerdict::Passed,
            reason: "served on after 0.4 s".to_owned(),
        },
        34 => ExternalBody::MarkDrill { mark: 7 },
        35 => ExternalBody::ApproveDrill {
            name: "leader-cut-off".to_owned(),
            plan: "name = \"leader-cut-off\"".to_owned(),
        },
        36 => ExternalBody::SetDrillRules {
            second_person: true,
            reason: "a working port".to_owned(),
        },
        37 => ExternalBody::BindAccount {
            name: "person/ana".parse().expect("a name"),
            account: Some(Digest([0xac; 32])),
            reason: "staff list".to_owned(),
        },
        38 => ExternalBody::AuthorizeRemoval {
            inspection: INSPECTION,
            reason: "order 17".to_owned(),
        },
        39 => ExternalBody::SetCopies {
            copies: 3,
            reason: "five nodes".to_owned(),
        },
        40 => ExternalBody::RetireLogKey {
            lost: true,
            reason: "yearly".to_owned(),
        },
        41 => ExternalBody::AddStandby {
            wanted: Some(NodeId(4)),
            above: NodeId(3),
            incarnation: INCARNATION,
            address: "127.0.0.1:7404".to_owned(),
        },
        _ => return None,
    };
    let name = match &body {
        ExternalBody::Announce(_) => "announce",
        ExternalBody::Adjudicate { .. } => "adjudicate",
        ExternalBody::ReportDeparture { .. } => "report_departure",
        ExternalBody::OpenLane { .. } => "open_lane",
        ExternalBody::CloseLane { .. } => "close_lane",
        ExternalBody::DefineLane(_) => "define_lane",
        ExternalBody::AddPolicy(_) => "add_policy",
        ExternalBody::ActivatePolicy { .. } => "activate_policy",
        ExternalBody::AddNode { .. } => "add_node",
        ExternalBody::AddStandby { .. } => "add_standby",
        ExternalBody::DrainNode { .. } => "drain_node",
        ExternalBody::UndrainNode { .. } => "undrain_node",
        ExternalBody::RemoveNode { .. } => "remove_node",
        ExternalBody::AdoptPolicy { .. } => "adopt_policy",
        ExternalBody::ResetChart { .. } => "reset_chart",
        ExternalBody::AddModel(_) => "add_model",
        ExternalBody::FinishUpgrade { .. } => "finish_upgrade",
        ExternalBody::Amend { .. } => "amend",
        ExternalBody::Withdraw { .. } => "withdraw",
        ExternalBody::RecordExit { .. } => "record_exit",
        ExternalBody::AcknowledgeAlarm { .. } => "acknowledge_alarm",
        ExternalBody::ShelveAlarm { .. } => "shelve_alarm",
        ExternalBody::SetRetention { .. } => "set_retention",
        ExternalBody::RemoveLane { .. } => "remove_lane",
        ExternalBody::GrantRole { .. } => "grant_role",
        ExternalBody::RevokeRole { .. } => "revoke_role",
        ExternalBody::MakeLoginLink { .. } => "make_login_link",
        ExternalBody::BeginSession { .. } => "begin_session",
        ExternalBody::UseSession { .. } => "use_session",
        ExternalBody::EndSessions { .. } => "end_sessions",
        ExternalBody::Decide { .. } => "decide",
        ExternalBody::Reserve { .. } => "reserve",
        ExternalBody::SwitchLane { .. } => "switch_lane",
        ExternalBody::BeginDrill { .. } => "begin_drill",
        ExternalBody::EndDrill { .. } => "end_drill",
        ExternalBody::MarkDrill { .. } => "mark_drill",
        ExternalBody::Job(_) => unreachable!("its content is pinned by the leaf job_changed"),
        ExternalBody::ApproveDrill { .. } => "approve_drill",
        ExternalBody::SetDrillRules { .. } => "set_drill_rules",
        ExternalBody::BindAccount { .. } => "bind_account",
        ExternalBody::User(_) => unreachable!("pinned in users.rs"),
        ExternalBody::AuthorizeRemoval { .. } => "authorize_removal",
        ExternalBody::SetCopies { .. } => "set_copies",
        ExternalBody::RetireLogKey { .. } => "retire_log_key",
        ExternalBody::Targeting(_) => unreachable!("pinned in selection.rs"),
        ExternalBody::Document(_) => unreachable!("pinned in documents.rs"),
        ExternalBody::Visit(_) => unreachable!("pinned in visits.rs"),
        ExternalBody::Recovery(_) => unreachable!("pinned in visits/recovery.rs"),
        ExternalBody::ImageReview(_) => unreachable!("pinned in scans/image_review.rs"),
        ExternalBody::Scan(_) => unreachable!("pinned in scans.rs"),
        ExternalBody::Rollout(_) => unreachable!("pinned in rollout.rs"),
        ExternalBody::Webhook { .. } => unreachable!("pinned in webhooks.rs"),
        ExternalBody::Planning(_) => unreachable!("pinned in calendar.rs"),
        ExternalBody::PutInstallation { .. } | ExternalBody::RequestCertificate { .. } => {
            unreachable!("pinned in installation.rs")
        }
        ExternalBody::ConfigureMail { .. } => unreachable!("pinned in mail.rs"),
    };
    Some((name, body))
}

fn actor_body(index: usize) -> Option<(&'static str, ActorBody)> {
    let inspection = INSPECTION;
    let body = match index {
        0 => ActorBody::Profile {
            inspection,
            evidence: manifest_evidence(),
        },
        1 => ActorBody::Enqueue { inspection },
        2 => ActorBody::Assign {
            inspection,
            expect: CommandNo(72),
            lane: LANE,
            lane_epoch: Epoch(4),
        },
        3 => ActorBody::Claim { inspection },
        4 => ActorBody::StartPass { inspection },
        5 => ActorBody::RecordEvidence {
            inspection,
            pass: PassNo(1),
            evidence: vec![radiation_evidence(1)],
            completes_pass: false,
        },
        6 => ActorBody::Abort {
            inspection,
            cause: AbortCause::TimedOut,
        },
        7 => ActorBody::Conclude {
            inspection,
            policy: Digest([0xe0; 32]),
            evidence: vec![0, 1],
            verdict: verdict(),
        },
        8 => ActorBody::LookAgain {
            inspection,
            policy: Digest([0xe0; 32]),
            verdict: verdict(),
        },
        _ => return None,
    };
    let name = match &body {
        ActorBody::Profile { .. } => "profile",
        ActorBody::Enqueue { .. } => "enqueue",
        ActorBody::Assign { .. } => "assign",
        ActorBody::Claim { .. } => "claim",
        ActorBody::StartPass { .. } => "start_pass",
        ActorBody::RecordEvidence { .. } => "record_evidence",
        ActorBody::Abort { .. } => "abort",
        ActorBody::Conclude { .. } => "conclude",
        ActorBody::LookAgain { .. } => "look_again",
        ActorBody::Advise { .. }
        | ActorBody::RecordPass { .. }
        | ActorBody::OpenVisit { .. }
        | ActorBody::Align(_)
        | ActorBody::CompleteRescan { .. }
        | ActorBody::ReanalyseScan { .. } => unreachable!("pinned in scans/four_lanes"),
    };
    Some((name, body))
}

fn cluster_command(index: usize) -> Option<(&'static str, ClusterCommand)> {
    let (node, boot) = (NodeId(1), BootId(101));
    let body = match index {
        // `Found` bootstraps a new cluster.
        0 => ClusterCommand::Found {
            cluster: CLUSTER,
            policy: policy().into(),
        },
        1 => ClusterCommand::NodeUp {
            node,
            boot,
            expect: Some(BootId(100)),
            capacity: 100,
            version: 1,
        },
        2 => ClusterCommand::NodeDown { node, boot },
        3 => ClusterCommand::Place {
            key: ActorKey::Fusion(6),
            expect: Epoch(4),
            node,
            boot,
        },
        4 => ClusterCommand::HandOver {
            key: ActorKey::Placement,
            expect: Epoch(4),
            node,
            boot,
        },
        5 => ClusterCommand::ActivateVersion { version: 2 },
        6 => ClusterCommand::Enrol {
            node,
            incarnation: INCARNATION,
            address: "127.0.0.1:7401".to_owned(),
        },
        7 => ClusterCommand::Restore {
            cluster: ClusterId([8; 16]),
            former: CLUSTER,
            size: 9,
            root: Digest([0xd0; 32]),
        },
        8 => ClusterCommand::RaiseAlarm {
            alarm: AlarmKey::Clock(node),
            detail: "an hour ahead".to_owned(),
            facts: None,
        },
        9 => ClusterCommand::ClearAlarm {
            alarm: AlarmKey::Clock(node),
        },
        12 => ClusterCommand::SetLogKey {
            public: [0xa1; 32],
            secret: Digest([0xa2; 32]),
            endorsement: Some([0xa3; 64]),
            replaces: Some([0xa0; 32]),
        },
        11 => ClusterCommand::SetZone {
            node,
            zone: "east".to_owned(),
        },
        10 => ClusterCommand::DeleteReadings {
            fate: Fate::Released,
            rule: DeletionRule::Space { percent: 10 },
            from: EntryNo(7),
            until: EntryNo(40),
            inspections: vec![INSPECTION],
            archived: true,
        },
        _ => return None,
    };
    let name = match &body {
        ClusterCommand::Found { .. } => "found",
        ClusterCommand::NodeUp { .. } => "node_up",
        ClusterCommand::NodeDown { .. } => "node_down",
        ClusterCommand::Place { .. } => "place",
        ClusterCommand::HandOver { .. } => "hand_over",
        ClusterCommand::ActivateVersion { .. } => "activate_version",
        ClusterCommand::Enrol { .. } => "enrol",
        ClusterCommand::Restore { .. } => "restore",
        ClusterCommand::RaiseAlarm { .. } => "raise_alarm",
        ClusterCommand::ClearAlarm { .. } => "clear_alarm",
        ClusterCommand::DeleteReadings { .. } => "delete_readings",
        ClusterCommand::SetZone { .. } => "set_zone",
        ClusterCommand::SetLogKey { .. } => "set_log_key",
        ClusterCommand::Select { .. }
        | ClusterCommand::SetDrawKey { .. }
        | ClusterCommand::ChargeShare { .. }
        | ClusterCommand::ExpirePersonalData { .. } => unreachable!("pinned in selection.rs"),
        ClusterCommand::Planning(_) => unreachable!("pinned in calendar.rs"),
        ClusterCommand::RecordMailSent { .. } => unreachable!("pinned in mail.rs"),
        ClusterCommand::AdvanceWebhooks { .. } | ClusterCommand::SuspendWebhook { .. } => {
            unreachable!("pinned in webhooks.rs")
        }
        ClusterCommand::ExpireWaits { .. } => unreachable!("pinned in visits/house_bills.rs"),
        ClusterCommand::Allocation(_) => unreachable!("pinned in scans/image_review.rs"),
        ClusterCommand::ReanalyseScan { .. } | ClusterCommand::LapseVisit { .. } => unreachable!("pinned in scans.rs"),
        ClusterCommand::ScannerHeartbeat { .. } => unreachable!("pinned in scans/lanes.rs"),
        ClusterCommand::RestoreFrozen { .. } | ClusterCommand::FreezeReplaced { .. } => {
            unreachable!("pinned in visits/recovery.rs")
        }
        ClusterCommand::NoteBill { .. } => unreachable!("pinned in visits/bulk_operations.rs"),
        ClusterCommand::CompareShadow { .. }
        | ClusterCommand::RecordFairness { .. }
        | ClusterCommand::AssessCanary { .. } => {
            unreachable!("pinned in rollout.rs")
        }
    };
    Some((name, body))
}

fn external(request: &str, body: ExternalBody) -> CommandBody {
    CommandBody::External(ExternalCommand {
        source: SourceId::new("tos").expect("a label"),
        request: RequestId::new(request).expect("a label"),
        principal: Principal::new("officer-7").expect("a label"),
        body,
    })
}

fn commands() -> Vec<(String, Command)> {
    let command = |body| Command {
        at: AT,
        traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01".to_owned(),
        body,
    };
    let externals = (0..)
        .map_while(external_body)
        .map(|(name, body)| (name, external("r-1", body)));
    let actors = (0..).map_while(actor_body).map(|(name, body)| {
        let command = ActorCommand {
            key: lane_key(),
            epoch: Epoch(4),
            sequence: Sequence(9),
            body,
        };
        (name, CommandBody::Actor(command))
    });
    let clusters = (0..)
        .map_while(cluster_command)
        .map(|(name, body)| (name, CommandBody::Cluster(body)));
    externals
        .chain(actors)
        .chain(clusters)
        .map(|(name, body)| (name.to_owned(), command(body)))
        .collect()
}

/// Builds a small ledger that populates every part of the state: a concluded and a waiting container, a fenced command,
/// live and expired cached responses, personal fields and device high-water marks.
fn sample_ledger() -> Ledger {
    let mut ledger = Ledger::new();
    let mut at = AT;
    let mut run = |ledger: &mut Ledger, body: CommandBody| {
        at = at.plus_millis(1000);
        ledger.apply(Command {
            at,
            traceparent: String::new(),
            body,
        });
    };
    let cluster = CommandBody::Cluster;
    let place = |ledger: &Ledger, key: ActorKey| {
        CommandBody::Cluster(ClusterCommand::Place {
            expect: ledger.placement(&key).map_or(Epoch::NONE, |placement| placement.epoch),
            key,
            node: NodeId(1),
            boot: BootId(101),
        })
    };
    run(
        &mut ledger,
        cluster(ClusterCommand::Found {
            cluster: CLUSTER,
            policy: Policy {
                manifest_models: Vec::new(),
                ..policy()
            }
            .into(),
        }),
    );
    run(
        &mut ledger,
        cluster(ClusterCommand::NodeUp {
            node: NodeId(1),
            boot: BootId(101),
            expect: None,
            capacity: 100,
            version: 1,
        }),
    );
    let enrol = ClusterCommand::Enrol {
        node: NodeId(1),
        incarnation: INCARNATION,
        address: "127.0.0.1:7401".to_owned(),
    };
    run(&mut ledger, cluster(enrol));
    run(&mut ledger, external("r-1", ExternalBody::DefineLane(lane_spec())));
    run(&mut ledger, external("r-m", ExternalBody::AddModel(model())));
    let reason = "narcotics by a model".to_owned();
    let adopt = ExternalBody::AdoptPolicy {
        policy: policy().into(),
        reason,
    };
    run(&mut ledger, external("r-p", adopt));
    run(&mut ledger, external("r-2", ExternalBody::Announce(announcement())));
    let no = ledger.open_inspection(&equipment()).expect("it was announced").no;
    let fusion = ActorKey::Fusion(shard_of(no));
    for key in [lane_key(), scheduler_key(), fusion.clone()] {
        let body = place(&ledger, key);
        run(&mut ledger, body);
    }
    let epoch =
        |ledger: &Ledger, key: &ActorKey| ledger.placement(key).map_or(Epoch::NONE, |placement| placement.epoch);
    let actor_command = |ledger: &Ledger, key: &ActorKey, sequence, body| {
        CommandBody::Actor(ActorCommand {
            key: key.clone(),
            epoch: epoch(ledger, key),
            sequence: Sequence(sequence),
            body,
        })
    };
    let steps = [
        (
            fusion.clone(),
            ActorBody::Profile {
                inspection: no,
                evidence: manifest_evidence(),
            },
        ),
        (lane_key(), ActorBody::Claim { inspection: no }),
        (lane_key(), ActorBody::StartPass { inspection: no }),
        (
            lane_key(),
            ActorBody::RecordEvidence {
                inspection: no,
                pass: PassNo(1),
                evidence: vec![radiation_evidence(1)],
                completes_pass: true,
            },
        ),
    ];
    for (index, (key, body)) in steps.into_iter().enumerate() {
        let command = actor_command(&ledger, &key, index as u64 + 1, body);
        run(&mut ledger, command);
    }
    let case = ledger.inspection(no).expect("it was announced").clone();
    let (digest, active_policy) = ledger.policy().expect("a policy is active");
    let body = ActorBody::Conclude {
        inspection: no,
        policy: digest,
        evidence: case.evidence_set(),
        verdict: ledger.compute_verdict(&case, active_policy),
    };
    let command = actor_command(&ledger, &fusion, 2, body);
    run(&mut ledger, command);
    let fenced_command = CommandBody::Actor(ActorCommand {
        key: lane_key(),
        epoch: Epoch(1),
        sequence: Sequence(1),
        body: ActorBody::StartPass { inspection: no },
    });
    run(&mut ledger, fenced_command);
    // Another container is announced a day later, which expires the cached response to `DefineLane`.
    ledger.apply(Command {
        at: AT.plus_millis(25 * 3_600_000),
        traceparent: String::new(),
        body: external(
            "r-3",
            ExternalBody::Announce(Announcement {
                equipment: EquipmentId::new("DM1234").expect("an id"),
                ready_at: None,
                due_at: Some(AT),
                ..announcement()
            }),
        ),
    });
    ledger.apply(Command {
        at: AT.plus_millis(25 * 3_600_000),
        traceparent: String::new(),
        body: external("r-4", ExternalBody::CloseLane { lane: LANE }),
    });
    ledger
}

/// Returns the sample ledger upgraded to cluster version 2.
fn upgraded_ledger() -> Ledger {
    let mut ledger = sample_ledger();
    let up = ClusterCommand::NodeUp {
        node: NodeId(1),
        boot: BootId(102),
        expect: Some(BootId(101)),
        capacity: 100,
        version: 2,
    };
    let finish = ExternalBody::FinishUpgrade { version: Version::V2 };
    for body in [CommandBody::Cluster(up), external("r-5", finish)] {
        let applied = ledger.apply(Command {
            at: AT,
            traceparent: String::new(),
            body,
        });
        assert_eq!(applied.outcome.refusal(), None);
    }
    ledger
}

/// No test writes these files' values at version 6, so only their bytes are checked.
#[test]
fn version_6_inbox_and_lane_work_bytes_round_trip() {
    fn assert_round_trips<T: Canonical>(golden: &str) {
        for line in golden.lines() {
            let (name, digits) = line.split_once(' ').expect("a line is a name and hex");
            let bytes = hex::decode(digits).expect("hex");
            let decoded: T = from_bytes(&bytes).expect("golden bytes decode");
            assert_eq!(to_bytes(&decoded), bytes, "{name}");
        }
    }
    assert_round_trips::<Command>(include_str!("../golden/inbox-commands.hex"));
    assert_round_trips::<Leaf>(include_str!("../golden/inbox-leaves.hex"));
    assert_round_trips::<Command>(include_str!("../golden/lane-work-commands.hex"));
    assert_round_trips::<Leaf>(include_str!("../golden/lane-work-leaves.hex"));
}

// Golden file assertions.

/// Asserts that `values` encode to, and decode from, the `name hex` lines of a golden file.
pub(crate) fn assert_matches_golden<T: Canonical + PartialEq + Debug>(file: &str, values: &[(String, T)]) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("tests/golden")
        .join(file);
    let lines: Vec<String> = values
        .iter()
        .map(|(name, value)| format!("{name} {}", hex::encode(to_bytes(value))))
        .collect();
    if std::env::var_os("PORTCULLIS_BLESS").is_some() {
        std::fs::write(&path, lines.join("\n") + "\n").expect("golden file should be writable");
    }
    let golden = std::fs::read_to_string(&path).expect("golden file should exist");
    let golden: Vec<&str> = golden.lines().collect();
    assert_eq!(golden.len(), lines.len(), "{file} must have one line per value");
    for ((line, (name, value)), actual) in golden.iter().zip(values).zip(&lines) {
        assert_eq!(line, actual, "{file}: the encoding of {name} has changed");
        let (_, digits) = line.split_once(' ').expect("a line is a name and hex");
        let bytes = hex::decode(digits).expect("hex");
        let decoded: T = from_bytes(&bytes).expect("golden bytes decode");
        assert_eq!(&decoded, value, "{file}: {name} decodes to another value");
    }
}

/// Asserts that truncated or extended input is rejected, and that input with any byte corrupted is either rejected or
/// re-encodes to the same bytes.
pub(crate) fn assert_strict_decoding<T: Canonical>(name: &str, bytes: &[u8]) {
    for end in 0..bytes.len() {
        assert!(
            from_bytes::<T>(&bytes[..end]).is_err(),
            "{name} decodes from its first {end} bytes"
        );
    }
    let mut longer = bytes.to_vec();
    longer.push(0);
    assert!(from_bytes::<T>(&longer).is_err(), "{name} decodes with a trailing byte");
    for offset in 0..bytes.len() {
        for flip in [0x01, 0x02, 0x80, 0xff] {
            let mut damaged = bytes.to_vec();
            damaged[offset] ^= flip;
            if let Ok(value) = from_bytes::<T>(&damaged) {
                assert_eq!(
                    to_bytes(&value),
                    damaged,
                    "{name} with byte {offset} ^ {flip:#x} has two encodings"
                );
            }
        }
    }
}

#[test]
fn leaf_encodings_are_stable() {
    let leaves = leaves();
    let tags: BTreeSet<u8> = leaves.iter().map(|(_, leaf)| to_bytes(&leaf.event)[0]).collect();
    assert_eq!(tags.len(), leaves.len(), "duplicate event kind");
    assert_matches_golden("leaves.hex", &leaves);

    let pinned: BTreeSet<u8> = golden_events().iter().map(|event| to_bytes(event)[0]).collect();
    let is_declared = |tag: &u8| !matches!(from_bytes::<Event>(&[*tag]), Err(CodecError::UnknownTag { .. }));
    let declared: BTreeSet<u8> = (0..=u8::MAX).filter(is_declared).collect();
    assert_eq!(
        pinned, declared,
        "every event tag needs a golden leaf; add a sample to `events`"
    );
}

#[test]
fn command_encodings_are_stable() {
    let commands = commands();
    assert_eq!(commands.len(), 64);
    assert_matches_golden("commands.hex", &commands);
}

#[test]
fn snapshot_encoding_is_stable() {
    let ledger = sample_ledger();
    assert_eq!(ledger.inspection_count(), 2);
    assert_eq!(ledger.fenced_command_count(), 1);
    assert!(ledger.device_mark(&device("l3-radiation")).is_some());
    let first = ledger
        .inspections_from(InspectionNo(0))
        .next()
        .expect("an open inspection");
    assert!(first.conclusion.is_some());
    assert!(ledger.drift_charts().get(&ChartKey::Share(Share::Unseen)).is_some());
    assert!(!ledger.legacy_parties(first.no).is_empty());
    assert_matches_golden("snapshot.hex", &[("ledger".to_owned(), ledger)]);
}

#[test]
fn v2_snapshot_has_version_header_and_activation_trailer() {
    let ledger = upgraded_ledger();
    let bytes = to_bytes(&ledger);
    // The header holds the snapshot format (7), the cluster version (2) and the first release that supports it
    // ("0.2.0").
    assert_eq!(hex::encode(&bytes[..14]), "070000000200000005302e322e30");
    let activation = ledger.version_activation().cloned();
    assert!(activation.is_some());
    assert!(bytes.ends_with(&to_bytes(&activation)));
    assert_eq!(from_bytes::<Ledger>(&bytes), Ok(ledger));
}

#[test]
fn personal_data_is_in_snapshot_but_not_in_log() {
    let name = b"Example Trading";
    let contains_name = |bytes: &[u8]| bytes.windows(name.len()).any(|part| part == name);
    assert!(leaves().iter().all(|(_, leaf)| !contains_name(&leaf.bytes())));
    assert!(contains_name(&to_bytes(&sample_ledger())));
}

#[test]
fn corrupt_leaves_are_rejected_or_round_trip() {
    for (name, leaf) in leaves() {
        assert_strict_decoding::<Leaf>(&name, &leaf.bytes());
    }
}

#[test]
fn corrupt_commands_are_rejected_or_round_trip() {
    for (name, command) in commands() {
        assert_strict_decoding::<Command>(&name, &to_bytes(&command));
    }
}

#[test]
fn corrupt_snapshots_are_rejected_or_round_trip() {
    assert_strict_decoding::<Ledger>("ledger", &to_bytes(&sample_ledger()));
    assert_strict_decoding::<Ledger>("ledger of version 2", &to_bytes(&upgraded_ledger()));
}
