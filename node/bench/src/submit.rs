//! `bench stream`: measures batched announcements over a gRPC stream.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::submission::Command;
use portcullis_proto::v1::submit_result::Result as Answer;
use prost::Message;
use prost::encoding::encode_varint;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

use super::body::{Series, Template};
use super::commit;
use super::cpu_meter::CpuMeter;
use super::flow::{Exchange, Flow};
use super::grpc::connect;
use super::harness::Harness;
use super::report::{LoadResult, Ratio, Report, Round};
use super::stages;
use super::system::{Kind, System};
use crate::args::{ClientArgs, StreamArgs, Target};

/// etcd has no streaming writes, so it is measured with this many unary clients.
const CLIENTS_BESIDE: u32 = 256;
/// Matches the default of `bench commit`.
const CONNECTIONS_BESIDE: u32 = 4;
/// Protobuf tag of the batch number: field 1, varint.
const NUMBER_TAG: u8 = 1 << 3;

/// Generates batches of announcements.
struct Submit {
    template: Template,
    batch: u64,
    next: Cell<u64>,
}

impl Submit {
    fn new(batch: u32) -> Self {
        let series = Series::random();
        let one = pb::SubmitRequest {
            batch: 0,
            submissions: vec![pb::Submission {
                command: Some(Command::Announce(series.announce())),
            }],
        };
        Self {
            // A batch number of zero is not encoded, and protobuf merges concatenated messages. Repeating this template
            // therefore builds one request with many submissions.
            template: Template::new(&one, series),
            batch: u64::from(batch),
            next: Cell::new(0),
        }
    }
}

impl Exchange for Submit {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static("/portcullis.v1.InspectionService/Submit")
    }

    fn request(&self, number: u64) -> Bytes {
        let first = self.next.get();
        self.next.set(first + self.batch);
        let size = usize::try_from(self.batch).unwrap_or_default() * self.template.len() + 16;
        let mut body = Vec::with_capacity(size);
        body.push(NUMBER_TAG);
        encode_varint(number, &mut body);
        for number in first..first + self.batch {
            self.template.append(number, &mut body);
        }
        body.into()
    }

    fn batch(&self) -> u64 {
        self.batch
    }

    fn answer(&self, answer: Bytes) -> Result<(u64, Option<(u64, String)>), String> {
        let answer = pb::SubmitResponse::decode(answer).map_err(|error| error.to_string())?;
        if answer.results.len() as u64 != self.batch {
            return Err(format!("{} results for {} commands", answer.results.len(), self.batch));
        }
        let mut failed = None;
        for result in &answer.results {
            let well = match &result.result {
                Some(Answer::Announced(announced)) => commit::is_new(announced),
                Some(Answer::Failure(failure)) => Err(failure.message.clone()),
                _ => Err("unexpected result type".to_owned()),
            };
            if let Err(why) = well {
                failed.get_or_insert((0, why)).0 += 1;
            }
        }
        Ok((answer.batch, failed))
    }
}

/// Runs `bench stream`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &StreamArgs) -> anyhow::Result<Report> {
    harness.start_progress(u64::from(args.pace.rounds) * args.other.systems());
    harness.start(global, &args.bed, &args.other, args.actors, &[]).await?;
    let mut report = Report::new(harness.machine.clone());
    let before = stages::counts(&mut harness.systems[0]).await?;
    let mut parts: Vec<Vec<Round>> = harness.systems.iter().map(|_| Vec::new()).collect();
    let beside = ClientArgs {
        connections: CONNECTIONS_BESIDE,
        target: Target::Leader,
    };
    for _ in 0..args.pace.rounds {
        for (at, parts) in parts.iter_mut().enumerate() {
            harness.wait_until_idle().await;
            let system = &mut harness.systems[at];
            parts.push(match system.kind {
                Kind::Portcullis => part(system, args).await?,
                Kind::Etcd => commit::part(system, CLIENTS_BESIDE, &beside, &args.pace, None, false).await?,
            });
            harness.step();
        }
    }
    let ours = LoadResult::of("portcullis", "stream", args.window, args.batch, &parts[0]);
    let other = parts
        .get(1)
        .map(|parts| LoadResult::of("etcd", "commit", CLIENTS_BESIDE, 1, parts));
    report.ratios.extend(other.iter().map(|other| Ratio::of(&ours, other)));
    report.rows.push([ours].into_iter().chain(other));
    if let (Some(before), Some(after)) = (before, stages::counts(&mut harness.systems[0]).await?) {
        report.stages.extend(stages::between(args.window, &before, &after));
    }
    Ok(report)
}

async fn part(system: &mut System, args: &StreamArgs) -> anyhow::Result<Round> {
    let leader = system.ready().await?;
    let address = system.address(leader)?;
    let connections: Vec<Channel> = (0..args.streams.min(args.window))
        .map(|_| connect(address))
        .collect::<anyhow::Result<_>>()?;
    let flow = Flow {
        connections: &connections,
        window: args.window,
        warm_up: args.pace.warm_up,
        measured: Duration::from_secs_f64(args.pace.seconds / f64::from(args.pace.rounds)),
    };
    let submit = Rc::new(Submit::new(args.batch));
    let watch = CpuMeter::start(system.cpu());
    let tally = flow.run(submit.clone()).await?;
    Ok(watch.part(tally, submit.next.get(), system.cpu()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_one_request_of_the_contract_with_different_commands() {
        let submit = Submit::new(3);
        submit.request(0);
        let request = pb::SubmitRequest::decode(submit.request(300)).unwrap();
        assert_eq!((request.batch, request.submissions.len()), (300, 3));
        let ids: Vec<String> = request
            .submissions
            .into_iter()
            .map(|submission| match submission.command {
                Some(Command::Announce(announce)) => announce.context.unwrap().request_id,
                other => panic!("{other:?}"),
            })
            .collect();
        assert_eq!(ids, [3, 4, 5].map(Series::request_id));
    }

    #[test]
    fn a_failed_command_is_counted_and_a_short_answer_is_none() {
        let submit = Submit::new(2);
        let good = pb::SubmitResult {
            result: Some(Answer::Announced(pb::AnnounceResponse {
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
            result: Some(Answer::Failure(pb::Failure {
                message: "full".to_owned(),
                ..pb::Failure::default()
            })),
        };
        let answer = |results| pb::SubmitResponse { batch: 7, results }.encode_to_vec().into();
        let counted = submit.answer(answer(vec![good.clone(), bad]));
        assert_eq!(counted, Ok((7, Some((1, "full".to_owned())))));
        assert!(submit.answer(answer(vec![good])).is_err());
    }
}
