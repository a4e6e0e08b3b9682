//! Tests `inspection search` and `rule test` on real nodes: every filter, and index recovery after a restart, a
//! deletion, or a swap with another cluster's index.

use std::time::Duration;

use portcullis_simulator::{PortOptions, PortPlan};
use serde_json::Value;

use crate::support::{
    Cluster, announce_and_scan, announce_request, eventually, full_lane, portcullis, release_and_depart,
};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a search, retrying until the node's index has caught up.
async fn search(cluster: &Cluster, arguments: &[&str]) -> Vec<Value> {
    let endpoint = cluster.endpoint(1);
    let arguments = [
        &["inspection", "search", "--endpoint", &endpoint, "-o", "json"],
        arguments,
    ]
    .concat();
    eventually("the search succeeds", async || {
        let output = portcullis(&arguments, COMMAND_TIMEOUT).await;
        match output.code {
            Some(0) => Ok(output.json()["results"].as_array().unwrap().clone()),
            _ => Err(format!("{output:?}")),
        }
    })
    .await
}

async fn search_containers(cluster: &Cluster, arguments: &[&str]) -> Vec<String> {
    let results = search(cluster, arguments).await;
    let name = |result: &Value| result["inspection"]["equipment_id"].as_str().unwrap().to_owned();
    results.iter().map(name).collect()
}

/// Announces a container at a terminal without lanes, so that it stays pending.
async fn announce_goods(cluster: &Cluster, container: &str, code: &str, description: &str, origin: &str) {
    let mut request = announce_request(container, container, "T9");
    let item = &mut request.announcement.as_mut().unwrap().manifest.as_mut().unwrap().goods[0];
    (item.commodity_code, item.description, item.origin) = (code.to_owned(), description.to_owned(), origin.to_owned());
    cluster.announce(&request).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn open_and_closed_inspections_are_found_and_a_deleted_index_gives_the_same_results() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let case = announce_and_scan(&cluster, &plan.visits()[0], 1).await;
    release_and_depart(&cluster, &case).await;
    let (departed, tyres, coffee) = (case.equipment_id.as_str(), "MSKU1234565", "CSQU3054383");
    announce_goods(&cluster, tyres, "40122000", "Used TYRES, retreadable", "NL").await;
    announce_goods(&cluster, coffee, "090111", "Café vert", "BR").await;

    let tier = case
        .conclusion
        .as_ref()
        .unwrap()
        .tier()
        .as_str_name()
        .trim_start_matches("TIER_");
    let cases: [(&[&str], &[&str]); 10] = [
        (&[], &[coffee, tyres, departed]),
        (&["--limit", "1"], &[coffee]),
        (&["u 1234"], &[tyres]),
        (&["--container", &departed[2..9]], &[departed]),
        (&["--goods", "tyre used"], &[tyres]),
        (&["--hs", "4012.20,0901", "--outcome", "pending"], &[coffee, tyres]),
        (
            &["--origin", "br", "--goods", "cafe", "--since", "2020-01-01"],
            &[coffee],
        ),
        (&["--until", "2020-01-01"], &[]),
        (&["--tier", tier, "--outcome", "released"], &[departed]),
        (&["--outcome", "seized,held"], &[]),
    ];
    for (arguments, expected) in cases {
        assert_eq!(search_containers(&cluster, arguments).await, expected, "{arguments:?}");
    }
    let refused = portcullis(
        &[
            "inspection",
            "search",
            "--endpoint",
            &cluster.endpoint(1),
            "--origin",
            "China",
        ],
        COMMAND_TIMEOUT,
    )
    .await;
    assert!(
        refused.code != Some(0) && refused.stderr.contains("two-letter"),
        "{refused:?}"
    );

    let before = search(&cluster, &[departed]).await;
    let index = cluster.node(1).data_dir().join("search");
    std::fs::remove_dir_all(&index).unwrap();
    assert_eq!(
        search(&cluster, &[departed]).await,
        before,
        "deleted while the node runs"
    );
    cluster.kill_all().await;
    cluster.node(1).start();
    assert_eq!(search(&cluster, &[departed]).await, before, "after a crash");
    assert_eq!(search_containers(&cluster, &[]).await, [coffee, tyres, departed]);

    cluster.kill_all().await;
    let mut other_cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    announce_goods(&other_cluster, coffee, "090111", "Coffee", "BR").await;
    other_cluster.kill_all().await;
    let other_index = other_cluster.node(1).data_dir().join("search");
    std::fs::remove_dir_all(&other_index).unwrap();
    std::fs::rename(&index, &other_index).unwrap();
    other_cluster.node(1).start();
    assert_eq!(
        search_containers(&other_cluster, &[]).await,
        [coffee],
        "the index of another log is not used"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn a_rule_is_back_tested_and_a_missing_field_is_neither_a_match_nor_a_miss() {
    let cluster = Cluster::start(1, Vec::new()).await;
    for (container, origin) in [("AAAU1", "EC"), ("AAAU2", "NL"), ("AAAU3", ""), ("AAAU4", "EC")] {
        announce_goods(&cluster, container, "080390", "Bananas", origin).await;
    }
    assert_eq!(search_containers(&cluster, &[]).await.len(), 4);
    let endpoint = cluster.endpoint(1);
    let test_rule = async |args: &[&str]| {
        portcullis(
            &[&["rule", "test", "--endpoint", &endpoint], args].concat(),
            COMMAND_TIMEOUT,
        )
        .await
    };
    let rule = "goods.exists(g, g.hs_code.startsWith('08') && g.origin == 'EC')";
    let tested = test_rule(&[rule]).await.ok_json();
    assert_eq!(
        [&tested["inspections"], &tested["matched"], &tested["unknown"]],
        [4, 2, 1],
        "{tested}"
    );
    assert_eq!(tested["examples"][0]["inspection"]["equipment_id"], "AAAU4");
    assert!(
        tested["unknown_reason"].as_str().unwrap().contains("origin"),
        "{tested}"
    );
    assert_eq!(
        test_rule(&[rule, "--until", "2020-01-01"]).await.ok_json()["inspections"],
        0
    );
    let misspelt = test_rule(&["container.gros_kg > 1"]).await;
    assert!(
        misspelt.code == Some(1) && misspelt.stderr.contains("container.gross_kg"),
        "{misspelt:?}"
    );
}
