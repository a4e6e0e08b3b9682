//! What a newcomer would type, against one node.

use std::time::Duration;

use crate::support::{Cluster, announce, eventually, full_lane, portcullis, program};

const WITHIN: Duration = Duration::from_secs(60);
const CONTAINER: &str = "MSKU1234565";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn shortcuts_ages_and_output_formats_work() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let number = cluster.announce(&announce("first", CONTAINER, "T9")).await.inspection;
    // The announcement is then three days old by the port's clock, and new by the machine's.
    cluster.node(1).stop().await;
    cluster.node(1).move_clock(3);
    cluster.node(1).start();
    cluster.ready().await;
    let endpoint = cluster.endpoint(1);
    let run = async |line: &str| {
        let words = Vec::from_iter(line.split(' ').chain(["--endpoint", &endpoint]));
        portcullis(&words, WITHIN).await
    };

    assert!(run("status").await.json()["nodes"].is_array());
    assert!(run("version").await.stdout.starts_with("portcullis "));
    assert_eq!(run("list").await.good()["inspections"][0]["equipment_id"], CONTAINER);
    for line in ["queue", "lane list", "watchlist hits"] {
        run(line).await.good();
    }
    assert_eq!(run("policy show").await.good()["record"]["active"], true);

    eventually("the search finds the container", async || {
        let found = run("inspection search --since 7d --until 24h").await;
        found.stdout.contains(CONTAINER).then_some(()).ok_or(found.stderr)
    })
    .await;
    let recent = run("inspection search --since 24h").await.good();
    assert!(!recent.to_string().contains(CONTAINER), "{recent}");

    let key = run("log key").await.stdout;
    assert_eq!(run("log key -o json").await.good()["key"], key.trim());
    let mut preferring_json = program();
    preferring_json
        .env("PORTCULLIS_OUTPUT", "json")
        .args(["log", "key", "--endpoint", &endpoint]);
    assert_eq!(preferring_json.output().await.unwrap().stdout, key.as_bytes());
    assert!(run("log checkpoint -o json").await.good()["checkpoint"].is_string());
    assert!(run("lane show").await.stdout.contains("[[lanes]]"));
    assert!(run("lane show -o json").await.good()["lanes"].is_array());
    assert_eq!(run("completion bash -o json").await.code, Some(2));

    let alarm = format!("exit:{number}");
    let refused = run(&format!("inspection exit {number}")).await;
    assert!(
        refused.code == Some(1) && refused.stderr.contains(CONTAINER),
        "{refused:?}"
    );
    assert!(!run("alarm list").await.stdout.contains(&alarm));
    let forced = run(&format!("inspection exit {number} --container")).await.good();
    assert_eq!(forced["was_free"], false);
    assert!(run("alarm list").await.stdout.contains(&alarm));
}
