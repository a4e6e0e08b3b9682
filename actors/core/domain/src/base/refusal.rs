//! Refusals: the reason codes and details with which the ledger rejects a command.

use std::fmt;

use crate::base::codec::canonical;
use crate::base::detail::Detail;

macro_rules! reasons {
    ($($tag:literal $variant:ident $text:literal $doc:literal),* $(,)?) => {
        /// The reason code of a refusal. Its UPPER_SNAKE text form is stable and appears as `reason` in the API.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum RefusalReason {
            $(#[doc = $doc] $variant,)*
        }

        canonical!(enum RefusalReason { $($tag => $variant),* });

        impl RefusalReason {
            /// All reasons.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the stable text form.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Returns a one-sentence description.
            pub fn meaning(self) -> &'static str {
                match self { $(Self::$variant => $doc,)* }
            }
        }
    };
}

reasons! {
    1 NotFounded "NOT_FOUNDED" "The cluster has not been bootstrapped.",
    2 AlreadyFounded "ALREADY_FOUNDED" "The cluster is already bootstrapped.",
    3 InvalidArgument "INVALID_ARGUMENT" "A field has an invalid value.",
    4 RequestIdReused "REQUEST_ID_REUSED" "The request id was already used for a different request.",
    5 RequestExpired "REQUEST_EXPIRED" "The request id was used so long ago that its stored response has expired.",
    6 UnknownInspection "UNKNOWN_INSPECTION" "There is no such inspection.",
    7 UnknownContainer "UNKNOWN_CONTAINER" "No container with this id is in the port.",
    8 UnknownLane "UNKNOWN_LANE" "There is no such lane.",
    9 UnknownPolicy "UNKNOWN_POLICY" "There is no such policy.",
    10 UnknownNode "UNKNOWN_NODE" "There is no such node.",
    11 WrongStage "WRONG_STAGE" "The inspection's current stage does not allow this.",
    12 Fenced "FENCED" "The actor has lost its placement.",
    13 SequenceTooOld "SEQUENCE_TOO_OLD" "The sequence number is older than the window of stored outcomes.",
    14 StalePlan "STALE_PLAN" "The state that the plan was based on has changed.",
    15 LaneBusy "LANE_BUSY" "The lane already has a container.",
    16 LaneClosed "LANE_CLOSED" "The lane is closed.",
    17 LaneUnable "LANE_UNABLE" "The lane cannot provide the evidence that the policy requires.",
    18 WrongPass "WRONG_PASS" "The evidence belongs to another pass.",
    19 ReadingReplayed "READING_REPLAYED" "The readings were already used.",
    20 AlreadyConcluded "ALREADY_CONCLUDED" "The inspection is already concluded.",
    21 EvidenceChanged "EVIDENCE_CHANGED" "The evidence set does not match the recorded evidence.",
    22 VerdictDiffers "VERDICT_DIFFERS" "Recomputation gives a different verdict.",
    23 PolicyChanged "POLICY_CHANGED" "A different policy is active.",
    24 StaleBoot "STALE_BOOT" "The boot id refers to a different or superseded process of the node.",
    25 StaleEpoch "STALE_EPOCH" "The placement has changed.",
    26 VersionNotActive "VERSION_NOT_ACTIVE" "Not every node supports this cluster version yet.",
    27 NotReleased "NOT_RELEASED" "The container is not cleared to leave.",
    28 TooMany "TOO_MANY" "The maximum number of items has been reached.",
    29 NodeIdUsed "NODE_ID_USED" "The node id belongs to another data directory.",
    30 NodeRemoved "NODE_REMOVED" "The node was removed from the cluster and cannot rejoin.",
    31 QuorumAtRisk "QUORUM_AT_RISK" "Without this node, too few voters would be up for a quorum.",
    32 LogAtRisk "LOG_AT_RISK" "The rest of the cluster does not hold the whole decision log yet.",
    33 UnknownChart "UNKNOWN_CHART" "There is no such drift chart.",
    34 DriftChanged "DRIFT_CHANGED" "The drift alarms have changed since the verdict was computed.",
    35 UnknownModel "UNKNOWN_MODEL" "There is no such trained model.",
    36 ProgramOutdated "PROGRAM_OUTDATED" "The node's binary does not support the active cluster version.",
    37 UnknownAlarm "UNKNOWN_ALARM" "There is no such alarm.",
    38 LastAdministrator "LAST_ADMINISTRATOR" "The last administrator cannot be removed.",
    39 UnknownLink "UNKNOWN_LINK" "The login link does not exist or is no longer valid.",
    40 Reserved "RESERVED" "Another officer has reserved the case.",
    41 OwnRuling "OWN_RULING" "An officer cannot give four-eyes approval on their own case.",
    42 CaseChanged "CASE_CHANGED" "The case has changed since the officer viewed it.",
    43 DrillNotNow "DRILL_NOT_NOW" "The drill cannot start or continue now.",
    44 ReadingsAtRisk "READINGS_AT_RISK" "Some raw readings may exist only on nodes that are down.",
    45 UnknownAccount "UNKNOWN_ACCOUNT" "The identity provider account is not bound to a person.",
    61 UnknownUser "UNKNOWN_USER" "There is no such local account.",
    62 UserExists "USER_EXISTS" "A local account with this name exists.",
    63 CodeRefused "CODE_REFUSED" "The one-time code is wrong or spent, or too many were tried.",
    64 NotConfirmable "NOT_CONFIRMABLE" "The caller cannot confirm this account now.",
    46 ControlOutstanding "CONTROL_OUTSTANDING" "A hold or an outstanding control prevents the release.",
    47 UnknownRule "UNKNOWN_RULE" "There is no such targeting rule.",
    48 UnknownList "UNKNOWN_LIST" "There is no such watch list.",
    49 LegalHold "LEGAL_HOLD" "A legal hold prevents the erasure.",
    50 RolloutRunning "ROLLOUT_RUNNING" "Another candidate policy runs in shadow or as a canary.",
    51 CheckpointUnmet "CHECKPOINT_UNMET" "The policy has not passed a checkpoint that the port requires.",
    58 QuotaSpent "QUOTA_SPENT" "The daily quota of a shared watch list is spent.",
    55 UnknownWebhook "UNKNOWN_WEBHOOK" "There is no such webhook.",
    69 UnknownJob "UNKNOWN_JOB" "There is no such job, or it has no report.",
    70 JobConflict "JOB_CONFLICT" "A job of this kind is still open, or the job has ended or belongs to another worker.",
    80 InstallationChanged "INSTALLATION_CHANGED" "The stored installation does not have the expected version.",
    56 DestinationNotAllowed "DESTINATION_NOT_ALLOWED" "The URL is not on the allow list for webhooks.",
    59 OtherAgency "OTHER_AGENCY" "The hold belongs to an agency that the caller does not work for.",
    60 UnknownScanner "UNKNOWN_SCANNER" "There is no such scanner.",
}

impl fmt::Display for RefusalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The rejection of a command, which guarantees that the command had no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The reason.
    pub reason: RefusalReason,
    /// The field concerned.
    pub field: String,
    /// A human-readable description of the problem and its remedy.
    pub detail: String,
    /// The typed form of `detail`, from cluster version 7.
    pub facts: Option<Detail>,
}

canonical!(struct Refusal { reason, field, detail & facts });

impl Refusal {
    /// Creates a refusal with a verbatim text.
    pub fn new(reason: RefusalReason, field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::typed(reason, field, Detail::verbatim(detail))
    }

    /// Creates a refusal whose text comes from the catalogue.
    pub fn typed(reason: RefusalReason, field: impl Into<String>, detail: Detail) -> Self {
        let (detail, facts) = detail.into_fields();
        Self {
            reason,
            field: field.into(),
            detail,
            facts,
        }
    }

    /// Returns the detail, for use as an argument of another one.
    pub fn to_detail(&self) -> Detail {
        Detail::from_fields(&self.detail, self.facts.as_ref())
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}): {}", self.reason, self.field, self.detail)
    }
}
