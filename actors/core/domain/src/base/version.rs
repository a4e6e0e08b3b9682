//! Cluster versions, which determine the rules that the ledger applies at each point in the log.
//!
//! A restarting node replays old commands, and during a rolling upgrade two different binaries apply the same commands.
//! In both cases, the commands must produce identical decision log entries. Every change to the ledger's behaviour is
//! therefore gated on a new cluster version, and the old behaviour remains for earlier entries.
//!
//! Activating a version is an ordinary log entry. A new cluster starts at the newest version. An existing cluster
//! reaches it when the operator finishes the upgrade, once every member runs a binary that supports it. A binary serves
//! only its newest version and the one before, so code outside the ledger checks only the newest version's rules.
//!
//! To make a change:
//!
//! - **New behaviour:** add a line to `rules!` below, and check that the rule is active where the ledger makes the
//!   decision. Code that plans commands checks the rule on the ledger state that it uses as input.
//!   Events already record the outcome, so never check a rule when
//!   applying an event to an inspection (`log/transitions.rs`): closed inspections are rebuilt from their own entries
//!   alone.
//! - **New ledger state:** leave the field at its default until its rule is active. Write it at the end of the
//!   snapshot, and only if the rule is active (the ledger's `state/snapshot.rs`).
//! - **A new command:** declare the version required to decode it with `since` in its row.
//! - **A new finding code:** declare the first version whose commands may contain it in
//!   [`FindingCode::min_version`](crate::finding::FindingCode::min_version), and report it only once that is active.
//!
//! A version is frozen once a binary that supports it is released. The next change needs a new version.

use crate::base::codec::{Canonical, CodecError, Reader};
use crate::base::refusal::{Refusal, RefusalReason};

macro_rules! versions {
    ($($number:literal $name:ident $release:literal $doc:literal),* $(,)?) => {
        /// A cluster version supported by this binary.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Version {
            $(#[doc = $doc] $name = $number,)*
        }

        impl Version {
            /// All versions, oldest first.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// Returns the first Portcullis release that supports this version.
            pub fn program(self) -> &'static str {
                match self { $(Self::$name => $release,)* }
            }
        }
    };
}

macro_rules! rules {
    ($($since:ident $name:ident $doc:literal),* $(,)?) => {
        /// A ledger behaviour that is enabled from a given cluster version onwards.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Rule {
            $(#[doc = $doc] $name,)*
        }

        impl Rule {
            /// Returns the first version in which the rule is active.
            pub fn since(self) -> Version {
                match self { $(Self::$name => Version::$since,)* }
            }
        }
    };
}

versions! {
    1 V1 "0.1.0" "The first release.",
    2 V2 "0.2.0" "Rules, command kinds and snapshot formats are gated on the cluster version.",
    3 V3 "0.3.0" "Policies have tagged sections, and all recorded evidence is weighed.",
    4 V4 "0.4.0" "Every container release is checked against the same release conditions.",
    5 V5 "0.5.0" "Scans and reports are stored as separate records.",
    6 V6 "0.6.0" "Installed scanners belong to lanes.",
    7 V7 "0.7.0" "Rules read typed facts instead of sentences.",
    8 V8 "0.8.0" "Releases depend on their checks, and a second member votes only beside a third.",
}

