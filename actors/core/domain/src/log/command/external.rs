//! Commands from callers outside the cluster.

use super::table::external_commands;
use std::sync::Arc;

use super::{Authority, RolloutCommand, TargetingCommand, VisitCommand, WebhookCommand};
use crate::auth::access::{Grant, Name, Role};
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
use crate::cluster::job::{JobChange, JobKind, JobUpdate};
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

external_commands! {
    /// The operations that clients can request.
    ExternalBody {
        /// Announces that a container is coming.
        1 => Announce since V1 via "InspectionService/Announce" (announcement: Announcement),
        /// Records an officer's ruling. See `Decide` for rulings that may need four-eyes approval.
        2 => Adjudicate since V1 via "InspectionService/Adjudicate" erasable [reason] {
            /// The inspection.
            inspection: InspectionNo,
            /// The officer's ruling.
            ruling: Ruling,
            /// The reason for the ruling.
            reason: String,
        },
        /// Reports that a container has left through the gate.
        3 => ReportDeparture since V1 via "InspectionService/ReportDeparture" {
            /// The container.
            equipment: EquipmentId,
        },
        /// Opens a lane.
        4 => OpenLane since V1 via "LaneService/OpenLane" {
            /// The lane.
            lane: LaneId,
        },
        /// Closes a lane to new containers. Work in progress is completed.
        5 => CloseLane since V1 via "LaneService/CloseLane" {
            /// The lane.
            lane: LaneId,
        },
        /// Opens or closes a lane, and records the reason.
        32 => SwitchLane since V2 via { if *open { "LaneService/OpenLane" } else { "LaneService/CloseLane" } } {
            /// The lane.
            lane: LaneId,
            /// Whether the lane should accept containers.
            open: bool,
            /// The reason for the change.
            reason: String,
        },
        /// Starts a drill: a time-limited fault injection exercise.
        33 => BeginDrill since V2 via "DrillService/BeginDrill" {
            /// The drill's name.
            name: String,
            /// The contents of the drill's plan file.
            plan: String,
            /// The maximum duration, in milliseconds of log time.
            lasts_ms: u64,
        },
        /// Approves a single run of a drill, which a person other than the approver must start.
        36 => ApproveDrill since V2 via "DrillService/ApproveDrill" {
            /// The drill's name.
            name: String,
            /// The contents of the drill's plan file.
            plan: String,
        },
        /// Sets the requirements for starting a drill.
        37 => SetDrillRules since V2 via "DrillService/SetDrillRules" {
            /// Whether a second person must approve each drill.
            second_person: bool,
            /// The reason for the change.
            reason: String,
        },
        /// Ends a drill.
        34 => EndDrill since V2 via "DrillService/EndDrill" {
            /// The entry that started the drill, or `None` for the currently running drill.
            drill: Option<EntryNo>,
            /// The drill's result.
            verdict: DrillVerdict,
            /// A human-readable explanation of the result.
            reason: String,
        },
        /// A probe write for the running drill, which tests that the cluster still accepts writes.
        35 => MarkDrill since V2 via "DrillService/MarkDrill" {
            /// The probe's sequence number within the drill.
            mark: u64,
        },
        /// Creates or updates a lane. A new lane starts open.
        6 => DefineLane since V1 via "LaneService/DefineLane" (spec: LaneSpec),
        /// Permanently removes a lane and its devices.
        23 => RemoveLane since V2 via "LaneService/RemoveLane" {
            /// The lane.
            lane: LaneId,
        },
        /// Grants a role.
        24 => GrantRole since { grant.role.min_version() } via "AccessService/GrantRole" {
            /// The identity, role and terminal.
            grant: Grant,
            /// The reason for the grant.
            reason: String,
        },
        /// Revokes a role.
        25 => RevokeRole since { grant.role.min_version() } via "AccessService/RevokeRole" {
            /// The identity, role and terminal.
            grant: Grant,
            /// The reason for the revocation.
            reason: String,
        },
        /// Creates a single-use login link.
        26 => MakeLoginLink since V2 via "LoginService/CreateLoginLink" {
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
        27 => BeginSession
            since { match login { Login::Link(_) | Login::Provider(_) => V2, Login::Account(_) => V3 } }
            via "LoginService/FinishLogin"
        {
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
        28 => UseSession since V2 via "LoginService/FinishLogin" {
            /// Digest of the session's secret.
            session: Digest,
        },
        /// Logs a person out.
        29 => EndSessions since V2 via "LoginService/EndSessions" {
            /// The person.
            name: Name,
            /// The session to end. `None` ends all of the person's sessions and login links.
            session: Option<Digest>,
            /// The reason for the logout.
            reason: String,
        },
        /// Stores a policy without activating it. Appears only in logs of cluster version 1; `AdoptPolicy` does both
        /// steps.
        7 => AddPolicy since V1 via "PolicyService/ActivatePolicy" (policy: Arc<Policy>),
        /// Activates a stored policy for all future conclusions. Appears only in logs of cluster version 1.
        8 => ActivatePolicy since V1 via "PolicyService/ActivatePolicy" {
            /// The policy's digest.
            policy: Digest,
        },
        /// Stores a policy if it is new, and activates it for all future conclusions, in one step.
        13 => AdoptPolicy since V1 via "PolicyService/ActivatePolicy" {
            /// The complete policy.
            policy: Arc<Policy>,
            /// The reason for the change. May be empty.
            reason: String,
        },
        /// Assigns a node id to a data directory, or updates the address of its existing node.
        9 => AddNode since V1 via "ClusterService/RemoveNode" {
            /// The requested id. If `None`, the ledger allocates an unused id.
            wanted: Option<NodeId>,
            /// The exclusive lower bound for an allocated id. It is the highest member id known to the proposer, even
            /// if that member was never up.
            above: NodeId,
            /// The identity of the data directory.
            incarnation: Incarnation,
            /// The node's address, as `host:port`.
            address: String,
        },
        /// Like `AddNode`, for a standby. If the data directory belongs to a member, that member becomes a standby.
        58 => AddStandby since V5 via "ClusterService/DemoteNode" {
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
        10 => DrainNode since V1 via "ClusterService/DrainNode" {
            /// The node.
            node: NodeId,
        },
        /// Allows a drained node to run actors again.
        11 => UndrainNode since V1 via "ClusterService/UndrainNode" {
            /// The node.
            node: NodeId,
        },
        /// Permanently removes a node from the cluster.
        12 => RemoveNode since V1 via "ClusterService/RemoveNode" {
            /// The node.
            node: NodeId,
        },
        /// Resets a drift chart and clears its alarm, after the drift has been investigated.
        14 => ResetChart since V1 via "PolicyService/ResetChart" {
            /// The chart.
            chart: ChartKey,
            /// The result of the investigation.
            reason: String,
        },
        /// Stores a trained model, which policies reference by the digest of its bytes.
        15 => AddModel since V1 via "PolicyService/AddModel" (model: Model),
        /// Amends the announcement of a container with an open inspection.
        17 => Amend since V2 via "InspectionService/AmendAnnouncement" {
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
        18 => Withdraw since V2 via "InspectionService/WithdrawAnnouncement" erasable [reason] {
            /// The container.
            equipment: EquipmentId,
            /// The reason for the withdrawal.
            reason: String,
        },
        /// Records that a container left through a gate, whether or not it was released.
        19 => RecordExit since V2 via "TerminalService/ReportExit" {
            /// The container.
            equipment: EquipmentId,
            /// The gate's name. May be empty.
            gate: String,
        },
        /// Acknowledges an alarm.
        20 => AcknowledgeAlarm
            since { alarm.min_version() } via "AlarmService/AcknowledgeAlarm"
            erasable [reason if alarm.is_about_container()]
        {
            /// The alarm.
            alarm: AlarmKey,
            /// The result of investigating the alarm.
            reason: String,
        },
        /// Temporarily suppresses an alarm that cannot be acted on yet.
        21 => ShelveAlarm
            since { alarm.min_version() } via "AlarmService/ShelveAlarm" erasable [reason if alarm.is_about_container()]
        {
            /// The alarm.
            alarm: AlarmKey,
            /// When the suppression ends. A past time unshelves the alarm.
            until: Timestamp,
            /// The reason for shelving.
            reason: String,
        },
        /// Replaces the retention rules for raw readings.
        22 => SetRetention since V2 via "ReadingService/SetRetention" {
            /// The complete new rules.
            rules: Retention,
            /// The expected current rules. If given, the command is refused unless they match.
            replaces: Option<Retention>,
            /// The reason for the change.
            reason: String,
        },
        /// Records an officer's ruling, which may need a second officer's agreement.
        30 => Decide since V2 via "InspectionService/Adjudicate" erasable [reason] {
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
        31 => Reserve since V2 via "InspectionService/ReserveInspection" {
            /// The inspection.
            inspection: InspectionNo,
            /// The duration, in milliseconds. 0 ends the reservation.
            lasts_ms: u64,
        },
        /// Permanently activates a cluster version that every member supports. A binary without support for the version
        /// cannot decode this command, so it halts instead of continuing under outdated rules.
        16 => FinishUpgrade since { V2.max(*version) } via "ClusterService/FinishUpgrade" {
            /// The version.
            version: Version,
        },
        /// Binds an account at the identity provider to a person, or unbinds the person's account.
        38 => BindAccount since V3 via "AccessService/BindAccount" {
            /// The person.
            name: Name,
            /// The account id, or `None` to unbind.
            account: Option<Digest>,
            /// The reason for the change.
            reason: String,
        },
        /// A command about a local account.
        61 => User since { command.first_version() } via { command.authority() } (command: Box<super::UserCommand>),
        /// Lets a seized container leave the port.
        39 => AuthorizeRemoval since V3 via "InspectionService/AuthorizeRemoval" erasable [reason] {
            /// The container's inspection.
            inspection: InspectionNo,
            /// The order that authorizes the removal.
            reason: String,
        },
        /// Sets the replication factor for raw readings.
        40 => SetCopies since V3 via "ReadingService/SetReadingCopies" {
            /// The number of nodes that store each reading.
            copies: u8,
            /// The reason for the change.
            reason: String,
        },
        /// Orders the replacement of the key that signs checkpoints.
        49 => RetireLogKey since V3 via "LogService/RotateLogKey" {
            /// Whether the key was lost, in which case it does not have to sign its successor.
            lost: bool,
            /// The reason for the replacement.
            reason: String,
        },
        /// A command about rules, watch lists, holds, examinations or personal data.
        41 => Targeting
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: TargetingCommand),
        /// A command about observe-only lanes, candidate policies or their promotion criteria.
        42 => Rollout
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: RolloutCommand),
        /// A step in applying a document.
        45 => Document
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: super::DocumentCommand),
        /// A command about a container's movements, agency holds or the end of its visit.
        50 => Visit
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: VisitCommand),
        /// A command about a job.
        62 => Job since { job_version(change) } via { job_authority(change) } (change: JobChange),
        /// A command about a scanner or a scan.
        51 => Scan
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: super::ScanCommand),
        /// A command about a disaster recovery.
        52 => Recovery
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: super::RecoveryCommand),
        /// A command about a webhook.
        47 => Webhook since { command.first_version() } via { command.authority() } erasable [command] {
            /// The webhook name.
            name: WebhookName,
            /// The requested operation.
            command: WebhookCommand,
        },
        /// A command from an image analyst.
        60 => ImageReview
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: super::ImageReviewCommand),
        /// Replaces the e-mail settings.
        75 => ConfigureMail since V7 via "MailService/SetMail" {
            /// The commitment to the settings, or `None` to turn e-mail off.
            settings: Option<Digest>,
            /// The id of each address in the settings.
            recipients: Vec<u64>,
        },
        /// Replaces the installation that `portcullis setup` shares between machines.
        80 => PutInstallation since V7 via "InstallationService/PutInstallation" {
            /// The version to replace; 0 for the first.
            expected_version: u64,
            /// The commitment to the content.
            record: Digest,
        },
        /// Asks for a certificate for a member.
        81 => RequestCertificate since V7 via "InstallationService/RequestCertificate" {
            /// The member.
            node: NodeId,
            /// The key to certify, as a DER `SubjectPublicKeyInfo`.
            public_key: Vec<u8>,
        },
        /// Changes a lane's calendar or a terminal's service standard.
        90 => Planning
            since { command.first_version() } via { command.authority() } erasable [command]
        (command: super::PlanningCommand),
    }
}

fn job_version(change: &JobChange) -> Version {
    match change {
        JobChange::Update {
            update: JobUpdate::SuccessWithStore(_),
            ..
        } => Version::V7,
        _ => Version::V6,
    }
}

fn job_authority(change: &JobChange) -> Authority {
    match change {
        JobChange::Request(spec) if spec.kind() == JobKind::Training => "JobService/RequestTraining".into(),
        JobChange::Request(_) => "JobService/RequestBackup".into(),
        JobChange::Cancel { kind, .. } if *kind == JobKind::Training => "JobService/RequestTraining".into(),
        JobChange::Cancel { .. } => Authority::Roles(&[Role::Operator, Role::Administrator]),
        JobChange::Update { .. } => "JobService/UpdateJob".into(),
        JobChange::Schedule(_) => "JobService/SetBackupSchedule".into(),
    }
}
