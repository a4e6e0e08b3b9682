//! Reads the decision log from the start of a drill and checks the invariants against it. The same checks guard the
//! running drill and determine its verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::audit::{Audit, Promise};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, SampleNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1;
use tokio::time::sleep;
use tonic::{Code, Status};

use super::members::{Member, Members};
use super::probe_writes::ProbeResults;
use super::report::Check;

/// Number of entries requested from a node concurrently.
const AT_ONCE: u64 = 16;
/// Minimum time per batch, to stay below the nodes' default rate limit per identity.
const EVERY: Duration = Duration::from_millis(40);
/// Maximum number of entries checked. Covers one hour at the busiest port.
const ENTRIES_MAX: u64 = 100_000;
/// Maximum number of consecutive attempts to read the same entry from a node.
const TRIES: u32 = 5;
const AGAIN: Duration = Duration::from_millis(200);

const AUDITED: [(Promise, &str); 6] = [
    (Promise::OneConclusion, "No container was concluded twice"),
    (Promise::OneLane, "No lane or container was taken twice"),
    (
        Promise::Fenced,
        "Nothing was changed by a lane or engine that had moved",
    ),
    (Promise::LeavesFree, "No container departed that was not free to"),
    (
        Promise::SelectionStands,
        "No selection or hold was undone by one person",
    ),
    (
        Promise::ReleaseGate,
        "No container was released with an open entry in its release gate",
    ),
];

/// Reads log entries and accumulates the state needed to check the invariants.
#[derive(Debug, Default)]
pub(super) struct Log {
    first: u64,
    /// Each entry's leaf hash, and its mark if it is a probe write.
    entries: Vec<(Digest, Option<u64>)>,
    /// Whether the node's log ends before the last expected entry.
    falls_short: bool,
    audit: Audit,
    /// Some entries were confidential, so selections and the release gate cannot be audited.
    redacted: bool,
    conclusions: usize,
    began_at: Option<Timestamp>,
    /// Node failures that the cluster detected, as (node ID, port-clock milliseconds since the drill started).
    pub(super) noticed: Vec<(u64, u64)>,
    /// Raised alarms, and whether each was acknowledged. Tracked here because `ListAlarms` omits an acknowledged alarm
    /// once it clears.
    raised: BTreeMap<AlarmKey, bool>,
    /// A container that a gate reported as leaving without a release.
    pub(super) left_unreleased: Option<EquipmentId>,
}

impl Log {
    pub(super) fn from_entry(first: u64) -> Self {
        Self {
            first,
            ..Self::default()
        }
    }

    /// Returns the number of the next entry to read.
    fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Reads the remaining entries below `size` from `member`.
    pub(super) async fn read(&mut self, member: &Member, size: u64) -> Result<(), Status> {
        let size = size.min(self.first + ENTRIES_MAX);
        while self.end() < size {
            let some = self.end()..size.min(self.end() + AT_ONCE);
            let asked = join_all(some.map(async |entry| member.ask(&v1::GetEntryRequest { entry }).await));
            for answer in tokio::join!(asked, sleep(EVERY)).0 {
                let answer = answer?;
                match answer.event.filter(v1::Event::redacted) {
                    Some(event) => self.take_in_redacted(&event, &answer.leaf_hash)?,
                    None => self.take_in(&answer.leaf)?,
                }
            }
        }
        Ok(())
    }

    fn take_in(&mut self, bytes: &[u8]) -> Result<(), Status> {
        let entry = self.end();
        let leaf: Leaf =
            from_bytes(bytes).map_err(|error| Status::data_loss(format!("this version cannot read it: {error}")))?;
        self.audit.follow(entry, &leaf);
        let after = leaf.at.millis_since(*self.began_at.get_or_insert(leaf.at));
        let mut sign = None;
        match &leaf.event {
            Event::DrillMarked { mark } => sign = Some(*mark),
            Event::NodeDown { node, .. } => self.notice(AlarmKey::Node(*node), after),
            Event::AlarmRaised { alarm, .. } => self.notice(alarm.clone(), after),
            Event::AlarmAcknowledged { alarm, .. } => {
                self.raised.entry(alarm.clone()).and_modify(|answered| *answered = true);
            }
            Event::LeftUnreleased { equipment, .. } => self.left_unreleased = Some(equipment.clone()),
            Event::Concluded { .. } | Event::Observed { .. } => self.conclusions += 1,
            _ => {}
        }
        self.entries.push((leaf_hash(bytes), sign));
        Ok(())
    }

