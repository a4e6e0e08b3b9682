//! What happened: the leaves of the decision log.

use std::fmt;
use std::sync::Arc;

use crate::access::{Grant, Name};
use crate::alarm::AlarmKey;
use crate::codec::{Canonical, CodecError, Reader, canonical, to_bytes};
use crate::command::AbortCause;
use crate::drift::{ChartKey, DriftAlarm};
use crate::drill::DrillVerdict;
use crate::equipment::EquipmentId;
use crate::evidence::{Evidence, Modality};
use crate::finding::Finding;
use crate::fusion::Verdict;
use crate::id::{
    BootId, ClusterId, CommandNo, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, NodeId, PassNo, Principal,
    RequestId, SourceId, TerminalId, Timestamp,
};
use crate::inspection::Ruling;
use crate::lane::LaneSpec;
use crate::manifest::Announcement;
use crate::packed::PackedManifest;
use crate::placement::ActorKey;
use crate::policy::{Policy, Tier};
use crate::retention::{DeletionRule, Fate, Retention};
use crate::ruling::FirstRuling;
use crate::version::{Version, unreadable};

/// Who did it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Actor {
    /// Somebody outside, through a source's request.
    External {
        /// The system that sent it.
        source: SourceId,
        /// Its request.
        request: RequestId,
        /// Who acts.
        principal: Principal,
    },
    /// An actor of the cluster.
    Placed {
        /// Which.
        key: ActorKey,
        /// Under which placement.
        epoch: Epoch,
    },
    /// The cluster about itself.
    Cluster,
}

canonical!(enum Actor {
    1 => External { source, request, principal }, 2 => Placed { key, epoch }, 3 => Cluster
});

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::External { source, principal, .. } => write!(f, "{principal} via {source}"),
            Self::Placed { key, epoch } => write!(f, "{key} {epoch}"),
            Self::Cluster => f.write_str("cluster"),
        }
    }
}