rules! {
    V2 AccessIsGranted "Roles are granted and revoked, and an authenticated caller has the roles granted to its name.",
    V2 AlarmsStand "Abnormal conditions that need a response are stored as alarms, and every exit is recorded.",
    V2 DeclarationsAreJudged "Several declarations of one container are assessed together. Declaring different goods after a release sends the container back to an officer.",
    V2 ImagesTakeLessRoom "Raw images are stored compressed, in files that older binaries cannot read.",
    V2 LanesChange "A lane can be removed, and its device keys can be rotated while it has a container.",
    V2 LooksAgain "A doubtful first scan is followed by a rescan before any decision, if the policy requires it and a lane supports it.",
    V2 OfficersConfirm "The policy defines which rulings need two officers, and officers can reserve cases.",
    V2 OutdatedStayDown "A node whose binary does not support the active version cannot be marked as up.",
    V2 PeopleLogIn "People log in with links and through an identity provider, and get sessions.",
    V2 PoliciesAreAdopted "A policy is activated in one step, with a reason: `AddPolicy` and `ActivatePolicy` are refused.",
    V2 PortsPractise "Drills are recorded, run one at a time, and start only with a safety margin.",
    V2 ReadingsHaveRules "Raw readings have configurable retention periods, and deletions are recorded.",
    V2 SwapBodiesHaveNumbers "EN 13044 numbers of swap bodies and semi-trailers do not cause a finding.",
    V2 TimeComesBack "Log time is reset to the leader's clock if a wrong clock has pushed it far ahead.",
    V2 VersionOnRecord "The ledger records when and by whom its version was activated.",
    V3 AllEvidenceIsWeighed "A conclusion weighs everything that was recorded, including samples after an early stop.",
    V3 AccountsAreBound "An identity provider's account logs in only as the person that an administrator has bound it to.",
    V3 CopiesSpanZones "Nodes have zones, and the number of replicas of a raw reading is configurable.",
    V3 FourEyesAreIndependent "Two rulings that one person could have made raise an alarm, and nobody involved closes such an alarm.",
    V3 RemovalsAreAuthorized "A seized container that leaves without an authorized removal raises an alarm.",
    V3 ReferencesHaveTags "A declaration's reference with a declarant's tag matches the same reference without one.",
    V3 ContainersAreSelected "A policy, rules, watch lists and holds choose the controls of each container, and examinations are recorded.",
    V3 RadiationRaisesAlarm "A container that the radiation portal stops raises an alarm.",
    V3 PoliciesAreRolledOut "Lanes can be observe-only, a candidate policy runs in shadow or as a canary, and a port sets checkpoints for it.",
    V3 CheckpointsAreSigned "The log has a signing key, which an administrator can rotate.",
    V3 PersonalDataIsErasable "Commands contain only commitments to personal names, so the ledger stores no names.",
    V3 DocumentsAreCombined "Plans, cargo manifests and declarations of one container are combined according to their kind, and can be cancelled.",
    V3 WebhooksAreDelivered "Webhooks and their cursors are ledger state.",
    V4 ReleasesAreGated "A container is released only if all release conditions are met, and is selected once its goods are declared.",
    V4 ExitsAreScoped "An exit that another terminal reports raises an alarm, and leaves the inspection as it is.",
    V4 AlarmsAreRenewed "A new cause renews an active alarm, which retains its earlier causes.",
    V4 VisitsAreTracked "Visits have calls, bills, arrivals, permits and stops, and a later arrival opens a new visit.",
    V5 ScansAreRecorded "Installed scanners and repeat passes record scans, which can satisfy a selection or revoke a release.",
    V5 ImagesAreReviewed "Analysts read the images that the policy names, and the release gate waits for their verdict.",
    V5 HitsAllowSeizure "A container under review can be seized while it has an open watch-list hit.",
    V5 RestoresFreeze "A restored cluster lets no container leave until two officers have confirmed.",
    V5 ReportsAreReconciled "Every report is stored with its visit, and the policy's table of differences determines the consequences.",
    V5 StandbysNeverVote "A standby is a member that never votes, runs actors or counts as a replica.",
    V6 ScannersBelongToLanes "Every installed scanner is a device of a lane, whose mode, drift charts and canary apply to its scans.",
    V6 AccountsAreLocal "People enrol local accounts, which are not independent of their sponsors until confirmed. A restore ends all sessions.",
    V6 RecoveryCoversScans "A freeze waits for scanners' gateways, an image whose verdict may be lost needs two readers, and the confirmation settles exits after the backup.",
    V6 OfficersConcede "Either of two officers who disagree can adopt the other's decision.",
    V6 AlarmsAreJoined "A portal alarm without a container number stops the containers that passed its lane at that time, and a clean record opens no case.",
    V6 WorkersRunJobs "Backups, test restores and training are jobs that a worker runs, and a failed or overdue backup raises an alarm.",
    V6 LanesInterpretRecords "A submitted record waits in an inbox until its lane has interpreted it, and fusion shards compare scans with later documents.",
    V6 UploadsNeedSecondPerson "An uploaded scan needs an officer's decision, and its uploader neither reads it nor releases its container.",
    V6 AllPassesCount "Any lane scans an unannounced container, a live repeat pass can satisfy a selection, and a rescan can follow any pass.",
    V6 GasRemarksAreKept "A remark about fumigation or gas-emitting goods adds their UN number to the references of its document.",
    V6 CandidatesAreStopped "A suspicious scan or damaged record without a valid number stops its likely containers until it is assigned.",
    V6 EvidenceIsAwaited "Missing evidence has a deadline, a late record can supply it, and an officer can order a rescan.",
    V6 ExportsAwaitDeclaration "An export that was scanned before its goods were declared is not concluded until they are.",
    V6 HouseBillsAreAwaited "Further formats count as cargo manifests, and a consolidated master bill waits for its house bills.",
    V6 ReleasesCoverOneLoad "Documents are compared with the load that was released, and a new seal together with a changed mass is a separate kind of difference.",
    V6 ExitsSpendReleases "Releasing a container that has already left ends its visit.",
    V6 EnforcementEndsObservation "When a lane starts to enforce or is removed, its observed containers that are still in the port come under review.",
    V6 ObservedExitsAreExpected "An exit raises no alarm if only the automatic assessment of an observe-only scanner stops the container. Its case stays open.",
    V6 ScansCancelPermits "When a scan or an analyst's verdict ends a permit, the cancellation gets its own log entry.",
    V6 DischargesMoveVisits "A container that nobody has seen yet moves to the terminal that discharges it.",
    V6 ExaminationsStand "After an examination and a release, a further scan revokes the release only for a new reason.",
    V6 BarriersFollowClearance "A lane's barrier gets a new order when the clearance of its last container changes.",
    V7 DetailsAreTyped "Findings, alarms and refusals are stored as a message id with typed arguments, and rules read only those.",
    V7 ScanIdsAreKeyed "Scan ids and revisions are keyed hashes, so they cannot confirm a guess at erased data.",
    V7 ReleasesListChecks "A required check that was not made needs another scan, or a waiver by two officers.",
    V7 PassesFollowVehicles "Records form a vehicle before they name containers, and a suspicion counts for every container that it may concern.",
    V7 DevicesProveHealth "Records are intervals and carry their device's faults, and a portal's own alarm is a radiation alarm.",
    V7 TransportsAgree "Live passes and reassignments get the same safeguards as files.",
    V7 CopiesSurviveCropping "Images carry a sketch of their container, which reveals cropped copies and confirms a doubtful match.",
    V7 TrialLanesSatisfyNothing "Beside an enforcing lane, an observe-only lane is never advised, and binds only through radiation or a person's verdict.",
    V7 DoubtsSuspendReleases "A report or scan that casts doubt on a release suspends it, also if it was refused or belongs to the previous visit.",
    V7 GoodsTextIsRead "Rules use the goods and codes that a description names, without its stock phrases. Descriptions can be longer.",
    V7 BillsSpanContainers "A bill's mass limits its containers, its goods and parties count for every container that could hold them, and their loads are compared.",
    V7 IndicatorsRankCargo "Published risk indicators rank containers without a trained model, and a choice among equal scores is a draw.",
    V7 ListsOrderScans "A list of container numbers orders scans, before or after their documents.",
    V7 OrdinaryExitsEndVisits "While all lanes only observe, an exit without a suspicion raises no alarm and ends the visit.",
    V7 ScansAreWaived "Two officers can waive the scans of a list of containers, or of a terminal for a period.",
    V7 ColumnsAreRemembered "The meaning that a clerk chooses for a list's header is remembered.",
    V7 UrgentAlarmsAreMailed "Urgent alarms are counted until they have been sent by e-mail.",
    V7 InstallationIsStored "The cluster stores the installation and the nodes' certificate requests.",
    V7 OfficesHaveNames "The office has a name, which is printed on slips.",
    V7 RootResendsExits "After a restore, an undated exit that root enters is listed for the officers, like that of a person.",
    V7 HistoryIsCompressed "The documents of ended visits are compressed in memory and in snapshots.",
    V7 BackoffFollowsClock "The delay after wrong app codes also ends when the clock is set back by at least that delay.",
    V8 FailedChecksStop "A failed check needs an officer under every policy, and a signature covers only the values that the officer saw.",
    V8 OpaqueLoadsTakeTwo "A load that the beam did not penetrate is released by two people.",
    V8 LanesAlignRecords "The lane actor aligns records with trucks and logs the result, which the ledger applies.",
    V8 GoodsAreDue "Laden cargo waits for its manifest under every policy, unless the office receives no manifests.",
    V8 WaiversCoverOneDevice "A waiver covers only the X-ray and only containers that have arrived. An order or an unassigned alarm ends its release.",
    V8 ExitsAreRetracted "An officer can retract an exit that was recorded by mistake.",
    V8 PortalsProveSensitivity "Records carry their portal's background. A raised background, silent neutron detectors or a short pass is a fault.",
    V8 DevicesAreDue "Each measuring device of a lane is due, unless the office made it optional or two officers waived it.",
    V8 QualifiersHaveSides "A word before tobacco or arms hides them only if it names another product, unlike the one in `filter cigarettes`.",
    V8 ReleasesFollowLoads "A replaced seal, another mass or master bill, or a later discharge outdates earlier scans. A damaged seal needs an officer.",
    V8 ReleasesHaveWayOut "A transhipment or shortlanded container that is reported leaving by road raises an alarm.",
    V8 MissingInputIsAwaited "A refused document, omitted goods, a mistyped master bill or a silent partner suspends a release until the input arrives.",
    V8 OnlyCustomsStopsForeignCargo "Another terminal's refused document or reported exit only raises an alarm, and leaves the release alone.",
    V8 AbsentTrucksKeepTheirTurn "A container that misses its call-up keeps its waiting time, and pauses for longer each time.",
    V8 ConsignmentsCountOnce "A bill that is sent again under a new number, with the same code and mass, adds no mass.",
    V8 ReasonsAreErasable "Commands contain only a reference to a reason about cargo or a party, and its text is erasable.",
    V8 BackupsAreEncrypted "A node that has a backup key encrypts what it writes to a backup store.",
    V8 ReplacedClustersFreeze "A cluster that meets a cluster that was restored from it freezes its releases.",
    V8 RevocationsAreBackedUp "A revoked role, a removed account or node, or a changed installation queues a backup.",
    V8 LanesArePlanned "Lanes follow their calendars and have measured cycles. Waiting containers have call-up windows.",
    V8 LeavesAreSalted "Once the log has a draw key, each entry has a salt, so that its hash cannot confirm a guess at its content.",
}

