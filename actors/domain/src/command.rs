//! What may be asked of the ledger: three kinds of commands, each with its own guard against repetition and staleness.

use std::sync::Arc;

use crate::access::{Grant, Name};
use crate::alarm::AlarmKey;
use crate::codec::canonical;
use crate::drift::ChartKey;
use crate::drill::DrillVerdict;
use crate::equipment::EquipmentId;
use crate::event::Amendment;
use crate::evidence::{Evidence, Modality};
use crate::finding::{Finding, FindingCode};
use crate::fusion::Verdict;
use crate::id::{
    BootId, ClusterId, CommandNo, Digest, EntryNo, Epoch, Incarnation, InspectionNo, LaneId, NodeId, PassNo, Principal,
    RequestId, Sequence, SourceId, Timestamp,
};
use crate::inspection::Ruling;
use crate::lane::LaneSpec;
use crate::manifest::{Announcement, FINDINGS_MAX, Manifest, TEXT_MAX};
use crate::model::Model;
use crate::packed::PackedManifest;
use crate::placement::ActorKey;
use crate::policy::Policy;
use crate::retention::{DeletionRule, Fate, Retention};
use crate::session::Login;
use crate::text::Text;
use crate::version::Version;

/// One command, stamped by the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The leader's reading of the port's clock.
    pub at: Timestamp,
    /// W3C trace context of whoever asked, empty if none. Carried, never interpreted.
    pub traceparent: String,
    /// What is asked.
    pub body: CommandBody,
}

canonical!(struct Command { at, traceparent, body });

impl Command {
    /// Writes the leader's time into the canonical bytes of a command, where it stands first.
    ///
    /// # Panics
    /// When the bytes are too few for a command.
    pub fn stamp(bytes: &mut [u8], at: Timestamp) {
        let at = at.0.to_be_bytes();
        bytes[..at.len()].copy_from_slice(&at);
    }
}

/// What is asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandBody {
    /// By somebody outside.
    External(ExternalCommand),
    /// By an actor that holds a placement.
    Actor(ActorCommand),
    /// By the cluster about itself.
    Cluster(ClusterCommand),
}

canonical!(enum CommandBody { 1 => External(command), 2 => Actor(command), 3 => Cluster(command) });

impl CommandBody {
    /// The version that a program has to know to read this. A node that finds a command in the log which its program cannot read
    /// stops there, so nothing new may be written as long as such a node can be a member: see
    /// [`Ledger::admits`](crate::ledger::Ledger::admits).
    pub fn needs(&self) -> Version {
        let by_kind = self.kind_needs();
        let by_findings = self.finding_codes().map(FindingCode::since).max();
        let by_policy = self.policy().map(|policy| policy.since());
        let by_lane = match self {
            Self::External(ExternalCommand {
                body: ExternalBody::DefineLane(spec),
                ..
            }) => spec.modalities().into_iter().map(Modality::since).max(),
            _ => None,
        };
        let declaration = match self {
            Self::External(command) => match &command.body {
                ExternalBody::Announce(announcement) => Some(&announcement.manifest),
                ExternalBody::Amend { declaration, .. } => declaration.as_ref(),
                _ => None,
            },
            _ => None,
        };
        let by_text = declaration
            .filter(|one| one.has_long_description())
            .map(|_| Version::V3);
        let newest = by_findings.max(by_policy).max(by_lane).max(by_text);
        by_kind.max(newest.unwrap_or(Version::V1))
    }