/// What happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The cluster was founded.
    Founded {
        /// Its id.
        cluster: ClusterId,
        /// Its first policy.
        policy: Arc<Policy>,
    },
    /// A node's process came up. Actors of its former process lost their homes, passes they ran broke off.
    NodeUp {
        /// Which node.
        node: NodeId,
        /// Which process.
        boot: BootId,
        /// Relative capacity.
        capacity: u32,
        /// Highest cluster version it speaks.
        version: u32,
        /// Inspections that wait again.
        aborted: Vec<InspectionNo>,
    },
    /// A node's process is gone, with the same consequences.
    NodeDown {
        /// Which node.
        node: NodeId,
        /// Which process.
        boot: BootId,
        /// Inspections that wait again.
        aborted: Vec<InspectionNo>,
    },
    /// An actor got a home.
    Placed {
        /// Which actor.
        key: ActorKey,
        /// Its new epoch.
        epoch: Epoch,
        /// On which node.
        node: NodeId,
        /// In which process.
        boot: BootId,
        /// Inspections that wait again.
        aborted: Vec<InspectionNo>,
    },
    /// A cluster version is active from here on: its rules hold, and its kinds of commands are taken.
    VersionActivated {
        /// The version.
        version: u32,
    },
    /// A lane was defined or changed.
    LaneDefined {
        /// How it is configured.
        spec: LaneSpec,
    },
    /// A lane was opened.
    LaneOpened {
        /// Which.
        lane: LaneId,
    },
    /// A lane was closed.
    LaneClosed {
        /// Which.
        lane: LaneId,
    },
    /// A lane was opened or closed, and somebody said why.
    LaneSwitched {
        /// Which.
        lane: LaneId,
        /// It takes containers from now on.
        open: bool,
        /// Why.
        reason: String,
    },
    /// A policy was put on the shelf.
    PolicyAdded {
        /// All of it.
        policy: Arc<Policy>,
    },
    /// A learned model was put on the shelf. Its bytes are beside the log: a leaf has no room for them.
    ModelAdded {
        /// What policies name it by.
        model: Digest,
        /// How many bytes it has.
        size: u64,
    },
    /// A policy took effect.
    PolicyActivated {
        /// Which.
        policy: Digest,
    },
    /// A policy was put on the shelf, unless it was there, and took effect.
    PolicyAdopted {
        /// All of it.
        policy: Arc<Policy>,
        /// Why, for people; may be empty.
        reason: String,
    },
    /// A container was announced.
    Announced {
        /// The inspection that this opened.
        inspection: InspectionNo,
        /// What was said, personal fields sealed.
        announcement: Announcement,
        /// Everything that is odd: the source's findings and our own.
        findings: Vec<Finding>,
    },
    /// A container that is already open was announced again, and that taught us something.
    AnnouncedAgain {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What it taught us.
        findings: Vec<Finding>,
    },
    /// The manifest was weighed.
    Profiled {
        /// The inspection.
        inspection: InspectionNo,
        /// What the manifest says.
        evidence: Evidence,
        /// It waits for a lane from now on.
        queued: bool,
    },
    /// A container became due.
    Enqueued {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// A container was called up.
    Assigned {
        /// The inspection.
        inspection: InspectionNo,
        /// To which lane.
        lane: LaneId,
        /// The lane took it because it stood before it.
        claimed: bool,
    },
    /// Scanning started.
    PassStarted {
        /// The inspection.
        inspection: InspectionNo,
        /// On which lane.
        lane: LaneId,
        /// Which try.
        pass: PassNo,
    },
    /// Sources spoke.
    EvidenceRecorded {
        /// The inspection.
        inspection: InspectionNo,
        /// The pass.
        pass: PassNo,
        /// What they say.
        evidence: Vec<Evidence>,
        /// Every source has said everything.
        completes_pass: bool,
    },
    /// A call-up or pass broke off.
    Aborted {
        /// The inspection.
        inspection: InspectionNo,
        /// On which lane.
        lane: LaneId,
        /// Why.
        cause: AbortCause,
    },
    /// A container is looked at again before anybody decides about it.
    SecondLookGranted {
        /// Which inspection.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
        /// With what.
        with: Modality,
        /// What would have followed from the first look.
        verdict: Verdict,
        /// Until when it is waited for.
        ends: Timestamp,
    },
    /// The cluster is hurt on purpose for a while, to practise.
    DrillBegan {
        /// What the drill is called.
        name: String,
        /// What is going to happen: the text of its file.
        plan: String,
        /// When it is over at the latest.
        ends: Timestamp,
        /// The second person, if there is one.
        approved_by: Option<Principal>,
    },
    /// Somebody else may run a drill, once.
    DrillApproved {
        /// What it is called.
        name: String,
        /// Which plan exactly.
        plan: Digest,
        /// Until when.
        ends: Timestamp,
    },
    /// What a drill takes from now on.
    DrillRulesSet {
        /// Somebody else has to approve it.
        second_person: bool,
        /// Why.
        reason: String,
    },
    /// A drill is over.
    DrillEnded {
        /// Which.
        name: String,
        /// What it has shown.
        verdict: DrillVerdict,
        /// In words.
        reason: String,
    },
    /// A sign of life of the cluster, for whoever leads a drill: what was acknowledged has to be here afterwards.
    DrillMarked {
        /// Its number within the drill.
        mark: u64,
    },
    /// The engine concluded.
    Concluded {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// By which policy.
        policy: Digest,
        /// From which evidence, positions in the inspection.
        evidence: Vec<u32>,
        /// What follows.
        verdict: Verdict,
    },
    /// Evidence came too late; a released container that is still here is under review again.
    EvidenceAfterConclusion {
        /// The inspection.
        inspection: InspectionNo,
        /// What came.
        evidence: Vec<Evidence>,
        /// The container is under review because of it.
        reopened: bool,
    },
    /// A person decided.
    Adjudicated {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What.
        ruling: Ruling,
        /// Why.
        reason: String,
    },
    /// An officer works on a case for a while; one that ends at once is over.
    Reserved {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// Until when.
        ends: Timestamp,
    },
    /// An officer has decided, and a second one has to, without knowing what.
    RulingSealed {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// Salted hash of the ruling.
        seal: Digest,
        /// When it counts for nothing any more.
        ends: Timestamp,
    },
    /// A second officer has decided otherwise than the first one: a third one settles it.
    RulingsDiffer {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What the first one has decided.
        first: FirstRuling,
        /// What the second one has.
        ruling: Ruling,
        /// Why.
        reason: String,
        /// When both count for nothing any more.
        ends: Timestamp,
    },
    /// What takes two officers was decided: by both, or in an emergency by one.
    Ruled {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What.
        ruling: Ruling,
        /// Why.
        reason: String,
        /// The first officer's ruling; none if there was only one.
        first: Option<FirstRuling>,
    },
    /// A container left the port.
    Departed {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
    },
    /// What is announced about an open container has changed.
    Amended {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What is announced otherwise from now on.
        amendment: Amendment,
        /// A declaration that counts from now on, personal fields sealed.
        declaration: Option<PackedManifest>,
        /// The declaration that it replaces: its position among those of the inspection. Without one it counts besides them.
        replaces: Option<u32>,
        /// What is odd about it.
        findings: Vec<Finding>,
        /// The container was released, and is under review because of it.
        reopened: bool,
    },
    /// An announcement was taken back: the container does not come.
    Withdrawn {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// Why.
        reason: String,
    },
    /// A released container was announced again with other goods, and is under review because of it. What it was announced with
    /// first stays.
    Disputed {
        /// The inspection.
        inspection: InspectionNo,
        /// Which container.
        equipment: EquipmentId,
        /// What differs.
        findings: Vec<Finding>,
    },
    /// A container went through a gate and was not free to leave.
    LeftUnreleased {
        /// Its inspection, which stays open; none if it was never announced.
        inspection: Option<InspectionNo>,
        /// Which container.
        equipment: EquipmentId,
        /// Through which gate, if that was said.
        gate: String,
    },
    /// A node id was bound to a data folder, or its node is reached elsewhere.
    NodeEnrolled {
        /// Which node.
        node: NodeId,
        /// Its folder.
        incarnation: Incarnation,
        /// Where it is reached, `host:port`.
        address: String,
    },
    /// A node gives its actors away and gets no others.
    NodeDrained {
        /// Which.
        node: NodeId,
    },
    /// A drained node may carry actors again.
    NodeUndrained {
        /// Which.
        node: NodeId,
    },
    /// A node leaves the cluster for good.
    NodeRemoved {
        /// Which.
        node: NodeId,
    },
    /// A new cluster goes on from a backup. Its nodes start anew; everything else is as it was.
    Restored {
        /// The new cluster.
        cluster: ClusterId,
        /// The cluster that was backed up.
        former: ClusterId,
        /// How long its decision log was.
        size: u64,
        /// The root over it.
        root: Digest,
    },
    /// A drift chart reached its limit. Follows the conclusion that raised it, under the same command number.
    DriftAlarmed {
        /// Which, and what it saw.
        alarm: DriftAlarm,
    },
    /// A drift chart begins anew, and its alarm no longer stands.
    ChartReset {
        /// Which.
        chart: ChartKey,
        /// The lane of a device.
        lane: Option<LaneId>,
        /// What was found.
        reason: String,
    },
    /// Something is abnormal that the log does not show by itself.
    AlarmRaised {
        /// About what.
        alarm: AlarmKey,
        /// What, for people.
        detail: String,
    },
    /// The cause of an alarm is gone.
    AlarmCleared {
        /// Which.
        alarm: AlarmKey,
    },
    /// Somebody has seen to an alarm.
    AlarmAcknowledged {
        /// Which.
        alarm: AlarmKey,
        /// What was found.
        reason: String,
    },
    /// An alarm is out of sight for a while.
    AlarmShelved {
        /// Which.
        alarm: AlarmKey,
        /// Until when; in sight again if that is over.
        until: Timestamp,
        /// Why.
        reason: String,
    },
    /// Raw readings are kept by other rules from now on.
    RetentionSet {
        /// All of them.
        rules: Retention,
        /// Why.
        reason: String,
    },
    /// The raw readings of closed inspections are not on the nodes' disks any longer.
    ReadingsDeleted {
        /// What became of their containers.
        fate: Fate,
        /// Why.
        rule: DeletionRule,
        /// No inspection with this fate that was closed before this entry has readings any more.
        until: EntryNo,
        /// Whose.
        inspections: Vec<InspectionNo>,
        /// They are in the port's archive, from where they come back when asked for.
        archived: bool,
    },
    /// A lane is gone for good, with its devices.
    LaneRemoved {
        /// Which.
        lane: LaneId,
    },
    /// Somebody has a role from now on.
    RoleGranted {
        /// Who, which, where.
        grant: Grant,
        /// Why.
        reason: String,
    },
    /// Somebody has a role no longer.
    RoleRevoked {
        /// Who, which, where; everywhere without a terminal.
        grant: Grant,
        /// Why.
        reason: String,
    },
    /// Somebody can log in once.
    LoginLinkMade {
        /// Digest of the link's secret.
        link: Digest,
        /// Who.
        name: Name,
        /// Until when.
        ends: Timestamp,
        /// Why.
        reason: String,
    },
    /// Somebody has logged in.
    SessionBegan {
        /// Digest of the session's secret.
        session: Digest,
        /// Who.
        name: Name,
        /// With which link; through the port's identity provider without one.
        link: Option<Digest>,
        /// When it ends in any case.
        ends: Timestamp,
        /// It ends when it is not used for so long, milliseconds.
        idle_ms: u64,
    },
    /// A session is used. On record now and then.
    SessionUsed {
        /// Digest of its secret.
        session: Digest,
    },
    /// Somebody was logged out.
    SessionsEnded {
        /// Who.
        name: Name,
        /// Only there; everywhere without it.
        session: Option<Digest>,
        /// Why.
        reason: String,
    },
    /// An account at the identity provider was bound to a person, or unbound.
    AccountBound {
        /// The person.
        name: Name,
        /// The account's id; none if it was unbound.
        account: Option<Digest>,
        /// Why.
        reason: String,
    },
    /// A seized container may leave the port.
    RemovalAuthorized {
        /// Its inspection.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
        /// The order that it leaves under.
        reason: String,
    },
    /// The number of copies of raw readings was set.
    CopiesSet {
        /// On how many nodes each is kept.
        copies: u8,
        /// Why.
        reason: String,
    },
    /// A node is in another zone.
    NodeZoneSet {
        /// The node.
        node: NodeId,
        /// Empty for none.
        zone: String,
    },
}

