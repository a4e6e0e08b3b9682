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

/// A command from a client. Deduplicated by source and request id, and, unlike an actor's command, never refused for a
/// stale epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalCommand {
    /// The sending system.
    pub source: SourceId,
    /// The idempotency key, unique per source.
    pub request: RequestId,
    /// The user or system performing the operation.
    pub principal: Principal,
    /// The requested operation.
    pub body: ExternalBody,
}

canonical!(struct ExternalCommand { source, request, principal, body });

/// The operations that clients can request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExternalBody {
    /// Announces that a container is coming.
    Announce(Announcement),
    /// Records an officer's ruling. See `Decide` for rulings that may need four-eyes approval.
    Adjudicate {
        /// The inspection.
        inspection: InspectionNo,
        /// The officer's ruling.
        ruling: Ruling,
        /// The reason for the ruling.
        reason: String,
    },
    /// Reports that a container has left through the gate.
    ReportDeparture {
        /// The container.
        equipment: EquipmentId,
    },
    /// Opens a lane.
    OpenLane {
        /// The lane.
        lane: LaneId,
    },
    /// Closes a lane to new containers. Work in progress is completed.
    CloseLane {
        /// The lane.
        lane: LaneId,
    },
    /// Opens or closes a lane, and records the reason.
    SwitchLane {
        /// The lane.
        lane: LaneId,
        /// Whether the lane should accept containers.
        open: bool,
        /// The reason for the change.
        reason: String,
    },
    /// Starts a drill: a time-limited fault injection exercise.
    BeginDrill {
        /// The drill's name.
        name: String,
        /// The contents of the drill's plan file.
        plan: String,
        /// The maximum duration, in milliseconds of log time.
        lasts_ms: u64,
    },
    /// Approves a single run of a drill, which a person other than the approver must start.
    ApproveDrill {
        /// The drill's name.
        name: String,
        /// The contents of the drill's plan file.
        plan: String,
    },
    /// Sets the requirements for starting a drill.
    SetDrillRules {
        /// Whether a second person must approve each drill.
        second_person: bool,
        /// The reason for the change.
        reason: String,
    },
    /// Ends a drill.
    EndDrill {
        /// The entry that started the drill, or `None` for the currently running drill.
        drill: Option<EntryNo>,
        /// The drill's result.
        verdict: DrillVerdict,
        /// A human-readable explanation of the result.
        reason: String,
    },
    /// A probe write for the running drill, which tests that the cluster still accepts writes.
    MarkDrill {
        /// The probe's sequence number within the drill.
        mark: u64,
    },
    /// Creates or updates a lane. A new lane starts open.
    DefineLane(LaneSpec),
    /// Permanently removes a lane and its devices.
    RemoveLane {
        /// The lane.
        lane: LaneId,
    },
    /// Grants a role.
    GrantRole {
        /// The identity, role and terminal.
        grant: Grant,
        /// The reason for the grant.
        reason: String,
    },
    /// Revokes a role.
    RevokeRole {
        /// The identity, role and terminal.
        grant: Grant,
        /// The reason for the revocation.
        reason: String,
    },
    /// Creates a single-use login link.
    MakeLoginLink {
        /// Digest of the link's secret.
        link: Digest,
        /// The person that the link logs in.
        name: Name,
        /// The link's lifetime, in milliseconds.
        lasts_ms: u64,
        /// The reason for creating the link.
        reason: String,
    },
    /// Starts a login session.
    BeginSession {
        /// Digest of the session's secret.
        session: Digest,
        /// The login method.
        login: Login,
        /// The session's maximum lifetime, in milliseconds.
        lasts_ms: u64,
        /// The idle timeout, in milliseconds.
        idle_ms: u64,
    },
    /// Records activity on a session, which resets its idle timeout.
    UseSession {
        /// Digest of the session's secret.
        session: Digest,
    },
    /// Logs a person out.
    EndSessions {
        /// The person.
        name: Name,
        /// The session to end. `None` ends all of the person's sessions and login links.
        session: Option<Digest>,
        /// The reason for the logout.
        reason: String,
    },
    /// Stores a policy without activating it. Appears only in logs of cluster version 1; `AdoptPolicy` does both steps.
    AddPolicy(Arc<Policy>),
    /// Activates a stored policy for all future conclusions. Appears only in logs of cluster version 1.
    ActivatePolicy {
        /// The policy's digest.
        policy: Digest,
    },
    /// Stores a policy if it is new, and activates it for all future conclusions, in one step.
    AdoptPolicy {
        /// The complete policy.
        policy: Arc<Policy>,
        /// The reason for the change. May be empty.
        reason: String,
    },
    /// Assigns a node id to a data directory, or updates the address of its existing node.
    AddNode {
        /// The requested id. If `None`, the ledger allocates an unused id.
        wanted: Option<NodeId>,
        /// The exclusive lower bound for an allocated id. It is the highest member id known to the proposer, even if
        /// that member was never up.
        above: NodeId,
        /// The identity of the data directory.
        incarnation: Incarnation,
        /// The node's address, as `host:port`.
        address: String,
    },
    /// Like `AddNode`, for a standby. If the data directory belongs to a member, that member becomes a standby.
    AddStandby {
        /// The requested id. If `None`, the ledger allocates an unused id.
        wanted: Option<NodeId>,
        /// The exclusive lower bound for an allocated id.
        above: NodeId,
        /// The identity of the data directory.
        incarnation: Incarnation,
        /// The node's address, as `host:port`.
        address: String,
    },
    /// Drains a node, so that it hands over its actors and receives no new ones.
    DrainNode {
        /// The node.
        node: NodeId,
    },
    /// Allows a drained node to run actors again.
    UndrainNode {
        /// The node.
        node: NodeId,
    },
    /// Permanently removes a node from the cluster.
    RemoveNode {
        /// The node.
        node: NodeId,
    },
    /// Resets a drift chart and clears its alarm, after the drift has been investigated.
    ResetChart {
        /// The chart.
        chart: ChartKey,
        /// The result of the investigation.
        reason: String,
    },
    /// Stores a trained model, which policies reference by the digest of its bytes.
    AddModel(Model),
    /// Amends the announcement of a container with an open inspection.
    Amend {
        /// The container.
        equipment: EquipmentId,
        /// Changes to the terminal, times and priority.
        amendment: Amendment,
        /// The new declaration, or `None` to leave the declarations unchanged.
        declaration: Option<PackedManifest>,
        /// The reference of the declaration to replace. If `None`, the container's only declaration is replaced, or
        /// else the declaration with the same reference as `declaration`.
        replaces: Option<Text>,
        /// Findings from parsing the document.
        findings: Vec<Finding>,
    },
    /// Withdraws the announcement of a container that is not coming.
    Withdraw {
        /// The container.
        equipment: EquipmentId,
        /// The reason for the withdrawal.
        reason: String,
    },
    /// Records that a container left through a gate, whether or not it was released.
    RecordExit {
        /// The container.
        equipment: EquipmentId,
        /// The gate's name. May be empty.
        gate: String,
    },
    /// Acknowledges an alarm.
    AcknowledgeAlarm {
        /// The alarm.
        alarm: AlarmKey,
        /// The result of investigating the alarm.
        reason: String,
    },
    /// Temporarily suppresses an alarm that cannot be acted on yet.
    ShelveAlarm {
        /// The alarm.
        alarm: AlarmKey,
        /// When the suppression ends. A past time unshelves the alarm.
        until: Timestamp,
        /// The reason for shelving.
        reason: String,
    },
    /// Replaces the retention rules for raw readings.
    SetRetention {
        /// The complete new rules.
        rules: Retention,
        /// The expected current rules. If given, the command is refused unless they match.
        replaces: Option<Retention>,
        /// The reason for the change.
        reason: String,
    },
    /// Records an officer's ruling, which may need a second officer's agreement.
    Decide {
        /// The inspection.
        inspection: InspectionNo,
        /// The officer's ruling.
        ruling: Ruling,
        /// The reason for the ruling.
        reason: String,
        /// The version of the case that the officer reviewed: the last command that changed its facts. 0 skips the
        /// staleness check.
        facts: CommandNo,
        /// Emergency override: decide without a second officer.
        alone: bool,
        /// A random salt that hides the ruling until a second officer has decided.
        salt: [u8; 16],
    },
    /// Temporarily reserves a case for the calling officer.
    Reserve {
        /// The inspection.
        inspection: InspectionNo,
        /// The duration, in milliseconds. 0 ends the reservation.
        lasts_ms: u64,
    },
    /// Permanently activates a cluster version that every member supports. A binary without support for the version
    /// cannot decode this command, so it halts instead of continuing under outdated rules.
    FinishUpgrade {
        /// The version.
        version: Version,
    },
    /// Binds an account at the identity provider to a person, or unbinds the person's account.
    BindAccount {
        /// The person.
        name: Name,
        /// The account id, or `None` to unbind.
        account: Option<Digest>,
        /// The reason for the change.
        reason: String,
    },
    /// A command about a local account.
    User(Box<super::UserCommand>),
    /// Lets a seized container leave the port.
    AuthorizeRemoval {
        /// The container's inspection.
        inspection: InspectionNo,
        /// The order that authorizes the removal.
        reason: String,
    },
    /// Sets the replication factor for raw readings.
    SetCopies {
        /// The number of nodes that store each reading.
        copies: u8,
        /// The reason for the change.
        reason: String,
    },
    /// Orders the replacement of the key that signs checkpoints.
    RetireLogKey {
        /// Whether the key was lost, in which case it does not have to sign its successor.
        lost: bool,
        /// The reason for the replacement.
        reason: String,
    },
    /// A command about rules, watch lists, holds, examinations or personal data.
    Targeting(TargetingCommand),
    /// A command about observe-only lanes, candidate policies or their promotion criteria.
    Rollout(RolloutCommand),
    /// A step in applying a document.
    Document(super::DocumentCommand),
    /// A command about a container's movements, agency holds or the end of its visit.
    Visit(VisitCommand),
    /// A command about a job.
    Job(crate::cluster::job::JobChange),
    /// A command about a scanner or a scan.
    Scan(super::ScanCommand),
    /// A command about a disaster recovery.
    Recovery(super::RecoveryCommand),
    /// A command about a webhook.
    Webhook {
        /// The webhook name.
        name: WebhookName,
        /// The requested operation.
        command: WebhookCommand,
    },
    /// A command from an image analyst.
    ImageReview(super::ImageReviewCommand),
    /// Replaces the e-mail settings.
    ConfigureMail {
        /// The commitment to the settings, or `None` to turn e-mail off.
        settings: Option<Digest>,
        /// The id of each address in the settings.
        recipients: Vec<u64>,
    },
    /// Replaces the installation that `portcullis setup` shares between machines.
    PutInstallation {
        /// The version to replace; 0 for the first.
        expected_version: u64,
        /// The commitment to the content.
        record: Digest,
    },
    /// Asks for a certificate for a member.
    RequestCertificate {
        /// The member.
        node: NodeId,
        /// The key to certify, as a DER `SubjectPublicKeyInfo`.
        public_key: Vec<u8>,
    },
    /// Changes a lane's calendar or a terminal's service standard.
    Planning(super::PlanningCommand),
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
    75 => ConfigureMail { settings, recipients },
    80 => PutInstallation { expected_version, record }, 81 => RequestCertificate { node, public_key },
    62 => Job(change),
    49 => RetireLogKey { lost, reason },
    58 => AddStandby { wanted, above, incarnation, address },
    41 => Targeting(command), 42 => Rollout(command), 45 => Document(command), 50 => Visit(command),
    51 => Scan(command), 52 => Recovery(command), 60 => ImageReview(command), 90 => Planning(command)
});
