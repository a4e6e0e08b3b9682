//! `bench commit`: measures writes with one announcement per unary call.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use prost::Message;
use tonic::codegen::http::uri::PathAndQuery;

use super::body::{Series, Template};
use super::cpu_meter::CpuMeter;
use super::etcd::pb as etcd;
use super::harness::Harness;
use super::load::{Load, Operation};
use super::report::{LoadResult, Ratio, Report, Round};
use super::stages;
use super::system::{Kind, System};
use crate::args::{ClientArgs, CommitArgs, PaceArgs};

/// Generates unique write requests for unary calls.
pub(super) struct Write {
    kind: Kind,
    pub(super) series: Series,
    template: Template,
    next: Cell<u64>,
}

impl Write {
    /// Creates a workload with a new random series.
    pub(super) fn new(kind: Kind) -> Self {
        Self::with_parties(kind, false)
    }

    /// Like `new`, but adds an importer and an exporter to each announcement if `parties` is set.
    fn with_parties(kind: Kind, parties: bool) -> Self {
        let series = Series::random();
        Self {
            kind,
            series,
            template: match kind {
                Kind::Portcullis if parties => Template::new(&series.announce_with_parties(), series),
                Kind::Portcullis => Template::new(&series.announce(), series),
                Kind::Etcd => Template::new(&series.put(), series),
            },
            next: Cell::new(0),
        }
    }

    /// Returns the next request and its number.
    pub(super) fn numbered(&self) -> (u64, Bytes) {
        (self.next.get(), self.next())
    }
}

impl Operation for Write {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static(match self.kind {
            Kind::Portcullis => "/portcullis.v1.InspectionService/Announce",
            Kind::Etcd => "/etcdserverpb.KV/Put",
        })
    }

    fn next(&self) -> Bytes {
        let number = self.next.get();
        self.next.set(number + 1);
        self.template.body(number)
    }

    fn check(&self, answer: Bytes) -> Result<(), String> {
        match self.kind {
            Kind::Portcullis => {
                let answer = pb::AnnounceResponse::decode(answer).map_err(|error| error.to_string())?;
                is_new(&answer)
            }
            Kind::Etcd => {
                let answer = etcd::PutResponse::decode(answer).map_err(|error| error.to_string())?;
                let revision = answer.header.map_or(0, |header| header.revision);
                (revision > 0)
                    .then_some(())
                    .ok_or_else(|| "the put response has no revision".to_owned())
            }
        }
    }
}

/// Checks that the announcement was new and was written to the log.
pub(super) fn is_new(answer: &pb::AnnounceResponse) -> Result<(), String> {
    let written = answer.applied.as_ref().is_some_and(|applied| applied.entry.is_some());
    match (answer.known, written) {
        (false, true) => Ok(()),
        (true, _) => Err("the container was already announced".to_owned()),
        (false, false) => Err("nothing was written to the log".to_owned()),
    }
}

/// Runs `bench commit`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &CommitArgs) -> anyhow::Result<Report> {
    harness.start_progress(args.clients.len() as u64 * u64::from(args.pace.rounds) * args.other.systems());
    harness.start(global, &args.bed, &args.other, args.actors, &[]).await?;
    let mut report = Report::new(harness.machine.clone());
    for clients in &args.clients {
        let before = stages::counts(&mut harness.systems[0]).await?;
        let mut parts: Vec<Vec<Round>> = harness.systems.iter().map(|_| Vec::new()).collect();
        for _ in 0..args.pace.rounds {
            for (at, parts) in parts.iter_mut().enumerate() {
                harness.wait_until_idle().await;
                harness.set_message(&format!("{} with {clients} clients", harness.systems[at].kind.name()));
                let system = &mut harness.systems[at];
                parts.push(part(system, *clients, &args.client, &args.pace, args.rate, args.parties).await?);
                harness.step();
            }
        }
        let rows: Vec<LoadResult> = harness
            .systems
            .iter()
            .zip(&parts)
            .map(|(system, parts)| LoadResult::of(system.kind.name(), "commit", *clients, 1, parts))
            .collect();
        if let [ours, other] = &rows[..] {
            report.ratios.push(Ratio::of(ours, other));
        }
        report.rows.push(rows);
        if let (Some(before), Some(after)) = (before, stages::counts(&mut harness.systems[0]).await?) {
            report.stages.extend(stages::between(*clients, &before, &after));
        }
    }
    Ok(report)
}

/// Measures one round of unary writes.
pub(super) async fn part(
    system: &mut System,
    clients: u32,
    client: &ClientArgs,
    pace: &PaceArgs,
    rate: Option<f64>,
    parties: bool,
) -> anyhow::Result<Round> {
    let leader = system.ready().await?;
    let load = Load {
        connections: &system.connections(leader, client, clients)?,
        clients,
        warm_up: pace.warm_up,
        measured: Duration::from_secs_f64(pace.seconds / f64::from(pace.rounds)),
        rate,
    };
    let operation = Rc::new(Write::with_parties(system.kind, parties));
    let watch = CpuMeter::start(system.cpu());
    let tally = load.run(operation.clone()).await?;
    Ok(watch.part(tally, operation.next.get(), system.cpu()))
}
