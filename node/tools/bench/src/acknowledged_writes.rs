//! Verifies acknowledged writes: each must be present exactly once, and all replicas must be equal.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, bail};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use tokio::time::timeout;

use super::body::IdNamespace;
use super::etcd::pb as etcd;
use super::etcd::pb::kv_client::KvClient;
use super::grpc::connect;
use super::report::PauseResult;
use super::system::{System, SystemKind};
use super::writers::{AckedWrite, WriteHistory};

/// Idle timeout for the event stream. A healthy node sends a bookmark (a resume token without an event) every second.
const STREAM_TIMEOUT: Duration = Duration::from_secs(10);
/// Keys per response.
const PAGE_SIZE: i64 = 10_000;

/// Looks up every acknowledged write, and compares the replicas.
pub(super) async fn verify(
    system: &mut System,
    written: &WriteHistory,
    result: &mut PauseResult,
) -> anyhow::Result<()> {
    let WriteHistory {
        namespace,
        acknowledged,
        ..
    } = written;
    let leader = system.wait_for_leader().await?;
    system.wait_for_catch_up(None).await?;
    let address = system.address(leader)?.to_owned();
    let (present, duplicates) = match system.kind {
        SystemKind::Portcullis => writes_in_decision_log(&address, &namespace.source()).await?,
        SystemKind::Etcd => (writes_in_etcd(&address, *namespace).await?, 0),
    };
    result.acked = acknowledged.len() as u64;
    let lost = |write: &&AckedWrite| !present.contains(&write.number);
    result.acked_lost = acknowledged.iter().filter(lost).count() as u64;
    result.applied_twice = duplicates;
    result.replicas_agree = system.replicas_agree().await?;
    Ok(())
}

/// Scans the whole decision log for announcements from `source`. Returns their request numbers and the number of
/// duplicates.
async fn writes_in_decision_log(address: &str, source: &str) -> anyhow::Result<(BTreeSet<u64>, u64)> {
    let head = LogServiceClient::new(connect(address)?)
        .get_head(pb::GetHeadRequest {
            consistency: pb::Consistency::Quorum.into(),
        })
        .await
        .map_err(|status| anyhow::anyhow!("reading the head of the log: {status}"))?
        .into_inner();
    let mut present = BTreeSet::new();
    let mut duplicates = 0;
    if head.size == 0 {
        return Ok((present, duplicates));
    }
    let request = pb::WatchRequest {
        from_entry: Some(0),
        ..pb::WatchRequest::default()
    };
    let mut events = InspectionServiceClient::new(connect(address)?)
        .watch(request)
        .await
        .map_err(|status| anyhow::anyhow!("reading the log: {status}"))?
        .into_inner();
    let mut next_entry = 0;
    while next_entry < head.size {
        let response = timeout(STREAM_TIMEOUT, events.message())
            .await
            .context("the log stream timed out")?;
        let item = response
            .map_err(|status| anyhow::anyhow!("reading the log: {status}"))?
            .context("the log's stream ended")?
            .item;
        let Some(pb::watch_response::Item::Event(event)) = item else {
            continue;
        };
        if event.entry != next_entry {
            bail!("the log's stream jumped from entry {next_entry} to {}", event.entry);
        }
        next_entry += 1;
        let external = match event.actor.and_then(|actor| actor.actor) {
            Some(pb::actor::Actor::External(external)) if external.source == source => external,
            _ => continue,
        };
        if event.kind == "announced"
            && let Ok(number) = external.request_id.parse()
            && !present.insert(number)
        {
            duplicates += 1;
        }
    }
    Ok((present, duplicates))
}

/// Returns the request numbers of the keys that etcd holds in `namespace`.
async fn writes_in_etcd(address: &str, namespace: IdNamespace) -> anyhow::Result<BTreeSet<u64>> {
    let mut client = KvClient::new(connect(address)?).max_decoding_message_size(64 << 20);
    let prefix = namespace.etcd_key("");
    // Keys are digits after the prefix, and ':' follows '9' in ASCII, so this exclusive upper bound covers all keys.
    let end = namespace.etcd_key(":");
    let mut from = prefix.clone();
    let mut present = BTreeSet::new();
    loop {
        let request = etcd::RangeRequest {
            key: from.clone().into(),
            range_end: end.clone().into(),
            limit: PAGE_SIZE,
            keys_only: true,
        };
        let page = client
            .range(request)
            .await
            .map_err(|status| anyhow::anyhow!("reading etcd's keys: {status}"))?
            .into_inner();
        for pair in &page.kvs {
            let key = std::str::from_utf8(&pair.key).context("key is not valid UTF-8")?;
            present.insert(
                key.trim_start_matches(&prefix)
                    .parse()
                    .context("key was not written by the benchmark")?,
            );
            // Resume just after this key.
            from = format!("{key}\0");
        }
        if !page.more {
            return Ok(present);
        }
    }
}