    fn kind_needs(&self) -> Version {
        use {ActorBody as A, ClusterCommand as C, ExternalBody as E};
        match self {
            Self::External(ExternalCommand {
                body:
                    E::Announce(_)
                    | E::Adjudicate { .. }
                    | E::ReportDeparture { .. }
                    | E::OpenLane { .. }
                    | E::CloseLane { .. }
                    | E::DefineLane(_)
                    | E::AddPolicy(_)
                    | E::ActivatePolicy { .. }
                    | E::AdoptPolicy { .. }
                    | E::AddNode { .. }
                    | E::DrainNode { .. }
                    | E::UndrainNode { .. }
                    | E::RemoveNode { .. }
                    | E::ResetChart { .. }
                    | E::AddModel(_),
                ..
            })
            | Self::Actor(ActorCommand {
                body:
                    A::Profile { .. }
                    | A::Enqueue { .. }
                    | A::Assign { .. }
                    | A::Claim { .. }
                    | A::StartPass { .. }
                    | A::RecordEvidence { .. }
                    | A::Abort { .. }
                    | A::Conclude { .. },
                ..
            })
            | Self::Cluster(
                C::Found { .. }
                | C::NodeUp { .. }
                | C::NodeDown { .. }
                | C::Place { .. }
                | C::HandOver { .. }
                | C::ActivateVersion { .. }
                | C::Enrol { .. }
                | C::Restore { .. },
            ) => Version::V1,
            Self::Actor(ActorCommand {
                body: A::LookAgain { .. },
                ..
            })
            | Self::External(ExternalCommand {
                body:
                    E::Amend { .. }
                    | E::Withdraw { .. }
                    | E::RecordExit { .. }
                    | E::SetRetention { .. }
                    | E::RemoveLane { .. }
                    | E::SwitchLane { .. }
                    | E::BeginDrill { .. }
                    | E::EndDrill { .. }
                    | E::MarkDrill { .. }
                    | E::ApproveDrill { .. }
                    | E::SetDrillRules { .. }
                    | E::MakeLoginLink { .. }
                    | E::UseSession { .. }
                    | E::EndSessions { .. }
                    | E::Decide { .. }
                    | E::Reserve { .. },
                ..
            })
            | Self::Cluster(C::DeleteReadings { .. }) => Version::V2,
            Self::External(ExternalCommand {
                body: E::AcknowledgeAlarm { alarm, .. } | E::ShelveAlarm { alarm, .. },
                ..
            })
            | Self::Cluster(C::RaiseAlarm { alarm, .. } | C::ClearAlarm { alarm }) => alarm.since(),
            Self::External(ExternalCommand {
                body: E::GrantRole { grant, .. } | E::RevokeRole { grant, .. },
                ..
            }) => grant.role.since(),
            Self::External(ExternalCommand {
                body: E::BeginSession { login, .. },
                ..
            }) => match login {
                Login::Link(_) | Login::Provider(_) => Version::V2,
                Login::Account(_) => Version::V3,
            },
            Self::External(ExternalCommand {
                body: E::BindAccount { .. } | E::AuthorizeRemoval { .. } | E::SetCopies { .. },
                ..
            })
            | Self::Cluster(C::SetZone { .. }) => Version::V3,
            Self::External(ExternalCommand {
                body: E::FinishUpgrade { version },
                ..
            }) => (*version).max(Version::V2),
        }
    }

    /// A policy that it brings.
    fn policy(&self) -> Option<&Policy> {
        match self {
            Self::External(ExternalCommand {
                body: ExternalBody::AddPolicy(policy) | ExternalBody::AdoptPolicy { policy, .. },
                ..
            }) => Some(policy),
            _ => None,
        }
    }

    /// What is found about documents and readings, and which findings a policy looks for.
    fn finding_codes(&self) -> impl Iterator<Item = FindingCode> {
        let (announced, sources, policy): (&[Finding], &[Evidence], Option<&Policy>) = match self {
            Self::External(command) => match &command.body {
                ExternalBody::Announce(announcement) => (&announcement.findings, &[], None),
                ExternalBody::Amend { findings, .. } => (findings, &[], None),
                ExternalBody::AddPolicy(policy) | ExternalBody::AdoptPolicy { policy, .. } => {
                    (&[], &[], Some(&**policy))
                }
                _ => (&[], &[], None),
            },
            Self::Actor(command) => match &command.body {
                ActorBody::Profile { evidence, .. } => (&[], std::slice::from_ref(evidence), None),
                ActorBody::RecordEvidence { evidence, .. } => (&[], evidence, None),
                _ => (&[], &[], None),
            },
            Self::Cluster(_) => (&[], &[], None),
        };
        let noted = sources.iter().flat_map(|evidence| &evidence.findings);
        let looked_for = policy.into_iter().flat_map(|policy| &policy.findings);
        let found = announced.iter().chain(noted.map(|noted| &noted.finding));
        found
            .map(|finding| finding.code)
            .chain(looked_for.map(|rule| rule.code))
    }

