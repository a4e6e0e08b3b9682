//! Reads the decision log from the start of a drill and checks the invariants against it. The checks run during the
//! drill, to abort it on a violation, and again at the end, to determine its verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, SampleNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::policy::Tier;
use portcullis_ledger::audit::{Audit, AuditInvariant};
use portcullis_proto::v1;
use tokio::time::sleep;
use tonic::{Code, Status};

use super::members::{Member, Members};
use super::probe_writes::ProbeResults;
use super::report::Check;

/// Number of entries requested from a node concurrently.
const BATCH_SIZE: u64 = 16;
/// Minimum time per batch, to stay below the nodes' default rate limit per identity.
const BATCH_INTERVAL: Duration = Duration::from_millis(40);
/// Maximum number of entries checked. Covers one hour at the busiest port.
const ENTRIES_MAX: u64 = 100_000;
/// Maximum number of consecutive attempts to read the same entry from a node.
const MAX_ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(200);

const AUDITED_INVARIANTS: [(AuditInvariant, &str); 6] = [
    (AuditInvariant::OneConclusion, "No container was concluded twice"),
    (AuditInvariant::OneLane, "No lane or container was taken twice"),
    (
        AuditInvariant::Fenced,
        "Nothing was changed by a lane or engine that had moved",
    ),
    (AuditInvariant::LeavesFree, "No container departed that was not free to"),
    (
        AuditInvariant::SelectionStands,
        "No selection or hold was undone by one person",
    ),
    (
        AuditInvariant::ReleaseGate,
        "No container was released with an open entry in its release gate",
    ),
];

/// Reads log entries and accumulates the state needed to check the invariants.
#[derive(Debug, Default)]
pub(super) struct LogReader {
    first_entry: u64,
    /// Each entry's leaf hash, and its mark (the unique ID of a probe write) if it has one.
    entries: Vec<(Digest, Option<u64>)>,
    /// Whether the node's log ends before the last expected entry.
    truncated: bool,
    audit: Audit,
    /// Whether any entry was confidential. If so, the invariants on selections and on release conditions (the release
    /// gate) cannot be checked.
    redacted: bool,
    conclusions: usize,
    began_at: Option<Timestamp>,
    /// Node failures that the cluster detected, as (node ID, port-clock milliseconds since the drill started).
    pub(super) detected_failures: Vec<(u64, u64)>,
    /// Raised alarms, and whether each was acknowledged. Tracked here because `ListAlarms` omits an acknowledged alarm
    /// once it clears.
    raised_alarms: BTreeMap<AlarmKey, bool>,
    /// A container that a gate reported as leaving without a release.
    pub(super) left_unreleased: Option<EquipmentId>,
}

impl LogReader {
    pub(super) fn from_entry(first_entry: u64) -> Self {
        Self {
            first_entry,
            ..Self::default()
        }
    }

    /// Returns the number of the next entry to read.
    fn next_entry(&self) -> u64 {
        self.first_entry + self.entries.len() as u64
    }

    /// Reads the remaining entries below `size` from `member`.
    pub(super) async fn read(&mut self, member: &Member, size: u64) -> Result<(), Status> {
        let size = size.min(self.first_entry + ENTRIES_MAX);
        while self.next_entry() < size {
            let batch = self.next_entry()..size.min(self.next_entry() + BATCH_SIZE);
            let requests = join_all(batch.map(async |entry| member.call(&v1::GetEntryRequest { entry }).await));
            for response in tokio::join!(requests, sleep(BATCH_INTERVAL)).0 {
                let response = response?;
                match response.event.filter(v1::Event::redacted) {
                    Some(event) => self.ingest_redacted(&event, &response.leaf_hash)?,
                    None => self.ingest(&response.leaf)?,
                }
            }
        }
        Ok(())
    }

    fn ingest(&mut self, bytes: &[u8]) -> Result<(), Status> {
        let entry = self.next_entry();
        let leaf: Leaf =
            from_bytes(bytes).map_err(|error| Status::data_loss(format!("this version cannot read it: {error}")))?;
        self.audit.check_entry(entry, &leaf);
        let elapsed_ms = leaf.at.millis_since(*self.began_at.get_or_insert(leaf.at));
        let mut probe_mark = None;
        match &leaf.event {
            Event::DrillMarked { mark } => probe_mark = Some(*mark),
            Event::NodeDown { node, .. } => self.record_alarm(AlarmKey::Node(*node), elapsed_ms),
            Event::AlarmRaised { alarm, .. } => self.record_alarm(alarm.clone(), elapsed_ms),
            Event::AlarmAcknowledged { alarm, .. } => {
                self.raised_alarms
                    .entry(alarm.clone())
                    .and_modify(|acknowledged| *acknowledged = true);
            }
            Event::LeftUnreleased { equipment, .. } => self.left_unreleased = Some(equipment.clone()),
            Event::Concluded { .. } | Event::Observed { .. } => self.conclusions += 1,
            _ => {}
        }
        self.entries.push((leaf_hash(bytes), probe_mark));
        Ok(())
    }

