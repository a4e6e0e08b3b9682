//! Alarms: abnormal conditions and incidents that need a person's attention.
//!
//! An alarm is raised as soon as its cause appears. It is removed once the cause has cleared *and* it has been
//! acknowledged, in either order. An alarm for a one-off incident is removed on acknowledgement.
//!
//! Shelving hides an alarm until a given time without otherwise changing it. Planned conditions, such as stopping a
//! drained node, raise no alarm.

use std::fmt;
use std::str::FromStr;

use imbl::OrdMap;

use crate::base::codec::canonical;
use crate::base::detail::Detail;
use crate::base::id::WitnessName;
use crate::base::id::{
    DeviceId, EntryNo, InvalidId, LaneId, ListName, NodeId, Principal, TerminalId, Timestamp, WebhookName,
};
use crate::base::version::Version;
use crate::cluster::store_fault::StoreKind;
use crate::freight::equipment::EquipmentId;
use crate::screening::chart_key::ChartKey;

/// Maximum number of stored alarms. Further alarms appear only in the decision log.
pub const ALARMS_MAX: usize = 10_000;
/// Maximum time for which an alarm can be shelved, in milliseconds (one week).
pub const SHELVED_MAX_MS: u64 = 7 * 24 * 3600 * 1000;

/// The kind and subject of an alarm. There is at most one alarm per key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum AlarmKey {
    /// A container left the port without clearance.
    Exit(EquipmentId),
    /// Readings or cargo have drifted from the data that the policy is based on.
    Drift(ChartKey),
    /// A node is down without having been drained.
    Node(NodeId),
    /// A node has excessive clock skew.
    Clock(NodeId),
    /// The disk of a node is nearly full.
    Disk(NodeId),
    /// An open lane is not running on any node.
    Lane(LaneId),
    /// A single officer made a decision that requires four-eyes approval.
    Alone(EquipmentId),
    /// This many raw readings have no remaining replica. A further loss raises a new alarm.
    Lost(u64),
    /// A node cannot write to the archive.
    Archive(NodeId),
    /// A node has detected signs of an attack or misuse.
    Security(Threat),
    /// The account with this user name was confirmed with root access instead of by an officer. It now counts as a
    /// separate person in decisions that need two people.
    Account(Principal),
    /// The key used for random sampling was replaced, or a policy reduced the scan budget, the random sampling rates or
    /// the sensors that every container must pass.
    Draw,
    /// A watch list is older than its maximum age, or unreadable.
    List(ListName),
    /// Containers cannot be checked against a partner's list.
    Partner(ListName),
    /// A canary policy (one on trial for a share of containers) was rolled back, or the requirements for activating a
    /// policy were lowered.
    Rollout(RolloutAlarm),
    /// A lane was made observe-only while the port was in service.
    #[strum(serialize = "observe")]
    Observing(LaneId),
    /// A node cannot use an external algorithm that a policy names.
    Algorithm(NodeId),
    /// A node has rejected a certificate revocation list.
    Revocation(NodeId),
    /// A group of containers is treated worse than others of equal risk. The group is named only in the confidential
    /// detail.
    Fairness,
    /// The radiation portal has stopped a container.
    Radiation(EquipmentId),
    /// An external witness rejects log checkpoints or does not respond.
    Witness(WitnessName),
    /// A webhook is stalled or suspended.
    Webhook(WebhookName),
    /// A watch-list hit, a find or a contradicting document arrived after a container had left.
    Late(EquipmentId),
    /// A container's manifest is overdue.
    Manifest(EquipmentId),
    /// A container is past its storage deadline.
    Storage(EquipmentId),
    /// A container left under a permit to move and has not arrived in time.
    Transit(EquipmentId),
    /// The person picking up a container failed the identity check, is on a watch list, or could not be screened.
    Collector(EquipmentId),
    /// Containers have waited too long for the decision on which checks they need.
    Selection,
    /// This many personal data records have no remaining replica. A further loss raises a new alarm.
    LostPersonal(u64),
    /// A scanner has delivered nothing for longer than its limit.
    Scanner(DeviceId),
    /// A scanner's record could not be read or recorded in full.
    Record(DeviceId),
    /// A container has a suspicious scan but has not reached an officer, because it is still waiting for documents or a
    /// lane.
    Scan(EquipmentId),
    /// A document for this terminal was refused, in whole or in part.
    Refused(TerminalId),
    /// A hold or a revoked release has not reached this terminal.
    Undelivered(TerminalId),
    /// The cluster was restored.
    Recovery(RecoveryAlarm),
    /// A store of a node is damaged, unwritable or almost full.
    Store {
        /// The node.
        node: NodeId,
        /// The affected store.
        store: StoreKind,
    },
    /// The review of X-ray images by analysts needs attention.
    ImageReview(ReviewAlarm),
    /// Backups need attention.
    Backup(BackupAlarm),
    /// Urgent alarms cannot be sent by e-mail.
    Mail,
    /// A certificate that this node uses, or that a client presented to it, expires soon.
    Certificate(NodeId),
    /// This node meets a node of another cluster, so two clusters may be serving the port.
    Split(NodeId),
    /// The lanes of this terminal will miss deadlines.
    Outlook(TerminalId),
    /// An open lane cannot take work while containers wait.
    Unable(LaneId),
    /// The settings on this node's machine are invalid, so it receives none from the other members.
    Settings(NodeId),
}

