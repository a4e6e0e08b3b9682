//! Tests that scan ids and revisions are keyed hashes, and that duplicates are still recognised.

use std::time::Duration;

use portcullis_client::nodes::FailoverClient;
use portcullis_domain::scan::placeholder_number;
use portcullis_proto::v1 as pb;
use portcullis_wire::scan::decode_record;

use crate::support::{Cluster, DEADLINE, eventually, portcullis, request_context};

const CONTAINER: &str = "MSKU1234565";
const IMAGE: &[u8] = include_bytes!("../../../docs/samples/honest.png");

async fn run(cluster: &Cluster, line: &str) -> serde_json::Value {
    let line = format!("{line} --endpoint {} --timeout 30s", cluster.endpoint(1));
    portcullis(&Vec::from_iter(line.split(' ')), DEADLINE).await.ok_json()
}

fn record(plate: &str, containers: &[&str]) -> pb::ScanRecord {
    pb::ScanRecord {
        scanner: "north".to_owned(),
        record_id: plate.to_owned(),
        captured_at_ms: 1_700_000_000_000,
        containers: containers.iter().map(ToString::to_string).collect(),
        plates: vec![plate.to_owned()],
        files: vec![pb::ScanFile {
            name: "scan.png".to_owned(),
            kind: pb::scan_file::Kind::Image.into(),
            content: IMAGE.into(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Retries like a gateway, and uses the same request id as one of 0.6.0.
async fn submit(cluster: &Cluster, node: u64, record: &pb::ScanRecord) -> pb::SubmitScanResponse {
    let revision = decode_record(record.clone()).unwrap().revision().to_string();
    let request = pb::SubmitScanRequest {
        context: request_context(&format!("scan-{revision:.40}")),
        record: Some(record.clone()),
        ..Default::default()
    };
    let client = FailoverClient::new([cluster.endpoint(node).as_str()], DEADLINE).unwrap();
    eventually("the record is accepted", async || {
        client.call(&request).await.map_err(|error| format!("{error:?}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn all_nodes_derive_the_same_id_and_the_log_confirms_no_guess() {
    let cluster = Cluster::start(3, Vec::new()).await;
    run(&cluster, "scanner add north --terminal T1").await;
    let records = [record("ZZZ0Z06", &[CONTAINER, "???"]), record("ZZZ0Z07", &[])];
    // Both nodes try to create the key.
    let responses =
        futures::future::join_all([submit(&cluster, 1, &records[0]), submit(&cluster, 2, &records[1])]).await;
    for (record, first) in records.iter().zip(&responses) {
        let repeated = submit(&cluster, 3, record).await;
        assert!(repeated.scan == first.scan && repeated.parts[0].known, "{repeated:?}");
    }
    let mut rewritten = records[0].clone();
    rewritten.plates = vec!["ZZZ0Z08".to_owned()];
    let revised = submit(&cluster, 2, &rewritten).await;
    assert!(
        revised.scan == responses[0].scan && !revised.parts[0].known,
        "{revised:?}"
    );

    let mut log = Vec::new();
    for entry in 0..cluster.converged_log_head().await.size {
        let request = pb::GetEntryRequest { entry };
        log.extend(
            cluster
                .log_client(1)
                .get_entry(request)
                .await
                .unwrap()
                .into_inner()
                .leaf,
        );
    }
    let is_logged = |bytes: &[u8]| log.windows(bytes.len()).any(|window| window == bytes);
    assert!(is_logged(&revised.scan));
    for record in records.into_iter().chain([rewritten]) {
        let guess = decode_record(record).unwrap();
        for hash in [guess.id, guess.revision()] {
            assert!(!is_logged(&hash.0) && !is_logged(&hash.to_string().as_bytes()[..12]));
        }
        for position in [0, 1] {
            assert!(!is_logged(placeholder_number(guess.id, position).as_str().as_bytes()));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_lost_key_is_replaced_and_a_resubmitted_record_is_still_a_duplicate() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    run(&cluster, "scanner add north --terminal T1").await;
    let before_loss = record("ZZZ0Z06", &[CONTAINER]);
    submit(&cluster, 1, &before_loss).await;

    let node = cluster.node(1);
    node.stop().await;
    std::fs::remove_dir_all(node.data_dir().join("personal")).unwrap();
    node.start();
    // The leader waits 30 s before it replaces the key, which is too close to the deadline of `eventually`.
    let replaced = async {
        while !run(&cluster, "alarm ls").await.to_string().contains("draw:changed") {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    eventually("the node responds", async || {
        let listed = portcullis(&["alarm", "ls", "--endpoint", &cluster.endpoint(1)], DEADLINE).await;
        (listed.code == Some(0)).then_some(()).ok_or(listed.stderr)
    })
    .await;
    tokio::time::timeout(3 * DEADLINE, replaced)
        .await
        .expect("the key is replaced");

    assert!(submit(&cluster, 1, &before_loss).await.parts[0].known);
    assert!(!submit(&cluster, 1, &record("ZZZ0Z07", &["CSQU3054383"])).await.parts[0].known);
}
