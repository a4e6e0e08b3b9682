//! `bench read`: measures point reads of inspections, from the leader and from a follower.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use prost::Message;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

use super::body::IdNamespace;
use super::commit::WriteWorkload;
use super::cpu_meter::CpuMeter;
use super::etcd::pb as etcd;
use super::grpc::{connect, unary};
use super::harness::Harness;
use super::load::{UnaryLoad, UnaryWorkload};
use super::report::{LoadResult, Ratio, Report, Round};
use super::system::{System, SystemKind};
use crate::args::{ReadArgs, ReadConsistency};

/// Concurrent writes while populating the test data.
const POPULATE_CONCURRENCY: usize = 64;

/// Cycles through read requests for the test data.
struct ReadWorkload {
    kind: SystemKind,
    requests: Vec<Bytes>,
    sent: Cell<usize>,
}

impl UnaryWorkload for ReadWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static(match self.kind {
            SystemKind::Portcullis => "/portcullis.v1.InspectionService/GetInspection",
            SystemKind::Etcd => "/etcdserverpb.KV/Range",
        })
    }

    fn next_request(&self) -> Bytes {
        let index = self.sent.get();
        self.sent.set(index + 1);
        self.requests[index % self.requests.len()].clone()
    }

    fn check(&self, response: Bytes) -> Result<(), String> {
        let found = match self.kind {
            SystemKind::Portcullis => {
                pb::GetInspectionResponse::decode(response).map(|response| response.inspection.is_some())
            }
            SystemKind::Etcd => etcd::RangeResponse::decode(response).map(|response| response.kvs.len() == 1),
        };
        match found {
            Ok(true) => Ok(()),
            Ok(false) => Err("a written record was not found".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Runs `bench read`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &ReadArgs) -> anyhow::Result<Report> {
    let (cluster_args, comparison) = (&args.bed, &args.other);
    let record_count = args.known;
    let row_count = args.consistency.len() * args.clients.len() * 2;
    harness.start_progress(row_count as u64 * u64::from(args.pace.rounds));
    harness
        .start_systems(global, cluster_args, comparison, false, &[])
        .await?;
    let mut test_data = Vec::new();
    for system in &mut harness.systems {
        test_data.push(populate(system, record_count).await?);
    }
    let mut report = Report::new(harness.machine.clone());
    for level in &args.consistency {
        for from_leader in [true, false] {
            for clients in &args.clients {
                let mut rounds: Vec<Vec<Round>> = harness.systems.iter().map(|_| Vec::new()).collect();
                let mode = format!(
                    "read {} {}",
                    level.as_str(),
                    if from_leader { "leader" } else { "follower" }
                );
                for _ in 0..args.pace.rounds {
                    for (index, system) in harness.systems.iter_mut().enumerate() {
                        let workload = Rc::new(ReadWorkload {
                            kind: system.kind,
                            requests: read_requests(&test_data[index], *level),
                            sent: Cell::new(0),
                        });
                        rounds[index].push(run_round(system, workload, from_leader, *clients, args).await?);
                    }
                    harness.set_message(&mode);
                    harness.advance_progress();
                }
                let rows = harness.systems.iter().zip(&rounds);
                let rows: Vec<LoadResult> = rows
                    .map(|(system, rounds)| LoadResult::from_rounds(system.kind.name(), &mode, *clients, 1, rounds))
                    .collect();
                if let [ours, other] = &rows[..] {
                    report.ratios.push(Ratio::between(ours, other));
                }
                report.rows.extend_load_rows(rows);
            }
        }
    }
    Ok(report)
}

async fn run_round(
    system: &mut System,
    workload: Rc<ReadWorkload>,
    from_leader: bool,
    clients: u32,
    args: &ReadArgs,
) -> anyhow::Result<Round> {
    let leader = system.wait_for_leader().await?;
    let node = if from_leader { leader } else { system.follower(leader)? };
    let address = system.address(node)?;
    let connections: Vec<Channel> = (0..args.connections.min(clients))
        .map(|_| connect(address))
        .collect::<anyhow::Result<_>>()?;
    let load = UnaryLoad {
        connections: &connections,
        clients,
        warm_up: args.pace.warm_up,
        duration: Duration::from_secs_f64(args.pace.seconds / f64::from(args.pace.rounds)),
        rate: args.rate,
    };
    let meter = CpuMeter::start(system.cpu_time());
    let tally = load.run(workload.clone()).await?;
    Ok(meter.finish(tally, workload.sent.get() as u64, system.cpu_time()))
}

/// The identifiers of the records to read: inspection numbers or etcd keys.
enum TestData {
    Inspections(Vec<u64>),
    Keys(Vec<String>),
}

async fn populate(system: &mut System, count: u32) -> anyhow::Result<TestData> {
    let leader = system.wait_for_leader().await?;
    let grpc = Grpc::new(connect(system.address(leader)?)?);
    let workload = WriteWorkload::new(system.kind);
    let writes = (0..count).map(|_| {
        let (mut grpc, path, body) = (grpc.clone(), workload.path(), workload.next_request());
        async move { unary(&mut grpc, path, body).await }
    });
    // Requests are numbered in this order, and the reads later address the records by number.
    let responses: Vec<Bytes> = futures::stream::iter(writes)
        .buffered(POPULATE_CONCURRENCY)
        .try_collect()
        .await
        .map_err(|status| anyhow::anyhow!("writing the test data: {status}"))?;
    let written = match system.kind {
        SystemKind::Portcullis => TestData::Inspections(
            responses
                .into_iter()
                .map(|response| pb::AnnounceResponse::decode(response).map(|response| response.inspection))
                .collect::<Result<_, _>>()
                .context("decoding an Announce response")?,
        ),
        SystemKind::Etcd => {
            let key = |number| workload.namespace.etcd_key(&IdNamespace::request_id(u64::from(number)));
            TestData::Keys((0..count).map(key).collect())
        }
    };
    // Followers may lag briefly.
    system.wait_for_catch_up(None).await?;
    Ok(written)
}

fn read_requests(test_data: &TestData, level: ReadConsistency) -> Vec<Bytes> {
    match test_data {
        TestData::Inspections(numbers) => {
            let consistency = match level {
                ReadConsistency::Local => pb::Consistency::Local,
                ReadConsistency::Lease => pb::Consistency::Lease,
                ReadConsistency::Quorum => pb::Consistency::Quorum,
            };
            let request = |number: &u64| pb::GetInspectionRequest {
                target: Some(pb::get_inspection_request::Target::Inspection(*number)),
                consistency: consistency.into(),
                view: pb::InspectionView::Basic.into(),
            };
            numbers
                .iter()
                .map(|number| request(number).encode_to_vec().into())
                .collect()
        }
        TestData::Keys(keys) => {
            // etcd has no lease reads, so both `Lease` and `Quorum` map to its linearizable read, which contacts a
            // quorum.
            let request = |key: &String| etcd::RangeRequest {
                key: key.clone().into(),
                serializable: level == ReadConsistency::Local,
                ..etcd::RangeRequest::default()
            };
            keys.iter().map(|key| request(key).encode_to_vec().into()).collect()
        }
    }
}