/// The kinds of image review alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum ReviewAlarm {
    /// No analyst is on duty for the waiting images.
    Unstaffed,
    /// An image needs a second reading, but only its first reader is on duty.
    SecondReader,
    /// A disagreement waits for a senior officer.
    Arbitration,
    /// An image has waited longer than the policy allows.
    Overdue,
    /// A review was abandoned after its visit had ended.
    Expired,
    /// A new policy sends fewer images to review.
    Lowered,
}

canonical!(enum ReviewAlarm { 1 => Unstaffed, 2 => SecondReader, 3 => Arbitration, 4 => Overdue, 5 => Expired, 6 => Lowered });

impl ReviewAlarm {
    const ALL: [Self; 6] = [
        Self::Unstaffed,
        Self::SecondReader,
        Self::Arbitration,
        Self::Overdue,
        Self::Expired,
        Self::Lowered,
    ];

    fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The kinds of backup alarm. Variants without a node refer to backups made by the worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BackupAlarm {
    /// The last backup failed.
    Failed,
    /// The nightly backup is overdue.
    Overdue,
    /// The last test restore failed.
    TestFailed,
    /// This node's last backup, started from the CLI or by the timer, failed.
    Node(NodeId),
    /// The store containing this node's last backup may retain erased data.
    Erasure(NodeId),
    /// This node's backups are not encrypted, or nobody has confirmed the recovery key that they need.
    Key(NodeId),
    /// The cluster's only machine keeps its backups on the same device as its data.
    Device(NodeId),
}

canonical!(enum BackupAlarm {
    1 => Failed, 2 => Overdue, 3 => TestFailed, 9 => Node(node), 10 => Erasure(node), 11 => Key(node), 12 => Device(node)
});

/// The kinds of alarm raised after a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecoveryAlarm {
    /// Releases are frozen.
    Frozen,
    /// A loss was reported after the recovery was confirmed.
    LateReport,
    /// Containers left between the backup and the restore.
    Exits,
}

canonical!(enum RecoveryAlarm { 1 => Frozen, 2 => LateReport, 3 => Exits });

/// The kinds of policy rollout alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RolloutAlarm {
    /// A canary was rolled back.
    Canary,
    /// The requirements for activating a policy were lowered.
    Checkpoints,
}

canonical!(enum RolloutAlarm { 1 => Canary, 2 => Checkpoints });

/// The kinds of suspicious activity that security monitoring detects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Threat {
    /// Repeated authentication failures.
    Authentication,
    /// Repeated calls without the required role.
    Denied,
    /// Readings with a wrong signature, or replayed ones.
    Forgery,
    /// One identity read unusually many cases or raw readings.
    BulkRead,
}

canonical!(enum Threat { 1 => Authentication, 2 => Denied, 3 => Forgery, 4 => BulkRead });

impl Threat {
    /// All threats.
    pub const ALL: [Self; 4] = [Self::Authentication, Self::Denied, Self::Forgery, Self::BulkRead];

