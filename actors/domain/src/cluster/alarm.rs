//! Alarms: what is abnormal and wants somebody's answer.
//!
//! An alarm stands from the moment that its cause is there. It leaves the list when its cause is gone *and* somebody has
//! acknowledged it, in whichever order; one about something that just happened leaves when it is acknowledged. Whoever cannot do anything about it for now shelves it: it is out of sight until then,
//! and nothing else about it changes. What is abnormal by plan, such as a node that was drained before it stopped, raises none.

use std::fmt;
use std::str::FromStr;

use imbl::OrdMap;

use crate::base::codec::canonical;
use crate::base::id::WitnessName;
use crate::base::id::{
    DeviceId, EntryNo, InvalidId, LaneId, ListName, NodeId, Principal, TerminalId, Timestamp, WebhookName,
};
use crate::base::version::Version;
use crate::cluster::store_fault::StoreKind;
use crate::freight::equipment::EquipmentId;
use crate::screening::chart_key::ChartKey;

/// The most alarms that are kept. What comes beyond is in the decision log alone.
pub const ALARMS_MAX: usize = 10_000;
/// The longest time that an alarm may be shelved, milliseconds: a week.
pub const SHELVED_MAX_MS: u64 = 7 * 24 * 3600 * 1000;
/// The most bytes about earlier causes in an alarm's detail. The oldest stay, so that a flood cannot push them out.
const EARLIER_MAX: usize = 1000;

/// What an alarm is about. There is one alarm about one thing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AlarmKey {
    /// A container left the port and was not free to.
    Exit(EquipmentId),
    /// What the policy rests on has drifted.
    Drift(ChartKey),
    /// A node is gone that was not drained.
    Node(NodeId),
    /// The clock of a node is off.
    Clock(NodeId),
    /// The disk of a node is nearly full.
    Disk(NodeId),
    /// An open lane is run by no node.
    Lane(LaneId),
    /// One officer has decided alone what takes two.
    Alone(EquipmentId),
    /// This many raw readings are on no node any more. A further loss is a new alarm.
    Lost(u64),
    /// A node cannot write to the archive.
    Archive(NodeId),
    /// A node has seen signs of an attack or of misuse.
    Security(Threat),
    /// The account with this user name counts as a separate person without an officer's confirmation.
    Account(Principal),
    /// The key of the random draw was replaced, or a policy lowered the scan budget, the random samples or the passive checks.
    Draw,
    /// A watch list is older than its maximum age, or unreadable.
    List(ListName),
    /// Containers cannot be checked against a partner's list.
    Partner(ListName),
    /// A canary was rolled back, or the checkpoints for new policies were lowered.
    Rollout(RolloutAlarm),
    /// A lane of a port in service was made observe-only.
    Observing(LaneId),
    /// A node cannot use an external algorithm that a policy names.
    Algorithm(NodeId),
    /// A node has rejected a certificate revocation list.
    Revocation(NodeId),
    /// A group of containers is treated worse than others of equal risk. Only the detail, which is confidential, says which.
    Fairness,
    /// The radiation portal has stopped a container.
    Radiation(EquipmentId),
    /// An outside witness refuses checkpoints of the log, or does not respond.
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
    /// The collector of a container failed the identity check, is on a watch list, or could not be screened.
    Collector(EquipmentId),
    /// Containers have waited too long for their selection.
    Selection,
    /// This many records of the personal data store are on no node any more. A further loss is a new alarm.
    LostPersonal(u64),
    /// A scanner has delivered nothing for longer than its limit.
    Scanner(DeviceId),
    /// A scanner's record could not be read or recorded in full.
    Record(DeviceId),
    /// A container has a suspicious scan, and waits for documents or a lane instead of an officer.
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
        /// Its store.
        store: StoreKind,
    },
    /// Images are not being read.
    ImageReview(ReviewAlarm),
    /// Backups need attention.
    Backup(BackupAlarm),
}

