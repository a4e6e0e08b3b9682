//! P13: the raw readings behind every conclusion survive the loss of any node for their retention period. At the end, after the
//! nodes have had time to re-replicate, every reading that the log references and has not deleted is intact on two nodes, or on
//! the only node. Archived readings can be retrieved from the archive.

use std::collections::BTreeMap;

use portcullis_domain::replica_placement::{COPIES, Mention, mentioned};

use super::{Evidence, Record, Violations};

pub(super) fn check(evidence: &Evidence, record: &Record) -> Violations {
    let mut found = Violations::of("P13");
    let wanted = COPIES.min(evidence.logs.len());
    // Other checks report unreadable entries.
    let mentions = || {
        let mentions = (0..).zip(&record.bytes);
        mentions.filter_map(|(entry, leaf)| Some((entry, mentioned(leaf).ok()??)))
    };
    let deleted: BTreeMap<_, bool> = mentions()
        .filter_map(|(_, mention)| match mention {
            Mention::Deleted { inspections, archived } => Some((inspections, archived)),
            _ => None,
        })
        .flat_map(|(inspections, archived)| inspections.into_iter().map(move |inspection| (inspection, archived)))
        .collect();
    for (entry, mention) in mentions() {
        let Mention::Recorded(inspection, digests) = mention else {
            continue;
        };
        if let Some(archived) = deleted.get(&inspection) {
            for digest in digests
                .iter()
                .filter(|digest| *archived && !evidence.archived.contains(digest))
            {
                found.add(format!(
                    "readings {digest} of {inspection} cannot be retrieved from the archive"
                ));
            }
            continue;
        }
        for digest in digests {
            let nodes = evidence.readings.get(&digest).map_or(&[][..], Vec::as_slice);
            let which = format!("readings {digest} of {inspection}, which entry {entry} references, are on");
            match nodes {
                [] => found.add(format!("{which} no node")),
                nodes if nodes.len() < wanted => found.add(format!("{which} {nodes:?} alone")),
                _ => {}
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    fn judge(evidence: &Evidence) -> Vec<String> {
        sample::messages(check(evidence, &Record::of(evidence)))
    }

    #[test]
    fn a_clean_run_passes_and_names_readings() {
        let run = sample::run();
        assert_eq!(judge(&run), [""; 0]);
        assert!(!run.readings.is_empty(), "the fixture must contain readings");
    }

    #[test]
    fn readings_that_are_lost_or_on_one_node_are_found() {
        let mut run = sample::run();
        let first = run.readings.values_mut().next().unwrap();
        first.truncate(1);
        assert!(
            judge(&run).iter().all(|what| what.ends_with("are on [1] alone")),
            "{:?}",
            judge(&run)
        );
        assert!(!judge(&run).is_empty());
        run.readings.clear();
        assert!(judge(&run).iter().all(|what| what.ends_with("are on no node")));
        assert!(!judge(&run).is_empty());
    }

    #[test]
    fn one_copy_is_enough_where_there_is_one_node() {
        let mut run = sample::run();
        run.logs.retain(|node, _| *node == 1);
        run.readings.values_mut().for_each(|nodes| nodes.truncate(1));
        assert_eq!(judge(&run), [""; 0]);
    }
}
