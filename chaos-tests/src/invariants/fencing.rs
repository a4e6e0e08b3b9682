//! Invariant P5: fencing. A placement assigns an actor to a node under an epoch, and an actor that has lost its
//! placement changes nothing. Every entry that an actor writes carries the epoch of the placement that is current at
//! that point in the log. A device never obeys a barrier order after it has seen a newer order.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Epoch, InspectionNo};
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::audit::AuditInvariant;

use super::{DecodedLog, Evidence, Violations};

pub(super) fn check(evidence: &Evidence, log: &DecodedLog) -> Violations {
    let mut violations = Violations::from_audit("P5", log, AuditInvariant::Fenced);
    let placed = log.leaves.iter().filter_map(|(_, leaf)| match &leaf.event {
        Event::Placed { key, epoch, .. } => Some((key.clone(), *epoch)),
        _ => None,
    });
    let epochs = placed.collect();
    check_barrier_orders(evidence, log, &epochs, &mut violations);
    violations
}

fn check_barrier_orders(
    evidence: &Evidence,
    log: &DecodedLog,
    epochs: &BTreeSet<(ActorKey, Epoch)>,
    violations: &mut Violations,
) {
    let mut newest: BTreeMap<_, (Epoch, u64)> = BTreeMap::new();
    for order in &evidence.history.orders {
        let description = format!(
            "{} was ordered at {:?} to {} for {} ({}) under {} by entry {}",
            order.device,
            order.given.at,
            if order.open { "open" } else { "keep shut" },
            order.equipment,
            order.inspection,
            order.epoch,
            order.entry
        );
        if !epochs.contains(&(ActorKey::Lane(order.lane), order.epoch)) {
            violations.add(format!("{description}, a placement that {} never had", order.lane));
        }
        let is_cause = |leaf: &Leaf| can_cause_order(&leaf.event, order.inspection);
        match log.conclusion(order.entry.0) {
            Some((inspection, _)) if inspection == order.inspection => {}
            None if log.leaf(order.entry.0).is_some_and(is_cause) => {}
            _ => violations.add(format!("{description}, which does not conclude that inspection")),
        }
        let position = (order.epoch, order.entry.0);
        let newest = newest.entry(&order.device).or_insert(position);
        if order.obeyed && position < *newest {
            violations.add(format!("{description}, and obeyed it after {newest:?}"));
        }
        *newest = (*newest).max(position);
    }
}

/// Besides a conclusion, an order follows a change of the container's clearance, or a repeat pass, which is logged as a scan.
fn can_cause_order(event: &Event, inspection: InspectionNo) -> bool {
    (event.clearance_change().is_some() || matches!(event, Event::ScanRecorded { .. }))
        && event.subjects().inspections == [inspection]
}

#[cfg(test)]
mod tests {
    use super::super::fixture;
    use super::*;
    use portcullis_domain::id::NodeId;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(evidence, &DecodedLog::from_evidence(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_entry_without_a_live_placement() {
        let mut run = fixture::clean_run();
        let down = Event::NodeDown {
            node: NodeId(1),
            boot: portcullis_domain::id::BootId(1),
            aborted: Vec::new(),
        };
        // Declare the node down before any of its actors' entries.
        fixture::insert_event(&mut run, fixture::first_announcement_entry(), down);
        assert!(run_check(&run)[0].contains("and over"), "{:?}", run_check(&run));
        let mut run = fixture::clean_run();
        for log in run.logs.values_mut() {
            log.retain(|bytes| !fixture::is_placement(bytes));
        }
        assert!(run_check(&run)[0].contains("which has no home"));
    }

    #[test]
    fn detects_placement_with_a_stale_epoch() {
        let run = fixture::run_with_events(vec![Event::Placed {
            key: ActorKey::Lane(portcullis_domain::id::LaneId(1)),
            epoch: Epoch(1),
            node: NodeId(1),
            boot: portcullis_domain::id::BootId(1),
            aborted: Vec::new(),
        }]);
        assert!(run_check(&run)[0].contains("places lane/1 under"));
    }

    #[test]
    fn detects_invalid_or_stale_barrier_orders() {
        let mut run = fixture::clean_run();
        run.history.orders[0].epoch = Epoch(1);
        assert!(run_check(&run)[0].contains("never had"));
        let mut run = fixture::clean_run();
        run.history.orders[0].entry.0 = 2;
        assert!(run_check(&run)[0].contains("does not conclude that inspection"));
        let mut run = fixture::clean_run();
        let mut old = run.history.orders[0].clone();
        let mut newer = old.clone();
        newer.epoch = Epoch(old.epoch.0 + 1);
        newer.obeyed = false;
        run.history.orders.push(newer);
        assert_eq!(run_check(&run).len(), 1, "only the unknown epoch is reported");
        run.history.orders.push(old.clone());
        assert!(
            run_check(&run)
                .iter()
                .any(|message| message.contains("and obeyed it after"))
        );
        old.obeyed = false;
        *run.history.orders.last_mut().unwrap() = old;
        assert_eq!(run_check(&run).len(), 1, "ignoring a stale order is correct");
    }
}
