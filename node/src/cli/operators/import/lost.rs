//! `portcullis scanner lost`: lists the scans and passes whose images or other readings are missing from every node.

use std::collections::BTreeMap;

use bytes::Bytes;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::officers::readings;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, or_dash};
use crate::output::{Output, print_stderr};

const COLUMNS: [Column<'_>; 6] = [
    Column::key("CONTAINER"),
    Column::key("INSPECTION"),
    Column::main("DEVICE"),
    Column::main("CAPTURED"),
    Column::main("SCAN"),
    Column::main("LOST").numeric(),
];

pub(crate) async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let replication = readings::wait_for_replication(cluster).await;
    let check_finished = replication
        .is_some_and(|replication| readings::is_replica_check_current(&replication) && replication.missing == 0);
    let mut scans = BTreeMap::<_, (v1::LostReading, Vec<String>)>::new();
    let mut after = Bytes::new();
    loop {
        let page = cluster
            .call(&v1::ListLostReadingsRequest { after, describe: true })
            .await?
            .readings;
        let Some(last) = page.last() else { break };
        after = last.digest.clone();
        for lost in page {
            let (key, digest) = (
                (lost.inspection, lost.device.clone(), lost.scan.to_vec()),
                hex::encode(&lost.digest),
            );
            scans.entry(key).or_insert((lost, Vec::new())).1.push(digest);
        }
    }
    output.print_document(
        || {
            let lost = scans.values().map(|(reading, digests)| {
                json!({
                    "equipment_id": reading.equipment_id, "inspection": reading.inspection, "device": reading.device,
                    "captured_at_ms": reading.captured_at_ms, "scan": hex::encode(&reading.scan), "digests": digests,
                })
            });
            json!({ "lost": Vec::from_iter(lost), "complete": check_finished })
        },
        |layout| {
            if scans.is_empty() && !layout.is_csv() {
                return "No reading is known to be lost.".to_owned();
            }
            let rows = scans.values().map(|(reading, digests)| {
                vec![
                    reading.equipment_id.clone(),
                    format!("insp-{}", reading.inspection),
                    reading.device.clone(),
                    or_dash((reading.captured_at_ms > 0).then(|| layout.format_time(reading.captured_at_ms))),
                    or_dash(reading.scan.get(..6).map(hex::encode)),
                    digests.len().to_string(),
                ]
            });
            layout.table(&COLUMNS, rows.collect())
        },
    )?;
    if !check_finished {
        print_stderr("The nodes are still checking for missing data; run this again when they have finished.");
    }
    if !scans.is_empty() {
        print_stderr("Restore them with `portcullis scanner submit FOLDER` or `portcullis cluster import --from DIR`.");
    }
    Ok(Exit::Ok)
}