/// What may be announced otherwise as long as a container waits: only what is given changes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Amendment {
    /// Where.
    pub terminal: Option<TerminalId>,
    /// From when on it can be called up.
    pub ready_at: Option<Timestamp>,
    /// When it must leave.
    pub due_at: Option<Timestamp>,
    /// How urgent it is.
    pub priority: Option<u8>,
}

canonical!(struct Amendment { terminal, ready_at, due_at, priority });

canonical!(enum Event {
    1 => Founded { cluster, policy }, 2 => NodeUp { node, boot, capacity, version, aborted },
    3 => NodeDown { node, boot, aborted }, 4 => Placed { key, epoch, node, boot, aborted },
    5 => VersionActivated { version },
    10 => LaneDefined { spec }, 11 => LaneOpened { lane }, 12 => LaneClosed { lane },
    13 => PolicyAdded { policy }, 14 => PolicyActivated { policy },
    15 => PolicyAdopted { policy, reason }, 16 => ModelAdded { model, size },
    20 => Announced { inspection, announcement, findings }, 21 => AnnouncedAgain { inspection, equipment, findings },
    22 => Profiled { inspection, evidence, queued }, 23 => Enqueued { inspection },
    24 => Assigned { inspection, lane, claimed }, 25 => PassStarted { inspection, lane, pass },
    26 => EvidenceRecorded { inspection, pass, evidence, completes_pass }, 27 => Aborted { inspection, lane, cause },
    28 => Concluded { inspection, equipment, policy, evidence, verdict },
    29 => EvidenceAfterConclusion { inspection, evidence, reopened },
    30 => Adjudicated { inspection, equipment, ruling, reason }, 31 => Departed { inspection, equipment },
    32 => Amended { inspection, equipment, amendment, declaration, replaces, findings, reopened },
    33 => Withdrawn { inspection, equipment, reason }, 34 => Disputed { inspection, equipment, findings },
    35 => LeftUnreleased { inspection, equipment, gate }, 36 => Reserved { inspection, equipment, ends },
    37 => RulingSealed { inspection, equipment, seal, ends },
    38 => RulingsDiffer { inspection, equipment, first, ruling, reason, ends },
    39 => Ruled { inspection, equipment, ruling, reason, first },
    40 => NodeEnrolled { node, incarnation, address }, 41 => NodeDrained { node }, 42 => NodeUndrained { node },
    43 => NodeRemoved { node }, 44 => Restored { cluster, former, size, root },
    50 => DriftAlarmed { alarm }, 51 => ChartReset { chart, lane, reason },
    52 => AlarmRaised { alarm, detail }, 53 => AlarmCleared { alarm }, 54 => AlarmAcknowledged { alarm, reason },
    55 => AlarmShelved { alarm, until, reason },
    60 => RetentionSet { rules, reason }, 61 => ReadingsDeleted { fate, rule, until, inspections, archived },
    62 => LaneRemoved { lane }, 63 => RoleGranted { grant, reason }, 64 => RoleRevoked { grant, reason },
    65 => LoginLinkMade { link, name, ends, reason }, 66 => SessionBegan { session, name, link, ends, idle_ms },
    67 => SessionUsed { session }, 68 => SessionsEnded { name, session, reason },
    69 => LaneSwitched { lane, open, reason },
    70 => SecondLookGranted { inspection, equipment, with, verdict, ends },
    71 => DrillBegan { name, plan, ends, approved_by }, 72 => DrillEnded { name, verdict, reason },
    73 => DrillMarked { mark }, 74 => DrillApproved { name, plan, ends }, 75 => DrillRulesSet { second_person, reason },
    76 => AccountBound { name, account, reason }, 77 => RemovalAuthorized { inspection, equipment, reason },
    78 => CopiesSet { copies, reason }, 79 => NodeZoneSet { node, zone }
});