    /// Says what was found in words that programs know which know no more than `version`, so that a cluster can record it while it is
    /// upgraded.
    pub fn word_findings_for(&mut self, version: Version) {
        let word = |finding: &mut Finding| finding.code = finding.code.in_words_of(version);
        let sources = match self {
            Self::External(ExternalCommand {
                body: ExternalBody::Announce(announcement),
                ..
            }) => {
                shorten_for(version, Some(&mut announcement.manifest), &mut announcement.findings);
                return announcement.findings.iter_mut().for_each(word);
            }
            Self::External(ExternalCommand {
                body: ExternalBody::Amend {
                    declaration, findings, ..
                },
                ..
            }) => {
                shorten_for(version, declaration.as_mut(), findings);
                return findings.iter_mut().for_each(word);
            }
            Self::Actor(ActorCommand {
                body: ActorBody::Profile { evidence, .. },
                ..
            }) => std::slice::from_mut(evidence),
            Self::Actor(ActorCommand {
                body: ActorBody::RecordEvidence { evidence, .. },
                ..
            }) => evidence.as_mut_slice(),
            _ => return,
        };
        for evidence in sources {
            evidence
                .findings
                .retain(|noted| !noted.finding.code.is_left_out_of(version));
            evidence.findings.iter_mut().for_each(|noted| word(&mut noted.finding));
        }
    }
}

/// Before cluster version 3 the limit of a goods description counts bytes, and older nodes would refuse a longer one.
fn shorten_for(version: Version, declaration: Option<&mut PackedManifest>, findings: &mut Vec<Finding>) {
    let Some(declaration) = declaration.filter(|one| version < Version::V3 && one.has_long_description()) else {
        return;
    };
    let mut manifest = Manifest::clone(declaration);
    for item in &mut manifest.goods {
        let end = (0..=TEXT_MAX).rev().find(|at| item.description.is_char_boundary(*at));
        item.description = item.description[..end.unwrap_or(0)].into();
    }
    *declaration = manifest.into();
    findings.truncate(FINDINGS_MAX - 1);
    let detail = format!("cut at {TEXT_MAX} bytes; the whole text needs cluster version 3");
    findings.push(Finding::new(FindingCode::ValueUnreadable, "description", detail));
}

/// A command from outside. Deduplicated by source and request id, never fenced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalCommand {
    /// Which system sent it.
    pub source: SourceId,
    /// What makes it unique for that source.
    pub request: RequestId,
    /// Who acts.
    pub principal: Principal,
    /// What is asked.
    pub body: ExternalBody,
}

canonical!(struct ExternalCommand { source, request, principal, body });

