//! Decodes a run's reference log and replays it into a ledger for the invariant checkers.

use std::collections::{BTreeMap, VecDeque};

use portcullis_domain::codec::from_bytes;
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::fusion::FusionRule;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_ledger::Ledger;
use portcullis_ledger::audit::{Audit, AuditViolation};
use std::sync::Arc;

use super::Evidence;

/// The decoded decision log.
#[derive(Debug, Clone, Default)]
pub struct DecodedLog {
    /// The exact bytes, by entry.
    pub bytes: Vec<Vec<u8>>,
    /// The decoded leaves with their entry numbers, in ascending order.
    pub leaves: Vec<(u64, Leaf)>,
    /// Entries that could not be decoded, with the error.
    pub unreadable: Vec<(u64, String)>,
    /// Entries by source and request id.
    pub by_request: BTreeMap<(String, String), Vec<u64>>,
    /// Entries that violate an invariant.
    pub breaches: Vec<AuditViolation>,
}

impl DecodedLog {
    /// Decodes the reference log, which is the longest log of any node. Among equally long logs, it is the log that
    /// most nodes have. The replica agreement invariant (P6) requires the other logs to be prefixes of it.
    pub fn from_evidence(evidence: &Evidence) -> Self {
        let mut log = Self {
            bytes: evidence.reference_log().to_vec(),
            ..Self::default()
        };
        let mut audit = Audit::default();
        for (entry, bytes) in (0..).zip(&log.bytes) {
            match from_bytes::<Leaf>(bytes) {
                Ok(leaf) => {
                    if let Actor::External { source, request, .. } = &leaf.actor {
                        let id = (source.as_str().to_owned(), request.as_str().to_owned());
                        log.by_request.entry(id).or_default().push(entry);
                    }
                    audit.check_entry(entry, &leaf);
                    log.leaves.push((entry, leaf));
                }
                Err(error) => log.unreadable.push((entry, error.to_string())),
            }
        }
        log.breaches = audit.violations().to_vec();
        log
    }

    /// Returns the leaf at `entry`, if it exists and could be decoded.
    pub fn leaf(&self, entry: u64) -> Option<&Leaf> {
        let index = self.leaves.binary_search_by_key(&entry, |(entry, _)| *entry).ok()?;
        self.leaves.get(index).map(|(_, leaf)| leaf)
    }

    /// Returns the inspection and leaf at `entry` if the entry is a conclusion, that is, the verdict on an inspection.
    /// An order to a lane's barrier may cite such an entry as its justification.
    pub fn conclusion(&self, entry: u64) -> Option<(InspectionNo, &Leaf)> {
        let leaf = self.leaf(entry)?;
        match &leaf.event {
            Event::Concluded { inspection, .. } => Some((*inspection, leaf)),
            _ => None,
        }
    }
}

/// A conclusion and all its inputs, reconstructed from the log alone.
#[derive(Debug, Clone)]
pub struct ConclusionInputs {
    /// The conclusion's log entry.
    pub entry: u64,
    /// The state of the inspection just before the conclusion.
    pub case: Arc<Inspection>,
    /// The policy that the conclusion cites, if the log contains it.
    pub policy: Option<Arc<Policy>>,
    /// The policy that should have decided: the active policy or a canary.
    pub active: Option<Digest>,
    /// The tier (such as release or review) that the active policy would assign to the recorded evidence for the
    /// nuclear threat. Computed only if a different policy, such as a canary, decided; otherwise `Tier::Release`.
    pub nuclear: Tier,
    /// The rule for combining evidence into a verdict. It depends on the cluster version that was active.
    pub rule: FusionRule,
    /// The drift charts that were in alarm.
    pub adrift: Vec<ChartKey>,
}