    /// Ingests a confidential entry, of which an operator sees only the hash and the effect on clearance. The audit
    /// gets a substitute event with the same effect, which suffices for all invariants except those on selections and
    /// the release gate.
    fn ingest_redacted(&mut self, event: &v1::Event, hash: &[u8]) -> Result<(), Status> {
        let invalid = |field: &str| Status::data_loss(format!("its {field} is invalid"));
        let hash = Digest(hash.try_into().map_err(|_| invalid("hash"))?);
        // `Observed` is the result of a scan on an observe-only lane, which does not decide the container.
        let is_observe_only_result = matches!(event.details, Some(v1::event::Details::Observed(_)));
        if is_observe_only_result {
            self.conclusions += 1;
        }
        if let (Some(may_leave), [inspection]) = (
            event.may_leave.or(is_observe_only_result.then_some(false)),
            &event.inspections[..],
        ) {
            let inspection = InspectionNo(*inspection);
            let equipment = event.equipment_id.parse().map_err(|_| invalid("container"))?;
            let leaf = Leaf {
                number: CommandNo(event.command_number),
                at: Timestamp(event.at_ms),
                actor: Actor::Cluster,
                event: match may_leave {
                    // The verdict is a placeholder; the audit ignores it.
                    _ if is_observe_only_result => Event::Observed {
                        inspection,
                        equipment,
                        policy: hash,
                        evidence: Vec::new(),
                        verdict: Verdict {
                            tier: Tier::Review,
                            scores: Default::default(),
                            at_sample: SampleNo(0),
                            gaps: Vec::new(),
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
                salt: None,
            };
            self.audit.check_entry(self.next_entry(), &leaf);
        }
        self.redacted = true;
        self.entries.push((hash, None));
        Ok(())
    }

    /// Returns the names of the alarms that were raised and acknowledged.
    pub(super) fn acknowledged_alarms(&self) -> impl Iterator<Item = String> {
        self.raised_alarms
            .iter()
            .filter(|(_, acknowledged)| **acknowledged)
            .map(|(alarm, _)| alarm.to_string())
    }

    fn record_alarm(&mut self, alarm: AlarmKey, elapsed_ms: u64) {
        if let AlarmKey::Node(node) | AlarmKey::Clock(node) | AlarmKey::Disk(node) = &alarm {
            self.detected_failures.push((node.0, elapsed_ms));
        }
        self.raised_alarms.entry(alarm).or_default();
    }

    /// Returns whether `entry` is known not to be the probe write `mark`. Returns `false` if the entry is still unread.
    fn contradicts_write(&self, entry: u64, mark: u64) -> bool {
        match entry.checked_sub(self.first_entry) {
            Some(index) => self
                .entries
                .get(index as usize)
                .is_some_and(|(_, found)| *found != Some(mark)),
            None => true,
        }
    }

    fn duplicate_writes(&self) -> usize {
        let marks = || self.entries.iter().filter_map(|(_, mark)| *mark);
        marks().count() - marks().collect::<BTreeSet<_>>().len()
    }
}

/// Reads entries `first..=last` from every node. Also returns the first reason, if any, why a log was not read
/// completely.
pub(super) async fn read_from_all_nodes(members: &Members, first: u64, last: u64) -> (Vec<LogReader>, Option<String>) {
    let reads = members.0.iter().map(async |member| {
        let mut log = LogReader::from_entry(first);
        let (mut stuck_at, mut tries) = (first, 0);
        while let Err(status) = log.read(member, last + 1).await {
            tries = if stuck_at == log.next_entry() { tries + 1 } else { 1 };
            stuck_at = log.next_entry();
            if tries == MAX_ATTEMPTS {
                log.truncated = status.code() == Code::OutOfRange;
                let reason = format!(
                    "node-{} did not return entry {stuck_at}: {}",
                    member.id,
                    status.message()
                );
                return (log, Some(reason));
            }
            sleep(RETRY_DELAY).await;
        }
        let too_long = (log.next_entry() <= last).then(|| format!("only the first {ENTRIES_MAX} entries were checked"));
        (log, too_long)
    });
    let (logs, errors): (Vec<_>, Vec<_>) = join_all(reads).await.into_iter().unzip();
    (logs, errors.into_iter().flatten().next())
}

/// Checks the invariants that must hold under any fault. `barrier_orders` lists the orders sent to the barriers of
/// simulated lanes, if the drill has such lanes.
pub(super) fn check_invariants(
    logs: &[LogReader],
    probes: &ProbeResults,
    barrier_orders: Option<&[EquipmentId]>,
) -> Vec<Check> {
    let Some(longest) = logs.iter().max_by_key(|log| log.next_entry()) else {
        return Vec::new();
    };
    // An entry that no node has is lost. A node that lacks an entry that others have is merely lagging.
    let is_on_no_node = |entry| entry >= longest.next_entry() && logs.iter().all(|log| log.truncated);
    let writes = probes.acknowledged.iter();
    let lost = writes
        .filter(|write| {
            is_on_no_node(write.entry) || logs.iter().any(|log| log.contradicts_write(write.entry, write.mark))
        })
        .count();
    let repeated = logs.iter().map(LogReader::duplicate_writes).max().unwrap_or(0);
    let pairs = logs.iter().flat_map(|log| log.entries.iter().zip(&longest.entries));
    let different = pairs.filter(|(actual, reference)| actual != reference).count();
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
        Check::from_violation(
            "Reads saw what was acknowledged",
            probes.stale_read.clone(),
            format!("{} reads", probes.reads),
        ),
    ];
    let concluded = longest.conclusions;
    let redacted = logs.iter().any(|log| log.redacted);
    let audited = AUDITED_INVARIANTS.into_iter().filter(|(invariant, _)| {
        !(redacted && matches!(invariant, AuditInvariant::SelectionStands | AuditInvariant::ReleaseGate))
    });
    checks.extend(audited.map(|(invariant, description)| {
        let mut breaches = logs.iter().flat_map(|log| log.audit.violations());
        // `promise` is the invariant that was violated.
        let breach = breaches
            .find(|breach| breach.promise == invariant)
            .map(|breach| breach.what.clone());
        let coverage = match invariant {
            AuditInvariant::OneConclusion => format!("{concluded} recommendations"),
            _ => format!("{entries} entries followed"),
        };
        Check::from_violation(description, breach, coverage)
    }));
    checks.extend(barrier_orders.map(|barrier_orders| {
        let violation = barrier_orders
            .first()
            .map(|container| format!("one was for {container}"));
        Check::from_violation(
            "No barrier was ordered for a simulated container",
            violation,
            "none was".to_owned(),
        )
    }));
    checks
}

#[cfg(test)]
mod tests {
    use super::super::probe_writes::AcknowledgedWrite;
    use super::*;

    /// Builds a log of these probe writes, starting at entry 10. The tests treat marks 1 and 2 as acknowledged.
    fn log(marks: &[u64]) -> LogReader {
        let mut log = LogReader::from_entry(10);
        for &mark in marks {
            let leaf = Leaf {
                number: CommandNo(log.next_entry()),
                at: Timestamp(0),
                actor: Actor::Cluster,
                event: Event::DrillMarked { mark },
                salt: None,
            };
            log.ingest(&leaf.bytes()).unwrap();
        }
        log.truncated = marks.len() < 2;
        log
    }

    fn violations(logs: &[LogReader], barrier_orders: &[EquipmentId]) -> Vec<String> {
        let write = |mark| AcknowledgedWrite {
            mark,
            entry: 9 + mark,
            ..AcknowledgedWrite::default()
        };
        let probes = ProbeResults {
            acknowledged: vec![write(1), write(2)],
            ..ProbeResults::default()
        };
        let checks = check_invariants(logs, &probes, Some(barrier_orders)).into_iter();
        checks.filter(|check| !check.passed).map(|check| check.what).collect()
    }

    #[test]
    fn detects_lost_duplicate_and_divergent_entries_but_tolerates_lag() {
        let lost = "No acknowledged write is lost";
        assert_eq!(violations(&[log(&[1, 2]), log(&[1])], &[]), [""; 0]);
        assert_eq!(violations(&[log(&[1]), log(&[1])], &[]), [lost]);
        assert_eq!(
            violations(&[log(&[1, 2]), log(&[1, 3])], &[]),
            [lost, "All nodes have the same log"]
        );
        assert_eq!(
            violations(&[log(&[1, 2]), log(&[1, 2, 1])], &[]),
            ["No write took effect twice"]
        );
    }

    #[test]
    fn departure_is_checked_against_redacted_selection() {
        let may_depart_after = |may_leave| {
            let mut log = log(&[1, 2]);
            let selected = v1::Event {
                inspections: vec![50],
                equipment_id: "MSKU1234565".to_owned(),
                may_leave: Some(may_leave),
                ..v1::Event::default()
            };
            log.ingest_redacted(&selected, &[7; 32]).unwrap();
            let departed = Leaf {
                number: CommandNo(60),
                at: Timestamp(0),
                actor: Actor::Cluster,
                event: Event::Departed {
                    inspection: InspectionNo(50),
                    equipment: selected.equipment_id.parse().unwrap(),
                },
                salt: None,
            };
            log.ingest(&departed.bytes()).unwrap();
            let mut breaches = log.audit.violations().iter();
            breaches.all(|breach| breach.promise != AuditInvariant::LeavesFree)
        };
        assert!(may_depart_after(true) && !may_depart_after(false));
    }

    #[test]
    fn barrier_order_on_simulated_lane_violates_invariant() {
        assert_eq!(
            violations(&[log(&[1, 2])], &["MSKU1234565".parse().unwrap()]),
            ["No barrier was ordered for a simulated container"]
        );
    }
}
