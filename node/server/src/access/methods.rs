//! The RBAC table, which maps each API method to its permitted callers. A method without a row is restricted to nodes.
//! A test checks that every public API method has a row.

use portcullis_domain::access::Role::{
    self, Administrator, Analyst, Auditor, Device, FoodSafety, ImageAnalyst, Monitor, Observer, Officer, Operator,
    Police, PrivacyOfficer, SeniorOfficer, System, Viewer,
};
use portcullis_domain::access::{Name, NameKind};
use portcullis_domain::command::{Authority, ExternalBody};
use portcullis_domain::id::NodeId;

/// The callers that may use a method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Callers {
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
const STATUS_READERS: &[Role] = &[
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
pub(crate) const OFFICER_ROLES: &[Role] = &[Officer, SeniorOfficer];
/// Roles that read selection reasons, names and notes.
pub(crate) const CUSTOMS_ROLES: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor];
/// Roles that view X-ray images. The handlers limit image analysts to their assigned images.
const IMAGE_READERS: &[Role] = &[Officer, SeniorOfficer, Auditor, Analyst, ImageAnalyst];
/// Roles that place and lift holds. The handlers limit each agency to its own holds.
const HOLD_MANAGERS: &[Role] = &[Officer, SeniorOfficer, FoodSafety, Police];
/// Roles that list holds. The handlers limit each agency to its own holds.
const HOLD_READERS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor, FoodSafety, Police];
/// Roles that maintain rules and watch lists.
const TARGETING_ROLES: &[Role] = &[Analyst, SeniorOfficer];
/// Roles that read the names of traders and other parties, and the documents that contain them.
const NAME_READERS: &[Role] = &[Officer, SeniorOfficer, Analyst, Auditor, PrivacyOfficer];
/// Roles that announce containers and report their arrival and departure.
const GATE_ROLES: &[Role] = &[System, Operator];
const GATE_AND_CLERK_ROLES: &[Role] = &[System, Operator, Role::Clerk];
const EXIT_REPORTERS: &[Role] = &[System, Operator, Role::Clerk, Role::Guard];
const INSTRUCTION_READERS: &[Role] = &padded::<{ READERS.len() + 1 }>(READERS, Role::Guard);
pub(crate) const CLERKS: &[Role] = &[Role::Clerk];
/// Roles that move and cancel vessel calls (a ship's visits to the port).
const VESSEL_PLANNERS: &[Role] = &[System, Operator, Officer, SeniorOfficer];
/// Roles that submit the records of installed scanners.
pub(crate) const SCAN_SUBMITTERS: &[Role] = &[Device, Operator];
/// Roles that practise on cleared scans.
pub(crate) const TRAINEES: &[Role] = &[Officer, SeniorOfficer, Auditor, Analyst, Role::ImageAnalyst];
const OPERATOR_ROLES: &[Role] = &[Operator, Administrator];
/// A terminal must not learn when a missed check stops nothing.
pub(crate) const DEVICE_DUTY_READERS: &[Role] = &[
    Viewer,
    Officer,
    SeniorOfficer,
    Operator,
    Auditor,
    Analyst,
    Administrator,
];
const ALARM_RESPONDERS: &[Role] = &[Operator, Officer, SeniorOfficer];
const MODEL_TRAINERS: &[Role] = &[Analyst, Administrator];

/// Adds the worker role to a list of roles, for methods that backup or training jobs call.
macro_rules! with_worker {
    ($roles:expr) => {{
        const OTHERS: &[Role] = $roles;
        const ALL: [Role; OTHERS.len() + 1] = padded(OTHERS, Role::Worker);
        Callers::Roles(&ALL)
    }};
}

const fn padded<const N: usize>(roles: &[Role], padding: Role) -> [Role; N] {
    let (mut all, mut index) = ([padding; N], 0);
    while index < roles.len() {
        all[index] = roles[index];
        index += 1;
    }
    all
}

