//! Operator tasks on running nodes: reloading the configuration, and diagnosing a loss of quorum.

use std::io::Write as _;
use std::time::Duration;

use rustix::process::Signal;

use crate::support::{Cluster, eventually, portcullis};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn node_reloads_lanes_on_sighup_and_reports_quorum_loss() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    for id in cluster.ids() {
        let file = cluster.node(id).data_dir().with_file_name("node.toml");
        let mut file = std::fs::File::options().append(true).open(file).unwrap();
        writeln!(file, "\n[[lanes]]\nid = 7\nterminal = \"north\"\nscheduled = false").unwrap();
        cluster.node(id).signal(Signal::HUP);
    }
    let endpoint = cluster.endpoint(1);
    let run = async |args: &[&str]| {
        portcullis(
            &[args, &["--endpoint", &endpoint, "--timeout", "2s"]].concat(),
            COMMAND_TIMEOUT,
        )
        .await
    };
    eventually("the new lane is listed", async || {
        let lanes = run(&["lane", "ls", "-o", "json"]).await;
        match lanes.stdout.contains("north") {
            true => Ok(()),
            false => Err(format!("{lanes:?}")),
        }
    })
    .await;

    for id in [2, 3] {
        cluster.nodes.get_mut(&id).unwrap().kill().await;
    }
    const NO_QUORUM_MESSAGE: &str = "No quorum: 1 of 3 nodes answers";
    eventually("the last node reports the loss of quorum", async || {
        let status = run(&["cluster", "status", "-o", "table"]).await;
        let down = status.stdout.matches("DOWN").count();
        match status.stdout.contains(NO_QUORUM_MESSAGE) && down == 2 && status.code == Some(10) {
            true => Ok(()),
            false => Err(status.stdout),
        }
    })
    .await;
    let refused = run(&["lane", "close", "7"]).await;
    assert!(refused.stderr.contains(NO_QUORUM_MESSAGE), "{refused:?}");
    cluster.nodes.get_mut(&1).unwrap().kill().await;
    let no_response = run(&["cluster", "status"]).await;
    assert!(
        no_response
            .stderr
            .contains("does not respond. Check that it is running"),
        "{no_response:?}"
    );
}