/// Why images are not being read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ReviewAlarm {
    /// No analyst is on duty for them.
    Unstaffed,
    /// Only their first reader is.
    SecondReader,
    /// A disagreement waits for a senior officer.
    Arbitration,
    /// One has waited for longer than the policy allows.
    Overdue,
    /// The review of a visit that has ended was given up.
    Expired,
    /// A new policy has fewer of them read.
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
        match self {
            Self::Unstaffed => "unstaffed",
            Self::SecondReader => "second-reader",
            Self::Arbitration => "arbitration",
            Self::Overdue => "overdue",
            Self::Expired => "expired",
            Self::Lowered => "lowered",
        }
    }
}

/// The fault of backups. Those without a node are about the worker's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BackupAlarm {
    /// The last backup failed.
    Failed,
    /// The nightly backup is overdue.
    Overdue,
    /// The last test restore failed.
    TestFailed,
    /// The last backup of this node by the command or the timer failed.
    Node(NodeId),
    /// The store of this node's last backup may keep erased data.
    Erasure(NodeId),
}

canonical!(enum BackupAlarm { 1 => Failed, 2 => Overdue, 3 => TestFailed, 9 => Node(node), 10 => Erasure(node) });

/// What needs attention after a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecoveryAlarm {
    /// Releases are frozen.
    Frozen,
    /// A loss was reported after the confirmation.
    LateReport,
    /// Containers left between the backup and the restore.
    Exits,
}

canonical!(enum RecoveryAlarm { 1 => Frozen, 2 => LateReport, 3 => Exits });

/// What happened in a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RolloutAlarm {
    /// A canary was rolled back.
    Canary,
    /// The checkpoints were lowered.
    Checkpoints,
}

canonical!(enum RolloutAlarm { 1 => Canary, 2 => Checkpoints });

/// What security monitoring looks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Threat {
    /// Repeated authentication failures.
    Authentication,
    /// Repeated calls without the role that they need.
    Denied,
    /// Readings with a wrong signature, or replayed ones.
    Forgery,
    /// Unusually many cases or raw readings read under one name.
    BulkRead,
}

canonical!(enum Threat { 1 => Authentication, 2 => Denied, 3 => Forgery, 4 => BulkRead });

impl Threat {
    /// Each.
    pub const ALL: [Self; 4] = [Self::Authentication, Self::Denied, Self::Forgery, Self::BulkRead];

    /// Its name in alarms, metrics and log events.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Authentication => "authentication",
            Self::Denied => "denied",
            Self::Forgery => "forgery",
            Self::BulkRead => "bulk-read",
        }
    }
}

canonical!(enum AlarmKey {
    1 => Exit(equipment), 2 => Drift(chart), 3 => Node(node), 4 => Clock(node), 5 => Disk(node), 6 => Lane(lane),
    7 => Alone(equipment), 8 => Lost(readings), 9 => Archive(node), 10 => Security(threat),
    11 => Draw, 60 => Account(user),
    21 => Fairness,
    19 => Partner(name),
    13 => Rollout(what), 14 => Observing(lane), 15 => Algorithm(node),
    16 => Radiation(equipment),
    20 => Witness(name), 32 => Revocation(node),
    18 => Webhook(name),
    65 => Backup(what),
    39 => Recovery(what),
    12 => List(name),
    22 => Late(equipment), 23 => Manifest(equipment), 24 => Storage(equipment), 25 => Transit(equipment),
    26 => Collector(equipment), 27 => Selection, 33 => LostPersonal(records),
    34 => Scanner(scanner), 35 => Record(scanner), 36 => Scan(equipment), 37 => Refused(terminal), 38 => Undelivered(terminal),
    45 => Store { node, store }, 50 => ImageReview(what)
});

