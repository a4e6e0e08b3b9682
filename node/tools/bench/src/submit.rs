//! `bench stream`: measures batched announcements over a gRPC stream.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::submission::Command;
use portcullis_proto::v1::submit_result::Result as CommandResult;
use prost::Message;
use prost::encoding::encode_varint;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

use super::body::{IdNamespace, RequestTemplate};
use super::commit::{self, Write};
use super::cpu_meter::CpuMeter;
use super::grpc::connect;
use super::harness::Harness;
use super::report::{LoadResult, Ratio, Report, Round};
use super::stages;
use super::stream_load::{StreamLoad, StreamWorkload};
use super::system::System;
use crate::args::{ClientArgs, StreamArgs, Target};

/// etcd refuses writes while 5,000 wait to be applied.
const MAX_ETCD_CLIENTS: u32 = 4096;
/// By default, etcd refuses a transaction with more than 128 puts.
const ETCD_TXN_FLAG: &str = "--max-txn-ops=1024";
/// Matches the default of `bench commit`.
const ETCD_CONNECTIONS: u32 = 4;
/// Protobuf tag of the batch number: field 1, varint.
const BATCH_NUMBER_TAG: u8 = 1 << 3;

/// Generates batches of announcements.
struct SubmitWorkload {
    template: RequestTemplate,
    batch_size: u64,
    next_number: Cell<u64>,
}

impl SubmitWorkload {
    fn new(batch: u32, parties: bool) -> Self {
        let namespace = IdNamespace::random();
        let single_request = pb::SubmitRequest {
            batch: 0,
            submissions: vec![pb::Submission {
                command: Some(Command::Announce(namespace.announce_request(parties))),
            }],
        };
        Self {
            // Protobuf omits a zero field, so the encoded template holds only the submission. Protobuf also merges
            // concatenated messages, so repeating the template builds one request with many submissions.
            template: RequestTemplate::new(&single_request, namespace),
            batch_size: u64::from(batch),
            next_number: Cell::new(0),
        }
    }
}

impl StreamWorkload for SubmitWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static("/portcullis.v1.InspectionService/Submit")
    }

    fn request(&self, number: u64) -> Bytes {
        let first = self.next_number.get();
        self.next_number.set(first + self.batch_size);
        let size = usize::try_from(self.batch_size).unwrap_or_default() * self.template.len() + 16;
        let mut body = Vec::with_capacity(size);
        body.push(BATCH_NUMBER_TAG);
        encode_varint(number, &mut body);
        for number in first..first + self.batch_size {
            self.template.append(number, &mut body);
        }
        body.into()
    }

    fn batch_size(&self) -> u64 {
        self.batch_size
    }

    fn parse_response(&self, response: Bytes) -> Result<(u64, Option<(u64, String)>), String> {
        let response = pb::SubmitResponse::decode(response).map_err(|error| error.to_string())?;
        if response.results.len() as u64 != self.batch_size {
            return Err(format!(
                "{} results for {} commands",
                response.results.len(),
                self.batch_size
            ));
        }
        let mut failed = None;
        for result in &response.results {
            let outcome = match &result.result {
                Some(CommandResult::Announced(announced)) => commit::check_newly_written(announced),
                Some(CommandResult::Failure(failure)) => Err(failure.message.clone()),
                _ => Err("unexpected result type".to_owned()),
            };
            if let Err(reason) = outcome {
                failed.get_or_insert((0, reason)).0 += 1;
            }
        }
        Ok((response.batch, failed))
    }
}

/// A load on etcd, which has no streaming writes, with as many writes in flight as the stream.
struct EtcdLoad {
    mode: &'static str,
    write: Write,
    clients: u32,
    batch: u32,
    rounds: Vec<Round>,
}

/// Returns the loads to compare with: single puts and, for batches, transactions of the same size.
fn etcd_loads(args: &StreamArgs) -> Vec<EtcdLoad> {
    let load = |mode, write, clients: u32, batch| EtcdLoad {
        mode,
        write,
        clients: clients.min(MAX_ETCD_CLIENTS),
        batch,
        rounds: Vec::new(),
    };
    let mut loads = Vec::new();
    if args.other.beside.is_some() {
        loads.push(load("commit", Write::Put, args.window * args.batch, 1));
        loads.extend((args.batch > 1).then(|| load("txn", Write::Txn(args.batch), args.window, args.batch)));
    }
    loads
}

