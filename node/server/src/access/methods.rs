//! The RBAC table, which maps each API method to its permitted callers. A method without a row is restricted to nodes,
//! and fails a test.

use portcullis_domain::access::Role::{
    self, Administrator, Analyst, Auditor, Device, FoodSafety, ImageAnalyst, Monitor, Observer, Officer, Operator,
    Police, PrivacyOfficer, SeniorOfficer, System, Viewer,
};
use portcullis_domain::approval::RequestKey;
use portcullis_domain::command::{
    ExternalBody, ImageReviewCommand, RecoveryCommand, RolloutCommand, ScanCommand, TargetingCommand, VisitCommand,
    WebhookCommand,
};
use portcullis_domain::job::{JobChange, JobKind};
use portcullis_domain::sharing::ChangeKind;
use portcullis_domain::targeting::Action;
use portcullis_domain::user::UserChange;
use portcullis_domain::visit::Agency;

/// The callers that may use a method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Who {
    /// Any caller, even an unauthenticated one. Used for login methods.
    Anybody,
    /// Any authenticated caller.
    Everybody,
    /// Lane devices, and callers that act on their behalf.
    Devices,
    /// Callers with one of these roles.
    Roles(&'static [Role]),
}

/// Roles that read containers, lanes and alarms.
const READERS: &[Role] = &[
    Viewer,
    Officer,
    SeniorOfficer,
    Operator,
    System,
    Auditor,
    Analyst,
    Administrator,
    Observer,
];
/// Roles that read policies, models and data derived from scores.
const POLICY_READERS: &[Role] = &[
    Viewer,
    Officer,
    SeniorOfficer,
    Operator,
    Auditor,
    Analyst,
    Administrator,
    Observer,
];
/// Roles that read metrics and status.
const WATCHERS: &[Role] = &[
    Viewer,
    Officer,
    SeniorOfficer,
    Operator,
    System,
    Auditor,
    Analyst,
    Administrator,
    Observer,
    Role::Clerk,
    Monitor,
    ImageAnalyst,
];
/// Roles that read the decision log, which includes grants and logins.
const LOG_READERS: &[Role] = &[
    Viewer,
    Officer,
    SeniorOfficer,
    Operator,
    System,
    Auditor,
    Analyst,
    Administrator,
];
pub(crate) const JUDGES: &[Role] = &[Officer, SeniorOfficer];
/// Roles that read selection reasons, names and notes.
pub(crate) const CUSTOMS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor];
/// Roles that view X-ray images. The handlers limit image analysts to their assigned images.
const IMAGE_READERS: &[Role] = &[Officer, SeniorOfficer, Auditor, Analyst, ImageAnalyst];
/// Roles that place and lift holds; `HOLD_READERS` list them. The handlers limit each agency to its own holds.
const HOLDERS: &[Role] = &[Officer, SeniorOfficer, FoodSafety, Police];
const HOLD_READERS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor, FoodSafety, Police];
/// Roles that maintain rules and watch lists.
const TARGETERS: &[Role] = &[Analyst, SeniorOfficer];
const NAME_READERS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor, PrivacyOfficer];
const GATES: &[Role] = &[System, Operator];
const GATES_AND_CLERKS: &[Role] = &[System, Operator, Role::Clerk];
pub(crate) const CLERKS: &[Role] = &[Role::Clerk];
/// Roles that move and cancel vessel calls.
const PLANNERS: &[Role] = &[System, Operator, Officer, SeniorOfficer];
/// Roles that submit the records of installed scanners.
pub(crate) const SUBMITTERS: &[Role] = &[Device, Operator];
/// Roles that practise on cleared scans.
pub(crate) const TRAINEES: &[Role] = &[Officer, SeniorOfficer, Auditor, Analyst, Role::ImageAnalyst];
const RUNS: &[Role] = &[Operator, Administrator];
const ANSWERS: &[Role] = &[Operator, Officer, SeniorOfficer];
const TRAINERS: &[Role] = &[Analyst, Administrator];

/// Adds the worker role to a list of roles, for methods that backup or training jobs call.
macro_rules! with_worker {
    ($roles:expr) => {{
        const OTHERS: &[Role] = $roles;
        const ALL: [Role; OTHERS.len() + 1] = pad_with_worker(OTHERS);
        Who::Roles(&ALL)
    }};
}

const fn pad_with_worker<const N: usize>(roles: &[Role]) -> [Role; N] {
    let (mut all, mut at) = ([Role::Worker; N], 0);
    while at < roles.len() {
        all[at] = roles[at];
        at += 1;
    }
    all
}