/// What somebody outside may ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExternalBody {
    /// A container is coming.
    Announce(Announcement),
    /// An officer decides.
    Adjudicate {
        /// About which inspection.
        inspection: InspectionNo,
        /// What.
        ruling: Ruling,
        /// Why.
        reason: String,
    },
    /// A container left through the gate.
    ReportDeparture {
        /// Which.
        equipment: EquipmentId,
    },
    /// A lane takes containers from now on.
    OpenLane {
        /// Which.
        lane: LaneId,
    },
    /// A lane takes no further containers; what is on it is finished.
    CloseLane {
        /// Which.
        lane: LaneId,
    },
    /// A lane takes containers from now on, or takes no further ones; and why.
    SwitchLane {
        /// Which.
        lane: LaneId,
        /// It takes containers.
        open: bool,
        /// Why.
        reason: String,
    },
    /// The cluster is hurt on purpose for a while, to practise.
    BeginDrill {
        /// What it is called.
        name: String,
        /// What is going to happen: the text of its file.
        plan: String,
        /// How long at most, milliseconds of log time.
        lasts_ms: u64,
    },
    /// Somebody else may run a drill, once.
    ApproveDrill {
        /// What it is called.
        name: String,
        /// The text of its file.
        plan: String,
    },
    /// What a drill takes from now on.
    SetDrillRules {
        /// Somebody else has to approve it.
        second_person: bool,
        /// Why.
        reason: String,
    },
    /// A drill is over.
    EndDrill {
        /// The entry that it began with; none for whichever is under way.
        drill: Option<EntryNo>,
        /// What it has shown.
        verdict: DrillVerdict,
        /// In words.
        reason: String,
    },
    /// A sign of life of the cluster, in the name of the drill that is under way.
    MarkDrill {
        /// Its number within the drill.
        mark: u64,
    },
    /// A lane as configured; opens it when it is new.
    DefineLane(LaneSpec),
    /// A lane is gone for good, with its devices.
    RemoveLane {
        /// Which.
        lane: LaneId,
    },
    /// Somebody gets a role.
    GrantRole {
        /// Who, which, where.
        grant: Grant,
        /// Why, for people.
        reason: String,
    },
    /// Somebody loses a role.
    RevokeRole {
        /// Who, which, where.
        grant: Grant,
        /// Why, for people.
        reason: String,
    },
    /// Somebody is to be able to log in once.
    MakeLoginLink {
        /// Digest of the link's secret.
        link: Digest,
        /// Who.
        name: Name,
        /// For how long.
        lasts_ms: u64,
        /// Why, for people.
        reason: String,
    },
    /// Somebody logs in.
    BeginSession {
        /// Digest of the session's secret.
        session: Digest,
        /// With what.
        login: Login,
        /// For how long at most.
        lasts_ms: u64,
        /// It ends when it is not used for so long.
        idle_ms: u64,
    },
    /// A session is used.
    UseSession {
        /// Which.
        session: Digest,
    },
    /// Somebody is logged out.
    EndSessions {
        /// Who.
        name: Name,
        /// Only there; everywhere without it, and links for that person end too.
        session: Option<Digest>,
        /// Why, for people.
        reason: String,
    },
    /// A policy is put on the shelf. Only logs of cluster version 1 hold this: `AdoptPolicy` does both steps.
    AddPolicy(Arc<Policy>),
    /// A policy on the shelf takes effect for conclusions from now on. Only logs of cluster version 1 hold this.
    ActivatePolicy {
        /// Which.
        policy: Digest,
    },
    /// A policy is put on the shelf, unless it is there, and takes effect for conclusions from now on, in one step.
    AdoptPolicy {
        /// All of it.
        policy: Arc<Policy>,
        /// Why, for people; may be empty.
        reason: String,
    },
    /// A data folder asks for a node id, or says that its node is reached elsewhere from now on.
    AddNode {
        /// The id it would like; without one the ledger takes a fresh one.
        wanted: Option<NodeId>,
        /// A fresh id is above this one: the highest member that the proposer knows, who may never have come up.
        above: NodeId,
        /// The folder.
        incarnation: Incarnation,
        /// Where its node is reached, `host:port`.
        address: String,
    },
    /// A node is to give its actors away and get no others.
    DrainNode {
        /// Which.
        node: NodeId,
    },
    /// A drained node may carry actors again.
    UndrainNode {
        /// Which.
        node: NodeId,
    },
    /// A node is to leave the cluster for good.
    RemoveNode {
        /// Which.
        node: NodeId,
    },
    /// What was adrift has been checked: its chart begins anew, and its alarm no longer stands.
    ResetChart {
        /// Which.
        chart: ChartKey,
        /// What was found, for people.
        reason: String,
    },
    /// A learned model is put on the shelf, for policies to name by the digest of its bytes.
    AddModel(Model),
    /// What is announced about an open container is to change.
    Amend {
        /// Which.
        equipment: EquipmentId,
        /// Where, when and how urgently.
        amendment: Amendment,
        /// What is declared from now on; nothing changes about that without it.
        declaration: Option<PackedManifest>,
        /// The reference of the declaration that it replaces. Without one it replaces the only one, or that of its own reference.
        replaces: Option<Text>,
        /// What was odd about the document.
        findings: Vec<Finding>,
    },
    /// A container does not come.
    Withdraw {
        /// Which.
        equipment: EquipmentId,
        /// Why.
        reason: String,
    },
    /// A container went out through a gate, free to or not.
    RecordExit {
        /// Which.
        equipment: EquipmentId,
        /// Which gate; may be empty.
        gate: String,
    },
    /// Somebody has seen to an alarm.
    AcknowledgeAlarm {
        /// Which.
        alarm: AlarmKey,
        /// What was found.
        reason: String,
    },
    /// Nothing can be done about an alarm until a time.
    ShelveAlarm {
        /// Which.
        alarm: AlarmKey,
        /// Until when; a time that is over brings it back.
        until: Timestamp,
        /// Why.
        reason: String,
    },
    /// Raw readings are to be kept by other rules from now on.
    SetRetention {
        /// All of them.
        rules: Retention,
        /// Those that the caller knows of: if others hold by now, nothing changes.
        replaces: Option<Retention>,
        /// Why.
        reason: String,
    },
    /// An officer decides, where a second one may have to agree.
    Decide {
        /// About which inspection.
        inspection: InspectionNo,
        /// What.
        ruling: Ruling,
        /// Why.
        reason: String,
        /// The last command that had changed what the ruling rests on, as the officer saw it; 0 if that was not said.
        facts: CommandNo,
        /// In an emergency, without the second officer.
        alone: bool,
        /// Random: hides the ruling as long as another officer has to decide.
        salt: [u8; 16],
    },
    /// An officer works on a case for a while; 0 gives it back.
    Reserve {
        /// Which.
        inspection: InspectionNo,
        /// For how long.
        lasts_ms: u64,
    },
    /// Every member runs a program that knows this cluster version: from here on it is active, for good. A program that does not
    /// know the version cannot read this, and so never goes on past it by rules that no longer hold.
    FinishUpgrade {
        /// The version.
        version: Version,
    },
    /// Binds an account at the identity provider to a person, or unbinds the person's account.
    BindAccount {
        /// The person.
        name: Name,
        /// The account's id; none to unbind.
        account: Option<Digest>,
        /// Why.
        reason: String,
    },
    /// Lets a seized container leave the port.
    AuthorizeRemoval {
        /// Its inspection.
        inspection: InspectionNo,
        /// The order that it leaves under.
        reason: String,
    },
    /// Sets on how many nodes each raw reading is kept.
    SetCopies {
        /// On how many.
        copies: u8,
        /// Why.
        reason: String,
    },
}

