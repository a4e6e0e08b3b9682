//! Invariant P13: the raw readings behind every conclusion survive the loss of any node for their retention period. At
//! the end, after the nodes have had time to re-replicate, every reading that the log references and has not deleted is
//! intact on two nodes, or on the one node of a single-node cluster. Archived readings can be retrieved from the
//! archive.

use std::collections::BTreeMap;

use portcullis_ledger::replica_placement::{DEFAULT_REPLICAS, ReadingEvent, decode_reading_event};

use super::{DecodedLog, Evidence, Violations};

pub(super) fn check(evidence: &Evidence, log: &DecodedLog) -> Violations {
    let mut violations = Violations::new("P13");
    let required_replicas = DEFAULT_REPLICAS.min(evidence.logs.len());
    // Other checks report unreadable entries.
    let reading_events = || {
        let leaves = (0..).zip(&log.bytes);
        leaves.filter_map(|(entry, leaf)| Some((entry, decode_reading_event(leaf).ok()??)))
    };
    // Maps each inspection whose readings were deleted to whether they were archived first.
    let deleted: BTreeMap<_, bool> = reading_events()
        .filter_map(|(_, event)| match event {
            ReadingEvent::Deleted { inspections, archived } => Some((inspections, archived)),
            _ => None,
        })
        .flat_map(|(inspections, archived)| inspections.into_iter().map(move |inspection| (inspection, archived)))
        .collect();
    for (entry, event) in reading_events() {
        let ReadingEvent::Recorded(inspection, digests) = event else {
            continue;
        };
        if let Some(archived) = deleted.get(&inspection) {
            for digest in digests
                .iter()
                .filter(|digest| *archived && !evidence.archived.contains(digest))
            {
                violations.add(format!(
                    "readings {digest} of {inspection} cannot be retrieved from the archive"
                ));
            }
            continue;
        }
        for digest in digests {
            let nodes = evidence.readings.get(&digest).map_or(&[][..], Vec::as_slice);
            let prefix = format!("readings {digest} of {inspection}, which entry {entry} references, are on");
            match nodes {
                [] => violations.add(format!("{prefix} no node")),
                nodes if nodes.len() < required_replicas => violations.add(format!("{prefix} {nodes:?} alone")),
                _ => {}
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::super::fixture;
    use super::*;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(evidence, &DecodedLog::from_evidence(evidence)))
    }

    #[test]
    fn a_clean_run_with_readings_passes() {
        let run = fixture::clean_run();
        assert_eq!(run_check(&run), [""; 0]);
        assert!(!run.readings.is_empty(), "the fixture must contain readings");
    }

    #[test]
    fn detects_lost_or_under_replicated_readings() {
        let mut run = fixture::clean_run();
        let first = run.readings.values_mut().next().unwrap();
        first.truncate(1);
        assert!(
            run_check(&run)
                .iter()
                .all(|message| message.ends_with("are on [1] alone")),
            "{:?}",
            run_check(&run)
        );
        assert!(!run_check(&run).is_empty());
        run.readings.clear();
        assert!(
            run_check(&run)
                .iter()
                .all(|message| message.ends_with("are on no node"))
        );
        assert!(!run_check(&run).is_empty());
    }

    #[test]
    fn single_node_cluster_needs_only_one_replica() {
        let mut run = fixture::clean_run();
        run.logs.retain(|node, _| *node == 1);
        run.readings.values_mut().for_each(|nodes| nodes.truncate(1));
        assert_eq!(run_check(&run), [""; 0]);
    }
}