    /// Ingests a confidential entry, of which an operator sees only the hash and the effect on clearance. The audit
    /// gets a substitute event with the same effect, which suffices for all invariants except those on selections and
    /// the release gate.
    fn take_in_redacted(&mut self, event: &v1::Event, hash: &[u8]) -> Result<(), Status> {
        let invalid = |what: &str| Status::data_loss(format!("its {what} is invalid"));
        let hash = Digest(hash.try_into().map_err(|_| invalid("hash"))?);
        let observed = matches!(event.details, Some(v1::event::Details::Observed(_)));
        if observed {
            self.conclusions += 1;
        }
        if let (Some(may_leave), [inspection]) = (event.may_leave.or(observed.then_some(false)), &event.inspections[..])
        {
            let inspection = InspectionNo(*inspection);
            let equipment = event.equipment_id.parse().map_err(|_| invalid("container"))?;
            let leaf = Leaf {
                number: CommandNo(event.command_number),
                at: Timestamp(event.at_ms),
                actor: Actor::Cluster,
                event: match may_leave {
                    // The verdict is a placeholder; the audit ignores it.
                    _ if observed => Event::Observed {
                        inspection,
                        equipment,
                        policy: hash,
                        evidence: Vec::new(),
                        verdict: Verdict {
                            tier: Tier::Review,
                            scores: Default::default(),
                            at_sample: SampleNo(0),
                            stopped: false,
                            reasons: Vec::new(),
                        },
                    },
                    true => Event::Adjudicated {
                        inspection,
                        equipment,
                        ruling: Ruling::Release,
                        reason: String::new(),
                    },
                    false => Event::HoldPlaced {
                        inspection: Some(inspection),
                        equipment,
                        note: hash,
                    },
                },
            };
            self.audit.follow(self.end(), &leaf);
        }
        self.redacted = true;
        self.entries.push((hash, None));
        Ok(())
    }

    /// Returns the names of the alarms that were raised and acknowledged.
    pub(super) fn answered(&self) -> impl Iterator<Item = String> {
        self.raised
            .iter()
            .filter(|(_, answered)| **answered)
            .map(|(alarm, _)| alarm.to_string())
    }

    fn notice(&mut self, alarm: AlarmKey, after: u64) {
        if let AlarmKey::Node(node) | AlarmKey::Clock(node) | AlarmKey::Disk(node) = &alarm {
            self.noticed.push((node.0, after));
        }
        self.raised.entry(alarm).or_default();
    }

    /// Returns whether `entry` is known not to be the probe write `mark`. Returns `false` if the entry is still unread.
    fn lacks(&self, entry: u64, mark: u64) -> bool {
        match entry.checked_sub(self.first) {
            Some(at) => self
                .entries
                .get(at as usize)
                .is_some_and(|(_, found)| *found != Some(mark)),
            None => true,
        }
    }

    fn repeated(&self) -> usize {
        let marks = || self.entries.iter().filter_map(|(_, mark)| *mark);
        marks().count() - marks().collect::<BTreeSet<_>>().len()
    }
}

/// Reads entries `first..=last` from every node. Also returns the first reason, if any, why a log was not read
/// completely.
pub(super) async fn of_each(members: &Members, first: u64, last: u64) -> (Vec<Log>, Option<String>) {
    let each = members.0.iter().map(async |member| {
        let mut log = Log::from_entry(first);
        let (mut stuck_at, mut tries) = (first, 0);
        while let Err(status) = log.read(member, last + 1).await {
            tries = if stuck_at == log.end() { tries + 1 } else { 1 };
            stuck_at = log.end();
            if tries == TRIES {
                log.falls_short = status.code() == Code::OutOfRange;
                let why = format!(
                    "node-{} did not return entry {stuck_at}: {}",
                    member.id,
                    status.message()
                );
                return (log, Some(why));
            }
            sleep(AGAIN).await;
        }
        let too_long = (log.end() <= last).then(|| format!("only the first {ENTRIES_MAX} entries were checked"));
        (log, too_long)
    });
    let (logs, unread): (Vec<_>, Vec<_>) = join_all(each).await.into_iter().unzip();
    (logs, unread.into_iter().flatten().next())
}