canonical!(enum ExternalBody {
    1 => Announce(announcement), 2 => Adjudicate { inspection, ruling, reason }, 3 => ReportDeparture { equipment },
    4 => OpenLane { lane }, 5 => CloseLane { lane }, 6 => DefineLane(spec), 7 => AddPolicy(policy),
    8 => ActivatePolicy { policy }, 9 => AddNode { wanted, above, incarnation, address }, 10 => DrainNode { node },
    11 => UndrainNode { node }, 12 => RemoveNode { node }, 13 => AdoptPolicy { policy, reason },
    14 => ResetChart { chart, reason }, 15 => AddModel(model), 16 => FinishUpgrade { version },
    17 => Amend { equipment, amendment, declaration, replaces, findings }, 18 => Withdraw { equipment, reason },
    19 => RecordExit { equipment, gate }, 20 => AcknowledgeAlarm { alarm, reason },
    21 => ShelveAlarm { alarm, until, reason }, 22 => SetRetention { rules, replaces, reason },
    23 => RemoveLane { lane }, 24 => GrantRole { grant, reason }, 25 => RevokeRole { grant, reason },
    26 => MakeLoginLink { link, name, lasts_ms, reason }, 27 => BeginSession { session, login, lasts_ms, idle_ms },
    28 => UseSession { session }, 29 => EndSessions { name, session, reason },
    30 => Decide { inspection, ruling, reason, facts, alone, salt }, 31 => Reserve { inspection, lasts_ms },
    32 => SwitchLane { lane, open, reason }, 33 => BeginDrill { name, plan, lasts_ms }, 34 => EndDrill { drill, verdict, reason },
    35 => MarkDrill { mark }, 36 => ApproveDrill { name, plan }, 37 => SetDrillRules { second_person, reason },
    38 => BindAccount { name, account, reason }, 39 => AuthorizeRemoval { inspection, reason }, 40 => SetCopies { copies, reason }
});

