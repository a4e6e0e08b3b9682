//! `bench commit`: measures writes with one announcement per unary call.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use prost::Message;
use tonic::codegen::http::uri::PathAndQuery;

use super::body::{IdNamespace, RequestTemplate};
use super::cpu_meter::CpuMeter;
use super::etcd::pb as etcd;
use super::harness::Harness;
use super::load::{UnaryLoad, UnaryWorkload};
use super::report::{LoadResult, Ratio, Report, Round};
use super::stages;
use super::system::{System, SystemKind};
use crate::args::{ClientArgs, CommitArgs, PaceArgs};

/// Generates unique write requests for unary calls.
pub(super) struct WriteWorkload {
    kind: SystemKind,
    pub(super) namespace: IdNamespace,
    template: RequestTemplate,
    next_number: Cell<u64>,
}

impl WriteWorkload {
    /// Creates a workload with a new random ID namespace.
    pub(super) fn new(kind: SystemKind) -> Self {
        Self::with_parties(kind, false)
    }

    /// Like `new`, but adds an importer and an exporter to each announcement if `parties` is set.
    fn with_parties(kind: SystemKind, parties: bool) -> Self {
        let namespace = IdNamespace::random();
        Self {
            kind,
            namespace,
            template: match kind {
                SystemKind::Portcullis if parties => {
                    RequestTemplate::new(&namespace.announce_request_with_parties(), namespace)
                }
                SystemKind::Portcullis => RequestTemplate::new(&namespace.announce_request(), namespace),
                SystemKind::Etcd => RequestTemplate::new(&namespace.put_request(), namespace),
            },
            next_number: Cell::new(0),
        }
    }

    /// Returns the next request and its number.
    pub(super) fn next_numbered_request(&self) -> (u64, Bytes) {
        (self.next_number.get(), self.next_request())
    }
}

impl UnaryWorkload for WriteWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static(match self.kind {
            SystemKind::Portcullis => "/portcullis.v1.InspectionService/Announce",
            SystemKind::Etcd => "/etcdserverpb.KV/Put",
        })
    }

    fn next_request(&self) -> Bytes {
        let number = self.next_number.get();
        self.next_number.set(number + 1);
        self.template.body(number)
    }

    fn check(&self, response: Bytes) -> Result<(), String> {
        match self.kind {
            SystemKind::Portcullis => {
                let response = pb::AnnounceResponse::decode(response).map_err(|error| error.to_string())?;
                check_newly_written(&response)
            }
            SystemKind::Etcd => {
                let response = etcd::PutResponse::decode(response).map_err(|error| error.to_string())?;
                let revision = response.header.map_or(0, |header| header.revision);
                (revision > 0)
                    .then_some(())
                    .ok_or_else(|| "the put response has no revision".to_owned())
            }
        }
    }
}

/// Checks that the announcement was new and was written to the log.
pub(super) fn check_newly_written(response: &pb::AnnounceResponse) -> Result<(), String> {
    let written = response.applied.as_ref().is_some_and(|applied| applied.entry.is_some());
    match (response.known, written) {
        (false, true) => Ok(()),
        (true, _) => Err("the container was already announced".to_owned()),
        (false, false) => Err("nothing was written to the log".to_owned()),
    }
}

/// Runs `bench commit`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &CommitArgs) -> anyhow::Result<Report> {
    let (cluster_args, comparison) = (&args.bed, &args.other);
    harness.start_progress(args.clients.len() as u64 * u64::from(args.pace.rounds) * comparison.system_count());
    harness
        .start_systems(global, cluster_args, comparison, args.actors, &[])
        .await?;
    let mut report = Report::new(harness.machine.clone());
    for clients in &args.clients {
        let before = stages::read_counters(&mut harness.systems[0]).await?;
        let mut rounds: Vec<Vec<Round>> = harness.systems.iter().map(|_| Vec::new()).collect();
        for _ in 0..args.pace.rounds {
            for (index, rounds) in rounds.iter_mut().enumerate() {
                harness.wait_until_idle().await;
                harness.set_message(&format!(
                    "{} with {clients} clients",
                    harness.systems[index].kind.name()
                ));
                let system = &mut harness.systems[index];
                rounds.push(run_round(system, *clients, &args.client, &args.pace, args.rate, args.parties).await?);
                harness.advance_progress();
            }
        }
        let rows: Vec<LoadResult> = harness
            .systems
            .iter()
            .zip(&rounds)
            .map(|(system, rounds)| LoadResult::from_rounds(system.kind.name(), "commit", *clients, 1, rounds))
            .collect();
        if let [ours, other] = &rows[..] {
            report.ratios.push(Ratio::between(ours, other));
        }
        report.rows.extend_load_rows(rows);
        if let (Some(before), Some(after)) = (before, stages::read_counters(&mut harness.systems[0]).await?) {
            report.stages.extend(stages::means_between(*clients, &before, &after));
        }
    }
    Ok(report)
}

/// Measures one round of unary writes.
pub(super) async fn run_round(
    system: &mut System,
    clients: u32,
    client: &ClientArgs,
    pace: &PaceArgs,
    rate: Option<f64>,
    parties: bool,
) -> anyhow::Result<Round> {
    let leader = system.wait_for_leader().await?;
    let load = UnaryLoad {
        connections: &system.connections(leader, client, clients)?,
        clients,
        warm_up: pace.warm_up,
        duration: Duration::from_secs_f64(pace.seconds / f64::from(pace.rounds)),
        rate,
    };
    let workload = Rc::new(WriteWorkload::with_parties(system.kind, parties));
    let meter = CpuMeter::start(system.cpu_time());
    let tally = load.run(workload.clone()).await?;
    Ok(meter.finish(tally, workload.next_number.get(), system.cpu_time()))
}