impl AlarmKey {
    /// What the name begins with.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Exit(_) => "exit",
            Self::Drift(_) => "drift",
            Self::Node(_) => "node",
            Self::Clock(_) => "clock",
            Self::Disk(_) => "disk",
            Self::Lane(_) => "lane",
            Self::Alone(_) => "alone",
            Self::Lost(_) => "lost",
            Self::Archive(_) => "archive",
            Self::Backup(_) => "backup",
            Self::Security(_) => "security",
            Self::Account(_) => "account",
            Self::Draw => "draw",
            Self::Fairness => "fairness",
            Self::List(_) => "list",
            Self::Partner(_) => "partner",
            Self::Rollout(_) => "rollout",
            Self::Observing(_) => "observe",
            Self::Algorithm(_) => "algorithm",
            Self::Revocation(_) => "revocation",
            Self::Radiation(_) => "radiation",
            Self::Witness(_) => "witness",
            Self::Webhook(_) => "webhook",
            Self::Late(_) => "late",
            Self::Manifest(_) => "manifest",
            Self::Storage(_) => "storage",
            Self::Transit(_) => "transit",
            Self::Collector(_) => "collector",
            Self::Selection => "selection",
            Self::LostPersonal(_) => "lost-personal",
            Self::Scanner(_) => "scanner",
            Self::Record(_) => "record",
            Self::Scan(_) => "scan",
            Self::Refused(_) => "refused",
            Self::Undelivered(_) => "undelivered",
            Self::Recovery(_) => "recovery",
            Self::Store { .. } => "store",
            Self::ImageReview(_) => "image-review",
        }
    }

    /// Whether it reports something that happened, and not a condition that lasts.
    pub(crate) fn is_incident(&self) -> bool {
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

    /// Whether another detail means another cause, and not only a newer measurement.
    pub(crate) fn has_many_causes(&self) -> bool {
        self.is_incident()
            || matches!(
                self,
                Self::List(_)
                    | Self::Algorithm(_)
                    | Self::Witness(_)
                    | Self::Partner(_)
                    | Self::Fairness
                    | Self::Store { .. }
            )
    }

    /// The cluster version from which it can be raised.
    pub fn since(&self) -> Version {
        match self {
            Self::Lost(_) | Self::Archive(_) | Self::Security(_) | Self::Draw | Self::List(_) => Version::V3,
            Self::Rollout(_) | Self::Observing(_) | Self::Algorithm(_) | Self::Radiation(_) => Version::V3,
            Self::Partner(_) => Version::V3,
            Self::Account(_) => Version::V6,
            Self::Revocation(_) | Self::LostPersonal(_) => Version::V4,
            Self::Webhook(_) => Version::V3,
            Self::Witness(_) => Version::V3,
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
            Self::Refused(terminal) | Self::Undelivered(terminal) => write!(f, "{terminal}"),
            Self::Store { node, store } => write!(f, "{}:{}", node.0, store.directory()),
            Self::Recovery(RecoveryAlarm::Frozen) => f.write_str("frozen"),
            Self::Recovery(RecoveryAlarm::LateReport) => f.write_str("late-report"),
            Self::Recovery(RecoveryAlarm::Exits) => f.write_str("exits"),
            Self::ImageReview(what) => f.write_str(what.as_str()),
            Self::Selection => f.write_str("stalled"),
            Self::Backup(BackupAlarm::Failed) => f.write_str("failed"),
            Self::Backup(BackupAlarm::Overdue) => f.write_str("overdue"),
            Self::Backup(BackupAlarm::TestFailed) => f.write_str("test-failed"),
            Self::Backup(BackupAlarm::Node(node)) => write!(f, "node:{}", node.0),
            Self::Backup(BackupAlarm::Erasure(node)) => write!(f, "erasure:{}", node.0),
            Self::Drift(chart) => write!(f, "{chart}"),
            Self::Node(node) | Self::Clock(node) | Self::Disk(node) | Self::Archive(node) | Self::Algorithm(node) => {
                write!(f, "{}", node.0)
            }
            Self::Lost(count) | Self::LostPersonal(count) => write!(f, "{count}"),
            Self::Security(threat) => f.write_str(threat.as_str()),
            Self::Account(user) => write!(f, "{user}"),
            Self::Revocation(node) => write!(f, "{}", node.0),
            Self::Draw => f.write_str("changed"),
            Self::Fairness => f.write_str("disparity"),
            Self::Witness(name) => write!(f, "{name}"),
            Self::List(name) | Self::Partner(name) => write!(f, "{name}"),
            Self::Webhook(name) => write!(f, "{name}"),
            Self::Lane(lane) | Self::Observing(lane) => write!(f, "{}", lane.0),
            Self::Rollout(RolloutAlarm::Canary) => f.write_str("canary"),
            Self::Rollout(RolloutAlarm::Checkpoints) => f.write_str("checkpoints"),
        }
    }
}