/// A command of an actor. Fenced by epoch, deduplicated by sequence number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActorCommand {
    /// Which actor.
    pub key: ActorKey,
    /// Under which placement.
    pub epoch: Epoch,
    /// Its number within the epoch, from 1.
    pub sequence: Sequence,
    /// What is asked.
    pub body: ActorBody,
}

canonical!(struct ActorCommand { key, epoch, sequence, body });

/// What an actor may ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ActorBody {
    /// Fusion: the manifest is weighed.
    Profile {
        /// Of which inspection.
        inspection: InspectionNo,
        /// What the manifest says.
        evidence: Evidence,
    },
    /// Scheduler: a profiled container is due.
    Enqueue {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Scheduler: call a container up to a lane, if both are still as planned.
    Assign {
        /// Which inspection.
        inspection: InspectionNo,
        /// Its version when it was planned.
        expect: CommandNo,
        /// Which lane.
        lane: LaneId,
        /// The lane actor's epoch when it was planned.
        lane_epoch: Epoch,
    },
    /// Lane: a container stands before the lane without having been called up to it; to another lane it may have been, as
    /// long as no pass has started there.
    Claim {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Lane: the called-up container is there, scanning starts.
    StartPass {
        /// Which inspection.
        inspection: InspectionNo,
    },
    /// Lane: what the sources of a pass say.
    RecordEvidence {
        /// Of which inspection.
        inspection: InspectionNo,
        /// Of which pass.
        pass: PassNo,
        /// What they say.
        evidence: Vec<Evidence>,
        /// Every source has said everything.
        completes_pass: bool,
    },
    /// Lane: the call-up or pass broke off, the container waits again.
    Abort {
        /// Which inspection.
        inspection: InspectionNo,
        /// Why.
        cause: AbortCause,
    },
    /// Fusion: what is known leaves too much open, and another look would tell.
    LookAgain {
        /// At which inspection.
        inspection: InspectionNo,
        /// By which policy.
        policy: Digest,
        /// What would follow without it, from the evidence that is recorded.
        verdict: Verdict,
    },
    /// Fusion: the engine's verdict.
    Conclude {
        /// Of which inspection.
        inspection: InspectionNo,
        /// By which policy.
        policy: Digest,
        /// From which evidence, positions in the inspection.
        evidence: Vec<u32>,
        /// What follows.
        verdict: Verdict,
    },
}

canonical!(enum ActorBody {
    1 => Profile { inspection, evidence }, 2 => Enqueue { inspection }, 3 => Assign { inspection, expect, lane, lane_epoch },
    4 => Claim { inspection }, 5 => StartPass { inspection },
    6 => RecordEvidence { inspection, pass, evidence, completes_pass }, 7 => Abort { inspection, cause },
    8 => Conclude { inspection, policy, evidence, verdict }, 9 => LookAgain { inspection, policy, verdict }
});

/// Why a call-up or pass broke off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AbortCause {
    /// The node that ran the lane was lost.
    NodeLost,
    /// The lane was moved to another node.
    LaneMoved,
    /// A detector of the lane was lost.
    DeviceLost,
    /// The container never came, or the pass never ended.
    TimedOut,
    /// An operator closed the lane.
    LaneClosed,
}

canonical!(enum AbortCause { 1 => NodeLost, 2 => LaneMoved, 3 => DeviceLost, 4 => TimedOut, 5 => LaneClosed });

impl AbortCause {
    /// The word in API and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NodeLost => "node_lost",
            Self::LaneMoved => "lane_moved",
            Self::DeviceLost => "device_lost",
            Self::TimedOut => "timed_out",
            Self::LaneClosed => "lane_closed",
        }
    }
}