/// Every API method with its permitted callers, sorted by name.
pub const METHODS: &[(&str, Callers)] = &[
    ("AccessService/BindAccount", Callers::Roles(&[Administrator])),
    ("AccessService/ExplainAccess", Callers::Everybody),
    ("AccessService/GrantRole", Callers::Roles(&[Administrator])),
    ("AccessService/ListGrants", Callers::Roles(&[Administrator, Auditor])),
    // Reads the access log.
    ("AccessService/ListLooks", with_worker!(&[Administrator, Auditor])),
    ("AccessService/ReplaceDrawKey", Callers::Roles(&[Administrator])),
    ("AccessService/RevokeRole", Callers::Roles(&[Administrator])),
    ("AlarmService/AcknowledgeAlarm", Callers::Roles(ALARM_RESPONDERS)),
    ("AlarmService/ListAlarms", with_worker!(READERS)),
    ("AlarmService/ShelveAlarm", Callers::Roles(ALARM_RESPONDERS)),
    (
        "AuditService/BeginAuditExport",
        Callers::Roles(&[Auditor, SeniorOfficer]),
    ),
    (
        "AuditService/ListConfigurationEntries",
        Callers::Roles(&[Auditor, SeniorOfficer]),
    ),
    ("AuditService/OpenCommitment", Callers::Roles(&[Auditor, SeniorOfficer])),
    (
        "AuditService/OpenCommitments",
        Callers::Roles(&[Auditor, SeniorOfficer]),
    ),
    ("CaseworkService/AddNote", Callers::Roles(OFFICER_ROLES)),
    ("CaseworkService/GetCasework", Callers::Roles(CUSTOMS_ROLES)),
    ("CaseworkService/GetSafetyInstruction", Callers::Roles(READERS)),
    ("CaseworkService/ListOfficers", Callers::Roles(&[SeniorOfficer])),
    ("CaseworkService/ReassignInspection", Callers::Roles(&[SeniorOfficer])),
    ("CaseworkService/RetractNote", Callers::Roles(OFFICER_ROLES)),
    ("CaseworkService/SetOfficeName", Callers::Roles(&[Administrator])),
    (
        "CaseworkService/SetSafetyInstruction",
        Callers::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("ClusterService/DemoteNode", Callers::Roles(&[Administrator])),
    ("ClusterService/DrainNode", Callers::Roles(OPERATOR_ROLES)),
    ("ClusterService/FinishUpgrade", Callers::Roles(&[Administrator])),
    ("ClusterService/GetDiagnostics", Callers::Roles(OPERATOR_ROLES)),
    ("ClusterService/GetNodeStatus", Callers::Roles(STATUS_READERS)),
    ("ClusterService/GetStatus", with_worker!(STATUS_READERS)),
    ("ClusterService/InitCluster", Callers::Roles(&[Administrator])),
    ("ClusterService/RemoveNode", Callers::Roles(&[Administrator])),
    ("ClusterService/TransferLeader", Callers::Roles(OPERATOR_ROLES)),
    ("ClusterService/UndrainNode", Callers::Roles(OPERATOR_ROLES)),
    // Flushes the node's state to disk for a backup.
    ("ClusterService/WriteState", with_worker!(OPERATOR_ROLES)),
    ("DocumentService/GetDocument", Callers::Roles(NAME_READERS)),
    ("DocumentService/ListDocuments", Callers::Roles(NAME_READERS)),
    ("DocumentService/QuoteDocuments", Callers::Roles(OFFICER_ROLES)),
    ("DocumentService/SubmitDocument", Callers::Roles(GATE_AND_CLERK_ROLES)),
    (
        "DrillService/ApproveDrill",
        Callers::Roles(&[Operator, SeniorOfficer, Administrator]),
    ),
    ("DrillService/BeginDrill", Callers::Roles(OPERATOR_ROLES)),
    ("DrillService/EndDrill", Callers::Roles(OPERATOR_ROLES)),
    ("DrillService/EndFaults", Callers::Roles(OPERATOR_ROLES)),
    ("DrillService/GetDrill", Callers::Roles(READERS)),
    ("DrillService/MarkDrill", Callers::Roles(OPERATOR_ROLES)),
    ("DrillService/SetDrillRules", Callers::Roles(&[Administrator])),
    ("DrillService/SetFault", Callers::Roles(OPERATOR_ROLES)),
    ("ExaminationService/AddPhoto", Callers::Roles(OFFICER_ROLES)),
    ("ExaminationService/GetExamination", Callers::Roles(CUSTOMS_ROLES)),
    ("ExaminationService/GetPhoto", Callers::Roles(CUSTOMS_ROLES)),
    ("ExaminationService/ListDueExaminations", Callers::Roles(CUSTOMS_ROLES)),
    ("ExaminationService/ListOutcomes", with_worker!(CUSTOMS_ROLES)),
    ("ExaminationService/RecordAir", Callers::Roles(OFFICER_ROLES)),
    ("ExaminationService/RecordExamination", Callers::Roles(OFFICER_ROLES)),
    ("ExaminationService/ReferInspection", Callers::Roles(OFFICER_ROLES)),
    ("ExaminationService/ReportNqr", Callers::Roles(OFFICER_ROLES)),
    ("ExaminationService/ReverseSeizure", Callers::Roles(OFFICER_ROLES)),
    ("InspectionService/Adjudicate", Callers::Roles(OFFICER_ROLES)),
    ("InspectionService/AmendAnnouncement", Callers::Roles(GATE_ROLES)),
    ("InspectionService/Announce", Callers::Roles(GATE_ROLES)),
    ("InspectionService/AuthorizeRemoval", Callers::Roles(OFFICER_ROLES)),
    ("InspectionService/GetInspection", with_worker!(READERS)),
    ("InspectionService/GetOwnFigures", Callers::Roles(OFFICER_ROLES)),
    ("InspectionService/ListCases", Callers::Roles(READERS)),
    ("InspectionService/ListInspections", Callers::Roles(READERS)),
    ("InspectionService/ListSimilarCases", Callers::Roles(POLICY_READERS)),
    ("InspectionService/RecordExit", Callers::Roles(GATE_AND_CLERK_ROLES)),
    ("InspectionService/ReportDeparture", Callers::Roles(GATE_ROLES)),
    ("InspectionService/ReserveInspection", Callers::Roles(OFFICER_ROLES)),
    // Each command in the batch is also authorized individually.
    (
        "InspectionService/Submit",
        Callers::Roles(&[System, Operator, Officer, SeniorOfficer]),
    ),
    ("InspectionService/Watch", Callers::Roles(LOG_READERS)),
    ("InspectionService/WithdrawAnnouncement", Callers::Roles(GATE_ROLES)),
    // No role opens these. `certificate_names` lists their callers.
    ("InstallationService/GetInstallation", Callers::Roles(&[])),
    ("InstallationService/PutInstallation", Callers::Roles(&[])),
    ("InstallationService/RequestCertificate", Callers::Roles(&[])),
    (
        "JobService/CancelJob",
        Callers::Roles(&[Operator, Analyst, Administrator]),
    ),
    // The handler checks the role that the claimed service needs.
    ("JobService/ClaimLease", with_worker!(&[System, Device, Operator])),
    // An administrator activates the trained policy, and so needs its report.
    (
        "JobService/GetJobReport",
        Callers::Roles(&[Officer, SeniorOfficer, Analyst, Auditor, Administrator]),
    ),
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
    ("JobService/ListLeases", Callers::Roles(STATUS_READERS)),
    ("JobService/RequestBackup", with_worker!(OPERATOR_ROLES)),
    ("JobService/RequestTraining", Callers::Roles(MODEL_TRAINERS)),
    ("JobService/SetBackupSchedule", Callers::Roles(&[Role::Worker])),
    ("JobService/UpdateJob", Callers::Roles(&[Role::Worker])),
    ("LaneService/Attach", Callers::Devices),
    // `DutyChange::roles` divides the actions among these roles.
    (
        "LaneService/ChangeDeviceDuty",
        Callers::Roles(&[Officer, SeniorOfficer, Operator, Analyst, Administrator]),
    ),
    ("LaneService/CloseLane", Callers::Roles(OPERATOR_ROLES)),
    ("LaneService/DefineLane", Callers::Roles(OPERATOR_ROLES)),
    ("LaneService/ListLanes", Callers::Roles(READERS)),
    ("LaneService/OpenLane", Callers::Roles(OPERATOR_ROLES)),
    ("LaneService/RemoveLane", Callers::Roles(OPERATOR_ROLES)),
    ("LogService/GetCheckpoint", Callers::Roles(READERS)),
    ("LogService/GetConsistencyProof", Callers::Roles(READERS)),
    ("LogService/GetEntries", Callers::Roles(CUSTOMS_ROLES)),
    ("LogService/GetEntry", Callers::Roles(LOG_READERS)),
    ("LogService/GetHead", Callers::Roles(READERS)),
    ("LogService/GetProof", Callers::Roles(LOG_READERS)),
    ("LogService/RotateLogKey", Callers::Roles(&[Administrator])),
    ("LoginService/BeginLogin", Callers::Anybody),
    ("LoginService/CreateLoginLink", Callers::Roles(&[Administrator])),
    ("LoginService/EndSessions", Callers::Everybody),
    ("LoginService/FinishLogin", Callers::Anybody),
    ("LoginService/GetLogin", Callers::Anybody),
    ("LoginService/ListSessions", Callers::Everybody),
    ("MailService/GetMail", Callers::Roles(&[Administrator])),
    ("MailService/SetMail", Callers::Roles(&[Administrator])),
    ("MailService/TestMail", Callers::Roles(&[Administrator])),
    (
        "PilotService/GetPilotProgress",
        Callers::Roles(&[Officer, SeniorOfficer, Analyst, Auditor, Administrator]),
    ),
    (
        "PilotService/PreviewEnforcement",
        Callers::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("PilotService/PreviewReferenceResults", Callers::Roles(OFFICER_ROLES)),
    ("PilotService/RecordReferenceResults", Callers::Roles(OFFICER_ROLES)),
    ("PlanningService/ChangeLaneCalendar", Callers::Roles(OPERATOR_ROLES)),
    // Not for terminal systems, which get each container's window with its instruction.
    ("PlanningService/GetOutlook", Callers::Roles(POLICY_READERS)),
    ("PlanningService/GetPortFile", Callers::Roles(POLICY_READERS)),
    ("PlanningService/GetWhatIf", Callers::Roles(POLICY_READERS)),
    ("PlanningService/SetServiceStandard", Callers::Roles(OPERATOR_ROLES)),
    (
        "PolicyService/ActivatePolicy",
        Callers::Roles(&[Analyst, Administrator]),
    ),
    ("PolicyService/AddModel", with_worker!(&[Analyst, Administrator])),
    ("PolicyService/GetModel", with_worker!(POLICY_READERS)),
    ("PolicyService/GetPolicy", with_worker!(POLICY_READERS)),
    ("PolicyService/ListCharts", Callers::Roles(POLICY_READERS)),
    ("PolicyService/ListModels", with_worker!(POLICY_READERS)),
    ("PolicyService/ListPolicies", Callers::Roles(POLICY_READERS)),
    ("PolicyService/ResetChart", Callers::Roles(&[Analyst, Operator])),
    ("PolicyService/TryPolicy", Callers::Roles(&[Analyst, Administrator])),
    ("PracticeService/DrawPractice", Callers::Roles(TRAINEES)),
    ("PracticeService/GetPracticeImage", Callers::Roles(TRAINEES)),
    ("PracticeService/JudgePractice", Callers::Roles(TRAINEES)),
    ("PrivacyService/ErasePersonalData", Callers::Roles(&[PrivacyOfficer])),
    ("PrivacyService/ExportPersonalData", Callers::Roles(&[PrivacyOfficer])),
    ("PrivacyService/GetParties", Callers::Roles(NAME_READERS)),
    ("PrivacyService/GetPersonalDataCopies", with_worker!(STATUS_READERS)),
    (
        "PrivacyService/GetPrivacySettings",
        Callers::Roles(&[PrivacyOfficer, SeniorOfficer, Auditor, Administrator]),
    ),
    ("PrivacyService/ImportPersonalData", Callers::Roles(OPERATOR_ROLES)),
    (
        "PrivacyService/ListMissingPersonalData",
        Callers::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("PrivacyService/SearchParties", Callers::Roles(NAME_READERS)),
    (
        "PrivacyService/SetLegalHold",
        Callers::Roles(&[PrivacyOfficer, SeniorOfficer]),
    ),
    ("PrivacyService/SetPrivacyRetention", Callers::Roles(&[PrivacyOfficer])),
    ("ReadingRoomService/ArbitrateImage", Callers::Roles(&[SeniorOfficer])),
    (
        "ReadingRoomService/EndDuty",
        Callers::Roles(&[ImageAnalyst, SeniorOfficer]),
    ),
    ("ReadingRoomService/GetImageReviews", Callers::Roles(CUSTOMS_ROLES)),
    ("ReadingRoomService/GetImageWork", Callers::Roles(&[ImageAnalyst])),
    ("ReadingRoomService/GetReadingRoom", Callers::Roles(IMAGE_READERS)),
    ("ReadingRoomService/ListImageReviews", Callers::Roles(CUSTOMS_ROLES)),
    ("ReadingRoomService/ListReferenceImages", Callers::Roles(IMAGE_READERS)),
    ("ReadingRoomService/StartDuty", Callers::Roles(&[ImageAnalyst])),
    ("ReadingRoomService/SubmitImageVerdict", Callers::Roles(&[ImageAnalyst])),
    ("ReadingService/GetReading", with_worker!(IMAGE_READERS)),
    ("ReadingService/GetReadingCopies", Callers::Roles(STATUS_READERS)),
    ("ReadingService/GetRetention", Callers::Roles(READERS)),
    ("ReadingService/ImportReading", Callers::Roles(OPERATOR_ROLES)),
    (
        "ReadingService/ListLostReadings",
        Callers::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("ReadingService/SetReadingCopies", Callers::Roles(&[Administrator])),
    (
        "ReadingService/SetRetention",
        Callers::Roles(&[SeniorOfficer, Administrator]),
    ),
    ("RecoveryService/ConfirmRecovery", Callers::Roles(OFFICER_ROLES)),
    ("RecoveryService/GetRecovery", Callers::Everybody),
    ("RecoveryService/PlaceRecoveryHolds", Callers::Roles(OFFICER_ROLES)),
    (
        "RecoveryService/ReportStopped",
        Callers::Roles(&[System, Operator, Officer, SeniorOfficer]),
    ),
    // All these roles may read the transparency report; the service checks the roles for other reports.
    (
        "ReportService/GetReport",
        Callers::Roles(&[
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
        Callers::Roles(&[Analyst, SeniorOfficer, Administrator]),
    ),
    (
        "RolloutService/GetRollout",
        Callers::Roles(&[Viewer, Officer, SeniorOfficer, Analyst, Auditor, Administrator]),
    ),
    ("RolloutService/ProposePolicy", with_worker!(&[Analyst, Administrator])),
    (
        "RolloutService/SetLaneMode",
        Callers::Roles(&[SeniorOfficer, Administrator]),
    ),
    (
        "RolloutService/SetRolloutRequirements",
        Callers::Roles(&[Administrator]),
    ),
    ("RolloutService/StartRollout", Callers::Roles(&[Analyst, Administrator])),
    (
        "RolloutService/StopRollout",
        Callers::Roles(&[Analyst, SeniorOfficer, Operator, Administrator]),
    ),
    ("ScanService/DefineScanner", Callers::Roles(OPERATOR_ROLES)),
    ("ScanService/GetScanFile", Callers::Roles(IMAGE_READERS)),
    ("ScanService/GetScanRecords", Callers::Roles(CUSTOMS_ROLES)),
    ("ScanService/IdentifyScan", Callers::Roles(OFFICER_ROLES)),
    (
        "ScanService/ListScanners",
        Callers::Roles(&[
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
    ("ScanService/RemoveScanner", Callers::Roles(OPERATOR_ROLES)),
    ("ScanService/SubmitScan", Callers::Roles(SCAN_SUBMITTERS)),
    ("ScannerGatewayService/SendHeartbeat", Callers::Roles(SCAN_SUBMITTERS)),
    ("SearchService/SearchInspections", with_worker!(READERS)),
    ("SharingService/AddPartner", Callers::Roles(TARGETING_ROLES)),
    // These two methods let another agency query a shared watch list. Each shared list names its only permitted caller,
    // who needs no role.
    ("SharingService/EvaluateBlinded", Callers::Everybody),
    ("SharingService/GetEdition", Callers::Everybody),
    ("SharingService/GrantShare", Callers::Roles(&[SeniorOfficer])),
    ("SharingService/ListSharing", Callers::Roles(CUSTOMS_ROLES)),
    ("SharingService/RemovePartner", Callers::Roles(TARGETING_ROLES)),
    ("SharingService/RevokeShare", Callers::Roles(TARGETING_ROLES)),
    ("SharingService/RotateShare", Callers::Roles(TARGETING_ROLES)),
    ("TargetingService/AddRule", Callers::Roles(TARGETING_ROLES)),
    ("TargetingService/ConfirmScanWaiver", Callers::Roles(OFFICER_ROLES)),
    ("TargetingService/EndScanWaiver", Callers::Roles(OFFICER_ROLES)),
    ("TargetingService/GetSelection", Callers::Roles(CUSTOMS_ROLES)),
    ("TargetingService/GetSelectionStatus", Callers::Roles(CUSTOMS_ROLES)),
    ("TargetingService/LiftHold", Callers::Roles(HOLD_MANAGERS)),
    ("TargetingService/ListApprovals", Callers::Roles(HOLD_READERS)),
    ("TargetingService/ListHolds", Callers::Roles(HOLD_READERS)),
    ("TargetingService/ListRules", Callers::Roles(CUSTOMS_ROLES)),
    ("TargetingService/ListScanWaivers", Callers::Roles(CUSTOMS_ROLES)),
    ("TargetingService/PlaceHold", Callers::Roles(HOLD_MANAGERS)),
    ("TargetingService/ProposeScanWaiver", Callers::Roles(OFFICER_ROLES)),
    ("TargetingService/RejectApproval", Callers::Roles(HOLD_MANAGERS)),
    ("TargetingService/RetireRule", Callers::Roles(TARGETING_ROLES)),
    ("TargetingService/TestRule", Callers::Roles(CUSTOMS_ROLES)),
    ("TargetingService/WaiveSelection", Callers::Roles(OFFICER_ROLES)),
    ("TargetingService/WithdrawCause", Callers::Roles(OFFICER_ROLES)),
    ("TerminalService/AmendContainer", Callers::Roles(GATE_ROLES)),
    ("TerminalService/AnnounceContainer", Callers::Roles(GATE_ROLES)),
    ("TerminalService/GetInstruction", Callers::Roles(INSTRUCTION_READERS)),
    ("TerminalService/ReportArrival", Callers::Roles(GATE_ROLES)),
    ("TerminalService/ReportExit", Callers::Roles(EXIT_REPORTERS)),
    ("TerminalService/SendDocument", Callers::Roles(GATE_AND_CLERK_ROLES)),
    ("TerminalService/WatchInstructions", Callers::Roles(READERS)),
    ("TerminalService/WithdrawContainer", Callers::Roles(GATE_ROLES)),
    (
        "UploadService/OrderScans",
        Callers::Roles(&[Officer, SeniorOfficer, Analyst, Role::Clerk]),
    ),
    ("UploadService/PreviewDocument", Callers::Roles(CLERKS)),
    ("UploadService/PreviewGateOuts", Callers::Roles(CLERKS)),
    ("UploadService/RememberColumns", Callers::Roles(CLERKS)),
    ("UploadService/ReportGateOuts", Callers::Roles(CLERKS)),
    ("UploadService/UploadScan", Callers::Roles(CLERKS)),
    ("UserService/AuthenticateUser", Callers::Anybody),
    ("UserService/ConfirmUser", Callers::Roles(OFFICER_ROLES)),
    ("UserService/EnrolUser", Callers::Anybody),
    ("UserService/GetInvitation", Callers::Anybody),
    ("UserService/InviteUser", Callers::Roles(&[Administrator])),
    (
        "UserService/ListUsers",
        Callers::Roles(&[Administrator, Auditor, Officer, SeniorOfficer]),
    ),
    ("UserService/RemoveUser", Callers::Roles(&[Administrator])),
    ("UserService/ResetUser", Callers::Roles(&[Administrator])),
    ("VisitService/AddStandingPermit", Callers::Roles(OFFICER_ROLES)),
    ("VisitService/CancelPermit", Callers::Roles(OFFICER_ROLES)),
    ("VisitService/CancelStandingPermit", Callers::Roles(OFFICER_ROLES)),
    ("VisitService/CancelVesselCall", Callers::Roles(VESSEL_PLANNERS)),
    ("VisitService/CloseVisit", Callers::Roles(OFFICER_ROLES)),
    ("VisitService/ConfirmDelivery", Callers::Roles(&[System])),
    ("VisitService/GetBill", Callers::Roles(READERS)),
    ("VisitService/GetVesselCall", Callers::Roles(READERS)),
    ("VisitService/ListStandingPermits", Callers::Roles(READERS)),
    ("VisitService/ListVesselCalls", Callers::Roles(READERS)),
    ("VisitService/MoveVesselCall", Callers::Roles(VESSEL_PLANNERS)),
    ("VisitService/PermitMove", Callers::Roles(OFFICER_ROLES)),
    ("VisitService/RecordArrival", Callers::Roles(GATE_ROLES)),
    ("VisitService/RetireGateway", Callers::Roles(&[Operator])),
    ("VisitService/RetractExit", Callers::Roles(OFFICER_ROLES)),
    ("WatchlistService/CheckName", Callers::Roles(CUSTOMS_ROLES)),
    ("WatchlistService/DismissHit", Callers::Roles(OFFICER_ROLES)),
    ("WatchlistService/ImportWatchlist", Callers::Roles(TARGETING_ROLES)),
    ("WatchlistService/ListHits", Callers::Roles(CUSTOMS_ROLES)),
    ("WatchlistService/ListOpenHits", Callers::Roles(CUSTOMS_ROLES)),
    ("WatchlistService/ListWatchlists", Callers::Roles(CUSTOMS_ROLES)),
    ("WatchlistService/RemoveWatchlist", Callers::Roles(TARGETING_ROLES)),
    ("WebhookService/AddWebhook", Callers::Roles(&[Administrator])),
    (
        "WebhookService/ListWebhooks",
        Callers::Roles(&[Operator, Auditor, Administrator]),
    ),
    ("WebhookService/RemoveWebhook", Callers::Roles(&[Administrator])),
    ("WebhookService/ReplayWebhook", Callers::Roles(OPERATOR_ROLES)),
    ("WebhookService/RotateWebhookSecret", Callers::Roles(&[Administrator])),
    ("WebhookService/TestWebhook", Callers::Roles(OPERATOR_ROLES)),
];

/// Health checks and reflection, which expose no port data.
const PUBLIC_SERVICES: [&str; 3] = [
    "/grpc.health.v1.Health/",
    "/grpc.reflection.v1.ServerReflection/",
    "/grpc.reflection.v1alpha.ServerReflection/",
];

/// The name in root's certificate after `portcullis setup`.
const ROOT: &str = "system/root";
const ANY_NODE: &str = "node/N";
/// The name in the token from `portcullis setup --invite`. N is the id of the node that it admits.
const ANY_INVITATION: &str = "system/invitation-N";

/// Returns the name in the token that admits `node`.
#[doc(hidden)]
pub fn invitation_name(node: NodeId) -> String {
    ANY_INVITATION.replace('N', &node.0.to_string())
}

/// Reverses [`invitation_name`].
#[doc(hidden)]
pub fn invited_node(name: &str) -> Option<NodeId> {
    let id = name.strip_prefix(ANY_INVITATION.trim_end_matches('N'))?;
    id.parse().ok().map(NodeId)
}

/// Returns the certificate names that may call a method, if names decide instead of roles. `method` is a path or a row
/// of [`METHODS`]. No login can prove these names, because a session always belongs to a person.
#[doc(hidden)]
pub fn certificate_names(method: &str) -> Option<&'static [&'static str]> {
    match method.trim_start_matches("/portcullis.v1.") {
        "InstallationService/GetInstallation" => Some(&[ROOT, ANY_NODE, ANY_INVITATION]),
        "InstallationService/PutInstallation" => Some(&[ROOT, ANY_INVITATION]),
        "InstallationService/RequestCertificate" => Some(&[ANY_NODE]),
        _ => None,
    }
}

/// Checks `name` against [`certificate_names`], and returns the reason for a refusal. Returns `None` if roles decide.
pub(crate) fn check_certificate_name(method: &str, name: Option<&Name>) -> Option<Result<(), String>> {
    let allowed = certificate_names(method)?;
    let is_allowed = name.is_some_and(|name| match name.kind {
        NameKind::Node => allowed.contains(&ANY_NODE),
        _ if invited_node(&name.to_string()).is_some() => allowed.contains(&ANY_INVITATION),
        _ => allowed.contains(&ROOT) && name.to_string() == ROOT,
    });
    Some(is_allowed.then_some(()).ok_or_else(|| {
        let names = allowed.join(" or ");
        format!("this call needs TLS and the certificate of {names}; no role allows it")
    }))
}

/// Returns whether a method needs no authentication.
pub fn is_public(path: &str) -> bool {
    PUBLIC_SERVICES.iter().any(|service| path.starts_with(service)) || allowed_callers(path) == Some(Callers::Anybody)
}

/// Returns whether a path is a gRPC method rather than a web page.
pub(crate) fn is_grpc_path(path: &str) -> bool {
    path.starts_with("/portcullis.") || path.starts_with("/grpc.")
}

/// Returns whether a person may call the method on a partitioned node, which may have missed recent revocations.
pub(crate) fn is_allowed_when_partitioned(path: &str) -> bool {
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
pub(super) fn reads_all_terminals(path: &str) -> bool {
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
pub(crate) fn is_allowed_for_nodes(path: &str) -> bool {
    if let Some(names) = certificate_names(path) {
        return names.contains(&ANY_NODE);
    }
    match allowed_callers(path) {
        Some(Callers::Roles(roles)) => {
            // Emergency access for the machine's root user when no administrator or independent officer is left. Each
            // handler restricts it further.
            let emergency_methods = ["/CreateLoginLink", "/ResetUser", "/ConfirmUser", "/AcknowledgeAlarm"];
            let is_emergency = emergency_methods.into_iter().any(|method| path.ends_with(method));
            // Imports are safe because they accept only data whose digest is in the log.
            let is_import = path.ends_with("/ImportReading") || path.ends_with("/ImportPersonalData");
            let is_forwarded_to_leader =
                path.starts_with("/portcullis.v1.ClusterService/") || path.ends_with("/ClaimLease");
            is_import || roles.contains(&Auditor) || is_forwarded_to_leader || is_emergency
        }
        Some(Callers::Devices) => false,
        Some(Callers::Anybody | Callers::Everybody) | None => true,
    }
}

/// Returns the fully qualified name of the method at `path`, if it is in the table.
pub(crate) fn qualified_name(path: &str) -> Option<&'static str> {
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
pub(crate) fn allowed_callers(path: &str) -> Option<Callers> {
    callers_of(path.strip_prefix("/portcullis.v1.")?)
}

fn callers_of(method: &str) -> Option<Callers> {
    let row = METHODS.binary_search_by_key(&method, |(name, _)| name).ok()?;
    Some(METHODS[row].1)
}

/// Returns the callers that may submit a command.
pub(crate) fn callers_for_command(body: &ExternalBody) -> Callers {
    match body.authority() {
        Authority::Method(method) => callers_of(method).unwrap_or(Callers::Roles(&[])),
        Authority::Roles(roles) => Callers::Roles(roles),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_domain::codec::from_bytes;
    use portcullis_domain::command::{Command, CommandBody, ExternalCommand, TargetingCommand, VisitCommand};
    use portcullis_domain::device_duty::DutyChange;
    use prost::Message as _;

    use super::*;

    /// Decodes a line of the domain's golden files, some of which hold only the body of a client's command.
    fn golden_command(digits: &str) -> CommandBody {
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let bytes = Vec::from_iter((0..digits.len()).step_by(2).map(byte));
        from_bytes::<Command>(&bytes)
            .map(|command| command.body)
            .unwrap_or_else(|_| {
                CommandBody::External(ExternalCommand {
                    source: "test".parse().unwrap(),
                    request: "1".parse().unwrap(),
                    principal: "test".parse().unwrap(),
                    body: from_bytes(&bytes).unwrap(),
                })
            })
    }

    /// After an intended change, `PORTCULLIS_BLESS=1` rewrites the file.
    #[test]
    fn every_command_keeps_its_version_its_erasable_reason_and_its_roles() {
        let root = env!("CARGO_MANIFEST_DIR");
        let files = std::fs::read_dir(format!("{root}/../../actors/core/domain/tests/golden")).unwrap();
        let files = files.map(|file| file.unwrap().path());
        let mut lines = BTreeSet::new();
        for file in files.filter(|file| file.to_string_lossy().ends_with("commands.hex")) {
            for line in std::fs::read_to_string(&file).unwrap().lines() {
                let (name, digits) = line.split_once(' ').unwrap();
                let command = golden_command(digits);
                let version = command.required_version();
                let mut line = format!("{} {name} {version:?}", file.file_stem().unwrap().display());
                if let CommandBody::External(mut external) = command {
                    let callers = callers_for_command(&external.body);
                    if let Authority::Method(method) = external.body.authority() {
                        assert!(
                            callers_of(method).is_some(),
                            "{name} names {method}, which the API lacks"
                        );
                    }
                    let is_erasable = external.body.erasable_reason_mut().is_some();
                    line += &format!("{} {callers:?}", if is_erasable { " erasable" } else { "" });
                }
                lines.insert(line + "\n");
            }
        }
        let (actual, path) = (String::from_iter(lines), format!("{root}/golden/commands.txt"));
        if std::env::var_os("PORTCULLIS_BLESS").is_some() {
            std::fs::write(&path, &actual).unwrap();
        }
        let golden = std::fs::read_to_string(&path).unwrap();
        let changed = Vec::from_iter(actual.lines().filter(|line| !golden.contains(line)));
        assert!(actual == golden, "{path} differs; new or changed: {changed:#?}");
    }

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
    fn table_covers_every_api_method_and_role() {
        let files = Files::decode(portcullis_proto::FILE_DESCRIPTOR_SET).unwrap();
        let api_files = files.file.into_iter().filter(|file| file.package == "portcullis.v1");
        let mut api_methods = BTreeSet::new();
        for service in api_files.flat_map(|file| file.service) {
            api_methods.extend(
                service
                    .method
                    .iter()
                    .map(|method| format!("{}/{}", service.name, method.name)),
            );
        }
        let table: Vec<String> = METHODS.iter().map(|(method, _)| (*method).to_owned()).collect();
        assert_eq!(
            table,
            api_methods.into_iter().collect::<Vec<_>>(),
            "the table must be complete and sorted"
        );
        for role in Role::ALL.iter().filter(|role| **role != Role::Device) {
            let used = |callers: Callers| matches!(callers, Callers::Roles(roles) if roles.contains(role));
            assert!(METHODS.iter().any(|(_, callers)| used(*callers)), "{role}");
        }
    }

    #[test]
    fn a_worker_can_propose_a_policy_but_not_put_one_into_effect() {
        let allowed = METHODS
            .iter()
            .filter(|(_, callers)| matches!(callers, Callers::Roles(roles) if roles.contains(&Role::Worker)));
        let names = allowed.map(|(method, _)| method.split_once('/').unwrap().1);
        let writes = names.filter(|name| !["Get", "List", "Search"].iter().any(|read| name.starts_with(read)));
        assert_eq!(
            Vec::from_iter(writes),
            [
                "WriteState",
                "ClaimLease",
                "RequestBackup",
                "SetBackupSchedule",
                "UpdateJob",
                "AddModel",
                "ProposePolicy"
            ]
        );
    }

    #[test]
    fn other_agencies_can_manage_only_their_own_holds() {
        use portcullis_domain::id::Digest;
        use portcullis_domain::visit::{Agency, StopKey, StopTarget};
        for role in [FoodSafety, Police] {
            let allowed = METHODS
                .iter()
                .filter(|(_, callers)| matches!(callers, Callers::Roles(roles) if roles.contains(&role)));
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
            callers_for_command(&ExternalBody::Visit(VisitCommand::PlaceStop { key, note })),
            Callers::Roles(&[Police])
        );
        let customs = ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, note });
        assert_eq!(callers_for_command(&customs), Callers::Roles(OFFICER_ROLES));
    }

    #[test]
    fn one_officer_cannot_make_a_device_optional_and_an_operator_cannot_waive_it() {
        let callers = |change| {
            let (device, reason) = ("north".parse().unwrap(), String::new());
            let command = TargetingCommand::ChangeDeviceDuty { device, change, reason };
            callers_for_command(&ExternalBody::Targeting(command))
        };
        let setters = Callers::Roles(&[Operator, Analyst, Administrator]);
        assert_eq!(callers(DutyChange::MakeOptional), setters);
        let proposal = DutyChange::ProposeWaiver { hours: 1 };
        assert_eq!(callers(proposal), Callers::Roles(OFFICER_ROLES));
    }

    #[test]
    fn adjudication_and_administration_are_separate_duties() {
        let may_call = |role, method: &str| {
            let Some(Callers::Roles(roles)) = allowed_callers(&format!("/portcullis.v1.{method}")) else {
                panic!("{method}")
            };
            roles.contains(&role)
        };
        assert!(
            !may_call(Administrator, "InspectionService/Adjudicate")
                && !may_call(Operator, "InspectionService/Adjudicate")
        );
        assert!(!may_call(Officer, "AccessService/GrantRole") && !may_call(System, "LaneService/OpenLane"));
        assert!(may_call(System, "InspectionService/Announce") && may_call(Viewer, "InspectionService/GetInspection"));
        assert!(
            may_call(Monitor, "ClusterService/GetNodeStatus") && !may_call(Monitor, "InspectionService/GetInspection")
        );
        assert!(may_call(Observer, "InspectionService/GetInspection") && !may_call(Observer, "LogService/GetEntry"));
        let node_may_call = |method: &str| is_allowed_for_nodes(&format!("/portcullis.v1.{method}"));
        assert!(node_may_call("ReadingService/GetReading") && node_may_call("ClusterService/TransferLeader"));
        assert!(!node_may_call("AccessService/GrantRole") && !node_may_call("InspectionService/Adjudicate"));
        assert_eq!(allowed_callers("/portcullis.v1.InspectionService/Nothing"), None);
        assert!(is_public("/grpc.health.v1.Health/Check") && !is_public("/portcullis.v1.LogService/GetHead"));
    }
}
