//! A restored node whose indexes are incomplete. A missing file of the log keeps them so for as long as the test needs.

use futures::{StreamExt as _, stream};
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use serde_json::json;

use super::*;
use crate::support::{announce_request, channel};

const BUNDLE_ENTRIES: u64 = 4096;
/// Its consignee is on the watch list, and the hit was dismissed.
const DISMISSED: &str = "MSKU0000011";
/// Announced after the restore, for the consignee of `COMPLIANT`.
const RETURNING: &str = "MSKU0000027";
/// Open in the indexed part of the log, and withdrawn later.
const WITHDRAWN: &str = "MSKU0000032";

async fn declare(cluster: &Cluster, container: &str, consignee: &str) {
    let file = path(cluster, "edi");
    let body = format!(
        "BGM+85+{container}+9'EQD+CN+{container}+45G1:102:5++3+5'CNI+1+B{container}'NAD+CN+++{consignee}'GID+1+20:PX'\
         FTX+AAA+++Ceramic tiles'MEA+AAE+G+KGM:12000'SGP+{container}+20'"
    );
    std::fs::write(&file, format!("UNH+1+CUSCAR:D:95B:UN'{body}UNT+10+1'")).unwrap();
    run(cluster, &format!("announce --declaration {file} --terminal T1"))
        .await
        .ok_json();
}

async fn fill_log(cluster: &Cluster, size: u64) {
    while let head = cluster.converged_log_head().await.size
        && head < size
    {
        let announce = |number| async move {
            let id = format!("FILL{head}X{number}");
            cluster.announce(&announce_request(&id, &id, "T9")).await;
        };
        stream::iter(0..100).for_each_concurrent(None, announce).await;
    }
}

async fn run_briefly(cluster: &Cluster, line: &str) -> CommandOutput {
    let line = format!("{line} --endpoint {} --timeout 8s", cluster.endpoint(1));
    portcullis(&Vec::from_iter(line.split(' ')), DEADLINE).await
}

async fn incomplete_search(cluster: &Cluster, filter: &str) -> Vec<Value> {
    let found = eventually("a search is incomplete", async || {
        let found = run_briefly(cluster, &format!("inspection search {filter}")).await;
        (found.code == Some(11)).then(|| found.json()).ok_or(found.stderr)
    })
    .await;
    assert_eq!(found["incomplete"]["indexed"], BUNDLE_ENTRIES);
    let results = found["results"].as_array().unwrap().iter();
    results
        .map(|result| result["inspection"]["equipment_id"].clone())
        .collect()
}