impl FromStr for AlarmKey {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let invalid = || {
            let why = "expected exit:<container>, alone:<container>, drift:<chart>, node:<id>, clock:<id>, disk:<id>, archive:<id>, \
                       lane:<id>, lost:<count>, security:<kind>, list:<name>, algorithm:<id>, observe:<lane>, rollout:canary, \
                       backup:<kind>, \
                       rollout:checkpoints, witness:<name>, partner:<name>, webhook:<name>, revocation:<id>, radiation:<container>, \
                       late:<container>, manifest:<container>, storage:<container>, transit:<container>, collector:<container>, \
                       scan:<container>, scanner:<name>, record:<scanner>, refused:<terminal>, undelivered:<terminal>, \
                       store:<id>:<directory>, lost-personal:<count>, recovery:<kind>, image-review:<kind>, \
                       account:<user>, selection:stalled, fairness:disparity or draw:changed";
            InvalidId::new("alarm", text, why)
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
                    store: StoreKind::of_directory(store).ok_or_else(invalid)?,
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
                _ => Err(invalid()),
            },
            Some(("lost", readings)) => readings.parse().map(Self::Lost).map_err(|_| invalid()),
            Some(("lost-personal", records)) => records.parse().map(Self::LostPersonal).map_err(|_| invalid()),
            Some(("account", user)) => user.parse().map(Self::Account),
            Some(("draw", "changed")) => Ok(Self::Draw),
            Some(("fairness", "disparity")) => Ok(Self::Fairness),
            Some(("algorithm", node)) => node.parse().map(Self::Algorithm),
            Some(("revocation", node)) => node.parse().map(Self::Revocation),
            Some(("observe", lane)) => lane.parse().map(Self::Observing),
            Some(("rollout", "canary")) => Ok(Self::Rollout(RolloutAlarm::Canary)),
            Some(("rollout", "checkpoints")) => Ok(Self::Rollout(RolloutAlarm::Checkpoints)),
            Some(("list", name)) => name.parse().map(Self::List),
            Some(("witness", name)) => name.parse().map(Self::Witness),
            Some(("webhook", name)) => name.parse().map(Self::Webhook),
            Some(("partner", name)) => name.parse().map(Self::Partner),
            Some(("image-review", kind)) => {
                let what = ReviewAlarm::ALL.into_iter().find(|what| what.as_str() == kind);
                what.map(Self::ImageReview).ok_or_else(invalid)
            }
            Some(("security", kind)) => {
                let threat = Threat::ALL.into_iter().find(|threat| threat.as_str() == kind);
                threat.map(Self::Security).ok_or_else(invalid)
            }
            _ => Err(invalid()),
        }
    }
}

/// What a person said about an alarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// Who.
    pub by: Principal,
    /// When.
    pub at: Timestamp,
    /// What was found, or why it has to wait.
    pub reason: String,
}

canonical!(struct Response { by, at, reason });

/// An alarm on the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alarm {
    /// The log entry that raised it.
    pub entry: EntryNo,
    /// Since when it stands.
    pub raised_at: Timestamp,
    /// What happened, for people.
    pub detail: String,
    /// How often its cause came back before it was dealt with, with the first time.
    pub times: u32,
    /// When its cause was gone.
    pub returned_at: Option<Timestamp>,
    /// Somebody has seen to it.
    pub acknowledged: Option<Response>,
    /// Out of sight until then, and why.
    pub shelved: Option<(Timestamp, Response)>,
}

canonical!(struct Alarm { entry, raised_at, detail, times, returned_at, acknowledged, shelved });

impl Alarm {
    /// Whether it is out of sight for now.
    pub fn is_shelved(&self, now: Timestamp) -> bool {
        self.shelved.as_ref().is_some_and(|(until, _)| now < *until)
    }
}

