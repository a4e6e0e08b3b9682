//! Invariant P6: all replicas hold the same log: the same size, the same leaves, and at each size the same RFC 6962
//! Merkle root. This module recomputes the roots from the leaves. The roots that nodes report and the streams that
//! watchers saw are checked against that log.

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{Frontier, leaf_hash};
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{Evidence, LogReplay, Violations};
use crate::evidence::parse_digest;
use crate::history::Request;
use crate::write::CallOutcome;

pub(super) fn check(evidence: &Evidence, replayed: &LogReplay) -> Violations {
    let mut violations = Violations::new("P6");
    let sizes: Vec<(u64, usize)> = evidence.logs.iter().map(|(node, log)| (*node, log.len())).collect();
    if sizes.windows(2).any(|pair| pair[0].1 != pair[1].1) {
        violations.add(format!("the nodes hold different numbers of entries: {sizes:?}"));
    }
    let longest = evidence.reference_log();
    for (node, log) in &evidence.logs {
        let first_mismatch = log
            .iter()
            .zip(longest)
            .position(|(actual, expected)| actual != expected);
        if let Some(entry) = first_mismatch {
            violations.add(format!("entry {entry} differs on node {node}"));
        }
    }
    let mut frontier = Frontier::default();
    let mut roots = vec![frontier.root()];
    for leaf in longest {
        frontier.append(leaf_hash(leaf));
        roots.push(frontier.root());
    }
    // The replayed ledger computes its root from re-encoded leaves, so this checks that they round-trip.
    if replayed.roots.len() == roots.len() && replayed.roots.last() != roots.last() {
        violations.add("re-encoding the leaves changes the root");
    }
    let mut check_reported_head = |node: u64, size: u64, root: Option<Digest>| {
        let computed = usize::try_from(size).ok().and_then(|size| roots.get(size)).copied();
        match (computed, root) {
            (Some(computed), Some(root)) if computed == root => {}
            (None, _) => violations.add(format!(
                "node {node} stated a log of {size} entries, and in the end there are {}",
                longest.len()
            )),
            (_, None) => violations.add(format!("node {node} reported a malformed root")),
            (Some(computed), Some(root)) => violations.add(format!(
                "node {node} stated root {root} over {size} entries; the leaves give {computed}"
            )),
        }
    };
    for head in &evidence.heads {
        check_reported_head(head.node, head.size, Some(head.root));
    }
    for operation in &evidence.history.operations {
        let outcome = &operation.told;
        let CallOutcome::Applied(bytes) = outcome else {
            continue;
        };
        match &*operation.request {
            Request::GetHead(_) => {
                let head = pb::GetHeadResponse::decode(&**bytes).unwrap_or_default();
                check_reported_head(operation.node, head.size, parse_digest(&head.root));
            }
            Request::GetNodeStatus(_) => {
                let status = pb::GetNodeStatusResponse::decode(&**bytes).unwrap_or_default();
                let node = status.node.unwrap_or_default();
                if !node.root.is_empty() {
                    check_reported_head(node.id, node.log_size, parse_digest(&node.root));
                }
            }
            _ => {}
        }
    }
    for gap in &evidence.history.holes {
        let received = gap.came;
        violations.add(format!(
            "{} watched through node {} and got entry {} where {} was due",
            gap.client, gap.node, received, gap.expected
        ));
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::super::{DecodedLog, Head, fixture};
    use super::*;
    use crate::history::EventGap;

    fn run_check(evidence: &Evidence) -> Vec<String> {
        fixture::messages(check(
            evidence,
            &LogReplay::from_log(&DecodedLog::from_evidence(evidence)),
        ))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(run_check(&fixture::clean_run()), [""; 0]);
    }

    #[test]
    fn detects_logs_of_different_length_or_content() {
        let mut run = fixture::clean_run();
        run.logs.get_mut(&3).unwrap().pop();
        assert!(run_check(&run)[0].contains("different numbers of entries"));
        let mut run = fixture::clean_run();
        run.logs.get_mut(&3).unwrap()[4][9] ^= 1;
        assert_eq!(run_check(&run), ["entry 4 differs on node 3"]);
    }

    #[test]
    fn detects_wrong_root_in_heads_and_responses() {
        let mut run = fixture::clean_run();
        let head = Head {
            node: 2,
            size: 3,
            root: Digest([7; 32]),
        };
        run.heads.push(head.clone());
        assert!(run_check(&run)[0].contains("node 2 stated root"));
        let mut run = fixture::clean_run();
        let root = head.root.0.to_vec().into();
        let response = pb::GetHeadResponse {
            size: 3,
            root,
            ..pb::GetHeadResponse::default()
        };
        let request = Request::GetHead(pb::GetHeadRequest::default());
        fixture::push_operation(&mut run, request, CallOutcome::Applied(response.encode_to_vec()));
        assert!(run_check(&run)[0].contains("stated root"));
        let mut run = fixture::clean_run();
        run.heads.push(Head { size: 4000, ..head });
        assert!(run_check(&run)[0].contains("in the end there are"));
    }

    #[test]
    fn detects_gap_in_a_watch_stream() {
        let mut run = fixture::clean_run();
        run.history.holes.push(EventGap {
            client: "watcher".into(),
            node: 1,
            expected: 4,
            came: 6,
        });
        assert!(run_check(&run)[0].contains("where 4 was due"));
    }
}