/// Every API method with its permitted callers, sorted by name.
pub const METHODS: &[(&str, Who)] = &[
    ("AccessService/BindAccount", Who::Roles(&[Administrator])),
    ("AccessService/ExplainAccess", Who::Everybody),
    ("AccessService/GrantRole", Who::Roles(&[Administrator])),
    ("AccessService/ListGrants", Who::Roles(&[Administrator, Auditor])),
    ("AccessService/ListLooks", with_worker!(&[Administrator, Auditor])),
    ("AccessService/RevokeRole", Who::Roles(&[Administrator])),
    ("AlarmService/AcknowledgeAlarm", Who::Roles(ANSWERS)),
    ("AlarmService/ListAlarms", with_worker!(READERS)),
    ("AlarmService/ShelveAlarm", Who::Roles(ANSWERS)),
    ("AuditService/BeginAuditExport", Who::Roles(&[Auditor, SeniorOfficer])),
    (
        "AuditService/ListConfigurationEntries",
        Who::Roles(&[Auditor, SeniorOfficer]),
    ),
    ("AuditService/OpenCommitment", Who::Roles(&[Auditor, SeniorOfficer])),
    ("CaseworkService/AddNote", Who::Roles(JUDGES)),
    ("CaseworkService/GetCasework", Who::Roles(CUSTOMS)),
    ("CaseworkService/GetSafetyInstruction", Who::Roles(READERS)),
    ("CaseworkService/ListOfficers", Who::Roles(&[SeniorOfficer])),
    ("CaseworkService/ReassignInspection", Who::Roles(&[SeniorOfficer])),
    ("CaseworkService/RetractNote", Who::Roles(JUDGES)),
    (
        "CaseworkService/SetSafetyInstruction",
        Who::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("ClusterService/DemoteNode", Who::Roles(&[Administrator])),
    ("ClusterService/DrainNode", Who::Roles(RUNS)),
    ("ClusterService/FinishUpgrade", Who::Roles(&[Administrator])),
    ("ClusterService/GetDiagnostics", Who::Roles(RUNS)),
    ("ClusterService/GetNodeStatus", Who::Roles(WATCHERS)),
    ("ClusterService/GetStatus", with_worker!(WATCHERS)),
    ("ClusterService/InitCluster", Who::Roles(&[Administrator])),
    ("ClusterService/RemoveNode", Who::Roles(&[Administrator])),
    ("ClusterService/TransferLeader", Who::Roles(RUNS)),
    ("ClusterService/UndrainNode", Who::Roles(RUNS)),
    ("ClusterService/WriteState", with_worker!(RUNS)),
    ("DocumentService/GetDocument", Who::Roles(NAME_READERS)),
    ("DocumentService/ListDocuments", Who::Roles(NAME_READERS)),
    ("DocumentService/SubmitDocument", Who::Roles(GATES_AND_CLERKS)),
    (
        "DrillService/ApproveDrill",
        Who::Roles(&[Operator, SeniorOfficer, Administrator]),
    ),
    ("DrillService/BeginDrill", Who::Roles(RUNS)),
    ("DrillService/EndDrill", Who::Roles(RUNS)),
    ("DrillService/EndFaults", Who::Roles(RUNS)),
    ("DrillService/GetDrill", Who::Roles(READERS)),
    ("DrillService/MarkDrill", Who::Roles(RUNS)),
    ("DrillService/SetDrillRules", Who::Roles(&[Administrator])),
    ("DrillService/SetFault", Who::Roles(RUNS)),
    ("ExaminationService/AddPhoto", Who::Roles(JUDGES)),
    ("ExaminationService/GetExamination", Who::Roles(CUSTOMS)),
    ("ExaminationService/GetPhoto", Who::Roles(CUSTOMS)),
    ("ExaminationService/ListDueExaminations", Who::Roles(CUSTOMS)),
    ("ExaminationService/ListOutcomes", with_worker!(CUSTOMS)),
    ("ExaminationService/RecordAir", Who::Roles(JUDGES)),
    ("ExaminationService/RecordExamination", Who::Roles(JUDGES)),
    ("ExaminationService/ReferInspection", Who::Roles(JUDGES)),
    ("ExaminationService/ReportNqr", Who::Roles(JUDGES)),
    ("ExaminationService/ReverseSeizure", Who::Roles(JUDGES)),
    ("InspectionService/Adjudicate", Who::Roles(JUDGES)),
    ("InspectionService/AmendAnnouncement", Who::Roles(GATES)),
    ("InspectionService/Announce", Who::Roles(GATES)),
    ("InspectionService/AuthorizeRemoval", Who::Roles(JUDGES)),
    ("InspectionService/GetInspection", with_worker!(READERS)),
    ("InspectionService/GetOwnFigures", Who::Roles(JUDGES)),
    ("InspectionService/ListCases", Who::Roles(READERS)),
    ("InspectionService/ListInspections", Who::Roles(READERS)),
    ("InspectionService/ListSimilarCases", Who::Roles(POLICY_READERS)),
    ("InspectionService/RecordExit", Who::Roles(GATES_AND_CLERKS)),
    ("InspectionService/ReportDeparture", Who::Roles(GATES)),
    ("InspectionService/ReserveInspection", Who::Roles(JUDGES)),
    // Each command in the batch is also authorized individually.
    (
        "InspectionService/Submit",
        Who::Roles(&[System, Operator, Officer, SeniorOfficer]),
    ),
    ("InspectionService/Watch", Who::Roles(LOG_READERS)),
    ("InspectionService/WithdrawAnnouncement", Who::Roles(GATES)),
    ("JobService/CancelJob", Who::Roles(&[Operator, Analyst, Administrator])),
    ("JobService/GetJobReport", Who::Roles(CUSTOMS)),
    (
        "JobService/ListJobs",
        with_worker!(&[
            Viewer,
            Officer,
            SeniorOfficer,
            Operator,
            Auditor,
            Analyst,
            Administrator
        ]),
    ),
    ("JobService/RequestBackup", with_worker!(RUNS)),
    ("JobService/RequestTraining", Who::Roles(TRAINERS)),
    ("JobService/SetBackupSchedule", Who::Roles(&[Role::Worker])),
    ("JobService/UpdateJob", Who::Roles(&[Role::Worker])),
    ("LaneService/Attach", Who::Devices),
    ("LaneService/CloseLane", Who::Roles(RUNS)),
    ("LaneService/DefineLane", Who::Roles(RUNS)),
    ("LaneService/ListLanes", Who::Roles(READERS)),
    ("LaneService/OpenLane", Who::Roles(RUNS)),
    ("LaneService/RemoveLane", Who::Roles(RUNS)),
    ("LogService/GetCheckpoint", Who::Roles(READERS)),
    ("LogService/GetConsistencyProof", Who::Roles(READERS)),
    ("LogService/GetEntries", Who::Roles(CUSTOMS)),
    ("LogService/GetEntry", Who::Roles(LOG_READERS)),
    ("LogService/GetHead", Who::Roles(READERS)),
    ("LogService/GetProof", Who::Roles(LOG_READERS)),
    ("LogService/RotateLogKey", Who::Roles(&[Administrator])),
    ("LoginService/BeginLogin", Who::Anybody),
    ("LoginService/CreateLoginLink", Who::Roles(&[Administrator])),
    ("LoginService/EndSessions", Who::Everybody),
    ("LoginService/FinishLogin", Who::Anybody),
    ("LoginService/GetLogin", Who::Anybody),
    ("LoginService/ListSessions", Who::Everybody),
    (
        "PilotService/GetPilotProgress",
        Who::Roles(&[Officer, SeniorOfficer, Analyst, Auditor, Administrator]),
    ),
    (
        "PilotService/PreviewEnforcement",
        Who::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("PilotService/PreviewReferenceResults", Who::Roles(JUDGES)),
    ("PilotService/RecordReferenceResults", Who::Roles(JUDGES)),
    ("PolicyService/ActivatePolicy", Who::Roles(&[Analyst, Administrator])),
    ("PolicyService/AddModel", with_worker!(&[Analyst, Administrator])),
    ("PolicyService/GetModel", with_worker!(POLICY_READERS)),
    ("PolicyService/GetPolicy", with_worker!(POLICY_READERS)),
    ("PolicyService/ListCharts", Who::Roles(POLICY_READERS)),
    ("PolicyService/ListModels", with_worker!(POLICY_READERS)),
    ("PolicyService/ListPolicies", Who::Roles(POLICY_READERS)),
    ("PolicyService/ResetChart", Who::Roles(&[Analyst, Operator])),
    ("PolicyService/TryPolicy", Who::Roles(&[Analyst, Administrator])),
    ("PracticeService/DrawPractice", Who::Roles(TRAINEES)),
    ("PracticeService/GetPracticeImage", Who::Roles(TRAINEES)),
    ("PracticeService/JudgePractice", Who::Roles(TRAINEES)),
    ("PrivacyService/ErasePersonalData", Who::Roles(&[PrivacyOfficer])),
    ("PrivacyService/ExportPersonalData", Who::Roles(&[PrivacyOfficer])),
    ("PrivacyService/GetParties", Who::Roles(NAME_READERS)),
    ("PrivacyService/GetPersonalDataCopies", with_worker!(WATCHERS)),
    (
        "PrivacyService/GetPrivacySettings",
        Who::Roles(&[PrivacyOfficer, SeniorOfficer, Auditor, Administrator]),
    ),
    ("PrivacyService/ImportPersonalData", Who::Roles(RUNS)),
    (
        "PrivacyService/ListMissingPersonalData",
        Who::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("PrivacyService/SearchParties", Who::Roles(NAME_READERS)),
    (
        "PrivacyService/SetLegalHold",
        Who::Roles(&[PrivacyOfficer, SeniorOfficer]),
    ),
    ("PrivacyService/SetPrivacyRetention", Who::Roles(&[PrivacyOfficer])),
    ("ReadingRoomService/ArbitrateImage", Who::Roles(&[SeniorOfficer])),
    ("ReadingRoomService/EndDuty", Who::Roles(&[ImageAnalyst, SeniorOfficer])),
    ("ReadingRoomService/GetImageReviews", Who::Roles(CUSTOMS)),
    ("ReadingRoomService/GetImageWork", Who::Roles(&[ImageAnalyst])),
    ("ReadingRoomService/GetReadingRoom", Who::Roles(IMAGE_READERS)),
    ("ReadingRoomService/ListImageReviews", Who::Roles(CUSTOMS)),
    ("ReadingRoomService/ListReferenceImages", Who::Roles(IMAGE_READERS)),
    ("ReadingRoomService/StartDuty", Who::Roles(&[ImageAnalyst])),
    ("ReadingRoomService/SubmitImageVerdict", Who::Roles(&[ImageAnalyst])),
    ("ReadingService/GetReading", with_worker!(IMAGE_READERS)),
    ("ReadingService/GetReadingCopies", Who::Roles(WATCHERS)),
    ("ReadingService/GetRetention", Who::Roles(READERS)),
    ("ReadingService/ImportReading", Who::Roles(RUNS)),
    (
        "ReadingService/ListLostReadings",
        Who::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("ReadingService/SetReadingCopies", Who::Roles(&[Administrator])),
    (
        "ReadingService/SetRetention",
        Who::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("RecoveryService/ConfirmRecovery", Who::Roles(JUDGES)),
    ("RecoveryService/GetRecovery", Who::Everybody),
    ("RecoveryService/PlaceRecoveryHolds", Who::Roles(JUDGES)),
    (
        "RecoveryService/ReportStopped",
        Who::Roles(&[System, Operator, Officer, SeniorOfficer]),
    ),
    // All these roles may read the transparency report; the service checks the roles for other reports.
    (
        "ReportService/GetReport",
        Who::Roles(&[
            Viewer,
            Officer,
            SeniorOfficer,
            Operator,
            Auditor,
            Analyst,
            Administrator,
            Observer,
            PrivacyOfficer,
        ]),
    ),
    (
        "RolloutService/ApprovePolicy",
        Who::Roles(&[Analyst, SeniorOfficer, Administrator]),
    ),
    (
        "RolloutService/GetRollout",
        Who::Roles(&[Viewer, Officer, SeniorOfficer, Analyst, Auditor, Administrator]),
    ),
    ("RolloutService/ProposePolicy", with_worker!(&[Analyst, Administrator])),
    (
        "RolloutService/SetLaneMode",
        Who::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("RolloutService/SetRolloutRequirements", Who::Roles(&[Administrator])),
    ("RolloutService/StartRollout", Who::Roles(&[Analyst, Administrator])),
    (
        "RolloutService/StopRollout",
        Who::Roles(&[Analyst, SeniorOfficer, Operator, Administrator]),
    ),
    ("ScanService/DefineScanner", Who::Roles(RUNS)),
    ("ScanService/GetScanFile", Who::Roles(IMAGE_READERS)),
    ("ScanService/GetScanRecords", Who::Roles(CUSTOMS)),
    ("ScanService/IdentifyScan", Who::Roles(JUDGES)),
    (
        "ScanService/ListScanners",
        Who::Roles(&[
            Viewer,
            Officer,
            SeniorOfficer,
            Operator,
            Auditor,
            Analyst,
            Administrator,
            Device,
            Role::Clerk,
        ]),
    ),
    ("ScanService/RemoveScanner", Who::Roles(RUNS)),
    ("ScanService/SubmitScan", Who::Roles(SUBMITTERS)),
    ("ScannerGatewayService/SendHeartbeat", Who::Roles(SUBMITTERS)),
    ("SearchService/SearchInspections", with_worker!(READERS)),
    ("SharingService/AddPartner", Who::Roles(TARGETERS)),
    // Each share specifies its only permitted caller, who needs no role.
    ("SharingService/EvaluateBlinded", Who::Everybody),
    ("SharingService/GetEdition", Who::Everybody),
    ("SharingService/GrantShare", Who::Roles(&[SeniorOfficer])),
    ("SharingService/ListSharing", Who::Roles(CUSTOMS)),
    ("SharingService/RemovePartner", Who::Roles(TARGETERS)),
    ("SharingService/RevokeShare", Who::Roles(TARGETERS)),
    ("SharingService/RotateShare", Who::Roles(TARGETERS)),
    ("TargetingService/AddRule", Who::Roles(TARGETERS)),
    ("TargetingService/GetSelection", Who::Roles(CUSTOMS)),
    ("TargetingService/GetSelectionStatus", Who::Roles(CUSTOMS)),
    ("TargetingService/LiftHold", Who::Roles(HOLDERS)),
    ("TargetingService/ListApprovals", Who::Roles(HOLD_READERS)),
    ("TargetingService/ListHolds", Who::Roles(HOLD_READERS)),
    ("TargetingService/ListRules", Who::Roles(CUSTOMS)),
    ("TargetingService/PlaceHold", Who::Roles(HOLDERS)),
    ("TargetingService/RejectApproval", Who::Roles(HOLDERS)),
    ("TargetingService/RetireRule", Who::Roles(TARGETERS)),
    ("TargetingService/TestRule", Who::Roles(CUSTOMS)),
    ("TargetingService/WaiveSelection", Who::Roles(JUDGES)),
    ("TargetingService/WithdrawCause", Who::Roles(JUDGES)),
    ("UploadService/PreviewDocument", Who::Roles(CLERKS)),
    ("UploadService/PreviewGateOuts", Who::Roles(CLERKS)),
    ("UploadService/ReportGateOuts", Who::Roles(CLERKS)),
    ("UploadService/UploadScan", Who::Roles(CLERKS)),
    ("UserService/AuthenticateUser", Who::Anybody),
    ("UserService/ConfirmUser", Who::Roles(JUDGES)),
    ("UserService/EnrolUser", Who::Anybody),
    ("UserService/GetInvitation", Who::Anybody),
    ("UserService/InviteUser", Who::Roles(&[Administrator])),
    (
        "UserService/ListUsers",
        Who::Roles(&[Administrator, Auditor, Officer, SeniorOfficer]),
    ),
    ("UserService/RemoveUser", Who::Roles(&[Administrator])),
    ("UserService/ResetUser", Who::Roles(&[Administrator])),
    ("VisitService/AddStandingPermit", Who::Roles(JUDGES)),
    ("VisitService/CancelPermit", Who::Roles(JUDGES)),
    ("VisitService/CancelStandingPermit", Who::Roles(JUDGES)),
    ("VisitService/CancelVesselCall", Who::Roles(PLANNERS)),
    ("VisitService/CloseVisit", Who::Roles(JUDGES)),
    ("VisitService/ConfirmDelivery", Who::Roles(&[System])),
    ("VisitService/GetBill", Who::Roles(READERS)),
    ("VisitService/GetVesselCall", Who::Roles(READERS)),
    ("VisitService/ListStandingPermits", Who::Roles(READERS)),
    ("VisitService/ListVesselCalls", Who::Roles(READERS)),
    ("VisitService/MoveVesselCall", Who::Roles(PLANNERS)),
    ("VisitService/PermitMove", Who::Roles(JUDGES)),
    ("VisitService/RecordArrival", Who::Roles(GATES)),
    ("VisitService/RetireGateway", Who::Roles(&[Operator])),
    ("WatchlistService/CheckName", Who::Roles(CUSTOMS)),
    ("WatchlistService/DismissHit", Who::Roles(JUDGES)),
    ("WatchlistService/ImportWatchlist", Who::Roles(TARGETERS)),
    ("WatchlistService/ListHits", Who::Roles(CUSTOMS)),
    ("WatchlistService/ListOpenHits", Who::Roles(CUSTOMS)),
    ("WatchlistService/ListWatchlists", Who::Roles(CUSTOMS)),
    ("WatchlistService/RemoveWatchlist", Who::Roles(TARGETERS)),
    ("WebhookService/AddWebhook", Who::Roles(&[Administrator])),
    (
        "WebhookService/ListWebhooks",
        Who::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("WebhookService/RemoveWebhook", Who::Roles(&[Administrator])),
    ("WebhookService/ReplayWebhook", Who::Roles(RUNS)),
    ("WebhookService/RotateWebhookSecret", Who::Roles(&[Administrator])),
    ("WebhookService/TestWebhook", Who::Roles(RUNS)),
];

/// Health checks and reflection, which expose no port data.
const PUBLIC: [&str; 3] = [
    "/grpc.health.v1.Health/",
    "/grpc.reflection.v1.ServerReflection/",
    "/grpc.reflection.v1alpha.ServerReflection/",
];

/// Returns whether a method needs no authentication.
pub fn is_public(path: &str) -> bool {
    PUBLIC.iter().any(|service| path.starts_with(service)) || who(path) == Some(Who::Anybody)
}

/// Returns whether a path is a gRPC method rather than a web page.
pub fn is_call(path: &str) -> bool {
    path.starts_with("/portcullis.") || path.starts_with("/grpc.")
}

/// Returns whether a person may call the method on a partitioned node, which may have missed recent revocations.
pub fn is_about_health(path: &str) -> bool {
    matches!(
        path.strip_prefix("/portcullis.v1."),
        Some(
            "ClusterService/GetNodeStatus"
                | "ClusterService/GetStatus"
                | "ClusterService/InitCluster"
                | "DrillService/EndFaults"
                | "DrillService/GetDrill"
                | "DrillService/SetFault"
                | "PrivacyService/GetPersonalDataCopies"
        )
    )
}

/// Returns whether a method reports on containers of all terminals, and is therefore denied to terminal-scoped readers.
pub(super) fn reads_whole_port(path: &str) -> bool {
    matches!(
        path.strip_prefix("/portcullis.v1."),
        Some(
            "ClusterService/GetDiagnostics"
                | "InspectionService/ListSimilarCases"
                | "PrivacyService/ListMissingPersonalData"
                | "ReadingService/ListLostReadings"
        )
    )
}

/// Returns whether a node identity may call a method. Nodes have an auditor's read access and forward cluster
/// operations to the leader. They cannot grant roles, announce containers or adjudicate.
pub fn is_for_nodes(path: &str) -> bool {
    match who(path) {
        Some(Who::Roles(roles)) => {
            // Emergency access for the machine's root user when no administrator or independent officer is left. Each
            // handler restricts it further.
            let for_root = ["/CreateLoginLink", "/ResetUser", "/ConfirmUser", "/AcknowledgeAlarm"];
            let root = for_root.into_iter().any(|method| path.ends_with(method));
            // Imports are safe because they accept only data whose digest is in the log.
            let import = path.ends_with("/ImportReading") || path.ends_with("/ImportPersonalData");
            import || roles.contains(&Auditor) || path.starts_with("/portcullis.v1.ClusterService/") || root
        }
        Some(Who::Devices) => false,
        Some(Who::Anybody | Who::Everybody) | None => true,
    }
}

/// Returns the fully qualified name of the method at `path`, if it is in the table.
pub fn known(path: &str) -> Option<&'static str> {
    static NAMES: std::sync::OnceLock<Vec<String>> = std::sync::OnceLock::new();
    let names = NAMES.get_or_init(|| {
        METHODS
            .iter()
            .map(|(method, _)| format!("portcullis.v1.{method}"))
            .collect()
    });
    let method = path.strip_prefix("/portcullis.v1.")?;
    let row = METHODS.binary_search_by_key(&method, |(name, _)| name).ok()?;
    Some(&names[row])
}

/// Returns the permitted callers of the method at `path`, or `None` if it is not in the table.
pub fn who(path: &str) -> Option<Who> {
    let method = path.strip_prefix("/portcullis.v1.")?;
    let row = METHODS.binary_search_by_key(&method, |(name, _)| name).ok()?;
    Some(METHODS[row].1)
}

/// The roles that place and lift an agency's holds.
pub(crate) fn roles_of(agency: Agency) -> &'static [Role] {
    match agency {
        Agency::Customs => JUDGES,
        Agency::FoodSafety => &[FoodSafety],
        Agency::Police => &[Police],
    }
}

/// Returns the callers that may submit a command, based on the corresponding API method.
pub fn of_command(body: &ExternalBody) -> Who {
    let method = match body {
        ExternalBody::Announce(_) => "InspectionService/Announce",
        ExternalBody::Document(_) => "DocumentService/SubmitDocument",
        ExternalBody::Amend { .. } => "InspectionService/AmendAnnouncement",
        ExternalBody::Withdraw { .. } => "InspectionService/WithdrawAnnouncement",
        ExternalBody::Adjudicate { .. } | ExternalBody::Decide { .. } => "InspectionService/Adjudicate",
        ExternalBody::Reserve { .. } => "InspectionService/ReserveInspection",
        ExternalBody::ReportDeparture { .. } => "InspectionService/ReportDeparture",
        ExternalBody::RecordExit { .. } => "InspectionService/RecordExit",
        ExternalBody::Visit(command) => match command {
            VisitCommand::RecordArrival { .. } => "VisitService/RecordArrival",
            VisitCommand::RecordExit { .. } => "InspectionService/RecordExit",
            VisitCommand::PermitMove { .. } => "VisitService/PermitMove",
            VisitCommand::CancelPermit { .. } => "VisitService/CancelPermit",
            VisitCommand::Close { .. } => "VisitService/CloseVisit",
            VisitCommand::ChangeCall(change) if change.to.is_some() => "VisitService/MoveVesselCall",
            VisitCommand::ChangeCall(_) => "VisitService/CancelVesselCall",
            VisitCommand::SetStandingPermit { within_ms: None, .. } => "VisitService/CancelStandingPermit",
            VisitCommand::SetStandingPermit { .. } => "VisitService/AddStandingPermit",
            VisitCommand::WithdrawCause { .. } => "TargetingService/WithdrawCause",
            VisitCommand::ConfirmDelivery { log_size: None, .. } => "VisitService/RetireGateway",
            VisitCommand::ConfirmDelivery { .. } => "VisitService/ConfirmDelivery",
            VisitCommand::RecordAir { .. } => "ExaminationService/RecordAir",
            VisitCommand::ReportNqr { .. } => "ExaminationService/ReportNqr",
            VisitCommand::PlaceStop { key, .. } | VisitCommand::LiftStop { key, .. } => {
                return Who::Roles(roles_of(key.agency));
            }
        },
        ExternalBody::OpenLane { .. } | ExternalBody::SwitchLane { open: true, .. } => "LaneService/OpenLane",
        ExternalBody::CloseLane { .. } | ExternalBody::SwitchLane { open: false, .. } => "LaneService/CloseLane",
        ExternalBody::Scan(ScanCommand::Define(_) | ScanCommand::Install { .. }) => "ScanService/DefineScanner",
        ExternalBody::Scan(ScanCommand::Remove(_)) => "ScanService/RemoveScanner",
        // Steps of `SubmitScan` and `IdentifyScan`, which check the role at the terminal themselves.
        ExternalBody::Scan(_) => return Who::Devices,
        ExternalBody::Recovery(RecoveryCommand::Report { .. }) => "RecoveryService/ReportStopped",
        ExternalBody::Recovery(RecoveryCommand::PlaceHolds(_)) => "RecoveryService/PlaceRecoveryHolds",
        ExternalBody::Recovery(RecoveryCommand::Confirm { .. }) => "RecoveryService/ConfirmRecovery",
        ExternalBody::ImageReview(command) => match command {
            ImageReviewCommand::StartDuty { .. } => "ReadingRoomService/StartDuty",
            ImageReviewCommand::EndDuty { .. } => "ReadingRoomService/EndDuty",
            ImageReviewCommand::Read { .. } => "ReadingRoomService/SubmitImageVerdict",
            ImageReviewCommand::Arbitrate { .. } => "ReadingRoomService/ArbitrateImage",
        },
        ExternalBody::DefineLane(_) => "LaneService/DefineLane",
        ExternalBody::RemoveLane { .. } => "LaneService/RemoveLane",
        ExternalBody::AddModel(_) => "PolicyService/AddModel",
        ExternalBody::AddPolicy(_) | ExternalBody::ActivatePolicy { .. } | ExternalBody::AdoptPolicy { .. } => {
            "PolicyService/ActivatePolicy"
        }
        ExternalBody::Rollout(command) => match command {
            RolloutCommand::Propose { .. } => "RolloutService/ProposePolicy",
            RolloutCommand::Approve { .. } => "RolloutService/ApprovePolicy",
            RolloutCommand::Start { .. } => "RolloutService/StartRollout",
            RolloutCommand::Stop { .. } => "RolloutService/StopRollout",
            RolloutCommand::Require { .. } => "RolloutService/SetRolloutRequirements",
            RolloutCommand::RecordResults(_) => "PilotService/RecordReferenceResults",
            RolloutCommand::SetLaneMode { .. } => "RolloutService/SetLaneMode",
        },
        ExternalBody::Webhook { command, .. } => match command {
            WebhookCommand::Add { .. } => "WebhookService/AddWebhook",
            WebhookCommand::Remove => "WebhookService/RemoveWebhook",
            WebhookCommand::Replay { .. } => "WebhookService/ReplayWebhook",
            WebhookCommand::RotateSecret { .. } => "WebhookService/RotateWebhookSecret",
        },
        ExternalBody::ResetChart { .. } => "PolicyService/ResetChart",
        ExternalBody::AcknowledgeAlarm { .. } => "AlarmService/AcknowledgeAlarm",
        ExternalBody::ShelveAlarm { .. } => "AlarmService/ShelveAlarm",
        ExternalBody::SetRetention { .. } => "ReadingService/SetRetention",
        ExternalBody::GrantRole { .. } => "AccessService/GrantRole",
        ExternalBody::RevokeRole { .. } => "AccessService/RevokeRole",
        ExternalBody::MakeLoginLink { .. } => "LoginService/CreateLoginLink",
        ExternalBody::BeginSession { .. } | ExternalBody::UseSession { .. } => "LoginService/FinishLogin",
        ExternalBody::EndSessions { .. } => "LoginService/EndSessions",
        ExternalBody::DrainNode { .. } => "ClusterService/DrainNode",
        ExternalBody::UndrainNode { .. } => "ClusterService/UndrainNode",
        ExternalBody::AddStandby { .. } => "ClusterService/DemoteNode",
        ExternalBody::AddNode { .. } | ExternalBody::RemoveNode { .. } => "ClusterService/RemoveNode",
        ExternalBody::FinishUpgrade { .. } => "ClusterService/FinishUpgrade",
        ExternalBody::BeginDrill { .. } => "DrillService/BeginDrill",
        ExternalBody::ApproveDrill { .. } => "DrillService/ApproveDrill",
        ExternalBody::SetDrillRules { .. } => "DrillService/SetDrillRules",
        ExternalBody::EndDrill { .. } => "DrillService/EndDrill",
        ExternalBody::BindAccount { .. } => "AccessService/BindAccount",
        ExternalBody::User(command) => match command.change {
            UserChange::Invited { reset: false, .. } => "UserService/InviteUser",
            UserChange::Invited { reset: true, .. } => "UserService/ResetUser",
            UserChange::Enrolled { .. } => "UserService/EnrolUser",
            UserChange::CodeAttempted { .. } | UserChange::Authenticated { .. } => "UserService/AuthenticateUser",
            UserChange::Confirmed { .. } => "UserService/ConfirmUser",
            UserChange::Removed { .. } => "UserService/RemoveUser",
        },
        ExternalBody::AuthorizeRemoval { .. } => "InspectionService/AuthorizeRemoval",
        ExternalBody::SetCopies { .. } => "ReadingService/SetReadingCopies",
        ExternalBody::RetireLogKey { .. } => "LogService/RotateLogKey",
        ExternalBody::MarkDrill { .. } => "DrillService/MarkDrill",
        ExternalBody::Job(change) => match change {
            JobChange::Request(spec) if spec.kind() == JobKind::Training => "JobService/RequestTraining",
            JobChange::Request(_) => "JobService/RequestBackup",
            JobChange::Cancel {
                kind: JobKind::Training,
                ..
            } => return Who::Roles(TRAINERS),
            JobChange::Cancel { .. } => return Who::Roles(RUNS),
            JobChange::Update { .. } => "JobService/UpdateJob",
            JobChange::Schedule(_) => "JobService/SetBackupSchedule",
        },
        ExternalBody::Targeting(command) => match command {
            TargetingCommand::AddRule(_) => "TargetingService/AddRule",
            TargetingCommand::RetireRule { .. } => "TargetingService/RetireRule",
            TargetingCommand::ImportList(_) => "WatchlistService/ImportWatchlist",
            TargetingCommand::RemoveList { .. } => "WatchlistService/RemoveWatchlist",
            TargetingCommand::PlaceHold { .. } => return Who::Roles(roles_of(Agency::Customs)),
            TargetingCommand::Refer { .. } => "ExaminationService/ReferInspection",
            TargetingCommand::Approve { action, .. } => match action {
                Action::Waive { .. } => "TargetingService/WaiveSelection",
                Action::LiftHold { .. } => return Who::Roles(roles_of(Agency::Customs)),
                Action::ReverseSeizure { .. } => "ExaminationService/ReverseSeizure",
                Action::DismissHit { .. } => "WatchlistService/DismissHit",
            },
            TargetingCommand::Reject { request, .. } => match request {
                RequestKey::LiftStop(key) => return Who::Roles(roles_of(key.agency)),
                RequestKey::Action(_) | RequestKey::Withdrawal(_) => return Who::Roles(JUDGES),
                RequestKey::Recovery => "RecoveryService/ConfirmRecovery",
            },
            TargetingCommand::RecordExamination { .. } => "ExaminationService/RecordExamination",
            TargetingCommand::AddPhoto { .. } => "ExaminationService/AddPhoto",
            TargetingCommand::Erase { .. } => "PrivacyService/ErasePersonalData",
            TargetingCommand::SetLegalHold { .. } => "PrivacyService/SetLegalHold",
            TargetingCommand::SetPrivacyRetention { .. } => "PrivacyService/SetPrivacyRetention",
            TargetingCommand::AddNote { .. } => "CaseworkService/AddNote",
            TargetingCommand::RetractNote { .. } => "CaseworkService/RetractNote",
            TargetingCommand::Reassign { .. } => "CaseworkService/ReassignInspection",
            TargetingCommand::Sharing(change) => match change.kind {
                ChangeKind::Grant(_) => "SharingService/GrantShare",
                ChangeKind::Rotate => "SharingService/RotateShare",
                ChangeKind::Revoke => "SharingService/RevokeShare",
                ChangeKind::AddPartner(_) => "SharingService/AddPartner",
                ChangeKind::RemovePartner => "SharingService/RemovePartner",
            },
            TargetingCommand::SetSafetyInstruction(_) => "CaseworkService/SetSafetyInstruction",
        },
    };
    who(&format!("/portcullis.v1.{method}")).unwrap_or(Who::Roles(&[]))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost::Message as _;

    use super::*;

    #[derive(Clone, PartialEq, prost::Message)]
    struct Files {
        #[prost(message, repeated, tag = "1")]
        file: Vec<File>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    struct File {
        #[prost(string, tag = "2")]
        package: String,
        #[prost(message, repeated, tag = "6")]
        service: Vec<Service>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    struct Service {
        #[prost(string, tag = "1")]
        name: String,
        #[prost(message, repeated, tag = "2")]
        method: Vec<Method>,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    struct Method {
        #[prost(string, tag = "1")]
        name: String,
    }

    #[test]
    fn every_method_of_the_contract_has_a_row_and_every_role_a_use() {
        let files = Files::decode(portcullis_proto::FILE_DESCRIPTOR_SET).unwrap();
        let own = files.file.into_iter().filter(|file| file.package == "portcullis.v1");
        let mut contract = BTreeSet::new();
        for service in own.flat_map(|file| file.service) {
            contract.extend(
                service
                    .method
                    .iter()
                    .map(|method| format!("{}/{}", service.name, method.name)),
            );
        }
        let table: Vec<String> = METHODS.iter().map(|(method, _)| (*method).to_owned()).collect();
        assert_eq!(
            table,
            contract.into_iter().collect::<Vec<_>>(),
            "the table must be complete and sorted"
        );
        for role in Role::ALL.iter().filter(|role| **role != Role::Device) {
            let used = |who: Who| matches!(who, Who::Roles(roles) if roles.contains(role));
            assert!(METHODS.iter().any(|(_, who)| used(*who)), "{role}");
        }
    }

    #[test]
    fn a_worker_can_propose_a_policy_but_not_put_one_into_effect() {
        let allowed = METHODS
            .iter()
            .filter(|(_, who)| matches!(who, Who::Roles(roles) if roles.contains(&Role::Worker)));
        let names = allowed.map(|(method, _)| method.split_once('/').unwrap().1);
        let writes = names.filter(|name| !["Get", "List", "Search"].iter().any(|read| name.starts_with(read)));
        assert_eq!(
            Vec::from_iter(writes),
            [
                "WriteState",
                "RequestBackup",
                "SetBackupSchedule",
                "UpdateJob",
                "AddModel",
                "ProposePolicy"
            ]
        );
    }

    #[test]
    fn another_agency_calls_only_the_methods_of_holds_and_commands_only_its_own() {
        use portcullis_domain::id::Digest;
        use portcullis_domain::visit::{StopKey, StopTarget};
        for role in [FoodSafety, Police] {
            let allowed = METHODS
                .iter()
                .filter(|(_, who)| matches!(who, Who::Roles(roles) if roles.contains(&role)));
            let allowed = Vec::from_iter(allowed.map(|(method, _)| method.trim_start_matches("TargetingService/")));
            assert_eq!(
                allowed,
                ["LiftHold", "ListApprovals", "ListHolds", "PlaceHold", "RejectApproval"]
            );
        }
        let (equipment, note) = ("MSKU1234565".parse().unwrap(), Digest([1; 32]));
        let key = StopKey {
            target: StopTarget::Bill("B1".parse().unwrap()),
            agency: Agency::Police,
        };
        assert_eq!(
            of_command(&ExternalBody::Visit(VisitCommand::PlaceStop { key, note })),
            Who::Roles(&[Police])
        );
        let customs = ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, note });
        assert_eq!(of_command(&customs), Who::Roles(JUDGES));
    }

    #[test]
    fn who_judges_is_not_who_runs_the_cluster() {
        let may = |role, method: &str| {
            let Some(Who::Roles(roles)) = who(&format!("/portcullis.v1.{method}")) else {
                panic!("{method}")
            };
            roles.contains(&role)
        };
        assert!(!may(Administrator, "InspectionService/Adjudicate") && !may(Operator, "InspectionService/Adjudicate"));
        assert!(!may(Officer, "AccessService/GrantRole") && !may(System, "LaneService/OpenLane"));
        assert!(may(System, "InspectionService/Announce") && may(Viewer, "InspectionService/GetInspection"));
        assert!(may(Monitor, "ClusterService/GetNodeStatus") && !may(Monitor, "InspectionService/GetInspection"));
        assert!(may(Observer, "InspectionService/GetInspection") && !may(Observer, "LogService/GetEntry"));
        let by_node = |method: &str| is_for_nodes(&format!("/portcullis.v1.{method}"));
        assert!(by_node("ReadingService/GetReading") && by_node("ClusterService/TransferLeader"));
        assert!(!by_node("AccessService/GrantRole") && !by_node("InspectionService/Adjudicate"));
        assert_eq!(who("/portcullis.v1.InspectionService/Nothing"), None);
        assert!(is_public("/grpc.health.v1.Health/Check") && !is_public("/portcullis.v1.LogService/GetHead"));
    }
}