    /// Returns the name used in alarms, metrics and log events.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

canonical!(enum AlarmKey {
    1 => Exit(equipment), 2 => Drift(chart), 3 => Node(node), 4 => Clock(node), 5 => Disk(node), 6 => Lane(lane),
    7 => Alone(equipment), 8 => Lost(readings), 9 => Archive(node), 10 => Security(threat),
    11 => Draw, 60 => Account(user),
    21 => Fairness,
    19 => Partner(name),
    13 => Rollout(kind), 14 => Observing(lane), 15 => Algorithm(node),
    16 => Radiation(equipment),
    20 => Witness(name), 32 => Revocation(node), 76 => Certificate(node), 77 => Split(node), 78 => Settings(node),
    18 => Webhook(name), 75 => Mail, 90 => Outlook(terminal), 91 => Unable(lane),
    65 => Backup(kind),
    39 => Recovery(kind),
    12 => List(name),
    22 => Late(equipment), 23 => Manifest(equipment), 24 => Storage(equipment), 25 => Transit(equipment),
    26 => Collector(equipment), 27 => Selection, 33 => LostPersonal(records),
    34 => Scanner(scanner), 35 => Record(scanner), 36 => Scan(equipment), 37 => Refused(terminal), 38 => Undelivered(terminal),
    45 => Store { node, store }, 50 => ImageReview(kind)
});

impl AlarmKey {
    /// Returns the prefix of the alarm's text form, such as `exit`.
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// Returns whether the alarm has priority 1, and is therefore sent by e-mail.
    pub fn is_urgent(&self) -> bool {
        matches!(
            self.kind(),
            "exit" | "late" | "radiation" | "transit" | "collector" | "scan" | "undelivered" | "recovery" | "split"
        )
    }

    /// Returns whether the alarm reports a one-off incident instead of an ongoing condition.
    pub fn is_incident(&self) -> bool {
        matches!(
            self,
            Self::Exit(_)
                | Self::Alone(_)
                | Self::Radiation(_)
                | Self::Late(_)
                | Self::Collector(_)
                | Self::Record(_)
                | Self::Refused(_)
                | Self::Recovery(RecoveryAlarm::LateReport | RecoveryAlarm::Exits)
                | Self::ImageReview(ReviewAlarm::Expired | ReviewAlarm::Lowered)
                | Self::Security(_)
                | Self::Account(_)
                | Self::Draw
                | Self::Rollout(_)
                | Self::Observing(_)
        )
    }

    /// Returns whether a different detail text indicates a new cause, not just a newer measurement.
    pub fn can_have_multiple_causes(&self) -> bool {
        self.is_incident()
            || matches!(
                self,
                Self::List(_)
                    | Self::Algorithm(_)
                    | Self::Certificate(_)
                    | Self::Witness(_)
                    | Self::Partner(_)
                    | Self::Fairness
                    | Self::Unable(_)
                    | Self::Store { .. }
            )
    }

