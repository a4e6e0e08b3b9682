//! Mutants: deliberate bugs that verify that the simulation's invariant checks detect failures.
//!
//! At most one mutant is active per process. This module requires the `mutants` feature, which no shipped build
//! enables. Mutation points are marked with [`mutant!`](crate::mutant!).

use std::sync::atomic::{AtomicUsize, Ordering};

/// The description of a mutant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MutantInfo {
    /// The mutant's name on the command line.
    pub name: &'static str,
    /// A description of the bug.
    pub broken: &'static str,
    /// The invariant whose check should detect the bug.
    pub promise: &'static str,
}

macro_rules! mutants {
    ($($variant:ident $name:literal $invariant:literal $description:literal;)*) => {
        /// A deliberate bug that can be activated for mutation testing.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Mutant {
            $(#[doc = $description] $variant,)*
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the mutant's description.
            pub const fn about(self) -> MutantInfo {
                match self {
                    $(Self::$variant => MutantInfo { name: $name, broken: $description, promise: $invariant },)*
                }
            }
        }
    };
}

// Columns: variant, command-line name, id of the invariant that the bug violates, description of the bug.
mutants! {
    SpokenTooSoon "spoken-too-soon" "P1" "The log reports an entry as durable before it is synced.";
    VoteForgotten "vote-forgotten" "raft" "A vote is not written to disk.";
    SnapshotUnsynced "snapshot-unsynced" "P1" "A snapshot is renamed into place before it is synced.";
    LostIsRefused "lost-is-refused" "P1" "Commands whose response was lost are reported as refused.";
    UnknownIsRefused "unknown-is-refused" "P1" "A write whose outcome is unknown is reported as refused.";
    AnswersMixedUp "answers-mixed-up" "P1" "Commands that share a Raft entry get each other's responses.";
    RequestsForgotten "requests-forgotten" "P2" "Responses are not cached, so retried requests run again.";
    BodiesNotCompared "bodies-not-compared" "P2" "A request id reused with another body gets the first response.";
    AnswersNotInSnapshot "answers-not-in-snapshot" "P2" "A snapshot omits the cached responses.";
    ConcludedTwice "concluded-twice" "P2" "A case under review is concluded again, and the ledger accepts that.";
    LinearizableReadsLocal "linearizable-reads-local" "P3" "A linearizable read is served from local state.";
    LeaseTooLong "lease-too-long" "P3" "A leader trusts its lease for as long as it believes that it leads.";
    LaneTakenTwice "lane-taken-twice" "P4" "Neither scheduler nor ledger checks whether a lane already has a call-up.";
    OldEpochObeyed "old-epoch-obeyed" "P5" "Commands of an actor that lost its placement are applied.";
    BootIdKept "boot-id-kept" "P10" "A process reuses its previous boot id after a restart.";
    OrderOfItsOwn "order-of-its-own" "P6" "Each replica applies the commands of one entry in a different order.";
    OpenNotRebuilt "open-not-rebuilt" "P6" "A ledger from a snapshot does not find open inspections by container.";
    WatchSkips "watch-skips" "P6" "A slow watcher silently misses events.";
    WatchResumesLate "watch-resumes-late" "P6" "A watch that is resumed begins one entry too late.";
    ResumeOmitsRemovals "resume-omits-removals" "P6" "A resumed watch of instructions keeps containers that have left.";
    HeartbeatWithoutQuorum "heartbeat-without-quorum" "P6" "A partitioned node confirms that its instructions are fresh.";
    ShieldedIsEnough "shielded-is-enough" "P7" "Required evidence is accepted even if inconclusive.";
    MissingIsEnough "missing-is-enough" "P7" "Required evidence that is missing is overlooked.";
    StaleIsEnough "stale-is-enough" "P7" "Required evidence is accepted even if stale.";
    GapsOverlooked "gaps-overlooked" "P7" "Missing readings in the middle of a pass are ignored.";
    SignaturesUnchecked "signatures-unchecked" "P7" "Readings are accepted without signature verification.";
    ClocksUnchecked "clocks-unchecked" "P7" "Readings are accepted regardless of device clock skew.";
    OldStartsTaken "old-starts-taken" "P7" "Readings from another boot of a device are accepted.";
    RefusalsForgotten "refusals-forgotten" "P7" "A sensor is not reported if all its readings were rejected.";
    OpensForReview "opens-for-review" "P7" "The barrier opens for a container that is to be reviewed.";
    LeavesUnreleased "leaves-unreleased" "P7" "A container that is held may leave.";
    VerdictBelieved "verdict-believed" "P8" "The engine rounds its scores, and the ledger does not recompute them.";
    ClockGoesBack "clock-goes-back" "P8" "Log time follows the leader's clock even when it goes backwards.";
    ReasonLeftOut "reason-left-out" "P9" "A node that cannot serve a request returns no reason.";
    GivesUpForGood "gives-up-for-good" "P10" "The reconciler never retries a proposal that got no response.";
    RetriesStop "retries-stop" "P10" "An actor never retries a command that got no response.";
    NeverDown "never-down" "P10" "An unresponsive node is never declared down.";
    PurgesTooMuch "purges-too-much" "raft" "The log is purged one entry beyond the newest snapshot.";
    DrawsAgain "draws-again" "P15" "A container that is withdrawn and announced again gets a new draw and loses its selection.";
    SelectionLowered "selection-lowered" "P15" "Reselection after an amendment drops earlier controls.";
    HoldOverlooked "hold-overlooked" "P15" "A container on hold can be released.";
    CanaryLowersNuclear "canary-lowers-nuclear" "P8" "A canary decides about a container that the active policy holds as nuclear.";
    OneOfficerIsEnough "one-officer-is-enough" "P15" "The officer who requested a four-eyes action can approve it.";
    GateOverlooksFind "gate-overlooks-find" "P19" "The release gate overlooks a recorded find.";
    GateOverlooksRadiation "gate-overlooks-radiation" "P19" "The release gate overlooks a radiation alarm.";
    GateOverlooksNqrAlarm "gate-overlooks-nqr-alarm" "P19" "The release gate overlooks an NQR alarm.";
    GateOverlooksNqrCheck "gate-overlooks-nqr-check" "P19" "The release gate overlooks an ordered NQR check.";
    GateOverlooksStop "gate-overlooks-agency-hold" "P19" "The release gate overlooks an agency's hold.";
    GateOverlooksHit "gate-overlooks-hit" "P19" "The release gate overlooks a watch-list hit.";
    GateOverlooksRelatedFind "gate-overlooks-related-find" "P19" "The release gate overlooks a find on the same bill.";
    GateOverlooksExit "gate-overlooks-exit" "P19" "The release gate overlooks an unreleased exit.";
    GateOverlooksContradiction "gate-overlooks-contradiction" "P19" "The release gate overlooks contradicting documents.";
    GateOverlooksUnreadText "gate-overlooks-unread-text" "P19" "The release gate overlooks text that was not screened.";
    GateOverlooksOtherPort "gate-overlooks-other-port" "P19" "The release gate overlooks that cargo is for another port.";
    GateOverlooksManifest "gate-overlooks-manifest" "P19" "A container is selected and released without a manifest.";
    GateOverlooksExamination "gate-overlooks-examination" "P15" "The release gate overlooks an outstanding examination.";
    GateOverlooksScreening "gate-overlooks-screening" "P15" "A container is scanned and released without a selection.";
    GateOverlooksScan "gate-overlooks-scan" "P15" "A container that is selected for a scan is released without it.";
    GateOverlooksDocumentCheck "gate-overlooks-document-check" "P15" "A selection releases a container before its document check.";
    GateOverlooksSeizure "gate-overlooks-seizure" "P19" "One officer can release a seized container.";
    GateOverlooksDecision "gate-overlooks-decision" "P7" "A container that only waits for an officer's decision may leave.";
    GateOverlooksArrival "gate-overlooks-arrival" "P19" "An export is selected and released before its gate-in.";
    GateOverlooksSuspiciousScan "gate-overlooks-suspicious-scan" "P19" "A suspicious scan neither revokes nor prevents a release.";
    ImageNotReviewed "image-not-reviewed" "P19" "An image skips the review that the policy requires.";
    GateOverlooksImageReview "gate-overlooks-image-review" "P19" "The release gate does not wait for an analyst's verdict.";
    LaterScanDropped "later-scan-dropped" "P22" "The scan of a container that is already decided is acknowledged and not recorded.";
    JoinTakesFirstCandidate "join-takes-first-candidate" "P7" "A record without a number is joined to the first of several trucks that it may belong to.";
    PersonalDataOnOneNode "personal-data-on-one-node" "P21" "Personal data is acknowledged without being sent to other nodes.";
    PersonalDataNotCounted "personal-data-not-counted" "P21" "A node reports that it lacks no personal records.";
    PersonalDataNotFetched "personal-data-not-fetched" "P21" "A node does not store the personal records that it has fetched.";
    CheckPassesByDefault "check-passes-by-default" "P26" "A check without usable evidence counts as passed.";
    DeviceNotDue "device-not-due" "P26" "A truck leaves without the record of a device that the policy does not require.";
    JoinWithoutSlack "join-without-slack" "P26" "A truck is credited as soon as the best alignment gives it a record.";
    OneOfficerWaivesCheck "one-officer-waives-check" "P26" "One officer can waive a required check that was not made.";
    DeviceFaultIgnored "device-fault-ignored" "P26" "The record of a faulty device counts as usable evidence.";
    TrialLaneSatisfies "trial-lane-satisfies" "P26" "A pass on a trial lane satisfies a selection.";
}

static ACTIVE_MUTANT: AtomicUsize = AtomicUsize::new(usize::MAX);

impl Mutant {
    /// Looks up a mutant by name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|mutant| mutant.about().name == name)
    }
}

/// Activates `mutant` for the whole process. Must be called first, at startup.
pub fn activate(mutant: Mutant) {
    ACTIVE_MUTANT.store(mutant as usize, Ordering::Relaxed);
}

pub(crate) fn is_any_active() -> bool {
    ACTIVE_MUTANT.load(Ordering::Relaxed) != usize::MAX
}

/// Returns whether `mutant` is active in this process.
pub fn is_active(mutant: Mutant) -> bool {
    ACTIVE_MUTANT.load(Ordering::Relaxed) == mutant as usize
}
