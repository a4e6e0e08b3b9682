//! Commands from callers outside the cluster.

use std::sync::Arc;

use super::{RolloutCommand, TargetingCommand, VisitCommand, WebhookCommand};
use crate::auth::access::{Grant, Name};
use crate::auth::session::Login;
use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{
    CommandNo, Digest, EntryNo, Incarnation, InspectionNo, LaneId, NodeId, Principal, RequestId, SourceId, Timestamp,
    WebhookName,
};
use crate::base::text::Text;
use crate::base::version::Version;
use crate::cluster::alarm::AlarmKey;
use crate::cluster::drill::DrillVerdict;
use crate::freight::amendment::Amendment;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Announcement;
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::chart_key::ChartKey;
use crate::screening::inspection::Ruling;
use crate::screening::policy::Policy;
use crate::screening::retention::Retention;
use crate::sensing::lane::LaneSpec;
use crate::sensing::model::Model;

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
    /// Like `AddNode`, for a standby. If the data directory belongs to a member, that member becomes a standby.
    AddStandby {
        /// The requested id; without one the ledger takes a fresh one.
        wanted: Option<NodeId>,
        /// A fresh id is above this one.
        above: NodeId,
        /// The data directory.
        incarnation: Incarnation,
        /// Its address, `host:port`.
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
    /// A command about a local account.
    User(Box<super::UserCommand>),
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
    /// Orders the replacement of the key that signs checkpoints.
    RetireLogKey {
        /// Its successor needs no endorsement.
        lost: bool,
        /// Why.
        reason: String,
    },
    /// A command about rules, watch lists, holds, examinations or personal data.
    Targeting(TargetingCommand),
    /// A command about observe-only lanes, candidate policies or their checkpoints.
    Rollout(RolloutCommand),
    /// A step in applying a document.
    Document(super::DocumentCommand),
    /// A command about a container's movements, stops or the end of its visit.
    Visit(VisitCommand),
    /// A command about a job.
    Job(crate::cluster::job::JobChange),
    /// A command about a scanner or a scan.
    Scan(super::ScanCommand),
    /// A command about a disaster recovery.
    Recovery(super::RecoveryCommand),
    /// A command about a webhook.
    Webhook {
        /// Its name.
        name: WebhookName,
        /// What is asked.
        command: WebhookCommand,
    },
    /// A command of an image analyst.
    ImageReview(super::ImageReviewCommand),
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
    38 => BindAccount { name, account, reason }, 39 => AuthorizeRemoval { inspection, reason }, 40 => SetCopies { copies, reason },
    61 => User(command),
    47 => Webhook { name, command },
    62 => Job(change),
    49 => RetireLogKey { lost, reason },
    58 => AddStandby { wanted, above, incarnation, address },
    41 => Targeting(command), 42 => Rollout(command), 45 => Document(command), 50 => Visit(command),
    51 => Scan(command), 52 => Recovery(command), 60 => ImageReview(command)
});
