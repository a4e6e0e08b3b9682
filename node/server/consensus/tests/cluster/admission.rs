//! A command that some member cannot decode is rejected before it reaches the log, where it would stop that member.

use portcullis_domain::command::{CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::id::{Principal, RequestId, SourceId};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::version::Version;

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unsupported_command_is_refused_without_affecting_its_batch() {
    let cluster = Cluster::bootstrap(1).await;
    let node = cluster.node(0);
    // Register a node that supports only cluster version 1.
    propose(node, node_up(1)).await.unwrap();
    let command_no_before = node.view().ledger.last_command_no();
    let finish_upgrade = ExternalCommand {
        source: SourceId::new("cli").unwrap(),
        request: RequestId::new("r-1").unwrap(),
        principal: Principal::new("ana").unwrap(),
        body: ExternalBody::FinishUpgrade { version: Version::V2 },
    };
    let finish_upgrade = Command {
        body: CommandBody::External(finish_upgrade),
        ..command(node_up(2))
    };
    let results = node
        .propose(vec![command(node_up(2)), finish_upgrade, command(node_up(3))])
        .await;
    let refusals: Vec<_> = results
        .iter()
        .map(|result| result.as_ref().unwrap().refusal().map(|refusal| refusal.reason))
        .collect();
    assert_eq!(refusals, [None, Some(RefusalReason::VersionNotActive), None]);
    assert_eq!(
        node.view().ledger.last_command_no().0,
        command_no_before.0 + 2,
        "only two commands reach the ledger"
    );
}
