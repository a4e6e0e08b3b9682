//! P5: fencing. An actor that lost its placement changes nothing. Every entry of an actor carries the epoch of its live placement
//! at that point in the log, and a device obeys no barrier order older than one it has seen.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::audit::Promise;
use portcullis_domain::event::Event;
use portcullis_domain::id::Epoch;
use portcullis_domain::placement::ActorKey;

use super::{Evidence, Record, Violations};

pub(super) fn check(evidence: &Evidence, record: &Record) -> Violations {
    let mut found = Violations::by_audit("P5", record, Promise::Fenced);
    let placed = record.leaves.iter().filter_map(|(_, leaf)| match &leaf.event {
        Event::Placed { key, epoch, .. } => Some((key.clone(), *epoch)),
        _ => None,
    });
    let epochs = placed.collect();
    orders(evidence, record, &epochs, &mut found);
    found
}

fn orders(evidence: &Evidence, record: &Record, epochs: &BTreeSet<(ActorKey, Epoch)>, found: &mut Violations) {
    let mut newest: BTreeMap<_, (Epoch, u64)> = BTreeMap::new();
    for order in &evidence.history.orders {
        let what = format!(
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
            found.add(format!("{what}, a placement that {} never had", order.lane));
        }
        let changes_clearance = |leaf: &portcullis_domain::event::Leaf| {
            leaf.event.clearance().is_some() && leaf.event.subjects().inspections == [order.inspection]
        };
        match record.conclusion(order.entry.0) {
            Some((inspection, _)) if inspection == order.inspection => {}
            None if record.leaf(order.entry.0).is_some_and(changes_clearance) => {}
            _ => found.add(format!("{what}, which does not conclude that inspection")),
        }
        let this = (order.epoch, order.entry.0);
        let newest = newest.entry(&order.device).or_insert(this);
        if order.obeyed && this < *newest {
            found.add(format!("{what}, and obeyed it after {newest:?}"));
        }
        *newest = (*newest).max(this);
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;
    use portcullis_domain::id::NodeId;

    fn judge(evidence: &Evidence) -> Vec<String> {
        sample::messages(check(evidence, &Record::of(evidence)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(judge(&sample::run()), [""; 0]);
    }

    #[test]
    fn an_entry_under_a_placement_that_is_over_is_found() {
        let mut run = sample::run();
        let down = Event::NodeDown {
            node: NodeId(1),
            boot: portcullis_domain::id::BootId(1),
            aborted: Vec::new(),
        };
        // Declare the node down before any of its actors' entries.
        sample::insert(&mut run, sample::first_announcement(), down);
        assert!(judge(&run)[0].contains("and over"), "{:?}", judge(&run));
        let mut run = sample::run();
        for log in run.logs.values_mut() {
            log.retain(|bytes| !sample::is_placement(bytes));
        }
        assert!(judge(&run)[0].contains("which has no home"));
    }

    #[test]
    fn a_placement_under_an_old_epoch_is_found() {
        let run = sample::and_then(vec![Event::Placed {
            key: ActorKey::Lane(portcullis_domain::id::LaneId(1)),
            epoch: Epoch(1),
            node: NodeId(1),
            boot: portcullis_domain::id::BootId(1),
            aborted: Vec::new(),
        }]);
        assert!(judge(&run)[0].contains("places lane/1 under"));
    }

    #[test]
    fn a_barrier_order_that_is_foreign_groundless_or_old_is_found() {
        let mut run = sample::run();
        run.history.orders[0].epoch = Epoch(1);
        assert!(judge(&run)[0].contains("never had"));
        let mut run = sample::run();
        run.history.orders[0].entry.0 = 2;
        assert!(judge(&run)[0].contains("does not conclude that inspection"));
        let mut run = sample::run();
        let mut old = run.history.orders[0].clone();
        let mut newer = old.clone();
        newer.epoch = Epoch(old.epoch.0 + 1);
        newer.obeyed = false;
        run.history.orders.push(newer);
        assert_eq!(judge(&run).len(), 1, "only the unknown epoch is reported");
        run.history.orders.push(old.clone());
        assert!(judge(&run).iter().any(|what| what.contains("and obeyed it after")));
        old.obeyed = false;
        *run.history.orders.last_mut().unwrap() = old;
        assert_eq!(judge(&run).len(), 1, "ignoring a stale order is correct");
    }
}