/// A command of the cluster about itself: compare-and-set on what the proposer saw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterCommand {
    /// The first command of a cluster.
    Found {
        /// Its id.
        cluster: ClusterId,
        /// Its first policy.
        policy: Arc<Policy>,
    },
    /// A node's process came up.
    NodeUp {
        /// Which node.
        node: NodeId,
        /// Which process.
        boot: BootId,
        /// The process that the proposer replaces, if it knew one.
        expect: Option<BootId>,
        /// Relative capacity for actors.
        capacity: u32,
        /// Highest cluster version it speaks.
        version: u32,
    },
    /// A node's process is gone.
    NodeDown {
        /// Which node.
        node: NodeId,
        /// Which process: a later one is not meant.
        boot: BootId,
    },
    /// An actor gets a home.
    Place {
        /// Which actor.
        key: ActorKey,
        /// The placement that the proposer saw.
        expect: Epoch,
        /// On which node.
        node: NodeId,
        /// In which process.
        boot: BootId,
    },
    /// An owner gives its actor away at a safe point.
    HandOver {
        /// Which actor.
        key: ActorKey,
        /// The placement that is given up.
        expect: Epoch,
        /// To which node.
        node: NodeId,
        /// To which process.
        boot: BootId,
    },
    /// Another cluster version is active from here on. Nothing asks for it: the first release would read it and go on by its own
    /// rules. See [`ExternalBody::FinishUpgrade`].
    ActivateVersion {
        /// The version.
        version: u32,
    },
    /// A member says which data folder it has, and where it is reached.
    Enrol {
        /// Which node.
        node: NodeId,
        /// Its folder.
        incarnation: Incarnation,
        /// Where it is reached, `host:port`.
        address: String,
    },
    /// The first command of a cluster that goes on from a backup of another.
    Restore {
        /// The new cluster's id.
        cluster: ClusterId,
        /// The cluster that was backed up.
        former: ClusterId,
        /// How long its decision log was.
        size: u64,
        /// The root over it.
        root: Digest,
    },
    /// Something is abnormal that the ledger cannot see by itself.
    RaiseAlarm {
        /// About what.
        alarm: AlarmKey,
        /// What, for people.
        detail: String,
    },
    /// The cause of an alarm is gone.
    ClearAlarm {
        /// Which.
        alarm: AlarmKey,
    },
    /// Raw readings of closed inspections need not be kept any longer.
    DeleteReadings {
        /// What became of their containers.
        fate: Fate,
        /// Why.
        rule: DeletionRule,
        /// Up to which entry the proposer knew that the log had been looked through.
        from: EntryNo,
        /// Up to which entry it has been now.
        until: EntryNo,
        /// Whose.
        inspections: Vec<InspectionNo>,
        /// They are in the port's archive.
        archived: bool,
    },
    /// A node says which zone it is in.
    SetZone {
        /// The node.
        node: NodeId,
        /// Empty for none.
        zone: String,
    },
}