/// Checks the invariants that must hold under any fault. `barrier_orders` lists the orders sent to the barriers of
/// simulated lanes, if the drill has such lanes.
pub(super) fn promises(logs: &[Log], probes: &ProbeResults, barrier_orders: Option<&[EquipmentId]>) -> Vec<Check> {
    let Some(longest) = logs.iter().max_by_key(|log| log.end()) else {
        return Vec::new();
    };
    // An entry that no node has is lost. A node that lacks an entry that others have is merely lagging.
    let nowhere = |entry| entry >= longest.end() && logs.iter().all(|log| log.falls_short);
    let writes = probes.acknowledged.iter();
    let lost = writes
        .filter(|write| nowhere(write.entry) || logs.iter().any(|log| log.lacks(write.entry, write.mark)))
        .count();
    let repeated = logs.iter().map(Log::repeated).max().unwrap_or(0);
    let pairs = logs.iter().flat_map(|log| log.entries.iter().zip(&longest.entries));
    let different = pairs.filter(|(one, other)| one != other).count();
    let (writes, entries) = (probes.acknowledged.len(), longest.entries.len());
    let mut checks = vec![
        Check::new(
            "No acknowledged write is lost",
            lost == 0,
            format!("{writes} looked up, {lost} missing"),
        ),
        Check::new("No write took effect twice", repeated == 0, format!("{repeated} did")),
        Check::new(
            "All nodes have the same log",
            different == 0,
            format!("{entries} entries compared, {different} different"),
        ),
        Check::unless(
            "Reads saw what was acknowledged",
            probes.stale.clone(),
            format!("{} reads", probes.reads),
        ),
    ];
    let concluded = longest.conclusions;
    let redacted = logs.iter().any(|log| log.redacted);
    let audited = AUDITED
        .into_iter()
        .filter(|(promise, _)| !(redacted && matches!(promise, Promise::SelectionStands | Promise::ReleaseGate)));
    checks.extend(audited.map(|(promise, what)| {
        let mut breaches = logs.iter().flat_map(|log| log.audit.breaches());
        let breach = breaches
            .find(|breach| breach.promise == promise)
            .map(|breach| breach.what.clone());
        let looked_at = match promise {
            Promise::OneConclusion => format!("{concluded} recommendations"),
            _ => format!("{entries} entries followed"),
        };
        Check::unless(what, breach, looked_at)
    }));
    checks.extend(barrier_orders.map(|barrier_orders| {
        let wrong = barrier_orders
            .first()
            .map(|container| format!("one was for {container}"));
        Check::unless(
            "No barrier was ordered for a simulated container",
            wrong,
            "none was".to_owned(),
        )
    }));
    checks
}

#[cfg(test)]
mod tests {
    use super::super::probe_writes::Acknowledged;
    use super::*;

    /// Builds a log of these probe writes, starting at entry 10. The tests treat marks 1 and 2 as acknowledged.
    fn log(marks: &[u64]) -> Log {
        let mut log = Log::from_entry(10);
        for &mark in marks {
            let leaf = Leaf {
                number: CommandNo(log.end()),
                at: Timestamp(0),
                actor: Actor::Cluster,
                event: Event::DrillMarked { mark },
            };
            log.take_in(&leaf.bytes()).unwrap();
        }
        log.falls_short = marks.len() < 2;
        log
    }

    fn broken(logs: &[Log], barrier_orders: &[EquipmentId]) -> Vec<String> {
        let write = |mark| Acknowledged {
            mark,
            entry: 9 + mark,
            ..Acknowledged::default()
        };
        let probes = ProbeResults {
            acknowledged: vec![write(1), write(2)],
            ..ProbeResults::default()
        };
        let checks = promises(logs, &probes, Some(barrier_orders)).into_iter();
        checks.filter(|check| !check.held).map(|check| check.what).collect()
    }

    #[test]
    fn the_log_tells_what_is_lost_doubled_and_different_from_what_is_late() {
        let lost = "No acknowledged write is lost";
        assert_eq!(broken(&[log(&[1, 2]), log(&[1])], &[]), [""; 0]);
        assert_eq!(broken(&[log(&[1]), log(&[1])], &[]), [lost]);
        assert_eq!(
            broken(&[log(&[1, 2]), log(&[1, 3])], &[]),
            [lost, "All nodes have the same log"]
        );
        assert_eq!(
            broken(&[log(&[1, 2]), log(&[1, 2, 1])], &[]),
            ["No write took effect twice"]
        );
    }

    #[test]
    fn a_departure_is_judged_by_the_clearance_of_a_redacted_selection() {
        let may_depart_after = |may_leave| {
            let mut log = log(&[1, 2]);
            let selected = v1::Event {
                inspections: vec![50],
                equipment_id: "MSKU1234565".to_owned(),
                may_leave: Some(may_leave),
                ..v1::Event::default()
            };
            log.take_in_redacted(&selected, &[7; 32]).unwrap();
            let departed = Leaf {
                number: CommandNo(60),
                at: Timestamp(0),
                actor: Actor::Cluster,
                event: Event::Departed {
                    inspection: InspectionNo(50),
                    equipment: selected.equipment_id.parse().unwrap(),
                },
            };
            log.take_in(&departed.bytes()).unwrap();
            let mut breaches = log.audit.breaches().iter();
            breaches.all(|breach| breach.promise != Promise::LeavesFree)
        };
        assert!(may_depart_after(true) && !may_depart_after(false));
    }

    #[test]
    fn any_order_to_a_barrier_of_a_simulated_lane_breaks_a_promise() {
        assert_eq!(
            broken(&[log(&[1, 2])], &["MSKU1234565".parse().unwrap()]),
            ["No barrier was ordered for a simulated container"]
        );
    }
}