impl Version {
    /// The newest version, at which new clusters start.
    pub const NEWEST: Self = Self::ALL[Self::ALL.len() - 1];

    /// The oldest version at which this binary serves. Older versions are only replayed.
    pub const OLDEST_SERVED: Self = Self::ALL[Self::ALL.len() - 2];

    /// Returns the version number that nodes exchange and operators see.
    pub fn number(self) -> u32 {
        self as u32
    }

    /// Returns the version with this number, if this binary supports it.
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL.iter().copied().find(|version| version.number() == number)
    }
}

/// Encoded as the number and the first release that supports it, so that an older binary can report which release is
/// required.
impl Canonical for Version {
    fn put(&self, out: &mut Vec<u8>) {
        self.number().put(out);
        self.program().to_owned().put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let number = u32::take(from)?;
        let release = String::take(from)?;
        match Self::from_number(number) {
            Some(version) if version.program() == release => Ok(version),
            Some(version) => Err(version_decode_error(format!(
                "{number} came with program {}, not {release:?}",
                version.program()
            ))),
            None => Err(version_decode_error(format!(
                "{number} needs portcullis {release} or newer, and this is {}",
                env!("CARGO_PKG_VERSION")
            ))),
        }
    }
}

/// Returns the error for a cluster version that cannot be decoded.
pub fn version_decode_error(reason: String) -> CodecError {
    CodecError::Invalid {
        what: "cluster version",
        why: reason,
    }
}