    /// Returns the first cluster version in which this alarm can be raised.
    pub fn min_version(&self) -> Version {
        match self {
            Self::Lost(_) | Self::Archive(_) | Self::Security(_) | Self::Draw | Self::List(_) => Version::V3,
            Self::Rollout(_) | Self::Observing(_) | Self::Algorithm(_) | Self::Radiation(_) => Version::V3,
            Self::Partner(_) => Version::V3,
            Self::Account(_) => Version::V6,
            Self::Revocation(_) | Self::LostPersonal(_) => Version::V4,
            Self::Webhook(_) => Version::V3,
            Self::Mail | Self::Certificate(_) | Self::Split(_) => Version::V7,
            Self::Witness(_) => Version::V3,
            Self::Backup(BackupAlarm::Key(_) | BackupAlarm::Device(_)) => Version::V8,
            Self::Outlook(_) | Self::Unable(_) | Self::Settings(_) => Version::V8,
            Self::Backup(_) => Version::V6,
            Self::Fairness => Version::V3,
            Self::Late(_) | Self::Manifest(_) | Self::Storage(_) => Version::V4,
            Self::Transit(_) | Self::Collector(_) | Self::Selection => Version::V4,
            Self::Scanner(_) | Self::Record(_) | Self::Scan(_) | Self::Refused(_) | Self::Undelivered(_) => Version::V5,
            Self::Store { .. } => Version::V5,
            Self::Recovery(_) | Self::ImageReview(_) => Version::V5,
            _ => Version::V2,
        }
    }
}

impl fmt::Display for AlarmKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.kind())?;
        match self {
            Self::Exit(equipment) | Self::Alone(equipment) | Self::Radiation(equipment) => write!(f, "{equipment}"),
            Self::Late(equipment) | Self::Manifest(equipment) | Self::Storage(equipment) => write!(f, "{equipment}"),
            Self::Transit(equipment) | Self::Collector(equipment) | Self::Scan(equipment) => write!(f, "{equipment}"),
            Self::Scanner(scanner) | Self::Record(scanner) => write!(f, "{scanner}"),
            Self::Refused(terminal) | Self::Undelivered(terminal) | Self::Outlook(terminal) => write!(f, "{terminal}"),
            Self::Store { node, store } => write!(f, "{}:{}", node.0, store.directory()),
            Self::Recovery(RecoveryAlarm::Frozen) => f.write_str("frozen"),
            Self::Recovery(RecoveryAlarm::LateReport) => f.write_str("late-report"),
            Self::Recovery(RecoveryAlarm::Exits) => f.write_str("exits"),
            Self::ImageReview(alarm) => f.write_str(alarm.as_str()),
            Self::Selection => f.write_str("stalled"),
            Self::Backup(BackupAlarm::Failed) => f.write_str("failed"),
            Self::Backup(BackupAlarm::Overdue) => f.write_str("overdue"),
            Self::Backup(BackupAlarm::TestFailed) => f.write_str("test-failed"),
            Self::Backup(BackupAlarm::Node(node)) => write!(f, "node:{}", node.0),
            Self::Backup(BackupAlarm::Erasure(node)) => write!(f, "erasure:{}", node.0),
            Self::Backup(BackupAlarm::Key(node)) => write!(f, "key:{}", node.0),
            Self::Backup(BackupAlarm::Device(node)) => write!(f, "device:{}", node.0),
            Self::Drift(chart) => write!(f, "{chart}"),
            Self::Node(node) | Self::Clock(node) | Self::Disk(node) | Self::Archive(node) | Self::Algorithm(node) => {
                write!(f, "{}", node.0)
            }
            Self::Lost(count) | Self::LostPersonal(count) => write!(f, "{count}"),
            Self::Security(threat) => f.write_str(threat.as_str()),
            Self::Account(user) => write!(f, "{user}"),
            Self::Revocation(node) | Self::Certificate(node) | Self::Split(node) | Self::Settings(node) => {
                write!(f, "{}", node.0)
            }
            Self::Draw => f.write_str("changed"),
            Self::Fairness => f.write_str("disparity"),
            Self::Witness(name) => write!(f, "{name}"),
            Self::List(name) | Self::Partner(name) => write!(f, "{name}"),
            Self::Webhook(name) => write!(f, "{name}"),
            Self::Mail => f.write_str("failed"),
            Self::Lane(lane) | Self::Observing(lane) | Self::Unable(lane) => write!(f, "{}", lane.0),
            Self::Rollout(RolloutAlarm::Canary) => f.write_str("canary"),
            Self::Rollout(RolloutAlarm::Checkpoints) => f.write_str("checkpoints"),
        }
    }
}