/// All alarms that are not dealt with. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Alarms(OrdMap<AlarmKey, Alarm>);

canonical!(newtype Alarms);

impl Alarms {
    /// One of them.
    pub fn get(&self, key: &AlarmKey) -> Option<&Alarm> {
        self.0.get(key)
    }

    /// All of them, by what they are about.
    pub fn iter(&self) -> impl Iterator<Item = (&AlarmKey, &Alarm)> {
        self.0.iter()
    }

    /// Whether there is a cause for this one right now.
    pub fn stands(&self, key: &AlarmKey) -> bool {
        self.get(key).is_some_and(|alarm| alarm.returned_at.is_none())
    }

    /// Whether there are as many as are kept.
    pub fn is_full(&self) -> bool {
        self.0.len() >= ALARMS_MAX
    }

    /// The drift alarms whose charts began anew, by themselves or with another policy, are over.
    pub(crate) fn keep_drift(&mut self, stands: impl Fn(&ChartKey) -> bool) {
        let settled = |key: &AlarmKey| matches!(key, AlarmKey::Drift(chart) if !stands(chart));
        if self.0.keys().any(settled) {
            self.0 = std::mem::take(&mut self.0)
                .into_iter()
                .filter(|(key, _)| !settled(key))
                .collect();
        }
    }

    /// The cause is there. One that was there before and came back wants an answer again.
    pub(crate) fn raise(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, detail: String) {
        let full = self.is_full();
        match self.0.get_mut(&key) {
            Some(known) if known.returned_at.is_none() => {}
            Some(known) => {
                known.times = known.times.saturating_add(1);
                known.returned_at = None;
                known.acknowledged = None;
                known.detail = detail;
            }
            None if full => {}
            None => {
                let alarm = Alarm {
                    entry,
                    raised_at: at,
                    detail,
                    times: 1,
                    returned_at: None,
                    acknowledged: None,
                    shelved: None,
                };
                self.0.insert(key, alarm);
            }
        }
    }

    /// Like [`Self::raise`], but a further incident or another cause makes a listed alarm new again, even a shelved one.
    pub(crate) fn renew(&mut self, key: AlarmKey, entry: EntryNo, at: Timestamp, mut detail: String) {
        let is_news = |known: &&Alarm| key.is_incident() || (key.has_many_causes() && !known.detail.contains(&detail));
        let Some(known) = self.0.get(&key).filter(is_news) else {
            return self.raise(key, entry, at, detail);
        };
        let earlier = &known.detail;
        if earlier.contains(&detail) {
            detail.clone_from(earlier);
        } else if key.is_incident() || known.returned_at.is_none() {
            let mut starts = earlier.char_indices().map(|(start, _)| start);
            let start = starts.find(|start| earlier.len() - start <= EARLIER_MAX).unwrap_or(0);
            let gap = if start > 0 { "(more in the log) ..." } else { "" };
            detail = format!("{detail}. Earlier: {gap}{}", &earlier[start..]);
        }
        let alarm = Alarm {
            entry,
            raised_at: at,
            detail,
            times: known.times.saturating_add(1),
            returned_at: None,
            acknowledged: None,
            shelved: None,
        };
        self.0.insert(key, alarm);
    }

    /// The cause is gone.
    pub(crate) fn clear(&mut self, key: &AlarmKey, at: Timestamp) {
        // These need no answer once the container is dealt with, and would otherwise fill the list.
        if matches!(
            key,
            AlarmKey::Manifest(_) | AlarmKey::Storage(_) | AlarmKey::ImageReview(_)
        ) {
            return self.forget(key);
        }
        if let Some(known) = self.0.get_mut(key) {
            match known.acknowledged {
                Some(_) => drop(self.0.remove(key)),
                None => known.returned_at = known.returned_at.or(Some(at)),
            }
        }
    }

