//! Cluster versions: from which entry of the log on the ledger follows which rule.
//!
//! A node that starts applies old commands again, and while a cluster is upgraded nodes of two programs apply the same ones.
//! All of them have to come to the same leaves. So a program never just changes what the ledger decides: the new way holds
//! from a new cluster version on, and the old way stays for what was written before. That a version is active is an entry
//! of the log like any other. A new cluster begins with the newest, an old one gets there when its operator finishes the
//! upgrade, once every member runs a program that knows it.
//!
//! Whoever changes
//!
//! - **a decision** adds a line to the rules below and asks `self.holds(Rule::TheNewOne)` where the ledger decides. Planners
//!   ask the ledger that they plan from. An event says what was decided: nobody asks when it is carried out on an inspection
//!   (`log/transitions.rs`), because closed ones are rebuilt from their own entries alone;
//! - **what the ledger holds** leaves the new field at its default until its rule holds, and writes it into the snapshot after
//!   all others, only if the rule holds (`ledger/snapshot.rs`);
//! - **which commands there are** says in [`CommandBody::needs`](crate::command::CommandBody::needs) which version a program has
//!   to know to read the new kind;
//! - **what can be found** says in [`FindingCode::since`](crate::finding::FindingCode::since) from which version on commands hold the
//!   new code, and how it is worded before.
//!
//! Once a program that knows a version is released, that version is finished: the next change begins another.

use crate::base::codec::{Canonical, CodecError, Reader};
use crate::base::refusal::{Refusal, RefusalReason};

macro_rules! versions {
    ($($number:literal $name:ident $program:literal $doc:literal),* $(,)?) => {
        /// A cluster version that this program knows.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Version {
            $(#[doc = $doc] $name = $number,)*
        }

        impl Version {
            /// Every version, the oldest first.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// The first program that knows it.
            pub fn program(self) -> &'static str {
                match self { $(Self::$name => $program,)* }
            }
        }
    };
}

macro_rules! rules {
    ($($since:ident $name:ident $doc:literal),* $(,)?) => {
        /// What the ledger does from some version on and did not do before.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Rule {
            $(#[doc = $doc] $name,)*
        }

        impl Rule {
            /// Every rule, for tests that name rules in text.
            #[doc(hidden)]
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// The first version in which it holds.
            pub fn since(self) -> Version {
                match self { $(Self::$name => Version::$since,)* }
            }
        }
    };
}

versions! {
    1 V1 "0.1.0" "The first release.",
    2 V2 "0.2.0" "Rules, kinds of commands and snapshots follow the version of the cluster.",
    3 V3 "0.3.0" "Policies have tagged sections, and all recorded evidence is weighed.",
    4 V4 "0.4.0" "Every release passes one gate.",
    5 V5 "0.5.0" "Scans and reports are records of their own.",
    6 V6 "0.6.0" "Installed scanners belong to lanes. Open to change until 0.6.0 is released.",
}