async fn port_with_history() -> Cluster {
    let cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let (policy, list) = (path(&cluster, "policy.toml"), path(&cluster, "csv"));
    let selective = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    std::fs::write(&policy, policy_to_toml(&selective).unwrap()).unwrap();
    std::fs::write(&list, "Name,Reason\nOOO Zarvenko Shipping,fraud\n").unwrap();
    run(&cluster, &format!("policy activate {policy} --reason no-scans"))
        .await
        .ok_json();
    run(&cluster, &format!("watchlist import local {list}")).await.ok_json();
    for container in [HELD, WITHDRAWN] {
        declare(&cluster, container, "Quillon Oil").await;
    }
    fill_log(&cluster, BUNDLE_ENTRIES).await;
    declare(&cluster, COMPLIANT, "Brellik Marine").await;
    declare(&cluster, DISMISSED, "Sarwenko Shipping LLC").await;
    wait_for_stage(&cluster, DISMISSED, "under_review").await;
    for officer in ["ana", "ben"] {
        run(
            &cluster,
            &format!("watchlist dismiss {DISMISSED} 1 --reason namesake --principal {officer}"),
        )
        .await
        .ok_json();
    }
    run(&cluster, &format!("inspection withdraw {WITHDRAWN} --reason rolled"))
        .await
        .ok_json();
    fill_log(&cluster, 2 * BUNDLE_ENTRIES).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn gate_and_queue_work_before_the_indexes_and_nothing_is_decided_on_them() {
    let mut cluster = port_with_history().await;
    let backup = back_up(&cluster).await;
    restore_data_dir(&mut cluster, &backup).await;
    let bundle = cluster.node(1).data_dir().join(format!("tlog/{:020}.bundle", 1));
    std::fs::rename(&bundle, path(&cluster, "bundle")).unwrap();
    cluster.node(1).start();
    eventually("the status shows the progress", async || {
        let status = cluster
            .cluster_client(1)
            .get_status(pb::GetStatusRequest::default())
            .await;
        let nodes = status.map_err(|error| error.to_string())?.into_inner().nodes;
        let indexes = nodes.iter().flat_map(|node| &node.building_indexes);
        let progress = Vec::from_iter(indexes.map(|progress| (progress.index.as_str(), progress.indexed)));
        let expected = ["history", "personal", "search"].map(|index| (index, BUNDLE_ENTRIES));
        (progress == expected).then_some(()).ok_or(format!("{progress:?}"))
    })
    .await;
    declare(&cluster, RETURNING, "Brellik Marine").await;

    let request = pb::GetInstructionRequest {
        equipment_id: COMPLIANT.to_owned(),
    };
    let mut terminal = TerminalServiceClient::new(channel(cluster.node(1).address));
    let answer = terminal.get_instruction(request).await.unwrap().into_inner();
    assert_ne!(answer.instruction.unwrap().inspection, 0);
    run(&cluster, &format!("hold place {HELD} --reason tip"))
        .await
        .ok_json();

    let refusals = [
        (
            "privacy erase Brellik --force --reason request".to_owned(),
            "catching up",
        ),
        ("privacy search Brellik".to_owned(), "catching up"),
        ("rule test true".to_owned(), "incomplete"),
        (format!("bill show B{COMPLIANT}"), "incomplete"),
        (format!("inspection show {WITHDRAWN}"), "index"),
    ];
    let site = &cluster;
    let refused = stream::iter(refusals).for_each_concurrent(None, |(line, reason)| async move {
        eventually(&line, async || {
            let output = run_briefly(site, &line).await;
            assert_ne!(output.code, Some(0), "{line}: {output:?}");
            output.stderr.contains(reason).then_some(()).ok_or(output.stderr)
        })
        .await;
    });
    let page = async |path: &str| {
        let url = format!("http://{}{path}", site.nodes[&1].address);
        let curl = tokio::process::Command::new("curl")
            .args(["-sSL", "--noproxy", "*", &url])
            .output()
            .await;
        String::from_utf8(curl.unwrap().stdout).unwrap()
    };
    let ((), by_number, by_goods, status, queue, search, by_digits) = tokio::join!(
        refused,
        incomplete_search(site, "--container MSKU"),
        incomplete_search(site, "--goods ceramic"),
        run(site, "cluster status -o table"),
        page("/queue"),
        page("/search?q=nutmeg&in=goods"),
        page("/search?q=0027"),
    );
    assert_eq!(by_number, [RETURNING, DISMISSED, COMPLIANT]);
    assert_eq!(by_goods, [HELD]);
    assert!(status.stdout.contains("history index of node-1: "), "{status:?}");
    assert!(
        queue.contains("Indexes are being built: case history") && queue.contains("/case/"),
        "{queue}"
    );
    assert!(
        search.contains("results are incomplete") && !search.contains("Nothing was found"),
        "{search}"
    );
    assert!(by_digits.contains("/case/"), "{by_digits}");
    wait_for_stage(&cluster, RETURNING, "profiled").await;

    cluster.kill_all().await;
    std::fs::rename(path(&cluster, "bundle"), &bundle).unwrap();
    cluster.node(1).start();
    wait_for_field(&cluster, "cluster status", "/nodes/0/building_indexes", json!([])).await;
    wait_for_stage(&cluster, RETURNING, "under_review").await;
    let selection = run(&cluster, &format!("selection show {RETURNING}")).await.ok_json();
    assert_eq!(selection["selection"]["trader_visits"], 1, "{selection}");
    let hits = run(&cluster, &format!("watchlist hits {DISMISSED}")).await.ok_json();
    assert_eq!(hits["hits"].as_array().unwrap().len(), 1, "{hits}");
    let found = run(&cluster, "inspection search --goods ceramic").await.ok_json();
    assert_eq!(found["results"].as_array().unwrap().len(), 5);
}