/// Builds the refusal for a node whose binary does not support the active version.
pub fn outdated_binary_refusal(active: u32) -> Refusal {
    let release = Version::from_number(active).unwrap_or(Version::NEWEST).program();
    Refusal::typed(
        RefusalReason::ProgramOutdated,
        "version",
        detail!("node-outdated", active, release),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    #[test]
    fn unknown_version_error_names_the_required_release() {
        for version in Version::ALL {
            assert_eq!(from_bytes(&to_bytes(version)), Ok(*version));
        }
        let mut future_version_bytes = Vec::new();
        (Version::NEWEST.number() + 1).put(&mut future_version_bytes);
        "9.9.0".to_owned().put(&mut future_version_bytes);
        let error = from_bytes::<Version>(&future_version_bytes).unwrap_err().to_string();
        assert!(error.contains("needs portcullis 9.9.0 or newer"), "{error}");
    }

    #[test]
    fn versions_are_consecutive_and_none_is_newer_than_this_crate() {
        assert!(
            (1..)
                .zip(Version::ALL)
                .all(|(number, version)| version.number() == number)
        );
        let parts = |release: &str| {
            release
                .split('.')
                .map(|part| part.parse().unwrap())
                .collect::<Vec<u32>>()
        };
        assert!(parts(Version::NEWEST.program()) <= parts(env!("CARGO_PKG_VERSION")));
    }
}