rules! {
    V2 AccessIsGranted "Roles are granted and revoked, and who proves a name has those of this name.",
    V2 AlarmsStand "What is abnormal and wants an answer stands in the ledger as an alarm, and each exit is on record.",
    V2 DeclarationsAreJudged "Several declarations of one container count together, and an officer sees a container again for which other goods are declared than it was released with.",
    V2 ImagesTakeLessRoom "Images among raw readings are stored in less room, in files that older programs cannot read.",
    V2 LanesChange "A lane can be removed, and its devices get other keys while it has a container.",
    V2 LooksAgain "What the first look leaves doubtful is looked at again before anybody decides, where the policy says so and a lane can.",
    V2 OfficersConfirm "A policy says which rulings take two officers, and officers reserve cases.",
    V2 OutdatedStayDown "A node whose program does not know the active version does not come up.",
    V2 PeopleLogIn "People log in with links and through an identity provider, and get sessions.",
    V2 PoliciesAreAdopted "A policy gets active in one step, with its reason: `AddPolicy` and `ActivatePolicy` are refused.",
    V2 PortsPractise "Drills are on record, one at a time, and begin only with a margin.",
    V2 ReadingsHaveRules "A port says how long raw readings are kept, and what is deleted is on record.",
    V2 SwapBodiesHaveNumbers "Numbers of swap bodies and semi-trailers by EN 13044 are no finding.",
    V2 TimeComesBack "Log time that a wrong clock has put far ahead comes back to the leader's clock.",
    V2 VersionOnRecord "The ledger remembers since when its version is active, and through whom.",
    V3 AllEvidenceIsWeighed "A conclusion weighs everything that was recorded, including samples after an early stop.",
    V3 AccountsAreBound "An identity provider's account logs in only as the person that an administrator has bound it to.",
    V3 CopiesSpanZones "Nodes have zones, and the number of copies of a raw reading is a setting.",
    V3 FourEyesAreIndependent "Two rulings that one person could have made raise an alarm, and nobody involved closes such an alarm.",
    V3 RemovalsAreAuthorized "A seized container that leaves without an authorized removal raises an alarm.",
    V3 ReferencesHaveTags "A declaration's reference with a declarant's tag matches the same reference without one.",
    V3 ContainersAreSelected "A policy, rules, watch lists and holds choose the controls of each container, and examinations are recorded.",
    V3 RadiationRaisesAlarm "A container that the radiation portal stops raises an alarm.",
    V3 PoliciesAreRolledOut "Lanes can be observe-only, a candidate policy runs in shadow or as a canary, and a port sets checkpoints for it.",
    V3 CheckpointsAreSigned "The log has a signing key, which an administrator can rotate.",
    V3 PersonalDataIsErasable "Commands hold commitments to names, and the ledger keeps no name.",
    V3 DocumentsAreCombined "Plans, cargo manifests and declarations of one container count by their kind, and can be cancelled.",
    V3 WebhooksAreDelivered "Webhooks and their cursors are ledger state.",
    V4 ReleasesAreGated "A container is released only if the release gate has no open entry, and is selected once its goods are declared.",
    V4 ExitsAreScoped "An exit that another terminal reports raises an alarm, and leaves the inspection as it is.",
    V4 AlarmsAreRenewed "A new cause renews a standing alarm, which keeps its earlier causes.",
    V4 VisitsAreTracked "Visits have calls, bills, arrivals, permits and stops, and a later arrival opens a new one.",
    V5 ScansAreRecorded "Installed scanners and repeat passes record scans, which can satisfy a selection or revoke a release.",
    V5 ImagesAreReviewed "Analysts read the images that the policy names, and the release gate waits for their verdict.",
    V5 HitsAllowSeizure "A container under review can be seized while it has an open watch-list hit.",
    V5 RestoresFreeze "A restored cluster lets no container leave until two officers have confirmed.",
    V5 ReportsAreReconciled "Every report is kept with its visit, and the policy's table of differences says what follows from it.",
    V5 StandbysNeverVote "A standby is a member that never votes, runs actors or counts as a replica.",
    V6 ScannersBelongToLanes "Every installed scanner is a device of a lane, whose mode, drift charts and canary apply to its scans.",
    V6 AccountsAreLocal "People enrol local accounts, which count as their sponsors until confirmed, and a restore ends all sessions.",
    V6 RecoveryCoversScans "A freeze waits for scanners' gateways, an image whose verdict may be lost takes two readers, and the confirmation settles exits after the backup.",
    V6 OfficersConcede "Either of two officers who disagree can adopt the other's decision.",
    V6 AlarmsAreJoined "A portal alarm without a container number stops the containers that passed its lane at that time, and a clean record opens no case.",
    V6 WorkersRunJobs "Backups, test restores and training are jobs that a worker runs, and a failed or overdue backup raises an alarm.",
    V6 LanesInterpretRecords "A submitted record waits in an inbox until its lane has interpreted it, and fusion shards compare scans with later documents.",
    V6 UploadsNeedSecondPerson "An uploaded scan needs an officer's decision, and its uploader neither reads it nor releases its container.",
    V6 AllPassesCount "Any lane scans an unannounced container, a live repeat pass can satisfy a selection, and a second look can follow any pass.",
    V6 GasRemarksAreKept "A remark about fumigation or gas-emitting goods adds their UN number to the references of its document.",
    V6 CandidatesAreStopped "A suspicious scan or damaged record without a valid number stops its likely containers until it is assigned.",
    V6 EvidenceIsAwaited "Missing evidence has a deadline, a late record can supply it, and an officer can order a rescan.",
    V6 ExportsAwaitDeclaration "An export that was scanned before its goods were declared is not concluded until they are.",
    V6 HouseBillsAreAwaited "Further formats count as cargo manifests, and a consolidated master bill waits for its house bills.",
    V6 ReleasesCoverOneLoad "Documents are compared with the load that was released, and a new seal with another mass is a difference of its own.",
    V6 ExitsSpendReleases "The release of a container that has left ends its visit.",
    V6 EnforcementEndsObservation "When a lane starts to enforce or is removed, its observed containers that are still in the port come under review.",
    V6 ObservedExitsAreExpected "An exit raises no alarm if only the automatic assessment of an observe-only scanner stops the container. Its case stays open.",
    V6 ScansCancelPermits "A permit that a scan or an analyst's verdict ends is cancelled by an entry of its own.",
    V6 DischargesMoveVisits "A container that nobody has seen yet moves to the terminal that discharges it.",
    V6 ExaminationsStand "After an examination and a release, a further scan revokes the release only for a new reason.",
    V6 BarriersFollowClearance "A lane's barrier gets a new order when the clearance of its last container changes.",
}