    /// Somebody has seen to it.
    pub(crate) fn acknowledge(&mut self, key: &AlarmKey, response: Response) {
        if let Some(known) = self.0.get_mut(key) {
            // What has happened once does not end by itself: there is nothing more to wait for.
            match known.returned_at.is_some() || key.is_incident() {
                true => drop(self.0.remove(key)),
                false => known.acknowledged = Some(response),
            }
        }
    }

    /// Out of sight until a time; in sight again if that is over already.
    pub(crate) fn shelve(&mut self, key: &AlarmKey, until: Timestamp, response: Response) {
        if let Some(known) = self.0.get_mut(key) {
            known.shelved = (until > response.at).then_some((until, response));
        }
    }

    /// The nodes are those of another cluster.
    pub(crate) fn forget_nodes(&mut self) {
        let of_nodes = |key: &AlarmKey| {
            matches!(
                key,
                AlarmKey::Node(_)
                    | AlarmKey::Clock(_)
                    | AlarmKey::Disk(_)
                    | AlarmKey::Archive(_)
                    | AlarmKey::Algorithm(_)
                    | AlarmKey::Revocation(_)
                    | AlarmKey::Store { .. }
            )
        };
        self.0 = std::mem::take(&mut self.0)
            .into_iter()
            .filter(|(key, _)| !of_nodes(key))
            .collect();
    }

    /// There is nothing any more that it could be about.
    pub(crate) fn forget(&mut self, key: &AlarmKey) {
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

    fn raised() -> Alarms {
        let mut alarms = Alarms::default();
        alarms.raise(KEY, EntryNo(4), Timestamp(10), "gone".to_owned());
        alarms
    }

    #[test]
    fn an_alarm_leaves_when_it_is_acknowledged_and_its_cause_is_gone_in_either_order() {
        let mut alarms = raised();
        alarms.acknowledge(&KEY, response(11));
        assert!(alarms.stands(&KEY));
        alarms.clear(&KEY, Timestamp(12));
        assert_eq!(alarms.get(&KEY), None);

        let mut alarms = raised();
        alarms.clear(&KEY, Timestamp(12));
        assert!(!alarms.stands(&KEY) && alarms.get(&KEY).is_some());
        alarms.acknowledge(&KEY, response(13));
        assert_eq!(alarms.get(&KEY), None);
    }

    #[test]
    fn a_cause_that_comes_back_wants_an_answer_again_and_is_counted() {
        let mut alarms = raised();
        alarms.raise(KEY, EntryNo(5), Timestamp(11), "still gone".to_owned());
        assert_eq!(alarms.get(&KEY).unwrap().times, 1);
        alarms.clear(&KEY, Timestamp(12));
        alarms.raise(KEY, EntryNo(6), Timestamp(13), "gone again".to_owned());
        let alarm = alarms.get(&KEY).unwrap();
        assert_eq!((alarm.times, alarm.raised_at), (2, Timestamp(10)));
        assert!(alarms.stands(&KEY));
    }

    #[test]
    fn a_shelved_alarm_is_out_of_sight_until_its_time_and_not_after_it() {
        let mut alarms = raised();
        alarms.shelve(&KEY, Timestamp(20), response(11));
        let alarm = alarms.get(&KEY).unwrap();
        assert!(alarm.is_shelved(Timestamp(19)) && !alarm.is_shelved(Timestamp(20)));
        alarms.shelve(&KEY, Timestamp(0), response(12));
        assert!(!alarms.get(&KEY).unwrap().is_shelved(Timestamp(13)));
    }

    #[test]
    fn a_flood_of_causes_keeps_the_first_and_the_last_in_bounded_space() {
        let mut alarms = Alarms::default();
        for n in 0..500 {
            alarms.renew(AlarmKey::Draw, EntryNo(n), Timestamp(n), format!("Schlüssel <{n}>"));
        }
        let Alarm { detail, times, .. } = alarms.get(&AlarmKey::Draw).unwrap();
        assert!(
            detail.starts_with("Schlüssel <499>") && detail.ends_with("Schlüssel <0>"),
            "{detail}"
        );
        assert!(*times == 500 && detail.len() < EARLIER_MAX + 100);
    }

    #[test]
    fn an_alarm_reads_back_from_its_name() {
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