/// What an event is about, for indexes and filters.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Subjects {
    /// Inspections.
    pub inspections: Vec<InspectionNo>,
    /// The container, where the event names it.
    pub equipment: Option<EquipmentId>,
    /// The lane.
    pub lane: Option<LaneId>,
}

impl Event {
    /// The tags of the events that say something about readings: see [`mentioned`](crate::keeping::mentioned).
    pub(crate) const MENTION_READINGS: [u8; 5] = [26, 29, 31, 33, 61];

    /// The event's name, as in API and logs.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Founded { .. } => "founded",
            Self::NodeUp { .. } => "node_up",
            Self::NodeDown { .. } => "node_down",
            Self::Placed { .. } => "placed",
            Self::VersionActivated { .. } => "version_activated",
            Self::LaneDefined { .. } => "lane_defined",
            Self::LaneOpened { .. } | Self::LaneSwitched { open: true, .. } => "lane_opened",
            Self::LaneClosed { .. } | Self::LaneSwitched { .. } => "lane_closed",
            Self::PolicyAdded { .. } => "policy_added",
            Self::PolicyActivated { .. } => "policy_activated",
            Self::PolicyAdopted { .. } => "policy_adopted",
            Self::Announced { .. } => "announced",
            Self::AnnouncedAgain { .. } => "announced_again",
            Self::Profiled { .. } => "profiled",
            Self::Enqueued { .. } => "enqueued",
            Self::Assigned { .. } => "assigned",
            Self::PassStarted { .. } => "pass_started",
            Self::EvidenceRecorded { .. } => "evidence_recorded",
            Self::Aborted { .. } => "aborted",
            Self::SecondLookGranted { .. } => "second_look_granted",
            Self::DrillBegan { .. } => "drill_began",
            Self::DrillEnded { .. } => "drill_ended",
            Self::DrillMarked { .. } => "drill_marked",
            Self::DrillApproved { .. } => "drill_approved",
            Self::DrillRulesSet { .. } => "drill_rules_set",
            Self::AccountBound { .. } => "account_bound",
            Self::RemovalAuthorized { .. } => "removal_authorized",
            Self::CopiesSet { .. } => "copies_set",
            Self::NodeZoneSet { .. } => "node_zone_set",
            Self::Concluded { .. } => "concluded",
            Self::EvidenceAfterConclusion { .. } => "evidence_after_conclusion",
            Self::Adjudicated { .. } => "adjudicated",
            Self::Reserved { .. } => "reserved",
            Self::RulingSealed { .. } => "ruling_sealed",
            Self::RulingsDiffer { .. } => "rulings_differ",
            Self::Ruled { .. } => "ruled",
            Self::Departed { .. } => "departed",
            Self::Amended { .. } => "amended",
            Self::Withdrawn { .. } => "withdrawn",
            Self::Disputed { .. } => "disputed",
            Self::LeftUnreleased { .. } => "left_unreleased",
            Self::NodeEnrolled { .. } => "node_enrolled",
            Self::NodeDrained { .. } => "node_drained",
            Self::NodeUndrained { .. } => "node_undrained",
            Self::NodeRemoved { .. } => "node_removed",
            Self::Restored { .. } => "restored",
            Self::DriftAlarmed { .. } => "drift_alarmed",
            Self::ChartReset { .. } => "chart_reset",
            Self::AlarmRaised { .. } => "alarm_raised",
            Self::AlarmCleared { .. } => "alarm_cleared",
            Self::AlarmAcknowledged { .. } => "alarm_acknowledged",
            Self::AlarmShelved { .. } => "alarm_shelved",
            Self::RetentionSet { .. } => "retention_set",
            Self::ReadingsDeleted { .. } => "readings_deleted",
            Self::LaneRemoved { .. } => "lane_removed",
            Self::RoleGranted { .. } => "role_granted",
            Self::RoleRevoked { .. } => "role_revoked",
            Self::LoginLinkMade { .. } => "login_link_made",
            Self::SessionBegan { .. } => "session_began",
            Self::SessionUsed { .. } => "session_used",
            Self::SessionsEnded { .. } => "sessions_ended",
            Self::ModelAdded { .. } => "model_added",
        }
    }

    /// What it is about.
    pub fn subjects(&self) -> Subjects {
        let one = |inspection: &InspectionNo, equipment: Option<&EquipmentId>, lane: Option<&LaneId>| Subjects {
            inspections: vec![*inspection],
            equipment: equipment.cloned(),
            lane: lane.copied(),
        };
        match self {
            Self::NodeUp { aborted, .. } | Self::NodeDown { aborted, .. } => Subjects {
                inspections: aborted.clone(),
                ..Subjects::default()
            },
            Self::Placed { key, aborted, .. } => Subjects {
                inspections: aborted.clone(),
                equipment: None,
                lane: match key {
                    ActorKey::Lane(lane) => Some(*lane),
                    _ => None,
                },
            },
            Self::LaneDefined { spec } => Subjects {
                lane: Some(spec.id),
                ..Subjects::default()
            },
            Self::LaneOpened { lane }
            | Self::LaneClosed { lane }
            | Self::LaneSwitched { lane, .. }
            | Self::LaneRemoved { lane } => Subjects {
                lane: Some(*lane),
                ..Subjects::default()
            },
            Self::Announced {
                inspection,
                announcement,
                ..
            } => one(inspection, Some(&announcement.equipment), None),
            Self::AnnouncedAgain {
                inspection, equipment, ..
            }
            | Self::SecondLookGranted {
                inspection, equipment, ..
            }
            | Self::Concluded {
                inspection, equipment, ..
            }
            | Self::Adjudicated {
                inspection, equipment, ..
            }
            | Self::Reserved {
                inspection, equipment, ..
            }
            | Self::RulingSealed {
                inspection, equipment, ..
            }
            | Self::RulingsDiffer {
                inspection, equipment, ..
            }
            | Self::Ruled {
                inspection, equipment, ..
            }
            | Self::Amended {
                inspection, equipment, ..
            }
            | Self::Withdrawn {
                inspection, equipment, ..
            }
            | Self::Disputed {
                inspection, equipment, ..
            }
            | Self::RemovalAuthorized {
                inspection, equipment, ..
            }
            | Self::Departed { inspection, equipment } => one(inspection, Some(equipment), None),
            Self::LeftUnreleased {
                inspection, equipment, ..
            } => Subjects {
                inspections: inspection.iter().copied().collect(),
                equipment: Some(equipment.clone()),
                lane: None,
            },
            Self::Assigned { inspection, lane, .. }
            | Self::PassStarted { inspection, lane, .. }
            | Self::Aborted { inspection, lane, .. } => one(inspection, None, Some(lane)),
            Self::Profiled { inspection, .. }
            | Self::Enqueued { inspection }
            | Self::EvidenceRecorded { inspection, .. }
            | Self::EvidenceAfterConclusion { inspection, .. } => one(inspection, None, None),
            Self::DriftAlarmed { alarm } => Subjects {
                lane: alarm.lane,
                ..Subjects::default()
            },
            Self::ChartReset { lane, .. } => Subjects {
                lane: *lane,
                ..Subjects::default()
            },
            Self::AlarmRaised { alarm, .. }
            | Self::AlarmCleared { alarm }
            | Self::AlarmAcknowledged { alarm, .. }
            | Self::AlarmShelved { alarm, .. } => Subjects {
                inspections: Vec::new(),
                equipment: match alarm {
                    AlarmKey::Exit(equipment) | AlarmKey::Alone(equipment) => Some(equipment.clone()),
                    _ => None,
                },
                lane: match alarm {
                    AlarmKey::Lane(lane) => Some(*lane),
                    _ => None,
                },
            },
            Self::ReadingsDeleted { inspections, .. } => Subjects {
                inspections: inspections.clone(),
                ..Subjects::default()
            },
            Self::Founded { .. }
            | Self::DrillBegan { .. }
            | Self::DrillEnded { .. }
            | Self::DrillMarked { .. }
            | Self::DrillApproved { .. }
            | Self::DrillRulesSet { .. }
            | Self::AccountBound { .. }
            | Self::CopiesSet { .. }
            | Self::NodeZoneSet { .. }
            | Self::RetentionSet { .. }
            | Self::RoleGranted { .. }
            | Self::RoleRevoked { .. }
            | Self::LoginLinkMade { .. }
            | Self::SessionBegan { .. }
            | Self::SessionUsed { .. }
            | Self::SessionsEnded { .. }
            | Self::VersionActivated { .. }
            | Self::ModelAdded { .. }
            | Self::PolicyAdded { .. }
            | Self::PolicyActivated { .. }
            | Self::PolicyAdopted { .. }
            | Self::NodeEnrolled { .. }
            | Self::NodeDrained { .. }
            | Self::NodeUndrained { .. }
            | Self::NodeRemoved { .. }
            | Self::Restored { .. } => Subjects::default(),
        }
    }
}