impl Version {
    /// The newest one, which a new cluster begins with.
    pub const NEWEST: Self = Self::ALL[Self::ALL.len() - 1];

    /// The number that nodes tell each other and operators see.
    pub fn number(self) -> u32 {
        self as u32
    }

    /// The version of a number, if this program knows it.
    pub fn of(number: u32) -> Option<Self> {
        Self::ALL.iter().copied().find(|version| version.number() == number)
    }
}

/// The number and the first program that knows the version, so that every other program can say what is needed instead of it.
impl Canonical for Version {
    fn put(&self, out: &mut Vec<u8>) {
        self.number().put(out);
        self.program().to_owned().put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let number = u32::take(from)?;
        let program = String::take(from)?;
        match Self::of(number) {
            Some(version) if version.program() == program => Ok(version),
            Some(version) => Err(unreadable(format!(
                "{number} came with program {}, not {program:?}",
                version.program()
            ))),
            None => Err(unreadable(format!(
                "{number} needs portcullis {program} or newer, and this is {}",
                env!("CARGO_PKG_VERSION")
            ))),
        }
    }
}

pub(crate) fn unreadable(why: String) -> CodecError {
    CodecError::Invalid {
        what: "cluster version",
        why,
    }
}

/// The refusal of a node whose program does not know the version that is active.
pub fn outdated(active: u32) -> Refusal {
    let program = Version::of(active).unwrap_or(Version::NEWEST).program();
    Refusal::new(
        RefusalReason::ProgramOutdated,
        "version",
        format!(
            "the cluster is at version {active}, which the program of this node does not know; install portcullis {program} or newer"
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    #[test]
    fn a_version_that_is_not_known_says_which_program_is_needed() {
        for version in Version::ALL {
            assert_eq!(from_bytes(&to_bytes(version)), Ok(*version));
        }
        let mut later = Vec::new();
        (Version::NEWEST.number() + 1).put(&mut later);
        "9.9.0".to_owned().put(&mut later);
        let error = from_bytes::<Version>(&later).unwrap_err().to_string();
        assert!(error.contains("needs portcullis 9.9.0 or newer"), "{error}");
    }

    #[test]
    fn versions_are_numbered_without_gaps_and_this_program_is_not_older_than_the_newest() {
        assert!(
            (1..)
                .zip(Version::ALL)
                .all(|(number, version)| version.number() == number)
        );
        let parts = |program: &str| {
            program
                .split('.')
                .map(|part| part.parse().unwrap())
                .collect::<Vec<u32>>()
        };
        assert!(parts(Version::NEWEST.program()) <= parts(env!("CARGO_PKG_VERSION")));
    }
}