impl FromStr for AlarmKey {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let invalid = || {
            let reason = "expected exit:<container>, alone:<container>, drift:<chart>, node:<id>, clock:<id>, disk:<id>, archive:<id>, \
                       lane:<id>, lost:<count>, security:<kind>, list:<name>, algorithm:<id>, observe:<lane>, rollout:canary, \
                       backup:<kind>, mail:failed, certificate:<id>, settings:<id>, split:<id>, outlook:<terminal>, unable:<lane>, \
                       rollout:checkpoints, witness:<name>, partner:<name>, webhook:<name>, revocation:<id>, radiation:<container>, \
                       late:<container>, manifest:<container>, storage:<container>, transit:<container>, collector:<container>, \
                       scan:<container>, scanner:<name>, record:<scanner>, refused:<terminal>, undelivered:<terminal>, \
                       store:<id>:<directory>, lost-personal:<count>, recovery:<kind>, image-review:<kind>, \
                       account:<user>, selection:stalled, fairness:disparity or draw:changed";
            InvalidId::new("alarm", text, reason)
        };
        match text.split_once(':') {
            Some(("exit", equipment)) => EquipmentId::new(equipment).map(Self::Exit),
            Some(("alone", equipment)) => EquipmentId::new(equipment).map(Self::Alone),
            Some(("radiation", equipment)) => EquipmentId::new(equipment).map(Self::Radiation),
            Some(("late", equipment)) => EquipmentId::new(equipment).map(Self::Late),
            Some(("manifest", equipment)) => EquipmentId::new(equipment).map(Self::Manifest),
            Some(("storage", equipment)) => EquipmentId::new(equipment).map(Self::Storage),
            Some(("transit", equipment)) => EquipmentId::new(equipment).map(Self::Transit),
            Some(("collector", equipment)) => EquipmentId::new(equipment).map(Self::Collector),
            Some(("scan", equipment)) => EquipmentId::new(equipment).map(Self::Scan),
            Some(("scanner", name)) => name.parse().map(Self::Scanner),
            Some(("record", name)) => name.parse().map(Self::Record),
            Some(("refused", terminal)) => terminal.parse().map(Self::Refused),
            Some(("undelivered", terminal)) => terminal.parse().map(Self::Undelivered),
            Some(("store", rest)) => {
                let (node, store) = rest.split_once(':').ok_or_else(invalid)?;
                Ok(Self::Store {
                    node: node.parse()?,
                    store: StoreKind::from_directory(store).ok_or_else(invalid)?,
                })
            }
            Some(("recovery", "frozen")) => Ok(Self::Recovery(RecoveryAlarm::Frozen)),
            Some(("recovery", "late-report")) => Ok(Self::Recovery(RecoveryAlarm::LateReport)),
            Some(("recovery", "exits")) => Ok(Self::Recovery(RecoveryAlarm::Exits)),
            Some(("selection", "stalled")) => Ok(Self::Selection),
            Some(("drift", chart)) => chart.parse().map(Self::Drift),
            Some(("node", node)) => node.parse().map(Self::Node),
            Some(("clock", node)) => node.parse().map(Self::Clock),
            Some(("disk", node)) => node.parse().map(Self::Disk),
            Some(("lane", lane)) => lane.parse().map(Self::Lane),
            Some(("archive", node)) => node.parse().map(Self::Archive),
            Some(("backup", "failed")) => Ok(Self::Backup(BackupAlarm::Failed)),
            Some(("backup", "overdue")) => Ok(Self::Backup(BackupAlarm::Overdue)),
            Some(("backup", "test-failed")) => Ok(Self::Backup(BackupAlarm::TestFailed)),
            Some(("backup", rest)) => match rest.split_once(':') {
                Some(("node", node)) => node.parse().map(BackupAlarm::Node).map(Self::Backup),
                Some(("erasure", node)) => node.parse().map(BackupAlarm::Erasure).map(Self::Backup),
                Some(("key", node)) => node.parse().map(BackupAlarm::Key).map(Self::Backup),
                Some(("device", node)) => node.parse().map(BackupAlarm::Device).map(Self::Backup),
                _ => Err(invalid()),
            },
            Some(("lost", readings)) => readings.parse().map(Self::Lost).map_err(|_| invalid()),
            Some(("lost-personal", records)) => records.parse().map(Self::LostPersonal).map_err(|_| invalid()),
            Some(("account", user)) => user.parse().map(Self::Account),
            Some(("draw", "changed")) => Ok(Self::Draw),
            Some(("fairness", "disparity")) => Ok(Self::Fairness),
            Some(("algorithm", node)) => node.parse().map(Self::Algorithm),
            Some(("revocation", node)) => node.parse().map(Self::Revocation),
            Some(("certificate", node)) => node.parse().map(Self::Certificate),
            Some(("settings", node)) => node.parse().map(Self::Settings),
            Some(("split", node)) => node.parse().map(Self::Split),
            Some(("outlook", terminal)) => terminal.parse().map(Self::Outlook),
            Some(("unable", lane)) => lane.parse().map(Self::Unable),
            Some(("observe", lane)) => lane.parse().map(Self::Observing),
            Some(("rollout", "canary")) => Ok(Self::Rollout(RolloutAlarm::Canary)),
            Some(("rollout", "checkpoints")) => Ok(Self::Rollout(RolloutAlarm::Checkpoints)),
            Some(("list", name)) => name.parse().map(Self::List),
            Some(("witness", name)) => name.parse().map(Self::Witness),
            Some(("webhook", name)) => name.parse().map(Self::Webhook),
            Some(("mail", "failed")) => Ok(Self::Mail),
            Some(("partner", name)) => name.parse().map(Self::Partner),
            Some(("image-review", kind)) => {
                let alarm = ReviewAlarm::ALL.into_iter().find(|alarm| alarm.as_str() == kind);
                alarm.map(Self::ImageReview).ok_or_else(invalid)
            }
            Some(("security", kind)) => {
                let threat = Threat::ALL.into_iter().find(|threat| threat.as_str() == kind);
                threat.map(Self::Security).ok_or_else(invalid)
            }
            _ => Err(invalid()),
        }
    }
}