canonical!(enum ClusterCommand {
    1 => Found { cluster, policy }, 2 => NodeUp { node, boot, expect, capacity, version }, 3 => NodeDown { node, boot },
    4 => Place { key, expect, node, boot }, 5 => HandOver { key, expect, node, boot }, 6 => ActivateVersion { version },
    7 => Enrol { node, incarnation, address }, 8 => Restore { cluster, former, size, root },
    9 => RaiseAlarm { alarm, detail }, 10 => ClearAlarm { alarm },
    11 => DeleteReadings { fate, rule, from, until, inspections, archived }, 12 => SetZone { node, zone }
});

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::{Modality, Noted};
    use crate::id::{SampleNo, TerminalId};
    use crate::manifest::Manifest;

    /// An announcement, evidence of a pass and a profile, each with this finding.
    fn with_finding(code: FindingCode) -> [CommandBody; 3] {
        let finding = Finding::new(code, "GrossMassMeasure", "\"1,5\" was read as 1.5");
        let evidence = Evidence {
            modality: Modality::Radiation,
            readings: None,
            digest: Digest([0; 32]),
            interpreter: String::new(),
            captured_at: Timestamp::ZERO,
            findings: vec![Noted {
                sample: SampleNo(1),
                finding: finding.clone(),
            }],
            steps: Vec::new(),
        };
        let by_actor = |body| {
            CommandBody::Actor(ActorCommand {
                key: ActorKey::Placement,
                epoch: Epoch(1),
                sequence: Sequence(1),
                body,
            })
        };
        let inspection = InspectionNo(1);
        let announcement = Announcement {
            equipment: EquipmentId::new("MSKU1234565").unwrap(),
            terminal: TerminalId::new("T1").unwrap(),
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest: Manifest::default().into(),
            findings: vec![finding],
        };
        [
            CommandBody::External(ExternalCommand {
                source: SourceId::new("tos").unwrap(),
                request: RequestId::new("1").unwrap(),
                principal: Principal::new("tos").unwrap(),
                body: ExternalBody::Announce(announcement),
            }),
            by_actor(ActorBody::Profile {
                inspection,
                evidence: evidence.clone(),
            }),
            by_actor(ActorBody::RecordEvidence {
                inspection,
                pass: PassNo(1),
                evidence: vec![evidence],
                completes_pass: true,
            }),
        ]
    }

    #[test]
    fn findings_that_older_programs_cannot_read_are_worded_for_them() {
        for code in [FindingCode::ValueSpelling, FindingCode::CountedOnce] {
            for mut command in with_finding(code) {
                let newest = command.clone();
                assert_eq!(command.needs(), Version::V2);
                command.word_findings_for(Version::V2);
                assert_eq!(command, newest);
                command.word_findings_for(Version::V1);
                assert_eq!(command.needs(), Version::V1, "{command:?}");
                assert!(
                    format!("{command:?}").contains("was read as 1.5"),
                    "what was found stays"
                );
            }
        }
        for mut command in with_finding(FindingCode::MassZero) {
            let before = command.clone();
            command.word_findings_for(Version::V1);
            assert_eq!(command, before);
        }
    }

    #[test]
    fn a_request_is_the_same_in_the_words_of_each_version() {
        let comparable = |version: Version| {
            let [mut command, ..] = with_finding(FindingCode::ValueSpelling);
            command.word_findings_for(version);
            let mut bytes = Vec::new();
            if let CommandBody::External(ExternalCommand {
                body: ExternalBody::Announce(announcement),
                ..
            }) = command
            {
                announcement.put_without_parties(&mut bytes);
            }
            bytes
        };
        assert!(!comparable(Version::V1).is_empty());
        assert_eq!(comparable(Version::V1), comparable(Version::V2));
    }

    #[test]
    fn an_amendment_stays_readable_for_older_nodes_until_version_3_is_active() {
        let amend = |letters, findings| {
            let goods = vec![crate::manifest::GoodsItem {
                description: "ж".repeat(letters).into(),
                ..Default::default()
            }];
            CommandBody::External(ExternalCommand {
                source: SourceId::new("tos").unwrap(),
                request: RequestId::new("1").unwrap(),
                principal: Principal::new("tos").unwrap(),
                body: ExternalBody::Amend {
                    equipment: "MSKU1234565".parse().unwrap(),
                    amendment: Amendment::default(),
                    declaration: Some(
                        Manifest {
                            goods,
                            ..Manifest::default()
                        }
                        .into(),
                    ),
                    replaces: None,
                    findings,
                },
            })
        };
        assert_eq!(
            amend(336, Vec::new()).needs(),
            Version::V3,
            "or admission would not look at it"
        );
        let sent = amend(336, vec![Finding::new(FindingCode::ElementUnused, "", "")]);
        let mut command = sent.clone();
        command.word_findings_for(Version::V3);
        assert_eq!((&command, command.needs()), (&sent, Version::V3));
        command.word_findings_for(Version::V2);
        let cut = "cut at 512 bytes; the whole text needs cluster version 3";
        let findings = [("", ""), ("description", cut)]
            .map(|(field, detail)| Finding::new(FindingCode::ValueUnreadable, field, detail));
        assert_eq!((&command, command.needs()), (&amend(256, findings.into()), Version::V2));
    }
}