/// Runs `bench stream`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &StreamArgs) -> anyhow::Result<Report> {
    let (mut rounds, mut etcd_loads) = (Vec::new(), etcd_loads(args));
    harness.start_progress(u64::from(args.pace.rounds));
    harness
        .start_systems(global, &args.bed, &args.other, args.actors, &[ETCD_TXN_FLAG.to_owned()])
        .await?;
    let mut report = Report::new(harness.machine.clone());
    let counters_before = stages::read_counters(&mut harness.systems[0]).await?;
    let client = ClientArgs {
        connections: ETCD_CONNECTIONS,
        target: Target::Leader,
    };
    for _ in 0..args.pace.rounds {
        harness.wait_until_idle().await;
        rounds.push(run_round(&mut harness.systems[0], args).await?);
        for load in &mut etcd_loads {
            harness.wait_until_idle().await;
            let round = commit::run_round(
                &mut harness.systems[1],
                load.clients,
                &client,
                &args.pace,
                None,
                load.write,
            );
            load.rounds.push(round.await?);
        }
        harness.advance_progress();
    }
    let ours = LoadResult::from_rounds("portcullis", "stream", args.window, args.batch, &rounds);
    report.rows.extend_load_rows([ours.clone()]);
    for load in etcd_loads {
        let other = LoadResult::from_rounds("etcd", load.mode, load.clients, load.batch, &load.rounds);
        let mut ratio = Ratio::between(&ours, &other);
        if load.write != Write::Put {
            ratio.mode = format!("stream / {}", load.mode);
        }
        report.ratios.push(ratio);
        report.rows.extend_load_rows([other]);
    }
    if let (Some(counters_before), Some(counters_after)) =
        (counters_before, stages::read_counters(&mut harness.systems[0]).await?)
    {
        report
            .stages
            .extend(stages::means_between(args.window, &counters_before, &counters_after));
    }
    Ok(report)
}

async fn run_round(system: &mut System, args: &StreamArgs) -> anyhow::Result<Round> {
    let leader = system.wait_for_leader().await?;
    let address = system.address(leader)?;
    let connections: Vec<Channel> = (0..args.streams.min(args.window))
        .map(|_| connect(address))
        .collect::<anyhow::Result<_>>()?;
    let load = StreamLoad {
        connections: &connections,
        window: args.window,
        warm_up: args.pace.warm_up,
        duration: Duration::from_secs_f64(args.pace.seconds / f64::from(args.pace.rounds)),
    };
    let workload = Rc::new(SubmitWorkload::new(args.batch, args.parties));
    let meter = CpuMeter::start(system);
    let tally = load.run(workload.clone()).await?;
    meter.finish(system, tally, workload.next_number.get()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_decodes_as_one_request_with_distinct_commands() {
        let workload = SubmitWorkload::new(3, true);
        workload.request(0);
        let request = pb::SubmitRequest::decode(workload.request(300)).unwrap();
        assert_eq!((request.batch, request.submissions.len()), (300, 3));
        let ids: Vec<String> = request
            .submissions
            .into_iter()
            .map(|submission| match submission.command {
                Some(Command::Announce(announce)) => announce.context.unwrap().request_id,
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(ids, [3, 4, 5].map(IdNamespace::request_id));
    }

    #[test]
    fn counts_failed_commands_and_rejects_incomplete_response() {
        let workload = SubmitWorkload::new(2, false);
        let good = pb::SubmitResult {
            result: Some(CommandResult::Announced(pb::AnnounceResponse {
                inspection: 1,
                known: false,
                applied: Some(pb::Applied {
                    command_number: 1,
                    entry: Some(0),
                    warning: None,
                }),
                ..pb::AnnounceResponse::default()
            })),
        };
        let bad = pb::SubmitResult {
            result: Some(CommandResult::Failure(pb::Failure {
                message: "full".to_owned(),
                ..pb::Failure::default()
            })),
        };
        let encode_response = |results| pb::SubmitResponse { batch: 7, results }.encode_to_vec().into();
        let parsed = workload.parse_response(encode_response(vec![good.clone(), bad]));
        assert_eq!(parsed, Ok((7, Some((1, "full".to_owned())))));
        assert!(workload.parse_response(encode_response(vec![good])).is_err());
    }
}