/// A record of a person acknowledging or shelving an alarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The person who responded.
    pub by: Principal,
    /// The time of the response.
    pub at: Timestamp,
    /// The result of the investigation, or the reason for shelving.
    pub reason: String,
}

canonical!(struct Response { by, at, reason });

/// An unresolved alarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alarm {
    /// The log entry that raised the alarm.
    pub entry: EntryNo,
    /// The time at which the alarm was raised.
    pub raised_at: Timestamp,
    /// A human-readable description of the cause, for display only.
    pub detail: String,
    /// The typed form of `detail`, from cluster version 7.
    pub facts: Option<Detail>,
    /// The number of times the cause has occurred while unresolved, including the first.
    pub times: u32,
    /// The time at which the condition returned to normal, if it has.
    pub returned_at: Option<Timestamp>,
    /// The acknowledgement, if any.
    pub acknowledged: Option<Response>,
    /// The time until which the alarm is shelved, and the response that shelved it.
    pub shelved: Option<(Timestamp, Response)>,
}

canonical!(struct Alarm { entry, raised_at, detail & facts, times, returned_at, acknowledged, shelved });

impl Alarm {
    /// Returns whether the alarm is shelved at `now`.
    pub fn is_shelved(&self, now: Timestamp) -> bool {
        self.shelved.as_ref().is_some_and(|(until, _)| now < *until)
    }
}

/// All unresolved alarms. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Alarms(OrdMap<AlarmKey, Alarm>);

canonical!(newtype Alarms);

impl Alarms {
    /// Looks up an alarm.
    pub fn get(&self, key: &AlarmKey) -> Option<&Alarm> {
        self.0.get(key)
    }