/// The result of rebuilding the ledger from the leaves alone, as an auditor would.
#[derive(Debug, Default)]
pub struct LogReplay {
    /// The final state.
    pub ledger: Ledger,
    /// The root for each log size, starting with the empty log.
    pub roots: Vec<Digest>,
    /// The conclusions of existing inspections.
    pub judged: Vec<ConclusionInputs>,
    /// The entry and inspection number of each conclusion whose inspection does not exist.
    pub unfounded: Vec<(u64, InspectionNo)>,
    /// Drift alarms and rollbacks that do not follow from the preceding entry, as entry and description.
    pub false_alarms: Vec<(u64, &'static str)>,
    /// The entry and inspection number of each selection that cannot be reproduced from its logged inputs.
    pub underived: Vec<(u64, InspectionNo)>,
    /// Inspections whose release should have been revoked: after a command, they were still marked as released although
    /// the container was not allowed to leave. The value is the first entry at which this was seen.
    pub unrevoked: BTreeMap<InspectionNo, u64>,
    /// The stage of each inspection after each command that changed it, keyed by inspection number and command number.
    pub stages: BTreeMap<(u64, u64), &'static str>,
}

impl LogReplay {
    /// Replays the log. Undecodable entries are skipped, which makes all later results unreliable.
    pub fn from_log(log: &DecodedLog) -> Self {
        let mut replayed = Self::default();
        replayed.roots.push(replayed.ledger.log().root());
        let mut expected_alarms = VecDeque::new();
        let mut stages_without_departure = BTreeMap::new();
        let (mut last_checked_command, mut sender) = (CommandNo(0), &Actor::Cluster);
        for (entry, leaf) in &log.leaves {
            match (&leaf.event, expected_alarms.pop_front()) {
                (Event::DriftAlarmed { alarm }, Some(expected)) if *alarm == expected => {}
                (Event::DriftAlarmed { .. }, Some(_)) => replayed
                    .false_alarms
                    .push((*entry, "differs from the alarm that the charts raise")),
                (Event::DriftAlarmed { .. }, None) => {
                    replayed.false_alarms.push((*entry, "is an alarm that no chart raises"))
                }
                (_, Some(_)) => {
                    expected_alarms.clear();
                    replayed
                        .false_alarms
                        .push((*entry, "appears where a drift alarm was expected"));
                }
                (_, None) => {}
            }
            let ends_rollout = matches!(
                leaf.event,
                Event::CanaryRolledBack { .. } | Event::RolloutStopped { .. }
            );
            let rollback = (ends_rollout && leaf.actor == Actor::Cluster).then_some(&leaf.event);
            if !matches!(leaf.event, Event::DriftAlarmed { .. }) && replayed.ledger.rollback_due().as_ref() != rollback
            {
                let reason = "disagrees with the hold rate of the canary about its rollback";
                replayed.false_alarms.push((*entry, reason));
            }
            if let Event::Concluded { inspection, policy, .. } | Event::Observed { inspection, policy, .. } =
                &leaf.event
            {
                match replayed.ledger.inspection(*inspection) {
                    Some(case) => replayed.judged.push(ConclusionInputs {
                        entry: *entry,
                        case: Arc::new(case.with_evidence_for_policy(*policy).into_owned()),
                        nuclear: active_policy_nuclear_tier(&replayed.ledger, case, leaf, policy),
                        policy: replayed.ledger.policy_by_digest(policy).cloned(),
                        active: ledger_at_leaf_time(&replayed.ledger, leaf)
                            .deciding_policy(case)
                            .map(|(digest, _)| digest),
                        rule: replayed.ledger.fusion_rule(),
                        adrift: replayed.ledger.drift_charts().drifting(),
                    }),
                    None => replayed.unfounded.push((*entry, *inspection)),
                }
            }
            if let Event::Selected { inspection, .. } = &leaf.event
                && leaf.actor == Actor::Cluster
                && recompute_selection(&replayed.ledger, leaf).as_ref() != Some(&leaf.event)
            {
                replayed.underived.push((*entry, *inspection));
            }
            stages_without_departure.extend(match leaf.event {
                Event::Withdrawn { inspection, .. } => Some((inspection, "withdrawn")),
                Event::VisitClosed {
                    inspection, cleared, ..
                } if !cleared => Some((inspection, "closed")),
                _ => None,
            });
            let number = leaf.number.0;
            let affected = leaf.event.subjects().inspections;
            expected_alarms.extend(replayed.ledger.replay(leaf.clone()));
            replayed.roots.push(replayed.ledger.log().root());
            for inspection_no in affected {
                let final_stage = stages_without_departure
                    .get(&inspection_no)
                    .copied()
                    .unwrap_or("departed");
                let open = replayed.ledger.inspection(inspection_no);
                let stage = open.map_or(final_stage, |case| case.stage.as_str());
                replayed.stages.insert((inspection_no.0, number), stage);
            }
            if leaf.actor != Actor::Cluster {
                sender = &leaf.actor;
            }
            // All entries of a command share a timestamp, and its follow-up entries are attributed to the cluster.
            let is_same_command = |next: &Leaf| next.at == leaf.at && [sender, &Actor::Cluster].contains(&&next.actor);
            if !log.leaf(entry + 1).is_some_and(is_same_command) {
                replayed.check_releases(std::mem::replace(&mut last_checked_command, leaf.number), *entry);
            }
        }
        replayed
    }

    fn check_releases(&mut self, since: CommandNo, entry: u64) {
        for case in self.ledger.changed_since(since) {
            if case.stage == Stage::Released && !self.ledger.may_leave(case) {
                self.unrevoked.entry(case.no).or_insert(entry);
            }
        }
    }
}

/// Returns `before` with its clock advanced to the leaf's time. To do so, it replays a `DrillMarked` event, which
/// advances the clock and has no other effect.
fn ledger_at_leaf_time(before: &Ledger, leaf: &Leaf) -> Ledger {
    let mut ledger = before.clone();
    ledger.replay(Leaf {
        event: Event::DrillMarked { mark: 0 },
        ..leaf.clone()
    });
    ledger
}

fn active_policy_nuclear_tier(before: &Ledger, case: &Inspection, leaf: &Leaf, decided_by: &Digest) -> Tier {
    match before.policy() {
        Some((digest, active)) if digest != *decided_by => {
            case.nuclear_tier(&ledger_at_leaf_time(before, leaf).compute_verdict(case, active))
        }
        _ => Tier::Release,
    }
}

/// Recomputes a leaf's selection from its logged inputs and the preceding ledger state.
fn recompute_selection(before: &Ledger, leaf: &Leaf) -> Option<Event> {
    let Event::Selected {
        inspection, selection, ..
    } = &leaf.event
    else {
        return None;
    };
    // Rules and due times depend on the leaf's time.
    let ledger = ledger_at_leaf_time(before, leaf);
    ledger
        .selection_for(ledger.inspection(*inspection)?, &selection.inputs())
        .ok()?
}