impl Event {
    /// Whether the container that this is about may leave from now on; none if it changes nothing about that. What customs has
    /// taken leaves with customs, and not as somebody's goods. A visit ends with its container, and so does its permission.
    pub fn clearance(&self) -> Option<bool> {
        match self {
            Self::Concluded { verdict, .. } => Some(verdict.tier == Tier::Release),
            Self::Adjudicated { ruling, .. } | Self::Ruled { ruling, .. } => Some(*ruling == Ruling::Release),
            Self::EvidenceAfterConclusion { reopened: true, .. }
            | Self::Amended { reopened: true, .. }
            | Self::Disputed { .. }
            | Self::Announced { .. }
            | Self::Withdrawn { .. }
            | Self::Departed { .. } => Some(false),
            _ => None,
        }
    }
}

/// The version byte that leaves start with.
pub const LEAF_VERSION: u8 = 1;
/// The longest leaf that may be written: the limit of C2SP entry bundles.
pub const LEAF_MAX: usize = 65_535;

/// One leaf of the decision log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaf {
    /// The command that made it.
    pub number: CommandNo,
    /// When, on the port's clock, never earlier than the leaf before.
    pub at: Timestamp,
    /// Who.
    pub actor: Actor,
    /// What.
    pub event: Event,
}

impl Canonical for Leaf {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(LEAF_VERSION);
        self.number.put(out);
        self.at.put(out);
        self.actor.put(out);
        self.event.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        match u8::take(from)? {
            LEAF_VERSION => {}
            tag => {
                return Err(CodecError::UnknownTag {
                    what: "leaf version",
                    tag,
                });
            }
        }
        let leaf = Self {
            number: Canonical::take(from)?,
            at: Canonical::take(from)?,
            actor: Canonical::take(from)?,
            event: Canonical::take(from)?,
        };
        match leaf.event {
            // What follows in the log came about by rules that this program does not have.
            Event::VersionActivated { version } if version > Version::NEWEST.number() => Err(unreadable(format!(
                "{version} is newer than this program, which knows versions up to {}; install the newest portcullis",
                Version::NEWEST.number()
            ))),
            _ => Ok(leaf),
        }
    }
}

impl Leaf {
    /// The bytes that are hashed and kept.
    pub fn bytes(&self) -> Vec<u8> {
        to_bytes(self)
    }
}