    /// Iterates over all alarms in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&AlarmKey, &Alarm)> {
        self.0.iter()
    }

    /// Returns whether the alarm exists and its cause is still present, even if it is acknowledged or shelved.
    pub fn is_raised(&self, key: &AlarmKey) -> bool {
        self.get(key).is_some_and(|alarm| alarm.returned_at.is_none())
    }

    /// Returns whether `ALARMS_MAX` has been reached.
    pub fn is_full(&self) -> bool {
        self.0.len() >= ALARMS_MAX
    }

    /// Retains only the drift alarms whose control charts still show drift. A chart stops showing drift when it is
    /// restarted, either on its own or because of a policy change.
    pub fn retain_drift_alarms(&mut self, is_drifting: impl Fn(&ChartKey) -> bool) {
        let is_resolved = |key: &AlarmKey| matches!(key, AlarmKey::Drift(chart) if !is_drifting(chart));
        if self.0.keys().any(is_resolved) {
            self.0 = std::mem::take(&mut self.0)
                .into_iter()
                .filter(|(key, _)| !is_resolved(key))
                .collect();
        }
    }

    /// Raises an alarm. If its cause had cleared and now recurs, the alarm must be acknowledged again.
    pub fn raise(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, cause: Detail) {
        let (detail, facts) = cause.into_fields();
        let full = self.is_full();
        match self.0.get_mut(&key) {
            Some(existing) if existing.returned_at.is_none() => {}
            Some(existing) => {
                existing.times = existing.times.saturating_add(1);
                existing.returned_at = None;
                existing.acknowledged = None;
                (existing.detail, existing.facts) = (detail, facts);
            }
            None if full => {}
            None => {
                let alarm = Alarm {
                    entry,
                    raised_at: at,
                    detail,
                    facts,
                    times: 1,
                    returned_at: None,
                    acknowledged: None,
                    shelved: None,
                };
                self.0.insert(key, alarm);
            }
        }
    }

    /// Like [`Self::raise`], but a further incident or a new cause resets an existing alarm to unacknowledged and
    /// unshelved.
    pub fn renew(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, mut cause: Detail) {
        let is_new_cause =
            |existing: &&Alarm| key.is_incident() || (key.can_have_multiple_causes() && !existing.has_cause(&cause));
        let Some(existing) = self.0.get(&key).filter(is_new_cause) else {
            return self.raise(key, entry, at, cause);
        };
        // An older text that mentions a typed cause lacks its arguments, so it cannot stand in for it.
        if existing.has_cause(&cause) && (cause.as_verbatim().is_some() || existing.causes().contains(&cause)) {
            cause = existing.to_detail();
        } else if key.is_incident() || existing.returned_at.is_none() {
            cause = existing.detail_with(&cause);
        }
        let (detail, facts) = cause.into_fields();
        let alarm = Alarm {
            entry,
            raised_at: at,
            detail,
            facts,
            times: existing.times.saturating_add(1),
            returned_at: None,
            acknowledged: None,
            shelved: None,
        };
        self.0.insert(key, alarm);
    }

    /// Records that the cause has cleared, and removes the alarm if it was acknowledged.
    pub fn clear(&mut self, key: &AlarmKey, at: Timestamp) {
        // These need no acknowledgement once the container is dealt with, and would otherwise fill the list.
        if matches!(
            key,
            AlarmKey::Manifest(_) | AlarmKey::Storage(_) | AlarmKey::ImageReview(_)
        ) {
            return self.remove(key);
        }
        if let Some(alarm) = self.0.get_mut(key) {
            match alarm.acknowledged {
                Some(_) => drop(self.0.remove(key)),
                None => alarm.returned_at = alarm.returned_at.or(Some(at)),
            }
        }
    }

    /// Acknowledges an alarm, and removes it unless its cause is ongoing.
    pub fn acknowledge(&mut self, key: &AlarmKey, response: Response) {
        if let Some(alarm) = self.0.get_mut(key) {
            // An incident has no condition that could clear later.
            match alarm.returned_at.is_some() || key.is_incident() {
                true => drop(self.0.remove(key)),
                false => alarm.acknowledged = Some(response),
            }
        }
    }

    /// Shelves an alarm until `until`. A time in the past unshelves it.
    pub fn shelve(&mut self, key: &AlarmKey, until: Timestamp, response: Response) {
        if let Some(alarm) = self.0.get_mut(key) {
            alarm.shelved = (until > response.at).then_some((until, response));
        }
    }

    /// Removes the alarms about nodes, for use when those nodes belong to a former cluster.
    pub fn remove_node_alarms(&mut self) {
        let is_node_alarm = |key: &AlarmKey| {
            matches!(
                key,
                AlarmKey::Node(_)
                    | AlarmKey::Clock(_)
                    | AlarmKey::Disk(_)
                    | AlarmKey::Archive(_)
                    | AlarmKey::Algorithm(_)
                    | AlarmKey::Revocation(_)
                    | AlarmKey::Certificate(_)
                    | AlarmKey::Settings(_)
                    | AlarmKey::Split(_)
                    | AlarmKey::Store { .. }
            )
        };
        self.0 = std::mem::take(&mut self.0)
            .into_iter()
            .filter(|(key, _)| !is_node_alarm(key))
            .collect();
    }

    /// Removes an alarm without acknowledgement, because its subject no longer exists.
    pub fn remove(&mut self, key: &AlarmKey) {
        self.0.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: AlarmKey = AlarmKey::Node(NodeId(3));

    fn response(at: u64) -> Response {
        Response {
            by: Principal::new("officer-7").unwrap(),
            at: Timestamp(at),
            reason: "a cable".to_owned(),
        }
    }

    fn alarms_with_one_raised() -> Alarms {
        let mut alarms = Alarms::default();
        alarms.raise(KEY, EntryNo(4), Timestamp(10), Detail::verbatim("gone"));
        alarms
    }

    #[test]
    fn alarm_is_removed_once_acknowledged_and_cleared_in_either_order() {
        let mut alarms = alarms_with_one_raised();
        alarms.acknowledge(&KEY, response(11));
        assert!(alarms.is_raised(&KEY));
        alarms.clear(&KEY, Timestamp(12));
        assert_eq!(alarms.get(&KEY), None);

        let mut alarms = alarms_with_one_raised();
        alarms.clear(&KEY, Timestamp(12));
        assert!(!alarms.is_raised(&KEY) && alarms.get(&KEY).is_some());
        alarms.acknowledge(&KEY, response(13));
        assert_eq!(alarms.get(&KEY), None);
    }

    #[test]
    fn recurring_cause_raises_alarm_again_and_is_counted() {
        let mut alarms = alarms_with_one_raised();
        alarms.raise(KEY, EntryNo(5), Timestamp(11), Detail::verbatim("still gone"));
        assert_eq!(alarms.get(&KEY).unwrap().times, 1);
        alarms.clear(&KEY, Timestamp(12));
        alarms.raise(KEY, EntryNo(6), Timestamp(13), Detail::verbatim("gone again"));
        let alarm = alarms.get(&KEY).unwrap();
        assert_eq!((alarm.times, alarm.raised_at), (2, Timestamp(10)));
        assert!(alarms.is_raised(&KEY));
    }

    #[test]
    fn shelving_expires_and_can_be_undone() {
        let mut alarms = alarms_with_one_raised();
        alarms.shelve(&KEY, Timestamp(20), response(11));
        let alarm = alarms.get(&KEY).unwrap();
        assert!(alarm.is_shelved(Timestamp(19)) && !alarm.is_shelved(Timestamp(20)));
        alarms.shelve(&KEY, Timestamp(0), response(12));
        assert!(!alarms.get(&KEY).unwrap().is_shelved(Timestamp(13)));
    }

    #[test]
    fn detail_is_bounded_and_retains_first_and_last_cause() {
        let mut alarms = Alarms::default();
        for n in 0..500 {
            alarms.renew(
                AlarmKey::Draw,
                EntryNo(n),
                Timestamp(n),
                Detail::verbatim(format!("Schlüssel <{n}>")),
            );
        }
        let Alarm { detail, times, .. } = alarms.get(&AlarmKey::Draw).unwrap();
        assert!(
            detail.starts_with("Schlüssel <499>") && detail.ends_with("Schlüssel <0>"),
            "{detail}"
        );
        assert!(*times == 500 && detail.len() < 1000 + 100);
    }

    #[test]
    fn alarm_keys_round_trip_through_text() {
        for name in [
            "exit:MSKU1234565",
            "drift:device:l3-radiation",
            "drift:declarations",
            "node:3",
            "clock:1",
            "disk:2",
            "lane:8",
            "lost:12",
            "lost-personal:40",
            "archive:2",
            "security:bulk-read",
            "late:MSKU1234565",
            "manifest:MSKU1234565",
            "storage:MSKU1234565",
            "transit:MSKU1234565",
            "collector:MSKU1234565",
            "revocation:2",
            "certificate:2",
            "settings:2",
            "split:2",
            "backup:device:2",
            "store:2:personal",
            "selection:stalled",
        ] {
            assert_eq!(name.parse::<AlarmKey>().unwrap().to_string(), name);
        }
        for name in [
            "",
            "exit",
            "exit:",
            "drift:x",
            "node:x",
            "fire:1",
            "store:2",
            "store:2:x",
        ] {
            assert!(name.parse::<AlarmKey>().is_err(), "{name}");
        }
    }
}
