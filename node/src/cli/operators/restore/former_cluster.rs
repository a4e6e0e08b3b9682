//! Checks that the cluster of a backup has stopped, because a restore beside it would create a second live cluster.

use std::collections::BTreeSet;

use futures::future::join_all;
use portcullis_ledger::Ledger;
use portcullis_proto::v1::GetNodeStatusResponse;
use tonic::Status;

use crate::cli::operators::promote::{is_alive, node_status};
use crate::failure::{Exit, Failure};
use crate::output::print_stderr;

const RECOVER_ADVICE: &str =
    "`portcullis cluster recover` on a surviving node keeps all that it has, which is usually more than a backup";

struct Probe {
    address: String,
    /// Whether the backup lists this address as a voter's.
    is_voter: bool,
    response: Result<GetNodeStatusResponse, Status>,
}

impl Probe {
    fn is_member_of(&self, cluster: &str) -> bool {
        match &self.response {
            Ok(status) => status.cluster_id == cluster,
            // A node that rejects our certificate does not reveal its cluster.
            Err(_) => self.is_voter && is_alive(&self.response),
        }
    }
}

/// Fails if the cluster that `ledger` belongs to still runs. `configured` has further addresses to try, because nodes
/// may have joined after the backup.
pub(super) async fn ensure_stopped(ledger: &Ledger, configured: Vec<String>) -> Result<(), Failure> {
    let voters: BTreeSet<String> = ledger
        .roster()
        .filter(|(node, member)| !member.removed && !ledger.is_standby(*node))
        .map(|(_, member)| member.address.clone())
        .collect();
    let addresses: BTreeSet<String> = voters.iter().cloned().chain(configured).collect();
    let probes = addresses.into_iter().map(|address| async {
        Probe {
            is_voter: voters.contains(&address),
            response: node_status(&address).await,
            address,
        }
    });
    let cluster = ledger.cluster().map(|id| id.to_string()).unwrap_or_default();
    let probes = Box::pin(join_all(probes)).await;
    check_probes(&cluster, &probes)
}

fn check_probes(cluster: &str, probes: &[Probe]) -> Result<(), Failure> {
    let Some(addresses) = running_at(cluster, probes) else {
        if let Some(survivor) = probes.iter().find(|probe| probe.is_member_of(cluster)) {
            print_stderr(format!(
                "A node still runs at {}, without a quorum: {RECOVER_ADVICE}.",
                survivor.address
            ));
        }
        return Ok(());
    };
    let message = format!(
        "The backup's cluster still responds at {}, so nothing was restored",
        addresses.join(", ")
    );
    Err(Failure::new(Exit::Precondition, message)
        .with_hint(format!("if that cluster has lost its quorum for good: {RECOVER_ADVICE}"))
        .with_hint("if it has a quorum, return this machine to it: `portcullis setup --rejoin`, or a token from `setup --invite` or `pki invite`")
        .with_hint("to go back to the backup, stop those nodes first")
        .with_hint("for a test copy that no gateway or client will use, add --rehearsal"))
}

/// Returns the addresses at which `cluster` responds, if they are a majority of its voters or one of them may have a quorum.
fn running_at<'a>(cluster: &str, probes: &'a [Probe]) -> Option<Vec<&'a str>> {
    let members = Vec::from_iter(probes.iter().filter(|probe| probe.is_member_of(cluster)));
    let voters = probes.iter().filter(|probe| probe.is_voter).count();
    let is_majority = members.iter().filter(|probe| probe.is_voter).count() * 2 > voters;
    // An empty machine has no certificate, so it cannot ask whether a node has a quorum with later members.
    let may_have_quorum = |probe: &&Probe| !probe.response.as_ref().is_ok_and(|status| !status.has_quorum);
    (is_majority || members.iter().any(may_have_quorum))
        .then(|| members.iter().map(|probe| probe.address.as_str()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each node is written as `down`, `rejects`, or a cluster id with `+` if it has a quorum.
    fn check(voters: &[&str], others: &[&str]) -> Result<(), Failure> {
        let probe = |node: &&str, is_voter| Probe {
            address: String::new(),
            is_voter,
            response: match *node {
                "down" => Err(Status::unavailable("connection refused")),
                "rejects" => Err(Status::unauthenticated("no certificate")),
                cluster => Ok(GetNodeStatusResponse {
                    cluster_id: cluster.trim_end_matches('+').to_owned(),
                    has_quorum: cluster.ends_with('+'),
                    ..Default::default()
                }),
            },
        };
        let probes = voters.iter().map(|node| probe(node, true));
        let probes = Vec::from_iter(probes.chain(others.iter().map(|node| probe(node, false))));
        check_probes("ours", &probes)
    }

    fn is_running(voters: &[&str], others: &[&str]) -> bool {
        check(voters, others).is_err()
    }

    #[test]
    fn the_first_advice_beside_one_survivor_is_to_recover_from_it() {
        let refusal = check(&["down", "down", "rejects"], &[]).unwrap_err();
        assert!(refusal.next[0].contains("`portcullis cluster recover`"), "{refusal}");
    }

    #[test]
    fn a_majority_of_the_former_voters_prevents_a_restore() {
        assert!(is_running(&["down", "ours", "ours"], &[]));
        assert!(is_running(&["down", "rejects", "rejects"], &[]));
        assert!(!is_running(&["down", "down", "ours"], &[]));
        assert!(!is_running(&["down", "ours"], &[]));
        assert!(!is_running(&["down"], &["rejects"]));
    }

    #[test]
    fn a_quorum_of_nodes_that_joined_after_the_backup_prevents_a_restore() {
        assert!(is_running(&["down", "down", "ours+"], &[]));
        assert!(is_running(&["down"], &["ours+"]));
        assert!(is_running(&["down", "down", "rejects"], &[]));
    }

    #[test]
    fn another_cluster_at_the_former_addresses_does_not_prevent_a_restore() {
        assert!(!is_running(&["theirs+", "theirs+", "down"], &["theirs+"]));
    }
}
